//! Contracts: healing only a core, and which properties are checked beyond a protocol's tolerance.

use std::collections::BTreeSet;
use std::path::Path;

use seedbed_scenarios::RunPlan;
use seedbed_scenarios::format::load_text;
use seedbed_scenarios::run::{RunOptions, RunRecord, Verdict};
use serde_json::{Value, json};

use super::{fault_lines, run, ticks, traced};

/// Three hosts and a client. The core heals at 2 s, and the run continues for 4 s.
fn with_core(core: &[u32], faults: Value) -> Value {
    json!({ "params": { "core": core }, "faults": faults,
        "workloads": [{ "adds": { "clients": 1 } }],
        "end": { "heal_at": "2s", "settle": "4s", "core_only": true } })
}

#[test]
fn core_only_heals_the_core_and_the_clients() {
    let output = traced(with_core(
        &[1, 2],
        json!([
            { "crash": { "at": "500ms", "select": "n3", "for": "2s" } },
            { "pause": { "at": "600ms", "select": "n2" } },
            { "partition": { "at": "700ms", "isolate": "n1" } },
            { "partition": { "at": "700ms", "clients": { "from": "all" } } },
            { "loss": { "at": "700ms", "chance": "100%" } },
        ]),
    ));
    assert_eq!(output.record.verdict, Verdict::Pass, "{:?}", output.record.message);
    assert_eq!(
        (ticks(&output, "n1", "n2", 750..2000), ticks(&output, "n2", "n1", 750..2000)),
        (0, 0)
    );
    assert_eq!(ticks(&output, "n1", "n2", 2100..6000), 390);
    assert_eq!(ticks(&output, "n2", "n1", 2100..6000), 390);
    // n3 stays down, although its crash was due to end at 2.5 s.
    assert_eq!(ticks(&output, "n3", "n1", 600..6000), 0);
    assert!(output.record.operations.ok > 10);
    assert!(fault_lines(&output).contains(&(2000, "heal core n1 n2".to_owned())));
    assert!(output.drawn.contains(&"core n1 n2".to_owned()));
    let outside: Vec<&str> =
        output.faults_active.iter().map(|text| text.split(' ').next().unwrap_or("")).collect();
    // Both partitions still cut their links to n3.
    assert_eq!(outside, ["crash", "isolate", "partition", "loss"], "{:?}", output.faults_active);
}

#[test]
fn faults_outside_the_core_persist_after_the_heal() {
    let outside = |fault: Value| {
        let output = traced(with_core(&[1], json!([fault])));
        assert_eq!(output.record.verdict, Verdict::Pass, "{:?}", output.record.message);
        let heard = |from: &str, to: &str| ticks(&output, from, to, 2100..5900);
        [heard("n1", "n2"), heard("n2", "n1"), heard("n3", "n2")]
    };
    let all = 380;
    assert_eq!(outside(json!({ "pause": { "at": "1s", "select": "n2", "for": "2s" } })), [0, 0, 0]);
    assert_eq!(outside(json!({ "crash": { "at": "1s", "select": "n2" } })), [0, 0, 0]);
    assert_eq!(outside(json!({ "partition": { "at": "1s", "isolate": "n2" } })), [0, 0, 0]);
    let one_way = json!({ "partition": { "at": "1s", "one_way": { "from": "n1", "to": "n2" } } });
    assert_eq!(outside(one_way), [0, all, all]);
    let clog = json!({ "clog": { "at": "1s", "from": "n2", "to": "n1", "for": "3s" } });
    assert_eq!(outside(clog), [all, 0, all]);
    // This crash ends before the heal, so n2 keeps running.
    assert_eq!(
        outside(json!({ "crash": { "at": "1s", "select": "n2", "for": "500ms" } })),
        [all; 3]
    );
    // A host outside the core stays clogged if the heal interrupts a swizzle-clog.
    let swizzle = json!({ "swizzle_clog": { "at": "1900ms", "select": "n2", "for": "1s" } });
    assert_eq!(outside(swizzle), [0, 0, 0]);
}

#[test]
fn degraded_links_recover_even_outside_the_core() {
    for fault in [
        json!({ "loss": { "at": "1s", "chance": "100%", "kinds": ["tick"] } }),
        json!({ "partition": { "at": "1s", "isolate": "n2", "kinds": ["tick"] } }),
        json!({ "loss": { "at": "1s", "chance": "70%" } }),
        json!({ "delay": { "at": "1s", "by": "50ms" } }),
        json!({ "bandwidth": { "at": "1s", "rate": "1mbit" } }),
    ] {
        let output = traced(with_core(&[1], json!([fault])));
        assert_eq!(output.record.faults.values().sum::<u64>(), 1, "{fault}");
        assert!(output.faults_active.is_empty(), "{:?}", output.faults_active);
        assert_eq!(ticks(&output, "n1", "n2", 2100..5900), 380, "{fault}");
    }
}

