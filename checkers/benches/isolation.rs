//! Benchmarks the search for a version order, on 10,000 transactions in 20 sessions without
//! timestamps. The workloads resemble the benchmarks of Cobra and PolySI. Parsing is excluded.
//!
//! ```console
//! $ cargo bench -p seedbed-checkers --bench isolation
//! ```

#[path = "../tests/transactions/database.rs"]
mod database;
#[path = "../tests/transactions/rng.rs"]
mod rng;

use std::fmt;

use database::{Engine, Mix, Planted, Skew, Workload};
use divan::Bencher;
use seedbed_checkers::Verdict;
use seedbed_checkers_extra::transactions::{IsolationLevel, Options, check};

const BASE: Workload = Workload {
    sessions: 20,
    transactions: 10_000,
    operations: 8,
    keys: 10_000,
    mix: Mix::Operations { reads: 50 },
    skew: Skew::Uniform,
    engine: Engine::Both,
    lag: 0,
    anomaly: None,
};

fn main() {
    divan::Divan::default().sample_count(1).config_with_args().main();
}

struct Case {
    name: &'static str,
    workload: Workload,
}

impl fmt::Display for Case {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.workload.anomaly {
            Some(anomaly) => write!(formatter, "{} with {anomaly:?}", self.name),
            None => formatter.write_str(self.name),
        }
    }
}

/// Each workload, valid and with each anomaly. `engine` is the weakest one that keeps the level.
fn cases(engine: Engine) -> Vec<Case> {
    let base = Workload { engine, ..BASE };
    let workloads = [
        ("read-heavy", Workload { mix: Mix::Operations { reads: 95 }, ..base }),
        ("write-heavy", Workload { mix: Mix::Operations { reads: 10 }, ..base }),
        ("blind writes", Workload { mix: Mix::Transactions { reads: 50 }, ..base }),
        ("hotspot", Workload { skew: Skew::Hotspot, ..base }),
        ("zipf", Workload { skew: Skew::Zipf, ..base }),
        (
            "zipf write-heavy",
            Workload { mix: Mix::Operations { reads: 10 }, skew: Skew::Zipf, ..base },
        ),
        ("zipf updates", Workload { mix: Mix::Updates { reads: 50 }, skew: Skew::Zipf, ..base }),
    ];
    let anomalies = [Planted::LongFork, Planted::WriteSkew, Planted::StaleRead];
    let mut cases = Vec::new();
    for (name, workload) in workloads {
        for anomaly in std::iter::once(None).chain(anomalies.map(Some)) {
            cases.push(Case { name, workload: Workload { anomaly, ..workload } });
        }
    }
    cases
}

fn measure(bencher: Bencher<'_, '_>, level: IsolationLevel, case: &Case) {
    let history = database::history(2, database::run(1, case.workload));
    let is_violated = case.workload.anomaly.is_some_and(|anomaly| anomaly.violates(level));
    bencher.bench_local(|| match check(level, &history, &Options::default()) {
        Verdict::Pass if !is_violated => {}
        Verdict::Fail(_) if is_violated => {}
        other => panic!("{case}: {other}"),
    });
}

#[divan::bench(args = cases(Engine::Serializable))]
fn serializable(bencher: Bencher<'_, '_>, case: &Case) {
    measure(bencher, IsolationLevel::Serializable, case);
}

#[divan::bench(args = cases(Engine::Serializable))]
fn strong_session_serializable(bencher: Bencher<'_, '_>, case: &Case) {
    measure(bencher, IsolationLevel::StrongSessionSerializable, case);
}

#[divan::bench(args = cases(Engine::Snapshot))]
fn snapshot_isolation(bencher: Bencher<'_, '_>, case: &Case) {
    measure(bencher, IsolationLevel::SnapshotIsolation, case);
}

#[divan::bench(args = cases(Engine::Snapshot))]
fn strong_session_snapshot_isolation(bencher: Bencher<'_, '_>, case: &Case) {
    measure(bencher, IsolationLevel::StrongSessionSnapshotIsolation, case);
}
