//! A node's files: term and vote, the log, and the latest snapshot.
//!
//! | file | holds |
//! |---|---|
//! | `state` | term and vote ([`state`]) |
//! | `log-<index>` | entries from that index on ([`segment`]) |
//! | `snapshot-<index>` | a checksum, then the state after that entry |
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

use seedbed_common::{FileRange, planted};
use seedbed_sim::digest::Digest;
use seedbed_sim::{Context, DiskError, DiskHandle, DiskResult, DiskView, Node, NodeId};

use crate::bugs::{self, Bug};
use crate::compaction::Snapshot;
use crate::log::{Entry, Index, Term};
use segment::Segment;

mod segment;
mod state;

pub(super) use segment::{
    LOG, Record, RecoveredLog, first_index_of, next_payload, read_segment_header, wipe,
};
pub(super) use state::{STATE, State, read_state};

/// The write positions in the node's files.
#[derive(Clone, Debug, Default)]
pub(super) struct Storage {
    /// The sequence number of the newest slot of `state`.
    sequence: u64,
    /// The log's files, in order.
    segments: Vec<Segment>,
    /// Whether the next entry begins a new segment.
    rolls: bool,
    /// The last index of the most recently started snapshot.
    begun: Index,
}

/// The state read at boot.
#[derive(Debug, Default)]
pub(super) struct Recovered {
    pub(super) storage: Storage,
    pub(super) term: Term,
    pub(super) voted_for: Option<NodeId>,
    pub(super) snapshot: Option<Snapshot>,
    /// The index and term before the first entry.
    pub(super) base: (Index, Term),
    pub(super) entries: Vec<Entry>,
}

/// The reason why recovery failed.
#[derive(Debug)]
pub(super) enum RecoveryError {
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

/// Reads the persistent state and truncates a torn log tail.
pub(super) fn recover<N: Node>(
    ctx: &mut Context<'_, N>,
    bug: Option<Bug>,
) -> Result<Recovered, RecoveryError> {
    let mut found = Recovered::default();
    if let Some(state) = state::recover(&mut ctx.disk())? {
        (found.term, found.voted_for) = (state.term, state.voted_for);
        found.storage.sequence = state.sequence;
    }
    found.snapshot = recover_snapshot(&mut ctx.disk())?;
    let snapshot = found.snapshot.as_ref().map_or((0, 0), |it| (it.index, it.term));
    let log = segment::recover(&mut ctx.disk(), snapshot, bug);
    planted!(in bug, DamagedLogStartsEmpty => let log = bugs::wipe_if_corrupt(ctx, log, snapshot));
    let log = log?;
    found.storage.segments = log.segments;
    // Start a new segment, because another crash may undo the truncation of the last segment.
    found.storage.rolls = true;
    planted!(in bug, TornTailNotCut => found.storage.rolls = false);
    found.storage.begun = snapshot.0;
    (found.base, found.entries) = (log.base, log.entries);
    Ok(found)
}

/// Flips each bit in turn and returns the first successful result of `read`.
fn with_one_bit_flipped<T>(bytes: &[u8], read: impl Fn(&[u8]) -> Option<T>) -> Option<T> {
    let mut bytes = bytes.to_vec();
    (0..bytes.len() * 8).find_map(|bit| {
        bytes[bit / 8] ^= 1 << (bit % 8);
        let found = read(&bytes);
        bytes[bit / 8] ^= 1 << (bit % 8);
        found
    })
}

/// Term and vote.
impl Storage {
    pub(super) fn save_state(
        &mut self,
        disk: DiskHandle<'_>,
        term: Term,
        voted_for: Option<NodeId>,
    ) -> DiskResult {
        self.sequence += 1;
        state::write(disk, State { sequence: self.sequence, term, voted_for })
    }
}

/// The initial buffer capacity, enough for most appends.
const APPENDED_BYTES: usize = 128;

/// The log.
impl Storage {
    /// Appends entries. `last` is the index and term of the log's current last entry.
    pub(super) fn append<'a>(
        &mut self,
        mut disk: DiskHandle<'_>,
        last: (Index, Term),
        entries: impl IntoIterator<Item = &'a Entry>,
    ) -> DiskResult {
        let mut bytes = Vec::with_capacity(APPENDED_BYTES);
        if self.rolls || self.segments.is_empty() {
            let before = self.segments.last().map(Segment::end);
            // An empty last segment would have the same name as the new one.
            if let Some(empty) = self.segments.pop_if(|segment| segment.records.is_empty()) {
                disk.remove(empty.name())?;
            }
            self.segments.push(Segment::begin(last, before, &mut bytes));
        }
        self.rolls = false;
        let slot = self.segments.len() - 1;
        let segment = &mut self.segments[slot];
        segment.encode(entries, &mut bytes);
        disk.append(segment.name(), &bytes)
    }

    /// Removes the entry at `index` and all that follow.
    pub(super) fn truncate_from(&mut self, mut disk: DiskHandle<'_>, index: Index) -> DiskResult {
        while let Some(gone) = self.segments.pop_if(|last| last.first >= index) {
            disk.remove(gone.name())?;
        }
        let Some(last) = self.segments.last_mut() else { return Ok(()) };
        last.records.truncate((index - last.first) as usize);
        self.rolls = true;
        disk.truncate(last.name(), last.end().end)
    }

