//! How runs end (heal and settle, milestones, limits, violations) and which checks then apply.

use seedbed_scenarios::format::Nanos;
use seedbed_scenarios::run::{RunOptions, Verdict};
use serde_json::{Value, json};

use super::{plan, run};

fn clients() -> Value {
    json!([{ "adds": { "clients": 2 } }])
}

#[test]
fn a_run_ends_when_it_has_settled_and_clients_have_finished() {
    let output = plan(json!({ "workloads": clients() })).run(
        1,
        &RunOptions { history: true, show: vec!["n2".into(), "n9".into()], ..Default::default() },
    );
    let record = &output.record;
    assert_eq!((record.verdict, record.virtual_time_ns), (Verdict::Pass, 4_000_000_000));
    let history = output.history.expect("the history is enabled");
    let finals = history.lines().filter(|line| line.contains("\"op\":7777"));
    assert_eq!(finals.count(), 4, "expected one final invoke and result per client");
    assert!(record.operations.ok > 50 && record.measures["latency_p50_ns"] > 0.0);
    let requests = record.messages.by_kind["client-request"];
    let own = record.messages.sent - requests - record.messages.by_kind["client-reply"];
    let idle = record.messages.idle_by_kind.iter().filter(|(kind, _)| !kind.starts_with("client-"));
    let idle: u64 = idle.map(|(_, count)| count).sum();
    assert!(idle > 0);
    assert_eq!(record.measures["messages"], (own - idle) as f64);
    // The two final operations count only if they end before the run is idle.
    let counted = ((own - idle) as f64 / record.measures["messages_per_operation"]).round() as u64;
    assert!((counted..=counted + 2).contains(&record.operations.ok));
    assert_eq!(record.milestones["heard"], 11_000_000);
    assert_eq!(record.milestones_after_heal["heard"], 0);
    assert_eq!(output.shown[0].1["me"], json!("n2"));
    assert_eq!(output.shown[1].1, Value::Null);
}

#[test]
fn clients_that_are_stuck_violate_liveness() {
    let record = run(json!({ "workloads": clients(), "params": { "mute": true },
        "end": { "heal_at": "1s", "settle": "5s" } }));
    assert_eq!(record.verdict, Verdict::Fail);
    assert_eq!(record.property.as_deref(), Some("clients-finished"));
    // The workload ends at 1.03 s. The first stage lasts ten times the 2 s that `tick` expects to
    // need, and the second 15 minutes.
    assert_eq!(record.virtual_time_ns / 1_000_000_000, 1 + 20 + 900);
}

#[test]
fn a_run_ends_at_its_milestone_or_fails() {
    let until = |name: &str| json!({ "end": { "when": name, "at_most": "3s" } });
    let record = run(until("heard"));
    assert_eq!((record.verdict, record.virtual_time_ns), (Verdict::Pass, 11_000_000));
    let record = run(until("never"));
    assert_eq!((record.verdict, record.virtual_time_ns), (Verdict::Fail, 3_000_000_000));
    assert_eq!(record.property.as_deref(), Some("never"));
}

#[test]
fn milestones_are_checked_when_they_are_due() {
    let check = |name: &str, within: &str, after: &str| {
        let check = json!({ "name": name, "within": within, "after": after });
        run(json!({ "checks": [{ "milestone": check }] }))
    };
    assert_eq!(check("heard", "20ms", "start").verdict, Verdict::Pass);
    let early = check("heard", "5ms", "start");
    assert_eq!((early.verdict, early.virtual_time_ns), (Verdict::Fail, 5_000_000));
    assert_eq!(early.property.as_deref(), Some("heard"));
    assert_eq!(check("heard", "1ms", "heal").verdict, Verdict::Pass);
    let after = check("never", "500ms", "heal");
    assert_eq!((after.verdict, after.virtual_time_ns), (Verdict::Fail, 2_500_000_000));
}

#[test]
fn reaching_a_limit_gives_the_verdict_unknown() {
    let record = run(json!({ "limits": { "events": 500 } }));
    assert_eq!((record.verdict, record.events), (Verdict::Unknown, 500));
    assert_eq!(record.property.as_deref(), Some("limits"));
    let early = plan(json!({}))
        .run(7, &RunOptions { until_ns: Some(1_500_000_000), ..Default::default() })
        .record;
    assert_eq!((early.verdict, early.virtual_time_ns), (Verdict::Unknown, 1_500_000_000));
}

#[test]
fn an_early_end_judges_no_incomplete_history() {
    let checks = json!(["few", { "operations_ok": { "at_least": 1000 } }]);
    let early = RunOptions { until_ns: Some(1_500_000_000), ..Default::default() };
    let record = plan(json!({ "workloads": clients(), "checks": checks })).run(7, &early).record;
    assert_eq!((record.verdict, record.property.as_deref()), (Verdict::Unknown, Some("until")));
}

