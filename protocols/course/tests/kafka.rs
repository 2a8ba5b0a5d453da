//! All runs have the same hosts:
//!
//! | host | role |
//! |---|---|
//! | n1 | leads `topic-0` |
//! | n2 | follows `topic-0`, and is the group coordinator |
//! | n3 | is the transaction coordinator |
//! | n4 | follows `__transaction_state-0` |
//! | n5 | is the controller |
//! | n6, n7 | run the client library |
//!
//! A change of leader takes two leader epochs, because the time without a leader has its own.

use seedbed_common::Protocol;
use seedbed_course::kafka::{Kafka, KafkaParams, protocols};
use seedbed_protocols_testing::{Conversation, assert_seeds_pass_with_power_failures, str};

/// A scenario with these further `params` and `fields`. The transcript begins at 1 s, when all
/// brokers have registered. Idle fetches wait for so long that they do not appear in it.
fn conversation(params: &str, fields: &str) -> Conversation {
    let scenario = format!(
        r#"{{
            "protocol": "kafka",
            "nodes": {{
                "broker": ["n1", "n2", "n3", "n4"], "controller": ["n5"], "client": ["n6", "n7"]
            }},
            "network": {{ "latency": "1ms" }},
            "params": {{
                "replication_factor": 2, "replica_fetch_wait_max": "1min",
                "replica_lag_time_max": "1s", "request_timeout": "500ms",
                "broker_heartbeat_interval": "200ms", "broker_session_timeout": "600ms",
                "controller_quorum_election_timeout": "150ms",
                {params}
            }},
            {fields}
        }}"#
    );
    Conversation::new(protocols(), &scenario).hide(&["raft/", "broker-heartbeat"]).since("1s")
}

/// The follower's *next* fetch acknowledges the record. Only then does the leader answer the
/// producer. The follower learns of the new high watermark with the next record.
#[test]
fn a_record_is_committed_when_all_in_sync_replicas_have_fetched_it() {
    let script = r#""script": [
        { "wait": "1s" },
        { "ask": { "among": "n6", "op": { "send": [{ "value": 7 }] }, "within": "1s" } },
        { "ask": { "among": "n6", "op": { "send": [{ "value": 8 }] }, "within": "1s" } },
        { "ask": { "among": "n7", "op": { "poll": [0, 0] }, "within": "1s" } }
    ]"#;
    conversation(r#""acks": "all""#, script).assert_transcript(str![[r#"
 1000 o1#1 asks: send 7 to topic-0
 1000 n6 -> n1: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1001 n1 -> n2: fetch-response (topic-0, offset 0 of epoch 1: value 7, high watermark 0)
 1002 n2 -> n1: fetch (topic-0, offset 1, leader epoch 1)
 1003 n1 -> n6: response (topic-0, stored at offset 0)
 1004 o1#1 returns offset 0
 1004 o1#2 asks: send 8 to topic-0
 1004 n6 -> n1: produce (topic-0, value 8, producer epoch 0, sequence 1)
 1005 n1 -> n2: fetch-response (topic-0, offset 1 of epoch 1: value 8, high watermark 1)
 1006 n2 -> n1: fetch (topic-0, offset 2, leader epoch 1)
 1007 n1 -> n6: response (topic-0, stored at offset 1)
 1008 o1#2 returns offset 1
 1008 o1#3 asks: poll topic-0 from offset 0
 1008 n7 -> n1: consumer-fetch (topic-0, offset 0)
 1009 n1 -> n7: response (topic-0 from offset 0: values [7, 8], next offset 2)
 1010 o1#3 returns topic-0 from offset 0: values [7, 8], next offset 2
pass
"#]]);
}

