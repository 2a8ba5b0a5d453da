//! Runs a sweep inside `cargo test`. The crate `seedbed` has the typed interface.

mod campaign;
mod cargo_options;
mod inspect;
mod message;
mod replay;
mod simulation;
mod switches;
mod watch;

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

pub use seedbed_interface::TestDefinition;
use serde_json::{Value, json};

use self::campaign::{CAMPAIGN, TestCampaign};
use self::replay::print_uncaptured;
pub use self::simulation::run_test;
use self::watch::{TestWatch, run_watched};
use crate::failure::{Build, Failure, TraceFile};
use crate::harness::campaign::unexpected_failures;
use crate::harness::machine::{cores, entropy};
use crate::harness::outcome::{describe_mismatches, representative};
use crate::harness::text::escape;
use crate::harness::{CommandError, Testbed};
use crate::load::{Registry, Unit};
use crate::output::OutputFolder;
use crate::sweep::{
    SeedRange, Seeds, Shard, SweepOptions, SweepOutcome, SweepPlan, SweepSettings, TimeLimit,
    header_of, run_sweep, workload_gaps,
};
use crate::util::threads::parallel_for;

/// The variable that overrides the seeds of all tests.
const SEEDS: &str = "SEEDBED_SEEDS";
/// The variable that names a failure file for its test to replay.
pub const REPLAY: &str = "SEEDBED_REPLAY";
/// The protocol in the failure file of a `#[seedbed::test]`. Only that test registers it.
pub const TEST_PROTOCOL: &str = "test";

/// The built-in folder whose scenarios suit any protocol of their service.
const SUITES: &str = "suites";

/// The number of seeds that a test runs twice.
const REPEATED: usize = 4;

/// A test gives up on a run that takes this long.
const PATIENCE: Duration = Duration::from_secs(600);

/// The scenario of a test. Paths and JSON values convert into it.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub enum ScenarioSource {
    /// A scenario file.
    File(PathBuf),
    /// The content of a scenario file.
    Value(Value),
    /// Each seed generates its own scenario.
    Generated,
}

impl From<&str> for ScenarioSource {
    fn from(path: &str) -> Self {
        ScenarioSource::File(path.into())
    }
}

impl From<PathBuf> for ScenarioSource {
    fn from(path: PathBuf) -> Self {
        ScenarioSource::File(path)
    }
}

impl From<Value> for ScenarioSource {
    fn from(value: Value) -> Self {
        ScenarioSource::Value(value)
    }
}

/// The parts of a test that depend on how the library `seedbed` was built.
#[derive(Clone, Copy, Debug)]
pub struct LibraryBuild {
    /// The Git commit.
    pub commit: &'static str,
    /// Returns the HTML of a failure's page. Without it, a failure leaves its trace instead.
    pub draw_page: Option<fn(TraceFile) -> String>,
}

/// A sweep of one protocol in one scenario.
#[derive(Debug)]
pub struct TestSweep {
    /// The protocols that the scenario may name.
    pub registry: Registry,
    /// The build of seedbed.
    pub library: LibraryBuild,
    /// The name of the protocol under test.
    pub protocol: &'static str,
    /// The scenario.
    pub scenario: ScenarioSource,
    /// Overrides in the form `path=value`.
    pub settings: Vec<String>,
    /// The entries of `known`. If there are any, they replace those of the scenario.
    pub known: Vec<Value>,
    /// The number of seeds, if it differs from the scenario's.
    pub seeds: Option<u64>,
    /// Whether the test fails if a milestone, message kind or operation is never reached.
    pub require_reached: bool,
}

impl TestSweep {
    /// Runs all seeds.
    ///
    /// # Errors
    /// Returns the message of the test's panic if the sweep fails.
    pub fn expect_pass(&self) -> Result<(), String> {
        into_result(self.find_problems())
    }

