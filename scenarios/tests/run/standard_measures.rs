//! The standard measures describe the system under its load, and neither its start-up, its idle
//! tail nor its clients.

use std::path::Path;

use seedbed_scenarios::format::{Errors, LoadedScenario, load_text};
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict, Warning};
use serde_json::{Value, json};

const MILLISECOND: f64 = 1e6;

pub(super) fn load(scenario: &Value) -> Result<LoadedScenario, Errors> {
    load_text(Path::new("a.json"), &scenario.to_string(), &[], &crate::RUNNER.catalog)
}

fn help_of(errors: &Errors) -> String {
    errors.reports().remove(0).help.expect("a help")
}

pub(super) fn try_run(scenario: Value) -> RunRecord {
    let loaded = load(&scenario).unwrap_or_else(|errors| panic!("{errors}"));
    let plan = crate::RUNNER.registry.plans(&loaded.scenario).expect("a plan").remove(0);
    plan.run(0, &RunOptions::default()).record
}

pub(super) fn run(scenario: Value) -> RunRecord {
    let record = try_run(scenario);
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    record
}

/// The value of one measure in a scenario.
pub(super) fn measure(key: &str, mut scenario: Value) -> f64 {
    scenario["measures"] = json!([key]);
    run(scenario).measures[key]
}

#[test]
fn rates_and_latencies_leave_out_the_first_election() {
    // The first leader comes after two seconds. From then on, an append takes two round trips.
    let measures = run(json!({
        "protocol": "raft", "network": { "latency": "5ms" },
        "params": { "election_timeout": ["2s", "2500ms"] },
        "workloads": [{ "log": { "clients": 1, "timeout": "5s" } }], "end": { "heal_at": "6s" },
        "measures": ["throughput", "longest_silence", "messages_per_second"],
    }))
    .measures;
    assert!(measures["latency_p99_ns"] < 22.0 * MILLISECOND, "{measures:?}");
    assert!(measures["longest_silence_ns"] < 22.0 * MILLISECOND, "{measures:?}");
    assert!((46.0..51.0).contains(&measures["throughput"]), "{measures:?}");
    // 50 appends and 20 heartbeats a second need 8 messages each.
    assert!((500.0..580.0).contains(&measures["messages_per_second"]), "{measures:?}");
}

#[test]
fn an_outage_at_the_beginning_shows_with_and_without_a_rate() {
    for rate in [json!("50/s"), Value::Null] {
        let measures = run(json!({
            "protocol": "raft", "workloads": [{ "log": { "clients": 5, "rate": rate } }],
            "faults": [{ "pause": { "at": "50ms", "select": "all", "for": "10s" } }],
            "end": { "heal_at": "20s" },
            "measures": ["availability", "longest_silence", "throughput"],
        }))
        .measures;
        assert!((0.35..0.6).contains(&measures["availability"]), "{rate}: {measures:?}");
        assert!(measures["longest_silence_ns"] > 10_000.0 * MILLISECOND, "{rate}: {measures:?}");
        // Five clients manage about 230 appends a second, but only in half of the time.
        let most = if rate.is_null() { 130.0 } else { 53.0 };
        assert!(measures["throughput"] < most, "{rate}: {measures:?}");
    }
}

#[test]
fn patient_clients_without_a_rate_do_not_hide_an_outage() {
    let scenario = json!({
        "protocol": "kv", "workloads": [{ "kv": { "clients": 3, "timeout": "10s" } }],
        "faults": [{ "pause": { "at": "2s", "select": "all", "for": "7s" } }],
        "end": { "heal_at": "10s" },
    });
    assert!((0.2..0.45).contains(&measure("availability", scenario)));
}

#[test]
fn a_long_start_up_is_named_beside_the_availability_that_it_lowers() {
    let record = run(json!({
        "protocol": "kv", "params": { "raft": { "election_timeout": ["3s", "4s"] } },
        "end": { "heal_at": "10s" }, "measures": ["availability"],
    }));
    assert!(record.measures["availability"] < 0.95);
    assert!(record.warnings.contains_key(&Warning::SlowStart));
}

#[test]
fn a_latency_that_timeouts_decide_is_called_a_lower_bound() {
    let has_warning = |name: &str| {
        let record = run(json!({
            "protocol": "kv", "measures": [name], "end": { "heal_at": "30s" },
            "faults": [{ "pause": { "at": "2s", "select": "all", "for": "4s" } }],
        }));
        record.warnings.contains_key(&Warning::Timeouts)
    };
    assert!(has_warning("latency_p99") && !has_warning("latency_p50"));
}

