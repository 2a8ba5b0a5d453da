//! The replica: it takes client requests, learns decisions, and applies them in slot order.

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, OpId};

use crate::bugs::{self, Bug};
use crate::machine::{Op, OpKind, StateMachine};
use crate::message::MultiPaxosMessage::{CatchUp, Decisions, Propose, Snapshot};
use crate::message::{Command, Slot};
use crate::node::{Ctx, MultiPaxos};
use crate::storage::Record;

/// The most decisions in one message.
const CATCH_UP_MAX: usize = 64;

impl<M: StateMachine> MultiPaxos<M> {
    /// Only the leader takes writes. Any host takes a read, and answers it when it applies the
    /// read's slot.
    pub(crate) fn on_client(&mut self, ctx: &mut Ctx<'_, M>, id: OpId, op: Op<M>) -> DiskResult {
        let (kind, machine) = (M::kind(&op), &self.replica.machine);
        let is_local = kind == OpKind::Read && self.may_read_locally(ctx);
        planted!(self, ReadsOwnState => let is_local = kind == OpKind::Read && self.is_leader());
        let known = if is_local { machine.result(id, &op) } else { machine.stored_result(id) };
        planted!(self, NoSessions if !is_local => let known = None);
        planted!(self, AnswersOnPropose if known.is_none() =>
            let known = bugs::guess(self, id, &op));
        let other_leader = self.leader.filter(|leader| *leader != ctx.me());
        match (known, other_leader) {
            (Some(ret), _) => ctx.reply(id, ret),
            _ if kind == OpKind::Unsupported => ctx.reject(id),
            _ if self.is_leader() => {
                self.wait_for(id);
                self.enqueue(Command::Request(id, op));
            }
            (None, Some(leader)) if kind == OpKind::Read => {
                self.wait_for(id);
                ctx.send(leader, Propose { command: Command::Request(id, op) });
            }
            (None, hint) => ctx.try_elsewhere(id, hint),
        }
        self.lead(ctx)
    }

    /// A client has one request at a time, so only its latest one needs a reply.
    fn wait_for(&mut self, id: OpId) {
        let number = self.waiting.entry(id.client).or_default();
        *number = id.number.max(*number);
    }

    pub(crate) fn learn(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        slot: Slot,
        command: Command<Op<M>>,
    ) -> DiskResult {
        self.dismiss_commanders(&|other| other == slot);
        if slot <= self.replica.applied || self.decisions.contains_key(&slot) {
            return Ok(());
        }
        if slot > self.replica.applied + 1 && !self.decisions.contains_key(&(slot - 1)) {
            ctx.reached("decided-out-of-order");
        }
        if ctx.incarnation() > 1 {
            ctx.reached("commit-after-restart");
        }
        // A decision needs no sync. If a crash loses it, the votes are still on disk.
        let is_own_vote = self.votes.get(&slot).is_some_and(|(_, own)| own.id() == command.id());
        planted!(self, AppliesOwnVote => let command = bugs::own_vote(self, slot, command));
        self.write(ctx, &Record::Decision(slot, (!is_own_vote).then(|| command.clone())))?;
        self.decisions.insert(slot, command);
        Ok(())
    }

    pub(crate) fn apply_decisions(&mut self, ctx: &mut Ctx<'_, M>) {
        while let Some(command) = self.decisions.get(&(self.replica.applied + 1)) {
            let item = self.replica.apply(command, self.params.window.into(), self.params.bug);
            item.into_iter().for_each(|item| ctx.deliver(item));
            let slot = self.replica.applied;
            let vote = self.votes.remove(&slot);
            if slot > 1 && self.replica.configurations.contains_key(&slot) {
                ctx.reached("members-changed");
            }
            planted!(self, WaitersBySlot =>
                let command = vote.as_ref().map_or(command, |it| &it.1));
            if let Command::Request(id, op) = command
                && self.waiting.get(&id.client) == Some(&id.number)
            {
                self.waiting.remove(&id.client);
                self.replica.machine.result(*id, op).into_iter().for_each(|it| ctx.reply(*id, it));
            }
        }
    }

    /// Asks a host for its decisions if it has applied more.
    pub(crate) fn catch_up(&self, ctx: &mut Ctx<'_, M>, host: NodeId, its_applied: Slot) {
        if its_applied > self.replica.applied {
            ctx.send(host, CatchUp { applied: self.replica.applied });
        }
    }

    pub(crate) fn send_decisions(&self, ctx: &mut Ctx<'_, M>, to: NodeId, after: Slot) {
        let (applied, first) = (self.replica.applied, after + 1);
        if first > applied {
            return;
        }
        if !self.decisions.contains_key(&first) {
            return ctx.send(to, Snapshot { applied, image: self.image() });
        }
        let commands = self.decisions.range(first..=applied).take(CATCH_UP_MAX);
        let commands = commands.map(|(_, command)| command.clone()).collect();
        ctx.send(to, Decisions { applied, first, commands });
    }

    pub(crate) fn on_decisions(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        from: NodeId,
        its_applied: Slot,
        first: Slot,
        commands: Vec<Command<Op<M>>>,
    ) -> DiskResult {
        let before = self.replica.applied;
        (first..).zip(commands).try_for_each(|(slot, command)| self.learn(ctx, slot, command))?;
        self.apply_decisions(ctx);
        // A duplicate must not start a second chain of requests.
        if self.replica.applied > before {
            self.catch_up(ctx, from, its_applied);
        }
        Ok(())
    }
}
