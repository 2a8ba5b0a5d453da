//! Holds for every kind of fault, so a new kind is tested without an edit here.
//! Raft has no sockets, so the tests of programs cover the kinds that need them.

use seedbed_scenarios::format::FaultKind;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunOptions, TraceLevel};
use serde_json::{Value, json};

use super::templates::{runner, unit};

/// A short scenario for Raft in which every kind of fault can take effect.
fn scenario_with(fault: &Value) -> Value {
    json!({
        "nodes": 3,
        "contract": "beyond",
        "workloads": [{ "log": { "clients": 2, "rate": "40/s" } }],
        "faults": [fault],
        "end": { "heal_at": "2s", "settle": "10s" },
    })
}

/// The shrinker skips an invalid candidate without a word, and then keeps the `random` entry.
#[test]
fn the_shrinker_can_make_each_random_fault_explicit() {
    let runner = runner();
    for kind in FaultKind::ALL {
        let Some(random) = kind.traits().random.filter(|_| !kind.traits().needs_sockets) else {
            continue;
        };
        let storm = json!({ "random": {
            "from": "1s", "until": "1500ms", "kinds": [random], "times": [4, 4],
            "for": ["100ms", "200ms"],
        } });
        let storm = unit(runner, "raft", scenario_with(&storm));
        let decisions =
            (0..3).flat_map(|seed| runner.run(&storm, seed, &RunOptions::default()).decisions);
        let explicit: Vec<Value> = decisions.flat_map(|decision| decision.placed).collect();
        assert!(!explicit.is_empty(), "`{kind}` has no explicit form: see `target_random`");
        for fault in &explicit {
            // This panics if the fault is invalid.
            unit(runner, "raft", scenario_with(fault));
        }
    }
}

#[test]
fn each_kind_names_the_repairs_that_end_it() {
    const REPAIR_NS: u64 = 1_500_000_000;
    let runner = runner();
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    for repair in [FaultKind::Heal, FaultKind::Restart, FaultKind::Unclog] {
        let mut ended = Vec::new();
        for kind in FaultKind::ALL
            .iter()
            .filter(|kind| kind.traits().random.is_some() && !kind.traits().needs_sockets)
        {
            let storm = json!({ "random": {
                "from": "1s", "until": "1100ms", "kinds": [kind.key()], "times": [1, 1],
                "for": ["800ms", "800ms"],
            } });
            let mut scenario = scenario_with(&storm);
            scenario["faults"] =
                json!([storm, { repair.key(): { "at": "1500ms", "select": "all" } }]);
            let output = runner.run(&unit(runner, "raft", scenario), 0, &options);
            let own = super::lines(&output).iter().filter(|line| line.fault() == Some(*kind));
            if own.flat_map(|line| &line.span).any(|span| span.until_ns == Some(REPAIR_NS)) {
                ended.push(kind);
            }
        }
        assert!(!ended.is_empty(), "`{repair}` ended no fault");
        for kind in ended {
            assert!(
                kind.traits().ended_by.contains(&repair),
                "`ended_by` of `{kind}` lacks `{repair}`"
            );
        }
    }
}
