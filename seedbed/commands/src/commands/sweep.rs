//! `sweep`: runs many seeds.
//!
//! The command turns its flags into a [`Sweep`], runs that, and presents its report. The comments
//! on the flags are also their help.
//!
//! No earlier result is lost unless the user says so:
//!
//! | the folder of `--out` | no flag | `--resume` | `--overwrite` |
//! |---|---|---|---|
//! | is new, or has only unrelated files | is used | is used | is used |
//! | has the results of a sweep | is refused | is continued, if of this sweep | is replaced |
//! | has other files that a sweep writes | is refused | is refused | is replaced |
//!
//! The last row is checked first, in `check_outputs`. The second is left to the sweep, which must
//! hold the folder's lock to read it. Nothing is deleted until `prepare` has accepted all else.

use std::path::{Path, PathBuf};

use clap::Args;
use seedbed_scenarios::format::{Nanos, VariedField};
use seedbed_scenarios::harness::Sweep;
use seedbed_scenarios::load::library::is_built_in;
use seedbed_scenarios::sweep::{Shard, SweepPlan, holds_results, parse_vary};

use super::determinism;
use crate::flags::{
    ManyRunsFlags, OUTPUT, OutputFlags, ReachedFlag, ScenarioOverrides, SeriesFlags, VerboseFlag,
    with_note,
};
use crate::next_steps::suggest_next_steps;
use crate::sweeps::rerun::failed_seeds;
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

/// The value of `--shard`.
#[derive(Clone, Copy, Debug)]
struct ChosenShard {
    shard: Shard,
    /// For `auto`, the CI service or scheduler whose variables have named the shard.
    detected_from: Option<&'static str>,
}

fn read_shard(text: &str) -> Result<ChosenShard, String> {
    if text != "auto" {
        return Ok(ChosenShard { shard: Shard::parse(text)?, detected_from: None });
    }
    let (shard, service) = Shard::of_environment(&|name: &str| std::env::var(name).ok())?;
    Ok(ChosenShard { shard, detected_from: Some(service) })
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

    /// Refuses to replace files that the user may still want. To *claim* a path only checks that.
    fn check_outputs(&self, console: &Console) -> Result<(), CommandError> {
        self.verbose.check(console)?;
        let (output, junit) = (&self.output, &self.many.junit);
        let Some(out) = &output.out else { return output.claim_files(&junit.file) };
        if holds_results(out) && !output.overwrite {
            // If the sweep goes on to resume these results, it may complete their JUnit file too.
            return output.claim_resumed_report(junit);
        }
        output.claim_sweep_folder(out)?;
        output.claim_files(&junit.file)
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
        let seeds = match (&self.rerun, &self.output.out) {
            (Some(results), _) => failed_seeds(results, &loaded.units)?,
            (None, Some(out)) if self.resume => choices.resumed_seeds(out)?,
            (None, _) => choices.seeds()?,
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

    /// Whether the command line is as plain as the first one of the README. A newcomer then gets
    /// suggestions for what to try next.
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
        let Some(ChosenShard { shard, detected_from }) = self.shard else { return Shard::WHOLE };
        if let Some(service) = detected_from {
            console.print_stderr(&format!("shard {shard} (detected from {service})\n"));
        }
        shard
    }

    /// Warns if runs are so long that their time series need wider bins than `--bin-width`.
    fn warn_of_wider_bins(&self, plan: &SweepPlan, console: &Console) {
        let Some(series) = self.series.options() else { return };
        let Some(chosen) = self.series.bin_width else { return };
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
