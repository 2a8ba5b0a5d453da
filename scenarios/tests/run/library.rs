//! The scenarios of the library load and run. Each family of protocols runs its own scenarios and
//! planted bugs in its package; this file has the rest.

use std::path::{Path, PathBuf};
use std::sync::Mutex;

use seedbed_extent::{extent, is_full, sample};
use seedbed_scenarios::format::{
    DiskFiles, Expect, Measure, Scenario, load, load_text, read_document,
};
use seedbed_scenarios::harness::Testbed;
use seedbed_scenarios::load::library::is_listed;
use seedbed_scenarios::run::{RunOptions, Verdict};
use seedbed_scenarios::util::threads::parallel_for;
use walkdir::WalkDir;

/// The JSON files in a folder of the library and its subfolders, in order.
fn json_files(folder: &str) -> Vec<PathBuf> {
    let walk = WalkDir::new(Path::new(LIBRARY).join(folder)).sort_by_file_name().into_iter();
    let paths = walk.map(|entry| entry.expect("a readable folder").into_path());
    paths.filter(|path| is_listed(path)).collect()
}

/// As in the sweep of a folder, these tests run no study.
fn is_study(path: &Path) -> bool {
    read_document(&DiskFiles::default(), path, &[], &Default::default())
        .expect("a valid file")
        .plots
        .is_some()
}

const LIBRARY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/library");