    /// Returns an empty text if the sweep passes.
    fn find_problems(&self) -> Result<String, CommandError> {
        let campaign = TestCampaign::of_environment();
        let (testbed, plan) = self.plan(campaign)?;
        let unit = &plan.units[0];
        let describe =
            |path: &Path, report: &_| message::describe(&testbed, self.library, path, report);
        // One test may sweep several scenarios.
        let is_own = |failure: &Failure| {
            failure.protocol == unit.protocol
                && failure.scenario == *unit.for_seed(failure.seed).json
        };
        if let Some(text) = inspect::look_inside(&testbed, &plan, &is_own)? {
            return Ok(text);
        }
        if let Some(text) = replay::replay_if_asked(&testbed, &is_own, &describe)? {
            return Ok(text);
        }
        // Tests run in parallel, so each has a folder of its own. The path is absolute, because
        // cargo may have been called from another folder.
        let folder = OutputFolder::typed(env::current_dir().unwrap_or_default()).folder("failures");
        let folder = folder.folder(message::test_name().replace("::", "-"));
        let mut text = campaign.retry_recorded(&testbed, unit, &folder, &describe)?;
        let outcome = sweep(&testbed, &plan, &testbed.build()?, folder, None)?;
        for gap in workload_gaps(&outcome.tallies[0]) {
            print_uncaptured(&format!("warning: {}: {gap}\n", unit.scenario.name));
        }
        campaign.record_failures(&testbed, unit, unexpected_failures(&plan, &outcome));
        text += &find_nondeterminism(&testbed, &plan, REPEATED);
        text += &describe_mismatches(&plan, &outcome.broken);
        if self.require_reached && outcome.summary.fail == 0 {
            text.extend(
                outcome.summary.require_reached().into_iter().map(|finding| finding.text + "\n"),
            );
        }
        let findings = describe_findings(&plan, &outcome);
        if text.is_empty() && findings.is_empty() {
            return Ok(text);
        }
        for group in &outcome.summary.signatures {
            let written = representative(&plan, &outcome, &group.signature)
                .filter(|_| !unit.criteria.is_known(&group.signature));
            text.extend(written.map(|written| describe(&written.path, &written.report)));
        }
        Ok(text + &findings)
    }

    /// Runs seeds until one violates `property`. It writes no files.
    ///
    /// # Errors
    /// Returns the message of the test's panic if no seed does.
    pub fn expect_violation(&self, property: &str) -> Result<(), String> {
        // Fresh seeds could miss the bug.
        let (testbed, plan) = self.plan(TestCampaign::NONE).map_err(|error| error.to_text())?;
        let seeds: Vec<u64> = plan.jobs().map(|job| job.seed).collect();
        let seen = Mutex::new((false, BTreeSet::new()));
        parallel_for(cores(), seeds.len(), &|index| {
            let record = run_watched(&testbed, &plan.units[0], seeds[index]);
            let (is_found, others) = &mut *seen.lock().expect("no thread panics here");
            *is_found |= record.violates(property);
            others.extend(record.property.clone().filter(|other| record.violates(other)));
            !*is_found
        });
        let (false, others) = seen.into_inner().unwrap_or_default() else { return Ok(()) };
        let others: String =
            others.iter().map(|other| format!("; some violate `{other}`")).collect();
        let count = seeds.len();
        Err(format!(
            "none of {count} seeds violates `{property}`{others}; a rare bug needs more seeds"
        ))
    }

    fn all_settings(&self) -> Vec<String> {
        let mut settings = self.settings.clone();
        if !self.known.is_empty() {
            settings.push(format!("known={}", json!(self.known)));
        }
        settings
    }

    fn load_units(&self, testbed: &Testbed) -> Result<Vec<Unit>, CommandError> {
        let load = |path: &Path, first_settings: &[String]| {
            let settings = [first_settings, &self.all_settings()].concat();
            testbed.load_units(path, &settings, &print_uncaptured)
        };
        let load_value = |mut value: Value| {
            if let Some(fields) = value.as_object_mut() {
                fields.entry("name").or_insert(json!(self.protocol));
                fields.entry("protocol").or_insert(json!(self.protocol));
            }
            testbed.units_of_value(Path::new("scenario in code"), &value, &self.all_settings())
        };
        let own_protocol = format!("protocol={:?}", self.protocol);
        match &self.scenario {
            // This equals the built-in file behind `sweep --protocol`, which a test may not have.
            ScenarioSource::Generated => {
                let name = format!("{}/generated", self.protocol);
                load_value(json!({ "name": name, "generate": true, "seeds": 2000 }))
            }
            ScenarioSource::File(path) if path.starts_with(SUITES) => load(path, &[own_protocol]),
            ScenarioSource::File(path) => load(path, &[]),
            ScenarioSource::Value(value) => load_value(value.clone()),
        }
    }

