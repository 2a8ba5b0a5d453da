//! Keeping and giving up leadership: heartbeats, stepping down, and leadership transfer.
//!
//! In a transfer (`handover`; thesis, section 3.10), the leader refuses new requests, brings the
//! target up to date, and sends it TimeoutNow. The other hosts vote although they have an active
//! leader. The leader aborts the transfer after an election timeout, but a late TimeoutNow may
//! still trigger an election.
//!
//! In a partial network failure, a leader may keep its quorum but lose contact with one voter. That
//! voter then receives no entries or cannot serve reads. If another follower can reach both hosts,
//! the leader transfers leadership to that follower. Jensen, Howard and Mortier describe such
//! failures in "Examining Raft's behaviour during partial network failures", HAOC 2021. The
//! transfer is our own addition.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::planted;
use seedbed_common::services::log::LogRet;
use seedbed_sim::{Answer, NodeId, OpId};
use serde::Serialize;

use super::bugs::{self, Bug};
use super::message::Message;
use super::metrics;
use super::node::{Ctx, Leader, Raft, Timer};

/// A sync counts as stalled after this multiple of the longest election timeout. Shorter latency
/// spikes cause no election. The limit leaves time to elect a new leader within the liveness bound
/// of ten timeouts.
const ELECTION_TIMEOUTS_UNTIL_STALLED: u32 = 4;

/// Heartbeats.
impl Raft {
    /// Heartbeats also trigger retransmission: a reply shows which entries the follower lacks.
    pub(super) fn on_heartbeat_timer(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat());
        // Skipping is safe because the network may drop any heartbeat.
        if ctx.buggify("skip-heartbeat") {
            return;
        }
        let now = ctx.monotonic_clock();
        let timeout = self.params.election_timeout().1;
        let heard = now.saturating_sub(self.leader_mut().rounds.confirmed_at());
        let lost_quorum = self.params.check_quorum && heard > timeout;
        planted!(self, DeafLeaderStays => let lost_quorum = false);
        if lost_quorum {
            // Thesis, section 6.2: step down, so that clients look for a newer leader.
            ctx.reached(metrics::QUORUM_LOST);
            ctx.note(|| "loses contact with the majority".to_owned());
            self.abort_handover(ctx, |_| true);
            return self.become_follower(ctx, None);
        }
        if let Some(age) = &mut self.leader_mut().sync_age {
            *age = age.saturating_add(1);
            if self.needs_replacement() {
                ctx.note(|| "detects a disk stall".to_owned());
                self.stalled = true;
                self.abort_handover(ctx, |_| true);
                self.hand_over_to_best_voter(ctx);
                return self.become_follower(ctx, None);
            }
        }
        self.expire_handover(ctx, now);
        // TimeoutNow may have been lost.
        self.hand_over_if_ready(ctx);
        for progress in &mut self.leader_mut().progress {
            progress.on_heartbeat();
        }
        self.send_heartbeats(ctx);
        for slot in 0..self.leader_mut().progress.len() {
            self.send_chunk(ctx, slot);
        }
    }

    /// Whether the leader should step down because its sync has stalled. The responding followers
    /// must form a majority by themselves. Otherwise an election would also wait for the stalled
    /// disk.
    fn needs_replacement(&self) -> bool {
        planted!(self, StalledLeaderStays => return false);
        let Some(leader @ Leader { sync_age: Some(age), .. }) = self.as_leader() else {
            return false;
        };
        let (heartbeat, timeout) = (self.params.heartbeat(), self.params.election_timeout().1);
        let responds =
            |host| leader.progress_of(host).is_some_and(|it| heartbeat * it.silent < timeout);
        self.params.check_quorum
            && heartbeat * *age > timeout * ELECTION_TIMEOUTS_UNTIL_STALLED
            && self.members().is_quorum(responds)
    }

    /// Starts a round and sends a heartbeat to every follower.
    pub(super) fn send_heartbeats(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.monotonic_clock();
        self.leader_mut().rounds.begin(now);
        for slot in 0..self.leader_mut().progress.len() {
            self.send_append(ctx, slot, 0);
        }
        // A sole voter confirms the round by itself.
        self.confirm_rounds(ctx);
    }
}

