//! Elections: a host asks around, and then for votes (section 5.2; thesis, section 9.6).

use seedbed_sim::{NodeId, VecSet};
use serde::Serialize;

use super::bugs::Bug;
use super::message::Message;
use super::node::{Ctx, Raft, Role};

/// What only a candidate knows.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Candidate {
    /// Who has granted it a vote of this term: itself, too, once its own vote is durable.
    pub votes: VecSet<NodeId>,
    /// How many granted votes have come: only with the planted bug vote-reply-counted-twice.
    pub(super) replies: usize,
}

impl Raft {
    /// No leader for too long, or no end of an election.
    pub(super) fn on_election_timer(&mut self, ctx: &mut Ctx<'_>) {
        // It may have lost its vote since the timer was set.
        if !self.may_lead(ctx.me()) {
            return;
        }
        // A stalled host cannot persist its vote. Its higher terms would only disrupt the others.
        if self.stalled {
            return self.reset_election_timer(ctx);
        }
        // planted bug candidates-depose-leaders: there is nothing to ask.
        if self.params.pre_vote && !self.has(Bug::CandidatesDeposeLeaders) {
            self.ask_around(ctx);
        } else {
            self.become_candidate(ctx, false);
        }
    }

    /// Asks who would vote for this host. It begins no term before a majority would, so that one
    /// that cannot win disturbs nobody.
    fn ask_around(&mut self, ctx: &mut Ctx<'_>) {
        let told = match &mut self.role {
            Role::Follower(follower) => std::mem::take(&mut follower.told),
            Role::Candidate(_) | Role::Leader(_) => VecSet::new(),
        };
        self.become_follower(ctx, None);
        self.reset_election_timer(ctx);
        let (last_index, last_term) = (self.log.last_index(), self.log.last_term());
        let term = self.term;
        self.send_to_voters(ctx, |host| {
            let appeals = told.contains(&host);
            Message::PreVote { term, last_index, last_term, appeals }
        });
        if let Role::Follower(follower) = &mut self.role {
            follower.canvass = Some(VecSet::new());
        }
        let me = ctx.me();
        self.on_pre_vote_reply(ctx, me, true);
    }

    /// This host hears from the leader, and so calls no election; but the leader does not hear from
    /// it. Whoever hears from both lets the leader know, as if this host heard nothing.
    pub(super) fn appeal(&self, ctx: &mut Ctx<'_>, leader: NodeId) {
        let (last_index, last_term) = (self.log.last_index(), self.log.last_term());
        let term = self.term;
        self.send_to_voters(ctx, |host| {
            let appeals = host != leader;
            Message::PreVote { term, last_index, last_term, appeals }
        });
    }

    /// Somebody would vote for this host, or not.
    pub(super) fn on_pre_vote_reply(&mut self, ctx: &mut Ctx<'_>, from: NodeId, granted: bool) {
        let Role::Follower(follower) = &mut self.role else { return };
        let Some(canvass) = follower.canvass.as_mut().filter(|_| granted) else { return };
        canvass.insert(from);
        if self.roster.latest().decide(|host| canvass.contains(&host)) {
            self.become_candidate(ctx, false);
        }
    }

    /// To begin an election, a follower increments its term, votes for itself, and asks all others.
    /// So does a candidate whose election came to nothing. In a `handover` the leader has told it
    /// to.
    pub(super) fn become_candidate(&mut self, ctx: &mut Ctx<'_>, handover: bool) {
        let old = std::mem::replace(&mut self.role, Role::Candidate(Candidate::default()));
        if let Role::Follower(follower) = old {
            follower.give_up_reads(ctx);
        }
        self.term += 1;
        self.voted_for = Some(ctx.me());
        self.save_state(ctx);
        self.reset_election_timer(ctx);
        let term = self.term;
        ctx.note(|| format!("becomes a candidate of term {term}"));
        let (last_index, last_term) = (self.log.last_index(), self.log.last_term());
        let me = ctx.me();
        self.promise(ctx, me, Message::VoteReply { term, granted: true });
        // Behind the same gate: a candidate that forgot its term could be one twice.
        if !self.failed {
            self.send_to_voters(ctx, |_| Message::Vote { term, last_index, last_term, handover });
        }
    }

    /// A vote, or a refusal. With the votes of a majority the candidate leads.
    pub(super) fn on_vote_reply(&mut self, ctx: &mut Ctx<'_>, from: NodeId, granted: bool) {
        let counts_replies = self.has(Bug::VoteReplyCountedTwice);
        let by_union = self.has(Bug::JointDecidedByUnion);
        let Role::Candidate(candidate) = &mut self.role else { return };
        if !granted {
            return;
        }
        candidate.votes.insert(from);
        candidate.replies += 1;
        let members = self.roster.latest();
        // planted bug vote-reply-counted-twice: a duplicate is another vote.
        let miscounted = counts_replies && candidate.replies > members.voters.len() / 2;
        // planted bug joint-decided-by-union: one majority of all.
        let is_voter = |host: NodeId| candidate.votes.contains(&host);
        let united = by_union && members.union().decide(is_voter);
        if miscounted || united || members.decide(is_voter) {
            self.become_leader(ctx);
        }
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
