//! The operations that one host knows, in one log for each origin.

use seedbed_common::parts::causality::VersionVector;
use seedbed_sim::{Context, Node, NodeId, VecMap};
use serde::{Deserialize, Serialize};

/// An operation with its place in the log of its origin.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LogEntry<T> {
    pub(crate) origin: NodeId,
    /// Counts from 0.
    pub(crate) index: u64,
    pub(crate) op: T,
}

/// Invariant: each log is a prefix of the log at its origin.
#[derive(Debug, Serialize)]
pub(crate) struct OpLog<T>(VecMap<NodeId, Vec<T>>);

impl<T: Clone> OpLog<T> {
    pub(crate) fn new() -> Self {
        OpLog(VecMap::new())
    }

    pub(crate) fn version(&self) -> VersionVector<NodeId> {
        VersionVector(self.0.iter().map(|(origin, log)| (*origin, log.len() as u64)).collect())
    }

    /// The entry that would come next from `origin`.
    pub(crate) fn next(&self, origin: NodeId, op: T) -> LogEntry<T> {
        LogEntry { origin, index: self.len(origin), op }
    }

    pub(crate) fn len(&self, origin: NodeId) -> u64 {
        self.0.get(&origin).map_or(0, |log| log.len() as u64)
    }

    /// Appends an entry, unless it is a duplicate or follows a gap.
    pub(crate) fn insert(&mut self, entry: &LogEntry<T>) -> bool {
        let is_next = entry.index == self.len(entry.origin);
        self.0.entry(entry.origin).or_default().extend(is_next.then(|| entry.op.clone()));
        is_next
    }

    /// The entries that a host with this version vector lacks.
    pub(crate) fn missing(&self, theirs: &VersionVector<NodeId>) -> Vec<LogEntry<T>> {
        let logs = self.0.iter().flat_map(|(&origin, log)| {
            let rest = (0..).zip(log).skip(theirs.get(origin) as usize);
            rest.map(move |(index, op)| LogEntry { origin, index, op: op.clone() })
        });
        logs.collect()
    }
}

pub(crate) fn send_to_random_peer<N: Node>(ctx: &mut Context<'_, N>, message: N::Message) {
    let peers: Vec<NodeId> = ctx.peers().collect();
    if let Some(&peer) = ctx.rng().pick(&peers) {
        ctx.send(peer, message);
    }
}