/// Runs seed 0 of each scenario that compares several protocols, and of every eighth scenario of
/// the labs and papers. A short test takes two comparisons. The audit sweeps all of them.
#[test]
fn comparisons_labs_and_papers_pass() {
    let registry = &crate::RUNNER.registry;
    let slow = ["labs", "papers"].map(json_files).concat();
    let chosen: Vec<&PathBuf> = slow.iter().step_by(8).collect();
    let mut plans = Vec::new();
    let comparisons = ["baselines/compared.json", "multi-paxos/against-raft.json"];
    let comparisons = comparisons.map(|file| Path::new(LIBRARY).join(file));
    for path in extent(comparisons.to_vec(), json_files("")) {
        if is_study(&path) {
            continue;
        }
        let scenario = load(&path, &[], &crate::RUNNER.catalog).expect("a valid scenario").scenario;
        let is_comparison = scenario.protocol.names().count() > 1 && !slow.contains(&path);
        if scenario.expect == Expect::Pass && (is_comparison || chosen.contains(&&path)) {
            plans.extend(registry.plans(&scenario).expect("plans"));
        }
    }
    assert!(plans.len() > extent(2, 25), "found only {} runs", plans.len());
    let problems = Mutex::new(Vec::new());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    parallel_for(cores, plans.len(), &|index| {
        let record = plans[index].run(0, &RunOptions::default()).record;
        if record.verdict != Verdict::Pass {
            let problem =
                format!("{} on {}: {:?}", record.scenario, record.protocol, record.message);
            problems.lock().expect("no thread has panicked").push(problem);
        }
        true
    });
    let problems = problems.into_inner().expect("no thread has panicked");
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// A run in a process of its own gets its scenario in this way.
#[test]
fn every_scenario_survives_encoding() {
    let catalog = &crate::RUNNER.catalog;
    let mut paths = Vec::from_iter(sample(json_files(""), 10));
    paths.push(Path::new(LIBRARY).join("../tests/samples/everything.json"));
    let mut scenarios = Vec::new();
    for path in paths {
        scenarios.push(load(&path, &[], catalog).expect("a valid scenario").scenario);
    }
    let generated =
        r#"{ "format_version": 2, "name": "generated", "protocol": "kv", "generate": true }"#;
    let template =
        load_text(Path::new("generated.json"), generated, &[], catalog).expect("a template");
    let template = template.scenario.template.expect("a template");
    scenarios.extend(
        (0..extent(20, 200))
            .map(|seed| template.generate(seed).expect("a valid scenario").scenario),
    );

    for scenario in scenarios {
        let text = scenario.to_json().to_string();
        let decoded = Scenario::from_json(&text.parse().expect("JSON")).expect(&text);
        let loaded_inputs = scenario.loaded_inputs.clone();
        let defaulted = scenario.defaulted.clone();
        let decoded = Scenario { loaded_inputs, defaulted, ..decoded };
        assert_eq!(decoded, Scenario { template: None, ..scenario });
    }
}

/// A scenario that repeats a published measurement must fail if its result changes.
#[test]
fn each_paper_scenario_bounds_a_number() {
    let mut unbounded = Vec::new();
    for path in json_files("papers") {
        if is_study(&path) {
            continue;
        }
        let scenario = load(&path, &[], &crate::RUNNER.catalog).expect("a valid scenario").scenario;
        let is_bounded = |measure: &Measure| {
            [measure.mean, measure.p50, measure.p99, measure.max].iter().any(Option::is_some)
        };
        if !scenario.measures.iter().any(is_bounded) {
            unbounded.push(scenario.name);
        }
    }
    assert_eq!(unbounded, Vec::<String>::new(), "give each a bound in `measures`");
}

#[test]
fn wrong_host_counts_are_rejected() {
    let path = Path::new(LIBRARY).join("colossus/quickstart.json");
    for (nodes, expected) in [
        (r#"{"gfs-master": 2, "node": 5}"#, "exactly one host"),
        (r#"{"gfs-master": 1, "node": 4}"#, "4 hosts can run `d-server`, but it needs 5"),
        (r#"{"gfs-master": 1, "d-server": 5}"#, "0 hosts can run `chunkserver`"),
    ] {
        let errors = load(&path, &[format!("nodes={nodes}")], &crate::RUNNER.catalog).unwrap_err();
        assert!(errors.to_string().contains(expected), "{errors}");
    }
}

/// In this seed, one step changes Raft's term, log and commit index. Its fingerprint once stayed
/// the same, so the invariants missed the step and read an outdated disk.
#[test]
fn a_new_term_changes_the_fingerprint_of_raft() {
    let registry = &crate::RUNNER.registry;
    let path = Path::new(LIBRARY).join("kafka/quickstart.json");
    let faults = r#"faults=[{ "random": { "name": "storm", "from": "1s", "until": "6s",
        "kinds": ["pause", "partition", "clog"], "times": [6, 10],
        "for": ["300ms", "1500ms"] } }]"#;
    let loaded = load(&path, &[faults.to_owned()], &crate::RUNNER.catalog).expect("valid");
    let output = registry.run(&loaded.scenario, "kafka", 76, &RunOptions::default());
    assert_eq!(output.expect("a run").record.message, None);
}

/// These are too slow to run here. Sweeps of the library run the labs and papers.
#[test]
fn labs_papers_and_studies_load() {
    let testbed = Testbed::new(crate::RUNNER.registry.clone(), "", Vec::new());
    let (mut files, mut studies) = (0, 0);
    for path in ["labs", "papers", "studies"].map(json_files).concat() {
        let plots = testbed
            .open(&path, &[])
            .and_then(|open| open.load_plots(&[]))
            .unwrap_or_else(|errors| panic!("{errors}"));
        let loaded = load(&path, &[], &crate::RUNNER.catalog);
        let loaded = loaded.unwrap_or_else(|errors| panic!("{errors}"));
        // Planning places the input files, which takes seconds for the clusters of the papers.
        if is_full() {
            let plans = crate::RUNNER.registry.plans(&loaded.scenario);
            plans.unwrap_or_else(|error| panic!("{error:?}"));
        }
        files += 1;
        studies += usize::from(!plots.measures.is_empty());
    }
    assert!(studies > 40 && files > 100, "{studies} studies in {files} files");
}

/// Figure 16 of the Raft paper is about elections in which two of four hosts cannot win.
#[test]
fn two_logs_are_too_short_to_win() {
    let registry = &crate::RUNNER.registry;
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/library/papers/raft/figure-16.json");
    // The timeouts exceed the length of an election. Otherwise a short-lived leader could replicate
    // its log to the hosts with short logs.
    let mut settings = vec![
        r#"params.election_timeout=["150ms","300ms"]"#.to_owned(),
        r#"script[11].expect_leader={"within":"10s","among":["$L1+3","$L1+4"]}"#.to_owned(),
    ];
    let mut run = |seeds: u64| {
        let loaded =
            load(Path::new(path), &settings, &crate::RUNNER.catalog).expect("a valid scenario");
        let plans = registry.plans(&loaded.scenario).expect("plans");
        settings[1] = settings[1].replace("+3", "+1").replace("+4", "+2");
        let verdicts = (0..seeds).map(|seed| plans[0].run(seed, &RunOptions::default()).record);
        verdicts.filter(|record| record.verdict == Verdict::Pass).count()
    };
    assert_eq!(run(40), 40, "a host with a long log must win");
    assert_eq!(run(5), 0, "a host with a short log must not win");
}

/// Regression test, found by scenarios generated from the schema. Followers with pending reads
/// resent `read-index` on every message from the leader. The leader answered each request with a
/// broadcast, so the traffic grew without bound.
#[test]
fn many_readers_do_not_flood_the_network() {
    let registry = &crate::RUNNER.registry;
    let text = r#"{ "format_version": 2, "name": "readers", "protocol": "raft", "nodes": 5,
        "workloads": [ { "log": { "clients": 14, "rate": "300/s" } } ],
        "limits": { "events": 100000 },
        "end": { "heal_at": "2889ms", "settle": "3s" } }"#;
    let loaded = load_text(Path::new("readers.json"), text, &[], &crate::RUNNER.catalog);
    let plans = registry.plans(&loaded.expect("a valid scenario").scenario).expect("plans");
    for seed in 0..10 {
        let record = plans[0].run(seed, &RunOptions::default()).record;
        assert_eq!(record.verdict, Verdict::Pass, "seed {seed}: {:?}", record.message);
        let reads = record.messages.by_kind.get("read-index").copied().unwrap_or(0);
        assert!((1..2000).contains(&reads), "seed {seed}: {reads} requests for 14 x 5 reads");
    }
}

