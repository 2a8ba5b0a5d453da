//! Runs a `#[seedbed::test]`: seeds until one fails, then shrinking, and then the message.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, Once, PoisonError};
use std::time::Duration;
use std::{env, thread};

use seedbed_interface::TestDefinition;

use super::campaign::TestCampaign;
use super::inspect::look_inside;
use super::message::{FailureText, profile_folder, test_name};
use super::replay::{print_note, print_uncaptured, replay_if_asked};
use super::switches::shrink_switches;
use super::watch::run_watched;
use super::{
    LibraryBuild, ScenarioSource, TestSweep, describe_findings, find_nondeterminism, into_result,
    sweep,
};
use crate::failure::shrink::{ShrinkOptions, shrink};
use crate::failure::{Build, Failure, FailureReport};
use crate::harness::files::save_failure;
use crate::harness::outcome::{describe_mismatches, is_unexpected};
use crate::harness::text::push_field;
use crate::harness::{CommandError, Testbed};
use crate::load::{Registry, ScenarioLoader, Unit};
use crate::output::OutputFolder;
use crate::run::Warning;
use crate::sweep::{SweepOutcome, SweepPlan, trace_failure};
use crate::util::text::{count_of, seconds};

/// A limit on time would make the message depend on the machine.
const SHRINKING: ShrinkOptions<'_> =
    ShrinkOptions { seconds: f64::MAX, runs: 50, jobs: 1, stop: None };
/// The number of seeds that run twice. Only a defect of the runtime could make them differ.
const REPEATED: usize = 1;
/// An unoptimised test that takes this long says how to speed it up. For a shorter test, the
/// optimised build would cost more than it saves.
const SLOW: Duration = Duration::from_secs(20);

/// Runs a `#[seedbed::test]`. One that `should_panic` takes no part in a campaign: fresh seeds
/// could miss its bug, and nothing is to be fixed.
///
/// # Errors
/// Returns the message of the test's panic.
pub fn run_test(
    test: TestDefinition,
    library: LibraryBuild,
    should_panic: bool,
) -> Result<(), String> {
    let campaign = if should_panic { TestCampaign::NONE } else { TestCampaign::of_environment() };
    let test_sweep = TestSweep {
        registry: Registry::new().with(test.protocol).with_constructor(test.constructor),
        library,
        protocol: test.protocol.name(),
        scenario: ScenarioSource::Value(test.scenario),
        settings: test.settings,
        known: Vec::new(),
        seeds: None,
        require_reached: false,
    };
    // The note must not wait for the end, because the user may interrupt a slow test.
    thread::scope(|scope| {
        let (_running, end) = mpsc::channel::<()>();
        if let Some(lines) = test.profile_hint {
            let name = test_name();
            scope.spawn(move || {
                if end.recv_timeout(SLOW) == Err(RecvTimeoutError::Timeout) {
                    suggest_profile(&name, lines);
                }
            });
        }
        into_result(find_problems(&test_sweep, campaign))
    })
}

fn suggest_profile(name: &str, lines: &str) {
    static SUGGESTED: Once = Once::new();
    SUGGESTED.call_once(|| {
        print_note(&format!(
            "`{name}` is slow, and the simulator is not optimised. Add these lines to the \
             Cargo.toml of the workspace, and repeat the last for each of your packages:\n\n\
             {lines}\n"
        ));
    });
}

/// Returns an empty text if the test passes.
fn find_problems(test: &TestSweep, campaign: TestCampaign) -> Result<String, CommandError> {
    let (testbed, plan) = test.plan(campaign)?;
    let unit = &plan.units[0];
    let is_own = |failure: &Failure| failure.scenario["name"] == unit.json["name"];
    let describe_replay =
        |path: &Path, report: &_| describe(&testbed, test.library, path, report, "");
    if let Some(text) = look_inside(&testbed, &plan, &is_own)? {
        return Ok(text);
    }
    if let Some(text) = replay_if_asked(&testbed, &is_own, &describe_replay)? {
        return Ok(text);
    }
    let recorded = campaign.retry_recorded(&testbed, unit, &failure_folder(), &describe_replay)?;
    // A test reports one failure, but a campaign also looks for new ones.
    if !recorded.is_empty() && campaign.first_seed.is_none() {
        return Ok(recorded);
    }
    Ok(recorded + &run_seeds(&testbed, &plan, test.library, campaign)?)
}

