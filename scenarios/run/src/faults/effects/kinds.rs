//! The effect of each kind of fault, and of each random fault.

use seedbed_format::{FaultSpec, Nanos, RestartAddress};
use seedbed_sim::control::{ClockFault, KernelFault};
use seedbed_sim::rng::Rng;

use super::Injection;
use super::instant::{fire_once, reset_connections, step_clocks};
use crate::faults::firing::{FireResult, Firing};
use crate::faults::targets::chosen::ChosenEffect;
use crate::faults::targets::hosts::{
    describe_clock, target_drift, target_freeze, target_pause, target_slow, target_strobe,
};
use crate::faults::targets::sockets::{target_dns_errors, target_dns_slow};
use crate::faults::text::{NEW_ADDRESS, list};

impl Injection<'_> {
    /// Carries out an explicit fault. Returns `None` if a selector matches no host now, such as
    /// `leader` in an election.
    ///
    /// This stays one `match`, so that the compiler asks for the effect of a new kind.
    pub(crate) fn fire(
        &mut self,
        fault: &FaultSpec,
        firing: &Firing,
        rng: &mut Rng,
    ) -> Option<FireResult> {
        let mut resolver = self.resolver(rng);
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

            // Faults with several phases.
            FaultSpec::Crash(f) => return self.fire_crash(f, firing, rng),
            FaultSpec::RollingRestart(f) => {
                let hosts = resolver.hosts(&f.select)?;
                return Some(self.restart_in_turn(f, *firing, hosts.into()));
            }
            FaultSpec::SwizzleClog(f) => {
                let hosts = resolver.swizzled(f.select.as_ref())?;
                return Some(self.swizzle(firing, &hosts, f.duration, rng));
            }

            FaultSpec::Restart(_)
            | FaultSpec::Leave(_)
            | FaultSpec::Join(_)
            | FaultSpec::Heal(_)
            | FaultSpec::Unclog(_)
            | FaultSpec::ClockStep(_)
            | FaultSpec::Reset(_) => return self.fire_instant(fault, firing, rng),
            // The faults inside these two kinds fire individually.
            FaultSpec::Sequence(_) | FaultSpec::Random(_) => return Some(FireResult::NoEffect),
        };
        Some(self.hold_target(firing, target))
    }

    /// Carries out a fault that has no duration, and so never becomes active.
    fn fire_instant(
        &mut self,
        fault: &FaultSpec,
        firing: &Firing,
        rng: &mut Rng,
    ) -> Option<FireResult> {
        let mut resolver = self.resolver(rng);
        let result = match fault {
            FaultSpec::Restart(f) => self.fire_restart(f, rng)?,
            FaultSpec::Leave(f) => {
                let hosts = resolver.hosts(&f.select)?;
                fire_once(firing.kind, "leave", &hosts, KernelFault::Leave, self.world)
            }
            FaultSpec::Join(f) => {
                let hosts = resolver.hosts(&f.select)?;
                fire_once(firing.kind, "join", &hosts, KernelFault::Join, self.world)
            }
            FaultSpec::Heal(f) => self.fire_heal(f, rng)?,
            FaultSpec::Unclog(f) => {
                let (links, text) = resolver.clogged_links(f.links())?;
                self.fire_unclog(links, &text)
            }
            FaultSpec::ClockStep(f) => step_clocks(f.by.0, &resolver.hosts(&f.select)?, self.world),
            FaultSpec::Reset(f) => reset_connections(&resolver.target_reset(f)?, self.world),
            _ => unreachable!("`{}` has a duration", firing.kind),
        };
        if result == FireResult::Effective {
            self.active.log.add_instant(firing.kind, Some(firing), self.world);
        }
        Some(result)
    }

    /// Carries out a random fault whose target is chosen. A swizzle-clog spreads over `lasts`.
    pub(crate) fn fire_chosen(
        &mut self,
        effect: ChosenEffect,
        firing: &Firing,
        lasts: Nanos,
        rng: &mut Rng,
    ) -> FireResult {
        let (text, result) = match effect {
            ChosenEffect::Holds(target) => (target.text.clone(), self.hold_target(firing, target)),
            ChosenEffect::ClockStep { host, by_ns } => {
                let text = format!("{} {host}", describe_clock(ClockFault::Step(by_ns)));
                (text, step_clocks(by_ns, &[host], self.world))
            }
            ChosenEffect::Reset(target) => {
                (target.text.clone(), reset_connections(&target, self.world))
            }
            ChosenEffect::NewAddress(target) => {
                let text = target.text.clone() + NEW_ADDRESS;
                (text, self.take_down(firing, target, RestartAddress::New))
            }
            ChosenEffect::SwizzleClog(hosts) => {
                let text = format!("swizzle-clog {}", list(&hosts));
                (text, self.swizzle(firing, &hosts, lasts, rng))
            }
        };
        // Pending faults are reported when they take effect.
        if matches!(result, FireResult::Effective | FireResult::CountedLater) {
            self.active.log.report_random(firing, &text, self.world);
        }
        if result == FireResult::Effective && firing.lasts.is_none() {
            self.active.log.add_instant(firing.kind, Some(firing), self.world);
        }
        result
    }
}
