//! The term rules (section 5.1). Every message passes through them before it reaches its handler.

use seedbed_common::planted;
use seedbed_sim::NodeId;

use crate::bugs::{self, Bug};
use crate::log::{EntryId, Term};
use crate::message::{AppendOutcome, Message};
use crate::metrics;
use crate::node::{Ctx, Follower, Raft, Role, Timer};

/// Receiving a message.
impl Raft {
    pub(crate) fn handle(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: Message) {
        // These facts hold in any term, so the term rules must not drop them.
        match (&message, &mut self.role) {
            (&Message::SnapshotSaved { index, .. }, _) => {
                return self.on_snapshot_saved(ctx, index);
            }
            (Message::KeepAlive, _) => return,
            (Message::Persisted { .. }, _) => {
                planted!(self, StallNeverEnds if self.is_disk_stalled => return);
                self.is_disk_stalled = false;
            }
            (Message::PreVoteReply { has_leader: true, .. }, Role::Follower(follower)) => {
                follower.hosts_with_leader.insert(from);
            }
            (Message::PreVote { .. } | Message::RequestVote { .. }, Role::Leader(leader)) => {
                if let Some(slot) = leader.slot_of(from) {
                    leader.progress[slot].throttle.on_campaign();
                }
            }
            _ => {}
        }

        // End of section 6: a host with an active leader ignores candidates. This comes before the
        // term rules, because the candidate's higher term alone would depose that leader.
        if message.is_candidacy() && self.has_active_leader(ctx) {
            return self.ignore_candidate(ctx, from, &message);
        }

        // Section 5.1: the higher term wins. If the sender has it, this host is out of date. If
        // this host has it, the message is out of date.
        let term = message.term();
        if term > self.term {
            planted!(self, LeaderIgnoresHigherTerm if bugs::is_append_reply(&message) => return);
            planted!(self, PreVoteHidesTerm => return bugs::hide_term(self, ctx, from, message));
            self.adopt_term(ctx, term);
        } else if term < self.term {
            return self.on_stale(ctx, from, message);
        }
        assert_eq!(term, self.term, "the handlers see only messages of the current term");
        self.on_current(ctx, from, message);
    }

