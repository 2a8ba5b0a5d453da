//! Turns the flags that all sweeping commands share into a [`Sweep`].

use std::path::{Path, PathBuf};
use std::time::Duration;

use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::format::VariedField;
use seedbed_scenarios::harness::{RegressionUse, Sweep};
use seedbed_scenarios::run::SeriesOptions;
use seedbed_scenarios::sweep::{
    SeedRange, Seeds, Shard, SweepOptions, SweepPlan, TimeLimit, discard_results, read_header,
};

use super::{LoadedScenarios, seed_pages};
use crate::files::failures_folder;
use crate::flags::{ManyRunsFlags, Selection};
use crate::signals::{self, STOP};
use crate::{CommandError, Console, Exit, Testbed};

/// Loading may take this long before it counts against `--for`.
const START_UP: Duration = Duration::from_secs(1);

/// The locked folder for the results, and what happens to those that it already has.
#[derive(Clone, Debug)]
pub struct Destination {
    /// The folder.
    pub folder: OutputFolder,
    /// `--overwrite`.
    pub overwrites: bool,
    /// `--resume`.
    pub resumes: bool,
}

impl Destination {
    /// Makes this the folder of a sweep. That removes the results which the sweep replaces, so it
    /// must come after all that could still refuse the command.
    pub fn prepare(self, options: &mut SweepOptions<'_>) -> Result<(), CommandError> {
        if self.overwrites {
            discard_results(&self.folder)?;
            seed_pages::discard(&self.folder);
        }
        options.resume = self.resumes;
        options.failures = Some(failures_folder(Some(&self.folder)));
        options.out = Some(self.folder);
        Ok(())
    }
}

/// The choices of a command line, and the time that is left of its `--for`.
#[derive(Debug)]
pub struct SweepChoices<'a> {
    testbed: &'a Testbed,
    console: &'a Console,
    flags: ManyRunsFlags,
    loading: TimeLimit<'static>,
}

impl<'a> SweepChoices<'a> {
    /// The time begins now, and from now on a signal ends the work gracefully.
    pub fn begin(
        testbed: &'a Testbed,
        console: &'a Console,
        flags: &ManyRunsFlags,
    ) -> Result<SweepChoices<'a>, CommandError> {
        signals::catch().map_err(CommandError::disk(Path::new("signal handlers")))?;
        let length = flags.time_limit.get().map(|length| length.saturating_add(START_UP));
        let loading = TimeLimit::new(length, &STOP);
        Ok(SweepChoices { testbed, console, flags: flags.clone(), loading })
    }

    /// Loads the selected scenarios at each point of the grid.
    pub fn load(
        &self,
        selection: Selection,
        vary: &[VariedField],
    ) -> Result<LoadedScenarios, CommandError> {
        LoadedScenarios::load(self.testbed, self.console, selection, vary, self.loading)
    }

    /// The seeds of `--seeds`, `--for` and `--campaign`.
    pub fn seeds(&self) -> Result<Seeds, CommandError> {
        let from = self.flags.first_seed();
        match self.flags.seeds {
            Some(range) => self.flags.seeds_of(range),
            None if self.flags.time_limit.get().is_some() => Ok(Seeds::Rounds { from }),
            None => Ok(Seeds::Own { from }),
        }
    }

    /// The seeds with which the sweep in `out` continues. It keeps those that it chose at random.
    pub fn resumed_seeds(&self, out: &Path) -> Result<Seeds, CommandError> {
        let chosen = self.seeds()?;
        if let Some(SeedRange::Random(count)) = self.flags.seeds
            && let Some(seeds @ Seeds::Random { count: known, .. }) =
                read_header(out)?.and_then(|header| header.seeds)
            && known == count
        {
            return Ok(seeds);
        }
        Ok(chosen)
    }

    /// The sweep of these scenarios. It has no folder yet.
    pub fn sweep(
        &self,
        loaded: LoadedScenarios,
        seeds: Seeds,
        shard: Shard,
    ) -> Result<Sweep<'a>, CommandError> {
        let plan = SweepPlan::new(loaded.units, seeds, shard);
        if plan.total == Some(0) {
            return Err(CommandError::new(Exit::NothingRan, "no seeds to run"));
        }
        let length = self.loading.remaining().min(self.flags.time_limit.get());
        let options = SweepOptions {
            jobs: self.flags.jobs.get(),
            limit: TimeLimit::new(length, &STOP),
            fail_fast: self.flags.fail_fast,
            failures: Some(failures_folder(None)),
            ..SweepOptions::default()
        };
        Ok(Sweep {
            set: loaded.set,
            study: loaded.study,
            invalid_files: loaded.invalid,
            regressions: RegressionUse::All,
            campaign: self.flags.campaign.name().map(str::to_owned),
            ..Sweep::new(self.testbed, plan, options)
        })
    }

    /// The sweep of a command that has written its own scenario files. All of its runs have series.
    pub fn sweep_of_files(
        &self,
        paths: Vec<PathBuf>,
        destination: Destination,
    ) -> Result<Sweep<'a>, CommandError> {
        let loaded = self.load(Selection { paths, settings: Vec::new() }, &[])?;
        let seeds = if destination.resumes {
            self.resumed_seeds(&destination.folder)
        } else {
            self.seeds()
        };
        let mut sweep = self.sweep(loaded, seeds?, Shard::WHOLE)?;
        sweep.options.series = Some(SeriesOptions::default());
        destination.prepare(&mut sweep.options)?;
        Ok(sweep)
    }
}
