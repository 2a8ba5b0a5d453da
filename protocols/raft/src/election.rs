//! Leader election (sections 5.2 and 5.4.1) with pre-vote (thesis, section 9.6).

use std::time::Duration;

use seedbed_common::planted;
use seedbed_common::units::Nanos;
use seedbed_sim::{NodeId, VecSet};

use crate::bugs::{self, Bug};
use crate::log::{EntryId, Payload};
use crate::message::Message;
use crate::node::{Candidate, Ctx, Leader, Raft, Role, Timer};

/// The reason for an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The election timer fired.
    Timeout,
    /// The leader sent TimeoutNow (thesis, section 3.10).
    Transfer,
}

/// The election timer.
impl Raft {
    pub(crate) fn reset_election_timer(&self, ctx: &mut Ctx<'_>) {
        if !self.may_campaign(ctx.me()) {
            return;
        }
        // Section 5.2: the timeout is random, so one host usually wins before the others time out.
        let [Nanos(shortest), Nanos(longest)] = self.params.election_timeout;
        let mut timeout = ctx.rng().range(shortest..longest.max(shortest) + 1);
        // The shortest timeout provokes a split vote when several hosts choose it.
        if ctx.buggify("shortest-election-timeout") {
            timeout = shortest;
        }
        let mut delay = Duration::from_nanos(timeout);
        if let Some(ticks) = self.ticks {
            delay = ticks.delay(ctx.monotonic_clock(), delay);
        }
        ctx.set_timer(Timer::Election, delay);
    }

    /// Whether this host may start elections. Learners, removed hosts and spare hosts may not.
    #[inline(always)]
    pub(crate) fn may_campaign(&self, me: NodeId) -> bool {
        self.members().is_voter(me) || self.is_removal_pending(me)
    }

    #[cold]
    fn is_removal_pending(&self, me: NodeId) -> bool {
        planted!(self, RemovedTooEarly => return false);
        // Thesis, section 4.2.2 and figure 4.6: a host campaigns until its removal commits, because
        // it might be the only host with the removal entry. Its own vote then does not count.
        // After a restart, the commit index may lag by several configurations.
        let change = self.configs.latest_index();
        change > self.commit && self.configs.at(change - 1).is_voter(me)
    }

    /// Section 5.2: no leader has been heard for a whole timeout, or the election had no winner.
    pub(crate) fn on_election_timer(&mut self, ctx: &mut Ctx<'_>) {
        // The host may have been removed from the voters since the timer was set.
        if !self.may_campaign(ctx.me()) {
            return;
        }
        // A stalled host cannot persist its vote. Its higher terms would only disrupt the others.
        if self.is_disk_stalled {
            return self.reset_election_timer(ctx);
        }
        planted!(self, CandidatesDeposeLeaders =>
            return self.become_candidate(ctx, Cause::Timeout));
        if self.params.pre_vote {
            self.start_pre_vote(ctx);
        } else {
            self.become_candidate(ctx, Cause::Timeout);
        }
    }
}

/// Campaigning.
impl Raft {
    /// Thesis, section 9.6: asks the voters whether they would elect this host. The host keeps its
    /// term until a majority agrees. A host that cannot win therefore does not disrupt the cluster.
    fn start_pre_vote(&mut self, ctx: &mut Ctx<'_>) {
        assert!(!self.is_leader(), "a leader has no election timer");
        assert!(self.may_campaign(ctx.me()), "only a voter campaigns");
        // These hosts had a leader at the last attempt, and this host still has not heard from it.
        let hosts_with_leader = match &mut self.role {
            Role::Follower(follower) => std::mem::take(&mut follower.hosts_with_leader),
            Role::Candidate(_) | Role::Leader(_) => VecSet::new(),
        };
        self.become_follower(ctx, None);
        self.reset_election_timer(ctx);
        let reports_to =
            |voter| self.params.reports_cut_links() && hosts_with_leader.contains(&voter);
        self.send_to_voters(ctx, |voter| self.pre_vote(reports_to(voter)));
        if let Role::Follower(follower) = &mut self.role {
            follower.pre_votes = Some(VecSet::new());
        }
        // A pre-vote is not persistent, so the host's own counts at once.
        self.on_pre_vote_reply(ctx, ctx.me(), true);
    }

    fn pre_vote(&self, is_cut_off_from_leader: bool) -> Message {
        let EntryId { index: last_index, term: last_term } = self.log.last();
        Message::PreVote { term: self.term, last_index, last_term, is_cut_off_from_leader }
    }

