//! The start-up of a system and of its clients stays out of the latencies and the outages.

use seedbed_scenarios::run::RunOptions;
use serde_json::{Value, json};

use super::standard_measures::load;

fn milliseconds(scenario: &Value, key: &str) -> f64 {
    let loaded = load(scenario).unwrap_or_else(|errors| panic!("{errors}"));
    let plan = crate::RUNNER.registry.plans(&loaded.scenario).expect("a plan").remove(0);
    plan.run(0, &RunOptions::default()).record.measures[key] / 1e6
}

#[test]
fn a_short_fault_does_not_turn_the_first_election_into_an_outage() {
    let scenario = json!({
        "protocol": "raft", "params": { "election_timeout": ["2s", "4s"] },
        "faults": [{ "pause": { "at": "500ms", "select": ["n5"], "for": "1ms" } }],
        "measures": ["longest_silence"],
    });
    assert!(milliseconds(&scenario, "longest_silence_ns") < 100.0);
}

#[test]
fn the_backlog_of_the_first_election_is_left_out() {
    let scenario = json!({
        "protocol": "raft", "params": { "election_timeout": ["2s", "4s"] },
        "workloads": [{ "log": { "clients": 10, "rate": "200/s" } }], "end": { "heal_at": "15s" },
    });
    assert!(milliseconds(&scenario, "latency_p99_ns") < 150.0);
}

#[test]
fn the_search_of_a_late_client_for_the_leader_is_left_out() {
    let scenario = json!({
        "protocol": "kv", "end": { "heal_at": "20s" },
        "faults": [{ "delay": { "at": "1s", "select": "follower:4", "by": "50ms" } }],
    });
    assert!(milliseconds(&scenario, "latency_p99_ns") < 150.0);
}

#[test]
fn the_pause_of_a_client_after_a_lost_request_is_no_outage() {
    let workload =
        json!({ "clients": 1, "rate": "6/min", "even": true, "retries": false, "timeout": "1s" });
    let scenario = json!({
        "protocol": "raft", "workloads": [{ "log": workload }], "end": { "heal_at": "60s" },
        "faults": [{ "crash": { "at": "15s", "select": "all", "for": "10s" } }],
        "measures": ["longest_silence"],
    });
    assert!((900.0..2000.0).contains(&milliseconds(&scenario, "longest_silence_ns")));
}