/// `tick` needs n1, so a core without n1 violates liveness.
#[test]
fn an_insufficient_core_fails_the_run() {
    let crash = || json!([{ "crash": { "at": "1s", "select": "n1" } }]);
    let record = run(with_core(&[2, 3], crash()));
    assert_eq!(record.verdict, Verdict::Fail);
    assert_eq!(record.property.as_deref(), Some("clients-finished"));
    assert_eq!(run(with_core(&[1, 2], crash())).verdict, Verdict::Pass);
}

fn raft_plan(text: &str) -> RunPlan {
    let registry = &crate::RUNNER.registry;
    match load_text(Path::new("raft.json"), text, &[], &crate::RUNNER.catalog) {
        Ok(loaded) => registry.plans(&loaded.scenario).expect("a plan").remove(0),
        Err(errors) => panic!("{errors}\n{text}"),
    }
}

/// Each seed heals a random majority. Faults on the other two hosts are permanent.
#[test]
fn raft_makes_progress_with_any_core() {
    let plan = raft_plan(
        r#"{ "format_version": 2, "name": "core", "protocol": "raft", "nodes": 5,
            "workloads": [{ "log": { "clients": 2, "rate": "40/s" } }],
            "faults": [ { "crash": { "at": "2s", "select": ["n1", "n2"], "lose": "reorder" } },
                { "partition": { "at": "2s", "isolate": ["n3"] } },
                { "pause": { "at": "2500ms", "select": "n4" } } ],
            "end": { "heal_at": "4s", "settle": "8s", "core_only": true } }"#,
    );
    let mut cores = BTreeSet::new();
    for seed in 0..12 {
        let output = plan.run(seed, &RunOptions::default());
        assert_eq!(output.record.verdict, Verdict::Pass, "{seed}: {:?}", output.record.message);
        let core = output.drawn.iter().find_map(|line| line.strip_prefix("core "));
        let core = core.expect("a core").to_owned();
        assert_eq!(core.split(' ').count(), 3);
        cores.insert(core);
    }
    assert!(cores.len() > 5, "{cores:?}");
}

/// Runs a scenario that always violates `calm`, so the verdict shows whether `calm` is checked.
fn calm(contract: &str, over: Value) -> RunRecord {
    let mut scenario = json!({ "contract": contract,
        "params": { "calm": 50, "tolerates": 1, "unpromised": ["calm"] },
        "faults": [{ "crash": { "at": "100ms", "select": "n3", "for": "100ms" } }] });
    for (key, value) in over.as_object().expect("an object") {
        scenario[key] = value.clone();
    }
    run(scenario)
}

#[test]
fn beyond_the_contract_only_promised_properties_are_checked() {
    let violated = |record: &RunRecord| record.property.clone().unwrap_or_default();
    let within = calm("within", json!({}));
    assert_eq!((within.verdict, violated(&within).as_str()), (Verdict::Fail, "calm"));
    assert_eq!(calm("beyond", json!({})).verdict, Verdict::Pass);
    // Only crashes disable the check of `calm`, and this run has none.
    let no_faults = calm("beyond", json!({ "faults": [] }));
    assert_eq!(no_faults.verdict, Verdict::Fail);
    // Here the protocol still promises `calm`.
    let promised = json!({ "params": { "calm": 50, "unpromised": ["clients-finished"] } });
    assert_eq!(violated(&calm("beyond", promised)), "calm");
    // A property is checked if the scenario expects its violation.
    let expected = json!({ "expect": { "violation": { "property": "calm", "within_seeds": 1 } } });
    assert_eq!(violated(&calm("beyond", expected)), "calm");
    // Crashes in a `random`, a script or a sequence also count.
    let random = json!([{ "random": { "from": "100ms", "until": "1s", "kinds": ["crash"],
        "times": [1, 1], "for": ["50ms", "100ms"] } }]);
    assert_eq!(calm("beyond", json!({ "faults": random })).verdict, Verdict::Pass);
    let script = json!([{ "wait": "50ms" }, { "repeat": { "times": 1, "steps": [
        { "crash": { "select": "n3", "for": "100ms" } } ] } }]);
    let scripted = calm("beyond", json!({ "faults": [], "script": script }));
    assert_eq!(scripted.verdict, Verdict::Pass, "{:?}", scripted.message);
    let nested = json!([{ "sequence": { "at": "100ms", "steps": [
        { "crash": { "select": "n3", "for": "100ms" } } ] } }]);
    assert_eq!(calm("beyond", json!({ "faults": nested })).verdict, Verdict::Pass);
}

