//! The measure from the paper's analysis.

use seedbed_sim::{NodeId, Observation, VecMap, View, Watch};

use super::node::Swim;
use seedbed_common::{Measure, RunTotals};

/// Counts failed probes of healthy members (the false positives of section 3.1). A probe counts
/// even if the member later refutes the suspicion.
#[derive(Debug, Default)]
pub(super) struct FailedProbes {
    seen: VecMap<NodeId, u64>,
    count: u64,
}

impl Measure<Swim> for FailedProbes {
    fn name(&self) -> &'static str {
        "probes_in_vain"
    }

    fn about(&self) -> &'static str {
        "the number of failed probes of healthy members"
    }

    fn watches(&self) -> Watch {
        Watch::HANDLED | Watch::BOOTED
    }

    fn observe(&mut self, seen: &Observation<'_, Swim>, world: &View<'_, Swim>) {
        match *seen {
            Observation::Booted { host, .. } => {
                self.seen.remove(&host);
            }
            Observation::Handled { host, node } => {
                let (failed, target) = node.failed;
                if failed > 0 && self.seen.insert(host, failed) != Some(failed) {
                    let is_healthy =
                        |target| world.node(target).is_some() && !world.was_disturbed(target);
                    self.count += u64::from(target.is_some_and(is_healthy));
                }
            }
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Swim>) -> Option<f64> {
        Some(self.count as f64)
    }
}
