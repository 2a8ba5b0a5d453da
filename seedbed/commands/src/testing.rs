//! Runs a sweep inside `cargo test`. The crate `seedbed` has the typed interface.

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use seedbed_scenarios::Registry;
use seedbed_scenarios::load::{Runner, Unit};
use seedbed_scenarios::run::RunOptions;
use seedbed_scenarios::sweep::{
    SeedRange, Seeds, Shard, SweepOptions, SweepOutcome, SweepPlan, SweepSettings, WrittenFailure,
    header_of, run_sweep,
};
use seedbed_scenarios::util::threads::parallel_for;
use serde_json::{Value, json};

use crate::commands::{cores, sweep_text};
use crate::console::escape;
use crate::flags::{ManyRunsFlags, ScenarioOverrides, SetFlag};
use crate::pages::{has_page, write_page};
use crate::progress::Reporter;
use crate::signals::STOP;
use crate::text::{panic_help, push_field, replay_command, shell_path};
use crate::{CommandError, Console, Exit, Testbed};

/// The variable that overrides the seeds of all tests.
const SEEDS: &str = "SEEDBED_SEEDS";

/// The built-in folder whose scenarios suit any protocol of their service.
const SUITES: &str = "suites";

/// The number of seeds that a test runs twice.
const REPEATED: usize = 4;

/// The scenario of a test. Paths and JSON values convert into it.
#[derive(Clone, Debug)]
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

/// A sweep of one protocol in one scenario.
#[derive(Debug)]
pub struct TestSweep {
    /// The protocols that the scenario may name.
    pub registry: Registry,
    /// The commit that seedbed was built from.
    pub commit: &'static str,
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
    /// Whether the test fails if a milestone or message kind is never reached.
    pub require_reached: bool,
}

impl TestSweep {
    /// Runs all seeds.
    ///
    /// # Errors
    /// Returns the message of the test's panic if the sweep fails.
    pub fn expect_pass(&self) -> Result<(), String> {
        let (testbed, plan) = self.plan().map_err(|error| error.to_text())?;
        let console = Console::quiet(format!("{} --", cargo("run")));
        let outcome = sweep(&testbed, &console, &plan).map_err(|error| error.to_text())?;
        let mut text = String::new();
        // Run a few seeds twice to detect non-determinism, such as `HashMap` order. The sweep
        // itself repeats only failing runs.
        let digest = |seed| testbed.run(&plan.units[0], seed, &RunOptions::default()).record.digest;
        if let Some(job) =
            plan.jobs().take(REPEATED).find(|job| digest(job.seed) != digest(job.seed))
        {
            let help = "look for a HashMap, a static, or the real clock";
            text += &format!("non-deterministic: two runs of seed {} differ; {help}\n", job.seed);
        }
        text += &sweep_text::broken(&plan, &outcome.broken);
        if self.require_reached && outcome.written.is_empty() {
            text.extend(
                outcome.summary.require_reached().into_iter().map(|finding| finding.text + "\n"),
            );
        }
        if text.is_empty()
            && sweep_text::exit_of(&outcome.verdicts, &outcome.summary) == Exit::Success
        {
            return Ok(());
        }
        for group in &outcome.summary.signatures {
            let written = sweep_text::representative(&plan, &outcome, &group.signature)
                .filter(|_| !plan.units[0].criteria.is_known(&group.signature));
            text.extend(written.map(|written| describe(&testbed, &console, written)));
        }
        for finding in outcome.verdicts.iter().flat_map(|verdict| &verdict.findings) {
            text += &format!("{}: {}\n", plan.units[0].scenario.name, finding.text);
        }
        Err(escape(&text).to_string())
    }

    /// Runs seeds until one violates `property`. It writes no files.
    ///
    /// # Errors
    /// Returns the message of the test's panic if no seed does.
    pub fn expect_violation(&self, property: &str) -> Result<(), String> {
        let (testbed, plan) = self.plan().map_err(|error| error.to_text())?;
        let seeds: Vec<u64> = plan.jobs().map(|job| job.seed).collect();
        let seen = Mutex::new((false, BTreeSet::new()));
        parallel_for(cores(), seeds.len(), &|index| {
            let record = testbed.run(&plan.units[0], seeds[index], &RunOptions::default()).record;
            let (is_found, others) = &mut *seen.lock().expect("no thread panics here");
            *is_found |= record.violates(property);
            others.extend(record.property.clone().filter(|other| record.violates(other)));
            !*is_found
        });
        let (false, others) = seen.into_inner().unwrap_or_default() else { return Ok(()) };
        let others: String =
            others.iter().map(|other| format!("; some violate `{other}`")).collect();
        Err(format!("none of {} seeds violates `{property}`{others}", seeds.len()))
    }

    fn all_settings(&self) -> Vec<String> {
        let mut settings = self.settings.clone();
        if !self.known.is_empty() {
            settings.push(format!("known={}", json!(self.known)));
        }
        settings
    }

