//! Holds for every kind of fault, so a new kind is tested without an edit here.

use seedbed_scenarios::format::FaultKind;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::RunOptions;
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
        let Some(random) = kind.as_random() else { continue };
        assert_eq!(random.key(), kind.key());
        let storm = json!({ "random": {
            "from": "1s", "until": "1500ms", "kinds": [random], "times": [4, 4],
            "for": ["100ms", "200ms"],
        } });
        let storm = unit(&runner, "raft", scenario_with(&storm));
        let decisions =
            (0..3).flat_map(|seed| runner.run(&storm, seed, &RunOptions::default()).decisions);
        let explicit: Vec<Value> = decisions.flat_map(|decision| decision.placed).collect();
        assert!(!explicit.is_empty(), "`{kind}` has no explicit form: see `bodies_of`");
        for fault in &explicit {
            // This panics if the fault is invalid.
            unit(&runner, "raft", scenario_with(fault));
        }
    }
}
