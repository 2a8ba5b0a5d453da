//! A consistency check tests nothing on a history without a write.

use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};
use serde_json::{Value, json};

use super::templates::{runner, unit};

const NO_WRITE: &str = "the history has no write for this check";

fn run(protocol: &str, mut fields: Value) -> RunRecord {
    fields["end"] = json!({ "heal_at": "3s" });
    runner().run(&unit(runner(), protocol, fields), 0, &RunOptions::default()).record
}

/// A protocol, a workload that writes nothing, and a check that the protocol makes by default.
fn readers() -> [(&'static str, Value, &'static str); 9] {
    [
        ("kv", json!({ "kv": { "mix": { "get": 1 } } }), "linearizable"),
        ("kv", json!({ "kv": { "mix": { "get": 1, "delete": 1 } } }), "linearizable"),
        ("dynamo", json!({ "kv": { "mix": { "get": 1 } } }), "eventual-convergence"),
        ("raft", json!({ "log": { "reads": "100%" } }), "log-consistent"),
        ("gossip", json!({ "broadcast": { "reads": "100%" } }), "replicas-equal"),
        ("g-counter", json!({ "adds": { "reads": "100%" } }), "all-counted"),
        ("g-set", json!({ "elements": { "reads": "100%" } }), "nothing-lost"),
        ("chubby", json!({ "locks": { "locking": "0%", "writes": "0%" } }), "linearizable"),
        ("gfs", json!({ "appends": { "reads": "100%" } }), "appends-kept"),
    ]
}

#[test]
fn a_named_check_has_tested_nothing() {
    for (protocol, workload, check) in readers() {
        for named in [check, "promised"] {
            let record = run(protocol, json!({ "workloads": [workload], "checks": [named] }));
            let message = record.message.unwrap_or_default();
            assert!(record.tested_nothing, "{protocol} {named}: {message}");
            assert!(message.contains(NO_WRITE), "{protocol} {named}: {message}");
        }
    }
}

#[test]
fn a_default_check_is_only_skipped() {
    for (protocol, workload, check) in readers() {
        let record = run(protocol, json!({ "workloads": [workload] }));
        assert_eq!(record.verdict, Verdict::Pass, "{protocol}: {:?}", record.message);
        assert_eq!(record.checks.unwrap().skipped[check], NO_WRITE, "{protocol}");
    }
}

#[test]
fn a_workload_need_not_write_for_each_promise() {
    let without_locks = |check: &str| {
        run("chubby", json!({ "workloads": [{ "locks": { "locking": "0%" } }], "checks": [check] }))
    };
    let record = without_locks("promised");
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    let report = record.checks.unwrap();
    assert!(report.checked.contains("linearizable"));
    assert_eq!(report.skipped["fencing"], NO_WRITE);
    assert!(without_locks("fencing").tested_nothing);
}

#[test]
fn a_write_counts_even_if_it_never_succeeds() {
    let record = run(
        "kv",
        json!({
            "nodes": 3, "checks": ["linearizable"], "optional_workloads": "no leader is elected",
            "workloads": [{ "kv": { "rate": "5/s", "timeout": "50ms", "mix": { "put": 1 } } }],
            "faults": [{ "crash": { "at": "0s", "select": "all", "for": "2999ms" } }],
        }),
    );
    assert!(record.operations.fail + record.operations.info > 0);
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
}

#[test]
fn a_submission_of_a_script_counts_as_a_write() {
    let record = |submitted: Value| {
        let script = json!([
            { "ask": { "op": { "get": "x" }, "within": "2s" } },
            { "submit": { "op": submitted, "to": "leader" } },
        ]);
        run("kv", json!({ "script": script, "checks": ["linearizable"] }))
    };
    assert_eq!(record(json!({ "put": ["x", "1"] })).verdict, Verdict::Pass);
    assert!(record(json!({ "get": "x" })).tested_nothing);
}
