//! Shrinking reduces a failure to a short scenario that violates the same property.

use std::path::Path;

use seedbed_extent::extent;
use seedbed_scenarios::failure::explain::explain;
use seedbed_scenarios::failure::shrink::{ShrinkOptions, ShrinkOutcome, shrink, text_of};
use seedbed_scenarios::failure::{Build, Failure, FailureReport};
use seedbed_scenarios::format::load;
use seedbed_scenarios::load::{RegistryRunner, Runner, ScenarioLoader};
use seedbed_scenarios::run::{RunOptions, TraceLevel, Verdict};
use serde_json::{Value, json};

/// The first failure of a planted bug's scenario.
fn failure(runner: &RegistryRunner, file: &str, protocol: &str) -> Failure {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("library").join(file);
    let loaded = load(&path, &[], &runner.catalog).expect("the library is valid");
    first_failure(runner, loaded.document.value(), protocol)
}

fn first_failure(runner: &RegistryRunner, scenario: &Value, protocol: &str) -> Failure {
    let unit = runner.prepare(scenario, protocol).expect("a valid scenario");
    let fails = |seed: &u64| {
        runner.run(&unit, *seed, &RunOptions::default()).record.verdict == Verdict::Fail
    };
    let seed = (0..500).find(fails).expect("a seed that fails");
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    let build = Build::current("0", "test").expect("an executable file");
    FailureReport::of(&unit, seed, &runner.run(&unit, seed, &options), &build).failure
}

fn shrunk(runner: &RegistryRunner, failure: &Failure, jobs: usize) -> ShrinkOutcome {
    let options = ShrinkOptions { seconds: f64::MAX, runs: 3000, jobs, stop: None };
    let mut steps = 0;
    let shrunk = shrink(runner, failure, None, options, &mut |progress| {
        steps += usize::from(progress.result.is_some())
    })
    .expect("a failure");
    assert!(steps > 0, "shrink must report its progress");
    shrunk
}

/// Most of the hosts, faults and clients in these scenarios are irrelevant to the failure.
#[test]
fn a_failure_shrinks_to_a_short_scenario() {
    let runner = &*crate::RUNNER;
    let cases = [
        ("raft/bugs/vote-not-persisted.json", "raft", 21),
        ("crdt/bugs/answers-before-disk.json", "g-counter", 20),
        ("gossip/bugs/no-keepers.json", "gossip", 16),
        ("plumtree/bugs/never-grafts.json", "plumtree", 16),
    ];
    for (file, protocol, lines_max) in cases.into_iter().take(extent(1, cases.len())) {
        let failure = failure(runner, file, protocol);
        let ShrinkOutcome { before, after, .. } = shrunk(runner, &failure, 2);
        let text = text_of(&after.scenario);
        assert!(text.lines().count() <= lines_max, "{file}: {text}");
        let extent = after.extent();
        assert!(extent.events <= before.extent().events, "{file}");
        assert!(extent.faults <= 2, "{file}: {text}");
        // The printed scenario is valid and violates the original property.
        let again = serde_json::from_str(&text).expect("JSON");
        let unit = runner.prepare(&again, protocol).expect("a valid scenario");
        let record = runner.run(&unit, after.seed, &RunOptions::default()).record;
        assert_eq!(record.property.as_ref(), Some(&failure.property), "{file}");
    }
}

/// The fine reductions would spend this budget on the faults, with all clients still there.
#[test]
fn a_large_failure_first_loses_most_of_its_load() {
    let runner = &*crate::RUNNER;
    let scenario = json!({
        "protocol": "kv", "nodes": 3, "params": { "bug": "reads-own-state" },
        "workloads": [{ "kv": { "clients": 120, "keys": 90, "rate": "1200/s" } }],
        "faults": [{ "partition": { "at": "600ms", "isolate": "leader", "for": "1s" } }],
        "end": { "heal_at": "2s" },
    });
    let failure = first_failure(runner, &scenario, "kv");
    let options = ShrinkOptions { seconds: f64::MAX, runs: 30, jobs: 1, stop: None };
    let ShrinkOutcome { before, after, .. } =
        shrink(runner, &failure, None, options, &mut |_| ()).expect("a failure");
    let load = &after.scenario["workloads"][0]["kv"];
    assert!(load["clients"].as_u64() <= Some(4) && load["keys"] == 3, "{load}");
    assert!(after.extent().operations * 10 < before.extent().operations, "{load}");
}

fn shrunk_briefly(runner: &RegistryRunner, failure: &Failure) -> ShrinkOutcome {
    let options = ShrinkOptions { seconds: f64::MAX, runs: 200, jobs: 1, stop: None };
    shrink(runner, failure, None, options, &mut |_| ()).expect("a failure")
}

