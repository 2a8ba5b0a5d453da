//! Computes the standard measures again from the exported trace, by their definitions. This code
//! shares nothing with the real one. Irrelevant changes must also leave the measures alone.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_scenarios::run::{RunOptions, RunRecord, STANDARD_MEASURES, TraceLevel, Verdict};
use serde_json::{Value, json};

use super::standard_measures::load;

const SEEDS: u64 = 6;
const HEAL_NS: u64 = 4_000_000_000;

/// The record of a run, and the lines of its trace as JSON.
fn run(scenario: &Value, seed: u64, trace: TraceLevel) -> (RunRecord, Vec<Value>) {
    let loaded = load(scenario).unwrap_or_else(|errors| panic!("{errors}"));
    let plan = crate::RUNNER.registry.plans(&loaded.scenario).expect("a plan").remove(0);
    let output = plan.run(seed, &RunOptions { trace, ..RunOptions::default() });
    assert_ne!(output.record.verdict, Verdict::Fail, "seed {seed}: {:?}", output.record.message);
    let lines = output.recording.iter().flat_map(|recording| &recording.lines);
    let lines = lines.map(|line| serde_json::to_value(line).unwrap()).collect();
    (output.record, lines)
}

/// The standard measures that need neither a script nor a search.
fn standard_keys() -> Vec<&'static str> {
    let keys = STANDARD_MEASURES.iter().map(|measure| measure.key);
    keys.filter(|key| !key.starts_with("search") && *key != "operations_committed").collect()
}

/// Raft loses its leader, and later a follower. The times and the network depend on the seed.
fn raft(seed: u64, workload: &Value) -> Value {
    let ms = |least: u64, step: u64| format!("{}ms", least + seed * step % 200);
    json!({
        "protocol": "raft", "nodes": 3 + seed % 2 * 2, "workloads": [{ "log": workload }],
        "network": { "latency": { "uniform": ["1ms", format!("{}ms", 4 + seed)] } },
        "faults": [
            { "crash": { "at": ms(900, 37), "select": "leader", "for": ms(600, 53) } },
            { "crash": { "at": ms(2300, 71), "select": "follower", "for": ms(300, 91) } },
        ],
        "end": { "heal_at": "4s" },
        "measures": ([&standard_keys()[..], &["elections"]].concat()),
    })
}

fn time(line: &Value) -> u64 {
    line["time_ns"].as_u64().unwrap()
}

fn text<'a>(line: &'a Value, field: &str) -> &'a str {
    line[field].as_str().unwrap_or_default()
}

/// The number after the first word, as in `index 7 as committed`.
fn delivered_number(line: &Value) -> u64 {
    text(line, "text").split(' ').nth(1).unwrap().parse().unwrap()
}

#[derive(Clone)]
struct Operation {
    client: String,
    is_read: bool,
    sent: u64,
    ended: u64,
    outcome: String,
    first_event: Value,
    last_event: Value,
    /// The position of its last line.
    line: usize,
}

impl Operation {
    fn is_ok(&self) -> bool {
        self.outcome == "ok"
    }

    fn took(&self) -> u64 {
        self.ended - self.sent
    }
}

fn operations(lines: &[Value]) -> Vec<Operation> {
    let mut invocations = BTreeMap::new();
    let mut all = Vec::new();
    for (position, line) in lines.iter().enumerate() {
        if line["what"] == "invoke" {
            invocations.insert(text(line, "operation"), line);
        } else if line["what"] == "ended" {
            let invocation = invocations[text(line, "operation")];
            all.push(Operation {
                client: text(line, "host").to_owned(),
                is_read: !text(invocation, "text").starts_with("append"),
                sent: time(invocation),
                ended: time(line),
                outcome: text(line, "kind").to_owned(),
                first_event: invocation["event"].clone(),
                last_event: line["event"].clone(),
                line: position,
            });
        }
    }
    all
}

