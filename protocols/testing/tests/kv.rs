//! Short runs of the key/value store, with their transcripts.
//! `SNAPSHOTS=overwrite cargo test` rewrites the transcripts.

use seedbed_kv::protocols;
use seedbed_protocols_testing::{Conversation, assert_seeds_pass, str};

/// The leader replies to a write once a majority has the entry. A follower then serves a read. It
/// asks the leader for a read index, and the leader first confirms its leadership with a round of
/// heartbeats.
#[test]
fn a_write_commits_and_a_follower_reads_it() {
    let scenario = r#"{
        "protocol": "kv", "nodes": 3, "network": { "latency": "10ms" },
        "hosts": [{ "select": "all", "disk": { "latency": "1ms" } }],
        "params": { "raft": { "heartbeat": "100ms" } },
        "script": [
            { "wait": "1s" },
            { "ask": { "among": "leader", "op": { "put": ["x", "1"] }, "within": "1s" } },
            { "ask": { "among": "follower", "op": { "get": "x" }, "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).since("1s").assert_transcript(str![[r#"
 1000 o1#1 asks: put x "1"
 1000 n3 -> n1, n2: raft/append-entries (term 1, index 2 [o1#1 put x "1"], prev index 1 of term 1, commit 1, round 7)
 1001 n3 -> n3: raft/persisted (term 1, up to index 2)
 1011 n1 -> n3: raft/append-reply (term 1, match index 2, round 7)
 1011 n2 -> n3: raft/append-reply (term 1, match index 2, round 7)
 1021 n3 reports put x "1" as applied at index 2
 1021 o1#1 returns done
 1021 o1#2 asks: get x
 1021 n1 -> n3: raft/read-index (term 1, read 1)
 1031 n3 -> n1, n2: raft/append-entries (term 1, heartbeat, prev index 2 of term 1, commit 2, round 8)
 1041 n1 -> n3: raft/append-reply (term 1, match index 2, round 8)
 1041 n1 reports put x "1" as applied at index 2
 1041 n2 -> n3: raft/append-reply (term 1, match index 2, round 8)
 1041 n2 reports put x "1" as applied at index 2
 1051 n3 -> n1: raft/read-index-reply (term 1, read 1, read index 2)
 1052 n3 -> n1, n2: raft/append-entries (term 1, heartbeat, prev index 2 of term 1, commit 2, round 9)
 1061 o1#2 returns "1"
pass
"#]]);
}

/// The leader crashes after it has replicated an append, and before it replies. The new leader
/// commits the entry. The client retries, and gets the reply that its session stores. The value has
/// one `a`.
#[test]
fn a_retried_append_takes_effect_once() {
    let scenario = r#"{
        "protocol": "kv", "nodes": 3, "network": { "latency": "10ms" },
        "hosts": [{ "select": "all", "disk": { "latency": "1ms" } }],
        "params": { "raft": { "heartbeat": "100ms" } },
        "script": [
            { "wait": "1s" },
            { "expect_leader": { "within": "0", "bind": "old" } },
            { "beside": { "steps": [{ "wait": "25ms" }, { "crash": { "select": "$old" } }] } },
            { "ask": { "op": { "append": ["x", "a"] }, "within": "5s" } },
            { "ask": { "op": { "get": "x" }, "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).seed(1).since("1s").only(&[]).assert_transcript(str![
        [r#"
 1000 o1#1 asks: append x "a"
 1025 n2 crashes
 1025 fault: crash n2
 1193 n1 becomes a candidate in term 2
 1215 n1 leads term 2
 1236 n1 reports append x "a" as applied at index 2
 1290 o1#1 returns done
 1290 o1#2 asks: get x
 1300 n3 reports append x "a" as applied at index 2
 1310 o1#2 returns "a"
pass
"#]
    ]);
}

/// The same crash, but the servers ignore sessions. The new leader appends the retry as a new
/// request, so the value has two `a`s.
#[test]
fn without_sessions_a_retried_append_takes_effect_twice() {
    let scenario = r#"{
        "protocol": "kv", "nodes": 3, "network": { "latency": "10ms" },
        "hosts": [{ "select": "all", "disk": { "latency": "1ms" } }],
        "params": { "bug": "no-sessions", "raft": { "heartbeat": "100ms" } },
        "script": [
            { "wait": "1s" },
            { "expect_leader": { "within": "0", "bind": "old" } },
            { "beside": { "steps": [{ "wait": "25ms" }, { "crash": { "select": "$old" } }] } },
            { "ask": { "op": { "append": ["x", "a"] }, "within": "5s" } },
            { "ask": { "op": { "get": "x" }, "within": "1s" } }
        ],
        "checks": ["linearizable", { "without": ["state-from-log", "answer-truth"] }],
        "expect": { "violation": { "property": "linearizable", "within_seeds": 1 } }
    }"#;
    Conversation::new(protocols(), scenario)
        .seed(1)
        .since("1s")
        .only(&[])
        .assert_transcript(str![[r#"
 1000 o1#1 asks: append x "a"
 1025 n2 crashes
 1025 fault: crash n2
 1193 n1 becomes a candidate in term 2
 1215 n1 leads term 2
 1236 n1 reports append x "a" as applied at index 2
 1300 n3 reports append x "a" as applied at index 2
 1311 n1 reports append x "a" as applied at index 4
 1311 o1#1 returns done
 1311 o1#2 asks: get x
 1321 n3 reports append x "a" as applied at index 4
 1331 o1#2 returns "aa"
linearizable is violated: cannot linearize 2 operations on key "x": the longest valid order ends in state "a", where `get "x": "aa"` is impossible (a value was appended once but read at two positions)
"#]]);
}

/// A deposed leader answers a read from its own state, without a barrier. It misses the write that
/// the new leader has acknowledged.
#[test]
fn a_read_without_a_barrier_is_stale() {
    let scenario = r#"{
        "protocol": "kv", "nodes": 3, "network": { "latency": "10ms" },
        "hosts": [{ "select": "all", "disk": { "latency": "1ms" } }],
        "params": { "bug": "reads-own-state", "raft": { "heartbeat": "100ms" } },
        "checks": ["linearizable"],
        "script": [
            { "wait": "1s" },
            { "expect_leader": { "within": "0", "bind": "old" } },
            { "partition": { "isolate": "$old" } },
            { "wait": "500ms" },
            { "ask": { "among": "$old+1", "op": { "put": ["x", "1"] }, "within": "1s" } },
            { "wait": "10ms" },
            { "ask": { "among": "$old", "op": { "get": "x" }, "within": "1s" } }
        ],
        "expect": { "violation": { "property": "linearizable", "within_seeds": 1 } }
    }"#;
    Conversation::new(protocols(), scenario).since("1s").only(&[]).assert_transcript(str![[r#"
 1000 fault: isolate n3
 1150 n2 becomes a candidate in term 2
 1172 n2 leads term 2
 1352 n3 loses contact with the majority
 1352 n3 steps down
 1500 o1#1 asks: put x "1"
 1531 n2 reports put x "1" as applied at index 3
 1531 o1#1 returns done
 1541 o1#2 asks: get x
 1541 o1#2 returns ""
linearizable is violated: cannot linearize 2 operations on key "x": the longest valid order ends in state "1", where `get "x": null` is impossible (a value was read after it was overwritten)
"#]]);
}

/// A final read overlapped another client's last addition, and `nothing-lost` reported a loss.
#[test]
fn a_final_read_need_not_show_a_concurrent_addition() {
    assert_seeds_pass(protocols(), "kv/cart-final-reads", &[7]);
}

/// The leader replied, and then crashed on a snapshot. `answer-truth` had not seen the commit.
#[test]
fn a_leader_may_crash_in_the_step_of_its_reply() {
    assert_seeds_pass(protocols(), "kv/write-errors", &[6, 16]);
}
