use seedbed_course::fallacies::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// The first receipt is lost, so the payer repeats transfer 0. The bank recognizes the id, and only
/// repeats the receipt.
#[test]
fn ids_make_a_retry_safe() {
    let scenario = r#"{
        "protocol": "transfers", "nodes": { "bank": 1, "payer": 1 }, "boot_spread": "0",
        "network": { "latency": "10ms" },
        "params": { "transfers": 2 },
        "faults": [{ "message": {
            "at": "0", "from": "bank", "to": "payer", "kind": "receipt", "do": "lose"
        } }],
        "script": [{ "wait": "1s" }]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
    0 n2 -> n1: transfer (transfer 0)
    0 fault: loss of receipt message number 1 from n1 to n2
   10 n1 executes transfer 0
   10 n1 -> n2 (lost): receipt (transfer 0)
  100 n2 -> n1: transfer (transfer 0)
  110 n1 skips a duplicate of transfer 0
  110 n1 -> n2: receipt (transfer 0)
  120 n2 -> n1: transfer (transfer 1)
  130 n1 executes transfer 1
  130 n1 -> n2: receipt (transfer 1)
pass
"#]]);
}

/// The same loss, but the bank does not compare ids.
#[test]
fn without_ids_a_retry_repeats_the_transfer() {
    let scenario = r#"{
        "protocol": "transfers", "nodes": { "bank": 1, "payer": 1 }, "boot_spread": "0",
        "network": { "latency": "10ms" },
        "params": { "transfers": 2, "deduplicate": false },
        "faults": [{ "message": {
            "at": "0", "from": "bank", "to": "payer", "kind": "receipt", "do": "lose"
        } }],
        "script": [{ "wait": "1s" }],
        "expect": { "violation": { "property": "exactly-once", "within_seeds": 1 } }
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
    0 n2 -> n1: transfer (transfer 0)
    0 fault: loss of receipt message number 1 from n1 to n2
   10 n1 executes transfer 0
   10 n1 -> n2 (lost): receipt (transfer 0)
  100 n2 -> n1: transfer (transfer 0)
  110 n1 executes transfer 0
  110 n1 -> n2: receipt (transfer 0)
  120 n2 -> n1: transfer (transfer 1)
exactly-once is violated: transfer 0 was sent 2 times because no receipt arrived, and the bank executed it 2 times
"#]]);
}

/// The web server n3 asks both caches at once. The reply of n2 is slow, so after 30 ms the same
/// request also goes to n1. The page does not wait for n2.
#[test]
fn a_hedged_request_avoids_a_slow_cache() {
    let scenario = r#"{
        "protocol": "fan-out", "nodes": { "web": 1, "cache": 2 }, "boot_spread": "0",
        "network": { "latency": "10ms" },
        "params": { "items": 4, "batch": 2, "hedge_after": "30ms" },
        "faults": [{ "message": {
            "at": "0", "from": "n2", "to": "web", "kind": "items", "do": { "delay": "500ms" }
        } }],
        "script": [{ "wait": "1s" }]
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
    0 n3 -> n1: get (page 0, request 0, 2 items)
    0 n3 -> n2: get (page 0, request 1, 2 items)
    0 fault: delay by 500ms of items message number 1 from n2 to n3
   10 n1 -> n3: items (page 0, request 0, 2 items)
   10 n2 -> n3: items (page 0, request 1, 2 items)
   30 n3 -> n1: get (page 0, request 1, 2 items)
   40 n1 -> n3: items (page 0, request 1, 2 items)
   50 n3 finishes page 0 in 50ms
pass
"#]]);
}

