//! Disk faults.
//!
//! Within the contract, disk faults damage no more hosts than the protocol tolerates. Damage is
//! counted per host, not per file, which is coarse but safe for every protocol. A host counts as
//! damaged as soon as a fault that can damage it is injected. TigerBeetle's `ClusterFaultAtlas`
//! does the same per chunk.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use seedbed_format::{Nanos, Probability, Size};
use seedbed_sim::control::{DiskFault, FailureMode, KernelFault, Rate, SpaceLimit};
use seedbed_sim::{NodeId, Rng};
use serde_json::{Value, json};

use super::chosen::ChosenFault;
use super::resolver::Resolver;
use super::settings::DiskSettings;
use crate::faults::hold::{FaultTarget, Hold};
use crate::faults::text::list;
use crate::util::text::count_of;

/// The maximum number of pieces into which a byte range is split for bit rot.
const PIECES_MAX: u64 = 4096;

/// Whether the host sees this failure as an error of a disk operation.
fn is_error(trouble: &FailureMode) -> bool {
    match trouble {
        FailureMode::WriteErrors(_)
        | FailureMode::FailedSyncs(_)
        | FailureMode::ReadErrors { .. }
        | FailureMode::Full(_) => true,
        FailureMode::LostWrites(_)
        | FailureMode::TornWrites(_)
        | FailureMode::MisdirectedWrites(_)
        | FailureMode::BitRot { .. }
        | FailureMode::Slow { .. }
        | FailureMode::Stuck => false,
    }
}

/// The random settings from which a disk fault takes those of its kind.
pub(crate) struct DiskSeverity {
    /// From 5 to 50 % of the operations.
    pub(crate) often: Rate,
    /// From 1 to 10 % of the operations.
    pub(crate) rarely: Rate,
    places: u32,
    sticky: bool,
    free: u64,
    percent: u32,
}

impl DiskSeverity {
    fn draw(rng: &mut Rng) -> DiskSeverity {
        let mut rate = |percents| {
            let cases = (1 << 32) / 100 * rng.range(percents);
            Rate { chance: Probability::from_ratio(cases, 1 << 32), times_max: None }
        };
        DiskSeverity {
            often: rate(5..51),
            rarely: rate(1..11),
            places: rng.range(1..4) as u32,
            sticky: rng.below(2) == 0,
            free: rng.below(4096),
            percent: 200 << rng.below(8),
        }
    }

    pub(crate) fn read_errors(self) -> FailureMode {
        FailureMode::ReadErrors { rate: self.often, sticky: self.sticky }
    }

    pub(crate) fn bit_rot(self) -> FailureMode {
        FailureMode::BitRot { within: Vec::new(), places: self.places }
    }

    pub(crate) fn full(self) -> FailureMode {
        FailureMode::Full(SpaceLimit::Free(self.free))
    }

    pub(crate) fn slow(self) -> FailureMode {
        FailureMode::Slow { percent: self.percent, by: Duration::ZERO }
    }
}

/// The possible effect of a fault on durable data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Damage {
    /// Data may be lost silently.
    Lost,
    /// Data may be corrupted in a way that a checksum detects.
    Corrupted,
}

/// The members that have one kind of damage, and how many such members the contract allows.
struct DamageBudget {
    damaged: BTreeSet<NodeId>,
    max: usize,
}

impl DamageBudget {
    fn allows(&self, host: NodeId) -> bool {
        self.damaged.len() - usize::from(self.damaged.contains(&host)) < self.max
    }
}

fn damage_of(trouble: &FailureMode) -> Option<Damage> {
    match trouble {
        FailureMode::LostWrites(_)
        | FailureMode::TornWrites(_)
        | FailureMode::MisdirectedWrites(_) => Some(Damage::Lost),
        FailureMode::BitRot { .. } => Some(Damage::Corrupted),
        FailureMode::ReadErrors { .. }
        | FailureMode::WriteErrors(_)
        | FailureMode::FailedSyncs(_)
        | FailureMode::Full(_)
        | FailureMode::Slow { .. }
        | FailureMode::Stuck => None,
    }
}

/// The name and rate of a fault that affects individual operations. `None` for other faults.
pub(crate) fn operation_rate(trouble: &FailureMode) -> Option<(&'static str, &Rate)> {
    match trouble {
        FailureMode::LostWrites(rate) => Some(("lost writes", rate)),
        FailureMode::TornWrites(rate) => Some(("torn writes", rate)),
        FailureMode::MisdirectedWrites(rate) => Some(("misdirected writes", rate)),
        FailureMode::ReadErrors { rate, .. } => Some(("read errors", rate)),
        FailureMode::WriteErrors(rate) => Some(("write errors", rate)),
        FailureMode::FailedSyncs(rate) => Some(("failed syncs", rate)),
        FailureMode::BitRot { .. }
        | FailureMode::Full(_)
        | FailureMode::Slow { .. }
        | FailureMode::Stuck => None,
    }
}

