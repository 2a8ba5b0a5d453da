//! `sweep`: runs many seeds.
//!
//! This file only turns the flags into a [`Sweep`]. The comments on the flags are also their help.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use clap::Args;
use seedbed_scenarios::format::{Nanos, VariedField};
use seedbed_scenarios::harness::Sweep;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::load::library::is_built_in;
use seedbed_scenarios::sweep::{
    Row, Seeds, Shard, SweepPlan, holds_results, parse_vary, read_rows,
};
use seedbed_scenarios::util::canonical;
use serde_json::json;

use super::determinism;
use crate::flags::{
    ManyRunsFlags, OUTPUT, OutputFlags, ReachedFlag, ScenarioOverrides, SeriesFlags, VerboseFlag,
    with_note,
};
use crate::next_steps::suggest_next_steps;
use crate::sweeps::{Destination, Presenter, SweepChoices};
use crate::{CommandError, Console, Exit, Testbed, canary};

/// The arguments of `sweep`.
#[derive(Debug, Args)]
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
    resume: bool,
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
    /// Turns the flags into a sweep, runs it, and shows its report.
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        self.check_outputs(console)?;
        let sweep = self.prepare(testbed, console)?;
        let presenter = Presenter {
            console,
            junit: self.many.junit.file.as_deref(),
            is_verbose: self.verbose.is_set,
            hides_protocol: false,
        };
        let mut report = presenter.run(&sweep)?;
        let exit = presenter.finish(&sweep, &mut report)?;
        if exit == Exit::Success && self.is_first_look(&sweep) {
            suggest_next_steps(testbed, console, &sweep.plan.units[0].scenario.name);
        }
        Ok(exit)
    }

    /// Refuses to replace files that the user may still want. Nothing is created or deleted yet.
    fn check_outputs(&self, console: &Console) -> Result<(), CommandError> {
        self.verbose.check(console)?;
        match &self.output.out {
            // Earlier results are either resumed or refused. The sweep decides that itself, once
            // their folder is locked.
            Some(out) if holds_results(out) && !self.output.overwrite => {
                self.output.claim_resumed_report(&self.many.junit)
            }
            Some(out) => {
                self.output.claim_sweep_folder(out)?;
                self.output.claim_files(&self.many.junit.file)
            }
            None => self.output.claim_files(&self.many.junit.file),
        }
    }

    /// Loads the scenarios, chooses the seeds, and opens the folder for the results.
    fn prepare<'a>(
        &self,
        testbed: &'a Testbed,
        console: &'a Console,
    ) -> Result<Sweep<'a>, CommandError> {
        let choices = SweepChoices::begin(testbed, console, &self.many)?;
        let loaded = choices.load(self.overrides.select(&self.paths)?, &self.vary)?;
        // A folder is what CI sweeps. Before a pass of that is trusted, a run with a planted bug
        // must show that the checks of this build work.
        if loaded.has_folder {
            canary::check(testbed)?;
        }
        let seeds = match &self.rerun {
            Some(file) => pick_failed(file, &loaded.units)?,
            None if self.resume => choices.seeds(self.output.out.as_deref())?,
            None => choices.seeds(None)?,
        };

        let mut sweep = choices.sweep(loaded, seeds, self.announce_shard(console))?;
        sweep.requires_reached = self.reached.is_required;
        sweep.options.series = self.series.options();
        if let Some(patience) = self.stuck_after {
            sweep.options.patience = patience.duration();
        }
        if self.check_determinism {
            sweep.second_process = Some(determinism::second_process);
        }
        self.warn_of_wider_bins(&sweep.plan, console);

        if let Some(folder) = self.output.lock_folder()? {
            let destination =
                Destination { folder, overwrites: self.output.overwrite, resumes: self.resume };
            destination.prepare(&mut sweep.options)?;
        }
        Ok(sweep)
    }

    /// Whether the command line is as plain as the first command of the README.
    fn is_first_look(&self, sweep: &Sweep<'_>) -> bool {
        let units = &sweep.plan.units;
        let is_one_built_in = units.iter().all(|unit| unit.source == units[0].source)
            && units[0].source.as_ref().is_some_and(|source| is_built_in(Path::new(&source.file)));
        let has_options = self.many.seeds.is_some()
            || self.many.time_limit.get().is_some()
            || self.shard.is_some();
        is_one_built_in && sweep.study.is_none() && sweep.set.is_empty() && !has_options
    }

    /// Returns the shard, and prints it if it was detected.
    fn announce_shard(&self, console: &Console) -> Shard {
        let (shard, service) = self.shard.unwrap_or((Shard::WHOLE, None));
        if let Some(service) = service {
            console.print_stderr(&format!("shard {shard} (detected from {service})\n"));
        }
        shard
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
}

/// The seeds that failed in a results file, for `--rerun`.
fn pick_failed(file: &Path, units: &[Unit]) -> Result<Seeds, CommandError> {
    let mut picked: BTreeMap<usize, BTreeSet<u64>> = BTreeMap::new();
    let mut unknown = BTreeSet::new();
    read_rows(file, |Row { record, point, signature }| {
        let has_failed = signature.is_some();
        if !has_failed {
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
    if let Some((name, protocol, point)) = unknown.first() {
        return Err(CommandError::usage(format!(
            "{} has failures of `{name}` ({protocol}, {point}), which is not part of this sweep",
            file.display()
        )));
    }
    let picked = picked.into_iter().map(|(place, seeds)| (place, seeds.into_iter().collect()));
    Ok(Seeds::Picked(picked.collect()))
}
