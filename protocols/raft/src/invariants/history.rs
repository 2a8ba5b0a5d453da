//! State that the invariants share. It holds each host's in-memory log and durable log. It also
//! holds the *ledger*, which lists all entries that any host has committed.
//!
//! Logs are stored as chained hashes. Each hash covers an entry and all earlier ones, so comparing
//! two prefixes takes constant time. An entry is hashed once when it appears in a host's memory,
//! and once when it becomes durable. Compacted entries are hashed from the snapshot.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::digest::Digest;
use seedbed_sim::{DiskView, NodeId, Observation, View, Watch};

use crate::compaction::{Content, Snapshot};
use crate::log::{Entry, EntryDigest, EntryId, Index, LogCursor, Payload, Term};
use crate::members::{ConfigEntry, Members};
use crate::node::Raft;
use crate::storage::{DiskReader, RecordCache};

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
    #[inline(always)]
    fn fill(&mut self, snapshot: &Snapshot, ledger: &Ledger, index: Index) {
        while self.len() < index {
            let is_embedded = matches!(snapshot.content, Content::Embedded(_));
            let offset = self.entries.len();
            if let Some(entry) = snapshot.applied().get(offset) {
                self.push(entry.digest());
            } else if is_embedded && let Some(committed) = ledger.get(offset) {
                self.entries.push(committed.entry);
            } else {
                self.entries.push(HashedEntry { term: 0, hash: 0 });
            }
        }
    }

    #[inline(always)]
    fn push(&mut self, entry: EntryDigest) {
        let mut digest = Digest::from_value(self.entries.last().map_or(0, |last| last.hash));
        digest.fold2(entry.term, entry.payload);
        self.entries.push(HashedEntry { term: entry.term, hash: digest.value() });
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

/// A scenario may disable any invariant, so each user of the history keeps it up to date itself.
/// It calls [`History::record_commits`] at every step, or [`History::observe`] if it reads disks.
pub(super) type SharedHistory = Rc<RefCell<History>>;

/// The logs and commits observed so far.
#[derive(Debug, Default)]
pub(super) struct History {
    /// By the host's index.
    memories: Vec<CachedMemory>,
    /// By the host's index.
    disks: Vec<CachedDisk>,
    records: RecordCache,
    ledger: Ledger,
    /// The initial configuration and the committed ones, in order.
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
            self.log.push(entry.digest());
        }
    }
}

/// A cached view of a host's durable disk.
#[derive(Debug, Default)]
struct CachedDisk {
    reader: DiskReader,
    /// The log, including the entries that the snapshot covers.
    log: HashedLog,
    /// False if the disk may have changed since it was last read.
    is_fresh: bool,
}

impl CachedDisk {
    /// Hashes the entries that have changed since the last call.
    fn refresh(&mut self, disk: &DiskView<'_>, records: &mut RecordCache, ledger: &Ledger) {
        self.is_fresh = true;
        self.log.truncate(self.reader.refresh(disk, records));
        let DiskReader { snapshot, base, entries, .. } = &self.reader;
        self.log.fill(snapshot, ledger, base.index);
        for entry in &entries[(self.log.len() - base.index) as usize..] {
            self.log.push(*entry);
        }
    }
}

impl History {
    /// The observations that [`History::observe`] needs.
    pub(super) const WATCHES: Watch = Watch::HANDLED.union(Watch::DURABLE).union(Watch::CRASHED);

    /// Records commits, and notes that a sync or a crash has changed a durable disk.
    #[inline(always)]
    pub(super) fn observe(&mut self, seen: &Observation<'_, Raft>) {
        match *seen {
            Observation::Handled { host, node } => self.record_commits(host, node),
            Observation::Durable { host } => {
                if let Some(disk) = self.disks.get_mut(host.index()) {
                    disk.is_fresh = false;
                }
            }
            Observation::Crashed { host } => {
                if let Some(disk) = self.disks.get_mut(host.index()) {
                    disk.is_fresh = false;
                    disk.reader.on_crash();
                }
            }
            _ => {}
        }
    }

    /// The in-memory log of `node`, including the entries that its snapshot covers.
    #[inline]
    pub(super) fn memory_log(&mut self, host: NodeId, node: &Raft) -> &HashedLog {
        if self.memories.len() <= host.index() {
            self.add_memories(host);
        }
        let memory = &mut self.memories[host.index()];
        if !node.log().seen_by(&memory.cursor) {
            memory.refresh(node, &self.ledger);
        }
        &memory.log
    }

    #[cold]
    fn add_memories(&mut self, last: NodeId) {
        self.memories.resize_with(last.index() + 1, CachedMemory::default);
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

    /// The log that recovery would read from the durable disk of `host`.
    #[inline(always)]
    pub(super) fn durable_log(&mut self, host: NodeId, world: &View<'_, Raft>) -> &HashedLog {
        if !self.disks.get(host.index()).is_some_and(|disk| disk.is_fresh) {
            self.read_disk(host, world);
        }
        &self.disks[host.index()].log
    }

    #[inline(never)]
    fn read_disk(&mut self, host: NodeId, world: &View<'_, Raft>) {
        if self.disks.is_empty() {
            self.disks.resize_with(world.host_count(), CachedDisk::default);
        }
        self.disks[host.index()].refresh(&world.durable(host), &mut self.records, &self.ledger);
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
    #[inline(always)]
    pub(super) fn record_commits(&mut self, host: NodeId, node: &Raft) {
        if node.commit() > self.committed() {
            self.extend_ledger(host, node);
        }
    }

    #[inline(never)]
    fn extend_ledger(&mut self, host: NodeId, node: &Raft) {
        if self.configs.is_empty() {
            self.configs.push(ConfigEntry { index: 0, members: node.configs().at(0).clone() });
        }
        for index in self.committed() + 1..node.commit() + 1 {
            // The commit index may lie beyond the log. `committed-prefix` reports that.
            let Some(entry) = self.memory_log(host, node).get(index) else { break };
            self.ledger.push(LedgerEntry { entry, term: node.term(), host });
            if let Some(Entry { payload: Payload::Members(members), .. }) = node.log().get(index) {
                self.configs.push(ConfigEntry { index, members: Members::clone(members) });
            }
        }
    }

    /// The configuration at a committed index.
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
