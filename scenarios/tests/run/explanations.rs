//! The explanation of a planted bug states the facts that reveal the bug.

use std::path::Path;

use seedbed_scenarios::failure::explain::{ExplainedRun, Explanation, Fate, explain};
use seedbed_scenarios::format::load;
use seedbed_scenarios::load::ScenarioLoader;

/// Explains a library scenario, and checks the structure that every explanation has.
fn explain_seed(name: &str, seed: u64) -> ExplainedRun {
    let runner = &*crate::RUNNER;
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("library/{name}.json"));
    let loaded = load(&path, &[], &runner.catalog).expect("the library is valid");
    let scenario = loaded.document.value();
    let protocol = scenario["protocol"].as_str().expect("a single protocol");
    let unit = runner.prepare(scenario, protocol).expect("a valid scenario");
    let explained = explain(runner, &unit, seed).expect("a failure");
    let ExplainedRun { explanation, graph, .. } = &explained;
    assert!((1..=20).contains(&explanation.steps.len()), "{name}");
    assert!(explanation.steps.is_sorted_by(|one, next| one.event < next.event), "{name}");
    assert!(
        explanation
            .steps
            .iter()
            .all(|step| explanation.lanes.contains(&graph.events[step.event].lane))
    );
    if let Some(violation) = explanation.violation {
        assert!(
            explanation
                .steps
                .last()
                .is_some_and(|step| step.event == violation && step.is_decisive)
        );
        assert!(explanation.past[violation] && explanation.waits.is_empty(), "{name}");
    }
    assert!(!explanation.faults.iter().any(|line| line.contains("does not run without")), "{name}");
    for text in explanation.steps.iter().map(|step| &step.text).chain([&explanation.title]) {
        assert!(!text.contains('`') && !text.contains("Number("), "{name}: {text}");
    }
    explained
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn the_likely_cause_is_the_first_mistake_and_not_a_coincidence() {
    let origin = |name, seed| {
        let ExplainedRun { graph, explanation, .. } = explain_seed(name, seed);
        explanation.origin.map(|event| graph.sentence(event)).unwrap_or_default()
    };
    assert!(origin("mapreduce/bugs/late-report-wins", 0).contains("already has a result"));
    assert!(origin("raft/bugs/stale-vote-counted", 409).starts_with("n3 receives a late vote"));
    // Among twenty crashes, some message outlives its sender.
    assert_eq!(origin("crdt/bugs/one-name-for-all-lives", 11), "");
}

#[test]
fn the_middle_of_a_long_idle_stretch_is_omitted() {
    let runner = &*crate::RUNNER;
    let scenario = serde_json::json!({ "format_version": 1, "name": "stuck", "protocol": "raft",
        "nodes": 5, "contract": "beyond",
        "network": { "latency": { "uniform": ["1ms", "90ms"] }, "loss": "5%", "duplicate": "5%" },
        "script": [{ "wait": "2s" },
            { "partition": { "groups": [["n1", "n2"], ["n3", "n4"], ["n5"]] } },
            { "wait": "1000s" }, { "expect_leader": {} }] });
    let unit = runner.prepare(&scenario, "raft").expect("a valid scenario");
    let ExplainedRun { graph, output, states, .. } = explain(runner, &unit, 0).expect("a failure");
    let omission = graph.omission.as_ref().expect("an omission");
    assert!((graph.events.len() as u64) < output.record.events / 3);
    assert_eq!(states.start, 0, "the states must include the start of the partition");

    // Omitted events must not make a message look unfinished, or give it another one's arrival.
    for message in &graph.messages {
        let sent = &graph.events[message.sent];
        assert!(!omission.events.contains(&sent.number), "{message:?}");
        assert!(message.fate != Fate::InFlight || sent.time_ns > omission.until_ns, "{message:?}");
        let latency_ns = message.arrived_ns.map_or(0, |arrived_ns| arrived_ns - sent.time_ns);
        assert!(latency_ns < 1_000_000_000, "{message:?}");
    }
}

/// Checks that the steps state these facts in this order.
#[track_caller]
fn assert_steps(explanation: &Explanation, facts: &[&str]) {
    let steps =
        explanation.steps.iter().map(|step| format!("{}; {}", step.text, step.details.join("; ")));
    let text = steps.collect::<Vec<String>>().join("\n");
    let mut rest = text.as_str();
    for fact in facts {
        rest = rest.split_once(fact).unwrap_or_else(|| panic!("missing: {fact}\n{text}")).1;
    }
}

