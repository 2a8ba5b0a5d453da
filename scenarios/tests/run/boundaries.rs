//! Tests every option of every protocol, workload and fault at both ends of its valid range.
//!
//! Each scenario must either be rejected or end with a verdict. It must not panic or hang.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use seedbed_extent::{extent, sample};
use seedbed_scenarios::format::{Catalog, FaultSpec, load_text, schema};
use seedbed_scenarios::run::RunOptions;
use serde_json::{Value, json};

/// Returns copies of `value`. Each copy sets one option to its minimum or maximum. Panics if a
/// numeric option has no range.
fn at_boundaries(value: &Value, schema: &Value, root: &Value) -> Vec<Value> {
    let value = if value.is_null() { &schema["default"] } else { value };
    if let Some(range) = schema["range"]["valid"].as_str() {
        let end = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| json!(text));
        let ends: Vec<Value> = range.split("..").map(end).collect();
        return match value.is_array() || schema.get("prefixItems").is_some() {
            true => ends.iter().map(|end| json!([end, end])).chain([json!(ends)]).collect(),
            false => ends,
        };
    }
    let default = schema["default"].to_string();
    let is_number = default.trim_start_matches(['"', '[']).starts_with(char::is_numeric);
    if let Some(name) = schema["$ref"].as_str() {
        // These types are recursive. Other cases cover their parts.
        let is_nested = ["/SequenceStep", "/Part"].iter().any(|suffix| name.ends_with(suffix));
        let definition = root.pointer(&name[1..]).filter(|_| !is_nested);
        return definition
            .map(|definition| at_boundaries(value, definition, root))
            .unwrap_or_default();
    }
    assert!(!is_number && schema["format"].is_null(), "no range is declared in {schema}");
    let forms = ["anyOf", "oneOf"].iter().filter_map(|key| schema[key].as_array()).flatten();
    let mut found: Vec<Value> = forms.flat_map(|form| at_boundaries(value, form, root)).collect();
    if let Some(item) = schema["prefixItems"].get(0).or(schema.get("items")) {
        found.extend(at_boundaries(&Value::Null, item, root).iter().map(|end| json!([end, end])));
    }
    for (key, option) in schema["properties"].as_object().into_iter().flatten() {
        for end in at_boundaries(&value[key], option, root) {
            let mut fields = value.as_object().cloned().unwrap_or_default();
            // Enum variants are mutually exclusive, and so are `at`, `when` and `every`.
            if option["description"].is_null() {
                fields.clear();
            }
            if ["at", "when", "every"].contains(&key.as_str()) {
                fields.retain(|key, _| !["at", "when", "every"].contains(&key.as_str()));
            }
            for required in schema["required"].as_array().into_iter().flatten() {
                let key = required.as_str().expect("a key");
                fields.entry(key).or_insert(match key {
                    "kind" => json!("append-entries"),
                    "shape" => json!(1.5),
                    "on" | "off" => json!(["1s", "1s"]),
                    _ => json!("1s"),
                });
            }
            if key == "after" {
                fields.remove("at");
                fields.insert("when".to_owned(), json!({ "operations": 1 }));
            }
            fields.insert(key.clone(), end);
            found.push(fields.into());
        }
    }
    found
}

fn scenario(catalog: &Catalog, protocol: &str, params: &Value, workload: &Value) -> Value {
    let entry = &catalog.protocols[protocol];
    let count = |role: &str| if ["worker", "chunkserver"].contains(&role) { 3 } else { 1 };
    let roles: Value = entry.roles.iter().map(|role| (&role.name, count(&role.name))).collect();
    let events = extent(1_000, 50_000);
    let input = entry.takes_inputs.then(|| json!({ "random_text": { "size": "1KiB" } }));
    json!({
        "format_version": 2, "name": "boundary", "protocol": protocol, "params": params,
        "nodes": if entry.roles.is_empty() { json!(3) } else { roles },
        "inputs": Vec::from_iter(input), "workloads": Vec::from_iter(workload.as_object()),
        "contract": "beyond",
        "faults": [{ "crash": { "at": "1s", "select": "n2", "for": "3s" } }],
        "end": { "heal_at": "5s" },
        "limits": { "events": events, "memory": "64MiB" },
    })
}