#[test]
fn a_latency_that_timeouts_decide_can_miss_an_upper_bound_but_not_meet_it() {
    let verdict = |name: &str, band: Value| {
        let record = try_run(json!({
            "protocol": "kv", "checks": [{ name: band }], "end": { "heal_at": "30s" },
            "workloads": [{ "kv": { "clients": 10, "rate": "20/s", "timeout": "500ms" } }],
            "faults": [{ "pause": { "at": "2s", "select": "all", "for": "4s" } }],
        }));
        record.verdict
    };
    assert_eq!(verdict("latency_p99", json!({ "at_most": "3s" })), Verdict::Unknown);
    assert_eq!(verdict("latency_p99", json!({ "at_least": "3s" })), Verdict::Unknown);
    assert_eq!(verdict("latency_p99", json!({ "at_most": "100ms" })), Verdict::Fail);
    assert_eq!(verdict("latency_p99", json!({ "at_least": "100ms" })), Verdict::Pass);
    assert_eq!(verdict("latency_p50", json!({ "at_most": "3s" })), Verdict::Pass);
}

#[test]
fn reads_and_writes_have_latencies_of_their_own() {
    // A lease saves a read the round trip to the followers.
    let measures = run(json!({
        "protocol": "kv", "network": { "latency": "10ms" }, "params": { "reads": "lease" },
        "workloads": [{ "kv": { "clients": 1, "mix": { "get": 1, "put": 1 } } }],
        "measures": ["read_latency_p50", "write_latency_p50"],
    }))
    .measures;
    assert!((20.0..21.0).contains(&(measures["read_latency_p50_ns"] / MILLISECOND)));
    assert!((40.0..42.0).contains(&(measures["write_latency_p50_ns"] / MILLISECOND)));
}

#[test]
fn a_value_that_misses_a_host_does_not_make_the_idle_tail_count() {
    let cost = |settle: &str| {
        let record = run(json!({
            "protocol": "gossip", "nodes": 30, "end": { "heal_at": "10s", "settle": settle },
            "params": { "anti_entropy": null, "rumors": { "exchange": "pull", "k": 1 } },
            "measures": ["reliability", "bytes"],
        }));
        assert!(record.measures["reliability"] < 1.0);
        ["messages", "bytes", "messages_per_operation"].map(|key| record.measures[key])
    };
    assert_eq!(cost("30s"), cost("60s"));
}

#[test]
fn the_cost_of_a_rumor_includes_its_useless_contacts() {
    let record = run(json!({
        "protocol": "gossip", "nodes": 20, "params": { "anti_entropy": null, "rumors": { "k": 9 } },
        "script": [{ "wait": "20ms" }, { "submit": { "to": "n1", "op": 1 } }, { "wait": "30s" }],
    }));
    let by_kind = &record.messages.by_kind;
    assert_eq!(record.measures["messages"], (by_kind["rumors"] + by_kind["feedback"]) as f64);
}

#[test]
fn retries_do_not_inflate_the_latency_of_a_slow_network() {
    // An append takes 180 ms, which is longer than the least patience of a client.
    let scenario = json!({ "protocol": "raft", "network": { "latency": "45ms" } });
    assert_eq!(measure("success_share", scenario.clone()), 1.0);
    // Neither a client's search for the leader nor its own queue shows in the tail.
    assert!((180.0..185.0).contains(&(measure("latency_p99_ns", scenario) / MILLISECOND)));
}

#[test]
fn a_cluster_without_clients_costs_its_heartbeats_until_the_heal() {
    let scenario = json!({ "protocol": "raft", "workloads": [], "end": { "heal_at": "10s" } });
    assert!((1500.0..1650.0).contains(&measure("messages", scenario.clone())));
    assert!((150.0..165.0).contains(&measure("messages_per_second", scenario)));
}

#[test]
fn many_clients_can_read_one_follower_at_once() {
    run(json!({
        "protocol": "raft", "network": { "latency": "5ms" }, "end": { "heal_at": "1s" },
        "workloads": [{ "log": { "clients": 200, "rate": "10/s" } }],
    }));
}

#[test]
fn a_transaction_is_one_operation_without_pauses() {
    let scenario = json!({ "protocol": "spanner" });
    assert!(measure("update_latency_ns", scenario.clone()) < 200.0 * MILLISECOND);
    assert!((8.0..12.0).contains(&measure("throughput", scenario)));
}

