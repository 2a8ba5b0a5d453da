//! A limit ends a run as unknown, and a scenario that cannot run is refused.

use std::path::Path;
use std::sync::Arc;

use seedbed_scenarios::RunPlan;
use seedbed_scenarios::format::load;
use seedbed_scenarios::load::trial;
use seedbed_scenarios::run::{Interrupt, RunOptions, RunRecord, TraceLevel, Verdict};
use serde_json::json;

use super::run;

/// Plans a family's storm with space-separated settings, or returns the error.
fn storm(family: &str, settings: &str) -> Result<RunPlan, String> {
    let registry = &crate::RUNNER.registry;
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("library").join(family).join("storm.json");
    let path = if path.exists() { path } else { path.with_file_name("quickstart.json") };
    let settings: Vec<String> = settings.split(' ').map(str::to_owned).collect();
    let loaded =
        load(&path, &settings, &crate::RUNNER.catalog).map_err(|error| error.to_string())?;
    Ok(registry.plans(&loaded.scenario).map_err(|error| error.to_string())?.remove(0))
}

fn assert_limit(record: &RunRecord, words: &str) {
    assert_eq!(record.verdict, Verdict::Unknown, "{:?}", record.message);
    assert!(
        record.message.as_ref().is_some_and(|message| message.contains(words)),
        "{:?}",
        record.message
    );
}

#[test]
fn values_that_cannot_run_are_refused() {
    for (family, setting, words) in [
        ("gfs", "params.chunk=0B", "params.chunk: 0B is outside the valid range"),
        ("gfs", "params.replicas=4294967295", "1 to 100"),
        ("raft", "params.election_timeout[0]=0s", "outside the valid range"),
        ("raft", "params.batch_max=0", "outside the valid range"),
        ("raft", "params.window=0", "outside the valid range"),
        ("raft", "params.snapshot_chunk=0B", "outside the valid range"),
        ("raft", "params.clock_drift_ppm=200000", "outside the valid range"),
        ("raft", "workloads[0].log.clients=0", "outside the valid range"),
        (
            "spanner",
            r#"workloads=[{"transactions":{"shape":"bank","keys":1000000}}]"#,
            "at most 10000 keys",
        ),
        ("raft", "workloads[0].log.timeout=0s", "outside the valid range"),
        ("raft", "workloads[0].log.payload=2MiB", "outside the valid range"),
        ("gossip", "params.cycle=0s", "outside the valid range"),
        ("gossip", "params.rumors.k=0", "rumors.k"),
        ("kv", "params.raft.heartbeat=0s", "params.raft.heartbeat"),
        ("raft", "workloads[0].log.clients=5000000", "clients: 5000000"),
        ("raft", "end.heal_at=18446744073s", "0s to 87600h"),
        ("raft", "workloads[0].log.clients=1000000 limits.memory=1GiB", "`limits.memory`"),
    ] {
        let error = storm(family, setting).err().unwrap_or_default();
        assert!(error.contains(words), "{setting}: {error}");
    }
}

#[test]
fn messages_nodes_and_payloads_count_as_memory() {
    for (family, setting) in [
        ("raft", "params.heartbeat=1ns"),
        ("raft", "workloads[0].log.payload=16KiB"),
        ("swim", "nodes=1000 end.settle=100h"),
    ] {
        let plan = storm(family, &format!("{setting} limits.memory=4MiB")).unwrap();
        let record = plan.run(0, &RunOptions::default()).record;
        assert_limit(&record, "--set limits.memory=8MiB");
        let traced = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
        assert_eq!(plan.run(0, &traced).record, record);
    }
}

#[test]
fn steps_of_a_script_count_against_limits() {
    for (step, words) in [
        (json!({ "wait": "0" }), "`limits.events_per_instant`"),
        (json!({ "bind": { "a": "n1" } }), "`limits.events_per_instant`"),
        (json!({ "wait": "1ns" }), "`limits.events`"),
        (json!({ "beside": { "programs": 9000, "steps": [{ "wait": "1s" }] } }), "programs"),
        (json!({ "submit": { "to": "n1", "op": 1, "times": 9000 } }), "`limits.memory`"),
    ] {
        let script =
            json!([{ "wait": "1ms" }, { "repeat": { "times": 1 << 30, "steps": [step] } }]);
        let limits = json!({ "events": 1000, "events_per_instant": 100, "memory": "1MiB" });
        assert_limit(&run(json!({ "script": script, "limits": limits })), words);
    }
}

