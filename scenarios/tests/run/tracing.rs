//! Traces carry the data that `docs/reference/trace.md` describes, and do not change the run.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

use seedbed_scenarios::format::load_text;
use seedbed_scenarios::run::{RoleKind, RunOptions, RunOutput, TraceKind, TraceLevel, TraceLine};
use serde_json::{Value, json};

use super::{is_named, lines, plan, run, traced};

fn storm() -> Value {
    json!({ "workloads": [{ "adds": { "clients": 2 } }],
        "network": { "latency": { "uniform": ["1ms", "10ms"] }, "loss": "2%" },
        "faults": [{ "random": { "from": "100ms", "until": "1900ms",
            "kinds": [TraceKind::Crash, "pause", "partition", "delay"],
            "times": [5, 9], "for": ["50ms", "400ms"] } }] })
}

#[test]
fn the_trace_level_does_not_change_the_run() {
    let plan = plan(storm());
    for seed in 0..5 {
        let at = |trace| plan.run(seed, &RunOptions { trace, ..RunOptions::default() });
        let (off, digests, full) =
            (at(TraceLevel::Off), at(TraceLevel::Digests), at(TraceLevel::Full));
        assert_eq!(off.record, digests.record);
        assert_eq!(off.record, full.record);
        assert!(off.recording.is_none());
        let (digests, full) =
            (digests.recording.expect("digests"), full.recording.expect("a trace"));
        assert_eq!(digests.digests, full.digests);
        assert!(digests.lines.is_empty() && !full.lines.is_empty());
        assert_eq!(digests.digests.len() as u64, off.record.events);
        assert_ne!(off.record.digest, plan.run(seed + 100, &RunOptions::default()).record.digest);
    }
}

#[test]
fn moving_a_fault_by_a_microsecond_changes_the_digest() {
    let at = |time: &str| {
        run(json!({ "faults": [{ "pause": { "at": time, "select": "n1", "for": "1us" } }] })).digest
    };
    assert_ne!(at("500500us"), at("500501us"));
    assert_eq!(at("500500us"), at("500500us"));
}

#[test]
fn a_violation_names_its_host() {
    let output = traced(json!({ "params": { "calm": 50 } }));
    let point = output.violation.expect("a violation");
    let handled = |line: &&TraceLine| line.event == point.event && line.what == TraceKind::Handled;
    let lines = output.recording.expect("a trace").lines;
    assert_eq!(
        lines.iter().find(handled).expect("a tick").host.map(|host| host.to_string()),
        point.host
    );
}

#[test]
fn a_missed_milestone_has_a_violation_line() {
    let output = traced(json!({ "checks": [
        { "milestone": { "name": "never", "within": "1s" } }] }));
    let found = lines(&output).iter().find(|line| line.what == TraceKind::Violation);
    let found = found.expect("a violation");
    assert_eq!((found.kind.as_deref(), found.time_ns), (Some("never"), 1_000_000_000));
    assert_eq!(found.text, "`never` was not reached within 1s of the start");
}

#[test]
fn the_output_lists_the_faults_that_were_active_at_the_end() {
    let output = traced(json!({ "params": { "calm": 150 }, "faults": [
        { "partition": { "at": "200ms", "groups": [["n1"], ["rest"]], "for": "5ms" } },
        { "partition": { "at": "300ms", "groups": [["n2"], ["rest"]] } },
        { "crash": { "at": "400ms", "select": "n2" } } ] }));
    assert_eq!(output.record.property.as_deref(), Some("calm"));
    let active = output.faults_active;
    assert_eq!(active.len(), 2, "{active:?}");
    assert!(active[0].starts_with("partition {n2}|{n1 n3} since "), "{active:?}");
    assert!(active[1].starts_with("crash n2 since "), "{active:?}");
    let output = traced(json!({ "params": { "calm": 150 }, "faults": [
        { "leave": { "at": "100ms", "select": "n3" } } ] }));
    assert_eq!(output.record.property.as_deref(), Some("calm"));
    assert_eq!(output.faults_active, ["n3 has left"]);
}

