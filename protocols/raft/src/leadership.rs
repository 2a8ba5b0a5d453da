//! Keeping and giving up leadership: heartbeats, stepping down, and leadership transfer.
//!
//! In a transfer (thesis, section 3.10), the leader refuses new requests, brings the target up to
//! date, and sends it TimeoutNow. The other hosts vote although they have an active leader. The
//! leader aborts the transfer after an election timeout, but a late TimeoutNow may still trigger an
//! election.
//!
//! In a partial network failure, a leader may keep its quorum but lose contact with one voter. That
//! voter then receives no entries or cannot serve reads. If another follower can reach both hosts,
//! the leader transfers leadership to that follower. Jensen, Howard and Mortier describe such
//! failures in "Examining Raft's behaviour during partial network failures", HAOC 2021. The
//! transfer is our own addition.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_services::log::LogRet;
use seedbed_sim::{Answer, NodeId, OpId};
use serde::Serialize;

use crate::bugs::{self, Bug};
use crate::election::Cause;
use crate::message::Message;
use crate::metrics;
use crate::node::{Ctx, Leader, Raft, Timer};

/// A sync counts as stalled after this multiple of the longest election timeout. Shorter latency
/// spikes cause no election. The limit leaves time to elect a new leader within the liveness bound
/// of ten timeouts.
const ELECTION_TIMEOUTS_UNTIL_STALLED: u32 = 4;

/// After this multiple, a stalled leader steps down even if it hears too few followers to be sure
/// of a successor.
const ELECTION_TIMEOUTS_UNTIL_HUNG: u32 = 8;

/// Heartbeats.
impl Raft {
    pub(crate) fn on_heartbeat_timer(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat());
        // Skipping is safe because the network may drop any heartbeat.
        if ctx.buggify("skip-heartbeat") {
            return;
        }
        let now = ctx.monotonic_clock();

        // Thesis, section 6.2: a leader that cannot reach a majority steps down. Otherwise it would
        // keep its clients waiting, while another leader may already exist.
        if self.has_lost_quorum(now) {
            ctx.reached(metrics::QUORUM_LOST);
            self.note(ctx, || "loses contact with the majority".to_owned());
            self.abort_transfer(ctx);
            return self.become_follower(ctx, None);
        }

        // Heartbeats do not wait for the disk, so only the leader can notice that its disk hangs.
        if let Some(age) = &mut self.leader_mut().sync_age {
            *age = age.saturating_add(1);
            if self.should_yield_to_stall() {
                self.note(ctx, || "detects a disk stall".to_owned());
                self.is_disk_stalled = true;
                self.abort_transfer(ctx);
                self.send_timeout_now_to_best_voter(ctx);
                return self.become_follower(ctx, None);
            }
        }

