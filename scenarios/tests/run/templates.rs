//! Scenarios that leave fields to the seed.

use std::collections::BTreeSet;
use std::path::Path;

use seedbed_extent::extent;
use seedbed_scenarios::failure::{Build, FailureReport};
use seedbed_scenarios::format::load_text;
use seedbed_scenarios::load::{RegistryRunner, Runner, ScenarioLoader, Unit};
use seedbed_scenarios::run::{RunOptions, Verdict};
use serde_json::{Value, json};

pub fn runner() -> &'static RegistryRunner {
    &crate::RUNNER
}

fn scenario(protocol: &str, mut fields: Value) -> Value {
    fields["format_version"] = json!(1);
    fields["name"] = json!("test");
    fields["protocol"] = json!(protocol);
    // These tests write their own clients, if they want any.
    let has = |key: &str| fields.get(key).is_some();
    if has("end") && !has("workloads") && !has("generate") {
        fields["workloads"] = json!([]);
    }
    fields
}

pub fn unit(runner: &RegistryRunner, protocol: &str, fields: Value) -> Unit {
    let scenario = scenario(protocol, fields);
    if let Err(errors) =
        load_text(Path::new("test.json"), &scenario.to_string(), &[], &runner.catalog)
    {
        panic!("{protocol}: {errors}");
    }
    runner.prepare(&scenario, protocol).expect("a valid scenario")
}

/// The distinct values of a field in these scenarios.
fn values(scenarios: &[Value], pointer: &str) -> BTreeSet<String> {
    scenarios
        .iter()
        .filter_map(|scenario| scenario.pointer(pointer))
        .map(Value::to_string)
        .collect()
}

fn generate(unit: &Unit, seeds: u64) -> Vec<Value> {
    (0..seeds).map(|seed| Value::clone(&unit.for_seed(seed).json)).collect()
}

#[test]
fn every_protocol_passes_its_first_generated_scenarios() {
    let runner = runner();
    for protocol in crate::sample_of_protocols(12) {
        let unit = unit(runner, protocol, json!({ "generate": true }));
        for seed in 0..extent(1, 3) {
            let record = runner.run(&unit, seed, &RunOptions::default()).record;
            assert_ne!(
                record.verdict,
                Verdict::Fail,
                "{protocol} seed {seed}: {:?}",
                record.message
            );
        }
    }
}

#[test]
fn options_of_every_type_are_generated_up_to_the_ends_of_their_ranges() {
    let scenarios = generate(&unit(runner(), "raft", json!({ "generate": true })), 200);
    assert!(values(&scenarios, "/params/pre_vote").contains("false"));
    assert!(values(&scenarios, "/params/reads").contains("\"lease\""));
    assert!(values(&scenarios, "/params/snapshot_entries").contains("1"));
    assert!(values(&scenarios, "/params/heartbeat").len() > 30);
    assert!(values(&scenarios, "/nodes").is_superset(&["1", "3", "7"].map(String::from).into()));
    assert_eq!(values(&scenarios, "/params/bug"), BTreeSet::new());
}

#[test]
fn given_values_stay() {
    let given = json!({
        "generate": true, "nodes": 4, "params": { "window": 2 }, "network": { "loss": 0 },
    });
    let seeds = extent(30, 200);
    let scenarios = generate(&unit(runner(), "raft", given), seeds);
    for (pointer, value) in [("/nodes", "4"), ("/params/window", "2"), ("/network/loss", "0")] {
        assert_eq!(values(&scenarios, pointer), [value.to_owned()].into());
    }
    assert!(values(&scenarios, "/network/latency").len() as u64 > seeds / 2);
}

#[test]
fn a_planted_bug_does_not_change_the_scenario() {
    let runner = runner();
    let healthy = unit(runner, "raft", json!({ "generate": true }));
    let planted =
        unit(runner, "raft", json!({ "generate": true, "params": { "bug": "commit-by-half" } }));
    for seed in 0..50 {
        let mut scenario = Value::clone(&planted.for_seed(seed).json);
        scenario["params"].as_object_mut().expect("options").remove("bug");
        assert_eq!(scenario, *healthy.for_seed(seed).json);
    }
}

