//! Two-phase locking at a leader, with wound-wait (Rosenkrantz, Stearns and Lewis 1978).

use seedbed_common::services::kv::Text;
use seedbed_sim::VecSet;

use super::leader::{GroupLeader, OpenTx, TxStage};
use super::message::{Share, TxId};
use super::{ConflictRule, SpannerCtx};

impl OpenTx {
    pub(super) fn lock(&mut self, share: &Share) {
        self.shared.extend(share.reads.keys().cloned());
        self.exclusive.extend(share.writes.keys().cloned());
    }

    pub(super) fn unlock(&mut self) {
        self.shared.clear();
        self.exclusive.clear();
    }

    fn is_waiting(&self) -> bool {
        self.stage == TxStage::Locking && (self.read.is_some() || self.share.is_some())
    }

    /// Whether `self` holds a lock that `other` waits for.
    fn blocks(&self, other: &OpenTx) -> bool {
        let share = other.share.iter().map(|(share, _)| share);
        let mut writes = share.clone().flat_map(|share| share.writes.keys());
        let mut reads = share.flat_map(|it| it.reads.keys()).chain(other.read.iter().flatten());
        let is_written = |key: &Text| self.exclusive.contains(key);
        reads.any(is_written) || writes.any(|key| is_written(key) || self.shared.contains(key))
    }
}

impl GroupLeader<'_> {
    /// Gives the waiting transactions their locks, oldest first.
    pub(super) fn grant_locks(&mut self, ctx: &mut SpannerCtx<'_>) {
        let waiting = self.state.open.iter().filter(|(_, open)| open.is_waiting());
        let waiting: VecSet<TxId> = waiting.map(|(tx, _)| *tx).collect();
        if waiting.is_empty() || !self.has_lease(ctx) {
            return;
        }
        let aborted =
            |it: &Self| it.state.open.values().filter(|it| it.stage == TxStage::Wounded).count();
        let before = aborted(self);
        for tx in waiting {
            if self.state.open[&tx].is_waiting() && self.resolve_conflicts(ctx, tx) {
                self.grant(ctx, tx);
            }
        }
        // An abort may have freed the locks of a transaction that came earlier in this pass.
        if aborted(self) > before {
            self.grant_locks(ctx);
        }
    }

    fn holders(&self, tx: TxId) -> Vec<TxId> {
        let others = self.state.open.iter().filter(|(other, _)| **other != tx);
        others.filter(|(_, it)| it.blocks(&self.state.open[&tx])).map(|(other, _)| *other).collect()
    }

    /// Returns true if no other transaction holds a lock that `tx` needs.
    fn resolve_conflicts(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) -> bool {
        let holders = self.holders(tx);
        match self.host.params.conflicts {
            _ if holders.is_empty() => return true,
            ConflictRule::WoundWait => {
                holders.into_iter().filter(|it| *it > tx).for_each(|it| self.preempt(ctx, tx, it));
            }
            ConflictRule::NoWait => {
                self.abort(ctx, tx);
                return false;
            }
            ConflictRule::Timeout => {}
        }
        self.holders(tx).is_empty()
    }

    fn preempt(&mut self, ctx: &mut SpannerCtx<'_>, older: TxId, younger: TxId) {
        let open = self.state.open.entry(younger).or_default();
        match (open.stage, &open.share) {
            (TxStage::Locking | TxStage::Collecting, _) => self.abort(ctx, younger),
            // The coordinator ignores this vote if it has already decided.
            (TxStage::Prepared, Some((share, _))) if !open.is_preempted => {
                let coordinator = share.coordinator();
                open.is_preempted = true;
                self.vote(ctx, (coordinator, younger), None, false);
            }
            _ => return,
        }
        ctx.reached("wounded");
        ctx.note(|| format!("wounds {younger:?} for the older {older:?}"));
    }

    fn grant(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        let open = self.state.open.entry(tx).or_default();
        open.since = ctx.monotonic_clock();
        if let Some(keys) = open.read.take() {
            open.shared.extend(keys.iter().cloned());
            self.host.send_versions(ctx, (self.group, tx), &keys, None);
        } else if let Some((share, _)) = open.share.clone() {
            open.lock(&share);
            self.on_locked(ctx, tx, share);
        }
    }
}
