//! Faults that change while they are active: flapping partitions and swizzle-clogs.

use std::collections::{BTreeMap, VecDeque};

use seedbed_format::{Flap, Nanos};
use seedbed_sim::NodeId;
use seedbed_sim::control::{HoldId, NodeSet};
use seedbed_sim::rng::Rng;

use crate::faults::choices::draw_between;

/// The state of a fault that has several phases.
#[derive(Clone, Debug)]
pub(crate) enum Phases {
    /// Switches off and on repeatedly.
    Flap { flap: Flap, rng: Rng, is_on: bool },
    /// Clogs and unclogs hosts. Each clogged host has its own hold. Invariant: all clog steps
    /// precede all unclog steps.
    Swizzle { steps: VecDeque<SwizzleStep>, clogged: BTreeMap<NodeId, HoldId> },
}

/// Clogs or unclogs one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SwizzleStep {
    /// The time since the start of the fault.
    pub(crate) after: Nanos,
    pub(crate) host: NodeId,
    pub(crate) clogs: bool,
}

impl Phases {
    /// Whether the fault will add holds later, even if all its current holds are released.
    pub(crate) fn has_pending_holds(&self) -> bool {
        let Phases::Swizzle { steps, .. } = self else { return false };
        steps.front().is_some_and(|step| step.clogs)
    }

    /// Cancels the remaining steps for healed hosts. Returns whether there were any.
    pub(crate) fn spare(&mut self, hosts: &NodeSet) -> bool {
        // A flapping partition has no steps to cancel. It cuts only the links that remain in its
        // holds.
        let Phases::Swizzle { steps, .. } = self else { return false };
        let before = steps.len();
        steps.retain(|step| !hosts.contains(&step.host));
        steps.len() < before
    }
}

/// Plans a swizzle-clog. Hosts are clogged in random order during the first half of `lasts`, and
/// unclogged in another order during the second. The steps span the whole duration.
pub(crate) fn swizzle_steps(hosts: &[NodeId], lasts: Nanos, rng: &mut Rng) -> Vec<SwizzleStep> {
    let half = Nanos(lasts.0 / 2);
    let mut steps = Vec::new();
    for clogs in [true, false] {
        let mut order = hosts.to_vec();
        rng.shuffle(&mut order);
        let (low, high) = if clogs { (Nanos::ZERO, half) } else { (half, lasts) };
        let mut times: Vec<Nanos> = order.iter().map(|_| draw_between(rng, low, high)).collect();
        times.sort_unstable();
        let edge = if clogs { times.first_mut() } else { times.last_mut() };
        if let Some(edge) = edge {
            *edge = if clogs { Nanos::ZERO } else { lasts };
        }
        let timed = times.into_iter().zip(order);
        steps.extend(timed.map(|(after, host)| SwizzleStep { after, host, clogs }));
    }
    steps
}

#[cfg(test)]
mod tests {
    use seedbed_sim::VecSet;

    use seedbed_sim::rng::{Purpose, Streams};

    use super::*;

    #[test]
    fn a_swizzle_clogs_all_before_it_lets_the_first_go() {
        let hosts: Vec<NodeId> = (0..5).map(NodeId::host).collect();
        let lasts = Nanos::from_millis(1000);
        let mut orders = VecSet::new();
        for seed in 0..50 {
            let mut rng = Streams::new(seed).open(Purpose::Fault, 0);
            let steps = swizzle_steps(&hosts, lasts, &mut rng);
            assert_eq!(steps.len(), 10);
            assert!(steps.is_sorted_by_key(|step| step.after));
            assert!(steps[..5].iter().all(|step| step.clogs && step.after.0 <= lasts.0 / 2));
            assert!(steps[5..].iter().all(|step| !step.clogs && step.after.0 >= lasts.0 / 2));
            assert_eq!((steps[0].after, steps[9].after), (Nanos::ZERO, lasts));
            let order = |steps: &[SwizzleStep]| -> Vec<NodeId> {
                steps.iter().map(|step| step.host).collect()
            };
            for part in [&steps[..5], &steps[5..]] {
                assert_eq!(order(part).into_iter().collect::<VecSet<_>>().len(), 5);
            }
            orders.insert((order(&steps[..5]), order(&steps[5..])));
        }
        assert!(orders.len() > 45, "both orders are random");
        assert!(orders.iter().any(|(clogged, freed)| clogged != freed));
    }
}
