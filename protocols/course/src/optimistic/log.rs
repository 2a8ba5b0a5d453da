//! The operations that one host knows, in one log for each origin.
//!
//! Only the origin appends to its log, and other hosts copy it without gaps. The lengths of the
//! logs thus say exactly which operations a host has. They form its *version vector*.

use std::fmt;

use seedbed_common::parts::causality::VersionVector;
use seedbed_common::parts::pacing::Pacer;
use seedbed_common::words::bracketed;
use seedbed_sim::{Context, Node, NodeId, VecMap};
use serde::{Deserialize, Serialize};

/// The place of an operation in the log of its origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct LogPosition {
    /// The host that has accepted the operation from a client.
    pub(crate) origin: NodeId,
    /// Counts from 0.
    pub(crate) index: u64,
}

/// An operation with its place in the log of its origin.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LogEntry<T> {
    pub(crate) position: LogPosition,
    pub(crate) op: T,
}

impl<T: fmt::Display> fmt::Display for LogEntry<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // People count from 1, so that an entry has the number that a version vector shows for it.
        write!(f, "{}:{} {}", self.position.origin, self.position.index + 1, self.op)
    }
}

/// A version vector, such as `[n1:2, n2:1]`.
pub(crate) fn describe_version(version: &VersionVector<NodeId>) -> String {
    bracketed(version.0.iter().map(|(origin, count)| format!("{origin}:{count}")))
}

#[derive(Debug)]
pub(crate) struct OpLog<T> {
    /// All entries, in the order in which this host has appended them.
    entries: Vec<LogEntry<T>>,
    /// The indices in `entries` of each origin's log. Invariant: each log is a prefix of the log at
    /// its origin.
    by_origin: VecMap<NodeId, Vec<usize>>,
    /// The batch of anti-entropy that is in flight to each peer.
    pacer: Pacer<LogPosition>,
}

impl<T: Clone + Serialize> OpLog<T> {
    pub(crate) fn new() -> Self {
        OpLog { entries: Vec::new(), by_origin: VecMap::new(), pacer: Pacer::default() }
    }

    pub(crate) fn version(&self) -> VersionVector<NodeId> {
        let lengths = self.by_origin.iter().map(|(origin, log)| (*origin, log.len() as u64));
        VersionVector(lengths.collect())
    }

    /// The position that the next entry from `origin` must have.
    pub(crate) fn next_position(&self, origin: NodeId) -> LogPosition {
        let index = self.by_origin.get(&origin).map_or(0, |log| log.len() as u64);
        LogPosition { origin, index }
    }

    pub(crate) fn contains(&self, position: LogPosition) -> bool {
        position.index < self.next_position(position.origin).index
    }

    /// Appends an entry. Returns false, and ignores it, if it is a duplicate or follows a gap.
    pub(crate) fn try_append(&mut self, entry: &LogEntry<T>) -> bool {
        let log = self.by_origin.entry(entry.position.origin).or_default();
        let is_next = entry.position.index == log.len() as u64;
        if is_next {
            log.push(self.entries.len());
            self.entries.push(entry.clone());
        }
        is_next
    }

    /// All entries that a host with the version vector `theirs` lacks.
    pub(crate) fn missing_from(&self, theirs: &VersionVector<NodeId>) -> Vec<LogEntry<T>> {
        self.missing_indices(theirs).into_iter().map(|index| self.entries[index].clone()).collect()
    }

    /// A period of anti-entropy has passed.
    pub(crate) fn tick(&mut self) {
        self.pacer.tick();
    }

    /// The first entries that `peer` lacks, unless the last batch may still be in flight. The
    /// peer's version vector `theirs` acknowledges that batch.
    pub(crate) fn next_batch(
        &mut self,
        peer: NodeId,
        theirs: &VersionVector<NodeId>,
    ) -> Option<Vec<LogEntry<T>>> {
        self.pacer.acknowledge(peer, |last| last.index < theirs.get(last.origin));
        let missing = self.missing_indices(theirs).into_iter();
        let missing = missing.map(|index| self.entries[index].clone());
        let batch = self.pacer.next_batch(peer, missing, |entry| entry.position)?;
        Some(batch.items)
    }

    /// The order is the one in which this host has applied the entries. A batch therefore never has
    /// an entry without its causes, and its receiver can apply all of it.
    fn missing_indices(&self, theirs: &VersionVector<NodeId>) -> Vec<usize> {
        let mut missing = Vec::new();
        for (&origin, log) in &self.by_origin {
            missing.extend_from_slice(log.get(theirs.get(origin) as usize..).unwrap_or_default());
        }
        missing.sort_unstable();
        missing
    }
}

pub(crate) fn send_to_random_peer<N: Node>(ctx: &mut Context<'_, N>, message: N::Message) {
    let peers: Vec<NodeId> = ctx.peers().collect();
    if let Some(&peer) = ctx.rng().pick(&peers) {
        ctx.send(peer, message);
    }
}