#[test]
fn a_violated_invariant_stops_the_run_by_default() {
    let calm = json!({ "params": { "calm": 50 }, "workloads": clients(), "checks": ["few"] });
    let output = plan(calm.clone()).run(7, &RunOptions::default());
    let record = output.record;
    assert_eq!((record.verdict, record.property.as_deref()), (Verdict::Fail, Some("calm")));
    assert!(record.message.expect("a message").contains("has heard 50 ticks"));
    let point = output.violation.expect("a violation");
    assert_eq!((point.event, point.time_ns), (record.events, record.virtual_time_ns));
    let on = plan(calm).run(7, &RunOptions { keep_going: true, ..Default::default() });
    assert_eq!(on.record.virtual_time_ns, 4_000_000_000);
    assert_eq!(on.record.property.as_deref(), Some("calm"));
    assert_eq!(on.record.also, ["few"]);
    assert_eq!(on.violation.expect("a violation"), point);
    let without = run(json!({ "params": { "calm": 50 }, "checks": [{ "without": ["calm"] }] }));
    assert_eq!(without.verdict, Verdict::Pass);
}

#[test]
fn a_panic_is_a_violation_that_overrides_keep_going() {
    let panics = json!({ "params": { "panics": 30 } });
    let options = RunOptions { keep_going: true, ..Default::default() };
    let record = plan(panics).run(7, &options).record;
    assert_eq!(record.property.as_deref(), Some("node-panicked"));
    assert_eq!(record.virtual_time_ns, 300_000_000);
    let message = record.message.expect("a message");
    assert!(
        message.contains("tick 30 is too many\nat ") && message.contains("tick.rs:"),
        "{message}"
    );
}

#[test]
fn checkers_and_bounds_determine_the_verdict() {
    let checked = |check: Value| run(json!({ "workloads": clients(), "checks": [check] }));
    let few = checked(json!("few"));
    assert_eq!((few.verdict, few.property.as_deref()), (Verdict::Fail, Some("few")));
    let bound = |name: &str, band: Value| {
        let record = checked(json!({ name: band }));
        (record.verdict, record.property)
    };
    assert_eq!(bound("messages_per_operation", json!({ "at_most": 1000 })).0, Verdict::Pass);
    let (verdict, property) = bound("messages_per_operation", json!({ "at_most": 1 }));
    assert_eq!((verdict, property.as_deref()), (Verdict::Fail, Some("messages_per_operation")));
    assert_eq!(bound("latency_p99_ns", json!({ "at_most": "1s" })).0, Verdict::Pass);
    assert_eq!(bound("latency_p50_ns", json!({ "at_least": "1s" })).0, Verdict::Fail);
    let unmeasured = run(json!({ "checks": [{ "latency_p50_ns": { "at_most": "1s" } }] }));
    assert_eq!(unmeasured.verdict, Verdict::Unknown);
}

#[test]
fn host_numbers_may_have_gaps() {
    let record = run(json!({ "nodes": ["n1", "n3", "n7"], "faults": [
        { "crash": { "at": "500ms", "select": "n7", "for": "50ms" } }] }));
    assert_eq!((record.verdict, record.faults["crash"]), (Verdict::Pass, 1));
    // Three hosts with two peers each send 6 ticks every 10 ms for 4 s.
    assert!((2350..=2400).contains(&record.messages.by_kind["tick"]));
}

#[test]
fn faults_and_the_heal_can_count_from_a_milestone() {
    let random = json!({ "from": "0s", "until": "1ms", "kinds": ["pause"], "times": [1, 1],
        "for": ["1ms", "1ms"] });
    let scenario = json!({ "faults_after": "heard", "faults": [{ "random": random }],
        "end": { "heal_at": "1s", "settle": "2s" } });
    let output = plan(scenario).run(1, &RunOptions::default());
    assert_eq!(output.record.verdict, Verdict::Pass);
    assert_eq!(output.record.virtual_time_ns, output.record.milestones["heard"] + 3_000_000_000);
    let at = output.decisions[0].placed[0]["pause"]["at"].as_str().unwrap();
    assert!(Nanos::parse(at).unwrap() <= Nanos::from_millis(1), "{at} must count from `heard`");

    let record =
        run(json!({ "faults_after": "never", "end": { "when": "heard", "at_most": "1s" } }));
    assert_eq!((record.verdict, record.property.as_deref()), (Verdict::Unknown, Some("never")));
}

#[test]
fn a_fault_after_an_early_heal_makes_the_run_unknown() {
    let record = run(json!({ "faults": [{ "pause": { "at": "500ms", "select": "n1" } }],
        "end": { "heal_at": "1s", "heal_when": "heard", "settle": "2s" } }));
    assert_eq!((record.verdict, record.virtual_time_ns), (Verdict::Unknown, 2_011_000_000));
}