/// Each item takes its own round trip of 20 ms, so six items exceed the deadline of 100 ms.
#[test]
fn fetching_items_one_by_one_misses_the_deadline() {
    let scenario = r#"{
        "protocol": "fan-out", "nodes": { "web": 1, "cache": 2 }, "boot_spread": "0",
        "network": { "latency": "10ms" },
        "params": { "items": 6, "batch": 1, "parallel": 1 },
        "script": [{ "wait": "1s" }],
        "expect": { "violation": { "property": "deadline", "within_seeds": 1 } }
    }"#;
    Conversation::new(protocols(), scenario).assert_transcript(str![[r#"
    0 n3 -> n1: get (page 0, request 0, 1 item)
   10 n1 -> n3: items (page 0, request 0, 1 item)
   20 n3 -> n2: get (page 0, request 1, 1 item)
   30 n2 -> n3: items (page 0, request 1, 1 item)
   40 n3 -> n1: get (page 0, request 2, 1 item)
   50 n1 -> n3: items (page 0, request 2, 1 item)
   60 n3 -> n2: get (page 0, request 3, 1 item)
   70 n2 -> n3: items (page 0, request 3, 1 item)
   80 n3 -> n1: get (page 0, request 4, 1 item)
   90 n1 -> n3: items (page 0, request 4, 1 item)
  100 n3 -> n2: get (page 0, request 5, 1 item)
  110 n2 -> n3: items (page 0, request 5, 1 item)
  120 n3 finishes page 0 in 120ms
deadline is violated: a web page waited 120ms for 6 round trips, 1 at a time; its deadline is 100ms
"#]]);
}

/// All three writers read version 0, and one succeeds. The other two sleep equally long, and
/// collide again.
#[test]
fn without_jitter_writers_collide_again() {
    let scenario = r#"{
        "protocol": "backoff", "nodes": { "server": 1, "writer": 3 }, "boot_spread": "0",
        "network": { "latency": "1ms" },
        "params": { "backoff": "exponential" },
        "script": [{ "wait": "1s" }]
    }"#;
    Conversation::new(protocols(), scenario).hide(&["read", "version"]).assert_transcript(str![[
        r#"
    2 n2 -> n1: write (if version 0)
    2 n3 -> n1: write (if version 0)
    2 n4 -> n1: write (if version 0)
    3 n1 -> n2: write-reply (success)
    3 n1 -> n3, n4: write-reply (conflict)
    4 n3 sleeps for 10ms
    4 n4 sleeps for 10ms
   16 n3 -> n1: write (if version 1)
   16 n4 -> n1: write (if version 1)
   17 n1 -> n3: write-reply (success)
   17 n1 -> n4: write-reply (conflict)
   18 n4 sleeps for 20ms
   40 n4 -> n1: write (if version 2)
   41 n1 -> n4: write-reply (success)
pass
"#
    ]]);
}

/// The same start, but the two losers sleep for different times. Both succeed at their second
/// attempt.
#[test]
fn jitter_separates_the_writers() {
    let scenario = r#"{
        "protocol": "backoff", "nodes": { "server": 1, "writer": 3 }, "boot_spread": "0",
        "network": { "latency": "1ms" },
        "params": { "backoff": "full-jitter" },
        "script": [{ "wait": "1s" }]
    }"#;
    Conversation::new(protocols(), scenario).hide(&["read", "version"]).assert_transcript(str![[
        r#"
    2 n2 -> n1: write (if version 0)
    2 n3 -> n1: write (if version 0)
    2 n4 -> n1: write (if version 0)
    3 n1 -> n2: write-reply (success)
    3 n1 -> n3, n4: write-reply (conflict)
    4 n3 sleeps for 8.318ms
    4 n4 sleeps for 3.012ms
    9 n4 -> n1: write (if version 1)
   10 n1 -> n4: write-reply (success)
   14 n3 -> n1: write (if version 2)
   15 n1 -> n3: write-reply (success)
pass
"#
    ]]);
}