#[test]
fn beyond_the_contract_liveness_is_checked_if_promised() {
    let mute = |unpromised: Value| {
        run(json!({ "contract": "beyond", "params": { "mute": true, "unpromised": unpromised },
            "optional_workloads": "the hosts are mute",
            "faults": [{ "crash": { "at": "100ms", "select": "n3", "for": "100ms" } }],
            "workloads": [{ "adds": { "clients": 1 } }],
            "end": { "heal_at": "1s", "settle": "5s" } }))
    };
    let promised = mute(json!([]));
    assert_eq!(promised.property.as_deref(), Some("clients-finished"));
    let unpromised = mute(json!(["clients-finished"]));
    assert_eq!((unpromised.verdict, unpromised.virtual_time_ns), (Verdict::Pass, 6_000_000_000));
}

/// A majority is down until the heal. Raft stays safe and makes progress after the heal.
#[test]
fn raft_survives_the_crash_of_a_majority() {
    let plan = raft_plan(
        r#"{ "format_version": 2, "name": "beyond", "protocol": "raft", "nodes": 5,
            "contract": "beyond",
            "workloads": [{ "log": { "clients": 2, "rate": "40/s" } }],
            "faults": [ { "crash": { "at": "2s", "select": "majority" } },
                { "random": { "from": "1s", "until": "4s", "kinds": ["crash"], "times": [3, 6],
                    "for": ["100ms", "1s"] } } ],
            "end": { "heal_at": "4s", "settle": "5s" }, "checks": ["log-consistent"] }"#,
    );
    for seed in 0..10 {
        let record = plan.run(seed, &RunOptions::default()).record;
        assert_eq!(record.verdict, Verdict::Pass, "{seed}: {:?}", record.message);
        assert!(record.faults["crash"] >= 2);
    }
}

