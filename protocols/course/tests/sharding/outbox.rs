//! Reservations with an outbox, on three hosts. n1 leads group 0, the origin, and n2 leads group 1.

use seedbed_protocols_testing::{Conversation, str};

/// A conversation from 1 s on, when all groups have a leader.
fn conversation(scenario: &str) -> Conversation {
    Conversation::new(seedbed_course::sharding::protocols(), scenario).hide(&["raft/"]).since("1s")
}

/// The origin answers the session as soon as group 1 has reserved, and `confirm` follows.
#[test]
fn the_origin_reserves_and_then_confirms() {
    let scenario = r#"{
        "protocol": "outbox", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "groups": { "count": 2 } },
        "script": [
            { "wait": "1s" },
            { "ask": { "among": "n3", "within": "1s", "op": { "run": [
                { "write": ["k1", 1] }, { "write": ["k2", 2] }
            ] } } },
            { "wait": "20ms" }
        ]
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1000 o1#1 asks: transaction [write k1 1, write k2 2]
 1000 n3 -> n1: order (o1#1, to group 0, writes [k1 = 1, k2 = 2])
 1003 n1 -> n2: reserve (o1#1, to group 1, writes [k2 = 2], groups [0, 1])
 1006 n2 -> n1: reserved (o1#1, to group 0, from group 1)
 1009 n1 -> n3: transaction-result (o1#1, from group 0, confirmed)
 1009 n1 -> n2: confirm (o1#1, to group 1, from group 0)
 1010 o1#1 returns done
 1013 n2 -> n1: settled (o1#1, to group 0, from group 1)
pass
"#]]);
}

/// The first `confirm` is lost. A reader does not wait for the reservation, and sees the write of
/// k1 without that of k2. The origin then repeats `confirm` from its outbox.
#[test]
fn a_reader_sees_half_of_a_transaction() {
    let scenario = r#"{
        "protocol": "outbox", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "groups": { "count": 2 } },
        "script": [
            { "wait": "1s" },
            { "partition": { "isolate": "n2", "kinds": ["confirm"], "for": "30ms" } },
            { "ask": { "among": "n3", "within": "1s", "op": { "run": [
                { "write": ["k1", 1] }, { "write": ["k2", 2] }
            ] } } },
            { "ask": { "among": "n3", "within": "1s", "ret": [1, null], "op": { "run": [
                { "read": "k1" }, { "read": "k2" }
            ] } } },
            { "wait": "120ms" }
        ]
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1000 fault: isolate n2 (only confirm messages) for 30ms
 1000 o1#1 asks: transaction [write k1 1, write k2 2]
 1000 n3 -> n1: order (o1#1, to group 0, writes [k1 = 1, k2 = 2])
 1003 n1 -> n2: reserve (o1#1, to group 1, writes [k2 = 2], groups [0, 1])
 1006 n2 -> n1: reserved (o1#1, to group 0, from group 1)
 1009 n1 -> n3: transaction-result (o1#1, from group 0, confirmed)
 1009 n1 -> n2 (cut): confirm (o1#1, to group 1, from group 0)
 1010 o1#1 returns done
 1011 o1#2 asks: transaction [read k1, read k2]
 1011 n3 -> n1: read (o1#2, to group 0, keys [k1])
 1011 n3 -> n2: read (o1#2, to group 1, keys [k2])
 1012 n1 -> n3: versions (o1#2, from group 0, [k1 = 1])
 1012 n2 -> n3: versions (o1#2, from group 1, [k2 = none])
 1013 o1#2 returns [1, none]
 1030 fault: isolate n2 (only confirm messages) ends
 1100 n1 -> n2: confirm (o1#1, to group 1, from group 0)
 1103 n2 -> n1: settled (o1#1, to group 0, from group 1)
pass
"#]]);
}

/// `reserve` is slow, so the origin gives up, and its `cancel` arrives first. Group 1 remembers the
/// cancellation, and refuses the late `reserve`. Otherwise k2 would stay reserved forever.
#[test]
fn a_cancel_overtakes_its_reserve() {
    let scenario = r#"{
        "protocol": "outbox", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "groups": { "count": 2 }, "retry": "200ms", "timeout": "200ms" },
        "script": [
            { "wait": "1s" },
            { "delay": { "by": "500ms", "kinds": ["reserve"] } },
            { "submit": { "to": "n3", "op": { "run": [
                { "write": ["k1", 1] }, { "write": ["k2", 2] }
            ] } } },
            { "wait": "600ms" }
        ]
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1000 fault: delay by 500ms everywhere (only reserve messages)
 1000 o1#1 submits to n3: transaction [write k1 1, write k2 2]
 1000 n3 -> n1: order (o1#1, to group 0, writes [k1 = 1, k2 = 2])
 1003 n1 -> n2: reserve (o1#1, to group 1, writes [k2 = 2], groups [0, 1])
 1201 n3 -> n1: order (o1#1, to group 0, writes [k1 = 1, k2 = 2])
 1400 n1 stops waiting for group 1 to reserve for o1#1
 1401 n3 -> n1: order (o1#1, to group 0, writes [k1 = 1, k2 = 2])
 1403 n1 -> n3: transaction-result (o1#1, from group 0, cancelled)
 1403 n1 -> n2: cancel (o1#1, to group 1, from group 0)
 1404 n1 -> n3: transaction-result (o1#1, from group 0, cancelled)
 1406 n2 -> n1: settled (o1#1, to group 0, from group 1)
 1506 n2 -> n1: refused (o1#1, to group 0, from group 1)
pass
"#]]);
}
