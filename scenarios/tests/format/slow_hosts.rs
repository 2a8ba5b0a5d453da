//! The fault `slow` never speeds a host up, and its former `factor` keeps its direction.

use std::path::Path;

use seedbed_scenarios::format::{
    Errors, FaultSpec, LoadedScenario, Speed, load_text, migrate, schema,
};
use serde_json::{Value, json};

use crate::RUNNER;

const FACTOR: &str = "faults[0].slow.factor";

fn load(scenario: &Value, settings: &[&str]) -> Result<LoadedScenario, Errors> {
    let settings = Vec::from_iter(settings.iter().map(ToString::to_string));
    load_text(Path::new("a.json"), &scenario.to_string(), &settings, &RUNNER.catalog)
}

/// A scenario with one `slow` that has these fields, and with further top-level fields.
fn with_slow(mut slow: Value, mut others: Value) -> Value {
    slow["at"] = json!("1s");
    slow["select"] = json!("n1");
    others["protocol"] = json!("kv");
    others["faults"] = json!([{ "slow": slow }]);
    others
}

#[track_caller]
fn speed_of(scenario: &Value, settings: &[&str]) -> Speed {
    let loaded = load(scenario, settings).unwrap_or_else(|errors| panic!("{scenario}: {errors}"));
    assert!(loaded.document.migration_notes().is_empty());
    let [(_, FaultSpec::Slow(slow))] = loaded.scenario.all_faults()[..] else { panic!() };
    slow.speed
}

#[test]
fn a_factor_of_a_tenth_stays_ten_times_slower_wherever_it_is_written() {
    let tenth = Speed { ppm: 100_000 };
    let whole = json!({ "at": "1s", "select": "n1", "factor": 0.1 });
    for version in [None, Some(1), Some(2)] {
        for mut scenario in [
            with_slow(json!({ "factor": 0.1 }), json!({})),
            with_slow(json!({ "factor": { "$one_of": ["10%"] } }), json!({})),
            with_slow(json!({}), json!({ "vary": { FACTOR: [0.1, 0.5] } })),
            with_slow(json!({}), json!({ "vary": [{ "path": FACTOR, "values": [0.1] }] })),
            with_slow(json!({}), json!({ "variants": [{ "label": "a", "set": { FACTOR: 0.1 } }] })),
            with_slow(json!({}), json!({ "known": [{ "reason": "a", "pin": { FACTOR: 0.1 } }] })),
            json!({ "protocol": "kv", "vary": { "faults": [[{ "slow": whole }]] } }),
            json!({ "protocol": "kv", "script": [{ "slow": { "select": "n1", "factor": 0.1 } }] }),
        ] {
            if let Some(version) = version {
                scenario["format_version"] = json!(version);
            }
            assert_eq!(speed_of(&scenario, &[]), tenth, "{scenario}");
        }
    }
    let half = with_slow(json!({ "speed": "50%" }), json!({}));
    assert_eq!(speed_of(&half, &[&format!("{FACTOR}=0.1")]), tenth);
    assert_eq!(speed_of(&half, &[&format!("faults[0].slow={whole}")]), tenth);
}

#[test]
fn a_factor_is_no_sign_of_the_earlier_spelling() {
    let workloads = json!([{ "kv": { "mix": { "put": 1 } } }]);
    let scenario = with_slow(json!({ "factor": 0.1 }), json!({ "workloads": workloads }));
    let loaded = load(&scenario, &[]).unwrap();
    assert_eq!(loaded.document.value()["workloads"][0]["kv"]["mix"], json!({ "put": 1 }));
}

#[test]
fn a_speedup_is_refused_under_either_name() {
    for key in ["factor", "speed"] {
        let errors = load(&with_slow(json!({ key: 10 }), json!({})), &[]).unwrap_err();
        assert!(errors.to_string().contains("10 times as fast"), "{errors}");
    }
}

#[test]
fn a_recorded_speedup_opens_with_a_note() {
    let mut scenario = with_slow(json!({ "factor": 4, "handler_time": "8ms" }), json!({}));
    let notes = migrate::recorded_slowdowns(&mut scenario);
    assert!(matches!(&notes[..], [note] if note.contains("4 times as fast")), "{notes:?}");
    assert_eq!(speed_of(&scenario, &[]), Speed::FULL);
    assert_eq!(scenario["faults"][0]["slow"]["handler_time"], "2ms");
}

#[test]
fn every_factor_begins_at_one_so_that_more_is_worse() {
    for (name, definition) in schema()["$defs"].as_object().unwrap() {
        if let Some(factor) = definition["properties"].get("factor") {
            let valid = factor["range"]["valid"].as_str();
            assert!(valid.is_some_and(|range| range.starts_with("1..")), "{name}");
        }
    }
}
