//! Neutral values, with which a fault does nothing: a chance of 0 %, full speed, or no host.
//!
//! In a comparison such a value is the baseline. Anywhere else it is probably a mistake, so only an
//! `optional` fault may have one.

use super::{FaultSpec, LinkChoice, PartitionShape};
use crate::latency::Latency;
use crate::selector::Targets;
use crate::units::Probability;

/// A value that turns its fault off.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NeutralValue {
    /// The fields that together are neutral. The error points at the first.
    pub(crate) keys: &'static [&'static str],
    /// The error for a fault that is not optional.
    pub(crate) message: &'static str,
}

impl NeutralValue {
    pub(super) fn when(
        is_neutral: bool,
        keys: &'static [&'static str],
        message: &'static str,
    ) -> Option<NeutralValue> {
        is_neutral.then_some(NeutralValue { keys, message })
    }

    /// A `chance` of 0.
    pub(super) fn chance(chance: Probability) -> Option<NeutralValue> {
        NeutralValue::when(
            chance == Probability::NEVER,
            &["chance"],
            "`chance` must be greater than 0",
        )
    }

    /// A `by` that is always 0.
    pub(super) fn delay(by: &Latency) -> Option<NeutralValue> {
        NeutralValue::when(by.is_always_zero(), &["by"], "`by` must be greater than 0")
    }
}

impl FaultSpec {
    /// The field that leaves this fault without a host, if there is one.
    pub(super) fn without_hosts(&self) -> Option<NeutralValue> {
        let select = match self {
            FaultSpec::Crash(fault) => Some(&fault.select),
            FaultSpec::Restart(fault) => Some(&fault.select),
            FaultSpec::Pause(fault) => Some(&fault.select),
            FaultSpec::Slow(fault) => Some(&fault.select),
            FaultSpec::Leave(fault) => Some(&fault.select),
            FaultSpec::Join(fault) => Some(&fault.select),
            FaultSpec::RollingRestart(fault) => Some(&fault.select),
            FaultSpec::ClockStep(fault) => Some(&fault.select),
            FaultSpec::ClockDrift(fault) => Some(&fault.select),
            FaultSpec::ClockStrobe(fault) => Some(&fault.select),
            FaultSpec::ClockFreeze(fault) => Some(&fault.select),
            FaultSpec::LostWrites(fault) => Some(&fault.select),
            FaultSpec::TornWrites(fault) => Some(&fault.select),
            FaultSpec::MisdirectedWrites(fault) => Some(&fault.select),
            FaultSpec::BitRot(fault) => Some(&fault.select),
            FaultSpec::ReadErrors(fault) => Some(&fault.select),
            FaultSpec::WriteErrors(fault) => Some(&fault.select),
            FaultSpec::FailedSync(fault) => Some(&fault.select),
            FaultSpec::DiskFull(fault) => Some(&fault.select),
            FaultSpec::DiskSlow(fault) => Some(&fault.select),
            FaultSpec::DiskStuck(fault) => Some(&fault.select),
            FaultSpec::DnsErrors(fault) => Some(&fault.select),
            FaultSpec::DnsSlow(fault) => Some(&fault.select),
            FaultSpec::SwizzleClog(fault) => fault.select.as_ref(),
            FaultSpec::Heal(fault) => fault.select.as_ref(),
            FaultSpec::Random(fault) => fault.select.as_ref(),
            FaultSpec::Clog(fault) => return no_link(fault.links()),
            FaultSpec::Unclog(fault) => return no_link(fault.links()),
            FaultSpec::Loss(fault) => return no_link(fault.links()),
            FaultSpec::Duplicate(fault) => return no_link(fault.links()),
            FaultSpec::Reorder(fault) => return no_link(fault.links()),
            FaultSpec::Delay(fault) => return no_link(fault.links()),
            FaultSpec::Corrupt(fault) => return no_link(fault.links()),
            FaultSpec::Misdirect(fault) => return no_link(fault.links()),
            FaultSpec::Bandwidth(fault) => return no_link(fault.links()),
            FaultSpec::Reset(fault) => return no_link(fault.links()),
            FaultSpec::Message(fault) => {
                return no_host(&["from"], Some(&fault.from)).or(no_host(&["to"], Some(&fault.to)));
            }
            FaultSpec::Partition(fault) => return no_cut(fault.shape()),
            FaultSpec::Sequence(_) => None,
        };
        no_host(&["select"], select)
    }
}

const NO_HOST: &str = "this fault selects no host";

fn no_host(keys: &'static [&'static str], hosts: Option<&Targets>) -> Option<NeutralValue> {
    NeutralValue::when(hosts.is_some_and(Targets::is_no_host), keys, NO_HOST)
}

fn no_link(LinkChoice { select, from, to }: LinkChoice<'_>) -> Option<NeutralValue> {
    no_host(&["select"], select).or(no_host(&["from"], from)).or(no_host(&["to"], to))
}

fn no_cut(shape: PartitionShape<'_>) -> Option<NeutralValue> {
    match shape {
        PartitionShape::Isolate(hosts) => no_host(&["isolate"], Some(hosts)),
        PartitionShape::Bridge(hosts) => no_host(&["bridge"], Some(hosts)),
        PartitionShape::OneWay(links) => NeutralValue::when(
            links.from.is_no_host() || links.to.is_no_host(),
            &["one_way"],
            NO_HOST,
        ),
        PartitionShape::Clients(cut) => NeutralValue::when(
            cut.select.is_no_host() || cut.from.is_no_host(),
            &["clients"],
            NO_HOST,
        ),
        // Fewer than two written groups are an error of their own.
        PartitionShape::Groups(groups) => NeutralValue::when(
            groups.len() >= 2 && groups.iter().filter(|group| !group.is_no_host()).count() < 2,
            &["groups"],
            "at least two groups need hosts",
        ),
        PartitionShape::MajoritiesRing | PartitionShape::Minority | PartitionShape::Halves => None,
    }
}
