//! The active faults of one disk and the damage that they have caused.

use std::cell::Cell;
use std::ops::Range;

use super::crash::SECTOR_BYTES;
use super::error::DiskError;
use super::faults::{DiskFault, FailureMode, Injection, Rate, SpaceLimit};
use super::inode::{Inode, InodeId};
use super::rot::Rot;
use super::sync::SyncId;
use super::tree::Tree;
use crate::util::rng::mix;
use crate::util::time::duration_nanos;

#[derive(Clone, Debug)]
struct Held {
    hold: u32,
    fault: DiskFault,
    /// The position in the fault's random stream. Each matching operation advances it by one.
    decided: u64,
    /// The number of operations affected. A cell, because computing a delay does not change the
    /// disk.
    hits: Cell<u32>,
}

/// One sector of a file that cannot be read.
#[derive(Clone, Copy, Debug)]
struct BadSector {
    hold: u32,
    file: InodeId,
    sector: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct FaultState {
    held: Vec<Held>,
    pub(super) rot: Rot,
    bad_sectors: Vec<BadSector>,
    /// Files whose cached and durable contents differ because of a fault. Each entry has the first
    /// offset that may differ. A crash needs this list, because the journal omits these
    /// differences.
    pub(super) diverged: Vec<(InodeId, u64)>,
    /// Whether the disk has lost, torn or misdirected an acknowledged write.
    pub(super) has_lost_writes: bool,
    /// Sync errors that have not yet been reported to the node.
    pub(super) sync_errors: Vec<(SyncId, DiskError)>,
    /// The errors of completed syncs whose callers get the result. Only the trace needs them.
    pub(super) returned_errors: Vec<DiskError>,
}

/// The way in which a fault damages a write during a sync.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum BadWrite {
    Lost,
    /// Only these ranges of the written bytes become durable.
    Torn(Vec<Range<usize>>),
    /// The first `len` bytes are written to the wrong location.
    Misdirected {
        file: InodeId,
        offset: u64,
        len: usize,
    },
}

impl Held {
    fn count_hit(&self) {
        self.hits.set(self.hits.get().saturating_add(1));
    }

    fn matches_path(&self, path: &str) -> bool {
        path.starts_with(&self.fault.files)
    }

    fn rate_of(&self, injection: Injection) -> Option<Rate> {
        self.fault.trouble.injection().filter(|(own, _)| *own == injection).map(|(_, rate)| rate)
    }
}

impl FaultState {
    /// Whether no fault is active and no damage remains.
    pub(super) fn is_clean(&self) -> bool {
        self.held.is_empty()
            && self.rot.0.is_empty()
            && self.bad_sectors.is_empty()
            && self.diverged.is_empty()
            && self.sync_errors.is_empty()
            && !self.has_lost_writes
    }

    pub(super) fn hold(&mut self, hold: u32, fault: DiskFault) {
        self.held.push(Held { hold, fault, decided: 0, hits: Cell::new(0) });
    }

    /// Removes a fault and its bad sectors. The caller removes its bit rot.
    pub(super) fn release(&mut self, hold: u32) {
        self.held.retain(|held| held.hold != hold);
        self.bad_sectors.retain(|bad| bad.hold != hold);
    }

    pub(super) fn hits(&self, hold: u32) -> u32 {
        self.held.iter().find(|held| held.hold == hold).map_or(0, |held| held.hits.get())
    }

    /// Counts an operation for each fault that has caused its error or delay.
    pub(super) fn count_hit(&self, is_cause: impl Fn(&FailureMode) -> bool) {
        for held in self.held.iter().filter(|held| is_cause(&held.fault.trouble)) {
            held.count_hit();
        }
    }