/// The maximum number of unconfirmed rounds that a leader tracks. Dropping the oldest is safe,
/// because confirming a round also confirms all earlier ones.
const OPEN_MAX: usize = 64;

/// The heartbeat rounds of one term. Times are on the leader's monotonic clock.
///
/// Every AppendEntries carries the current round number, and the reply echoes it. Replies from a
/// quorum prove that no newer leader existed when that round started. Reads, leases and
/// `check_quorum` rely on this.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Rounds {
    current: u64,
    /// The unconfirmed rounds, with their start times.
    open: VecDeque<(u64, Duration)>,
    confirmed: u64,
    /// The start time of the latest confirmed round.
    confirmed_at: Duration,
}

impl Rounds {
    /// Starts tracking rounds for a leader elected at time `now`. The election itself counts as
    /// contact with a quorum.
    pub(super) fn new(now: Duration) -> Self {
        Rounds { current: 0, open: VecDeque::new(), confirmed: 0, confirmed_at: now }
    }

    #[inline]
    pub(super) fn current(&self) -> u64 {
        self.current
    }

    /// Begins the next round; returns its number.
    pub(super) fn begin(&mut self, now: Duration) -> u64 {
        self.current += 1;
        if self.open.len() == OPEN_MAX {
            self.open.pop_front();
        }
        self.open.push_back((self.current, now));
        self.current
    }

    /// Records that a quorum has acknowledged `round`. Returns whether the confirmed round
    /// advanced.
    pub(super) fn confirm(&mut self, round: u64) -> bool {
        let advanced = round > self.confirmed;
        while let Some((_, began)) = self.open.front().filter(|(open, _)| *open <= round) {
            self.confirmed_at = *began;
            self.open.pop_front();
        }
        self.confirmed = self.confirmed.max(round);
        advanced
    }

    pub(super) fn confirmed(&self) -> u64 {
        self.confirmed
    }

    /// The start time of the latest confirmed round. No newer leader existed at that time.
    pub(super) fn confirmed_at(&self) -> Duration {
        self.confirmed_at
    }
}

/// Stepping down.
impl Raft {
    /// Answers the pending requests of a deposed leader. Writes must not be reported as failed,
    /// because a later leader may commit them.
    pub(super) fn finish_pending_requests(&mut self, ctx: &mut Ctx<'_>, deposed: Leader) {
        for read in deposed.reads {
            read.redirect(ctx);
        }
        if let Some(change) = deposed.change {
            change.abort(ctx);
        }
        if let Some(Handover { client: Some(client), .. }) = deposed.handover {
            ctx.reply(client, LogRet::Done);
        }
        planted!(self, ProgressSurvivesLeadership => self.remembered = deposed.progress);
        planted!(self, WaitersByIndex => return bugs::keep_waiters(self, deposed.waiting));
        planted!(self, DeposedOperationsFailed => return bugs::redirect_all(ctx, deposed.waiting));
        for (_, id) in deposed.waiting {
            ctx.answer(id, Answer::Unknown);
        }
    }
}

/// A leadership transfer in progress.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Handover {
    pub(super) to: NodeId,
    /// The start time, on the monotonic clock.
    since: Duration,
    /// The operator's request, if there is one.
    pub(super) client: Option<OpId>,
}

