//! The master: leases, cache invalidation and events. None of this state is replicated.

use std::time::Duration;

use seedbed_common::parts::lease::lease_with_drift;
use seedbed_common::planted;
use seedbed_raft::Term;
use seedbed_sim::{VecMap, VecSet};
use serde::Serialize;

use super::cell::{Cell, CellCommand, CellEffect, SessionId, written_file};
use super::node::{LeaseGrant, Notice, NoticeId, SessionReply, SessionRequest};
use super::{Bug, Chubby, ChubbyCtx, ChubbyMessage, ChubbyParams};
use crate::locks::{LocksOp, LocksRet};

/// The state of a master in one epoch. Times are on its monotonic clock.
#[derive(Debug, Default, Serialize)]
pub(super) struct CellMaster {
    epoch: Term,
    leases: VecMap<SessionId, SessionLease>,
    /// The changes of files that are not yet applied, and whether they are in the log. No library
    /// may cache such a file.
    writes: Vec<(CellCommand, bool)>,
    /// The end of each lock-delay, by file and version. `Duration::MAX` once it is in the log.
    delays: VecMap<(String, u64), Duration>,
    /// The commands that are not yet in the log. Raft refuses them during a leadership transfer.
    proposals: Vec<CellCommand>,
}

#[derive(Debug, Default, Serialize)]
struct SessionLease {
    until: Duration,
    /// Set once `Expire` is in the log.
    is_expiring: bool,
    held: Option<HeldKeepAlive>,
    /// The files that the library may have cached.
    cached: VecSet<String>,
    /// True until the library has seen this epoch, and so has emptied its cache.
    has_old_cache: bool,
    /// The unconfirmed notices. The last one has the number `sent`.
    notices: Vec<Notice>,
    sent: u64,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct HeldKeepAlive {
    /// On the library's clock.
    sent: Duration,
    arrived: Duration,
    due: Duration,
}

/// A master during one step.
pub(super) struct MasterStep<'a> {
    state: &'a mut CellMaster,
    cell: &'a Cell,
    params: &'a ChubbyParams,
    /// Whether Raft's lease excludes a newer master.
    has_lease: bool,
}

impl Chubby {
    /// Takes or gives up the role of master, and handles the commands that Raft has applied.
    pub(super) fn after_raft(&mut self, ctx: &mut ChubbyCtx<'_>) {
        let epoch = self.groups.replicas().get(&0).and_then(|replica| replica.leading_term());
        if epoch != self.master.as_ref().map(|master| master.epoch) {
            self.master = epoch.map(|epoch| CellMaster { epoch, ..CellMaster::default() });
            self.serve(ctx, |master, ctx| master.take_over(ctx));
        } else if epoch.is_some() {
            for (_, effect) in self.groups.effects().to_vec() {
                self.serve(ctx, |master, ctx| master.on_applied(ctx, effect));
            }
        }
    }

    /// Runs `handle` if this host is the master.
    pub(super) fn serve(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        handle: impl FnOnce(&mut MasterStep<'_>, &mut ChubbyCtx<'_>),
    ) {
        let Some((state, replica)) = self.master.as_mut().zip(self.groups.replicas().get(&0))
        else {
            return;
        };
        let has_lease = replica.raft.lease_until() > Some(ctx.monotonic_clock());
        let (cell, params) = (&replica.machine, &self.params);
        let mut step = MasterStep { state, cell, params, has_lease };
        handle(&mut step, ctx);
        step.release_writes();
        state.proposals.retain(|command| !self.groups.propose(ctx, 0, command));
    }
}