fn describe(fault: &DiskFault) -> String {
    if let Some((what, rate)) = operation_rate(&fault.trouble) {
        let times = rate.times_max.map(|times| format!(", at most {times},")).unwrap_or_default();
        let chance = rate.chance.ratio();
        let chance = (chance * 1e7).round() / 1e7;
        return format!("{what} with chance {chance}{times}{}", in_files(fault));
    }
    match &fault.trouble {
        FailureMode::BitRot { places, .. } => {
            format!("bit rot in {}", count_of(u64::from(*places), "place"))
        }
        FailureMode::Full(SpaceLimit::Capacity(size)) => format!("disk full at {}", Size(*size)),
        FailureMode::Full(SpaceLimit::Free(size)) => {
            format!("disk full except for {}", Size(*size))
        }
        FailureMode::Slow { percent: 100, by } => {
            format!("disk slower by {}", Nanos(by.as_nanos() as u64))
        }
        FailureMode::Slow { percent, by } => {
            let more = match Nanos(by.as_nanos() as u64) {
                Nanos::ZERO => String::new(),
                by => format!(" and {by} more"),
            };
            format!("disk {} times as slow{more}", f64::from(*percent) / 100.0)
        }
        FailureMode::Stuck => "disk stuck".to_owned(),
        FailureMode::LostWrites(_)
        | FailureMode::TornWrites(_)
        | FailureMode::MisdirectedWrites(_)
        | FailureMode::ReadErrors { .. }
        | FailureMode::WriteErrors(_)
        | FailureMode::FailedSyncs(_) => unreachable!("these modes have a rate"),
    }
}

/// The fields that give a disk fault its severity.
fn disk_settings(trouble: &FailureMode) -> Value {
    let mut body = json!({});
    if let Some((_, rate)) = operation_rate(trouble) {
        body["chance"] = json!(rate.chance);
        if let Some(times) = rate.times_max {
            body["times"] = json!(times);
        }
    }
    match trouble {
        FailureMode::ReadErrors { sticky: true, .. } => body["sticky"] = json!(true),
        FailureMode::BitRot { places, .. } if *places > 1 => body["places"] = json!(places),
        FailureMode::Full(SpaceLimit::Free(size)) => body["free"] = json!(Size(*size)),
        FailureMode::Full(SpaceLimit::Capacity(size)) => body["capacity"] = json!(Size(*size)),
        FailureMode::Slow { percent, by } => {
            body["factor"] = json!(f64::from(*percent) / 100.0);
            if !by.is_zero() {
                body["by"] = json!(Nanos(by.as_nanos() as u64));
            }
        }
        FailureMode::LostWrites(_)
        | FailureMode::TornWrites(_)
        | FailureMode::MisdirectedWrites(_)
        | FailureMode::ReadErrors { .. }
        | FailureMode::WriteErrors(_)
        | FailureMode::FailedSyncs(_)
        | FailureMode::BitRot { .. }
        | FailureMode::Stuck => {}
    }
    body
}

fn in_files(fault: &DiskFault) -> String {
    if fault.files.is_empty() { String::new() } else { format!(" in {}", fault.files) }
}

