//! The acceptor: phases 1b and 2b (Paxos Made Simple, section 2.2).
//!
//! An acceptor stores one promise and, for each slot, one vote. It never compares logs, and it does
//! not need to know whether a command is chosen.

use seedbed_common::planted;
use seedbed_sim::DiskResult;

use crate::multi_paxos::ReadPath;
use crate::multi_paxos::backoff::RepeatedRequest;
use crate::multi_paxos::bugs::Bug;
use crate::multi_paxos::machine::{Op, StateMachine};
use crate::multi_paxos::message::MultiPaxosMessage::{P1b, P2b, Preempted};
use crate::multi_paxos::message::{Command, Slot};
use crate::multi_paxos::node::{Ctx, MultiPaxos};
use crate::multi_paxos::storage::Record;
use crate::paxos::{Ballot, Vote};

impl<M: StateMachine> MultiPaxos<M> {
    /// Phase 1b: a scout asks for a promise.
    pub(crate) fn on_p1a(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        ballot: Ballot,
        scout_applied: Slot,
    ) -> DiskResult {
        // The acceptor still hears from a leader, so the scout has probably just lost its own
        // connection. It must not depose that leader. Leases rely on this rule too.
        if self.follows_another_leader(ballot) {
            return Ok(());
        }
        // An acceptor that has lost its votes cannot report them.
        if self.recovery.is_some() {
            return Ok(());
        }
        // Only the ballot counts. Raft would also refuse a candidate with a shorter log, but a
        // scout gets the commands that it lacks from the promises.
        if ballot < self.promised {
            ctx.send(ballot.host, Preempted { promised: self.promised });
            return Ok(());
        }

        // Another host has started a new ballot. This host abandons a lower ballot of its own, and
        // restarts its timer so that the scout has time to finish.
        let is_new_rival = ballot > self.promised && ballot.host != ctx.me();
        if is_new_rival && self.leader.is_none() {
            assert!(!self.is_leader(), "a host that knows no leader is a follower or a scout");
            self.leadership.take_if(|own| own.ballot < ballot);
            self.await_leader(ctx);
        }

        // Paxos Made Simple, section 3: one promise covers all slots, so a leader runs phase 1 only
        // once. A Raft host votes for one candidate in each term. An acceptor promises to any
        // number of scouts, and each promise shuts out the lower ballots.
        self.promise(ctx, ballot)?;

        // The reply reports all votes, because any of those commands may be chosen. The acceptor
        // has dropped its votes up to `applied`. Those slots are chosen, and the scout must fetch
        // their decisions instead. The scout never proposes in its own applied slots, so the reply
        // omits those too. An acceptor that lags may have any number of votes there.
        //
        // The scout relies on this reply even if the acceptor then crashes. The sync therefore
        // covers the promise, and the decisions that the scout will ask for.
        ctx.sync();
        let applied = self.replica.applied;
        let mut votes = self.votes.clone();
        votes.retain(|slot, _| *slot > scout_applied);
        let reply = P1b { ballot, applied, votes };
        self.reply_with_backoff(ctx, ballot.host, RepeatedRequest::P1a { ballot }, reply);
        Ok(())
    }

    /// Phase 2b: a leader asks for a vote in one slot.
    pub(crate) fn on_p2a(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        ballot: Ballot,
        slot: Slot,
        command: Command<Op<M>>,
    ) -> DiskResult {
        if !self.join_ballot(ctx, ballot)? {
            return Ok(());
        }
        // The slot is chosen and applied, so the leader needs the decision instead of a vote.
        if slot <= self.replica.applied {
            self.send_decisions_after(ctx, ballot.host, slot - 1);
            return Ok(());
        }
        // The acceptor votes even if it has no vote in the previous slot. Raft's consistency check
        // has no counterpart, because each slot is chosen on its own.
        self.vote(ctx, slot, Vote { ballot, value: command })?;

        // Paxos Made Simple, section 2.5: the vote is on disk before the leader can count it.
        planted!(self, ReplyBeforeSync => ctx.send(ballot.host, P2b { ballot, slot }));
        ctx.sync();
        ctx.send(ballot.host, P2b { ballot, slot });
        Ok(())
    }

    /// Checks the ballot of a leader's `p2a` or heartbeat, as Raft checks the term of
    /// `AppendEntries`. Returns whether the acceptor takes part in that ballot.
    pub(crate) fn join_ballot(&mut self, ctx: &mut Ctx<'_, M>, ballot: Ballot) -> DiskResult<bool> {
        // Paxos Made Simple, section 2.2: the acceptor keeps its promise. Two hosts may both
        // consider themselves leader. Once a majority has promised the higher ballot, the lower one
        // can no longer get the votes of a majority.
        if ballot < self.promised {
            ctx.send(ballot.host, Preempted { promised: self.promised });
            return Ok(false);
        }
        // The previous leader reads locally until its lease ends. Until then, this acceptor must
        // not help another leader to choose a write.
        if self.params.reads == ReadPath::Lease && self.follows_another_leader(ballot) {
            return Ok(false);
        }
        // A leader sends `p2a` to its own acceptor too. Any other sender is now this host's leader.
        if ballot.host != ctx.me() {
            self.step_down(ctx);
            self.follow(ctx, ballot.host);
        }
        // A recovering host follows the leader, but does not know which ballots it must refuse.
        if self.recovery.is_some() {
            return Ok(false);
        }
        // The acceptor may have missed this ballot's `p1a`, so it promises now. Otherwise it could
        // still vote in a lower ballot afterwards, and help a deposed leader.
        planted!(self, VoteWithoutPromise => return Ok(true));
        self.promise(ctx, ballot)?;
        Ok(true)
    }

    /// Whether this host has recently heard from a leader other than the owner of `ballot`.
    fn follows_another_leader(&self, ballot: Ballot) -> bool {
        self.leader.is_some_and(|leader| leader != ballot.host)
    }

    /// Raises the promise to `ballot`. The caller syncs the record before `p1b` or `p2b`. A reply
    /// to a heartbeat needs no sync, because no leader counts it as a promise or vote.
    fn promise(&mut self, ctx: &mut Ctx<'_, M>, ballot: Ballot) -> DiskResult {
        assert!(self.recovery.is_none(), "an acceptor promises nothing while it recovers");
        assert!(ballot >= self.promised, "a promise never decreases");
        if ballot == self.promised {
            return Ok(());
        }
        self.promised = ballot;
        self.write(ctx, &Record::Promised(ballot))
    }

    /// Stores a vote. The caller syncs the record.
    ///
    /// A vote in a higher ballot replaces the old vote of this one slot. The later slots keep
    /// theirs, whereas Raft would truncate the log. Scouts only use the highest vote of a slot, so
    /// the old one is no longer needed (Moderately Complex, section 4.1).
    pub(crate) fn vote(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        slot: Slot,
        vote: Vote<Command<Op<M>>>,
    ) -> DiskResult {
        assert!(slot > self.replica.applied, "an acceptor does not vote in an applied slot");
        // A ballot proposes one command in each slot, so an equal ballot is a duplicate.
        if self.votes.get(&slot).is_some_and(|known| known.ballot >= vote.ballot) {
            return Ok(());
        }
        self.write(ctx, &Record::Vote { slot, vote: vote.clone() })?;
        self.votes.insert(slot, vote);
        Ok(())
    }
}
