//! Periods in which no workload starts an operation.

use std::ops::Range;

use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceKind, TraceLevel};
use serde_json::{Value, json};

use crate::run::lines;
use crate::run::templates::{runner, unit};

/// Raft with 100 operations per second.
fn run_with(silences: Value) -> RunOutput {
    let scenario = json!({
        "nodes": 3,
        "network": { "latency": "100us" },
        "workloads": [{ "log": { "clients": 4, "rate": "100/s" } }],
        "silences": silences,
        "end": { "heal_at": "4s", "settle": "3s" },
    });
    let runner = runner();
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    runner.run(&unit(runner, "raft", scenario), 0, &options)
}

/// Counts the operations that start in the interval `ms`.
fn started(output: &RunOutput, ms: Range<u64>) -> usize {
    let starts = lines(output).iter().filter(|line| line.what == TraceKind::Invoke);
    starts.filter(|line| ms.contains(&(line.time_ns / 1_000_000))).count()
}

#[test]
fn a_silence_delays_its_operations_until_a_burst() {
    let steady = run_with(json!([]));
    assert!(started(&steady, 2000..3000) > 70);
    assert!(started(&steady, 3000..3300) < 50);

    let silent = run_with(json!([{ "at": "2s", "for": "1s" }]));
    assert_eq!(started(&silent, 2000..3000), 0);
    assert!(started(&silent, 3000..3300) > 90);
}
