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

/// The map task is silent for longer than `task_timeout`. It moves to the other worker, where its
/// second failure ends the job. The next job runs as usual.
#[test]
fn a_job_fails_when_a_task_has_used_up_its_attempts() {
    let scenario = r#"{
        "protocol": "mapreduce", "nodes": { "coordinator": 1, "worker": 2 },
        "params": { "task_timeout": "2s", "max_attempts": 2 }, "network": { "latency": "10ms" },
        "inputs": [{ "random_text": { "size": "100B", "hidden": { "xyzzy": 1 } } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n1", "op": { "run": "slow-line", "argument": "xyzzy" },
                       "within": "9s" } },
            { "ask": { "among": "n1", "op": { "run": "wc", "reduces": 1 }, "within": "1s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["assignment", "attempt-failed"])
        .hide_notes(&["as started", "as finished", "as failed"])
        .assert_transcript(str![[r#"
  100 o1#1 asks: run slow-line
  100 n1 -> n2: assignment (map 0 of job 0, attempt 1, input in/text-00000)
 2130 n2 -> n1: attempt-failed (map 0 of job 0, attempt 1, timed out)
 2511 n1 -> n3: assignment (map 0 of job 0, attempt 2, input in/text-00000)
 4541 n3 -> n1: attempt-failed (map 0 of job 0, attempt 2, timed out)
 4551 n1 gives up after 2 failed attempts of map 0 of job 0
 4552 o1#1 returns failed after 2 failed attempts of map 0 of job 0
 4553 o1#2 asks: run wc
 4553 n1 -> n2: assignment (map 0 of job 1, attempt 3, input in/text-00000)
 4594 n1 records that n2 has the output of map 0 of job 1
 4594 n1 -> n2: assignment (reduce 0 of job 1, attempt 4)
 4624 n2 computes reduce 0 of job 1 from 1 output of 1 map task
 4656 n1 reports reduce 0 of job 1 as committed (attempt 4)
 4656 n1 finishes job 1 with 1 reduce task counted
 4657 o1#2 returns finished, words = 22
pass
"#]]);
}

/// Each report arrives twice, but counts once. A crash of the user's function is a failure too.
#[test]
fn crashes_of_the_map_function_fail_the_job() {
    let scenario = r#"{
        "protocol": "mapreduce", "nodes": { "coordinator": 1, "worker": 2 },
        "params": { "max_attempts": 2 }, "network": { "latency": "10ms", "duplicate": "100%" },
        "inputs": [{ "random_text": { "size": "100B", "hidden": { "xyzzy": 1 } } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n1", "op": { "run": "poison", "argument": "xyzzy" },
                       "within": "9s" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["attempt-failed"])
        .hide_notes(&["as started", "as failed"])
        .assert_transcript(str![[r#"
  100 o1#1 asks: run poison
  130 n2 -> n1: attempt-failed (map 0 of job 0, attempt 1, crashed)
  130 n2 has a process crash
  541 n3 -> n1: attempt-failed (map 0 of job 0, attempt 2, crashed)
  541 n3 has a process crash
  551 n1 gives up after 2 failed attempts of map 0 of job 0
  552 o1#1 returns failed after 2 failed attempts of map 0 of job 0
pass
"#]]);
}

/// The coordinator restarts after the job has failed, and does not run it again.
#[test]
fn a_failed_job_stays_failed() {
    let scenario = r#"{
        "protocol": "mapreduce", "nodes": { "coordinator": 1, "worker": 1 },
        "params": { "task_timeout": "1s", "max_attempts": 1 }, "network": { "latency": "10ms" },
        "inputs": [{ "random_text": { "size": "100B", "hidden": { "xyzzy": 1 } } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n1", "op": { "run": "slow-line", "argument": "xyzzy" },
                       "within": "2s" } },
            { "crash": { "select": "n1", "for": "100ms" } },
            { "wait": "2s" },
            { "ask": { "among": "n1", "op": "wait", "within": "100ms" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["assignment"])
        .hide_notes(&["as started", "as failed"])
        .assert_transcript(str![[r#"
  100 o1#1 asks: run slow-line
  100 n1 -> n2: assignment (map 0 of job 0, attempt 1, input in/text-00000)
 1140 n1 gives up after 1 failed attempt of map 0 of job 0
 1141 o1#1 returns failed after 1 failed attempt of map 0 of job 0
 1142 n1 crashes
 1142 fault: crash n1 for 100ms
 1242 fault: crash n1 ends
 1242 n1 restarts
 3142 o1#2 asks: wait
 3142 o1#2 returns no job is left
pass
"#]]);
}

/// The map task computes for seven timeouts, while the reduce task waits for it. The reduce task
/// then pauses for a second at each of ten keys. All of that is progress.
#[test]
fn a_slow_attempt_that_makes_progress_does_not_time_out() {
    let scenario = r#"{
        "protocol": "mapreduce", "nodes": { "coordinator": 1, "worker": 1 },
        "params": { "task_timeout": "2s", "max_attempts": 1, "map_rate": "10B/s",
                    "reduce_after": "0%" },
        "network": { "latency": "10ms" }, "inputs": [{ "random_text": { "size": "100B" } }],
        "script": [
            { "wait": "100ms" },
            { "ask": { "among": "n1", "op": { "run": "reduce-timing", "reduces": 1 },
                       "within": "1min" } }
        ]
    }"#;
    Conversation::new(protocols(), scenario)
        .only(&["assignment", "attempt-failed"])
        .hide_notes(&["as started", "as finished"])
        .assert_transcript(str![[r#"
  100 o1#1 asks: run reduce-timing
  100 n1 -> n2: assignment (map 0 of job 0, attempt 1, input in/text-00000)
  100 n1 -> n2: assignment (reduce 0 of job 0, attempt 2)
14241 n1 records that n2 has the output of map 0 of job 0
14251 n2 computes reduce 0 of job 0 from 1 output of 1 map task
24284 n1 reports reduce 0 of job 0 as committed (attempt 2)
24284 n1 finishes job 0 with 1 reduce task counted
24285 o1#1 returns finished
pass
"#]]);
}
