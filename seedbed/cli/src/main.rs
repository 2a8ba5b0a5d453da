//! The complete program `seedbed`: all built-in protocols and all commands.
//!
//! It does not depend on the library `seedbed`, whose feature `tokio` would replace the functions
//! of this program's C library.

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
use seedbed_native::NativeProtocol;
use seedbed_scenarios::Registry;
use seedbed_scenarios::load::library::Library;

/// Runs allocate a lot, and mimalloc takes a third of the time of the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let families = [
        seedbed_course::all_protocols(),
        seedbed_server::maelstrom::protocols(),
        seedbed_server::protocols(),
        lab_programs::protocols(),
    ];
    let registry = Registry::from_iter(families.concat())
        .with_library(Library::new(seedbed_library::files()))
        .with_search(seedbed_search::plan)
        .with_imports(seedbed_compose::read_imports);
    let served = vec![
        NativeProtocol::of::<seedbed_raft::Raft>(),
        NativeProtocol::of::<seedbed_kv::Kv>(),
        NativeProtocol::of::<seedbed_gossip::Gossip>(),
        NativeProtocol::of::<seedbed_course::plumtree::Plumtree>(),
        NativeProtocol::of::<seedbed_course::membership::Swim>(),
    ];
    let info = ProgramInfo {
        commit: seedbed_version::COMMIT,
        is_development_build: seedbed_version::IS_DEVELOPMENT_BUILD,
        probe_machine: Some(seedbed_process::probe_machine),
        native_protocols: Some(Box::leak(Box::new(served))),
        ..ProgramInfo::default()
    };
    seedbed_commands::main::<CompleteCommand>(registry, info)
}

#[derive(Debug, Subcommand)]
enum CompleteCommand {
    /// Creates a package for your own protocol, for tokio code, or for a lab.
    New(new::NewArgs),
    #[command(flatten)]
    Lab(Box<seedbed_serve::WithServe<LabCommand>>),
    /// Checks a recorded history, such as Jepsen's, for linearizability or isolation.
    CheckHistory(Box<check_history::CheckHistoryArgs>),
    /// Tests a program in any language with Maelstrom's workloads or the Gossip Glomers.
    #[command(subcommand)]
    Maelstrom(Box<maelstrom::MaelstromCommand>),
    /// Tests the application in a Compose file by injecting faults.
    Test(Box<seedbed_compose::TestArgs>),
    /// Shows or clears the unpacked images and booted disks that `test` caches.
    Cache(seedbed_compose::CacheArgs),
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
