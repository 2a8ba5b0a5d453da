//! Writes out the defaults of version 1 that have changed since.

use serde_json::{Value, json};

use super::scenario::protocols_of;
use crate::catalog::Catalog;
use crate::document::Document;

/// The protocols that used datagrams unless the file said otherwise.
const FORMERLY_ON_DATAGRAMS: [&str; 2] = ["kafka", "chubby"];

/// Completes the fields that come from a file of version 1, or that such a file leaves out.
pub(crate) fn write_old_defaults(document: &mut Document, catalog: &Catalog) {
    let is_old = |key: &str| {
        let source = document.origins.get(key).copied().unwrap_or(0);
        document.sources.get(source).is_some_and(|source| source.migration.has_old_defaults)
    };
    let (has_old_workloads, has_old_network) = (is_old("workloads"), is_old("network"));
    if has_old_workloads {
        write_old_clients(&mut document.value, catalog);
    }
    if has_old_network {
        write_old_transport(&mut document.value);
    }
}

/// Clients did not retry, and their timeout depended on nothing else in the scenario.
pub(super) fn write_old_clients(scenario: &mut Value, catalog: &Catalog) {
    let protocols = protocols_of(&[scenario]);
    let Some(Value::Array(workloads)) = scenario.get_mut("workloads") else { return };
    for (name, options) in workloads.iter_mut().filter_map(Value::as_object_mut).flatten() {
        let Value::Object(options) = options else { continue };
        let known =
            &catalog.workload_schema(protocols.iter().map(String::as_str), name)["properties"];
        if known["retries"]["default"] == true {
            options.entry("retries").or_insert(json!(false));
        }
        if let timeout @ Value::String(_) = &known["timeout"]["default"] {
            options.entry("timeout").or_insert_with(|| timeout.clone());
        }
    }
}

pub(super) fn write_old_transport(scenario: &mut Value) {
    let protocols = protocols_of(&[scenario]);
    let has_changed = protocols.iter().any(|name| FORMERLY_ON_DATAGRAMS.contains(&name.as_str()));
    // A generated network is one that the file leaves out, and it has datagrams anyway.
    let network = &scenario["network"];
    let is_open = network.is_null() || (network.is_object() && network["transport"].is_null());
    if has_changed && is_open && scenario["generate"].is_null() {
        scenario["network"]["transport"] = json!("datagram");
    }
}
