//! A node's files: term and vote, the log, and the latest snapshot.
//!
//! | file | holds |
//! |---|---|
//! | `state` | term and vote ([`state`]) |
//! | `log-<index>` | entries from that index on ([`segment`]) |
//! | `snapshot-<index>` | a checksum, then the state after that entry ([`snapshot`]) |
//!
//! # Compaction
//!
//! Entries must not be deleted before the snapshot that covers them is durable. The node writes the
//! snapshot as `snapshot-<index>.part` and continues the log in a new segment. After the sync, it
//! renames the file and deletes older snapshots and covered segments. A crash may lose any of these
//! steps independently. That is safe: recovery accepts a complete `.part` file and ignores leftover
//! segments.
//!
//! # Corruption
//!
//! A crash or a partial write can leave a half-written slot in `state`, an incomplete `.part` file,
//! or a torn log tail. Recovery discards these. It treats the following as corruption:
//!
//! - a slot or record that becomes valid when one bit is flipped;
//! - an invalid record followed by a valid one;
//! - an invalid snapshot under its final name.
//!
//! Falling back to older data could undo a vote or an acknowledgement. Recovery therefore fails,
//! and the host stays down until its disk is readable again. Alagappan et al. explain why neither
//! always truncating nor always crashing works ("Protocol-Aware Recovery for Consensus-Based
//! Storage", FAST 2018, sections 2 and 3.3). Their repair from other replicas is not implemented.
//!
//! Two cases cannot be detected locally. Several flipped bits in the last record look like a torn
//! write. A write that the disk acknowledged but dropped leaves no trace.

mod reader;
mod segment;
mod snapshot;
mod state;

use std::fmt;

use seedbed_common::{FileRange, planted};
use seedbed_sim::{Context, DiskError, DiskHandle, DiskResult, DiskView, Node, NodeId};

use crate::bugs::{self, Bug};
use crate::compaction::Snapshot;
use crate::log::{Entry, EntryId, Index, Term};
use segment::{LOG, Segment, first_index_of};
use snapshot::SNAPSHOT;
use state::{STATE, State};

pub(crate) use reader::{DiskReader, RecordCache, stored_state};
pub(crate) use segment::{RecoveredLog, wipe};

/// The write positions in the node's files.
#[derive(Clone, Debug, Default)]
pub(crate) struct Storage {
    /// The sequence number of the newest slot of `state`.
    sequence: u64,
    /// The log's files, in order.
    segments: Vec<Segment>,
    /// Whether the next entry begins a new segment.
    needs_new_segment: bool,
    /// The last index of the most recently started snapshot.
    snapshot_index: Index,
    /// A reusable buffer for the bytes of one append.
    buffer: Vec<u8>,
}

/// The state read at boot.
#[derive(Debug, Default)]
pub(crate) struct Recovered {
    pub(crate) storage: Storage,
    pub(crate) term: Term,
    pub(crate) voted_for: Option<NodeId>,
    pub(crate) snapshot: Option<Snapshot>,
    /// The entry before the first of `entries`.
    pub(crate) base: EntryId,
    pub(crate) entries: Vec<Entry>,
}

/// The reason why recovery failed.
#[derive(Debug)]
pub(crate) enum RecoveryError {
    /// A disk operation failed.
    Failed(DiskError),
    /// The named file is corrupt.
    Corrupt(String),
}

impl From<DiskError> for RecoveryError {
    fn from(error: DiskError) -> Self {
        RecoveryError::Failed(error)
    }
}

impl fmt::Display for RecoveryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecoveryError::Failed(error) => write!(f, "{error}"),
            RecoveryError::Corrupt(file) => write!(f, "the file {file} is corrupt"),
        }
    }
}

/// Reads the persistent state and truncates a torn log tail.
pub(crate) fn recover<N: Node>(
    ctx: &mut Context<'_, N>,
    bug: Option<Bug>,
) -> Result<Recovered, RecoveryError> {
    sync_page_cache(ctx, bug)?;
    let state = state::recover(&mut ctx.disk())?.unwrap_or_default();
    // The snapshot comes before the log, because it decides which segments are still needed.
    let snapshot = snapshot::recover(&mut ctx.disk())?;
    let covered = snapshot.as_ref().map(Snapshot::last_entry).unwrap_or_default();
    let log = segment::recover(&mut ctx.disk(), covered, bug);
    planted!(in bug, DamagedLogStartsEmpty => let log = bugs::wipe_if_corrupt(ctx, log, covered));
    let RecoveredLog { segments, base, entries } = log?;
    let storage = Storage {
        sequence: state.sequence,
        segments,
        // Another crash may undo the truncation of the last segment, so nothing is appended to it.
        needs_new_segment: true,
        snapshot_index: covered.index,
        buffer: Vec::new(),
    };
    planted!(in bug, TornTailNotCut =>
        let storage = Storage { needs_new_segment: false, ..storage });
    Ok(Recovered { storage, term: state.term, voted_for: state.voted_for, snapshot, base, entries })
}

/// Makes the writes of a crashed process durable. Recovery deletes older files, and must not do so
/// for the sake of a snapshot that is only in the page cache.
fn sync_page_cache<N: Node>(ctx: &mut Context<'_, N>, bug: Option<Bug>) -> DiskResult {
    planted!(in bug, RecoveredLogTrusted => return Ok(()));
    ctx.disk().sync_before_recovery()
}

/// Term and vote.
impl Storage {
    pub(crate) fn save_term_and_vote(
        &mut self,
        disk: DiskHandle<'_>,
        term: Term,
        voted_for: Option<NodeId>,
    ) -> DiskResult {
        self.sequence += 1;
        state::write(disk, State { sequence: self.sequence, term, voted_for })
    }
}

