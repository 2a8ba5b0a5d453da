//! Faults of disks.
//!
//! Within the contract they do no more damage than the protocol tolerates. The unit is the whole
//! host: one that has a bad copy of anything counts as having one of everything. That is coarse,
//! and safe for every protocol. A host is counted from the moment at which a fault that may do
//! damage takes hold of its disk. (TigerBeetle's `ClusterFaultAtlas` does the same by the chunk of
//! each zone.)

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use seedbed_sim::{DiskFault, Fault, NodeId, Rate, Room, Trouble};

use super::holds::{Grip, Hold, list};
use super::select::Resolver;
use crate::format::{self, Chance, Nanos, RandomKind, Size};
use crate::run::build::{chance, duration};

/// The greatest number of pieces among which bit rot in chosen bytes is drawn.
const PIECES_MAX: u64 = 4096;

/// What a fault may do to copies that a host has promised to keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Damage {
    /// They may be gone without a trace.
    Lost,
    /// They may read wrong, so that a checksum can tell.
    Rotten,
}

/// The members that have one sort of damage, and how many the contract allows.
struct DamageBudget {
    damaged: BTreeSet<NodeId>,
    max: usize,
}

impl DamageBudget {
    fn allows(&self, host: NodeId) -> bool {
        self.damaged.len() - usize::from(self.damaged.contains(&host)) < self.max
    }
}

/// The damage that the contract bounds, if it does any.
fn damage_of(trouble: &Trouble) -> Option<Damage> {
    match trouble {
        Trouble::LostWrites(_) | Trouble::TornWrites(_) | Trouble::MisdirectedWrites(_) => {
            Some(Damage::Lost)
        }
        Trouble::BitRot { .. } => Some(Damage::Rotten),
        _ => None,
    }
}

/// What goes wrong with single operations, and how often; none for what lasts.
pub(super) fn strikes(trouble: &Trouble) -> Option<(&'static str, &Rate)> {
    match trouble {
        Trouble::LostWrites(rate) => Some(("lost writes", rate)),
        Trouble::TornWrites(rate) => Some(("torn writes", rate)),
        Trouble::MisdirectedWrites(rate) => Some(("misdirected writes", rate)),
        Trouble::ReadErrors { rate, .. } => Some(("read errors", rate)),
        Trouble::WriteErrors(rate) => Some(("write errors", rate)),
        Trouble::FailedSyncs(rate) => Some(("failed syncs", rate)),
        Trouble::BitRot { .. } | Trouble::Full(_) | Trouble::Slow { .. } | Trouble::Stuck => None,
    }
}

/// A fault of disks as people call it.
fn describe(fault: &DiskFault) -> String {
    if let Some((what, rate)) = strikes(&fault.trouble) {
        let times = rate.times_max.map(|times| format!(", at most {times},")).unwrap_or_default();
        let chance = Chance { parts: rate.chance.cases() };
        return format!("{what} of {chance}{times}{}", in_files(fault));
    }
    match &fault.trouble {
        Trouble::BitRot { places, .. } => format!("bit rot in {places} places"),
        Trouble::Full(Room::Capacity(size)) => format!("disk full at {}", Size(*size)),
        Trouble::Full(Room::Free(size)) => format!("disk full but for {}", Size(*size)),
        Trouble::Slow { percent, by } => {
            let more = match Nanos(by.as_nanos() as u64) {
                Nanos::ZERO => String::new(),
                by => format!(" and {by} more"),
            };
            format!("disk {} times as slow{more}", f64::from(*percent) / 100.0)
        }
        _ => "disk stuck".to_owned(),
    }
}

fn in_files(fault: &DiskFault) -> String {
    if fault.files.is_empty() { String::new() } else { format!(" in {}", fault.files) }
}

