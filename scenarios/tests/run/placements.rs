//! When faults start, how they wait for their selectors, and how `random` chooses them.

use seedbed_extent::extent;
use seedbed_scenarios::format::units::Nanos;
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceKind, Verdict};
use serde_json::{Value, json};

use super::{fault_lines, plan, run, traced};

fn times(faults: Value) -> Vec<(u64, String)> {
    fault_lines(&traced(json!({ "faults": faults })))
}

fn verdict(over: Value) -> (Verdict, Option<String>) {
    let record = run(over);
    (record.verdict, record.message)
}

#[test]
fn a_trigger_fires_once_after_its_delay() {
    let lines = times(json!([{ "pause": {
        "when": { "milestone": "heard" }, "after": "300ms", "select": "n1", "for": "50ms" } }]));
    assert_eq!(lines[0], (311, "pause n1 for 50ms".to_owned()));
    assert_eq!(lines[1], (361, "pause n1 ends".to_owned()));
    assert_eq!(lines.len(), 3, "expected start, end and heal: {lines:?}");
    let sent = times(json!([{ "pause": {
        "when": { "sent": { "kind": "tick", "count": 60 } }, "select": "n1", "for": "50ms" } }]));
    assert_eq!(sent[0].0, 100);
    let output = traced(json!({ "workloads": [{ "adds": { "clients": 1 } }], "faults": [
        { "pause": { "when": { "operations": 5 }, "select": "n2", "for": "50ms" } } ] }));
    let ended = super::lines(&output).iter().filter(|line| line.what == TraceKind::Ended);
    let fifth = ended.map(|line| line.time_ns / 1_000_000).nth(4);
    assert_eq!(Some(fault_lines(&output)[0].0), fifth);
}

#[test]
fn a_host_range_includes_both_ends() {
    let lines = times(json!([{ "pause": { "at": "600ms", "select": "n2..n3", "for": "50ms" } }]));
    assert_eq!(lines[0], (600, "pause n2 n3 for 50ms".to_owned()));
}

#[test]
fn every_repeats_a_fault() {
    let lines = times(json!([{ "pause": {
        "every": { "period": "300ms", "from": "100ms", "times": 3 }, "select": "n1",
        "for": "50ms" } }]));
    let begun: Vec<u64> =
        lines.iter().filter(|line| line.1.contains("for")).map(|line| line.0).collect();
    assert_eq!(begun, [100, 400, 700]);
    let record = run(json!({ "faults": [
        { "pause": { "every": "500ms", "select": "n1", "for": "50ms" } }] }));
    // The fault fires at 0.5, 1 and 1.5 s. The heal follows at 2 s.
    assert_eq!(record.faults["pause"], 3);
}

#[test]
fn a_sequence_runs_its_steps_in_order() {
    let lines = times(json!([{ "sequence": { "at": "200ms", "steps": [
        { "partition": { "isolate": "n1" } }, { "wait": "100ms" },
        { "crash": { "select": "n2" } }, { "wait": "150ms" },
        { "restart": { "select": "n2" } }, { "heal": {} } ] } }]));
    let expected = [
        (200, "isolate n1"),
        (300, "crash n2"),
        (450, "restart n2"),
        (450, "heal all"),
        (2000, "heal everything"),
    ];
    let found: Vec<(u64, &str)> = lines.iter().map(|(ms, text)| (*ms, text.as_str())).collect();
    assert_eq!(found, expected);
}

#[test]
fn a_fault_waits_up_to_five_seconds_for_its_selector() {
    // Two peers tick every 10 ms, so a host has received 300 ticks after 1.5 s.
    let waiting = |heard: u64, at: &str| {
        json!({ "params": { "seasoned": heard }, "end": { "heal_at": "9s", "settle": "2s" },
            "faults": [{ "pause": { "at": at, "select": "seasoned", "for": "50ms" } }] })
    };
    let output = traced(waiting(300, "500ms"));
    let at = fault_lines(&output)[0].0;
    assert!((1500..1520).contains(&at), "{at}");
    assert_eq!(output.record.verdict, Verdict::Pass);
    // Tick 1240 arrives at 6.2 s, but the fault waits only until 5.5 s.
    let (verdict, message) = verdict(waiting(1240, "500ms"));
    assert_eq!(verdict, Verdict::Unknown);
    assert_eq!(message.as_deref(), Some("faults[0].pause never took effect"));
}

