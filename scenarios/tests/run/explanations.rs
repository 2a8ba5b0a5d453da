//! The explanation of a planted bug shows the step in which the bug acts, and little else.

use std::path::Path;

use seedbed_extent::extent;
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
    let Explanation { steps, lanes, title, violation, past, waits, .. } = &explained.explanation;
    assert!(steps.is_sorted_by_key(|step| step.time_ns), "{name}");
    assert!(steps.iter().all(|step| lanes.contains(&step.lane)), "{name}");
    let marked = steps.iter().filter(|step| step.is_violation).count();
    assert_eq!(marked, usize::from(violation.is_some()), "{name}");
    assert!(violation.is_none_or(|violation| past[violation] && waits.is_empty()), "{name}");
    for text in steps.iter().map(|step| &step.text).chain([title]) {
        assert!(!text.contains('`') && !text.contains("Number("), "{name}: {text}");
    }
    explained
}

/// Planted bugs with a failing seed, and a phrase of the step in which the planted code changes
/// what its host does.
const FAULTY_STEPS: &[(&str, u64, &str)] = &[
    ("raft/bugs/ack-before-sync", 0, "n5 receives append-entries (term 1, index 1"),
    ("raft/bugs/commit-regresses", 0, "commit 5 → 3"),
    ("raft/bugs/match-from-own-last-index", 0, "n4 receives append-reply (term 1, match index 1)"),
    ("kv/bugs/no-sessions", 0, "as applied at index 36"),
    ("kv/bugs/sessions-not-in-snapshot", 0, "starts to save a snapshot up to index 21"),
    ("mapreduce/bugs/commit-reopened", 15, "declares worker n2 dead"),
    ("mapreduce/bugs/maps-taken-twice", 0, "from 11 outputs of 8 map tasks"),
    ("gossip/bugs/learns-withdrawn", 0, "n10 receives rumors (value 3001) from n15"),
    ("raft/bugs/election-restriction-by-length", 18, "n3 receives request-vote (term 46"),
    ("raft/bugs/same-term-step-down-clears-vote", 2, "voted_for n3 → none"),
    ("raft/bugs/deposed-operations-failed", 1, "becomes follower in term 18 and steps down"),
    ("raft/bugs/log-cut-before-snapshot", 0, "starts to save a snapshot up to index 77"),
    ("raft/bugs/read-before-own-commit", 2, "n3 receives read-index (term 12"),
    ("raft/bugs/stale-append-accepted", 1, "n4 receives append-entries (term 10, index 252"),
    ("raft/bugs/stale-round-confirmed", 0, "n2 receives append-entries (term 1, heartbeat"),
    ("raft/bugs/sync-error-retried", 0, "n5 gets a disk error"),
    ("raft/bugs/torn-tail-not-cut", 14, "n4 restarts"),
    ("kv/bugs/only-latest-recognised", 0, "as applied at index 59"),
    ("mapreduce/bugs/killed-publishes", 7, "n3 receives cancel-attempt (attempt 10)"),
    ("mapreduce/bugs/over-forgotten", 0, "resumes job 0 with 0 finished reduce tasks"),
];

#[test]
fn about_six_steps_include_the_faulty_one() {
    let mut counts = Vec::new();
    for (name, seed, phrase) in &FAULTY_STEPS[..extent(8, FAULTY_STEPS.len())] {
        let explanation = explain_seed(name, *seed).explanation;
        assert_steps(&explanation, &[phrase]);
        counts.push(explanation.steps.len());
    }
    counts.sort_unstable();
    assert!(counts[counts.len() / 2] <= 7, "{counts:?}");
}

