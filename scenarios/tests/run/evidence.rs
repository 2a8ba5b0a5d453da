//! A verdict says what it has checked, and a run that checked nothing does not pass.

use std::path::Path;

use seedbed_scenarios::failure::signature;
use seedbed_scenarios::format::load_text;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{CheckReport, RunOptions, RunOutput, RunRecord, Verdict};
use serde_json::{Value, json};

use super::consensus::{passing, try_plan};
use super::templates::{runner, unit};

/// Runs `base` with the fields of `changes`.
fn run(protocol: &str, mut base: Value, changes: &Value, seed: u64) -> RunOutput {
    for (key, value) in changes.as_object().expect("an object") {
        base[key] = value.clone();
    }
    let runner = runner();
    runner.run(&unit(runner, protocol, base), seed, &RunOptions::default())
}

/// A store that serves a stale read with this seed.
fn stale_store(changes: Value) -> RunRecord {
    let base = json!({
        "params": { "bug": "reads-own-state" }, "nodes": 2,
        "workloads": [{ "kv": { "clients": 2, "rate": "2/s" } }],
        "end": { "heal_at": "3s", "settle": "10s" },
    });
    run("kv", base, &changes, 50).record
}

fn gossip(changes: Value) -> RunRecord {
    let base = json!({
        "nodes": 20, "workloads": [{ "broadcast": { "clients": 3, "rate": "10/s" } }],
        "end": { "heal_at": "5s", "settle": "35s" },
    });
    run("gossip", base, &changes, 0).record
}

fn raft(changes: Value, seed: u64) -> RunOutput {
    run("raft", json!({ "nodes": 3, "end": { "heal_at": "4s", "settle": "5s" } }), &changes, seed)
}

#[track_caller]
fn report_of_pass(record: RunRecord) -> CheckReport {
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    record.checks.expect("a report")
}

#[test]
fn an_invariant_that_compared_nothing_is_skipped_and_no_pass_if_it_is_named() {
    let skipped = report_of_pass(raft(json!({}), 0).record).skipped;
    assert_eq!(skipped["snapshot-truth"], "nothing to compare");
    assert!(!skipped.contains_key("election-safety"));

    let named = raft(json!({ "checks": ["snapshot-truth"] }), 0).record;
    assert_eq!(named.verdict, Verdict::Unknown);
    assert!(named.message.unwrap().ends_with("never reached `snapshot-taken`"));
    let compared = raft(json!({ "checks": ["election-safety"] }), 0).record;
    assert!(report_of_pass(compared).checked.contains("election-safety"));
}

#[test]
fn a_job_whose_output_was_never_compared_has_nothing_to_check() {
    let scenario = json!({
        "nodes": { "coordinator": 1, "worker": 2 }, "end": { "heal_at": "1s" },
        "inputs": [{ "random_text": { "files": 1, "size": "1KiB" } }],
        "workloads": [{ "job": { "run": "wc", "input": "typo" } }],
    });
    let record = run("mapreduce", scenario, &json!({}), 0).record;
    assert_eq!(record.verdict, Verdict::Unknown);
    assert_eq!(record.property.as_deref(), Some("outputs-whole"));
}

#[test]
fn a_scenario_without_checks_gets_the_promised_ones() {
    assert!(stale_store(json!({})).violates("linearizable"));
    let report = report_of_pass(stale_store(json!({ "params": {} })));
    assert!(report.describe_checked().ends_with(" invariants, clients-finished, linearizable"));
}

#[test]
fn an_empty_list_passes_on_the_invariants_and_says_so() {
    let report = report_of_pass(stale_store(json!({ "checks": [] })));
    assert_eq!(report.skipped["linearizable"], "not named in `checks`");
    assert!(!report.describe_checked().contains("linearizable"));
}

#[test]
fn with_nothing_to_examine_a_default_check_is_skipped_and_a_named_one_is_unknown() {
    let report = report_of_pass(stale_store(json!({ "workloads": [] })));
    assert_eq!(report.skipped["linearizable"], "the run has no client operations");
    assert!(report.describe_checked().ends_with(" invariants"));
    let named = stale_store(json!({ "workloads": [], "checks": ["linearizable"] }));
    assert_eq!(named.verdict, Verdict::Unknown);
}

