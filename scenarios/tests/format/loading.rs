//! Loading valid scenarios, including `extends` and `--set`.

use std::path::{Path, PathBuf};

use seedbed_scenarios::format::{
    Area, FaultSpec, Latency, LoadedScenario, MemoryFiles, Nanos, Placement, Probability, Scenario,
    Selector, Step, load, load_from, load_text, schema,
};
use seedbed_sim::{VecMap, VecSet};
use serde_json::Value;

use crate::format::catalog::{catalog, standard};

/// The sample that uses every top-level field, fault kind and script verb.
pub fn sample_path() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/samples/everything.json")
}

/// Unwraps the result, or panics with the error reports.
fn expect_loaded(
    result: Result<LoadedScenario, seedbed_scenarios::format::Errors>,
) -> LoadedScenario {
    result.unwrap_or_else(|errors| {
        let lines: Vec<String> = errors.reports().iter().map(ToString::to_string).collect();
        panic!("the scenario does not load:\n{}", lines.join("\n"));
    })
}

fn load_sample(settings: &[&str]) -> LoadedScenario {
    let settings: Vec<String> = settings.iter().map(|text| (*text).to_owned()).collect();
    expect_loaded(load(&sample_path(), &settings, standard()))
}

#[test]
fn the_sample_uses_every_top_level_field_fault_and_verb() {
    let text = std::fs::read_to_string(sample_path()).expect("the sample exists");
    let sample: Value = serde_json::from_str(&text).expect("the sample is JSON");
    let written: VecSet<&String> = sample.as_object().expect("an object").keys().collect();
    let schema = schema();
    let mut possible: VecSet<&String> =
        schema["properties"].as_object().expect("an object").keys().collect();
    // A search excludes faults, and a script quiet periods. Other tests cover these fields.
    let absent = [
        "search",
        "generate",
        "generate_without",
        "known",
        "vary",
        "variants",
        "plots",
        "optional_workloads",
        "faults_after",
        "quiet_periods",
        "names",
        "imports",
        "preset",
    ];
    possible.retain(|key| !absent.contains(&key.as_str()));
    assert_eq!(written, possible);
    let scenario = load_sample(&[]).scenario;
    let kinds: VecSet<&str> = scenario.faults.iter().map(FaultSpec::key).collect();
    let for_raft = FaultSpec::MANUALS.iter().filter(|(_, manual)| manual.area != Area::Sockets);
    assert_eq!(kinds, for_raft.map(|(name, _)| *name).collect());
    fn verbs<'a>(steps: &'a [Step], found: &mut VecSet<&'a str>) {
        for step in steps {
            found.insert(step.key());
            for (_, inner) in step.lists() {
                verbs(inner, found);
            }
        }
    }
    let mut found = VecSet::new();
    verbs(&scenario.script, &mut found);
    assert!(Step::NAMES.iter().all(|verb| found.contains(verb)), "{found:?}");
}

#[test]
fn the_sample_parses_to_the_expected_values() {
    let scenario = load_sample(&[]).scenario;
    let uniform = Latency::Uniform(Nanos::from_millis(1), Nanos::from_millis(10));
    assert_eq!(scenario.network.latency, Some(uniform));
    assert_eq!(scenario.network.loss, Probability::parse("1%").ok());
    let leader = |offset| Selector::Named { name: "leader".to_owned(), offset };
    let FaultSpec::Partition(partition) = &scenario.faults[1] else { panic!("not a partition") };
    assert_eq!(partition.isolate.as_ref().map(|targets| &targets.0), Some(&vec![leader(1)]));
    let common = scenario.faults[1].common().expect("the fault has timing fields");
    assert_eq!(common.placement(), Placement::At(Nanos::from_secs(6)));
    let east = &scenario.network.links[0].from.0;
    assert_eq!(east, &vec![Selector::Named { name: "virginia".to_owned(), offset: 0 }]);
    assert!(scenario.is_zone(&east[0]));
}

#[test]
fn a_scenario_round_trips_through_json() {
    let scenario = load_sample(&[]).scenario;
    let text = serde_json::json!(scenario).to_string();
    let again = expect_loaded(load_text(Path::new("again.json"), &text, &[], standard()));
    assert_eq!(again.scenario, scenario);
}

#[test]
fn settings_replace_fields() {
    let loaded = load_sample(&[
        "nodes=7",
        "network.loss=2%",
        "faults[0].partition.for=4s",
        "boot_spread=0s",
        "limits.events=5",
        "about=one = two",
    ]);
    let Scenario { nodes, network, boot_spread, limits, about, .. } = &loaded.scenario;
    assert_eq!(nodes.count(), 7);
    assert_eq!(network.loss, Probability::parse("2%").ok());
    assert_eq!(*boot_spread, Nanos::ZERO);
    assert_eq!(limits.events, 5);
    assert_eq!(about, "one = two");
    assert_eq!(loaded.scenario.faults[0].duration(), Some(Nanos::from_secs(4)));
}

