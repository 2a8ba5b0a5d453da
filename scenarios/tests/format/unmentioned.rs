//! `vary` and `--set` reach the settings that a file leaves to their defaults.

use std::path::Path;

use seedbed_scenarios::format::{DiskFiles, LoadedScenario, load_text, share_defaults};
use serde_json::{Value, json};

use crate::RUNNER;

#[track_caller]
fn load(scenario: &Value, settings: &[&str]) -> LoadedScenario {
    let settings = Vec::from_iter(settings.iter().map(ToString::to_string));
    load_text(Path::new("a.json"), &scenario.to_string(), &settings, &RUNNER.catalog)
        .unwrap_or_else(|errors| panic!("{:#?}", errors.reports()))
}

#[track_caller]
fn completed(scenario: &Value, settings: &[&str]) -> Value {
    load(scenario, settings).document.value().clone()
}

#[test]
fn a_new_entry_of_hosts_applies_to_all_of_them() {
    let slow_disks = json!({ "select": "all", "disk": { "latency": "20ms" } });
    let varied = json!({ "protocol": "raft", "vary": { "hosts[0].disk.latency": ["20ms"] } });
    assert_eq!(completed(&varied, &[])["hosts"], json!([slow_disks]));

    let first = json!({ "select": "n1", "handler_time": "1ms" });
    let scenario = json!({ "protocol": "raft", "hosts": [first] });
    let hosts = &completed(&scenario, &["hosts[1].disk.latency=20ms"])["hosts"];
    assert_eq!(*hosts, json!([first, slow_disks]));
}

#[test]
fn a_part_of_a_default_changes_and_its_other_parts_stay() {
    for (protocol, path, values) in [
        ("kv", "workloads[0].kv.clients", [7, 9].map(Value::from)),
        ("mapreduce", "workloads[0].job.reduces", [7, 9].map(Value::from)),
        ("mapreduce", "nodes.worker", [7, 9].map(Value::from)),
        ("raft", "end.settle", ["7s", "9s"].map(Value::from)),
    ] {
        let place = seedbed_scenarios::format::Path::parse(path).unwrap();
        let field = path.split(['.', '[']).next().unwrap();
        let usual = completed(&json!({ "protocol": protocol }), &[]);
        let written_out = json!({ "protocol": protocol, field: usual[field] });
        let varied = json!({ "protocol": protocol, "vary": { path: values } });
        assert_eq!(place.find(&completed(&varied, &[])), Some(&values[0]));

        let setting = format!("{path}={}", values[1]);
        let expected = completed(&written_out, &[&setting]);
        assert_eq!(completed(&varied, &[&setting])[field], expected[field], "{path}");
    }
}

#[test]
fn points_that_share_a_default_keep_their_own_part_of_it() {
    let crash = json!({ "crash": { "at": "1s", "select": "n1" } });
    let scenario = json!({ "protocol": "raft", "faults": [crash] });
    let mut points = [
        load(&scenario, &["end.settle=7s"]),
        load(&scenario, &["end.settle=9s", "faults[0].crash.at=20s"]),
    ];
    share_defaults(&DiskFiles::default(), &mut points, &RUNNER.catalog).unwrap();
    let [early, late] = points.map(|point| point.document.value()["end"].clone());
    assert_eq!(early["heal_at"], late["heal_at"]);
    assert_eq!((&early["settle"], &late["settle"]), (&json!("7s"), &json!("9s")));
}
