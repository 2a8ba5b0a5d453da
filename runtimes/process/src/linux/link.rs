//! The connection from a node to its supervisor.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::rc::Rc;

use seedbed_linux::exits::DiskTrouble;
use seedbed_linux::netstack::{SocketId, Sockets};
use seedbed_sim::{Context, DiskResult, Node, SyncToken};

use super::cannot;
use super::channel::Channel;
use super::cores::CoreLease;
use super::devices::{DiskDevice, NetworkDevice, SharedVolumes, VolumeUser};
use super::inspection::UserLink;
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
    volumes: VolumeUser,
    user: Option<UserLink>,
    _core: Option<Rc<CoreLease>>,
}

impl SupervisorLink {
    /// Starts a supervisor, and waits until its program is ready for the first step.
    pub(crate) fn start<N: Node>(
        ctx: &mut Context<'_, N>,
        launch: &Launch,
        volumes: &SharedVolumes,
    ) -> Result<SupervisorLink, String> {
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
            disk: DiskDevice::new(ctx.file_system()),
            volumes: VolumeUser::new(ctx, volumes.clone()),
            user: UserLink::new(ctx),
            _core: core,
        };
        if launch.user.is_some() {
            link.disk.volume.skip_permissions();
        }
        let mut report = link.ask(launch);
        loop {
            match report.map_err(cannot("reach its supervisor"))? {
                Report::Started(result) => {
                    link.volumes.notify(ctx);
                    return result.and(Ok(link));
                }
                query => report = link.answer(query, None),
            }
        }
    }

    /// Runs one step, and answers the supervisor's queries meanwhile.
    pub(crate) fn step<N: Node>(
        &mut self,
        ctx: &mut Context<'_, N>,
        input: StepInput,
        mut sockets: Option<&mut Sockets>,
    ) -> Result<StepOutput, String> {
        let start = StepStart {
            input,
            sockets: sockets.as_deref().map_or_else(Vec::new, |all| self.network.take_changes(all)),
            syncs: std::mem::take(&mut self.disk.finished_syncs),
            changes: self.volumes.take_changes(),
            inspection: self.user.as_mut().and_then(UserLink::take_task),
        };
        let mut report = self.ask(&start);
        loop {
            match report.map_err(|error| format!("has lost its supervisor: {error}"))? {
                Report::Done(output) => {
                    self.volumes.notify(ctx);
                    return Ok(output);
                }
                query => report = self.answer(query, sockets.as_deref_mut()),
            }
        }
    }

    /// Answers a query, and returns the supervisor's next message.
    fn answer(&mut self, query: Report, sockets: Option<&mut Sockets>) -> io::Result<Report> {
        match query {
            Report::Disk(request, now) => {
                let reply = self.volumes.route(&mut self.disk.volume, request, now);
                self.ask(&reply)
            }
            Report::Sharing(query) => {
                let reply = self.volumes.answer(query);
                self.ask(&reply)
            }
            Report::Network(query) => {
                let response =
                    self.network.answer(sockets.expect("each step has the sockets"), query);
                self.ask(&response)
            }
            Report::NetworkFile(name, inodes) => {
                let inode_of = |handle| inodes.get(&handle).copied().unwrap_or(0);
                let text =
                    sockets.and_then(|all| self.network.table.proc_file(all, &name, inode_of));
                self.ask(&text)
            }
            Report::User(query) => {
                let input = self.user.as_mut().expect("the user has asked").answer(query);
                self.ask(&input)
            }
            Report::Started(_) | Report::Done(_) => unreachable!("each ends only its own phase"),
        }
    }

    pub(crate) fn on_socket_change(&mut self, socket: SocketId) -> bool {
        self.network.note_change(socket)
    }

    pub(crate) fn on_synced(&mut self, token: SyncToken, result: DiskResult) {
        self.volumes.on_synced(token);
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
