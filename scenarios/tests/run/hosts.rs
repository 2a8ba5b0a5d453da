//! Host and clock faults, observed through the ticks that each host sends every 10 ms.

use std::collections::BTreeSet;

use seedbed_scenarios::run::{RunOptions, RunOutput, TraceKind, Verdict};
use serde_json::{Value, json};

use super::{fault_lines, is_named, lines, plan, run, ticks, traced};

/// A run with these faults and a client.
fn with(faults: Value) -> RunOutput {
    let output = traced(json!({ "faults": faults, "workloads": [{ "adds": { "clients": 1 } }] }));
    assert_eq!(output.record.verdict, Verdict::Pass, "{:?}", output.record.message);
    output
}

fn with_one(fault: Value) -> RunOutput {
    with(json!([fault]))
}

/// The times, in milliseconds, of a host's trace lines of type `what`, such as `boot`.
fn times_of(output: &RunOutput, what: TraceKind, host: &str) -> Vec<u64> {
    let events = lines(output).iter();
    let events = events.filter(|line| line.what == what && is_named(line.host, host));
    events.map(|line| line.time_ns / 1_000_000).collect()
}

fn ok_operations(output: &RunOutput) -> u64 {
    output.record.operations.ok
}

#[test]
fn a_slow_host_ticks_late_and_answers_late() {
    let quick = with(json!([]));
    let slow = with_one(json!({ "slow":
        { "at": "500ms", "select": "n1", "handler_time": "4ms", "speed": 0.5, "for": "1s" } }));
    // Each timer and each message takes 8 ms, so n1 cannot send 100 ticks per second.
    assert_eq!(ticks(&quick, "n1", "n2", 600..1400), 80);
    assert!(ticks(&slow, "n1", "n2", 600..1400) < 50);
    assert!(ok_operations(&slow) < ok_operations(&quick));
    assert_eq!(slow.record.faults["slow"], 1);
    assert!(ticks(&slow, "n2", "n3", 600..1400) == 80);
}

#[test]
fn a_lower_speed_needs_a_nonzero_step_time() {
    let fault = json!([{ "slow": { "at": "500ms", "select": "n1", "speed": 0.1, "for": "1s" } }]);
    let record = run(json!({ "faults": fault.clone() }));
    assert_eq!(record.verdict, Verdict::Unknown, "{:?}", record.message);
    assert!(record.message.is_some_and(|message| message.contains("handler_time")));
    let hosts = json!([{ "select": "n1", "handler_time": "100us" }]);
    let record = run(json!({ "faults": fault, "hosts": hosts }));
    assert_eq!((record.verdict, record.faults["slow"]), (Verdict::Pass, 1));
}

#[test]
fn cpu_settings_slow_a_host_down() {
    let hosts = json!([{ "select": "n2", "cpu": "50%", "handler_time": "20ms" }]);
    let output = traced(json!({ "hosts": hosts }));
    // A step takes 40 ms, so n2 runs at most 50 steps in 2 s.
    assert!(ticks(&output, "n2", "n1", 0..2000) <= 50);
    assert_eq!(ticks(&output, "n1", "n3", 0..2000), 199);
}

#[test]
fn a_host_that_leaves_stays_down_until_join_or_restart() {
    let output = with_one(json!({ "leave": { "at": "500ms", "select": "n3" } }));
    assert_eq!(times_of(&output, TraceKind::Stopped, "n3"), [500]);
    assert_eq!(
        times_of(&output, TraceKind::Boot, "n3"),
        [0],
        "heal does not restart a host that left"
    );
    let back = with(json!([
        { "leave": { "at": "500ms", "select": "n3" } },
        // `all` excludes hosts that have left.
        { "pause": { "at": "600ms", "select": "all", "for": "100ms" } },
        { "join": { "at": "1s", "select": "n3" } },
    ]));
    assert_eq!(times_of(&back, TraceKind::Boot, "n3"), [0, 1000]);
    assert_eq!(ticks(&back, "n3", "n1", 1000..1900), 89);
    let faults = fault_lines(&back);
    assert_eq!(faults[0], (500, "leave n3".to_owned()));
    assert_eq!(faults[1], (600, "pause n1 n2 for 100ms".to_owned()));
    let again = with(json!([
        { "leave": { "at": "500ms", "select": "n3" } },
        { "restart": { "at": "1s", "select": "n3" } },
    ]));
    assert_eq!(times_of(&again, TraceKind::Boot, "n3"), [0, 1000]);
}

