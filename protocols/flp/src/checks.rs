//! The invariant and the measure that only protocols with rounds have.

use seedbed_common::services::consensus::{Decided, instance_violation};
use seedbed_common::{Measure, RunTotals};
use seedbed_sim::Observation::{self, Delivered, Sent};
use seedbed_sim::{Invariant, VecMap, View, Watch, ensure, invariant};

use crate::RoundsMessage::Proposal;
use crate::{Rounds, Rules};

pub(crate) fn one_proposal_per_round<R: Rules>() -> Box<dyn Invariant<Rounds<R>>> {
    let mut proposals = VecMap::new();
    let about = "all hosts that propose a value in a round propose the same one";
    invariant("one-proposal-per-round", about, Watch::SENT, move |seen, _| {
        let Sent { from, message: &Proposal { instance, round, value: Some(value) }, .. } = *seen
        else {
            return Ok(());
        };
        let (other, first) = *proposals.entry((instance, round)).or_insert((from, value));
        ensure(first == value, || {
            let text = format!("{from} proposed {value} and {other} {first} in round {round}");
            instance_violation(instance, &[from, other], text)
        })
    })
}

/// The round of the first decision in each instance.
#[derive(Default)]
pub(crate) struct FirstDecisions(VecMap<u64, u64>);

impl<R: Rules> Measure<Rounds<R>> for FirstDecisions {
    fn name(&self) -> &'static str {
        "decision_round"
    }

    fn about(&self) -> &'static str {
        "the round of the first decision, as the mean over instances"
    }

    fn watches(&self) -> Watch {
        Watch::DELIVERED
    }

    fn observe(&mut self, seen: &Observation<'_, Rounds<R>>, world: &View<'_, Rounds<R>>) {
        if let Delivered { host, item: &Decided { instance, .. } } = *seen
            && let Some(node) = world.node(host)
        {
            self.0.entry(instance).or_insert(node.instances[&instance].position.round);
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Rounds<R>>) -> Option<f64> {
        (!self.0.is_empty()).then(|| self.0.values().sum::<u64>() as f64 / self.0.len() as f64)
    }
}
