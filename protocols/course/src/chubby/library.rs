//! The client library: sessions, their leases and their caches.

use std::time::Duration;

use seedbed_common::parts::lease::lease_with_drift;
use seedbed_common::parts::numbering::first_number;
use seedbed_common::{Content, planted};
use seedbed_sim::{Answer, NodeId, OpId, VecMap};
use serde::Serialize;

use crate::chubby::bugs::TickClock;
use crate::chubby::cell::SessionId;
use crate::chubby::locks::{LocksOp, LocksRet, SessionEvent};
use crate::chubby::message::{
    CachePermit, KeepAlive, LeaseGrant, Notice, NoticeId, SessionReply, SessionRequest,
};
use crate::chubby::{Bug, ChubbyCtx, ChubbyMessage, ChubbyParams};
use crate::multi_raft::{Envelope, RetryClock};

/// The sessions of one host.
#[derive(Debug, Serialize)]
pub(crate) struct Library {
    /// The session of each client.
    pub sessions: VecMap<NodeId, ClientSession>,
    /// The client of each session.
    #[serde(skip)]
    clients: VecMap<SessionId, NodeId>,
    /// The number in the id of the newest session.
    last_number: u64,
    connection: CellConnection,
}

/// The state that all sessions of a host share.
#[derive(Debug, Serialize)]
struct CellConnection {
    #[serde(skip)]
    params: ChubbyParams,
    #[serde(skip)]
    replicas: Vec<NodeId>,
    /// The replica that has last answered as the master.
    master: NodeId,
    #[serde(skip)]
    tick_clock: TickClock,
}

/// The replica to which a request goes.
#[derive(Clone, Copy)]
enum Destination {
    LastMaster,
    /// After a timeout, because the master may have changed. The replica forwards the request.
    RandomReplica,
}

/// The client's side of a session. Times are on the host's monotonic clock.
#[derive(Debug, Serialize)]
pub(crate) struct ClientSession {
    pub id: SessionId,
    /// The end of the lease, or `None` before the first one. Invariant: it is not later than the
    /// end of the master's lease.
    pub lease_until: Option<Duration>,
    is_in_jeopardy: bool,
    /// When to repeat the `keep-alive`, if it has no answer by then.
    repeat_at: Duration,
    /// The last notice from the newest master.
    seen: NoticeId,
    pub cache: VecMap<String, CachedFile>,
    /// The open operations. Only the first is sent.
    queue: Vec<QueuedOperation>,
    /// The number of the first open operation.
    call_number: u64,
    /// When that operation was last sent, or `None` if it was not sent yet.
    call_sent: Option<RetryClock>,
}

#[derive(Debug, Serialize)]
pub(crate) struct CachedFile {
    content: Content,
    /// The cell's version at the time of the read.
    pub version: u64,
}

#[derive(Debug, Serialize)]
struct QueuedOperation {
    id: OpId,
    op: LocksOp,
}

impl Library {
    pub fn new(ctx: &ChubbyCtx<'_>, params: &ChubbyParams, replicas: Vec<NodeId>) -> Library {
        let connection = CellConnection {
            params: params.clone(),
            master: replicas[0],
            replicas,
            tick_clock: TickClock { now: ctx.monotonic_clock() },
        };
        Library {
            sessions: VecMap::new(),
            clients: VecMap::new(),
            last_number: first_number(ctx),
            connection,
        }
    }

    /// Queues an operation in its client's session. Opens that session if necessary.
    pub fn submit(&mut self, ctx: &mut ChubbyCtx<'_>, id: OpId, op: LocksOp) {
        if !self.sessions.contains_key(&id.client) {
            self.open_session(ctx, id.client);
        }
        let Some(session) = self.sessions.get_mut(&id.client) else { return };
        session.queue.push(QueuedOperation { id, op });
        session.process_queue(ctx, &self.connection);
    }

    fn open_session(&mut self, ctx: &mut ChubbyCtx<'_>, client: NodeId) {
        self.last_number += 1;
        let mut session = ClientSession::new(OpId { client: ctx.me(), number: self.last_number });
        session.send_keep_alive(ctx, &self.connection, Destination::LastMaster);
        self.clients.insert(session.id, client);
        let previous = self.sessions.insert(client, session);
        assert!(previous.is_none(), "a client has one session at a time");
    }