/// Raft under many kinds of faults, once with datagrams and once with streams.
static RAFT_RUNS: LazyLock<[RunOutput; 2]> = LazyLock::new(|| {
    let datagrams = json!({ "latency": { "uniform": ["1ms", "9ms"] }, "loss": "2%",
        "duplicate": "5%", "corrupt": "1%", "misdirect": "1%", "addressee": true,
        "checksum": true });
    [datagrams, json!({ "latency": "3ms", "transport": "stream" })].map(|network| {
        let scenario = json!({ "format_version": 2, "name": "test", "protocol": "raft",
            "nodes": 3, "network": network, "contract": "beyond",
            "workloads": [{ "log": { "clients": 2, "rate": "40/s" } }],
            "end": { "heal_at": "5s", "settle": "3s" }, "faults": [
            { "slow": { "at": "500ms", "select": "all", "handler_time": "1ms", "for": "2s" } },
            { "failed_sync": { "at": "1s", "select": "all", "chance": "20%", "for": "500ms" } },
            { "rolling_restart": { "at": "50ms", "select": "n1" } },
            { "pause": { "at": "2s", "select": "leader", "for": "100ms" } },
            { "partition": { "at": "3s", "isolate": "leader", "for": "1s" } },
            { "crash": { "at": "4500ms", "select": "all" } }] });
        let registry = &crate::RUNNER.registry;
        let loaded =
            load_text(Path::new("test.json"), &scenario.to_string(), &[], &registry.catalog());
        let scenario = loaded.unwrap_or_else(|errors| panic!("{errors}")).scenario;
        let options = RunOptions {
            trace: TraceLevel::Full,
            states: 0..u64::MAX,
            show: ["n1", "n2", "n3"].map(str::to_owned).to_vec(),
            ..RunOptions::default()
        };
        registry.plans(&scenario).expect("a plan")[0].run(1, &options)
    })
});

/// The trace lines of one type in all Raft runs. Each comes with the lines that precede it.
fn raft_lines(what: TraceKind) -> Vec<(&'static TraceLine, &'static [TraceLine])> {
    let all =
        RAFT_RUNS.iter().map(lines).flat_map(|run| (0..run.len()).map(|at| (&run[at], &run[..at])));
    let found: Vec<_> = all.filter(|(line, _)| line.what == what).collect();
    assert!(!found.is_empty(), "no `{what}` line");
    found
}

/// The event whose handler produced an effect.
fn producer(line: &TraceLine) -> u64 {
    line.cause.unwrap_or(line.event)
}

#[test]
fn each_message_and_duplicate_has_its_own_number_and_arrives_at_most_once() {
    for output in &*RAFT_RUNS {
        let mut in_flight = vec![None];
        for line in lines(output).iter().filter(|line| line.host != line.peer) {
            let number = line.message.unwrap_or(0) as usize;
            if matches!(line.what, TraceKind::Sent | TraceKind::Copied) {
                assert_eq!(number, in_flight.len());
                in_flight
                    .push(line.copy_of.map_or(Some(line), |original| in_flight[original as usize]));
            } else if matches!(line.what, TraceKind::Handled | TraceKind::Dropped) {
                let sent = in_flight[number].take().expect("a message in flight");
                assert_eq!((line.cause, &line.peer), (Some(sent.event), &sent.host));
                assert!(line.what == TraceKind::Dropped || line.text == sent.text, "{line:?}");
            }
        }
    }
    assert!(raft_lines(TraceKind::Copied).len() > 10);
}

