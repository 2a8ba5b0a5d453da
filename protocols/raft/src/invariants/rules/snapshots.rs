//! The rule for a follower that receives a snapshot. `flow-control` has the leader's part.

use seedbed_sim::Observation::{Booted, Received, Sent};
use seedbed_sim::{Invariant, InvariantResult, NodeId, Watch, invariant};

use super::ensure_of;
use crate::invariants::slot_for;
use crate::log::{Index, Term};
use crate::message::{Message, SnapshotChunk};
use crate::node::Raft;

/// Snapshot transfer (figure 13): the chunk that a follower has asked for advances the transfer.
/// The follower asks for the bytes after it, or saves the snapshot if it was the last chunk.
///
/// The final reads show only a transfer that is still stuck at the end. Its messages may also use
/// up the limits of the run before that, and the verdict is then unknown.
pub(super) fn snapshot_transfer() -> Box<dyn Invariant<Raft>> {
    let mut hosts: Vec<Download> = Vec::new();
    let about = "a follower keeps the chunks of a snapshot, and saves it after the last one";
    let watches = Watch::BOOTED | Watch::RECEIVED | Watch::SENT;
    invariant::<Raft>("snapshot-transfer", about, watches, move |seen, world| {
        match *seen {
            Booted { host, .. } => *slot_for(&mut hosts, host) = Download::default(),
            Sent { from, message: &Message::InstallReply { term, index, received }, .. } => {
                slot_for(&mut hosts, from).on_reply(SnapshotId { term, index }, received);
            }
            Received { to: host, message, .. } => {
                let Some(node) = world.node(host) else { return Ok(()) };
                let download = slot_for(&mut hosts, host);
                download.check_last_step(host, node)?;
                if world.has_blocked_stream(host) {
                    download.wanted = None;
                    download.is_blocked = true;
                } else {
                    download.on_message(node, message);
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// The snapshot up to `index` that the leader of `term` sends.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct SnapshotId {
    term: Term,
    index: Index,
}

/// The latest transfer to a follower, as its messages show it.
#[derive(Default)]
struct Download {
    snapshot: SnapshotId,
    /// The offset that the follower has asked for. `None` if it may have dropped its chunks.
    wanted: Option<u64>,
    /// The reaction that the follower owes in its current step.
    due: Option<DueReaction>,
    /// Whether a stream was blocked at the latest message. A reply may then be out of date.
    is_blocked: bool,
}

#[derive(Clone, Copy)]
enum DueReaction {
    Reply { least: u64 },
    Save,
}

impl Download {
    fn on_message(&mut self, node: &Raft, message: &Message) {
        // A follower drops its chunks when it loses its leader.
        if std::mem::take(&mut self.is_blocked) || node.leader().is_none() {
            self.wanted = None;
        }
        if let Message::InstallSnapshot(chunk) = message
            && chunk.term >= node.term()
        {
            self.on_chunk(node, chunk);
        }
    }

    fn on_chunk(&mut self, node: &Raft, chunk: &SnapshotChunk) {
        let snapshot = SnapshotId { term: chunk.term, index: chunk.index };
        if is_saving_or_past(node, chunk.index) {
            return;
        }
        if snapshot != self.snapshot {
            *self = Download { snapshot, wanted: Some(0), ..Download::default() };
        }
        // In a new term, the follower first writes to its disk, which may fail.
        if self.wanted.take() == Some(chunk.offset) && chunk.term == node.term() {
            let end = chunk.offset + chunk.bytes.len() as u64;
            let is_last = end == chunk.size;
            self.due =
                Some(if is_last { DueReaction::Save } else { DueReaction::Reply { least: end } });
        }
    }

    fn on_reply(&mut self, snapshot: SnapshotId, received: u64) {
        if snapshot == self.snapshot {
            self.wanted = Some(received);
            // The follower may have more. Its reply to a deposed leader also asks for offset 0.
            self.due
                .take_if(|due| matches!(*due, DueReaction::Reply { least } if received >= least));
        }
    }

    fn check_last_step(&mut self, host: NodeId, node: &Raft) -> InvariantResult {
        let index = self.snapshot.index;
        match self.due.take() {
            None => Ok(()),
            Some(DueReaction::Reply { least }) => ensure_of(host, false, || {
                format!(
                    "has received {least} bytes of snapshot {index}, but does not acknowledge them"
                )
            }),
            Some(DueReaction::Save) => ensure_of(host, is_saving_or_past(node, index), || {
                format!("has received all chunks of snapshot {index}, but does not save it")
            }),
        }
    }
}

/// Whether the node is saving the snapshot up to `index`, or has committed that index.
fn is_saving_or_past(node: &Raft, index: Index) -> bool {
    let pending = node.pending_snapshot.as_ref().map(|pending| pending.snapshot.index);
    pending == Some(index) || node.commit() >= index
}