/// Jepsen 2013. The ISR shrinks to n1, so `acks: all` waits for n1 alone. After n1's crash, the
/// controller elects n2, which never had the acknowledged value.
#[test]
fn an_unclean_election_loses_an_acknowledged_write() {
    let script = r#""contract": "beyond",
    "script": [
        { "wait": "1s" },
        { "partition": { "groups": [["n1"], ["n2"]] } },
        { "ask": { "among": "n6", "op": { "send": [{ "value": 7 }] }, "within": "1s" } },
        { "crash": { "select": "n1" } },
        { "wait": "1s" },
        { "ask": { "among": "n6", "op": "read-all", "within": "2s" } }
    ],
    "checks": ["nothing-lost"],
    "expect": { "violation": { "property": "nothing-lost", "within_seeds": 1 } }"#;
    conversation(r#""unclean_leader_election_enable": true"#, script).assert_transcript(str![[r#"
 1000 fault: partition {n1}|{n2}
 1000 o1#1 asks: send 7 to topic-0
 1000 n6 -> n1: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1001 n1 -> n2 (cut): fetch-response (topic-0, offset 0 of epoch 1: value 7, high watermark 0)
 1300 n1 proposes the ISR [n1] for topic-0
 1300 n1 -> n5: alter-partition (topic-0, ISR [n1])
 1301 n5 -> n1, n2, n3, n4: metadata (topic-0 has leader n1 in epoch 1 with ISR [n1], metadata offset 5)
 1302 n5 -> n3: metadata (topic-0 has leader n1 in epoch 1 with ISR [n1], metadata offset 5)
 1302 n1 -> n6: response (topic-0, stored at offset 0)
 1303 o1#1 returns offset 0
 1304 n1 crashes
 1304 fault: crash n1
 1901 n5 fences n1, whose session has expired
 1902 n5 -> n1, n2, n3, n4: metadata (topic-0 has leader n2 in epoch 3 with ISR [n2], metadata offset 6)
 1902 n5 -> n3: metadata (topic-0 has leader n2 in epoch 3 with ISR [n2], metadata offset 6)
 1903 n1 misses the metadata of n5
 1903 n2 leads topic-0 in epoch 3
 2304 o1#2 asks: read all
 2304 n6 -> n1: consumer-fetch (topic-0, whole log)
 2305 n1 misses the consumer-fetch of n6
 2808 n6 -> n1: consumer-fetch (topic-0, whole log)
 2808 n6 -> n4: metadata-request
 2809 n1 misses the consumer-fetch of n6
 2809 n4 -> n6: metadata-response (n2 leads topic-0, n2 leads __consumer_offsets-0, n3 leads __transaction_state-0)
 2908 n6 -> n2: consumer-fetch (topic-0, whole log)
 2909 n2 -> n6: response (topic-0 from offset 0: no values, next offset 0)
 2910 o1#2 returns topic-0 from offset 0: no values, next offset 0
nothing-lost is violated: 1 of 1 acknowledged messages are lost, starting with 7; the log ends before it, and it was never read
"#]]);
}

/// The same partition with `min_insync_replicas: 2`. When n2 leaves the ISR, the leader fails the
/// write instead of acknowledging it. n2 remains eligible to lead, because nothing commits now.
#[test]
fn a_leader_with_too_few_replicas_acknowledges_nothing() {
    let script = r#""script": [
        { "wait": "1s" },
        { "partition": { "groups": [["n1"], ["n2"]] } },
        { "submit": { "to": "n6", "op": { "send": [{ "value": 7 }] } } },
        { "wait": "450ms" }
    ]"#;
    conversation(r#""min_insync_replicas": 2"#, script).assert_transcript(str![[r#"
 1000 fault: partition {n1}|{n2}
 1000 o1#1 submits to n6: send 7 to topic-0
 1000 n6 -> n1: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1001 n1 -> n2 (cut): fetch-response (topic-0, offset 0 of epoch 1: value 7, high watermark 0)
 1300 n1 proposes the ISR [n1] for topic-0
 1300 n1 -> n5: alter-partition (topic-0, ISR [n1])
 1301 n5 -> n1, n2, n3, n4: metadata (topic-0 has leader n1 in epoch 1 with ISR [n1] and ELR [n2], metadata offset 5)
 1302 n5 -> n3: metadata (topic-0 has leader n1 in epoch 1 with ISR [n1] and ELR [n2], metadata offset 5)
 1302 n1 -> n6: response (topic-0, not enough replicas after append)
 1308 n6 -> n1: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1309 n1 -> n6: response (topic-0, not enough replicas)
 1408 n6 -> n1: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1408 n6 -> n4: metadata-request
 1409 n1 -> n6: response (topic-0, not enough replicas)
 1409 n4 -> n6: metadata-response (n1 leads topic-0, n2 leads __consumer_offsets-0, n3 leads __transaction_state-0)
pass
"#]]);
}

/// KIP-101. Both replicas have offset 0. n1 is cut off, and appends value 7 in epoch 1. Its
/// successor n2 appends value 8 at the same offset. Both logs have the same length, so only the
/// epochs show that they diverge. Value 7 is lost, which `acks: 1` allows.
#[test]
fn a_deposed_leader_truncates_to_the_end_of_its_epoch() {
    let script = r#""script": [
        { "wait": "900ms" },
        { "ask": { "among": "n6", "op": { "send": [{ "value": 6 }] }, "within": "1s" } },
        { "wait": "100ms" },
        { "partition": { "groups": [["n1"], ["n2", "n5"]] } },
        { "ask": { "among": "n6", "op": { "send": [{ "value": 7 }] }, "within": "1s" } },
        { "partition": { "groups": [["n1"], ["n6"]] } },
        { "wait": "600ms" },
        { "ask": { "among": "n6", "op": { "send": [{ "value": 8 }] }, "within": "2s" } },
        { "heal": {} },
        { "wait": "400ms" }
    ]"#;
    conversation(r#""acks": 1, "enable_idempotence": false"#, script)
        .hide(&["raft/", "broker-heartbeat", "alter-partition"])
        .assert_transcript(str![[r#"
 1002 fault: partition {n1}|{n2 n5}
 1002 o1#2 asks: send 7 to topic-0
 1002 n6 -> n1: produce (topic-0, value 7)
 1003 n1 -> n2 (cut): fetch-response (topic-0, offset 1 of epoch 1: value 7, high watermark 1)
 1003 n1 -> n6: response (topic-0, stored at offset 1)
 1004 o1#2 returns offset 1
 1004 fault: partition {n1}|{n6}
 1501 n5 fences n1, whose session has expired
 1502 n5 -> n1 (cut), n2, n3, n4: metadata (topic-0 has leader n2 in epoch 3 with ISR [n2], metadata offset 5)
 1502 n5 -> n3: metadata (topic-0 has leader n2 in epoch 3 with ISR [n2], metadata offset 5)
 1503 n2 leads topic-0 in epoch 3
 1604 o1#3 asks: send 8 to topic-0
 1604 n6 -> n1 (cut): produce (topic-0, value 8)
 2000 n1 proposes the ISR [n1] for topic-0
 2108 n6 -> n1 (cut): produce (topic-0, value 8)
 2108 n6 -> n4: metadata-request
 2109 n4 -> n6: metadata-response (n2 leads topic-0, n2 leads __consumer_offsets-0, n3 leads __transaction_state-0)
 2208 n6 -> n2: produce (topic-0, value 8)
 2209 n2 -> n6: response (topic-0, stored at offset 1)
 2210 o1#3 returns offset 1
 2211 fault: heal all
 2301 n5 -> n1: metadata (topic-0 has leader n2 in epoch 3 with ISR [n2], metadata offset 5)
 2302 n5 -> n1, n2, n3, n4: metadata (metadata offset 6)
 2302 n1 -> n2: fetch (topic-0, offset 2, leader epoch 3, last batch from epoch 1)
 2302 n5 -> n3: metadata (metadata offset 6)
 2303 n2 -> n1: fetch-response (topic-0, logs diverge, epoch 1 ends at offset 1)
 2304 n1 truncates topic-0 from offset 2 to 1
 2304 n1 -> n2: fetch (topic-0, offset 1, leader epoch 3, last batch from epoch 1)
 2305 n2 -> n1: fetch-response (topic-0, offset 1 of epoch 3: value 8, high watermark 2)
 2306 n1 -> n2: fetch (topic-0, offset 2, leader epoch 3)
 2307 n2 proposes the ISR [n1, n2] for topic-0
 2309 n5 -> n1, n2, n3, n4: metadata (topic-0 has leader n2 in epoch 3 with ISR [n1, n2], metadata offset 7)
pass
"#]]);
}

/// The first response is lost, and the producer sends sequence 0 again. The leader answers with the
/// same offset, and appends nothing.
#[test]
fn a_retry_with_the_same_sequence_number_is_not_appended() {
    let script = r#""script": [
        { "wait": "1s" },
        { "partition": { "one_way": { "from": "n1", "to": "n6" }, "for": "100ms" } },
        { "ask": { "among": "n6", "op": { "send": [{ "value": 7 }] }, "within": "2s" } },
        { "ask": { "among": "n6", "op": "read-all", "within": "1s" } }
    ]"#;
    conversation(r#""enable_idempotence": true"#, script).assert_transcript(str![[r#"
 1000 fault: one-way partition from n1 to n6 for 100ms
 1000 o1#1 asks: send 7 to topic-0
 1000 n6 -> n1: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1001 n1 -> n2: fetch-response (topic-0, offset 0 of epoch 1: value 7, high watermark 0)
 1002 n2 -> n1: fetch (topic-0, offset 1, leader epoch 1)
 1003 n1 -> n6 (cut): response (topic-0, stored at offset 0)
 1100 fault: one-way partition from n1 to n6 ends
 1508 n6 -> n1: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1508 n6 -> n4: metadata-request
 1509 n1 -> n6: response (topic-0, stored at offset 0)
 1509 n4 -> n6: metadata-response (n1 leads topic-0, n2 leads __consumer_offsets-0, n3 leads __transaction_state-0)
 1510 o1#1 returns offset 0
 1511 o1#2 asks: read all
 1511 n6 -> n1: consumer-fetch (topic-0, whole log)
 1512 n1 -> n6: response (topic-0 from offset 0: value 7, next offset 1)
 1513 o1#2 returns topic-0 from offset 0: value 7, next offset 1
pass
"#]]);
}

/// The producer learns the outcome when the coordinator's log has it. The marker is delayed, so the
/// first poll stops at the open transaction. The marker takes an offset, too.
#[test]
fn a_transaction_becomes_visible_with_its_marker() {
    let script = r#""script": [
        { "wait": "1s" },
        { "delay": { "by": "50ms", "kinds": ["write-txn-markers"] } },
        { "ask": { "among": "n6", "op": { "transact": [{ "value": 7 }] }, "within": "1s" } },
        { "ask": { "among": "n7", "op": { "poll": [0, 0] }, "within": "1s" } },
        { "wait": "100ms" },
        { "ask": { "among": "n7", "op": { "poll": [0, 0] }, "within": "1s" } }
    ]"#;
    conversation(r#""transaction_version": 2"#, script)
        .hide(&["raft/", "broker-heartbeat", "fetch", "fetch-response", "consumer-fetch"])
        .assert_transcript(str![[r#"
 1000 fault: delay by 50ms everywhere (only write-txn-markers messages)
 1000 o1#1 asks: send 7 to topic-0 and commit
 1000 n6 -> n3: init-producer-id
 1001 n3 logs that the transaction of n6 in epoch 1 is empty
 1003 n3 -> n6: response (producer epoch 1)
 1004 n6 -> n3: add-partitions-to-txn (producer epoch 1, topic-0)
 1005 n3 logs that the transaction of n6 in epoch 1 is ongoing
 1007 n3 -> n6: response (producer epoch 1)
 1008 n6 -> n1: produce (topic-0, value 7, producer epoch 1, sequence 0)
 1011 n1 -> n6: response (topic-0, stored at offset 0)
 1012 n6 -> n3: end-txn (commit, producer epoch 1)
 1013 n3 logs that the transaction of n6 in epoch 2 is prepared to commit
 1015 n3 -> n6: response (producer epoch 2)
 1015 n3 -> n1: write-txn-markers (topic-0, commit for n6, producer epoch 2)
 1016 o1#1 returns offset 0
 1016 o1#2 asks: poll topic-0 from offset 0
 1017 n1 -> n7: response (topic-0 from offset 0: no values, next offset 0)
 1018 o1#2 returns topic-0 from offset 0: no values, next offset 0
 1068 n1 -> n3: response (topic-0, done)
 1069 n3 logs that the transaction of n6 in epoch 2 is committed
 1118 o1#3 asks: poll topic-0 from offset 0
 1119 n1 -> n7: response (topic-0 from offset 0: value 7, next offset 2)
 1120 o1#3 returns topic-0 from offset 0: value 7, next offset 2
pass
"#]]);
}

/// The log has value 7. n6 delivers it, and crashes before it commits its position. When its
/// session has expired, n7 gets the partition in generation 2, and delivers value 7 again.
#[test]
fn a_consumer_group_delivers_at_least_once() {
    let script = r#""contract": "beyond",
    "script": [
        { "wait": "900ms" },
        { "ask": { "among": "n6", "op": { "send": [{ "value": 7 }] }, "within": "1s" } },
        { "wait": "100ms" },
        { "ask": { "among": "n6", "op": "consume", "within": "1s" } },
        { "wait": "10ms" },
        { "ask": { "among": "n6", "op": "consume", "within": "1s" } },
        { "crash": { "select": "n6" } },
        { "ask": { "among": "n7", "op": "consume", "within": "1s" } },
        { "wait": "350ms" },
        { "ask": { "among": "n7", "op": "consume", "within": "1s" } }
    ]"#;
    conversation(r#""session_timeout": "150ms", "heartbeat_interval": "100ms""#, script)
        .hide(&["raft/", "broker-heartbeat", "fetch", "fetch-response"])
        .assert_transcript(str![[r#"
 1004 o1#2 asks: consume
 1004 n6 -> n2: join-group (after generation 0)
 1004 o1#2 returns nothing
 1005 n2 begins generation 1 with [n6]
 1007 n2 -> n6: response (generation 1 with [n6])
 1008 n6 -> n2: heartbeat (generation 1)
 1009 n2 -> n6: response (__consumer_offsets-0, done)
 1014 o1#3 asks: consume
 1014 n6 -> n1: consumer-fetch (topic-0, no committed offset)
 1015 n1 -> n6: response (topic-0 from offset 0: value 7, next offset 1)
 1016 o1#3 returns topic-0 from offset 0: value 7, next offset 1
 1016 n6 crashes
 1016 fault: crash n6
 1016 o1#4 asks: consume
 1016 n7 -> n2: join-group (after generation 0)
 1016 o1#4 returns nothing
 1017 n2 -> n7: response (__consumer_offsets-0, rebalance in progress)
 1105 n7 -> n2: join-group (after generation 0)
 1106 n2 -> n7: response (__consumer_offsets-0, rebalance in progress)
 1204 n2 rebalances the group, because a session has expired
 1205 n7 -> n2: join-group (after generation 0)
 1206 n2 begins generation 2 with [n7]
 1208 n2 -> n7: response (generation 2 with [n7])
 1305 n7 -> n2: heartbeat (generation 2)
 1306 n2 -> n7: response (__consumer_offsets-0, done)
 1366 o1#5 asks: consume
 1366 n7 -> n1: consumer-fetch (topic-0, no committed offset)
 1367 n1 -> n7: response (topic-0 from offset 0: value 7, next offset 1)
 1368 o1#5 returns topic-0 from offset 0: value 7, next offset 1
pass
"#]]);
}

/// n1 keeps running until n2 has taken over, and tells the clients. The producer therefore waits
/// for no session to expire.
#[test]
fn a_stopping_leader_hands_over_first() {
    let script = r#""contract": "beyond",
    "script": [
        { "wait": "1s" },
        { "leave": { "select": "n1" } },
        { "wait": "10ms" },
        { "ask": { "among": "n6", "op": { "send": [{ "value": 7 }] }, "within": "1s" } }
    ]"#;
    conversation(r#""controlled_shutdown_enable": true"#, script)
        .hide(&["raft/", "broker-heartbeat", "fetch", "fetch-response"])
        .assert_transcript(str![[r#"
 1000 fault: leave n1
 1001 n5 fences n1, which wants to shut down
 1001 n5 -> n1, n2, n3, n4: metadata (topic-0 has leader n2 in epoch 3 with ISR [n2], metadata offset 5)
 1002 n1 -> n2, n3, n4, n5, n6, n7: metadata-response (n2 leads topic-0, n2 leads __consumer_offsets-0, n3 leads __transaction_state-0)
 1002 n2 leads topic-0 in epoch 3
 1003 n1 -> n1: logs-closed
 1003 n1 stops
 1010 o1#1 asks: send 7 to topic-0
 1010 n6 -> n2: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1011 n2 -> n6: response (topic-0, stored at offset 0)
 1012 o1#1 returns offset 0
pass
"#]]);
}

/// n1 restarts, and gets only the metadata from before its registration, in which it still leads.
/// It refuses requests and names itself, so the client must ask another broker. A broker whose
/// clock is frozen stays in this state too, because it sends no more heartbeats.
#[test]
fn a_client_doubts_a_broker_that_refuses_and_names_itself() {
    let fields = r#""hosts": [{ "select": "n5", "disk": { "latency": "20ms" } }],
    "script": [
        { "wait": "1s" },
        { "crash": { "select": "n1", "for": "1ms" } },
        { "wait": "10ms" },
        { "partition": { "one_way": { "from": "n5", "to": "n1" } } },
        { "wait": "290ms" },
        { "ask": { "among": "n6", "op": { "send": [{ "value": 7 }] }, "within": "2s" } }
    ]"#;
    let hidden = ["raft/", "broker-heartbeat", "metadata"];
    conversation(r#""acks": "all""#, fields).hide(&hidden).since("1300ms").assert_transcript(str![[r#"
 1300 o1#1 asks: send 7 to topic-0
 1300 n6 -> n1: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1301 n1 -> n6: response (topic-0, not the leader, leader n1)
 1308 n6 -> n1: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1308 n6 -> n4: metadata-request
 1309 n1 -> n6: response (topic-0, not the leader, leader n1)
 1309 n4 -> n6: metadata-response (n2 leads topic-0, n2 leads __consumer_offsets-0, n3 leads __transaction_state-0)
 1408 n6 -> n2: produce (topic-0, value 7, producer epoch 0, sequence 0)
 1409 n2 -> n6: response (topic-0, stored at offset 0)
 1410 o1#1 returns offset 0
pass
"#]]);
}

#[test]
fn a_heartbeat_must_be_shorter_than_its_session() {
    let rejects = |change: fn(&mut KafkaParams)| {
        let mut params = KafkaParams::default();
        change(&mut params);
        Kafka::check_params(&params).is_err()
    };
    assert!(!rejects(|_| {}));
    assert!(rejects(|params| params.broker_heartbeat_interval = params.broker_session_timeout));
    assert!(rejects(|params| params.heartbeat_interval = params.session_timeout));
    assert!(rejects(|params| params.retry_backoff = params.session_timeout));
}

#[test]
fn a_cluster_whose_lists_of_hosts_would_fill_the_memory_is_refused() {
    let check = |brokers: u64| {
        let count = |role: &str| if role == "broker" { brokers } else { 0 };
        Kafka::check_roles(&KafkaParams::default(), &count)
    };
    assert!(check(10_000).is_ok());
    assert!(check(10_001).is_err());
}

/// In this seed, every consumer restarts shortly before the heal, so the group ends up empty.
#[test]
fn an_empty_consumer_group_is_stable() {
    assert_seeds_pass_with_power_failures(protocols(), "kafka/synced", &[702]);
}
