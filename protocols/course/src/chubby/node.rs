//! A host: it passes each event to the library, the cell or the guarded store.

use std::time::Duration;

use seedbed_common::parts::lease::LEASE_CLOCKS;
use seedbed_common::parts::roles::hosts_for;
use seedbed_raft::{Raft, RaftParams, Reads};
use seedbed_sim::{DiskError, Node, NodeId, OpId};
use serde::Serialize;

use crate::chubby::cell::Cell;
use crate::chubby::library::Library;
use crate::chubby::locks::{Locks, LocksOp};
use crate::chubby::master::CellMaster;
use crate::chubby::message::ChubbyMessage;
use crate::chubby::store::{GuardedStore, GuardedWrite};
use crate::chubby::{CELL, ChubbyCtx, ChubbyParams, REPLICA, STORE};
use crate::multi_raft::{Envelope, GroupId, GroupTimer, Groups, group_host};

/// The number of replicas, unless the scenario gives hosts their role.
pub(crate) const CELL_SIZE: usize = 5;

/// A host with the client library, and perhaps a replica of the cell or the guarded store.
#[derive(Debug, Serialize)]
pub struct Chubby {
    #[serde(skip)]
    pub(crate) params: ChubbyParams,
    /// This host's replica of the cell, if it has one.
    pub(crate) groups: Groups<Cell>,
    /// Present while that replica is Raft's leader.
    pub(crate) master: Option<CellMaster>,
    pub(crate) library: Library,
    store: GuardedStore,
}

group_host!(Chubby, Cell, ChubbyMessage, GroupTimer);

impl Node for Chubby {
    type Service = Locks;
    type Message = ChubbyMessage;
    type Timer = GroupTimer;
    type Params = ChubbyParams;

    fn boot(ctx: &mut ChubbyCtx<'_>, params: &ChubbyParams) -> Self {
        let (replica_role, _) = REPLICA;
        let mut replicas = hosts_for(ctx, replica_role);
        let has_dedicated_hosts = ctx.role_of(replicas[0]) == replica_role;
        if !has_dedicated_hosts {
            replicas.truncate(CELL_SIZE);
        }
        ctx.set_timer(GroupTimer::Retry, params.retry.duration());

        // Section 2.2: the master answers reads alone. Raft's leader lease is the paper's *master
        // lease*, which excludes a second master.
        // The master's lease must survive as much drift as those of the sessions.
        let clock_drift_ppm = params.raft.clock_drift_ppm.max(LEASE_CLOCKS.drift_ppm);
        let raft = RaftParams { reads: Reads::Lease, clock_drift_ppm, ..params.raft.clone() };
        let groups = Groups::boot_single(ctx, &replicas, raft, params.bug);
        let library = Library::new(ctx, params, replicas);
        let store = GuardedStore::open(ctx).unwrap_or_else(|_| {
            ctx.crash();
            GuardedStore::default()
        });
        Chubby { params: params.clone(), groups, master: None, library, store }
    }

    fn on_request(&mut self, ctx: &mut ChubbyCtx<'_>, id: OpId, op: LocksOp) {
        self.begin_step();
        self.submit(ctx, id, op);
    }

    fn on_message(&mut self, ctx: &mut ChubbyCtx<'_>, from: NodeId, message: ChubbyMessage) {
        self.begin_step();
        match message {
            ChubbyMessage::Raft(group, message) => {
                self.groups.on_message(ctx, (group, from), message);
                self.after_raft(ctx);
            }
            ChubbyMessage::ToMaster(envelope) => {
                let kept = self.groups.forward(ctx, CELL, envelope, ChubbyMessage::ToMaster);
                if let Some(Envelope { address: session, request, .. }) = kept {
                    self.as_master(ctx, |master, ctx| master.on_request(ctx, session, request));
                }
            }
            ChubbyMessage::ToLibrary(session, reply) => {
                self.library.on_reply(ctx, from, session, reply);
            }
            ChubbyMessage::Store { id, lock, token } => {
                match self.store.write(ctx, GuardedWrite { lock, token }, self.params.bug) {
                    Ok(ret) => ctx.send(from, ChubbyMessage::StoreReply { id, ret }),
                    Err(_) => ctx.crash(),
                }
            }
            ChubbyMessage::StoreReply { id, ret } => ctx.reply(id, ret),
        }
    }

    fn on_timer(&mut self, ctx: &mut ChubbyCtx<'_>, timer: GroupTimer) {
        self.begin_step();
        match timer {
            GroupTimer::Raft(group, timer) => {
                self.groups.on_timer(ctx, group, timer);
                // Without the master lease, the master could never extend a session.
                self.groups.resign_if_lease_is_lost(ctx, group);
                self.after_raft(ctx);
            }
            GroupTimer::Retry => {
                ctx.set_timer(timer, self.params.retry.duration());
                self.library.on_tick(ctx);
                self.as_master(ctx, |master, ctx| master.on_tick(ctx));
            }
        }
    }

    fn on_disconnect(&mut self, _: &mut ChubbyCtx<'_>, _: NodeId) {
        self.begin_step();
    }

    fn on_disk_error(&mut self, ctx: &mut ChubbyCtx<'_>, _: DiskError) {
        self.begin_step();
        ctx.reboot();
    }

    fn describe_timer(timer: GroupTimer) -> String {
        match timer {
            GroupTimer::Raft(_, timer) => Raft::describe_timer(timer),
            GroupTimer::Retry => "check of leases".to_owned(),
        }
    }
}

impl Chubby {
    /// Forgets the changes of the last step, which invariants read. An enclosing protocol calls it
    /// first in each of its steps.
    pub fn begin_step(&mut self) {
        self.groups.begin_step();
    }

    /// Starts an operation in the middle of a step. An enclosing protocol must not use
    /// `on_request` for that, because it would hide the step's earlier changes from the invariants.
    pub fn submit(&mut self, ctx: &mut ChubbyCtx<'_>, id: OpId, op: LocksOp) {
        match op {
            // The write goes straight to the store. A check of the session's lease would not make
            // it safe, because the host can pause right after the check.
            LocksOp::Store(lock, token) => match hosts_for(ctx, STORE).pop() {
                Some(store) => ctx.send(store, ChubbyMessage::Store { id, lock, token }),
                None => ctx.reject(id),
            },
            op => self.library.submit(ctx, id, op),
        }
    }

    /// Whether the session of `client` on this host has a valid lease. An enclosing protocol is the
    /// client of its own host. `now` is on the host's monotonic clock.
    pub fn has_lease(&self, client: NodeId, now: Duration) -> bool {
        self.library.sessions.get(&client).is_some_and(|session| session.has_lease(now))
    }
}