    /// Advances the random stream of every matching fault for an operation on `path`. Returns the
    /// index of the first fault that fires, and a random word from its stream.
    pub(super) fn inject(&mut self, path: &str, injection: Injection) -> Option<(usize, u64)> {
        let mut fired = None;
        for (place, held) in self.held.iter_mut().enumerate() {
            let Some(rate) = held.rate_of(injection).filter(|_| held.matches_path(path)) else {
                continue;
            };
            let word = mix(held.fault.salt, held.decided);
            held.decided += 1;
            let spent = rate.times_max.is_some_and(|most| held.hits.get() >= most);
            if fired.is_none() && !spent && rate.chance.hits((word >> 32) as u32) {
                held.count_hit();
                fired = Some((place, mix(word, 0)));
            }
        }
        fired
    }

    /// Returns the paths for which a sync fails. An empty result means that it succeeds.
    pub(super) fn failing<'p>(&mut self, paths: &[&'p str]) -> Vec<&'p str> {
        // Decide once per sync, using the first path that a sync fault matches.
        let fails = |held: &Held, path: &str| {
            held.rate_of(Injection::FailSync).is_some() && held.matches_path(path)
        };
        let first = paths.iter().find(|path| self.held.iter().any(|held| fails(held, path)));
        let fired = first.and_then(|path| self.inject(path, Injection::FailSync));
        let Some((place, _)) = fired else {
            return Vec::new();
        };
        paths.iter().copied().filter(|path| self.held[place].matches_path(path)).collect()
    }

    pub(super) fn read_fails(&mut self, path: &str, file: InodeId, range: Range<u64>) -> bool {
        let overlaps = |bad: &BadSector| bad.file == file && overlap(bad.sector, &range);
        let was_bad = self.bad_sectors.iter().any(overlaps);
        let fired = self.inject(path, Injection::FailRead);
        if let Some((place, word)) = fired
            && let Held { hold, fault, .. } = &self.held[place]
            && matches!(fault.trouble, FailureMode::ReadErrors { sticky: true, .. })
            && !range.is_empty()
        {
            let first = range.start / SECTOR_BYTES;
            let sectors = (range.end - 1) / SECTOR_BYTES - first + 1;
            let sector = first + word % sectors;
            self.bad_sectors.push(BadSector { hold: *hold, file, sector });
        }
        was_bad || fired.is_some()
    }

    /// Decides whether a write is lost, torn or misdirected. Returns `None` if it is stored intact.
    pub(super) fn bad_write(
        &mut self,
        path: &str,
        (file, offset, len): (InodeId, u64, usize),
        durable: &Tree,
    ) -> Option<BadWrite> {
        let sectors = sectors_of(offset, len);
        let is_lost = self.inject(path, Injection::Lose).is_some();
        let torn = if sectors > 1 { self.inject(path, Injection::Tear) } else { None };
        let elsewhere = self.inject(path, Injection::Misdirect);
        let found = if is_lost {
            Some(BadWrite::Lost)
        } else if let Some((_, word)) = torn {
            Some(BadWrite::Torn(tear(offset, len, sectors, word)))
        } else {
            elsewhere.and_then(|(_, word)| misdirect(durable, (file, offset, len), word))
        };
        // Do not count a hit for a fault that had no effect.
        if let (Some((place, _)), None | Some(BadWrite::Lost | BadWrite::Torn(_))) =
            (elsewhere, &found)
        {
            *self.held[place].hits.get_mut() -= 1;
        }
        if let (Some((place, _)), Some(BadWrite::Lost)) = (torn, &found) {
            *self.held[place].hits.get_mut() -= 1;
        }
        self.has_lost_writes |= found.is_some();
        found
    }

    /// Records that the cached and the durable file may differ at or after `offset`.
    pub(super) fn diverge(&mut self, file: InodeId, offset: u64) {
        match self.diverged.iter_mut().find(|(known, _)| *known == file) {
            Some((_, lowest)) => *lowest = offset.min(*lowest),
            None => self.diverged.push((file, offset)),
        }
    }

    /// Hides bit rot and repairs bad sectors in a range that the node overwrote.
    pub(super) fn overwritten(&mut self, file: InodeId, range: Range<u64>) {
        self.rot.cover(file, range.clone());
        self.bad_sectors.retain(|bad| bad.file != file || !overlap(bad.sector, &range));
    }

    /// The lowest capacity that an active fault imposes, in bytes.
    pub(super) fn capacity(&self) -> Option<u64> {
        let full = |held: &Held| match held.fault.trouble {
            FailureMode::Full(SpaceLimit::Capacity(bytes)) => Some(bytes),
            _ => None,
        };
        self.held.iter().filter_map(full).min()
    }

    /// Returns the combined slowdown: a percentage of normal latency, and extra nanoseconds.
    pub(super) fn slowness(&self) -> (u128, u64) {
        let (mut percent_all, mut by_all) = (100_u128, 0_u64);
        for held in &self.held {
            if let FailureMode::Slow { percent, by } = held.fault.trouble {
                percent_all = percent_all.saturating_mul(u128::from(percent)) / 100;
                by_all = by_all.saturating_add(duration_nanos(by));
            }
        }
        (percent_all, by_all)
    }

    pub(super) fn is_stuck(&self) -> bool {
        self.held.iter().any(|held| held.fault.trouble == FailureMode::Stuck)
    }

    /// Clears all damage when the disk is replaced. Active faults remain.
    pub(super) fn blank(&mut self) {
        *self = FaultState { held: std::mem::take(&mut self.held), ..FaultState::default() };
    }

    /// Drops unreported sync errors. Also forgets any damage to data that no longer exists.
    pub(super) fn crash(&mut self, durable: &Tree) {
        let len = |file| durable.file(file).map(|file| file.len());
        self.rot.crash(len);
        self.bad_sectors
            .retain(|bad| len(bad.file).is_some_and(|len| bad.sector * SECTOR_BYTES < len));
        self.sync_errors.clear();
        self.returned_errors.clear();
    }
}