/// The log.
impl Storage {
    /// Appends entries after `last`, the log's current last entry.
    pub(crate) fn append(
        &mut self,
        mut disk: DiskHandle<'_>,
        last: EntryId,
        entries: &[Entry],
    ) -> DiskResult {
        if let Some(segment) = self.segments.last() {
            assert_eq!(segment.next_index(), last.index + 1, "the files end where the log ends");
        }
        // A new segment's header and its first records are one write.
        self.buffer.clear();
        if self.needs_new_segment || self.segments.is_empty() {
            let last_record = self.last_segment().map(Segment::end);
            // An empty last segment would have the same name as the new one.
            if let Some(empty) = self.segments.pop_if(|segment| segment.records.is_empty()) {
                disk.remove(empty.name())?;
            }
            self.segments.push(Segment::begin(last, last_record, &mut self.buffer));
            self.needs_new_segment = false;
        }
        let segment = self.segments.last_mut().expect("the log has a segment");
        segment.encode(entries, &mut self.buffer);
        disk.append(segment.name(), &self.buffer)
    }

    /// Removes the entry at `index` and all that follow.
    pub(crate) fn truncate_from(&mut self, mut disk: DiskHandle<'_>, index: Index) -> DiskResult {
        while let Some(removed) = self.segments.pop_if(|last| last.first >= index) {
            disk.remove(removed.name())?;
        }
        let Some(last) = self.segments.last_mut() else { return Ok(()) };
        last.records.truncate((index - last.first) as usize);
        assert!(last.next_index() <= index, "the files keep no removed entry");
        // Appending here would overwrite bytes, and a crash could then mix old and new records.
        self.needs_new_segment = true;
        disk.truncate(last.name(), last.end().end)
    }

    /// Removes all entries: a snapshot replaces them.
    pub(crate) fn clear_log(&mut self, mut disk: DiskHandle<'_>) -> DiskResult {
        for removed in self.segments.drain(..) {
            disk.remove(removed.name())?;
        }
        Ok(())
    }

    /// The bytes appended since the last snapshot was started.
    #[inline]
    pub(crate) fn bytes_since_snapshot(&self) -> u64 {
        let mut bytes = 0;
        for segment in self.segments.iter().rev() {
            if segment.first <= self.snapshot_index {
                break;
            }
            bytes += segment.end().end;
        }
        bytes
    }

    pub(crate) fn last_segment(&self) -> Option<&Segment> {
        self.segments.last()
    }
}

/// Snapshots.
impl Storage {
    /// Writes a snapshot to its temporary file.
    pub(crate) fn write_snapshot(
        &mut self,
        disk: DiskHandle<'_>,
        index: Index,
        bytes: &[u8],
    ) -> DiskResult {
        // Compaction deletes only whole segments, so the log continues in a new one.
        self.needs_new_segment = true;
        self.snapshot_index = index;
        snapshot::write_part(disk, index, bytes)
    }

    /// Finalizes the durable snapshot at `index` and deletes all others.
    pub(crate) fn keep_snapshot(&mut self, mut disk: DiskHandle<'_>, index: Index) -> DiskResult {
        // Covered entries may have arrived while a snapshot from the leader was syncing. Their
        // segment must end here, because its bytes do not count toward the next snapshot.
        if self.last_segment().is_some_and(|segment| segment.first <= index) {
            self.needs_new_segment = true;
        }
        snapshot::finalize(&mut disk, index)
    }

    /// Deletes the segments covered by the snapshot at `index`. Returns the log's new base.
    pub(crate) fn compact(&mut self, mut disk: DiskHandle<'_>, index: Index) -> DiskResult<Index> {
        // Of the segments that start at or before the next entry, only the last can contain it.
        let started = self.segments.partition_point(|segment| segment.first <= index + 1);
        for removed in self.segments.drain(..started.saturating_sub(1)) {
            disk.remove(removed.name())?;
        }
        Ok(self.segments.first().map_or(index, |segment| segment.first - 1))
    }
}

/// The byte ranges in which recovery detects a single flipped bit.
pub(crate) fn checked_ranges(disk: &DiskView<'_>) -> Vec<FileRange> {
    let mut checked = Vec::new();
    if let Ok(bytes) = disk.read(STATE)
        && let Some(range) = state::checked_range(&bytes)
    {
        checked.push(range);
    }
    for name in disk.list(SNAPSHOT) {
        if snapshot::is_final_name(name)
            && let Some(len) = disk.len(name)
        {
            checked.push((name.to_owned(), 0..len));
        }
    }
    for name in disk.list(LOG) {
        if let (Some(first), Ok(bytes)) = (first_index_of(name), disk.read(name)) {
            checked.extend(segment::checked_ranges(name, first, &bytes));
        }
    }
    checked
}

/// Flips each bit in turn and returns the first successful result of `read`.
fn with_one_bit_flipped<T>(bytes: &[u8], read: impl Fn(&[u8]) -> Option<T>) -> Option<T> {
    let mut bytes = bytes.to_vec();
    for bit in 0..bytes.len() * 8 {
        let mask = 1 << (bit % 8);
        bytes[bit / 8] ^= mask;
        if let Some(found) = read(&bytes) {
            return Some(found);
        }
        bytes[bit / 8] ^= mask;
    }
    None
}

/// The first `N` little-endian words of `bytes`.
fn read_words<const N: usize>(bytes: &[u8]) -> Option<[u64; N]> {
    let mut words = [0; N];
    for (word, chunk) in words.iter_mut().zip(bytes.get(..N * 8)?.as_chunks().0) {
        *word = u64::from_le_bytes(*chunk);
    }
    Some(words)
}
