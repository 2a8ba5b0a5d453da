//! In the GFS runs, n1 to n3 are chunkservers, n4 runs the client library, and n5 is the master.

use seedbed_course::gfs::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// The seven steps of section 3.1. The replicas store a new version before the master grants the
/// lease. The data then flows along a chain, and only the small write request goes to the primary.
#[test]
fn a_record_append_gets_a_lease_pushes_the_data_and_writes() {
    let scenario = r#"{
        "protocol": "gfs", "nodes": { "chunkserver": 3, "client": 1, "master": 1 },
        "network": { "latency": "10ms" },
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n4", "op": { "append": { "to": "log", "record": "a" } },
                       "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).hide(&["heartbeat", "log-reply"]).assert_transcript(
        str![[r#"
  100 o1#1 asks: append to log: "a"
  100 n4 -> n5: metadata-request (primary of log, last chunk, request n4#1.1/1)
  110 n5 asks [n3, n1, n2] to move chunk 1 to version 1048576
  110 n5 -> n3, n1, n2: prepare (chunk 1, version 1048576, new)
  120 n3 stores version 1048576 of chunk 1
  120 n1 stores version 1048576 of chunk 1
  120 n2 stores version 1048576 of chunk 1
  121 n3 -> n5: prepare-reply (chunk 1, version 1048576, ok)
  121 n1 -> n5: prepare-reply (chunk 1, version 1048576, ok)
  121 n2 -> n5: prepare-reply (chunk 1, version 1048576, ok)
  131 n5 logs version 1048576 of chunk 1
  131 n5 grants n3 a lease on chunk 1 with replicas [n3, n1, n2]
  132 n5 -> n3: grant (chunk 1, version 1048576, secondaries [n1, n2])
  142 n3 holds the lease on chunk 1 for 10s
  142 n3 -> n5: grant-reply (chunk 1, version 1048576)
  152 n5 -> n4: metadata-reply (chunk 1, version 1048576, replicas [n3, n1, n2], request n4#1.1/1)
  162 n4 -> n2: push ("a", forward to [n3, n1], request n4#1.1/1)
  172 n2 -> n3: push ("a", forward to [n1], request n4#1.1/1)
  172 n2 -> n4: push-reply (request n4#1.1/1)
  182 n3 -> n1: push ("a", request n4#1.1/1)
  182 n3 -> n4: push-reply (request n4#1.1/1)
  192 n1 -> n4: push-reply (request n4#1.1/1)
  202 n4 -> n3: write-request (chunk 1, version 1048576, record append, request n4#1.1/1)
  212 n3 -> n1, n2: apply (chunk 1, version 1048576, write at offset 0, request n4#1.1/1)
  213 n3 -> n3: durable (request n4#1.1/1)
  222 n2 -> n3: apply-reply (ok, request n4#1.1/1)
  222 n1 -> n3: apply-reply (ok, request n4#1.1/1)
  232 n3 -> n4: write-reply (written at offset 0, request n4#1.1/1)
  242 o1#1 returns at 0
pass
"#]],
    );
}

/// After a restart the master has a checkpoint, but no log. The invariant `names-durable` must
/// still find the file that the repeated request names.
#[test]
fn a_repeated_create_after_a_restart_is_durable() {
    let scenario = r#"{
        "protocol": "gfs", "nodes": { "chunkserver": 3, "client": 1, "master": 1 },
        "script": [
            { "ask": { "among": "n4", "op": { "append": { "to": "log", "record": "a" } },
                       "within": "5s" } },
            { "crash": { "select": "n5", "for": "10ms" } },
            { "wait": "1s" },
            { "ask": { "among": "n4", "op": { "create": "log" }, "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .since("1s")
        .only(&["metadata-reply"])
        .assert_transcript(str![[r#"
 1087 o1#2 asks: create log
 1092 n5 -> n4: metadata-reply (done, request n4#1.2/1)
 1096 o1#2 returns done
pass
"#]]);
}

/// The first read asks the master. The second finds the location in the client's cache.
#[test]
fn only_the_first_read_involves_the_master() {
    let scenario = r#"{
        "protocol": "gfs", "nodes": { "chunkserver": 3, "client": 1, "master": 1 },
        "network": { "latency": "10ms" },
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n4", "op": { "write": { "file": "f", "content": "abcd" } },
                       "within": "1s" } },
            { "wait": "1s" },
            { "ask": { "among": "n4", "op": { "read": { "file": "f", "offset": 0, "bytes": 2 } },
                       "within": "1s" } },
            { "ask": { "among": "n4", "op": { "read": { "file": "f", "offset": 2, "bytes": 2 } },
                       "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario).hide(&["heartbeat"]).since("1s").assert_transcript(
        str![[r#"
 1243 o1#2 asks: read f from 0, 2 bytes
 1243 n4 -> n5: metadata-request (replicas of f, index 0, request n4#1.2/1)
 1253 n5 -> n4: metadata-reply (chunk 1, version 1048576, replicas [n3, n1, n2], request n4#1.2/1)
 1263 n4 -> n2: read (chunk 1, version 1048576, bytes 0 to 2, request n4#1.2/1)
 1273 n2 -> n4: read-reply ("ab", request n4#1.2/1)
 1283 o1#2 returns "ab"
 1283 o1#3 asks: read f from 2, 2 bytes
 1283 n4 -> n2: read (chunk 1, version 1048576, bytes 2 to 4, request n4#1.3/1)
 1293 n2 -> n4: read-reply ("cd", request n4#1.3/1)
 1303 o1#3 returns "cd"
pass
"#]],
    );
}

/// Section 3.3: n1 misses the mutation, so the append fails although n2 and n3 have the record. The
/// retry appends it again at a new offset, and a reader sees it twice.
#[test]
fn a_retried_append_leaves_a_duplicate() {
    let scenario = r#"{
        "protocol": "gfs", "nodes": { "chunkserver": 3, "client": 1, "master": 1 },
        "network": { "latency": "10ms" },
        "faults": [{ "crash": { "at": "195ms", "for": "1h", "select": "n1" } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n4", "op": { "append": { "to": "log", "record": "a" } },
                       "within": "5s" } },
            { "ask": { "among": "n4", "op": { "read": { "file": "log", "bytes": 9 } },
                       "within": "5s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["write-request", "apply-reply", "write-reply", "revoke", "grant"])
        .hide_notes(&["version", "lease"])
        .assert_transcript(str![[r#"
  100 o1#1 asks: append to log: "a"
  132 n5 -> n3: grant (chunk 1, version 1048576, secondaries [n1, n2])
  195 n1 crashes
  195 fault: crash n1 for 3600s
  202 n4 -> n3: write-request (chunk 1, version 1048576, record append, request n4#1.1/1)
  222 n2 -> n3: apply-reply (ok, request n4#1.1/1)
  512 n3 -> n4: write-reply (failed, request n4#1.1/1)
  532 n5 -> n3: revoke (chunk 1, version 1048576)
 1022 n5 -> n3: grant (chunk 1, version 1048578, secondaries [n2])
 1082 n4 -> n3: write-request (chunk 1, version 1048578, record append, request n4#1.1/3)
 1103 n2 -> n3: apply-reply (ok, request n4#1.1/3)
 1113 n3 -> n4: write-reply (written at offset 1, request n4#1.1/3)
 1123 o1#1 returns at 1
 1124 o1#2 asks: read log from 0, 9 bytes
 1164 o1#2 returns "aa"
pass
"#]]);
}

/// Section 4.5: n3 is down while a lease raises the chunk's version. When it returns, the master
/// rejects its stale replica and has the chunk cloned.
#[test]
fn a_replica_that_missed_a_lease_is_replaced() {
    let scenario = r#"{
        "protocol": "gfs", "nodes": { "chunkserver": 3, "client": 1, "master": 1 },
        "params": { "lease": "1s" }, "network": { "latency": "10ms" },
        "faults": [{ "crash": { "at": "1s", "for": "3200ms", "select": "n3" } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n4", "op": { "append": { "to": "log", "record": "a" } },
                       "within": "1s" } },
            { "wait": "3s" },
            { "ask": { "among": "n4", "op": { "append": { "to": "log", "record": "b" } },
                       "within": "1s" } },
            { "wait": "2s" }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["discard", "clone", "copy", "copy-reply", "clone-reply"])
        .since("1s")
        .assert_transcript(str![[r#"
 1000 n3 crashes
 1000 fault: crash n3 for 3.2s
 3001 n5 declares chunkserver n3 dead
 3243 o1#2 asks: append to log: "b"
 3253 n5 asks [n1, n2] to move chunk 1 to version 1048577
 3263 n1 stores version 1048577 of chunk 1
 3263 n2 stores version 1048577 of chunk 1
 3273 n5 logs version 1048577 of chunk 1
 3273 n5 grants n2 a lease on chunk 1 with replicas [n2, n1]
 3284 n2 holds the lease on chunk 1 for 1s
 3374 o1#2 returns at 1
 4200 fault: crash n3 ends
 4200 n3 restarts
 4210 n5 rejects chunk 1 on n3 (version 1048576)
 4210 n5 -> n3: discard (chunk 1 at version 1048576)
 4220 n3 deletes its replica of chunk 1 (version 1048576)
 4521 n5 -> n3: clone (chunk 1, version 1048577, source n2)
 4531 n3 -> n2: copy (chunk 1, version 1048577, offset 0)
 4541 n2 -> n3: copy-reply (chunk 1, offset 0, "ab")
 4551 n3 completes its clone of chunk 1 (version 1048577)
 4552 n3 -> n5, n3: clone-reply (chunk 1, version 1048577)
pass
"#]]);
}

/// The master forgets its leases in a crash. It grants no new one until a whole lease of 2 s has
/// passed, because the old primary may still be writing.
#[test]
fn a_restarted_master_waits_out_the_old_lease() {
    let scenario = r#"{
        "protocol": "gfs", "nodes": { "chunkserver": 3, "client": 1, "master": 1 },
        "params": { "lease": "2s" }, "network": { "latency": "10ms" },
        "faults": [{ "crash": { "at": "300ms", "for": "100ms", "select": "n5" } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n4", "op": { "append": { "to": "log", "record": "a" } },
                       "within": "1s" } },
            { "wait": "1s" },
            { "ask": { "among": "n4", "op": { "append": { "to": "log", "record": "b" } },
                       "within": "5s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["metadata-request", "report-request"])
        .hide_notes(&["stores", "logs", "asks"])
        .assert_transcript(str![[r#"
  100 o1#1 asks: append to log: "a"
  100 n4 -> n5: metadata-request (primary of log, last chunk, request n4#1.1/1)
  131 n5 grants n3 a lease on chunk 1 with replicas [n3, n1, n2]
  142 n3 holds the lease on chunk 1 for 2s
  242 o1#1 returns at 0
  300 n5 crashes
  300 fault: crash n5 for 100ms
  400 fault: crash n5 ends
  400 n5 restarts
  510 n5 -> n1: report-request
  510 n5 accepts chunk 1 on n1 (version 1048576, latest 1048576)
  511 n5 -> n3: report-request
  511 n5 accepts chunk 1 on n3 (version 1048576, latest 1048576)
  514 n5 -> n2: report-request
  514 n5 accepts chunk 1 on n2 (version 1048576, latest 1048576)
 1243 o1#2 asks: append to log: "b"
 1243 n4 -> n5: metadata-request (primary of log, last chunk, request n4#1.2/1)
 1743 n4 -> n5: metadata-request (primary of log, last chunk, request n4#1.2/2)
 2243 n4 -> n5: metadata-request (primary of log, last chunk, request n4#1.2/3)
 2743 n4 -> n5: metadata-request (primary of log, last chunk, request n4#1.2/4)
 2774 n5 grants n3 a lease on chunk 1 with replicas [n3, n2, n1]
 2785 n3 holds the lease on chunk 1 for 2s
 2885 o1#2 returns at 1
pass
"#]]);
}
