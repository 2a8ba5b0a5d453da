//! Histories of registers that give no hint of the version order.

use seedbed_checkers::Verdict;
use seedbed_checkers_extra::transactions::IsolationLevel::{
    self, Serializable, SnapshotIsolation, StrongSessionSerializable,
    StrongSessionSnapshotIsolation,
};
use seedbed_checkers_extra::transactions::{MicroOp, Options, SearchBudget, Seen, check};
use seedbed_extent::{extent, sample};

use super::database::{self, Engine, Mix, Planted, Sessions, Skew, Workload};
use super::rng::Rng;
use crate::support::cases::cases;

const LEVELS: [IsolationLevel; 4] =
    [SnapshotIsolation, StrongSessionSnapshotIsolation, Serializable, StrongSessionSerializable];

const BASE: Workload = Workload {
    sessions: 10,
    transactions: 400,
    operations: 6,
    keys: 300,
    mix: Mix::Operations { reads: 50 },
    skew: Skew::Uniform,
    engine: Engine::Both,
    lag: 0,
    anomaly: None,
};

fn workloads() -> Vec<Workload> {
    let mixes = [
        Mix::Operations { reads: 90 },
        Mix::Operations { reads: 20 },
        Mix::Transactions { reads: 50 },
        Mix::Updates { reads: 50 },
    ];
    let skews = [Skew::Uniform, Skew::Hotspot, Skew::Zipf];
    mixes.into_iter().flat_map(|mix| skews.map(|skew| Workload { mix, skew, ..BASE })).collect()
}

fn verdict(level: IsolationLevel, sessions: &Sessions) -> Verdict {
    check(level, &database::history(1, sessions.clone()), &Options::default())
}

#[test]
fn each_engine_passes_at_its_levels() {
    for seed in 0..cases(20) {
        for workload in workloads() {
            for (engine, lag, level) in [
                (Engine::Serializable, 0, StrongSessionSerializable),
                (Engine::Snapshot, 0, StrongSessionSnapshotIsolation),
                // A lagging replica violates the session levels, so their order is only a hint.
                (Engine::Serializable, 30, Serializable),
                (Engine::Snapshot, 30, SnapshotIsolation),
            ] {
                let workload = Workload { engine, lag, ..workload };
                let verdict = verdict(level, &database::run(seed, workload));
                assert!(verdict.is_pass(), "{seed} {workload:?} {level}: {verdict}");
            }
        }
    }
}

#[test]
fn a_planted_anomaly_fails_exactly_its_levels_with_short_evidence() {
    for (seed, workload) in sample((0..).zip(workloads()), 3) {
        for anomaly in [Planted::LongFork, Planted::WriteSkew, Planted::StaleRead] {
            let sessions = database::run(seed, Workload { anomaly: Some(anomaly), ..workload });
            for level in LEVELS {
                let verdict = verdict(level, &sessions);
                let is_expected = match &verdict {
                    Verdict::Pass => !anomaly.violates(level),
                    Verdict::Fail(found) => anomaly.violates(level) && found.operations.len() <= 5,
                    Verdict::Unknown(_) => false,
                };
                assert!(is_expected, "{anomaly:?} {workload:?} {level}: {verdict}");
            }
        }
    }
}

#[test]
fn a_causality_violation_is_found_among_hundreds_of_causal_chains() {
    let read = |key, value| MicroOp::Read(key, Seen::Value(value));
    let write = MicroOp::Write;
    let workload = Workload { mix: Mix::Operations { reads: 10 }, skew: Skew::Zipf, ..BASE };
    for seed in 0..cases(100) {
        let mut sessions = database::run(seed, workload);
        let shared_key = *sessions[0][0][0].key();
        let planted = [
            vec![write(1, 1)],
            vec![read(1, 1), write(1, 2)],
            vec![read(1, 2), write(2, 1)],
            vec![read(2, 1), read(1, 1)],
        ];
        // The shared key puts the planted transactions in one component with the others.
        for (value, mut transaction) in (0..).zip(planted) {
            transaction.push(write(shared_key, value));
            sessions.push(vec![transaction]);
        }
        assert_eq!(verdict(IsolationLevel::SessionReadAtomic, &sessions), Verdict::Pass);
        for level in [IsolationLevel::Causal, IsolationLevel::SessionCausal] {
            let found = verdict(level, &sessions).to_string();
            assert!(found.starts_with("fail: causality-violation"), "{seed} {level}: {found}");
        }
    }
}

/// Transactions that ran one after the other, listed session by session as separate logs are.
fn serial_sessions() -> Sessions {
    let transactions = extent(300, 1_000);
    let serial = Workload { sessions: 1, transactions, operations: 15, keys: 1_000, ..BASE };
    let mut rng = Rng(1);
    let mut sessions: Sessions = vec![Vec::new(); 20];
    for transaction in database::run(1, serial).remove(0) {
        sessions[rng.below(20)].push(transaction);
    }
    sessions
}

#[test]
fn a_serial_history_in_separate_logs_passes_every_level_without_real_time() {
    let sessions = serial_sessions();
    for level in IsolationLevel::ALL {
        if StrongSessionSerializable.implies(level) {
            assert_eq!(verdict(level, &sessions), Verdict::Pass, "{level}");
        }
    }
}

#[test]
fn the_budget_only_ends_the_search() {
    let history = database::history(1, serial_sessions());
    let judged = |steps: u64| {
        let budget = SearchBudget { steps, ..SearchBudget::default() };
        check(SnapshotIsolation, &history, &Options { budget, ..Options::default() })
    };
    assert!(matches!(judged(1_000), Verdict::Unknown(reason) if reason.is_out_of_budget));
    for steps in [1_000_000, u64::MAX] {
        assert_eq!(judged(steps), Verdict::Pass);
    }
}
