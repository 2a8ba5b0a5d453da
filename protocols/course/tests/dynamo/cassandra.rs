//! Cassandra with three replicas, at the level `quorum` unless a request names another.

use seedbed_protocols_testing::{Conversation, str};

use crate::dynamo::conversation;

/// A write goes to all replicas without a read. A read asks one replica for the row, and another
/// only for a digest.
#[test]
fn a_quorum_read_takes_one_row_and_one_digest() {
    conversation(
        r#""protocol": "cassandra", "nodes": 3, "params": { "ring": { "repair": null } },
        "script": [
            { "wait": "20ms" },
            { "ask": { "among": "n1", "op": { "put": ["x", "a"] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "get": "x" }, "within": "1s" } }
        ]"#,
    )
    .assert_transcript(str![[r#"
   20 o1#1 asks: put x "a"
   20 n1 -> n3, n2, n1: replica-write (key x, x = "a" at 20ms, request 1)
   21 n1 -> n1: write-ack (request 1)
   31 n3 -> n1: write-ack (request 1)
   31 n2 -> n1: write-ack (request 1)
   41 o1#1 returns done
   41 o1#2 asks: get x
   41 n2 -> n3: digest-read (key x, request 1)
   41 n2 -> n2: replica-read (key x, request 1)
   41 n2 -> n2: read-reply (x = "a" at 20ms, request 1)
   51 n3 -> n2: digest-reply (digest 976e, request 1)
   61 o1#2 returns "a"
pass
"#]]);
}

/// n2 has missed a write, so its row does not match the digest of another replica. The read fetches
/// that replica's row, and repairs n2 before it replies.
#[test]
fn a_digest_mismatch_leads_to_a_blocking_read_repair() {
    conversation(
        r#""protocol": "cassandra", "nodes": 3, "params": { "ring": { "repair": null } },
        "script": [
            { "wait": "20ms" },
            { "message": { "kind": "replica-write", "from": "n1", "to": "n2", "do": "lose" } },
            { "ask": { "among": "n1", "op": { "put": ["x", "a"] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "get": "x" }, "within": "1s" } }
        ]"#,
    )
    .assert_transcript(str![[r#"
   20 fault: loss of replica-write message number 1 from n1 to n2
   20 o1#1 asks: put x "a"
   20 n1 -> n3, n2 (lost), n1: replica-write (key x, x = "a" at 20ms, request 1)
   21 n1 -> n1: write-ack (request 1)
   31 n3 -> n1: write-ack (request 1)
   41 o1#1 returns done
   41 o1#2 asks: get x
   41 n2 -> n3: digest-read (key x, request 1)
   41 n2 -> n2: replica-read (key x, request 1)
   41 n2 -> n2: read-reply (no columns, request 1)
   51 n3 -> n2: digest-reply (digest 976e, request 1)
   61 n2 finds a digest mismatch for x
   61 n2 -> n3: replica-read (key x, request 1)
   71 n3 -> n2: read-reply (x = "a" at 20ms, request 1)
   81 n2 repairs x on n2
   81 n2 -> n2: replica-write (key x, x = "a" at 20ms, request 2)
   82 n2 -> n2: write-ack (request 2)
   82 o1#2 returns "a"
pass
"#]]);
}

/// The famous failure of last-write-wins. The clock of n1 is 5 s ahead, so its write has the later
/// timestamp. The second write is acknowledged by a quorum, and has no effect.
#[test]
fn a_clock_that_is_ahead_makes_a_later_write_vanish() {
    conversation(
        r#""protocol": "cassandra", "nodes": 3, "params": { "ring": { "repair": null } },
        "script": [
            { "wait": "20ms" },
            { "clock_step": { "select": "n1", "by": "5s" } },
            { "ask": { "among": "n1", "op": { "put": ["x", "first"] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "put": ["x", "second"] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "get": "x" }, "within": "1s",
                       "ret": { "value": "first" } } }
        ]"#,
    )
    .hide(&["ring-gossip", "write-ack"])
    .assert_transcript(str![[r#"
   20 fault: clock step by 5s n1
   20 o1#1 asks: put x "first"
   20 n1 -> n3, n2, n1: replica-write (key x, x = "first" at 5.02s, request 1)
   41 o1#1 returns done
   41 o1#2 asks: put x "second"
   41 n2 -> n3, n1, n2: replica-write (key x, x = "second" at 41ms, request 1)
   61 o1#2 returns done
   61 o1#3 asks: get x
   61 n2 -> n3: digest-read (key x, request 2)
   61 n2 -> n2: replica-read (key x, request 2)
   61 n2 -> n2: read-reply (x = "first" at 5.02s, request 2)
   71 n3 -> n2: digest-reply (digest 826a, request 2)
   81 o1#3 returns "first"
pass
"#]]);
}

/// A conditional write takes four round trips: prepare, read, propose and commit.
#[test]
fn a_conditional_write_runs_paxos() {
    conversation(
        r#""protocol": "cassandra", "nodes": 3, "params": { "ring": { "repair": null } },
        "script": [
            { "wait": "20ms" },
            { "ask": { "among": "n1", "op": { "compare_and_set": ["x", "", "a"] },
                       "within": "1s" } }
        ]"#,
    )
    .assert_transcript(str![[r#"
   20 o1#1 asks: set x from "" to "a"
   20 n1 -> n3, n2, n1: prepare (key x, ballot 20000.n1, request 1)
   21 n1 -> n1: promise (ballot 20000.n1, request 1)
   31 n3 -> n1: promise (ballot 20000.n1, request 1)
   31 n2 -> n1: promise (ballot 20000.n1, request 1)
   41 n1 -> n3, n2, n1: replica-read (key x, request 2)
   41 n1 -> n1: read-reply (no columns, request 2)
   51 n3 -> n1: read-reply (no columns, request 2)
   51 n2 -> n1: read-reply (no columns, request 2)
   61 n1 -> n3, n2, n1: propose (key x, ballot 20000.n1, x = "a" at 61ms, request 3)
   62 n1 -> n1: accepted (request 3)
   72 n3 -> n1: accepted (request 3)
   72 n2 -> n1: accepted (request 3)
   82 n1 -> n3, n2, n1: commit (key x, ballot 20000.n1, x = "a" at 61ms, request 4)
   83 n1 -> n1: committed (request 4)
   93 n3 -> n1: committed (request 4)
   93 n2 -> n1: committed (request 4)
  103 o1#1 returns done
pass
"#]]);
}

/// n1 crashes after its proposal has been accepted, but before it commits. The serial read at n2
/// finds that proposal in the promises, and finishes it first. It then takes a new ballot, reads
/// "a", and proposes an empty update.
#[test]
fn a_serial_read_finishes_the_proposal_of_a_crashed_coordinator() {
    conversation(
        r#""protocol": "cassandra", "nodes": 3, "params": { "ring": { "repair": null } },
        "script": [
            { "wait": "20ms" },
            { "submit": { "to": "n1", "op": { "compare_and_set": ["x", "", "a"] } } },
            { "wait": "45ms" },
            { "crash": { "select": "n1" } },
            { "ask": { "among": "n2", "op": { "with": ["serial", { "get": "x" }] }, "within": "1s",
                       "ret": { "value": "a" } } }
        ]"#,
    )
    .only(&["prepare", "promise", "propose", "commit"])
    .assert_transcript(str![[r#"
   20 o1#1 submits to n1: set x from "" to "a"
   20 n1 -> n3, n2, n1: prepare (key x, ballot 20000.n1, request 1)
   21 n1 -> n1: promise (ballot 20000.n1, request 1)
   31 n3 -> n1: promise (ballot 20000.n1, request 1)
   31 n2 -> n1: promise (ballot 20000.n1, request 1)
   61 n1 -> n3, n2, n1: propose (key x, ballot 20000.n1, x = "a" at 61ms, request 3)
   75 n1 crashes
   75 fault: crash n1
   75 o2#2 asks: get x at level SERIAL
   75 n2 -> n3, n1, n2: prepare (key x, ballot 75000.n2, request 1)
   76 n2 -> n2: promise (ballot 75000.n2, accepted [x = "a" at 61ms] in ballot 20000.n1, request 1)
   85 n1 misses the prepare of n2
   86 n3 -> n2: promise (ballot 75000.n2, accepted [x = "a" at 61ms] in ballot 20000.n1, request 1)
   96 n2 finishes the proposal of ballot 20000.n1
   96 n2 -> n3, n1, n2: propose (key x, ballot 75000.n2, x = "a" at 61ms, request 2)
  106 n1 misses the propose of n2
  117 n2 -> n3, n1, n2: commit (key x, ballot 75000.n2, x = "a" at 61ms, request 3)
  127 n1 misses the commit of n2
  138 n2 -> n3, n1, n2: prepare (key x, ballot 138000.n2, request 4)
  139 n2 -> n2: promise (ballot 138000.n2, accepted [x = "a" at 61ms] in ballot 75000.n2, committed ballot 75000.n2, request 4)
  148 n1 misses the prepare of n2
  149 n3 -> n2: promise (ballot 138000.n2, accepted [x = "a" at 61ms] in ballot 75000.n2, committed ballot 75000.n2, request 4)
  179 n2 -> n3, n1, n2: propose (key x, ballot 138000.n2, no columns, request 6)
  189 n1 misses the propose of n2
  200 o2#2 returns "a"
pass
"#]]);
}

/// On n3, the second flush comes before the first is durable, and replaces only its own log. If
/// each flush named all files that await their removal, a slow disk would make a run take quadratic
/// time, as it did with the generated seed 4394473779061339.
#[test]
fn overlapping_flushes_replace_each_file_once() {
    let scenario = r#"{
        "protocol": "cassandra", "nodes": 3,
        "params": { "ring": { "repair": null, "memtable": 1 } },
        "network": { "latency": "10ms" },
        "hosts": [{ "select": "n3", "disk": { "latency": "200ms" } }],
        "script": [
            { "wait": "1s" },
            { "ask": { "among": "n1", "op": { "put": ["x", "a"] }, "within": "1s" } },
            { "wait": "100ms" },
            { "ask": { "among": "n1", "op": { "put": ["x", "b"] }, "within": "1s" } },
            { "wait": "1s" }
        ]
    }"#;
    Conversation::new(seedbed_course::dynamo::protocols(), scenario)
        .hide(&["ring-gossip", "replica-write", "write-ack", "handoff", "handoff-ack"])
        .assert_transcript(str![[r#"
 1000 o1#1 asks: put x "a"
 1020 o1#1 returns done
 1080 n1 keeps a hint of x for n3
 1083 n1 -> n1: flushed (replaces hints/00000000.log)
 1084 n1 -> n1: flushed (replaces rows/00000000.log)
 1087 n2 -> n2: flushed (replaces rows/00000000.log)
 1121 o1#2 asks: put x "b"
 1141 o1#2 returns done
 1183 n1 -> n1: flushed (replaces rows/00000001.log)
 1188 n2 -> n2: flushed (replaces rows/00000001.log)
 1201 n1 keeps a hint of x for n3
 1283 n1 -> n1: flushed (replaces hints/00000001.log)
 1410 n3 -> n3: flushed (replaces rows/00000000.log)
 1810 n3 -> n3: flushed (replaces rows/00000001.log)
 1820 n1 has handed x to n3, and deletes the hint
 1883 n1 -> n1: flushed (replaces hints/00000002.log)
pass
"#]]);
}
