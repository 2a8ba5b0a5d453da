//! `sweep`: runs many seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use seedbed_reports::results::Results;
use seedbed_scenarios::failure::FailureReport;
use seedbed_scenarios::format::{Errors, Nanos, Study, StudyVariant, settings_at};
use seedbed_scenarios::load::library::is_built_in;
use seedbed_scenarios::load::{Point, ScenarioGrid, Unit, plan_units};
use seedbed_scenarios::run::RunOutput;
use seedbed_scenarios::sweep::study::load_study;
use seedbed_scenarios::sweep::{
    Overview, Row, SeedRange, Seeds, Shard, SweepEnd, SweepOptions, SweepOutcome, SweepPlan,
    SweepSettings, UnmetCriterion, Vary, discard_results, grid_points, header_of, holds_results,
    read_header, read_rows, run_sweep,
};
use seedbed_scenarios::util::canonical;
use serde_json::{Value, json};

use super::{determinism, sweep_text};
use crate::files::{Files, find_files};
use crate::flags::{
    ManyRunsFlags, OUTPUT, OutputFlags, ReachedFlag, ScenarioOverrides, Selection, SeriesFlags,
    VerboseFlag, with_note,
};
use crate::junit::is_report;
use crate::next_steps::suggest_next_steps;
use crate::pages::write_pages;
use crate::progress::Reporter;
use crate::reruns::ReusingRunner;
use crate::signals::{self, STOP};
use crate::sweep_page::{describe_study, write_index};
use crate::sweep_verdict::SweepProblems;
use crate::testbed::{describe_skip, describe_warnings, read_settings, require_unique_name};
use crate::{
    CommandError, Console, Exit, Format, Testbed, assertions, canary, ci, junit, regressions,
};

const DEFAULT_STUCK_AFTER: Duration = Duration::from_secs(30 * 60);

