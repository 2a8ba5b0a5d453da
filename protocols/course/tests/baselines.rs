use seedbed_course::baselines::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// n1 replies at once, and only then tells the others. No host coordinates.
#[test]
fn last_writer_wins_replies_before_it_replicates() {
    let scenario = r#"{
        "protocol": "last-writer-wins", "nodes": 3, "network": { "latency": "10ms" },
        "script": [
            { "wait": "10ms" },
            { "submit": { "to": "n1", "op": { "put": ["x", "1"] } } },
            { "wait": "20ms" },
            { "ask": { "among": "n2", "op": { "get": "x" }, "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).hide(&["full-state"]).assert_transcript(str![[r#"
   10 o1#1 submits to n1: put x "1"
   10 n1 -> n2, n3: changes (x "1" at 0.010s on n1)
   30 o2#2 asks: get x
   30 o2#2 returns "1"
pass
"#]]);
}

/// The clock of n2 is behind. Its write comes later, but has the earlier timestamp. n1 discards
/// that write, although the client saw it succeed.
#[test]
fn last_writer_wins_loses_a_write_to_a_slow_clock() {
    let scenario = r#"{
        "protocol": "last-writer-wins", "nodes": 2, "network": { "latency": "10ms" },
        "contract": "beyond", "checks": ["linearizable"],
        "script": [
            { "wait": "1s" },
            { "clock_step": { "select": "n2", "by": "-500ms" } },
            { "ask": { "among": "n1", "op": { "put": ["x", "first"] }, "within": "1s" } },
            { "wait": "20ms" },
            { "ask": { "among": "n2", "op": { "put": ["x", "second"] }, "within": "1s" } },
            { "wait": "20ms" },
            { "ask": { "among": "n1", "op": { "get": "x" }, "within": "1s" } }
        ],
        "expect": { "violation": { "property": "linearizable", "within_seeds": 1 } }
    }"#;
    Conversation::new(protocols(), scenario).hide(&["full-state"]).assert_transcript(str![[r#"
 1000 fault: clock step by -500ms n2
 1000 o1#1 asks: put x "first"
 1000 n1 -> n2: changes (x "first" at 1.000s on n1)
 1000 o1#1 returns done
 1020 o1#2 asks: put x "second"
 1020 n2 -> n1: changes (x "second" at 0.520s on n2)
 1020 o1#2 returns done
 1030 n1 discards x "second" at 0.520s on n2, because it has a write at 1.000s on n1
 1040 o1#3 asks: get x
 1040 o1#3 returns "first"
linearizable is violated: cannot linearize 3 operations on key "x": the longest valid order ends in state "second", where `get "x": "first"` is impossible (a value was read after it was overwritten)
"#]]);
}

/// The primary n1 replies once both backups have the write. After it crashes, n2 takes over with
/// that write, and sends its store to n3.
#[test]
fn a_backup_takes_over_with_all_acknowledged_writes() {
    let scenario = r#"{
        "protocol": "primary-backup", "nodes": 3, "network": { "latency": "10ms" },
        "checks": ["linearizable"],
        "script": [
            { "wait": "210ms" },
            { "ask": { "among": "n1", "op": { "put": ["x", "1"] }, "within": "1s" } },
            { "crash": { "select": "n1" } },
            { "wait": "500ms" },
            { "ask": { "among": "n3", "op": { "get": "x" }, "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).since("200ms").hide(&["heartbeat"]).assert_transcript(
        str![[r#"
  210 o1#1 asks: put x "1"
  210 n1 -> n2, n3: change (epoch 0 of n1, change 1, o1#1 put x "1")
  220 n2 -> n1: change-ack (epoch 0 of n1, 1 change)
  220 n3 -> n1: change-ack (epoch 0 of n1, 1 change)
  230 o1#1 returns done
  230 n1 crashes
  230 fault: crash n1
  504 n2 takes over as the primary of epoch 1
  514 n3 discards its store to join epoch 1 of n2
  514 n3 -> n2: change-ack (epoch 1 of n2, no store)
  524 n2 -> n3: snapshot (epoch 1 of n2, store after 1 change)
  534 n3 -> n2: change-ack (epoch 1 of n2, 1 change)
  730 o1#2 asks: get x
  730 n3 -> n2: read-request (epoch 1 of n2, o1#2)
  740 n2 -> n3: read-reply (epoch 1 of n2, o1#2)
  750 o1#2 returns "1"
pass
"#]],
    );
}

/// Split brain: during a partition, each host presumes the other dead, and both act as the primary.
/// n1 acknowledges a write on its own. After the heal, it discards that write to join the later
/// epoch of n2.
#[test]
fn a_partition_loses_an_acknowledged_write() {
    let scenario = r#"{
        "protocol": "primary-backup", "nodes": 2, "network": { "latency": "10ms" },
        "checks": ["linearizable"],
        "script": [
            { "wait": "200ms" },
            { "partition": { "isolate": "n1" } },
            { "wait": "400ms" },
            { "ask": { "among": "n1", "op": { "put": ["x", "1"] }, "within": "1s" } },
            { "heal": {} },
            { "wait": "200ms" },
            { "ask": { "among": "n1", "op": { "get": "x" }, "within": "1s" } }
        ],
        "expect": { "violation": { "property": "linearizable", "within_seeds": 1 } }
    }"#;
    Conversation::new(protocols(), scenario)
        .since("200ms")
        .hide(&["heartbeat"])
        .assert_transcript(str![[r#"
  200 fault: isolate n1
  454 n2 takes over as the primary of epoch 1
  600 o1#1 asks: put x "1"
  600 n1 -> n2 (cut): change (epoch 0 of n1, change 1, o1#1 put x "1")
  600 o1#1 returns done
  600 fault: heal all
  614 n1 discards its store to join epoch 1 of n2
  614 n1 -> n2: change-ack (epoch 1 of n2, no store)
  624 n2 -> n1: snapshot (epoch 1 of n2, store after 0 changes)
  634 n1 -> n2: change-ack (epoch 1 of n2, 0 changes)
  800 o1#2 asks: get x
  800 n1 -> n2: read-request (epoch 1 of n2, o1#2)
  810 n2 -> n1: read-reply (epoch 1 of n2, o1#2)
  820 o1#2 returns ""
linearizable is violated: cannot linearize 2 operations on key "x": the longest valid order ends in state "1", where `get "x": null` is impossible (a value was read after it was overwritten)
"#]]);
}
