//! The commands that every program of seedbed has. The program supplies the protocols, and may add
//! commands. Users depend on the package `seedbed`, not on this one.
//!
//! This crate depends on no protocol, so editing a protocol does not recompile it.

mod assertions;
mod canary;
pub mod commands;
mod console;
mod error;
mod excerpt;
pub mod files;
mod filters;
pub mod flags;
mod help;
pub mod junit;
mod next_steps;
pub mod pages;
mod panics;
pub mod pasteable;
pub mod progress;
mod reruns;
pub mod signals;
pub mod store;
pub mod sweeps;
pub mod text;
pub mod watch;

use std::env;
use std::process::ExitCode;

use clap::error::{ContextKind, ErrorKind};
use clap::{CommandFactory, FromArgMatches};
use seedbed_interface::Probe;
use seedbed_interface::filter::set_executor;
use seedbed_scenarios::Registry;
pub use seedbed_scenarios::harness::{CommandError, Exit, Testbed};

use crate::commands::CommandLine;
pub use crate::commands::{Command, Execute, ModelList};
pub use crate::console::{Console, Format};
use crate::text::shell_word;

/// The commands that only some programs have. The program `seedbed` has them all.
pub const OPTIONAL_COMMANDS: [&str; 9] =
    ["new", "serve", "grade", "play", "check-history", "maelstrom", "test", "cache", "completions"];

/// Facts that only the program itself knows.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProgramInfo {
    /// The Git commit that the program was built from.
    pub commit: &'static str,
    /// Whether cargo built the program in an unoptimised dev profile.
    pub is_development_build: bool,
    /// Tests whether this machine can run external programs. `None` without that runtime.
    pub probe_machine: Option<fn() -> Vec<Probe>>,
    /// The content of `list models`. `None` without the command `check-history`.
    pub models: Option<ModelList>,
    /// The protocols that `serve` can run. Only a build with that command has their type.
    pub native_protocols: Option<&'static dyn std::any::Any>,
}

/// Reads the command line, executes the command, and returns the exit code.
pub fn main<C: Execute>(registry: Registry, info: ProgramInfo) -> ExitCode {
    panics::install_hook();
    set_executor(filters::execute);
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
    let line = match read_command_line::<C>(&info) {
        Ok(line) => line,
        Err(error) => return report_usage::<C>(&error, &registry),
    };
    let mut console = Console::new(line.format, program);
    console.suggests_release_build = info.is_development_build;
    let registry = line.allow_run.into_iter().fold(registry, Registry::allowing_program);
    let registry = line.allow_env.into_iter().fold(registry, Registry::allowing_import);
    let registry = if line.trust { registry.trusting_all() } else { registry };
    let mut testbed = Testbed::new(registry, commit, line.allow_read);
    testbed.probe_machine = info.probe_machine;
    let result = line.command.execute(&testbed, &console, &info);
    let exit = result.unwrap_or_else(|error| console.report(error));
    let exit = exit.or(console.exit());
    console.print_verdict(exit);
    exit.or(console.exit())
}

/// The declaration of a program's command line, with its help.
pub fn command_line<C: Execute>(info: &ProgramInfo) -> clap::Command {
    let version: &str = format!("{} ({})", env!("CARGO_PKG_VERSION"), info.commit).leak();
    let program = CommandLine::<C>::command()
        .name("seedbed")
        .version(version)
        .mut_subcommand("doctor", |doctor| doctor.hide(info.probe_machine.is_none()));
    help::arrange(program)
}

fn read_command_line<C: Execute>(info: &ProgramInfo) -> Result<CommandLine<C>, clap::Error> {
    CommandLine::from_arg_matches(&command_line::<C>(info).try_get_matches()?)
}

/// Prints why the command line is invalid. clap also returns `--help` as an error.
fn report_usage<C: Execute>(error: &clap::Error, registry: &Registry) -> Exit {
    let console = Console::quiet(String::new());
    let unknown = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string);
    if let Some(name) = unknown
        && OPTIONAL_COMMANDS.contains(&name.as_str())
        && !C::has_subcommand(&name)
    {
        let help = registry.missing_help().unwrap_or(match name.as_str() {
            "play" => "enable the feature `play` of seedbed: `cargo run -F seedbed/play -- play`",
            "serve" => "enable the feature `serve`: `cargo run -F seedbed/serve -- serve`",
            _ => "the installed program `seedbed` has it",
        });
        let message = format!("this build lacks the command `{name}`\n  help: {help}");
        return console.report(CommandError::usage(message));
    }
    let help_text = |has_colour| console.verbatim(&help::wrapped(&error.render(), has_colour));
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        console.print_stderr(&help_text(console.colour_stderr));
    } else if error.kind() == ErrorKind::DisplayHelp {
        console.print(&help_text(console.colour_stdout));
        if let Some(help) = registry.missing_help() {
            console.print_stderr(&format!("\nnote: {help}\n"));
        }
    } else {
        // Printing fails if the pipe is closed.
        let _ = error.print();
    }
    if error.use_stderr() { Exit::CommandLine } else { Exit::Success }
}
