//! The scenarios of the library load and run.

use std::path::{Path, PathBuf};

use seedbed_scenarios::Registry;
use seedbed_scenarios::format::{Expect, FileKind, load, load_text};
use seedbed_scenarios::run::{RunOptions, Verdict};
use seedbed_scenarios::study::load_study;

fn scenarios(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).expect("a readable folder") {
        let path = entry.expect("a readable entry").path();
        if path.is_dir() {
            scenarios(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "json") {
            found.push(path);
        }
    }
    found.sort();
}

const LIBRARY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/library");

/// How many seeds of a scenario that expects a violation are tried here; the others are for sweeps.
const SEEDS_MAX: u64 = 60;

/// How a seed of a scenario ends without the bug that it plants.
fn verdict_without_bug(registry: &Registry, path: &Path, seed: u64) -> Verdict {
    let inner = if path.to_string_lossy().contains("/bugs/raft/") { "raft." } else { "" };
    let settings = [format!("params.{inner}bug=null")];
    let loaded = load(path, &settings, &registry.catalog()).expect("a fine scenario");
    registry.plans(&loaded.scenario).expect("plans")[0]
        .run(seed, &RunOptions::default())
        .record
        .verdict
}

/// What is wrong with a scenario of the library, if anything.
fn trouble(registry: &Registry, path: &Path) -> Option<String> {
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
        // A planted bug is found only if it is to blame.
        let is_guiltless =
            name.contains("/bugs/") && verdict_without_bug(registry, path, seed) == Verdict::Fail;
        return is_guiltless.then(|| format!("{name}: seed {seed} fails without the bug as well"));
    }
    (0..3).map(run).find(|record| record.verdict != Verdict::Pass).map(|record| {
        let told = (record.verdict, record.property, record.message);
        format!("{} seed {}: {told:?}", record.scenario, record.seed)
    })
}

/// Runs what is in a folder of the library, and says how many scenarios that were.
fn check_folder(folder: &str) -> usize {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let mut found = Vec::new();
    scenarios(&Path::new(LIBRARY).join(folder), &mut found);
    let wrong: Vec<String> = found.iter().filter_map(|path| trouble(&registry, path)).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    found.len()
}

#[test]
fn scenarios_of_raft_show_what_they_expect() {
    assert!(check_folder("raft") > 40);
}

#[test]
fn scenarios_of_stores_show_what_they_expect() {
    assert!(check_folder("kv") + check_folder("baselines") > 20);
}

#[test]
fn scenarios_of_gossip_show_what_they_expect() {
    assert!(check_folder("gossip") > 5);
}

/// These folders are too slow to run in full here.
#[test]
fn selected_scenarios_of_swim_and_gfs_show_what_they_expect() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    for name in ["swim/no-reconnect", "gfs/crash-in-lease", "gfs/bugs/version-logged-first"] {
        assert_eq!(trouble(&registry, &Path::new(LIBRARY).join(format!("{name}.json"))), None);
    }
}

/// Labs and papers take many seeds, or much time for each: sweeps of the library run them.
#[test]
fn labs_and_papers_can_run_and_every_study_fits_its_scenario() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let mut found = Vec::new();
    for folder in ["labs", "papers", "studies"] {
        scenarios(&Path::new(LIBRARY).join(folder), &mut found);
    }
    let (studies, found): (Vec<PathBuf>, Vec<PathBuf>) =
        found.into_iter().partition(|path| FileKind::of_file(path) == Some(FileKind::Study));
    for path in &studies {
        load_study(&Default::default(), path, &registry.catalog())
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
    // Timeouts that no election outlasts: a leader who is deposed would spread its log first.
    let mut settings = vec![
        r#"params.election_timeout=["150ms","300ms"]"#.to_owned(),
        r#"script[11].expect_leader={"within":"10s","among":["$L1+3","$L1+4"]}"#.to_owned(),
    ];
    let mut run = |seeds: u64| {
        let loaded = load(Path::new(path), &settings, &registry.catalog()).expect("it loads");
        let plans = registry.plans(&loaded.scenario).expect("plans");
        settings[1] = settings[1].replace("+3", "+1").replace("+4", "+2");
        let verdicts = (0..seeds).map(|seed| plans[0].run(seed, &RunOptions::default()).record);
        verdicts.filter(|record| record.verdict == Verdict::Pass).count()
    };
    assert_eq!(run(40), 40, "somebody else was elected");
    assert_eq!(run(5), 0, "somebody was elected whose log is too short");
}

