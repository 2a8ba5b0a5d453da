//! Scripted requests to key/value stores, and their expected replies.

use std::path::Path;

use seedbed_scenarios::format::load_text;
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};
use serde_json::{Value, json};

pub(super) fn run(over: Value) -> RunRecord {
    run_with(over, &RunOptions::default())
}

pub(super) fn run_with(over: Value, options: &RunOptions) -> RunRecord {
    let mut scenario = json!({ "format_version": 1, "name": "test", "nodes": 2 });
    let fields = scenario.as_object_mut().expect("an object");
    fields.extend(over.as_object().expect("an object").clone());
    let registry = &crate::RUNNER.registry;
    let text = scenario.to_string();
    match load_text(Path::new("test.json"), &text, &[], &crate::RUNNER.catalog) {
        Ok(loaded) => {
            let plan = registry.plans(&loaded.scenario).expect("a plan").remove(0);
            plan.run(7, options).record
        }
        Err(errors) => panic!("{errors}\n{text}"),
    }
}

fn passes(over: Value) {
    let record = run(over);
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
}

fn ask(op: Value, among: &str, ret: Value) -> Value {
    json!({ "ask": { "op": op, "among": among, "within": "1s", "ret": ret } })
}

/// A refused write changes nothing, so its timestamp must not win.
#[test]
fn a_refused_write_is_not_the_last_write() {
    passes(json!({ "protocol": "last-writer-wins", "script": [
        ask(json!({ "put": ["x", "a"] }), "n1", json!("done")),
        { "wait": "1s" },
        { "partition": { "groups": [["n1"], ["n2"]] } },
        ask(json!({ "put": ["x", "b"] }), "n2", json!("done")),
        { "wait": "100ms" },
        ask(json!({ "compare_and_set": ["x", "?", "c"] }), "n1", json!("refused")),
        { "heal": {} },
        { "wait": "2s" },
        ask(json!({ "get": "x" }), "n1", json!({ "value": "b" })),
    ] }));
}

#[test]
fn simultaneous_writes_are_all_replicated() {
    passes(json!({ "protocol": "last-writer-wins", "script": [
        { "wait": "100ms" },
        { "submit": { "to": "n1", "op": { "append": ["x", "a"] }, "times": 3 } },
        { "wait": "2s" },
        ask(json!({ "get": "x" }), "n2", json!({ "value": "aaa" })),
    ] }));
}

#[test]
fn a_checker_without_relevant_operations_returns_unknown() {
    for check in ["bank", "mutual-exclusion"] {
        let record = run(json!({
            "protocol": "last-writer-wins", "workloads": [{ "kv": { "clients": 1 } }],
            "end": { "heal_at": "2s", "settle": "5s" }, "checks": [check],
        }));
        assert_eq!((record.verdict, record.property.as_deref()), (Verdict::Unknown, Some(check)));
    }
}

/// A non-leader cannot append, but still serves reads.
#[test]
fn every_server_answers_when_reads_use_the_log() {
    passes(json!({
        "protocol": "kv", "nodes": 3, "params": { "reads": "log" },
        "workloads": [{ "kv": { "clients": 2, "rate": "20/s" } }],
        "end": { "heal_at": "3s", "settle": "5s" }, "checks": ["linearizable"],
    }));
}
