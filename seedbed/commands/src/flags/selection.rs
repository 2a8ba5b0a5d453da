//! The options `--protocol`, `--program` and `--set`, which change the scenarios of a command.

use std::env;
use std::path::{Path, PathBuf};

use clap::Args;
use seedbed_scenarios::format::programs::PROJECT_PLACEHOLDER;
use seedbed_scenarios::format::{Errors, Setting, nearest_path};
use seedbed_scenarios::harness::testbed::GENERATED;
use seedbed_scenarios::load::library::ROOT;
use serde_json::json;

use super::SCENARIO;
use crate::text::shell_word;
use crate::{CommandError, Testbed};

/// The changes to the scenarios of a command.
#[derive(Debug, Default, Args)]
pub struct ScenarioOverrides {
    /// Runs this protocol. If you name no scenario, each seed generates its own. A scenario written
    /// for another protocol runs without the parts that do not apply, or is skipped.
    #[arg(long, value_name = "NAME", help_heading = SCENARIO)]
    pub protocol: Option<String>,
    /// `--program`.
    #[command(flatten)]
    pub program: ProgramFlag,
    /// `--set`.
    #[command(flatten)]
    pub set: SetFlag,
}

/// The flag `--program`.
#[derive(Debug, Default, Args)]
pub struct ProgramFlag {
    /// The external program that the hosts run. Sets `params.command`, and implies --allow-run.
    #[arg(id = "program", long, value_name = "PROGRAM", help_heading = SCENARIO)]
    pub name: Option<String>,
}

/// The flag `--set`.
#[derive(Debug, Default, Args)]
pub struct SetFlag {
    /// Overrides a field of the scenario. For example: `network.loss=2%`.
    #[arg(id = "set", long, value_name = "PATH=VALUE", help_heading = SCENARIO)]
    pub settings: Vec<String>,
}

/// The scenarios that a command line selects.
#[derive(Debug)]
pub struct Selection {
    /// Files, folders or built-in names. There is at least one.
    pub paths: Vec<PathBuf>,
    /// The overrides.
    pub settings: Vec<Setting>,
}

/// The path of a file, from the working directory if it lies there. A failure then replays in any
/// clone. Returns `None` if there is no such file.
fn portable_path(name: &str) -> Option<PathBuf> {
    let path = Path::new(name);
    let project = env::current_dir().ok().filter(|folder| folder.parent().is_some());
    let inside = project.and_then(|project| path.strip_prefix(project).ok());
    let plain = inside.or(path.strip_prefix(".").ok()).unwrap_or(path);
    path.is_file().then(|| plain.to_owned())
}

/// A program that is a file gets a path with a slash. Any other name stays as it is.
fn program_name(name: &str) -> String {
    match portable_path(name) {
        Some(path) if !path.starts_with("..") => Path::new(".").join(path).display().to_string(),
        _ => name.to_owned(),
    }
}

/// The name under which a scenario starts the program that this option names.
pub fn find_program(option: &str, name: &str) -> Result<String, CommandError> {
    if name.contains('/') && !Path::new(name).is_file() {
        let nearest = nearest_path(Path::new(name));
        let hint = nearest.map(|path| format!("; did you mean `{path}`?")).unwrap_or_default();
        let message = format!("{option} {name}: no such file{hint}");
        return Err(CommandError::usage(message));
    }
    Ok(program_name(name))
}

/// A program with its arguments. Those that are files start from the project's folder, because the
/// program has its own working directory.
pub fn command_of(program: &str, arguments: &[String]) -> Vec<String> {
    let arguments = arguments.iter().map(|argument| match portable_path(argument) {
        Some(path) => Path::new(PROJECT_PLACEHOLDER).join(path).display().to_string(),
        None => argument.clone(),
    });
    [program.to_owned()].into_iter().chain(arguments).collect()
}

impl ScenarioOverrides {
    /// The program of `--program`.
    pub fn program(&self) -> Option<String> {
        self.program.name.as_deref().map(program_name)
    }

    /// The flags as a shell reads them, for a command that the output suggests.
    pub(super) fn to_words(&self) -> Vec<String> {
        let protocol = self.protocol.iter().map(|name| ("--protocol", name));
        let program = self.program.name.iter().map(|name| ("--program", name));
        let settings = self.set.settings.iter().map(|setting| ("--set", setting));
        let flags = protocol.chain(program).chain(settings);
        flags.map(|(flag, value)| format!("{flag} {}", shell_word(value))).collect()
    }

    /// Rejects a `--protocol` that names only a folder of the library, such as `crdt`, and
    /// suggests the protocols of its service. The loader reports all other unknown names.
    pub(crate) fn reject_folder(&self, testbed: &Testbed) -> Result<(), CommandError> {
        let Some(name) = self.protocol.as_deref() else { return Ok(()) };
        let catalog = &testbed.runner.catalog;
        let is_missing = catalog.missing.iter().any(|missing| missing.names.contains(&name));
        if is_missing || catalog.protocols.contains_key(name) {
            return Ok(());
        }
        let quickstart = Path::new(ROOT).join(name).join("quickstart.json");
        let Ok(loaded) = testbed.load(&quickstart) else { return Ok(()) };
        let service = &catalog.protocols[&loaded.scenario.protocol.0[0]].service;
        let similar = catalog.protocols.iter().filter(|(_, entry)| entry.service == *service);
        let names: Vec<&str> = similar.map(|(name, _)| name.as_str()).collect();
        Err(CommandError::usage(format!(
            "`{name}` is a folder of scenarios, not a protocol\n  help: use one of `{}`",
            names.join("`, `")
        )))
    }

    /// Applies the overrides to these arguments. Without any, selects the generated scenarios.
    pub fn select(&self, paths: &[PathBuf]) -> Result<Selection, Errors> {
        let mut selection = Selection { paths: paths.to_vec(), settings: Vec::new() };
        if let Some(protocol) = &self.protocol {
            selection.settings.push(Setting::of_protocol(protocol));
            if paths.is_empty() {
                selection.paths.push(GENERATED.into());
                let name = format!("{protocol}/generated");
                selection.settings.push(Setting::new("name", name.into())?);
            }
        }
        if let Some(program) = self.program() {
            selection.settings.push(Setting::new("params.command", json!([program]))?);
        }
        selection.settings.extend(self.set.parse()?);
        Ok(selection)
    }
}

impl SetFlag {
    /// The settings, in their order.
    pub fn parse(&self) -> Result<Vec<Setting>, Errors> {
        Setting::parse_all(&self.settings)
    }
}