#[test]
fn a_spare_does_not_run_or_match_all_until_it_joins() {
    let output = traced(json!({ "spare": 2, "faults": [
        { "pause": { "at": "200ms", "select": "all", "for": "100ms" } },
        { "join": { "at": "500ms", "select": "n4" } },
        { "pause": { "at": "700ms", "select": "all", "for": "100ms" } },
        { "crash": { "at": "900ms", "select": "n4" } },
    ] }));
    assert_eq!(output.record.verdict, Verdict::Pass, "{:?}", output.record.message);
    let faults = fault_lines(&output);
    assert_eq!(faults[0].1, "pause n1 n2 n3 for 100ms");
    assert_eq!(faults[2], (500, "join n4".to_owned()));
    assert_eq!(faults[3].1, "pause n1 n2 n3 n4 for 100ms");
    // n4 knows the other hosts, but they do not know n4. The heal restarts it.
    assert_eq!(ticks(&output, "n4", "n1", 500..695), 19);
    assert_eq!(ticks(&output, "n1", "n4", 0..4000), 0);
    assert_eq!(times_of(&output, TraceKind::Boot, "n4"), [500, 2000]);
    assert_eq!(times_of(&output, TraceKind::Boot, "n5"), Vec::<u64>::new());
}

#[test]
fn a_lost_disk_is_blank() {
    for (fault, blank) in [
        (json!({ "crash": { "at": "1s", "select": "n1", "for": "100ms" } }), false),
        (
            json!({ "crash":
                { "at": "1s", "select": "n1", "lose": "everything", "for": "100ms" } }),
            true,
        ),
    ] {
        let options = RunOptions { show: vec!["n1".to_owned()], ..RunOptions::default() };
        let scenario = json!({ "faults": [fault], "workloads": [{ "adds": { "clients": 1 } }],
                "end": { "heal_at": "1200ms", "settle": "2s" } });
        let output = plan(scenario).run(7, &options);
        let last = output.shown[0].1["last"].as_u64().expect("a number");
        let ok = output.record.operations.ok;
        assert_eq!(last < ok, blank, "n1 kept {last} of {ok} additions");
    }
    // A restart can also erase the disk.
    let output = traced(json!({ "faults": [
        { "crash": { "at": "1s", "select": "n1" } },
        { "restart": { "at": "1100ms", "select": "n1", "disk": "blank" } },
    ], "workloads": [{ "adds": { "clients": 1 } }] }));
    assert_eq!(output.record.faults["restart"], 1);
    let next = lines(&output).iter().find(|line| {
        line.what == TraceKind::Sent && line.time_ns > 1_100_000_000 && line.text.contains("Added")
    });
    assert!(next.is_some_and(|line| line.text.contains("index: 1,")), "{next:?}");
}

#[test]
fn a_rolling_restart_changes_params_host_by_host() {
    let output = with_one(json!({ "rolling_restart": { "at": "500ms", "select": "all",
        "params": { "seasoned": 3 }, "down": "100ms", "gap": "200ms" } }));
    for (host, stops) in [("n1", 500), ("n2", 800), ("n3", 1100)] {
        let boots = times_of(&output, TraceKind::Boot, host);
        assert_eq!(times_of(&output, TraceKind::Stopped, host).len(), 1);
        assert!(
            times_of(&output, TraceKind::Stopped, host)[0] - stops <= 20,
            "a host must stop within 20 ms, including its final sync"
        );
        assert_eq!(boots, [0, stops + 100]);
    }
    assert_eq!(output.record.faults["rolling_restart"], 1);
    // n1 boots with the new params at 600 ms and soon receives three ticks.
    let seasoned = output.record.milestones["seasoned"];
    assert!((600_000_000..640_000_000).contains(&seasoned), "{seasoned}");
    // The heal ends the rolling restart, and no host stays down.
    let cut = traced(json!({ "faults": [{ "rolling_restart": { "at": "1900ms", "select": "all",
        "down": "5s" } }] }));
    assert_eq!(times_of(&cut, TraceKind::Boot, "n1"), [0, 2000]);
    assert_eq!(times_of(&cut, TraceKind::Stopped, "n2"), Vec::<u64>::new());
    // A plain restart can also change params.
    let record = run(json!({ "faults": [
        { "crash": { "at": "500ms", "select": "n2" } },
        { "restart": { "at": "600ms", "select": "n2", "params": { "seasoned": 3 } } } ] }));
    assert!(record.milestones["seasoned"] > 600_000_000);
}

#[test]
fn invalid_restart_params_are_refused() {
    use seedbed_scenarios::format::load_text;
    let text = r#"{ "format_version": 2, "name": "x", "protocol": "raft", "nodes": 3,
        "hosts": [ { "select": "n2", "params": { "election_timeout": ["1s", "2s"] } } ],
        "faults": [ { "sequence": { "at": "1s", "steps": [ { "rolling_restart": { "select": "all",
            "params": { "election_timeout": ["3s", "2s"] } } } ] } } ],
        "end": { "heal_at": "5s", "settle": "30s" } }"#;
    let loaded = load_text(std::path::Path::new("x.json"), text, &[], &crate::RUNNER.catalog);
    let errors = loaded.expect_err("the params are invalid").to_string();
    let place = "faults[0].sequence.steps[0].rolling_restart.params.election_timeout";
    assert!(errors.contains(place), "{errors}");
}

