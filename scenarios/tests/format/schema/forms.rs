//! The reader and the schema agree on choices, gaps, comments and old names.

use std::path::Path;

use seedbed_extent::sample;
use seedbed_scenarios::format::{DiskFiles, MemoryFiles, load_from, read_document};
use serde_json::{Value, json};

use super::{assert_accepted, is_accepted};
use crate::RUNNER;
use crate::format::loading::sample_path;

fn is_read(file: &Value) -> bool {
    let files = [("a.json", file), ("base.json", &raft(json!({})))];
    let files = files.map(|(name, file)| (name.into(), file.to_string().into_bytes()));
    let files = MemoryFiles(files.into_iter().collect());
    load_from(&files, Path::new("a.json"), &[], &RUNNER.catalog).is_ok()
}

/// A scenario of Raft with these fields.
fn raft(mut fields: Value) -> Value {
    fields["protocol"] = json!("raft");
    fields
}

fn with_fault(fault: Value) -> Value {
    raft(json!({ "faults": [fault] }))
}

#[test]
fn both_accept_these_forms() {
    let crash = json!({ "crash": { "at": "1s", "for": "1s", "select": "n1" } });
    let without_select = json!([{ "crash": { "at": "1s", "for": "1s" } }]);
    let select = "faults[0].crash.select";
    for file in [
        json!({ "protocol": { "$one_of": ["raft", "kv"] } }),
        raft(json!({ "nodes": { "$one_of": [3, { "$between": [4, "5"] }], "$comment": "x" } })),
        raft(json!({ "network": { "loss": { "$between": ["1%", "5%"] } } })),
        raft(json!({ "faults": { "$some_of": [crash, { "$one_of": [crash, null] }] } })),
        with_fault(json!({ "$one_of": [crash, null] })),
        with_fault(json!({ "pause": { "at": "1s", "select": { "$some_of": ["n1", "n2"] } } })),
        raft(json!({ "faults": without_select, "vary": { select: ["n1", "n2"] } })),
        raft(json!({
            "faults": without_select,
            "variants": [{ "label": "first", "set": { select: "n1" } }],
        })),
        raft(json!({
            "faults": without_select,
            "known": [{ "reason": "x", "pin": { select: "n1" } }],
        })),
        raft(json!({ "params": null, "vary": null, "variants": null, "plots": null })),
        raft(json!({ "zones": { "$comment": "Two words.", "东京": ["n1"] } })),
        raft(json!({ "contract": { "within": null }, "kind": { "scenario": null } })),
        raft(json!({ "preset": "etcd", "network": null })),
        raft(json!({ "format_version": 1, "draw": true, "draw_without": ["crash"] })),
        raft(json!({ "actions": [{ "at": "1s", "do": { "wait": {} } }] })),
        raft(json!({ "swarm": false, "hosts": [{ "select": "n1", "step": "1ms" }] })),
        with_fault(json!({ "crash": { "at": "1s", "select": "n1", "in": "step" } })),
        with_fault(json!({ "slow": { "at": "1s", "select": "n1", "step": "1ms" } })),
        with_fault(json!({ "slow": { "at": "1s", "select": "follower:2", "factor": 0.5 } })),
        raft(json!({ "hosts": [{ "disk": { "latency": "1ms" } }] })),
        json!({
            "scenario": "base.json",
            "set": { "nodes": 3 },
            "variants": [{ "label": "fast", "params": { "heartbeat": "20ms" } }],
            "measures": [{ "name": "messages", "title": "Messages" }],
        }),
    ] {
        assert!(is_read(&file), "the reader rejects {file}");
        assert_accepted(&file, &file);
    }
}

#[test]
fn both_reject_these_mistakes() {
    let misspelt = json!({ "crash": { "at": "1s", "select": "n1", "four": "1s" } });
    let without_select = json!({ "crash": { "at": "1s" } });
    for file in [
        raft(json!({ "node": 3 })),
        raft(json!({ "nodes": { "$one_of": [] } })),
        raft(json!({ "nodes": { "$one_of": [3, "five"] } })),
        raft(json!({ "seeds": { "$oneof": [3, 5] } })),
        raft(json!({ "seeds": { "$one_of": [3], "$between": [3, 5] } })),
        raft(json!({ "seeds": { "$some_of": [3, 5] } })),
        raft(json!({ "boot_spread": { "$between": ["1ms"] } })),
        raft(json!({ "boot_spread": { "$between": ["1KiB", "2KiB"] } })),
        raft(json!({ "network": { "$one_of": [{ "los": "1%" }] } })),
        raft(json!({ "script": [{ "$one_of": [misspelt] }] })),
        raft(json!({ "faults": { "$some_of": [misspelt] } })),
        raft(json!({ "faults": [misspelt], "vary": { "nodes": [3, 5] } })),
        with_fault(without_select.clone()),
        raft(json!({ "script": [{ "repeat": { "times": 2, "steps": [{ "crash": {} }] } }] })),
        raft(json!({ "variants": [{ "set": {} }] })),
        raft(json!({ "plots": { "picture": { "$one_of": ["a.svg"] } } })),
        json!({ "extends": { "$one_of": ["base.json"] } }),
        raft(json!({ "format_version": 2, "draw": true })),
        raft(json!({ "set": { "nodes": 3 } })),
        raft(json!({ "measures": [{ "name": "messages", "title": "Messages" }] })),
    ] {
        assert!(!is_read(&file), "the reader accepts {file}");
        assert!(!is_accepted(&file), "the schema accepts {file}");
    }
}

#[test]
fn a_base_needs_no_protocol() {
    assert_accepted(&json!({ "network": { "loss": "1%" } }), "a base");
}

/// The JSON pointers of all values within a value.
fn pointers(value: &Value, pointer: &str) -> Vec<String> {
    let parts: Vec<(String, &Value)> = match value {
        Value::Object(fields) => {
            fields.iter().map(|(key, field)| (key.replace('/', "~1"), field)).collect()
        }
        Value::Array(items) => {
            items.iter().enumerate().map(|(index, item)| (index.to_string(), item)).collect()
        }
        _ => Vec::new(),
    };
    let mut all = Vec::new();
    for (key, part) in parts {
        let inner = format!("{pointer}/{key}");
        all.extend(pointers(part, &inner));
        all.push(inner);
    }
    all
}

#[test]
fn whatever_the_reader_takes_at_a_place_of_the_sample_is_accepted() {
    let document = read_document(&DiskFiles::default(), &sample_path(), &[], &RUNNER.catalog);
    let whole = document.unwrap().value().clone();
    assert!(is_read(&whole));
    let mut rejected = Vec::new();
    for pointer in sample(pointers(&whole, ""), 61) {
        let old = whole.pointer(&pointer).unwrap();
        let mut replacements = vec![
            json!({ "$one_of": [old, { "$one_of": [old] }] }),
            json!({ "$some_of": old }),
            json!({ "$some_of": [old] }),
            json!({ "$between": [old, old] }),
        ];
        replacements.extend([json!(null), json!([]), json!({}), json!(0), json!(""), json!(false)]);
        replacements.extend([json!([old]), json!(old.to_string())]);
        for new in replacements {
            let mut file = whole.clone();
            *file.pointer_mut(&pointer).unwrap() = new.clone();
            if !is_accepted(&file) && is_read(&file) {
                rejected.push(format!("{new} at {pointer}"));
            }
        }
    }
    assert!(rejected.is_empty(), "the schema rejects {rejected:#?}");
}
