//! Opens a run at a moment, for the command `inspect` and for tests.
//!
//! One replay finds the moment, and a second one does the work there.

mod debugger;
mod folder;
mod moment;

use std::path::{Path, PathBuf};

use seedbed_sim::NodeId;
use seedbed_sim::disk::SavedContent;

pub use self::debugger::Debugger;
use self::moment::OpenRun;
pub use self::moment::{InspectedRun, Moment};
use crate::format::programs::{CORE_LIBRARIES, CORE_ROOT};
use crate::harness::text::{push_field, shell_path, shell_word};
use crate::harness::{CommandError, Exit};
use crate::run::{HostSummary, InspectTask, Inspected, RunOutput, Verdict};
use crate::util::text::{count_of, seconds};

/// The table of hosts has at most this many rows.
const HOSTS_MAX: usize = 40;

/// The wishes of the user.
#[derive(Clone, Debug, Default)]
pub struct InspectRequest {
    /// The moment.
    pub moment: Moment,
    /// The name or the id of a host.
    pub host: Option<String>,
    /// The work at that moment.
    pub action: InspectAction,
}

/// The work of an [`InspectRequest`].
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "the fields are the options of `inspect`")]
pub enum InspectAction {
    /// Only replay up to the moment.
    #[default]
    Describe,
    /// Write the disks.
    Files { folder: PathBuf, after_power_failure: bool },
    /// Write core files.
    Cores { folder: PathBuf },
    /// Run a command beside the program of a host.
    Command { words: Vec<String>, heals: bool },
    /// Run under gdb.
    Debug(Debugger),
}

impl InspectRequest {
    /// Does the work, and passes each remark to `note`. Returns the run up to the moment.
    ///
    /// # Errors
    /// If the run lacks the moment or the host, or if the work fails.
    pub fn execute(
        &self,
        run: InspectedRun<'_>,
        note: &dyn Fn(&str),
    ) -> Result<RunOutput, CommandError> {
        match &self.action {
            InspectAction::Debug(_) if debugger::run_if_debugged(run) => std::process::exit(0),
            InspectAction::Files { folder, .. } | InspectAction::Cores { folder } => {
                folder::require_empty(folder)?
            }
            _ => {}
        }
        let open = run.open(self.moment, self.host.as_ref())?;
        let host = self.host.as_ref().map(|name| open.host(name)).transpose()?.map(|host| host.id);
        self.check_kind_of_hosts(&open)?;
        note(&describe_moment(&open));
        match self.action.clone() {
            InspectAction::Describe => {}
            InspectAction::Files { folder, after_power_failure } => {
                let files =
                    checked(open.perform(InspectTask::Files { host, after_power_failure }))?.files;
                folder::write_all(&folder, &files)?;
                let count = files
                    .iter()
                    .filter(|file| !matches!(file.content, SavedContent::Folder))
                    .count();
                note(&format!(
                    "wrote {} to {}\n",
                    count_of(count as u64, "file"),
                    shell_path(&folder.canonicalize()?)
                ));
            }
            InspectAction::Cores { folder } => note(&write_cores(&open, host, &folder)?),
            InspectAction::Command { words, heals } => {
                let host = host.map_or_else(|| only_host(&open), Ok)?;
                checked(open.perform(InspectTask::Command { host, words, heals }))?;
            }
            InspectAction::Debug(debugger) => {
                debugger
                    .start((self.moment != Moment::End).then_some(open.output.record.events))?;
            }
        }
        Ok(open.output)
    }

    fn check_kind_of_hosts(&self, open: &OpenRun<'_>) -> Result<(), CommandError> {
        let problem = match (&self.action, open.run.testbed.needs_sandbox(open.run.unit)) {
            (InspectAction::Cores { .. } | InspectAction::Command { .. }, false) => {
                "the hosts of this run are not external programs: use --gdb or --files"
            }
            (InspectAction::Debug(_), true) => {
                "gdb cannot attach to an external program: use --cores DIR"
            }
            _ => return Ok(()),
        };
        Err(CommandError::usage(problem))
    }
}

