//! Carries out a fault that is due: injects its holds, and schedules its end.
//!
//! `kinds.rs` has one line for each kind of fault. Most kinds end in [`Injection::hold_target`].
//! The other files have the kinds that wait for something, change over time or end other faults.

mod crashes;
mod instant;
mod keep_down;
mod kinds;
mod phases;
mod priorities;
mod waiting;

use std::collections::{BTreeMap, BTreeSet};

use seedbed_format::{FaultKind, Nanos};
use seedbed_sim::control::{HoldId, KernelFault};
use seedbed_sim::rng::Rng;
use seedbed_sim::{NodeId, SimTime};

use super::active::evidence::Evidence;
use super::active::{ActiveFault, ActiveFaults};
use super::agenda::{Action, Agenda};
use super::firing::{FireResult, Firing, for_how_long};
use super::hold::{FaultTarget, Hold};
use super::targets::resolver::{FaultLimits, Resolver};
use crate::setup::build::duration;
use crate::setup::topology::{Topology, distinct};
use crate::world::World;

/// What the effect of a fault may see and change. The faults that are still to come are not part of
/// it, except that an effect can schedule its own end or its next phase.
pub(super) struct Injection<'a> {
    pub(super) topology: &'a Topology,
    pub(super) limits: &'a FaultLimits,
    pub(super) active: &'a mut ActiveFaults,
    pub(super) agenda: &'a mut Agenda,
    pub(super) world: &'a mut World,
}

/// A fault whose holds the kernel has accepted.
struct Injected<'a> {
    kind: FaultKind,
    /// The firing that has caused it. Link priorities have none.
    cause: Option<&'a Firing>,
    text: String,
    /// The hosts that the trace shows as affected.
    hosts: &'a [NodeId],
    holds: Vec<(HoldId, Hold)>,
    lasts: Option<Nanos>,
}

impl Injection<'_> {
    pub(super) fn resolver<'a>(&'a self, rng: &'a mut Rng) -> Resolver<'a> {
        let Injection { topology, limits, active, agenda, world } = self;
        Resolver {
            topology,
            active,
            limits,
            heal_at: agenda.heal_at,
            world,
            rng,
            taken: BTreeSet::new(),
        }
    }

    fn schedule(&mut self, at: SimTime, action: Action) {
        self.agenda.schedule(self.world, at, action);
    }

    /// Injects a fault. It becomes active if the kernel accepts any of its holds.
    fn hold_target(&mut self, firing: &Firing, target: FaultTarget) -> FireResult {
        let mut holds = Vec::new();
        for hold in target.holds {
            holds.extend(self.world.inject(hold.fault.clone()).map(|id| (id, hold)));
        }
        let Some((_, Hold { fault, .. })) = holds.first() else { return FireResult::NoEffect };
        let fired = match fault {
            KernelFault::Slow(..) | KernelFault::CrashAt(..) => FireResult::Pending,
            KernelFault::Message(_) | KernelFault::Dns(..) | KernelFault::CutPorts(..) => {
                FireResult::CountedLater
            }
            KernelFault::Shape(_, shaping) if shaping.ports.is_some() => FireResult::CountedLater,
            KernelFault::Disk(_, disk_fault) if !disk_fault.is_damage() => FireResult::CountedLater,
            KernelFault::Cut(_)
            | KernelFault::CutKinds(..)
            | KernelFault::Clog(_)
            | KernelFault::Shape(..)
            | KernelFault::Throttle(..)
            | KernelFault::Crash(..)
            | KernelFault::Wipe(_)
            | KernelFault::Stop(_)
            | KernelFault::Leave(_)
            | KernelFault::Join(_)
            | KernelFault::Pause(_)
            | KernelFault::Clock(..)
            | KernelFault::Disk(..) => FireResult::Effective,
        };
        // The duration of a pending crash starts when the host crashes.
        let lasts = firing.lasts.filter(|_| !matches!(fault, KernelFault::CrashAt(..)));
        if fired == FireResult::CountedLater {
            let mut awaited: Vec<_> =
                holds.iter().filter_map(|(id, hold)| Evidence::of(*id, &hold.fault)).collect();
            awaited.dedup();
            self.active.open.extend(awaited.into_iter().map(|evidence| (evidence, *firing)));
        }
        let traced = holds.iter().filter(|_| self.world.tracing.fault_hosts.is_some());
        let hosts = traced.flat_map(|(_, hold)| hold.hosts(&self.topology.members)).collect();
        let (kind, text, hosts) = (firing.kind, target.text, &distinct(hosts));
        let number =
            self.activate(Injected { kind, cause: Some(firing), text, hosts, holds, lasts });
        if fired == FireResult::Pending {
            self.await_effect(number, firing);
        }
        fired
    }

    /// Records a fault as active, schedules its end, and returns its number.
    fn activate(
        &mut self,
        Injected { kind, cause, text, hosts, holds, lasts }: Injected<'_>,
    ) -> u64 {
        let now = self.world.now();
        self.world.trace_fault(kind, hosts, &format!("{text}{}", for_how_long(lasts)));
        let span = self.active.log.open_span(kind, cause, self.world);
        let mut fault =
            ActiveFault { kind, text, since: now, span, holds: BTreeMap::new(), phases: None };
        let span = &mut self.active.log.spans[span];
        span.planned_until = lasts.map(|lasts| now.saturating_add(lasts.duration()));
        for (id, hold) in holds {
            span.exposure.add(id, &hold);
            span.is_one_way |= hold.is_one_way_cut();
            fault.insert((id, hold));
        }
        self.active.latest += 1;
        let number = self.active.latest;
        self.active.faults.insert(number, fault);
        if let Some(time) = lasts {
            self.schedule(now + duration(time), Action::Release { active: number });
        }
        number
    }
}
