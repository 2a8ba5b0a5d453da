//! The invariants of the sharded store. They read applied log entries.

use seedbed_common::words::bracketed;
use seedbed_services::kv::{KvOp, ShardConfig, ShardOp};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, Premise, VecSet, View, ensure, state_invariant,
};

use super::ShardedKv;
use super::config::CONFIG_SERVICE;
use super::machine::{ShardEffect, ShardMove};
use crate::multi_raft::GroupId;

/// Some group always has a committed copy of each shard.
pub(super) fn shards_kept() -> Box<dyn Invariant<ShardedKv>> {
    let mut installed = VecSet::new();
    let about = "a group deletes a shard only after its new owner has committed it";
    state_invariant("shards-kept", about, move |host, node: &ShardedKv, _| {
        for (_, effect) in node.groups.effects() {
            match *effect {
                ShardEffect::Installed(shard_move) => {
                    installed.insert(shard_move);
                }
                ShardEffect::Deleted(shard_move) => {
                    ensure(installed.contains(&shard_move), || {
                        let ShardMove { shard, from, to, .. } = shard_move;
                        let text =
                            format!("group {from} deletes shard {shard} before group {to} has it");
                        InvariantError::new(text).hosts(&[host])
                    })?
                }
                ShardEffect::Called { .. } | ShardEffect::Adopted => {}
            }
        }
        Ok(())
    })
    .given(Premise::Milestone("shard-moved"))
}

/// The old owner keeps a leaving shard without serving it. Together with `shards-kept`, this
/// invariant therefore implies that only one group serves a shard at a time.
pub(super) fn one_owner() -> Box<dyn Invariant<ShardedKv>> {
    let about = "a group stores exactly the shards that it owns or is sending";
    state_invariant("one-owner", about, |host, node: &ShardedKv, _| {
        // One step applies entries of at most one group.
        let Some(&(group, _)) = node.groups.effects().first() else { return Ok(()) };
        let store = &node.groups.replicas()[&group].machine;
        for (shard, &owner) in (0..).zip(&store.config.owners) {
            // During a move, the data is still with the old owner.
            let holder = store.moves.get(&shard).map_or(owner, |shard_move| shard_move.from);
            let should_store = holder == group;
            ensure(store.shards.contains_key(&shard) == should_store, || {
                let verb = if should_store { "lacks" } else { "stores" };
                let text = format!("group {group} {verb} shard {shard} of group {holder}");
                InvariantError::new(text).hosts(&[host])
            })?;
        }
        Ok(())
    })
}

/// Compares each new configuration with its predecessor.
pub(super) fn fewest_moves() -> Box<dyn Invariant<ShardedKv>> {
    let mut last_checked = 0;
    let about = "a join or leave balances the shards, and each change moves as few as possible";
    state_invariant("fewest-moves", about, move |_, node: &ShardedKv, _| {
        if !node.groups.effects().iter().any(|(_, effect)| is_config_change(effect)) {
            return Ok(());
        }
        let service = &node.groups.replicas()[&CONFIG_SERVICE].machine;
        let config = |number| service.find_config(Some(number), &node.params);
        while let (Some(old), Some(new)) = (config(last_checked), config(last_checked + 1)) {
            last_checked += 1;
            check_change(&old, &new)?;
        }
        Ok(())
    })
}

fn is_config_change(effect: &ShardEffect) -> bool {
    let ShardEffect::Called { call, .. } = effect else { return false };
    let KvOp::Configure(op) = &call.op else { return false };
    matches!(**op, ShardOp::Join(_) | ShardOp::Leave(_) | ShardOp::Move(..))
}

fn load(config: &ShardConfig, group: GroupId) -> usize {
    config.owners.iter().filter(|owner| **owner == group).count()
}

fn check_change(old: &ShardConfig, new: &ShardConfig) -> InvariantResult {
    let moved = old.owners.iter().zip(&new.owners).filter(|(old, new)| old != new).count();
    // A `move` keeps the groups, and may unbalance them.
    if old.groups == new.groups {
        return ensure(moved <= 1, || format!("a `move` has moved {moved} shards"));
    }
    let number = new.number;
    let per_group = new.owners.len() / new.groups.len();
    let remainder = new.owners.len() % new.groups.len();

    let has_fair_load = |group: &GroupId| (per_group..=per_group + 1).contains(&load(new, *group));
    let all_have_owners = new.owners.iter().all(|owner| new.groups.contains(owner));
    ensure(new.groups.iter().all(has_fair_load) && all_have_owners, || {
        format!("configuration {number} is not balanced: its owners are {}", bracketed(&new.owners))
    })?;

    // Each group can keep up to `per_group` of its shards, and `remainder` groups can keep one
    // more.
    let old_loads = new.groups.iter().map(|group| load(old, *group));
    let kept_evenly: usize = old_loads.clone().map(|load| load.min(per_group)).sum();
    let kept_extra = old_loads.filter(|load| *load > per_group).count().min(remainder);
    let needed = new.owners.len() - kept_evenly - kept_extra;
    ensure(moved == needed, || {
        format!("configuration {number} moves {moved} shards, but {needed} are enough")
    })
}

/// Whether all replicas on this host have completed the latest configuration.
pub(super) fn is_settled(node: &ShardedKv, world: &View<'_, ShardedKv>) -> bool {
    let Some(service) = world.nodes().find_map(|(_, other)| other.groups.led(CONFIG_SERVICE))
    else {
        return false;
    };
    let mut replicas = node.groups.replicas().iter().filter(|(group, _)| **group != CONFIG_SERVICE);
    replicas.all(|(_, replica)| {
        let store = &replica.machine;
        let next_number = store.config.number + 1;
        store.moves.is_empty() && service.find_config(Some(next_number), &node.params).is_none()
    })
}
