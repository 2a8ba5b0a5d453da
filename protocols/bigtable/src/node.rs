//! A host: it runs GFS and Chubby, and passes their results to the parts of Bigtable.
//!
//! Most procedures call other services several times in a row. Each call takes a closure, which
//! continues the procedure with the result.

use std::collections::VecDeque;
use std::fmt;
use std::rc::Rc;

use seedbed_chubby::locks::{LocksOp, LocksRet, SessionEvent};
use seedbed_chubby::{Chubby, ChubbyMessage};
use seedbed_common::parts::numbering::first_number;
use seedbed_common::parts::roles::hosts_for;
use seedbed_common::services::files::{FileOp, FileRet};
use seedbed_common::services::kv::{Keys, Kv, KvOp, KvRet, Text};
use seedbed_gfs::{Gfs, GfsMessage, GfsTimer};
use seedbed_raft::multi::GroupTimer;
use seedbed_sim::{Answer, Embedded, EmbeddedOutput, Message, Node, NodeId, OpId, VecMap, codec};
use serde::{Deserialize, Serialize};

use super::master::TabletMaster;
use super::metadata::{ServerId, SsTableFile, TabletRow};
use super::router::Router;
use super::server::TabletServer;
use super::{BigtableCtx, BigtableParams, CHUBBY, CHUNKSERVER, GFS, MASTER, TABLET_SERVER};
use crate::embeds;