    /// The bytes appended since the last snapshot was started.
    pub(super) fn newest_bytes(&self) -> u64 {
        let newest = self.segments.iter().filter(|segment| segment.first > self.begun);
        newest.map(|segment| segment.end().end).sum()
    }

    /// The file name of the last segment.
    pub(super) fn newest_name(&self) -> String {
        self.segments.last().map_or_else(String::new, |last| last.name().to_owned())
    }

    /// Removes all entries: a snapshot replaces them.
    pub(super) fn clear_log(&mut self, mut disk: DiskHandle<'_>) -> DiskResult {
        for gone in self.segments.drain(..) {
            disk.remove(gone.name())?;
        }
        Ok(())
    }
}

/// Snapshots.
impl Storage {
    /// Writes a snapshot to its temporary file. The log continues in a new segment.
    pub(super) fn write_snapshot(
        &mut self,
        disk: DiskHandle<'_>,
        index: Index,
        bytes: &[u8],
    ) -> DiskResult {
        self.rolls = true;
        self.begun = index;
        write_part(disk, index, bytes)
    }

    /// Finalizes the durable snapshot at `index` and deletes all others.
    pub(super) fn keep_snapshot(&mut self, mut disk: DiskHandle<'_>, index: Index) -> DiskResult {
        finalize_snapshot(&mut disk, index)
    }

    /// Deletes the segments covered by the snapshot at `index`. Returns the log's new base.
    pub(super) fn compact(&mut self, mut disk: DiskHandle<'_>, index: Index) -> DiskResult<Index> {
        let covered = self.segments.partition_point(|segment| segment.first <= index + 1);
        for gone in self.segments.drain(..covered.saturating_sub(1)) {
            disk.remove(gone.name())?;
        }
        Ok(self.segments.first().map_or(index, |segment| segment.first - 1))
    }
}

/// The byte ranges in which recovery detects a single flipped bit.
pub(super) fn checked_ranges(disk: &DiskView<'_>) -> Vec<FileRange> {
    let mut checked = Vec::new();
    if let Ok(bytes) = disk.read(STATE) {
        checked.extend(state::checked_range(&bytes));
    }
    for name in disk.list(SNAPSHOT) {
        if let (Some(_), Some(len)) = (snapshot_index_of(name), disk.len(name)) {
            checked.push((name.to_owned(), 0..len));
        }
    }
    for name in disk.list(segment::LOG) {
        if let (Some(first), Ok(bytes)) = (first_index_of(name), disk.read(name)) {
            checked.extend(segment::checked_ranges(name, first, &bytes));
        }
    }
    checked
}

/// The file name prefix of snapshots.
pub(super) const SNAPSHOT: &str = "snapshot-";
/// The suffix of a snapshot file that may be incomplete.
const PART: &str = ".part";
/// The seed of snapshot checksums.
const SEED: u64 = 0x736e_6170_7368_6f74;

fn snapshot_name(index: Index) -> String {
    format!("{SNAPSHOT}{index}")
}

/// The index in a final snapshot name. `None` for a `.part` file.
fn snapshot_index_of(name: &str) -> Option<Index> {
    name.strip_prefix(SNAPSHOT)?.parse().ok()
}

/// Decodes a snapshot file if its checksum is valid.
pub(super) fn read_snapshot(bytes: &[u8]) -> Option<Snapshot> {
    let (checksum, content) = bytes.split_at_checked(8)?;
    let valid = u64::from_le_bytes(checksum.try_into().ok()?) == snapshot_checksum(content);
    valid.then(|| Snapshot::decode(content))?
}

fn write_part(mut disk: DiskHandle<'_>, index: Index, content: &[u8]) -> DiskResult {
    let part = [&snapshot_name(index), PART].concat();
    if disk.exists(&part) {
        disk.remove(&part)?;
    }
    let bytes = [&snapshot_checksum(content).to_le_bytes(), content].concat();
    disk.append(&part, &bytes)
}

fn finalize_snapshot(disk: &mut DiskHandle<'_>, index: Index) -> DiskResult {
    let (name, part) = (snapshot_name(index), [&snapshot_name(index), PART].concat());
    if disk.exists(&part) {
        disk.rename(&part, &name)?;
    }
    for other in disk.list(SNAPSHOT) {
        if other != name {
            disk.remove(&other)?;
        }
    }
    Ok(())
}

/// Reads the latest complete snapshot and deletes the others.
fn recover_snapshot(disk: &mut DiskHandle<'_>) -> Result<Option<Snapshot>, RecoveryError> {
    let mut latest: Option<Snapshot> = None;
    for name in disk.list(SNAPSHOT) {
        match read_snapshot(&disk.read(&name)?) {
            Some(found) if latest.as_ref().is_none_or(|known| known.index < found.index) => {
                latest = Some(found);
            }
            Some(_) => {}
            // The file was renamed only after it was durable, so it cannot be torn.
            None if snapshot_index_of(&name).is_some() => return Err(RecoveryError::Corrupt(name)),
            None => disk.remove(&name)?,
        }
    }
    if let Some(latest) = &latest {
        finalize_snapshot(disk, latest.index)?;
    }
    Ok(latest)
}

fn snapshot_checksum(content: &[u8]) -> u64 {
    let mut digest = Digest::from_value(SEED);
    digest.fold_bytes(content);
    digest.value()
}
