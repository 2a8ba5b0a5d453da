//! `sweep`: runs many seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use seedbed_reports::results::{Results, Source};
use seedbed_scenarios::failure::FailureReport;
use seedbed_scenarios::format::{Nanos, VariedField};
use seedbed_scenarios::harness::campaign::unexpected_failures;
use seedbed_scenarios::harness::outcome::{describe_mismatches, is_unexpected, representative};
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::load::library::is_built_in;
use seedbed_scenarios::run::RunOutput;
use seedbed_scenarios::sweep::{
    Overview, Row, SeedRange, Seeds, Shard, SweepEnd, SweepOptions, SweepOutcome, SweepPlan,
    SweepSettings, TimeLimit, UnmetCriterion, discard_results, header_of, holds_results,
    parse_vary, read_header, read_rows, run_sweep,
};
use seedbed_scenarios::util::canonical;
use seedbed_scenarios::{OutputFile, OutputFolder};
use serde_json::json;

use super::sweep_request::SweepRequest;
use super::{determinism, sweep_text};
use crate::campaign::Campaign;
use crate::files::failures_folder;
use crate::flags::{
    ManyRunsFlags, OUTPUT, OutputFlags, ReachedFlag, ScenarioOverrides, SeriesFlags, VerboseFlag,
    with_note,
};
use crate::junit::{TestResult, is_report};
use crate::next_steps::suggest_next_steps;
use crate::pages::{draw_pages, save_pages, write_pages};
use crate::progress::Reporter;
use crate::reruns::ReusingRunner;
use crate::seed_pages::{self, SeedPages};
use crate::signals::{self, STOP};
use crate::sweep_page::{describe_study, write_index};
use crate::sweep_verdict::SweepProblems;
use crate::text::{conclude_with_defaults, describe_defaults, shell_path};
use crate::unit_report::UnitReport;
use crate::watch::WatchedFiles;
use crate::{CommandError, Console, Exit, Format, Testbed, canary, ci, filters, junit};

pub(super) const DEFAULT_STUCK_AFTER: Duration = Duration::from_secs(30 * 60);

/// The start of the program may take this long before it counts against `--for`.
const START_UP: Duration = Duration::from_secs(1);
/// The share of `--for` that the recorded failures may use, so that fresh seeds get their turn.
const RECORD_SHARE: f64 = 0.5;
/// The share of the remaining time that a campaign keeps for shrinking its new failures.
const SHRINKING_SHARE: f64 = 0.1;
/// A check of determinism repeats each run, so the first runs get a little less than half the time.
const FIRST_RUNS_SHARE: f64 = 0.45;

/// The arguments of `sweep`.
#[derive(Debug, Default, Args)]
#[command(mut_arg("seeds", with_note("Defaults to the number in each scenario")))]
#[command(mut_arg(
    "for",
    with_note("The scenarios share the time equally. Without --seeds, the sweep uses all of it")
))]
#[command(mut_arg(
    "out",
    with_note(
        "PATH is a folder for results.jsonl, summary.json, failures/, index.html and pictures"
    )
))]
#[command(mut_arg("series", |flag| flag.requires("out")))]
pub struct SweepArgs {
    /// Scenario files, folders of them, or built-in names such as `raft` or `raft/quickstart`
    /// (`builtin:` means all of them). A scenario with `plots` runs only if you name it directly.
    #[arg(required_unless_present = "protocol", value_name = "PATH")]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    many: ManyRunsFlags,
    /// Splits the seeds into N shards and runs only shard M, as in `2/5`. `auto` detects the shard
    /// on Slurm, Kubernetes, GitLab, CircleCI, Buildkite and Bitbucket.
    #[arg(long, value_name = "M/N", value_parser = read_shard)]
    shard: Option<ChosenShard>,
    #[command(flatten)]
    verbose: VerboseFlag,
    #[command(flatten)]
    output: OutputFlags,
    #[command(flatten)]
    pub(super) overrides: ScenarioOverrides,
    /// Tries each of these values for a field, as in `network.loss=1%,2%`. The first field that you
    /// vary becomes the x axis of the plots, and the second becomes their series.
    #[arg(long, value_name = "PATH=A,B,C", value_parser = parse_vary)]
    vary: Vec<VariedField>,
    #[command(flatten)]
    series: SeriesFlags,
    #[command(flatten)]
    reached: ReachedFlag,
    /// Resumes the unfinished sweep in the --out folder, and updates its --junit file.
    #[arg(long, requires = "out", conflicts_with = "overwrite", help_heading = OUTPUT)]
    pub resume: bool,
    /// Runs only the seeds that failed in this results file.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seeds", "campaign", "shard"])]
    rerun: Option<PathBuf>,
    /// Aborts the sweep if one run takes this long, and records its seed. --resume then skips that
    /// seed. Defaults to 30m.
    #[arg(long, value_name = "TIME", value_parser = Nanos::parse)]
    stuck_after: Option<Nanos>,
    /// Repeats every run in a second process, in reverse order, and compares the digests.
    #[arg(long)]
    check_determinism: bool,
    /// The choices of the command that has written the scenario.
    #[arg(skip)]
    pub front_end: FrontEndOptions,
}

