//! Starts and ends faults at the caller's demand, outside the schedule of `faults`.

use seedbed_format::{FaultKind, FaultSpec, Heal};
use seedbed_sim::NodeId;
use seedbed_sim::control::{Links, NodeSet};

use super::{Action, FaultInjector};
use crate::trace::recording::FaultSource;
use crate::world::World;

impl FaultInjector {
    /// Registers a fault that is a step of the scenario. Returns the path and the id of the fault,
    /// and of each fault inside it.
    pub(crate) fn add_step_fault(
        &mut self,
        fault: &FaultSpec,
        path: String,
        source: FaultSource,
    ) -> Vec<(String, usize)> {
        let first = self.add_fault(fault, path, source, false);
        let added = self.faults.iter().enumerate().skip(first);
        added.map(|(fault_id, state)| (state.path.clone(), fault_id)).collect()
    }

    /// Injects a fault that the scenario does not have, and returns its id. `among` has the hosts
    /// that count as the cluster.
    pub(crate) fn inject_unplanned(
        &mut self,
        fault: &FaultSpec,
        path: &str,
        among: Option<&[NodeId]>,
        world: &mut World,
    ) -> usize {
        // This entry lies beyond those of the scenario.
        let source = FaultSource { entry: self.faults.len(), ..FaultSource::default() };
        // It may come at a random moment, so one run without an effect is normal.
        let fault_id = self.add_fault(fault, path.to_owned(), source, true);
        if let FaultSpec::Random(random) = fault {
            self.draw_from_now(fault_id, random, world);
            return fault_id;
        }
        if let FaultSpec::Heal(Heal { select: None, kinds: None, .. }) = fault {
            self.cancel_future(&|_| true);
        }
        let cluster = NodeSet::new(among.unwrap_or(&self.topology.hosts));
        let members = std::mem::replace(&mut self.topology.members, cluster);
        let earlier = self.activated;
        self.fire(fault_id, world);
        self.keep_down(fault_id, earlier, world);
        self.topology.members = members;
        fault_id
    }

    /// Ends a fault, and cancels the further faults that it would cause.
    pub(crate) fn end_fault(&mut self, fault_id: usize, world: &mut World) {
        self.cancel_future(&|other| other == fault_id);
        self.release_all_of(fault_id, world);
    }

    /// Removes the links from `from` to `to` from all partitions. False if none was cut.
    pub(crate) fn end_cuts(&mut self, from: &[NodeId], to: &[NodeId], world: &mut World) -> bool {
        use seedbed_sim::control::KernelFault::{Cut, CutKinds, CutPorts};
        let links = Links::between(&NodeSet::new(from), &NodeSet::new(to));
        self.free_links(links, |fault| matches!(fault, Cut(_) | CutKinds(..) | CutPorts(..)), world)
    }

    /// Records a fault without a duration that the caller has applied and traced.
    pub(crate) fn record_instant(
        &mut self,
        kind: FaultKind,
        source: Option<FaultSource>,
        world: &World,
    ) {
        self.add_instant_span(kind, world);
        self.spans.last_mut().expect("it was just marked").source = source;
        *self.effects.entry(kind).or_default() += 1;
    }

    /// Lets new faults run their course, although the final heal has happened.
    pub(crate) fn resume_after_heal(&mut self, world: &World) {
        self.resumed_after.get_or_insert(world.latest_tag());
    }

    pub(crate) fn has_taken_effect(&self, fault_id: usize) -> bool {
        self.faults[fault_id].took > 0
    }

    /// Cancels the random faults and rolling restarts that the chosen faults would still cause.
    fn cancel_future(&mut self, is_chosen: &dyn Fn(usize) -> bool) {
        self.agenda.retain(|_, entry| match &entry.action {
            Action::Draw { draw, .. } => !is_chosen(self.draws[*draw].fault_id),
            Action::Roll { firing, .. } => !is_chosen(firing.fault_id),
            _ => true,
        });
    }
}