impl Resolver<'_> {
    pub(super) fn grip_disks(&mut self, fault: &format::Fault) -> Option<Grip> {
        use format::Fault::{
            BitRot, DiskFull, DiskSlow, DiskStuck, FailedSync, LostWrites, MisdirectedWrites,
            ReadErrors, TornWrites, WriteErrors,
        };
        let rate = |of, times_max| Rate { chance: chance(of), times_max };
        let mut bytes = None;
        let (select, trouble, files) = match fault {
            LostWrites(f) => (&f.select, Trouble::LostWrites(rate(f.chance, f.times)), &f.files),
            TornWrites(f) => (&f.select, Trouble::TornWrites(rate(f.chance, f.times)), &f.files),
            MisdirectedWrites(f) => {
                (&f.select, Trouble::MisdirectedWrites(rate(f.chance, f.times)), &f.files)
            }
            WriteErrors(f) => (&f.select, Trouble::WriteErrors(rate(f.chance, f.times)), &f.files),
            FailedSync(f) => (&f.select, Trouble::FailedSyncs(rate(f.chance, f.times)), &f.files),
            ReadErrors(f) => {
                let rate = rate(f.chance, f.times);
                (&f.select, Trouble::ReadErrors { rate, sticky: f.sticky }, &f.files)
            }
            BitRot(f) => {
                bytes = f.bytes;
                (&f.select, Trouble::BitRot { within: Vec::new(), places: f.places }, &f.files)
            }
            DiskFull(f) => {
                let free = Room::Free(f.free.unwrap_or_default().0);
                let room = f.capacity.map_or(free, |size| Room::Capacity(size.0));
                (&f.select, Trouble::Full(room), &None)
            }
            DiskSlow(f) => {
                // To the hundredth: validation has seen that it is a number above 1.
                let percent = (f.factor.unwrap_or(1.0) * 100.0).round() as u32;
                let by = duration(f.by.unwrap_or_default());
                (&f.select, Trouble::Slow { percent, by }, &None)
            }
            DiskStuck(f) => (&f.select, Trouble::Stuck, &None),
            _ => return None,
        };
        let hosts = self.hosts(select)?;
        let wrong = DiskFault::new(trouble, 0).of_files(files.as_deref().unwrap_or_default());
        let mut grip = self.grip_trouble(&wrong, bytes, &hosts);
        if matches!(fault, format::Fault::ReadErrors(f) if f.sticky) {
            grip.text.insert_str(0, "lasting ");
        }
        Some(grip)
    }

    /// Takes the disks of some hosts, as far as the contract lets it. Rot may be bound to some
    /// bytes of each file.
    fn grip_trouble(
        &mut self,
        wrong: &DiskFault,
        bytes: Option<(u64, u64)>,
        hosts: &[NodeId],
    ) -> Grip {
        let (mut taken, mut holds) = (Vec::new(), Vec::new());
        let mut budgets = self.damage_budgets(damage_of(&wrong.trouble));
        for host in hosts {
            let mut wrong = wrong.clone();
            // A second wrong bit might hide the first.
            let is_rotten = self.world.disk(*host).is_rotten();
            if budgets.iter().any(|budget| is_rotten || !budget.allows(*host)) {
                continue;
            }
            if let Trouble::BitRot { within, .. } = &mut wrong.trouble {
                match self.rot_ranges(*host, &wrong.files, bytes) {
                    Some(ranges) => *within = ranges,
                    None => continue,
                }
            }
            wrong.salt = self.rng.next();
            holds.push(Hold::of_host(*host, Fault::Disk(*host, wrong)));
            taken.push(*host);
            if self.director.places.members.contains(host) {
                budgets.iter_mut().for_each(|budget| budget.damaged.extend([*host]));
            }
        }
        let mut text = format!("{} on {}", describe(wrong), list(&taken));
        if wrong.is_damage() {
            text.push_str(&in_files(wrong));
        }
        Grip { text, holds }
    }

    /// The ranges in each of which a bit may rot, empty for anywhere; none if there is no place.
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
        if self.director.tolerance.is_some()
            && let Some(checked) = self.world.run.checked_ranges(host)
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

    /// A drawn fault of a disk; none if no host may have it now.
    pub(super) fn draw_disk(&mut self, kind: RandomKind, pool: &[NodeId]) -> Option<Grip> {
        let rng = &mut *self.rng;
        let host = *rng.pick(pool)?;
        let mut rate = |percents| {
            let parts = (1 << 32) / 100 * rng.range(percents);
            Rate { chance: chance(Chance { parts }), times_max: None }
        };
        let (often, rarely) = (rate(5..51), rate(1..11));
        let (places, sticky, free) = (rng.range(1..4) as u32, rng.below(2) == 0, rng.below(4096));
        let percent = 200 << rng.below(8);
        let trouble = match kind {
            RandomKind::LostWrites => Trouble::LostWrites(rarely),
            RandomKind::TornWrites => Trouble::TornWrites(often),
            RandomKind::MisdirectedWrites => Trouble::MisdirectedWrites(rarely),
            RandomKind::WriteErrors => Trouble::WriteErrors(rarely),
            RandomKind::FailedSync => Trouble::FailedSyncs(rarely),
            RandomKind::ReadErrors => Trouble::ReadErrors { rate: often, sticky },
            RandomKind::BitRot => Trouble::BitRot { within: Vec::new(), places },
            RandomKind::DiskFull => Trouble::Full(Room::Free(free)),
            RandomKind::DiskSlow => Trouble::Slow { percent, by: Duration::ZERO },
            _ => Trouble::Stuck,
        };
        let grip = self.grip_trouble(&DiskFault::new(trouble, 0), None, &[host]);
        (!grip.holds.is_empty()).then_some(grip)
    }

    /// The limits that the contract sets for new damage. Lost copies also count as damaged ones.
    fn damage_budgets(&self, damage: Option<Damage>) -> Vec<DamageBudget> {
        let Some((tolerance, damage)) = self.director.tolerance.zip(damage) else {
            return Vec::new();
        };
        let members = &self.director.places.members;
        let mut lost = BTreeSet::new();
        lost.extend(members.iter().filter(|host| self.world.disk(**host).has_lied()));
        for (_, hold) in self.director.active.values().flat_map(|active| active.holds.values()) {
            if let Fault::Disk(host, wrong) = &hold.fault
                && damage_of(&wrong.trouble) == Some(Damage::Lost)
                && members.contains(host)
            {
                lost.insert(*host);
            }
        }
        let mut damaged = lost.clone();
        damaged.extend(members.iter().filter(|host| self.world.disk(**host).is_rotten()));
        let mut budgets = vec![DamageBudget { damaged, max: tolerance.damaged_copies }];
        if damage == Damage::Lost {
            budgets.push(DamageBudget { damaged: lost, max: tolerance.lost_copies });
        }
        budgets
    }
}
