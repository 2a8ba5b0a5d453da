//! A host: it dispatches events to the library, the master and the guarded store.

use std::time::Duration;

use seedbed_common::parts::journal;
use seedbed_common::parts::roles::hosts_for;
use seedbed_common::planted;
use seedbed_raft::multi::{Envelope, GroupId, GroupTimer, Groups, group_host};
use seedbed_raft::{self as raft, RaftParams, Reads, Term};
use seedbed_sim::{DiskResult, Message, Node, NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use super::cell::{Cell, SessionId};
use super::library::Library;
use super::master::CellMaster;
use super::{Bug, ChubbyCtx, ChubbyParams, REPLICA, STORE};
use crate::locks::{Locks, LocksOp, LocksRet, Token};

/// The number of replicas, unless the scenario gives hosts their role.
pub(super) const CELL_SIZE: usize = 5;

/// The journal of the guarded store.
const WRITES: &str = "writes";

/// The messages of Chubby.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum ChubbyMessage {
    Raft(GroupId, #[message(embedded = "raft")] raft::Message),
    /// A request of a session. Another replica forwards it to the master once.
    ToMaster(#[message(flatten)] Envelope<SessionId, SessionRequest>),
    ToLibrary(SessionId, #[message(flatten)] SessionReply),
    /// A write to the guarded store.
    Store(OpId, String, Token),
    Stored(OpId, LocksRet),
}

/// The last notice that a session has seen or been sent: the master's epoch and a counter.
pub type NoticeId = (Term, u64);

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum SessionRequest {
    /// `sent` is on the library's clock. The master may hold the request for `wait`.
    KeepAlive { sent: Duration, wait: Duration, seen: NoticeId },
    /// An operation with its number in the session.
    Call(u64, LocksOp),
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum SessionReply {
    /// The lease, if it is extended, and all unconfirmed notices up to `last`.
    Lease {
        grant: Option<LeaseGrant>,
        last: NoticeId,
        notices: Vec<Notice>,
    },
    /// The result of a call. The library may cache it unless it has seen a later notice than
    /// `cacheable`, which also has the cell's version.
    Result {
        number: u64,
        ret: LocksRet,
        cacheable: Option<(NoticeId, u64)>,
    },
    Expired,
}

/// A lease that lasts for `held + rest` from the time `sent` of a `keep-alive`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct LeaseGrant {
    pub(super) sent: Duration,
    /// How long the master has held the request.
    pub(super) held: Duration,
    pub(super) rest: Duration,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Notice {
    Invalidate(String),
    Changed(String),
}

/// A host with the client library, and perhaps a replica of the cell or the guarded store.
#[derive(Debug, Serialize)]
pub struct Chubby {
    #[serde(skip)]
    pub(super) params: ChubbyParams,
    pub(super) groups: Groups<Cell>,
    pub(super) master: Option<CellMaster>,
    pub(super) library: Library,
    /// The guarded store's highest token for each lock, and its number of writes.
    store: (VecMap<String, Token>, u64),
}

group_host!(Chubby, Cell, ChubbyMessage, GroupTimer);

impl Node for Chubby {
    type Service = Locks;
    type Message = ChubbyMessage;
    type Timer = GroupTimer;
    type Params = ChubbyParams;

    fn boot(ctx: &mut ChubbyCtx<'_>, params: &ChubbyParams) -> Self {
        let mut cell = hosts_for(ctx, REPLICA.0);
        if ctx.role_of(cell[0]) != REPLICA.0 {
            cell.truncate(CELL_SIZE);
        }
        ctx.set_timer(GroupTimer::Retry, params.retry.duration());
        let raft = RaftParams { reads: Reads::Lease, ..params.raft.clone() };
        let groups = Groups::boot_single(ctx, &cell, raft, params.bug);
        let (library, store) = (Library::new(ctx, params, cell), Default::default());
        let mut host = Chubby { params: params.clone(), groups, master: None, library, store };
        match journal::open::<(String, Token)>(&mut ctx.disk(), WRITES) {
            Ok(writes) => host.store = (writes.iter().cloned().collect(), writes.len() as u64),
            Err(_) => ctx.crash(),
        }
        host
    }

    fn on_request(&mut self, ctx: &mut ChubbyCtx<'_>, id: OpId, op: LocksOp) {
        self.groups.begin_step();
        let LocksOp::Store(lock, token) = op else { return self.library.submit(ctx, id, op) };
        // The write goes straight to the store, without a check of the session's lease.
        match hosts_for(ctx, STORE).pop() {
            Some(store) => ctx.send(store, ChubbyMessage::Store(id, lock, token)),
            None => ctx.reject(id),
        }
    }

    fn on_message(&mut self, ctx: &mut ChubbyCtx<'_>, from: NodeId, message: ChubbyMessage) {
        self.groups.begin_step();
        match message {
            ChubbyMessage::Raft(group, message) => {
                self.groups.on_message(ctx, (group, from), message);
                self.after_raft(ctx);
            }
            ChubbyMessage::ToMaster(envelope) => {
                let kept = self.groups.forward(ctx, 0, envelope, ChubbyMessage::ToMaster);
                if let Some(Envelope { address: session, request, .. }) = kept {
                    self.serve(ctx, |master, ctx| master.on_request(ctx, session, request));
                }
            }
            ChubbyMessage::ToLibrary(id, reply) => self.library.on_reply(ctx, from, id, reply),
            ChubbyMessage::Store(id, lock, token) => match self.store(ctx, lock, token) {
                Ok(ret) => ctx.send(from, ChubbyMessage::Stored(id, ret)),
                Err(_) => ctx.crash(),
            },
            ChubbyMessage::Stored(id, ret) => ctx.reply(id, ret),
        }
    }

    fn on_timer(&mut self, ctx: &mut ChubbyCtx<'_>, timer: GroupTimer) {
        self.groups.begin_step();
        if let GroupTimer::Raft(group, timer) = timer {
            self.groups.on_timer(ctx, group, timer);
            return self.after_raft(ctx);
        }
        ctx.set_timer(timer, self.params.retry.duration());
        self.library.on_tick(ctx);
        self.serve(ctx, |master, ctx| master.on_tick(ctx));
    }
}

impl Chubby {
    /// Whether the session of an enclosing protocol on this host has a valid lease. `now` is on the
    /// host's monotonic clock.
    pub fn has_lease(&self, host: NodeId, now: Duration) -> bool {
        self.library.sessions.get(&host).is_some_and(|session| now < session.lease)
    }

    fn store(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        lock: String,
        token: Token,
    ) -> DiskResult<LocksRet> {
        let (tokens, writes) = &mut self.store;
        let is_stale = tokens.get(&lock).is_some_and(|highest| token < *highest);
        planted!(self, TokensIgnored => let is_stale = false);
        if is_stale {
            ctx.reached("write-fenced");
            return Ok(LocksRet::Refused);
        }
        journal::append(&mut ctx.disk(), WRITES, &(&lock, token))?;
        ctx.sync();
        tokens.insert(lock, token);
        *writes += 1;
        Ok(LocksRet::Stored(*writes))
    }
}
