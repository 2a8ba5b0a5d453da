//! Raft and the store with many clients, with distant hosts, and over a long time.

use seedbed_extent::extent;
use seedbed_scenarios::run::{RunOptions, RunOutput, RunRecord, Verdict};
use serde_json::{Value, json};

use crate::run::consensus::{passing, try_plan, try_run};
use crate::run::templates::{runner, unit};

fn run(name: &str, settings: Value) -> RunOutput {
    try_run(name, settings, 0).unwrap_or_else(|errors| panic!("{errors}"))
}

fn has_checked(record: &RunRecord, property: &str) -> bool {
    record.checks.as_ref().is_some_and(|checks| checks.checked.contains(property))
}

/// The operations that `clients` complete in one second, if none of them pauses.
fn throughput(protocol: &str, workload: &str, options: &Value, clients: u32) -> f64 {
    let mut options = options.clone();
    options["clients"] = json!(clients);
    // The first operation of a client searches for the leader, so only the difference counts.
    let completed_until = |heal_at: &str| {
        let settings = json!({
            "protocol": protocol, "workloads": [{ workload: options }], "checks": [],
            "quiet_periods": [], "end": { "heal_at": heal_at, "settle": "1s" },
        });
        passing("raft/many-reads", settings, 0).measures["operations_ok"]
    };
    completed_until("2300ms") - completed_until("1300ms")
}

/// Limits of 64 on open rounds, on a follower's reads and on a batch each flattened this curve.
#[test]
fn throughput_grows_with_the_clients() {
    let clients = extent(600, 1_000);
    for (protocol, workload, options) in [
        ("raft", "log", json!({})),
        ("raft", "log", json!({ "barriers": "100%" })),
        ("kv", "kv", json!({ "keys": 100, "mix": { "get": 1 }, "sticky": true })),
    ] {
        let few = throughput(protocol, workload, &options, 30) / 30.0;
        let many = throughput(protocol, workload, &options, clients) / f64::from(clients);
        assert!(many > 0.9 * few, "{options}: {many} for each client, against {few}");
    }
}

#[test]
fn many_reads_share_their_rounds() {
    let record = passing("raft/many-reads", json!({}), 0);
    let rounds = record.messages.by_kind["append-entries"] / 2;
    assert!(rounds * 2 < record.operations.ok, "{rounds} rounds for {:?}", record.operations);
    assert!(has_checked(&record, "steady-progress"));
}

#[test]
fn a_leader_stays_with_many_heartbeats_in_flight() {
    let settings = json!({
        "params.heartbeat": "1ms", "network.latency": "45ms", "workloads": [{ "log": {} }],
    });
    assert_eq!(passing("raft/many-reads", settings, 0).measures["leader_changes"], 0.0);
}

#[test]
fn the_store_sends_a_reply_before_a_later_entry_of_its_batch_expires_it() {
    let workloads = json!([{ "kv": { "clients": 300, "keys": 300, "mix": { "put": 1 } } }]);
    let settings = json!({
        "protocol": "kv", "params.session_timeout": "0s", "workloads": workloads,
        "network.latency": { "uniform": ["20ms", "30ms"] }, "quiet_periods[0].for": "500ms",
    });
    assert_eq!(passing("raft/many-reads", settings, 0).operations.info, 0);
}

/// The leader's messages reach the follower, but nothing reaches the leader.
#[test]
fn a_follower_gives_up_reads_that_the_leader_never_answers() {
    let settings = json!({
        "params": { "avoid_cut_links": false }, "workloads": [], "silences": [],
        "quiet_periods": [], "checks": [], "end": { "heal_at": "10s", "settle": "3s" },
        "script": [
            { "ask": { "op": { "lead": "n1" }, "within": "3s" } },
            { "expect_leader": { "among": "n1" } },
            { "wait": "500ms" },
            { "loss": { "from": "n2", "to": "n1", "chance": "100%", "for": "3s" } },
            { "submit": { "to": "n2", "op": "read" } },
            { "wait": "2s" },
        ],
    });
    let record = passing("raft/many-reads", settings, 0);
    // A read is repeated once for each heartbeat of 50 ms, for four timeouts of 300 ms.
    let requests = record.messages.by_kind["read-index"];
    assert!((10..=26).contains(&requests), "{requests} requests");
}

/// One entry for each round trip is far too little for the distant host, which is no bug.
#[test]
fn an_overloaded_learner_does_not_count_as_starved() {
    let plan = try_plan("raft/far-learner", &json!({ "params": { "window": 1, "batch_max": 1 } }));
    let plan = plan.unwrap_or_else(|errors| panic!("{errors}"));
    let mut overloaded = 0;
    for seed in 0..extent(3, 20) {
        let record = plan.run(seed, &RunOptions::default()).record;
        assert_ne!(record.verdict, Verdict::Fail, "seed {seed}: {:?}", record.message);
        if record.message.is_some_and(|why| why.contains("overloaded")) {
            overloaded += 1;
        }
    }
    assert!(overloaded > 0);
}

fn assert_undecided(name: &str, settings: Value, reason: &str) {
    let record = run(name, settings).record;
    assert_eq!(record.verdict, Verdict::Unknown, "{:?}", record.message);
    let message = record.message.unwrap();
    assert!(message.contains("a leader lost its term") && message.contains(reason), "{message}");
}

