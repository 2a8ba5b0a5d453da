//! Large clusters. Quadratic work makes these tests take minutes, or run out of memory.
//! `cargo xtask speed large-clusters` measures the growth.

use std::path::Path;

use seedbed_gossip::Gossip;
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::load_text;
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
