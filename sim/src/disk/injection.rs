//! Starts and ends the faults of a disk.

use std::ops::Range;

use super::contents::Contents;
use super::faults::{DiskFault, FailureMode, SpaceLimit};
use super::fingerprint::OperationTag;
use super::inode::{Inode, InodeId};
use super::rot::BitFlip;
use crate::util::rng::mix;

impl Contents {
    pub(super) fn hold(&mut self, hold: u32, mut fault: DiskFault) -> bool {
        if let FailureMode::Full(room) = &mut fault.trouble {
            let bytes = match *room {
                SpaceLimit::Capacity(bytes) => bytes,
                SpaceLimit::Free(bytes) => self.cache.allocated_bytes().saturating_add(bytes),
            };
            *room = SpaceLimit::Capacity(bytes);
            if self.capacity_now().is_some_and(|now| now <= bytes) {
                return false;
            }
        }
        if let FailureMode::BitRot { .. } = &fault.trouble
            && !self.rot(hold, &fault)
        {
            return false;
        }
        self.fingerprint.entry(OperationTag::Held).word(u64::from(hold));
        self.fault_state.get_or_insert_default().hold(hold, fault);
        true
    }

    /// Flips bits in the durable bytes that the fault targets. Returns false if there are none.
    fn rot(&mut self, hold: u32, fault: &DiskFault) -> bool {
        let FailureMode::BitRot { within, places } = &fault.trouble else {
            return false;
        };
        let ranges = self.ranges_of(&fault.files, within);
        let flips = pick_bit_flips(ranges, !within.is_empty(), *places, fault.salt);
        let fault_state = self.fault_state.get_or_insert_default();
        for &(file, offset, flipped) in &flips {
            fault_state.rot.0.push(BitFlip { file, offset, flipped, hold, covered: false });
            self.cache.invalidate(file, offset, &mut self.store);
            let entry = self.fingerprint.entry(OperationTag::Rotted).word(file.0);
            entry.word(offset).word(u64::from(flipped));
        }
        !flips.is_empty()
    }

    /// Returns the durable byte ranges of the files whose paths start with `files`. A non-empty
    /// `within` restricts the result to those ranges.
    fn ranges_of(&self, files: &str, within: &[(String, Range<u64>)]) -> Vec<FileBytes> {
        let mut ranges = Vec::new();
        for (name, file) in self.durable.named().filter(|(name, _)| name.starts_with(files)) {
            // Skip bytes that are gone from the cache, because the node cannot read them.
            let len = self.cache.file(file.id).map_or(0, Inode::len).min(file.len());
            if within.is_empty() {
                ranges.push((file.id, 0..len));
            }
            let chosen = within.iter().filter(|(path, _)| path == name).map(|(_, range)| range);
            ranges.extend(chosen.map(|range| (file.id, range.start..range.end.min(len))));
        }
        ranges.retain(|(_, range)| !range.is_empty());
        ranges
    }

    pub(super) fn release(&mut self, hold: u32) {
        let Some(fault_state) = &mut self.fault_state else {
            return;
        };
        self.fingerprint.entry(OperationTag::Released).word(u64::from(hold));
        for flip in fault_state.rot.remove(hold) {
            self.cache.invalidate(flip.file, flip.offset, &mut self.store);
        }
        fault_state.release(hold);
        if fault_state.is_clean() {
            self.fault_state = None;
        }
    }
}

type FileBytes = (InodeId, Range<u64>);

/// Picks bits to flip, uniformly over all bytes. A byte gets at most one flip. If `once_a_range` is
/// true, a range also gets at most one.
fn pick_bit_flips(
    mut ranges: Vec<FileBytes>,
    once_a_range: bool,
    places: u32,
    salt: u64,
) -> Vec<(InodeId, u64, u8)> {
    let mut flips: Vec<(InodeId, u64, u8)> = Vec::new();
    for number in 0..u64::from(places) {
        let word = mix(salt, number);
        let total: u64 = ranges.iter().map(|(_, range)| range.end - range.start).sum();
        let Some(mut left) = word.checked_rem(total) else {
            break;
        };
        let holds = |(_, range): &FileBytes| {
            let len = range.end - range.start;
            let here = left < len;
            left -= if here { 0 } else { len };
            here
        };
        let Some(drawn) = ranges.iter().position(holds) else {
            break;
        };
        let (file, offset) = (ranges[drawn].0, ranges[drawn].1.start + left);
        if !flips.iter().any(|(known, at, _)| (*known, *at) == (file, offset)) {
            flips.push((file, offset, 1 << (mix(word, 0) & 7)));
        }
        if once_a_range {
            ranges.remove(drawn);
        }
    }
    flips
}
