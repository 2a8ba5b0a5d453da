//! Client requests: which host takes them, and when it answers.

use seedbed_common::planted;
use seedbed_sim::{Answer, NodeId, OpId, VecMap};
use serde::Serialize;

use crate::multi_paxos::bugs::{self, Bug};
use crate::multi_paxos::machine::{Op, OpKind, Operation, Ret, StateMachine};
use crate::multi_paxos::message::Command;
use crate::multi_paxos::message::MultiPaxosMessage::Propose;
use crate::multi_paxos::node::{Ctx, MultiPaxos};

/// The number of the request that each client waits for at this host.
///
/// Requests are known by their id, not by their slot. Another leader may choose a different command
/// for the slot in which this host has proposed a request.
#[derive(Debug, Default, Serialize)]
pub(crate) struct WaitingClients(VecMap<NodeId, u64>);

impl WaitingClients {
    /// A client has one request at a time, so only its latest one needs a reply.
    fn insert(&mut self, id: OpId) {
        let latest = self.0.entry(id.client).or_default();
        *latest = id.number.max(*latest);
    }

    /// Returns whether the client was waiting for this request.
    pub(crate) fn remove(&mut self, id: OpId) -> bool {
        let is_waiting = self.0.get(&id.client) == Some(&id.number);
        if is_waiting {
            self.0.remove(&id.client);
        }
        is_waiting
    }

    /// Removes and returns all requests.
    pub(crate) fn take_all(&mut self) -> impl Iterator<Item = OpId> + use<> {
        std::mem::take(&mut self.0).into_iter().map(|(client, number)| OpId { client, number })
    }
}

impl<M: StateMachine> MultiPaxos<M> {
    /// Most requests need a slot. The host then answers in `apply_decisions`, when the command is
    /// chosen and all earlier slots are applied.
    pub(crate) fn on_client_request(&mut self, ctx: &mut Ctx<'_, M>, id: OpId, op: Op<M>) {
        let result = self.result_without_slot(ctx, id, &op);
        planted!(self, AnswersOnPropose if result.is_none() =>
            let result = bugs::enqueue_and_guess_result(self, id, &op));
        if let Some(result) = result {
            ctx.reply(id, result);
            return;
        }
        if op.kind() == OpKind::Unsupported {
            ctx.reject(id);
            return;
        }

        // Only the leader assigns slots. Without a lease, a read takes a slot too: another leader
        // may have chosen writes that this one has not heard of. Every write that was acknowledged
        // before the read began is chosen in an earlier slot than the read, so the read sees it.
        if self.is_leader() {
            self.waiting.insert(id);
            self.enqueue(Command::Request { id, op });
            return;
        }

        // A follower forwards a read, and answers it from its own state when it applies the read's
        // slot. It redirects all other requests. After a restart, `leader` may be the host itself.
        let leader = self.leader.filter(|leader| *leader != ctx.me());
        match leader {
            Some(leader) if op.kind() == OpKind::Read => {
                self.waiting.insert(id);
                ctx.send(leader, Propose { command: Command::Request { id, op } });
            }
            _ => ctx.try_elsewhere(id, leader),
        }
    }

    /// The result of a read under a lease, or of a write that is already applied.
    fn result_without_slot(&self, ctx: &Ctx<'_, M>, id: OpId, op: &Op<M>) -> Option<Ret<M>> {
        let machine = &self.replica.machine;
        if op.kind() == OpKind::Read {
            planted!(self, ReadsOwnState if self.is_leader() => return machine.result(id, op));
            // Without leases, the host does not read its clock (see `lease_start`).
            if self.may_read_locally(ctx.me(), self.lease_start(ctx)) {
                return machine.result(id, op);
            }
        }
        // The client may have missed the reply to a write. Any replica that has applied the write
        // can repeat that reply.
        planted!(self, NoSessions => return None);
        machine.stored_result(id)
    }

    /// A deposed leader tells its clients that the outcome is unknown. It must not report a
    /// failure: one vote is enough for the next leader to adopt a command.
    pub(crate) fn abandon_waiting_clients(&mut self, ctx: &mut Ctx<'_, M>) {
        planted!(self, WaitersBySlot => return);
        planted!(self, DeposedOperationsFailed => return bugs::reject_waiting_clients(self, ctx));
        for id in self.waiting.take_all() {
            ctx.answer(id, Answer::Unknown);
        }
    }
}