/// The status and the fields that an explanation shows for a host.
fn state_of(ExplainedRun { explanation, graph, .. }: &ExplainedRun, name: &str) -> String {
    let state = explanation.hosts.iter().find(|host| graph.lanes[host.lanes[0]].name == name);
    state.map(|host| format!("{}: {}", host.status, host.fields)).expect("a state of the host")
}

#[test]
fn two_leaders_are_traced_to_a_late_vote() {
    let explanation = explain_seed("raft/bugs/stale-vote-counted", 5).explanation;
    assert!(explanation.how.contains("acted on a late vote-reply"), "{}", explanation.how);
    let late = "n5 receives a late vote-reply (term 36";
    assert_steps(&explanation, &["candidate in term 36", late, "leads term 47", "leads term 47"]);
}

#[test]
fn an_overtaken_message_is_named() {
    let explanation = explain_seed("raft/bugs/match-regresses", 22).explanation;
    assert_eq!(explanation.how, "n2 handled an old append-reply from n5 after a newer one.");
    assert_steps(&explanation, &["matched 2 → 4", "matched 4 → 2"]);
}

#[test]
fn a_stale_read_shows_the_newer_leader_and_excludes_later_events() {
    let explanation = explain_seed("kv/bugs/reads-own-state", 0).explanation;
    assert!(
        explanation.how.contains("as follower in term 2, while n4 was leader"),
        "{}",
        explanation.how
    );
    assert_steps(&explanation, &["leads term 3", r#"c6: put k1 "c6-30 ""#, "c4: get k1"]);
    let later = &explanation.past[explanation.violation.expect("the read") + 1..];
    assert!(!later.is_empty() && !later.contains(&true));
}

#[test]
fn a_retry_shows_the_lost_reply_and_both_executions() {
    let explanation = explain_seed("kv/bugs/no-sessions", 0).explanation;
    assert!(explanation.title.ends_with("c1#16 is 'refused', not 'done'"), "{}", explanation.title);
    assert_steps(&explanation, &["applied at index 33", "to c1 (lost)", "applied at index 36"]);
}

#[test]
fn two_leases_show_both_holders_and_the_restart_between_them() {
    let explanation = explain_seed("gfs/bugs/lease-not-waited-out", 55).explanation;
    let holds = "holds the lease on chunk 3";
    assert_steps(&explanation, &[holds, "n6 restarts", "a lease on chunk 3 with", holds]);
}

#[test]
fn a_repeated_commit_shows_what_the_restart_lost() {
    let explanation = explain_seed("mapreduce/bugs/over-forgotten", 1).explanation;
    let commit = "reduce 0 of job 0 as committed";
    assert_steps(&explanation, &[commit, "n1 loses power", "with 0 finished reduce tasks", commit]);
}

#[test]
fn a_revived_value_shows_the_expired_certificate() {
    let explanation = explain_seed("gossip/bugs/no-keepers", 3).explanation;
    let expiry = "drops its expired death certificate for 3001";
    assert_steps(&explanation, &["withdraw 3001", expiry, "from n5 and reports value 3001"]);
}

#[test]
fn a_lost_update_shows_the_lost_writes() {
    let explanation = explain_seed("crdt/bugs/answers-before-disk", 14).explanation;
    assert_steps(&explanation, &["192 bytes lost", "n4 restarts", "66 → 20"]);
}

#[test]
fn a_resurrection_shows_each_status_of_the_member() {
    let explanation = explain_seed("heartbeat/bugs/forgets-at-once", 1).explanation;
    assert_steps(&explanation, &["n10 as dead", "n10 as forgotten", "n10 as alive (version 13)"]);
}

#[test]
fn a_liveness_failure_shows_who_waits_for_whom() {
    let ExplainedRun { explanation, graph, .. } = explain_seed("raft/bugs/handover-without-end", 1);
    let wait =
        explanation.waits.iter().find(|wait| wait.text.contains("timeout-now")).expect("a wait");
    assert_eq!([wait.from, wait.to[0]].map(|lane| &graph.lanes[lane].name), ["n2", "n1"]);
    assert_steps(&explanation, &["n1 loses power", "starts a leadership transfer to n1"]);
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn a_missed_bound_on_a_measure_has_no_waits() {
    let explanation = explain_seed("swim/bugs/no-self-doubt", 2).explanation;
    assert!(explanation.violation.is_none() && explanation.waits.is_empty());
}

#[test]
fn the_steps_include_both_events_of_the_title_and_no_first_election() {
    let explanation = explain_seed("spanner/bugs/prepare-timestamps-ignored", 0).explanation;
    let title = "a snapshot at 291.605 ms misses the write of k6 at 291.203 ms";
    assert_eq!(explanation.title, title);
    let (prepared, committed) = ("has prepared at 291.605 ms", "commit of c4#2 at 291.203 ms");
    assert_steps(&explanation, &["[k6 = 3000008] at 291.605 ms", prepared, committed]);
    assert!(!explanation.steps.iter().any(|step| step.text.contains("vote-reply")));
}

#[test]
fn conflicting_records_show_both_writes() {
    let explanation = explain_seed("kafka/bugs/no-leader-epochs", 0).explanation;
    assert_steps(&explanation, &["offset 1 of epoch 1: value 2", "offset 1 of epoch 3: value 3"]);
}

#[test]
fn a_lost_write_shows_the_last_changes_of_its_key() {
    let explanation = explain_seed("sharded-kv/bugs/installed-twice", 0).explanation;
    let (before, after) = ("c2-9 c4-13", "c2-9 c4-13 c4-17");
    assert_steps(&explanation, &[&format!("{before} → {after}"), &format!("{after} → {before}")]);
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn a_write_without_effect_is_marked() {
    let explanation = explain_seed("dynamo/bugs/clocks-compared-by-sum", 0).explanation;
    assert_steps(&explanation, &["replica-write", "3000005", "state unchanged", "returns done"]);
}

#[test]
fn the_title_blames_the_operation_that_the_checker_quotes() {
    let explanation = explain_seed("cassandra/bugs/commit-not-repaired", 9).explanation;
    assert!(
        explanation.title.starts_with(r#"c1's get k1 at level SERIAL returns """#),
        "{}",
        explanation.title
    );
}

#[test]
fn an_interactive_transaction_is_followed_to_its_end() {
    let explanation = explain_seed("hat/bugs/writes-not-buffered", 0).explanation;
    assert_steps(&explanation, &["write k1 1000010", "read k1 returns [1000010]", "c1: abort"]);
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn different_states_say_what_differs() {
    let explanation = explain_seed("multi-paxos/bugs/sessions-not-in-snapshot", 0).explanation;
    assert!(explanation.title.ends_with("is 'missing', not 'done'"), "{}", explanation.title);
}

#[test]
fn the_faults_of_a_script_are_tested_and_its_open_request_is_unanswered() {
    let explanation = explain_seed("memcache/bugs/lease-after-query", 0).explanation;
    assert!(matches!(&explanation.faults[..], [_, only] if only.contains("delay by 300ms")));
    assert_eq!(
        explanation.script.last().expect("a line"),
        "1.267s o1#4 get x is unanswered so far"
    );
}

#[test]
fn a_reply_that_a_script_rejects_is_no_liveness_failure() {
    let explanation = explain_seed("cassandra/bugs/read-without-proposal", 0).explanation;
    assert!(explanation.violation.is_some());
}

#[test]
fn a_needed_delay_shows_the_delayed_message_and_its_reply() {
    let explanation = explain_seed("raft/bugs/stale-round-confirmed", 0).explanation;
    assert_steps(&explanation, &["append-entries (term 1", "delayed", "a late append-reply"]);
}

#[test]
fn a_liveness_failure_ends_with_the_state_of_each_host() {
    let explained = explain_seed("two-phase-commit/bugs/in-doubt-forgotten", 13);
    assert_eq!(explained.explanation.hosts.len(), 4);
    let state = state_of(&explained, "n2");
    assert!(state.contains("restarted at") && state.contains("stage Prepared"), "{state}");
    assert!(explained.explanation.waits[0].text.starts_with("c1 waits for n2."));
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn a_crash_loop_shows_the_crash_that_started_it() {
    let explanation = explain_seed("raft/bugs/torn-tail-is-damage", 17).explanation;
    assert_steps(&explanation, &["bytes lost", "cannot boot"]);
}

/// The checker splits a final read of all keys into one read for each key.
#[test]
fn a_stale_final_read_is_blamed_and_not_the_write_of_its_value() {
    let runner = super::templates::runner();
    let fields = serde_json::json!({
        "params": { "bug": "reads-own-state" }, "nodes": 2, "checks": ["linearizable"],
        "workloads": [{ "kv": { "clients": 2, "rate": "2/s" } }],
        "end": { "heal_at": "3s", "settle": "10s" },
    });
    let unit = super::templates::unit(runner, "kv", fields);
    let ExplainedRun { explanation, output, .. } = explain(runner, &unit, 50).expect("a failure");
    assert_eq!(explanation.operations.len(), 3);
    assert!(explanation.time_ns > 3_000_000_000, "{}", explanation.title);
    let message = output.record.message.expect("a message");
    assert!(message.contains(" c1/") || message.contains(" c2/"), "{message}");
}
