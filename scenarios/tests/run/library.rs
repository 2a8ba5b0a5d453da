//! The scenarios of the library load and run.

use std::path::{Path, PathBuf};
use std::sync::Mutex;

use seedbed_scenarios::Registry;
use seedbed_scenarios::format::{Expect, FileKind, load, load_text};
use seedbed_scenarios::run::{RunOptions, Verdict};
use seedbed_scenarios::study::load_study;
use seedbed_scenarios::threads::parallel_for;
use walkdir::WalkDir;

/// The JSON files in a folder of the library and its subfolders, in order.
fn json_files(folder: &str) -> Vec<PathBuf> {
    let walk = WalkDir::new(Path::new(LIBRARY).join(folder)).sort_by_file_name().into_iter();
    let paths = walk.map(|entry| entry.expect("a readable folder").into_path());
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "json")).collect()
}

const LIBRARY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/library");

/// The maximum number of seeds to try for an expected violation. Sweeps cover the rest.
const SEEDS_MAX: u64 = 60;

/// The verdict of a seed with the scenario's planted bug disabled.
fn verdict_without_bug(registry: &Registry, path: &Path, seed: u64) -> Verdict {
    let inner = if path.to_string_lossy().contains("/bugs/raft/") { "raft." } else { "" };
    let settings = [format!("params.{inner}bug=null")];
    let loaded = load(path, &settings, &registry.catalog()).expect("a valid scenario");
    registry.plans(&loaded.scenario).expect("plans")[0]
        .run(seed, &RunOptions::default())
        .record
        .verdict
}

/// Runs a library scenario. Returns an error message if it does not behave as expected.
fn find_problem(registry: &Registry, path: &Path) -> Option<String> {
    let loaded = match load(path, &[], &registry.catalog()) {
        Ok(loaded) => loaded,
        Err(errors) => return Some(format!("{}: {errors}", path.display())),
    };
    let plans = registry.plans(&loaded.scenario).expect("plans");
    let run = |seed| plans[0].run(seed, &RunOptions::default()).record;
    if let Expect::Violation(expected) = &loaded.scenario.expect {
        let name = &loaded.scenario.name;
        let seeds = expected.within_seeds;
        let is_found = |seed: &u64| run(*seed).property.as_ref() == Some(&expected.property);
        let Some(seed) = (0..seeds.min(SEEDS_MAX)).find(is_found) else {
            let missed = seeds <= SEEDS_MAX;
            return missed.then(|| format!("{name}: no {} in {seeds} seeds", expected.property));
        };
        // The planted bug must be the cause of the failure.
        let fails_anyway =
            name.contains("/bugs/") && verdict_without_bug(registry, path, seed) == Verdict::Fail;
        return fails_anyway.then(|| format!("{name}: seed {seed} fails without the bug as well"));
    }
    // `.ci/run` sweeps the other seeds.
    Some(run(0)).filter(|record| record.verdict != Verdict::Pass).map(|record| {
        let outcome = (record.verdict, record.property, record.message);
        format!("{} seed {}: {outcome:?}", record.scenario, record.seed)
    })
}

