//! The search over schedules.

use seedbed_scenarios::run::{RunOutput, Verdict};
use serde_json::{Value, json};

use crate::run::consensus::try_run;

fn run(name: &str, settings: Value) -> RunOutput {
    try_run(name, settings, 0).unwrap_or_else(|errors| panic!("{errors}"))
}

/// Searches with one stage on three hosts of Paxos.
fn paxos(stage: Value, bug: Option<&str>) -> RunOutput {
    run("paxos/search", json!({ "search": [stage], "params": { "bug": bug } }))
}

fn one_proposal(mut stage: Value) -> Value {
    stage["ask"] = json!([{ "op": 1, "to": "n1" }]);
    stage
}

fn outcome(output: &RunOutput) -> (Verdict, Option<&str>) {
    (output.record.verdict, output.record.property.as_deref())
}

/// Between two hosts, the request and five messages form one chain.
#[test]
fn equal_states_are_visited_once() {
    let stage = json!({ "among": ["n1", "n2"], "timeouts": 0, "duplicates": false });
    let output = paxos(one_proposal(stage), None);
    assert_eq!(output.searched[0], "stage 1: visited all 7 states (the deepest after 6 steps)");
    assert_eq!(outcome(&output), (Verdict::Pass, None));
}

/// The request, `prepare`, `promise`, `accept` and `accepted`.
#[test]
fn the_schedule_to_a_goal_is_the_shortest_one() {
    let stage = |depth: u32| one_proposal(json!({ "until": { "answered": 1 }, "depth": depth }));
    let found = paxos(stage(5), None);
    assert!(found.searched[0].contains("to the goal has 5 steps"), "{:?}", found.searched);
    assert_eq!(outcome(&paxos(stage(4), None)), (Verdict::Unknown, Some("search")));
}

#[test]
fn an_unreachable_goal_and_a_forbidden_one_fail() {
    let alone = json!({ "among": "n1", "timeouts": 2, "until": { "answered": 1 } });
    let forbidden = json!({ "never": { "sent": "accept", "by": "n1" } });
    for stage in [alone, forbidden] {
        assert_eq!(outcome(&paxos(one_proposal(stage), None)), (Verdict::Fail, Some("search")));
    }
}

#[test]
fn a_search_that_runs_out_of_states_is_unknown() {
    let output = paxos(one_proposal(json!({ "states": 50 })), None);
    assert_eq!(outcome(&output), (Verdict::Unknown, Some("search")));
}

#[test]
fn invariants_and_history_checks_end_the_search() {
    let stage = json!({ "ask": [{ "op": 1, "to": "n1" }, { "op": 2, "to": "n2" }], "timeouts": 0 });
    for (bug, property) in
        [("vote-without-promise", "acceptor-monotone"), ("empty-vote-as-zero", "consensus")]
    {
        let output = paxos(stage.clone(), Some(bug));
        assert_eq!(outcome(&output), (Verdict::Fail, Some(property)));
        assert!(output.searched[0].contains("to a violation has 5 steps"), "{:?}", output.searched);
    }
}

/// Each bug needs one kind of step, and the search finds it only if that kind is allowed.
#[test]
fn timeouts_restarts_and_duplicates_are_steps() {
    let finds = |bug: &str, stage: Value, extra: Value| {
        let mut settings = json!({ "search[1]": stage, "params": extra });
        settings["params"]["bug"] = bug.into();
        run("two-phase-commit/search", settings).record.verdict == Verdict::Fail
    };
    for allowed in [0, 1] {
        let timeouts = json!({ "timeouts": allowed });
        assert_eq!(finds("aborts-in-doubt", timeouts, json!({})), allowed == 1);
        let restarts = json!({ "timeouts": 1, "timers": "n2", "restarts": allowed });
        let presumption = json!({ "presumption": "commit" });
        assert_eq!(finds("no-collecting-record", restarts, presumption), allowed == 1);

        let stage = json!({ "among": ["n1", "n2"], "timeouts": 0, "duplicates": allowed == 1 });
        let promised = json!({ "among": "n1..n3", "until": { "sent": "accept" } });
        let search = json!([one_proposal(promised), stage]);
        let settings = json!({ "nodes": 5, "search": search, "params.bug": "counts-messages" });
        assert_eq!(run("paxos/search", settings).record.verdict == Verdict::Fail, allowed == 1);
    }
}

