//! The messages that a host has received for its current round and for later ones.

use seedbed_sim::{NodeId, VecMap};
use serde::Serialize;

/// The content of a report or proposal, with its sender.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Received<T> {
    /// The sender.
    pub from: NodeId,
    /// The estimate or the proposal.
    pub content: T,
}

/// The messages of one kind, by round. Hosts run at different speeds, so a message may arrive
/// before its receiver has entered that round.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Inbox<T>(VecMap<u64, Vec<Received<T>>>);

impl<T> Default for Inbox<T> {
    fn default() -> Self {
        Inbox(VecMap::new())
    }
}

impl<T> Inbox<T> {
    /// Adds a message, unless its sender already has one in this round.
    pub(crate) fn add(&mut self, round: u64, message: Received<T>, me: NodeId) {
        let messages = self.0.entry(round).or_default();
        if messages.iter().any(|known| known.from == message.from) {
            return;
        }
        // A phase uses the first n - f messages. The host's own one goes to the front, so that it
        // counts even if it had to wait for the disk.
        if message.from == me {
            messages.insert(0, message);
        } else {
            messages.push(message);
        }
    }

    /// The messages of a round: first the host's own, then the others in order of arrival.
    pub(crate) fn of_round(&self, round: u64) -> &[Received<T>] {
        self.0.get(&round).map_or(&[], Vec::as_slice)
    }

    /// The highest round that has a message.
    pub(crate) fn latest_round(&self) -> Option<u64> {
        self.0.keys().next_back().copied()
    }

    pub(crate) fn discard_before(&mut self, round: u64) {
        self.0.retain(|other, _| *other >= round);
    }
}