/// Runs each quickstart, and every eighth of the other scenarios. `.ci/run` sweeps all of them.
///
/// With `LIBRARY_FOLDER=raft`, runs every scenario of that folder. `.ci/long bugs` sets it.
#[test]
fn scenarios_behave_as_expected() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let folder = std::env::var("LIBRARY_FOLDER").ok();
    let stride = if folder.is_some() { 1 } else { 8 };
    let mut chosen = Vec::new();
    for (index, path) in json_files(folder.as_deref().unwrap_or_default()).into_iter().enumerate() {
        let is_scenario = FileKind::of_file(&path) == Some(FileKind::Scenario);
        if is_scenario && (index % stride == 0 || path.ends_with("quickstart.json")) {
            chosen.push(path);
        }
    }
    assert!(folder.is_some() || chosen.len() > 100, "found only {} scenarios", chosen.len());
    let problems = Mutex::new(Vec::new());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    parallel_for(cores, chosen.len(), &|index| {
        let problem = find_problem(&registry, &chosen[index]);
        problems.lock().expect("no thread has panicked").extend(problem);
        true
    });
    let problems = problems.into_inner().expect("no thread has panicked");
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn wrong_host_counts_are_rejected() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let path = Path::new(LIBRARY).join("colossus/quickstart.json");
    for (nodes, expected) in [
        (r#"{"gfs-master": 2, "node": 5}"#, "exactly one host"),
        (r#"{"gfs-master": 1, "node": 4}"#, "4 hosts can run `d-server`, but it needs 5"),
        (r#"{"gfs-master": 1, "d-server": 5}"#, "0 hosts can run `chunkserver`"),
    ] {
        let errors = load(&path, &[format!("nodes={nodes}")], &registry.catalog()).unwrap_err();
        assert!(errors.to_string().contains(expected), "{errors}");
    }
}

/// In this seed, one step changes Raft's term, log and commit index. Its stamp once stayed the
/// same, so the invariants missed the step and read an outdated disk.
#[test]
fn a_new_term_changes_the_stamp_of_raft() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let path = Path::new(LIBRARY).join("kafka/quickstart.json");
    let loaded = load(&path, &["swarm=true".to_owned()], &registry.catalog()).expect("valid");
    let output = registry.run(&loaded.scenario, "kafka", 76, &RunOptions::default());
    assert_eq!(output.expect("a run").record.message, None);
}

#[test]
fn selected_swim_and_gfs_scenarios_behave_as_expected() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    for name in ["swim/no-reconnect", "gfs/crash-in-lease", "gfs/bugs/version-logged-first"] {
        assert_eq!(find_problem(&registry, &Path::new(LIBRARY).join(format!("{name}.json"))), None);
    }
}

/// In this seed, the master assigns a tablet to the server that is still giving it up. Both are on
/// one host, and once exchanged `load` and `status` without end.
#[test]
fn a_load_is_not_repeated_without_pause() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let path = Path::new(LIBRARY).join("bigtable/quickstart.json");
    assert_eq!(verdict_without_bug(&registry, &path, 2421), Verdict::Pass);
}

/// In this seed, every consumer restarts shortly before the heal, so the group ends up empty.
#[test]
fn an_empty_consumer_group_is_stable() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let path = Path::new(LIBRARY).join("kafka/synced.json");
    assert_eq!(verdict_without_bug(&registry, &path, 702), Verdict::Pass);
}

/// In this seed, heartbeats cross the master's `Discard` messages three times in a row.
#[test]
fn a_late_heartbeat_does_not_revive_a_trimmed_replica() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let path = Path::new(LIBRARY).join("mapreduce/splits.json");
    assert_eq!(verdict_without_bug(&registry, &path, 117), Verdict::Pass);
}

/// These are too slow to run here. Sweeps of the library run the labs and papers.
#[test]
fn labs_papers_and_studies_load() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let found = ["labs", "papers", "studies"].map(json_files).concat();
    let (studies, found): (Vec<PathBuf>, Vec<PathBuf>) =
        found.into_iter().partition(|path| FileKind::of_file(path) == Some(FileKind::Study));
    for path in &studies {
        load_study(&registry.files(Vec::new()), path, &registry.catalog())
            .unwrap_or_else(|errors| panic!("{errors}"));
    }
    for path in &found {
        let loaded = load(path, &[], &registry.catalog());
        let loaded = loaded.unwrap_or_else(|errors| panic!("{errors}"));
        registry.plans(&loaded.scenario).unwrap_or_else(|error| panic!("{error:?}"));
    }
    assert!(studies.len() > 3 && found.len() > 60, "{} {}", studies.len(), found.len());
}