#[test]
fn disabled_invariants_are_listed() {
    let all = report_of_pass(raft(json!({}), 0).record);
    let fewer = report_of_pass(raft(json!({ "checks": [{ "without": ["electable"] }] }), 0).record);
    assert_eq!(fewer.invariants, all.invariants - 1);
    assert_eq!(fewer.skipped["electable"], "the scenario turns it off");
}

#[test]
fn gossip_promises_to_lose_nothing_only_without_crashes() {
    assert!(report_of_pass(gossip(json!({}))).describe_checked().contains("nothing-lost"));
    let outage = json!([{ "crash": { "at": "3s", "select": "all", "for": "100ms" } }]);
    let report = report_of_pass(gossip(json!({ "faults": outage })));
    assert_eq!(report.skipped["nothing-lost"], "promised only if no host goes down");
}

#[test]
fn a_loss_on_some_hosts_and_one_on_all_have_different_signatures() {
    let outage = json!([{ "crash": { "at": "3s", "select": "all", "for": "100ms" } }]);
    let on_all = gossip(json!({ "faults": outage, "checks": ["nothing-lost"] }));
    let on_some = gossip(json!({ "params": { "anti_entropy": null }, "checks": ["nothing-lost"] }));
    let [one, other] = [on_all, on_some].map(|record| {
        assert!(record.violates("nothing-lost"));
        signature("nothing-lost", &record.message.unwrap())
    });
    assert_ne!(one, other);
}

#[test]
fn workloads_that_complete_nothing_are_unknown_unless_the_scenario_expects_that() {
    let mut changes = json!({
        "workloads": [{ "log": { "clients": 1, "rate": "1/s" } }],
        "end": { "heal_at": "1ms", "settle": "5s" },
    });
    let record = raft(changes.clone(), 0).record;
    assert_eq!(record.verdict, Verdict::Unknown);
    assert_eq!(record.property.as_deref(), Some("workloads"));
    changes["optional_workloads"] = json!("only the final operations matter");
    report_of_pass(raft(changes, 0).record);
}

#[test]
fn a_disk_fault_counts_only_if_it_changes_an_operation() {
    for fault in [
        json!({ "disk_full": { "at": "2s", "select": "n1", "for": "1s", "free": "0B" } }),
        json!({ "disk_slow": { "at": "2s", "select": "n1", "for": "1s", "by": "5ms" } }),
        json!({ "disk_stuck": { "at": "2s", "select": "n1", "for": "100ms" } }),
    ] {
        let idle = raft(json!({ "faults": [fault] }), 0).record;
        assert_eq!(idle.verdict, Verdict::Unknown, "{fault}");
        let load = json!([{ "log": { "clients": 4, "rate": "200/s" } }]);
        report_of_pass(raft(json!({ "faults": [fault], "workloads": load }), 0).record);
    }
}

#[test]
fn an_isolation_that_outlasts_the_heal_of_a_core_stays_active() {
    let changes = json!({
        "faults": [{ "partition": { "at": "500ms", "isolate": "n1" } }],
        "end": { "heal_at": "1s", "settle": "3s", "core_only": true },
    });
    // One host is always outside the core, so one link of n1 stays cut.
    for seed in 0..6 {
        let output = raft(changes.clone(), seed);
        assert_eq!(output.faults_active, ["isolate n1 since 0.500s"], "{:?}", output.drawn);
    }
}

#[test]
fn disabling_an_invariant_keeps_the_default_checks() {
    let record = stale_store(json!({ "checks": [{ "without": ["heartbeat-quorum"] }] }));
    assert!(record.violates("linearizable"));
}

#[test]
fn a_promise_that_the_options_give_up_is_listed() {
    let report = report_of_pass(gossip(json!({ "params": { "anti_entropy": null } })));
    assert_eq!(report.skipped["nothing-lost"], "not promised with these options");
}

#[test]
fn a_workload_brings_its_own_checks() {
    for (workload, check) in [("bank", "bank"), ("lock", "mutual-exclusion")] {
        let record = stale_store(json!({ "params": {}, "workloads": [{ workload: {} }] }));
        assert!(report_of_pass(record).checked.contains(&check.to_owned()), "{workload}");
    }
}

