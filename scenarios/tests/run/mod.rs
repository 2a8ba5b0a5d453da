//! Scenario runs. Most use `tick`, a protocol that is simple enough to predict exactly.

mod absent_measures;
mod availability;
mod backlogs;
mod boundaries;
mod conditions;
mod consensus;
mod contract;
mod crash_points;
mod declarations;
mod default_clients;
mod definitions;
mod disks;
mod ends;
mod evidence;
mod explanations;
mod faults;
mod files;
mod generated;
mod gossip;
mod hidden_state;
mod hosts;
mod idle_faults;
mod kinds;
mod labs;
mod large;
mod latency;
mod library;
mod limits;
mod links;
mod liveness;
mod load;
mod names;
mod network;
mod no_writes;
mod partitions;
mod placements;
mod priorities;
mod progress;
mod qualities;
mod quiet_periods;
mod redirects;
mod scripts;
mod search;
mod selectors;
mod series;
mod shortest;
mod shrinking;
mod silences;
mod standard_measures;
mod start_up;
mod steps;
mod stores;
mod templates;
mod tick;
mod tracing;
mod transport;
mod triggers;
mod untested;

use std::path::Path;

use seedbed_scenarios::format::load_text;
use seedbed_scenarios::run::{RunOptions, RunOutput, RunRecord, TraceKind, TraceLevel, TraceLine};
use seedbed_scenarios::{Registry, RunPlan};
use seedbed_sim::NodeId;
use serde_json::{Value, json};

use tick::Tick;

/// Plans a `tick` scenario on three hosts. `overrides` replaces top-level fields.
fn plan(overrides: Value) -> RunPlan {
    let mut scenario = json!({
        "format_version": 2, "name": "test", "protocol": "tick", "nodes": 3,
        "network": { "latency": "1ms" }, "boot_spread": "0", "contract": "beyond",
        "workloads": [], "checks": [],
        "end": { "heal_at": "2s", "settle": "2s" },
    });
    let fields = scenario.as_object_mut().expect("an object");
    for (key, value) in overrides.as_object().expect("an object") {
        fields.insert(key.clone(), value.clone());
    }
    if fields.get("end").is_some_and(Value::is_null) {
        fields.remove("end");
    }
    let registry = Registry::new().with(seedbed_common::entry::<Tick>());
    let text = scenario.to_string();
    match load_text(Path::new("test.json"), &text, &[], &registry.catalog()) {
        Ok(loaded) => registry.plans(&loaded.scenario).expect("a plan").remove(0),
        Err(errors) => panic!("{errors}\n{text}"),
    }
}

fn run(overrides: Value) -> RunRecord {
    plan(overrides).run(7, &RunOptions::default()).record
}

fn traced(overrides: Value) -> RunOutput {
    plan(overrides).run(7, &RunOptions { trace: TraceLevel::Full, ..RunOptions::default() })
}

/// The time in milliseconds and the text of each fault line in the trace.
fn fault_lines(output: &RunOutput) -> Vec<(u64, String)> {
    lines(output)
        .iter()
        .filter(|line| line.what == TraceKind::Fault)
        .map(|line| (line.time_ns / 1_000_000, line.text.clone()))
        .collect()
}

fn lines(output: &RunOutput) -> &[TraceLine] {
    &output.recording.as_ref().expect("a trace").lines
}

/// Whether the host or peer of a trace line has this name.
fn is_named(node: Option<NodeId>, name: &str) -> bool {
    node == Some(name.parse().expect("a name"))
}

/// Counts the ticks on one link that the receiver handled in the interval `ms`.
fn ticks(output: &RunOutput, from: &str, to: &str, ms: std::ops::Range<u64>) -> usize {
    let handled = lines(output).iter().filter(|line| {
        line.what == TraceKind::Handled
            && line.kind.as_deref() == Some("tick")
            && is_named(line.host, to)
            && is_named(line.peer, from)
            && ms.contains(&(line.time_ns / 1_000_000))
    });
    handled.count()
}