#[test]
fn a_corrupted_message_is_handled_with_its_new_text() {
    let output = traced(json!({ "workloads": [{ "adds": { "clients": 2 } }],
        "network": { "latency": "1ms", "corrupt": "20%" } }));
    let of_type = |what| lines(&output).iter().filter(move |line| line.what == what);
    let sent: BTreeMap<_, _> =
        of_type(TraceKind::Sent).map(|line| (line.message, &line.text)).collect();
    let corrupted = Vec::from_iter(of_type(TraceKind::Corrupted).map(|line| line.message));
    let mut handled = of_type(TraceKind::Handled).filter(|line| corrupted.contains(&line.message));
    assert!(handled.any(|line| *sent[&line.message] != line.text));
}

#[test]
fn a_timer_is_caused_by_the_handler_that_last_set_it() {
    for (line, before) in raft_lines(TraceKind::TimerFired) {
        let mut sets = before
            .iter()
            .filter(|other| other.what == TraceKind::TimerSet && other.host == line.host);
        let set = sets.rfind(|other| other.text.starts_with(&line.text)).expect("a set timer");
        assert_eq!(line.cause, Some(producer(set)));
    }
}

#[test]
fn sync_results_disk_errors_and_restarts_name_their_causes() {
    for (line, before) in
        [raft_lines(TraceKind::Durable), raft_lines(TraceKind::SyncFailed)].concat()
    {
        let mut syncs = before
            .iter()
            .rev()
            .filter(|other| other.what == TraceKind::Sync && other.host == line.host);
        assert!(syncs.any(|other| Some(producer(other)) == line.cause), "{line:?}");
    }
    for (what, causes) in [
        (TraceKind::DiskError, &[TraceKind::SyncFailed][..]),
        (TraceKind::Boot, &[TraceKind::Crash, TraceKind::Stopped]),
    ] {
        for (line, before) in
            raft_lines(what).into_iter().filter(|other| other.0.incarnation != Some(1))
        {
            let mut own = before.iter().filter(|other| other.host == line.host);
            assert!(
                own.any(|other| Some(other.event) == line.cause && causes.contains(&other.what))
            );
        }
    }
}

#[test]
fn a_message_is_caused_by_its_handler_after_a_sync_or_a_slow_step() {
    // A failed sync discards the messages that wait for it. Later messages reuse their ids.
    let output = traced(json!({ "workloads": [{ "adds": { "clients": 3 } }],
        "script": [{ "submit": { "to": "n1", "op": 1 } }], "faults": [
        { "slow": { "at": "100ms", "select": "n1", "handler_time": "1ms", "for": "1s" } },
        { "failed_sync": { "at": "500ms", "select": "n1", "chance": "20%", "for": "1s" } }] }));
    let own = || lines(&output).iter().filter(|line| is_named(line.host, "n1"));
    let mut waited = 0;
    for line in own().filter(|line| line.what == TraceKind::Sent) {
        let handler = own().find(|other| other.event == producer(line)).expect("a handler");
        if line.kind.as_deref() == Some("tick") {
            assert_eq!(handler.what, TraceKind::TimerFired, "{line:?}");
        } else if line.operation.is_some() {
            assert!(handler.operation == line.operation && handler.event < line.event, "{line:?}");
            waited += 1;
        }
    }
    assert!(waited > 20, "{waited}");
}

#[test]
fn a_message_to_oneself_has_a_cause_but_no_number() {
    // A Raft node sends itself a message after it syncs its log or its vote.
    let mut own = raft_lines(TraceKind::Handled);
    own.retain(|(line, _)| line.host == line.peer);
    assert!(own.len() > 20);
    for (line, before) in own {
        let mut syncs = before
            .iter()
            .rev()
            .filter(|other| other.what == TraceKind::Sync && other.host == line.host);
        assert!(syncs.any(|other| Some(producer(other)) == line.cause), "{line:?}");
        assert_eq!(line.message, None);
    }
}

#[test]
fn the_requests_and_the_end_of_an_operation_are_caused_by_its_invocation() {
    let mut requests = raft_lines(TraceKind::Sent);
    requests.retain(|(line, _)| line.kind.as_deref() == Some("client-request"));
    for (line, before) in [requests, raft_lines(TraceKind::Ended)].concat() {
        let invoked = before
            .iter()
            .rfind(|other| other.what == TraceKind::Invoke && other.operation == line.operation);
        assert_eq!(producer(line), invoked.expect("an invocation").event);
    }
}

