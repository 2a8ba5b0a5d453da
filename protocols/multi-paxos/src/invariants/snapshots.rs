//! The rules of snapshots (Paxos Made Live, section 5.5). The sizes come from the disk.

use seedbed_common::parts::monitor::{HostMonitor, Step};
use seedbed_sim::{InvariantResult, NodeId};

use super::{BoxedInvariant, monitor_rule};
use crate::machine::{Op, StateMachine};
use crate::message::MultiPaxosMessage::{self, Snapshot};
use crate::message::Slot;
use crate::node::MultiPaxos;
use crate::storage::LOG_PREFIX;

pub(super) fn snapshots_on_schedule<M: StateMachine>() -> BoxedInvariant<M> {
    let about = "a host takes a snapshot exactly at a threshold, and keeps its later slots";
    monitor_rule("snapshots-on-schedule", about, SnapshotMonitor::default())
}

#[derive(Clone, Default)]
struct SnapshotMonitor {
    /// The last slot in the newest snapshot, before the current message.
    snapshot_slot: Slot,
    /// The generation of files, before the current message.
    generation: u64,
    was_recovering: bool,
    /// Present if the current message has a newer snapshot.
    installation: Option<Installation>,
    /// The size of the newest log when the monitor first saw it. `None` before the first message.
    initial_log_bytes: Option<u64>,
    /// Whether the previous step left the log too large. After a disk error, no step follows.
    is_overdue: bool,
}

/// The state that a host had beyond a snapshot, before it installed that.
#[derive(Clone)]
struct Installation {
    last_slot: Slot,
    votes: Vec<Slot>,
    decisions: Vec<Slot>,
    commanders: Vec<Slot>,
}

impl Installation {
    fn before<M: StateMachine>(node: &MultiPaxos<M>, last_slot: Slot) -> Installation {
        let is_later = |slot: &Slot| *slot > last_slot;
        Installation {
            last_slot,
            votes: node.votes.keys().copied().filter(is_later).collect(),
            decisions: node.decisions.keys().copied().filter(is_later).collect(),
            commanders: open_slots(node).filter(is_later).collect(),
        }
    }

    fn check<M: StateMachine>(&self, step: &Step<'_, MultiPaxos<M>>) -> InvariantResult {
        let node = step.node;
        let has_vote = |slot: &Slot| *slot <= node.replica.applied || node.votes.contains_key(slot);
        let is_kept = self.votes.iter().all(has_vote)
            && self.decisions.iter().all(|slot| node.decisions.contains_key(slot))
            && self.commanders.iter().all(|slot| open_slots(node).any(|open| open == *slot));
        let last = self.last_slot;
        step.ensure(is_kept, || format!("lost slots beyond a snapshot up to slot {last}"))?;
        step.ensure(open_slots(node).all(|slot| slot > last), || {
            format!("still waits for votes within a snapshot up to slot {last}")
        })
    }
}

fn open_slots<M: StateMachine>(node: &MultiPaxos<M>) -> impl Iterator<Item = Slot> {
    node.leadership.iter().flat_map(|leadership| leadership.commanders.keys().copied())
}

/// The sizes of a host's logs, in bytes.
#[derive(Default)]
struct LogSizes {
    newest: u64,
    /// All others together.
    older: u64,
}

impl LogSizes {
    fn of<M: StateMachine>(step: &Step<'_, MultiPaxos<M>>) -> LogSizes {
        let disk = step.world.disk(step.host);
        let mut sizes = LogSizes::default();
        for name in disk.list(LOG_PREFIX) {
            sizes.older += sizes.newest;
            sizes.newest = disk.len(name).unwrap_or(0);
        }
        sizes
    }
}

impl<M: StateMachine> HostMonitor<MultiPaxos<M>> for SnapshotMonitor {
    fn on_received(
        &mut self,
        step: &mut Step<'_, MultiPaxos<M>>,
        _: NodeId,
        message: &MultiPaxosMessage<Op<M>>,
    ) {
        let node = step.node;
        self.snapshot_slot = node.files.snapshot_slot;
        self.generation = node.files.generation;
        self.was_recovering = node.recovery.is_some();
        self.initial_log_bytes.get_or_insert_with(|| LogSizes::of(step).newest);
        if let Snapshot { applied, .. } = *message
            && applied > node.replica.applied
        {
            self.installation = Some(Installation::before(node, applied));
        }
    }

    fn on_handled(&mut self, step: &mut Step<'_, MultiPaxos<M>>) -> InvariantResult {
        step.ensure(!self.is_overdue, || "let its log grow beyond `snapshot_size`".to_owned())?;
        // Only a message lets a host apply slots.
        if step.sender.is_none() {
            return Ok(());
        }
        let node = step.node;
        let installation = self.installation.take();
        if let Some(installation) = &installation {
            installation.check(step)?;
        }

        let new_slots = node.replica.applied - self.snapshot_slot;
        let is_large = |bytes| node.params.snapshot_size.is_some_and(|limit| bytes >= limit.0);
        if node.files.generation == self.generation {
            if new_slots > 0 && node.params.snapshot_size.is_some() {
                let initial = self.initial_log_bytes.unwrap_or(0);
                self.is_overdue = is_large(LogSizes::of(step).newest.saturating_sub(initial));
            }
            return Ok(());
        }
        let sizes = LogSizes::of(step);
        self.initial_log_bytes = Some(sizes.newest);
        let is_long = node.params.snapshot_entries.is_some_and(|limit| new_slots >= limit.into());
        // After a disk error, the new log may be missing.
        let is_due = new_slots > 0 && (is_long || is_large(sizes.older + sizes.newest));
        step.ensure(is_due || installation.is_some() || self.was_recovering, || {
            format!("took a snapshot after {new_slots} slots, before any threshold")
        })
    }

    fn on_sent(
        &mut self,
        _: &Step<'_, MultiPaxos<M>>,
        _: NodeId,
        _: &MultiPaxosMessage<Op<M>>,
    ) -> InvariantResult {
        Ok(())
    }
}