    pub fn on_reply(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        from: NodeId,
        id: SessionId,
        reply: SessionReply,
    ) {
        let Some(client) = self.clients.get(&id) else { return };
        let Some(session) = self.sessions.get_mut(client) else { return };
        match reply {
            SessionReply::Lease { grant, last, notices } => {
                // Section 2.9: a delayed reply of an old master no longer counts.
                if last.epoch < session.seen.epoch {
                    return;
                }
                self.connection.master = from;
                // The invalidations come first, so the new lease never covers an outdated copy.
                session.on_notices(ctx, last, notices);
                if let Some(grant) = grant {
                    session.extend_lease(ctx, &self.connection, grant);
                }
                // Section 2.8: the next `keep-alive` leaves at once, so the master nearly always
                // holds one. It also confirms the notices.
                session.send_keep_alive(ctx, &self.connection, Destination::LastMaster);
                session.process_queue(ctx, &self.connection);
            }
            SessionReply::Result { number, ret, cacheable } => {
                let is_awaited = number == session.call_number && !session.queue.is_empty();
                if !is_awaited {
                    return;
                }
                if let Some(permit) = cacheable {
                    session.cache_result(&ret, permit);
                }
                session.finish_call(ctx, ret);
                session.process_queue(ctx, &self.connection);
            }
            SessionReply::Expired => self.end_session(ctx, id),
        }
    }

    /// Checks the leases, and repeats the requests that have no answer.
    pub fn on_tick(&mut self, ctx: &mut ChubbyCtx<'_>) {
        let now = ctx.monotonic_clock();
        let connection = &mut self.connection;
        let retry = connection.params.retry.duration();
        planted!(connection, CoarseTimer => connection.tick_clock.now += retry);

        let mut expired = Vec::new();
        for session in self.sessions.values_mut() {
            if let Some(lease_until) = session.lease_until
                && connection.lease_clock(ctx) >= lease_until
            {
                if !session.is_in_jeopardy {
                    session.enter_jeopardy(ctx);
                }
                // Section 2.8: the grace period lets a session outlast a fail-over. After it, the
                // library gives up, so that calls do not block for ever.
                let is_over = now >= lease_until + connection.params.grace.duration();
                planted!(connection, GraceNeverEnds => let is_over = false);
                if is_over {
                    expired.push(session.id);
                }
            }
            if now >= session.repeat_at {
                session.send_keep_alive(ctx, connection, Destination::RandomReplica);
            }
            if session.call_sent.is_some_and(|sent| sent.is_due(ctx, retry)) {
                session.send_call(ctx, connection, Destination::RandomReplica);
            }
        }
        for id in expired {
            self.end_session(ctx, id);
        }
    }

    /// Fails the open operations of an expired session. The client's next one opens a new session.
    fn end_session(&mut self, ctx: &mut ChubbyCtx<'_>, id: SessionId) {
        let Some(client) = self.clients.remove(&id) else { return };
        let session = self.sessions.remove(&client).expect("each listed client has a session");
        ctx.note(|| format!("has lost the session {id}"));
        ctx.deliver(SessionEvent::Expired);
        for (position, queued) in session.queue.into_iter().enumerate() {
            // The cell may have executed the operation that was in flight, but no other.
            let was_sent = position == 0 && session.call_sent.is_some();
            ctx.answer(queued.id, if was_sent { Answer::Unknown } else { Answer::Rejected });
        }
    }
}

impl CellConnection {
    /// The time against which leases are checked. It must advance while the host is paused.
    fn lease_clock(&self, ctx: &ChubbyCtx<'_>) -> Duration {
        planted!(self, CoarseTimer => return self.tick_clock.now);
        ctx.monotonic_clock()
    }

    fn send(
        &self,
        ctx: &mut ChubbyCtx<'_>,
        destination: Destination,
        session: SessionId,
        request: SessionRequest,
    ) {
        let replica = match destination {
            Destination::LastMaster => self.master,
            Destination::RandomReplica => {
                *ctx.rng().pick(&self.replicas).expect("a cell has a replica")
            }
        };
        ctx.send(replica, ChubbyMessage::ToMaster(Envelope::new(session, request)));
    }
}

/// The lease (section 2.8).
impl ClientSession {
    fn new(id: SessionId) -> ClientSession {
        ClientSession {
            id,
            lease_until: None,
            is_in_jeopardy: false,
            repeat_at: Duration::ZERO,
            seen: NoticeId::default(),
            cache: VecMap::new(),
            queue: Vec::new(),
            call_number: 0,
            call_sent: None,
        }
    }

    pub fn has_lease(&self, now: Duration) -> bool {
        self.lease_until.is_some_and(|until| now < until)
    }

    fn send_keep_alive(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        connection: &CellConnection,
        destination: Destination,
    ) {
        let sent = ctx.monotonic_clock();
        // The master may hold the request until only the margin is left of the lease.
        let wait = match self.lease_until {
            Some(until) => until.saturating_sub(sent + connection.params.renewal_margin()),
            None => Duration::ZERO,
        };
        // The master answers a held request only at its first tick after the wait.
        let ticks = if wait.is_zero() { 1 } else { 2 };
        self.repeat_at = sent + wait + ticks * connection.params.retry.duration();
        let request = SessionRequest::KeepAlive(KeepAlive { sent, wait, seen: self.seen });
        connection.send(ctx, destination, self.id, request);
    }

