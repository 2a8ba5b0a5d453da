//! Log compaction with snapshots (section 7; thesis, chapter 5).
//!
//! A read of the `log` service returns all applied entries, so a snapshot must contain them all, as
//! in course labs. Such a snapshot frees only the space of the record headers. A protocol that
//! embeds Raft supplies its own state instead, when [`Raft::is_snapshot_due`] returns true. A host
//! discards no entries until the snapshot is durable.
//!
//! If a follower needs compacted entries, the leader sends its snapshot one chunk at a time. The
//! follower keeps its own log until that snapshot is durable.

use std::rc::Rc;
use std::sync::Arc;

use seedbed_common::planted;
use seedbed_sim::{NodeId, codec};
use serde::{Deserialize, Serialize};

use crate::bugs::{self, Bug};
use crate::log::{Entry, EntryId, Index, Term};
use crate::members::{ConfigHistory, Members};
use crate::message::{Message, SnapshotChunk};
use crate::metrics;
use crate::node::{Ctx, Raft, Role};
use crate::pipelining::Flow;

/// Up to this many entries, a snapshot of the `log` service follows the thresholds alone.
const SMALL_SNAPSHOT_ENTRIES: u64 = 600;
/// A larger one is at most this many times the size of the entries that its successor adds.
const EXPANSION_FACTOR: u64 = 8;

/// The state after the entry at `index`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The last index that the snapshot covers; 0 for the initial state.
    pub index: Index,
    /// The term of that entry.
    pub term: Term,
    /// The configuration in effect at `index`.
    pub members: Members,
    /// The state itself.
    pub content: Content,
}

/// The state in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Content {
    /// All applied entries.
    Applied(Vec<Entry>),
    /// The encoded state of the enclosing protocol.
    Embedded(#[serde(with = "seedbed_sim::codec::bytes")] Arc<[u8]>),
}

impl Default for Content {
    fn default() -> Self {
        Content::Applied(Vec::new())
    }
}

impl Snapshot {
    /// The last entry that the snapshot covers.
    pub fn last_entry(&self) -> EntryId {
        EntryId { index: self.index, term: self.term }
    }

    /// The covered entries. Empty for an embedded snapshot.
    pub fn applied(&self) -> &[Entry] {
        match &self.content {
            Content::Applied(entries) => entries,
            Content::Embedded(_) => &[],
        }
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Snapshot> {
        codec::decode(bytes).ok()
    }

    fn encode(&self) -> Vec<u8> {
        codec::encode(self)
    }
}

/// A snapshot that is being written.
#[derive(Clone, Debug)]
pub(crate) struct PendingSnapshot {
    pub(crate) snapshot: Snapshot,
    /// The leader that sent the snapshot, or `None` if this host took the snapshot.
    pub(crate) sender: Option<NodeId>,
}

/// A snapshot that a follower has partly received.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct IncomingSnapshot {
    /// The last entry that the snapshot covers.
    last: EntryId,
    #[serde(skip)]
    bytes: Vec<u8>,
}

/// Taking a snapshot. Section 7: each host does this on its own, without the leader.
impl Raft {
    /// Whether the log has reached the `snapshot_entries` or `snapshot_size` threshold.
    #[inline(always)]
    pub fn is_snapshot_due(&self) -> bool {
        let new_entries = self.commit - self.snapshot.index;
        if new_entries == 0 || self.pending_snapshot.is_some() || self.has_disk_failed {
            return false;
        }
        if let Some(limit) = self.params.snapshot_entries
            && new_entries >= u64::from(limit.get())
        {
            return true;
        }
        self.params
            .snapshot_size
            .is_some_and(|limit| self.storage.bytes_since_snapshot() >= limit.0)
    }

    /// Takes a snapshot of the `log` service if one is due.
    pub(crate) fn take_snapshot_if_due(&mut self, ctx: &mut Ctx<'_>) {
        if self.params.embedded || !self.is_snapshot_due() {
            return;
        }
        // Thesis, section 5.1.3: at a fixed threshold, a growing state would soon cost far more to
        // rewrite than the log costs to keep.
        let covered = self.snapshot.index;
        if covered > SMALL_SNAPSHOT_ENTRIES && self.commit - covered < covered / EXPANSION_FACTOR {
            return;
        }
        // Section 7: a snapshot covers only committed entries, because it cannot be truncated.
        let index = self.commit;
        planted!(self, SnapshotOfUncommitted => let index = self.log.last_index());
        let mut applied = self.snapshot.applied().to_vec();
        let new_entries = (index - self.snapshot.index) as usize;
        applied.extend_from_slice(self.log.from(self.snapshot.index + 1, new_entries));
        self.take_snapshot(ctx, index, Content::Applied(applied));
    }

    /// Takes a snapshot for the enclosing protocol, when [`Raft::is_snapshot_due`] returns true.
    /// `state` must reflect all delivered entries.
    pub fn take_embedded_snapshot(&mut self, ctx: &mut Ctx<'_>, state: Vec<u8>) {
        let index = self.commit;
        planted!(self, SnapshotOfUncommitted => let index = self.log.last_index());
        self.take_snapshot(ctx, index, Content::Embedded(state.into()));
    }

