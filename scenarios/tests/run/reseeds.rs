//! Reseeds, causality analysis and link priorities.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_extent::extent;
use seedbed_scenarios::Registry;
use seedbed_scenarios::failure::explain::causality::{CausalityOptions, MOMENTS_MAX, causality};
use seedbed_scenarios::failure::{Build, FailureReport};
use seedbed_scenarios::load::{RegistryRunner, Runner, ScenarioLoader};
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceKind, Verdict};
use seedbed_sim::NodeId;
use serde_json::{Value, json};

use super::tick::Tick;
use super::{fault_lines, lines, traced};

/// Runs eight random pauses in two seconds, with random latencies.
fn run_with_reseeds(reseeds: Value) -> RunOutput {
    traced(json!({
        "network": { "latency": { "uniform": ["1ms", "9ms"] } },
        "faults": [{ "random": { "from": "100ms", "until": "1900ms", "kinds": ["pause"],
            "times": [8, 8], "for": ["10ms", "20ms"] } }],
        "reseeds": reseeds,
    }))
}

/// The time, type and host of each trace line in the interval `ms`.
fn events(output: &RunOutput, ms: std::ops::Range<u64>) -> Vec<(u64, String)> {
    let lines = lines(output).iter().filter(|line| ms.contains(&(line.time_ns / 1_000_000)));
    lines.map(|line| (line.time_ns, format!("{} {:?}", line.what, line.host))).collect()
}

#[test]
fn a_reseed_changes_only_later_random_choices() {
    let plain = run_with_reseeds(json!([]));
    let other = run_with_reseeds(json!([{ "at": "1s", "seed": 5 }]));
    assert_eq!(events(&plain, 0..1000), events(&other, 0..1000));
    assert_ne!(events(&plain, 1010..1500), events(&other, 1010..1500));
    let pauses = |output: &RunOutput| -> Vec<u64> {
        let begun = fault_lines(output).into_iter().filter(|(_, text)| text.contains("for"));
        begun.map(|(at, _)| at).collect()
    };
    let (of_plain, of_other) = (pauses(&plain), pauses(&other));
    assert_eq!((of_plain.len(), of_other.len()), (8, 8), "a reseed must keep the fault count");
    let ahead = |all: &[u64]| all.iter().copied().filter(|at| *at >= 1000).collect::<Vec<u64>>();
    assert!(!ahead(&of_plain).is_empty());
    assert_ne!(ahead(&of_plain), ahead(&of_other), "later pauses must be regenerated");
    assert_eq!(other.record.reseeds.len(), 1);
    assert_eq!(run_with_reseeds(json!([{ "at": "1s", "seed": 5 }])).record, other.record);
}

/// For each link, the latency of the last tick to arrive, in milliseconds. Only ticks sent during
/// `ms` count.
fn latencies(output: &RunOutput, ms: std::ops::Range<u64>) -> BTreeMap<(NodeId, NodeId), u64> {
    let sent: BTreeMap<u64, u64> =
        lines(output).iter().map(|line| (line.event, line.time_ns)).collect();
    let mut found = BTreeMap::new();
    for line in lines(output).iter().filter(|line| line.kind.as_deref() == Some("tick")) {
        if let (Some(from), Some(to), Some(cause)) = (&line.peer, &line.host, line.cause)
            && line.what == TraceKind::Handled
            && ms.contains(&(sent[&cause] / 1_000_000))
        {
            found.insert((*from, *to), (line.time_ns - sent[&cause]) / 1_000_000);
        }
    }
    found
}

#[test]
fn links_have_priorities_until_the_heal() {
    let with_priorities =
        |times: u64| traced(json!({ "network": { "latency": "1ms", "priorities": times } }));
    let once = with_priorities(0);
    let slowness: BTreeSet<u64> = latencies(&once, 100..600).into_values().collect();
    assert_eq!(slowness.len(), 6, "two links share a priority: {slowness:?}");
    assert_eq!(slowness.first(), Some(&1), "the top priority must add no delay: {slowness:?}");
    let healed: BTreeSet<u64> = latencies(&once, 3000..3500).into_values().collect();
    assert_eq!(healed, BTreeSet::from([1]));
    assert_eq!(once.record.faults["priorities"], 1);
    let often = with_priorities(3);
    assert_eq!(often.record.faults["priorities"], 4);
    let begun = fault_lines(&often).into_iter().filter(|(_, text)| !text.ends_with("ends"));
    let begun: Vec<u64> = begun.map(|(at, _)| at).filter(|at| *at < 2000).collect();
    assert_eq!((begun.len(), begun[0]), (4, 0));
    let between = |from: usize| latencies(&often, begun[from]..begun[from + 1]);
    assert!((1..3).any(|i| between(i) != between(0)), "priorities never changed: {begun:?}");
}

