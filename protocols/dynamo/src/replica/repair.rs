//! Handoff and anti-entropy (Dynamo, sections 4.6, 4.7 and 4.9).

use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_sim::{Context, DiskResult, NodeId, VecMap, VecSet};

use super::merkle::{DEPTH, MerkleTree, TreeLevel, leaf};
use super::{RingMessage, RingStore, Storage, digest};
use crate::Bug;

/// The most rows in one `handoff`.
const BATCH: usize = 100;

impl<S: RingStore> Storage<S> {
    /// Sends hints and stray rows to their hosts. It repeats this until they confirm.
    pub(super) fn hand_off(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        let hints = self.hints.entries().iter().map(|((home, key), row)| (*home, key, row));
        let strays = self.strays.iter().flat_map(|(key, confirmed)| {
            let homes = self.ring.homes(key).into_iter().filter(|home| !confirmed.contains(home));
            let row = &self.rows.entries()[key];
            homes.map(move |home| (home, key, row))
        });
        let mut batches: VecMap<NodeId, Vec<(Text, S::Row)>> = VecMap::new();
        for (home, key, row) in hints.chain(strays).filter(|(home, ..)| self.is_up(*home)) {
            let batch = batches.entry(home).or_default();
            batch.extend((batch.len() < BATCH).then(|| (key.clone(), row.clone())));
        }
        let bug = self.policy.bug;
        for (home, rows) in batches {
            planted!(in bug, HandoffTriedOnce if !self.tried.insert(home) => continue);
            planted!(in bug, HintDeletedWhenSent => self.drop_hints(ctx, home, &rows)?);
            ctx.send(home, S::wrap(RingMessage::Handoff(rows)));
        }
        Ok(())
    }

    pub(super) fn on_handoff(
        &mut self,
        ctx: &mut Context<'_, S>,
        from: NodeId,
        rows: Vec<(Text, S::Row)>,
    ) -> DiskResult {
        let digests = rows.iter().map(|(key, row)| (key.clone(), digest(row))).collect();
        rows.into_iter().try_for_each(|(key, row)| self.write(ctx, key, &row))?;
        ctx.sync();
        ctx.send(from, S::wrap(RingMessage::HandoffAck { digests, ring: digest(&self.ring) }));
        Ok(())
    }

    /// Deletes the confirmed rows, unless they have changed since they were sent.
    pub(super) fn on_handoff_ack(
        &mut self,
        ctx: &mut Context<'_, S>,
        from: NodeId,
        digests: Vec<(Text, u64)>,
        ring: u64,
    ) -> DiskResult {
        // Two hosts with different rings could hand a row to each other, and both delete it.
        let is_same_ring = ring == digest(&self.ring);
        for (key, sent) in digests {
            let slot = (from, key.clone());
            if self.hints.entries().get(&slot).map(digest) == Some(sent) {
                ctx.reached("hint-delivered");
                ctx.note(|| format!("has handed {key} to {from}, and deletes the hint"));
                self.hints.set(&mut ctx.disk(), slot, None)?;
            }
            let is_current =
                is_same_ring && self.rows.entries().get(&key).map(digest) == Some(sent);
            let Some(confirmed) = self.strays.get_mut(&key).filter(|_| is_current) else {
                continue;
            };
            confirmed.insert(from);
            if self.ring.homes(&key).iter().all(|home| confirmed.contains(home)) {
                ctx.reached("row-moved");
                self.strays.remove(&key);
                self.rows.set(&mut ctx.disk(), key, None)?;
            }
        }
        Ok(())
    }

    /// The rows of which both this host and `peer` are home hosts.
    fn shared(&self, me: NodeId, peer: NodeId) -> impl Iterator<Item = (&Text, &S::Row)> {
        self.rows.entries().iter().filter(move |(key, _)| {
            let homes = self.ring.homes(key);
            homes.contains(&me) && homes.contains(&peer)
        })
    }

    fn tree(&self, me: NodeId, peer: NodeId) -> MerkleTree {
        MerkleTree::new(self.shared(me, peer).map(|(key, row)| (key.as_str(), digest(row))))
    }

    pub(super) fn start_repair(&mut self, ctx: &mut Context<'_, S>) {
        let me = ctx.me();
        let mut peers = self.ring.owners().to_vec();
        peers.retain(|host| *host != me && self.is_up(*host) && self.ring.owners().contains(&me));
        self.repairs += 1;
        if let Some(&peer) = self.repairs.checked_rem(peers.len()).map(|at| &peers[at]) {
            ctx.send(peer, S::wrap(RingMessage::Tree(self.tree(me, peer).root())));
        }
    }

    /// The two hosts take turns. Each sends the children of the nodes that differ.
    pub(super) fn on_tree(&mut self, ctx: &mut Context<'_, S>, from: NodeId, theirs: &TreeLevel) {
        let tree = self.tree(ctx.me(), from);
        let nodes = tree.differences(theirs);
        if nodes.is_empty() {
            return;
        }
        let message = match theirs.depth {
            DEPTH => RingMessage::RepairRows {
                rows: self.rows_in(ctx.me(), from, &nodes),
                leaves: nodes,
            },
            depth => RingMessage::Tree(tree.level(depth + 1, nodes)),
        };
        ctx.send(from, S::wrap(message));
    }

    fn rows_in(&self, me: NodeId, peer: NodeId, leaves: &VecSet<u32>) -> Vec<(Text, S::Row)> {
        let rows = self.shared(me, peer).filter(|(key, _)| leaves.contains(&leaf(key)));
        rows.map(|(key, row)| (key.clone(), row.clone())).collect()
    }

    pub(super) fn on_rows(
        &mut self,
        ctx: &mut Context<'_, S>,
        from: NodeId,
        theirs: Vec<(Text, S::Row)>,
        leaves: &VecSet<u32>,
    ) -> DiskResult {
        ctx.reached("tree-repaired");
        theirs.iter().try_for_each(|(key, row)| self.write(ctx, key.clone(), row))?;
        let mut rows = self.rows_in(ctx.me(), from, leaves);
        // `theirs` is sorted by key.
        let find = |key: &Text| theirs.binary_search_by(|(other, _)| other.cmp(key));
        rows.retain(|(key, row)| !find(key).is_ok_and(|at| theirs[at].1 == *row));
        if !rows.is_empty() {
            ctx.send(from, S::wrap(RingMessage::RepairRows { rows, leaves: VecSet::new() }));
        }
        Ok(())
    }

    /// Only the bug `hint-deleted-when-sent` uses this.
    fn drop_hints(
        &mut self,
        ctx: &mut Context<'_, S>,
        home: NodeId,
        rows: &[(Text, S::Row)],
    ) -> DiskResult {
        rows.iter()
            .try_for_each(|(key, _)| self.hints.set(&mut ctx.disk(), (home, key.clone()), None))
    }
}
