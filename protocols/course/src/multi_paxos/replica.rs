//! The replica: it learns decisions in any order, and applies them in slot order (Moderately
//! Complex, section 2). The applied commands also determine the acceptors of later slots.

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::multi_paxos::bugs::{self, Bug};
use crate::multi_paxos::machine::{Item, Op, OpKind, Operation, StateMachine};
use crate::multi_paxos::message::{Command, Slot};
use crate::multi_paxos::node::{Ctx, MultiPaxos};
use crate::multi_paxos::storage::Record;

impl<M: StateMachine> MultiPaxos<M> {
    /// Learns that a command is chosen. A decision is final, so it needs no ballot, and any host
    /// may pass it on.
    pub(crate) fn learn(
        &mut self,
        ctx: &mut Ctx<'_, M>,
        slot: Slot,
        command: Command<Op<M>>,
    ) -> DiskResult {
        if let Some(leadership) = &mut self.leadership {
            leadership.end_commander(slot);
        }
        if self.knows_decision(slot) {
            return Ok(());
        }
        if !self.knows_decision(slot - 1) {
            ctx.reached("decided-out-of-order");
        }
        if ctx.incarnation() > 1 {
            ctx.reached("commit-after-restart");
        }

        // This host's own vote may be for another command, from a ballot that failed. The decision
        // is what counts. If the two agree, the record omits the command to save space.
        let own_vote = self.votes.get(&slot);
        let equals_own_vote = own_vote.is_some_and(|vote| vote.value.id() == command.id());
        planted!(self, AppliesOwnVote =>
            let command = bugs::prefer_own_vote(&self.votes, slot, &command).clone());
        let recorded_command = if equals_own_vote { None } else { Some(command.clone()) };

        // The record needs no sync, not even before the client's reply. Each acceptor of the
        // majority keeps its vote on disk until a durable snapshot covers the slot.
        self.write(ctx, &Record::Decision { slot, command: recorded_command })?;
        let previous = self.decisions.insert(slot, command);
        assert!(previous.is_none(), "a host records the decision of a slot only once");
        Ok(())
    }

    fn knows_decision(&self, slot: Slot) -> bool {
        slot <= self.replica.applied || self.decisions.contains_key(&slot)
    }

    /// Applies the chosen commands in slot order, and stops at the first slot whose decision is
    /// unknown. All replicas therefore go through the same states (Paxos Made Simple, section 3).
    pub(crate) fn apply_decisions(&mut self, ctx: &mut Ctx<'_, M>) {
        let window = u64::from(self.params.window);
        while let Some(command) = self.decisions.get(&(self.replica.applied + 1)) {
            if let Some(item) = self.replica.apply(command, window, self.params.bug) {
                ctx.deliver(item);
            }
            let slot = self.replica.applied;
            if self.replica.has_change_at(slot) {
                ctx.reached("members-changed");
            }

            // Only now does the client get its reply. The result depends on all earlier slots.
            planted!(self, WaitersBySlot =>
                let command = bugs::prefer_own_vote(&self.votes, slot, command));
            if let Command::Request { id, op } = command
                && self.waiting.remove(*id)
                && let Some(result) = self.replica.machine.result(*id, op)
            {
                ctx.reply(*id, result);
            }

            // The acceptor drops its vote, so that its promises stay small (compare Moderately
            // Complex, section 4.2). They tell scouts to fetch the decision instead.
            self.votes.remove(&slot);
        }
    }
}

/// The result of the log up to `applied`. A snapshot contains exactly this.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Replica<M> {
    /// The last applied slot. All slots up to it are chosen.
    pub(crate) applied: Slot,
    pub(crate) machine: M,
    /// The acceptors from each listed slot on. Invariant: slot 1 lists the initial members.
    configurations: VecMap<Slot, Vec<NodeId>>,
    /// Every host that a configuration has named. All of them learn the decisions.
    pub(crate) hosts: VecSet<NodeId>,
}

impl<M: StateMachine> Replica<M> {
    pub(crate) fn new(members: &[NodeId]) -> Self {
        Replica {
            applied: 0,
            machine: M::default(),
            configurations: VecMap::from([(1, members.to_vec())]),
            hosts: members.iter().copied().collect(),
        }
    }

    /// Applies the command of the next slot. Returns the item to deliver, if any.
    pub(crate) fn apply(
        &mut self,
        command: &Command<Op<M>>,
        window: u64,
        bug: Option<Bug>,
    ) -> Option<Item<M>> {
        self.applied += 1;
        if let Command::Request { op, .. } = command
            && let OpKind::Reconfigure { acceptors, learners } = op.kind()
        {
            // Paxos Made Simple, section 3: a membership change is an ordinary command, and takes
            // effect `window` slots later. No leader runs further ahead than that, so the change
            // cannot affect a slot in flight. Each slot has exactly one set of acceptors, which is
            // why Paxos needs no joint consensus.
            planted!(in bug, MembersChangeAtOnce => let window = 1);
            self.reconfigure(self.applied + window, acceptors, learners);
            let newest = self.acceptors(Slot::MAX);
            assert!(
                newest.iter().all(|host| acceptors.contains(host)),
                "a change must take effect"
            );
        }
        self.machine.apply(self.applied, command, bug)
    }

    fn reconfigure(&mut self, first_slot: Slot, acceptors: &[NodeId], learners: &[NodeId]) {
        for &host in acceptors.iter().chain(learners) {
            self.hosts.insert(host);
        }
        // The request may name a host twice, and in any order.
        let acceptors: Vec<NodeId> =
            self.hosts.iter().copied().filter(|host| acceptors.contains(host)).collect();
        // A repeated request must not cost another window of no-ops.
        let newest_acceptors = self.acceptors(Slot::MAX);
        if acceptors != newest_acceptors {
            self.configurations.insert(first_slot, acceptors);
        }
    }

    /// The acceptors of a slot. They are final only for slots up to `applied + window`.
    pub(crate) fn acceptors(&self, slot: Slot) -> &[NodeId] {
        match self.configurations.range(..=slot).next_back() {
            Some((_, acceptors)) => acceptors,
            None => &[],
        }
    }

    /// Whether a majority of the slot's acceptors meets the condition. Any two majorities of one
    /// slot share an acceptor.
    pub(crate) fn is_majority(&self, slot: Slot, condition: impl Fn(NodeId) -> bool) -> bool {
        let acceptors = self.acceptors(slot);
        let count = acceptors.iter().filter(|acceptor| condition(**acceptor)).count();
        count > acceptors.len() / 2
    }

    /// Whether a membership change takes effect in this slot.
    fn has_change_at(&self, slot: Slot) -> bool {
        slot > 1 && self.configurations.contains_key(&slot)
    }

    /// Whether a membership change takes effect in this slot or a later one.
    pub(crate) fn has_change_from(&self, slot: Slot) -> bool {
        self.configurations.range(slot..).any(|(first_slot, _)| *first_slot > 1)
    }
}
