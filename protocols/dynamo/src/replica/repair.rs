//! Anti-entropy: two replicas find the rows in which they differ, and exchange them (section 4.7).
//!
//! Hints can be lost with their host, and read repair covers only the keys that clients read.
//! Anti-entropy repairs every key in the end. In the names here, *repair* means anti-entropy.
//!
//! Each host builds a *Merkle tree*, a tree of hashes over its rows: see `merkle.rs`. The two hosts
//! compare their trees from the root down, and send only the rows in leaves that differ. The
//! traffic therefore depends on the number of differences rather than the number of rows.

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
        let root = self.shared_tree(me, peer).root();
        send(ctx, peer, RingMessage::Tree(root));
    }

    /// A peer has sent the hashes of one level of its tree. The two hosts descend in turns, and
    /// only into the subtrees that differ.
    pub(super) fn on_tree(&mut self, ctx: &mut Context<'_, S>, peer: NodeId, theirs: &TreeLevel) {
        let tree = self.shared_tree(ctx.me(), peer);
        let differing_nodes = tree.differences(theirs);

        // Equal hashes mean equal rows below them. Between replicas that are in sync, the
        // comparison therefore ends after one message.
        if differing_nodes.is_empty() {
            return;
        }
        if theirs.depth == LEAF_DEPTH {
            // A hash does not tell which side is newer, so both sides will send their rows.
            let rows = self.rows_in_leaves(ctx.me(), peer, &differing_nodes);
            send(ctx, peer, RingMessage::RepairRows { rows, leaves: differing_nodes });
        } else {
            let children = tree.level(theirs.depth + 1, differing_nodes);
            send(ctx, peer, RingMessage::Tree(children));
        }
    }

    /// A peer has sent its rows in the leaves that differ. This host merges them, and returns the
    /// rows that the peer still lacks.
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
        for (key, row) in &theirs {
            self.store_row(ctx, key.clone(), row)?;
        }

        let peer_has = |key: &Text, row: &S::Row| {
            let found = theirs.binary_search_by(|(their_key, _)| their_key.cmp(key));
            found.is_ok_and(|index| {
                let (_, their_row) = &theirs[index];
                their_row == row
            })
        };
        let mut rows = self.rows_in_leaves(ctx.me(), peer, leaves);
        rows.retain(|(key, row)| !peer_has(key, row));
        if !rows.is_empty() {
            // This message names no leaves, so the exchange ends with it.
            send(ctx, peer, RingMessage::RepairRows { rows, leaves: VecSet::new() });
        }
        Ok(())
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

    fn rows_in_leaves(
        &self,
        me: NodeId,
        peer: NodeId,
        leaves: &VecSet<u32>,
    ) -> Vec<(Text, S::Row)> {
        let rows = self.shared_rows(me, peer).filter(|(key, _)| leaves.contains(&leaf_of(key)));
        rows.map(|(key, row)| (key.clone(), row.clone())).collect()
    }
}