fn checked(mut inspected: Inspected) -> Result<Inspected, CommandError> {
    inspected
        .problem
        .take()
        .map_or(Ok(inspected), |problem| Err(CommandError::new(Exit::Internal, problem)))
}

fn only_host(open: &OpenRun<'_>) -> Result<NodeId, CommandError> {
    match &open.output.inspected.hosts[..] {
        [only] => Ok(only.id),
        hosts => {
            let names = Vec::from_iter(hosts.iter().take(HOSTS_MAX).map(|host| host.name.as_str()));
            Err(CommandError::usage(format!(
                "a command needs --host with one of {}",
                names.join(", ")
            )))
        }
    }
}

/// Returns the text that says how to open them.
fn write_cores(
    open: &OpenRun<'_>,
    host: Option<NodeId>,
    folder: &Path,
) -> Result<String, CommandError> {
    let Inspected { files, problem, .. } = open.perform(InspectTask::Cores { host });
    let paths = files.iter().map(|file| &file.path);
    let is_core =
        |path: &&PathBuf| path.iter().count() == 2 && path.extension() == Some("core".as_ref());
    let cores = Vec::from_iter(paths.filter(is_core).map(|path| folder.join(path)));
    let Some(first) = cores.first() else {
        let usual = "no process has crashed so far: add --host for the running ones";
        return Err(CommandError::usage(problem.as_deref().unwrap_or(usual)));
    };
    folder::write_all(folder, &files)?;

    let mut text = problem.map(|problem| format!("note: {problem}\n")).unwrap_or_default();
    for core in &cores {
        text += &format!("wrote {}\n", shell_path(core));
    }
    let setting = |name: &str, folder: &str| {
        shell_word(&format!("set {name} {}", first.with_file_name(folder).display()))
    };
    let command = format!(
        "gdb -q -iex {} -iex {} {} {}",
        setting("sysroot", CORE_ROOT),
        setting("solib-search-path", CORE_LIBRARIES),
        shell_path(&first.with_extension("exe")),
        shell_path(first)
    );
    push_field(&mut text, "open", &command);
    push_field(&mut text, "stacks", "add -batch -ex 'thread apply all backtrace'");
    Ok(text)
}

fn describe_moment(open: &OpenRun<'_>) -> String {
    let RunOutput { record, faults_active, .. } = &open.output;
    let time = seconds(record.virtual_time_ns);
    let mut text = format!(
        "{} seed {} at {time}, after event {}\n",
        record.scenario, record.seed, record.events
    );
    if let (Verdict::Fail, Some(message)) = (record.verdict, &record.message) {
        push_field(&mut text, "failure", message.lines().next().unwrap_or_default());
    }
    push_field(&mut text, "faults", &faults_active.join("; "));
    let unbooted = open.output.inspected.hosts.iter().filter(|host| host.boots == 0);
    let names = Vec::from_iter(unbooted.take(HOSTS_MAX).map(|host| host.name.as_str()));
    if !names.is_empty() {
        text +=
            &format!("note: before its boot, a host may lack its files: {}\n", names.join(", "));
    }
    if open.differs_from_file() {
        text += "warning: this run differs from the one in the file; a replay says why\n";
    }
    text
}

/// The table of all hosts, and the state of the chosen one.
pub fn describe_hosts(output: &RunOutput) -> String {
    let hosts = &output.inspected.hosts;
    let width = hosts.iter().map(|host| host.name.len()).fold("host".len(), usize::max);
    let mut text = format!("  {:width$}  {:12}  boots  unsynced writes\n", "host", "status");
    for HostSummary { name, status, boots, has_unsynced_writes, .. } in hosts.iter().take(HOSTS_MAX)
    {
        let writes = if *has_unsynced_writes { "yes" } else { "no" };
        text += &format!("  {name:width$}  {status:12}  {boots:5}  {writes}\n");
    }
    if hosts.len() > HOSTS_MAX {
        text += &format!("  and {} more\n", hosts.len() - HOSTS_MAX);
    }
    // The node of an external program has only seedbed's own flags.
    for (name, state) in output.shown.iter().filter(|_| output.programs.is_empty()) {
        text += &format!("state of {name}: {state:#}\n");
    }
    text
}
