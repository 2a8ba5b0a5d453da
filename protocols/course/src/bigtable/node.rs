//! A host: it passes each event to the router, the tablet server, the master, GFS or Chubby.

use std::fmt;
use std::rc::Rc;

use seedbed_common::parts::numbering::first_number;
use seedbed_common::parts::roles::hosts_for;
use seedbed_services::kv::{Kv, KvOp};
use seedbed_sim::{DiskError, Embedded, Node, NodeId, OpId};
use serde::Serialize;

use crate::bigtable::calls::OpenCalls;
use crate::bigtable::invariants::TabletEvent;
use crate::bigtable::master::TabletMaster;
use crate::bigtable::message::BigtableMessage;
use crate::bigtable::router::Router;
use crate::bigtable::server::{IncomingRequest, TabletServer};
use crate::bigtable::{
    BigtableCtx, BigtableParams, CHUBBY, CHUNKSERVER, GFS, MASTER, TABLET_SERVER, embeds,
};
use crate::chubby::Chubby;
use crate::chubby::locks::SessionEvent;
use crate::gfs::{Gfs, GfsTimer};
use crate::multi_raft::GroupTimer;

/// The timers of Bigtable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum BigtableTimer {
    Gfs(GfsTimer),
    Chubby(GroupTimer),
    /// The router repeats its requests, and the master its assignments.
    Retry,
    /// A candidate tries the master's lock, and the master polls the tablet servers.
    Poll,
}

