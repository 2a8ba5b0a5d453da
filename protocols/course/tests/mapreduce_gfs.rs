//! n1 is the coordinator, and the other hosts are workers.

use seedbed_course::mapreduce_gfs::protocols;
use seedbed_protocols_testing::{Conversation, assert_seeds_pass, str};

/// Section 3.4: GFS stores each input file on one worker, and each map task goes to that worker.
/// Every `files/read` therefore stays on its host.
#[test]
fn on_gfs_map_tasks_run_where_their_input_is() {
    let scenario = r#"{
        "protocol": "mapreduce-gfs", "nodes": { "coordinator": 1, "worker": 3 },
        "params": { "files": { "replicas": 1 } }, "network": { "latency": "10ms" },
        "inputs": [{ "random_text": { "files": 3, "size": "100B" } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n1", "op": { "run": "wc", "reduces": 1 }, "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["run", "files/read"])
        .hide_notes(&["as started", "as finished", "stores", "logs", "asks", "lease"])
        .assert_transcript(str![[r#"
   11 n1 accepts chunk 2 on n3 (version 1, latest 1)
   14 n1 accepts chunk 8 on n2 (version 1, latest 1)
   17 n1 accepts chunk 5 on n4 (version 1, latest 1)
  100 o1#1 asks: run wc
  130 n2 -> n2: files/read (chunk 8, version 1, bytes 0 to 67108864, request n2#1.1/1)
  130 n3 -> n3: files/read (chunk 2, version 1, bytes 0 to 67108864, request n3#1.1/1)
  130 n4 -> n4: files/read (chunk 5, version 1, bytes 0 to 67108864, request n4#1.1/1)
  141 n1 records that n3 has the output of map 0 of job 0
  141 n1 records that n2 has the output of map 2 of job 0
  141 n1 records that n4 has the output of map 1 of job 0
  264 n1 reports reduce 0 of job 0 as committed (attempt 4)
  264 n1 finishes job 0 with 1 reduce task counted
  265 o1#1 returns finished, words = 66
pass
"#]]);
}

/// Section 3.3: reduce 1 commits, and its worker n3 dies while reduce 0 is still running. The
/// output is safe in GFS, so nothing runs again.
#[test]
fn on_gfs_a_committed_reduce_task_survives_its_worker() {
    let scenario = r#"{
        "protocol": "mapreduce-gfs", "nodes": { "coordinator": 1, "worker": 3 },
        "params": { "worker_timeout": "1s" }, "network": { "latency": "10ms" },
        "inputs": [{ "random_text": { "size": "100B" } }],
        "faults": [{ "crash": { "at": "1s", "for": "1h", "select": "n3" } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n1", "within": "10s",
                       "op": { "run": "late-reduce", "argument": "a", "reduces": 2 } } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["run"])
        .hide_notes(&["as started", "as finished", "chunk"])
        .assert_transcript(str![[r#"
  100 o1#1 asks: run late-reduce
  141 n1 records that n2 has the output of map 0 of job 0
  171 n2 computes reduce 0 of job 0 from 1 output of 1 map task
  561 n3 computes reduce 1 of job 0 from 1 output of 1 map task
  705 n1 reports reduce 1 of job 0 as committed (attempt 3)
 1000 n3 crashes
 1000 fault: crash n3 for 3600s
 2000 n1 declares worker n3 dead
 3285 n1 reports reduce 0 of job 0 as committed (attempt 2)
 3285 n1 finishes job 0 with 2 reduce tasks counted
 3285 o1#1 returns finished, words = 22
pass
"#]]);
}

/// In this seed, heartbeats cross the GFS master's `discard` messages three times in a row.
#[test]
fn a_late_heartbeat_does_not_revive_a_trimmed_replica() {
    assert_seeds_pass(protocols(), "mapreduce/splits", &[117]);
}
