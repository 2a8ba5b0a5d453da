//! The flags of commands that make many runs.

use std::num::NonZeroUsize;
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use seedbed_scenarios::format::Nanos;
use seedbed_scenarios::harness::machine::{cores, entropy};
use seedbed_scenarios::sweep::{SeedRange, Seeds, first_seed_of};

use super::{EFFORT, JunitFlag};
use crate::CommandError;

/// The flags of `sweep`, `maelstrom` and `grade`.
#[derive(Clone, Debug, Default, Args)]
pub struct ManyRunsFlags {
    /// The seeds to run: a number (`200`), a range (`5..10`, which excludes 10) or `random:50`.
    #[arg(long, value_name = "SEEDS", value_parser = SeedRange::parse, help_heading = EFFORT)]
    pub seeds: Option<SeedRange>,
    /// `--campaign`.
    #[command(flatten)]
    pub campaign: CampaignFlag,
    /// `--for`.
    #[command(flatten)]
    pub time_limit: TimeLimitFlag,
    /// `--jobs`.
    #[command(flatten)]
    pub jobs: JobsFlag,
    /// Stops starting new runs after N unexpected failures (default 1).
    #[arg(long, value_name = "N", num_args = 0..=1, require_equals = true, help_heading = EFFORT)]
    #[arg(default_missing_value = "1", value_parser = clap::value_parser!(u64).range(1..))]
    pub fail_fast: Option<u64>,
    /// `--junit`.
    #[command(flatten)]
    pub junit: JunitFlag,
}

impl ManyRunsFlags {
    /// The first seed of `--campaign`, or 0.
    pub fn first_seed(&self) -> u64 {
        self.campaign.name().map_or(0, first_seed_of)
    }

    /// The seeds of `--seeds`, if the command line has that flag.
    pub fn chosen_seeds(&self) -> Result<Option<Seeds>, CommandError> {
        self.seeds.map(|range| self.seeds_of(range)).transpose()
    }

    /// Applies `--campaign` to a number or range of seeds.
    pub fn seeds_of(&self, range: SeedRange) -> Result<Seeds, CommandError> {
        let from = self.first_seed();
        match range {
            SeedRange::Count(count) if from.checked_add(count).is_none() => {
                Err(CommandError::usage("--campaign plus --seeds must not exceed 2^64"))
            }
            SeedRange::Count(count) => Ok(Seeds::Range { from, count }),
            _ if self.campaign.name.is_some() => Err(CommandError::usage(
                "--campaign needs a count (`--seeds N`), not a range or random seeds",
            )),
            SeedRange::Span { from, until } => Ok(Seeds::Range { from, count: until - from }),
            SeedRange::Random(count) => Ok(Seeds::Random { base: entropy(), count }),
        }
    }
}

/// The flag `--campaign`.
#[derive(Clone, Debug, Default, Args)]
pub struct CampaignFlag {
    /// Derives fresh seeds from a name, such as the number of a CI run. Each new kind of failure is
    /// saved in the `seedbed-regressions` folder.
    // An unset variable must not give each night the same seeds.
    #[arg(id = "campaign", long, value_name = "NAME", help_heading = EFFORT)]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    name: Option<String>,
}

impl CampaignFlag {
    /// The name, if there is one.
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }
}

/// The flag `--for`.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct TimeLimitFlag {
    /// Stops starting new runs after this much real time, such as `10m`.
    #[arg(id = "for", long, value_name = "TIME", value_parser = Nanos::parse)]
    #[arg(help_heading = EFFORT)]
    limit: Option<Nanos>,
}

impl TimeLimitFlag {
    /// The limit, if there is one.
    pub fn get(self) -> Option<Duration> {
        self.limit.map(Nanos::duration)
    }
}

/// The flag `--jobs`.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct JobsFlag {
    /// The number of runs to execute in parallel. Defaults to the number of cores.
    #[arg(short, long, value_name = "J", help_heading = EFFORT)]
    jobs: Option<NonZeroUsize>,
}

impl JobsFlag {
    /// The number of threads.
    pub fn get(self) -> usize {
        self.jobs.map_or_else(cores, NonZeroUsize::get)
    }
}

/// The flag `--require-reached`.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct ReachedFlag {
    /// Exits with 5 if no seed reached one of a protocol's milestones, `ctx.reached` calls, message
    /// kinds or operations. Shards leave this to `merge`.
    #[arg(id = "require-reached", long)]
    pub is_required: bool,
}
