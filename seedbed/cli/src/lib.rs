//! The command line. The binary supplies the protocols.
//!
//! This crate depends on no protocol, so editing a protocol does not recompile it.

mod canary;
mod ci;
mod commands;
mod console;
mod error;
mod exit_codes;
mod files;
mod laboratory;
mod next_steps;
mod pages;
mod panics;
mod progress;
mod regressions;
mod reruns;
mod selection;
mod signals;
mod sweep_page;
mod sweep_verdict;
pub mod testing;
mod text;

use std::env;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches};
use seedbed_interface::Probe;
use seedbed_scenarios::Registry;

use crate::commands::CommandLine;
use crate::console::{Console, Format};
use crate::error::CommandError;
use crate::exit_codes::Exit;
use crate::laboratory::Laboratory;
use crate::text::shell_word;

/// Facts about the program that only the package `seedbed` knows.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProgramInfo {
    /// The Git commit that the program was built from.
    pub commit: &'static str,
    /// The packages of the built-in families, such as `seedbed_raft`, for `new --with`.
    pub families: &'static [&'static str],
    /// Tests whether this machine can run external programs. `None` without that runtime.
    pub probe_machine: Option<fn() -> Vec<Probe>>,
}

/// Reads the command line, executes the command, and returns the exit code.
#[must_use]
pub fn main(registry: Registry, info: ProgramInfo) -> ExitCode {
    panics::install_hook();
    ExitCode::from(run_command(registry, info) as u8)
}

fn run_command(registry: Registry, info: ProgramInfo) -> Exit {
    let commit = info.commit;
    let program = env::args().next().map_or_else(|| "seedbed".to_owned(), |word| shell_word(&word));
    if env::args_os().len() == 1 {
        let console = Console::new(Format::Human, program);
        let laboratory = Laboratory::new(registry, commit, Vec::new());
        console.print_stderr(&next_steps::welcome(&laboratory, &console));
        return Exit::CommandLine;
    }
    let line = match read_command_line(commit) {
        Ok(line) => line,
        // clap also returns `--help` as an error. Printing may fail if the pipe is closed.
        Err(error) => {
            let _ = error.print();
            return if error.use_stderr() { Exit::CommandLine } else { Exit::Success };
        }
    };
    let console = Console::new(line.format, program);
    let programs = line.allow_run.into_iter().chain(line.command.named_program());
    let registry = programs.fold(registry, Registry::allowing_program);
    let laboratory = Laboratory::new(registry, commit, line.allow_read);
    let result = line.command.execute(&laboratory, &console, &info);
    let exit = result.unwrap_or_else(|error| error.report(&console));
    let exit = exit.or(console.exit());
    console.print_verdict(exit);
    exit.or(console.exit())
}

fn read_command_line(commit: &str) -> Result<CommandLine, clap::Error> {
    let version: &str = format!("{} ({commit})", env!("CARGO_PKG_VERSION")).leak();
    let command = CommandLine::command().name("seedbed").version(version);
    CommandLine::from_arg_matches(&command.try_get_matches()?)
}