/// Only duplicated ticks can violate `calm` here. The outcome therefore depends on whether the
/// random fault at 505 ms is `duplicate` or `pause`.
#[test]
fn causality_finds_the_point_of_no_return() {
    let runner = RegistryRunner::new(Registry::new().with(seedbed_common::entry::<Tick>()));
    let scenario = json!({
        "format_version": 1, "name": "test", "protocol": "tick", "nodes": 2, "boot_spread": "0",
        "network": { "latency": "1ms" }, "contract": "beyond", "params": { "calm": 405 },
        "faults": [{ "random": { "from": "505ms", "until": "506ms", "times": [1, 1],
            "kinds": ["duplicate", "pause"], "for": ["1s", "1s"] } }],
        "end": { "heal_at": "2s", "settle": "2s" },
    });
    let unit = runner.prepare(&scenario, "tick").expect("a valid scenario");

    let fails = |seed: &u64| {
        let record = runner.run(&unit, *seed, &RunOptions::default()).record;
        record.verdict == Verdict::Fail && record.messages.duplicated > 50
    };
    let seed = (0..100).find(fails).expect("a failing seed");
    let output =
        seedbed_scenarios::failure::explain::explain(&runner, &unit, seed).expect("a failure");
    let futures = extent(12, 40);
    let options = |jobs| CausalityOptions { futures, jobs };
    let decided = causality(&runner, &unit, &output, options(2)).expect("a failure");
    assert!((9..=MOMENTS_MAX).contains(&decided.failed.len()), "{decided:?}");
    let shares: Vec<u32> = decided.failed.iter().map(|(_, failed)| *failed).collect();
    assert!(shares[0] < futures, "some early continuations must pass: {shares:?}");
    assert_eq!(shares.last(), Some(&futures), "all late continuations must fail");
    let jump = decided.jump.expect("a point of no return");
    assert!((495..=510).contains(&(jump.at_ns / 1_000_000)), "{jump:?}");
    assert!(!jump.events.is_empty(), "{jump:?}");
    let alone = causality(&runner, &unit, &output, options(1)).expect("a failure");
    assert_eq!(alone.failed, decided.failed, "the result must not depend on `jobs`");
}

/// A failure file records the reseeds of a run.
#[test]
fn a_failure_with_reseeds_reproduces() {
    let runner = RegistryRunner::new(Registry::new().with(seedbed_common::entry::<Tick>()));
    let mut scenario = json!({
        "format_version": 1, "name": "test", "protocol": "tick", "nodes": 2,
        "network": { "latency": { "uniform": ["1ms", "9ms"] } }, "contract": "beyond",
        "params": { "calm": 50 }, "end": { "heal_at": "1s", "settle": "2s" },
    });
    let plain = runner.prepare(&scenario, "tick").expect("a valid scenario");
    scenario["reseeds"] = json!([{ "at": "300ms", "seed": 9 }]);
    let unit = runner.prepare(&scenario, "tick").expect("a valid scenario");
    let output = runner.run(&unit, 3, &RunOptions::default());
    assert_eq!(output.record.verdict, Verdict::Fail);
    assert_ne!(output.record.digest, runner.run(&plain, 3, &RunOptions::default()).record.digest);
    let build = Build::current("0", "test").expect("an executable file");
    let failure = FailureReport::of(&unit, 3, &output, &build).failure;
    assert_eq!(failure.scenario["reseeds"], scenario["reseeds"]);
    let again = runner.prepare(&failure.scenario, "tick").expect("a valid scenario");
    let again = runner.run(&again, failure.seed, &RunOptions::default());
    assert_eq!(again.record.digest, failure.digest);
}
