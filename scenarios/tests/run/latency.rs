//! Latency and availability count the operations that timed out or were never sent.

use seedbed_scenarios::run::{RunRecord, Verdict};
use serde_json::{Value, json};

use crate::run::consensus::{passing, try_run};

const MILLISECOND: f64 = 1e6;
const SECOND: f64 = 1e9;

/// One client asks Raft ten times a second for 20 s. `faults` may silence the cluster.
fn measured(timeout: &str, faults: Value) -> RunRecord {
    let late = |of: &str| json!({ "of": of, "from": "10s" });
    let settings = json!({
        "network": { "latency": "1ms" }, "hosts": [], "faults": faults, "checks": [],
        "workloads": [{ "log": {
            "clients": 1, "rate": "10/s", "timeout": timeout, "retries": false,
        } }],
        "end.heal_at": "20s",
        "measures": [
            { "name": "availability" },
            { "name": "success_share" },
            { "name": "service_time_p50_ns" },
            { "name": "service_time_p99_ns" },
            { "name": "late_ok", "part": late("availability") },
            { "name": "late_ns", "part": late("latency_p50_ns") },
        ],
    });
    passing("raft/storm", settings, 0)
}

#[test]
fn a_healthy_run_loses_nothing_at_its_end() {
    let measures = measured("1s", json!([])).measures;
    assert_eq!(measures["late_ok"], 1.0);
    assert!(measures["late_ns"] < 20.0 * MILLISECOND);
}

#[test]
fn operations_that_were_never_sent_count() {
    let silence = json!([{ "loss": { "at": "10s", "chance": "100%" } }]);
    let measures = measured("1s", silence).measures;
    // The client sends only 10 of the 100 operations that are due in the second half.
    assert!((0.4..0.6).contains(&measures["availability"]), "{measures:?}");
    assert!(measures["success_share"] > 0.85, "{measures:?}");
    assert_eq!(measures["late_ok"], 0.0);
    assert!(!measures.contains_key("late_ns"), "{measures:?}");
    assert!(measures["latency_p99_ns"] > 8.0 * SECOND, "{measures:?}");
    assert!(measures["service_time_p50_ns"] < 20.0 * MILLISECOND, "{measures:?}");
    assert_eq!(measures["service_time_p99_ns"], SECOND);
}

#[test]
fn a_patient_client_does_not_hide_an_outage() {
    let outage = json!([{ "pause": { "at": "11s", "select": "all", "for": "5s" } }]);
    let measures = measured("10s", outage).measures;
    assert!(measures["late_ok"] < 0.7, "{measures:?}");
}

#[test]
fn writes_that_time_out_are_the_slowest() {
    let settings = json!({
        "workloads": [{ "write-then-read": { "timeout": "300ms" } }], "checks": [],
        "faults": [{ "pause": { "at": "2s", "select": "n1", "for": "1s" } }],
        "measures": [{ "name": "write_latency_p999_ns" }],
    });
    let measures = passing("cassandra/quickstart", settings, 0).measures;
    assert_eq!(measures["write_latency_p999_ns"], 300.0 * MILLISECOND);
}

#[test]
fn unsent_operations_count_in_the_tail_of_reads() {
    let settings = json!({
        "workloads": [{ "kv": { "clients": 1, "rate": "200/s", "timeout": "60s" } }],
        "faults": [{ "pause": { "at": "20s", "select": "all" } }], "end.heal_at": "23s",
        "checks": [{ "read_latency_p999": { "at_most": "1s" } }],
    });
    let record = try_run("kv/quickstart", settings, 0).unwrap().record;
    assert!(record.violates("read_latency_p999"), "{:?}", record.message);
}

/// A delete with a timestamp from the future hides a later put. An old put hides a later delete.
#[test]
fn stale_reads_are_found_on_keys_with_deletes() {
    let (put, delete) = (json!({ "put": ["x", "1"] }), json!({ "delete": "x" }));
    let record = |first: &Value, second: &Value, step: &str| {
        let ask = |op: &Value, host| json!({ "ask": { "op": op, "within": "3s", "among": host } });
        let script = json!([
            { "wait": "100ms" },
            { "clock_step": { "select": "n1", "by": step } },
            ask(first, "n1"),
            ask(second, "n2"),
            ask(&json!({ "get": "x" }), "n2"),
            // A later delete must not excuse the read.
            ask(&delete, "n2"),
        ]);
        let settings = json!({ "script": script, "workloads": [], "faults": [], "network": {},
            "checks": ["no-stale-reads"], "measures": [{ "name": "staleness_versions" }] });
        try_run("cassandra/quickstart", settings, 0).expect("a scenario").record
    };
    for (first, second) in [(&delete, &put), (&put, &delete)] {
        let stale = record(first, second, "24h");
        assert!(stale.violates("no-stale-reads"), "{:?}", stale.message);
        assert_eq!(stale.measures["staleness_versions"], 1.0);
        assert_eq!(record(first, second, "-1s").verdict, Verdict::Pass);
    }
}
