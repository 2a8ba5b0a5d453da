//! The measure from the paper's analysis.

use seedbed_common::{Measure, RunTotals};
use seedbed_sim::{NodeId, Observation, VecMap, View, Watch};

use super::node::Swim;

/// Counts failed probes of healthy members (the false positives of section 3.1). A probe counts
/// even if the member later refutes the suspicion.
#[derive(Debug, Default)]
pub(super) struct FailedProbes {
    /// Each host's count of failed probes, as of its last step.
    failed_by_host: VecMap<NodeId, u64>,
    false_positives: u64,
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
                self.failed_by_host.remove(&host);
            }
            Observation::Handled { host, node } => {
                let Some(target) = node.last_failed_target else { return };
                let failed_before = self.failed_by_host.insert(host, node.failed_probes);
                let is_new_failure = failed_before != Some(node.failed_probes);
                if is_new_failure && world.node(target).is_some() && !world.was_disturbed(target) {
                    self.false_positives += 1;
                }
            }
            _ => {}
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, Swim>) -> Option<f64> {
        Some(self.false_positives as f64)
    }
}