        // Section 5.2: heartbeats keep the followers from starting an election. They also repair
        // losses. The leader repeats TimeoutNow, probes and snapshot chunks, and a follower that
        // has missed entries rejects the heartbeat.
        self.expire_transfer(ctx, now);
        self.send_timeout_now_if_ready(ctx);
        let timeout = self.params.election_timeout_min();
        for progress in &mut self.leader_mut().progress {
            progress.throttle.on_heartbeat(now, timeout);
            progress.on_heartbeat();
        }
        self.send_heartbeats(ctx);
        for slot in 0..self.leader_mut().progress.len() {
            self.send_chunk(ctx, slot);
        }
    }

    /// Steps down after a failed transfer, which leaves no lease for the rest of the term.
    pub fn resign_if_lease_is_lost(&mut self, ctx: &mut Ctx<'_>) {
        let Some(leader) = self.as_leader() else { return };
        if leader.has_sent_timeout_now && leader.transfer.is_none() {
            self.note(ctx, || "needs a new term to get a lease again".to_owned());
            self.become_follower(ctx, None);
        }
    }

    /// Whether no majority has confirmed a round for a whole election timeout.
    fn has_lost_quorum(&self, now: Duration) -> bool {
        planted!(self, DeafLeaderStays => return false);
        let Some(leader) = self.as_leader() else { return false };
        let silence = now.saturating_sub(leader.rounds.confirmed_at());
        self.params.check_quorum && silence > self.params.election_timeout_max()
    }

    /// Whether the leader should step down because its sync has stalled.
    fn should_yield_to_stall(&self) -> bool {
        planted!(self, StalledLeaderStays => return false);
        let Some(leader @ &Leader { sync_age: Some(age), .. }) = self.as_leader() else {
            return false;
        };
        let waited = self.params.heartbeat() * age;
        let timeout = self.params.election_timeout_max();
        if !self.params.check_quorum || waited <= timeout * ELECTION_TIMEOUTS_UNTIL_STALLED {
            return false;
        }
        // A successor needs a majority without this host, whose vote would wait for the disk.
        if waited <= timeout * ELECTION_TIMEOUTS_UNTIL_HUNG {
            // Silent voters may be down. A slow leader is then better than none.
            self.members().is_quorum(|host| self.is_silent(leader, host) == Some(false))
        } else {
            // They may also be cut off from this leader alone. They cannot elect a successor while
            // its heartbeats make the other followers ignore candidates.
            self.members().is_quorum(|host| leader.progress_of(host).is_some())
        }
    }

    /// Whether a follower has not replied for an election timeout. `None` for other hosts.
    fn is_silent(&self, leader: &Leader, host: NodeId) -> Option<bool> {
        let silence = self.params.heartbeat() * leader.progress_of(host)?.missed_heartbeats;
        Some(silence >= self.params.election_timeout_max())
    }

    /// Starts a round and sends a heartbeat to every follower.
    pub(crate) fn send_heartbeats(&mut self, ctx: &mut Ctx<'_>) {
        if self.is_blocked_by_disk() {
            return;
        }
        let timeout = self.params.election_timeout_max();
        self.leader_mut().rounds.begin(ctx.monotonic_clock(), timeout);
        planted!(self, RoundsForgotten => self.leader_mut().rounds.keep_latest(64));
        for slot in 0..self.leader_mut().progress.len() {
            self.send_append(ctx, slot, 0);
        }
        // A sole voter confirms the round by itself.
        self.confirm_rounds(ctx);
    }
}

/// Stepping down.
impl Raft {
    /// Answers the pending requests of a deposed leader.
    pub(crate) fn finish_pending_requests(&mut self, ctx: &mut Ctx<'_>, deposed: Leader) {
        assert!(!self.is_leader(), "a leader keeps its requests");
        // A read has no effect, so the client can safely repeat it elsewhere.
        for read in deposed.reads {
            read.redirect(ctx);
        }
        if let Some(change) = deposed.change {
            change.abort(ctx);
        }
        // Stepping down completes a transfer.
        if let Some(Transfer { client: Some(client), .. }) = deposed.transfer {
            ctx.reply(client, LogRet::Done);
        }
        planted!(self, ProgressSurvivesLeadership => bugs::keep_progress(self, deposed.progress));
        planted!(self, WaitersByIndex => return bugs::keep_waiters(self, deposed.writes));
        planted!(self, DeposedOperationsFailed => return bugs::redirect_all(ctx, deposed.writes));
        // A write has not failed: the next leader may have its entry, and commit it.
        for write in deposed.writes {
            ctx.answer(write.client, Answer::Unknown);
        }
    }
}

/// A leadership transfer in progress.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Transfer {
    pub(crate) target: NodeId,
    /// The start time, on the monotonic clock.
    pub(crate) started_at: Duration,
    /// The operator's request, if there is one.
    pub(crate) client: Option<OpId>,
}

