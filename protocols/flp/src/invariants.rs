//! The invariant that only protocols with rounds have.

use seedbed_services_extra::consensus::instance_violation;
use seedbed_sim::Observation::Sent;
use seedbed_sim::{Invariant, NodeId, VecMap, Watch, ensure, invariant};

use crate::RoundsMessage::Proposal;
use crate::{Proposed, Rounds, Rules};

/// The first proposal of a value in a round.
struct FirstProposal {
    host: NodeId,
    value: u64,
}

/// Phase 1 must ensure this, because phase 2 counts proposals without comparing their values.
pub(crate) fn one_proposal_per_round<R: Rules>() -> Box<dyn Invariant<Rounds<R>>> {
    let mut first_proposals = VecMap::new();
    let about = "all hosts that propose a value in a round propose the same one";
    invariant("one-proposal-per-round", about, Watch::SENT, move |seen, _| {
        let Sent { from, message, .. } = *seen else { return Ok(()) };
        let &Proposal { instance, round, proposed: Proposed::Value(value) } = message else {
            return Ok(());
        };
        let first =
            first_proposals.entry((instance, round)).or_insert(FirstProposal { host: from, value });
        ensure(first.value == value, || {
            let text = format!(
                "{from} proposed {value} in round {round}, but {} proposed {}",
                first.host, first.value
            );
            instance_violation(instance, &[from, first.host], text)
        })
    })
}
