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

use seedbed_sim::{NodeId, codec};
use serde::{Deserialize, Serialize};

use super::bugs::{self, Bug};
use super::log::{Entry, Index, Term};
use super::membership::{ConfigHistory, Members};
use super::message::{Message, SnapshotChunk};
use super::metrics;
use super::node::{Ctx, Raft, Role};
use super::pipelining::{Flow, Install};
use seedbed_common::planted;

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
    /// The covered entries. Empty for an embedded snapshot.
    pub fn applied(&self) -> &[Entry] {
        match &self.content {
            Content::Applied(entries) => entries,
            Content::Embedded(_) => &[],
        }
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Snapshot> {
        codec::decode(bytes).ok()
    }

    fn encode(&self) -> Vec<u8> {
        codec::encode(self)
    }
}

/// A snapshot that is being written.
#[derive(Clone, Debug)]
pub(super) struct PendingSnapshot {
    snapshot: Snapshot,
    /// The leader that sent the snapshot, or `None` if this host took the snapshot.
    from: Option<NodeId>,
}

/// A snapshot that a follower has partly received.
#[derive(Clone, Debug, Serialize)]
pub(super) struct IncomingSnapshot {
    last: (Index, Term),
    #[serde(skip)]
    bytes: Vec<u8>,
}

/// Taking a snapshot.
impl Raft {
    /// Whether the log has reached the `snapshot_entries` or `snapshot_size` threshold.
    pub fn is_snapshot_due(&self) -> bool {
        let new = self.commit - self.snapshot.index;
        let by_count = self.params.snapshot_entries.is_some_and(|it| new >= u64::from(it.get()));
        let by_size = || {
            let limit = self.params.snapshot_size;
            new > 0 && limit.is_some_and(|limit| self.storage.newest_bytes() >= limit.0)
        };
        self.saving.is_none() && !self.failed && (by_count || by_size())
    }

    /// Takes a snapshot of the `log` service if one is due. Called at the end of a step, so that
    /// the step's replies do not wait for the sync.
    pub(super) fn take_snapshot_if_due(&mut self, ctx: &mut Ctx<'_>) {
        if self.params.embedded || !self.is_snapshot_due() {
            return;
        }
        let index = self.snapshot_end();
        let mut applied = self.snapshot.applied().to_vec();
        let new = (index - self.snapshot.index) as usize;
        applied.extend_from_slice(self.log.from(self.snapshot.index + 1, new));
        self.take_snapshot(ctx, index, Content::Applied(applied));
    }

    /// Takes a snapshot for the enclosing protocol. `state` must reflect all delivered entries.
    pub fn take_embedded_snapshot(&mut self, ctx: &mut Ctx<'_>, state: Vec<u8>) {
        self.take_snapshot(ctx, self.snapshot_end(), Content::Embedded(state.into()));
    }

    fn snapshot_end(&self) -> Index {
        planted!(self, SnapshotOfUncommitted => return self.log.last_index());
        self.commit
    }

    fn take_snapshot(&mut self, ctx: &mut Ctx<'_>, index: Index, content: Content) {
        let term = self.log.term_at(index).unwrap_or_default();
        let members = self.configs.at(index).clone();
        planted!(self, SnapshotWithLatestMembers => let members = self.members().clone());
        self.save_snapshot(ctx, Snapshot { index, term, members, content }, None);
    }

    fn save_snapshot(&mut self, ctx: &mut Ctx<'_>, snapshot: Snapshot, from: Option<NodeId>) {
        let (term, index) = (self.term, snapshot.index);
        ctx.note(|| format!("starts to save a snapshot up to index {index}"));
        planted!(self, LogCutBeforeSnapshot => bugs::compact_early(self, ctx, index));
        let written = self.storage.write_snapshot(ctx.disk(), index, &snapshot.encode());
        self.check_write(ctx, written);
        self.saving = Some(PendingSnapshot { snapshot, from });
        planted!(self, SnapshotRenamedBeforeSync => return self.on_snapshot_saved(ctx, index));
        let me = ctx.me();
        self.send_after_sync(ctx, me, Message::SnapshotSaved { term, index });
    }