/// An operation that names an unknown host would panic during the run.
#[test]
fn operations_with_unknown_hosts_are_refused() {
    for (op, wrong) in [("{ \"lead\": \"n4\" }", "n4"), ("{ \"members\": [\"n1\", \"n7\"] }", "n7")]
    {
        let text = format!(
            r#"{{ "format_version": 2, "name": "named", "protocol": "raft", "nodes": 3,
            "script": [ {{ "submit": {{ "to": "leader", "op": {op} }} }} ] }}"#
        );
        let errors = load_text(Path::new("named.json"), &text, &[], &crate::RUNNER.catalog);
        let errors = errors.expect_err("the host is unknown").to_string();
        assert!(errors.contains(&format!("unknown host `{wrong}`")), "{errors}");
        assert!(errors.contains("script[0].submit.op"), "{errors}");
    }
}

/// Host n3 boots on a disk that is 2,048 times slower. Its reads must finish when the fault ends.
#[test]
fn a_slow_read_does_not_outlast_its_fault() {
    let registry = &crate::RUNNER.registry;
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("library/raft/faults/disk-storm.json");
    let scenario = load(&path, &[], &crate::RUNNER.catalog).expect("a valid scenario").scenario;
    let output = registry.run(&scenario, "raft", 196, &RunOptions::default()).expect("a run");
    assert_eq!(output.record.message, None);
}

/// A write to Dynamo carries a version vector, whose keys are structs. JSON has no such keys.
#[test]
fn every_quickstart_writes_its_history() {
    let registry = &crate::RUNNER.registry;
    let options =
        RunOptions { history: true, until_ns: Some(2_000_000_000), ..RunOptions::default() };
    for path in json_files("").iter().filter(|path| path.ends_with("quickstart.json")) {
        let loaded = load(path, &[], &crate::RUNNER.catalog).expect("a valid scenario");
        for plan in registry.plans(&loaded.scenario).expect("plans") {
            let output = plan.run(0, &options);
            assert!(output.history.is_some(), "{}: {:?}", path.display(), output.record.message);
        }
    }
}

#[test]
fn each_protocol_passes_with_nothing_but_a_number_of_hosts() {
    let registry = &crate::RUNNER.registry;
    let catalog = &crate::RUNNER.catalog;
    for name in crate::sample_of_protocols(8) {
        let with_hosts = |hosts| {
            let text = format!(r#"{{ "protocol": "{name}", "nodes": {hosts} }}"#);
            load_text(Path::new("short.json"), &text, &[], catalog).ok()
        };
        let scenario = [5, 2, 12].into_iter().find_map(with_hosts).expect(name).scenario;
        let record =
            registry.plans(&scenario).expect(name)[0].run(0, &RunOptions::default()).record;
        // This store promises nothing about its history, so the user must choose the checks.
        let expected = if name == "primary-backup" { Verdict::Unknown } else { Verdict::Pass };
        assert_eq!(record.verdict, expected, "{name}: {:?}", record.message);
    }
}
