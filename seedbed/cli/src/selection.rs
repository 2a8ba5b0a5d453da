//! The options `--protocol` and `--set`, which change the scenarios of a command.

use std::path::PathBuf;

use clap::Args;

/// The built-in scenario that leaves everything but its protocol to the seed.
pub const DRAWN: &str = "builtin:/suites/drawn.base.json";

/// The changes to the scenarios of a command.
#[derive(Debug, Args)]
pub struct ScenarioOverrides {
    /// Runs this protocol. Without a scenario, each seed draws the options, hosts, clients and
    /// faults. A scenario of another protocol loses the parts that do not apply, or is skipped.
    #[arg(long, value_name = "NAME")]
    pub protocol: Option<String>,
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

impl ScenarioOverrides {
    /// Applies the overrides to these arguments. Without any, selects [`DRAWN`].
    pub fn select(&self, paths: &[PathBuf]) -> Selection {
        let mut selection = Selection { paths: paths.to_vec(), settings: Vec::new() };
        if let Some(protocol) = &self.protocol {
            selection.settings.push(format!("protocol={protocol:?}"));
            if paths.is_empty() {
                selection.paths.push(DRAWN.into());
                selection.settings.push(format!("name=\"{protocol}/drawn\""));
            }
        }
        selection.settings.extend(self.set.iter().cloned());
        selection
    }
}
