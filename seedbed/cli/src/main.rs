//! The complete program `seedbed`: all built-in protocols and all commands.

mod check_history;
mod completions;
mod lab_programs;
mod maelstrom;
mod new;
#[cfg(test)]
mod tests;

use std::process::ExitCode;

use clap::Subcommand;
use seedbed_commands::{CommandError, Console, Execute, Exit, ProgramInfo, Testbed, command_line};
use seedbed_grader::LabCommand;

/// Runs allocate a lot, and mimalloc takes a third of the time of the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let registry = seedbed::Registry::new()
        .with_family(seedbed_course::all_protocols())
        .with_family(seedbed_server::maelstrom::protocols())
        .with_family(seedbed_server::protocols())
        .with_family(lab_programs::protocols())
        .serving::<seedbed_raft::Raft>()
        .serving::<seedbed_kv::Kv>()
        .serving::<seedbed_gossip::Gossip>()
        .serving::<seedbed_course::plumtree::Plumtree>()
        .serving::<seedbed_course::membership::Swim>()
        .with_imports(seedbed::compose::read_imports);
    seedbed::main_with::<CompleteCommand>(registry)
}

#[derive(Debug, Subcommand)]
enum CompleteCommand {
    /// Creates a package for your own protocol, for tokio code, or for a lab.
    New(new::NewArgs),
    #[command(flatten)]
    Lab(Box<seedbed::WithServe<LabCommand>>),
    /// Checks a recorded history, such as Jepsen's, for linearizability or isolation.
    CheckHistory(Box<check_history::CheckHistoryArgs>),
    /// Tests a program in any language with Maelstrom's workloads or the Gossip Glomers.
    #[command(subcommand)]
    Maelstrom(Box<maelstrom::MaelstromCommand>),
    /// Tests the application of a Compose file with faults.
    Test(Box<seedbed::compose::TestArgs>),
    /// Shows or clears the images and the first boots that `test` keeps.
    Cache(seedbed::compose::CacheArgs),
    /// Prints a script that completes commands and flags in your shell.
    Completions(completions::CompletionsArgs),
}

impl Execute for CompleteCommand {
    fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError> {
        let info = &ProgramInfo { models: Some(check_history::MODEL_LIST), ..*info };
        match self {
            CompleteCommand::Completions(arguments) => {
                Ok(arguments.execute(console, &command_line::<Self>(info)))
            }
            CompleteCommand::New(arguments) => arguments.execute(testbed, console),
            CompleteCommand::Lab(command) => command.execute(testbed, console, info),
            CompleteCommand::CheckHistory(arguments) => arguments.execute(console),
            CompleteCommand::Cache(arguments) => arguments.execute(console),
            CompleteCommand::Test(arguments) => arguments.execute(testbed, console),
            CompleteCommand::Maelstrom(command) => command.execute(testbed, console, info),
        }
    }
}