impl MasterStep<'_> {
    fn take_over(&mut self, ctx: &mut ChubbyCtx<'_>) {
        let longest = lease_with_drift(self.params.longest_lease());
        planted!(self, OldLeasesIgnored => let longest = 2 * self.params.retry.duration());
        for id in self.cell.sessions.keys() {
            ctx.reached("failed-over");
            let until = ctx.monotonic_clock() + longest;
            let lease = SessionLease { until, has_old_cache: true, ..SessionLease::default() };
            self.state.leases.insert(*id, lease);
            self.answer(ctx, *id);
        }
    }

    pub(super) fn on_request(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        id: SessionId,
        request: SessionRequest,
    ) {
        if self.cell.expired.contains(&id) {
            return send(ctx, id, SessionReply::Expired);
        }
        let (now, epoch) = (ctx.monotonic_clock(), self.state.epoch);
        match request {
            SessionRequest::KeepAlive { sent, wait, seen } => {
                let lease = self.state.leases.entry(id).or_insert_with(|| {
                    self.state.proposals.push(CellCommand::Open(id));
                    let until = now + self.params.longest_lease();
                    SessionLease { until, ..SessionLease::default() }
                });
                lease.confirm(epoch, seen);
                if lease.held.is_none_or(|held| held.sent < sent) {
                    lease.held = Some(HeldKeepAlive { sent, arrived: now, due: now + wait });
                }
                if wait.is_zero() || lease.has_news() {
                    self.answer(ctx, id);
                }
            }
            SessionRequest::Call(number, op) if self.has_lease => self.call(ctx, id, number, op),
            SessionRequest::Call(..) => {}
        }
    }

    fn call(&mut self, ctx: &mut ChubbyCtx<'_>, id: SessionId, number: u64, op: LocksOp) {
        let Some((lease, record)) = self.state.leases.get_mut(&id).zip(self.cell.sessions.get(&id))
        else {
            return;
        };
        let mut cacheable = None;
        let ret = match (&op, &record.last) {
            (_, Some((last, ret))) if *last == number => ret.clone(),
            (LocksOp::List(prefix), _) => LocksRet::Listed(self.cell.list(prefix)),
            (LocksOp::Read(name), _) => {
                let (content, is_permanent) = self.cell.read(name);
                if is_permanent && self.state.writes.iter().all(|it| file_of(&it.0) != Some(name)) {
                    lease.cached.insert(name.clone());
                    cacheable = Some(((self.state.epoch, lease.sent), self.cell.version));
                }
                LocksRet::Content(content)
            }
            _ => return self.begin_change(ctx, CellCommand::Call(id, number, op)),
        };
        send(ctx, id, SessionReply::Result { number, ret, cacheable });
    }

    fn begin_change(&mut self, ctx: &mut ChubbyCtx<'_>, command: CellCommand) {
        let Some(name) = file_of(&command) else { return self.state.proposals.push(command) };
        if self.state.writes.iter().all(|(other, _)| *other != command) {
            let cachers = self.state.leases.iter_mut();
            let cachers = cachers.filter_map(|(id, it)| it.cached.remove(name).then_some(*id));
            for id in cachers.collect::<Vec<_>>() {
                self.notify(ctx, id, Notice::Invalidate(name.clone()));
            }
            self.state.writes.push((command, false));
        }
    }

    /// Logs the changes whose files no library can have in its cache.
    fn release_writes(&mut self) {
        for (command, is_logged) in self.state.writes.iter_mut().filter(|it| !it.1) {
            let file = file_of(command);
            let is_mine = |it: &Notice| matches!(it, Notice::Invalidate(of) if file == Some(of));
            let mut leases = self.state.leases.values().filter(|lease| !lease.is_expiring);
            let is_cached = leases.any(|it| it.has_old_cache || it.notices.iter().any(is_mine));
            planted!(self, WriteBeforeInvalidation => let is_cached = false);
            *is_logged = !is_cached;
            self.state.proposals.extend(is_logged.then(|| command.clone()));
        }
    }

    fn on_applied(&mut self, ctx: &mut ChubbyCtx<'_>, effect: CellEffect) {
        self.state.writes.retain(|(command, _)| *command != effect.command);
        match effect.command {
            CellCommand::Open(id) => self.answer(ctx, id),
            CellCommand::Expire(id) => {
                ctx.reached("session-expired");
                ctx.note(|| format!("expires the session {id}"));
                self.state.leases.remove(&id);
                // The cell ignores these commands without an effect.
                self.state
                    .writes
                    .retain(|it| !matches!(it.0, CellCommand::Call(of, ..) if of == id));
            }
            CellCommand::Call(id, ..) => {
                if let Some((number, ret)) =
                    self.cell.sessions.get(&id).and_then(|it| it.last.clone())
                {
                    send(ctx, id, SessionReply::Result { number, ret, cacheable: None });
                }
            }
            CellCommand::EndDelay(..) => {}
        }
        for name in &effect.changed {
            for (id, record) in self.cell.sessions.iter() {
                if record.watches.iter().any(|prefix| name.starts_with(prefix)) {
                    self.notify(ctx, *id, Notice::Changed(name.clone()));
                }
            }
        }
    }

    pub(super) fn on_tick(&mut self, ctx: &mut ChubbyCtx<'_>) {
        let (now, mut due) = (ctx.monotonic_clock(), Vec::new());
        for (id, lease) in self.state.leases.iter_mut().filter(|(_, it)| !it.is_expiring) {
            if now >= lease.until {
                lease.is_expiring = true;
                self.state.proposals.push(CellCommand::Expire(*id));
            } else if lease.has_news() || lease.held.is_some_and(|held| now >= held.due) {
                due.push(*id);
            }
        }
        due.into_iter().for_each(|id| self.answer(ctx, id));
        self.state.delays.retain(|(name, since), _| self.cell.delayed.get(name) == Some(since));
        for (name, &since) in &self.cell.delayed {
            let end = now + self.params.lock_delay.duration();
            let end = self.state.delays.entry((name.clone(), since)).or_insert(end);
            if now >= *end {
                *end = Duration::MAX;
                self.state.proposals.push(CellCommand::EndDelay(name.clone(), since));
            }
        }
    }

    fn notify(&mut self, ctx: &mut ChubbyCtx<'_>, id: SessionId, notice: Notice) {
        let Some(lease) = self.state.leases.get_mut(&id) else { return };
        lease.notices.push(notice);
        lease.sent += 1;
        self.answer(ctx, id);
    }

    /// Sends the unconfirmed notices, and extends the lease if a `keep-alive` is waiting. A library
    /// therefore never gets a longer lease without all earlier invalidations.
    fn answer(&mut self, ctx: &mut ChubbyCtx<'_>, id: SessionId) {
        let is_open = self.cell.sessions.contains_key(&id);
        let Some(lease) = self.state.leases.get_mut(&id).filter(|it| is_open && !it.is_expiring)
        else {
            return;
        };
        let (now, rest) = (ctx.monotonic_clock(), self.params.longest_lease());
        let grant = lease.held.take_if(|_| self.has_lease).map(|held| {
            lease.until = now + lease_with_drift(rest);
            LeaseGrant { sent: held.sent, held: now - held.arrived, rest }
        });
        if grant.is_some() || lease.has_news() {
            let (last, notices) = ((self.state.epoch, lease.sent), lease.notices.clone());
            send(ctx, id, SessionReply::Lease { grant, last, notices });
        }
    }
}

impl SessionLease {
    fn has_news(&self) -> bool {
        self.has_old_cache || !self.notices.is_empty()
    }

    fn confirm(&mut self, epoch: Term, seen: NoticeId) {
        if seen.0 == epoch {
            self.has_old_cache = false;
            let unconfirmed = (self.sent - seen.1) as usize;
            self.notices.drain(..self.notices.len().saturating_sub(unconfirmed));
        }
    }
}

fn file_of(command: &CellCommand) -> Option<&String> {
    if let CellCommand::Call(_, _, op) = command { written_file(op) } else { None }
}

fn send(ctx: &mut ChubbyCtx<'_>, id: SessionId, reply: SessionReply) {
    ctx.send(id.client, ChubbyMessage::ToLibrary(id, reply));
}
