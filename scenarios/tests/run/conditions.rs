//! A failure names the conditions that held in its run, and no others.

use serde_json::{Value, json};

use super::{RunOptions, plan};

/// The conditions of a run that misses a bound at its end, without the line about that bound.
fn conditions(mut overrides: Value) -> Vec<String> {
    overrides["workloads"] = json!([{ "adds": { "clients": 1 } }]);
    overrides["checks"] = json!([{ "latency_p50": { "at_most": "1ns" } }]);
    let mut lines = plan(overrides).run(7, &RunOptions::default()).conditions;
    assert_eq!(
        lines.remove(0),
        "`latency_p50`: the median response time, from when an operation is due until it ends"
    );
    lines
}

#[test]
fn a_link_is_saturated_only_if_it_cannot_keep_up() {
    let with_cost = |cost| {
        let links = json!([{ "from": "n2", "to": "n3", "cost": cost }]);
        conditions(json!({ "network": { "latency": "1ms", "links": links } }))
    };
    assert_eq!(with_cost("9ms"), [""; 0]);
    let lines = with_cost("20ms");
    let start = "saturated link: n2 -> n3 is limited by the overhead of 20ms per message (100 %";
    assert!(
        lines[0].starts_with(start) && lines[0].ends_with("for 3.99s from 0.010s"),
        "{lines:?}"
    );
}

#[test]
fn lost_messages_are_counted() {
    let lines = conditions(json!({ "network": { "latency": "1ms", "loss": "5%" } }));
    assert!(lines[0].starts_with("the network lost "), "{lines:?}");
}

#[test]
fn heterogeneous_links_and_hosts_are_named() {
    let links = json!([{ "from": "n1", "to": "n2", "latency": "30ms" },
        { "from": "n3", "to": "n1", "latency": "10ms" }]);
    let lines = conditions(json!({ "network": { "latency": "1ms", "links": links },
        "zones": { "far": ["n1"] },
        "hosts": [{ "select": "all", "handler_time": "1us" },
            { "select": "n2", "handler_time": "1ms" }] }));
    let expected = [
        "heterogeneous hosts: 1ms per handler call on n2 only",
        "heterogeneous links: round trips between hosts range from 2ms to 31ms",
        "n1 leads, but is not the best-connected host: the median round trip is 11ms from n1 \
         (far), and 2ms from n2",
    ];
    assert_eq!(lines, expected);
}

/// The periods of mixed configurations. Each roll has a start, its hosts, and their new `term`.
fn mixed(rolls: &[(&str, &[&str], u64)]) -> Vec<String> {
    let roll = |(at, select, term): &_| {
        json!({ "rolling_restart": { "at": at, "select": select, "params": { "term": term },
            "down": "50ms", "gap": "50ms" } })
    };
    let faults: Value = rolls.iter().map(roll).collect();
    let lines = conditions(json!({ "params": { "term": 1 }, "faults": faults }));
    let cause = "an operator has reconfigured only some hosts\n  ";
    lines.iter().map(|line| line.replace("mixed configurations ", "").replace(cause, "")).collect()
}

#[test]
fn configurations_are_mixed_until_all_hosts_agree_again() {
    assert_eq!(
        mixed(&[("1s", &["n2", "n3"], 2)]),
        ["since 1.000s: term=1 on n1, but term=2 on n2 n3"]
    );
    let period = ["from 1.000s to 1.200s: at first term=2 on n1, but term=1 on n2 n3"];
    assert_eq!(mixed(&[("1s", &["n1", "n2", "n3"], 2)]), period);
    assert_eq!(mixed(&[("1s", &["n1"], 2), ("1200ms", &["n1"], 1)]), period);
    // A running host ignores `restart`, so its new params never apply.
    let restart = json!({ "restart": { "at": "1s", "select": "n1", "params": { "term": 2 } } });
    assert_eq!(conditions(json!({ "faults": [restart] })), [""; 0]);
}

#[test]
fn only_spare_hosts_that_joined_are_new() {
    let faults = json!([{ "join": { "at": "1s", "select": "n4" } }]);
    let lines = conditions(json!({ "spare": 2, "faults": faults }));
    assert_eq!(lines, ["new hosts: n4 joined the network; the cluster began with 3 hosts"]);
}
