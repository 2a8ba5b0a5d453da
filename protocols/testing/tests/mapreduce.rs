//! Short runs with their transcripts. `SNAPSHOTS=overwrite cargo test` rewrites the transcripts.
//!
//! n1 is the coordinator, and the other hosts are workers.

use seedbed_mapreduce::protocols;
use seedbed_protocols_testing::{Conversation, str};

/// Two map tasks run in parallel. The reduce task learns their locations from the coordinator, but
/// fetches the data directly from the workers.
#[test]
fn a_job_maps_shuffles_reduces_and_commits() {
    let scenario = r#"{
        "protocol": "mapreduce", "nodes": { "coordinator": 1, "worker": 2 },
        "network": { "latency": "10ms" },
        "inputs": [{ "random_text": { "files": 2, "size": "100B" } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n1", "op": { "run": "wc", "reduces": 1 }, "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .hide(&["heartbeat", "completion-ack", "output-synced", "files/"])
        .hide_notes(&["as started", "as finished"])
        .assert_transcript(str![[r#"
  100 o1#1 asks: run wc
  100 n1 -> n2: assignment (map 0 of job 0, attempt 1, input in/text-00000)
  100 n1 -> n3: assignment (map 1 of job 0, attempt 2, input in/text-00001)
  131 n3 -> n1: completion (map 1 of job 0, attempt 2)
  131 n2 -> n1: completion (map 0 of job 0, attempt 1)
  141 n1 records that n3 has the output of map 1 of job 0
  141 n1 records that n2 has the output of map 0 of job 0
  141 n1 -> n2: assignment (reduce 0 of job 0, attempt 3)
  161 n1 -> n2: map-locations (job 0, map 1 on n3, map 0 on n2, all maps completed)
  171 n2 -> n3: fetch (maps [1] for reduce 0 of job 0)
  171 n2 -> n2: fetch (maps [0] for reduce 0 of job 0)
  171 n2 -> n2: fetch-reply (maps [0] for attempt 3, 161 bytes)
  181 n3 -> n2: fetch-reply (maps [1] for attempt 3, 163 bytes)
  191 n2 computes reduce 0 of job 0 from 2 outputs of 2 map tasks
  212 n2 -> n1: completion (reduce 0 of job 0, attempt 3)
  224 n1 reports reduce 0 of job 0 as committed (attempt 3)
  224 n1 finishes job 0 with 1 reduce task counted
  225 o1#1 returns finished, words = 44
pass
"#]]);
}

/// Section 3.3: n2 completes a map task and then dies. The task must run again, because its output
/// was on the disk of n2.
#[test]
fn a_completed_map_task_runs_again_when_its_worker_dies() {
    let scenario = r#"{
        "protocol": "mapreduce", "nodes": { "coordinator": 1, "worker": 2 },
        "params": { "worker_timeout": "1s" }, "network": { "latency": "10ms" },
        "inputs": [{ "random_text": { "files": 2, "size": "100B" } }],
        "faults": [{ "crash": { "at": "140ms", "for": "1h", "select": "n2" } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n1", "op": { "run": "wc", "reduces": 1 }, "within": "5s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["assignment", "fetch"])
        .hide_notes(&["as started", "as finished"])
        .assert_transcript(str![[r#"
  100 o1#1 asks: run wc
  100 n1 -> n2: assignment (map 0 of job 0, attempt 1, input in/text-00000)
  100 n1 -> n3: assignment (map 1 of job 0, attempt 2, input in/text-00001)
  140 n2 crashes
  140 fault: crash n2 for 3600s
  141 n1 records that n3 has the output of map 1 of job 0
  141 n1 records that n2 has the output of map 0 of job 0
  141 n1 -> n2: assignment (reduce 0 of job 0, attempt 3)
  151 n2 misses the assignment of n1
 1500 n1 declares worker n2 dead
 1511 n1 -> n3: assignment (map 0 of job 0, attempt 4, input in/text-00000)
 1552 n1 records that n3 has the output of map 0 of job 0
 1552 n1 -> n3: assignment (reduce 0 of job 0, attempt 5)
 1582 n3 -> n3: fetch (maps [0, 1] for reduce 0 of job 0)
 1582 n3 computes reduce 0 of job 0 from 2 outputs of 2 map tasks
 1615 n1 reports reduce 0 of job 0 as committed (attempt 5)
 1615 n1 finishes job 0 with 1 reduce task counted
 1616 o1#1 returns finished, words = 44
pass
"#]]);
}

/// Section 3.6: n2 is a hundred times slower than n3. After a second, n3 runs a backup of its map
/// task. The backup completes first, and the coordinator stops the straggler.
#[test]
fn a_backup_task_overtakes_a_straggler() {
    let scenario = r#"{
        "protocol": "mapreduce", "nodes": { "coordinator": 1, "worker": 2 },
        "params": { "map_rate": "1kB/s", "backup_after": "1s" },
        "hosts": [{ "select": "n2", "cpu": 0.01 }], "network": { "latency": "10ms" },
        "inputs": [{ "random_text": { "size": "100B" } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n1", "op": { "run": "wc", "reduces": 1 }, "within": "5s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["assignment", "completion", "cancel-attempt"])
        .hide_notes(&["as started", "as finished"])
        .assert_transcript(str![[r#"
  100 o1#1 asks: run wc
  100 n1 -> n2: assignment (map 0 of job 0, attempt 1, input in/text-00000)
 1511 n1 -> n3: assignment (map 0 of job 0, attempt 2, input in/text-00000)
 1683 n3 -> n1: completion (map 0 of job 0, attempt 2)
 1693 n1 records that n3 has the output of map 0 of job 0
 1693 n1 -> n2: cancel-attempt (attempt 1)
 1693 n1 -> n3: assignment (reduce 0 of job 0, attempt 3)
 1723 n3 computes reduce 0 of job 0 from 1 output of 1 map task
 1744 n3 -> n1: completion (reduce 0 of job 0, attempt 3)
 1755 n1 reports reduce 0 of job 0 as committed (attempt 3)
 1755 n1 finishes job 0 with 1 reduce task counted
 1756 o1#1 returns finished, words = 22
pass
"#]]);
}