#[test]
fn an_incomplete_run_violates_no_bound() {
    let checks = json!([{ "messages_sent": { "at_least": 100 } }]);
    assert_limit(
        &run(json!({ "checks": checks, "limits": { "events": 10 } })),
        "limits.events=100",
    );
}

#[test]
fn a_run_without_a_read_is_unknown() {
    let put = r#"script=[{"wait":"3s"},{"ask":{"op":{"put":["k","a"]},"within":"2s"}}]"#;
    let plan = storm("kv", &format!("workloads=[] faults=[] {put}")).unwrap();
    assert_limit(&plan.run(0, &RunOptions::default()).record, "no read succeeded");
}

#[test]
fn an_unfinished_client_is_described() {
    let plan = storm("raft", "network.loss=100% checks=[]").unwrap();
    let message = plan.run(0, &RunOptions::default()).record.message.unwrap();
    assert!(
        message.contains(" still waits for `read the log`. It asked n1. Attempts: 0 refused"),
        "{message}"
    );
    assert!(!message.contains(" 0 not answered"), "{message}");
}

#[test]
fn a_host_with_pending_reads_is_shown() {
    let show = vec!["n3".to_owned()];
    let options = RunOptions { show, until_ns: Some(1_300_000_000), ..RunOptions::default() };
    let output = storm("kv", "faults=[]").unwrap().run(0, &options);
    assert!(output.shown[0].1["reads"].as_object().is_some_and(|reads| !reads.is_empty()));
}

#[test]
fn a_limit_names_the_messages_that_grow() {
    let plan = storm("raft", "params.heartbeat=1us limits.events=50000").unwrap();
    let record = plan.run(0, &RunOptions::default()).record;
    assert_limit(&record, " `append-entries`, growing: ");
    assert!(!record.message.unwrap().contains("vote"));
}

#[test]
fn an_interrupt_ends_a_run_and_a_search() {
    let interrupt = |is_set: bool| RunOptions {
        interrupt: Some(Interrupt(Arc::new(move || is_set))),
        ..RunOptions::default()
    };
    let search = r#"workloads=[] faults=[] search=[{"ask":[{"op":1},{"op":2}]}]"#;
    for plan in [storm("raft", "seeds=1").unwrap(), storm("paxos", search).unwrap()] {
        let record = plan.run(0, &interrupt(true)).record;
        assert!(record.is_interrupted() && record.events <= 1024, "{record:?}");
    }
    let plan = storm("raft", "seeds=1").unwrap();
    assert_eq!(plan.run(0, &interrupt(false)).record, plan.run(0, &RunOptions::default()).record);
}

#[test]
fn a_search_respects_the_memory_limit() {
    let search = r#"workloads=[] faults=[] search=[{"ask":[{"op":1},{"op":2}],"restarts":2}]"#;
    let plan = storm("paxos", &format!("{search} limits.memory=1MiB")).unwrap();
    assert_limit(&plan.run(0, &RunOptions::default()).record, "`limits.memory` is 1MiB");
}

#[test]
fn trials_find_options_and_checks_that_cannot_work() {
    let warnings = |family: &str, settings: &str| {
        let found = trial::warnings(&storm(family, settings).unwrap());
        found.iter().map(ToString::to_string).collect::<String>()
    };
    assert_eq!(warnings("raft", "seeds=1"), "");
    let slow = warnings("raft", "network.latency=400ms");
    assert!(slow.starts_with("protocol: clients get stuck even without faults"), "{slow}");
    let blind = warnings("kv", r#"checks=["linearizable","no-stale-reads"]"#);
    assert!(blind.starts_with("checks[1]: ") && blind.contains("`put` or `delete`"), "{blind}");
}
