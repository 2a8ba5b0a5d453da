//! Fires a fault: resolves its hosts and links, and records whether it took effect.
//!
//! The injector calls [`FaultInjector::fire`] at a fault's wake-up. So does a step of a script.
//!
//! ```text
//! FaultSpec  --Resolver-->  FaultTarget  --hold_target-->  holds in the kernel
//! "pause the leader"        "pause n2"
//!             select.rs                    holds.rs
//! ```
//!
//! A *hold* keeps one host or some links in a faulty state, until the injector releases it. Faults
//! may overlap, so a link recovers only with its last hold. Of the quickstart's faults, the
//! partition continues in `partitions.rs`, and the crash in `hosts.rs`.
//!
//! If the fault has a `for`, `hold_target` also schedules the release.
//!
//! A fault with `every` fires many times, and a [`Firing`] is one of them. A run must not pass for
//! a fault that it never had, so each firing that finds its hosts has a [`FireResult`]:
//!
//! | result | example |
//! |---|---|
//! | `Effective` | the crash of a running host |
//! | `NoEffect` | the restart of a running host |
//! | `Pending` | a crash at the host's next write; the kernel reports when it strikes |
//! | `CountedLater` | write errors of a disk; they count only if some write has met them |

use std::collections::BTreeSet;

use seedbed_format::{FaultSpec, Partition};
use seedbed_sim::control::KernelFault;
use seedbed_sim::rng::Rng;

use super::hosts::{
    fire_once, step_clocks, target_drift, target_freeze, target_pause, target_slow, target_strobe,
};
use super::select::Resolver;
use super::sockets::{target_dns_errors, target_dns_slow};
use super::{FaultInjector, FireResult, Firing};
use crate::world::World;

/// The outcome of an attempt to fire a fault.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Attempt {
    Done,
    /// A selector matches no host now, such as `leader` in an election. The caller may try again.
    NoMatch,
}

/// The numbers of lasting faults and of timeline spans so far.
#[derive(Clone, Copy)]
struct Totals {
    activated: u64,
    spans: usize,
}

impl FaultInjector {
    pub(crate) fn resolver<'a>(&'a self, world: &'a World, rng: &'a mut Rng) -> Resolver<'a> {
        Resolver { injector: self, world, rng, taken: BTreeSet::new() }
    }

    /// Fires a fault.
    pub(crate) fn fire(&mut self, fault_id: usize, world: &mut World) -> Attempt {
        let state = &mut self.faults[fault_id];
        state.attempts += 1;
        if state.fault.is_neutral() {
            return Attempt::Done;
        }
        // Firing needs the whole injector, so it works on copies of the fault and of its stream.
        let fault = state.fault.clone();
        let mut rng = state.rng.clone();
        let (kind, lasts) = (fault.kind(), fault.duration());
        let firing = Firing { fault_id, number: state.attempts, kind, lasts, is_random: false };

        let before = Totals { activated: self.activated, spans: self.spans.len() };
        let result = self.fire_fault(&fault, &firing, &mut rng, world);
        self.faults[fault_id].rng = rng;
        self.follow_up(&fault, &firing, result, before, world);
        if result.is_some() { Attempt::Done } else { Attempt::NoMatch }
    }

    /// The effect of each kind of fault. Returns `None` if a selector matches no host.
    ///
    /// This stays one `match`, so that the compiler asks for the effect of a new kind.
    fn fire_fault(
        &mut self,
        fault: &FaultSpec,
        firing: &Firing,
        rng: &mut Rng,
        world: &mut World,
    ) -> Option<FireResult> {
        let mut resolver = self.resolver(world, rng);
        let target = match fault {
            // Faults that hold links or name lookups.
            FaultSpec::Partition(f) => resolver.target_partition(f)?,
            FaultSpec::Clog(f) => resolver.target_clog(f)?,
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

            // Faults that hold hosts or their clocks.
            FaultSpec::Pause(f) => target_pause(&resolver.hosts(&f.select)?),
            FaultSpec::Slow(f) => target_slow(&resolver.hosts(&f.select)?, f),
            FaultSpec::ClockDrift(f) => target_drift(&resolver.hosts(&f.select)?, f),
            FaultSpec::ClockStrobe(f) => target_strobe(&resolver.hosts(&f.select)?, f),
            FaultSpec::ClockFreeze(f) => target_freeze(&resolver.hosts(&f.select)?, f),

            // Faults that hold disks.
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

            // Crashes and other faults with several phases, instant faults, and repairs. Each
            // calls the kernel itself.
            FaultSpec::Crash(f) => return self.fire_crash(f, firing, rng, world),
            FaultSpec::Restart(f) => return self.fire_restart(f, rng, world),
            FaultSpec::RollingRestart(f) => {
                return Some(self.restart_in_turn(
                    *firing,
                    resolver.hosts(&f.select)?.into(),
                    world,
                ));
            }
            FaultSpec::Leave(f) => {
                let hosts = resolver.hosts(&f.select)?;
                return Some(fire_once(firing.kind, "leave", &hosts, KernelFault::Leave, world));
            }
            FaultSpec::Join(f) => {
                let hosts = resolver.hosts(&f.select)?;
                return Some(fire_once(firing.kind, "join", &hosts, KernelFault::Join, world));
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
            FaultSpec::ClockStep(f) => {
                return Some(step_clocks(f.by.0, &resolver.hosts(&f.select)?, world));
            }
            FaultSpec::Reset(f) => return Some(resolver.target_reset(f)?.fire(world)),
            // The faults inside these two kinds fire individually.
            FaultSpec::Sequence(_) | FaultSpec::Random(_) => return Some(FireResult::NoEffect),
        };
        Some(self.hold_target(firing, target, world))
    }

    /// Counts the effect of a firing, and enters it in the timeline.
    fn follow_up(
        &mut self,
        fault: &FaultSpec,
        firing: &Firing,
        result: Option<FireResult>,
        before: Totals,
        world: &mut World,
    ) {
        let is_lasting = self.activated > before.activated;
        if is_lasting && let FaultSpec::Partition(Partition { flap: Some(flap), .. }) = fault {
            self.begin_flapping(*flap, firing, world);
        }
        // A repair may have no effect if the fault that it repairs has a neutral value.
        if firing.kind.is_repair() && self.faults.iter().any(|state| state.fault.is_neutral()) {
            self.faults[firing.fault_id].optional = true;
        }
        // The timeline shows each fault as a span. A lasting fault has opened its own.
        if result == Some(FireResult::Effective) {
            self.count_effect(firing);
            if !is_lasting {
                self.add_instant_span(firing.kind, world);
            }
        }
        self.attribute_spans(before.spans, firing.fault_id, None);
    }
}