#[test]
fn a_status_is_recorded_at_each_boot_and_each_change() {
    let (mut statuses, mut loopbacks) = (BTreeMap::new(), 0);
    for line in lines(&RAFT_RUNS[0]) {
        let known = statuses.entry(&line.host).or_insert(None);
        match line.what {
            TraceKind::Boot => *known = None,
            TraceKind::Status => {
                assert_ne!(std::mem::replace(known, line.status.clone()), line.status)
            }
            TraceKind::TimerFired | TraceKind::State => assert!(known.is_some(), "{line:?}"),
            // Only a leader sends itself this message.
            TraceKind::Handled if line.kind.as_deref() == Some("persisted") => {
                let status = known.as_ref().expect("a status");
                let term = format!("term {},", status.epoch.expect("a term"));
                assert_eq!(status.kind == RoleKind::Leader, line.text.contains(&term), "{line:?}");
                loopbacks += 1;
            }
            _ => {}
        }
    }
    assert!(loopbacks > 10);
    let states = raft_lines(TraceKind::State);
    for (boot, _) in raft_lines(TraceKind::Boot) {
        assert!(
            states.iter().any(|(state, _)| (state.event, &state.host) == (boot.event, &boot.host))
        );
    }
}

/// Lists the fields of a state as `docs/reference/trace.md` specifies.
fn flatten(path: &str, value: &Value, fields: &mut BTreeMap<String, String>) {
    let mut items: Vec<(String, &Value)> = match value {
        Value::Array(items)
            if items.len() > 32 || items.iter().any(|item| item.is_array() || item.is_object()) =>
        {
            items.iter().enumerate().map(|(index, item)| (index.to_string(), item)).collect()
        }
        Value::Object(map) => map.keys().cloned().zip(map.values()).collect(),
        _ => Vec::new(),
    };
    if items.is_empty() {
        let text = value.to_string().replace('"', "").replace(',', " ").replace("null", "none");
        fields.insert(path.to_owned(), text);
    } else if items.len() > 32 {
        // JSON orders the keys of a map as texts.
        items.sort_by_key(|(name, _)| name.parse::<u64>().ok());
        fields.insert(format!("{path}.length"), items.len().to_string());
        items.drain(..items.len() - 32);
    }
    for (name, item) in items {
        flatten(format!("{path}.{name}").trim_start_matches('.'), item, fields);
    }
}

#[test]
fn state_differences_add_up_to_the_shown_state() {
    for (host, shown) in &RAFT_RUNS[0].shown {
        let own = lines(&RAFT_RUNS[0]).iter().filter(|line| is_named(line.host, host));
        let (mut fields, mut expected) = (BTreeMap::new(), BTreeMap::new());
        for change in own.flat_map(|line| &line.changed) {
            assert_eq!(fields.remove(&change.path), change.before, "{change:?}");
            fields.extend(change.after.clone().map(|after| (change.path.clone(), after)));
        }
        flatten("", shown, &mut expected);
        assert_eq!(fields, expected);
        assert!(fields.keys().any(|path| path.contains(".length")), "no list is long");
    }
}