    /// Loads a scenario as `--protocol` would.
    fn load_as_own(&self, testbed: &Testbed, paths: &[PathBuf]) -> Result<Vec<Unit>, CommandError> {
        let protocol = Some(self.protocol.to_owned());
        let set = SetFlag { settings: self.all_settings() };
        let selection = ScenarioOverrides { protocol, set, ..Default::default() }.select(paths);
        let console = Console::quiet(String::new());
        testbed.load_units(&console, &selection.paths[0], &selection.settings)
    }

    fn plan(&self) -> Result<(Testbed, SweepPlan), CommandError> {
        let testbed = Testbed::new(self.registry.clone(), self.commit, Vec::new());
        let mut units = match &self.scenario {
            ScenarioSource::Generated => self.load_as_own(&testbed, &[])?,
            ScenarioSource::File(path) if path.starts_with(SUITES) => {
                self.load_as_own(&testbed, std::slice::from_ref(path))?
            }
            ScenarioSource::File(path) => {
                testbed.load_units(&Console::quiet(String::new()), path, &self.all_settings())?
            }
            ScenarioSource::Value(value) => {
                let mut value = value.clone();
                if let Some(fields) = value.as_object_mut() {
                    fields.entry("format_version").or_insert(json!(1));
                    fields.entry("name").or_insert(json!(self.protocol));
                    fields.entry("protocol").or_insert(json!(self.protocol));
                }
                testbed.units_of_value(
                    Path::new("scenario in code"),
                    &value,
                    &self.all_settings(),
                )?
            }
        };
        units.retain(|unit| unit.protocol == self.protocol);
        if units.is_empty() {
            return Err(CommandError::usage(format!(
                "the scenario's `protocol` must be `{}`",
                self.protocol
            )));
        }
        let chosen = env::var(SEEDS).ok().map(|text| SeedRange::parse(&text)).transpose();
        let chosen = chosen.map_err(|error| CommandError::usage(format!("{SEEDS}: {error}")))?;
        let seeds = match chosen.or(self.seeds.map(SeedRange::Count)) {
            None => Seeds::Own { from: 0 },
            Some(range) => ManyRunsFlags::default().seeds_of(range)?,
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
    console: &Console,
    plan: &SweepPlan,
) -> Result<SweepOutcome, CommandError> {
    let build = testbed.build()?;
    let settings = SweepSettings::default();
    // Tests run in parallel, so each has a folder of its own. The path is absolute, because cargo
    // may have been called from another folder.
    let folder = env::current_dir().unwrap_or_default().join("failures");
    let options = SweepOptions {
        jobs: cores(),
        time_max: None,
        fail_fast: None,
        out: None,
        failures: folder.join(test_name().replace("::", "-")),
        resume: false,
        series: None,
        stop: &STOP,
        patience: Duration::from_secs(600),
    };
    let (header, reporter) = (header_of(plan, &build, &settings), Reporter::new(console, None));
    Ok(run_sweep(plan, &header, &build, testbed, &options, &reporter, false)?)
}

/// Writes the page of a failure. Returns its explanation in one line, and the commands to repeat
/// it.
fn describe(testbed: &Testbed, console: &Console, written: &WrittenFailure) -> String {
    let (path, failure) = (&written.path, &written.report.failure);
    let explanation =
        has_page(&written.report).then(|| write_page(testbed, &console.program, path, failure));
    let (explanation, page) = match explanation {
        Some(Ok(explanation)) => (
            format!("{}. {}", explanation.title, explanation.how),
            shell_path(&path.with_extension("html")),
        ),
        Some(Err(error)) => (failure.message.clone(), error.to_text()),
        None => (failure.message.clone(), String::new()),
    };
    let (seed, next) = (failure.seed, failure.seed.saturating_add(1));
    let mut text = format!("seed {seed} violates {}: {explanation}\n", failure.property);
    push_field(&mut text, "page", &page);
    push_field(&mut text, "help", panic_help(failure));
    push_field(&mut text, "replay", &replay_command(console, path));
    push_field(
        &mut text,
        "retest",
        &format!("{SEEDS}={seed}..{next} {} {}", cargo("test"), test_name()),
    );
    text
}

/// The test harness gives each test's thread the name of the test.
#[expect(clippy::disallowed_methods, reason = "it only names files; no run sees it")]
fn test_name() -> String {
    std::thread::current().name().unwrap_or("test").to_owned()
}

/// A cargo command that selects this test's package and profile, to avoid a rebuild.
fn cargo(command: &str) -> String {
    let package = env::var("CARGO_PKG_NAME").map(|name| format!(" -p {name}")).unwrap_or_default();
    let program = env::current_exe().unwrap_or_default();
    let is_release = program.parent().is_some_and(|folder| folder.ends_with("release/deps"));
    format!("cargo {command}{package}{}", if is_release { " --release" } else { "" })
}
