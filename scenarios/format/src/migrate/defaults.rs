//! Writes out the defaults of version 1 that have changed since.

use serde_json::{Map, Value, json};

use super::scenario::protocols_of;
use crate::catalog::Catalog;
use crate::document::Document;

/// The protocols that used datagrams unless the file said otherwise.
const FORMERLY_ON_DATAGRAMS: [&str; 2] = ["kafka", "chubby"];
/// The workloads that had no option `retries`, so that they did not even retry as the default one.
const FORMERLY_WITHOUT_RETRIES: [&str; 2] = ["produce", "locks"];

/// Completes the fields that come from a file of version 1, or that such a file leaves out.
pub(crate) fn write_old_defaults(document: &mut Document, catalog: &Catalog) {
    if has_old_default(document, "workloads") {
        write_old_clients(&mut document.value, catalog);
    }
    if has_old_default(document, "network") {
        write_old_transport(&mut document.value);
    }
}

/// Whether this field, written or not, follows the defaults of version 1. Its default `end` took no
/// account of percentiles, nor of protocols that converge under load.
pub(crate) fn has_old_default(document: &Document, key: &str) -> bool {
    let source = document.origins.get(key).copied().unwrap_or(0);
    document.sources.get(source).is_some_and(|source| source.migration.has_old_defaults)
}

/// Clients did not retry, and their timeout depended on nothing else in the scenario.
pub(super) fn write_old_clients(scenario: &mut Value, catalog: &Catalog) {
    let protocols = protocols_of(&[scenario]);
    let Some(workloads) = scenario.get_mut("workloads") else { return };
    for (name, options) in objects_in(workloads).into_iter().flatten() {
        let schema = catalog.workload_schema(protocols.iter().map(String::as_str), name);
        let known = &schema["properties"];
        for options in objects_in(options) {
            if FORMERLY_WITHOUT_RETRIES.contains(&name.as_str()) && known["retries"].is_object() {
                options.insert("retries".to_owned(), json!(false));
            } else if known["retries"]["default"] == true {
                options.entry("retries").or_insert(json!(false));
            }
            if let timeout @ Value::String(_) = &known["timeout"]["default"] {
                options.entry("timeout").or_insert_with(|| timeout.clone());
            }
        }
    }
}

pub(super) fn write_old_transport(scenario: &mut Value) {
    let protocols = protocols_of(&[scenario]);
    let has_changed = protocols.iter().any(|name| FORMERLY_ON_DATAGRAMS.contains(&name.as_str()));
    // A generated network is one that the file leaves out, and it has datagrams anyway.
    if !has_changed || !scenario["generate"].is_null() {
        return;
    }
    if scenario["network"].is_null() {
        scenario["network"] = json!({});
    }
    for network in objects_in(&mut scenario["network"]) {
        network.entry("transport").or_insert(json!("datagram"));
    }
}

/// The value itself if it is an object, or else those among its items or its choices.
fn objects_in(value: &mut Value) -> Vec<&mut Map<String, Value>> {
    match value {
        Value::Array(items) => items.iter_mut().flat_map(objects_in).collect(),
        Value::Object(fields) => {
            if fields.keys().any(|key| key.starts_with('$') && key != "$comment") {
                fields.values_mut().flat_map(objects_in).collect()
            } else {
                vec![fields]
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    }
}
