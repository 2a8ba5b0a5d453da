//! State that the invariants share. It holds each host's in-memory log and durable log. It also
//! holds the *ledger*, which lists all entries that any host has committed.
//!
//! Logs are stored as chained hashes. Each hash covers an entry and all earlier ones, so comparing
//! two prefixes takes constant time. An entry is hashed once when it appears in a host's memory,
//! and once when it becomes durable. Compacted entries are hashed from the snapshot.

use seedbed_sim::digest::Digest;
use seedbed_sim::{NodeId, View, codec};

use super::durable_log::DurableLog;
use super::slot_for;
use crate::compaction::{Content, Snapshot};
use crate::log::{Entry, EntryId, Index, LogCursor, Payload, Term};
use crate::members::{ConfigEntry, Members};
use crate::node::Raft;
use crate::storage::State;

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

    pub(super) fn last(&self) -> EntryId {
        EntryId { index: self.len(), term: self.entries.last().map_or(0, |last| last.term) }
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
            let offset = self.entries.len();
            if let Some(entry) = snapshot.applied().get(offset) {
                self.push(entry);
            } else if is_embedded && let Some(committed) = ledger.get(offset) {
                self.entries.push(committed.entry);
            } else {
                self.entries.push(HashedEntry { term: 0, hash: 0 });
            }
        }
    }

    pub(super) fn push(&mut self, entry: &Entry) {
        self.bytes.clear();
        codec::encode_into(entry, &mut self.bytes);
        self.entries.push(self.successor(entry.term, &self.bytes));
    }

    pub(super) fn push_encoded(&mut self, term: Term, bytes: &[u8]) {
        self.entries.push(self.successor(term, bytes));
    }

    /// Hashes an encoded entry that follows the log.
    fn successor(&self, term: Term, bytes: &[u8]) -> HashedEntry {
        let last = self.entries.last().map_or(0, |last| last.hash);
        let mut digest = Digest::from_value(last);
        digest.fold_bytes(bytes);
        HashedEntry { term, hash: digest.value() }
    }
}

/// The committed entries, from index 1, without gaps.
pub(super) type Ledger = Vec<LedgerEntry>;

#[derive(Clone, Copy, Debug)]
pub(super) struct LedgerEntry {
    pub(super) entry: HashedEntry,
    /// The term of the leader that committed the entry.
    pub(super) term: Term,
    /// The first host that was seen to commit the entry.
    pub(super) host: NodeId,
}

/// The logs and commits observed so far.
#[derive(Debug, Default)]
pub(super) struct History {
    /// By host.
    memories: Vec<CachedMemory>,
    /// By host.
    disks: Vec<CachedDisk>,
    ledger: Ledger,
    /// The committed configurations, in order.
    configs: Vec<ConfigEntry>,
}

/// A cached view of a host's in-memory log.
#[derive(Debug, Default)]
struct CachedMemory {
    cursor: LogCursor,
    log: HashedLog,
}

impl CachedMemory {
    /// Hashes the entries that have changed since the last call.
    #[inline(never)]
    fn refresh(&mut self, node: &Raft, ledger: &Ledger) {
        self.log.truncate(node.log().changed_since(&mut self.cursor) - 1);
        self.log.fill(node.snapshot(), ledger, node.log().base());
        for entry in node.log().from(self.log.len() + 1, usize::MAX) {
            self.log.push(entry);
        }
    }
}

/// A cached view of a host's durable disk.
#[derive(Debug, Default)]
struct CachedDisk {
    content: DurableLog,
    /// False if the disk may have changed since it was last read.
    is_fresh: bool,
}

impl History {
    /// The in-memory log of `node`, including the entries that its snapshot covers.
    #[inline]
    pub(super) fn memory_log(&mut self, host: NodeId, node: &Raft) -> &HashedLog {
        let memory = slot_for(&mut self.memories, host);
        if !node.log().seen_by(&memory.cursor) {
            memory.refresh(node, &self.ledger);
        }
        &memory.log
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
        slot_for(&mut self.disks, host).is_fresh = false;
    }

    /// The log that recovery would read from the durable disk of `host`.
    pub(super) fn durable_log(&mut self, host: NodeId, world: &View<'_, Raft>) -> &HashedLog {
        &self.disk(host, world).log
    }

    /// Term and vote on the durable disk of `host`.
    pub(super) fn durable_state(&mut self, host: NodeId, world: &View<'_, Raft>) -> Option<State> {
        self.disk(host, world).state
    }

    #[inline]
    fn disk(&mut self, host: NodeId, world: &View<'_, Raft>) -> &DurableLog {
        let disk = slot_for(&mut self.disks, host);
        if !disk.is_fresh {
            disk.is_fresh = true;
            disk.content.refresh(host, world, &self.ledger);
        }
        &disk.content
    }

    /// Whether the disk of `follower` has the in-memory log of `leader` up to `index`.
    pub(super) fn is_replicated(
        &mut self,
        leader: NodeId,
        leader_node: &Raft,
        follower: NodeId,
        index: Index,
        world: &View<'_, Raft>,
    ) -> bool {
        let original = self.memory_log(leader, leader_node).get(index);
        let copy = self.durable_log(follower, world).get(index);
        index == 0 || (original.is_some() && original == copy)
    }

    /// Extends the ledger with any newly committed entries of `node`.
    #[inline]
    pub(super) fn record_commits(&mut self, host: NodeId, node: &Raft) {
        let known = self.committed();
        if node.commit() <= known {
            return;
        }
        self.memory_log(host, node);
        let log = &self.memories[host.index()].log;
        for index in known + 1..=node.commit() {
            // The commit index may lie beyond the log. `committed-prefix` reports that.
            let Some(entry) = log.get(index) else { break };
            self.ledger.push(LedgerEntry { entry, term: node.term(), host });
            if let Some(Entry { payload: Payload::Members(members), .. }) = node.log().get(index) {
                self.configs.push(ConfigEntry { index, members: Members::clone(members) });
            }
        }
    }

    /// The last committed configuration at or below `index`, if any.
    pub(super) fn members_at(&self, index: Index) -> Option<&Members> {
        let count = self.configs.partition_point(|config| config.index <= index);
        self.configs[..count].last().map(|config| &config.members)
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
