//! The sharded store with two shards, on three hosts. n1 leads the configuration service, n2 leads
//! group 1, and n3 leads group 2. Group 1 has both shards at the start.

use seedbed_protocols_testing::{Conversation, str};

/// A conversation from 1 s on, without the periodic polls for the next configuration.
fn conversation(scenario: &str) -> Conversation {
    Conversation::new(seedbed_course::sharding::protocols(), scenario)
        .hide(&["raft/", "poll"])
        .hide_notes(&["adopts configuration", "installs shard"])
        .since("1s")
}

/// Group 2 joins, and gets shard 1 with the key k2. Group 1 deletes its copy only after group 2 has
/// committed the shard. The router on n1 still has the old configuration, so it first asks group 1.
#[test]
fn a_shard_moves_to_a_group_that_joins() {
    let scenario = r#"{
        "protocol": "sharded-kv", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "shards": 2 },
        "script": [
            { "wait": "900ms" },
            { "ask": { "among": "n1", "within": "1s", "op": { "put": ["k2", "a"] } } },
            { "wait": "100ms" },
            { "ask": { "among": "n2", "within": "1s", "op": { "configure": { "join": [2] } } } },
            { "wait": "200ms" },
            { "ask": { "among": "n1", "within": "1s", "op": { "get": "k2" } } }
        ]
    }"#;
    conversation(scenario).assert_transcript(str![[r#"
 1005 o1#2 asks: add groups [2]
 1005 n2 -> n1: call (o1#2, to group 0, add groups [2])
 1008 n1 -> n2: result (o1#2, from group 0, done)
 1009 o1#2 returns done
 1052 n1 -> n3: config (configuration 2, owners [1, 2])
 1055 n1 -> n2: config (configuration 2, owners [1, 2])
 1058 n2 -> n3: install-shard (shard 1, group 1 to group 2, configuration 2, 1 key)
 1062 n3 -> n2: delete-shard (shard 1, group 1 to group 2, configuration 2)
 1065 n2 deletes shard 1 in group 1, because group 2 has it
 1210 o1#3 asks: get k2
 1210 n1 -> n2: call (o1#3, to group 1, get k2)
 1211 n2 -> n1: result (o1#3, group 1 does not serve shard 1)
 1212 n1 -> n1: config (configuration 2, owners [1, 2])
 1212 n1 -> n3: call (o1#3, to group 2, get k2)
 1215 n3 -> n1: result (o1#3, from group 2, "a")
 1216 o1#3 returns "a"
pass
"#]]);
}

/// Group 1 executes an append, but its reply is lost, and then the shard moves. The router repeats
/// the append at group 2. The client's session has moved with the shard, so the value is "a", and
/// not "aa".
#[test]
fn the_new_owner_recognizes_a_repeated_request() {
    let scenario = r#"{
        "protocol": "sharded-kv", "nodes": 3, "network": { "latency": "1ms" },
        "params": { "shards": 2, "retry": "200ms" },
        "script": [
            { "wait": "1s" },
            { "partition": { "groups": ["n1", "n2"], "kinds": ["result"] } },
            { "submit": { "to": "n1", "op": { "append": ["k2", "a"] } } },
            { "submit": { "to": "n3", "op": { "configure": { "join": [2] } } } },
            { "wait": "700ms" },
            { "ask": { "among": "n1", "within": "1s", "op": { "get": "k2" } } }
        ]
    }"#;
    conversation(scenario).hide(&["raft/", "poll", "config"]).assert_transcript(str![[r#"
 1000 fault: partition {n1}|{n2} (only result messages)
 1000 o1#1 submits to n1: append k2 "a"
 1000 n1 -> n2: call (o1#1, to group 1, append k2 "a")
 1003 n2 -> n1 (cut): result (o1#1, from group 1, done)
 1010 o2#2 submits to n3: add groups [2]
 1010 n3 -> n1: call (o2#2, to group 0, add groups [2])
 1013 n1 -> n3: result (o2#2, from group 0, done)
 1200 n1 -> n2: call (o1#1, to group 1, append k2 "a")
 1200 n1 -> n3: call (o1#1, to group 2, append k2 "a")
 1201 n3 -> n1: result (o1#1, group 2 does not serve shard 1)
 1203 n2 -> n1 (cut): result (o1#1, from group 1, done)
 1209 n2 -> n3: install-shard (shard 1, group 1 to group 2, configuration 2, 1 key)
 1212 n3 -> n2: delete-shard (shard 1, group 1 to group 2, configuration 2)
 1215 n2 deletes shard 1 in group 1, because group 2 has it
 1400 n1 -> n3: call (o1#1, to group 2, append k2 "a")
 1404 n3 -> n1: result (o1#1, from group 2, done)
 1715 o3#3 asks: get k2
 1715 n1 -> n3: call (o3#3, to group 2, get k2)
 1718 n3 -> n1: result (o3#3, from group 2, "a")
 1719 o3#3 returns "a"
pass
"#]]);
}
