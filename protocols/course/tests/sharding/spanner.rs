//! Spanner on three hosts. n1 leads group 0, and n2 leads group 1.

use seedbed_protocols_testing::{Conversation, str};

/// A conversation from 1 s on, when all groups have a leader.
fn conversation(scenario: &str) -> Conversation {
    Conversation::new(seedbed_course::sharding::protocols(), scenario).hide(&["raft/"]).since("1s")
}

/// The session on n3 reads with a lock, and then sends each group its share. Group 1 votes, and
/// group 0 decides. The clocks are uncertain by over 5 ms, so the commit timestamp lies in the
/// future. The commit is in the log after 2 ms, but `ended` and `outcome` wait until the timestamp
/// is certainly in the past.
#[test]
fn a_commit_waits_until_its_timestamp_has_passed() {
    let scenario = r#"{
        "protocol": "spanner", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "groups": { "count": 2 } },
        "hosts": [{ "select": "all", "clock": { "uncertainty": { "error": "5ms" } } }],
        "script": [
            { "wait": "1s" },
            { "ask": { "among": "n3", "within": "1s", "op": { "run": [
                { "read": "k2" }, { "write": ["k1", 1] }, { "write": ["k2", 2] }
            ] } } }
        ]
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1000 o1#1 asks: transaction [read k2, write k1 1, write k2 2]
 1000 n3 -> n2: read (o1#1, to group 1, keys [k2])
 1001 n2 -> n3: versions (o1#1, from group 1, [k2 = none])
 1002 n3 -> n1: prepare (o1#1, to group 0, writes [k1 = 1], groups [0, 1])
 1002 n3 -> n2: prepare (o1#1, to group 1, reads [k2], writes [k2 = 2], groups [0, 1])
 1005 n2 -> n1: vote (o1#1, to group 0, group 1 has prepared at 992.877 ms)
 1006 n1 logs the commit of o1#1 at 1010.709 ms in group 0
 1013 n1 -> n3: transaction-result (o1#1, from group 0, commit at 1010.709 ms)
 1013 n1 -> n2: outcome (o1#1, to group 1, commit at 1010.709 ms)
 1014 o1#1 returns [none]
pass
"#]]);
}

/// A read-only transaction asks both groups for the same timestamp. It takes no locks, and needs
/// neither a log entry nor a commit.
#[test]
fn a_read_only_transaction_reads_one_snapshot() {
    let scenario = r#"{
        "protocol": "spanner", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "groups": { "count": 2 } },
        "script": [
            { "wait": "900ms" },
            { "submit": { "to": "n3", "op": { "run": [
                { "write": ["k1", 1] }, { "write": ["k2", 2] }
            ] } } },
            { "wait": "100ms" },
            { "ask": { "among": "n3", "within": "1s", "op": { "run": [
                { "read": "k1" }, { "read": "k2" }
            ] } } }
        ]
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1008 o2#2 asks: transaction [read k1, read k2]
 1008 n3 -> n1: snapshot-read (o2#2, to group 0, keys [k1] at 1008.000 ms)
 1008 n3 -> n2: snapshot-read (o2#2, to group 1, keys [k2] at 1008.000 ms)
 1009 n1 -> n3: versions (o2#2, from group 0, [k1 = 1] at 1008.000 ms)
 1009 n2 -> n3: versions (o2#2, from group 1, [k2 = 2] at 1008.000 ms)
 1010 o2#2 returns [1, 2]
pass
"#]]);
}

/// Group 1 has prepared a write of k2, but its vote is slow. The write may still commit below the
/// timestamp of the snapshot read, so n2 answers that read only after the outcome.
#[test]
fn a_snapshot_read_waits_for_a_prepared_transaction() {
    let scenario = r#"{
        "protocol": "spanner", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "groups": { "count": 2 } },
        "script": [
            { "wait": "1s" },
            { "delay": { "by": "30ms", "kinds": ["vote"] } },
            { "submit": { "to": "n3", "op": { "run": [
                { "write": ["k1", 1] }, { "write": ["k2", 2] }
            ] } } },
            { "ask": { "among": "n3", "within": "1s", "op": { "run": [{ "read": "k2" }] } } }
        ]
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1000 fault: delay by 30ms everywhere (only vote messages)
 1000 o1#1 submits to n3: transaction [write k1 1, write k2 2]
 1000 n3 -> n1: prepare (o1#1, to group 0, writes [k1 = 1], groups [0, 1])
 1000 n3 -> n2: prepare (o1#1, to group 1, writes [k2 = 2], groups [0, 1])
 1003 n2 -> n1: vote (o1#1, to group 0, group 1 has prepared at 1001.000 ms)
 1010 o2#2 asks: transaction [read k2]
 1010 n3 -> n2: snapshot-read (o2#2, to group 1, keys [k2] at 1010.000 ms)
 1034 n1 logs the commit of o1#1 at 1001.000 ms in group 0
 1036 n1 -> n3: transaction-result (o1#1, from group 0, commit at 1001.000 ms)
 1036 n1 -> n2: outcome (o1#1, to group 1, commit at 1001.000 ms)
 1039 n2 -> n3: versions (o2#2, from group 1, [k2 = 2] at 1010.000 ms)
 1040 o2#2 returns [2]
pass
"#]]);
}

/// Two transactions read k1, and both want to write it. Each needs the other's read lock to go,
/// which would be a deadlock. The older one wounds the younger one, and commits.
#[test]
fn an_older_transaction_wounds_a_younger_one() {
    let scenario = r#"{
        "protocol": "spanner", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "groups": { "count": 1 }, "true_time": false },
        "script": [
            { "wait": "1s" },
            { "delay": { "by": "20ms", "kinds": ["prepare"] } },
            { "submit": { "to": "n2", "op": { "run": [
                { "read": "k1" }, { "write": ["k1", 1] }
            ] } } },
            { "submit": { "to": "n3", "op": { "run": [
                { "read": "k1" }, { "write": ["k1", 2] }
            ] } } },
            { "wait": "30ms" }
        ]
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1000 fault: delay by 20ms everywhere (only prepare messages)
 1000 o1#1 submits to n2: transaction [read k1, write k1 1]
 1000 n2 -> n1: read (o1#1, to group 0, keys [k1])
 1001 n1 -> n2: versions (o1#1, from group 0, [k1 = none])
 1002 n2 -> n1: prepare (o1#1, to group 0, reads [k1], writes [k1 = 1], groups [0])
 1010 o2#2 submits to n3: transaction [read k1, write k1 2]
 1010 n3 -> n1: read (o2#2, to group 0, keys [k1])
 1011 n1 -> n3: versions (o2#2, from group 0, [k1 = none])
 1012 n3 -> n1: prepare (o2#2, to group 0, reads [k1], writes [k1 = 2], groups [0])
 1023 n1 wounds o2#2 for the older o1#1 in group 0
 1023 n1 logs the commit of o1#1 at 1 in group 0
 1025 n1 -> n2: transaction-result (o1#1, from group 0, commit at 1)
 1035 n1 -> n3: transaction-result (o2#2, from group 0, abort)
pass
"#]]);
}

/// The coordinator's leader crashes before it gets the vote. Plain two-phase commit would now block
/// until n1 returns. Here group 0 elects another leader, which gets `prepare` and the vote again.
#[test]
fn a_new_leader_of_the_coordinator_finishes_the_commit() {
    let scenario = r#"{
        "protocol": "spanner", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "groups": { "count": 2 }, "true_time": false, "retry": "300ms" },
        "script": [
            { "wait": "1s" },
            { "partition": { "isolate": "n1", "kinds": ["vote"] } },
            { "submit": { "to": "n3", "op": { "run": [
                { "write": ["k1", 1] }, { "write": ["k2", 2] }
            ] } } },
            { "crash": { "select": "n1" } },
            { "wait": "700ms" }
        ]
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1000 fault: isolate n1 (only vote messages)
 1000 o1#1 submits to n3: transaction [write k1 1, write k2 2]
 1000 n3 -> n1: prepare (o1#1, to group 0, writes [k1 = 1], groups [0, 1])
 1000 n3 -> n2: prepare (o1#1, to group 1, writes [k2 = 2], groups [0, 1])
 1003 n2 -> n1 (cut): vote (o1#1, to group 0, group 1 has prepared at 1)
 1010 n1 crashes
 1010 fault: crash n1
 1253 n2 becomes a candidate in term 2 in group 0
 1256 n2 leads term 2 in group 0
 1501 n3 -> n2: prepare (o1#1, to group 0, writes [k1 = 1], groups [0, 1])
 1501 n3 -> n2: prepare (o1#1, to group 1, writes [k2 = 2], groups [0, 1])
 1504 n2 -> n2: vote (o1#1, to group 0, group 1 has prepared at 1)
 1504 n2 logs the commit of o1#1 at 1 in group 0
 1507 n2 -> n3: transaction-result (o1#1, from group 0, commit at 1)
 1507 n2 -> n2: outcome (o1#1, to group 1, commit at 1)
pass
"#]]);
}

/// The leader crashes, and Raft soon elects another one. But the old leader could also be cut off
/// and still serve reads, so the write waits until the old lease has ended.
#[test]
fn a_new_leader_waits_for_the_end_of_the_old_lease() {
    let scenario = r#"{
        "protocol": "spanner", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "groups": { "count": 1 }, "lease": "1s" },
        "script": [
            { "wait": "1100ms" },
            { "crash": { "select": "n1" } },
            { "wait": "400ms" },
            { "ask": { "among": "n2", "within": "2s", "op": { "run": [{ "write": ["k1", 1] }] } } }
        ]
    }"#;
    conversation(scenario).only(&["transaction-result"]).since("900ms").assert_transcript(str![[
        r#"
  950 n1 logs a lease of group 0 until 1950.606 ms
 1100 n1 crashes
 1100 fault: crash n1
 1358 n3 becomes a candidate in term 2
 1360 n3 leads term 2
 1500 o1#1 asks: transaction [write k1 1]
 1951 n3 logs a lease of group 0 until 2951.646 ms
 1953 n3 logs the commit of o1#1 at 1950.606 ms in group 0
 1956 n3 -> n2: transaction-result (o1#1, from group 0, commit at 1950.606 ms)
 1957 o1#1 returns done
pass
"#
    ]]);
}

/// The planted bug skips the commit wait. The first write returns while its timestamp is still in
/// the future. The second one starts afterwards, at a leader whose clock is more exact, and gets a
/// lower timestamp. A snapshot between the two would show the second write without the first.
#[test]
fn without_commit_wait_a_later_transaction_gets_an_earlier_timestamp() {
    let scenario = r#"{
        "protocol": "spanner", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "groups": { "count": 2 }, "bug": "no-commit-wait" },
        "hosts": [{ "select": "n1", "clock": { "uncertainty": { "error": "50ms" } } }],
        "script": [
            { "wait": "1s" },
            { "ask": { "among": "n3", "within": "1s", "op": { "run": [{ "write": ["k1", 1] }] } } },
            { "ask": { "among": "n3", "within": "1s", "op": { "run": [{ "write": ["k2", 2] }] } } }
        ],
        "expect": { "violation": { "property": "external-consistency", "within_seeds": 1 } }
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1000 o1#1 asks: transaction [write k1 1]
 1000 n3 -> n1: prepare (o1#1, to group 0, writes [k1 = 1], groups [0])
 1001 n1 logs the commit of o1#1 at 1076.281 ms in group 0
 1003 n1 -> n3: transaction-result (o1#1, from group 0, commit at 1076.281 ms)
 1004 o1#1 returns done
 1005 o1#2 asks: transaction [write k2 2]
 1005 n3 -> n2: prepare (o1#2, to group 1, writes [k2 = 2], groups [1])
 1006 n2 logs the commit of o1#2 at 1006.000 ms in group 1
 1008 n2 -> n3: transaction-result (o1#2, from group 1, commit at 1006.000 ms)
external-consistency is violated: o1#2 started after o1#1 had committed, but its timestamp is not higher: 1006.000 ms against 1076.281 ms
"#]]);
}
