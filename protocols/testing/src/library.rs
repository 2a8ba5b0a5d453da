//! Runs the built-in scenarios of a family, each as a test of its own.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use libtest_mimic::{Arguments, Failed, Trial};
use seedbed_interface::AnyProtocol;
use seedbed_scenarios::format::{
    DiskFiles, Document, Expect, ExpectedViolation, FaultSpec, FileKind, RandomKind, Scenario, load,
};
use seedbed_scenarios::run::{RunOptions, RunRecord, TraceLevel, Verdict};
use seedbed_scenarios::{Registry, RunPlan};
use serde_json::Value;
use walkdir::WalkDir;

use crate::quickstarts::catches_defects;
use crate::wording::debug_output;

const LIBRARY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios/library");

/// These folders take too long for every `cargo test`. The audit sweeps them.
const SLOW_FOLDERS: [&str; 3] = ["labs", "papers", "studies"];

/// The `main` of a test program without Rust's harness. It runs the scenarios in
/// `scenarios/library` that need only `protocols`.
///
/// - A scenario that expects to pass must pass with seed 0. Sweeps cover the other seeds.
/// - A scenario that expects a violation must show it within its `within_seeds`. If the scenario
///   plants a bug, the same seed must not fail without the bug.
/// - Each planted bug of `protocols` must have a scenario.
/// - The trace of each quickstart must be free of `Debug` output.
/// - Each quickstart and storm must have a defect in `quickstarts.rs`, and must not pass with it.
pub fn test_library(protocols: Vec<&'static dyn AnyProtocol>) -> ExitCode {
    let registry = Registry::from_iter(protocols).with_search(seedbed_search::plan);
    let names = scenario_names(&registry);
    let mut trials = scenario_trials(&registry, &names);
    let coverage = move || every_bug_has_a_scenario(&registry, &names);
    trials.push(Trial::test("every planted bug has a scenario", coverage));
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

/// Like [`test_library`], for a family whose planted bugs all belong to another one.
pub fn test_scenarios(protocols: Vec<&'static dyn AnyProtocol>) -> ExitCode {
    let registry = Registry::from_iter(protocols).with_search(seedbed_search::plan);
    let trials = scenario_trials(&registry, &scenario_names(&registry));
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

fn scenario_trials(registry: &Registry, names: &[String]) -> Vec<Trial> {
    let mut trials = Vec::new();
    let mut add = |title: String, name: &str, test: fn(&Registry, &str) -> Result<(), Failed>| {
        let (registry, name) = (registry.clone(), name.to_owned());
        trials.push(Trial::test(title, move || test(&registry, &name)));
    };
    for name in names {
        add(name.clone(), name, behaves_as_expected);
        if name.ends_with("/quickstart") || name.ends_with("/storm") {
            add(format!("{name} is shown in words"), name, is_shown_in_words);
            add(format!("{name} catches its defects"), name, catches_defects);
        }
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
    for (index, fault) in scenario(&registry, name, &[]).faults.iter().enumerate() {
        if matches!(fault, FaultSpec::Random(random) if random.kinds.contains(&RandomKind::Crash)) {
            settings.push(format!(r#"faults[{index}].random.lose=["torn"]"#));
            settings.push(format!(r#"faults[{index}].random.in=["write"]"#));
        }
    }
    assert!(!settings.is_empty(), "{name} has no random crashes");
    assert_pass_with(&registry, name, &settings, seeds);
}

fn assert_pass_with(registry: &Registry, name: &str, settings: &[String], seeds: &[u64]) {
    for plan in plans(registry, name, settings) {
        for seed in seeds {
            let record = run(&plan, *seed);
            assert_eq!(record.verdict, Verdict::Pass, "{name} seed {seed}: {:?}", record.message);
        }
    }
}

/// The scenarios that `registry` can run, in order.
fn scenario_names(registry: &Registry) -> Vec<String> {
    let mut names = Vec::new();
    for entry in WalkDir::new(LIBRARY).sort_by_file_name() {
        let path = entry.expect("a readable folder").into_path();
        let name = path.strip_prefix(LIBRARY).expect("a part of the library").with_extension("");
        let is_slow = SLOW_FOLDERS.iter().any(|folder| name.starts_with(folder));
        let is_json = path.extension().is_some_and(|extension| extension == "json");
        let is_scenario = is_json && FileKind::of_file(&path) == Some(FileKind::Scenario);
        if !is_slow && is_scenario && has_protocols(registry, &path) {
            names.push(name.to_string_lossy().replace('\\', "/"));
        }
    }
    assert!(!names.is_empty(), "add a scenario for these protocols to scenarios/library");
    names
}

/// Whether `registry` has all protocols that a scenario names.
fn has_protocols(registry: &Registry, path: &Path) -> bool {
    let document = Document::read(&DiskFiles::default(), path, &[]);
    let document = document.unwrap_or_else(|errors| panic!("{errors}"));
    let is_known = |name: &Value| registry.protocols().any(|(known, _)| name == known);
    match &document.value()["protocol"] {
        Value::Array(names) => names.iter().all(is_known),
        name => is_known(name),
    }
}

fn scenario(registry: &Registry, name: &str, settings: &[String]) -> Scenario {
    let path = PathBuf::from(format!("{LIBRARY}/{name}.json"));
    load(&path, settings, &registry.catalog()).unwrap_or_else(|errors| panic!("{errors}")).scenario
}

/// One plan for each protocol of the scenario.
pub(crate) fn plans(registry: &Registry, name: &str, settings: &[String]) -> Vec<RunPlan> {
    registry.plans(&scenario(registry, name, settings)).expect("valid options")
}

pub(crate) fn run(plan: &RunPlan, seed: u64) -> RunRecord {
    plan.run(seed, &RunOptions::default()).record
}

fn behaves_as_expected(registry: &Registry, name: &str) -> Result<(), Failed> {
    for (index, plan) in plans(registry, name, &[]).iter().enumerate() {
        let Expect::Violation(expected) = &plan.scenario.expect else {
            passes(&run(plan, 0))?;
            continue;
        };
        let seed = first_violation(plan, expected)?;
        if let Some(bug) = planted_bug(&plan.scenario.params, "params") {
            let healthy = &plans(registry, name, &[format!("{}=null", bug.setting)])[index];
            if run(healthy, seed).verdict == Verdict::Fail {
                return Err(format!("seed {seed} fails without the bug as well").into());
            }
        }
    }
    Ok(())
}

pub(crate) fn passes(record: &RunRecord) -> Result<(), Failed> {
    if record.verdict == Verdict::Pass {
        return Ok(());
    }
    let message = record.message.as_deref().unwrap_or_default();
    Err(format!("{} with seed {}: {:?}: {message}", record.protocol, record.seed, record.verdict)
        .into())
}

/// The first seed that violates the expected property.
fn first_violation(plan: &RunPlan, expected: &ExpectedViolation) -> Result<u64, Failed> {
    let ExpectedViolation { property, within_seeds, .. } = expected;
    let is_violated = |seed: &u64| run(plan, *seed).shows(expected);
    let seed = (0..*within_seeds).find(is_violated);
    seed.ok_or_else(|| format!("no violation of `{property}` in {within_seeds} seeds").into())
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

fn every_bug_has_a_scenario(registry: &Registry, names: &[String]) -> Result<(), Failed> {
    let mut missing: Vec<&str> = Vec::new();
    for (protocol, _) in registry.protocols() {
        missing.extend(registry.bugs(protocol).iter().map(|bug| bug.name));
    }
    for name in names {
        let scenario = scenario(registry, name, &[]);
        if let (Expect::Violation(_), Some(bug)) =
            (&scenario.expect, planted_bug(&scenario.params, "params"))
        {
            missing.retain(|name| *name != bug.name);
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    Err(format!("no scenario expects the violation of these bugs: {}", missing.join(", ")).into())
}

fn is_shown_in_words(registry: &Registry, name: &str) -> Result<(), Failed> {
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    for plan in plans(registry, name, &[]) {
        let examples = debug_output(&plan.run(0, &options).recording.expect("a trace").lines);
        if !examples.is_empty() {
            return Err(format!("the trace has `Debug` output:\n{}", examples.join("\n")).into());
        }
    }
    Ok(())
}