#[test]
fn a_named_check_that_cannot_judge_the_workload_does_not_pass() {
    let changes =
        json!({ "params": {}, "workloads": [{ "bank": {} }], "checks": ["linearizable"] });
    let record = stale_store(changes);
    assert_eq!(record.verdict, Verdict::Unknown);
    assert!(record.message.unwrap().contains("only the check `bank`"));
}

#[test]
fn a_history_that_no_check_has_examined_is_unknown_unless_the_scenario_says_so() {
    let erase = json!({ "at": "1s", "select": "all", "for": "100ms", "lose": "everything" });
    let mut changes = json!({
        "contract": "beyond", "workloads": [{ "log": {} }], "faults": [{ "crash": erase }],
    });
    let record = raft(changes.clone(), 0).record;
    assert!(record.tested_nothing, "{:?}", record.message);
    assert!(record.message.unwrap().contains("not promised beyond the contract"));
    changes["optional_workloads"] = json!("this excuses only an empty history");
    assert!(raft(changes.clone(), 0).record.tested_nothing);
    changes["checks"] = json!([]);
    report_of_pass(raft(changes, 0).record);
}

#[test]
fn withdrawals_are_final_if_the_certificates_outlast_the_real_outage() {
    let with = |heal_at: &str, bug: Option<&str>| {
        gossip(json!({
            "nodes": 5,
            "params": { "bug": bug },
            "workloads": [{ "broadcast": { "rate": "4/s", "withdrawals": "30%" } }],
            "silences": [{ "at": "10s", "for": "400s" }],
            "faults": [{ "partition": { "at": "5s", "isolate": "n5" } }],
            "end": { "heal_at": heal_at },
        }))
    };
    assert!(with("60s", Some("no-keepers")).violates("nothing-revived"));
    assert!(report_of_pass(with("60s", None)).checked.contains(&"nothing-revived".to_owned()));
    let late = report_of_pass(with("410s", None));
    assert!(late.skipped["nothing-revived"].starts_with("promised only if the heal comes within"));
}

#[test]
fn a_host_that_wants_feedback_gets_it_from_a_blind_partner() {
    let hosts = json!([{ "select": "n1", "params": { "rumors": { "feedback": false } } }]);
    let checks = json!([{ "milestone": { "name": "rumors-stopped", "after": "heal" } }]);
    report_of_pass(gossip(json!({ "nodes": 2, "hosts": hosts, "checks": checks })));
}

#[test]
fn a_workload_that_never_succeeds_is_named() {
    let grep = |word| json!({ "job": { "run": "grep", "argument": word } });
    // Both jobs want the folder `grep`, so the coordinator refuses one of them.
    let changes = json!({ "workloads": [grep("a"), grep("b")], "faults": [], "measures": [] });
    let gaps = passing("mapreduce/quickstart", changes, 0).workloads.describe_gaps();
    assert!(
        matches!(&gaps[..], [gap] if gap.starts_with("no operation of workloads[")),
        "{gaps:?}"
    );
}

#[test]
fn a_worker_may_lose_its_disk_but_the_coordinator_may_not() {
    let erase = |host: &str| {
        let crash = json!({ "at": "300ms", "select": host, "for": "1s", "lose": "everything" });
        let nodes = json!({ "worker": ["n1", "n2"], "coordinator": ["n3"] });
        json!({ "nodes": nodes, "faults": [{ "crash": crash }] })
    };
    for select in ["n1", "worker"] {
        passing("mapreduce/quickstart", erase(select), 0);
    }
    for select in ["n3", "random"] {
        let errors = try_plan("mapreduce/quickstart", &erase(select)).err().unwrap();
        assert!(errors.to_string().contains("the role `worker`"), "{errors}");
    }
}

#[test]
fn a_scenario_gets_the_same_clients_with_or_without_an_end() {
    let workloads = |fields: &str| {
        let text = format!(r#"{{ "protocol": "kv" {fields} }}"#);
        let catalog = &crate::RUNNER.catalog;
        load_text(Path::new("test.json"), &text, &[], catalog).unwrap().scenario.workloads
    };
    assert!(!workloads("").is_empty());
    assert_eq!(workloads(r#", "end": { "heal_at": "5s" }"#), workloads(""));
    assert!(workloads(r#", "end": { "heal_at": "5s" }, "workloads": []"#).is_empty());
}