    pub(crate) fn on_pre_vote_reply(&mut self, ctx: &mut Ctx<'_>, from: NodeId, granted: bool) {
        let Role::Follower(follower) = &mut self.role else { return };
        // The pre-vote is over if the host has since heard from a leader.
        let Some(pre_votes) = &mut follower.pre_votes else { return };
        if !granted {
            return;
        }
        pre_votes.insert(from);
        if self.configs.latest().is_quorum(|host| pre_votes.contains(&host)) {
            self.become_candidate(ctx, Cause::Timeout);
        }
    }

    /// Starts an election (section 5.2).
    pub(crate) fn become_candidate(&mut self, ctx: &mut Ctx<'_>, cause: Cause) {
        assert!(!self.is_leader(), "a leader must step down before it campaigns");
        let previous = std::mem::replace(&mut self.role, Role::Candidate(Candidate::default()));
        if let Role::Follower(follower) = previous {
            follower.redirect_reads(ctx);
        }
        planted!(self, WaitersByIndex => bugs::forget_waiters(self));

        // The host starts a new term and votes for itself. If the vote is split, the timer starts
        // another election.
        let me = ctx.me();
        self.term += 1;
        self.voted_for = Some(me);
        self.save_term_and_vote(ctx);
        self.reset_election_timer(ctx);
        let term = self.term;
        self.note(ctx, || format!("becomes a candidate in term {term}"));

        // Its own vote counts once it is durable. The vote requests wait for the same sync.
        // Otherwise a crash could let the host campaign twice in one term.
        if self.has_disk_failed {
            return;
        }
        self.send_after_sync(ctx, me, Message::VoteReply { term, granted: true });
        let EntryId { index: last_index, term: last_term } = self.log.last();
        let is_transfer = cause == Cause::Transfer;
        self.send_to_voters(ctx, |_| Message::RequestVote {
            term,
            last_index,
            last_term,
            is_transfer,
        });
    }

    pub(crate) fn on_vote_reply(&mut self, ctx: &mut Ctx<'_>, from: NodeId, granted: bool) {
        let Role::Candidate(candidate) = &mut self.role else { return };
        if !granted {
            return;
        }
        // Section 5.2: a majority of votes wins. Each host votes once per term, and any two
        // majorities overlap, so at most one candidate wins. The set ignores a duplicated reply.
        candidate.votes.insert(from);
        let has_won = self.configs.latest().is_quorum(|host| candidate.votes.contains(&host));
        planted!(self, VoteReplyCountedTwice => let has_won = has_won || bugs::count_reply(self));
        planted!(self, JointDecidedByUnion => let has_won = has_won || bugs::wins_by_union(self));
        if has_won {
            self.become_leader(ctx);
        }
    }

    fn become_leader(&mut self, ctx: &mut Ctx<'_>) {
        assert!(matches!(self.role, Role::Candidate(_)), "only a candidate can become leader");
        assert_eq!(self.voted_for, Some(ctx.me()), "a leader must have voted for itself");
        assert!(self.term > 0, "an election starts a new term");
        self.note(ctx, || format!("leads term {}", self.term));
        self.role = Role::Leader(Leader::new(ctx.monotonic_clock()));
        planted!(self, ProgressSurvivesLeadership => bugs::restore_progress(self));

        // Section 5.3: the leader first assumes that each follower has its whole log. A follower
        // that lacks entries rejects the first message.
        self.track_members(ctx, self.log.last_index() + 1);
        ctx.cancel_timer(Timer::Election);
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat());

        // Section 5.2: the leader announces itself at once, to prevent further elections. Section
        // 8: the no-op gives it an entry of its own term, which commits all earlier entries.
        if self.params.noop {
            self.append_own_entry(ctx, Payload::Noop);
            self.replicate_to_all(ctx);
        } else {
            self.send_heartbeats(ctx);
        }
        self.sync_own_log(ctx);
    }

    fn send_to_voters(&self, ctx: &mut Ctx<'_>, message_for: impl Fn(NodeId) -> Message) {
        let members = self.members();
        for host in members.hosts() {
            if host != ctx.me() && members.is_voter(host) {
                ctx.send(host, message_for(host));
            }
        }
    }
}