    fn extend_lease(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        connection: &CellConnection,
        grant: LeaseGrant,
    ) {
        // Section 2.8: the library does not know how long the reply was in flight. It assumes that
        // the master replied at the earliest possible time, so its lease ends before the master's.
        // The master has measured `held`, and its clock may be the faster one.
        let margin = lease_with_drift(grant.held) - grant.held;
        let start = grant.sent + grant.held - margin;
        planted!(connection, LeaseFromReply => let start = ctx.monotonic_clock());
        self.lease_until = self.lease_until.max(Some(start + grant.length));

        if self.is_in_jeopardy && self.has_lease(ctx.monotonic_clock()) {
            self.is_in_jeopardy = false;
            ctx.reached("safe-again");
            ctx.note(|| format!("considers the session {} safe again", self.id));
        }
    }

    /// Section 2.8: the lease has ended, so the master may have ended the session. It would then no
    /// longer send invalidations, so the cache cannot be trusted.
    fn enter_jeopardy(&mut self, ctx: &mut ChubbyCtx<'_>) {
        assert!(self.lease_until.is_some(), "only a session that had a lease can be in jeopardy");
        ctx.reached("jeopardy");
        ctx.note(|| format!("considers the session {} in jeopardy", self.id));
        self.is_in_jeopardy = true;
        self.cache.clear();
    }
}

/// The cache (section 2.7).
impl ClientSession {
    /// Handles the master's unconfirmed notices, of which `last` is the newest.
    fn on_notices(&mut self, ctx: &mut ChubbyCtx<'_>, last: NoticeId, notices: Vec<Notice>) {
        // Section 2.9, step 5: a new master does not know which files this library has cached, and
        // events of the old master may be lost.
        if last.epoch > self.seen.epoch {
            self.cache.clear();
            let had_master = self.seen.epoch > 0;
            if had_master {
                ctx.deliver(SessionEvent::FailedOver);
            }
            self.seen = NoticeId { epoch: last.epoch, number: 0 };
        }

        // The master repeats notices until they are confirmed, so the first ones may be known.
        let new_count = last.number.saturating_sub(self.seen.number) as usize;
        let known_count = notices.len().saturating_sub(new_count);
        self.seen = self.seen.max(last);
        for notice in notices.into_iter().skip(known_count) {
            match notice {
                Notice::Invalidate(name) => {
                    if self.cache.remove(&name).is_some() {
                        ctx.reached("invalidated");
                    }
                }
                Notice::Changed(name) => ctx.deliver(SessionEvent::Changed(name)),
            }
        }
    }

    /// Caches the result of the read in flight.
    fn cache_result(&mut self, ret: &LocksRet, permit: CachePermit) {
        // An invalidation of this very file may have overtaken the result.
        if permit.last_notice != self.seen {
            return;
        }
        if let (LocksOp::Read(name), LocksRet::Content(content)) = (&self.queue[0].op, ret) {
            let file = CachedFile { content: content.clone(), version: permit.version };
            self.cache.insert(name.clone(), file);
        }
    }
}

/// The operations.
impl ClientSession {
    /// Answers operations locally, until one needs the master.
    ///
    /// Section 2.8: without a valid lease all operations wait, even reads of cached files.
    fn process_queue(&mut self, ctx: &mut ChubbyCtx<'_>, connection: &CellConnection) {
        while let Some(next) = self.queue.first()
            && self.call_sent.is_none()
            && self.has_lease(connection.lease_clock(ctx))
        {
            // Section 2.7: the cached copy is current. While the lease lasts, the master changes
            // no file before this library has confirmed its invalidation.
            if let LocksOp::Read(name) = &next.op
                && let Some(file) = self.cache.get(name)
            {
                ctx.reached("cache-hit");
                self.finish_call(ctx, LocksRet::Content(file.content.clone()));
            } else if next.op == LocksOp::KeepAlive {
                self.finish_call(ctx, LocksRet::Done);
            } else {
                self.send_call(ctx, connection, Destination::LastMaster);
            }
        }
    }

    fn send_call(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        connection: &CellConnection,
        destination: Destination,
    ) {
        self.call_sent = Some(RetryClock::start(ctx));
        let op = self.queue[0].op.clone();
        let request = SessionRequest::Call { number: self.call_number, op };
        connection.send(ctx, destination, self.id, request);
    }

    fn finish_call(&mut self, ctx: &mut ChubbyCtx<'_>, ret: LocksRet) {
        let finished = self.queue.remove(0);
        ctx.reply(finished.id, ret);
        self.call_number += 1;
        self.call_sent = None;
    }
}
