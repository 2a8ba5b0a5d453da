//! The rule of rival ballots (Moderately Complex, sections 2 and 3).
//!
//! A host that keeps a hopeless ballot, or gives up a good one, only delays the election. So
//! does a scout that repeats `p1a` to the wrong acceptors.

use seedbed_common::parts::monitor::{HostMonitor, Step};
use seedbed_paxos::Ballot;
use seedbed_sim::{InvariantResult, NodeId, VecMap, VecSet};

use super::{BoxedInvariant, monitor_rule};
use crate::machine::{Op, StateMachine};
use crate::message::MultiPaxosMessage::{self, Heartbeat, P1a, P1b, P2a, Preempted};
use crate::node::MultiPaxos;

pub(super) fn lower_ballot_yields<M: StateMachine>() -> BoxedInvariant<M> {
    let about = "a ballot is refused or abandoned for a higher one, and not for a lower one";
    monitor_rule("lower-ballot-yields", about, BallotMonitor::default())
}

#[derive(Clone, Default)]
struct BallotMonitor {
    /// The lowest ballot in the requests of each host.
    lowest_requests: VecMap<NodeId, Ballot>,
    /// The promises that arrived while no `p1a` could be waiting for a sync.
    promises: VecSet<(Ballot, NodeId)>,
    /// Present if the current message names another ballot, while the host has one of its own.
    contest: Option<Contest>,
}

#[derive(Clone, Copy)]
struct Contest {
    own: Ballot,
    rival: Ballot,
    /// A host that hears from a leader may ignore a scout, but no host may ignore a refusal.
    is_refusal: bool,
}

impl<M: StateMachine> HostMonitor<MultiPaxos<M>> for BallotMonitor {
    fn on_received(
        &mut self,
        step: &mut Step<'_, MultiPaxos<M>>,
        from: NodeId,
        message: &MultiPaxosMessage<Op<M>>,
    ) {
        if let P1a { ballot } | P2a { ballot, .. } | Heartbeat { ballot, .. } = *message {
            let lowest = self.lowest_requests.entry(from).or_insert(ballot);
            *lowest = ballot.min(*lowest);
        }
        if let P1b { ballot, .. } = *message
            && !step.world.disk_has_unsynced_writes(step.host)
        {
            self.promises.insert((ballot, from));
        }
        if let P1a { ballot: rival } | Preempted { promised: rival } = *message
            && let Some(leadership) = &step.node.leadership
        {
            let is_refusal = matches!(message, Preempted { .. });
            self.contest = Some(Contest { own: leadership.ballot, rival, is_refusal });
        }
    }

    fn on_handled(&mut self, step: &mut Step<'_, MultiPaxos<M>>) -> InvariantResult {
        let current = step.node.leadership.as_ref().map(|leadership| leadership.ballot);
        if let Some(Contest { own, rival, is_refusal }) = self.contest.take() {
            let is_kept = current == Some(own);
            if rival <= own {
                step.ensure(is_kept, || format!("abandoned ballot {own} for ballot {rival}"))?;
            } else if is_refusal {
                step.ensure(!is_kept, || format!("keeps ballot {own}, preempted by {rival}"))?;
            }
        }
        let Some(own) = current else { return Ok(()) };
        let promised = step.node.promised;
        step.ensure(own >= promised, || format!("keeps ballot {own} after promising {promised}"))
    }

    fn on_sent(
        &mut self,
        step: &Step<'_, MultiPaxos<M>>,
        to: NodeId,
        message: &MultiPaxosMessage<Op<M>>,
    ) -> InvariantResult {
        if let P1a { ballot } = *message {
            let has_promised = self.promises.contains(&(ballot, to));
            step.ensure(!has_promised, || format!("asked {to} again to promise {ballot}"))?;
        }
        let Preempted { promised } = *message else { return Ok(()) };
        let has_reason = self.lowest_requests.get(&to).is_some_and(|lowest| *lowest < promised);
        step.ensure(has_reason, || format!("refused {to}, which sent no ballot below {promised}"))
    }
}