#[test]
fn only_tolerated_and_allowed_faults_are_generated() {
    let runner = runner();
    let kinds = |protocol, fields| -> BTreeSet<&str> {
        let unit = unit(runner, protocol, fields);
        (0..extent(50, 200))
            .flat_map(|seed| unit.for_seed(seed).scenario.fault_kinds())
            .map(|kind| kind.key())
            .collect()
    };
    let all = kinds("raft", json!({ "generate": true }));
    assert!(
        all.is_superset(&["crash", "bit_rot", "failed_sync", "clock_step", "duplicate"].into())
    );
    assert!(!all.contains("lost_writes") && !all.contains("corrupt"));
    assert!(
        !kinds("raft", json!({ "generate": true, "generate_without": ["crash"] }))
            .contains("crash")
    );
    let synchronous = kinds("three-phase-commit", json!({ "generate": true }));
    assert!(synchronous.is_subset(&["crash", "duplicate", "rolling_restart"].into()));
}

#[test]
fn any_value_can_be_a_choice() {
    let pause =
        json!({ "pause": { "at": "1s", "select": "n1", "for": { "$between": ["1ms", "1s"] } } });
    let fields = json!({
        "nodes": { "$one_of": [3, 5] },
        "faults": [{ "$one_of": [null, pause] }],
        "checks": { "$some_of": ["promised", "election-safety"] },
        "end": { "heal_at": "2s", "settle": "3s" },
    });
    let scenarios = generate(&unit(runner(), "raft", fields), 200);
    assert_eq!(values(&scenarios, "/nodes").len(), 2);
    assert_eq!(values(&scenarios, "/checks").len(), 3);
    assert!(values(&scenarios, "/faults").contains("[]"));
    let lengths = values(&scenarios, "/faults/0/pause/for");
    assert!(lengths.contains("\"1ms\"") && lengths.contains("\"1s\"") && lengths.len() > 30);
}

#[test]
fn the_failure_file_has_the_ordinary_scenario_of_its_seed() {
    let runner = runner();
    let template =
        unit(runner, "raft", json!({ "generate": true, "params": { "bug": "ack-before-sync" } }));
    let mut outputs = (0..100).map(|seed| runner.run(&template, seed, &RunOptions::default()));
    let output = outputs.find(|output| output.record.verdict == Verdict::Fail).expect("a failure");
    let build = Build::current("0", "test").expect("an executable file");
    let failure = FailureReport::of(&template, output.record.seed, &output, &build).failure;
    let stored = runner.prepare(&failure.scenario, "raft").expect("a valid scenario");
    assert!(stored.scenario.template.is_none());
    assert_eq!(runner.run(&stored, failure.seed, &RunOptions::default()).record, output.record);
}

#[test]
fn mistakes_in_templates_are_located() {
    let catalog = &runner().catalog;
    for (fields, path, words) in [
        (json!({ "generate": ["faultz"] }), "generate[0]", "faultz"),
        (json!({ "generate": true, "params": { "window": "wide" } }), "params.window", "expected"),
        (json!({ "generate": true, "nodes": { "$one_of": [] } }), "nodes", "at least one value"),
        (json!({ "generate": true, "nodes": { "$between": [1, "2s"] } }), "nodes", "of one kind"),
        (
            json!({ "generate": true, "checks": [{ "$one_of": ["promised", "typo"] }] }),
            "checks[0]",
            "generates",
        ),
        (json!({ "generate": ["faults"] }), "", "nodes"),
        (json!({ "nodes": { "$oneof": [3, 5] } }), "nodes", "did you mean `$one_of`?"),
        (
            json!({ "generate": true, "known": [
                { "pin": { "params.pre_vote": true }, "reason": "issue 1" },
                { "pin": { "params.pre_vote": false }, "reason": "issue 2" },
            ] }),
            "known[1].pin",
            "an earlier pin sets `params.pre_vote` to true",
        ),
    ] {
        let text = scenario("raft", fields).to_string();
        let errors = load_text(Path::new("test.json"), &text, &[], catalog).expect_err("a mistake");
        let report = &errors.reports()[0];
        assert!(report.path.starts_with(path) && report.line.is_some(), "{report:?}");
        assert!(errors.to_string().contains(words), "{errors}");
    }
}