#[test]
fn a_fault_without_effect_makes_the_run_unknown() {
    let crash_twice = |optional: Value| {
        let mut second = json!({ "at": "600ms", "select": "n1", "for": "50ms" });
        if !optional.is_null() {
            second["optional"] = optional;
        }
        json!({ "faults": [
            { "crash": { "at": "500ms", "select": "n1", "for": "500ms" } }, { "crash": second } ] })
    };
    let message = Some("faults[1].crash never took effect".to_owned());
    assert_eq!(verdict(crash_twice(Value::Null)), (Verdict::Unknown, message));
    assert_eq!(verdict(crash_twice(json!("it may be down"))).0, Verdict::Pass);
    let never = json!({ "faults": [
        { "crash": { "when": { "milestone": "never" }, "select": "n1", "for": "50ms" } }] });
    let message = "faults[0].crash waited for a condition that was never met".to_owned();
    assert_eq!(verdict(never), (Verdict::Unknown, Some(message)));
    // The trigger fires, but the heal cancels the fault before it is due. That is not unknown.
    let pending = json!({ "faults": [{ "crash": {
        "when": { "milestone": "heard" }, "after": "1995ms", "select": "n1", "for": "50ms" } }] });
    assert_eq!(verdict(pending).0, Verdict::Pass);
}

fn random(kinds: Value, over: Value) -> Value {
    let mut scenario = json!({ "faults": [{ "random": { "from": "100ms", "until": "1500ms",
        "kinds": kinds, "times": [0, 3], "for": ["50ms", "100ms"] } }] });
    for (key, value) in over.as_object().expect("an object") {
        scenario[key] = value.clone();
    }
    scenario
}

#[test]
fn every_seed_generates_at_least_one_fault() {
    let kinds = [
        "crash",
        "pause",
        "slow",
        "clock_step",
        "clock_drift",
        "clock_strobe",
        "clock_freeze",
        "partition",
        "partial_partition",
        "clog",
        "swizzle_clog",
        "loss",
        "duplicate",
        "reorder",
        "delay",
    ];
    for kind in kinds {
        let plan = plan(random(json!([kind]), json!({})));
        let mut counts = std::collections::BTreeSet::new();
        for seed in 0..extent(12, 30) {
            let output = plan.run(seed, &RunOptions::default());
            let count = output.record.faults.get(kind).copied().unwrap_or(0);
            assert!((1..=3).contains(&count), "seed {seed}: {count} of {kind}");
            assert_eq!(output.drawn.len() as u64, count, "{:?}", output.drawn);
            assert_eq!(output.record.verdict, Verdict::Pass);
            counts.insert(count);
        }
        assert_eq!(counts.len(), 3, "the number of faults must depend on the seed");
    }
}

#[test]
fn random_crashes_stay_within_the_tolerance() {
    let storm = |tolerates: u64| {
        json!({ "contract": "within", "nodes": 5, "params": { "tolerates": tolerates },
            "faults": [{ "random": { "from": "100ms", "until": "1500ms", "kinds": ["crash"],
                "times": [8, 8], "for": ["200ms", "300ms"] } }] })
    };
    let tolerant = traced(storm(2));
    let mut down: u64 = 0;
    let mut most = 0;
    for line in super::lines(&tolerant) {
        match line.what {
            TraceKind::Crash | TraceKind::ProcessCrash => down += 1,
            TraceKind::Boot if line.incarnation != Some(1) => down -= 1,
            _ => {}
        }
        most = most.max(down);
    }
    assert_eq!(most, 2);
    assert_eq!(tolerant.record.faults["crash"], 8, "postponed crashes must still happen");
    let none = run(storm(0));
    assert_eq!((none.verdict, none.faults.get("crash")), (Verdict::Unknown, None));
    assert_eq!(
        none.message.as_deref(),
        Some("faults[0].random generated no fault that took effect")
    );
}

#[test]
fn random_faults_affect_only_the_selected_hosts() {
    let plan = plan(json!({ "faults": [{ "random": { "from": "100ms", "until": "1500ms",
        "kinds": ["crash", "pause"], "times": [3, 5], "for": ["50ms", "100ms"],
        "select": ["n2"] } }] }));
    for seed in 0..10 {
        for line in plan.run(seed, &RunOptions::default()).drawn {
            let expected = ["crash n2 at", "kill n2 at", "pause n2 at"];
            assert!(expected.iter().any(|start| line.starts_with(start)), "{line}");
        }
    }
}

#[test]
fn random_partial_partitions_use_every_form() {
    let plan = plan(json!({ "nodes": 5, "faults": [{ "random": { "from": "100ms",
        "until": "1500ms", "kinds": ["partial_partition"], "times": [4, 4],
        "for": ["50ms", "100ms"] } }] }));
    let mut counts = [0; 3];
    for seed in 0..20 {
        for line in plan.run(seed, &RunOptions::default()).drawn {
            let forms = ["bridged by", "ring of majorities", "one-way"];
            let form = forms.iter().position(|form| line.contains(form)).expect(&line);
            counts[form] += 1;
        }
    }
    assert_eq!(counts.iter().sum::<u32>(), 80);
    assert!(counts.iter().all(|count| (14..40).contains(count)), "{counts:?}");
}

