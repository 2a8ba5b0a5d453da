//! The invariants of the sharded store. They read applied log entries.

use seedbed_common::services::kv::{KvOp, ShardConfig, ShardOp};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, VecSet, View, ensure, state_invariant,
};

use super::ShardedKv;
use super::machine::{ShardEffect, ShardMove};

pub(super) fn shards_kept() -> Box<dyn Invariant<ShardedKv>> {
    let mut installed = VecSet::new();
    let about = "a group deletes a shard only after its new owner has committed it";
    state_invariant("shards-kept", about, move |host, node: &ShardedKv, _| {
        node.groups.effects().iter().try_for_each(|(_, effect)| match *effect {
            ShardEffect::Installed(change) => {
                installed.insert(change);
                Ok(())
            }
            ShardEffect::Deleted(change @ ShardMove { shard, from, to, .. }) => {
                ensure(installed.contains(&change), || {
                    let text =
                        format!("group {from} deletes shard {shard} before group {to} has it");
                    InvariantError::new(text).hosts(&[host])
                })
            }
            ShardEffect::Called(..) | ShardEffect::Adopted => Ok(()),
        })
    })
}

/// A sender keeps a shard without serving it, so this and `shards-kept` imply one server at a time.
pub(super) fn one_owner() -> Box<dyn Invariant<ShardedKv>> {
    let about = "a group stores exactly the shards that it owns or is sending";
    state_invariant("one-owner", about, |host, node: &ShardedKv, _| {
        let Some((group, _)) = node.groups.effects().first() else { return Ok(()) };
        let store = &node.groups.replicas()[group].machine;
        (0..).zip(&store.config.owners).try_for_each(|(shard, owner)| {
            let keeper = store.moves.get(&shard).map_or(owner, |change| &change.from);
            ensure(store.shards.contains_key(&shard) == (keeper == group), || {
                let verb = if keeper == group { "lacks" } else { "stores" };
                let text = format!("group {group} {verb} shard {shard} of group {keeper}");
                InvariantError::new(text).hosts(&[host])
            })
        })
    })
}

pub(super) fn fewest_moves() -> Box<dyn Invariant<ShardedKv>> {
    let mut checked = 0;
    let about = "a join or leave balances the shards, and each change moves as few as possible";
    state_invariant("fewest-moves", about, move |_, node: &ShardedKv, _| {
        let is_change = |(_, effect): &(_, ShardEffect)| {
            matches!(effect, ShardEffect::Called(call, _) if matches!(&call.op,
                KvOp::Configure(op) if !matches!(**op, ShardOp::Query(_) | ShardOp::Settle)))
        };
        if !node.groups.effects().iter().any(is_change) {
            return Ok(());
        }
        let config = |number| node.groups.replicas()[&0].machine.lookup(Some(number), &node.params);
        while let Some((old, new)) = config(checked).zip(config(checked + 1)) {
            checked += 1;
            check_change(&old, &new)?;
        }
        Ok(())
    })
}

fn check_change(old: &ShardConfig, new: &ShardConfig) -> InvariantResult {
    let moved = old.owners.iter().zip(&new.owners).filter(|(old, new)| old != new).count();
    // A `move` keeps the groups, and may unbalance them.
    if old.groups == new.groups {
        return ensure(moved <= 1, || format!("a `move` has moved {moved} shards"));
    }
    let load = |config: &ShardConfig, group| config.owners.iter().filter(|it| *it == group).count();
    let (shards, number) = (new.owners.len(), new.number);
    let (each, rest) = (shards / new.groups.len(), shards % new.groups.len());
    let is_fair = new.groups.iter().all(|group| (each..=each + 1).contains(&load(new, group)))
        && new.owners.iter().all(|owner| new.groups.contains(owner));
    ensure(is_fair, || format!("configuration {number} is not balanced: {:?}", new.owners))?;
    let loads = new.groups.iter().map(|group| load(old, group));
    let kept = loads.clone().map(|it| it.min(each)).sum::<usize>()
        + loads.filter(|it| *it > each).count().min(rest);
    let needed = shards - kept;
    ensure(moved == needed, || {
        format!("configuration {number} moves {moved} shards, but {needed} are enough")
    })
}

pub(super) fn is_settled(node: &ShardedKv, world: &View<'_, ShardedKv>) -> bool {
    let mut stores = node.groups.replicas().iter().filter(|(group, _)| **group > 0);
    let service = world.nodes().find_map(|(_, other)| other.groups.led(0));
    service.is_some_and(|service| {
        stores.all(|(_, replica)| {
            let next = Some(replica.machine.config.number + 1);
            replica.machine.moves.is_empty() && service.lookup(next, &node.params).is_none()
        })
    })
}
