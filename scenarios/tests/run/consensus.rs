//! The published figures of the Paxos and commit families, and their regression seeds.

use std::path::Path;

use seedbed_extent::{extent, sample};
use seedbed_scenarios::RunPlan;
use seedbed_scenarios::format::{Errors, load};
use seedbed_scenarios::run::{RunOptions, RunOutput, RunRecord, Verdict};
use serde_json::{Value, json};

const LIBRARY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/library");

/// Loads a library scenario. `settings` maps paths to new values.
pub fn try_plan(name: &str, settings: &Value) -> Result<RunPlan, Errors> {
    let registry = &crate::RUNNER.registry;
    let settings = settings.as_object().expect("an object").iter();
    let settings: Vec<String> = settings.map(|(path, value)| format!("{path}={value}")).collect();
    let path = Path::new(LIBRARY).join(format!("{name}.json"));
    let loaded = load(&path, &settings, &crate::RUNNER.catalog)?;
    Ok(registry.plans(&loaded.scenario).expect("plans").remove(0))
}

pub fn try_run(name: &str, settings: Value, seed: u64) -> Result<RunOutput, Errors> {
    Ok(try_plan(name, &settings)?.run(seed, &RunOptions::default()))
}

pub fn passing(name: &str, settings: Value, seed: u64) -> RunRecord {
    let record = try_run(name, settings, seed).unwrap_or_else(|errors| panic!("{errors}")).record;
    assert_eq!(record.verdict, Verdict::Pass, "{name}: {:?}", record.message);
    record
}

/// Gray and Lamport 2006, figure 4, without co-location.
#[test]
fn commit_costs_follow_the_formulas_for_all_sizes() {
    let names = ["commit_messages", "commit_delays", "commit_syncs"];
    for (n, f) in (2..=6).flat_map(|n| (0..=3).map(move |f| (n, f))) {
        let costs = |name: &str, coordinators: u32| {
            let settings = json!({
                "nodes": { "coordinator": coordinators, "participant": n },
                "script[1].ask.among": format!("n{}", coordinators + 1),
                "checks": [],
                "measures": names.map(|name| json!({ "name": name })),
            });
            let record = passing(&format!("papers/commit/{name}"), settings, 0);
            names.map(|name| record.measures[name] as u32)
        };
        assert_eq!(costs("two-phase", 1), [3 * n - 1, 4, n + 1]);
        let delays = if f == 0 { 4 } else { 5 };
        assert_eq!(costs("paxos", 2 * f + 1), [(n + 1) * (f + 3) - 4, delays, n + f + 1]);
        assert_eq!(costs("faster-paxos", 2 * f + 1), [n * (2 * f + 3) - 1, 4, n + f + 1]);
    }
}

#[test]
fn write_latencies_match_the_epaxos_paper() {
    for (site, published_ms) in [("california", 87.0), ("virginia", 174.0), ("ireland", 253.0)] {
        let record = passing(&format!("papers/paxos/latency-{site}"), json!({}), 0);
        let ratio = record.measures["latency_p50_ns"] / 1e6 / published_ms;
        assert!((0.94..=1.06).contains(&ratio), "{site}: {ratio}");
    }
}

/// The means follow from the round trips in table 1 of "Paxos Quorum Leases".
#[test]
fn the_mean_latency_depends_on_the_site_of_the_leader() {
    let sites = ["japan", "california", "oregon", "virginia", "ireland"];
    for (leader, expected_ms) in [("n3", 152.0), ("n5", 286.0)] {
        let latency = |site: &&str| {
            let mut zones = json!({});
            for (host, site) in (1..).zip(sites) {
                zones[site] = json!([format!("n{host}")]);
            }
            zones[site].as_array_mut().expect("a list").push("clients".into());
            let settings = json!({ "zones": zones, "hosts[0].select": leader });
            passing("papers/paxos/five-sites", settings, 0).measures["latency_p50_ns"] / 1e6
        };
        let mean = sites.iter().map(latency).sum::<f64>() / 5.0;
        assert!((0.94..=1.06).contains(&(mean / expected_ms)), "{leader}: {mean}");
    }
}