/// The audit checks this for every planted bug. In each of these cases, some smaller
/// scenario fails even without the bug.
#[test]
fn a_shrunk_scenario_passes_without_its_bug() {
    let runner = &*crate::RUNNER;
    let cases = [
        // Only the first partition lets correct Raft overcome the second.
        ("raft/bugs/stale-append-resets-timer.json", "raft"),
        // The deadline of `end` must stay.
        ("paxos/bugs/no-backoff.json", "paxos"),
        // The milestone must still count from the heal.
        ("dynamo/bugs/handoff-tried-once.json", "dynamo"),
    ];
    for (file, protocol) in cases.into_iter().take(extent(1, cases.len())) {
        let ShrinkOutcome { before, after, .. } =
            shrunk_briefly(runner, &failure(runner, file, protocol));
        assert!(after.record.events <= before.record.events, "{file}");
        assert_eq!(after.scenario["end"]["settle"], before.scenario["end"]["settle"], "{file}");
        let mut correct = after.scenario.clone();
        correct["params"]["bug"] = Value::Null;
        let unit = runner.prepare(&correct, protocol).expect("a valid scenario");
        let record = runner.run(&unit, after.seed, &RunOptions::default()).record;
        assert_eq!(record.verdict, Verdict::Pass, "{}", text_of(&correct));
    }
}

/// Without `by`, even a correct store loses updates, and violates the same property.
#[test]
fn an_option_that_decides_a_guarantee_stays() {
    let runner = &*crate::RUNNER;
    let scenario = json!({
        "format_version": 2, "name": "cart", "protocol": "kv", "nodes": 3,
        "params": { "bug": "reads-own-state" },
        "workloads": [{ "cart": { "clients": 3, "rate": "30/s", "by": "compare-and-set" } }],
        "network": { "checksum": true, "duplicate": "1%" },
        "end": { "heal_at": "3s", "settle": "6s" },
        "checks": ["nothing-lost", "linearizable"],
    });
    let after = shrunk_briefly(runner, &first_failure(runner, &scenario, "kv")).after;
    assert_eq!(after.scenario["workloads"][0]["cart"]["by"], "compare-and-set");
    assert!(after.scenario["network"]["duplicate"].is_null());
    assert_eq!(after.scenario["default_seed"], after.seed);
}

/// The bug ignores the option, so the run is the same without it. But the script relies on it.
#[test]
fn an_option_that_an_expectation_relies_on_stays() {
    let runner = &*crate::RUNNER;
    let ask = |op| json!({ "ask": { "op": op, "among": "n2", "within": "2s" } });
    let mut last = ask(json!({ "get": "x" }));
    last["ask"]["ret"] = json!({ "value": "2" });
    let scenario = json!({
        "format_version": 2, "name": "gutter", "protocol": "memcache",
        "params": { "gutter_ttl": "1s", "bug": "gutter-never-expires" },
        "nodes": { "database": ["n1"], "web": ["n2"], "memcached": ["n3"], "gutter": ["n4"] },
        "script": [
            { "wait": "100ms" }, ask(json!({ "put": ["x", "1"] })), { "crash": { "select": "n3" } },
            ask(json!({ "get": "x" })), ask(json!({ "put": ["x", "2"] })), { "wait": "5s" }, last,
        ],
    });
    let after = shrunk_briefly(runner, &first_failure(runner, &scenario, "memcache")).after;
    assert_eq!(after.scenario["params"]["gutter_ttl"], "1s");
}

#[test]
fn settings_that_the_failure_does_not_need_disappear() {
    let runner = &*crate::RUNNER;
    let disk = |latency| json!({ "select": "all", "disk": { "latency": latency } });
    let scenario = json!({
        "format_version": 2, "name": "cluttered", "protocol": "raft", "nodes": 3,
        "params": { "bug": "ack-before-sync", "heartbeat": "20ms", "pre_vote": false },
        "zones": { "east": ["n1"], "west": ["n2", "n3"] },
        "hosts": [disk("1ms"), disk("2ms")],
        "network": {
            "latency": "3ms", "links": [{ "from": "east", "to": "west", "latency": "9ms" }],
        },
        "workloads": [{ "log": { "clients": 1, "rate": "5/s", "timeout": "700ms" } }],
        "end": { "heal_at": "1s", "settle": "2s" },
    });
    let after = shrunk(runner, &first_failure(runner, &scenario, "raft"), 2).after.scenario;
    assert_eq!(after["params"]["heartbeat"], Value::Null, "{}", text_of(&after));
    for field in ["zones", "hosts", "network"] {
        assert_eq!(after[field], Value::Null, "{}", text_of(&after));
    }
}