/// Two hosts with different inputs decide when their coins agree. With fixed coins the states would
/// be few, but coins that differ in every round give an endless schedule.
#[test]
fn the_search_tries_both_sides_of_a_coin() {
    let verdict = |second: u64| {
        let stage = json!({
            "ask": [{ "op": 0, "to": "n1" }, { "op": second, "to": "n2" }],
            "timeouts": 0, "duplicates": false, "states": 1000,
        });
        run("flp/ben-or-decides", json!({ "nodes": 2, "search": [stage] })).record.verdict
    };
    assert_eq!([verdict(0), verdict(1)], [Verdict::Pass, Verdict::Unknown]);
}

#[test]
fn the_adversary_stalls_only_the_deterministic_protocol() {
    let short = json!({ "search[0].depth": 300, "checks": ["consensus"] });
    let stalled = run("flp/undecided", short.clone());
    assert_eq!(outcome(&stalled), (Verdict::Pass, None));
    assert_eq!(stalled.record.measures["search_deliveries"], 300.0);
    assert_eq!(stalled.record.messages.lost + stalled.record.messages.cut, 0);
    assert!(stalled.record.milestones.contains_key("decided"), "timeouts must end the stall");

    let mut randomized = short;
    randomized["protocol"] = "ben-or".into();
    assert_eq!(outcome(&run("flp/undecided", randomized)), (Verdict::Fail, Some("search")));
}

