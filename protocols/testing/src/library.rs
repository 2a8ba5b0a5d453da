//! Runs the built-in scenarios of a family, each as a test of its own.

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Arc, LazyLock};

use libtest_mimic::{Arguments, Failed, Trial};
use seedbed_extent::{extent, is_full};
use seedbed_interface::AnyProtocol;
use seedbed_scenarios::format::{
    Catalog, DiskFiles, Expect, ExpectedViolation, FaultSpec, FileKind, RandomKind, Scenario, load,
    read_document,
};
use seedbed_scenarios::run::{RunOptions, RunRecord, TraceLevel, Verdict};
use seedbed_scenarios::{Registry, RunPlan};
use serde_json::Value;
use walkdir::WalkDir;

use crate::failing_seeds::FailingSeeds;
use crate::quickstarts::catches_defects;
use crate::wording::debug_output;

const LIBRARY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios/library");

/// These folders take too long for every `cargo test`. The audit sweeps them.
const SLOW_FOLDERS: [&str; 2] = ["labs", "papers"];

/// Each of these takes seconds in a dev build and plants no bug, so only the full extent runs it.
const SLOW_SCENARIOS: [&str; 6] = [
    "colossus/costs",
    "flp/undecided",
    "gfs/thin-link-reader",
    "paxos/search",
    "spanner/idle-groups",
    "two-phase-commit/search",
];

/// MapReduce on GFS is the code of the core's MapReduce, whose own scenarios show its planted bugs.
const TESTED_ELSEWHERE: &str = "mapreduce-gfs";

/// The `main` of a test program without Rust's harness. For each family, it runs the scenarios in
/// `scenarios/library` that need only that family. `seeds_file` records which seeds show the bugs.
///
/// - A scenario that expects to pass must pass with seed 0, and have its recorded digest. The audit
///   sweeps the other seeds.
/// - A scenario that expects a violation must show it within its `within_seeds`. If the scenario
///   plants a bug, the same seed must not fail without the bug.
/// - Each planted bug must have a scenario.
/// - The trace of each quickstart must be free of `Debug` output.
/// - Each quickstart and storm must have a defect in `quickstarts.rs`, and must not pass with it.
pub fn test_library(
    families: impl IntoIterator<Item = Vec<&'static dyn AnyProtocol>>,
    seeds_file: &str,
) -> ExitCode {
    let files = scenario_files();
    let seeds = Arc::new(FailingSeeds::read(seeds_file));
    let mut trials = Vec::new();
    for protocols in families {
        let first = protocols[0].name();
        let registry = Registry::from_iter(protocols).with_search(seedbed_search::plan);
        let own = files.iter().filter(|file| has_protocols(&registry, &file.content));
        let own = Vec::from_iter(own);
        assert!(!own.is_empty(), "add a scenario for `{first}` to scenarios/library");

        let missing = bugs_without_scenario(&registry, &own);
        trials.push(Trial::test(format!("{first}/bugs all have a scenario"), move || {
            if missing.is_empty() {
                return Ok(());
            }
            Err(format!("no scenario expects the violation of {}", missing.join(", ")).into())
        }));
        let family = Arc::new(TestedFamily::new(registry, seeds.clone()));
        for file in own {
            trials.extend(scenario_trials(&family, &file.name));
        }
    }
    let arguments = Arguments::from_args();
    let conclusion = libtest_mimic::run(&arguments, trials);
    if !arguments.list {
        seeds.save(conclusion.num_filtered_out == 0 && !conclusion.has_failed());
    }
    conclusion.exit_code()
}

/// What the tests of one family share.
pub(crate) struct TestedFamily {
    registry: Registry,
    catalog: Catalog,
    pub(crate) seeds: Arc<FailingSeeds>,
}

impl TestedFamily {
    fn new(registry: Registry, seeds: Arc<FailingSeeds>) -> TestedFamily {
        TestedFamily { catalog: registry.catalog(), registry, seeds }
    }

    /// One plan for each protocol of the scenario.
    pub(crate) fn plans(&self, name: &str, settings: &[String]) -> Vec<RunPlan> {
        self.registry.plans(&scenario(&self.catalog, name, settings)).expect("valid options")
    }
}

type ScenarioTest = fn(&TestedFamily, &str) -> Result<(), Failed>;

