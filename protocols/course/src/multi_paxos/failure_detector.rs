//! Heartbeats and timeouts, which decide when a host starts a ballot (Moderately Complex,
//! section 3).
//!
//! A wrong timeout cannot make two commands chosen in one slot. It only delays progress.
//!
//! A follower's election timeout has two parts, and the election timer fires after each:
//!
//! 1. For the shortest timeout after a leader's message, the follower ignores all other scouts.
//! 2. For a random time after that, it promises to any scout. Then it becomes a scout itself.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId};

use crate::multi_paxos::bugs::Bug;
use crate::multi_paxos::machine::StateMachine;
use crate::multi_paxos::message::MultiPaxosMessage::{Heartbeat, HeartbeatReply};
use crate::multi_paxos::message::Slot;
use crate::multi_paxos::node::{Ctx, MultiPaxos, Timer};
use crate::paxos::Ballot;

/// The random part of the election timeout doubles at most this many times.
const TIMEOUT_DOUBLINGS_MAX: u32 = 2;

/// A leader steps down if none of its proposals is chosen during this many quorum checks. Shorter
/// latency spikes cause no election.
const STALLED_CHECKS_MAX: u32 = 8;

impl<M: StateMachine> MultiPaxos<M> {
    pub(crate) fn on_election_timer(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        if self.is_leader() {
            self.check_quorum(ctx);
        } else if self.leader.is_some() {
            // The leader has been silent for the first part of the timeout.
            self.await_leader(ctx);
        } else if self.recovery.is_none() {
            // No scout has won during the second part.
            self.become_scout(ctx)?;
        }
        Ok(())
    }

    /// Starts the first part of the election timeout, in which this host stays with `leader`.
    pub(crate) fn follow(&mut self, ctx: &mut Ctx<'_, M>, leader: NodeId) {
        assert!(self.leadership.is_none(), "a host abandons its ballot before it follows a leader");
        self.leader = Some(leader);
        self.attempts = 0;
        ctx.set_timer(Timer::Election, self.params.shortest_timeout());
    }

    /// Forgets the leader, and waits for a random time before this host starts a ballot.
    pub(crate) fn await_leader(&mut self, ctx: &mut Ctx<'_, M>) {
        assert!(!self.is_leader(), "a leader steps down before it waits for another one");
        // A follower has already waited for the shortest timeout, in the first part.
        let was_following = self.leader.take().is_some();
        let earliest = if was_following { Duration::ZERO } else { self.params.shortest_timeout() };

        // The range widens after failed ballots. On a slow network, one scout then eventually has
        // enough time to finish before the next one preempts it.
        let doublings = self.attempts.saturating_sub(1).min(TIMEOUT_DOUBLINGS_MAX);
        let first_spread = self.params.longest_timeout() - self.params.shortest_timeout();
        let spread = first_spread * 2_u32.pow(doublings);

        let wait = ctx.rng().duration(earliest, earliest + spread);
        ctx.set_timer(Timer::Election, wait);
    }

    pub(crate) fn schedule_quorum_check(&self, ctx: &mut Ctx<'_, M>) {
        ctx.set_timer(Timer::Election, self.params.longest_timeout());
    }

    /// A leader steps down without replies from a majority, as in Raft's check-quorum. Otherwise a
    /// leader that can send but not receive would keep its followers forever.
    fn check_quorum(&mut self, ctx: &mut Ctx<'_, M>) {
        let leadership = self.leadership.as_mut().expect("only a leader checks its quorum");
        let heard_from = std::mem::take(&mut leadership.heard_from);
        let has_replied = |host| host == ctx.me() || heard_from.contains(&host);
        let has_quorum = self.replica.is_majority(self.replica.applied + 1, has_replied);
        planted!(self, DeafLeaderStays => let has_quorum = true);

        // Heartbeats and their replies do not wait for a disk, but votes do. If a disk in this
        // leader's only majority hangs, nothing is chosen. Another host may reach a healthy
        // majority, but the followers ignore its ballots until this leader steps down.
        if leadership.waits_for_acceptors(&self.replica) {
            leadership.stalled_checks += 1;
        } else {
            leadership.stalled_checks = 0;
        }
        if has_quorum && leadership.stalled_checks < STALLED_CHECKS_MAX {
            self.schedule_quorum_check(ctx);
        } else {
            self.step_down(ctx);
            self.await_leader(ctx);
        }
    }

    /// A scout or leader repeats its unanswered requests. A leader also sends heartbeats.
    pub(crate) fn on_heartbeat_timer(&mut self, ctx: &mut Ctx<'_, M>) {
        let Some(leadership) = &self.leadership else { return };
        let ballot = leadership.ballot;
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat.duration());
        self.repeat_p2a(ctx);
        self.repeat_p1a(ctx);
        if self.is_leader() {
            let sent = self.lease_start(ctx);
            self.send_to_others(ctx, &Heartbeat { ballot, applied: self.replica.applied, sent });
        }
    }

    pub(crate) fn on_heartbeat(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        ballot: Ballot,
        leader_applied: Slot,
        sent: Duration,
    ) -> DiskResult {
        if self.join_ballot(ctx, ballot)? {
            let applied = self.replica.applied;
            ctx.send(from, HeartbeatReply { ballot, applied, lease_end: self.lease_end(sent) });
        }
        // The leader never repeats a `decision`, so a follower notices a lost one here. A decision
        // is final, so even a deposed leader may supply it.
        self.catch_up_with(ctx, from, leader_applied);
        Ok(())
    }

    pub(crate) fn on_heartbeat_reply(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        ballot: Ballot,
        follower_applied: Slot,
        lease_end: Duration,
    ) {
        if let Some(leadership) = &mut self.leadership
            && leadership.ballot == ballot
        {
            leadership.heard_from.insert(from);
            // Replies may arrive out of order, and an older one must not shorten the lease.
            let known_end = leadership.leases.entry(from).or_default();
            *known_end = lease_end.max(*known_end);
        }
        // Unlike in Raft, a follower may know decisions that the leader lacks.
        self.catch_up_with(ctx, from, follower_applied);
    }
}