impl Raft {
    pub(super) fn on_lead_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, to: NodeId) {
        if to == ctx.me() {
            return ctx.reply(id, LogRet::Done);
        }
        if !self.members().is_voter(to) || self.leader_mut().handover.is_some() {
            return ctx.try_elsewhere(id, None);
        }
        self.begin_handover(ctx, to, Some(id));
    }

    fn begin_handover(&mut self, ctx: &mut Ctx<'_>, to: NodeId, client: Option<OpId>) {
        let since = ctx.monotonic_clock();
        self.leader_mut().handover = Some(Handover { to, since, client });
        ctx.note(|| format!("starts a leadership transfer to {to} and suspends client appends"));
        self.hand_over_if_ready(ctx);
    }

    /// Sends TimeoutNow once the target has the whole log.
    pub(super) fn hand_over_if_ready(&mut self, ctx: &mut Ctx<'_>) {
        let last = self.log.last_index();
        let leader = self.leader_mut();
        let Some(Handover { to, .. }) = leader.handover else { return };
        if leader.progress_of(to).is_some_and(|progress| progress.matched == last) {
            self.send_timeout_now(ctx, to);
        }
    }

    /// Before stepping down, the leader sends TimeoutNow to its most up-to-date voter.
    pub(super) fn hand_over_to_best_voter(&mut self, ctx: &mut Ctx<'_>) {
        let members = self.configs.latest();
        let Some(leader) = self.as_leader() else { return };
        let voters = leader.progress.iter().filter(|progress| members.is_voter(progress.host));
        if let Some(best) = voters.max_by_key(|progress| progress.matched) {
            let to = best.host;
            self.send_timeout_now(ctx, to);
        }
    }

    /// Handles a follower's report that the voter `host` cannot communicate with this leader.
    pub(super) fn on_unreachable_voter(&mut self, ctx: &mut Ctx<'_>, from: NodeId, host: NodeId) {
        let timeout = self.params.election_timeout().1;
        let heartbeat = self.params.heartbeat();
        let is_voter = self.members().is_voter(host) && self.members().is_voter(from);
        let leader = self.leader_mut();
        let lost = leader.progress_of(host).is_some_and(|it| heartbeat * it.silent >= timeout);
        if is_voter && lost && leader.handover.is_none() {
            self.begin_handover(ctx, from, None);
        }
    }

    fn send_timeout_now(&mut self, ctx: &mut Ctx<'_>, to: NodeId) {
        self.leader_mut().has_sent_timeout_now = true;
        ctx.reached(metrics::LEADERSHIP_HANDED_OVER);
        ctx.send(to, Message::TimeoutNow { term: self.term });
    }

    pub(super) fn on_timeout_now(&mut self, ctx: &mut Ctx<'_>) {
        if self.may_campaign(ctx.me()) {
            self.become_candidate(ctx, true);
        }
    }

    /// Aborts a transfer after an election timeout, so that the leader accepts requests again
    /// (thesis, section 3.10).
    pub(super) fn expire_handover(&mut self, ctx: &mut Ctx<'_>, now: Duration) {
        let timeout = self.params.election_timeout().1;
        planted!(self, HandoverWithoutEnd => return);
        self.abort_handover(ctx, |it| now.saturating_sub(it.since) > timeout);
    }

    /// Aborts the transfer if `is_over` returns true. The operator gets an unknown outcome, because
    /// TimeoutNow may still reach the target.
    pub(super) fn abort_handover(
        &mut self,
        ctx: &mut Ctx<'_>,
        is_over: impl FnOnce(&mut Handover) -> bool,
    ) {
        let Some(handover) = self.leader_mut().handover.take_if(is_over) else { return };
        ctx.note(|| format!("aborts the leadership transfer to {}", handover.to));
        if let Some(client) = handover.client {
            ctx.answer(client, Answer::Unknown);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_confirms_its_start_time() {
        let at = Duration::from_millis;
        let mut rounds = Rounds::new(at(5));
        assert_eq!([rounds.begin(at(10)), rounds.begin(at(20)), rounds.begin(at(30))], [1, 2, 3]);
        assert_eq!((rounds.confirmed(), rounds.confirmed_at()), (0, at(5)));
        assert!(rounds.confirm(2));
        assert_eq!((rounds.confirmed(), rounds.confirmed_at()), (2, at(20)));
        assert!(!rounds.confirm(1) && !rounds.confirm(2));
        assert_eq!((rounds.confirmed(), rounds.confirmed_at()), (2, at(20)));
    }

    #[test]
    fn unconfirmed_rounds_are_bounded() {
        let mut rounds = Rounds::new(Duration::ZERO);
        let last = (1..=500).map(|number| rounds.begin(Duration::from_millis(number))).last();
        assert_eq!(rounds.open.len(), OPEN_MAX);
        assert!(rounds.confirm(last.expect("at least one round")));
        assert_eq!(rounds.confirmed_at(), Duration::from_millis(500));
    }
}