/// Seeds that once failed, and what it took: they are run for ever.
#[test]
fn seeds_that_once_failed_pass() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let library = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/library/raft"));
    let failed: [(&str, &[u64]); 8] = [
        // Final reads that a lossy network kept from clients for too long.
        ("quickstart.json", &[73, 175, 26703]),
        // A write that failed half-way was taken for rot, and kept its host away for ever.
        ("faults/write-errors.json", &[14]),
        // Hosts outside the core deposed its leaders, before there was pre-vote.
        ("faults/core-only.json", &[231, 20018]),
        // Two hosts outside the core, which one inside could not hear, led in turn for its sake.
        ("faults/deaf-host.json", &[88]),
        // A host that the leader did not hear, though it heard the leader, never answered a read.
        ("faults/unheard-host.json", &[95]),
        // A follower's entries were gone on the leader, whose window was full of lost messages.
        ("snapshots.json", &[175, 170, 87, 56]),
        // A goodbye reached no remaining member.
        ("../heartbeat/leaving.json", &[30, 147]),
        // No member contacted a host that had left and then restarted.
        ("../heartbeat/leaving.json", &[287, 578]),
    ];
    for (name, seeds) in failed {
        let loaded = load(&library.join(name), &[], &registry.catalog()).expect("a fine scenario");
        let plans = registry.plans(&loaded.scenario).expect("plans");
        for seed in seeds {
            let record = plans[0].run(*seed, &RunOptions::default()).record;
            assert_eq!(record.verdict, Verdict::Pass, "{name} {seed}: {:?}", record.message);
        }
    }
}

/// Readers at several followers once asked their leader again with each message of its, and it
/// answered each question with a message to all of them: more messages than any run can hold.
/// (Found by scenarios that are drawn from the schema.)
#[test]
fn many_readers_do_not_flood_the_network() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    let text = r#"{ "format_version": 1, "name": "readers", "protocol": "raft", "nodes": 5,
        "workloads": [ { "log": { "clients": 14, "rate": "300/s" } } ],
        "limits": { "events": 100000 },
        "end": { "heal_at": "2889ms", "settle": "3s" } }"#;
    let loaded = load_text(Path::new("readers.json"), text, &[], &registry.catalog());
    let plans = registry.plans(&loaded.expect("a fine scenario").scenario).expect("plans");
    for seed in 0..10 {
        let record = plans[0].run(seed, &RunOptions::default()).record;
        assert_eq!(record.verdict, Verdict::Pass, "seed {seed}: {:?}", record.message);
        let reads = record.messages.by_kind.get("read-index").copied().unwrap_or(0);
        assert!((1..2000).contains(&reads), "seed {seed}: {reads} questions for 14 x 5 reads");
    }
}

/// An operation that names a host which does not exist would end the run in a panic.
#[test]
fn operations_name_hosts_that_there_are() {
    let registry: Registry = seedbed_protocols::standard().into_iter().collect();
    for (op, wrong) in [("{ \"lead\": \"n4\" }", "n4"), ("{ \"members\": [\"n1\", \"n7\"] }", "n7")]
    {
        let text = format!(
            r#"{{ "format_version": 1, "name": "named", "protocol": "raft", "nodes": 3,
            "script": [ {{ "submit": {{ "to": "leader", "op": {op} }} }} ] }}"#
        );
        let errors = load_text(Path::new("named.json"), &text, &[], &registry.catalog());
        let errors = errors.expect_err("there is no such host").to_string();
        assert!(errors.contains(&format!("unknown host `{wrong}`")), "{errors}");
        assert!(errors.contains("script[0].submit.op"), "{errors}");
    }
}

/// Host n3 boots on a disk that is 2,048 times slower. Its reads must end with the fault.
#[test]
fn a_slow_read_does_not_outlast_its_fault() {
    let registry = Registry::from_iter(seedbed_protocols::standard());
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("library/raft/faults/disk-storm.json");
    let scenario = load(&path, &[], &registry.catalog()).expect("it loads").scenario;
    let output = registry.run(&scenario, "raft", 196, &RunOptions::default()).expect("a run");
    assert_eq!(output.record.message, None);
}
