use seedbed_course::hat::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// Each region has one host, which is also the coordinator of its clients. The write returns
/// without a message to the west. It becomes visible there once both replicas have it.
#[test]
fn hat_commits_within_one_region() {
    let scenario = r#"{
        "protocol": "hat", "nodes": 2, "zones": { "east": ["n1"], "west": ["n2"] },
        "network": { "latency": "1ms", "links": [{ "from": "n1", "to": "n2", "latency": "40ms" }] },
        "script": [
            { "wait": "10ms" },
            { "ask": { "among": "n1", "within": "1s", "op": { "run": [{ "write": ["a", 1] }] } } },
            { "wait": "50ms" },
            { "ask": { "among": "n2", "within": "1s", "op": { "run": [{ "read": "a" }] } } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
   10 o1#1 asks: transaction [write a 1]
   10 n1 -> n1: put (o1#1, [a = 1] with stamp 10001.n1)
   10 n1 -> n2: replicate ([a = 1] with stamp 10001.n1)
   10 n1 -> n1: put-ack (o1#1)
   10 o1#1 returns done
   51 n2 -> n1: replicate-ack (stamp 10001.n1)
   61 o1#2 asks: transaction [read a]
   61 n2 -> n2: get (o1#2, key a)
   61 n2 -> n2: get-reply (o1#2, [a = 1] with stamp 10001.n1)
   61 o1#2 returns [1]
pass
"#]]);
}

/// n1 stores a, and n2 stores b. The write is visible on n1, but still pending on n2, which lacks
/// n1's confirmation. The reader has seen a, so it asks for at least that stamp of b, and n2
/// answers from its pending writes.
#[test]
fn hat_reads_the_pending_sibling_of_a_visible_write() {
    let scenario = r#"{
        "protocol": "hat", "nodes": 2, "network": { "latency": "1ms" },
        "script": [
            { "wait": "10ms" },
            { "delay": { "by": "100ms", "from": "n1", "kinds": ["replicate", "replicate-ack"] } },
            { "ask": { "among": "n1", "within": "1s", "op": { "run": [
                { "write": ["a", 1] }, { "write": ["b", 1] }
            ] } } },
            { "ask": { "among": "n1", "within": "1s", "ret": [1, 1], "op": { "run": [
                { "read": "a" }, { "read": "b" }
            ] } } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
   10 fault: delay by 100ms from n1 to all (only replicate, replicate-ack messages)
   10 o1#1 asks: transaction [write a 1, write b 1]
   10 n1 -> n2, n1: put (o1#1, [a = 1, b = 1] with stamp 10001.n1)
   10 n1 -> n2: replicate ([a = 1, b = 1] with stamp 10001.n1)
   10 n1 -> n1: put-ack (o1#1)
   11 n2 -> n1: replicate ([a = 1, b = 1] with stamp 10001.n1)
   11 n2 -> n1: put-ack (o1#1)
   12 o1#1 returns done
   13 o1#2 asks: transaction [read a, read b]
   13 n1 -> n1: get (o1#2, key a)
   13 n1 -> n2: replicate-ack (stamp 10001.n1)
   13 n1 -> n1: get-reply (o1#2, [a = 1, b = 1] with stamp 10001.n1)
   13 n1 -> n2: get (o1#2, key b, at least stamp 10001.n1)
   14 n2 -> n1: get-reply (o1#2, [a = 1, b = 1] with stamp 10001.n1)
   15 o1#2 returns [1, 1]
pass
"#]]);
}

/// During a partition, both regions read that a has no value, and both write it. Both commit, and
/// the higher stamp wins. No highly available protocol can prevent this lost update.
#[test]
fn hat_loses_an_update_during_a_partition() {
    let scenario = r#"{
        "protocol": "hat", "nodes": 2, "zones": { "east": ["n1"], "west": ["n2"] },
        "network": { "latency": "1ms" },
        "script": [
            { "wait": "10ms" },
            { "partition": { "groups": ["n1", "n2"], "for": "100ms" } },
            { "ask": { "among": "n1", "within": "1s", "op": { "run": [
                { "read": "a" }, { "write": ["a", 1] }
            ] } } },
            { "ask": { "among": "n2", "within": "1s", "op": { "run": [
                { "read": "a" }, { "write": ["a", 2] }
            ] } } },
            { "wait": "250ms" },
            { "ask": { "among": "n1", "within": "1s", "ret": [2], "op": { "run": [
                { "read": "a" }
            ] } } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["replicate", "replicate-ack"])
        .assert_transcript(str![[r#"
   10 fault: partition {n1}|{n2} for 100ms
   10 o1#1 asks: transaction [read a, write a 1]
   10 n1 -> n2 (cut): replicate ([a = 1] with stamp 10001.n1)
   10 o1#1 returns [none]
   11 o1#2 asks: transaction [read a, write a 2]
   11 n2 -> n1 (cut): replicate ([a = 2] with stamp 11001.n2)
   11 o1#2 returns [none]
  110 fault: partition {n1}|{n2} ends
  200 n1 -> n2: replicate ([a = 1] with stamp 10001.n1)
  202 n2 -> n1: replicate-ack (stamp 10001.n1)
  204 n2 -> n1: replicate ([a = 2] with stamp 11001.n2)
  206 n1 -> n2: replicate-ack (stamp 11001.n2)
  262 o1#3 asks: transaction [read a]
  262 o1#3 returns [2]
pass
"#]]);
}

/// n1 stores a, and n2 stores b. A write takes two rounds, and a read without a concurrent write
/// takes one.
#[test]
fn ramp_writes_in_two_rounds_and_reads_in_one() {
    let scenario = r#"{
        "protocol": "ramp", "nodes": 2, "network": { "latency": "1ms" },
        "script": [
            { "wait": "10ms" },
            { "ask": { "among": "n1", "within": "1s", "op": { "run": [
                { "write": ["a", 1] }, { "write": ["b", 1] }
            ] } } },
            { "ask": { "among": "n1", "within": "1s", "op": { "run": [
                { "read": "a" }, { "read": "b" }
            ] } } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
   10 o1#1 asks: transaction [write a 1, write b 1]
   10 n1 -> n2: prepare (o1#1, [b = 1] with stamp 10000.n1)
   10 n1 -> n1: prepare (o1#1, [a = 1] with stamp 10000.n1)
   10 n1 -> n1: prepared (o1#1)
   11 n2 -> n1: prepared (o1#1)
   12 n1 -> n2, n1: commit (o1#1, stamp 10000.n1)
   13 n1 -> n1: committed (o1#1)
   14 n2 -> n1: committed (o1#1)
   15 o1#1 returns done
   16 o1#2 asks: transaction [read a, read b]
   16 n1 -> n2: get (o1#2, latest b)
   16 n1 -> n1: get (o1#2, latest a)
   16 n1 -> n1: get-reply (o1#2, a = 1 with stamp 10000.n1 of keys [a, b])
   17 n2 -> n1: get-reply (o1#2, b = 1 with stamp 10000.n1 of keys [a, b])
   18 o1#2 returns [1, 1]
pass
"#]]);
}

/// The `commit` for b is slow, so the first round of the read finds a, but no b. The version of a
/// lists b among its keys, and the second round fetches the prepared b by its stamp.
#[test]
fn ramp_repairs_a_fractured_read() {
    let scenario = r#"{
        "protocol": "ramp", "nodes": 2, "network": { "latency": "1ms" },
        "script": [
            { "wait": "10ms" },
            { "delay": { "by": "50ms", "to": "n2", "kinds": ["commit"] } },
            { "submit": { "to": "n1", "op": { "run": [
                { "write": ["a", 1] }, { "write": ["b", 1] }
            ] } } },
            { "ask": { "among": "n1", "within": "1s", "ret": [1, 1], "op": { "run": [
                { "read": "a" }, { "read": "b" }
            ] } } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).hide(&["prepared", "committed"]).assert_transcript(
        str![[r#"
   10 fault: delay by 50ms from all to n2 (only commit messages)
   10 o1#1 submits to n1: transaction [write a 1, write b 1]
   10 n1 -> n2: prepare (o1#1, [b = 1] with stamp 10000.n1)
   10 n1 -> n1: prepare (o1#1, [a = 1] with stamp 10000.n1)
   12 n1 -> n2, n1: commit (o1#1, stamp 10000.n1)
   20 o2#2 asks: transaction [read a, read b]
   20 n1 -> n2: get (o2#2, latest b)
   20 n1 -> n1: get (o2#2, latest a)
   20 n1 -> n1: get-reply (o2#2, a = 1 with stamp 10000.n1 of keys [a, b])
   21 n2 -> n1: get-reply (o2#2, no versions)
   22 n1 -> n2: get (o2#2, b among [10000.n1])
   23 n2 -> n1: get-reply (o2#2, b = 1 with stamp 10000.n1 of keys [a, b])
   24 o2#2 returns [1, 1]
pass
"#]],
    );
}

/// The coordinator n2 crashes before it can send `commit`. The partitions find out that both of
/// them have prepared, and commit the write themselves.
#[test]
fn ramp_partitions_finish_the_write_of_a_crashed_coordinator() {
    let scenario = r#"{
        "protocol": "ramp", "nodes": 3, "network": { "latency": "1ms" },
        "script": [
            { "wait": "10ms" },
            { "partition": { "isolate": "n2", "kinds": ["prepared"] } },
            { "submit": { "to": "n2", "op": { "run": [
                { "write": ["a", 1] }, { "write": ["b", 1] }
            ] } } },
            { "crash": { "select": "n2" } },
            { "wait": "350ms" },
            { "ask": { "among": "n1", "within": "1s", "ret": [1, 1], "op": { "run": [
                { "read": "a" }, { "read": "b" }
            ] } } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).hide(&["get", "get-reply"]).assert_transcript(str![[
        r#"
   10 fault: isolate n2 (only prepared messages)
   10 o1#1 submits to n2: transaction [write a 1, write b 1]
   10 n2 -> n1: prepare (o1#1, [b = 1] with stamp 10000.n2)
   10 n2 -> n3: prepare (o1#1, [a = 1] with stamp 10000.n2)
   11 n3 -> n2 (cut): prepared (o1#1)
   11 n1 -> n2 (cut): prepared (o1#1)
   20 n2 crashes
   20 fault: crash n2
  300 n1 -> n3, n1: inquire (stamp 10000.n2)
  300 n1 -> n1: status (stamp 10000.n2, prepared)
  301 n3 -> n1: status (stamp 10000.n2, prepared)
  301 n3 -> n1, n3: inquire (stamp 10000.n2)
  301 n3 -> n3: status (stamp 10000.n2, prepared)
  302 n1 ends the stalled write 10000.n2 as committed
  303 n1 -> n3: status (stamp 10000.n2, committed)
  304 n3 ends the stalled write 10000.n2 as committed
  370 o2#2 asks: transaction [read a, read b]
  372 o2#2 returns [1, 1]
pass
"#
    ]]);
}