/// Figure 16 of the Raft paper is about elections in which two of four hosts cannot win.
#[test]
fn two_logs_are_too_short_to_win() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/library/papers/raft/figure-16.json");
    // The timeouts exceed the length of an election. Otherwise a short-lived leader could replicate
    // its log to the hosts with short logs.
    let mut settings = vec![
        r#"params.election_timeout=["150ms","300ms"]"#.to_owned(),
        r#"script[11].expect_leader={"within":"10s","among":["$L1+3","$L1+4"]}"#.to_owned(),
    ];
    let mut run = |seeds: u64| {
        let loaded =
            load(Path::new(path), &settings, &registry.catalog()).expect("a valid scenario");
        let plans = registry.plans(&loaded.scenario).expect("plans");
        settings[1] = settings[1].replace("+3", "+1").replace("+4", "+2");
        let verdicts = (0..seeds).map(|seed| plans[0].run(seed, &RunOptions::default()).record);
        verdicts.filter(|record| record.verdict == Verdict::Pass).count()
    };
    assert_eq!(run(40), 40, "a host with a long log must win");
    assert_eq!(run(5), 0, "a host with a short log must not win");
}

/// Regression seeds, each with the cause of its original failure.
#[test]
fn seeds_that_once_failed_pass() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let library = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/library/raft"));
    let failed: [(&str, &[u64]); 8] = [
        // A lossy network delayed the final reads for too long.
        ("quickstart.json", &[73, 175, 26703]),
        // A partial write was mistaken for bit rot, so the host never rejoined.
        ("faults/write-errors.json", &[14]),
        // Without pre-vote, hosts outside the core deposed the core's leaders.
        ("faults/core-only.json", &[231, 20018]),
        // Two hosts outside the core alternated as leader. One core host was unreachable from both.
        ("faults/deaf-host.json", &[88]),
        // One host could receive from the leader but not send to it. That host never answered a
        // read.
        ("faults/unheard-host.json", &[95]),
        // The leader had compacted entries that a follower needed. Lost messages filled the
        // leader's send window for that follower.
        ("snapshots.json", &[175, 170, 87, 56]),
        // A leave message reached no remaining member.
        ("../heartbeat/leaving.json", &[30, 147]),
        // No member contacted a host that had left and then restarted.
        ("../heartbeat/leaving.json", &[287, 578]),
    ];
    for (name, seeds) in failed {
        let loaded = load(&library.join(name), &[], &registry.catalog()).expect("a valid scenario");
        let plans = registry.plans(&loaded.scenario).expect("plans");
        for seed in seeds {
            let record = plans[0].run(*seed, &RunOptions::default()).record;
            assert_eq!(record.verdict, Verdict::Pass, "{name} {seed}: {:?}", record.message);
        }
    }
}

/// Regression test, found by scenarios generated from the schema. Followers with pending reads
/// resent `read-index` on every message from the leader. The leader answered each request with a
/// broadcast, so the traffic grew without bound.
#[test]
fn many_readers_do_not_flood_the_network() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let text = r#"{ "format_version": 1, "name": "readers", "protocol": "raft", "nodes": 5,
        "workloads": [ { "log": { "clients": 14, "rate": "300/s" } } ],
        "limits": { "events": 100000 },
        "end": { "heal_at": "2889ms", "settle": "3s" } }"#;
    let loaded = load_text(Path::new("readers.json"), text, &[], &registry.catalog());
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
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    for (op, wrong) in [("{ \"lead\": \"n4\" }", "n4"), ("{ \"members\": [\"n1\", \"n7\"] }", "n7")]
    {
        let text = format!(
            r#"{{ "format_version": 1, "name": "named", "protocol": "raft", "nodes": 3,
            "script": [ {{ "submit": {{ "to": "leader", "op": {op} }} }} ] }}"#
        );
        let errors = load_text(Path::new("named.json"), &text, &[], &registry.catalog());
        let errors = errors.expect_err("the host is unknown").to_string();
        assert!(errors.contains(&format!("unknown host `{wrong}`")), "{errors}");
        assert!(errors.contains("script[0].submit.op"), "{errors}");
    }
}

/// Host n3 boots on a disk that is 2,048 times slower. Its reads must finish when the fault ends.
#[test]
fn a_slow_read_does_not_outlast_its_fault() {
    let registry = Registry::from_iter(seedbed_protocols::standard());
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("library/raft/faults/disk-storm.json");
    let scenario = load(&path, &[], &registry.catalog()).expect("a valid scenario").scenario;
    let output = registry.run(&scenario, "raft", 196, &RunOptions::default()).expect("a run");
    assert_eq!(output.record.message, None);
}
