//! The scout: phase 1, which elects a leader (Moderately Complex, section 2).
//!
//! A scout is like a Raft candidate, with one difference. Its log may lack chosen commands, so it
//! collects the acceptors' votes along with their promises.

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId};

use crate::multi_paxos::bugs::Bug;
use crate::multi_paxos::leader::Leadership;
use crate::multi_paxos::machine::{Op, StateMachine};
use crate::multi_paxos::message::MultiPaxosMessage::P1a;
use crate::multi_paxos::message::{Slot, Votes};
use crate::multi_paxos::node::{Ctx, MultiPaxos, Timer};
use crate::multi_paxos::storage::Record;
use crate::paxos::Ballot;

impl<M: StateMachine> MultiPaxos<M> {
    /// Phase 1a: starts a new ballot, and asks the other hosts for a promise.
    pub(crate) fn become_scout(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        assert!(!self.is_leader(), "a leader steps down before it starts another ballot");
        assert!(self.leader.is_none(), "a host starts no ballot while it follows a leader");
        assert!(self.recovery.is_none(), "a recovering host does not know its earlier ballots");

        // Paxos Made Simple, section 2.5: a host never uses a ballot twice, not even after a
        // restart. It could otherwise propose two commands in one slot and ballot. The round is
        // therefore on disk before `p1a` leaves.
        let highest_round = self.round.max(self.promised.round);
        planted!(self, BallotReused if highest_round > 0 && self.promised.host == ctx.me() =>
            let highest_round = highest_round - 1);
        self.round = next_own_round(highest_round, ctx.me(), ctx.members().len());
        self.write(ctx, &Record::Round(self.round))?;
        let ballot = Ballot { round: self.round, host: ctx.me() };
        self.leadership = Some(Leadership::new(ballot));

        // Until the scout wins, the heartbeat timer repeats `p1a`. The election timer starts
        // another ballot if this one takes too long.
        self.attempts = self.attempts.saturating_add(1);
        self.await_leader(ctx);
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat.duration());

        ctx.sync();
        self.send_to_others(ctx, &P1a { ballot, applied: self.replica.applied });
        // A host that is the only acceptor gets no reply, and needs none.
        self.advance_ballot(ctx)
    }

    /// An acceptor has promised. It has applied all slots up to `applied`, and reports its `votes`
    /// in the later ones.
    pub(crate) fn on_p1b(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        ballot: Ballot,
        applied: Slot,
        votes: Votes<Op<M>>,
    ) {
        let Some(leadership) = &mut self.leadership else { return };
        // A promise for an earlier ballot is out of date: its acceptor may have voted since then.
        planted!(self, StalePromises => let ballot = leadership.ballot);
        if ballot != leadership.ballot || leadership.promises.contains_key(&from) {
            return;
        }
        leadership.promises.insert(from, applied);
        leadership.last_inherited = leadership.last_inherited.max(applied);

        planted!(self, OwnVotesOnly if from != ctx.me() => let votes = Votes::new());
        for (slot, vote) in votes {
            // The slot is applied, or this ballot has already proposed its one command there.
            if slot < leadership.next_slot {
                continue;
            }
            // Paxos Made Simple, section 2.2, rule P2c; `pmax` in Moderately Complex. This rule
            // replaces Raft's election restriction: in each slot, the leader must propose the
            // reported vote with the highest ballot (see `select_command`). The number of votes for
            // a command does not matter.
            //
            // Suppose that an earlier ballot has chosen a command. Its majority shares an acceptor
            // with the majority that promises, so some promise reports a vote from that ballot or
            // from a later one. All later ballots followed this rule too, so the highest vote has
            // the chosen command. `has_report` covers acceptors that have dropped their vote.
            let known = leadership.highest_votes.get(&slot);
            planted!(self, FirstReportedValue if known.is_some() => continue);
            if known.is_none_or(|known| known.ballot < vote.ballot) {
                leadership.highest_votes.insert(slot, vote);
                leadership.last_inherited = leadership.last_inherited.max(slot);
            }
        }
        // The acceptor reported no votes for its applied slots, so this host needs their decisions.
        self.catch_up_with(ctx, from, applied);
    }

    /// Ends phase 1 if a majority has promised.
    pub(crate) fn try_become_leader(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        let Some(leadership) = &self.leadership else { return Ok(()) };
        let me = ctx.me();
        let slot = leadership.next_slot;

        // The scout's own acceptor promises last, when its promise completes a majority. An
        // isolated scout therefore keeps its old promise, and can follow the leader again when it
        // reconnects. Pre-vote has the same purpose in Raft.
        let would_have_majority =
            self.replica.is_majority(slot, |host| host == me || leadership.has_report(host, slot));
        if !would_have_majority {
            return Ok(());
        }
        if !leadership.promises.contains_key(&me) {
            // The acceptor replies with a `p1b` after its sync, which leads here again. Until then,
            // each further message repeats the request, which is harmless.
            let ballot = leadership.ballot;
            return self.on_p1a(ctx, ballot, self.replica.applied);
        }
        self.become_leader(ctx);
        Ok(())
    }

    /// Repeats `p1a` to the acceptors that have not promised, if the next slot lacks a majority. A
    /// leader needs this too, when a membership change brings in new acceptors.
    pub(crate) fn repeat_p1a(&self, ctx: &mut Ctx<'_, M>) {
        let Some(leadership) = &self.leadership else { return };
        if leadership.has_finished_phase_1(&self.replica, leadership.next_slot) {
            return;
        }
        // The sync in `become_scout` may still be running, and holds back only its own messages.
        ctx.sync();
        for &host in self.replica.acceptors(leadership.next_slot) {
            if host != ctx.me() && !leadership.promises.contains_key(&host) {
                ctx.send(host, P1a { ballot: leadership.ballot, applied: self.replica.applied });
            }
        }
    }
}

/// The lowest round above `highest` that belongs to `host`. Of three members, n1 has the rounds 1,
/// 4, 7 and so on, and n2 has 2, 5, 8.
///
/// Paxos only needs distinct ballots, and the host in a ballot ensures that. Distinct rounds let
/// diagrams and scripts treat a round like a Raft term, which has one leader.
fn next_own_round(highest: u64, host: NodeId, members: usize) -> u64 {
    let members = members as u64;
    let owner_of_next_round = highest % members;
    let rounds_to_skip = (host.index() as u64 + members - owner_of_next_round) % members;
    let round = highest + 1 + rounds_to_skip;
    assert!((highest + 1..=highest + members).contains(&round), "each host gets its turn");
    assert_eq!((round - 1) % members, host.index() as u64 % members, "{host} must own its round");
    round
}
