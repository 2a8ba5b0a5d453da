//! Two-phase locking at a leader (sections 2.1 and 4.2.1).
//!
//! A read-write transaction locks each key that it reads or writes, and keeps all locks until it
//! has ended. Transactions that conflict therefore run one after the other. Any number of
//! transactions can hold a read lock on a key, but a write lock excludes all others.
//!
//! Two transactions could wait for each other's locks forever, even in different groups.
//! *Wound-wait* prevents this deadlock (Rosenkrantz, Stearns and Lewis 1978): an older transaction
//! aborts, or *wounds*, a younger one that has its lock, and a younger one waits. All groups order
//! transactions by the same [`TxId`], so the waits cannot form a cycle.
//!
//! A prepared participant cannot abort the younger transaction, so it asks the coordinator to. The
//! coordinator either aborts, or has already logged a commit, which needs no further locks. In both
//! cases the wait of the older transaction ends.

use seedbed_services::kv::Text;
use seedbed_sim::VecSet;
use serde::Serialize;

use super::leader::{GroupLeader, OpenTx, TxStage};
use super::{ConflictRule, SpannerCtx};
use crate::sharding::transaction::{Share, TxAddress, TxId};

/// The keys that one transaction has locked in one group.
#[derive(Debug, Default, Serialize)]
pub(super) struct Locks {
    read: VecSet<Text>,
    write: VecSet<Text>,
}

impl Locks {
    /// Takes all locks that a commit of `share` needs. The transaction usually has the read locks
    /// already, but not if an earlier leader has served its reads.
    pub(super) fn add_share(&mut self, share: &Share) {
        self.read.extend(share.reads.keys().cloned());
        self.write.extend(share.writes.keys().cloned());
    }

    pub(super) fn release(&mut self) {
        self.read.clear();
        self.write.clear();
    }

    /// Whether these locks conflict with the ones that another transaction waits for.
    fn block(&self, waiter: &OpenTx) -> bool {
        let blocks_read = |key: &Text| self.write.contains(key);
        let blocks_write = |key: &Text| self.write.contains(key) || self.read.contains(key);
        let blocks_share = |share: &Share| {
            share.reads.keys().any(blocks_read) || share.writes.keys().any(blocks_write)
        };
        waiter.waiting_read.as_ref().is_some_and(|keys| keys.iter().any(blocks_read))
            || waiter.share.as_ref().is_some_and(blocks_share)
    }
}

impl OpenTx {
    /// Whether a read or a share of this transaction waits for locks.
    fn needs_locks(&self) -> bool {
        self.stage == TxStage::Locking && (self.waiting_read.is_some() || self.share.is_some())
    }
}

