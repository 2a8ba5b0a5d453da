//! `sweep`: runs many seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use seedbed_reports::results::Results;
use seedbed_scenarios::format::{Errors, Nanos, Study, StudyVariant, settings_at};
use seedbed_scenarios::load::Point;
use seedbed_scenarios::load::ScenarioGrid;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::load::library::is_built_in;
use seedbed_scenarios::load::plan_units;
use seedbed_scenarios::run::SeriesOptions;
use seedbed_scenarios::sweep::study::load_study;
use seedbed_scenarios::sweep::{
    Finding, Overview, Row, SeedRange, Seeds, Shard, SweepEnd, SweepOptions, SweepOutcome,
    SweepPlan, SweepSettings, Vary, discard_results, first_seed_of, grid_points, header_of,
    read_header, read_rows, run_sweep,
};
use seedbed_scenarios::util::canonical;
use serde_json::{Value, json};

use crate::console::entropy;
use crate::files::{Files, find_files};
use crate::next_steps::suggest_next_steps;
use crate::pages::write_pages;
use crate::progress::Reporter;
use crate::selection::{ScenarioOverrides, Selection};
use crate::signals::{self, STOP};
use crate::sweep_page::{describe_study, write_index};
use crate::sweep_verdict::SweepProblems;
use crate::testbed::{describe_dropped, describe_skip, read_settings, require_unique_name};
use crate::{CommandError, Console, Exit, Format, Testbed, canary, ci, regressions};

use super::{cores, determinism, sweep_text};