/// The options of a sweep that have no flag.
#[derive(Debug, Default)]
pub struct FrontEndOptions {
    /// The folder `--out`, if the command has locked it already.
    pub folder: Option<OutputFolder>,
    /// The files that the programs can read.
    pub inputs: WatchedFiles,
    /// See [`SweepOptions::fatal_properties`].
    pub fatal_properties: &'static [&'static str],
    /// Omits the measures, invariants and milestones, which concern the author of a protocol.
    pub hides_protocol: bool,
    /// A run of the only scenario, with series. The sweep uses it as the first run of that seed.
    pub finished_run: Option<Box<RunOutput>>,
}

/// A shard and, for `--shard auto`, the name of the detected CI service.
type ChosenShard = (Shard, Option<&'static str>);

fn read_shard(text: &str) -> Result<ChosenShard, String> {
    if text != "auto" {
        return Ok((Shard::parse(text)?, None));
    }
    let (shard, service) = Shard::of_environment(&|name: &str| std::env::var(name).ok())?;
    Ok((shard, Some(service)))
}

impl SweepArgs {
    /// A sweep with series, for a command that has written its own scenario files.
    pub fn of_files(
        paths: Vec<PathBuf>,
        many: ManyRunsFlags,
        output: OutputFlags,
        verbose: VerboseFlag,
    ) -> SweepArgs {
        let series = SeriesFlags { is_requested: true, bin_width: None };
        SweepArgs { paths, many, verbose, output, series, ..SweepArgs::default() }
    }

    /// Runs the sweep, and writes its results.
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        self.check_outputs(console)?;
        let length = self.many.time_limit.get();
        let loading = TimeLimit::new(length.map(|length| length.saturating_add(START_UP)), &STOP);
        let asked =
            SweepRequest::read(testbed, console, self.overrides.select(&self.paths), &self.vary)?;
        signals::catch().map_err(CommandError::disk(Path::new("signal handlers")))?;
        let (units, invalid) = asked.load_units(testbed, console, loading)?;
        testbed.require_consent(&units)?;
        let seeds = self.choose_seeds(&units)?;
        let shard = self.announce_shard(console);
        let plan = SweepPlan::new(units, seeds, shard);
        if plan.total == Some(0) {
            return Err(CommandError::new(Exit::NothingRan, "no seeds to run"));
        }
        let build = testbed.build()?;
        let made = SweepSettings {
            set: &asked.set,
            series: self.series.options(),
            study: asked.study.as_ref(),
        };
        let mut header = header_of(&plan, &build, &made);
        if !invalid.is_empty() {
            header.invalid_files = Some(invalid.len() as u64);
            console.print_stderr(
                "some files are invalid; their errors follow after the valid files have run\n",
            );
        }
        let mut options = self.options()?;
        let limit = TimeLimit::new(loading.remaining().min(length), &STOP);
        let limited = testbed.with_permissions_of(&plan.units);
        let name = self.many.campaign.name();
        let campaign = Campaign::new(name, &limited, console, options.jobs, options.patience);
        let mut problems = SweepProblems::default();
        let mut tests =
            campaign.retry_entries(&plan.unit_infos(), limit.share(RECORD_SHARE), &mut problems)?;
        if asked.has_folder {
            canary::check(testbed)?;
        }
        self.warn_of_wider_bins(&plan, console);
        self.discard_overwritten(&options)?;
        let running = limit.share(if name.is_some() { 1.0 - SHRINKING_SHARE } else { 1.0 });
        options.time_max =
            running.share(if self.check_determinism { FIRST_RUNS_SHARE } else { 1.0 }).remaining();
        let runs = ReusingRunner::new(testbed, self.front_end.finished_run.as_deref());
        let reporter = Reporter::new(console, plan.total);
        let mut outcome =
            run_sweep(&plan, &header, &build, &runs, &options, &reporter, self.check_determinism)?;
        drop(reporter);
        campaign.add(unexpected_failures(&plan, &outcome), &mut problems);
        if self.check_determinism && outcome.ended != SweepEnd::Interrupted {
            let exit =
                determinism::check(testbed, console, &plan, &mut outcome, options.jobs, running)?;
            problems.add(exit, "the check of determinism did not finish");
        }
        let results = Results::of_sweep(&header, &outcome.summary);
        self.report_outcome(testbed, console, &results, &plan, &outcome, &mut problems)?;
        let unreached = self.unreached(console, shard, &outcome);
        problems.add(sweep_text::report_unreached(console, &unreached), SweepProblems::UNREACHED);
        tests.extend(invalid.iter().map(ci::test_of_invalid));
        tests.extend(ci::tests_of_unreached(&unreached));
        problems.add(self.copy_results(console, &plan, &outcome, tests), SweepProblems::UNWRITTEN);
        campaign.shrink(limit, &mut problems);
        if !invalid.is_empty() {
            let exit = console.report(CommandError::Scenarios(invalid));
            problems.add(exit, SweepProblems::INVALID_FILES);
        }
        // Write these pages last. If a CI job is killed meanwhile, the results are already out.
        if outcome.write_error.is_none() {
            self.write_other_pages(testbed, console, &plan, &outcome, &problems, &options);
        }
        let exit = problems.conclude(console, &outcome.verdicts, &outcome.summary);
        conclude_with_defaults(console, &plan.units);
        if exit == Exit::Success && self.is_first_look(&asked) {
            suggest_next_steps(testbed, console, &plan.units[0].scenario.name);
        }
        Ok(exit)
    }

    /// Checks that the sweep may write its files.
    fn check_outputs(&self, console: &Console) -> Result<(), CommandError> {
        self.verbose.check(console)?;
        match &self.output.out {
            // `run_sweep` examines earlier results itself, once their folder is locked.
            Some(out) if holds_results(out) && !self.output.overwrite => {
                // A resumed sweep completes the report of its first part.
                let has_report = self.many.junit.file.as_deref().is_some_and(is_report);
                if has_report {
                    return Ok(());
                }
            }
            Some(out) => self.output.claim_sweep_folder(out)?,
            None => {}
        }
        self.output.claim_files(&self.many.junit.file)
    }

    fn discard_overwritten(&self, options: &SweepOptions<'_>) -> Result<(), CommandError> {
        if let Some(out) = options.out.as_ref().filter(|_| self.output.overwrite) {
            discard_results(out)?;
            seed_pages::discard(out);
        }
        Ok(())
    }

    /// Prints the results, and then any error that has ended the sweep.
    fn report_outcome(
        &self,
        testbed: &Testbed,
        console: &Console,
        results: &Results,
        plan: &SweepPlan,
        outcome: &SweepOutcome,
        problems: &mut SweepProblems,
    ) -> Result<(), CommandError> {
        // The text of a failure quotes the explanation, which comes with its page.
        let mut failures = failures_with_pages(plan, outcome);
        failures.retain(|(path, report)| {
            let mut shown =
                sweep_text::shown_failures(plan, outcome).take(sweep_text::FAILURES_MAX);
            report.failure.external.is_some() || shown.any(|(_, written)| *written.path == ***path)
        });
        let slow = failures.iter().find(|(_, report)| report.failure.external.is_some());
        if let Some((path, FailureReport { failure, .. })) = slow {
            console.print_stderr(&format!(
                "seed {}: {}\n  saved in {}; repeating it for the details\n",
                failure.seed,
                failure.message.lines().next().unwrap_or_default(),
                shell_path(path)
            ));
        }
        let pages = draw_pages(testbed, console, &failures, self.many.jobs.get());
        let commands_work =
            outcome.fatal_run.as_ref().map_or(Ok(()), filters::require_working_filters);
        if commands_work.is_ok() || outcome.summary.fail > 0 {
            self.print_outcome(console, results, plan, outcome, problems);
        }
        match &outcome.write_error {
            Some(error) => {
                let exit = console.report(CommandError::new(Exit::Internal, error));
                problems.add(exit, SweepProblems::UNWRITTEN);
            }
            None => save_pages(console, pages),
        }
        commands_work
    }

    /// Writes the page of the sweep, and the pages of failures that the output has not needed.
    fn write_other_pages(
        &self,
        testbed: &Testbed,
        console: &Console,
        plan: &SweepPlan,
        outcome: &SweepOutcome,
        problems: &SweepProblems,
        options: &SweepOptions<'_>,
    ) {
        let (units, jobs) = (&plan.units, self.many.jobs.get());
        let mut failures = failures_with_pages(plan, outcome);
        failures.retain(|(_, report)| {
            report.failure.external.is_none() && report.excerpt.get().is_none()
        });
        write_pages(testbed, console, &failures, jobs);
        let Some(out) = &options.out else { return };
        let is_complete = is_complete(plan, outcome);
        // Each page repeats a run, which takes seconds for a sandboxed program.
        let has_time = is_complete
            && self.many.time_limit.get().is_none()
            && !units.iter().any(|unit| testbed.needs_sandbox(unit));
        let sweep_events = if has_time { outcome.summary.events } else { 0 };
        let seed_pages = Some(SeedPages { testbed, units, jobs, sweep_events });
        let overview = Overview { tallies: &outcome.tallies, verdicts: &outcome.verdicts };
        write_index(console, out, overview, problems, is_complete, seed_pages);
    }

    /// Prints the results, and adds the problems that they show.
    fn print_outcome(
        &self,
        console: &Console,
        results: &Results,
        plan: &SweepPlan,
        outcome: &SweepOutcome,
        problems: &mut SweepProblems,
    ) {
        let Source { study, descriptions, .. } = &results.sources[0];
        // The table of a partial study would look like that of a complete one.
        if study.is_some() && (is_complete(plan, outcome) || plan.total.is_none()) {
            console.print_aside(&describe_study(results, &[]));
        }
        let has_failures = sweep_text::is_about_failures(&outcome.verdicts);
        console.print(&match console.format {
            Format::Json => outcome.summary.to_text(),
            Format::Human if !self.verbose.is_set && (study.is_some() || has_failures) => {
                sweep_text::describe_briefly(console, plan, outcome, study.is_some())
            }
            Format::Human if self.front_end.hides_protocol => {
                sweep_text::describe_without_protocol(console, plan, outcome, self.verbose.is_set)
            }
            Format::Human => {
                sweep_text::describe(console, plan, outcome, results, self.verbose.is_set)
            }
        });
        if let [only] = Vec::from_iter(descriptions.values())[..]
            && (self.verbose.is_set || !has_failures)
        {
            console.print_aside(&describe_defaults(only));
        }
        console.print_stderr(&sweep_text::ending(self.output.out.as_deref(), outcome));
        if let Some(changes) = self.front_end.inputs.describe_changes() {
            console.print_stderr(&format!("warning: {changes}, so a run may not replay\n"));
            console.conclude(changes);
            if !outcome.broken.is_empty() {
                problems.add(Exit::Unknown, "a changed file has changed a run");
            }
        } else if !outcome.broken.is_empty() {
            console.print_stderr(&describe_mismatches(plan, &outcome.broken));
            problems.add(Exit::Nondeterministic, SweepProblems::NONDETERMINISTIC);
        }
        if outcome.ended == SweepEnd::Interrupted {
            problems.add(Exit::Interrupted, "the sweep was stopped early");
        }
    }

    /// Whether the command line is as plain as the first command of the README.
    fn is_first_look(&self, asked: &SweepRequest) -> bool {
        let is_one_built_in = matches!(&asked.files[..], [file] if is_built_in(file));
        let has_options = self.many.seeds.is_some()
            || self.many.time_limit.get().is_some()
            || self.shard.is_some();
        is_one_built_in && asked.study.is_none() && asked.set.is_empty() && !has_options
    }

    /// Returns the shard, and prints it if it was detected.
    fn announce_shard(&self, console: &Console) -> Shard {
        let (shard, service) = self.shard.unwrap_or((Shard::WHOLE, None));
        if let Some(service) = service {
            console.print_stderr(&format!("shard {shard} (detected from {service})\n"));
        }
        shard
    }

    /// The findings of `--require-reached`.
    fn unreached(
        &self,
        console: &Console,
        shard: Shard,
        outcome: &SweepOutcome,
    ) -> Vec<UnmetCriterion> {
        if self.reached.is_required {
            if shard.is_whole() {
                return sweep_text::require_reached(console, &outcome.summary);
            }
            console.print_stderr(
                "hint: a shard has only some of the seeds; pass --require-reached to `merge`\n",
            );
        }
        Vec::new()
    }

    /// Writes the JUnit file, which begins with `tests`, and the GitHub summary. Errors here are
    /// reported but do not discard the sweep's result.
    fn copy_results(
        &self,
        console: &Console,
        plan: &SweepPlan,
        outcome: &SweepOutcome,
        mut tests: Vec<TestResult>,
    ) -> Exit {
        let mut reports = UnitReport::of_sweep(console, plan, outcome);
        ci::add_mismatches(&mut reports, &outcome.broken);
        ci::report_to_github(console, &reports, &tests);
        let Some(file) = &self.many.junit.file else { return Exit::Success };
        tests.extend(ci::tests_of_units(&reports));
        junit::write(console, file, "scenarios", &tests)
    }

    fn choose_seeds(&self, units: &[Unit]) -> Result<Seeds, CommandError> {
        if let Some(file) = &self.rerun {
            return pick_failed(file, units);
        }
        let has_time_limit = self.many.time_limit.get().is_some();
        let Some(range) = self.many.seeds else {
            let from = self.many.first_seed();
            return Ok(if has_time_limit { Seeds::Rounds { from } } else { Seeds::Own { from } });
        };
        let chosen = self.many.seeds_of(range)?;
        // A resumed sweep keeps its random seeds.
        if let SeedRange::Random(count) = range
            && let Some(out) = self.output.out.as_ref().filter(|_| self.resume)
            && let Some(seeds @ Seeds::Random { count: known, .. }) =
                read_header(out)?.and_then(|header| header.seeds)
            && known == count
        {
            return Ok(seeds);
        }
        Ok(chosen)
    }

    /// Warns if runs are too long for the requested bin width.
    fn warn_of_wider_bins(&self, plan: &SweepPlan, console: &Console) {
        let Some((series, chosen)) = self.series.options().zip(self.series.bin_width) else {
            return;
        };
        let widths = plan.units.iter().map(|unit| series.width_ns(&unit.scenario));
        let widest = Nanos(widths.max().unwrap_or(0));
        if widest > chosen {
            console.print_stderr(&format!(
                "hint: using bins of {widest}, because {chosen} would give more than 10,000 bins \
                 per run\n"
            ));
        }
    }

    fn options(&self) -> Result<SweepOptions<'static>, CommandError> {
        let out = match &self.front_end.folder {
            Some(locked) => Some(locked.clone()),
            None => self.output.lock_folder()?,
        };
        Ok(SweepOptions {
            jobs: self.many.jobs.get(),
            time_max: self.many.time_limit.get(),
            fail_fast: self.many.fail_fast,
            fatal_properties: self.front_end.fatal_properties,
            failures: failures_folder(out.as_ref()),
            out,
            resume: self.resume,
            series: self.series.options(),
            stop: &STOP,
            patience: self.stuck_after.map_or(DEFAULT_STUCK_AFTER, Nanos::duration),
        })
    }
}

