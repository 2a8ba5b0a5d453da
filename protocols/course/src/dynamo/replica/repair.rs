//! Anti-entropy: two replicas find the rows in which they differ, and exchange them (section 4.7).
//!
//! Hints can be lost with their host, and read repair covers only the keys that clients read.
//! Anti-entropy repairs every key in the end. In the names here, *repair* means anti-entropy.
//!
//! Each host builds a *Merkle tree*, a tree of hashes over its rows: see `merkle.rs`. The two hosts
//! compare their trees from the root down, and send only the rows in leaves that differ. The
//! traffic therefore depends on the number of differences rather than the number of rows.
//!
//! The rows go in batches: see `stream.rs`. Until a peer has them all, the host takes part in no
//! further comparison with that peer, which would only find the same rows again.

use seedbed_services::kv::Text;
use seedbed_sim::{Context, DiskResult, NodeId, VecSet};

use super::merkle::{LEAF_DEPTH, MerkleTree, TreeLevel, leaf_of};
use super::{RingMessage, RingStore, Storage, digest, send};

impl<S: RingStore> Storage<S> {
    /// Section 4.7: a comparison starts with the hash of the root. Each comparison goes to the
    /// next peer that seems up.
    pub(super) fn start_repair(&mut self, ctx: &mut Context<'_, S>) {
        self.repair_turn += 1;
        let me = ctx.me();
        let mut peers = self.ring.owners().to_vec();
        let is_owner = peers.contains(&me);
        peers.retain(|host| *host != me && self.is_up(*host));
        if !is_owner || peers.is_empty() {
            return;
        }
        let peer = peers[self.repair_turn % peers.len()];
        if self.unrepaired.contains_key(&peer) {
            return;
        }
        let root = self.shared_tree(me, peer).root();
        send(ctx, peer, RingMessage::Tree(root));
    }

    /// A peer has sent the hashes of one level of its tree. The two hosts descend in turns, and
    /// only into the subtrees that differ.
    pub(super) fn on_tree(&mut self, ctx: &mut Context<'_, S>, peer: NodeId, theirs: &TreeLevel) {
        if self.unrepaired.contains_key(&peer) {
            return;
        }
        let tree = self.shared_tree(ctx.me(), peer);
        let differing_nodes = tree.differences(theirs);

        // Equal hashes mean equal rows below them. Between replicas that are in sync, the
        // comparison therefore ends after one message.
        if differing_nodes.is_empty() {
            return;
        }
        if theirs.depth == LEAF_DEPTH {
            // A hash does not tell which side is newer, so both sides will send their rows.
            self.queue_rows(ctx.me(), peer, &differing_nodes);
            let rows = self.next_repair_batch(peer).unwrap_or_default();
            send(ctx, peer, RingMessage::RepairRows { rows, leaves: differing_nodes });
        } else {
            let children = tree.level(theirs.depth + 1, differing_nodes);
            send(ctx, peer, RingMessage::Tree(children));
        }
    }

    /// A peer has sent rows in the leaves that differ. This host merges them, and returns its own
    /// rows in those leaves, except those that the peer has just shown to have.
    ///
    /// No sync is needed. The peer keeps its copies, and a later repair would send them again.
    pub(super) fn on_repair_rows(
        &mut self,
        ctx: &mut Context<'_, S>,
        peer: NodeId,
        theirs: Vec<(Text, S::Row)>,
        leaves: &VecSet<u32>,
    ) -> DiskResult {
        ctx.reached("tree-repaired");
        self.queue_rows(ctx.me(), peer, leaves);
        for (key, row) in &theirs {
            self.store_row(ctx, key.clone(), row)?;
            if self.rows.entries().get(key) == Some(row)
                && let Some(keys) = self.unrepaired.get_mut(&peer)
            {
                keys.remove(key);
            }
        }
        self.unrepaired.retain(|_, keys| !keys.is_empty());
        if let Some((last_key, _)) = theirs.last() {
            send(ctx, peer, RingMessage::RepairAck { last_key: last_key.clone() });
        }
        if !leaves.is_empty() {
            self.continue_repair(ctx, peer);
        }
        Ok(())
    }

    /// The peer has the rows up to `last_key`. A late acknowledgement may skip a row, which the
    /// next comparison finds again.
    pub(super) fn on_repair_ack(
        &mut self,
        ctx: &mut Context<'_, S>,
        peer: NodeId,
        last_key: &Text,
    ) {
        if let Some(keys) = self.unrepaired.get_mut(&peer) {
            keys.retain(|key| key > last_key);
        }
        self.unrepaired.retain(|_, keys| !keys.is_empty());
        let has_more = self.streams.repairs.acknowledge(peer, |key| key <= last_key);
        if has_more {
            self.continue_repair(ctx, peer);
        }
    }

    /// Sends the next rows to `peer`, unless the last batch may still be in flight.
    pub(super) fn continue_repair(&mut self, ctx: &mut Context<'_, S>, peer: NodeId) {
        if let Some(rows) = self.next_repair_batch(peer) {
            send(ctx, peer, RingMessage::RepairRows { rows, leaves: VecSet::new() });
        }
    }

    fn next_repair_batch(&mut self, peer: NodeId) -> Option<Vec<(Text, S::Row)>> {
        if !self.streams.is_within_rate() || !self.streams.repairs.is_ready(peer) {
            return None;
        }
        let keys = self.unrepaired.get(&peer)?;
        let row_of = |key: &Text| Some((key.clone(), self.rows.entries().get(key)?.clone()));
        let rows = keys.iter().filter_map(row_of);
        let Some(batch) = self.streams.repairs.next_batch(peer, rows, |(key, _)| key.clone())
        else {
            // The remaining rows have moved away, or were purged.
            self.unrepaired.remove(&peer);
            return None;
        };
        self.streams.count_sent(batch.bytes);
        Some(batch.items)
    }

    /// Notes that `peer` must get this host's rows in these leaves.
    fn queue_rows(&mut self, me: NodeId, peer: NodeId, leaves: &VecSet<u32>) {
        if leaves.is_empty() {
            return;
        }
        let keys = self.shared_rows(me, peer).map(|(key, _)| key);
        let keys: Vec<Text> = keys.filter(|key| leaves.contains(&leaf_of(key))).cloned().collect();
        if !keys.is_empty() {
            self.unrepaired.entry(peer).or_default().extend(keys);
        }
    }

    /// The rows of which both this host and `peer` are home hosts. Only these should be equal.
    fn shared_rows(&self, me: NodeId, peer: NodeId) -> impl Iterator<Item = (&Text, &S::Row)> {
        self.rows.entries().iter().filter(move |(key, _)| {
            let homes = self.ring.homes(key);
            homes.contains(&me) && homes.contains(&peer)
        })
    }

    fn shared_tree(&self, me: NodeId, peer: NodeId) -> MerkleTree {
        MerkleTree::new(self.shared_rows(me, peer).map(|(key, row)| (key.as_str(), digest(row))))
    }
}