/// The traitor n3 lies about the order. Each loyal lieutenant still has two true reports against
/// one lie, and obeys the commander n1.
#[test]
fn four_generals_outvote_a_traitor() {
    let scenario = r#"{
        "protocol": "oral-messages", "nodes": 4, "boot_spread": "0",
        "network": { "latency": "10ms" },
        "hosts": [{ "select": "n3", "params": { "traitor": true } }],
        "script": [{ "wait": "1s" }]
    }"#;
    Conversation::new(protocols(), scenario).seed(1).assert_transcript(str![[r#"
    0 n1 decides to attack
    0 n1 -> n2, n3, n4: order (attack)
   10 n2 -> n3, n4: order (attack, heard via [n1])
   10 n3 -> n2, n4: order (retreat, heard via [n1])
   10 n4 -> n2, n3: order (attack, heard via [n1])
  200 n2 decides to attack
  200 n3 decides to attack
  200 n4 decides to attack
pass
"#]]);
}

/// The commander orders an attack, and the traitor n3 reports a retreat. n2 has one report of each,
/// and cannot tell which general lies (figure 1 of the paper).
#[test]
fn three_generals_cannot_outvote_a_traitor() {
    let scenario = r#"{
        "protocol": "oral-messages", "nodes": 3, "boot_spread": "0",
        "network": { "latency": "10ms" },
        "hosts": [{ "select": "n3", "params": { "traitor": true } }],
        "script": [{ "wait": "1s" }],
        "expect": { "violation": { "property": "loyal-agreement", "within_seeds": 1 } }
    }"#;
    Conversation::new(protocols(), scenario).seed(1).assert_transcript(str![[r#"
    0 n1 decides to attack
    0 n1 -> n2, n3: order (attack)
   10 n2 -> n3: order (attack, heard via [n1])
   10 n3 -> n2: order (retreat, heard via [n1])
  200 n2 decides to retreat
loyal-agreement is violated: loyal n1 attacks, but loyal n2 retreats; traitors among the 3 generals: n3
"#]]);
}

/// The outsider n4 claims to lead term 1,000,000. The leader steps down, and the members
/// acknowledge the heartbeat.
#[test]
fn raft_obeys_a_forged_heartbeat() {
    let scenario = r#"{
        "protocol": "forged-raft", "nodes": 3, "spare": 1, "network": { "latency": "10ms" },
        "params": { "authenticate": false },
        "hosts": [{ "select": "n4", "params": { "forge_after": "10ms" } }],
        "script": [{ "wait": "1s" }, { "join": { "select": "n4" } }, { "wait": "55ms" }],
        "expect": { "violation": { "property": "elected-leader", "within_seeds": 1 } }
    }"#;
    Conversation::new(protocols(), scenario).since("1s").assert_transcript(str![[r#"
 1000 fault: join n4
 1002 n3 -> n1, n2: append-entries (term 1, heartbeat, prev index 1 of term 1, commit 1, round 15)
 1010 n4 -> n1, n2, n3: append-entries (term 1000000, heartbeat, prev index 0, commit 0)
 1012 n1 -> n3: append-reply (term 1, match index 1, round 15)
 1012 n2 -> n3: append-reply (term 1, match index 1, round 15)
 1020 n3 steps down
 1020 n3 -> n4: append-reply (term 1000000, match index 0)
elected-leader is violated: n3 obeys a forged heartbeat from n4, which was not elected in term 1000000
"#]]);
}

/// With authentication, the members drop the forged heartbeat and keep their leader.
#[test]
fn authentication_stops_an_outsider() {
    let scenario = r#"{
        "protocol": "forged-raft", "nodes": 3, "spare": 1, "network": { "latency": "10ms" },
        "params": { "authenticate": true },
        "hosts": [{ "select": "n4", "params": { "forge_after": "10ms" } }],
        "script": [{ "wait": "1s" }, { "join": { "select": "n4" } }, { "wait": "55ms" }]
    }"#;
    Conversation::new(protocols(), scenario).since("1s").assert_transcript(str![[r#"
 1000 fault: join n4
 1002 n3 -> n1, n2: append-entries (term 1, heartbeat, prev index 1 of term 1, commit 1, round 15)
 1010 n4 -> n1, n2, n3: append-entries (term 1000000, heartbeat, prev index 0, commit 0)
 1012 n1 -> n3: append-reply (term 1, match index 1, round 15)
 1012 n2 -> n3: append-reply (term 1, match index 1, round 15)
 1020 n1 drops a message from n4, which is not a member
 1020 n2 drops a message from n4, which is not a member
 1020 n3 drops a message from n4, which is not a member
 1052 n3 -> n1, n2: append-entries (term 1, heartbeat, prev index 1 of term 1, commit 1, round 16)
pass
"#]]);
}
