//! A protocol's measure without data is absent and says why. One that never ended is unfinished.

use std::path::Path;

use seedbed_scenarios::format::load_text;
use seedbed_scenarios::run::{RunOptions, RunRecord};
use serde_json::{Value, json};

const DEFAULT_REASON: &str = "nothing that it measures happened";

fn run(scenario: &Value) -> RunRecord {
    let runner = &crate::RUNNER;
    let loaded = load_text(Path::new("a.json"), &scenario.to_string(), &[], &runner.catalog);
    let loaded = loaded.unwrap_or_else(|errors| panic!("{errors}\n{scenario}"));
    let plan = runner.registry.plans(&loaded.scenario).expect("a plan").remove(0);
    plan.run(0, &RunOptions::default()).record
}

fn is_unfinished(record: &RunRecord, key: &str) -> bool {
    record.unfinished.iter().any(|name| name == key)
}

/// One second without clients and faults.
fn idle_run(protocol: &str, measures: &[&str]) -> RunRecord {
    let mut scenario = json!({
        "protocol": protocol, "workloads": [], "checks": [], "script": [{ "wait": "1s" }],
        "measures": measures,
    });
    match protocol {
        "colossus" => scenario["nodes"] = json!(10),
        "transfers" => scenario["nodes"] = json!(2),
        _ => {}
    }
    run(&scenario)
}

#[test]
fn each_measure_of_an_idle_run_has_a_value_or_its_own_reason() {
    let mut wrong = Vec::new();
    for (protocol, entry) in &crate::RUNNER.catalog.protocols {
        // The reader refuses a measure whose workload is missing.
        let allowed = entry.measures.iter().filter(|measure| measure.need.is_none());
        let keys: Vec<&str> = allowed.map(|measure| measure.name.as_str()).collect();
        if keys.is_empty() {
            continue;
        }
        let record = idle_run(protocol, &keys);
        for key in keys {
            let has_value = record.measures.get(key).is_some_and(|value| value.is_finite());
            let has_reason = record.absent.get(key).is_some_and(|why| why != DEFAULT_REASON);
            if !has_value && !has_reason && !is_unfinished(&record, key) {
                wrong.push(format!("{protocol}: {key}"));
            }
        }
    }
    assert!(wrong.is_empty(), "neither a value nor a reason:\n{}", wrong.join("\n"));
}

#[test]
fn a_maximum_over_nothing_is_absent_but_a_count_is_zero() {
    let record = idle_run("hat", &["read_replicas", "remote_requests"]);
    assert_eq!(record.absent["read_replicas"], "no read was sent to a replica");
    assert_eq!(record.measures["remote_requests"], 0.0);
}

fn flooded_line(hosts: u32) -> Value {
    json!({
        "protocol": "plumtree", "nodes": hosts, "network": { "latency": "100ms" },
        "params": { "overlay": "line", "spread": "flood", "repair": null },
    })
}

#[test]
fn final_reads_alone_give_no_stable_latency() {
    let keys = ["stable_max_ns", "stable_p50_ns", "stale_values"];
    let with_reads = |share: &str| {
        let mut scenario = flooded_line(5);
        scenario["workloads"] = json!([{ "broadcast": { "reads": share } }]);
        scenario["end"] = json!({ "heal_at": "10s" });
        scenario["measures"] = json!(keys);
        run(&scenario)
    };
    let unread = with_reads("0%");
    for key in keys {
        assert!(unread.absent[key].contains("final reads"), "{key}");
    }
    assert!(with_reads("50%").measures["stable_max_ns"] > 0.0);
}

#[test]
fn the_median_spread_includes_values_that_never_arrive() {
    let mut scenario = flooded_line(3);
    scenario["checks"] = json!([]);
    scenario["measures"] = json!(["spread_time_p50"]);
    scenario["script"] = json!([
        { "wait": "100ms" },
        { "submit": { "to": "n1", "op": 1 } },
        { "wait": "1s" },
        { "crash": { "select": "n2" } },
        { "submit": { "to": "n1", "op": 2 } },
        { "submit": { "to": "n1", "op": 3 } },
        { "wait": "1s" },
    ]);
    assert!(is_unfinished(&run(&scenario), "spread_time_p50_ns"));
}

#[test]
fn a_lock_that_is_still_held_is_unfinished() {
    let record = run(&json!({
        "protocol": "two-phase-commit",
        "nodes": { "coordinator": ["n1"], "participant": ["n2", "n3"] },
        "network": { "latency": "10ms" }, "boot_spread": "0", "checks": [],
        "faults": [{ "crash": { "at": "46ms", "select": "n1" } }],
        "script": [
            { "wait": "1ms" },
            { "submit": { "to": "n1", "op": { "begin": {} } } },
            { "wait": "1s" },
        ],
    }));
    assert!(is_unfinished(&record, "longest_lock_ns"), "{:?}", record.measures);
}

#[test]
fn a_run_without_its_fault_has_no_figures() {
    let delaying = |followers: &str| {
        run(&json!({
            "protocol": "raft", "nodes": 5, "measures": ["latency_p50"],
            "faults": [{ "delay": { "at": "1s", "select": followers, "by": "20ms" } }],
        }))
    };
    assert!(delaying("follower:4").measures["latency_p50_ns"] > 40e6);
    let missed = delaying("follower:5");
    assert!(missed.measures.is_empty(), "{:?}", missed.measures);
    assert_eq!(missed.absent["latency_p50_ns"], "a fault never took effect");
}

#[test]
fn a_job_that_outlasts_the_default_heal_has_no_time() {
    let mut scenario = json!({
        "protocol": "mapreduce", "params": { "backup_after": null }, "measures": ["job_time"],
        "faults": [{ "slow": { "at": "0s", "select": "worker:1", "speed": "0.1%" } }],
    });
    let record = run(&scenario);
    assert!(record.absent["job_time_ns"].contains("end.heal_at"));
    assert_eq!(record.timed_out, ["job_time_ns"], "a bound must not ignore this run");
    scenario["end"] = json!({ "heal_at": "2h" });
    assert!(run(&scenario).measures["job_time_ns"] > 1200e9);
}

#[test]
fn an_unasked_convergence_time_is_absent_whatever_its_result() {
    let record = run(&json!({
        "protocol": "gossip", "nodes": 50, "params": { "anti_entropy": null, "rumors": { "k": 1 } },
    }));
    assert!(!is_unfinished(&record, "time_to_converge_ns"));
    assert!(!record.measures.contains_key("time_to_converge_ns"));
}

#[test]
fn a_cost_per_operation_is_absent_if_most_operations_are_lost() {
    let record = run(&json!({
        "protocol": "gossip", "nodes": 8, "network": { "loss": "65%" },
        "workloads": [{ "broadcast": { "rate": "10/s", "retries": false } }],
        "end": { "heal_at": "30s" }, "measures": ["messages_per_operation"],
    }));
    assert_eq!(record.absent["messages_per_operation"], "most operations got no answer");
}
