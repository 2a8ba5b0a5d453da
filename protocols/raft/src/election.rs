//! Leader election (sections 5.2 and 5.4.1) with pre-vote (thesis, section 9.6).

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_sim::{NodeId, VecSet};

use super::bugs::{self, Bug};
use super::leadership::Rounds;
use super::log::{Index, Payload, Term};
use super::message::Message;
use super::node::{Candidate, Ctx, Leader, Raft, Role, Timer};
use seedbed_common::planted;

/// The election timer.
impl Raft {
    /// The timeout is random so that split votes are rare (section 5.2).
    pub(super) fn reset_election_timer(&self, ctx: &mut Ctx<'_>) {
        if !self.may_campaign(ctx.me()) {
            return;
        }
        let (low, high) = self.params.election_timeout();
        let mut after: Duration = ctx.rng().duration(low, high);
        // The shortest timeout provokes a split vote when several hosts choose it.
        if ctx.buggify("shortest-election-timeout") {
            after = low;
        }
        ctx.set_timer(Timer::Election, after);
    }

    /// Whether this host may start elections. Learners, removed hosts and spare hosts may not.
    /// Until its removal commits, a host may still campaign, because it might be the only host with
    /// the removal entry. Its own vote then does not count (thesis, section 4.2.2 and figure 4.6).
    pub(super) fn may_campaign(&self, me: NodeId) -> bool {
        let is_settled = self.configs.latest_index() <= self.commit;
        planted!(self, RemovedTooEarly => let is_settled = true);
        self.members().is_voter(me) || (!is_settled && self.configs.at(self.commit).is_voter(me))
    }

    pub(super) fn on_election_timer(&mut self, ctx: &mut Ctx<'_>) {
        // The host may have been removed from the voters since the timer was set.
        if !self.may_campaign(ctx.me()) {
            return;
        }
        // A stalled host cannot persist its vote. Its higher terms would only disrupt the others.
        if self.stalled {
            return self.reset_election_timer(ctx);
        }
        planted!(self, CandidatesDeposeLeaders => return self.become_candidate(ctx, false));
        if self.params.pre_vote {
            self.start_pre_vote(ctx);
        } else {
            self.become_candidate(ctx, false);
        }
    }
}

/// Campaigning.
impl Raft {
    /// Asks the voters whether they would elect this host. The host increments its term only if a
    /// majority agrees. A host that cannot win therefore does not disrupt the cluster.
    fn start_pre_vote(&mut self, ctx: &mut Ctx<'_>) {
        let hosts_with_leader = match &mut self.role {
            Role::Follower(follower) => std::mem::take(&mut follower.hosts_with_leader),
            Role::Candidate(_) | Role::Leader(_) => VecSet::new(),
        };
        self.become_follower(ctx, None);
        self.reset_election_timer(ctx);
        let (last_index, last_term) = (self.log.last_index(), self.log.last_term());
        let term = self.term;
        self.send_to_voters(ctx, |host| {
            let is_cut_off_from_leader = hosts_with_leader.contains(&host);
            Message::PreVote { term, last_index, last_term, is_cut_off_from_leader }
        });
        if let Role::Follower(follower) = &mut self.role {
            follower.pre_votes = Some(VecSet::new());
        }
        let me = ctx.me();
        self.on_pre_vote_reply(ctx, me, true);
    }

    pub(super) fn on_pre_vote_reply(&mut self, ctx: &mut Ctx<'_>, from: NodeId, granted: bool) {
        let Role::Follower(follower) = &mut self.role else { return };
        let Some(pre_votes) = follower.pre_votes.as_mut().filter(|_| granted) else { return };
        pre_votes.insert(from);
        if self.configs.latest().is_quorum(|host| pre_votes.contains(&host)) {
            self.become_candidate(ctx, false);
        }
    }

    /// Starts an election: increments the term, votes for itself and requests votes. `handover` is
    /// true if the leader requested the election with TimeoutNow.
    pub(super) fn become_candidate(&mut self, ctx: &mut Ctx<'_>, handover: bool) {
        let old = std::mem::replace(&mut self.role, Role::Candidate(Candidate::default()));
        if let Role::Follower(follower) = old {
            follower.redirect_reads(ctx);
        }
        self.term += 1;
        self.voted_for = Some(ctx.me());
        self.save_state(ctx);
        self.reset_election_timer(ctx);
        let term = self.term;
        ctx.note(|| format!("becomes a candidate in term {term}"));
        let (last_index, last_term) = (self.log.last_index(), self.log.last_term());
        let me = ctx.me();
        self.send_after_sync(ctx, me, Message::VoteReply { term, granted: true });
        // The vote requests also wait until the term and vote are durable. Otherwise a crash could
        // let the host campaign twice in one term.
        if !self.failed {
            self.send_to_voters(ctx, |_| Message::Vote { term, last_index, last_term, handover });
        }
    }

    pub(super) fn on_vote_reply(&mut self, ctx: &mut Ctx<'_>, from: NodeId, granted: bool) {
        let Role::Candidate(candidate) = &mut self.role else { return };
        if !granted {
            return;
        }
        candidate.votes.insert(from);
        candidate.replies += 1;
        let won = self.configs.latest().is_quorum(|host| candidate.votes.contains(&host));
        planted!(self, VoteReplyCountedTwice => let won = won || bugs::wins_by_reply_count(self));
        planted!(self, JointDecidedByUnion => let won = won || bugs::wins_by_union(self));
        if won {
            self.become_leader(ctx);
        }
    }

