//! Catch-up: a host fetches the decisions that it has missed, or a snapshot in their place (Paxos
//! Made Live, section 5.5).
//!
//! A Raft leader tracks each follower's log, and sends what is missing. Here the host that lags
//! asks, and any host that has applied more can answer. A new leader uses this too.
//!
//! A host notices that it lags from the `applied` of a heartbeat, a heartbeat reply or a promise.
//! Catch-up closes a *gap*: a chosen slot whose decision this host has missed. It cannot fill a
//! *hole*, in which nothing is chosen. Only a leader does that (see `select_command`).

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, codec};

use crate::multi_paxos::backoff::{BATCH_BYTES_MAX, RepeatedRequest};
use crate::multi_paxos::bugs::Bug;
use crate::multi_paxos::machine::{Op, StateMachine};
use crate::multi_paxos::message::MultiPaxosMessage::{CatchUp, Decisions, Snapshot};
use crate::multi_paxos::message::{Command, Image, Slot};
use crate::multi_paxos::node::{Ctx, MultiPaxos};

/// The most decisions in one message.
const DECISIONS_MAX: usize = 64;

impl<M: StateMachine> MultiPaxos<M> {
    /// Asks a host for its decisions if it has applied more slots than this one.
    pub(crate) fn catch_up_with(&self, ctx: &mut Ctx<'_, M>, host: NodeId, its_applied: Slot) {
        if its_applied > self.replica.applied {
            ctx.send(host, CatchUp { applied: self.replica.applied });
        }
    }

    /// Sends the applied decisions after slot `after`, or a snapshot if they are discarded.
    pub(crate) fn send_decisions_after(&mut self, ctx: &mut Ctx<'_, M>, to: NodeId, after: Slot) {
        let applied = self.replica.applied;
        let first = after + 1;
        if first > applied {
            return;
        }
        let reply = if self.decisions.contains_key(&first) {
            Decisions { applied, first, commands: self.batch_from(first) }
        } else {
            Snapshot { applied, image: self.image() }
        };
        self.reply_with_backoff(ctx, to, RepeatedRequest::CatchUp { applied: after }, reply);
    }

    /// The commands of the applied slots from `first` on, as far as they fit in one message. The
    /// applied slots have no gaps, so the message needs only the number of the first one.
    fn batch_from(&self, first: Slot) -> Vec<Command<Op<M>>> {
        let mut commands = Vec::new();
        let mut bytes = 0;
        for (_, command) in self.decisions.range(first..=self.replica.applied).take(DECISIONS_MAX) {
            bytes += codec::size_of(command);
            if bytes > BATCH_BYTES_MAX && !commands.is_empty() {
                break;
            }
            commands.push(command.clone());
        }
        assert!(!commands.is_empty(), "each batch lets its receiver advance");
        commands
    }

    pub(crate) fn on_decisions(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        its_applied: Slot,
        first: Slot,
        commands: Vec<Command<Op<M>>>,
    ) -> DiskResult {
        let applied_before = self.replica.applied;
        for (slot, command) in (first..).zip(commands) {
            self.learn(ctx, slot, command)?;
        }
        self.apply_decisions(ctx);
        planted!(self, OneBatchPerHeartbeat => return Ok(()));
        // The host asks for more only if this message helped. A duplicate would otherwise start a
        // second chain of requests.
        if self.replica.applied > applied_before {
            self.catch_up_with(ctx, from, its_applied);
        }
        Ok(())
    }

    /// Replaces the replica's state with another host's snapshot, if that is newer. The acceptor
    /// keeps its promise, and its votes in the later slots.
    pub(crate) fn on_snapshot(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        its_applied: Slot,
        image: &Image,
    ) -> DiskResult {
        if its_applied <= self.replica.applied {
            return Ok(());
        }
        ctx.reached("snapshot-installed");
        ctx.note(|| format!("installs a snapshot up to slot {its_applied}"));
        self.restore(ctx, image);
        // The host's log lacks the skipped slots, so the new state must go to disk as a whole.
        self.take_snapshot(ctx)
    }
}
