//! State that the invariants share. It holds each host's in-memory log and durable log. It also
//! holds the *ledger*, which lists all entries that any host has committed.
//!
//! Logs are stored as chained hashes. Each hash covers an entry and all earlier ones, so comparing
//! two prefixes takes constant time. An entry is hashed once when it appears in a host's memory,
//! and once when it becomes durable. Compacted entries are hashed from the snapshot.

use seedbed_sim::digest::Digest;
use seedbed_sim::{Cursor, DiskView, NodeId, View, codec};

use super::slot_for;
use crate::compaction::{Content, Snapshot};
use crate::log::{Entry, Index, LogCursor, Payload, Term};
use crate::membership::Members;
use crate::node::Raft;
use crate::storage::{
    LOG, Record, SNAPSHOT, STATE, State, first_index_of, next_payload, read_segment_header,
    read_snapshot, read_state,
};

/// A log entry with a hash that covers this entry and all earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct HashedEntry {
    pub(super) term: Term,
    pub(super) hash: u64,
}

/// A log as chained hashes, from index 1 on.
#[derive(Debug, Default)]
pub(super) struct HashedLog {
    entries: Vec<HashedEntry>,
    /// A reusable buffer for encoding entries in their disk format.
    bytes: Vec<u8>,
}

impl HashedLog {
    pub(super) fn len(&self) -> Index {
        self.entries.len() as u64
    }

    /// The entry at an index; none at 0 and beyond the end.
    pub(super) fn get(&self, index: Index) -> Option<HashedEntry> {
        self.entries.get(usize::try_from(index.checked_sub(1)?).ok()?).copied()
    }

    /// Whether both logs reach `index` and agree up to it.
    pub(super) fn agrees(&self, other: &HashedLog, index: Index) -> bool {
        index == 0 || (self.get(index).is_some() && self.get(index) == other.get(index))
    }

    /// The term and index of the last entry. A greater pair means a more up-to-date log.
    pub(super) fn end(&self) -> (Term, Index) {
        (self.entries.last().map_or(0, |last| last.term), self.len())
    }

    /// Removes the entries after `index`.
    pub(super) fn truncate(&mut self, index: Index) {
        self.entries.truncate(index as usize);
    }

    /// Extends the log up to `index` with the entries of a snapshot.
    ///
    /// The snapshot of an enclosing protocol has no entries, so they come from the ledger instead.
    /// That protocol checks its own snapshots. If the ledger also lacks an entry, the log gets a
    /// placeholder that matches no real entry.
    pub(super) fn fill(&mut self, snapshot: &Snapshot, ledger: &Ledger, index: Index) {
        let is_embedded = matches!(snapshot.content, Content::Embedded(_));
        while self.len() < index {
            let slot = self.entries.len();
            match (snapshot.applied().get(slot), ledger.get(slot).filter(|_| is_embedded)) {
                (Some(entry), _) => self.push(entry),
                (None, Some(committed)) => self.entries.push(committed.entry),
                (None, None) => self.entries.push(HashedEntry { term: 0, hash: 0 }),
            }
        }
    }

    pub(super) fn push(&mut self, entry: &Entry) {
        let mut bytes = std::mem::take(&mut self.bytes);
        bytes.clear();
        codec::encode_into(entry, &mut bytes);
        self.push_encoded(entry.term, &bytes);
        self.bytes = bytes;
    }

    pub(super) fn push_encoded(&mut self, term: Term, bytes: &[u8]) {
        let last = self.entries.last().map_or(0, |last| last.hash);
        let mut digest = Digest::from_value(last);
        digest.fold_bytes(bytes);
        self.entries.push(HashedEntry { term, hash: digest.value() });
    }
}

/// The committed entries, from index 1, without gaps.
pub(super) type Ledger = Vec<LedgerEntry>;

#[derive(Clone, Copy, Debug)]
pub(super) struct LedgerEntry {
    pub(super) entry: HashedEntry,
    /// The term of the leader that committed the entry.
    pub(super) term: Term,
    pub(super) host: NodeId,
}

/// The logs and commits observed so far.
#[derive(Debug, Default)]
pub(super) struct History {
    memory: Vec<(LogCursor, HashedLog)>,
    durable: Vec<Durable>,
    ledger: Ledger,
    /// The committed configurations, with the index of each.
    members: Vec<(Index, Members)>,
}

/// A cached view of a host's durable disk.
#[derive(Debug, Default)]
struct Durable {
    log: DurableLog,
    /// False if the disk may have changed since it was last read.
    fresh: bool,
}

impl History {
    /// The in-memory log of `node`, including the entries that its snapshot covers.
    pub(super) fn memory(&mut self, host: NodeId, node: &Raft) -> &HashedLog {
        let (cursor, log) = slot_for(&mut self.memory, host);
        if !node.log().seen_by(cursor) {
            log.truncate(node.log().changed_since(cursor) - 1);
            log.fill(node.snapshot(), &self.ledger, node.log().base());
            for entry in node.log().from(log.len() + 1, usize::MAX) {
                log.push(entry);
            }
        }
        log
    }

    /// The entries that a snapshot covers.
    pub(super) fn snapshot_log(&self, snapshot: &Snapshot) -> HashedLog {
        let end = match &snapshot.content {
            Content::Applied(entries) => entries.len() as u64,
            Content::Embedded(_) => snapshot.index,
        };
        let mut log = HashedLog::default();
        log.fill(snapshot, &self.ledger, end);
        log
    }