impl Resolver<'_> {
    pub(crate) fn target_disks(&mut self, settings: DiskSettings<'_>) -> Option<FaultTarget> {
        let hosts = self.hosts(settings.select)?;
        let mut target = self.target_disk_fault(&settings.fault, settings.bytes, &hosts);
        if matches!(settings.fault.trouble, FailureMode::ReadErrors { sticky: true, .. }) {
            target.text.insert_str(0, "persistent ");
        }
        Some(target)
    }

    /// Targets the disks of as many `hosts` as the contract allows. `bytes` restricts bit rot to a
    /// range of each file.
    fn target_disk_fault(
        &mut self,
        disk_fault: &DiskFault,
        bytes: Option<(u64, u64)>,
        hosts: &[NodeId],
    ) -> FaultTarget {
        let (mut taken, mut holds) = (Vec::new(), Vec::new());
        let mut budgets = self.damage_budgets(damage_of(&disk_fault.trouble));
        for host in hosts {
            let mut disk_fault = disk_fault.clone();
            // A second bit flip could undo the first.
            let has_bit_rot = self.world.disk(*host).has_bit_rot();
            if budgets.iter().any(|budget| has_bit_rot || !budget.allows(*host)) {
                continue;
            }
            if let FailureMode::BitRot { within, .. } = &mut disk_fault.trouble {
                match self.rot_ranges(*host, &disk_fault.files, bytes) {
                    Some(ranges) => *within = ranges,
                    None => continue,
                }
            }
            disk_fault.salt = self.rng.next();
            holds.push(Hold::of_host(*host, KernelFault::Disk(*host, disk_fault)));
            taken.push(*host);
            if self.topology.members.contains(host) {
                for budget in budgets.iter_mut() {
                    budget.damaged.extend([*host]);
                }
            }
        }
        let mut text = format!("{} on {}", describe(disk_fault), list(&taken));
        if disk_fault.is_damage() {
            text.push_str(&in_files(disk_fault));
        }
        FaultTarget { text, holds }
    }

    /// The ranges in which a bit may flip. An empty list means anywhere, and `None` means nowhere.
    fn rot_ranges(
        &self,
        host: NodeId,
        files: &str,
        bytes: Option<(u64, u64)>,
    ) -> Option<Vec<(String, Range<u64>)>> {
        let within = |range: Range<u64>| match bytes {
            None => range,
            Some((start, end)) => range.start.max(start)..range.end.min(end),
        };
        let mut ranges = Vec::new();
        if self.limits.tolerance.is_some()
            && let Some(checked) = self.world.simulation.checked_ranges(host)
        {
            let named = checked.into_iter().filter(|(file, _)| file.starts_with(files));
            ranges.extend(named.map(|(file, range)| (file, within(range))));
            ranges.retain(|(_, range)| !range.is_empty());
        } else if bytes.is_none() {
            return Some(ranges);
        } else {
            let named = self.world.durable_files(host).into_iter();
            for (file, len) in named.filter(|(file, _)| file.starts_with(files)) {
                let range = within(0..len);
                let len = range.end.saturating_sub(range.start);
                let piece = len.div_ceil(PIECES_MAX).max(1);
                let starts = (0..len.div_ceil(piece)).map(|nth| range.start + nth * piece);
                ranges.extend(starts.map(|at| (file.clone(), at..(at + piece).min(range.end))));
            }
        }
        (!ranges.is_empty()).then_some(ranges)
    }

    /// Generates a random disk fault. Returns `None` if the chosen host cannot have it now.
    pub(crate) fn draw_disk(
        &mut self,
        pool: &[NodeId],
        mode: fn(DiskSeverity) -> FailureMode,
    ) -> Option<ChosenFault> {
        let host = *self.rng.pick(pool)?;
        let trouble = mode(DiskSeverity::draw(self.rng));
        // A host usually crashes at a disk error. If too many crashes lose data, the contract must
        // count those too.
        if self.limits.are_crashes_unsafe && is_error(&trouble) && !self.allows_another_crash() {
            return None;
        }
        let settings = disk_settings(&trouble);
        let target = self.target_disk_fault(&DiskFault::new(trouble, 0), None, &[host]);
        (!target.holds.is_empty()).then(|| ChosenFault::on_host(target, host, settings))
    }

    /// The host of each active fault that makes disk operations fail.
    pub(crate) fn hosts_with_disk_errors(&self) -> impl Iterator<Item = NodeId> {
        self.active.holds().filter_map(|hold| match &hold.fault {
            KernelFault::Disk(host, disk_fault) if is_error(&disk_fault.trouble) => Some(*host),
            _ => None,
        })
    }

    /// The limits that the contract sets for new damage. Lost copies also count as damaged ones.
    fn damage_budgets(&self, damage: Option<Damage>) -> Vec<DamageBudget> {
        let Some((tolerance, damage)) = self.limits.tolerance.zip(damage) else {
            return Vec::new();
        };
        let members = &self.topology.members;
        let mut lost = BTreeSet::new();
        lost.extend(members.iter().filter(|host| self.world.disk(**host).has_lost_writes()));
        for hold in self.active.holds() {
            if let KernelFault::Disk(host, disk_fault) = &hold.fault
                && damage_of(&disk_fault.trouble) == Some(Damage::Lost)
                && members.contains(host)
            {
                lost.insert(*host);
            }
        }
        let mut damaged = lost.clone();
        damaged.extend(members.iter().filter(|host| self.world.disk(**host).has_bit_rot()));
        let mut budgets = vec![DamageBudget { damaged, max: tolerance.damaged_copies }];
        if damage == Damage::Lost {
            budgets.push(DamageBudget { damaged: lost, max: tolerance.lost_copies });
        }
        budgets
    }
}
