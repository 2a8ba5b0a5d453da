use seedbed_course::crdt::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// Two hosts that gossip every 200 ms. Each message takes 10 ms, and each sync 1 ms. The transcript
/// leaves out acknowledgements and digests.
fn conversation(protocol: &str, script: &str) -> Conversation {
    let scenario = format!(
        r#"{{
            "protocol": "{protocol}", "nodes": 2, "network": {{ "latency": "10ms" }},
            "hosts": [{{ "select": "all", "disk": {{ "latency": "1ms" }} }}],
            "script": {script}
        }}"#
    );
    Conversation::new(protocols(), &scenario).hide(&["ack", "digest"])
}

/// The hosts first exchange their full states, and then only deltas. Each adds to its own count, so
/// both concurrent additions survive.
#[test]
fn a_counter_keeps_concurrent_additions() {
    let script = r#"[
        { "wait": "400ms" },
        { "ask": { "among": "n1", "op": 5, "within": "1s" } },
        { "ask": { "among": "n2", "op": 2, "within": "1s" } },
        { "wait": "250ms" },
        { "ask": { "among": "n1", "op": "read", "within": "1s" } }
    ]"#;
    conversation("g-counter", script).assert_transcript(str![[r#"
  130 n1 -> n2: state (no counts, up to delta 0)
  136 n2 -> n1: state (no counts, up to delta 0)
  400 o1#1 asks: add 5
  400 n1 reports 5
  401 o1#1 returns done
  401 o1#2 asks: add 2
  401 n2 reports 2
  402 o1#2 returns done
  530 n1 -> n2: changes (5 at n1/1, up to delta 1)
  536 n2 -> n1: changes (2 at n2/1, up to delta 1)
  540 n2 reports 7
  546 n1 reports 7
  652 o1#3 asks: read
  652 o1#3 returns 7
pass
"#]]);
}

/// n1 restarts, and counts under the new name n1/2. The count of n1/1 stays, so nothing is lost or
/// counted twice.
#[test]
fn a_restarted_host_counts_under_a_new_name() {
    let script = r#"[
        { "wait": "400ms" },
        { "ask": { "among": "n1", "op": 5, "within": "1s" } },
        { "crash": { "select": "n1", "for": "10ms" } },
        { "wait": "20ms" },
        { "ask": { "among": "n1", "op": 1, "within": "1s" } },
        { "wait": "250ms" },
        { "ask": { "among": "n2", "op": "read", "within": "1s" } }
    ]"#;
    conversation("g-counter", script).since("400ms").assert_transcript(str![[r#"
  400 o1#1 asks: add 5
  400 n1 reports 5
  401 o1#1 returns done
  401 n1 crashes
  401 fault: crash n1 for 10ms
  411 fault: crash n1 ends
  411 n1 restarts
  412 n1 recovers 1 update from its disk
  412 n1 uses the replica id n1/2
  416 n1 -> n2: state (5 at n1/1, up to delta 0)
  421 o1#2 asks: add 1
  421 n1 reports 6
  422 o1#2 returns done
  426 n2 reports 5
  536 n2 -> n1: changes (no counts, up to delta 1)
  616 n1 -> n2: changes (1 at n1/2, up to delta 1)
  626 n2 reports 6
  672 o1#3 asks: read
  672 o1#3 returns 6
pass
"#]]);
}

/// The famous weakness of a counter without coordination: it cannot keep a lower bound. Both hosts
/// have the value 1 and take 1 away, and the merged value is -1.
#[test]
fn concurrent_decrements_can_make_a_counter_negative() {
    let script = r#"[
        { "wait": "400ms" },
        { "ask": { "among": "n1", "op": 1, "within": "1s" } },
        { "wait": "400ms" },
        { "ask": { "among": "n1", "op": -1, "within": "1s" } },
        { "ask": { "among": "n2", "op": -1, "within": "1s" } },
        { "wait": "250ms" },
        { "ask": { "among": "n1", "op": "read", "within": "1s" } }
    ]"#;
    conversation("pn-counter", script).since("400ms").assert_transcript(str![[r#"
  400 o1#1 asks: add 1
  400 n1 reports 1
  401 o1#1 returns done
  530 n1 -> n2: changes (increments [1 at n1/1], decrements [no counts], up to delta 1)
  540 n2 reports 1
  736 n2 -> n1: changes (increments [no counts], decrements [no counts], up to delta 1)
  801 o1#2 asks: add -1
  801 n1 reports 0
  802 o1#2 returns done
  802 o1#3 asks: add -1
  802 n2 reports 0
  803 o1#3 returns done
  930 n1 -> n2: changes (increments [no counts], decrements [1 at n1/1], up to delta 2)
  936 n2 -> n1: changes (increments [no counts], decrements [1 at n2/1], up to delta 2)
  940 n2 reports -1
  946 n1 reports -1
 1053 o1#4 asks: read
 1053 o1#4 returns -1
pass
"#]]);
}

/// A grow-only set merges by union.
#[test]
fn a_growing_set_keeps_concurrent_adds() {
    let script = r#"[
        { "wait": "400ms" },
        { "ask": { "among": "n1", "op": { "add": 1 }, "within": "1s" } },
        { "ask": { "among": "n2", "op": { "add": 2 }, "within": "1s" } },
        { "wait": "250ms" },
        { "ask": { "among": "n1", "op": "read", "within": "1s" } }
    ]"#;
    conversation("g-set", script).since("400ms").assert_transcript(str![[r#"
  400 o1#1 asks: add 1
  400 n1 reports 1
  401 o1#1 returns done
  401 o1#2 asks: add 2
  401 n2 reports 1
  402 o1#2 returns done
  530 n1 -> n2: changes (values [1], up to delta 1)
  536 n2 -> n1: changes (values [2], up to delta 1)
  540 n2 reports 2
  546 n1 reports 2
  652 o1#3 asks: read
  652 o1#3 returns [1, 2]
pass
"#]]);
}

/// n2 adds 7 again, and n1 removes it just afterwards. The removal names only the dot that n1 has
/// seen, so the add wins although it came first.
#[test]
fn an_add_wins_over_a_concurrent_removal() {
    let script = r#"[
        { "wait": "400ms" },
        { "ask": { "among": "n1", "op": { "add": 7 }, "within": "1s" } },
        { "wait": "400ms" },
        { "ask": { "among": "n2", "op": { "add": 7 }, "within": "1s" } },
        { "ask": { "among": "n1", "op": { "remove": 7 }, "within": "1s" } },
        { "wait": "250ms" },
        { "ask": { "among": "n1", "op": "read", "within": "1s" } }
    ]"#;
    conversation("or-set", script).since("400ms").assert_transcript(str![[r#"
  400 o1#1 asks: add 7
  400 n1 reports 1
  401 o1#1 returns done
  530 n1 -> n2: changes (7 with dot n1/1:1, seen [n1/1:1], up to delta 1)
  540 n2 reports 1
  736 n2 -> n1: changes (seen [], up to delta 1)
  801 o1#2 asks: add 7
  801 n2 reports 1
  802 o1#2 returns done
  802 o1#3 asks: remove 7
  802 n1 reports 0
  803 o1#3 returns yes
  930 n1 -> n2: changes (seen [n1/1:1], up to delta 2)
  936 n2 -> n1: changes (7 with dot n2/1:1, seen [n1/1:1, n2/1:1], up to delta 2)
  946 n1 reports 1
 1053 o1#4 asks: read
 1053 o1#4 returns [7]
pass
"#]]);
}

/// The famous failure of last-writer-wins. Both writes are acknowledged, and both have the logical
/// time 1. The higher replica id wins, so the write that came later is lost.
#[test]
fn a_register_loses_one_of_two_concurrent_writes() {
    let script = r#"[
        { "wait": "400ms" },
        { "ask": { "among": "n2", "op": { "put": ["k1", "earlier"] }, "within": "1s" } },
        { "ask": { "among": "n1", "op": { "put": ["k1", "later"] }, "within": "1s" } },
        { "wait": "250ms" },
        { "ask": { "among": "n1", "op": { "get": "k1" }, "within": "1s",
                   "ret": { "value": "earlier" } } }
    ]"#;
    conversation("lww-register", script).since("400ms").assert_transcript(str![[r#"
  400 o1#1 asks: put k1 "earlier"
  401 o1#1 returns done
  401 o1#2 asks: put k1 "later"
  402 o1#2 returns done
  530 n1 -> n2: changes (k1 = "later" at time 1 by n1/1, up to delta 1)
  536 n2 -> n1: changes (k1 = "earlier" at time 1 by n2/1, up to delta 1)
  652 o1#3 asks: get k1
  652 o1#3 returns "earlier"
pass
"#]]);
}

/// n2 has seen the write of `x`, so its delete gets the higher time and wins. The concurrent write
/// of `y` has a register of its own, and does not conflict.
#[test]
fn a_map_orders_the_writes_of_each_key_separately() {
    let script = r#"[
        { "wait": "400ms" },
        { "ask": { "among": "n1", "op": { "put": ["x", "a"] }, "within": "1s" } },
        { "wait": "400ms" },
        { "ask": { "among": "n2", "op": { "delete": "x" }, "within": "1s" } },
        { "ask": { "among": "n1", "op": { "put": ["y", "b"] }, "within": "1s" } },
        { "wait": "250ms" },
        { "ask": { "among": "n1", "op": "read-all", "within": "1s" } }
    ]"#;
    conversation("lww-map", script).since("400ms").assert_transcript(str![[r#"
  400 o1#1 asks: put x "a"
  401 o1#1 returns done
  530 n1 -> n2: changes (x = "a" at time 1 by n1/1, up to delta 1)
  736 n2 -> n1: changes (no keys, up to delta 1)
  801 o1#2 asks: delete x
  802 o1#2 returns done
  802 o1#3 asks: put y "b"
  803 o1#3 returns done
  930 n1 -> n2: changes (y = "b" at time 1 by n1/1, up to delta 2)
  936 n2 -> n1: changes (x deleted at time 2 by n2/1, up to delta 2)
 1053 o1#4 asks: read all
 1053 o1#4 returns [y "b"]
pass
"#]]);
}