#[test]
fn a_lease_lasts_as_long_as_the_followers_grant_it() {
    let settings = json!({
        "params": { "reads": "lease" },
        "nodes": 3,
        "hosts": [{ "select": ["n2", "n3"], "params": { "election_timeout": ["60ms", "600ms"] } }],
        "network": { "latency": { "uniform": ["1ms", "3ms"] } },
        "workloads[0].kv.rate": "200/s",
        "workloads[0].kv.attempt_timeout": "20ms",
    });
    let name = "multi-paxos/bugs/reads-own-state";
    for seed in 0..extent(2, 10) {
        _ = passing(name, settings.clone(), seed);
    }
}

#[test]
fn a_crash_before_the_first_sync_is_not_a_lost_disk() {
    let script = json!([
        { "wait": "2ms" },
        { "crash": { "select": "n3" } },
        { "crash": { "select": "n1", "for": "10ms" } },
        { "ask": { "op": { "put": ["a", "b"] }, "within": "5s" } },
    ]);
    let hosts = json!([{ "select": "all", "disk": { "latency": "5ms" } }]);
    let settings = json!({ "script": script, "hosts": hosts, "boot_spread": "0", "checks": [] });
    for seed in 0..10 {
        _ = passing("multi-paxos/message-delays", settings.clone(), seed);
    }
}

#[test]
fn a_backup_waits_for_the_messages_of_a_restarted_coordinator() {
    passing("three-phase-commit/quick-restart", json!({}), 56);
}

/// The round trip to the leader in Oregon takes 120 ms, and that to its majority takes 75 ms.
#[test]
fn a_client_in_a_zone_uses_its_links_but_not_its_faults() {
    let zones = json!({
        "japan": ["n1", "clients"], "california": "n2", "oregon": "n3", "virginia": "n4",
        "ireland": "n5",
    });
    let crash = json!([{ "crash": { "at": "2s", "select": "japan", "for": "7s" } }]);
    let record = passing("papers/paxos/five-sites", json!({ "zones": zones, "faults": crash }), 0);
    assert_eq!((record.measures["latency_p50_ns"] / 1e6).floor(), 120.0 + 75.0);
    assert_eq!(record.faults["crash"], 1);

    let twice = json!({ "zones.japan": ["n1", "c1"] });
    let errors = try_run("papers/paxos/five-sites", twice, 0).expect_err("an error");
    assert!(errors.to_string().contains("`c1` is already in zone `japan`"), "{errors}");
}

#[test]
fn the_store_labs_run_on_multi_paxos() {
    for folder in sample(["labs/rsm", "labs/kvraft"], 2) {
        let entries = std::fs::read_dir(Path::new(LIBRARY).join(folder)).expect("a folder");
        let mut paths = Vec::from_iter(entries.map(|entry| entry.expect("an entry").path()));
        paths.sort();
        for path in sample(paths, 20) {
            let text = std::fs::read_to_string(&path).expect("a file");
            let lab: Value = serde_json::from_str(&text).expect("JSON");
            let name = format!("{folder}/{}", path.file_stem().expect("a name").display());
            let settings = json!({ "protocol": "multi-paxos", "params": lab["params"]["raft"] });
            passing(&name, settings, 0);
        }
    }
}

/// A participant's write of the outcome fails, but the record survives the restart.
#[test]
fn an_outcome_counts_even_if_its_write_fails() {
    let settings = json!({
        "workloads": [{ "transactions": { "keys": 1 } }],
        "faults": [{ "write_errors": {
            "at": "0", "select": "participant", "chance": "10%",
            "optional": "some seeds have few writes",
        } }],
        "sometimes": {},
    });
    for seed in 0..extent(15, 60) {
        _ = passing("paxos-commit/quickstart", settings.clone(), seed);
    }
}

#[test]
fn three_phase_commit_refuses_partitions_within_its_contract() {
    let settings = json!({ "contract": "within" });
    assert!(try_run("three-phase-commit/partition", settings, 0).is_err());
}
