//! The acceptor, and its recovery from a lost disk.

use seedbed_common::planted;
use seedbed_paxos::Ballot;
use seedbed_sim::{DiskResult, NodeId};

use crate::ReadPath;
use crate::bugs::Bug;
use crate::machine::{Op, StateMachine};
use crate::message::MultiPaxosMessage::{P1b, P2b, Preempted, Recover, RecoverReply};
use crate::message::{Command, Slot, Votes};
use crate::node::{Ctx, MultiPaxos, Timer};
use crate::storage::Record;

impl<M: StateMachine> MultiPaxos<M> {
    fn follows_another(&self, ballot: Ballot) -> bool {
        self.leader.is_some_and(|leader| leader != ballot.host)
    }

    /// Phase 1b.
    pub(crate) fn on_p1a(&mut self, ctx: &mut Ctx<'_, M>, ballot: Ballot) -> DiskResult {
        // A host that has merely lost its connection must not depose a working leader.
        if self.follows_another(ballot) || self.recovery.is_some() {
            return Ok(());
        }
        if ballot < self.promised {
            ctx.send(ballot.host, Preempted { promised: self.promised });
            return Ok(());
        }
        if ballot > self.promised && self.leader.is_none() && ballot.host != ctx.me() {
            self.leadership.take_if(|own| own.ballot < ballot);
            self.await_leader(ctx);
        }
        self.promise(ctx, ballot)?;
        // The sync also covers the decisions up to `applied`, whose votes are not reported.
        ctx.sync();
        let (applied, votes) = (self.replica.applied, self.votes.clone());
        ctx.send(ballot.host, P1b { ballot, applied, votes });
        Ok(())
    }

    /// Phase 2b.
    pub(crate) fn on_p2a(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        ballot: Ballot,
        slot: Slot,
        command: Command<Op<M>>,
    ) -> DiskResult {
        if !self.follow(ctx, ballot)? {
            return Ok(());
        }
        if slot <= self.replica.applied {
            self.send_decisions(ctx, ballot.host, slot - 1);
            return Ok(());
        }
        self.vote(ctx, slot, ballot, command)?;
        planted!(self, ReplyBeforeSync => ctx.send(ballot.host, P2b { ballot, slot }));
        ctx.sync();
        ctx.send(ballot.host, P2b { ballot, slot });
        Ok(())
    }

    /// Handles any message from a leader. Returns whether the acceptor takes part in its ballot.
    pub(crate) fn follow(&mut self, ctx: &mut Ctx<'_, M>, ballot: Ballot) -> DiskResult<bool> {
        if ballot < self.promised {
            ctx.send(ballot.host, Preempted { promised: self.promised });
            return Ok(false);
        }
        if self.params.reads == ReadPath::Lease && self.follows_another(ballot) {
            return Ok(false);
        }
        if ballot.host != ctx.me() {
            self.step_down(ctx);
            self.trust(ctx, ballot.host);
        }
        if self.recovery.is_some() {
            return Ok(false);
        }
        planted!(self, VoteWithoutPromise => return Ok(true));
        self.promise(ctx, ballot)?;
        Ok(true)
    }

    fn promise(&mut self, ctx: &mut Ctx<'_, M>, ballot: Ballot) -> DiskResult {
        if ballot <= self.promised {
            return Ok(());
        }
        self.promised = ballot;
        self.write(ctx, &Record::Promised(ballot))
    }

    fn vote(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        slot: Slot,
        ballot: Ballot,
        command: Command<Op<M>>,
    ) -> DiskResult {
        if self.votes.get(&slot).is_none_or(|(voted, _)| *voted < ballot) {
            self.write(ctx, &Record::Vote(slot, ballot, command.clone()))?;
            self.votes.insert(slot, (ballot, command));
        }
        Ok(())
    }

    /// A host with a blank disk has forgotten its promises and votes. Each promise went to the
    /// owner of its ballot, and that leader also stores each command that it proposed. So the host
    /// asks *all* others, and adopts their highest ballot and their votes.
    pub(crate) fn ask_for_state(&mut self, ctx: &mut Ctx<'_, M>) {
        self.send_to_others(ctx, &Recover { nonce: ctx.incarnation() });
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat.duration());
    }

    pub(crate) fn on_recover(&self, ctx: &mut Ctx<'_, M>, from: NodeId, nonce: u32) {
        let highest = self.promised.max(Ballot { round: self.round, host: ctx.me() });
        let (applied, votes) = (self.replica.applied, self.votes.clone());
        ctx.sync();
        ctx.send(from, RecoverReply { nonce, highest, applied, votes });
    }

    pub(crate) fn on_recover_reply(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        highest: Ballot,
        applied: Slot,
        votes: Votes<Op<M>>,
    ) -> DiskResult {
        let Some(replies) = &mut self.recovery else { return Ok(()) };
        let needed = *replies.entry(from).or_insert(applied);
        self.promised = self.promised.max(highest);
        for (slot, (ballot, command)) in votes {
            if slot > self.replica.applied {
                self.vote(ctx, slot, ballot, command)?;
            }
        }
        self.catch_up(ctx, from, needed);
        Ok(())
    }

    pub(crate) fn finish_recovery(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        let Some(replies) = &self.recovery else { return Ok(()) };
        let is_covered = |host| replies.get(host).is_some_and(|it| *it <= self.replica.applied);
        if !self.replica.hosts.iter().all(|host| *host == ctx.me() || is_covered(host)) {
            return Ok(());
        }
        self.recovery = None;
        ctx.reached("disk-rebuilt");
        ctx.cancel_timer(Timer::Heartbeat);
        if self.leader.is_none() {
            self.await_leader(ctx);
        }
        // The new files hold the whole state, and their `Promised` record marks it as complete.
        self.compact(ctx)
    }
}
