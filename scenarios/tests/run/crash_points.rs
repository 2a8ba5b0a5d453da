//! Runs with a crash at each crash point.

use seedbed_scenarios::format::CrashLoss;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::RunOptions;
use seedbed_scenarios::sweep::crash_points::{CrashPoints, RoundResult};
use serde_json::{Value, json};

use crate::run::templates::{runner, unit};

/// A few transactions, without any fault.
fn transactions(bug: Option<&str>) -> Value {
    json!({
        "params": { "bug": bug },
        "nodes": { "coordinator": 1, "participant": 2 },
        "workloads": [{ "transactions": { "clients": 1, "rate": "30/s" } }],
        "end": { "heal_at": "300ms", "settle": "5s" },
        "checks": ["promised"],
    })
}

/// The results of both rounds.
fn explore(protocol: &str, fields: Value) -> [RoundResult; 2] {
    let runner = runner();
    let points = CrashPoints::new(runner, &unit(runner, protocol, fields), 0).expect("a fair test");
    let first = points.run_round(&points.first_round().expect("a passing run"), 2, &|| true);
    let second = points.run_round(&first.recoveries, 2, &|| true);
    [first, second]
}

#[test]
fn a_correct_protocol_survives_every_point() {
    for round in explore("two-phase-commit", transactions(None)) {
        assert!(round.tried > 10, "{} points", round.tried);
        assert!(round.unknown.iter().all(|(_, record)| record.tested_nothing));
        assert!(round.failures.is_empty(), "{:?}", round.failures[0]);
    }
}

#[test]
fn only_some_points_show_a_bug_of_recovery() {
    let [_, recovery] = explore("two-phase-commit", transactions(Some("in-doubt-forgotten")));
    let failed = recovery.failures.len() as u64;
    assert!(0 < failed && failed < recovery.tried / 2, "{failed} of {}", recovery.tried);
}

#[test]
fn each_case_crashes_its_host_and_equal_points_are_skipped() {
    let runner = runner();
    let unit = unit(runner, "two-phase-commit", transactions(None));
    let points = CrashPoints::new(runner, &unit, 0).expect("a fair test");
    let round = points.first_round().expect("a passing run");
    assert!(round.skipped > 0);
    let mut lost_writes = 0;
    for case in &round.cases {
        let record = runner.run(&points.unit_of(case), 0, &RunOptions::default()).record;
        assert_eq!(record.faults.get("crash"), Some(&1), "{case:?}");
        if record.milestones.contains_key("unsynced-data-lost") {
            assert_ne!(case[0].lose, CrashLoss::Nothing);
            lost_writes += 1;
        }
    }
    assert!(lost_writes > 0);
}

#[test]
fn a_protocol_without_recovery_is_refused() {
    let runner = runner();
    let fields = json!({ "nodes": 3, "end": { "heal_at": "1s", "settle": "5s" } });
    let problem = CrashPoints::new(runner, &unit(runner, "shared-memory", fields), 0).unwrap_err();
    assert!(problem.contains("tolerates no crash"), "{problem}");
}