/// Its trials wait only briefly in the fast world, so the result needs a run with the full wait.
#[test]
fn a_run_without_progress_is_still_stuck_after_shrinking() {
    let runner = &*crate::RUNNER;
    let failure = failure(runner, "mapreduce/bugs/lost-maps-forgotten.json", "mapreduce");
    let after = shrunk_briefly(runner, &failure).after;
    let unit = runner.prepare(&after.scenario, "mapreduce").expect("a valid scenario");
    let record = runner.run(&unit, after.seed, &RunOptions::default()).record;
    assert_eq!((record.digest, record.property), (after.record.digest, Some(failure.property)));
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn the_result_is_independent_of_the_number_of_jobs_and_survives_a_resume() {
    let runner = &*crate::RUNNER;
    let failure = failure(runner, "gossip/bugs/no-keepers.json", "gossip");
    let [step, three] = [1, 3].map(|jobs| shrunk(runner, &failure, jobs).after);
    assert_eq!((&step.scenario, step.seed), (&three.scenario, three.seed));
    // Resume without any time budget.
    let options = ShrinkOptions { seconds: 0.0, runs: u64::MAX, jobs: 1, stop: None };
    let from = Some((step.scenario.clone(), step.seed));
    let again = shrink(runner, &failure, from, options, &mut |_| ()).expect("a failure");
    assert!(!again.is_done);
    assert_eq!((again.after.scenario, again.after.seed), (step.scenario, step.seed));
}

#[test]
fn a_failure_that_does_not_reproduce_is_not_shrunk() {
    let runner = &*crate::RUNNER;
    let mut failure = failure(runner, "gossip/bugs/no-keepers.json", "gossip");
    failure.scenario["params"]["bug"] = Value::Null;
    let options = ShrinkOptions { seconds: 60.0, runs: 3000, jobs: 1, stop: None };
    assert!(shrink(runner, &failure, None, options, &mut |_| ()).is_none());
}

/// A follower's own state lags behind the leader's even in a healthy cluster.
#[test]
fn an_explanation_says_if_no_fault_is_needed() {
    let crash = |host, at| json!({ "crash": { "select": host, "at": at, "for": "100ms" } });
    let scenario = json!({
        "format_version": 2, "name": "stale", "protocol": "kv", "nodes": 5,
        "params": { "bug": "reads-own-state" },
        "workloads": [{ "kv": { "clients": 4, "keys": 1, "rate": "500/s" } }],
        "faults": [crash("n1", "10ms"), crash("n2", "20ms")],
        "end": { "heal_at": "12s", "settle": "5s" },
        "checks": ["linearizable"],
    });
    let lines = needed_faults(&scenario, "kv");
    assert_eq!(lines, ["The failure needs none of the injected faults."]);
}

/// Each outage alone breaks the upper bound. Without both, the run breaks only the lower one.
#[test]
fn faults_that_replace_each_other_are_still_needed() {
    let outage = |at| json!({ "crash": { "select": "all", "at": at, "for": "4s" } });
    let scenario = json!({
        "format_version": 2, "name": "either", "protocol": "raft", "nodes": 3,
        "workloads": [{ "log": { "clients": 2, "rate": "20/s" } }],
        "faults": [outage("3s"), outage("12s")],
        "end": { "heal_at": "20s", "settle": "5s" },
        "checks": [
            { "longest_silence_ns": { "at_most": "3s" } },
            { "longest_silence_ns": { "at_least": "1s" } },
        ],
    });
    let lines = needed_faults(&scenario, "raft");
    assert!(lines[0].starts_with("No fault is needed by itself"), "{lines:?}");
}

fn needed_faults(scenario: &Value, protocol: &str) -> Vec<String> {
    let runner = &*crate::RUNNER;
    let seed = first_failure(runner, scenario, protocol).seed;
    let unit = runner.prepare(scenario, protocol).expect("a valid scenario");
    explain(runner, &unit, seed).expect("a failure").explanation.faults
}

/// Without the partition, every host would delete the withdrawn value.
#[test]
fn an_explanation_identifies_the_required_fault() {
    let runner = &*crate::RUNNER;
    let failure = failure(runner, "gossip/bugs/no-keepers.json", "gossip");
    let unit = runner.prepare(&failure.scenario, "gossip").expect("a valid scenario");
    let explained = explain(runner, &unit, failure.seed).expect("a failure");
    assert!(!explained.explanation.steps.is_empty());
    let violated: Vec<_> = explained.without.iter().map(|trial| trial.violated.clone()).collect();
    assert_eq!(violated, [None], "{:?}", explained.without);
}

/// Beyond the contract, only `expect` turns the check on, so the result must keep it for any seed.
#[test]
fn a_failure_beyond_the_contract_with_a_high_seed_still_reproduces() {
    let runner = &*crate::RUNNER;
    let file = "multi-paxos/bugs/votes-with-blank-disk.json";
    let failure = failure(runner, file, "multi-paxos");
    let verdict = |scenario, seed| {
        let unit = runner.prepare(scenario, "multi-paxos").expect("a valid scenario");
        runner.run(&unit, seed, &RunOptions::default()).record.verdict
    };
    let seed = (1000..1100).find(|seed| verdict(&failure.scenario, *seed) == Verdict::Fail);
    let failure = Failure { seed: seed.expect("a seed that fails"), ..failure.clone() };
    // Without a budget, shrinking cannot look for a lower seed.
    let options = ShrinkOptions { seconds: f64::MAX, runs: 0, jobs: 1, stop: None };
    let after = shrink(runner, &failure, None, options, &mut |_| ()).expect("a failure").after;
    let unit = runner.prepare(&after.scenario, "multi-paxos").expect("a valid scenario");
    assert_eq!(runner.run(&unit, after.seed, &RunOptions::default()).record.verdict, Verdict::Fail);
}
