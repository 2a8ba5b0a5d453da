//! Large clusters. Quadratic work makes these tests take minutes, or run out of memory.
//! `cargo xtask speed large-clusters` measures the growth.

use std::path::Path;

use seedbed_gossip::Gossip;
use seedbed_interface::OptionsError;
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::load_text;
use seedbed_scenarios::load::{RunPlan, trial};
use seedbed_scenarios::run::{RunOptions, RunOutput, SeriesOptions, Verdict};
use serde_json::{Map, Value, json};

const HOSTS: u32 = 50_000;

/// Runs `gossip` for 100 ms with these fields, or returns the errors of the scenario.
fn run(mut scenario: Value) -> Result<RunOutput, String> {
    let defaults = json!({
        "format_version": 2, "name": "large", "protocol": "gossip", "nodes": HOSTS,
        "contract": "beyond",
        "script": [{ "wait": "11ms" }, { "submit": { "to": "n1", "op": 1 } }, { "wait": "89ms" }],
    });
    for (key, value) in defaults.as_object().unwrap() {
        scenario.as_object_mut().unwrap().entry(key).or_insert(value.clone());
    }
    let registry = Registry::new().with(seedbed_common::entry::<Gossip>());
    let loaded =
        load_text(Path::new("large.json"), &scenario.to_string(), &[], &registry.catalog())
            .map_err(|errors| errors.list().iter().map(ToString::to_string).collect::<String>())?;
    let options = RunOptions { series: Some(SeriesOptions::default()), ..RunOptions::default() };
    Ok(registry.plans(&loaded.scenario).unwrap()[0].run(1, &options))
}

fn zones(count: u32, size: u32) -> Map<String, Value> {
    let range = |zone| format!("n{}..n{}", zone * size + 1, (zone + 1) * size);
    (0..count).map(|zone| (format!("z{zone}"), range(zone).into())).collect()
}

#[test]
fn settings_and_faults_take_linear_time() {
    let output = run(json!({
        "zones": zones(HOSTS / 10, 10),
        "hosts": [{ "select": "all", "params": { "cycle": "90ms" } }],
        "network": { "links": [{ "from": "all", "to": "all", "latency": "2ms" }] },
        "faults": [
            { "slow": { "at": "15ms", "select": "random:30%", "handler_time": "1us",
                "for": "50ms" } },
            { "crash": { "at": "20ms", "select": "random:30%", "for": "10ms" } },
            { "partition": { "at": "20ms", "isolate": "random:20%", "for": "40ms" } },
            { "loss": { "at": "20ms", "chance": "10%" } },
            { "swizzle_clog": { "at": "20ms", "select": "random:20%", "for": "40ms" } },
            { "heal": { "at": "40ms", "select": "random:30%" } },
            { "leave": { "at": "70ms", "select": "random:30%" } },
        ],
    }));
    let record = output.unwrap().record;
    assert_eq!((record.verdict, record.faults.len()), (Verdict::Pass, 7), "{:?}", record.message);
    assert!(record.messages.cut > 0 && record.messages.lost > 0);
}

#[test]
fn a_large_partition_cuts_exactly_its_links_and_has_a_short_text() {
    let output = run(json!({
        "params": { "direct_mail": true, "rumors": null, "anti_entropy": null },
        "faults": [
            { "partition": { "at": "1ms", "halves": true } },
            { "clog": { "at": "1ms", "select": "all", "for": "50ms" } },
        ],
    }));
    let RunOutput { record, faults_active, .. } = output.unwrap();
    assert_eq!((record.messages.cut, record.messages.in_flight_at_end), (25_000, 0));
    assert!(faults_active[0].contains(" and 24968 more}|{"), "{faults_active:?}");
}

#[test]
fn settings_that_do_not_scale_are_refused() {
    let ring = json!({ "partition": { "at": "1ms", "majorities_ring": true } });
    let some = zones(501, 2);
    let names: Vec<&String> = some.keys().collect();
    let links = json!([{ "from": names, "to": names, "latency": "2ms" }]);
    for (scenario, expected) in [
        (json!({ "faults": [ring] }), "ring: `majorities_ring` allows at most 2000"),
        (json!({ "network": { "priorities": 1 } }), "priorities: `priorities` allows at most"),
        (json!({ "nodes": 140_000, "zones": zones(65_536, 2) }), "zones: too many zones: 65536"),
        (
            json!({ "zones": some, "network": { "links": links } }),
            "links[0]: too many pairs of zones: 251001",
        ),
    ] {
        let errors = run(scenario).err().unwrap_or_default();
        assert!(errors.contains(expected), "{errors}");
    }
}

fn plans(scenario: Value) -> Result<Vec<RunPlan>, OptionsError> {
    let runner = &*crate::RUNNER;
    let loaded = load_text(Path::new("large.json"), &scenario.to_string(), &[], &runner.catalog);
    runner.registry.plans(&loaded.expect("a valid scenario").scenario)
}

#[test]
fn a_cluster_whose_nodes_each_know_all_hosts_is_refused_much_sooner() {
    let of = |protocol| json!({ "protocol": protocol, "nodes": 100_000 });
    for protocol in ["raft", "kv"] {
        let error = plans(of(protocol)).err().expect("too many hosts");
        assert_eq!(error.path, "nodes");
        assert!(error.message.contains("an entry for every other"), "{}", error.message);
    }
    assert!(plans(of("gossip")).is_ok());
    let hosts = json!([{ "select": "n1", "params": { "window": 1 } }]);
    assert!(plans(json!({ "protocol": "raft", "nodes": 100_000, "hosts": hosts })).is_err());
    assert!(plans(json!({ "protocol": "raft", "nodes": 3, "spare": 100_000 })).is_err());
}

#[test]
fn the_memory_limit_decides_which_clusters_are_refused() {
    let with = |protocol, memory| {
        plans(json!({ "protocol": protocol, "nodes": 5_000, "limits": { "memory": memory } }))
    };
    assert!(with("raft", "4GiB").is_ok());
    assert!(with("raft", "64MiB").is_err());
    assert!(with("gossip", "64MiB").is_ok());
    assert!(with("gossip", "4MiB").is_err());
}

/// The latency is far above the election timeout, so clients would be stuck in any trial.
#[test]
fn only_a_cluster_that_is_cheap_to_run_gets_trial_runs() {
    let warnings = |nodes: u32| {
        let scenario = json!({
            "protocol": "raft", "nodes": nodes, "network": { "latency": "1s" },
            "workloads": [{ "log": { "clients": 1, "rate": "1/s" } }],
        });
        let found = trial::warnings(&plans(scenario).expect("a plan")[0]);
        found.iter().filter(|warning| warning.message.contains("clients get stuck")).count()
    };
    assert_eq!((warnings(3), warnings(10_000)), (1, 0));
}