    /// Dispatches a message of the current term.
    pub(crate) fn on_current(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: Message) {
        match (message, &self.role) {
            // Elections.
            (Message::PreVote { last_index, last_term, .. }, _) => {
                self.on_pre_vote(ctx, from, EntryId { index: last_index, term: last_term });
            }
            (Message::PreVoteReply { granted, .. }, Role::Follower(_)) => {
                self.on_pre_vote_reply(ctx, from, granted);
            }
            (Message::RequestVote { last_index, last_term, .. }, _) => {
                self.on_vote(ctx, from, EntryId { index: last_index, term: last_term });
            }
            (Message::VoteReply { granted, .. }, Role::Candidate(_)) => {
                self.on_vote_reply(ctx, from, granted);
            }
            // Replication.
            (Message::AppendEntries(append), Role::Follower(_) | Role::Candidate(_)) => {
                self.on_append(ctx, from, append);
            }
            (Message::AppendReply { round, outcome, .. }, Role::Leader(_)) => {
                self.on_append_reply(ctx, from, round, outcome);
            }
            (Message::Persisted { index, .. }, Role::Leader(_)) => self.on_persisted(ctx, index),
            // Snapshots.
            (Message::InstallSnapshot(chunk), Role::Follower(_) | Role::Candidate(_)) => {
                self.on_install(ctx, from, chunk);
            }
            (Message::InstallReply { index, received, .. }, Role::Leader(_)) => {
                self.on_install_reply(ctx, from, index, received);
            }
            // Leadership transfer.
            (Message::TimeoutNow { .. }, Role::Follower(_)) => self.on_timeout_now(ctx),
            (Message::UnreachableVoter { host, .. }, Role::Leader(_)) => {
                self.on_unreachable_voter(ctx, from, host);
            }
            // Reads at followers.
            (Message::ReadIndex { read_id, .. }, Role::Leader(_)) => {
                self.on_read_index(ctx, from, read_id);
            }
            (Message::ReadIndexReply { read_id, read_index, .. }, Role::Follower(_)) => {
                self.on_read_index_reply(ctx, read_id, read_index);
            }
            // These messages are for a role that the node does not have. A term has only one
            // leader, so a leader never receives entries.
            (Message::PreVoteReply { .. }, Role::Candidate(_) | Role::Leader(_))
            | (Message::VoteReply { .. }, Role::Follower(_) | Role::Leader(_))
            | (Message::AppendEntries(_) | Message::InstallSnapshot(_), Role::Leader(_))
            | (Message::AppendReply { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::InstallReply { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::TimeoutNow { .. }, Role::Candidate(_) | Role::Leader(_))
            | (Message::UnreachableVoter { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::Persisted { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::ReadIndex { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::ReadIndexReply { .. }, Role::Candidate(_) | Role::Leader(_)) => {}
            (Message::SnapshotSaved { .. } | Message::KeepAlive, _) => {
                unreachable!("handled before the term check")
            }
        }
    }

    /// Rejects a request from an earlier term (section 5.1; rule 1 of each RPC in figure 2). The
    /// reply carries the current term, so that the sender steps down.
    fn on_stale(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: Message) {
        let term = self.term;
        assert!(message.term() < term, "only a message of an earlier term is stale");
        if message.term() + 2 <= term {
            ctx.reached(metrics::STALE_TERM_MESSAGE);
        }
        planted!(self, StaleVoteCounted => bugs::count_stale_vote(self, ctx, from, &message));
        match message {
            Message::PreVote { .. } => {
                planted!(self, PreVoteHidesTerm => return);
                ctx.send(from, Message::PreVoteReply { term, granted: false, has_leader: false });
            }
            Message::RequestVote { .. } => {
                ctx.send(from, Message::VoteReply { term, granted: false })
            }
            // The election timer keeps running. A deposed leader must not prevent an election.
            Message::AppendEntries(append) => {
                planted!(self, StaleAppendAccepted => return bugs::accept_stale(self, ctx, append));
                planted!(self, StaleAppendResetsTimer => self.reset_election_timer(ctx));
                let rejected = append.prev_index;
                let index = self.log.last_index() + 1;
                let outcome = AppendOutcome::Conflict { rejected, term: None, index };
                // Do not echo the round number. If the sender has been re-elected, it could mistake
                // the old number for a round of its new term.
                let reply = Message::AppendReply { term, round: 0, outcome };
                planted!(self, StaleRoundConfirmed => let reply = bugs::echo_round(reply, &append));
                ctx.send(from, reply);
            }
            Message::InstallSnapshot(chunk) => {
                ctx.send(from, Message::InstallReply { term, index: chunk.index, received: 0 });
            }
            // A stale reply answers a request of an earlier term. For example, an old vote must not
            // count in the current election.
            Message::PreVoteReply { .. }
            | Message::VoteReply { .. }
            | Message::AppendReply { .. }
            | Message::InstallReply { .. }
            | Message::TimeoutNow { .. }
            | Message::UnreachableVoter { .. }
            | Message::Persisted { .. }
            | Message::SnapshotSaved { .. }
            | Message::KeepAlive
            | Message::ReadIndex { .. }
            | Message::ReadIndexReply { .. } => {}
        }
    }
}

/// Becoming a follower.
impl Raft {
    /// Section 5.1: a server that sees a higher term adopts it and becomes a follower.
    pub(crate) fn adopt_term(&mut self, ctx: &mut Ctx<'_>, term: Term) {
        assert!(term > self.term, "the term must increase");
        planted!(self, DeposedLeaderStampsNewTerm => return bugs::stamp_term(self, ctx, term));
        self.term = term;
        // A vote belongs to its term. Only a new term clears it.
        self.voted_for = None;
        self.save_term_and_vote(ctx);
        self.become_follower(ctx, None);
        assert!(self.voted_for.is_none() && self.leader().is_none(), "a new term starts blank");
    }

    /// Ends the current role. The term and the vote stay as they are.
    pub(crate) fn become_follower(&mut self, ctx: &mut Ctx<'_>, leader: Option<NodeId>) {
        assert!(leader.is_none() || !self.is_leader(), "a term has only one leader");
        let follower = Follower { leader, ..Follower::default() };
        match std::mem::replace(&mut self.role, Role::Follower(follower)) {
            // The reads waited for the previous leader, which may never reply.
            Role::Follower(previous) => previous.redirect_reads(ctx),
            Role::Candidate(_) => {}
            Role::Leader(deposed) => {
                ctx.reached(metrics::LEADER_DEPOSED);
                self.note(ctx, || "steps down".to_owned());
                ctx.cancel_timer(Timer::Heartbeat);
                self.reset_election_timer(ctx);
                for progress in &deposed.progress {
                    self.links.insert(progress.host, progress.throttle.link);
                }
                self.finish_pending_requests(ctx, deposed);
            }
        }
    }
}