/// The arguments of `sweep`.
#[derive(Debug, Default, Args)]
#[command(mut_arg("seeds", with_note("Defaults to each scenario's own number")))]
#[command(mut_arg(
    "for",
    with_note(
        "Each scenario gets the same share of it. Without --seeds, the sweep uses all of the time"
    )
))]
#[command(mut_arg(
    "out",
    with_note(
        "PATH is a folder for results.jsonl, summary.json, failures/, index.html and pictures"
    )
))]
#[command(mut_arg("series", |flag| flag.requires("out")))]
pub struct SweepArgs {
    /// Scenario files, folders of scenarios, or one study file. Built-in names such as `raft` or
    /// `raft/quickstart` work too, and `builtin:` is the whole library. Studies inside folders are
    /// skipped.
    #[arg(required_unless_present = "protocol", value_name = "PATH")]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    many: ManyRunsFlags,
    /// Runs only shard M of N of the seeds: `2/5`. `auto` detects the shard on Slurm, Kubernetes,
    /// GitLab, CircleCI, Buildkite and Bitbucket.
    #[arg(long, value_name = "M/N", value_parser = read_shard)]
    shard: Option<ChosenShard>,
    #[command(flatten)]
    verbose: VerboseFlag,
    #[command(flatten)]
    output: OutputFlags,
    #[command(flatten)]
    pub(super) overrides: ScenarioOverrides,
    /// Varies a field over these values: `network.loss=1%,2%`. Repeat the option to sweep a grid.
    #[arg(long, value_name = "PATH=A,B,C", value_parser = Vary::parse)]
    vary: Vec<Vary>,
    #[command(flatten)]
    series: SeriesFlags,
    #[command(flatten)]
    reached: ReachedFlag,
    /// Resumes the unfinished sweep in the --out folder, and updates its --junit file.
    #[arg(long, requires = "out", conflicts_with = "overwrite", help_heading = OUTPUT)]
    pub resume: bool,
    /// Runs only the seeds that failed in this results file.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seeds", "seed_from", "shard"])]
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
        let asked = self.read_scenarios(testbed, console)?;
        let (units, invalid) = asked.load_units(testbed, console)?;
        testbed.require_consent(&units)?;
        let seeds = self.choose_seeds(asked.study.as_ref(), &units)?;
        let shard = self.announce_shard(console);
        let plan = SweepPlan::new(units, seeds, shard);
        if plan.total == Some(0) {
            return Err(CommandError::new(Exit::NothingRan, "no seeds to run"));
        }
        let build = testbed.build()?;
        let made = SweepSettings {
            set: &asked.set,
            vary: &asked.vary,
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
        let options = self.options();
        signals::catch().map_err(CommandError::disk(Path::new("signal handlers")))?;
        let reporter = Reporter::new(console, plan.total);
        let (known, exit) = regressions::replay_all(&testbed.with_inputs_of(&plan.units), console)?;
        let mut problems = SweepProblems::default();
        problems.add(exit, "a regression test did not pass");
        if asked.has_folder {
            canary::check(testbed)?;
        }
        self.warn_of_wider_bins(&plan, console);
        if let Some(out) = self.output.out.as_ref().filter(|_| self.output.overwrite) {
            discard_results(out)?;
        }
        let runs = ReusingRunner::new(testbed, self.front_end.finished_run.as_deref());
        let mut outcome =
            run_sweep(&plan, &header, &build, &runs, &options, &reporter, self.check_determinism)?;
        drop(reporter);
        if self.check_determinism && outcome.ended != SweepEnd::Interrupted {
            let exit = determinism::check(testbed, &plan, &mut outcome, options.jobs)?;
            problems.add(exit, "the check of determinism was interrupted");
        }

        // The text of a program's failure quotes the trace for its page.
        let (of_programs, others): (Vec<_>, Vec<_>) = failures_with_pages(&plan, &outcome)
            .partition(|(_, report)| report.failure.external.is_some());
        write_pages(testbed, console, &of_programs, options.jobs);
        self.print_outcome(console, asked.study.as_ref(), &plan, &outcome, &mut problems);
        let unreached = self.unreached(console, shard, &outcome);
        problems.add(sweep_text::report_unreached(console, &unreached), SweepProblems::UNREACHED);
        let copied = self.copy_results(console, &known, &plan, &outcome, &invalid, &unreached);
        problems.add(copied, SweepProblems::UNWRITTEN);
        if !invalid.is_empty() {
            let exit = CommandError::Scenarios(invalid).report(console);
            problems.add(exit, SweepProblems::INVALID_FILES);
        }
        // Write these pages last. If a CI job is killed meanwhile, the results are already out.
        write_pages(testbed, console, &others, options.jobs);
        write_sweep_page(console, &plan, &outcome, &options, &problems);
        let exit = problems.conclude(console, &outcome.verdicts, &outcome.summary);
        if exit == Exit::Success && self.is_first_look(&asked) {
            suggest_next_steps(testbed, console, &plan.units[0].scenario.name);
        }
        Ok(exit)
    }