/// Joins each request with the one that it replaces, which has ended in the same event.
fn with_retries(requests: &[Operation]) -> Vec<Operation> {
    let mut all: Vec<Operation> = Vec::new();
    for request in requests {
        let mut whole = request.clone();
        if let Some(position) = all.iter().position(|one| one.last_event == request.first_event) {
            whole.sent = all.remove(position).sent;
        }
        all.push(whole);
    }
    all
}

/// The least value that at least this share of all values does not exceed.
fn quantile(mut values: Vec<u64>, share: f64) -> f64 {
    values.sort_unstable();
    values[(values.len() as f64 * share).ceil() as usize - 1] as f64
}

/// An operation without an answer counts as at least as slow as the slowest success.
fn durations(operations: &[&Operation]) -> Vec<u64> {
    let slowest = operations.iter().filter(|one| one.is_ok()).map(|one| one.took()).max().unwrap();
    let duration =
        |one: &&Operation| if one.is_ok() { one.took() } else { one.took().max(slowest) };
    operations.iter().map(duration).collect()
}

/// The clients have no rate, so an operation is due when it is first sent.
fn measures_of_clients(requests: &[Operation]) -> BTreeMap<String, f64> {
    let mut measures = BTreeMap::new();
    let mut set = |key: &str, value: f64| measures.insert(key.to_owned(), value);
    let load = with_retries(requests);
    let successes = Vec::from_iter(load.iter().filter(|one| one.is_ok()));
    let started = successes[0].ended;
    set("operations_ok", successes.len() as f64);
    set("operations_info", requests.iter().filter(|one| one.outcome == "info").count() as f64);
    set("success_share", successes.len() as f64 / requests.len() as f64);
    let after_start = successes.iter().filter(|one| one.sent >= started).count();
    set("throughput", after_start as f64 * 1e9 / (HEAL_NS - started) as f64);
    let gaps = successes.windows(2).map(|pair| pair[1].ended - pair[0].ended);
    set("longest_silence_ns", gaps.max().unwrap() as f64);

    let requests = durations(&Vec::from_iter(requests));
    set("service_time_p50_ns", quantile(requests.clone(), 0.5));
    set("service_time_p99_ns", quantile(requests, 0.99));
    let follows_success = |one: &&Operation| {
        successes.iter().any(|other| other.client == one.client && other.ended <= one.sent)
    };
    for (prefix, reads) in [("", None), ("read_", Some(true)), ("write_", Some(false))] {
        let mut chosen = Vec::from_iter(load.iter().filter(follows_success));
        chosen.retain(|one| reads.is_none_or(|reads| one.is_read == reads));
        for (name, share) in [("p50", 0.5), ("p99", 0.99), ("p999", 0.999)] {
            set(&format!("{prefix}latency_{name}_ns"), quantile(durations(&chosen), share));
        }
    }

    // A failure stands for all the operations that its client would usually have had in its time.
    let mut missed = 0.0;
    for failure in load.iter().filter(|one| !one.is_ok()) {
        let own = successes.iter().filter(|one| one.client == failure.client);
        let usual = quantile(own.map(|one| one.took()).collect(), 0.5);
        missed += (failure.took() as f64 / usual).max(1.0);
    }
    set("availability", successes.len() as f64 / (successes.len() as f64 + missed));
    measures
}

