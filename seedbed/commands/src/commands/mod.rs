//! The commands, one file each.

mod check;
mod check_hosts;
mod compare;
mod copy;
mod crash_points;
mod determinism;
pub mod doctor;
mod explain;
mod export;
mod list;
mod merge;
pub(crate) mod replay;
mod report;
pub mod run;
mod schema;
mod shrink;
pub mod sweep;
pub(crate) mod sweep_text;

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::{Parser, Subcommand};

use crate::{CommandError, Console, Exit, Format, ProgramInfo, Testbed};

pub use sweep_text::unit_name;

const AFTER_HELP: &str = "\
Exit codes:
    0  everything as expected
    1  internal or I/O error
    2  invalid command line
    3  invalid scenario, failure or history file
    4  nothing ran
    5  verdict unknown or vacuous
  100  a property was violated
  110  a run was non-deterministic, or did not have the expected digest
  130  interrupted (partial results are written)

Terms such as vacuous, contract, settle and hold are defined in docs/reference/glossary.md of
the repository.";

const GLOBAL_OPTIONS: &str = "Global options";

/// The name of the hidden command, unlikely to be typed by accident.
const DETERMINISM: &str = "digests-of-runs";

/// A testbed for distributed systems: simulate, break, replay.
#[derive(Debug, Parser)]
#[command(after_help = AFTER_HELP, max_term_width = 100)]
pub(crate) struct CommandLine<C: Subcommand> {
    /// Output format.
    #[arg(long, global = true, value_enum, default_value_t, value_name = "FORMAT")]
    #[arg(help_heading = GLOBAL_OPTIONS)]
    pub format: Format,
    /// Lets scenarios read `inputs` from this folder, in addition to their own folder.
    #[arg(long, global = true, value_name = "DIR", help_heading = GLOBAL_OPTIONS)]
    pub allow_read: Vec<PathBuf>,
    /// Lets scenario and failure files start this program, with the arguments that they give it.
    #[arg(long, global = true, value_name = "PROGRAM", help_heading = GLOBAL_OPTIONS)]
    pub allow_run: Vec<String>,
    /// The subcommand.
    #[command(subcommand)]
    pub command: C,
}

/// The commands of a program. A program with more commands than [`Command`] flattens that enum
/// into its own.
pub trait Execute: Subcommand {
    /// Executes the command.
    fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError>;
}

/// A command that every program has, with its arguments.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Lists protocols, scenarios, studies, checks, faults and planted bugs.
    List(list::ListArgs),
    /// Copies a built-in scenario or study to a file, for editing.
    Copy(copy::CopyArgs),
    /// Validates scenario and study files, and lists the hosts with their roles and zones.
    Check(check::CheckArgs),
    /// Runs a scenario with one seed.
    Run(run::RunArgs),
    /// Repeats a run and checks that the result is identical.
    Replay(replay::ReplayArgs),
    /// Shows the events that led to a violation, and the faults needed to reproduce it.
    Explain(explain::ExplainArgs),
    /// Writes a run for Perfetto, ShiViz or Mermaid, or as JSON Lines.
    Export(export::ExportArgs),
    /// Finds the smallest scenario that still fails in the same way.
    Shrink(shrink::ShrinkArgs),
    /// Runs scenarios with many seeds.
    Sweep(Box<sweep::SweepArgs>),
    /// Merges the shards of a sweep into one result.
    Merge(merge::MergeArgs),
    /// Compares two results, and shows which differences are statistically significant.
    Compare(compare::CompareArgs),
    /// Renders a failure as a page or picture, or a sweep as a page or plots.
    Report(report::ReportArgs),
    /// Checks whether this machine can run external programs, and says what to change.
    Doctor,
    /// Prints the JSON schema of scenario or study files.
    Schema(schema::SchemaArgs),
    /// Repeats the runs listed on stdin, for `sweep --check-determinism`.
    #[command(name = DETERMINISM, hide = true)]
    Digests,
}

impl Command {
    /// The program that `--program` names. Naming it on the command line also allows it.
    fn named_program(&self) -> Option<String> {
        match self {
            Command::Run(arguments) => arguments.overrides.program(),
            Command::Sweep(arguments) => arguments.overrides.program(),
            _ => None,
        }
    }
}

impl Execute for Command {
    fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError> {
        let testbed = &testbed.allowing_programs(self.named_program());
        match self {
            Command::List(arguments) => arguments.execute(testbed, console),
            Command::Copy(arguments) => arguments.execute(testbed, console),
            Command::Check(arguments) => arguments.execute(testbed, console),
            Command::Run(arguments) => arguments.execute(testbed, console),
            Command::Replay(arguments) => arguments.execute(testbed, console),
            Command::Explain(arguments) => arguments.execute(testbed, console),
            Command::Export(arguments) => arguments.execute(testbed, console),
            Command::Shrink(arguments) => arguments.execute(testbed, console),
            Command::Sweep(arguments) => arguments.execute(testbed, console),
            Command::Merge(arguments) => arguments.execute(console),
            Command::Compare(arguments) => arguments.execute(console),
            Command::Report(arguments) => arguments.execute(testbed, console),
            Command::Doctor => doctor::execute(testbed, console, info),
            Command::Schema(arguments) => Ok(arguments.execute(console)),
            Command::Digests => determinism::serve(testbed),
        }
    }
}

/// The number of cores that this process may use.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}
