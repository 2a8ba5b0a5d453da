//! `inspect`: stops a run at a moment, and looks inside.

use std::env;
use std::path::PathBuf;

use clap::Args;
use seedbed_scenarios::harness::inspect::{
    Debugger, InspectAction, InspectRequest, InspectedRun, Moment, describe_hosts,
};
use seedbed_scenarios::run::RunOutput;
use serde_json::{Map, json};

use crate::flags::{NamedRun, OneRunArgs};
use crate::{CommandError, Console, Exit, Testbed};

const COMMON_HELP: &str = "
Add to this command:
  --at -10ms                   # another moment: also 3.2s, key:4 or event:120
  --files DIR                  # the disks; with --power-failure, only what is synced
";
const PROGRAM_HELP: &str = "  --host NAME --cores DIR      # core files for gdb
  --host NAME -- sh            # a shell or any other command
";
const NODE_HELP: &str = "  --host NAME                  # the state of a node
  --gdb                        # this run under gdb
";

/// The arguments of `inspect`.
#[derive(Debug, Args)]
pub struct InspectArgs {
    #[command(flatten)]
    pub(super) run: OneRunArgs,
    /// When to stop: a time (`3.2s`), a time before the failure (`-10ms`), a key event as numbered
    /// by `explain` (`key:4`), or any event (`event:120`). Defaults to the failure, or to the end
    /// of a run without one.
    #[arg(long, value_name = "MOMENT", allow_hyphen_values = true)]
    at: Option<Moment>,
    /// Chooses a host by its name. Run `inspect` without it to list the hosts and services.
    #[arg(long, value_name = "NAME")]
    host: Option<String>,
    /// Writes the files of the host to this new folder. Without --host, each host gets a folder
    /// in it.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["cores", "gdb", "command"])]
    files: Option<PathBuf>,
    /// Leaves unsynced writes out of --files, as if the power had failed.
    #[arg(long, requires = "files", conflicts_with_all = ["cores", "gdb", "command"])]
    power_failure: bool,
    /// Writes core files to this new folder, for every process that has crashed and every process
    /// on the host.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["gdb", "command"])]
    cores: Option<PathBuf>,
    /// Runs the nodes under gdb, stopping at --at if you give it. Arguments after `--` are passed
    /// to gdb.
    #[arg(long)]
    gdb: bool,
    /// Ends all faults before the command starts. By default, they stay in effect.
    #[arg(long, requires = "command", conflicts_with_all = ["files", "cores", "gdb"])]
    heal: bool,
    /// A command or a shell to run inside the service.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
}

impl InspectArgs {
    pub(super) fn execute(
        &self,
        testbed: &Testbed,
        console: &Console,
    ) -> Result<Exit, CommandError> {
        let NamedRun { unit, seed, stored, .. } = &self.run.load(testbed, console)?;
        let failure = stored.as_ref().map(|stored| &stored.failure);
        let request = InspectRequest {
            moment: self.at.unwrap_or_default(),
            host: self.host.clone(),
            action: self.action(),
        };
        let run = InspectedRun { testbed, unit, seed: *seed, failure };
        let output = request.execute(run, &|text| console.print_stderr(text))?;

        if let InspectAction::Describe = request.action {
            let help = if testbed.needs_sandbox(unit) { PROGRAM_HELP } else { NODE_HELP };
            console
                .print_result(|| to_json(&output), || describe_hosts(&output) + COMMON_HELP + help);
        }
        Ok(Exit::Success)
    }

    fn action(&self) -> InspectAction {
        let words = self.command.clone();
        if let Some(folder) = self.files.clone() {
            InspectAction::Files { folder, after_power_failure: self.power_failure }
        } else if let Some(folder) = self.cores.clone() {
            InspectAction::Cores { folder }
        } else if self.gdb {
            InspectAction::Debug(Debugger {
                gdb_arguments: words,
                own_arguments: env::args_os().skip(1).collect(),
            })
        } else if words.is_empty() {
            InspectAction::Describe
        } else {
            InspectAction::Command { words, heals: self.heal }
        }
    }
}

fn to_json(output: &RunOutput) -> serde_json::Value {
    json!({
        "virtual_time_ns": output.record.virtual_time_ns,
        "events": output.record.events,
        "faults_active": output.faults_active,
        "hosts": output.inspected.hosts,
        "states": Map::from_iter(output.shown.clone()),
    })
}
