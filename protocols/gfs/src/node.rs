//! The node: the client library, plus a master or chunkserver if the host has that role.

use seedbed_sim::{Context, DiskError, Node, NodeId, OpId};
use serde::Serialize;

use super::chunkserver::Chunkserver;
use super::client::Client;
use super::master::Master;
use super::message::GfsMessage;
use super::namespace::ChunkId;
use super::params::{GfsParams, GfsRole};
use seedbed_common::services::files::{FileOp, Files};

pub(super) type Ctx<'a> = Context<'a, Gfs>;

/// A GFS node.
#[derive(Debug, Serialize)]
pub struct Gfs {
    master: NodeId,
    client: Client,
    /// The hosts with the `client` role. If there are any, client requests are redirected to them.
    #[serde(skip)]
    gateways: Vec<NodeId>,
    role: Role,
}

#[derive(Debug, Serialize)]
pub(super) enum Role {
    Master(Box<Master>),
    Chunkserver(Box<Chunkserver>),
    Client,
}

/// The node's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum GfsTimer {
    /// Send a heartbeat (chunkserver) or run maintenance (master).
    Beat,
    /// The current step of this client operation timed out.
    Operation(u64),
    /// Resend or fail pending mutations.
    Changes,
    /// Request the next piece of a clone.
    Copy(ChunkId),
    /// Check the next replica for corruption.
    Scan,
}

impl Node for Gfs {
    type Service = Files;
    type Message = GfsMessage;
    type Timer = GfsTimer;
    type Params = GfsParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &GfsParams) -> Self {
        let of = |part: GfsRole| -> Vec<NodeId> {
            let is_it = |host: &&NodeId| params.role_kind(ctx.role_of(**host)) == part;
            ctx.members().iter().filter(is_it).copied().collect()
        };
        let mut masters = of(GfsRole::Master);
        masters.extend(of(GfsRole::Shadow));
        let gateways = of(GfsRole::Client);
        let master = masters.first().copied().unwrap_or(ctx.members()[0]);
        let client = Client::new(params, masters.clone(), ctx.incarnation());
        let role = match params.role_kind(ctx.role()) {
            GfsRole::Client => Ok(Role::Client),
            GfsRole::Chunkserver => {
                Chunkserver::boot(ctx, params, masters).map(|it| Role::Chunkserver(Box::new(it)))
            }
            part @ (GfsRole::Master | GfsRole::Shadow) => {
                let booted = Master::boot(ctx, params, part == GfsRole::Shadow);
                booted.map(|it| Role::Master(Box::new(it)))
            }
        };
        let role = role.unwrap_or_else(|error| {
            fail(ctx, &error);
            Role::Client
        });
        let mut host = Gfs { master, client, gateways, role };
        host.on_timer(ctx, GfsTimer::Beat);
        host.on_timer(ctx, GfsTimer::Scan);
        host
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: GfsMessage) {
        let done = match (message, &mut self.role) {
            (GfsMessage::Told(call, reply), _) => {
                self.client.on_told(ctx, call, reply);
                Ok(())
            }
            (GfsMessage::Found(call, found), _) => {
                self.client.on_found(ctx, call, found);
                Ok(())
            }
            (GfsMessage::Pushed(call), _) => {
                self.client.on_pushed(ctx, from, call);
                Ok(())
            }
            (GfsMessage::Changed(call, outcome), _) => {
                self.client.on_changed(ctx, call, outcome);
                Ok(())
            }
            (message, Role::Master(it)) => it.on_message(ctx, from, message),
            (message, Role::Chunkserver(it)) => it.on_message(ctx, from, message),
            (_, Role::Client) => Ok(()),
        };
        if let Err(error) = done {
            fail(ctx, &error);
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: GfsTimer) {
        match (timer, &mut self.role) {
            (GfsTimer::Operation(number), _) => self.client.on_timer(ctx, number),
            (GfsTimer::Beat, Role::Master(it)) => {
                if let Err(error) = it.run_maintenance(ctx, self.master) {
                    fail(ctx, &error);
                }
            }
            (GfsTimer::Beat, Role::Chunkserver(it)) => it.beat(ctx),
            (GfsTimer::Changes, Role::Chunkserver(it)) => it.check_mutations(ctx),
            (GfsTimer::Copy(chunk), Role::Chunkserver(it)) => it.ask_for_piece(ctx, chunk),
            (GfsTimer::Scan, Role::Chunkserver(it)) => {
                if let Err(error) = it.scan(ctx) {
                    fail(ctx, &error);
                }
            }
            (GfsTimer::Beat | GfsTimer::Changes | GfsTimer::Copy(_) | GfsTimer::Scan, _) => {}
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: FileOp) {
        // Requests from an enclosing protocol, such as MapReduce, are always handled locally.
        let is_outside = id.client.is_client();
        if is_outside && !self.gateways.is_empty() && !self.gateways.contains(&ctx.me()) {
            let gateway = self.gateways[id.client.index() % self.gateways.len()];
            return ctx.try_elsewhere(id, Some(gateway));
        }
        self.client.begin(ctx, id, op);
    }
}

impl Gfs {
    /// The master's state. Returns `None` on a shadow too, whose namespace may be stale.
    pub(super) fn master(&self) -> Option<&Master> {
        match &self.role {
            Role::Master(it) if !it.is_shadow => Some(it),
            Role::Master(_) | Role::Chunkserver(_) | Role::Client => None,
        }
    }

    pub(super) fn chunkserver(&self) -> Option<&Chunkserver> {
        match &self.role {
            Role::Chunkserver(it) => Some(it),
            Role::Master(_) | Role::Client => None,
        }
    }
}

/// Crashes after a disk error. The disk's state is unknown until a restart reads it again.
fn fail(ctx: &mut Context<'_, Gfs>, error: &DiskError) {
    ctx.note(|| error.to_string());
    ctx.crash();
}
