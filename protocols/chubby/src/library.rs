//! The client library: sessions, their leases and their caches.

use std::time::Duration;

use seedbed_common::parts::numbering::first_number;
use seedbed_common::{Content, planted};
use seedbed_raft::multi::{Envelope, RetryClock};
use seedbed_sim::{Answer, NodeId, OpId, VecMap};
use serde::Serialize;

use super::cell::SessionId;
use super::node::{LeaseGrant, Notice, NoticeId, SessionReply, SessionRequest};
use super::{Bug, ChubbyCtx, ChubbyMessage, ChubbyParams};
use crate::locks::{LocksOp, LocksRet, SessionEvent};

/// The sessions of one host.
#[derive(Debug, Serialize)]
pub(super) struct Library {
    /// The session of each client.
    pub(super) sessions: VecMap<NodeId, ClientSession>,
    /// The client of each session.
    clients: VecMap<SessionId, NodeId>,
    last_number: u64,
    link: CellLink,
}

/// The state that all sessions of a host share.
#[derive(Debug, Serialize)]
struct CellLink {
    #[serde(skip)]
    params: ChubbyParams,
    cell: Vec<NodeId>,
    /// The replica that has answered last.
    master: NodeId,
    /// The time that the ticks add up to, for the bug `coarse-timer`.
    #[serde(skip)]
    ticked: Duration,
}

/// Times are on the host's monotonic clock.
#[derive(Debug, Serialize)]
pub(super) struct ClientSession {
    pub(super) id: SessionId,
    /// The end of the lease, or 0 before the first one. Invariant: it is not later than the end of
    /// the master's lease.
    pub(super) lease: Duration,
    is_in_jeopardy: bool,
    /// When to repeat the `keep-alive`.
    repeat_at: Duration,
    seen: NoticeId,
    /// Each cached file, with the cell's version at the time of the read.
    pub(super) cache: VecMap<String, (Content, u64)>,
    /// The open operations. Only the first is sent.
    queue: Vec<(OpId, LocksOp)>,
    /// The number of the first open operation.
    call_number: u64,
    /// When that operation was last sent.
    call_sent: Option<RetryClock>,
}

impl Library {
    pub(super) fn new(ctx: &ChubbyCtx<'_>, params: &ChubbyParams, cell: Vec<NodeId>) -> Library {
        let link = CellLink {
            params: params.clone(),
            master: cell[0],
            cell,
            ticked: ctx.monotonic_clock(),
        };
        let (sessions, clients) = Default::default();
        Library { sessions, clients, last_number: first_number(ctx), link }
    }

    pub(super) fn submit(&mut self, ctx: &mut ChubbyCtx<'_>, id: OpId, op: LocksOp) {
        let session = self.sessions.entry(id.client).or_insert_with(|| {
            self.last_number += 1;
            let mut session =
                ClientSession::new(OpId { client: ctx.me(), number: self.last_number });
            self.clients.insert(session.id, id.client);
            session.keep_alive(ctx, &self.link, false);
            session
        });
        session.queue.push((id, op));
        session.advance(ctx, &self.link);
    }

    pub(super) fn on_reply(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        from: NodeId,
        id: SessionId,
        reply: SessionReply,
    ) {
        let client = self.clients.get(&id);
        let Some(session) = client.and_then(|it| self.sessions.get_mut(it)) else { return };
        match reply {
            SessionReply::Expired => return self.expire(ctx, id),
            SessionReply::Lease { last, .. } if last.0 < session.seen.0 => return,
            SessionReply::Lease { grant, last, notices } => {
                self.link.master = from;
                session.on_notices(ctx, last, notices);
                grant.into_iter().for_each(|grant| session.extend(ctx, &self.link, grant));
                session.keep_alive(ctx, &self.link, false);
            }
            SessionReply::Result { number, ret, cacheable } => {
                if number != session.call_number || session.queue.is_empty() {
                    return;
                }
                // An invalidation may have overtaken the result.
                if let (LocksOp::Read(name), LocksRet::Content(content)) =
                    (&session.queue[0].1, &ret)
                    && let Some((_, version)) = cacheable.filter(|(sent, _)| *sent == session.seen)
                {
                    session.cache.insert(name.clone(), (content.clone(), version));
                }
                session.finish(ctx, ret);
            }
        }
        session.advance(ctx, &self.link);
    }

    pub(super) fn on_tick(&mut self, ctx: &mut ChubbyCtx<'_>) {
        let (now, retry) = (ctx.monotonic_clock(), self.link.params.retry.duration());
        self.link.ticked += retry;
        let (link, mut expired) = (&self.link, Vec::new());
        for session in self.sessions.values_mut() {
            if !session.lease.is_zero() && link.now(ctx) >= session.lease {
                if !std::mem::replace(&mut session.is_in_jeopardy, true) {
                    ctx.reached("jeopardy");
                    session.cache.clear();
                }
                if now >= session.lease + link.params.grace.duration() {
                    expired.push(session.id);
                }
            }
            if now >= session.repeat_at {
                session.keep_alive(ctx, link, true);
            }
            if session.call_sent.is_some_and(|sent| sent.is_due(ctx, retry)) {
                session.send_call(ctx, link, true);
            }
        }
        expired.into_iter().for_each(|id| self.expire(ctx, id));
    }