/// Leadership transfer (thesis, section 3.10).
impl Raft {
    pub(crate) fn on_transfer_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, target: NodeId) {
        if target == ctx.me() {
            return ctx.reply(id, LogRet::Done);
        }
        let is_transferring = self.leader_mut().transfer.is_some();
        if is_transferring || !self.members().is_voter(target) {
            return ctx.try_elsewhere(id, None);
        }
        self.begin_transfer(ctx, target, Some(id));
    }

    /// The follower `from` reports that `voter` cannot communicate with this leader.
    pub(crate) fn on_unreachable_voter(&mut self, ctx: &mut Ctx<'_>, from: NodeId, voter: NodeId) {
        let Some(leader) = self.as_leader() else { return };
        let are_both_voters = self.members().is_voter(voter) && self.members().is_voter(from);
        let Some(slot) = leader.slot_of(voter) else { return };
        // The report may be old, so the leader checks it against its own records.
        let progress = &leader.progress[slot];
        let silence = self.params.heartbeat() * progress.missed_heartbeats;
        let patience = self.params.election_timeout_max() * progress.throttle.patience();
        if are_both_voters && silence >= patience && leader.transfer.is_none() {
            self.leader_mut().progress[slot].throttle.back_off();
            self.begin_transfer(ctx, from, None);
        }
    }

    /// Step 1: the leader stops accepting appends, so that the target can catch up.
    fn begin_transfer(&mut self, ctx: &mut Ctx<'_>, target: NodeId, client: Option<OpId>) {
        assert!(self.members().is_voter(target), "only a voter can take over");
        assert_ne!(target, ctx.me(), "a transfer needs another host");
        let started_at = ctx.monotonic_clock();
        let leader = self.leader_mut();
        assert!(leader.transfer.is_none(), "only one transfer runs at a time");
        leader.transfer = Some(Transfer { target, started_at, client });
        self.note(ctx, || {
            format!("starts a leadership transfer to {target} and suspends client appends")
        });
        self.send_timeout_now_if_ready(ctx);
    }

    /// Steps 2 and 3: the leader sends TimeoutNow once the target has the whole log. No voter's log
    /// is then more up-to-date than the target's.
    pub(crate) fn send_timeout_now_if_ready(&mut self, ctx: &mut Ctx<'_>) {
        let last_index = self.log.last_index();
        let leader = self.leader_mut();
        let Some(Transfer { target, .. }) = leader.transfer else { return };
        if leader.progress_of(target).is_some_and(|progress| progress.matched == last_index) {
            self.send_timeout_now(ctx, target);
        }
    }

    /// Before stepping down, the leader sends TimeoutNow to its most up-to-date voter. The cluster
    /// then need not wait for an election timeout.
    pub(crate) fn send_timeout_now_to_best_voter(&mut self, ctx: &mut Ctx<'_>) {
        let Some(leader) = self.as_leader() else { return };
        let members = self.members();
        let voters = leader.progress.iter().filter(|progress| members.is_voter(progress.host));
        if let Some(best) = voters.max_by_key(|progress| progress.matched) {
            self.send_timeout_now(ctx, best.host);
        }
    }

    fn send_timeout_now(&mut self, ctx: &mut Ctx<'_>, target: NodeId) {
        assert_ne!(target, ctx.me(), "a leader cannot succeed itself");
        // This also ends the lease; see `lease_until`.
        self.leader_mut().has_sent_timeout_now = true;
        ctx.reached(metrics::LEADERSHIP_HANDED_OVER);
        ctx.send(target, Message::TimeoutNow { term: self.term });
    }

    /// The target campaigns at once. It skips the pre-vote, which the other hosts would refuse.
    pub(crate) fn on_timeout_now(&mut self, ctx: &mut Ctx<'_>) {
        if self.may_campaign(ctx.me()) {
            self.become_candidate(ctx, Cause::Transfer);
        }
    }

    /// The target may have failed. After an election timeout, the leader accepts appends again.
    fn expire_transfer(&mut self, ctx: &mut Ctx<'_>, now: Duration) {
        planted!(self, HandoverWithoutEnd => return);
        let Some(Transfer { started_at, .. }) = self.leader_mut().transfer else { return };
        if now.saturating_sub(started_at) > self.params.election_timeout_max() {
            self.abort_transfer(ctx);
        }
    }

    fn abort_transfer(&mut self, ctx: &mut Ctx<'_>) {
        let Some(transfer) = self.leader_mut().transfer.take() else { return };
        self.note(ctx, || format!("aborts the leadership transfer to {}", transfer.target));
        // The outcome is unknown, because TimeoutNow may still reach the target.
        if let Some(client) = transfer.client {
            ctx.answer(client, Answer::Unknown);
        }
    }
}