    fn take_snapshot(&mut self, ctx: &mut Ctx<'_>, index: Index, content: Content) {
        assert!(self.pending_snapshot.is_none(), "a host takes one snapshot at a time");
        assert!(index > self.snapshot.index, "a new snapshot covers more than the previous one");
        // Section 7: the snapshot keeps its last term for the next consistency check. It also keeps
        // the configuration as of its last index; a later one may still be truncated.
        let term = self.log.term_at(index).unwrap_or_default();
        let members = self.configs.at(index).clone();
        planted!(self, SnapshotWithLatestMembers => let members = self.members().clone());
        self.save_snapshot(ctx, Snapshot { index, term, members, content }, None);
    }
}

/// Saving a snapshot, whether this host took it or received it.
impl Raft {
    /// Writes the snapshot. The log stays as it is until `SnapshotSaved` reports the end of the
    /// sync. Otherwise a crash could lose both the entries and the snapshot.
    fn save_snapshot(&mut self, ctx: &mut Ctx<'_>, snapshot: Snapshot, sender: Option<NodeId>) {
        let index = snapshot.index;
        self.note(ctx, || format!("starts to save a snapshot up to index {index}"));
        planted!(self, LogCutBeforeSnapshot => bugs::compact_early(self, ctx, index));
        let written = self.storage.write_snapshot(ctx.disk(), index, &snapshot.encode());
        self.check_write(ctx, written);
        self.pending_snapshot = Some(PendingSnapshot { snapshot, sender });
        planted!(self, SnapshotRenamedBeforeSync => return self.on_snapshot_saved(ctx, index));
        self.send_after_sync(ctx, ctx.me(), Message::SnapshotSaved { term: self.term, index });
    }

    /// The snapshot up to `index` is durable.
    pub(crate) fn on_snapshot_saved(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        // A snapshot from the leader may have replaced the pending one in the meantime.
        let is_saved = |pending: &mut PendingSnapshot| pending.snapshot.index == index;
        let Some(saved) = self.pending_snapshot.take_if(is_saved) else { return };
        planted!(self, InstallRollsBack | InstallErasesSuffix if saved.sender.is_some() =>
            return self.adopt_snapshot(ctx, saved));
        // An older snapshot would undo entries that the host has already applied.
        if index > self.snapshot.index {
            self.adopt_snapshot(ctx, saved);
        }
    }

    /// Replaces the entries that a durable snapshot covers. The numbered rules are those of
    /// InstallSnapshot in figure 13.
    fn adopt_snapshot(&mut self, ctx: &mut Ctx<'_>, saved: PendingSnapshot) {
        let PendingSnapshot { snapshot, sender } = saved;
        let index = snapshot.index;

        // Rules 6 and 7: if the log has the snapshot's last entry, the later entries are valid, and
        // the host may have acknowledged them. Otherwise the log is too short or conflicts.
        let has_last_entry = self.log.contains(snapshot.last_entry());
        planted!(self, InstallErasesSuffix if sender.is_some() => let has_last_entry = false);
        if !has_last_entry {
            self.discard_log(ctx, &snapshot);
        }

        // Rule 5: keep this snapshot, and delete all others.
        let kept = self.storage.keep_snapshot(ctx.disk(), index);
        self.check_write(ctx, kept);
        self.compact_log(ctx, index);

        // Rule 8: all that a snapshot covers is committed.
        self.snapshot = snapshot;
        planted!(self, InstallRollsBack if sender.is_some() => bugs::roll_back(self, index));
        self.advance_commit(ctx, index);
        assert!(self.commit >= index, "the commit index covers the snapshot");
        assert!(self.log.contains(self.snapshot.last_entry()), "the log continues the snapshot");

        let Some(sender) = sender else { return };
        self.note(ctx, || format!("loads a snapshot up to index {index} from {sender}"));
        // The leader may have changed during the sync. This reply answers no heartbeat round.
        if self.leader() == Some(sender) {
            ctx.reached(metrics::SNAPSHOT_INSTALLED);
            self.acknowledge(ctx, sender, 0, index);
        }
    }

    /// Removes the whole log. It continues after the snapshot's last entry.
    fn discard_log(&mut self, ctx: &mut Ctx<'_>, snapshot: &Snapshot) {
        self.note(ctx, || {
            format!("discards its log, which ends at index {}", self.log.last_index())
        });
        let cleared = self.storage.clear_log(ctx.disk());
        self.check_write(ctx, cleared);
        self.log.reset(snapshot.last_entry());
        self.configs = ConfigHistory::new(snapshot.index, snapshot.members.clone());
    }

    /// Discards the segments that end at or before `index`, except the newest. The log may thus
    /// keep some covered entries, which spares a slightly lagging follower a snapshot.
    fn compact_log(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        planted!(self, LogNeverCompacted => return);
        match self.storage.compact(ctx.disk(), index) {
            Ok(base) => {
                self.log.compact(base);
                self.configs.compact(base);
            }
            Err(error) => self.check_write(ctx, Err(error)),
        }
    }
}

