//! Scripted requests to key/value stores, and their expected replies.

use std::path::Path;

use seedbed_scenarios::format::load_text;
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};
use serde_json::{Value, json};

pub(super) fn run(over: Value) -> RunRecord {
    run_with(over, &RunOptions::default())
}

pub(super) fn run_with(over: Value, options: &RunOptions) -> RunRecord {
    let mut scenario = json!({ "format_version": 2, "name": "test", "nodes": 2 });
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

/// The final reads insist on each host only if none of them would redirect a read.
#[test]
fn clients_finish_if_any_server_reads_through_the_log() {
    for hosts in ["all", "n1", "n2"] {
        passes(json!({
            "protocol": "kv", "nodes": 3,
            "hosts": [{ "select": hosts, "params": { "reads": "log" } }],
            "workloads": [{ "kv": { "clients": 2, "rate": "20/s" } }],
            "end": { "heal_at": "3s", "settle": "5s" }, "checks": ["linearizable"],
        }));
    }
}

/// Each message takes 10 ms. A read through the log takes a round trip to the leader and one to its
/// followers, and no server asks for a read index. A lease saves the barrier's round of heartbeats.
#[test]
fn each_way_to_read_has_its_own_cost() {
    let read = |reads: &str| {
        let mix = json!({ "get": 1, "put": 0, "append": 0, "compare_and_set": 0 });
        let record = run(json!({
            "protocol": "kv", "nodes": 5, "params": { "reads": reads },
            "network": { "latency": "10ms" }, "measures": ["latency_p50"],
            "workloads": [{ "kv": { "clients": 10, "rate": "50/s", "mix": mix } }],
        }));
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        let has_barriers = record.messages.by_kind.contains_key("raft/read-index");
        (record.measures["latency_p50_ns"] / 1e6, has_barriers)
    };
    let [log, barrier, lease] = ["log", "barrier", "lease"].map(read);
    assert_eq!([log.1, barrier.1, lease.1], [false, true, true]);
    assert!((40.0..43.0).contains(&log.0), "{log:?}");
    assert!((18.0..22.0).contains(&(barrier.0 - lease.0)), "{barrier:?} {lease:?}");
}

/// The host reboots, and so loses the writes that it has acknowledged before their sync.
#[test]
fn a_periodic_commit_log_promises_no_convergence_after_a_failed_sync() {
    let record = run(json!({
        "protocol": "cassandra", "nodes": 3, "params": { "sync_period": "500ms" },
        "faults": [
            { "failed_sync": { "at": "1s", "select": "n3", "chance": "100%", "for": "1s" } },
        ],
    }));
    let skipped = record.checks.expect("a report").skipped;
    assert!(skipped["eventual-convergence"].contains("sync_period"), "{skipped:?}");
}