/// The start and end of each generated fault, in nanoseconds, sorted.
fn intervals(output: &RunOutput) -> Vec<(u64, u64)> {
    let ns = |text: &str| Nanos::parse(text).expect(text).0;
    let times = output.drawn.iter().map(|line| {
        let (_, times) = line.rsplit_once(" at ").expect("a time");
        let (at, lasts) = times.split_once(" for ").expect("a duration");
        (ns(at), ns(at) + ns(lasts))
    });
    let mut found: Vec<(u64, u64)> = times.collect();
    found.sort_unstable();
    found
}

#[test]
fn vary_density_gives_some_seeds_fewer_and_shorter_faults() {
    let plan = plan(json!({ "faults": [{ "random": { "from": "100ms", "until": "1500ms",
        "kinds": ["loss"], "times": [8, 8], "for": ["1ms", "80ms"], "vary_density": true } }] }));
    let mut counts = std::collections::BTreeSet::new();
    for seed in 0..30 {
        let found = intervals(&plan.run(seed, &RunOptions::default()));
        let longest = found.len() as u64 * 10_000_000;
        assert!(found.iter().all(|(start, end)| end - start <= longest), "{found:?}");
        counts.insert(found.len());
    }
    assert_eq!(Vec::from_iter(counts), [2, 4, 8]);
}

/// The short runs of `seedbed test` heal soon after that quarter, and some had no fault at all.
#[test]
fn vary_density_keeps_a_fault_in_the_first_quarter() {
    let plan = plan(json!({ "faults": [{ "random": { "from": "100ms", "until": "1300ms",
        "kinds": ["loss"], "times": [4, 4], "for": ["1ms", "80ms"], "vary_density": true } }] }));
    for seed in 0..30 {
        let (first_start, _) = intervals(&plan.run(seed, &RunOptions::default()))[0];
        assert!(first_start <= 400_000_000, "seed {seed} begins at {first_start} ns");
    }
}

#[test]
fn stable_keeps_a_gap_between_random_faults() {
    let storm = |kinds: Value, stable: Value| {
        let mut random = json!({ "from": "100ms", "until": "8s", "kinds": kinds,
            "times": [12, 12], "for": ["100ms", "300ms"] });
        if !stable.is_null() {
            random["stable"] = stable;
        }
        plan(
            json!({ "faults": [{ "random": random }], "end": { "heal_at": "9s", "settle": "2s" } }),
        )
    };
    // A random crash may wait for a write, so it can start later than scheduled.
    let (waiting, kinds) = (json!(["pause", "crash", "clog"]), json!(["pause", "clog"]));
    let (stable, free) = (storm(kinds.clone(), json!("500ms")), storm(kinds, Value::Null));
    let waiting = storm(waiting, json!("500ms"));
    let are_apart =
        |found: &[(u64, u64)]| found.windows(2).all(|pair| pair[1].0 >= pair[0].1 + 500_000_000);
    let mut overlapped = 0;
    for seed in 0..20 {
        let output = stable.run(seed, &RunOptions::default());
        assert_eq!(output.record.verdict, Verdict::Pass);
        let found = intervals(&output);
        assert!(are_apart(&found), "seed {seed}: {found:?}");
        let with_crashes = intervals(&waiting.run(seed, &RunOptions::default()));
        assert!(are_apart(&with_crashes), "seed {seed}: {with_crashes:?}");
        assert!((6..=12).contains(&found.len()), "{found:?}");
        assert!(found.iter().all(|(at, _)| *at < 8_000_000_000));
        let free = intervals(&free.run(seed, &RunOptions::default()));
        // `stable` neither delays nor changes the first fault.
        assert_eq!(free[0], found[0]);
        overlapped += free.windows(2).filter(|pair| pair[1].0 < pair[0].1 + 500_000_000).count();
    }
    assert!(overlapped > 20, "{overlapped}");
}

#[test]
fn a_very_long_stable_period_leaves_one_fault() {
    let plan = plan(json!({ "faults": [{ "random": { "from": "100ms", "until": "1500ms",
        "kinds": ["pause"], "times": [3, 6], "for": ["50ms", "100ms"], "stable": "1h" } }] }));
    for seed in 0..10 {
        let record = plan.run(seed, &RunOptions::default()).record;
        assert_eq!((record.verdict, record.faults["pause"]), (Verdict::Pass, 1));
    }
}

#[test]
fn random_faults_are_independent_of_other_faults() {
    let storm = json!({ "random": { "name": "storm", "from": "100ms", "until": "1500ms",
        "kinds": ["crash", "pause", "partition"], "times": [3, 5], "for": ["50ms", "100ms"] } });
    let other = json!({ "loss": { "at": "1900ms", "chance": "10%", "for": "10ms" } });
    let drawn =
        |faults: Value| plan(json!({ "faults": faults })).run(3, &RunOptions::default()).drawn;
    assert_eq!(drawn(json!([storm])), drawn(json!([other, storm])));
}
