//! The commands that every program of seedbed has. The program supplies the protocols, and may add
//! commands. Users depend on the package `seedbed`, not on this one.
//!
//! This crate depends on no protocol, so editing a protocol does not recompile it.

mod canary;
mod ci;
pub mod commands;
mod console;
mod error;
mod exit_codes;
pub mod files;
mod next_steps;
pub mod pages;
mod panics;
pub mod progress;
mod regressions;
mod reruns;
pub mod selection;
pub mod signals;
mod sweep_page;
mod sweep_verdict;
mod testbed;
pub mod testing;
pub mod text;

use std::env;
use std::process::ExitCode;

use clap::error::{ContextKind, ErrorKind};
use clap::{CommandFactory, FromArgMatches};
use seedbed_interface::Probe;
use seedbed_scenarios::Registry;

use crate::commands::CommandLine;
pub use crate::commands::{Command, Execute};
pub use crate::console::{Console, Format};
pub use crate::error::CommandError;
pub use crate::exit_codes::Exit;
pub use crate::testbed::Testbed;
use crate::text::shell_word;

/// The commands that only some programs have. The program `seedbed` has them all.
pub const OPTIONAL_COMMANDS: [&str; 4] = ["new", "grade", "judge", "maelstrom"];

/// Facts that only the program itself knows.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProgramInfo {
    /// The Git commit that the program was built from.
    pub commit: &'static str,
    /// Tests whether this machine can run external programs. `None` without that runtime.
    pub probe_machine: Option<fn() -> Vec<Probe>>,
}

/// Reads the command line, executes the command, and returns the exit code.
#[must_use]
pub fn main<C: Execute>(registry: Registry, info: ProgramInfo) -> ExitCode {
    panics::install_hook();
    ExitCode::from(run_command::<C>(registry, info) as u8)
}

fn run_command<C: Execute>(registry: Registry, info: ProgramInfo) -> Exit {
    let commit = info.commit;
    let program = env::args().next().map_or_else(|| "seedbed".to_owned(), |word| shell_word(&word));
    if env::args_os().len() == 1 {
        let console = Console::new(Format::Human, program);
        let testbed = Testbed::new(registry, commit, Vec::new());
        console.print_stderr(&next_steps::welcome(&testbed, &console, C::has_subcommand));
        return Exit::CommandLine;
    }
    let line = match read_command_line::<C>(commit) {
        Ok(line) => line,
        Err(error) => return report_usage::<C>(&error, &registry),
    };
    let console = Console::new(line.format, program);
    let registry = line.allow_run.into_iter().fold(registry, Registry::allowing_program);
    let testbed = Testbed::new(registry, commit, line.allow_read);
    let result = line.command.execute(&testbed, &console, &info);
    let exit = result.unwrap_or_else(|error| error.report(&console));
    let exit = exit.or(console.exit());
    console.print_verdict(exit);
    exit.or(console.exit())
}

fn read_command_line<C: Execute>(commit: &str) -> Result<CommandLine<C>, clap::Error> {
    let version: &str = format!("{} ({commit})", env!("CARGO_PKG_VERSION")).leak();
    let command = CommandLine::<C>::command().name("seedbed").version(version);
    CommandLine::from_arg_matches(&command.try_get_matches()?)
}

/// Prints why the command line is invalid. clap also returns `--help` as an error.
fn report_usage<C: Execute>(error: &clap::Error, registry: &Registry) -> Exit {
    let unknown = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string);
    if let Some(name) = unknown
        && OPTIONAL_COMMANDS.contains(&name.as_str())
        && !C::has_subcommand(&name)
    {
        let help = registry.missing_help().unwrap_or("the installed program `seedbed` has it");
        let message = format!("this build lacks the command `{name}`\n  help: {help}");
        return CommandError::new(Exit::CommandLine, message)
            .report(&Console::quiet(String::new()));
    }
    // Printing fails if the pipe is closed.
    let _ = error.print();
    if error.kind() == ErrorKind::DisplayHelp
        && let Some(help) = registry.missing_help()
    {
        Console::quiet(String::new()).print_stderr(&format!("\nnote: {help}\n"));
    }
    if error.use_stderr() { Exit::CommandLine } else { Exit::Success }
}
