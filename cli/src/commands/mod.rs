//! The commands, one file each.

mod check;
mod compare;
mod determinism;
mod explain;
mod judge;
mod judge_text;
mod list;
mod merge;
pub mod replay;
mod report;
mod run;
mod schema;
mod shrink;
mod sweep;
mod sweep_text;

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::{Parser, Subcommand};

use crate::{Console, Exit, Format, Halt, Laboratory};

pub use sweep_text::unit_name;

const AFTER_HELP: &str = "\
Exit codes: 0 all as expected, 1 internal or IO error, 2 bad command line, 3 bad scenario, failure
or history file, 4 nothing ran, 5 unknown or vacuous, 100 a property was violated, 110 determinism
broken, 130 interrupted (partial results are written).";

/// The name of the hidden command, unlikely to be typed by accident.
const DETERMINISM: &str = "digests-of-runs";

/// A laboratory for distributed systems: simulate, break, replay.
#[derive(Debug, Parser)]
#[command(after_help = AFTER_HELP, max_term_width = 100)]
pub struct CommandLine {
    /// Output format.
    #[arg(long, global = true, value_enum, default_value_t, value_name = "FORMAT")]
    pub format: Format,
    /// Lets scenarios read `inputs` below this folder, not only below their own.
    #[arg(long, global = true, value_name = "DIR")]
    pub allow_read: Vec<PathBuf>,
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// A command with its arguments.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Shows what there is: protocols, scenarios, studies, checks, faults, bugs.
    List(list::Arguments),
    /// Says what is wrong with scenario files.
    Check(check::Arguments),
    /// Makes one run of a scenario.
    Run(run::Arguments),
    /// Makes the same run again, and compares.
    Replay(replay::Arguments),
    /// Tells what led to a violation, and which faults it needs.
    Explain(explain::Arguments),
    /// Finds the smallest scenario that still fails in the same way.
    Shrink(shrink::Arguments),
    /// Runs many seeds.
    Sweep(Box<sweep::Arguments>),
    /// Makes one result of the shards of a sweep.
    Merge(merge::Arguments),
    /// Says what differs between two results, and whether it is more than chance.
    Compare(compare::Arguments),
    /// Draws results: SVG, PNG and CSV files.
    Report(report::Arguments),
    /// Judges histories of operations, from anywhere: was it linearizable, serializable, ...?
    Judge(Box<judge::Arguments>),
    /// Prints the JSON schema of scenario or study files.
    Schema(schema::Arguments),
    /// Makes the runs that another process gives it, for `sweep --check-determinism`.
    #[command(name = DETERMINISM, hide = true)]
    Digests,
}

impl Command {
    /// Does the command's work.
    pub fn execute(&self, laboratory: &Laboratory, console: &Console) -> Result<Exit, Halt> {
        match self {
            Command::List(arguments) => arguments.execute(laboratory, console),
            Command::Check(arguments) => arguments.execute(laboratory, console),
            Command::Run(arguments) => arguments.execute(laboratory, console),
            Command::Replay(arguments) => arguments.execute(laboratory, console),
            Command::Explain(arguments) => arguments.execute(laboratory, console),
            Command::Shrink(arguments) => arguments.execute(laboratory, console),
            Command::Sweep(arguments) => arguments.execute(laboratory, console),
            Command::Merge(arguments) => arguments.execute(console),
            Command::Compare(arguments) => arguments.execute(console),
            Command::Report(arguments) => arguments.execute(console),
            Command::Judge(arguments) => arguments.execute(console),
            Command::Schema(arguments) => Ok(arguments.execute(console)),
            Command::Digests => determinism::serve(laboratory),
        }
    }
}

/// The number of cores that this process may use.
fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}
