//! A slow system gets a warning. It fails only if it is stuck, or misses a bound of the scenario.

use seedbed_extent::extent;
use seedbed_scenarios::run::{RunRecord, Verdict, Warning};
use serde_json::{Value, json};

use crate::run::consensus::{passing, try_run};
use crate::run::run;

const SECOND: u64 = 1_000_000_000;

/// Raft on three regions, without faults.
fn wide_area() -> Value {
    json!({
        "faults": [], "sometimes": {}, "checks": ["log-consistent"], "params": {}, "hosts": [],
        "network": { "wan": "ec2" },
        "zones": { "virginia": ["n1", "n2", "c1"], "oregon": ["n3", "n4"], "ireland": ["n5"] },
        "end.heal_at": "5s",
    })
}

/// `tick` expects its clients to finish 2 s after the heal.
fn with_latency(latency: &str, checks: Value) -> RunRecord {
    run(json!({ "workloads": [{ "adds": { "clients": 2 } }], "network": { "latency": latency },
        "checks": checks, "optional_workloads": "only the final operations wait so long" }))
}

#[test]
fn final_operations_wait_as_long_as_the_network_needs() {
    for seed in 0..5 {
        passing("raft/storm", wide_area(), seed);
    }
    for latency in ["2s", "30s"] {
        let record = with_latency(latency, json!([]));
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        let warning = &record.warnings[&Warning::SlowRecovery];
        assert!(warning.ends_with("after the heal; the protocol expects 2s"), "{warning}");
    }
    assert!(with_latency("1ms", json!([])).warnings.is_empty());
}

#[test]
fn a_bound_of_the_scenario_is_not_extended() {
    let bound = || json!([{ "clients_finished_ns": { "at_most": "3s" } }]);
    assert!(with_latency("2s", bound()).violates("clients_finished"));
    assert_eq!(with_latency("1ms", bound()).verdict, Verdict::Pass);
}

#[test]
fn a_milestone_that_is_due_after_the_end_is_still_checked() {
    let check = |name: &str| {
        let check = json!({ "name": name, "within": "5s", "after": "heal" });
        run(json!({ "checks": [{ "milestone": check }] }))
    };
    assert!(check("never").violates("never"));
    assert_eq!(check("never").virtual_time_ns, 7 * SECOND);
    assert_eq!(check("heard").virtual_time_ns, 4 * SECOND);
}

#[test]
fn a_patient_client_may_wait_for_its_own_timeout() {
    let settings = json!({
        "workloads[0].log.timeout": "2min", "workloads[0].log.retries": false,
        "faults": [{ "loss": { "at": "4.9s", "chance": "100%" } }],
        "end.heal_at": "5s", "checks": [],
    });
    let record = passing("raft/storm", settings, 0);
    assert!(record.virtual_time_ns > 120 * SECOND);
    assert!(record.warnings.contains_key(&Warning::SlowRecovery));
}

#[test]
fn hosts_that_converge_late_get_a_warning() {
    let settings = json!({
        "protocol": "g-counter", "params": { "every": "10ms" }, "faults": [],
        "network": { "latency": "1ms", "links": [{ "from": "n1", "to": "all", "latency": "2s" },
            { "from": "n2", "to": "n1", "latency": "2s" }] },
        "checks": ["all-counted", "replicas-equal", "reads-sound"],
    });
    let record = passing("crdt/quickstart", settings, 0);
    assert!(record.warnings.contains_key(&Warning::SlowConvergence), "{:?}", record.warnings);
}

#[test]
fn buggify_ends_at_the_heal() {
    let settings = json!({
        "buggify": { "on": 1, "fires": 1 }, "boot_spread": "0", "network": { "latency": "5ms" },
        "hosts": [], "faults": [], "checks": ["log-consistent"], "end.heal_at": "1s",
        "optional_workloads": "only the final operations follow the heal",
    });
    let record = passing("raft/storm", settings, 0);
    assert!(record.faults.keys().any(|kind| kind.starts_with("buggify:")));
}

#[test]
fn a_run_with_few_successes_gets_a_warning() {
    let settings = json!({ "protocol": "ramp", "params": {}, "checks": [], "sometimes": {},
        "optional_workloads": "RAMP refuses these transactions" });
    let record = passing("hat/quickstart", settings, 0);
    assert!(record.warnings[&Warning::FewSuccesses].starts_with("only "), "{:?}", record.warnings);
    assert!(!passing("hat/quickstart", json!({}), 0).warnings.contains_key(&Warning::FewSuccesses));
}

#[test]
fn a_protocol_without_a_convergence_bound_gets_time_to_converge() {
    let settings = |protocol: &str| {
        json!({ "protocol": protocol, "params": {}, "faults": [], "sometimes": {},
            "workloads[0].kv": { "mix": { "get": 4, "put": 2 } },
            "checks": ["eventual-convergence"], "end": { "heal_at": "2s", "settle": "5s" } })
    };
    for seed in 0..extent(5, 20) {
        passing("kv/storm", settings("last-writer-wins"), seed);
        // A final read may overlap another client's last write. That is not slow convergence.
        assert!(passing("kv/storm", settings("kv"), seed).warnings.is_empty());
    }
}

#[test]
fn a_loss_is_reported_beyond_the_contract_and_named_at_a_limit() {
    let wipe = json!({ "at": "5s", "select": "all", "for": "1s", "lose": "everything" });
    let mut settings =
        json!({ "contract": "beyond", "faults": [{ "crash": wipe }], "checks": ["all-counted"] });
    let record = try_run("crdt/quickstart", settings.clone(), 0).expect("a scenario").record;
    assert!(record.violates("all-counted"), "{:?}", record.message);

    settings["limits.events"] = json!(record.events - 100);
    let record = try_run("crdt/quickstart", settings, 0).expect("a scenario").record;
    let message = record.message.expect("a limit");
    assert!(message.contains("because the final reads violated `all-counted`"), "{message}");
}

#[test]
fn clients_that_never_finish_miss_a_bound_even_beyond_the_contract() {
    let record = run(json!({ "workloads": [{ "adds": { "clients": 2 } }],
        "params": { "mute": true, "unpromised": ["clients-finished"] },
        "faults": [{ "crash": { "at": "1s", "select": "n2" } }],
        "checks": [{ "clients_finished_ns": { "at_most": "1s" } }] }));
    assert!(record.violates("clients_finished"), "{:?}", record.message);
}

#[test]
fn a_run_waits_for_a_late_milestone_only_until_it_is_reached() {
    let check = json!({ "name": "seasoned", "within": "24h", "after": "start" });
    let record = run(json!({ "params": { "seasoned": 1000 }, "checks": [{ "milestone": check }] }));
    assert_eq!(record.verdict, Verdict::Pass);
    assert!((5 * SECOND..7 * SECOND).contains(&record.virtual_time_ns), "{record:?}");
}