/// The leader: sending a snapshot.
impl Raft {
    pub(crate) fn begin_install(&mut self, ctx: &mut Ctx<'_>, slot: usize) {
        // The transfer has its own copy, so the leader may take newer snapshots in the meantime.
        let last = self.snapshot.last_entry();
        let bytes = Rc::from(self.snapshot.encode());
        self.leader_mut().progress[slot].begin_install(last, bytes);
        self.send_chunk(ctx, slot);
    }

    /// Sends the next chunk, if the follower is receiving a snapshot and no chunk is in flight.
    pub(crate) fn send_chunk(&mut self, ctx: &mut Ctx<'_>, slot: usize) {
        if self.is_blocked_by_disk() {
            return;
        }
        let term = self.term;
        let Role::Leader(leader) = &mut self.role else {
            unreachable!("only a leader sends chunks")
        };
        let progress = &mut leader.progress[slot];
        let Flow::Install(install) = &mut progress.flow else { return };
        if install.is_in_flight {
            return;
        }
        install.is_in_flight = true;
        let offset = install.received;
        let size = install.bytes.len() as u64;
        let end = size.min(offset + self.params.snapshot_chunk.0.min(progress.throttle.limit()));
        assert!(offset <= end, "a chunk lies within the snapshot");
        let chunk = SnapshotChunk {
            term,
            index: install.last.index,
            index_term: install.last.term,
            offset,
            size,
            bytes: install.bytes[offset as usize..end as usize].to_vec(),
        };
        progress.record_chunk(offset..end, leader.rounds.current(), ctx.monotonic_clock());
        ctx.send(progress.host, Message::InstallSnapshot(chunk));
    }

    pub(crate) fn on_install_reply(
        &mut self,
        ctx: &mut Ctx<'_>,
        follower: NodeId,
        index: Index,
        received: u64,
    ) {
        let timeout = self.params.election_timeout_min();
        let leader = self.leader_mut();
        let Some(slot) = leader.slot_of(follower) else { return };
        let progress = &mut leader.progress[slot];
        let Flow::Install(install) = &mut progress.flow else { return };
        if index != install.last.index || received > install.bytes.len() as u64 {
            return;
        }
        install.reported = received;
        // A follower that reports 0 bytes has lost its chunks, so the transfer starts again. Any
        // other reply without progress may be late or duplicated, and waits for the heartbeat.
        if received > install.received || received == 0 {
            install.received = received;
            install.is_in_flight = false;
            if received == 0 {
                progress.throttle.restart();
            } else {
                progress.throttle.record_ack(received, ctx.monotonic_clock(), timeout);
            }
            self.send_chunk(ctx, slot);
        }
    }
}

/// The follower: receiving a snapshot (figure 13).
impl Raft {
    pub(crate) fn on_install(&mut self, ctx: &mut Ctx<'_>, leader: NodeId, chunk: SnapshotChunk) {
        // Section 7: each chunk is a sign of life from the leader.
        self.follow(ctx, leader);
        planted!(self, InstallRollsBack | InstallErasesSuffix =>
            return self.accept_chunk(ctx, leader, &chunk));
        if chunk.index <= self.commit {
            // The follower already has all that the snapshot covers. Committed entries match the
            // leader's, so the leader can continue after them.
            self.acknowledge(ctx, leader, 0, chunk.index);
        } else {
            self.accept_chunk(ctx, leader, &chunk);
        }
    }

    fn accept_chunk(&mut self, ctx: &mut Ctx<'_>, leader: NodeId, chunk: &SnapshotChunk) {
        assert_eq!(self.leader(), Some(leader), "a snapshot comes from the current leader");
        let term = self.term;
        let index = chunk.index;
        // The leader repeats the last chunk until the snapshot is durable and acknowledged.
        if self.pending_snapshot.as_ref().is_some_and(|pending| pending.snapshot.index == index) {
            return;
        }

        // A chunk of another snapshot replaces the partial one.
        let Role::Follower(follower) = &mut self.role else { return };
        let last = chunk.last_entry();
        let mut incoming = match follower.incoming_snapshot.take() {
            Some(incoming) if incoming.last == last => incoming,
            _ => IncomingSnapshot { last, bytes: Vec::new() },
        };

        // Take only the next chunk in order. In any case, the reply tells the leader where to
        // continue.
        if chunk.offset == incoming.bytes.len() as u64 {
            incoming.bytes.extend_from_slice(&chunk.bytes);
        }
        let received = incoming.bytes.len() as u64;
        if received < chunk.size {
            follower.incoming_snapshot = Some(incoming);
            planted!(self, ChunksNotKept => follower.incoming_snapshot = None);
            return ctx.send(leader, Message::InstallReply { term, index, received });
        }

        match Snapshot::decode(&incoming.bytes) {
            Some(snapshot) => self.save_snapshot(ctx, snapshot, Some(leader)),
            // The snapshot was corrupted in transit: start over.
            None => ctx.send(leader, Message::InstallReply { term, index, received: 0 }),
        }
    }
}
