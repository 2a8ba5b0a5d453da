//! The measures of the clients tell an outage from a start-up, and from their own patience.

use seedbed_scenarios::run::{RunOptions, RunRecord, Warning};
use serde_json::{Value, json};

use super::standard_measures::load;

fn run(scenario: &Value) -> RunRecord {
    let loaded = load(scenario).unwrap_or_else(|errors| panic!("{errors}"));
    let plan = crate::RUNNER.registry.plans(&loaded.scenario).expect("a plan").remove(0);
    plan.run(0, &RunOptions::default()).record
}

fn milliseconds(scenario: &Value, key: &str) -> f64 {
    run(scenario).measures[key] / 1e6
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

#[test]
fn a_crash_during_the_start_up_does_not_hide_its_outage() {
    let record = run(&json!({
        "protocol": "raft", "params": { "election_timeout": ["3s", "6s"] },
        "faults": [{ "crash": { "at": "2s", "select": "leader" } }],
        "end": { "heal_at": "30s" }, "measures": ["longest_silence"],
    }));
    assert!(record.absent["longest_silence_ns"].contains("let it begin later"));
    assert!(record.timed_out.iter().any(|name| name == "longest_silence_ns"));
}

#[test]
fn patient_clients_do_not_hide_an_outage() {
    for clients in [10, 100] {
        let workload =
            json!({ "clients": clients, "rate": "10/s", "even": true, "timeout": "10s" });
        let record = run(&json!({
            "protocol": "raft", "nodes": 4, "workloads": [{ "log": workload }],
            "faults": [{ "partition": { "at": "2s", "halves": true } }],
            "end": { "heal_at": "10s" }, "measures": ["throughput", "availability"],
        }));
        assert!(record.measures["availability"] < 0.4, "{:?}", record.measures);
        assert!(record.measures["throughput"] < 4.0, "{:?}", record.measures);
    }
}

#[test]
fn a_percentile_does_not_lengthen_an_outage() {
    let silence = |measures: Value| {
        let faults = json!([{ "crash": { "at": "2s", "select": "random:3" } }]);
        let scenario = json!({ "protocol": "raft", "faults": faults, "measures": measures });
        milliseconds(&scenario, "longest_silence_ns")
    };
    let with_percentile = silence(json!(["longest_silence", "latency_p99"]));
    assert_eq!(with_percentile, silence(json!(["longest_silence"])));
}

#[test]
fn the_first_operations_of_late_clients_still_show_an_outage() {
    let workload = json!({ "clients": 30, "rate": "10/s", "even": true, "timeout": "5s" });
    let scenario = json!({
        "protocol": "raft", "workloads": [{ "log": workload }], "end": { "heal_at": "30s" },
        "faults": [{ "crash": { "at": "1s", "select": "all", "for": "1500ms" } }],
    });
    assert!(milliseconds(&scenario, "latency_p99_ns") > 1000.0);
}

#[test]
fn a_latency_without_any_success_stays_open_ended() {
    let record = run(&json!({
        "protocol": "raft", "end": { "heal_at": "5s" }, "measures": ["latency_p50"],
        "faults": [{ "pause": { "at": "0s", "select": "all" } }],
        "workloads": [{ "log": { "timeout": "10ms", "retries": false } }],
    }));
    assert!(record.timed_out.iter().any(|name| name == "latency_p50_ns"), "{record:?}");
}

#[test]
fn a_delay_shows_even_if_it_meets_only_the_first_write_of_each_client() {
    let scenario = json!({
        "protocol": "raft", "end": { "heal_at": "100s" }, "measures": ["latency_p99"],
        "workloads": [{ "log": { "clients": 100, "rate": "10/s", "even": true } }],
        "faults": [{ "delay": { "at": "2s", "select": "all", "by": "50ms", "for": "5s" } }],
    });
    assert!(milliseconds(&scenario, "latency_p99_ns") > 200.0);
}

/// The availability of Raft between two times, if it lacks a quorum from 10 s until 15 s.
fn availability_between(from: &str, until: &str, clients: &Value) -> f64 {
    let part = json!({ "of": "availability", "from": from, "until": until });
    let scenario = json!({
        "protocol": "raft", "workloads": [{ "log": clients }], "end": { "heal_at": "20s" },
        "faults": [{ "crash": { "at": "10s", "select": "random:3", "for": "5s" } }],
        "measures": [{ "name": "period", "part": part }],
    });
    run(&scenario).measures["period"]
}

#[test]
fn a_period_within_an_outage_is_unavailable_for_patient_clients() {
    let patient = json!({ "clients": 100, "rate": "10/s", "even": true, "timeout": "30s" });
    assert!(availability_between("10s", "13s", &patient) < 0.1);
}

#[test]
fn lost_time_counts_in_the_period_in_which_it_passes() {
    let busy = json!({ "clients": 3, "rate": null, "timeout": "30s" });
    assert!(availability_between("8s", "10s", &busy) > 0.98);
    assert!(availability_between("12s", "18s", &busy) < 0.6);
}

#[test]
fn a_throughput_has_no_value_if_the_start_up_may_hide_an_outage() {
    let record = run(&json!({
        "protocol": "mapreduce", "measures": ["throughput"],
        "workloads": [{ "jobs": { "job": { "run": "sort" }, "times": 5 } }],
        "faults": [{ "crash": { "at": "1s", "select": "worker:2", "for": "30s" } }],
    }));
    assert!(record.absent["throughput"].contains("before the first operation succeeded"));
}

#[test]
fn a_period_in_which_all_hosts_are_down_is_unavailable_for_clients_without_a_rate() {
    let part = json!({ "of": "availability", "from": "2s", "until": "3500ms" });
    let record = run(&json!({
        "protocol": "kv", "nodes": 3, "workloads": [{ "kv": {} }], "end": { "heal_at": "6s" },
        "network": { "latency": { "uniform": ["5ms", "20ms"] } },
        "faults": [{ "crash": { "at": "2s", "for": "1500ms", "select": "all" } }],
        "measures": [{ "name": "period", "part": part }],
    }));
    assert!(record.measures["period"] < 0.1, "{:?}", record.measures);
}

/// A word count that takes a few seconds.
fn slow_jobs(times: u32, fault: &Value) -> Value {
    json!({
        "protocol": "mapreduce", "nodes": { "coordinator": 1, "worker": 3 }, "faults": [fault],
        "params": { "map_rate": "10kB/s", "reduce_rate": "10kB/s" },
        "inputs": [{ "random_text": { "files": 6, "size": "5kB" } }],
        "workloads": [{ "jobs": { "job": { "run": "wc", "reduces": 3 }, "times": times } }],
        "measures": ["latency_p99", "availability", "success_share"],
    })
}

#[test]
fn the_job_that_was_running_when_an_outage_began_has_a_latency() {
    let crash = json!({ "crash": { "at": "500ms", "for": "60s", "select": "coordinator" } });
    assert!(milliseconds(&slow_jobs(3, &crash), "latency_p99_ns") > 60_000.0);
}

#[test]
fn a_failed_job_is_no_success() {
    let hang = json!({ "disk_stuck": { "at": "300ms", "for": "5s", "select": "n2" } });
    let mut scenario = slow_jobs(1, &hang);
    scenario["params"]["task_timeout"] = json!("2s");
    scenario["params"]["max_attempts"] = json!(1);
    let measures = run(&scenario).measures;
    assert_eq!((measures["availability"], measures["success_share"]), (0.0, 0.0));
}

#[test]
fn a_long_first_job_is_no_slow_start() {
    let mut scenario = slow_jobs(3, &Value::Null);
    scenario["faults"] = json!([]);
    let record = run(&scenario);
    assert!(!record.warnings.contains_key(&Warning::SlowStart), "{:?}", record.warnings);
}