#[test]
fn the_contract_limits_permanent_crashes() {
    let scenario = |over: &str| {
        format!(
            r#"{{ "format_version": 2, "name": "x", "protocol": "raft", "nodes": 5, {over}
                "end": {{ "heal_at": "9s", "settle": "9s" }} }}"#
        )
    };
    let accepted = |over: &str| {
        let catalog = crate::RUNNER.registry.clone().catalog();
        load_text(Path::new("x.json"), &scenario(over), &[], &catalog).is_ok()
    };
    let crash = |hosts: &str, lasts: &str| {
        format!(r#""faults": [ {{ "crash": {{ "at": "1s", "select": [{hosts}] {lasts} }} }} ],"#)
    };
    assert!(accepted(&crash(r#""n1", "n2""#, "")));
    assert!(!accepted(&crash(r#""n1", "n2", "n3""#, "")));
    // These hosts restart with their disks, so they only interrupt progress.
    assert!(accepted(&crash(r#""n1", "n2", "n3""#, r#", "for": "1s""#)));
    let beyond = crash(r#""n1", "n2", "n3""#, "") + r#""contract": "beyond","#;
    assert!(accepted(&beyond));
}

/// Three hosts of a standard protocol, healed at 5 s. `fields` add to that scenario.
fn standard(protocol: &str, fields: Value) -> Result<RunPlan, String> {
    let mut scenario = json!({ "format_version": 2, "name": "x", "protocol": protocol, "nodes": 3,
        "workloads": [], "end": { "heal_at": "5s", "settle": "30s" } });
    for (key, value) in fields.as_object().expect("an object") {
        scenario[key] = value.clone();
    }
    let registry = &crate::RUNNER.registry;
    let loaded = load_text(Path::new("x.json"), &scenario.to_string(), &[], &crate::RUNNER.catalog);
    let scenario = loaded.map_err(|errors| errors.to_string())?.scenario;
    Ok(registry.plans(&scenario).expect("a plan").remove(0))
}

fn assert_refused(protocol: &str, fields: Value, words: &str) {
    let error = standard(protocol, fields).err().expect("an error");
    assert!(error.contains(words), "{error}");
}

/// Runs a scenario that must pass. Returns why it has skipped `property`, if it has.
fn why_skipped(protocol: &str, fields: Value, property: &str) -> Option<String> {
    let record = standard(protocol, fields).unwrap().run(0, &RunOptions::default()).record;
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    record.checks.expect("a report").skipped.get(property).cloned()
}

fn with_drift(base: &str, faults: Value) -> Value {
    json!({ "params": { "reads": "lease", "clock_drift_ppm": 2000 }, "faults": faults,
        "hosts": [{ "select": "n1", "clock": { "drift": base } }] })
}

#[test]
fn a_base_drift_counts_as_the_fault_does() {
    let fault = |drift| json!([{ "clock_drift": { "at": "1s", "select": "n1", "drift": drift } }]);
    assert!(standard("raft", with_drift("-2000ppm", json!([]))).is_ok());
    assert!(standard("raft", with_drift("0ppm", fault("2000ppm"))).is_ok());
    let error = "hosts[0].clock.drift: `raft` does not tolerate a clock drift of 2001ppm";
    assert_refused("raft", with_drift("-2001ppm", json!([])), error);
    assert_refused("raft", with_drift("0ppm", fault("2001ppm")), "its limit is 2000ppm");
    // The fault adds to the base drift.
    assert_refused("raft", with_drift("1500ppm", fault("1500ppm")), "drift of 3000ppm");

    let mut beyond = with_drift("-200000ppm", json!([]));
    beyond["contract"] = json!("beyond");
    let reason = why_skipped("raft", beyond, "lease-disjoint");
    assert_eq!(reason.as_deref(), Some("not promised beyond the contract"));
}

#[test]
fn steps_of_the_wall_clock_differ_from_drift() {
    let step = json!([{ "clock_step": { "at": "2s", "select": "n1", "by": "5s" } }]);
    let freeze =
        |clock| json!([{ "clock_freeze": { "at": "2s", "select": "n1", "clock": clock } }]);
    assert!(standard("raft", with_drift("0ppm", step.clone())).is_ok());
    assert!(standard("raft", with_drift("0ppm", freeze("wall"))).is_ok());
    assert_refused("raft", with_drift("0ppm", freeze("both")), "clocks that stop");

    let gossip = json!({ "faults": step, "workloads": [{ "broadcast": { "rate": "5/s" } }] });
    assert_eq!(why_skipped("gossip", gossip, "reads-sound"), None);
}

#[test]
fn a_clock_must_stay_within_its_uncertainty() {
    let with = |clock| json!({ "hosts": [{ "select": "all", "clock": clock }] });
    assert!(standard("spanner", with(json!({ "uncertainty": {}, "drift": "200ppm" }))).is_ok());
    let drift = json!({ "uncertainty": {}, "drift": "300ppm" });
    assert_refused("spanner", with(drift), "clock.drift: `spanner` does not tolerate wrong wall");
    let offset = json!({ "uncertainty": {}, "offset": "50ms" });
    assert_refused("spanner", with(offset), "clock.offset: `spanner` does not tolerate wrong wall");
}

#[test]
fn the_options_of_single_hosts_count() {
    let leases = json!({
        "hosts": [{ "select": "n2", "params": { "reads": "lease" } }],
        "faults": [{ "clock_drift": { "at": "1s", "select": "n1", "drift": "50000ppm" } }],
    });
    assert_refused("raft", leases, "its limit is 500ppm");

    let clients = json!([{ "log": { "clients": 2, "rate": "20/s" } }]);
    let hosts = json!([{ "select": "n2", "params": { "noop": false } }]);
    let reason =
        why_skipped("raft", json!({ "hosts": hosts, "workloads": clients }), "clients-finished");
    assert!(reason.is_some_and(|reason| reason.contains("`noop`")));
}

/// The leader crashes just before the heal, so no client writes in the next term.
#[test]
fn a_protocol_can_waive_progress_for_some_options() {
    let reason = |noop: bool| {
        let fields = json!({ "params": { "noop": noop }, "checks": [],
            "workloads": [{ "log": { "clients": 2, "rate": "20/s" } }],
            "faults": [{ "crash": { "at": "4900ms", "select": "leader" } }] });
        why_skipped("raft", fields, "clients-finished")
    };
    assert!(reason(false).is_some_and(|reason| reason.starts_with("without `noop`")));
    assert_eq!(reason(true), None);
}

#[test]
fn a_waiver_applies_only_in_its_circumstances() {
    let reason = |pre_vote: bool, core_only: bool| {
        let fields = json!({ "params": { "pre_vote": pre_vote },
            "workloads": [{ "log": { "clients": 2, "rate": "20/s" } }],
            "end": { "heal_at": "2s", "settle": "5s", "core_only": core_only } });
        why_skipped("raft", fields, "clients-finished")
    };
    assert!(reason(false, true).is_some_and(|reason| reason.contains("outside of the core")));
    assert_eq!(reason(false, false), None);
    assert_eq!(reason(true, true), None);
}

/// A partial loss ends with the heal, so it is no reason to waive progress.
#[test]
fn only_a_total_loss_counts_as_a_partition() {
    let reason = |chance: &str| {
        let fields = json!({
            "workloads": [{ "transactions": { "clients": 2, "think_time": "300ms" } }],
            "faults": [{ "loss": { "at": "1s", "chance": chance } }],
            "end": { "heal_at": "2s", "settle": "10s", "core_only": true } });
        why_skipped("spanner", fields, "clients-finished")
    };
    assert!(reason("100%").is_some_and(|reason| reason.contains("a lasting cut")));
    assert_eq!(reason("30%"), None);
}