/// Runs every valid scenario. More than half of the scenarios must be valid.
fn try_all(make: fn(&Catalog) -> Vec<Value>) {
    let registry = &crate::RUNNER.registry;
    let catalog = &crate::RUNNER.catalog;
    let (scenarios, mut ran, mut panics) = (make(catalog), 0, Vec::new());
    assert!(scenarios.len() > 200, "only {} scenarios", scenarios.len());
    // About 80 scenarios in a short test. An odd step takes both ends of the ranges in turn.
    let step = (scenarios.len() / 80) | 1;
    let scenarios = Vec::from_iter(sample(scenarios, step));
    for scenario in &scenarios {
        let loaded = load_text(Path::new("boundary.json"), &scenario.to_string(), &[], catalog);
        let Some(plans) = loaded.ok().and_then(|loaded| registry.plans(&loaded.scenario).ok())
        else {
            continue;
        };
        let (sender, receiver) = mpsc::channel();
        #[expect(clippy::disallowed_methods, reason = "the test must outlive a run that hangs")]
        std::thread::spawn(move || {
            sender.send(plans[0].run(0, &RunOptions::default()).record).is_ok()
        });
        let record = receiver.recv_timeout(Duration::from_secs(300));
        let record = record.unwrap_or_else(|_| panic!("this scenario hangs: {scenario}"));
        if record.property.is_some_and(|property| property.ends_with("-panicked")) {
            panics.push(format!("{:?}: {scenario}", record.message));
        }
        ran += 1;
    }
    println!("{ran} of {} scenarios ran", scenarios.len());
    assert!(panics.is_empty(), "{}", panics.join("\n"));
    assert!(ran * 2 > scenarios.len());
}

#[test]
fn options_of_protocols_and_workloads() {
    try_all(|catalog| {
        let (mut all, mut services) = (Vec::new(), BTreeSet::new());
        let options = |name: &str| match name {
            "streams" => json!({ "doing": "write" }),
            "job" => json!({ "run": "wc" }),
            "log" | "kv" => json!({ "rate": "20/s" }),
            _ => json!({}),
        };
        for (name, protocol) in &catalog.protocols {
            assert!(!protocol.schema.is_null(), "`{name}` does not set `OPTIONS`");
            let service = protocol.service.as_ref();
            let workloads = service.map_or(&[][..], |service| &catalog.services[service].workloads);
            let usual = json!(
                workloads
                    .first()
                    .map(|workload| json!({ &workload.name: options(&workload.name) }))
            );
            for params in at_boundaries(&json!({}), &protocol.schema, &Value::Null) {
                all.push(scenario(catalog, name, &params, &usual));
            }
            for kind in workloads.iter().filter(|kind| services.insert((service, &kind.name))) {
                for options in at_boundaries(&options(&kind.name), &kind.schema, &Value::Null) {
                    all.push(scenario(catalog, name, &json!({}), &json!({ &kind.name: options })));
                }
            }
        }
        all
    });
}

#[test]
fn options_of_faults_networks_and_hosts() {
    try_all(|catalog| {
        let (root, mut all) = (schema(), Vec::new());
        let base = scenario(catalog, "raft", &json!({}), &json!({ "log": { "rate": "10/s" } }));
        let mut add = |fields: &str| {
            let fields: Value =
                serde_json::from_str(&format!("{{{}}}", fields.trim_end_matches(',')))
                    .expect("JSON");
            all.push(
                [&base, &fields]
                    .into_iter()
                    .flat_map(|object| object.as_object().expect("an object").clone())
                    .collect(),
            );
        };
        for ((kind, manual), form) in FaultSpec::MANUALS
            .iter()
            .zip(root["$defs"]["Fault"]["oneOf"].as_array().expect("a list"))
        {
            let mut faults: Vec<Value> =
                serde_json::from_str(&format!("[{}]", manual.example)).expect("JSON");
            let place =
                faults.iter().position(|fault| fault.get(kind).is_some()).expect("an example");
            for fault in at_boundaries(&faults[place].clone(), form, &root) {
                faults[place] = fault;
                add(&format!(r#""nodes": 5, "faults": {},{}"#, json!(faults), manual.needs));
            }
        }
        let link = json!({ "from": "all", "to": "all", "loss": "1%", "reorder": "1%" });
        for link in at_boundaries(&link, &root["$defs"]["LinkSettings"], &root) {
            add(&format!(r#""network": {{ "links": [{link}] }}"#));
        }
        for host in
            at_boundaries(&json!({ "select": "all" }), &root["$defs"]["HostSettings"], &root)
        {
            add(&format!(r#""hosts": [{host}]"#));
        }
        all
    });
}