/// The library's scenario goes on for 10,000 deliveries, which only the audit waits for.
#[test]
fn the_adversary_keeps_the_hosts_from_deciding() {
    let checks = json!(["consensus", { "search_deliveries": { "at_least": 100 } }]);
    let record = run("flp/undecided", json!({ "search[0].depth": 100, "checks": checks })).record;
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn the_adversary_needs_timeouts_and_respects_limits() {
    let limited = run("flp/undecided", json!({ "search[0].timeouts": 3 }));
    assert_eq!(outcome(&limited), (Verdict::Fail, Some("search")), "the hosts must decide");
    for events in [100, 5000] {
        let output = run("flp/undecided", json!({ "limits.events": events }));
        assert_eq!(outcome(&output), (Verdict::Unknown, Some("search")));
    }
}

/// Raft reads its clock, so its states are equal only if a step always takes the same time.
#[test]
fn only_steps_advance_the_clocks() {
    let search = json!([{
        "ask": [{ "op": { "put": ["a", "b"] }, "to": "n1" }],
        "among": ["n1", "n2"], "until": { "answered": 1 },
    }]);
    let with_disk = |latency: &str| {
        let hosts = json!([{ "select": "all", "disk": { "latency": latency } }]);
        let settings = json!({ "protocol": "kv", "search": search, "hosts": hosts, "checks": [] });
        let record = run("paxos/search", settings).record;
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        (record.virtual_time_ns, record.measures["search_states"])
    };
    assert_eq!(with_disk("1ms"), with_disk("50ms"));
}

/// The leader repeats its `p2a`, and the planted bug counts both replies of one acceptor.
#[test]
fn a_retransmission_is_not_a_duplicate() {
    let mut search = json!([
        { "among": "n1..n3", "timers": "n1", "until": { "sent": "heartbeat" } },
        { "lose": true, "ask": [{ "op": { "put": ["a", "b"] }, "to": "n1" }],
          "among": "n1", "timeouts": 0, "until": { "sent": "p2a" } },
        { "among": "n1", "timeouts": 2, "until": { "sent": "p2a" } },
        { "among": ["n1", "n2"], "timeouts": 0 },
    ]);
    for stage in 0..4 {
        search[stage]["duplicates"] = false.into();
    }
    let settings = json!({ "search": search, "params": { "bug": "counts-messages" } });
    let output = run("labs/dslabs/21-minority-search", settings);
    assert_eq!(outcome(&output), (Verdict::Fail, Some("learned-is-chosen")));
}

/// With its timers in any order, a correct SWIM suspects a member before it has asked for help.
#[test]
fn timers_fire_only_if_the_protocol_tolerates_it() {
    for (protocol, params) in [("swim", json!({})), ("kv", json!({ "reads": "lease" }))] {
        let search = |stage: Value| {
            let settings =
                json!({ "protocol": protocol, "params": params, "search": [stage], "checks": [] });
            try_run("paxos/search", settings, 0)
        };
        let errors = search(json!({ "depth": 2 })).expect_err(protocol).to_string();
        assert!(errors.contains("does not tolerate timers that fire at any time"), "{errors}");
        search(json!({ "depth": 2, "timeouts": 0 })).unwrap_or_else(|errors| panic!("{errors}"));
    }
}

#[test]
fn beyond_the_contract_a_search_checks_only_what_holds_with_any_timing() {
    let swim = |checks: Value| {
        let search = json!([{ "timeouts": 2, "depth": 3 }]);
        let settings =
            json!({ "protocol": "swim", "contract": "beyond", "search": search, "checks": checks });
        run("paxos/search", settings).record.verdict
    };
    assert_eq!(swim(json!([])), Verdict::Pass);
    assert_eq!(swim(json!(["accusation-after-help"])), Verdict::Fail);
}

#[test]
fn a_protocol_without_recovery_allows_no_restarts() {
    let settings =
        json!({ "protocol": "shared-memory", "search": [{ "restarts": 1 }], "checks": [] });
    let errors = try_run("paxos/search", settings, 0).expect_err("a refusal").to_string();
    assert!(errors.contains("does not tolerate hosts that are down"), "{errors}");
}

#[test]
fn the_final_walks_do_not_count_as_events() {
    let stage = one_proposal(json!({ "among": ["n1", "n2"], "timeouts": 0 }));
    let output = run("paxos/search", json!({ "search": [stage], "limits.events": 1000 }));
    assert_eq!(outcome(&output), (Verdict::Pass, None));
}

#[test]
fn a_search_without_any_step_is_unknown() {
    let output = run("labs/dslabs/21-minority-search", json!({ "search[0].timeouts": 0 }));
    assert_eq!(outcome(&output), (Verdict::Unknown, Some("search")));
}

#[test]
fn the_labs_of_dslabs_find_planted_bugs() {
    for (lab, bug) in [
        ("14-synchronous-clients-unreliable", "no-sessions"),
        ("15-concurrent-appends-unreliable", "no-sessions"),
        ("20-basic-search", "reply-before-sync"),
        ("22-two-clients-search", "own-votes-only"),
        ("23-leader-changes-search", "first-reported-value"),
    ] {
        let output = run(&format!("labs/dslabs/{lab}"), json!({ "params": { "bug": bug } }));
        assert_eq!(output.record.verdict, Verdict::Fail, "{lab}");
    }
}

#[test]
fn mistakes_in_a_search_are_explained() {
    for (path, value, message) in [
        ("search[0].among", json!("random"), "is not a fixed set of hosts"),
        ("search[0].until", json!({}), "exactly one condition"),
        ("search[0].until", json!({ "answered": 3 }), "must be at most 2"),
        ("search[0].never", json!({ "sent": "acept" }), "acept"),
        ("search[0].ask[0].op", json!("one"), "op"),
        ("faults", json!([{ "crash": { "at": "1s", "select": "n1" } }]), "cannot be combined"),
    ] {
        let errors = try_run("paxos/search", json!({ path: value }), 0).expect_err(path);
        assert!(errors.to_string().contains(message), "{errors}");
    }
}

#[test]
fn a_search_without_anything_to_check_is_unknown() {
    let stage = one_proposal(json!({ "among": ["n1", "n2"], "timeouts": 0, "duplicates": false }));
    let blind = json!({
        "search": [stage], "contract": "beyond", "network.corrupt": "1%", "checks": [],
    });
    let output = run("paxos/search", blind);
    assert_eq!(outcome(&output), (Verdict::Unknown, Some("search")));
    assert!(output.record.tested_nothing);
}