    /// The snapshot is durable, so it can replace the entries that it covers.
    pub(super) fn on_snapshot_saved(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        let Some(PendingSnapshot { snapshot, from }) =
            self.saving.take_if(|it| it.snapshot.index == index)
        else {
            return;
        };
        let old = index <= self.snapshot.index;
        planted!(self, InstallRollsBack | InstallErasesSuffix if from.is_some() => let old = false);
        if old {
            return;
        }
        let term = snapshot.term;
        // Section 7: if the log has the snapshot's last entry, the entries after it are retained.
        // Otherwise the whole log is discarded.
        let has_last_entry = self.log.term_at(index) == Some(term);
        planted!(self, InstallErasesSuffix if from.is_some() => let has_last_entry = false);
        if !has_last_entry {
            ctx.note(|| format!("discards its log, which ends at index {}", self.log.last_index()));
            let cleared = self.storage.clear_log(ctx.disk());
            self.check_write(ctx, cleared);
            self.log.restart(index, term);
            self.configs = ConfigHistory::new(index, snapshot.members.clone());
        }
        let kept = self.storage.keep_snapshot(ctx.disk(), index);
        self.check_write(ctx, kept);
        self.compact_log(ctx, index);
        self.snapshot = snapshot;
        planted!(self, InstallRollsBack if from.is_some() => bugs::roll_back(self, index));
        self.advance_commit(ctx, index);
        if let Some(leader) = from {
            ctx.note(|| format!("loads a snapshot up to index {index} from {leader}"));
        }
        if let Some(leader) = from.filter(|from| self.leader() == Some(*from)) {
            ctx.reached(metrics::SNAPSHOT_INSTALLED);
            self.acknowledge(ctx, leader, 0, index);
        }
    }
}

/// Discarding entries.
impl Raft {
    /// Discards the segments that end at or before `index`, except the newest.
    fn compact_log(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        let compacted = self.storage.compact(ctx.disk(), index);
        if let Ok(base) = compacted {
            self.log.compact(base);
            self.configs.compact(base);
        }
        self.check_write(ctx, compacted.map(drop));
    }
}

/// Sending a snapshot.
impl Raft {
    pub(super) fn begin_install(&mut self, ctx: &mut Ctx<'_>, slot: usize) {
        let last = (self.snapshot.index, self.snapshot.term);
        let bytes = Rc::from(self.snapshot.encode());
        self.leader_mut().progress[slot].install(last, bytes);
        self.send_chunk(ctx, slot);
    }

    /// Sends the next chunk, unless one is in flight.
    pub(super) fn send_chunk(&mut self, ctx: &mut Ctx<'_>, slot: usize) {
        let (term, size) = (self.term, self.params.snapshot_chunk.0);
        let progress = &mut self.leader_mut().progress[slot];
        let Flow::Install(Install { last, bytes, received, waits }) = &mut progress.flow else {
            return;
        };
        if std::mem::replace(waits, true) {
            return;
        }
        let end = bytes.len().min(received.saturating_add(size) as usize);
        let chunk = SnapshotChunk {
            term,
            index: last.0,
            index_term: last.1,
            offset: *received,
            size: bytes.len() as u64,
            bytes: bytes[*received as usize..end].to_vec(),
        };
        ctx.send(progress.host, Message::InstallSnapshot(chunk));
    }

    pub(super) fn on_install_reply(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        index: Index,
        received: u64,
    ) {
        let Some(slot) = self.leader_mut().slot_of(from) else { return };
        let progress = &mut self.leader_mut().progress[slot];
        let Flow::Install(install) = &mut progress.flow else { return };
        // Ignore late replies and replies for another snapshot. If the follower reports 0 bytes,
        // restart the transfer.
        let fits = received <= install.bytes.len() as u64;
        if install.last.0 == index && fits && (received > install.received || received == 0) {
            install.received = received;
            install.waits = false;
            self.send_chunk(ctx, slot);
        }
    }
}

/// Receiving a snapshot.
impl Raft {
    pub(super) fn on_install(&mut self, ctx: &mut Ctx<'_>, from: NodeId, chunk: SnapshotChunk) {
        self.follow(ctx, from);
        let SnapshotChunk { index, index_term, offset, size, bytes, .. } = chunk;
        let is_known = index <= self.commit;
        planted!(self, InstallRollsBack | InstallErasesSuffix => let is_known = false);
        if is_known {
            return self.acknowledge(ctx, from, 0, index);
        }
        if self.saving.as_ref().is_some_and(|saving| saving.snapshot.index == index) {
            return;
        }
        let last = (index, index_term);
        let Role::Follower(follower) = &mut self.role else { return };
        let fresh = || IncomingSnapshot { last, bytes: Vec::new() };
        let incoming = follower.incoming.take().filter(|known| known.last == last);
        let mut incoming = incoming.unwrap_or_else(fresh);
        if incoming.bytes.len() as u64 == offset {
            incoming.bytes.extend_from_slice(&bytes);
        }
        let received = incoming.bytes.len() as u64;
        if received < size {
            follower.incoming = Some(incoming);
            let term = self.term;
            return ctx.send(from, Message::InstallReply { term, index, received });
        }
        match Snapshot::decode(&incoming.bytes) {
            Some(snapshot) => self.save_snapshot(ctx, snapshot, Some(from)),
            // The snapshot was corrupted in transit: start over.
            None => {
                let term = self.term;
                ctx.send(from, Message::InstallReply { term, index, received: 0 });
            }
        }
    }
}
