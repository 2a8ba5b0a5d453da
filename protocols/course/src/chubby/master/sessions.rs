//! The master's side of a session: its lease, and the notices that travel with it (section 2.8).

use std::time::Duration;

use seedbed_common::parts::lease::lease_with_drift;
use seedbed_common::planted;
use seedbed_raft::Term;
use seedbed_sim::VecSet;
use serde::Serialize;

use super::{MasterStep, send_to_library};
use crate::chubby::cell::{CellCommand, SessionId};
use crate::chubby::message::{KeepAlive, LeaseGrant, Notice, NoticeId, SessionReply};
use crate::chubby::{Bug, ChubbyCtx};

/// The master's record of one session.
#[derive(Debug, Default, Serialize)]
pub(super) struct SessionLease {
    /// The end of the lease. Invariant: the library's own lease does not end later.
    until: Duration,
    /// True once the lease has ended, and the master has proposed `Expire`.
    is_expiring: bool,
    /// The `keep-alive` that the master has not yet answered.
    held: Option<HeldKeepAlive>,
    /// The files that the library may have cached, and for which it has no invalidation yet.
    pub cached: VecSet<String>,
    /// True until the library has seen this epoch. It may cache any file from the old master.
    has_old_cache: bool,
    /// The notices that the library has not confirmed, oldest first.
    unconfirmed: Vec<Notice>,
    /// The number of the newest notice.
    pub last_notice: u64,
}

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct HeldKeepAlive {
    /// On the library's clock.
    sent: Duration,
    arrived: Duration,
    /// The time to answer, unless there is a notice before.
    due: Duration,
}

impl SessionLease {
    /// The lease of a session that an earlier master has opened.
    pub fn inherited(until: Duration) -> SessionLease {
        SessionLease { until, has_old_cache: true, ..SessionLease::default() }
    }

    /// Whether the library may still use a cached copy of a file that is about to change.
    pub fn may_use_old_copy(&self, file: &str) -> bool {
        // The library's lease has ended too, and it does not use its cache without one.
        if self.is_expiring {
            return false;
        }
        let invalidates_file =
            |notice: &Notice| matches!(notice, Notice::Invalidate(name) if name == file);
        self.has_old_cache || self.unconfirmed.iter().any(invalidates_file)
    }

    /// Whether the library has yet to confirm the epoch or a notice.
    fn awaits_confirmation(&self) -> bool {
        self.has_old_cache || !self.unconfirmed.is_empty()
    }

    /// Drops the notices that the library has seen. Notices of another epoch do not count.
    fn confirm(&mut self, epoch: Term, seen: NoticeId) {
        if seen.epoch != epoch {
            return;
        }
        self.has_old_cache = false;
        let unseen = (self.last_notice - seen.number) as usize;
        let confirmed = self.unconfirmed.len().saturating_sub(unseen);
        self.unconfirmed.drain(..confirmed);
    }
}

impl MasterStep<'_> {
    pub(super) fn on_keep_alive(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        session: SessionId,
        KeepAlive { sent, wait, seen }: KeepAlive,
    ) {
        let now = ctx.monotonic_clock();
        // The first `keep-alive` opens the session.
        if !self.state.leases.contains_key(&session) {
            self.state.proposals.push(CellCommand::Open(session));
            let until = now + self.params.longest_lease();
            self.state.leases.insert(session, SessionLease { until, ..SessionLease::default() });
        }
        let Some(lease) = self.state.leases.get_mut(&session) else { return };
        planted!(self, OldEpochConfirms => lease.has_old_cache = false);
        lease.confirm(self.state.epoch, seen);

        // Section 2.8: the master holds the request until the lease is nearly over. An idle session
        // thus costs one call for each lease. A delayed request must not replace a newer one.
        if lease.held.is_none_or(|held| held.sent < sent) {
            lease.held = Some(HeldKeepAlive { sent, arrived: now, due: now + wait });
        }
        if wait.is_zero() || lease.awaits_confirmation() {
            self.answer_keep_alive(ctx, session);
        }
    }

    /// Sends the unconfirmed notices, and extends the lease if a `keep-alive` is waiting.
    ///
    /// Section 2.8: both travel in one message. A library therefore never gets a longer lease
    /// without also getting all earlier invalidations.
    pub(super) fn answer_keep_alive(&mut self, ctx: &mut ChubbyCtx<'_>, session: SessionId) {
        let Some(lease) = self.state.leases.get_mut(&session) else { return };
        // A new master would not honour the lease of a session that is not yet in the log.
        let is_open = self.cell.sessions.contains_key(&session);
        if !is_open || lease.is_expiring {
            return;
        }

        // Without the master lease there may be a newer master, which would not know of this grant.
        let mut grant = None;
        if self.has_master_lease
            && let Some(request) = lease.held.take()
        {
            let now = ctx.monotonic_clock();
            let length = self.params.longest_lease();
            // The master counts a little longer, in case its clock runs faster than the library's.
            let until = now + lease_with_drift(length);
            assert!(until >= lease.until, "the master may extend a lease, but never shorten it");
            lease.until = until;
            grant = Some(LeaseGrant { sent: request.sent, held: now - request.arrived, length });
        }

        if grant.is_some() || lease.awaits_confirmation() {
            let last = NoticeId { epoch: self.state.epoch, number: lease.last_notice };
            let notices = lease.unconfirmed.clone();
            send_to_library(ctx, session, SessionReply::Lease { grant, last, notices });
        }
    }

    /// Sends a notice. Section 2.8: the master answers a `keep-alive` early for this purpose.
    pub(super) fn notify(&mut self, ctx: &mut ChubbyCtx<'_>, session: SessionId, notice: Notice) {
        let Some(lease) = self.state.leases.get_mut(&session) else { return };
        lease.unconfirmed.push(notice);
        lease.last_notice += 1;
        assert!(lease.unconfirmed.len() as u64 <= lease.last_notice, "each notice has a number");
        self.answer_keep_alive(ctx, session);
    }

    /// Expires the sessions whose lease has ended, answers the requests that are due, and repeats
    /// unconfirmed notices.
    pub(super) fn check_leases(&mut self, ctx: &mut ChubbyCtx<'_>) {
        let now = ctx.monotonic_clock();
        let mut to_answer = Vec::new();
        for (session, lease) in &mut self.state.leases {
            if lease.is_expiring {
                continue;
            }
            // Section 2.8: the lease is the master's promise not to end the session earlier.
            if now >= lease.until {
                lease.is_expiring = true;
                self.state.proposals.push(CellCommand::Expire(*session));
            } else if lease.awaits_confirmation() || lease.held.is_some_and(|held| now >= held.due)
            {
                to_answer.push(*session);
            }
        }
        for session in to_answer {
            self.answer_keep_alive(ctx, session);
        }
    }

    /// Forgets a session that the cell has ended. Its library learns of that at its next request.
    pub(super) fn on_expired(&mut self, ctx: &mut ChubbyCtx<'_>, session: SessionId) {
        ctx.reached("session-expired");
        ctx.note(|| format!("expires the session {session}"));
        self.state.leases.remove(&session);
        // The cell would ignore these writes, so their files would never be cacheable again.
        self.state.pending_writes.retain(|write| !write.belongs_to(session));
    }
}