fn run_seeds(
    testbed: &Testbed,
    plan: &SweepPlan,
    library: LibraryBuild,
    campaign: TestCampaign,
) -> Result<String, CommandError> {
    let unit = &plan.units[0];
    // A sweep goes on after an unknown run. An endless loop would then cost seconds for each seed.
    if let Some(first) = plan.jobs().next() {
        let record = run_watched(testbed, unit, first.seed);
        if let (true, Some(message)) = (record.is_cut_short(), record.message) {
            let reason = record.property.map(|name| name + ": ").unwrap_or_default() + &message;
            return Ok(format!("seed {} is unknown: {reason}\n", first.seed));
        }
    }
    // Hashing an unoptimised executable takes longer than most tests. Only a failure needs it.
    let outcome = sweep(testbed, plan, &Build::default(), failure_folder(), Some(1))?;
    warn_of_gaps(&outcome);
    let broken = describe_mismatches(plan, &outcome.broken);
    for written in &outcome.written {
        written.path.remove()?;
    }
    // Other threads may have finished later seeds. The message must not depend on that.
    let failures = outcome.written.iter().filter(|run| is_unexpected(plan, run));
    let failures = failures.filter(|run| !run.report.failure.is_too_slow());
    Ok(match failures.map(|written| written.job.seed).min() {
        Some(seed) => broken + &shrink_and_describe(testbed, library, unit, seed, campaign)?,
        None => {
            let differences = find_nondeterminism(testbed, plan, REPEATED);
            let problems = broken + &differences + &describe_findings(plan, &outcome);
            if problems.is_empty() {
                print_pass(&outcome);
            }
            problems
        }
    })
}

/// Most gaps concern the whole executable, so each appears only once.
fn warn_of_gaps(outcome: &SweepOutcome) {
    static SHOWN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let Some(gaps) = outcome.tallies[0].warnings.get(&Warning::SimulationGap) else { return };
    for gap in gaps.message.lines() {
        if SHOWN.lock().unwrap_or_else(PoisonError::into_inner).insert(gap.to_owned()) {
            print_uncaptured(&format!("warning: {}: {gap}\n", test_name()));
        }
    }
}

/// The test harness shows this only with `--nocapture` or `--show-output`.
fn print_pass(outcome: &SweepOutcome) {
    let seeds = count_of(outcome.summary.pass, "seed");
    eprintln!(
        "{}: {seeds} passed; checked for panics, errors and hangs, and any assertions and \
         recorded histories",
        test_name()
    );
}

/// A folder in cargo's `target`, so that a test leaves no files among the sources.
fn failure_folder() -> OutputFolder {
    let beside_program = || Some(env::current_exe().ok()?.parent()?.to_owned());
    let folder = profile_folder().or_else(beside_program).unwrap_or_else(|| ".".into());
    let package = env::var("CARGO_PKG_NAME").unwrap_or_default();
    OutputFolder::typed(&folder).folder("seedbed-failures").folder(package)
}

fn shrink_and_describe(
    testbed: &Testbed,
    library: LibraryBuild,
    unit: &Unit,
    seed: u64,
    campaign: TestCampaign,
) -> Result<String, CommandError> {
    let build = testbed.build()?;
    let (_, mut report) = trace_failure(testbed, unit, seed, &build);
    campaign.record_failures(testbed, unit, vec![&report.failure]);
    let mut summary = String::new();
    if let Some(shrunk) = shrink(&testbed.runner, &report.failure, None, SHRINKING, &mut |_| ())
        && shrunk.after.random_faults() < shrunk.before.random_faults()
        && let Some(smaller) = testbed.prepare(&shrunk.after.scenario, &unit.protocol)
    {
        (_, report) = trace_failure(testbed, &smaller, seed, &build);
        let before = count_of(shrunk.before.random_faults() as u64, "random fault");
        let (after, runs) = (shrunk.after.random_faults(), count_of(shrunk.runs, "run"));
        summary = format!("from {before} to {after}, in {runs}");
    }
    if let Some(smaller) = shrink_switches(testbed, &report.failure) {
        (_, report) = trace_failure(testbed, &smaller, seed, &build);
    }
    let path = save_failure(&failure_folder(), &unit.file_stem, &report.failure)?;
    Ok(describe(testbed, library, &path, &report, &summary))
}

fn describe(
    testbed: &Testbed,
    library: LibraryBuild,
    path: &Path,
    report: &FailureReport,
    shrinking: &str,
) -> String {
    let FailureText { steps, faults, losses, switches, log, next_steps, .. } =
        FailureText::new(testbed, library, path, report);
    let Failure { message, seed, virtual_time_ns, .. } = &report.failure;
    let mut text = format!("{message}\n\n{steps}{log}{faults}{losses}{switches}");
    push_field(&mut text, "seed", &format!("{seed}, which fails at {}", seconds(*virtual_time_ns)));
    push_field(&mut text, "shrunk", shrinking);
    text + &next_steps
}