/// Each message costs a follower a sync, so its answers to the heartbeats queue up.
#[test]
fn a_leader_that_a_saturated_disk_deposes_is_not_blamed() {
    let settings = json!({
        "params.window": 1_000, "workloads": [{ "log": { "clients": 100 } }],
        "network": { "latency": "1ms", "transport": "stream" },
        "hosts": [{ "select": "all", "disk": { "latency": "8ms" } }],
        "silences": [{ "at": "0s", "for": "1s" }],
    });
    assert_undecided("raft/many-reads", settings, "the longest queue");
}

#[test]
fn a_lost_leader_with_an_excuse_is_no_pass_either() {
    assert_undecided("raft/bugs/rounds-forgotten", json!({ "network.loss": "1%" }), "were lost");
    assert_undecided(
        "raft/bugs/rounds-forgotten",
        json!({ "params.heartbeat": "140ms" }),
        "heartbeat",
    );
}

#[test]
fn steady_progress_needs_a_quiet_period() {
    let record = run("raft/quickstart", json!({ "checks": ["steady-progress"] })).record;
    assert_eq!(record.verdict, Verdict::Unknown);
    assert!(record.message.is_some_and(|message| message.contains("no quiet period")));
}

#[test]
fn retries_do_not_hide_the_answer_of_a_deposed_leader() {
    let failures = |retries: bool| {
        let workloads = json!([{ "log": { "clients": 10, "rate": "10/s", "retries": retries } }]);
        let settings = json!({
            "params.bug": "waiters-by-index", "workloads": workloads,
            "faults": [{ "partition": { "isolate": "leader", "at": "2s", "for": "600ms" } }],
            "end.heal_at": "4s",
        });
        let plan = try_plan("raft/quickstart", &settings);
        let plan = plan.unwrap_or_else(|errors| panic!("{errors}"));
        let fails =
            |seed: &u64| plan.run(*seed, &RunOptions::default()).record.violates("log-consistent");
        (0..extent(10, 200)).filter(fails).count()
    };
    let (with, without) = (failures(true), failures(false));
    assert!(without > 0 && with * 3 >= without * 2, "{with} with retries, {without} without");
}

#[test]
fn only_a_few_of_many_clients_read_the_log_and_they_read_all_of_it() {
    let settings = json!({ "workloads[0].log.barriers": "0%", "quiet_periods[0].for": "300ms" });
    let options = RunOptions { history: true, ..RunOptions::default() };
    let output = try_plan("raft/many-reads", &settings).unwrap().run(0, &options);
    assert_eq!(output.record.verdict, Verdict::Pass);
    let history = output.history.unwrap();
    let is_read = |line: &&str| line.contains("\"read\"");
    let after_first_read = history.lines().skip_while(|line| !is_read(line));
    // Four clients ask three hosts, and each read has two records.
    assert_eq!(after_first_read.count(), 4 * 3 * 2);
}

/// All these reads happen between two of the estimates that the count of events schedules.
#[test]
fn a_burst_of_large_replies_reaches_the_memory_limit() {
    let settings = json!({
        "workloads": [
            { "log": { "clients": 50 } },
            { "log": { "clients": 250, "reads": "100%", "rate": "1/s" } },
        ],
        "silences": [], "quiet_periods": [], "checks": [], "network.latency": "1ms",
        "end": { "heal_at": "100s", "settle": "1s" }, "limits.memory": "16MiB",
    });
    let record = run("raft/many-reads", settings).record;
    assert!(record.message.is_some_and(|message| message.contains("`limits.memory`")));
    assert!(record.messages.bytes < 4 << 20, "{} bytes", record.messages.bytes);
}

#[test]
fn a_history_that_exhausts_the_checker_asks_for_more_keys() {
    let workloads = json!([{ "kv": { "clients": 150, "keys": 1 } }]);
    let settings =
        json!({ "protocol": "kv", "workloads": workloads, "quiet_periods[0].for": "1s" });
    let record = run("raft/many-reads", settings).record;
    assert_eq!(record.verdict, Verdict::Unknown);
    assert!(record.message.is_some_and(|message| message.contains("more `keys`")));
}

#[test]
fn some_generated_seeds_have_a_crowd_a_distant_host_or_a_long_calm() {
    let template = unit(runner(), "raft", json!({ "about": "", "generate": true }));
    let scenarios =
        Vec::from_iter((0..300).map(|seed| Value::clone(&template.for_seed(seed).json)));
    let has = |test: &dyn Fn(&Value) -> bool| scenarios.iter().any(test);
    let is_steady = |scenario: &Value| scenario["faults"] == json!([]);
    let is_crowd =
        |scenario: &Value| scenario["workloads"][0]["log"]["clients"].as_u64() > Some(70);
    let is_distant = |scenario: &Value| scenario["network"]["links"][0].get("latency").is_some();
    let has_operator = |scenario: &Value| scenario["workloads"][1].get("operator").is_some();
    let has_retries = |scenario: &Value| scenario["workloads"][0]["log"]["retries"] == true;
    assert!(has(&|scenario| is_crowd(scenario) && is_steady(scenario) && has_operator(scenario)));
    assert!(has(&|scenario| is_crowd(scenario) && !is_steady(scenario)));
    assert!(has(&|scenario| is_distant(scenario) && is_steady(scenario) && has_operator(scenario)));
    assert!(has(&|scenario| is_distant(scenario) && !is_steady(scenario)));
    assert!(has(&has_retries) && has(&|scenario| !has_retries(scenario)));
    assert!(has(&|scenario| scenario["about"].to_string().contains("a long calm period")));
}
