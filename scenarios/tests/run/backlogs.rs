//! A run goes on while a backlog shrinks. It still fails if the backlog only starts again.

use seedbed_scenarios::run::{RunRecord, Verdict, Warning};
use serde_json::{Value, json};

use crate::run::consensus::{passing, try_run};
use crate::run::run;

fn seconds(record: &RunRecord) -> u64 {
    record.virtual_time_ns / 1_000_000_000
}

fn assert_slow_pass(name: &str, settings: Value, least_seconds: u64) {
    let record = passing(name, settings, 0);
    assert!(record.warnings.contains_key(&Warning::SlowRecovery));
    assert!(seconds(&record) > least_seconds, "the run took only {} s", seconds(&record));
}

/// Without a backlog, these clients would count as stuck after 40 s.
#[test]
fn a_slow_catch_up_passes_with_a_warning() {
    assert_slow_pass("raft/slow-snapshot", json!({}), 45);
    let store = json!({
        "protocol": "kv",
        "params": { "raft": { "snapshot_entries": 100, "snapshot_chunk": "1B" } },
        "workloads": [{ "kv": { "clients": 4, "rate": "80/s", "keys": 200 } }],
    });
    assert_slow_pass("raft/slow-snapshot", store, 45);
}

#[test]
fn a_long_job_passes() {
    let settings = json!({ "params.map_rate": "70B/s", "faults": [], "sometimes": {} });
    assert!(seconds(&passing("mapreduce/storm", settings, 0)) > 550);
}

#[test]
fn a_limit_during_the_catch_up_gives_unknown() {
    let events = passing("raft/slow-snapshot", json!({}), 0).events;
    let settings = json!({ "limits.events": events * 9 / 10 });
    let record = try_run("raft/slow-snapshot", settings, 0).expect("a scenario").record;
    assert_eq!(record.verdict, Verdict::Unknown);
    let message = record.message.expect("a limit");
    assert!(message.contains("went on because the bytes of snapshot"), "{message}");
}

/// The backlog shrinks for 30 s, and then starts again. The world becomes fast 20 s later.
#[test]
fn a_backlog_that_starts_again_is_a_livelock() {
    let record = run(json!({ "workloads": [{ "adds": { "clients": 2 } }],
        "params": { "mute": true, "backlog": 3000 } }));
    assert!(record.violates("clients-finished"), "{:?}", record.message);
    assert!((949..=955).contains(&seconds(&record)), "{}", seconds(&record));
}

#[test]
fn a_backlog_delays_but_does_not_excuse_a_failure_to_converge() {
    let failed_after = |params: Value| {
        let record = run(json!({ "workloads": [{ "adds": { "clients": 2 } }], "params": params,
            "checks": ["eventually-few"] }));
        assert!(record.violates("eventually-few"), "{:?}", record.message);
        seconds(&record)
    };
    assert!(failed_after(json!({})) < 940);
    assert!(failed_after(json!({ "backlog": 3000 })) > 940);
}