    pub(super) fn become_leader(&mut self, ctx: &mut Ctx<'_>) {
        assert!(matches!(self.role, Role::Candidate(_)), "only a candidate can become leader");
        let term = self.term;
        ctx.note(|| format!("leads term {term}"));
        self.role = Role::Leader(Leader {
            progress: Vec::new(),
            persisted: 0,
            sync_age: None,
            rounds: Rounds::new(ctx.monotonic_clock()),
            waiting: VecDeque::new(),
            reads: Vec::new(),
            change: None,
            handover: None,
            has_sent_timeout_now: false,
        });
        planted!(self, ProgressSurvivesLeadership => bugs::restore_progress(self));
        self.track_members(ctx, self.log.last_index() + 1);
        ctx.cancel_timer(Timer::Election);
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat());
        if self.params.noop {
            self.append_entry(ctx, Payload::Noop);
            self.replicate_to_all(ctx);
        } else {
            self.send_heartbeats(ctx);
        }
        self.persist(ctx);
    }

    fn send_to_voters(&self, ctx: &mut Ctx<'_>, message: impl Fn(NodeId) -> Message) {
        let me = ctx.me();
        let members = self.members();
        for host in members.hosts().into_iter().filter(|host| members.is_voter(*host)) {
            if host != me {
                ctx.send(host, message(host));
            }
        }
    }
}

/// Voting.
impl Raft {
    /// A pre-vote concerns the next term, so this term's vote is irrelevant. The reply is not
    /// binding.
    pub(super) fn on_pre_vote(
        &mut self,
        ctx: &mut Ctx<'_>,
        candidate: NodeId,
        last_index: Index,
        last_term: Term,
    ) {
        let granted = !self.is_leader() && self.is_up_to_date(last_index, last_term);
        let reply = Message::PreVoteReply { term: self.term, granted, has_leader: false };
        ctx.send(candidate, reply);
    }

    pub(super) fn on_vote(
        &mut self,
        ctx: &mut Ctx<'_>,
        candidate: NodeId,
        last_index: Index,
        last_term: Term,
    ) {
        let free = self.voted_for.is_none_or(|voted| voted == candidate);
        planted!(self, LearnerRefusesToVote if bugs::is_non_voter(self, ctx) => let free = false);
        let granted = free
            && matches!(self.role, Role::Follower(_))
            && self.is_up_to_date(last_index, last_term);
        let reply = Message::VoteReply { term: self.term, granted };
        if !granted {
            return ctx.send(candidate, reply);
        }
        if self.voted_for.is_none() {
            self.voted_for = Some(candidate);
            self.save_state(ctx);
        }
        self.reset_election_timer(ctx);
        self.send_after_sync(ctx, candidate, reply);
    }

    /// Section 5.4.1: the log with the later last term is more up-to-date. If the last terms are
    /// equal, the longer log is more up-to-date.
    fn is_up_to_date(&self, last_index: Index, last_term: Term) -> bool {
        let candidate = (last_term, last_index);
        let own = (self.log.last_term(), self.log.last_index());
        planted!(self, ElectionRestrictionByLength => return bugs::compare_lengths(candidate, own));
        planted!(self, BothLogEndsCompared => return bugs::compare_both(candidate, own));
        candidate >= own
    }
}

/// Protecting an active leader.
impl Raft {
    /// Whether to ignore candidates (end of section 6). Within the minimum election timeout of
    /// hearing from a leader, a server neither updates its term nor grants its vote. Removed or
    /// rejoining hosts therefore cannot depose the leader.
    pub(super) fn has_active_leader(&self, ctx: &Ctx<'_>) -> bool {
        let shortest = self.params.election_timeout().0;
        let is_recent = |at: Duration| ctx.monotonic_clock().saturating_sub(at) < shortest;
        planted!(self, CandidatesDeposeLeaders => return false);
        self.params.has_leader_stickiness()
            && (self.is_leader() || self.heard_at.is_some_and(is_recent))
    }

    /// Rejects a candidate because a leader is active. Also notifies the leader if the candidate
    /// reports that it cannot communicate with the leader.
    pub(super) fn ignore_candidate(
        &mut self,
        ctx: &mut Ctx<'_>,
        candidate: NodeId,
        message: &Message,
    ) {
        let Message::PreVote { is_cut_off_from_leader, .. } = *message else { return };
        let (term, leader) = (self.term, self.leader());
        ctx.send(candidate, Message::PreVoteReply { term, granted: false, has_leader: true });
        if let Some(leader) = leader.filter(|_| is_cut_off_from_leader) {
            ctx.send(leader, Message::UnreachableVoter { term, host: candidate });
        }
    }

    /// Tells the voters that this host's messages do not reach the leader. The voters forward the
    /// report to the leader. This host starts no election, because it still receives heartbeats.
    pub(super) fn report_unreachable_leader(&self, ctx: &mut Ctx<'_>, leader: NodeId) {
        let (last_index, last_term) = (self.log.last_index(), self.log.last_term());
        let term = self.term;
        self.send_to_voters(ctx, |host| {
            let is_cut_off_from_leader = host != leader;
            Message::PreVote { term, last_index, last_term, is_cut_off_from_leader }
        });
    }
}