    fn plan(&self, campaign: TestCampaign) -> Result<(Testbed, SweepPlan), CommandError> {
        let testbed = Testbed::new(self.registry.clone(), self.library.commit, Vec::new());
        let mut units = self.load_units(&testbed)?;
        units.retain(|unit| unit.protocol == self.protocol);
        if units.is_empty() {
            return Err(CommandError::usage(format!(
                "the scenario's `protocol` must be `{}`",
                self.protocol
            )));
        }
        let chosen = env::var(SEEDS).ok().map(|text| SeedRange::parse(&text)).transpose();
        let chosen = chosen.map_err(|error| CommandError::usage(format!("{SEEDS}: {error}")))?;
        let from = campaign.first_seed.unwrap_or(0);
        let seeds = match chosen.or(self.seeds.map(SeedRange::Count)) {
            None => Seeds::Own { from },
            Some(SeedRange::Count(count)) => Seeds::Range { from, count },
            Some(_) if campaign.first_seed.is_some() => {
                return Err(CommandError::usage(format!(
                    "with {CAMPAIGN}, {SEEDS} must be a count"
                )));
            }
            Some(SeedRange::Span { from, until }) => Seeds::Range { from, count: until - from },
            Some(SeedRange::Random(count)) => Seeds::Random { base: entropy(), count },
        };
        let plan = SweepPlan::new(units, seeds, Shard::WHOLE);
        if plan.total == Some(0) {
            return Err(CommandError::usage("the number of seeds must be at least 1"));
        }
        Ok((testbed, plan))
    }
}

fn sweep(
    testbed: &Testbed,
    plan: &SweepPlan,
    build: &Build,
    failures: OutputFolder,
    fail_fast: Option<u64>,
) -> Result<SweepOutcome, CommandError> {
    let options = SweepOptions {
        jobs: cores(),
        time_max: None,
        fail_fast,
        fatal_properties: &[],
        out: None,
        failures,
        resume: false,
        series: None,
        stop: TimeLimit::none().stop_flag(),
        patience: PATIENCE,
    };
    let header = header_of(plan, build, &SweepSettings::default());
    let outcome = run_sweep(plan, &header, build, testbed, &options, &TestWatch::default(), false)?;
    if let Some(error) = &outcome.write_error {
        eprintln!("cannot save the failure: {error}");
    }
    Ok(outcome)
}

/// Runs the first seeds twice, to detect a dependence on `HashMap` order or the like. The sweep
/// itself repeats only failing runs.
fn find_nondeterminism(testbed: &Testbed, plan: &SweepPlan, seeds: usize) -> String {
    let digest = |seed| run_watched(testbed, &plan.units[0], seed).digest;
    let differing = plan.jobs().take(seeds).find(|job| digest(job.seed) != digest(job.seed));
    let Some(job) = differing else { return String::new() };
    let help = "look for a HashMap, a static, or the real clock";
    format!("non-deterministic: two runs of seed {} differ; {help}\n", job.seed)
}

/// One line for each criterion that the sweep has not met.
fn describe_findings(plan: &SweepPlan, outcome: &SweepOutcome) -> String {
    let name = &plan.units[0].scenario.name;
    if outcome.summary.seeds == 0 {
        return format!("{name}: no seed has run\n");
    }
    let findings = outcome.verdicts.iter().flat_map(|verdict| &verdict.findings);
    findings.map(|finding| format!("{name}: {}\n", finding.text)).collect()
}

/// The error is the message of the test's panic.
fn into_result(problems: Result<String, CommandError>) -> Result<(), String> {
    let text = problems.map_err(|error| error.to_text())?;
    if text.is_empty() { Ok(()) } else { Err(escape(&text)) }
}