/// A host with a router. Depending on its role, it also runs a tablet server or the master.
///
/// Bigtable itself writes nothing to the host's disk. Its durable state is in GFS and Chubby.
#[derive(Serialize)]
pub struct Bigtable {
    #[serde(skip)]
    pub(crate) params: Rc<BigtableParams>,
    /// A replicated file system. Every host can read every file, and a completed write survives
    /// the crash of its writer. Bigtable itself therefore replicates nothing.
    pub(crate) gfs: Embedded<Gfs>,
    /// A lock service with small files, on Raft. A host holds its locks through one *session*,
    /// which has a *lease*. If the host fails to renew the lease in time, the session expires and
    /// its locks become free.
    pub(crate) chubby: Embedded<Chubby>,
    pub(crate) router: Router,
    /// Present once the session holds a tablet server's lock.
    pub(crate) server: Option<TabletServer>,
    /// Present once the session holds the master's lock.
    pub(crate) master: Option<TabletMaster>,
    /// Whether this host may become the master, and has no such attempt in progress.
    pub(crate) may_campaign: bool,
    last_number: u64,
    #[serde(skip)]
    pub(crate) calls: OpenCalls,
    /// The events of the current step. Only invariants and measures read them.
    #[serde(skip)]
    pub(crate) events: Vec<TabletEvent>,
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
        ctx.set_timer(BigtableTimer::Retry, params.retry.duration());
        ctx.set_timer(BigtableTimer::Poll, params.poll.duration());
        let has_chunkservers = ctx.members().iter().any(|host| ctx.role_of(*host) == CHUNKSERVER);
        let (gfs, _) = Embedded::boot(ctx, GFS, &params.embedded_gfs(has_chunkservers));
        let (chubby, _) = Embedded::boot(ctx, CHUBBY, &params.chubby);
        let mut host = Bigtable {
            params: Rc::new(params.clone()),
            gfs,
            chubby,
            router: Router::default(),
            server: None,
            master: None,
            may_campaign: false,
            last_number: first_number(ctx),
            calls: OpenCalls::default(),
            events: Vec::new(),
        };
        host.start_roles(ctx);
        host
    }

    fn on_request(&mut self, ctx: &mut BigtableCtx<'_>, id: OpId, op: KvOp) {
        self.begin_step();
        self.submit(ctx, id, op);
    }

    fn on_message(&mut self, ctx: &mut BigtableCtx<'_>, from: NodeId, message: BigtableMessage) {
        self.begin_step();
        match message {
            BigtableMessage::Gfs(inner) => {
                self.run_gfs(ctx, |gfs, ctx| gfs.on_message(ctx, from, inner));
            }
            BigtableMessage::Chubby(inner) => {
                self.run_chubby(ctx, |chubby, ctx| chubby.on_message(ctx, from, inner));
            }

            // To the router.
            BigtableMessage::Reply { route, key, reply } => self.on_reply(ctx, route, key, reply),

            // To the tablet server.
            BigtableMessage::Request { route, key, request } => {
                self.serve(ctx, IncomingRequest { router: from, route, key, request });
            }
            BigtableMessage::Poll => self.on_poll(ctx, from),
            BigtableMessage::Load { server, row, sorted_log } => {
                self.on_load(ctx, server, row, sorted_log);
            }
            BigtableMessage::Unload { end } => self.on_unload(ctx, &end),

            // To the master.
            BigtableMessage::Status { server, tablets } => self.on_status(ctx, server, tablets),
            BigtableMessage::LoadFailed { end } => self.on_load_failed(&end),
        }
        self.run_next_steps(ctx);
    }

    fn on_timer(&mut self, ctx: &mut BigtableCtx<'_>, timer: BigtableTimer) {
        self.begin_step();
        match timer {
            BigtableTimer::Gfs(inner) => self.run_gfs(ctx, |gfs, ctx| gfs.on_timer(ctx, inner)),
            BigtableTimer::Chubby(inner) => {
                self.run_chubby(ctx, |chubby, ctx| chubby.on_timer(ctx, inner));
            }
            BigtableTimer::Retry => {
                ctx.set_timer(timer, self.params.retry.duration());
                self.retry_routes(ctx);
                self.assign_tablets(ctx);
            }
            BigtableTimer::Poll => {
                ctx.set_timer(timer, self.params.poll.duration());
                self.campaign(ctx);
                self.poll_servers(ctx);
            }
        }
        self.run_next_steps(ctx);
    }

    fn on_disconnect(&mut self, _: &mut BigtableCtx<'_>, _: NodeId) {
        self.begin_step();
    }

    fn on_disk_error(&mut self, ctx: &mut BigtableCtx<'_>, _: DiskError) {
        self.begin_step();
        ctx.reboot();
    }

    fn describe_timer(timer: BigtableTimer) -> String {
        match timer {
            BigtableTimer::Gfs(inner) => format!("{} in GFS", Gfs::describe_timer(inner)),
            BigtableTimer::Chubby(inner) => format!("{} in Chubby", Chubby::describe_timer(inner)),
            BigtableTimer::Retry => "retry of requests and loads".to_owned(),
            BigtableTimer::Poll => "poll of the tablet servers".to_owned(),
        }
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
        self.chubby.node_mut().begin_step();
    }

    /// Starts an operation in the middle of a step. An enclosing protocol must not use
    /// `on_request` for that, because it would hide the step's earlier events from the invariants.
    pub(crate) fn submit(&mut self, ctx: &mut BigtableCtx<'_>, id: OpId, op: KvOp) {
        self.route_operation(ctx, id, op.plain());
        self.run_next_steps(ctx);
    }

    pub(crate) fn gfs(&self) -> &Gfs {
        &self.gfs
    }

    pub(crate) fn chubby(&self) -> &Chubby {
        &self.chubby
    }

    /// Whether this host's Chubby session has a lease, judged by the host's own clock. Chubby frees
    /// a session's locks only after that lease has ended. With a lease, the host has all its locks.
    ///
    /// The clocks need not agree, but their drift must be bounded. The host's lease starts no later
    /// than Chubby's, and Chubby adds a margin for the drift.
    pub(crate) fn has_lease(&self, ctx: &BigtableCtx<'_>) -> bool {
        self.chubby.has_lease(ctx.me(), ctx.monotonic_clock())
    }

    /// An id that this host never uses again, even after a restart.
    pub(crate) fn next_id(&mut self, ctx: &BigtableCtx<'_>) -> OpId {
        self.last_number += 1;
        OpId { client: ctx.me(), number: self.last_number }
    }

    pub(crate) fn on_session_event(&mut self, ctx: &mut BigtableCtx<'_>, event: SessionEvent) {
        match event {
            // Section 5.2: a master or tablet server that has lost its lock kills itself. Here the
            // host then starts again at once, with a new session.
            SessionEvent::Expired => {
                self.stop_roles();
                self.start_roles(ctx);
            }
            // Only the master watches files. A fail-over of Chubby may have lost such an event.
            SessionEvent::Changed(_) | SessionEvent::FailedOver => self.on_servers_changed(),
        }
    }

    /// Starts the parts of this host's role, at boot and for each new Chubby session.
    fn start_roles(&mut self, ctx: &mut BigtableCtx<'_>) {
        assert!(
            self.server.is_none() && self.master.is_none(),
            "a role must not outlive the session that holds its lock"
        );
        if hosts_for(ctx, TABLET_SERVER).contains(&ctx.me()) {
            self.register_server(ctx);
        }
        self.may_campaign = hosts_for(ctx, MASTER).contains(&ctx.me());
        self.campaign(ctx);
    }

    /// Ends the tablet server, the master, and all their procedures. Only the router goes on.
    pub(crate) fn stop_roles(&mut self) {
        self.server = None;
        self.master = None;
        self.calls.cancel_all();
        self.router.drop_routes_of_procedures();
    }
}
