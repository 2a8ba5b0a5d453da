//! Handoff: a host passes on the rows that belong on other hosts.
//!
//! - A *hint* is a write that this host accepted for an unreachable home host (section 4.6).
//! - A *moving* row is one whose home hosts have changed with the ring (section 4.9).
//!
//! Both take the same steps. The holder sends the row in every gossip period. The home host stores
//! it, syncs, and confirms. Only then does the holder delete its copy. The confirmation carries a
//! *digest*, a hash of the row, so that the holder knows which state of the row has arrived.

use seedbed_common::planted;
use seedbed_services::kv::Text;
use seedbed_sim::{Context, DiskResult, NodeId, VecMap};

use super::{HintKey, RingMessage, RingStore, Storage, bugs, digest, send};
use crate::Bug;

/// The most rows in one `handoff`.
const BATCH_ROWS_MAX: usize = 100;

impl<S: RingStore> Storage<S> {
    /// Section 4.6: a host scans its hints periodically, and sends them to each home host that
    /// seems up again. It keeps them for now, so a lost message only delays the handoff.
    ///
    /// Gossip also goes to hosts that seem down, so the holder notices when a home host is back.
    pub(super) fn hand_off(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        for (home, rows) in self.handoff_batches() {
            planted!(in self.policy.bug,
                HandoffTriedOnce if self.bug_state.has_tried_handoff(home) => continue);
            planted!(in self.policy.bug,
                HintDeletedWhenSent => bugs::delete_hints(self, ctx, home, &rows)?);
            send(ctx, home, RingMessage::Handoff(rows));
        }
        Ok(())
    }

    /// The unconfirmed rows for each home host that seems up.
    fn handoff_batches(&self) -> VecMap<NodeId, Vec<(Text, S::Row)>> {
        let mut batches: VecMap<NodeId, Vec<(Text, S::Row)>> = VecMap::new();
        let mut add_to_batch = |home: NodeId, key: &Text, row: &S::Row| {
            if self.is_up(home) {
                let batch = batches.entry(home).or_default();
                if batch.len() < BATCH_ROWS_MAX {
                    batch.push((key.clone(), row.clone()));
                }
            }
        };
        for (HintKey { home, key }, row) in self.hints.entries() {
            add_to_batch(*home, key, row);
        }
        for (key, confirmed_by) in &self.moving {
            for home in self.ring.homes(key) {
                if !confirmed_by.contains(&home) {
                    add_to_batch(home, key, &self.rows.entries()[key]);
                }
            }
        }
        batches
    }

    /// Rows have arrived that belong on this host. It merges them like any write. The sender
    /// deletes its copies when it gets the confirmation, so the sync must come first.
    pub(super) fn on_handoff(
        &mut self,
        ctx: &mut Context<'_, S>,
        from: NodeId,
        rows: Vec<(Text, S::Row)>,
    ) -> DiskResult {
        let digests = rows.iter().map(|(key, row)| (key.clone(), digest(row))).collect();
        for (key, row) in rows {
            self.store_row(ctx, key, &row)?;
        }
        ctx.sync();
        send(ctx, from, RingMessage::HandoffAck { digests, ring: digest(&self.ring) });
        Ok(())
    }

    /// A home host has confirmed that it has these rows on disk.
    pub(super) fn on_handoff_ack(
        &mut self,
        ctx: &mut Context<'_, S>,
        home: NodeId,
        digests: Vec<(Text, u64)>,
        their_ring: u64,
    ) -> DiskResult {
        // Two hosts with different rings could each take the other for the home host of a row.
        // They would hand the row to each other, and both delete it.
        let agrees_on_ring = their_ring == digest(&self.ring);
        for (key, confirmed_digest) in digests {
            self.confirm_hint(ctx, HintKey { home, key: key.clone() }, confirmed_digest)?;
            if agrees_on_ring {
                self.confirm_moving_row(ctx, home, key, confirmed_digest)?;
            }
        }
        Ok(())
    }

    /// Section 4.6: once the transfer has succeeded, the hint can be deleted without reducing the
    /// number of copies. If another write has changed the hint since it was sent, the digests
    /// differ. The hint then stays, and is sent again.
    fn confirm_hint(
        &mut self,
        ctx: &mut Context<'_, S>,
        hint_key: HintKey,
        confirmed_digest: u64,
    ) -> DiskResult {
        let Some(hint) = self.hints.entries().get(&hint_key) else { return Ok(()) };
        if digest(hint) != confirmed_digest {
            return Ok(());
        }
        ctx.reached("hint-delivered");
        ctx.note(|| {
            format!("has handed {} to {}, and deletes the hint", hint_key.key, hint_key.home)
        });
        self.hints.set(&mut ctx.disk(), hint_key, None)
    }

    /// Section 4.9: a former home host deletes a row when all present home hosts have confirmed it.
    fn confirm_moving_row(
        &mut self,
        ctx: &mut Context<'_, S>,
        home: NodeId,
        key: Text,
        confirmed_digest: u64,
    ) -> DiskResult {
        let Some(confirmed_by) = self.moving.get_mut(&key) else { return Ok(()) };
        let is_unchanged = self.rows.entries().get(&key).map(digest) == Some(confirmed_digest);
        if !is_unchanged {
            return Ok(());
        }
        confirmed_by.insert(home);
        let homes = self.ring.homes(&key);
        if !homes.iter().all(|host| confirmed_by.contains(host)) {
            return Ok(());
        }
        assert!(!homes.contains(&ctx.me()), "a home host must keep its row of {key}");
        ctx.reached("row-moved");
        ctx.note(|| format!("has handed {key} to all of its home hosts, and deletes the row"));
        self.moving.remove(&key);
        self.rows.set(&mut ctx.disk(), key, None)
    }
}
