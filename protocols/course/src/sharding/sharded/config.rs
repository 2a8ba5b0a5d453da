//! The configuration service: a numbered history of assignments, and their rebalancing.
//!
//! Every replica of the service runs this code on the same log, so it must be deterministic.

use std::cmp::Reverse;

use seedbed_common::planted;
use seedbed_services::kv::{KvRet, ShardConfig, ShardOp};
use seedbed_sim::VecSet;

use super::machine::ShardId;
use super::{Bug, ShardedParams};
use crate::multi_raft::GroupId;

/// The group that runs the configuration service. It stores no shards.
pub(super) const CONFIG_SERVICE: GroupId = 0;

/// The entry in [`ShardConfig::owners`] for a shard that has no owner yet.
const UNASSIGNED: GroupId = 0;

/// The group that owns a shard, or `None` before the first group has joined.
pub(super) fn owner_of(config: &ShardConfig, shard: ShardId) -> Option<GroupId> {
    config.owners.get(shard as usize).copied().filter(|owner| *owner != UNASSIGNED)
}

/// The history at the start. Configuration 0 has no groups. In configuration 1, the groups of the
/// option `joined` have joined, if there are any.
pub(super) fn initial(params: &ShardedParams) -> Vec<ShardConfig> {
    let owners = vec![UNASSIGNED; params.shards as usize];
    let mut history = vec![ShardConfig { number: 0, groups: Vec::new(), owners }];
    execute(&mut history, &ShardOp::Join((1..=params.joined).collect()), params);
    history
}

/// Executes an operator's request. A change appends a configuration, and never edits an old one:
/// a group that has fallen behind must be able to go through all of them.
pub(super) fn execute(
    history: &mut Vec<ShardConfig>,
    op: &ShardOp,
    params: &ShardedParams,
) -> KvRet {
    let latest = history.last().expect("the history begins with configuration 0");
    let members = latest.groups.iter().copied();
    let next = match op {
        ShardOp::Join(joining) => {
            with_groups(latest, members.chain(joining.iter().copied()).collect(), params)
        }
        ShardOp::Leave(leaving) => {
            with_groups(latest, members.filter(|group| !leaving.contains(group)).collect(), params)
        }
        ShardOp::Move(shard, to) => with_owner(latest, *shard, *to),
        ShardOp::Query(Some(number)) if *number < latest.number => {
            return answer_query(op, &history[*number as usize], history);
        }
        // For `settle`, the router then waits until all groups have completed this configuration.
        ShardOp::Query(_) | ShardOp::Settle => return answer_query(op, latest, history),
    };
    assert_fulfilled(op, next.as_ref().unwrap_or(latest));
    let Some(next) = next else { return KvRet::Refused };
    assert_eq!(next.number, history.len() as u64, "configurations are numbered without gaps");
    history.push(next);
    KvRet::Done
}

fn answer_query(op: &ShardOp, answer: &ShardConfig, history: &[ShardConfig]) -> KvRet {
    if let ShardOp::Query(Some(number)) = *op
        && let Some(wanted) = history.get(number as usize)
    {
        assert_eq!(answer, wanted, "a query returns the configuration that it names");
    }
    KvRet::Config(Box::new(answer.clone()))
}

/// After a request, the latest configuration has the change, unless that is impossible.
fn assert_fulfilled(op: &ShardOp, config: &ShardConfig) {
    let is_member = |group: &GroupId| config.groups.contains(group);
    match op {
        ShardOp::Join(joining) => assert!(joining.iter().all(is_member), "each group must join"),
        ShardOp::Leave(leaving) => assert!(
            !leaving.iter().any(is_member)
                || config.groups.iter().all(|group| leaving.contains(group)),
            "the groups must leave, unless they are the last ones"
        ),
        ShardOp::Move(shard, to) => assert_eq!(
            config.owners[*shard as usize] == *to,
            is_member(to),
            "a shard must move if, and only if, its receiver has joined"
        ),
        ShardOp::Query(_) | ShardOp::Settle => {}
    }
}

/// The configuration after a `join` or `leave`, or `None` if the service refuses it.
fn with_groups(
    latest: &ShardConfig,
    groups: VecSet<GroupId>,
    params: &ShardedParams,
) -> Option<ShardConfig> {
    // Without any group, the data would have no owner.
    let is_unchanged = groups[..] == latest.groups[..];
    if groups.is_empty() || is_unchanged {
        return None;
    }
    let mut owners = latest.owners.clone();
    planted!(in params.bug, RebalancedFromScratch => owners.fill(UNASSIGNED));
    rebalance(&mut owners, &groups);
    Some(ShardConfig { number: latest.number + 1, groups: groups.to_vec(), owners })
}

/// The configuration after a `move`, or `None` if the receiver has not joined.
fn with_owner(latest: &ShardConfig, shard: ShardId, to: GroupId) -> Option<ShardConfig> {
    if !latest.groups.contains(&to) {
        return None;
    }
    let mut next = latest.clone();
    next.number += 1;
    next.owners[shard as usize] = to;
    Some(next)
}

/// The number of shards that a group can still take.
struct Quota {
    group: GroupId,
    free: usize,
}

/// Spreads the shards evenly over `groups`. A shard is unavailable while it moves, so as few as
/// possible change their owner.
fn rebalance(owners: &mut [GroupId], groups: &[GroupId]) {
    let mut quotas = quotas(owners, groups);

    // A shard stays with its owner, unless that group has left or is full.
    let mut moving = Vec::new();
    for (shard, owner) in owners.iter().enumerate() {
        match quotas.iter_mut().find(|quota| quota.group == *owner && quota.free > 0) {
            Some(quota) => quota.free -= 1,
            None => moving.push(shard),
        }
    }
    // The other shards fill the remaining places.
    for shard in moving {
        let quota = quotas.iter_mut().find(|quota| quota.free > 0);
        let quota = quota.expect("the quotas add up to all shards");
        quota.free -= 1;
        owners[shard] = quota.group;
    }
}

/// If the shards do not divide evenly, some groups get one more. These are the groups that have the
/// most shards now, because each of them then gives away one shard less.
fn quotas(old_owners: &[GroupId], groups: &[GroupId]) -> Vec<Quota> {
    let load = |group: GroupId| old_owners.iter().filter(|owner| **owner == group).count();
    let per_group = old_owners.len() / groups.len();
    let remainder = old_owners.len() % groups.len();

    let mut quotas: Vec<Quota> =
        groups.iter().map(|&group| Quota { group, free: per_group }).collect();
    quotas.sort_by_cached_key(|quota| (Reverse(load(quota.group)), quota.group));
    for quota in &mut quotas[..remainder] {
        quota.free += 1;
    }
    quotas
}
