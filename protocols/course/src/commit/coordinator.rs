//! The steps that the coordinators of all commit protocols share.

use seedbed_services_extra::atomic_commit::Decision;
use seedbed_sim::NodeId;

use crate::commit::site::{Ctx, Site, Timer, send};
use crate::commit::{CommitProtocol, Transaction};

/// The role of the hosts that coordinate. All other hosts are participants.
pub(crate) const COORDINATOR: &str = "coordinator";

/// The hosts with the role `coordinator`, or else the first host.
pub(crate) fn coordinators<P: CommitProtocol>(ctx: &Ctx<'_, P>) -> Vec<NodeId> {
    let mut hosts = ctx.members().to_vec();
    hosts.retain(|host| ctx.role_of(*host) == COORDINATOR);
    if hosts.is_empty() { ctx.members()[..1].to_vec() } else { hosts }
}

/// The message that orders a participant to act on the decision.
pub(crate) fn order<P: CommitProtocol>(decision: Decision) -> P::Body {
    match decision {
        Decision::Commit => P::COMMIT,
        Decision::Abort => P::ABORT,
    }
}

impl<P: CommitProtocol> Site<P> {
    /// Sends a request to `hosts`, and sets the timer that fires if their replies are late.
    pub(crate) fn send_with_timeout(
        &self,
        ctx: &mut Ctx<'_, P>,
        hosts: impl IntoIterator<Item = NodeId>,
        transaction: &Transaction,
        request: P::Body,
    ) {
        send(ctx, hosts, transaction, request);
        ctx.set_timer(Timer::Coordinator(transaction.id), self.timeout);
    }

    /// Tells the decision to `hosts` and to the client.
    pub(crate) fn announce(
        &mut self,
        ctx: &mut Ctx<'_, P>,
        hosts: impl IntoIterator<Item = NodeId>,
        transaction: &Transaction,
        decision: Decision,
    ) {
        send(ctx, hosts, transaction, order::<P>(decision));
        self.reply_to_client(ctx, transaction, decision);
    }
}