#[test]
fn a_written_mix_replaces_the_default_one() {
    let record = run(json!({ "protocol": "kv", "workloads": [{ "kv": { "mix": { "get": 1 } } }],
        "checks": [], "end": { "heal_at": "1s" },
        "measures": ["read_latency_p50", "write_latency_p50"] }));
    assert!(record.measures.contains_key("read_latency_p50_ns"));
    assert!(!record.measures.contains_key("write_latency_p50_ns"));
}

#[test]
fn a_large_cluster_is_read_once_and_costs_in_proportion() {
    let [small, large] = [160, 1600].map(|hosts| {
        let record = run(json!({ "protocol": "gossip", "nodes": hosts }));
        let final_reads = record.operations.ok - record.measures["operations_ok"] as u64;
        assert_eq!(final_reads, hosts);
        record.events
    });
    assert!(large < 12 * small, "{small} and {large} events");
}

#[test]
fn an_error_about_a_measure_says_what_to_write() {
    for (protocol, name, help) in [
        ("kv", "lost_writes", "it needs the workload `cart`"),
        ("kv", "search_states", "it needs a `search`"),
        ("paxos", "read_latency_p50", "does not tell reads from writes"),
        ("fan-out", "throughput", "has no clients"),
        ("kv", "ops_per_second", "`throughput`"),
        ("kv", "get_latency", "`read_latency_p50`"),
        ("kv", "bandwidth", "`bytes_per_second`"),
        ("kv", "median_read_latency", "`read_latency_p50`"),
        ("gossip", "convergence_time", "`time_to_converge`"),
        ("raft", "leader_change", "`leader_changes`"),
    ] {
        let errors = load(&json!({ "protocol": protocol, "measures": [name] })).expect_err(name);
        assert!(help_of(&errors).contains(help), "{}", help_of(&errors));
    }
    let errors = help_of(&load(&json!({ "protocol": "kv", "measures": ["zzz"] })).unwrap_err());
    assert!(errors.contains("throughput") && !errors.contains("most_siblings"), "{errors}");
}

#[test]
fn convergence_counts_from_the_end_of_the_last_fault_while_the_load_goes_on() {
    let time = |outage: &str, heal_at: &str| {
        let scenario = json!({
            "protocol": "raft", "network": { "latency": "5ms" }, "end": { "heal_at": heal_at },
            "params": { "batch_max": 64 },
            "workloads": [{ "log": { "clients": 10, "rate": "100/s" } }],
            "faults": [{ "crash": { "at": "1s", "select": "follower", "for": outage } }],
        });
        measure("time_to_converge_ns", scenario) / MILLISECOND
    };
    assert_eq!(time("1s", "3s"), time("1s", "8s"));
    assert!(time("20s", "22s") > 2.0 * time("1s", "3s"));
}

#[test]
fn many_short_failovers_do_not_bury_a_long_one() {
    let record = run(json!({
        "protocol": "raft", "nodes": 3, "end": { "heal_at": "15s" },
        "faults": [
            { "pause": { "every": { "period": "2s", "until": "7s" }, "select": "leader",
                         "for": "1s" } },
            { "crash": { "at": "9s", "select": "all", "for": "4s" } },
        ],
    }));
    assert!(record.measures["leader_changes"] >= 4.0);
    let [Some(only)] = record.values("failover_time_ns")[..] else { panic!("{record:?}") };
    assert!(only > 4_000.0 * MILLISECOND);
}

#[test]
fn a_stall_in_the_final_reads_leaves_the_figures_of_the_load_alone() {
    let record = try_run(json!({
        "protocol": "raft", "measures": ["availability"],
        "network": { "links": [{ "from": "n5", "to": "all", "loss": "100%" }] },
    }));
    assert!(record.verdict == Verdict::Unknown && record.made_no_progress);
    assert_eq!((record.measures["availability"], record.measures["leader_changes"]), (1.0, 0.0));
    assert!(record.measures["messages_per_operation"] < 40.0, "{:?}", record.measures);
}

#[test]
fn the_measures_of_the_hosts_survive_when_the_clients_fail() {
    let record = try_run(json!({
        "protocol": "raft", "network": { "latency": "20ms" }, "end": { "heal_at": "3s" },
        "workloads": [{ "log": { "rate": "10/s", "timeout": "30ms" } }],
        "measures": ["elections", "latency_p50", "availability"],
    }));
    assert_eq!((record.measures["elections"], record.measures["availability"]), (1.0, 0.0));
    assert_eq!(record.absent["latency_p50_ns"], "no operation succeeded");
}

