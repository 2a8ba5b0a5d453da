//! Reads a host's files from outside, for the invariants. They know nothing about the formats.

use std::mem::replace;

use seedbed_sim::digest::Digest;
use seedbed_sim::{Cursor, DiskView};

use super::segment::{
    LOG, Record, decode_entry, first_index_of, next_payload, read_segment_header, segment_name,
};
use super::snapshot::{SNAPSHOT, read_snapshot};
use super::state::{STATE, State, read_state};
use crate::compaction::Snapshot;
use crate::log::{EntryDigest, EntryId, Index};

/// The term and the vote that recovery would find on a disk.
pub(crate) fn stored_state(disk: &DiskView<'_>) -> Option<State> {
    read_state(&disk.read(STATE).ok()?)
}

/// The snapshot and the log that recovery would find on a disk.
///
/// Unlike recovery, the reader changes no file. It rereads only changed data, usually the tail of
/// the newest segment.
#[derive(Debug, Default)]
pub(crate) struct DiskReader {
    pub(crate) snapshot: Snapshot,
    /// The entry before the first of `entries`.
    pub(crate) base: EntryId,
    pub(crate) entries: Vec<EntryDigest>,
    /// The last index up to which the log is unchanged since the previous refresh.
    unchanged: Index,
    /// The first index of each segment on the disk, sorted.
    firsts: Vec<Index>,
    snapshot_names: Vec<String>,
    /// The value of [`DiskView::names_version`] when those were listed.
    names_version: Option<u64>,
    /// A crash may change any file. At other times, a node changes only its newest segment.
    has_crashed: bool,
    /// The segments that form the log, in order.
    segments: Vec<SegmentReader>,
    /// Whether the last full read accepted every segment. A rejected segment may become valid
    /// later.
    is_whole: bool,
}

/// The read position in a segment.
#[derive(Debug)]
struct SegmentReader {
    name: String,
    cursor: Cursor,
    first: Index,
    /// The start of the first record, followed by the end of each record.
    ends: Vec<Record>,
}

impl DiskReader {
    /// Reads the changes since the last call. Returns the last index up to which the log is
    /// unchanged.
    pub(crate) fn refresh(&mut self, disk: &DiskView<'_>, cache: &mut RecordCache) -> Index {
        self.unchanged = self.base.index + self.entries.len() as u64;
        let previous_version = self.names_version.replace(disk.names_version());
        let is_current = if previous_version == self.names_version && !self.has_crashed {
            self.read_tail(disk, cache)
        } else {
            self.read_new_segments(disk, cache)
        };
        if !is_current {
            self.read_all(disk, cache);
        }
        self.unchanged
    }

    /// Makes the next refresh examine every file.
    pub(crate) fn on_crash(&mut self) {
        self.has_crashed = true;
    }

    /// Lists the files, and reads the end of the log. Returns false if that is not enough.
    #[cold]
    fn read_new_segments(&mut self, disk: &DiskView<'_>, cache: &mut RecordCache) -> bool {
        self.has_crashed = false;
        let mut firsts: Vec<Index> = disk.list(LOG).filter_map(first_index_of).collect();
        firsts.sort_unstable();
        let old_firsts = replace(&mut self.firsts, firsts.clone());
        let snapshot_names = disk.list(SNAPSHOT).map(str::to_owned).collect();
        if replace(&mut self.snapshot_names, snapshot_names) != self.snapshot_names {
            return false;
        }
        let Some(added) = firsts.strip_prefix(&old_firsts[..]) else { return false };
        let Some((_, older)) = self.segments.split_last_mut() else { return false };
        let starts_log = added.iter().any(|first| *first <= self.snapshot.index + 1);
        !starts_log
            && older.iter_mut().all(|segment| segment.is_unchanged(disk))
            && self.read_tail(disk, cache)
            && added.iter().all(|first| self.read_segment(disk, *first, cache))
    }

    /// Reads the changed tail of the last segment. Returns false if that is not enough.
    fn read_tail(&mut self, disk: &DiskView<'_>, cache: &mut RecordCache) -> bool {
        if !self.is_whole {
            return false;
        }
        let Some(last) = self.segments.last_mut() else { return true };
        let changes = disk.changed_since(&last.name, &mut last.cursor);
        // The file was replaced by another with the same name.
        if changes.keep < last.ends[0].end {
            return false;
        }
        // Forget the records that reach into the changed part.
        while last.ends.len() > 1 && last.end().end > changes.keep {
            last.ends.pop();
            self.entries.pop();
            self.unchanged -= 1;
        }
        // The new bytes may start in the middle of a record.
        if last.end().end == changes.keep {
            last.read(&changes.new, changes.keep, &mut self.entries, cache);
        } else if !changes.new.is_empty() {
            let whole = disk.read(&last.name).unwrap_or_default();
            last.read(&whole, 0, &mut self.entries, cache);
        }
        true
    }

