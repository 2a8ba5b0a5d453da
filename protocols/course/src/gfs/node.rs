//! The node: the client library, plus a master or chunkserver if the host has that role.

use seedbed_services::files::{FileOp, Files};
use seedbed_sim::{Context, DiskError, DiskResult, Node, NodeId, OpId};
use serde::Serialize;

use crate::gfs::chunkserver::Chunkserver;
use crate::gfs::client::Client;
use crate::gfs::master::Master;
use crate::gfs::message::GfsMessage;
use crate::gfs::namespace::ChunkId;
use crate::gfs::params::{GfsParams, GfsRole};

pub(crate) type Ctx<'a> = Context<'a, Gfs>;

/// A GFS node.
#[derive(Debug, Serialize)]
pub struct Gfs {
    master: NodeId,
    client: Client,
    /// The hosts with the `client` role. If there are any, client requests are redirected to them.
    #[serde(skip)]
    client_hosts: Vec<NodeId>,
    role: Role,
}

/// The server that a host runs beside the client library. It is fixed at boot.
#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Role {
    /// The master, or a shadow.
    Master(Box<Master>),
    Chunkserver(Box<Chunkserver>),
    /// No server.
    Client,
}

/// The node's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum GfsTimer {
    /// A chunkserver sends a heartbeat. The master does its background work.
    Heartbeat,
    /// The current step of this client operation has timed out.
    Operation(u64),
    /// A primary resends or fails its pending mutations.
    Mutations,
    /// A chunkserver requests the next piece of this clone.
    Clone(ChunkId),
    /// A chunkserver checks its next replica for corruption.
    Scan,
}

impl Node for Gfs {
    type Service = Files;
    type Message = GfsMessage;
    type Timer = GfsTimer;
    type Params = GfsParams;

    fn boot(ctx: &mut Ctx<'_>, params: &GfsParams) -> Self {
        let mut masters = hosts_with_role(ctx, params, GfsRole::Master);
        masters.extend(hosts_with_role(ctx, params, GfsRole::Shadow));
        let master = masters.first().copied().unwrap_or(ctx.members()[0]);
        let client_hosts = hosts_with_role(ctx, params, GfsRole::Client);
        let client = Client::new(params, masters.clone(), ctx.incarnation());
        let role = Role::boot(ctx, params, masters).unwrap_or_else(|error| {
            crash_on_disk_error(ctx, &error);
            Role::Client
        });
        let mut node = Gfs { master, client, client_hosts, role };
        // Both handlers set their own timer, which starts the periodic work.
        node.on_timer(ctx, GfsTimer::Heartbeat);
        node.on_timer(ctx, GfsTimer::Scan);
        node
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: GfsMessage) {
        match message {
            GfsMessage::MetadataReply { call, reply } => {
                self.client.on_master_reply(ctx, call, reply)
            }
            GfsMessage::ReadReply { call, data } => self.client.on_read_reply(ctx, call, data),
            GfsMessage::PushReply { call } => self.client.on_pushed(ctx, from, call),
            GfsMessage::WriteReply { call, outcome } => {
                self.client.on_write_reply(ctx, call, outcome)
            }
            message => {
                if let Err(error) = self.role.on_message(ctx, from, message) {
                    crash_on_disk_error(ctx, &error);
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_>, timer: GfsTimer) {
        if let GfsTimer::Operation(number) = timer {
            return self.client.on_timeout(ctx, number);
        }
        let result = match &mut self.role {
            Role::Master(master) if timer == GfsTimer::Heartbeat => {
                master.run_background_work(ctx, self.master)
            }
            Role::Chunkserver(chunkserver) => chunkserver.on_timer(ctx, timer),
            Role::Master(_) | Role::Client => Ok(()),
        };
        if let Err(error) = result {
            crash_on_disk_error(ctx, &error);
        }
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: FileOp) {
        // Requests from an enclosing protocol, such as MapReduce, are always handled locally.
        let is_from_workload = id.client.is_client();
        let hosts = &self.client_hosts;
        if is_from_workload && !hosts.is_empty() && !hosts.contains(&ctx.me()) {
            let client_host = hosts[id.client.index() % hosts.len()];
            return ctx.try_elsewhere(id, Some(client_host));
        }
        self.client.start_operation(ctx, id, op);
    }

    fn describe_timer(timer: GfsTimer) -> String {
        match timer {
            GfsTimer::Heartbeat => "heartbeat".to_owned(),
            // The high bits of the number hold the incarnation.
            GfsTimer::Operation(number) => format!("retry of file operation {}", number as u32),
            GfsTimer::Mutations => "resend of pending mutations".to_owned(),
            GfsTimer::Clone(chunk) => format!("clone of chunk {chunk}"),
            GfsTimer::Scan => "checksum scan".to_owned(),
        }
    }
}

impl Role {
    fn boot(ctx: &mut Ctx<'_>, params: &GfsParams, masters: Vec<NodeId>) -> DiskResult<Role> {
        Ok(match params.role_kind(ctx.role()) {
            role @ (GfsRole::Master | GfsRole::Shadow) => {
                let is_shadow = role == GfsRole::Shadow;
                Role::Master(Box::new(Master::boot(ctx, params, is_shadow)?))
            }
            GfsRole::Chunkserver => {
                Role::Chunkserver(Box::new(Chunkserver::boot(ctx, params, masters)?))
            }
            GfsRole::Client => Role::Client,
        })
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: GfsMessage) -> DiskResult {
        match self {
            Role::Master(master) => master.on_message(ctx, from, message),
            Role::Chunkserver(chunkserver) => chunkserver.on_message(ctx, from, message),
            Role::Client => Ok(()),
        }
    }
}

impl Gfs {
    /// The master's state. Returns `None` on a shadow too, whose namespace may be stale.
    pub(crate) fn master(&self) -> Option<&Master> {
        self.master_or_shadow().filter(|master| !master.is_shadow)
    }

    pub(crate) fn master_or_shadow(&self) -> Option<&Master> {
        match &self.role {
            Role::Master(master) => Some(master),
            Role::Chunkserver(_) | Role::Client => None,
        }
    }

    pub(crate) fn chunkserver(&self) -> Option<&Chunkserver> {
        match &self.role {
            Role::Chunkserver(chunkserver) => Some(chunkserver),
            Role::Master(_) | Role::Client => None,
        }
    }
}

fn hosts_with_role(ctx: &Ctx<'_>, params: &GfsParams, role: GfsRole) -> Vec<NodeId> {
    let members = ctx.members().iter().copied();
    members.filter(|host| params.role_kind(ctx.role_of(*host)) == role).collect()
}

/// After a disk error, the disk's state is unknown until a restart reads it again.
fn crash_on_disk_error(ctx: &mut Ctx<'_>, error: &DiskError) {
    ctx.note(|| error.to_string());
    ctx.crash();
}