    /// The next operation of the client opens a new session.
    fn expire(&mut self, ctx: &mut ChubbyCtx<'_>, id: SessionId) {
        let client = self.clients.remove(&id);
        let Some(session) = client.and_then(|it| self.sessions.remove(&it)) else { return };
        ctx.note(|| format!("has lost the session {id}"));
        ctx.deliver(SessionEvent::Expired);
        for (place, (op, _)) in session.queue.into_iter().enumerate() {
            let was_sent = place == 0 && session.call_sent.is_some();
            ctx.answer(op, if was_sent { Answer::Unknown } else { Answer::Rejected });
        }
    }
}

impl CellLink {
    /// The time against which leases are checked.
    fn now(&self, ctx: &ChubbyCtx<'_>) -> Duration {
        let now = ctx.monotonic_clock();
        planted!(self, CoarseTimer => let now = self.ticked);
        now
    }

    fn send(
        &self,
        ctx: &mut ChubbyCtx<'_>,
        session: SessionId,
        request: SessionRequest,
        is_retry: bool,
    ) {
        let random = is_retry.then(|| ctx.rng().pick(&self.cell).copied()).flatten();
        let message = ChubbyMessage::ToMaster(Envelope::new(session, request));
        ctx.send(random.unwrap_or(self.master), message);
    }
}

impl ClientSession {
    fn new(id: SessionId) -> ClientSession {
        ClientSession {
            id,
            lease: Duration::ZERO,
            is_in_jeopardy: false,
            repeat_at: Duration::ZERO,
            seen: NoticeId::default(),
            cache: VecMap::new(),
            queue: Vec::new(),
            call_number: 0,
            call_sent: None,
        }
    }

    fn keep_alive(&mut self, ctx: &mut ChubbyCtx<'_>, link: &CellLink, is_retry: bool) {
        let sent = ctx.monotonic_clock();
        let wait = self.lease.saturating_sub(sent + link.params.margin());
        // The master answers at its first tick after the wait.
        let ticks = if wait.is_zero() { 1 } else { 2 };
        self.repeat_at = sent + wait + ticks * link.params.retry.duration();
        link.send(
            ctx,
            self.id,
            SessionRequest::KeepAlive { sent, wait, seen: self.seen },
            is_retry,
        );
    }

    fn extend(&mut self, ctx: &mut ChubbyCtx<'_>, link: &CellLink, grant: LeaseGrant) {
        let start = grant.sent + grant.held;
        planted!(link, LeaseFromReply => let start = ctx.monotonic_clock());
        self.lease = self.lease.max(start + grant.rest);
        if self.is_in_jeopardy && ctx.monotonic_clock() < self.lease {
            self.is_in_jeopardy = false;
            ctx.reached("safe-again");
        }
    }

    fn on_notices(&mut self, ctx: &mut ChubbyCtx<'_>, last: NoticeId, notices: Vec<Notice>) {
        if last.0 > self.seen.0 {
            self.cache.clear();
            if self.seen.0 > 0 {
                ctx.deliver(SessionEvent::FailedOver);
            }
            self.seen = (last.0, 0);
        }
        let known = notices.len().saturating_sub(last.1.saturating_sub(self.seen.1) as usize);
        self.seen = self.seen.max(last);
        for notice in notices.into_iter().skip(known) {
            match notice {
                Notice::Invalidate(name) => {
                    self.cache.remove(&name).into_iter().for_each(|_| ctx.reached("invalidated"));
                }
                Notice::Changed(name) => ctx.deliver(SessionEvent::Changed(name)),
            }
        }
    }

    /// Answers or sends the first open operation, while the lease is valid.
    fn advance(&mut self, ctx: &mut ChubbyCtx<'_>, link: &CellLink) {
        while let Some((_, op)) = self.queue.first()
            && self.call_sent.is_none()
            && link.now(ctx) < self.lease
        {
            let cached = if let LocksOp::Read(name) = op { self.cache.get(name) } else { None };
            if let Some((content, _)) = cached {
                ctx.reached("cache-hit");
                self.finish(ctx, LocksRet::Content(content.clone()));
            } else if *op == LocksOp::KeepAlive {
                self.finish(ctx, LocksRet::Done);
            } else {
                self.send_call(ctx, link, false);
            }
        }
    }

    fn send_call(&mut self, ctx: &mut ChubbyCtx<'_>, link: &CellLink, is_retry: bool) {
        self.call_sent = Some(RetryClock::start(ctx));
        link.send(
            ctx,
            self.id,
            SessionRequest::Call(self.call_number, self.queue[0].1.clone()),
            is_retry,
        );
    }

    fn finish(&mut self, ctx: &mut ChubbyCtx<'_>, ret: LocksRet) {
        ctx.reply(self.queue.remove(0).0, ret);
        self.call_number += 1;
        self.call_sent = None;
    }
}