fn scenario_trials(family: &Arc<TestedFamily>, name: &str) -> Vec<Trial> {
    let trial = |title: String, test: ScenarioTest| {
        let (family, name) = (family.clone(), name.to_owned());
        Trial::test(title, move || test(&family, &name))
    };
    if SLOW_SCENARIOS.contains(&name) && !is_full() {
        // The harness prints no reason for an ignored test, so the title gives it.
        let title = format!("{name} (slow: run `cargo xtask audit tests/protocols`)");
        return vec![trial(title, behaves_as_expected).with_ignored_flag(true)];
    }
    let mut trials = vec![trial(name.to_owned(), behaves_as_expected)];
    if name.ends_with("/quickstart") || name.ends_with("/storm") {
        trials.push(trial(format!("{name} is shown in words"), is_shown_in_words));
        trials.push(trial(format!("{name} catches its defects"), catches_defects));
    }
    trials
}

/// Runs seeds of a built-in scenario that once failed, such as those of `kafka/synced`.
///
/// # Panics
/// If a seed does not pass.
pub fn assert_seeds_pass(protocols: Vec<&'static dyn AnyProtocol>, name: &str, seeds: &[u64]) {
    assert_pass_with(&protocols.into_iter().collect(), name, &[], seeds);
}

/// Like [`assert_seeds_pass`], for seeds that failed when `random` drew only power failures. The
/// runs get those crashes again.
///
/// # Panics
/// If a seed does not pass.
pub fn assert_seeds_pass_with_power_failures(
    protocols: Vec<&'static dyn AnyProtocol>,
    name: &str,
    seeds: &[u64],
) {
    let registry = Registry::from_iter(protocols).with_search(seedbed_search::plan);
    let mut settings = Vec::new();
    for (index, fault) in scenario(&registry.catalog(), name, &[]).faults.iter().enumerate() {
        if matches!(fault, FaultSpec::Random(random) if random.kinds.contains(&RandomKind::Crash)) {
            settings.push(format!(r#"faults[{index}].random.lose=["torn"]"#));
            settings.push(format!(r#"faults[{index}].random.in=["write"]"#));
        }
    }
    assert!(!settings.is_empty(), "{name} has no random crashes");
    assert_pass_with(&registry, name, &settings, seeds);
}

fn assert_pass_with(registry: &Registry, name: &str, settings: &[String], seeds: &[u64]) {
    let scenario = scenario(&registry.catalog(), name, settings);
    for plan in registry.plans(&scenario).expect("valid options") {
        for seed in seeds {
            let record = run(&plan, *seed);
            assert_eq!(record.verdict, Verdict::Pass, "{name} seed {seed}: {:?}", record.message);
        }
    }
}

/// A scenario of the library, with the fields of the files that it extends.
struct ScenarioFile {
    name: String,
    content: Value,
}

/// All scenarios outside the slow folders, in order, except for the studies.
fn scenario_files() -> Vec<ScenarioFile> {
    let mut files = Vec::new();
    for entry in WalkDir::new(LIBRARY).sort_by_file_name() {
        let path = entry.expect("a readable folder").into_path();
        let name = path.strip_prefix(LIBRARY).expect("a part of the library").with_extension("");
        let is_slow = SLOW_FOLDERS.iter().any(|folder| name.starts_with(folder));
        let is_json = path.extension().is_some_and(|extension| extension == "json");
        if !is_slow && is_json && FileKind::of_file(&path) == Some(FileKind::Scenario) {
            let document = read_document(&DiskFiles::default(), &path, &[], &Catalog::default());
            let document = document.unwrap_or_else(|errors| panic!("{errors}"));
            if document.plots.is_none() {
                let name = name.to_string_lossy().replace('\\', "/");
                files.push(ScenarioFile { name, content: document.value().clone() });
            }
        }
    }
    files
}

/// Whether `registry` has all protocols that a scenario names.
fn has_protocols(registry: &Registry, scenario: &Value) -> bool {
    let is_known = |name: &Value| registry.protocols().any(|(known, _)| name == known);
    match &scenario["protocol"] {
        Value::Array(names) => names.iter().all(is_known),
        name => is_known(name),
    }
}

fn scenario(catalog: &Catalog, name: &str, settings: &[String]) -> Scenario {
    let path = PathBuf::from(format!("{LIBRARY}/{name}.json"));
    load(&path, settings, catalog).unwrap_or_else(|errors| panic!("{errors}")).scenario
}

pub(crate) fn run(plan: &RunPlan, seed: u64) -> RunRecord {
    plan.run(seed, &RunOptions::default()).record
}

fn behaves_as_expected(family: &TestedFamily, name: &str) -> Result<(), Failed> {
    for (index, plan) in family.plans(name, &[]).iter().enumerate() {
        let Expect::Violation(expected) = &plan.scenario.expect else {
            let record = run(plan, 0);
            passes(&record)?;
            has_recorded_digest(&record)?;
            continue;
        };
        let ExpectedViolation { property, within_seeds, .. } = expected;
        let protocol = plan.scenario.protocol.names().nth(index).expect("a plan's protocol");
        let shows_violation = |seed| run(plan, seed).shows(expected);
        let Some(seed) =
            family.seeds.find(&format!("{name} {protocol}"), *within_seeds, shows_violation)
        else {
            return Err(format!("no violation of `{property}` in {within_seeds} seeds").into());
        };
        if let Some(bug) = planted_bug(&plan.scenario.params, "params") {
            let healthy = &family.plans(name, &[format!("{}=null", bug.setting)])[index];
            if run(healthy, seed).verdict == Verdict::Fail {
                return Err(format!("seed {seed} fails without the bug as well").into());
            }
        }
    }
    Ok(())
}

/// The audit compares the same file with a release build, so both profiles make the same runs.
fn has_recorded_digest(record: &RunRecord) -> Result<(), Failed> {
    static DIGESTS: LazyLock<String> =
        LazyLock::new(|| fs::read_to_string(format!("{LIBRARY}.digests")).expect("the digests"));
    let line = format!("{} {} {}", record.scenario, record.protocol, record.digest);
    if DIGESTS.lines().any(|recorded| recorded == line) {
        return Ok(());
    }
    let advice = "if the scenario is new, run `cargo xtask bless`; if you meant to change its run, \
                  run `cargo xtask digests --record`";
    Err(format!("seed 0 passes, but its digest is not the recorded one: {advice}").into())
}

pub(crate) fn passes(record: &RunRecord) -> Result<(), Failed> {
    if record.verdict == Verdict::Pass {
        return Ok(());
    }
    let message = record.message.as_deref().unwrap_or_default();
    Err(format!("{} with seed {}: {:?}: {message}", record.protocol, record.seed, record.verdict)
        .into())
}

/// The bug that a scenario plants.
struct SelectedBug {
    /// The path of the option, such as `params.raft.bug`.
    setting: String,
    name: String,
}

/// Looks for the option `bug`, also among the options of embedded protocols.
fn planted_bug(options: &Value, path: &str) -> Option<SelectedBug> {
    options.as_object()?.iter().find_map(|(key, value)| {
        let setting = format!("{path}.{key}");
        match value.as_str() {
            Some(name) if key == "bug" => Some(SelectedBug { setting, name: name.to_owned() }),
            _ => planted_bug(value, &setting),
        }
    })
}

fn bugs_without_scenario(registry: &Registry, files: &[&ScenarioFile]) -> Vec<&'static str> {
    let mut missing = Vec::new();
    for (protocol, _) in registry.protocols().filter(|(name, _)| *name != TESTED_ELSEWHERE) {
        missing.extend(registry.bugs(protocol).iter().map(|bug| bug.name));
    }
    for ScenarioFile { content, .. } in files {
        let expects_violation = content["expect"].get("violation").is_some();
        if expects_violation && let Some(bug) = planted_bug(&content["params"], "params") {
            missing.retain(|name| *name != bug.name);
        }
    }
    missing
}

fn is_shown_in_words(family: &TestedFamily, name: &str) -> Result<(), Failed> {
    let omitted = extent(3_000, u64::MAX)..u64::MAX;
    let options = RunOptions { trace: TraceLevel::Full, omitted, ..RunOptions::default() };
    for plan in family.plans(name, &[]) {
        let examples = debug_output(&plan.run(0, &options).recording.expect("a trace").lines);
        if !examples.is_empty() {
            return Err(format!("the trace has `Debug` output:\n{}", examples.join("\n")).into());
        }
    }
    Ok(())
}
