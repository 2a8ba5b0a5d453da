//! Random faults with a `trigger`.

use seedbed_extent::extent;
use seedbed_scenarios::run::{RunOptions, RunOutput, TraceLevel};
use serde_json::{Value, json};

use crate::run::{fault_lines, plan, ticks};

/// A scenario with one fault of 100 ms, which waits from 105 ms on.
fn scenario(kind: &str, on: &str, hits: &str) -> Value {
    json!({ "faults": [{ "random": {
        "from": "105ms", "until": "106ms", "kinds": [kind], "times": [1, 1],
        "for": ["100ms", "100ms"], "optional": "the event may not occur",
        "trigger": { "on": [on], "hits": [hits] },
    }}]})
}

fn random(scenario: &mut Value) -> &mut Value {
    &mut scenario["faults"][0]["random"]
}

/// The runs of 20 seeds in which a fault fired.
fn struck_runs(scenario: Value) -> Vec<RunOutput> {
    let plan = plan(scenario);
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    let mut runs: Vec<_> = (0..extent(8, 20)).map(|seed| plan.run(seed, &options)).collect();
    runs.retain(|output| !strikes(output).is_empty());
    assert!(runs.len() >= extent(4, 10), "only {} runs had a fault", runs.len());
    runs
}

/// The time in milliseconds and the text of each triggered fault.
fn strikes(output: &RunOutput) -> Vec<(u64, String)> {
    let mut lines = fault_lines(output);
    lines.retain(|(_, text)| text.contains("(when") && text.contains(" for "));
    lines
}

fn hosts_in(text: &str) -> Vec<&str> {
    text.split(' ').filter(|word| ["n1", "n2", "n3"].contains(word)).collect()
}

#[test]
fn a_milestone_or_a_new_role_triggers_a_fault_at_its_host() {
    for (on, time, cause) in
        [("milestone", 501, "reaches seasoned"), ("role", 700, "becomes senior")]
    {
        let mut scenario = scenario("pause", on, "host");
        scenario["params"] = json!({ "seasoned": 100, "senior": 70 });
        for output in struck_runs(scenario) {
            let (at, text) = &strikes(&output)[0];
            let host = hosts_in(text)[0];
            assert_eq!(*text, format!("pause {host} (when {host} {cause}) for 100ms"));
            assert_eq!(*at, time);
            let other = if host == "n1" { "n2" } else { "n1" };
            assert_eq!(ticks(&output, other, host, at + 2..at + 100), 0);
        }
    }
}

#[test]
fn a_write_triggers_a_fault_at_the_writer_or_at_a_peer() {
    for hits in ["host", "peer"] {
        let mut scenario = scenario("pause", "disk", hits);
        scenario["workloads"] = json!([{ "adds": { "clients": 1 } }]);
        for output in struck_runs(scenario) {
            let (_, text) = &strikes(&output)[0];
            assert!(text.contains("when n1 changes a file"), "{text}");
            assert_eq!(text.starts_with("pause n1"), hits == "host", "{text}");
        }
    }
}

#[test]
fn a_fault_of_a_link_hits_the_message_that_triggers_it() {
    for kind in ["loss", "delay"] {
        for output in struck_runs(scenario(kind, "message", "link")) {
            let (at, text) = &strikes(&output)[0];
            let hosts = hosts_in(text);
            assert_eq!(hosts[0], hosts[2], "{text}");
            assert_eq!(ticks(&output, hosts[0], hosts[1], *at..at + 10), 0, "{text}");
            assert_eq!(ticks(&output, hosts[1], hosts[0], *at..at + 10), 1, "{text}");
        }
    }
}

#[test]
fn a_partition_or_clog_blocks_either_direction_of_a_link() {
    for kind in ["partition", "clog"] {
        let mut blocks_answer = Vec::new();
        for output in struck_runs(scenario(kind, "message", "link")) {
            let (at, text) = &strikes(&output)[0];
            let hosts = hosts_in(text);
            assert_eq!(ticks(&output, hosts[0], hosts[1], at + 10..at + 20), 0, "{text}");
            assert_eq!(ticks(&output, hosts[1], hosts[0], at + 10..at + 20), 1, "{text}");
            blocks_answer.push(hosts[1] == hosts[2]);
        }
        assert!(blocks_answer.contains(&true) && blocks_answer.contains(&false));
    }
}

