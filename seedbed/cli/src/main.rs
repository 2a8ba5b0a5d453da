//! The complete program `seedbed`: all built-in protocols and all commands.

mod judge;
mod maelstrom;
mod new;

use std::process::ExitCode;

use clap::Subcommand;
use seedbed_commands::{CommandError, Console, Execute, Exit, ProgramInfo, Testbed};
use seedbed_grader::LabCommand;

/// Runs allocate a lot, and mimalloc takes a third of the time of the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    seedbed::main_with::<CompleteCommand>(seedbed::Registry::standard())
}

#[derive(Debug, Subcommand)]
enum CompleteCommand {
    /// Creates a package for your own protocol, for tokio code, or for a lab.
    New(new::NewArgs),
    #[command(flatten)]
    Lab(Box<LabCommand>),
    /// Checks operation histories from any system for linearizability, serializability and more.
    Judge(Box<judge::JudgeArgs>),
    /// Tests a program in any language with Maelstrom's workloads, or with the Gossip Glomers.
    #[command(subcommand)]
    Maelstrom(Box<maelstrom::MaelstromCommand>),
}

impl Execute for CompleteCommand {
    fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
        info: &ProgramInfo,
    ) -> Result<Exit, CommandError> {
        match self {
            CompleteCommand::New(arguments) => arguments.execute(testbed, console),
            CompleteCommand::Lab(command) => command.execute(testbed, console, info),
            CompleteCommand::Judge(arguments) => arguments.execute(console),
            CompleteCommand::Maelstrom(command) => command.execute(testbed, console, info),
        }
    }
}

#[test]
fn smaller_programs_know_which_commands_they_lack() {
    use seedbed_commands::{Command, OPTIONAL_COMMANDS};

    let complete = CompleteCommand::augment_subcommands(clap::Command::new("seedbed"));
    let mut names: Vec<&str> = complete.get_subcommands().map(clap::Command::get_name).collect();
    names.retain(|name| !Command::has_subcommand(name));
    assert_eq!(names, OPTIONAL_COMMANDS);
}
