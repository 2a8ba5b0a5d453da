//! Fires the faults that end other faults.

use seedbed_format::{FaultKind, Heal};
use seedbed_sim::NodeId;
use seedbed_sim::control::{KernelFault, Links};
use seedbed_sim::rng::Rng;

use super::holds::{hosts_of_links, list};
use super::{FaultInjector, FireResult};
use crate::world::World;

impl FaultInjector {
    pub(super) fn fire_unclog(
        &mut self,
        links: Links,
        text: &str,
        world: &mut World,
    ) -> FireResult {
        let is_traced = world.tracing.fault_hosts.is_some();
        let hosts = is_traced.then(|| hosts_of_links(&links, &self.topology.members));
        let has_freed =
            self.free_links(links, |fault| matches!(fault, KernelFault::Clog(_)), world);
        trace_repair(FaultKind::Unclog, &hosts.unwrap_or_default(), text, has_freed, world)
    }

    pub(super) fn fire_heal(
        &mut self,
        heal: &Heal,
        rng: &mut Rng,
        world: &mut World,
    ) -> Option<FireResult> {
        let hosts = match &heal.select {
            Some(select) => Some(self.resolver(world, rng).targets(select)?),
            None => None,
        };
        let has_freed = self.heal(hosts.as_deref(), &|kind| heal.ends(kind), world);
        let text = hosts.as_deref().map_or("all".to_owned(), list);
        Some(trace_repair(FaultKind::Heal, &hosts.unwrap_or_default(), &text, has_freed, world))
    }
}

/// Traces a repair. It has no effect unless it has freed a host or a link.
pub(super) fn trace_repair(
    kind: FaultKind,
    hosts: &[NodeId],
    text: &str,
    has_freed: bool,
    world: &mut World,
) -> FireResult {
    if !has_freed {
        return FireResult::NoEffect;
    }
    world.trace_fault(kind, hosts, &format!("{kind} {text}"));
    FireResult::Effective
}