#[test]
fn a_fault_has_its_hosts_its_span_and_its_source() {
    let output = traced(json!({ "nodes": 5, "faults": [
        { "crash": { "at": "100ms", "select": "n2" } },
        { "restart": { "at": "200ms", "select": "n2" } },
        { "clog": { "at": "300ms", "select": ["n1", "n2"] } },
        { "unclog": { "at": "400ms", "select": ["n1", "n2"] } },
        { "partition": { "at": "500ms", "groups": [["rest"], ["n4", "n5"]], "kinds": ["tick"] } },
        { "heal": { "at": "600ms", "select": ["n4", "n5"] } },
        { "swizzle_clog": { "at": "700ms", "select": ["n1", "n3"], "for": "50ms" } },
        { "partition": { "at": "800ms", "groups": [["rest"], ["n3"]], "for": "50ms" } },
        { "loss": { "at": "900ms", "chance": "5%", "to": "n4" } },
        { "loss": { "at": "1s", "chance": "5%" } }] }));
    let spans = lines(&output).iter().filter_map(|line| {
        let (span, hosts) = (
            line.span.as_ref()?,
            line.hosts.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "),
        );
        let [from, until] = [line.time_ns, span.until_ns?].map(|ns| ns / 1_000_000);
        Some(json!([span.source.map(|source| source.entry), hosts, from, until]))
    });
    let expected = json!([
        [0, "n2", 100, 200],
        [1, "n2", 200, 200],
        [2, "n1 n2", 300, 400],
        [3, "n1 n2", 400, 400],
        [4, "n4 n5", 500, 600],
        [5, "n4 n5", 600, 600],
        [6, "n1 n3", 700, 750],
        [7, "n3", 800, 850],
        [8, "n4", 900, 2000],
        [9, "", 1000, 2000],
        [null, "", 2000, 2000]
    ]);
    assert_eq!(spans.collect::<Value>(), expected);
}

#[test]
fn every_random_fault_names_its_draw() {
    // No host writes, so a crash that waits for a write is replaced by a plain one.
    let output = traced(json!({ "nodes": 9, "faults": [{ "random": { "from": "100ms",
        "until": "1500ms", "kinds": [TraceKind::Crash, "clock_step"], "times": [20, 20],
        "for": ["5ms", "9ms"] } }] }));
    let faults = || lines(&output).iter().filter(|line| line.what == TraceKind::Fault);
    for text in ["in a write", "clock step"] {
        assert!(faults().any(|line| line.text.contains(text)), "{text}");
    }
    for line in faults().filter(|line| !line.hosts.is_empty()) {
        let draw = line.span.as_ref().and_then(|span| span.source?.draw);
        assert!(output.decisions.iter().any(|decision| Some(decision.number) == draw), "{line:?}");
    }
}

#[test]
fn the_document_names_every_line_type_and_field() {
    let document = include_str!("../../../docs/reference/trace.md");
    let row = |section: &'static str, name: &str| {
        let found = section.split_once(&format!("\n| `{name}` |"));
        found.and_then(|parts| parts.1.lines().next()).unwrap_or_else(|| panic!("add `{name}`"))
    };
    let types = document
        .split("\n## ")
        .find(|section| section.starts_with("Line types"))
        .expect("a section");
    let failed = traced(json!({ "params": { "calm": 5 } }));
    let full = super::files::traced_full_disk();
    let others = [failed, full, super::files::traced_storm(), super::transport::traced_greetings()];
    // Only hosted programs are woken, so the tests of the tokio runtime cover that type.
    let mut seen = BTreeMap::from([("woken".to_owned(), row(types, "woken"))]);
    for line in RAFT_RUNS.iter().chain(&others).flat_map(lines) {
        let listed = *seen.entry(line.what.to_string()).or_insert_with_key(|what| row(types, what));
        let json = json!(line);
        for field in json.as_object().expect("an object").keys() {
            let is_common = ["event", "time_ns", "what"].contains(&&**field);
            assert!(is_common || listed.contains(&format!("`{field}`")), "{field} of {json}");
        }
        let parts =
            [&json, &json["status"], &json["changed"][0], &json["span"], &json["span"]["source"]];
        for name in parts
            .iter()
            .filter_map(|part| part.as_object())
            .flat_map(|object| object.keys())
            .map(String::as_str)
            .chain(json["fate"].as_str())
        {
            row(document, name);
        }
    }
    assert_eq!(seen.len(), types.matches("\n| `").count(), "only {:?} occur", seen.keys());
}