#[test]
fn a_crash_can_interrupt_the_broadcast_that_triggers_it() {
    let mut scenario = scenario("crash", "message", "host");
    random(&mut scenario)["in"] = json!(["handler"]);
    let mut runs = struck_runs(scenario);
    runs.retain(|output| strikes(output)[0].1.contains("after a send"));
    assert!(!runs.is_empty());
    for output in runs {
        let (at, text) = &strikes(&output)[0];
        let copies =
            ["n1", "n2", "n3"].map(|to| ticks(&output, hosts_in(text)[0], to, *at..at + 5));
        assert_eq!(copies.iter().sum::<usize>(), 1, "{text}");
    }
}

#[test]
fn rare_messages_trigger_about_as_many_faults_as_frequent_ones() {
    let mut scenario = scenario("clog", "message", "link");
    scenario["nodes"] = json!(9);
    scenario["workloads"] = json!([{ "adds": { "clients": 1 } }]);
    let runs = struck_runs(scenario);
    // Nine of ten events are ticks.
    let on_ticks = runs.iter().filter(|output| strikes(output)[0].1.contains("`tick`")).count();
    assert!(3 * on_ticks < 2 * runs.len(), "{on_ticks} of {}", runs.len());
}

#[test]
fn after_delays_some_faults_but_never_beyond_the_heal() {
    let mut scenario = scenario("pause", "role", "host");
    scenario["params"] = json!({ "senior": 190 });
    random(&mut scenario)["times"] = json!([20, 20]);
    random(&mut scenario)["trigger"]["after"] = json!("1s");
    let times: Vec<u64> =
        struck_runs(scenario).iter().flat_map(strikes).map(|(at, _)| at).collect();
    assert!(times.iter().all(|at| (1900..2000).contains(at)), "{times:?}");
    assert!(times.contains(&1900) && times.iter().any(|at| *at > 1900), "{times:?}");
}

#[test]
fn again_hits_a_recovering_host_within_the_tolerance() {
    let mut scenario = scenario("crash", "message", "host");
    scenario["contract"] = json!("within");
    scenario["params"] = json!({ "tolerates": 1 });
    random(&mut scenario)["times"] = json!([8, 8]);
    random(&mut scenario)["in"] = json!([]);
    random(&mut scenario)["trigger"] =
        json!({ "on": ["message", "milestone"], "hits": ["host"], "again": "100%" });
    let runs = struck_runs(scenario);
    for strikes in runs.iter().map(strikes) {
        assert!(strikes.windows(2).all(|pair| pair[1].0 >= pair[0].0 + 100), "{strikes:?}");
    }
    assert!(runs.iter().flat_map(strikes).any(|(_, text)| text.contains("reaches restarted")));
}

#[test]
fn only_keeps_a_fault_that_follows_an_omitted_one() {
    let mut scenario = scenario("loss", "message", "link");
    random(&mut scenario)["times"] = json!([2, 2]);
    random(&mut scenario)["trigger"]["again"] = json!("100%");
    let both = struck_runs(scenario.clone());
    random(&mut scenario)["only"] = json!([2]);
    let kept: Vec<_> = struck_runs(scenario).iter().flat_map(strikes).collect();
    let second = both.iter().flat_map(|output| strikes(output).split_off(1));
    assert_eq!(kept, second.collect::<Vec<_>>());
}

#[test]
fn an_event_that_never_occurs_leaves_the_verdict_of_an_optional_fault_alone() {
    let record = crate::run::run(scenario("crash", "disk", "host"));
    assert_eq!(record.verdict, crate::run::run(json!({})).verdict);
    assert_eq!(record.faults.get("crash"), None);
}