/// One failure of each group.
fn failures_with_pages<'a>(
    plan: &'a SweepPlan,
    outcome: &'a SweepOutcome,
) -> Vec<(&'a OutputFile, &'a FailureReport)> {
    let groups = outcome.summary.signatures.iter();
    let shown = groups.filter_map(|group| representative(plan, outcome, &group.signature));
    // If the time is up, skip the pages of expected failures, such as planted bugs.
    let shown =
        shown.filter(|failure| outcome.ended != SweepEnd::TimeUp || is_unexpected(plan, failure));
    shown.map(|written| (&written.path, &written.report)).collect()
}

/// Whether all seeds of all shards have run.
fn is_complete(plan: &SweepPlan, outcome: &SweepOutcome) -> bool {
    plan.shard.is_whole() && outcome.ended == SweepEnd::Complete
}

/// The seeds that failed in a results file.
fn pick_failed(file: &Path, units: &[Unit]) -> Result<Seeds, CommandError> {
    let mut picked: BTreeMap<usize, BTreeSet<u64>> = BTreeMap::new();
    let mut unknown = BTreeSet::new();
    read_rows(file, |Row { record, point, signature }| {
        if signature.is_none() {
            return Ok(());
        }
        let place = units.iter().position(|unit| {
            unit.scenario.name == record.scenario
                && unit.protocol == record.protocol
                && unit.point == point
        });
        if let Some(place) = place {
            picked.entry(place).or_default().insert(record.seed);
        } else {
            unknown.insert((record.scenario, record.protocol, canonical::line(&json!(point))));
        }
        Ok(())
    })?;
    let Some((name, protocol, point)) = unknown.first() else {
        let picked = picked.into_iter().map(|(place, seeds)| (place, seeds.into_iter().collect()));
        return Ok(Seeds::Picked(picked.collect()));
    };
    let message = format!(
        "{} has failures of `{name}` ({protocol}, {point}), which is not part of this sweep",
        file.display()
    );
    Err(CommandError::usage(message))
}
