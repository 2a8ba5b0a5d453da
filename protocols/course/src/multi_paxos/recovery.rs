//! Recovery from a lost disk, with the option `rebuild` (compare Paxos Made Live, section 5.1).
//!
//! A host with a blank disk has forgotten its promises and votes. If it simply voted again, it
//! could break a promise, or hide a chosen command from a scout. So it first rebuilds its state:
//!
//! - Each of its promises went to the owner of that ballot, which remembers its own round.
//! - Each of its votes went to a leader, which also stores the commands that it proposes.
//!
//! Any other host may be that owner or leader. The host therefore asks *all* others, not just a
//! majority, and adopts their highest ballot and their votes.

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, VecMap};
use serde::Serialize;

use crate::multi_paxos::backoff::RepeatedRequest;
use crate::multi_paxos::bugs::Bug;
use crate::multi_paxos::machine::{Op, StateMachine};
use crate::multi_paxos::message::MultiPaxosMessage::{Recover, RecoverReply};
use crate::multi_paxos::message::{Slot, Votes};
use crate::multi_paxos::node::{Ctx, MultiPaxos, Timer};
use crate::multi_paxos::storage::Record;
use crate::paxos::Ballot;

/// The progress of a host that rebuilds its state.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Recovery {
    /// Each host that has replied, with the last slot that it had applied at its first reply.
    replies: VecMap<NodeId, Slot>,
}

impl<M: StateMachine> MultiPaxos<M> {
    /// The disk has no acceptor state. Either the host is new, or it has lost its disk.
    pub(crate) fn start_with_blank_disk(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        planted!(self, VotesWithBlankDisk => return self.start_as_new_acceptor(ctx));
        // The disk cannot tell the two cases apart. Paxos Made Live leaves a marker outside the
        // host for that. Here the boot count stands in for the marker.
        let has_run_before = ctx.incarnation() > 1;
        if has_run_before && self.params.rebuild {
            self.recovery = Some(Recovery::default());
            self.request_recovery(ctx);
            return Ok(());
        }
        self.start_as_new_acceptor(ctx)
    }

    /// Writes a first promise, so that the next boot does not find a blank disk.
    fn start_as_new_acceptor(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        assert_eq!(self.promised, Ballot::ZERO, "a new acceptor has promised nothing");
        self.write(ctx, &Record::Promised(self.promised))?;
        ctx.sync();
        Ok(())
    }

    /// Asks all other hosts for their state. The heartbeat timer repeats the request.
    pub(crate) fn request_recovery(&self, ctx: &mut Ctx<'_, M>) {
        self.send_to_others(ctx, &Recover { boot: ctx.incarnation() });
        ctx.set_timer(Timer::Heartbeat, self.params.heartbeat.duration());
    }

    /// Another host has lost its disk.
    pub(crate) fn on_recover(&mut self, ctx: &mut Ctx<'_, M>, from: NodeId, boot: u32) {
        // A scout's own acceptor promises last, so `promised` may be below this host's own ballot.
        // The other host may have promised that ballot, in a `p1b` that is still in flight.
        let own_ballot = Ballot { round: self.round, host: ctx.me() };
        let highest = self.promised.max(own_ballot);
        let applied = self.replica.applied;
        ctx.sync();
        let reply = RecoverReply { boot, highest, applied, votes: self.votes.clone() };
        self.reply_with_backoff(ctx, from, RepeatedRequest::Recover { boot }, reply);
    }

    pub(crate) fn on_recover_reply(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        highest: Ballot,
        its_applied: Slot,
        votes: Votes<Op<M>>,
    ) -> DiskResult {
        let Some(recovery) = &mut self.recovery else { return Ok(()) };
        // The first reply covers everything before the loss. With later ones, the target would keep
        // moving under load.
        let needed = *recovery.replies.entry(from).or_insert(its_applied);

        // The host may adopt more than it has lost. A higher promise is always safe, and each
        // copied vote is for a command that its ballot really proposed.
        self.promised = self.promised.max(highest);
        for (slot, vote) in votes {
            if slot > self.replica.applied {
                self.vote(ctx, slot, vote)?;
            }
        }
        // The sender has dropped its votes in its applied slots. Their decisions replace them.
        self.catch_up_with(ctx, from, needed);
        Ok(())
    }

    /// Whether all other hosts have replied, and this host has caught up with each reply.
    pub(crate) fn is_recovery_complete(&self, ctx: &Ctx<'_, M>) -> bool {
        let Some(recovery) = &self.recovery else { return false };
        let has_caught_up_with = |host: &NodeId| {
            recovery.replies.get(host).is_some_and(|needed| *needed <= self.replica.applied)
        };
        self.replica.hosts.iter().filter(|host| **host != ctx.me()).all(has_caught_up_with)
    }

    /// The acceptor promises and votes again.
    pub(crate) fn finish_recovery(&mut self, ctx: &mut Ctx<'_, M>) -> DiskResult {
        assert!(self.leadership.is_none(), "a recovering host has no ballot");
        self.recovery = None;
        ctx.reached("disk-rebuilt");
        ctx.cancel_timer(Timer::Heartbeat);
        // The election timer may have fired during the recovery, without effect.
        if self.leader.is_none() {
            self.await_leader(ctx);
        }
        // The new files hold the whole state, and their `Promised` record marks it as complete.
        self.take_snapshot(ctx)
    }
}
