//! Measures the speed of runs. docs/speed.md has the results.

mod benchmarks;
mod checkout;
mod compare;
pub mod instructions;
mod pages;
mod plots;
mod sweep;

use anyhow::Result;
use clap::Subcommand;

#[derive(Subcommand)]
pub enum SpeedTask {
    /// Compares the release builds of two commits: CPU time in turn, and instructions.
    Compare(compare::CompareArgs),
    /// Fails if a core storm needs 3 % more instructions per event than were recorded.
    Check(instructions::CheckArgs),
    /// Measures the CPU time of traces and failure pages, against that of the plain run.
    Pages(pages::PagesArgs),
    /// Measures seedbed beside its peers, and draws the plots of docs/speed.md.
    Plots,
}

impl SpeedTask {
    pub fn run(&self) -> Result<()> {
        match self {
            SpeedTask::Compare(args) => args.run(),
            SpeedTask::Check(args) => args.run(),
            SpeedTask::Pages(args) => args.run(),
            SpeedTask::Plots => plots::measure_and_draw(),
        }
    }
}

/// The median and the extremes of repeated measurements.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Spread {
    lowest: f64,
    median: f64,
    highest: f64,
}

impl Spread {
    /// Panics if there are no samples.
    fn of(mut samples: Vec<f64>) -> Spread {
        samples.sort_by(f64::total_cmp);
        let last = samples.len() - 1;
        let median = samples[last / 2].midpoint(samples[samples.len() / 2]);
        Spread { lowest: samples[0], median, highest: samples[last] }
    }
}

impl std::fmt::Display for Spread {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:.2} ({:.2} to {:.2})", self.median, self.lowest, self.highest)
    }
}

#[test]
fn the_median_of_an_even_count_lies_between_two_samples() {
    assert_eq!(Spread::of(vec![3.0, 1.0, 9.0, 2.0]).to_string(), "2.50 (1.00 to 9.00)");
    assert_eq!(Spread::of(vec![3.0, 1.0, 2.0]).to_string(), "2.00 (1.00 to 3.00)");
}