/// The work is done once the load has ended and the hosts agree.
fn measures_of_traffic(lines: &[Value], load: &[Operation]) -> BTreeMap<String, f64> {
    let is_final_request = |line: &Value| line["what"] == "invoke" && time(line) >= HEAL_NS;
    let first_final = lines.iter().position(is_final_request).unwrap();
    let delivery = lines[..first_final].iter().rposition(|line| line["what"] == "delivered");
    let agreement = lines.iter().rposition(|line| {
        line["what"] == "milestone" && line["kind"] == "logs-agree" && time(line) > HEAL_NS
    });
    let done = load.last().unwrap().line.max(delivery.max(agreement).unwrap());
    let started = load.iter().find(|one| one.is_ok()).unwrap().line;
    let sent = |lines: &[Value]| {
        let is_host = |line: &Value, field| text(line, field).starts_with('n');
        let all = lines.iter().filter(|line| line["what"] == "sent");
        all.filter(|line| is_host(line, "host") && is_host(line, "peer")).count() as f64
    };
    let successes = load.iter().filter(|one| one.is_ok()).count() as f64;
    let seconds = (time(&lines[done]) - time(&lines[started])) as f64 / 1e9;
    let last_reply = lines.iter().rfind(|line| line["what"] == "ended").unwrap();
    let measures = [
        ("messages", sent(&lines[..done])),
        ("messages_per_operation", sent(&lines[..done]) / successes),
        ("messages_per_second", sent(&lines[started..done]) / seconds),
        ("messages_sent", lines.iter().filter(|line| line["what"] == "sent").count() as f64),
        ("clients_finished_ns", (time(last_reply) - HEAL_NS) as f64),
    ];
    measures.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

/// The time from the end of the last fault until each host has delivered all that any had then.
fn time_to_converge(lines: &[Value]) -> f64 {
    let faults = lines.iter().filter(|line| line["what"] == "fault" && line["kind"] != "heal");
    let calm = faults.filter_map(|line| line["span"]["until_ns"].as_u64()).max().unwrap();
    let mut delivered: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
    let mut wanted: Option<BTreeSet<u64>> = None;
    for line in lines {
        if time(line) >= calm {
            wanted.get_or_insert_with(|| delivered.values().flatten().copied().collect());
        }
        if line["what"] == "boot" || line["what"] == "crash" {
            delivered.insert(text(line, "host"), BTreeSet::new());
        } else if line["what"] == "delivered" {
            delivered.get_mut(text(line, "host")).unwrap().insert(delivered_number(line));
        }
        if wanted.as_ref().is_some_and(|all| delivered.values().all(|own| own.is_superset(all))) {
            return (time(line) - calm) as f64;
        }
    }
    f64::INFINITY
}

/// The failover ends with the first commit after the leader's crash. It begins when the leader last
/// served, which was between its last commit and its crash.
fn limits_of_failover(lines: &[Value]) -> (u64, u64) {
    let crash = lines.iter().position(|line| line["what"] == "crash").unwrap();
    let is_delivery = |line: &&Value| line["what"] == "delivered";
    let highest = lines[..crash].iter().filter(is_delivery).map(delivered_number).max().unwrap();
    let first_of = |index| {
        time(lines.iter().filter(is_delivery).find(|line| delivered_number(line) >= index).unwrap())
    };
    let end = first_of(highest + 1);
    (end - time(&lines[crash]), end - first_of(highest))
}

fn assert_close(key: &str, seed: u64, measured: f64, expected: f64) {
    let is_close = (measured - expected).abs() <= 1e-9 * expected;
    assert!(is_close, "seed {seed}: `{key}` is {measured}, but should be {expected}");
}

#[test]
fn each_standard_measure_follows_from_the_trace() {
    for seed in 0..SEEDS {
        let retries = seed >= SEEDS / 2;
        let workload =
            json!({ "clients": 3, "reads": "30%", "retries": retries, "timeout": "500ms" });
        let mut scenario = raft(seed, &workload);
        let (record, lines) = run(&scenario, seed, TraceLevel::Full);
        let mut load = operations(&lines);
        load.retain(|one| one.sent < HEAL_NS);
        let mut expected = measures_of_clients(&load);
        expected.extend(measures_of_traffic(&lines, &load));
        expected.insert("time_to_converge_ns".to_owned(), time_to_converge(&lines));
        for (key, value) in &expected {
            assert_close(key, seed, record.measures[key], *value);
        }

        let (least, most) = limits_of_failover(&lines);
        assert!((least..=most).contains(&(record.measures["failover_time_ns"] as u64)));

        // A trace has no sizes. But each count of bytes must grow by the overhead of its messages.
        scenario["network"]["overhead"] = json!("100B");
        let (padded, _) = run(&scenario, seed, TraceLevel::Off);
        for key in standard_keys().into_iter().filter(|key| !expected.contains_key(*key)) {
            let growth = padded.measures[key] - record.measures[key];
            assert_close(key, seed, growth, 100.0 * expected[&key.replace("bytes", "messages")]);
        }
    }
}

#[test]
fn the_convergence_of_gossip_under_load_follows_from_the_trace() {
    for seed in 0..SEEDS {
        let scenario = json!({
            "protocol": "gossip", "nodes": 8 + seed, "end": { "heal_at": "8s" },
            "workloads": [{ "broadcast": { "rate": "10/s" } }],
            "faults": [{ "partition": { "at": "1s", "halves": true, "for": "2s" } }],
        });
        let (record, lines) = run(&scenario, seed, TraceLevel::Full);
        let key = "time_to_converge_ns";
        assert_close(key, seed, record.measures[key], time_to_converge(&lines));
    }
}

/// Scenarios whose work and faults end long before the heal.
fn quiet_scenarios(seed: u64) -> [Value; 3] {
    let script = |ops: [Value; 2]| {
        let [first, second] = ops.map(|op| json!({ "submit": { "to": "n1", "op": op } }));
        json!([{ "wait": "500ms" }, first, { "wait": "2500ms" }, second])
    };
    let at = format!("{}ms", 900 + 37 * seed);
    let crash = |select: &str| json!([{ "crash": { "at": at, "select": select, "for": "1s" } }]);
    let agree = |op: u64| json!({ "agree": { "op": op, "on": 5, "within": "9s", "retry": true } });
    let mut scenarios = [
        json!({ "protocol": "raft", "script": [agree(1), { "wait": "3s" }, agree(2)],
                "faults": crash("leader") }),
        json!({ "protocol": "gossip", "script": script([json!(1), json!(2)]),
                "faults": crash("n3") }),
        json!({ "protocol": "mapreduce", "faults": crash("n3") }),
    ];
    for scenario in &mut scenarios {
        scenario["end"] = json!({ "heal_at": "60s" });
        scenario["measures"] = json!(["bytes", "messages_per_second"]);
    }
    scenarios
}

/// The measures of a run, except those that are defined to cover all of it.
fn figures(scenario: &Value, seed: u64) -> Vec<(String, f64)> {
    let measures = run(scenario, seed, TraceLevel::Off).0.measures;
    let figures = Vec::from_iter(measures.into_iter().filter(|(key, _)| !key.ends_with("_sent")));
    assert!(figures.len() >= 7, "{figures:?}");
    figures
}

fn assert_irrelevant(scenario: &Value, seed: u64, field: &str, value: Value) {
    let mut changed = scenario.clone();
    changed[field] = value;
    assert_eq!(figures(&changed, seed), figures(scenario, seed), "seed {seed}: {changed}");
}

#[test]
fn a_later_heal_or_end_changes_no_measure_of_a_quiet_system() {
    for seed in 0..SEEDS / 2 {
        for scenario in quiet_scenarios(seed) {
            assert_irrelevant(&scenario, seed, "end", json!({ "heal_at": "90s" }));
            assert_irrelevant(&scenario, seed, "end", json!({ "heal_at": "60s", "settle": "99s" }));
        }
        let loaded = raft(seed, &json!({ "rate": "50/s", "reads": "30%" }));
        assert_irrelevant(&loaded, seed, "end", json!({ "heal_at": "4s", "settle": "20s" }));
    }
}

#[test]
fn more_final_reads_change_no_measure() {
    for seed in 0..SEEDS / 2 {
        for (mut scenario, name) in quiet_scenarios(seed).into_iter().zip(["log", "broadcast"]) {
            let readers = |count: u64| json!([{ name: { "clients": count, "rate": "1/1000h" } }]);
            scenario["workloads"] = readers(1);
            assert_irrelevant(&scenario, seed, "workloads", readers(12));
        }
    }
}

#[test]
fn other_names_for_the_hosts_change_no_measure() {
    for seed in 0..SEEDS / 2 {
        let loaded = raft(seed, &json!({ "rate": "50/s", "reads": "30%" }));
        for scenario in quiet_scenarios(seed).iter().chain([&loaded]) {
            assert_irrelevant(scenario, seed, "names", json!(["zeta", "mu", "alpha"]));
        }
    }
}
