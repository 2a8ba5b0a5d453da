//! The connection from a node to its supervisor.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::rc::Rc;

use seedbed_linux::exits::DiskTrouble;
use seedbed_linux::netstack::{SocketId, Sockets};
use seedbed_sim::{DiskResult, FileSystem, SyncToken};

use super::cannot;
use super::channel::Channel;
use super::cores::CoreLease;
use super::devices::{DiskDevice, NetworkDevice};
use super::native::entry::role_variable;
use super::queries::{Report, StepStart};
use super::serve::SUPERVISOR;
use crate::wire::{Launch, StepInput, StepOutput};

/// A command that starts the current executable in one of the roles of [`super::serve::main`].
pub(super) fn helper_command(role: &str) -> Command {
    // This path still works after a build has replaced the executable.
    let mut command = Command::new("/proc/self/exe");
    command.arg0("seedbed-supervisor").env(role_variable(), role);
    // Ctrl-C must reach only seedbed, which then ends its runs in order.
    command.process_group(0);
    command
}

/// A running supervisor. Dropping it ends all processes of the host.
#[derive(Debug)]
pub(crate) struct SupervisorLink {
    channel: Channel,
    child: Child,
    network: NetworkDevice,
    disk: DiskDevice,
    _core: Option<Rc<CoreLease>>,
}

impl SupervisorLink {
    /// Starts a supervisor, and waits until its program is ready for the first step.
    pub(crate) fn start(launch: &Launch, files: FileSystem) -> Result<SupervisorLink, String> {
        // The supervisor inherits the core from this thread.
        let core = CoreLease::of_this_thread();
        let (their_reader, writer) = io::pipe().map_err(cannot("create a pipe"))?;
        let (reader, their_writer) = io::pipe().map_err(cannot("create a pipe"))?;
        let child = helper_command(SUPERVISOR)
            .stdin(their_reader)
            .stdout(their_writer)
            .spawn()
            .map_err(cannot("start a supervisor"))?;
        let mut link = SupervisorLink {
            channel: Channel::new(reader.into(), writer.into()),
            child,
            network: NetworkDevice::default(),
            disk: DiskDevice::new(files),
            _core: core,
        };
        if launch.user.is_some() {
            link.disk.volume.skip_permissions();
        }
        let mut report = link.ask(launch);
        loop {
            match report.map_err(cannot("reach its supervisor"))? {
                Report::Started(result) => return result.and(Ok(link)),
                Report::Disk(request, now) => {
                    let reply = link.disk.volume.answer(request, now);
                    report = link.ask(&reply);
                }
                _ => unreachable!("no program runs before the first step"),
            }
        }
    }

    /// Runs one step, and answers the supervisor's queries meanwhile.
    pub(crate) fn step(
        &mut self,
        input: StepInput,
        mut sockets: Option<&mut Sockets>,
    ) -> Result<StepOutput, String> {
        let start = StepStart {
            input,
            sockets: sockets.as_deref().map_or_else(Vec::new, |all| self.network.take_changes(all)),
            syncs: std::mem::take(&mut self.disk.finished_syncs),
        };
        let mut report = self.ask(&start);
        loop {
            match report.map_err(|error| format!("has lost its supervisor: {error}"))? {
                Report::Started(_) => unreachable!("a supervisor starts once"),
                Report::Done(output) => return Ok(output),
                Report::Disk(request, now) => {
                    let reply = self.disk.volume.answer(request, now);
                    report = self.ask(&reply);
                }
                Report::NetworkFile(name, inodes) => {
                    let inode_of = |handle| inodes.get(&handle).copied().unwrap_or(0);
                    let text = sockets
                        .as_deref()
                        .and_then(|all| self.network.table.proc_file(all, &name, inode_of));
                    report = self.ask(&text);
                }
                Report::Network(query) => {
                    let sockets = sockets.as_deref_mut().expect("each step has the sockets");
                    let response = self.network.answer(sockets, query);
                    report = self.ask(&response);
                }
            }
        }
    }

    pub(crate) fn on_socket_change(&mut self, socket: SocketId) -> bool {
        self.network.note_change(socket)
    }

    pub(crate) fn on_synced(&mut self, token: SyncToken, result: DiskResult) {
        self.disk.on_synced(token, result);
    }

    pub(crate) fn take_disk_trouble(&mut self) -> Option<DiskTrouble> {
        self.disk.volume.take_trouble()
    }

    fn ask<T: serde::de::DeserializeOwned>(
        &mut self,
        request: &impl serde::Serialize,
    ) -> io::Result<T> {
        self.channel.send(request)?;
        self.channel.receive()
    }
}

impl Drop for SupervisorLink {
    fn drop(&mut self) {
        // Both calls fail only if the supervisor has already ended.
        let _ = self.channel.hang_up();
        let _ = self.child.wait();
    }
}
