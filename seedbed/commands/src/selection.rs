//! The options `--protocol`, `--program` and `--set`, which change the scenarios of a command.

use std::path::{self, Path, PathBuf};

use clap::Args;
use seedbed_scenarios::format::nearest_path;
use serde_json::json;

use crate::{CommandError, Exit};

/// The built-in scenario that leaves everything but its protocol to the seed.
pub const GENERATED: &str = "builtin:/suites/generated.base.json";

/// The changes to the scenarios of a command.
#[derive(Debug, Args)]
pub struct ScenarioOverrides {
    /// Runs this protocol. Without a scenario, each seed generates the options, hosts, clients and
    /// faults. A scenario of another protocol loses the parts that do not apply, or is skipped.
    #[arg(long, value_name = "NAME")]
    pub protocol: Option<String>,
    /// The program for a protocol such as `maelstrom`. Sets `params.command`, and implies
    /// --allow-run.
    #[arg(long, value_name = "PROGRAM")]
    pub program: Option<String>,
    /// Sets a field of the scenario: `network.loss=2%`.
    #[arg(long, value_name = "PATH=VALUE")]
    pub set: Vec<String>,
}

/// The scenarios that a command line selects.
#[derive(Debug)]
pub struct Selection {
    /// Files, folders or built-in names. There is at least one.
    pub paths: Vec<PathBuf>,
    /// The overrides, in the form `path=value`.
    pub settings: Vec<String>,
}

/// The absolute path of a program that is a file, so that a failure replays in any folder. Any
/// other name stays as it is.
fn absolute_program(name: &str) -> String {
    let path = path::absolute(name).ok().filter(|_| Path::new(name).is_file());
    path.map_or_else(|| name.to_owned(), |path| path.display().to_string())
}

/// The name under which a scenario starts the program that this option names.
pub fn find_program(option: &str, name: &str) -> Result<String, CommandError> {
    if name.contains('/') && !Path::new(name).is_file() {
        let nearest = nearest_path(Path::new(name));
        let hint = nearest.map(|path| format!("; did you mean `{path}`?")).unwrap_or_default();
        let message = format!("{option} {name}: no such file{hint}");
        return Err(CommandError::new(Exit::CommandLine, message));
    }
    Ok(absolute_program(name))
}

/// A program with its arguments. Those that are files become absolute, because the program has its
/// own working directory.
pub fn command_of(program: &str, arguments: &[String]) -> Vec<String> {
    let arguments = arguments.iter().map(|argument| absolute_program(argument));
    [program.to_owned()].into_iter().chain(arguments).collect()
}

impl ScenarioOverrides {
    /// The program of `--program`.
    pub fn program(&self) -> Option<String> {
        self.program.as_deref().map(absolute_program)
    }

    /// Applies the overrides to these arguments. Without any, selects [`GENERATED`].
    pub fn select(&self, paths: &[PathBuf]) -> Selection {
        let mut selection = Selection { paths: paths.to_vec(), settings: Vec::new() };
        if let Some(protocol) = &self.protocol {
            selection.settings.push(format!("protocol={protocol:?}"));
            if paths.is_empty() {
                selection.paths.push(GENERATED.into());
                selection.settings.push(format!("name=\"{protocol}/generated\""));
            }
        }
        if let Some(program) = self.program() {
            selection.settings.push(format!("params.command={}", json!([program])));
        }
        selection.settings.extend(self.set.iter().cloned());
        selection
    }
}