impl GroupLeader<'_> {
    /// Gives the waiting transactions their locks, oldest first. Each request gets all its locks at
    /// once, or none.
    pub(super) fn grant_locks(&mut self, ctx: &mut SpannerCtx<'_>) {
        let waiting = self.state.open.iter().filter(|(_, open)| open.needs_locks());
        let waiting: Vec<TxId> = waiting.map(|(tx, _)| *tx).collect();
        // Without a lease, another replica may still act as the leader (section 4.1.1).
        if waiting.is_empty() || !self.has_lease(ctx) {
            return;
        }
        let wounded_before = self.count_wounded();
        for tx in waiting {
            // An older transaction may have wounded this one earlier in the loop.
            if self.state.open[&tx].needs_locks() && self.resolve_conflicts(ctx, tx) {
                self.grant(ctx, tx);
            }
        }
        // An abort may have freed locks for a transaction that the loop had already passed.
        if self.count_wounded() > wounded_before {
            self.grant_locks(ctx);
        }
    }

    fn count_wounded(&self) -> usize {
        self.state.open.values().filter(|open| open.stage == TxStage::Wounded).count()
    }

    /// The other transactions that hold a lock that `tx` waits for.
    fn conflicting_holders(&self, tx: TxId) -> Vec<TxId> {
        let waiter = &self.state.open[&tx];
        let mut holders = Vec::new();
        for (&other, open) in &self.state.open {
            if other != tx && open.locks.block(waiter) {
                holders.push(other);
            }
        }
        holders
    }

    /// Applies the conflict rule. Returns true if `tx` can now have its locks.
    fn resolve_conflicts(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) -> bool {
        let holders = self.conflicting_holders(tx);
        if holders.is_empty() {
            return true;
        }
        match self.host.params.conflicts {
            // Wound-wait (section 4.2.1): wound the younger holders, and wait for the older ones.
            ConflictRule::WoundWait => {
                for holder in holders {
                    let is_younger = holder > tx;
                    if is_younger {
                        self.wound(ctx, holder, tx);
                    }
                }
                let remaining = self.conflicting_holders(tx);
                for holder in &remaining {
                    let can_abort = self.state.open[holder].stage.can_abort();
                    assert!(*holder < tx || !can_abort, "{tx} must wound the younger {holder}");
                }
                remaining.is_empty()
            }
            ConflictRule::NoWait => {
                self.abort(ctx, tx);
                false
            }
            // The transaction waits. In a deadlock, `lock_timeout` aborts it.
            ConflictRule::Timeout => false,
        }
    }

    /// Tries to abort `younger`, which holds a lock that `older` needs.
    fn wound(&mut self, ctx: &mut SpannerCtx<'_>, younger: TxId, older: TxId) {
        assert!(older < younger, "only an older transaction wounds another one");
        let open = self.open_mut(younger);
        if open.stage.can_abort() {
            self.abort(ctx, younger);
        } else if open.stage == TxStage::Prepared
            && !open.has_asked_to_abort
            && let Some(share) = &open.share
        {
            // This group has voted, so only the coordinator can abort. The transaction keeps its
            // locks until the outcome arrives, which may still be a commit.
            let coordinator = share.coordinator();
            open.has_asked_to_abort = true;
            self.vote_to_abort(ctx, younger, coordinator);
        } else {
            // The transaction waits for Raft or for its outcome, and `older` must wait too. If
            // Raft commits a prepare record, the next `grant_locks` wounds the transaction then.
            return;
        }
        ctx.reached("wounded");
        ctx.note(|| format!("wounds {younger} for the older {older} in group {}", self.group));
    }

    /// Takes the locks that `tx` waits for, and continues its read or its commit.
    fn grant(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        if let Some(now) = self.host.true_time(ctx) {
            let lease = self.tablet().lease;
            let is_valid = lease.term == self.state.term && now.latest <= lease.until;
            assert!(is_valid, "a leader grants locks only within its own lease");
        }
        let address = TxAddress { group: self.group, tx };
        let open = self.open_mut(tx);
        assert_eq!(open.stage, TxStage::Locking, "a transaction takes locks only before it votes");
        open.idle_since = ctx.monotonic_clock();
        if let Some(keys) = open.waiting_read.take() {
            // The locks keep other writers out, so the read returns the latest versions.
            open.locks.read.extend(keys.iter().cloned());
            self.assert_no_conflict(tx);
            self.host.send_versions(ctx, address, &keys, None);
        } else if let Some(share) = open.share.clone() {
            open.locks.add_share(&share);
            self.assert_no_conflict(tx);
            self.on_share_locked(ctx, tx, share);
        }
    }

    /// A write lock excludes all other locks on its key.
    fn assert_no_conflict(&self, tx: TxId) {
        let own = &self.state.open[&tx].locks;
        for (other, open) in &self.state.open {
            for (writer, holder) in [(own, &open.locks), (&open.locks, own)] {
                let mut held = holder.read.iter().chain(&holder.write);
                assert!(
                    *other == tx || !held.any(|key| writer.write.contains(key)),
                    "{tx} and {other} must not hold conflicting locks"
                );
            }
        }
    }
}
