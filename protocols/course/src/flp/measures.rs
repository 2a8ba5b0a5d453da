//! The measure that only protocols with rounds have.

use seedbed_common::{Measure, RunTotals};
use seedbed_services_extra::consensus::Decided;
use seedbed_sim::Observation::{self, Delivered};
use seedbed_sim::{VecMap, View, Watch};

use crate::flp::{Rounds, Rules};

/// The measure `decision_round`.
#[derive(Default)]
pub(crate) struct DecisionRound {
    /// The round of the first decision, by instance.
    rounds: VecMap<u64, u64>,
}

impl<R: Rules> Measure<Rounds<R>> for DecisionRound {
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
            self.rounds.entry(instance).or_insert(node.instances[&instance].durable.round);
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Rounds<R>>) -> Option<f64> {
        if self.rounds.is_empty() {
            return None;
        }
        let total: u64 = self.rounds.values().sum();
        Some(total as f64 / self.rounds.len() as f64)
    }

    fn absence(&self) -> &'static str {
        "no host decided"
    }
}
