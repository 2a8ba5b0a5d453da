//! Faults that have no duration, and the repairs that end other faults.

use seedbed_format::{FaultKind, Heal, Restart, RestartAddress, RestartDisk};
use seedbed_sim::NodeId;
use seedbed_sim::control::{ClockFault, KernelFault, Links};
use seedbed_sim::rng::Rng;

use super::Injection;
use crate::faults::firing::FireResult;
use crate::faults::hold::hosts_of_links;
use crate::faults::targets::chosen::ResetTarget;
use crate::faults::targets::hosts::describe_clock;
use crate::faults::text::{NEW_ADDRESS, list};
use crate::world::World;

impl Injection<'_> {
    pub(super) fn fire_restart(&mut self, restart: &Restart, rng: &mut Rng) -> Option<FireResult> {
        let mut hosts = self.resolver(rng).targets(&restart.select)?;
        let mut text = list(&hosts);
        hosts.retain(|host| !host.is_client());
        if restart.address == RestartAddress::New {
            hosts.retain(|host| self.world.renew_address(*host));
            text = list(&hosts) + NEW_ADDRESS;
        }
        for host in &hosts {
            if let Some(params) = &restart.params {
                self.world.set_params(*host, params);
            }
            if restart.disk == RestartDisk::Blank {
                self.world.blank_disk(*host);
            }
        }
        let has_restarted = self.active.restart_hosts(&hosts, self.world);
        Some(trace_repair(FaultKind::Restart, &hosts, &text, has_restarted, self.world))
    }

    pub(super) fn fire_unclog(&mut self, links: Links, text: &str) -> FireResult {
        let is_traced = self.world.tracing.fault_hosts.is_some();
        let hosts = is_traced.then(|| hosts_of_links(&links, &self.topology.members));
        let has_freed = self.active.free_links(
            links,
            |fault| matches!(fault, KernelFault::Clog(_)),
            self.world,
        );
        trace_repair(FaultKind::Unclog, &hosts.unwrap_or_default(), text, has_freed, self.world)
    }

    pub(super) fn fire_heal(&mut self, heal: &Heal, rng: &mut Rng) -> Option<FireResult> {
        let hosts = match &heal.select {
            Some(select) => Some(self.resolver(rng).targets(select)?),
            None => None,
        };
        let has_freed =
            self.active.heal(hosts.as_deref(), &|kind| heal.ends(kind), self.topology, self.world);
        let text = hosts.as_deref().map_or("all".to_owned(), list);
        Some(trace_repair(
            FaultKind::Heal,
            &hosts.unwrap_or_default(),
            &text,
            has_freed,
            self.world,
        ))
    }
}

/// Traces a repair. It has no effect unless it has freed a host or a link.
fn trace_repair(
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

/// Injects an instantaneous fault on each host.
pub(super) fn fire_once(
    kind: FaultKind,
    what: &str,
    hosts: &[NodeId],
    fault: impl Fn(NodeId) -> KernelFault,
    world: &mut World,
) -> FireResult {
    let mut struck = hosts.to_vec();
    struck.retain(|host| world.inject(fault(*host)).is_some());
    if struck.is_empty() {
        return FireResult::NoEffect;
    }
    world.trace_fault(kind, &struck, &format!("{what} {}", list(&struck)));
    FireResult::Effective
}

/// Steps clocks by `by` nanoseconds, which may be negative.
pub(super) fn step_clocks(by: i64, hosts: &[NodeId], world: &mut World) -> FireResult {
    let step = ClockFault::Step(by);
    fire_once(
        FaultKind::ClockStep,
        &describe_clock(step),
        hosts,
        |host| KernelFault::Clock(host, step),
        world,
    )
}

pub(super) fn reset_connections(target: &ResetTarget, world: &mut World) -> FireResult {
    if world.reset_connections(&target.links, &target.ports) == 0 {
        return FireResult::NoEffect;
    }
    let hosts = hosts_of_links(&target.links, world.members());
    world.trace_fault(FaultKind::Reset, &hosts, &target.text);
    FireResult::Effective
}