/// The arguments of `sweep`.
#[derive(Debug, Args)]
pub struct SweepArgs {
    /// Scenario files, folders of scenarios, or one study file. Built-in names such as `raft` or
    /// `raft/quickstart` work too, and `builtin:` is the whole library. Studies inside folders are
    /// skipped.
    #[arg(required_unless_present = "protocol", value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// The number or range of seeds: `200`, `5..10` (excludes 10), `random:50`. Defaults to each
    /// scenario's own number.
    #[arg(long, value_name = "SEEDS", value_parser = SeedRange::parse)]
    seeds: Option<SeedRange>,
    /// Derives the first seed from a string, such as a commit hash.
    #[arg(long, value_name = "TEXT")]
    seed_from: Option<String>,
    /// Starts no new run after this time: `10m`. Each scenario gets the same share of it. Without
    /// --seeds, the sweep uses all of the time.
    #[arg(long = "for", value_name = "TIME", value_parser = Nanos::parse)]
    time_max: Option<Nanos>,
    /// The number of threads. Defaults to the number of cores.
    #[arg(short, long, value_name = "J")]
    jobs: Option<NonZeroUsize>,
    /// Runs only shard M of N of the seeds: `2/5`. `auto` detects the shard on Slurm, Kubernetes,
    /// GitLab, CircleCI, Buildkite and Bitbucket.
    #[arg(long, value_name = "M/N", value_parser = read_shard)]
    shard: Option<ChosenShard>,
    /// Writes results.jsonl, summary.json, failures/ and the page index.html to this folder. A
    /// study also writes its picture there.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    #[command(flatten)]
    pub(super) overrides: ScenarioOverrides,
    /// Varies a field over these values: `network.loss=1%,2%`. Repeat the option to sweep a grid.
    #[arg(long, value_name = "PATH=A,B,C", value_parser = Vary::parse)]
    vary: Vec<Vary>,
    /// Adds time series of messages, operations, latencies and faults to the results. Also records
    /// when each host reached each milestone.
    #[arg(long, requires = "out")]
    series: bool,
    /// The bin width for --series: `100ms`. By default a run has at most 200 bins.
    #[arg(long, value_name = "TIME", value_parser = bin_width, requires = "series")]
    bin: Option<Nanos>,
    /// Starts no new run after N unexpected failures (default 1).
    #[arg(long, value_name = "N", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "1", value_parser = clap::value_parser!(u64).range(1..))]
    fail_fast: Option<u64>,
    /// Exits with 5 if a protocol has a milestone, marked place or message kind that no seed
    /// reached. For shards, pass it to `merge`.
    #[arg(long)]
    require_reached: bool,
    /// Writes a JUnit file as well, in which each scenario is a test.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Resumes the unfinished sweep in the --out folder.
    #[arg(long, requires = "out")]
    resume: bool,
    /// Replaces the results in the --out folder.
    #[arg(long, requires = "out", conflicts_with = "resume")]
    overwrite: bool,
    /// Runs only the seeds that failed in this results file.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seeds", "seed_from", "shard"])]
    rerun: Option<PathBuf>,
    /// Aborts the sweep if one run takes this long, and records its seed. --resume then skips that
    /// seed.
    #[arg(long, value_name = "TIME", value_parser = Nanos::parse, default_value = "30m")]
    stuck_after: Nanos,
    /// Repeats every run in a second process, in reverse order, and compares the digests.
    #[arg(long)]
    check_determinism: bool,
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
    /// Runs the sweep, and writes its results.
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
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
            series: self.series_options(),
            study: asked.study.as_ref(),
        };
        let mut header = header_of(&plan, &build, &made);
        if !invalid.is_empty() {
            header.0["invalid_files"] = json!(invalid.len());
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
        if let Some(out) = self.out.as_ref().filter(|_| self.overwrite) {
            discard_results(out)?;
        }
        let outcome =
            run_sweep(&plan, &header, &build, testbed, &options, &reporter, self.check_determinism);
        drop(reporter);
        let mut outcome = outcome?;
        if self.check_determinism && outcome.ended != SweepEnd::Interrupted {
            let exit = determinism::check(testbed, &plan, &mut outcome, options.jobs)?;
            problems.add(exit, "the check of determinism was interrupted");
        }

        self.print_outcome(console, asked.study.as_ref(), &plan, &outcome, &mut problems);
        let unreached = self.unreached(console, shard, &outcome);
        problems.add(sweep_text::report_unreached(console, &unreached), SweepProblems::UNREACHED);
        let copied = self.copy_results(console, &known, &plan, &outcome, &invalid, &unreached);
        problems.add(copied, "a file could not be written");
        if !invalid.is_empty() {
            let exit = CommandError::Scenarios(invalid).report(console);
            problems.add(exit, SweepProblems::INVALID_FILES);
        }
        // Write the pages last. If a CI job is killed meanwhile, the results are already out.
        write_all_pages(testbed, console, &plan, &outcome, &options, &problems);
        let exit = problems.conclude(console, &outcome.verdicts, &outcome.summary);
        if exit == Exit::Success && self.is_first_look(&asked) {
            suggest_next_steps(testbed, console, &plan.units[0].scenario.name);
        }
        Ok(exit)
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
            Format::Human if study.is_some() => {
                sweep_text::describe_briefly(console, plan, outcome)
            }
            Format::Human => sweep_text::describe(console, plan, outcome),
        });
        console.print_stderr(&sweep_text::ending(self.out.as_deref(), outcome));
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
        let has_options = self.seeds.is_some() || self.time_max.is_some() || self.shard.is_some();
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
        Err(CommandError::new(Exit::CommandLine, message))
    }

    /// The findings of `--require-reached`.
    fn unreached(&self, console: &Console, shard: Shard, outcome: &SweepOutcome) -> Vec<Finding> {
        if self.require_reached {
            if shard.is_whole() {
                return outcome.summary.require_reached();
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
        unreached: &[Finding],
    ) -> Exit {
        let kept = regressions::keep_new(known, plan, &outcome.written, console);
        let mut exit = kept.map_or_else(|error| error.report(console), |()| Exit::Success);
        if let Some(path) = &self.junit
            && let Err(error) = ci::junit(console, plan, outcome, invalid, unreached)
                .and_then(|text| fs::write(path, text))
        {
            exit = exit.or(CommandError::disk(path)(error).report(console));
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
        let from = self.seed_from.as_deref().map_or(0, first_seed_of);
        let own = study.and_then(|study| study.seeds).filter(|_| self.time_max.is_none());
        let problem = match self.seeds.or(own.map(SeedRange::Count)) {
            None if self.time_max.is_some() => return Ok(Seeds::Rounds { from }),
            None => return Ok(Seeds::Own { from }),
            Some(SeedRange::Count(count)) if from.checked_add(count).is_some() => {
                return Ok(Seeds::Range { from, count });
            }
            Some(SeedRange::Count(_)) => "--seed-from plus --seeds must not exceed 2^64",
            Some(_) if self.seed_from.is_some() => {
                "--seed-from needs a count (`--seeds N`), not a range or random seeds"
            }
            Some(SeedRange::Span { from, until }) => {
                return Ok(Seeds::Range { from, count: until - from });
            }
            Some(SeedRange::Random(count)) => return self.draw_seeds(count),
        };
        Err(CommandError::new(Exit::CommandLine, problem))
    }

    /// Picks random seeds, or reuses those of the resumed sweep.
    fn draw_seeds(&self, count: u64) -> Result<Seeds, CommandError> {
        if let Some(out) = self.out.as_ref().filter(|_| self.resume)
            && let Some(seeds @ Seeds::Random { count: known, .. }) =
                read_header(out)?.and_then(|header| header.seeds())
            && known == count
        {
            return Ok(seeds);
        }
        Ok(Seeds::Random { base: entropy(), count })
    }

    fn series_options(&self) -> Option<SeriesOptions> {
        self.series.then(|| SeriesOptions { bin_ns: self.bin.map(|bin| bin.0) })
    }

    /// Warns if runs are too long for the requested bin width.
    fn warn_of_wider_bins(&self, plan: &SweepPlan, console: &Console) {
        let Some((series, chosen)) = self.series_options().zip(self.bin) else { return };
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
        let out = self.out.clone();
        SweepOptions {
            jobs: self.jobs.map_or_else(cores, NonZeroUsize::get),
            time_max: self.time_max.map(|time| Duration::from_nanos(time.0)),
            fail_fast: self.fail_fast,
            failures: out.as_deref().unwrap_or(Path::new("")).join("failures"),
            out,
            resume: self.resume,
            series: self.series_options(),
            stop: &STOP,
            patience: self.stuck_after.duration(),
        }
    }
}

/// Writes a page for each group of failures, and the page of the sweep.
fn write_all_pages(
    testbed: &Testbed,
    console: &Console,
    plan: &SweepPlan,
    outcome: &SweepOutcome,
    options: &SweepOptions<'_>,
    problems: &SweepProblems,
) {
    let groups = outcome.summary.signatures.iter();
    let shown =
        groups.filter_map(|group| sweep_text::representative(plan, outcome, &group.signature));
    // If the time is up, skip the pages of expected failures, such as planted bugs.
    let shown = shown.filter(|failure| {
        outcome.ended != SweepEnd::TimeUp || sweep_text::is_unexpected(plan, failure)
    });
    let shown: Vec<_> = shown.map(|written| (written.path.as_path(), &written.report)).collect();
    write_pages(testbed, console, &shown, options.jobs);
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
    Err(CommandError::new(Exit::CommandLine, message))
}

fn bin_width(text: &str) -> Result<Nanos, String> {
    match Nanos::parse(text) {
        Ok(Nanos(0)) => Err("the bin width must be greater than 0, for example `100ms`".to_owned()),
        Ok(width) => Ok(width),
        Err(error) => Err(error.to_string()),
    }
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
        let points = points.map_err(|error| CommandError::new(Exit::CommandLine, error))?;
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
            warnings.insert(describe_dropped(&loaded));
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
