//! Reads a host's durable files, for the invariants that compare messages and memory with the disk.

use seedbed_sim::{Cursor, DiskView, NodeId, View, codec};

use super::history::{HashedLog, Ledger};
use crate::compaction::Snapshot;
use crate::log::{Index, Term};
use crate::node::Raft;
use crate::storage::{
    LOG, Record, SNAPSHOT, STATE, State, first_index_of, next_payload, read_segment_header,
    read_snapshot, read_state, segment_name,
};

/// The term, vote and log that recovery would read from a host's durable disk.
///
/// This type parses the files instead of trusting the node. It rereads only changed data, usually
/// the tail of the newest segment.
#[derive(Debug, Default)]
pub(super) struct DurableLog {
    pub(super) state: Option<State>,
    state_cursor: Cursor,
    /// The length of the file `state` when it was last read.
    state_len: u64,
    /// The log, including the entries that the snapshot covers.
    pub(super) log: HashedLog,
    /// The names of all segments and snapshots.
    names: Vec<String>,
    /// The value of [`DiskView::names_version`] when `names` was read.
    names_version: Option<u64>,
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

impl DurableLog {
    /// Reads the changes since the last call.
    #[inline(never)]
    pub(super) fn refresh(&mut self, host: NodeId, world: &View<'_, Raft>, ledger: &Ledger) {
        let disk = &world.durable(host);
        self.refresh_state(disk);
        let names = || disk.list(LOG).chain(disk.list(SNAPSHOT));
        let previous_version = self.names_version.replace(disk.names_version());
        let has_same_files = previous_version == self.names_version
            || names().eq(self.names.iter().map(String::as_str));
        if !has_same_files || !self.read_tail(disk) {
            self.names = names().map(str::to_owned).collect();
            self.read_all(disk, ledger);
        }
    }

    /// Reads term and vote, if their file has changed.
    fn refresh_state(&mut self, disk: &DiskView<'_>) {
        let changes = disk.changed_since(STATE, &mut self.state_cursor);
        if changes.keep < self.state_len || !changes.new.is_empty() {
            let bytes = disk.read(STATE).unwrap_or_default();
            self.state = read_state(&bytes);
            self.state_len = bytes.len() as u64;
        }
    }

    /// Reads the changed tail of the last segment. Returns false if anything else changed.
    fn read_tail(&mut self, disk: &DiskView<'_>) -> bool {
        if !self.is_whole {
            return false;
        }
        let Some((last, others)) = self.segments.split_last_mut() else { return true };
        let has_changed = |segment: &mut SegmentReader| {
            let changes = disk.changed_since(&segment.name, &mut segment.cursor);
            !changes.new.is_empty() || segment.end().end > changes.keep
        };
        if others.iter_mut().any(has_changed) {
            return false;
        }
        let changes = disk.changed_since(&last.name, &mut last.cursor);
        // The file was replaced by another with the same name.
        if changes.keep < last.ends[0].end {
            return false;
        }
        // Forget the records that reach into the changed part.
        while last.ends.len() > 1 && last.end().end > changes.keep {
            last.ends.pop();
        }
        let record_count = last.ends.len() as u64 - 1;
        self.log.truncate(last.first + record_count - 1);
        // The new bytes may start in the middle of a record.
        if last.end().end == changes.keep {
            last.read(&changes.new, changes.keep, &mut self.log);
        } else if !changes.new.is_empty() {
            let whole = disk.read(&last.name).unwrap_or_default();
            last.read(&whole, 0, &mut self.log);
        }
        true
    }

    /// Reads everything, as a recovery does.
    fn read_all(&mut self, disk: &DiskView<'_>, ledger: &Ledger) {
        let found = disk.list(SNAPSHOT).filter_map(|name| read_snapshot(&disk.read(name).ok()?));
        let snapshot = found.max_by_key(|snapshot| snapshot.index).unwrap_or_default();
        let mut firsts: Vec<Index> = disk.list(LOG).filter_map(first_index_of).collect();
        firsts.sort_unstable();
        let started = firsts.partition_point(|first| *first <= snapshot.index + 1);
        self.log = HashedLog::default();
        self.segments.clear();
        self.is_whole = true;
        for &first in &firsts[started.saturating_sub(1)..] {
            if !self.read_segment(disk, first, &snapshot, ledger) {
                self.is_whole = false;
                break;
            }
        }
        // Recovery discards a log that lacks the snapshot's last entry.
        let term_in_log = self.log.get(snapshot.index).map_or(0, |entry| entry.term);
        if term_in_log != snapshot.term {
            if !self.segments.is_empty() {
                self.is_whole = false;
            }
            self.segments.clear();
            self.log = HashedLog::default();
        }
        self.log.fill(&snapshot, ledger, snapshot.index);
    }

    /// Reads a whole segment. Returns false if it does not continue the log read so far.
    fn read_segment(
        &mut self,
        disk: &DiskView<'_>,
        first: Index,
        snapshot: &Snapshot,
        ledger: &Ledger,
    ) -> bool {
        let name = segment_name(first);
        let bytes = disk.read(&name).unwrap_or_default();
        let Some(header) = read_segment_header(first, &bytes) else { return false };
        let start = header.start;
        if let Some(last) = self.segments.last_mut() {
            // A segment may supersede the tail of the previous one.
            let kept = (first - last.first) as usize + 1;
            if last.ends.get(kept - 1).is_none_or(|end| end.checksum != start.checksum) {
                return false;
            }
            last.ends.truncate(kept);
            self.log.truncate(first - 1);
        } else {
            self.log.fill(snapshot, ledger, first - 1);
        }
        let mut segment =
            SegmentReader { name, cursor: Cursor::default(), first, ends: vec![start] };
        disk.changed_since(&segment.name, &mut segment.cursor);
        segment.read(&bytes, 0, &mut self.log);
        self.segments.push(segment);
        true
    }
}

impl SegmentReader {
    fn end(&self) -> Record {
        self.ends[self.ends.len() - 1]
    }

    /// Reads further records. `bytes` is the file's content from offset `base`.
    fn read(&mut self, bytes: &[u8], base: u64, log: &mut HashedLog) {
        while let Some((entry, record)) = next_payload(bytes, base, self.end()) {
            // An entry begins with its term.
            let Ok((term, _)) = codec::decode_prefix::<Term>(entry) else { return };
            log.push_encoded(term, entry);
            self.ends.push(record);
        }
    }
}
