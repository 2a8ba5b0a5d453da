//! The holes of a sparse file: ranges that read as zeros and take no space.

use std::ops::Range;

/// Invariant: the ranges are sorted, disjoint and not empty.
#[derive(Clone, Debug, Default)]
pub(super) struct Holes(Vec<Range<u64>>);

impl Holes {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Range<u64>> {
        self.0.iter().cloned()
    }

    pub(super) fn total_bytes(&self) -> u64 {
        self.iter().map(|hole| hole.end - hole.start).sum()
    }

    /// Adds a hole at the end of the file. Does nothing if the range is empty.
    pub(super) fn push(&mut self, hole: Range<u64>) {
        if !hole.is_empty() {
            self.0.push(hole);
        }
    }

    /// Adds a hole anywhere. Does nothing if the range is empty.
    pub(super) fn insert(&mut self, hole: Range<u64>) {
        if !hole.is_empty() {
            self.remove(hole.clone());
            self.0.insert(self.0.partition_point(|other| other.end <= hole.start), hole);
        }
    }

    /// The parts of `range` that lie in no hole, in order.
    pub(super) fn data_in(&self, range: Range<u64>) -> Vec<Range<u64>> {
        let (mut parts, mut start) = (Vec::new(), range.start);
        for hole in self.iter() {
            parts.push(start..hole.start.min(range.end));
            start = start.max(hole.end);
        }
        parts.push(start..range.end);
        parts.retain(|part| !part.is_empty());
        parts
    }

    /// Removes `range` from the holes.
    pub(super) fn remove(&mut self, range: Range<u64>) {
        let first = self.0.partition_point(|hole| hole.end <= range.start);
        let end = self.0.partition_point(|hole| hole.start < range.end);
        if first >= end {
            return;
        }
        let before = self.0[first].start..range.start;
        let after = range.end..self.0[end - 1].end;
        let kept = [before, after].into_iter().filter(|rest| !rest.is_empty());
        self.0.splice(first..end, kept);
    }
}