/// The messages of Bigtable.
#[expect(missing_docs)]
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(size = BigtableMessage::wire_size)]
pub enum BigtableMessage {
    Gfs(#[message(embedded = "gfs")] GfsMessage),
    Chubby(#[message(embedded = "chubby")] ChubbyMessage),
    /// A request to the tablet with a table key. The number is the router's.
    Request(u64, Text, #[message(flatten)] TabletRequest),
    Reply(u64, Text, TabletReply),
    /// From the master: asks for a `status`.
    Poll,
    /// The tablets of a server. It also sends this after each load, split and unload.
    Status(ServerId, Vec<TabletRow>),
    /// From the master: a tablet to serve, with the sorted log of its dead server.
    Load(ServerId, Box<TabletRow>, Option<SsTableFile>),
    /// The row of the tablet with this last key was outdated.
    LoadFailed(Text),
    /// From the master: give up the tablet with this last key.
    Unload(Text),
}

impl BigtableMessage {
    /// GFS counts blank bytes, which are not encoded.
    fn wire_size(&self) -> u64 {
        if let Self::Gfs(inner) = self { 1 + inner.size() } else { codec::size_of(self) }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum TabletRequest {
    /// An operation on one row.
    Row(OpId, KvOp),
    /// Reads from the key to the end of its tablet, or to this table key.
    Scan(Text),
    /// Reads the first METADATA rows at or after the key.
    Locate,
    /// Replaces the METADATA row with this version by the new rows. The last has the same key.
    Update(u64, Vec<TabletRow>),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum TabletReply {
    NotServing,
    /// `None` for an outdated retry, or a mutation that is too large for the log.
    Done(Option<KvRet>),
    /// The rows of a scan, and the last table key that it has covered.
    Rows(Keys, Text),
    Locations(Vec<TabletRow>),
    Updated(bool),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum BigtableTimer {
    Gfs(GfsTimer),
    Chubby(GroupTimer),
    Retry,
    Poll,
}

/// An event of the current step, for invariants and measures.
#[derive(Debug)]
pub(super) enum TabletEvent {
    /// METADATA has accepted this row from this host.
    Committed(TabletRow),
    /// The server has read or written this table key.
    Executed(ServerId, Text),
    /// The server has stopped serving the tablet with this last key, to move it.
    Stopped(Text),
    /// The server considers its log durable up to this sequence number.
    Logged(ServerId, u64),
    /// The master has found the server's log to end at this sequence number.
    Sorted(ServerId, u64),
    /// The METADATA tablet with this last key has changed.
    Updated(Text),
    /// A client's operation has ended after this many extra round trips.
    Routed(u32),
    BlockRead,
}

/// The result of a call to another service.
pub(super) enum Completion {
    File(FileRet),
    Lock(LocksRet),
    Updated(bool),
}

type Continuation = Box<dyn FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, Completion)>;

/// The procedures that wait for a result.
#[derive(Default)]
pub(super) struct Continuations {
    waiting: VecMap<u64, Continuation>,
    /// The results that this step has not yet handled.
    pub(super) ready: VecDeque<(u64, Completion)>,
}

/// A host with a router. Depending on its role, it also runs a tablet server or the master.
#[derive(Serialize)]
pub struct Bigtable {
    #[serde(skip)]
    pub(super) params: Rc<BigtableParams>,
    gfs: Embedded<Gfs>,
    pub(super) chubby: Embedded<Chubby>,
    pub(super) router: Router,
    pub(super) server: Option<TabletServer>,
    pub(super) master: Option<TabletMaster>,
    /// Whether this host may become the master, and has no such attempt in progress.
    pub(super) may_campaign: bool,
    last_number: u64,
    #[serde(skip)]
    pub(super) calls: Continuations,
    #[serde(skip)]
    pub(super) events: Vec<TabletEvent>,
}

impl fmt::Debug for Bigtable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bigtable").finish_non_exhaustive()
    }
}

embeds!(Bigtable, Gfs, BigtableMessage, BigtableTimer);
embeds!(Bigtable, Chubby, BigtableMessage, BigtableTimer);

impl Node for Bigtable {
    type Service = Kv;
    type Message = BigtableMessage;
    type Timer = BigtableTimer;
    type Params = BigtableParams;

    fn boot(ctx: &mut BigtableCtx<'_>, params: &BigtableParams) -> Self {
        let has_chunkservers = ctx.members().iter().any(|it| ctx.role_of(*it) == CHUNKSERVER);
        let gfs = params.embedded_gfs(has_chunkservers);
        ctx.set_timer(BigtableTimer::Retry, params.retry.duration());
        ctx.set_timer(BigtableTimer::Poll, params.poll.duration());
        let mut host = Bigtable {
            params: Rc::new(params.clone()),
            gfs: Embedded::boot(ctx, GFS, &gfs).0,
            chubby: Embedded::boot(ctx, CHUBBY, &params.chubby).0,
            router: Router::default(),
            server: None,
            master: None,
            may_campaign: false,
            last_number: first_number(ctx),
            calls: Continuations::default(),
            events: Vec::new(),
        };
        host.start(ctx);
        host
    }

    fn on_request(&mut self, ctx: &mut BigtableCtx<'_>, id: OpId, op: KvOp) {
        self.begin_step();
        self.route_operation(ctx, id, op.plain());
        self.resume(ctx);
    }

    fn on_message(&mut self, ctx: &mut BigtableCtx<'_>, from: NodeId, message: BigtableMessage) {
        self.begin_step();
        match message {
            BigtableMessage::Gfs(it) => self.run_gfs(ctx, |gfs, ctx| gfs.on_message(ctx, from, it)),
            BigtableMessage::Chubby(it) => {
                self.run_chubby(ctx, |chubby, ctx| chubby.on_message(ctx, from, it));
            }
            BigtableMessage::Request(number, key, request) => {
                self.serve(ctx, (from, number), key, request);
            }
            BigtableMessage::Reply(number, key, reply) => self.on_reply(ctx, number, key, reply),
            BigtableMessage::Poll => self.report(ctx, Some(from)),
            BigtableMessage::Status(server, rows) => self.on_status(ctx, server, rows),
            BigtableMessage::Load(server, row, log) => self.load(ctx, server, *row, log),
            BigtableMessage::LoadFailed(end) => {
                self.master.iter_mut().for_each(|master| _ = master.tablets.0.remove(&end));
            }
            BigtableMessage::Unload(end) => self.unload(ctx, &end),
        }
        self.resume(ctx);
    }

    fn on_timer(&mut self, ctx: &mut BigtableCtx<'_>, timer: BigtableTimer) {
        self.begin_step();
        match timer {
            BigtableTimer::Gfs(it) => self.run_gfs(ctx, |gfs, ctx| gfs.on_timer(ctx, it)),
            BigtableTimer::Chubby(it) => self.run_chubby(ctx, |node, ctx| node.on_timer(ctx, it)),
            BigtableTimer::Retry => {
                ctx.set_timer(timer, self.params.retry.duration());
                self.retry_routes(ctx);
                self.assign(ctx);
            }
            BigtableTimer::Poll => {
                ctx.set_timer(timer, self.params.poll.duration());
                self.campaign(ctx);
                self.poll(ctx);
            }
        }
        self.resume(ctx);
    }
}

impl Bigtable {
    /// Whether this host has acquired the master's lock. It may have lost the lock since.
    pub fn is_master(&self) -> bool {
        self.master.is_some()
    }

    /// Forgets the events of the last step. An enclosing protocol calls it in each of its steps.
    pub(crate) fn begin_step(&mut self) {
        self.events.clear();
    }

    pub(super) fn gfs(&self) -> &Gfs {
        &self.gfs
    }

    pub(super) fn chubby(&self) -> &Chubby {
        &self.chubby
    }

    pub(super) fn has_lease(&self, ctx: &BigtableCtx<'_>) -> bool {
        self.chubby.has_lease(ctx.me(), ctx.monotonic_clock())
    }

    /// An id that this host never uses again.
    pub(super) fn next_id(&mut self, ctx: &BigtableCtx<'_>) -> OpId {
        self.last_number += 1;
        OpId { client: ctx.me(), number: self.last_number }
    }

    /// Starts the parts of this host's role, at boot and for each new Chubby session.
    fn start(&mut self, ctx: &mut BigtableCtx<'_>) {
        self.stop();
        if hosts_for(ctx, TABLET_SERVER).contains(&ctx.me()) {
            self.register(ctx);
        }
        self.may_campaign = hosts_for(ctx, MASTER).contains(&ctx.me());
        self.campaign(ctx);
    }

    /// Ends the server, the master, and all their procedures.
    pub(super) fn stop(&mut self) {
        (self.server, self.master) = (None, None);
        self.calls.waiting.clear();
        self.router.drop_internal_routes();
    }

    /// Registers a continuation, and returns the id of its call.
    pub(super) fn expect(&mut self, ctx: &BigtableCtx<'_>, then: Continuation) -> OpId {
        let id = self.next_id(ctx);
        self.calls.waiting.insert(id.number, then);
        id
    }

    /// Calls GFS, which retries until it has a result.
    pub(super) fn file(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        op: FileOp,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, FileRet) + 'static,
    ) {
        let id = self.expect(
            ctx,
            Box::new(|node, ctx, result| {
                let Completion::File(ret) = result else { unreachable!("GFS answers this call") };
                then(node, ctx, ret);
            }),
        );
        self.ask_gfs(ctx, id, op);
    }

    /// Calls Chubby. If the session expires first, `then` never runs.
    pub(super) fn lock(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        op: LocksOp,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, LocksRet) + 'static,
    ) {
        let id = self.expect(
            ctx,
            Box::new(|node, ctx, result| {
                let Completion::Lock(ret) = result else {
                    unreachable!("Chubby answers this call")
                };
                then(node, ctx, ret);
            }),
        );
        self.ask_chubby(ctx, id, op);
    }

    fn ask_gfs(&mut self, ctx: &mut BigtableCtx<'_>, id: OpId, op: FileOp) {
        self.run_gfs(ctx, |gfs, ctx| gfs.on_request(ctx, id, op));
    }

    fn ask_chubby(&mut self, ctx: &mut BigtableCtx<'_>, id: OpId, op: LocksOp) {
        self.run_chubby(ctx, |chubby, ctx| chubby.on_request(ctx, id, op));
    }

    fn run_gfs(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        handle: impl FnOnce(&mut Gfs, &mut seedbed_sim::Context<'_, Gfs>),
    ) {
        for output in self.gfs.run(ctx, handle).1 {
            match output {
                EmbeddedOutput::Replied(id, Answer::Done(ret)) => {
                    self.calls.ready.push_back((id.number, Completion::File(ret)));
                }
                // GFS rejects only an append that is too large, such as a huge METADATA row.
                _ => ctx.crash(),
            }
        }
    }

    fn run_chubby(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        handle: impl FnOnce(&mut Chubby, &mut seedbed_sim::Context<'_, Chubby>),
    ) {
        let outputs = self.chubby.run(ctx, handle).1;
        self.absorb(ctx, outputs);
    }

    fn absorb(&mut self, ctx: &mut BigtableCtx<'_>, outputs: Vec<EmbeddedOutput<Chubby>>) {
        for output in outputs {
            match output {
                EmbeddedOutput::Replied(id, Answer::Done(ret)) => {
                    self.calls.ready.push_back((id.number, Completion::Lock(ret)));
                }
                EmbeddedOutput::Delivered(SessionEvent::Expired) => self.start(ctx),
                EmbeddedOutput::Delivered(SessionEvent::Changed(_) | SessionEvent::FailedOver) => {
                    self.master.iter_mut().for_each(|master| master.needs_listing = true);
                }
                // Calls fail only with their session.
                EmbeddedOutput::Replied(..) | EmbeddedOutput::Accepted(..) => {}
            }
        }
    }

    /// Runs the continuations whose results have arrived. They run last in a step, so that they
    /// cannot change the state in the middle of another procedure.
    fn resume(&mut self, ctx: &mut BigtableCtx<'_>) {
        while let Some((number, result)) = self.calls.ready.pop_front() {
            if let Some(then) = self.calls.waiting.remove(&number) {
                then(self, ctx, result);
            }
        }
    }
}
