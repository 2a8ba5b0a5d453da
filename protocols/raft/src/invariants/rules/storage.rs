//! The rules of recovery and compaction.

use seedbed_common::parts::journal::HEADER_BYTES;
use seedbed_sim::Observation::{Booted, Received, Sent};
use seedbed_sim::{DiskView, Invariant, InvariantResult, NodeId, Watch, invariant};

use super::ensure_of;
use crate::compaction::PendingSnapshot;
use crate::invariants::slot_for;
use crate::log::{Index, Term};
use crate::message::AppendOutcome::Matched;
use crate::message::Message;
use crate::node::Raft;
use crate::storage::{LOG, SNAPSHOT, first_index_of};

/// Recovery complete (thesis, section 3.8): a host restarts with its term, its vote and the entries
/// that it has acknowledged, or it does not restart at all.
///
/// `quorum-log` notices a lost entry only if too few other hosts have it.
pub(super) fn recovery_complete() -> Box<dyn Invariant<Raft>> {
    let mut promises: Vec<Promises> = Vec::new();
    let about = "a host that restarts still has its term, its vote and its acknowledged entries";
    let watches = Watch::SENT | Watch::RECEIVED | Watch::BOOTED;
    invariant::<Raft>("recovery-complete", about, watches, move |seen, world| {
        match *seen {
            // A message that has waited for a sync may belong to an earlier term.
            Sent { from, to, message }
                if world.node(from).is_some_and(|node| node.term() == message.term()) =>
            {
                slot_for(&mut promises, from).record(to, message);
            }
            Received { to, message, .. } => slot_for(&mut promises, to).release(message),
            Booted { host, node } if !node.has_disk_failed && !world.disk_has_lost_writes(host) => {
                return slot_for(&mut promises, host).check(host, node);
            }
            _ => {}
        }
        Ok(())
    })
}

/// The state that a host has reported as durable.
#[derive(Default)]
struct Promises {
    term: Term,
    /// The vote in that term.
    vote: Option<NodeId>,
    /// The last acknowledged index that no later leader has replaced.
    index: Index,
    /// The term in which the host acknowledged that index.
    index_term: Term,
}

impl Promises {
    fn record(&mut self, to: NodeId, message: &Message) {
        let vote = match *message {
            Message::VoteReply { granted: true, .. } => Some(to),
            Message::AppendReply { term, outcome: Matched { index }, .. }
            | Message::Persisted { term, index } => {
                if index >= self.index {
                    self.index = index;
                    self.index_term = term;
                }
                self.vote.filter(|_| term == self.term)
            }
            _ => return,
        };
        self.term = message.term();
        self.vote = vote;
    }

    /// The leader of a later term may replace acknowledged entries.
    fn release(&mut self, message: &Message) {
        let kept = match message {
            Message::AppendEntries(append) if !append.entries.is_empty() => append.prev_index,
            Message::InstallSnapshot(chunk) => chunk.index,
            _ => return,
        };
        if message.term() > self.index_term {
            self.index = self.index.min(kept);
        }
    }

    fn check(&self, host: NodeId, node: &Raft) -> InvariantResult {
        let Promises { term, vote, index, .. } = *self;
        let has_vote = vote.is_none() || node.voted_for() == vote;
        ensure_of(host, node.term() > term || (node.term() == term && has_vote), || {
            format!("restarts without the term or the vote that it has stored in term {term}")
        })?;
        let last = node.log().last_index();
        ensure_of(host, last >= index, || {
            format!("has acknowledged index {index}, but restarts with a log that ends at {last}")
        })
    }
}

/// The state of a host right after its latest snapshot or boot.
#[derive(Default)]
struct Compacted {
    snapshot_index: Index,
    last_index: Index,
}

/// Log bounded (section 7): a host takes a snapshot when its log reaches a threshold, and not
/// earlier. It then discards the older snapshots and the covered segments, on disk and in memory.
pub(super) fn log_bounded() -> Box<dyn Invariant<Raft>> {
    let mut hosts: Vec<Option<Compacted>> = Vec::new();
    // The last index of the snapshot that each host has started last.
    let mut started: Vec<Index> = Vec::new();
    let about = "a host takes snapshots when they are due, and discards all that they replace";
    invariant::<Raft>("log-bounded", about, Watch::RECEIVED | Watch::BOOTED, move |seen, world| {
        if let Booted { host, .. } = *seen {
            *slot_for(&mut hosts, host) = None;
        }
        let Received { to: host, .. } = *seen else { return Ok(()) };
        let Some(node) = world.node(host) else { return Ok(()) };
        if node.has_disk_failed {
            return Ok(());
        }
        if let Some(pending) = &node.pending_snapshot {
            // Later messages may truncate the log, so only the first one can check its size.
            let index = pending.snapshot.index;
            if std::mem::replace(slot_for(&mut started, host), index) == index {
                return Ok(());
            }
            return check_snapshot_due(host, node, pending, &world.disk(host));
        }
        let snapshot_index = node.snapshot().index;
        match slot_for(&mut hosts, host) {
            Some(compacted) if compacted.snapshot_index == snapshot_index => {
                check_thresholds(host, node, compacted)
            }
            slot => {
                *slot = Some(Compacted { snapshot_index, last_index: node.log().last_index() });
                check_leftovers(host, node, &world.disk(host))
            }
        }
    })
}

fn check_thresholds(host: NodeId, node: &Raft, compacted: &Compacted) -> InvariantResult {
    let count = node.commit().saturating_sub(compacted.snapshot_index);
    let least_bytes = node.commit().saturating_sub(compacted.last_index) * HEADER_BYTES as u64;
    let is_long = node.params.snapshot_entries.is_some_and(|limit| count > limit.get().into());
    let is_large = node.params.snapshot_size.is_some_and(|limit| least_bytes > limit.0);
    ensure_of(host, !is_long && !is_large, || {
        format!("takes no snapshot, although its {count} applied entries exceed the threshold")
    })
}

fn check_snapshot_due(
    host: NodeId,
    node: &Raft,
    pending: &PendingSnapshot,
    disk: &DiskView<'_>,
) -> InvariantResult {
    if pending.sender.is_some() {
        return Ok(());
    }
    let index = pending.snapshot.index;
    let count = index.saturating_sub(node.snapshot().index);
    let is_long = node.params.snapshot_entries.is_some_and(|limit| count >= limit.get().into());
    let bytes = || disk.list(LOG).filter_map(|name| disk.len(name)).sum::<u64>();
    let is_large = node.params.snapshot_size.is_some_and(|limit| bytes() >= limit.0);
    ensure_of(host, count > 0 && (is_long || is_large), || {
        format!("takes a snapshot up to index {index} before its log reaches a threshold")
    })
}

fn check_leftovers(host: NodeId, node: &Raft, disk: &DiskView<'_>) -> InvariantResult {
    let index = node.snapshot().index;
    let firsts = || disk.list(LOG).filter_map(first_index_of);
    // Only the newest of these segments can have an entry after the snapshot.
    let covered_count = firsts().filter(|first| *first <= index).count();
    ensure_of(host, covered_count <= 1 && disk.list(SNAPSHOT).count() <= 1, || {
        format!("keeps files that its snapshot up to index {index} replaces")
    })?;
    ensure_of(host, firsts().min().is_none_or(|first| first <= node.log().base() + 1), || {
        format!("keeps entries in memory that its snapshot up to index {index} replaces")
    })
}