/// Voting.
impl Raft {
    /// A pre-vote concerns the next term, so this term's vote is irrelevant. The reply is not
    /// binding: the host persists nothing, and may grant several pre-votes.
    pub(crate) fn on_pre_vote(&mut self, ctx: &mut Ctx<'_>, candidate: NodeId, last: EntryId) {
        let granted = !self.is_leader() && self.is_candidate_up_to_date(last);
        ctx.send(candidate, Message::PreVoteReply { term: self.term, granted, has_leader: false });
    }

    /// RequestVote, rule 2 in figure 2. `last` is the last entry of the candidate's log.
    pub(crate) fn on_vote(&mut self, ctx: &mut Ctx<'_>, candidate: NodeId, last: EntryId) {
        // Section 5.2: a host votes once per term, for the first candidate that qualifies. That
        // candidate may ask again.
        let is_follower = matches!(self.role, Role::Follower(_));
        let may_vote = is_follower && self.voted_for.is_none_or(|chosen| chosen == candidate);
        planted!(self, LearnerRefusesToVote if !bugs::is_voter(self, ctx) => let may_vote = false);
        if may_vote && self.is_candidate_up_to_date(last) {
            self.grant_vote(ctx, candidate);
        } else {
            // A refusal promises nothing, so it does not wait for the disk.
            ctx.send(candidate, Message::VoteReply { term: self.term, granted: false });
        }
    }

    fn grant_vote(&mut self, ctx: &mut Ctx<'_>, candidate: NodeId) {
        assert!(matches!(self.role, Role::Follower(_)), "only a follower votes for another host");
        if self.voted_for.is_none() {
            self.voted_for = Some(candidate);
            self.save_term_and_vote(ctx);
        }
        assert_eq!(self.voted_for, Some(candidate), "a host votes only once in a term");
        // Figure 2: a granted vote resets the timer, so that the candidate has time to win.
        self.reset_election_timer(ctx);
        // The vote must be durable first. Otherwise the host could restart and vote again.
        self.send_after_sync(ctx, candidate, Message::VoteReply { term: self.term, granted: true });
    }

    /// The election restriction (section 5.4.1). A committed entry is on a majority, so at least
    /// one voter of any winner has it. The winner's log is at least as up-to-date as that voter's,
    /// so the winner has the entry too (section 5.4.3).
    fn is_candidate_up_to_date(&self, last: EntryId) -> bool {
        let own = self.log.last();
        planted!(self, ElectionRestrictionByLength => return last.index >= own.index);
        planted!(self, BothLogEndsCompared => return bugs::compare_both_ends(last, own));
        last.is_at_least_as_up_to_date_as(own)
    }
}

/// Protecting an active leader.
impl Raft {
    /// Whether to ignore candidates (end of section 6). Within the minimum election timeout of
    /// hearing from a leader, a server neither updates its term nor grants its vote. Removed or
    /// rejoining hosts therefore cannot depose the leader.
    pub(crate) fn has_active_leader(&self, ctx: &Ctx<'_>) -> bool {
        planted!(self, CandidatesDeposeLeaders => return false);
        if !self.params.has_leader_stickiness() {
            return false;
        }
        if self.is_leader() {
            return true;
        }
        let Some(last_contact) = self.last_leader_contact else { return false };
        let timeout = self.params.election_timeout_min();
        let wait = self.ticks.map_or(timeout, |ticks| ticks.delay(last_contact, timeout));
        ctx.monotonic_clock().saturating_sub(last_contact) < wait
    }

    /// Refuses a pre-vote because a leader is active. A vote request gets no reply.
    pub(crate) fn ignore_candidate(
        &mut self,
        ctx: &mut Ctx<'_>,
        candidate: NodeId,
        message: &Message,
    ) {
        let Message::PreVote { is_cut_off_from_leader, .. } = *message else { return };
        let term = self.term;
        ctx.send(candidate, Message::PreVoteReply { term, granted: false, has_leader: true });
        // This host can reach both the leader and the candidate, so it would be a better leader.
        if is_cut_off_from_leader && let Some(leader) = self.leader() {
            ctx.send(leader, Message::UnreachableVoter { term, host: candidate });
        }
    }

    /// Tells the voters that this host's messages do not reach the leader. The voters forward the
    /// report to the leader. This host starts no election, because it still receives heartbeats.
    pub(crate) fn report_unreachable_leader(&self, ctx: &mut Ctx<'_>, leader: NodeId) {
        self.send_to_voters(ctx, |voter| self.pre_vote(voter != leader));
    }
}
