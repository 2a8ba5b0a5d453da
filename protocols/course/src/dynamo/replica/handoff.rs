//! Handoff: a host passes on the rows that belong on other hosts.
//!
//! - A *hint* is a write that this host accepted for an unreachable home host (section 4.6).
//! - A *moving* row is one whose home hosts have changed with the ring (section 4.9).
//!
//! Both take the same steps. The holder sends a batch of rows, and repeats it after a timeout. The
//! home host stores the rows, syncs, and confirms. Only then does the holder delete its copies. The
//! confirmation carries a *digest*, a hash of each row, so that the holder knows which state of the
//! row has arrived.

use seedbed_common::planted;
use seedbed_services::kv::Text;
use seedbed_sim::{Context, DiskResult, NodeId};

use super::{HintKey, RingMessage, RingStore, Storage, bugs, digest, send};
use crate::dynamo::Bug;

impl<S: RingStore> Storage<S> {
    /// Section 4.6: a host scans its hints periodically, and sends them to each home host that
    /// seems up again. It keeps them for now, so a lost message only delays the handoff.
    pub(super) fn hand_off(&mut self, ctx: &mut Context<'_, S>, home: NodeId) -> DiskResult {
        let Some(rows) = self.next_handoff_batch(home) else { return Ok(()) };
        planted!(in self.policy.bug,
            HandoffTriedOnce if self.bug_state.has_tried_handoff(home) => return Ok(()));
        planted!(in self.policy.bug,
            HintDeletedWhenSent => bugs::delete_hints(self, ctx, home, &rows)?);
        send(ctx, home, RingMessage::Handoff(rows));
        Ok(())
    }

    /// The first rows that `home` has not confirmed, unless the last batch may still be in flight.
    fn next_handoff_batch(&mut self, home: NodeId) -> Option<Vec<(Text, S::Row)>> {
        if !self.streams.is_within_rate() {
            return None;
        }
        let hints = self.hints.entries().iter().filter(|(hint, _)| hint.home == home);
        let hints = hints.map(|(hint, row)| (&hint.key, row));
        let moving = self.moving.iter().filter(|(key, confirmed_by)| {
            !confirmed_by.contains(&home) && self.ring.homes(key).contains(&home)
        });
        let moving = moving.map(|(key, _)| (key, &self.rows.entries()[key]));
        let rows = hints.chain(moving).map(|(key, row)| (key.clone(), row.clone()));
        let batch = self.streams.handoffs.next_batch(home, rows, |(key, _)| key.clone())?;
        self.streams.count_sent(batch.bytes);
        Some(batch.items)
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
        let is_confirmed = |key: &Text| digests.iter().any(|(confirmed, _)| confirmed == key);
        let has_more = self.streams.handoffs.acknowledge(home, is_confirmed);
        for (key, confirmed_digest) in digests {
            self.confirm_hint(ctx, HintKey { home, key: key.clone() }, confirmed_digest)?;
            if agrees_on_ring {
                self.confirm_moving_row(ctx, home, key, confirmed_digest)?;
            }
        }

        // While the rings differ, the next batch would have the same rows. It waits for gossip.
        if has_more && agrees_on_ring {
            self.hand_off(ctx, home)?;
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