    /// Invalidates the cached disk of `host` after a sync or a crash.
    pub(super) fn disk_changed(&mut self, host: NodeId) {
        slot_for(&mut self.durable, host).fresh = false;
    }

    /// The log that recovery would read from the durable disk of `host`.
    pub(super) fn durable(&mut self, host: NodeId, world: &View<'_, Raft>) -> &HashedLog {
        self.disk(host, world).log()
    }

    /// Term and vote on the durable disk of `host`.
    pub(super) fn durable_state(&mut self, host: NodeId, world: &View<'_, Raft>) -> Option<State> {
        self.disk(host, world).state()
    }

    fn disk(&mut self, host: NodeId, world: &View<'_, Raft>) -> &DurableLog {
        let durable = slot_for(&mut self.durable, host);
        if !durable.fresh {
            durable.fresh = true;
            durable.log.refresh(&world.durable(host), &self.ledger);
        }
        &durable.log
    }

    /// Returns the in-memory log of the host `owner` and the durable log of the host `disk_of`.
    pub(super) fn both(
        &mut self,
        (owner, node): (NodeId, &Raft),
        disk_of: NodeId,
        world: &View<'_, Raft>,
    ) -> (&HashedLog, &HashedLog) {
        self.memory(owner, node);
        self.durable(disk_of, world);
        (&self.memory[owner.index()].1, self.durable[disk_of.index()].log.log())
    }

    /// Extends the ledger with any newly committed entries of `node`.
    pub(super) fn record_commits(&mut self, host: NodeId, node: &Raft) {
        let known = self.ledger.len() as u64;
        if node.commit() <= known {
            return;
        }
        self.memory(host, node);
        let log = &self.memory[host.index()].1;
        let (term, upto) = (node.term(), node.commit().min(log.len()));
        for index in known + 1..=upto {
            let Some(entry) = log.get(index) else { break };
            self.ledger.push(LedgerEntry { entry, term, host });
            if let Some(Payload::Members(members)) = node.log().get(index).map(|it| &it.payload) {
                self.members.push((index, members.clone()));
            }
        }
    }

    /// The last committed configuration at or below `index`, if any.
    pub(super) fn members_at(&self, index: Index) -> Option<&Members> {
        let after = self.members.partition_point(|(known, _)| *known <= index);
        Some(&self.members.get(after.checked_sub(1)?)?.1)
    }

    /// How many entries are known to have been committed.
    pub(super) fn committed(&self) -> Index {
        self.ledger.len() as u64
    }

    /// The committed entry at an index.
    pub(super) fn ledger(&self, index: Index) -> Option<LedgerEntry> {
        self.ledger.get(usize::try_from(index.checked_sub(1)?).ok()?).copied()
    }

    /// The number of entries committed before `term`. Terms never decrease along the ledger.
    pub(super) fn committed_before(&self, term: Term) -> Index {
        self.ledger.partition_point(|committed| committed.term < term) as u64
    }
}

/// The term, vote and log that recovery would read from a host's durable disk.
///
/// This type parses the files instead of trusting the node. It rereads only changed data, usually
/// the tail of the newest segment.
#[derive(Debug, Default)]
struct DurableLog {
    state: Option<State>,
    log: HashedLog,
    /// The names of all segments and snapshots.
    names: Vec<String>,
    /// The value of [`DiskView::named_at`] when `names` was read.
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
    fn state(&self) -> Option<State> {
        self.state
    }

    /// The log, including the entries that the snapshot covers.
    fn log(&self) -> &HashedLog {
        &self.log
    }

    /// Reads the changes since the last call.
    fn refresh(&mut self, disk: &DiskView<'_>, ledger: &Ledger) {
        self.state = disk.read(STATE).ok().and_then(|bytes| read_state(&bytes));
        let names = || disk.list(LOG).chain(disk.list(SNAPSHOT));
        let before = self.names_version.replace(disk.names_version());
        let same_names =
            before == self.names_version || names().eq(self.names.iter().map(String::as_str));
        if !same_names || !self.read_tail(disk) {
            self.names = names().map(str::to_owned).collect();
            self.read_all(disk, ledger);
        }
    }

    /// Reads the changed tail of the last segment. Returns false if anything else changed.
    fn read_tail(&mut self, disk: &DiskView<'_>) -> bool {
        let Some((last, others)) = self.segments.split_last_mut().filter(|_| self.is_whole) else {
            return self.is_whole;
        };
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
        while last.ends.len() > 1 && last.end().end > changes.keep {
            last.ends.pop();
        }
        self.log.truncate(last.first + last.ends.len() as u64 - 2);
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
        let covered = firsts.partition_point(|first| *first <= snapshot.index + 1);
        self.log = HashedLog::default();
        self.segments.clear();
        let mut counted = firsts.into_iter().skip(covered.saturating_sub(1));
        self.is_whole = counted.all(|first| self.read_segment(disk, first, &snapshot, ledger));
        let last = self.log.get(snapshot.index).map_or(0, |entry| entry.term);
        if last != snapshot.term {
            self.is_whole &= self.segments.is_empty();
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
        let name = format!("{LOG}{first}");
        let bytes = disk.read(&name).unwrap_or_default();
        let Some((_, start)) = read_segment_header(first, &bytes) else { return false };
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