#[test]
fn a_field_of_the_file_replaces_that_of_its_base() {
    let files = MemoryFiles(VecMap::from([
        (
            PathBuf::from("a/child.json"),
            br#"{"extends": "../b/middle.json", "name": "child", "nodes": 5}"#.to_vec(),
        ),
        (
            PathBuf::from("b/middle.json"),
            br#"{"extends": "base.json", "name": "middle", "network": {"loss": "1%"}}"#.to_vec(),
        ),
        (
            PathBuf::from("b/base.json"),
            br#"{"format_version": 2, "name": "base", "protocol": "raft", "nodes": 3,
                "network": {"jitter": "1ms"}, "end": {"heal_at": "1s", "settle": "5s"}}"#
                .to_vec(),
        ),
    ]));
    let loaded = expect_loaded(load_from(&files, Path::new("a/child.json"), &[], &catalog()));
    assert_eq!(loaded.scenario.name, "child");
    assert_eq!(loaded.scenario.nodes.count(), 5);
    assert_eq!(loaded.scenario.network.jitter, None, "a field is replaced as a whole");
    assert_eq!(loaded.scenario.extends, None);
}

#[test]
fn comments_are_allowed_anywhere() {
    let text = r#"{
        "$comment": "one", "$comment": "two", "format_version": 2, "name": "x", "protocol": "raft",
        "params": {"$comment": "in params", "heartbeat": "50ms"}, "nodes": 3,
        "faults": [{"$comment": "beside the kind", "crash": {"$comment": [1], "at": "1s",
          "select": "n1", "for": "1s"}}],
        "end": {"heal_at": "10s", "settle": "5s", "$comment": {"deep": "too"}}
    }"#;
    let loaded = expect_loaded(load_text(Path::new("x.json"), text, &[], &catalog()));
    assert_eq!(loaded.scenario.faults.len(), 1);
}

#[test]
fn a_byte_order_mark_is_ignored() {
    let text = concat!(
        "\u{feff}",
        r#"{"format_version": 2, "name": "x", "protocol": "raft", "nodes": 3,"#,
        r#""end": {"heal_at": "10s", "settle": "5s"}}"#
    );
    expect_loaded(load_text(Path::new("x.json"), text, &[], &catalog()));
}

#[test]
fn each_protocol_has_its_own_params() {
    let text = r#"{"format_version": 2, "name": "x", "protocol": ["raft", "raft2"], "nodes": 3,
        "params": {"raft": {"heartbeat": "50ms"}, "raft2": {"heartbeat": "60ms"}},
        "faults": [{"pause": {"at": "1s", "select": "leader", "for": "1s"}}],
        "end": {"heal_at": "10s", "settle": "5s"}}"#;
    let mut catalog = catalog();
    let raft = catalog.protocols["raft"].clone();
    catalog.protocols.insert("raft2".to_owned(), raft);
    let loaded = expect_loaded(load_text(Path::new("x.json"), text, &[], &catalog));
    assert_eq!(loaded.scenario.params_of("raft2")["heartbeat"], "60ms");
}

#[test]
fn hosts_are_numbered_role_by_role() {
    let text = r#"{"format_version": 2, "name": "x", "protocol": "map-reduce",
        "nodes": {"worker": 2, "coordinator": 1}, "spare": 1,
        "faults": [{"crash": {"at": "1s", "select": ["worker", "n4"], "for": "1s"}}],
        "end": {"heal_at": "10s", "settle": "5s"}}"#;
    let scenario = expect_loaded(load_text(Path::new("x.json"), text, &[], &catalog())).scenario;
    let roles: Vec<(u32, String)> = scenario
        .nodes
        .hosts()
        .into_iter()
        .map(|host| (host.number, host.role.unwrap_or_default()))
        .collect();
    let expected = [(1, "coordinator"), (2, "worker"), (3, "worker")];
    assert_eq!(roles, expected.map(|(number, role)| (number, role.to_owned())));
    let FaultSpec::Crash(crash) = &scenario.faults[0] else { panic!("not a crash") };
    assert_eq!(
        crash.select.0,
        [Selector::Named { name: "worker".to_owned(), offset: 0 }, Selector::Host(4)]
    );
}

#[test]
fn params_of_hosted_protocols_and_single_hosts_are_validated() {
    let load_with = |params: &str, host_params: &str| {
        let text = format!(
            r#"{{"format_version": 2, "name": "x", "protocol": "kv", "nodes": 3,
                "params": {params}, "hosts": [{{"select": "n1", "params": {host_params}}}],
                "end": {{"heal_at": "10s", "settle": "5s"}}}}"#
        );
        load_text(Path::new("x.json"), &text, &[], &catalog())
    };
    let good = r#"{"raft": {"bug": "vote-twice", "heartbeat": "50ms"}}"#;
    let loaded = expect_loaded(load_with(good, r#"{"raft": {"heartbeat": "9ms"}}"#));
    let Scenario { hosts, .. } = &loaded.scenario;
    let of_host = loaded.scenario.params_of_host("kv", &hosts[0]);
    assert_eq!(of_host["raft"], serde_json::json!({"bug": "vote-twice", "heartbeat": "9ms"}));

    let paths = |result: Result<LoadedScenario, seedbed_scenarios::format::Errors>| {
        let errors = result.expect_err("the params are invalid");
        errors.list().iter().map(|error| error.path().to_string()).collect::<Vec<_>>()
    };
    assert_eq!(paths(load_with(r#"{"bug": "vote-twice"}"#, "{}")), ["params.bug"]);
    let host_path = "hosts[0].params.raft.heartbaet";
    assert_eq!(paths(load_with("{}", r#"{"raft": {"heartbaet": "1ms"}}"#)), [host_path]);
}
