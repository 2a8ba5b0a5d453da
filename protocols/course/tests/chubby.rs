//! The cell has one replica, n1. It extends a lease by 3 s when 1 s of it is left.

use seedbed_course::chubby::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// Shows the lines after the first election, and nothing of Raft.
fn conversation(scenario: &str) -> Conversation {
    Conversation::new(protocols(), scenario).hide(&["raft/"]).since("1s")
}

/// The first `keep-alive` opens the session. The master holds each later one for about 3 s, so an
/// idle session needs only one request for each lease.
#[test]
fn the_master_holds_a_keep_alive_until_the_lease_is_nearly_over() {
    let scenario = r#"{
        "protocol": "chubby", "params": { "lease": "3s" }, "network": { "latency": "1ms" },
        "nodes": { "chubby": ["n1"], "node": ["n2"] },
        "script": [
            { "wait": "1s" },
            { "ask": { "among": "n2", "op": { "acquire": "leader" }, "within": "1s" } },
            { "wait": "7s" },
            { "ask": { "among": "n2", "op": { "release": ["leader", 1] }, "within": "1s" } }
        ]
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1000 o1#1 asks: acquire leader
 1000 n2 -> n1: keep-alive (session n2#1, wants an immediate reply)
 1001 n1 -> n2: lease (session n2#1, lease of 4s, epoch 1)
 1002 n2 -> n1: keep-alive (session n2#1, hold for 2.997s, epoch 1)
 1002 n2 -> n1: call (session n2#1, acquire leader, call 0)
 1003 n1 -> n2: result (session n2#1, token 1, call 0)
 1004 o1#1 returns token 1
 4100 n1 -> n2: lease (session n2#1, lease of 4s, epoch 1)
 4101 n2 -> n1: keep-alive (session n2#1, hold for 2.936s, epoch 1)
 7100 n1 -> n2: lease (session n2#1, lease of 4s, epoch 1)
 7101 n2 -> n1: keep-alive (session n2#1, hold for 2.938s, epoch 1)
 8005 o1#2 asks: release leader with token 1
 8005 n2 -> n1: call (session n2#1, release leader with token 1, call 1)
 8006 n1 -> n2: result (session n2#1, done, call 1)
 8007 o1#2 returns done
pass
"#]]);
}

/// n2's second read needs no message. The write of n3 returns only after n2 has confirmed the
/// invalidation.
#[test]
fn a_write_waits_for_the_invalidation_of_a_cached_copy() {
    let scenario = r#"{
        "protocol": "chubby", "params": { "lease": "3s" }, "network": { "latency": "1ms" },
        "nodes": { "chubby": ["n1"], "node": ["n2", "n3"] },
        "script": [
            { "wait": "1s" },
            { "ask": { "among": "n3", "op": { "write": ["config", "v1"] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": "keep_alive", "within": "1s" } },
            { "wait": "1s" },
            { "ask": { "among": "n2", "op": { "read": "config" }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "read": "config" }, "within": "1s" } },
            { "ask": { "among": "n3", "op": { "write": ["config", "v2"] }, "within": "1s" } },
            { "ask": { "among": "n2", "op": { "read": "config" }, "within": "1s" } }
        ]
    }"#;
    conversation(scenario).since("2s").assert_transcript(str![[r#"
 2008 o1#3 asks: read config
 2008 n2 -> n1: call (session n2#1, read config, call 1)
 2009 n1 -> n2: result (session n2#1, "v1", call 1, cacheable)
 2010 o1#3 returns "v1"
 2010 o1#4 asks: read config
 2010 o1#4 returns "v1"
 2010 o1#5 asks: write config "v2"
 2010 n3 -> n1: call (session n3#1, write config "v2", call 1)
 2011 n1 -> n2: lease (session n2#1, invalidate config, lease of 4s, epoch 1)
 2012 n2 -> n1: keep-alive (session n2#1, hold for 2.977s, epoch 1, acknowledges notification 1)
 2013 n1 -> n3: result (session n3#1, done, call 1)
 2014 o1#5 returns done
 2015 o1#6 asks: read config
 2015 n2 -> n1: call (session n2#1, read config, call 3)
 2016 n1 -> n2: result (session n2#1, "v2", call 3, cacheable)
 2017 o1#6 returns "v2"
pass
"#]]);
}

/// n2 pauses with the lock, and its session expires. n3 gets the lock, and writes with token 2.
/// When n2 wakes up, it still writes with token 1. The store n4 refuses that write.
#[test]
fn the_store_refuses_the_token_of_a_paused_holder() {
    let scenario = r#"{
        "protocol": "chubby", "params": { "lease": "3s" }, "network": { "latency": "1ms" },
        "nodes": { "chubby": ["n1"], "node": ["n2", "n3"], "store": ["n4"] },
        "script": [
            { "wait": "1s" },
            { "ask": { "among": "n2", "op": { "acquire": "leader" }, "within": "1s" } },
            { "pause": { "select": "n2" } },
            { "wait": "8s" },
            { "ask": { "among": "n3", "op": { "acquire": "leader" }, "within": "1s" } },
            { "ask": { "among": "n3", "op": { "store": ["leader", 2] }, "within": "1s" } },
            { "heal": {} },
            { "ask": { "among": "n2", "op": { "store": ["leader", 1] }, "within": "1s" } }
        ]
    }"#;
    conversation(scenario).only(&["store", "store-reply", "expired"]).assert_transcript(str![[
        r#"
 1000 o1#1 asks: acquire leader
 1004 o1#1 returns token 1
 1005 fault: pause n2
 8200 n1 expires the session n2#1
 9005 o1#2 asks: acquire leader
 9010 o1#2 returns token 2
 9011 o1#3 asks: store under leader with token 2
 9011 n3 -> n4: store (o1#3, lock leader, token 2)
 9012 n4 -> n3: store-reply (o1#3, stored as write 1)
 9013 o1#3 returns stored as write 1
 9014 fault: heal all
 9014 o1#4 asks: store under leader with token 1
 9014 n2 considers the session n2#1 in jeopardy
 9014 n2 -> n4: store (o1#4, lock leader, token 1)
 9015 n1 -> n2, n2: expired (session n2#1)
 9015 n4 -> n2: store-reply (o1#4, refused)
 9016 n2 has lost the session n2#1
 9016 n2 reports the expiry of a session
 9016 o1#4 returns refused
pass
"#
    ]]);
}

/// The cell is down for longer than the lease, so the session is in jeopardy. The new master finds
/// it in the log, and extends its lease within the grace period. The session still has its lock.
#[test]
fn a_session_in_jeopardy_survives_a_fail_over() {
    let scenario = r#"{
        "protocol": "chubby", "params": { "lease": "3s" }, "network": { "latency": "1ms" },
        "nodes": { "chubby": ["n1"], "node": ["n2"] },
        "script": [
            { "wait": "1s" },
            { "ask": { "among": "n2", "op": { "acquire": "leader" }, "within": "1s" } },
            { "crash": { "select": "n1", "for": "6s" } },
            { "wait": "7s" },
            { "ask": { "among": "n2", "op": { "release": ["leader", 1] }, "within": "1s" } }
        ]
    }"#;
    conversation(scenario).only(&["lease"]).assert_transcript(str![[r#"
 1000 o1#1 asks: acquire leader
 1001 n1 -> n2: lease (session n2#1, lease of 4s, epoch 1)
 1004 o1#1 returns token 1
 1005 n1 crashes
 1005 fault: crash n1 for 6s
 5004 n2 considers the session n2#1 in jeopardy
 7005 fault: crash n1 ends
 7005 n1 restarts
 7005 n1 recovers its log up to index 3
 7196 n1 becomes a candidate in term 2
 7196 n1 leads term 2
 7197 n1 becomes the master of the cell in epoch 2
 7197 n1 -> n2: lease (session n2#1, not extended, epoch 2)
 7198 n2 reports a fail-over of the master
 7305 n1 -> n2: lease (session n2#1, lease of 4s, epoch 2)
 7305 n1 -> n2: lease (session n2#1, lease of 4s, epoch 2)
 7306 n2 considers the session n2#1 safe again
 8005 o1#2 asks: release leader with token 1
 8007 o1#2 returns done
pass
"#]]);
}