#[test]
fn a_crash_can_wait_for_a_write_send_or_step() {
    // n1 writes only when it handles a client request.
    let written = with_one(json!({ "crash":
        { "at": "500ms", "select": "n1", "in": "write", "for": "100ms" } }));
    let crash = times_of(&written, TraceKind::Crash, "n1");
    assert_eq!((crash.len(), written.record.faults["crash"]), (1, 1));
    assert!(crash[0] < 600, "{crash:?}");
    assert_eq!(
        times_of(&written, TraceKind::Boot, "n1"),
        [0, crash[0] + 100],
        "`for` counts from the crash"
    );
    assert!(fault_lines(&written)[1].1.starts_with("crash n1 in a write takes effect for 100ms"));

    let sent = with_one(json!({ "crash":
        { "at": "500ms", "select": "n1", "in": "send", "kind": "added", "for": "100ms" } }));
    let at = times_of(&sent, TraceKind::Crash, "n1")[0];
    let added = |output: &RunOutput, ms: u64| {
        lines(output)
            .iter()
            .filter(|line| line.what == TraceKind::Sent && line.text.contains("Added"))
            .filter(|line| line.time_ns / 1_000_000 == ms)
            .count()
    };
    assert_eq!(added(&sent, at), 1, "the crash must interrupt the broadcast");

    let stepped = with_one(json!({ "crash":
        { "at": "500ms", "select": "n2", "in": "handler", "for": "100ms" } }));
    assert_eq!(times_of(&stepped, TraceKind::Crash, "n2"), [500], "n2 must crash at its next tick");
}

#[test]
fn a_crash_in_a_write_has_no_effect_without_a_write() {
    let record = run(json!({ "faults": [
        { "crash": { "at": "500ms", "select": "n2", "in": "write", "for": "100ms" } } ],
        "end": { "heal_at": "7s", "settle": "2s" } }));
    assert_eq!(record.verdict, Verdict::Unknown, "{:?}", record.message);
    assert_eq!(record.faults.get("crash"), None);
    // The same crash passes if it is `optional`, and no host goes down.
    let healed = run(json!({ "faults": [{ "crash":
        { "at": "1900ms", "select": "n2", "in": "write", "optional": "n2 never writes" } }] }));
    assert_eq!(healed.verdict, Verdict::Pass);
    assert_eq!(healed.messages.host_down, 0);
}

#[test]
fn half_of_the_random_crashes_are_kills_and_half_wait_for_the_disk() {
    let scenario = json!({ "workloads": [{ "adds": { "clients": 3 } }],
        "faults": [{ "random": { "from": "100ms", "until": "1400ms", "kinds": ["crash"],
            "select": "n1", "times": [1, 1], "for": ["50ms", "60ms"] } }] });
    let plan = plan(scenario);
    let mut drawn = Vec::new();
    for seed in 0..200 {
        let output = plan.run(seed, &RunOptions::default());
        assert_eq!(output.record.faults["crash"], 1);
        drawn.extend(output.drawn);
    }
    let count = |text: &str| drawn.iter().filter(|line| line.contains(text)).count();
    // Each range allows three standard deviations.
    assert!((79..=121).contains(&count("kill n1")), "{drawn:?}");
    assert!((79..=121).contains(&count("n1 at")), "{drawn:?}");
    assert!((32..=68).contains(&count("n1 in a write")), "{drawn:?}");
    assert!((32..=68).contains(&count("n1 between disk calls")), "{drawn:?}");
}

#[test]
fn random_crashes_use_the_given_models_and_points() {
    for (lose, points, allowed) in [
        ("nothing", json!([]), ["kill n1 at"].as_slice()),
        ("reorder", json!(["send"]), &["crash n1 at", "crash n1 after a send at"]),
    ] {
        let plan = plan(json!({ "faults": [{ "random": { "from": "100ms", "until": "1400ms",
            "kinds": ["crash"], "select": "n1", "times": [1, 1], "for": ["50ms", "60ms"],
            "lose": [lose], "in": points } }] }));
        let mut seen = BTreeSet::new();
        for seed in 0..20 {
            let drawn = plan.run(seed, &RunOptions::default()).drawn.remove(0);
            seen.insert(allowed.iter().position(|start| drawn.starts_with(start)).expect(&drawn));
        }
        assert_eq!(seen.len(), allowed.len());
    }
}