#[test]
fn the_middle_of_a_long_idle_stretch_is_omitted() {
    let runner = &*crate::RUNNER;
    let scenario = serde_json::json!({ "format_version": 2, "name": "stuck", "protocol": "raft",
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

/// The values of the row whose field ends with `field`, by host.
#[track_caller]
fn row_of(explanation: &Explanation, field: &str) -> Vec<String> {
    let state = &explanation.state;
    let row = state.rows.iter().find(|row| row.field.ends_with(field));
    let row = row.unwrap_or_else(|| panic!("missing: {field}\n{}", state.lines().join("\n")));
    state.hosts.iter().zip(&row.values).map(|(host, value)| format!("{host} {value}")).collect()
}

fn likely_cause(explanation: &Explanation) -> Option<&str> {
    explanation.steps.iter().find(|step| step.is_likely_cause).map(|step| step.text.as_str())
}

#[test]
fn two_leaders_are_traced_to_a_late_vote() {
    let explanation = explain_seed("raft/bugs/stale-vote-counted", 409).explanation;
    assert!(explanation.how.contains("acted on a late vote-reply"), "{}", explanation.how);
    let late = "n3 receives a late vote-reply (term 2, granted) from n2";
    assert_eq!(likely_cause(&explanation), Some(late));
    let fault = "fault: delay by 0s to 300ms";
    assert_steps(
        &explanation,
        &[fault, "candidate in term 2", late, "leads term 3", "leads term 3"],
    );
    assert!(!explanation.folded.is_empty());
}

#[test]
fn an_overtaken_message_is_named() {
    let explanation = explain_seed("raft/bugs/match-regresses", 22).explanation;
    assert_eq!(explanation.how, "n2 acted on an old append-reply from n5 after a newer one.");
    assert_steps(&explanation, &["matched 2 → 4", "matched 4 → 2"]);
}

#[test]
fn a_reply_that_is_only_late_or_out_of_order_is_no_likely_cause() {
    for name in ["sharded-kv/bugs/installed-twice", "kv/bugs/no-sessions"] {
        let explanation = explain_seed(name, 0).explanation;
        assert_eq!((likely_cause(&explanation), explanation.how.as_str()), (None, ""), "{name}");
    }
}

#[test]
fn a_message_is_a_duplicate_only_after_an_earlier_delivery() {
    let ExplainedRun { graph, .. } = explain_seed("raft/bugs/matching-suffix-erased", 2);
    let mut copies = graph.messages.iter().filter(|one| one.is_copy && one.handled.is_some());
    assert!(copies.any(|copy| !copy.is_repeat), "some copy overtakes its original");
    for repeat in graph.messages.iter().filter(|message| message.is_repeat) {
        let earlier = graph.events[repeat.sent]
            .produced
            .iter()
            .chain(&graph.events[repeat.producer].produced);
        let mut earlier =
            earlier.map(|index| &graph.messages[*index]).filter(|other| other.to == repeat.to);
        assert!(earlier.any(|other| other.handled.is_some() && other.handled < repeat.handled));
    }
}

#[test]
fn a_stale_read_shows_the_key_on_both_hosts_and_excludes_later_events() {
    let explanation = explain_seed("kv/bugs/reads-own-state", 0).explanation;
    assert!(explanation.how.contains("n4 had become leader in term 3"), "{}", explanation.how);
    assert_steps(&explanation, &["leads term 3", r#"put k1 "c6-30 ""#, "n5 answers c4#45: get k1"]);
    let values = ["n4 {value c6-30, version 67}", "n5 {value c3-20, version 62}"];
    assert_eq!(row_of(&explanation, "keys[k1]"), values);
    let later = &explanation.past[explanation.violation.expect("the read") + 1..];
    assert!(!later.is_empty() && !later.contains(&true));
}

#[test]
fn the_state_shows_a_field_that_is_false_or_absent() {
    let explanation = explain_seed("mapreduce/bugs/reports-counted", 3).explanation;
    assert_eq!(row_of(&explanation, "tasks[4].is_completed"), ["n1 false"]);
    let explanation = explain_seed("raft/bugs/damage-is-end-of-log", 6).explanation;
    let entry = row_of(&explanation, "log.entries[316]");
    assert_eq!(entry[2..4], ["n3 {payload c3-75, term 1}", "n4 (absent)"]);
    assert_steps(
        &explanation,
        &["fault: bit rot", "fault: crash", "n4 restarts", "cuts log-1 from"],
    );
}

/// A trace keeps only the last 32 entries of a log, and this one has several hundred.
#[test]
fn the_state_shows_an_entry_deep_in_a_log() {
    let explanation = explain_seed("raft/bugs/waiters-by-index", 3).explanation;
    let entry = row_of(&explanation, "log.entries[430]");
    assert!(entry.iter().all(|value| value.contains("payload no-op")), "{entry:?}");
}

#[test]
fn the_state_shows_what_a_disk_has_not_synced() {
    let explanation = explain_seed("raft/bugs/names-not-synced", 0).explanation;
    assert_eq!(row_of(&explanation, "waiting for a sync"), ["n2 creation of log-1"]);
}

#[test]
fn a_retry_shows_the_lost_reply_and_both_executions() {
    let explanation = explain_seed("kv/bugs/no-sessions", 0).explanation;
    assert!(explanation.title.ends_with("c1#16 is 'refused', not 'done'"), "{}", explanation.title);
    assert_steps(&explanation, &["applied at index 33", "applied at index 36"]);
    assert_steps(&explanation, &["to c1 (lost)", "answer done → refused"]);
}

/// The invariants of these protocols name no fields.
#[test]
fn a_message_alone_leads_to_the_fields_and_their_writers() {
    let explanation = explain_seed("heartbeat/bugs/forgets-at-once", 1).explanation;
    assert_steps(&explanation, &["n10 as dead", "n10 as forgotten", "n10 as alive (version 13)"]);
    assert_eq!(row_of(&explanation, "peers[n10]")[0], "n4 {count 13, status alive}");

    let explanation = explain_seed("gfs/bugs/lease-not-waited-out", 55).explanation;
    let holds = "holds the lease on chunk 63";
    assert_steps(&explanation, &[holds, "n6 restarts", "a lease on chunk 63 with", holds]);
}

#[test]
fn a_revived_value_shows_the_expired_certificate() {
    let explanation = explain_seed("gossip/bugs/no-keepers", 3).explanation;
    let expiry = "drops its expired death certificate for 3001";
    assert_steps(&explanation, &["withdraw 3001", expiry, "reports value 3001"]);
}

#[test]
fn a_restart_says_what_the_power_failure_has_lost() {
    let explanation = explain_seed("crdt/bugs/answers-before-disk", 46).explanation;
    assert_steps(
        &explanation,
        &["fault: crash n4", "n4 restarts", "the power failure lost: write"],
    );
}

#[test]
fn a_run_without_progress_shows_the_repeated_requests() {
    let ExplainedRun { explanation, graph, .. } = explain_seed("raft/bugs/handover-without-end", 1);
    let name = |lane: usize| graph.lanes[lane].name.as_str();
    assert!(explanation.waits.iter().any(|wait| [wait.from, wait.to[0]].map(name) == ["n2", "n1"]));
    let transfer = "starts a leadership transfer to n1";
    assert_steps(&explanation, &["fault: crash n1", transfer, "n2 sends timeout-now"]);
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn a_run_without_progress_names_its_client_and_the_links_that_are_still_cut() {
    let explanation = explain_seed("raft/bugs/deaf-leader-stays", 0).explanation;
    assert!(explanation.title.contains("c4 still waits"), "{}", explanation.title);
    assert_eq!(explanation.how, "Links are still cut: from n1, n2, n3 and n5 to n4.");
    assert_steps(&explanation, &["c4 sends client-request", "n1 sends pre-vote"]);
}

#[test]
fn a_run_without_progress_shows_the_operation_that_a_host_still_holds() {
    let explanation = explain_seed("two-phase-commit/bugs/in-doubt-forgotten", 13).explanation;
    assert!(row_of(&explanation, "transaction.id").contains(&"n2 c2#13".to_owned()));
    assert_steps(&explanation, &["c2#13", "c3 sends client-request"]);
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn a_crash_loop_shows_the_crash_that_started_it() {
    let explanation = explain_seed("raft/bugs/torn-tail-is-damage", 17).explanation;
    assert_steps(&explanation, &["fault: crash", "cannot boot", "part of a write"]);
}

#[test]
#[ignore = "slow: run `cargo xtask audit tests/scenarios`"]
fn a_missed_bound_on_a_measure_has_no_waits() {
    let explanation = explain_seed("swim/bugs/no-self-doubt", 2).explanation;
    assert!(explanation.violation.is_none() && explanation.waits.is_empty());
}

#[test]
fn the_steps_of_an_embedded_protocol_have_no_first_election() {
    let explanation = explain_seed("spanner/bugs/prepare-timestamps-ignored", 0).explanation;
    assert_steps(&explanation, &["has prepared at 291.605 ms", "commit of c4#2 at 291.203 ms"]);
    assert!(!explanation.steps.iter().any(|step| step.text.contains("vote-reply")));
}

#[test]
fn conflicting_records_show_both_logs() {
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
    assert_steps(&explanation, &["write k1 1000010", "read k1 returns [1000010]", "abort"]);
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
    assert_steps(&explanation, &["append-entries (term 1", "on its way", "a late append-reply"]);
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
