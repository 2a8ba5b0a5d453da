//! Fires a fault: resolves its hosts and links, and records whether it took effect.

use std::collections::BTreeSet;

use seedbed_format::{FaultKind, FaultSpec, Heal, Partition};
use seedbed_sim::NodeId;
use seedbed_sim::control::{KernelFault, Links};
use seedbed_sim::rng::Rng;

use super::holds::{hosts_of_links, list};
use super::hosts::{
    once, step_clocks, target_drift, target_freeze, target_pause, target_slow, target_strobe,
};
use super::plan::FaultState;
use super::select::Resolver;
use super::sockets::{target_dns_errors, target_dns_slow};
use super::{FaultInjector, FireResult, Firing};
use crate::world::World;

impl FaultInjector {
    pub(crate) fn resolver<'a>(&'a self, world: &'a World, rng: &'a mut Rng) -> Resolver<'a> {
        Resolver { injector: self, world, rng, taken: BTreeSet::new() }
    }

    /// Fires a fault; false if one of its selectors matches no host now.
    pub(crate) fn fire(&mut self, fault_id: usize, world: &mut World) -> bool {
        self.faults[fault_id].reached += 1;
        let mut own = self.faults[fault_id].clone();
        if own.switched_off {
            return true;
        }
        let (kind, lasts) = (own.fault.kind(), own.fault.duration());
        let firing = Firing { fault_id, number: own.reached, kind, lasts, is_random: false };
        let (activated, spans) = (self.activated, self.spans.len());
        let fired = self.fire_fault(&mut own, &firing, world);
        self.faults[fault_id].rng = own.rng;
        // Make the repair optional, because the fault to repair may be switched off.
        if own.fault.kind().is_repair()
            && (!self.swarm_off.is_empty() || self.faults.iter().any(|other| other.switched_off))
        {
            self.faults[fault_id].optional = true;
        }
        if let FaultSpec::Partition(Partition { flap: Some(flap), .. }) = own.fault
            && self.activated > activated
        {
            self.begin_flapping(flap, &firing, world);
        }
        if fired == Some(FireResult::Effective) {
            self.count(&firing);
            if self.activated == activated {
                self.mark(kind, world);
            }
        }
        self.attribute(spans, fault_id, None);
        fired.is_some()
    }

    /// Injects one fault. Returns `None` if one of its selectors matches no host.
    fn fire_fault(
        &mut self,
        own: &mut FaultState,
        firing: &Firing,
        world: &mut World,
    ) -> Option<FireResult> {
        let FaultState { fault, rng, .. } = own;
        let mut resolver = self.resolver(world, rng);
        let target = match &*fault {
            FaultSpec::Partition(f) => resolver.target_partition(f)?,
            FaultSpec::Crash(f) => return self.fire_crash(f, firing, rng, world),
            FaultSpec::Restart(f) => return self.fire_restart(f, rng, world),
            FaultSpec::RollingRestart(f) => {
                return Some(self.roll(*firing, resolver.hosts(&f.select)?.into(), world));
            }
            FaultSpec::Leave(f) => {
                let hosts = resolver.hosts(&f.select)?;
                return Some(once(firing.kind, "leave", &hosts, KernelFault::Leave, world));
            }
            FaultSpec::Join(f) => {
                let hosts = resolver.hosts(&f.select)?;
                return Some(once(firing.kind, "join", &hosts, KernelFault::Join, world));
            }
            FaultSpec::Heal(f) => return self.fire_heal(f, rng, world),
            FaultSpec::SwizzleClog(f) => {
                let hosts = resolver.swizzled(f.select.as_ref())?;
                return Some(self.swizzle(&hosts, f.duration, rng, world));
            }
            FaultSpec::Unclog(f) => {
                let (links, text) = resolver.clogged_links((&f.select, &f.from, &f.to))?;
                return Some(self.fire_unclog(links, &text, world));
            }
            FaultSpec::Clog(f) => resolver.target_clog(f)?,
            FaultSpec::Pause(f) => target_pause(&resolver.hosts(&f.select)?),
            FaultSpec::Slow(f) => target_slow(&resolver.hosts(&f.select)?, f),
            FaultSpec::ClockStep(f) => {
                return Some(step_clocks(f.by.0, &resolver.hosts(&f.select)?, world));
            }
            FaultSpec::ClockDrift(f) => target_drift(&resolver.hosts(&f.select)?, f),
            FaultSpec::ClockStrobe(f) => target_strobe(&resolver.hosts(&f.select)?, f),
            FaultSpec::ClockFreeze(f) => target_freeze(&resolver.hosts(&f.select)?, f),
            FaultSpec::LostWrites(f) => resolver.target_disks(f.into())?,
            FaultSpec::TornWrites(f) => resolver.target_disks(f.into())?,
            FaultSpec::MisdirectedWrites(f) => resolver.target_disks(f.into())?,
            FaultSpec::BitRot(f) => resolver.target_disks(f.into())?,
            FaultSpec::ReadErrors(f) => resolver.target_disks(f.into())?,
            FaultSpec::WriteErrors(f) => resolver.target_disks(f.into())?,
            FaultSpec::FailedSync(f) => resolver.target_disks(f.into())?,
            FaultSpec::DiskFull(f) => resolver.target_disks(f.into())?,
            FaultSpec::DiskSlow(f) => resolver.target_disks(f.into())?,
            FaultSpec::DiskStuck(f) => resolver.target_disks(f.into())?,
            FaultSpec::Loss(f) => resolver.target_shaping(f.into())?,
            FaultSpec::Duplicate(f) => resolver.target_shaping(f.into())?,
            FaultSpec::Reorder(f) => resolver.target_shaping(f.into())?,
            FaultSpec::Delay(f) => resolver.target_shaping(f.into())?,
            FaultSpec::Corrupt(f) => resolver.target_shaping(f.into())?,
            FaultSpec::Misdirect(f) => resolver.target_shaping(f.into())?,
            FaultSpec::Bandwidth(f) => resolver.target_bandwidth(f)?,
            FaultSpec::Message(f) => resolver.target_rule(f)?,
            FaultSpec::DnsErrors(f) => target_dns_errors(&resolver.hosts(&f.select)?),
            FaultSpec::DnsSlow(f) => target_dns_slow(&resolver.hosts(&f.select)?, f.by),
            FaultSpec::Reset(f) => return Some(resolver.target_reset(f)?.fire(world)),
            // The faults inside these two kinds fire individually.
            FaultSpec::Sequence(_) | FaultSpec::Random(_) => return Some(FireResult::Idle),
        };
        Some(self.take(firing, target, world))
    }

    fn fire_unclog(&mut self, links: Links, text: &str, world: &mut World) -> FireResult {
        let is_traced = world.tracing.fault_hosts.is_some();
        let hosts = is_traced.then(|| hosts_of_links(&links, &self.topology.members));
        repaired(
            FaultKind::Unclog,
            &hosts.unwrap_or_default(),
            text,
            self.free_links(links, |fault| matches!(fault, KernelFault::Clog(_)), world),
            world,
        )
    }

    fn fire_heal(&mut self, heal: &Heal, rng: &mut Rng, world: &mut World) -> Option<FireResult> {
        let hosts = match &heal.select {
            Some(select) => Some(self.resolver(world, rng).targets(select)?),
            None => None,
        };
        let any = self.heal(hosts.as_deref(), &|kind| heal.ends(kind), world);
        let text = hosts.as_deref().map_or("all".to_owned(), list);
        Some(repaired(FaultKind::Heal, &hosts.unwrap_or_default(), &text, any, world))
    }
}

pub(super) fn repaired(
    kind: FaultKind,
    hosts: &[NodeId],
    text: &str,
    any: bool,
    world: &mut World,
) -> FireResult {
    if !any {
        return FireResult::Idle;
    }
    world.trace_fault(kind, hosts, &format!("{kind} {text}"));
    FireResult::Effective
}
