//! Removes noise: the settings of network and hosts that act like permanent faults.
//!
//! These only hurt, so they can go from any scenario. [`super::settings`] removes the others.

use serde_json::Value;

use super::Case;
use crate::failure::edit::{remove, remove_empty_fields, top};
use crate::format::Path;

/// The fields that lose messages at random.
pub(super) const LOSS: &[&str] = &["loss", "correlation"];

/// The fields of `network`, of its `links` and of `hosts` that only hurt. Each group goes at once
/// and everywhere, because a later entry may undo an earlier one, as `"loss": "0%"` does.
const NOISE: &[&[&str]] = &[
    LOSS,
    &["duplicate"],
    &["reorder", "reorder_by"],
    &["corrupt"],
    &["misdirect"],
    &["priorities"],
    &["bandwidth", "queue", "cost", "port", "uplink"],
    &["cpu", "handler_time"],
    &["clock.offset", "clock.drift"],
    &["disk.throughput", "disk.capacity"],
];

/// Removes all noise, and then one kind at a time.
pub(super) fn less_noise(case: &Case) -> Vec<Value> {
    let scenario = &case.scenario;
    let mut proposed = vec![without_noise(scenario)];
    proposed.extend(NOISE.iter().map(|fields| without_settings(scenario, fields)));
    let mut without_buggify = scenario.clone();
    remove(&mut without_buggify, &top("buggify"));
    proposed.push(without_buggify);
    proposed.retain(|candidate| candidate != scenario);
    proposed
}

pub(super) fn without_noise(scenario: &Value) -> Value {
    let mut quiet = without_settings(scenario, &NOISE.concat());
    remove(&mut quiet, &top("buggify"));
    quiet
}

/// Removes `fields` from `network`, its `links` and `hosts`, and then the entries without settings.
pub(super) fn without_settings(scenario: &Value, fields: &[&str]) -> Value {
    let strip = |settings: &mut Value| {
        for field in fields {
            remove(settings, &Path::parse(field).expect("a valid path"));
        }
        remove_empty_fields(settings);
    };
    let has_settings = |entry: &Value| {
        let mut keys = entry.as_object().into_iter().flatten().map(|(key, _)| key.as_str());
        keys.any(|key| !["from", "to", "select"].contains(&key))
    };
    let mut scenario = scenario.clone();
    for place in [top("network").key("links"), top("hosts")] {
        if let Some(Value::Array(list)) = place.find_mut(&mut scenario) {
            for entry in list.iter_mut() {
                strip(entry);
            }
            list.retain(has_settings);
        }
    }
    if let Some(network) = scenario.get_mut("network") {
        strip(network);
    }
    remove_empty_fields(&mut scenario);
    scenario
}
