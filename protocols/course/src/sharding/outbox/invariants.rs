//! The invariants of reservations with an outbox. They read applied log entries.

use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, VecMap, ensure, state_invariant, violation,
};

use super::Outbox;
use super::entity::{Activity, EntityEffect};
use crate::multi_raft::GroupId;
use crate::sharding::transaction::TxId;

/// An activity goes from reserved to its outcome, and never back.
pub(super) fn activities_advance() -> Box<dyn Invariant<Outbox>> {
    let mut ends = TransactionEnds::default();
    let about = "all entities agree on an outcome, and never reserve after it";
    state_invariant("activities-advance", about, move |host, node: &Outbox, _| {
        for (group, effect) in node.groups.effects() {
            ends.check(host, *group, effect)?;
        }
        Ok(())
    })
}

#[derive(Default)]
struct TransactionEnds {
    /// The first outcome that any entity has recorded for each transaction.
    outcomes: VecMap<TxId, Activity>,
    /// The position in each entity's log at which a transaction has ended. Replicas apply an entry
    /// at different times, so only positions can be compared.
    positions: VecMap<(TxId, GroupId), u64>,
}

impl TransactionEnds {
    fn check(&mut self, host: NodeId, group: GroupId, effect: &EntityEffect) -> InvariantResult {
        let tx = effect.tx;
        let error = |text: String| InvariantError::new(text).hosts(&[host]).item(tx.op);
        match effect.activity {
            None => Ok(()),
            Some(Activity::Reserved) => {
                let end = self.positions.get(&(tx, group));
                ensure(end.is_none_or(|end| effect.position < *end), || {
                    error(format!("group {group} reserves for {tx} after its end"))
                })
            }
            Some(outcome) => {
                self.positions.entry((tx, group)).or_insert(effect.position);
                let first = *self.outcomes.entry(tx).or_insert(outcome);
                ensure(first == outcome, || error(format!("{tx} is both {first} and {outcome}")))
            }
        }
    }
}

/// A reservation protects the keys that were read, as well as the written ones.
pub(super) fn no_write_skew() -> Box<dyn Invariant<Outbox>> {
    let about = "the keys that a transaction has read are unchanged when it is confirmed";
    state_invariant("no-write-skew", about, |host, node: &Outbox, _| {
        for (_, effect) in node.groups.effects() {
            if let Some(key) = &effect.stale_read {
                let tx = effect.tx;
                let text = format!("{tx} is confirmed, but `{key}` has changed since its read");
                return violation(InvariantError::new(text).hosts(&[host]).item(tx.op));
            }
        }
        Ok(())
    })
}
