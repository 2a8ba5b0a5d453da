//! The configuration service: a history of assignments, and their rebalancing.

use std::cmp::Reverse;

use seedbed_common::planted;
use seedbed_common::services::kv::{KvRet, ShardConfig, ShardOp};
use seedbed_raft::multi::GroupId;
use seedbed_sim::VecSet;

use super::{Bug, ShardedParams};

/// The configurations at the start. The first has no groups.
pub(super) fn initial(params: &ShardedParams) -> Vec<ShardConfig> {
    let owners = vec![0; params.shards as usize];
    let mut configs = vec![ShardConfig { number: 0, groups: Vec::new(), owners }];
    execute(&mut configs, &ShardOp::Join((1..=params.joined).collect()), params);
    configs
}

pub(super) fn execute(
    configs: &mut Vec<ShardConfig>,
    op: &ShardOp,
    params: &ShardedParams,
) -> KvRet {
    let latest = &configs[configs.len() - 1];
    let (mut groups, mut owners): (VecSet<GroupId>, _) =
        (latest.groups.iter().copied().collect(), latest.owners.clone());
    match op {
        ShardOp::Join(new) => groups.extend(new.iter().copied()),
        ShardOp::Leave(old) => groups.retain(|group| !old.contains(group)),
        ShardOp::Move(shard, to) if groups.contains(to) => {
            owners[*shard as usize] = *to;
        }
        ShardOp::Move(..) => return KvRet::Refused,
        ShardOp::Query(Some(number)) if *number < latest.number => {
            return KvRet::Config(Box::new(configs[*number as usize].clone()));
        }
        ShardOp::Query(_) | ShardOp::Settle => return KvRet::Config(Box::new(latest.clone())),
    }
    if !matches!(op, ShardOp::Move(..)) {
        // Without any group, the data would have no owner.
        if groups.is_empty() || groups[..] == latest.groups[..] {
            return KvRet::Refused;
        }
        planted!(in params.bug, RebalancedFromScratch => owners.fill(0));
        rebalance(&mut owners, &groups);
    }
    configs.push(ShardConfig { number: latest.number + 1, groups: groups.to_vec(), owners });
    KvRet::Done
}

/// The fullest groups get the larger quotas, so that the fewest shards move.
fn rebalance(owners: &mut [GroupId], groups: &[GroupId]) {
    let load = |group: GroupId| owners.iter().filter(|owner| **owner == group).count();
    let by_load: VecSet<_> = groups.iter().map(|group| (Reverse(load(*group)), *group)).collect();
    let (each, rest) = (owners.len() / groups.len(), owners.len() % groups.len());
    let quota =
        |(rank, (_, group)): (usize, &(_, GroupId))| (*group, each + usize::from(rank < rest));
    let mut room: Vec<(GroupId, usize)> = by_load.iter().enumerate().map(quota).collect();
    let mut take = |wanted: Option<GroupId>| {
        let has_room = |it: &&mut (GroupId, usize)| it.1 > 0 && wanted.is_none_or(|g| g == it.0);
        let (group, left) = room.iter_mut().find(has_room)?;
        *left -= 1;
        Some(*group)
    };
    let kept: Vec<Option<GroupId>> = owners.iter().map(|owner| take(Some(*owner))).collect();
    for (owner, kept) in owners.iter_mut().zip(kept) {
        *owner = kept.or_else(|| take(None)).expect("the quotas add up to all shards");
    }
}