#[test]
fn a_cluster_with_nothing_to_agree_on_has_no_convergence_time() {
    let record = run(json!({
        "protocol": "raft", "params": { "noop": false }, "workloads": [],
        "measures": ["time_to_converge", "failover_time"],
    }));
    assert!(record.unfinished.is_empty(), "{:?}", record.unfinished);
    assert!(record.absent["time_to_converge_ns"].contains("no client wrote"));
    assert_eq!(record.absent["failover_time_ns"], "no leader was lost");
}

#[test]
fn many_clients_with_an_even_rate_begin_at_once() {
    let scenario = json!({
        "protocol": "raft",
        "workloads": [{ "log": { "clients": 100, "rate": "10/s", "even": true } }],
        "faults": [{ "crash": { "at": "2s", "select": "follower:3", "for": "3s" } }],
    });
    assert!(measure("longest_silence_ns", scenario) > 2_800.0 * MILLISECOND);
}

#[test]
fn the_backlog_of_a_writer_does_not_count_as_reads() {
    let scenario = json!({
        "protocol": "kv", "end": { "heal_at": "5s" },
        "workloads": [
            { "kv": { "clients": 10, "rate": "50/s", "mix": { "get": 1 } } },
            { "kv": { "clients": 1, "rate": "200/s", "mix": { "put": 1 } } },
        ],
    });
    assert!(measure("read_latency_p50_ns", scenario) < 40.0 * MILLISECOND);
}

#[test]
fn the_start_up_is_an_outage_only_if_a_fault_has_held_it_up() {
    let silence = |timeout: [&str; 2], fault: Value| {
        let scenario = json!({
            "protocol": "raft", "params": { "election_timeout": timeout }, "faults": [fault],
            "workloads": [{ "log": { "clients": 10, "rate": "100/s" } }],
            "end": { "heal_at": "4s" },
        });
        measure("longest_silence_ns", scenario) / MILLISECOND
    };
    let delay = json!({ "delay": { "at": "0s", "select": "n5", "by": "1ms" } });
    assert!(silence(["1s", "2s"], delay) < 100.0);
    let crash = json!({ "crash": { "at": "100ms", "select": ["n1", "n2", "n3"], "for": "700ms" } });
    assert!(silence(["150ms", "300ms"], crash) > 700.0);
}

#[test]
fn crashed_hosts_do_not_decide_the_spread_time() {
    let times = |crash: Value| {
        let scenario = json!({ "protocol": "gossip", "nodes": 10, "faults": [{ "crash": crash }] });
        let values = run(scenario).values("spread_time_ns").into_iter();
        Vec::from_iter(values.map(|time| time.expect("it has spread") / MILLISECOND))
    };
    assert!(times(json!({ "at": "1s", "select": "random:9" })).iter().all(|time| *time > 0.0));
    let brief = times(json!({ "at": "2s", "select": "random:3", "for": "5s" }));
    assert!(brief.iter().all(|time| *time < 5_000.0), "{brief:?}");
}

#[test]
fn a_brief_crash_does_not_excuse_the_hosts_that_a_rumor_has_missed() {
    let scenario = json!({
        "protocol": "gossip", "nodes": 20, "end": { "heal_at": "10s" },
        "params": { "anti_entropy": null, "rumors": { "k": 1 } },
        "faults": [{ "crash": { "at": "9s", "select": "all", "for": "500ms" } }],
    });
    assert!(measure("reliability", scenario) < 0.9);
}

#[test]
fn a_host_that_is_back_counts_for_the_values_of_its_downtime() {
    let scenario = json!({
        "protocol": "gossip", "nodes": 10, "end": { "heal_at": "10s" }, "checks": [],
        "params": { "anti_entropy": null, "direct_mail": true },
        "workloads": [{ "broadcast": { "clients": 4, "rate": "10/s" } }],
        "faults": [{ "crash": { "at": "1s", "for": "8s", "select": ["n7", "n8", "n9", "n10"] } }],
    });
    assert!(measure("reliability", scenario) < 0.9);
}

#[test]
fn the_default_run_is_long_enough_for_a_named_percentile() {
    let scenario = json!({ "protocol": "kv", "network": { "loss": "2%" } });
    assert!(measure("latency_p99_ns", scenario) > 250.0 * MILLISECOND);
    let record = run(json!({ "protocol": "kv", "measures": ["latency_p99"] }));
    assert!(record.measures["operations_ok"] > 950.0);
}

#[test]
fn default_clients_outlast_a_delay() {
    let scenario = json!({
        "protocol": "raft",
        "faults": [{ "delay": { "at": "2s", "select": "leader", "by": "100ms", "for": "5s" } }],
    });
    assert!(measure("longest_silence_ns", scenario) < 600.0 * MILLISECOND);
}