fn overlap(sector: u64, range: &Range<u64>) -> bool {
    let start = sector.saturating_mul(SECTOR_BYTES);
    start < range.end && range.start < start.saturating_add(SECTOR_BYTES)
}

fn sectors_of(offset: u64, len: usize) -> u64 {
    (offset + len as u64).div_ceil(SECTOR_BYTES) - offset / SECTOR_BYTES
}

/// Picks the sectors of a torn write that become durable: at least one, but not all.
fn tear(offset: u64, len: usize, sectors: u64, word: u64) -> Vec<Range<usize>> {
    let coin = |sector: u64| mix(word, sector) & 1 == 1;
    let turned = mix(word, u64::MAX - 1) % sectors;
    let alike = (1..sectors).all(|sector| coin(sector) == coin(0));
    let kept = |sector: u64| coin(sector) != (alike && sector == turned);
    let first = offset / SECTOR_BYTES;
    let place = |sector: u64| {
        let start = ((first + sector) * SECTOR_BYTES).max(offset) - offset;
        super::inode::index(start.min(len as u64))
    };
    let pieces = (0..sectors).filter(|sector| kept(*sector));
    pieces.map(|sector| place(sector)..place(sector + 1)).collect()
}

/// Picks the target of a misdirected write uniformly among the sectors of all files. The write
/// keeps its offset within the sector and is truncated at the end of the target file.
fn misdirect(
    durable: &Tree,
    (file, offset, len): (InodeId, u64, usize),
    word: u64,
) -> Option<BadWrite> {
    let within = offset % SECTOR_BYTES;
    let sectors = |file: &Inode| file.len().saturating_sub(within).div_ceil(SECTOR_BYTES);
    let places = || {
        let of_file = |file| (0..sectors(file)).map(move |sector| (file, sector));
        durable.named().flat_map(move |(_, named)| of_file(named))
    };
    let start = word.checked_rem(places().count() as u64)?;
    // If the intended sector was picked, use the next one.
    let mut chosen = places().chain(places()).skip(super::inode::index(start)).take(2);
    let (victim, sector) =
        chosen.find(|(victim, sector)| (victim.id, *sector) != (file, offset / SECTOR_BYTES))?;
    let offset = sector * SECTOR_BYTES + within;
    let len = len.min(super::inode::index(victim.len() - offset));
    Some(BadWrite::Misdirected { file: victim.id, offset, len })
}