#[test]
fn only_monotonic_clock_faults_affect_timers() {
    let fast = with_one(json!({ "clock_drift":
        { "at": "500ms", "select": "n1", "drift": "900000ppm", "for": "1s" } }));
    let ticks_in = |output: &RunOutput, range| ticks(output, "n1", "n2", range);
    assert!(ticks_in(&fast, 500..1500).abs_diff(190) <= 1);
    assert!(ticks_in(&fast, 1500..1900).abs_diff(40) <= 1);
    let frozen =
        with_one(json!({ "clock_freeze": { "at": "500ms", "select": "n1", "for": "500ms" } }));
    assert_eq!(ticks_in(&frozen, 502..1000), 0);
    assert!(ticks_in(&frozen, 1000..1500).abs_diff(50) <= 1);
    // Timers do not use the wall clock.
    for fault in [
        json!({ "clock_freeze": { "at": "500ms", "select": "n1", "clock": "wall", "for": "1s" } }),
        json!({ "clock_step": { "at": "500ms", "select": "n1", "by": "-5s" } }),
        json!({ "clock_strobe":
            { "at": "500ms", "select": "n1", "by": "1s", "period": "10ms", "for": "1s" } }),
    ] {
        let output = with_one(fault);
        assert_eq!(ticks_in(&output, 500..1500), 100);
        assert_eq!(output.record.faults.values().sum::<u64>(), 1);
    }
}

#[test]
fn a_heal_ends_clock_and_cpu_faults() {
    for fault in [
        json!({ "clock_drift": { "at": "500ms", "select": "n1", "drift": "-900000ppm" } }),
        json!({ "clock_freeze": { "at": "500ms", "select": "n1" } }),
        json!({ "slow": { "at": "500ms", "select": "n1", "handler_time": "30ms" } }),
    ] {
        for faults in [
            json!([fault.clone(), { "heal": { "at": "1s", "select": "n1" } }]),
            json!([fault.clone(), { "heal": { "at": "1s" } }]),
        ] {
            let output = with(faults);
            assert!(ticks(&output, "n1", "n2", 600..990) < 20, "{fault}");
            assert!(ticks(&output, "n1", "n2", 1200..1700) >= 49, "{fault}");
        }
        let output = with(json!([fault.clone()]));
        assert!(ticks(&output, "n1", "n2", 2300..2800) >= 49, "{fault}");
    }
}

#[test]
fn buggify_is_off_by_default_and_recorded_when_it_fires() {
    let raft = |buggify: &str| {
        let text = format!(
            r#"{{ "format_version": 2, "name": "x", "protocol": "raft", "nodes": 3, {buggify}
            "workloads": [ {{ "log": {{ "clients": 2, "rate": "40/s" }} }} ],
            "end": {{ "heal_at": "3s", "settle": "5s" }} }}"#
        );
        let registry = &crate::RUNNER.registry;
        let path = std::path::Path::new("x.json");
        let loaded = seedbed_scenarios::format::load_text(path, &text, &[], &crate::RUNNER.catalog);
        let scenario = loaded.unwrap_or_else(|errors| panic!("{errors}")).scenario;
        registry.plans(&scenario).expect("a plan").remove(0)
    };
    let record = |buggify: &str, seed: u64| raft(buggify).run(seed, &RunOptions::default()).record;
    assert!(record("", 1).faults.is_empty());
    assert_eq!(record("", 1).digest, record("\"buggify\": false,", 1).digest);
    let all = record("\"buggify\": { \"on\": 1, \"fires\": \"50%\" },", 1);
    assert_eq!(all.verdict, Verdict::Pass, "{:?}", all.message);
    for place in ["append-one", "skip-heartbeat", "shortest-election-timeout"] {
        assert!(all.faults[&format!("buggify:{place}")] > 0, "{:?}", all.faults);
    }
    let mut on = 0;
    for seed in 0..40 {
        let record = record("\"buggify\": true,", seed);
        assert_eq!(record.verdict, Verdict::Pass, "seed {seed}: {:?}", record.message);
        on += record.faults.len();
    }
    // Expect about a quarter of the 120 buggify sites to be on (40 seeds with 3 sites each).
    assert!((16..=44).contains(&on), "{on}");
}

#[test]
fn a_range_matches_spare_hosts_like_a_list() {
    let faults = |select: Value| {
        let output = traced(json!({ "spare": 2, "faults": [
            { "partition": { "at": "200ms", "isolate": select, "for": "100ms" } },
            { "join": { "at": "500ms", "select": select } },
        ] }));
        assert_eq!(times_of(&output, TraceKind::Boot, "n5"), [500]);
        fault_lines(&output)
    };
    assert_eq!(faults(json!("n4..n5")), faults(json!(["n4", "n5"])));
}