    /// Reads everything, as a recovery does.
    #[cold]
    fn read_all(&mut self, disk: &DiskView<'_>, cache: &mut RecordCache) {
        let found = disk.list(SNAPSHOT).filter_map(|name| read_snapshot(&disk.read(name).ok()?));
        self.snapshot = found.max_by_key(|snapshot| snapshot.index).unwrap_or_default();
        let covered = self.snapshot.last_entry();
        self.unchanged = 0;
        self.start_after(covered);

        let firsts = self.firsts.clone();
        // The log starts with the last segment that leaves no gap after the snapshot.
        self.is_whole = match firsts.iter().rposition(|first| *first <= covered.index + 1) {
            Some(start) => {
                firsts[start..].iter().all(|first| self.read_segment(disk, *first, cache))
            }
            None => firsts.is_empty(),
        };
        // Recovery discards a log that lacks the snapshot's last entry.
        if !self.contains(covered) {
            self.is_whole = false;
            self.start_after(covered);
        }
    }

    fn start_after(&mut self, base: EntryId) {
        self.base = base;
        self.entries.clear();
        self.segments.clear();
    }

    /// Whether the log has this entry. The base counts as one.
    fn contains(&self, id: EntryId) -> bool {
        if id.index <= self.base.index {
            return id == self.base;
        }
        let offset = (id.index - self.base.index - 1) as usize;
        self.entries.get(offset).is_some_and(|entry| entry.term == id.term)
    }

    /// Reads a whole segment. Returns false if it does not continue the log read so far.
    fn read_segment(&mut self, disk: &DiskView<'_>, first: Index, cache: &mut RecordCache) -> bool {
        let name = segment_name(first);
        let bytes = disk.read(&name).unwrap_or_default();
        let Some(header) = read_segment_header(first, &bytes) else { return false };
        if let Some(last) = self.segments.last_mut() {
            // A segment may supersede the tail of the previous one.
            let kept = (first - last.first) as usize;
            if !last.ends.get(kept).is_some_and(|record| header.follows(*record)) {
                return false;
            }
            last.ends.truncate(kept + 1);
            self.entries.truncate((first - self.base.index - 1) as usize);
            self.unchanged = self.unchanged.min(first - 1);
        } else {
            self.base = EntryId { index: first - 1, term: header.prev_term };
        }
        let ends = vec![header.start];
        let mut segment = SegmentReader { name, cursor: Cursor::default(), first, ends };
        disk.changed_since(&segment.name, &mut segment.cursor);
        segment.read(&bytes, 0, &mut self.entries, cache);
        self.segments.push(segment);
        true
    }
}

impl SegmentReader {
    fn end(&self) -> Record {
        self.ends[self.ends.len() - 1]
    }

    fn is_unchanged(&mut self, disk: &DiskView<'_>) -> bool {
        let changes = disk.changed_since(&self.name, &mut self.cursor);
        changes.new.is_empty() && self.end().end <= changes.keep
    }

    /// Reads further records. `bytes` is the file's content from offset `base`.
    fn read(
        &mut self,
        bytes: &[u8],
        base: u64,
        entries: &mut Vec<EntryDigest>,
        cache: &mut RecordCache,
    ) {
        while let Some((payload, record)) = next_payload(bytes, base, self.end()) {
            let index = self.first + self.ends.len() as u64 - 1;
            let Some(entry) = cache.decode(index, payload) else { return };
            entries.push(entry);
            self.ends.push(record);
        }
    }
}

/// By log index, the latest record that a reader has decoded. All hosts store the same entries, so
/// their readers share the work.
#[derive(Debug, Default)]
pub(crate) struct RecordCache(Vec<Option<CachedRecord>>);

#[derive(Clone, Copy, Debug)]
struct CachedRecord {
    /// The hash of the encoded entry.
    hash: Digest,
    entry: EntryDigest,
}

impl RecordCache {
    fn decode(&mut self, index: Index, payload: &[u8]) -> Option<EntryDigest> {
        let mut hash = Digest::new();
        hash.fold_bytes(payload);
        let index = index as usize;
        if self.0.len() <= index {
            self.0.resize(index + 1, None);
        }
        if self.0[index].is_none_or(|cached| cached.hash != hash) {
            self.0[index] = Some(CachedRecord { hash, entry: decode_entry(payload)?.digest() });
        }
        self.0[index].map(|cached| cached.entry)
    }
}