    /// Checks that the sweep may write its files.
    fn check_outputs(&self, console: &Console) -> Result<(), CommandError> {
        self.verbose.check(console)?;
        match &self.output.out {
            // `run_sweep` examines earlier results itself, while it locks their folder.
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

    /// Prints the results, and adds the problems that they show.
    fn print_outcome(
        &self,
        console: &Console,
        study: Option<&Study>,
        plan: &SweepPlan,
        outcome: &SweepOutcome,
        problems: &mut SweepProblems,
    ) {
        // The table of a partial study would look like that of a complete one.
        if let Some(study) = study.filter(|_| is_complete(plan, outcome)) {
            let results = Results::of_study(study, &outcome.summary.histograms);
            console.print_aside(&describe_study(&results, &[]));
        }
        console.print(&match console.format {
            Format::Json => outcome.summary.to_text(),
            Format::Human if study.is_some() && !self.verbose.is_set => {
                sweep_text::describe_briefly(console, plan, outcome)
            }
            Format::Human if self.front_end.hides_protocol => {
                sweep_text::describe_without_protocol(console, plan, outcome, self.verbose.is_set)
            }
            Format::Human => sweep_text::describe(console, plan, outcome, self.verbose.is_set),
        });
        console.print_stderr(&sweep_text::ending(self.output.out.as_deref(), outcome));
        if !outcome.broken.is_empty() {
            console.print_stderr(&sweep_text::broken(plan, &outcome.broken));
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

    /// Resolves the paths to scenario files. A study must be the only path.
    fn read_scenarios(
        &self,
        testbed: &Testbed,
        console: &Console,
    ) -> Result<SweepRequest, CommandError> {
        let Selection { paths, settings: set } = self.overrides.select(&self.paths);
        let found = find_files(testbed, &paths)?;
        found.report_skipped(console);
        let Files { scenarios: files, studies, named, .. } = found;
        let has_folder = named.len() < paths.len();
        // Studies take long, so those in a folder are skipped.
        let Some(named) = studies.iter().find(|study| named.contains(study)) else {
            if files.is_empty() {
                let message =
                    "found only studies, which `sweep DIR` skips; name a study file to run it";
                return Err(CommandError::new(Exit::NothingRan, message));
            }
            let set = read_settings(&set)?;
            return Ok(SweepRequest {
                files,
                has_folder,
                set,
                vary: self.vary.clone(),
                study: None,
            });
        };
        let problem = if self.paths.len() > 1 {
            "it cannot be combined with other paths"
        } else if !self.vary.is_empty() {
            "it defines its own grid; omit --vary, or edit a copy of the file"
        } else {
            let loaded = load_study(&testbed.files, named, &testbed.bench.catalog)?;
            let (files, study) = (vec![loaded.scenario], Some(loaded.study));
            let (mut set, own) = (loaded.set, read_settings(&set)?);
            set.retain(|(path, _)| own.iter().all(|(other, _)| other != path));
            set.extend(own);
            return Ok(SweepRequest { files, has_folder, set, vary: loaded.vary, study });
        };
        let message = format!("`{}` is a study: {problem}", named.display());
        Err(CommandError::usage(message))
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

    /// Writes new regressions, the JUnit file and the GitHub summary. Errors here are
    /// reported but do not discard the sweep's result.
    fn copy_results(
        &self,
        console: &Console,
        known: &BTreeSet<String>,
        plan: &SweepPlan,
        outcome: &SweepOutcome,
        invalid: &[Errors],
        unreached: &[UnmetCriterion],
    ) -> Exit {
        let kept = regressions::keep_new(known, plan, &outcome.written, console);
        let mut exit = kept.map_or_else(|error| error.report(console), |()| Exit::Success);
        if let Some(file) = &self.many.junit.file {
            let mut tests: Vec<_> = invalid.iter().map(ci::test_of_invalid).collect();
            tests.extend(ci::tests_of_unreached(unreached));
            tests.extend(ci::tests_of_sweep(console, plan, outcome));
            for (unit, verdict) in plan.units.iter().zip(&outcome.verdicts) {
                tests.extend(assertions::tests(&sweep_text::unit_name(plan, unit), verdict));
            }
            exit = exit.or(junit::write(console, file, "scenarios", &tests));
        }
        if let Err(error) = ci::report_to_github(console, plan, outcome) {
            console.print_stderr(&format!("GITHUB_STEP_SUMMARY: {error}\n"));
        }

        exit
    }

    fn choose_seeds(&self, study: Option<&Study>, units: &[Unit]) -> Result<Seeds, CommandError> {
        if let Some(file) = &self.rerun {
            return pick_failed(file, units);
        }
        let has_time_limit = self.many.time_limit.get().is_some();
        let own = study.and_then(|study| study.seeds).filter(|_| !has_time_limit);
        let Some(range) = self.many.seeds.or(own.map(SeedRange::Count)) else {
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

    fn options(&self) -> SweepOptions<'static> {
        SweepOptions {
            jobs: self.many.jobs.get(),
            time_max: self.many.time_limit.get(),
            fail_fast: self.many.fail_fast,
            fatal_properties: self.front_end.fatal_properties,
            failures: self.output.failures_folder(),
            out: self.output.out.clone(),
            resume: self.resume,
            series: self.series.options(),
            stop: &STOP,
            patience: self.stuck_after.map_or(DEFAULT_STUCK_AFTER, Nanos::duration),
        }
    }
}

/// One failure of each group.
fn failures_with_pages<'a>(
    plan: &'a SweepPlan,
    outcome: &'a SweepOutcome,
) -> impl Iterator<Item = (&'a Path, &'a FailureReport)> {
    let groups = outcome.summary.signatures.iter();
    let shown =
        groups.filter_map(|group| sweep_text::representative(plan, outcome, &group.signature));
    // If the time is up, skip the pages of expected failures, such as planted bugs.
    let shown = shown.filter(|failure| {
        outcome.ended != SweepEnd::TimeUp || sweep_text::is_unexpected(plan, failure)
    });
    shown.map(|written| (written.path.as_path(), &written.report))
}

fn write_sweep_page(
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
    options: &SweepOptions<'_>,
    problems: &SweepProblems,
) {
    if let Some(out) = &options.out {
        let SweepOutcome { tallies, verdicts, .. } = outcome;
        let overview = Overview { tallies, verdicts };
        write_index(console, out, overview, problems, is_complete(plan, outcome));
    }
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

/// Scenario files, and the grid over which they run.
#[derive(Debug)]
pub struct SweepRequest {
    files: Vec<PathBuf>,
    /// Whether an argument was a folder.
    has_folder: bool,
    /// The settings that apply at every grid point.
    pub set: Vec<(String, Value)>,
    /// The axes of the grid.
    pub vary: Vec<Vary>,
    /// The study that these values come from, if any.
    pub study: Option<Study>,
}

impl SweepRequest {
    /// Loads every file at every grid point. Returns the units of the valid files and the errors of
    /// the invalid ones.
    fn load_units(
        &self,
        testbed: &Testbed,
        console: &Console,
    ) -> Result<(Vec<Unit>, Vec<Errors>), CommandError> {
        let points = grid_points(&self.set, &self.vary);
        let points = points.map_err(CommandError::usage)?;
        let variants = self.study.as_ref().map_or(&[][..], |study| &study.variants);
        let (scenarios, wrong) = load_all(&self.files, &points, variants, testbed, console);
        if scenarios.is_empty() && wrong.is_empty() {
            let message = "none of these scenarios applies to the protocol";
            return Err(CommandError::new(Exit::NothingRan, message));
        }
        if scenarios.is_empty() || wrong.iter().any(Errors::is_command_line) {
            return Err(CommandError::Scenarios(wrong));
        }
        Ok((plan_units(scenarios).map_err(|error| CommandError::new(Exit::BadFile, error))?, wrong))
    }
}

/// Loads each file at each point. Returns the valid scenarios and the errors.
fn load_all(
    files: &[PathBuf],
    points: &[Point],
    variants: &[StudyVariant],
    testbed: &Testbed,
    console: &Console,
) -> (Vec<ScenarioGrid>, Vec<Errors>) {
    let (mut right, mut wrong) = (Vec::new(), Vec::new());
    let mut names = BTreeMap::new();
    for file in files {
        let mut warnings = BTreeSet::new();
        let load = |point: &Point| {
            let loaded = testbed.load(file, &settings_at(point, variants))?;
            require_unique_name(&loaded, file, &mut names)?;
            warnings.insert(describe_warnings(&loaded));
            let json = loaded.scenario.given.locate(loaded.document.value());
            Ok((point.clone(), loaded.scenario, json))
        };
        match points.iter().map(load).collect::<Result<_, Errors>>() {
            Ok(scenario) => {
                console.print_stderr(&String::from_iter(warnings));
                right.push(scenario);
            }
            // With several points, a skip would also drop those at which the scenario applies.
            Err(errors) if errors.is_skip() && points.len() == 1 => {
                console.print_stderr(&describe_skip(file, &errors));
            }
            Err(errors) => wrong.push(errors),
        }
    }
    (right, wrong)
}
