//! The replicated state of a group: its configuration, and the shards that it holds.

use seedbed_common::planted;
use seedbed_common::services::kv::{Keys, KvOp, KvRet, Sessions, ShardConfig};
use seedbed_raft::multi::{GroupId, GroupMachine};
use seedbed_sim::{NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use super::{Bug, ShardedParams, config};

/// The number of a shard, from 0.
pub(super) type ShardId = u32;

/// A client operation on one shard, or on the configuration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ShardCall {
    pub(super) id: OpId,
    /// The host that routes the operation.
    pub(super) router: NodeId,
    pub(super) shard: ShardId,
    pub(super) op: KvOp,
}

/// The data that moves between groups.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Shard {
    keys: Keys,
    sessions: Sessions,
}

/// The move of a shard in one configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ShardMove {
    pub(super) number: u64,
    pub(super) shard: ShardId,
    pub(super) from: GroupId,
    pub(super) to: GroupId,
}

/// An entry of a group's log.
#[derive(Debug, Serialize, Deserialize)]
pub enum ShardCommand {
    Call(ShardCall),
    /// The next configuration, for the group with this number.
    Adopt(GroupId, ShardConfig),
    Install(ShardMove, Shard),
    Delete(ShardMove),
}

#[derive(Clone, Debug)]
pub enum ShardEffect {
    /// The result is `None` if the group does not serve the shard.
    Called(ShardCall, Option<KvRet>),
    Adopted,
    Installed(ShardMove),
    Deleted(ShardMove),
}

/// The state machine of a group.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ShardStore {
    /// The latest configuration that this group has adopted.
    pub(super) config: ShardConfig,
    /// The shards that this group serves or sends.
    pub(super) shards: VecMap<ShardId, Shard>,
    /// The incomplete moves of `config`, in both directions.
    pub(super) moves: VecMap<ShardId, ShardMove>,
    /// All configurations, in group 0. The list is empty until the first operator request.
    history: Vec<ShardConfig>,
    /// The sessions of the operators, in group 0.
    operators: Sessions,
}

impl GroupMachine for ShardStore {
    type Command = ShardCommand;
    type Effect = ShardEffect;
    type Options = ShardedParams;

    fn apply(&mut self, command: ShardCommand, params: &ShardedParams) -> Option<ShardEffect> {
        match command {
            ShardCommand::Call(call) => {
                let result = self.call(&call, params);
                // An outdated duplicate has no result, and gets no answer.
                let is_mine = matches!(call.op, KvOp::Configure(_)) || self.serves(call.shard);
                (result.is_some() || !is_mine).then_some(ShardEffect::Called(call, result))
            }
            ShardCommand::Adopt(me, next) if self.can_adopt(&next) => {
                self.adopt(me, next);
                Some(ShardEffect::Adopted)
            }
            ShardCommand::Install(change, mut shard) => {
                let is_due = self.complete(change);
                let is_current = change.number == self.config.number;
                planted!(in params.bug, InstalledTwice => let is_due = is_current);
                planted!(in params.bug, SessionsNotMoved => shard.sessions = Sessions::default());
                self.shards.extend(is_due.then_some((change.shard, shard)));
                is_due.then_some(ShardEffect::Installed(change))
            }
            ShardCommand::Delete(change) => {
                let is_due = self.complete(change);
                planted!(in params.bug, LateDelete => let is_due = true);
                self.shards.retain(|shard, _| !is_due || *shard != change.shard);
                is_due.then_some(ShardEffect::Deleted(change))
            }
            ShardCommand::Adopt(..) => None,
        }
    }
}

impl ShardStore {
    /// The configuration with this number, or the latest one. Only group 0 knows them.
    pub(super) fn lookup(
        &self,
        number: Option<u64>,
        params: &ShardedParams,
    ) -> Option<ShardConfig> {
        let initial = if self.history.is_empty() { config::initial(params) } else { Vec::new() };
        let mut all = initial.iter().chain(&self.history);
        match number {
            Some(number) => all.nth(number as usize).cloned(),
            None => all.next_back().cloned(),
        }
    }

    pub(super) fn serves(&self, shard: ShardId) -> bool {
        self.shards.contains_key(&shard) && !self.moves.contains_key(&shard)
    }

    pub(super) fn can_adopt(&self, next: &ShardConfig) -> bool {
        self.moves.is_empty() && next.number == self.config.number + 1
    }

    /// Whether this group has completed its side of a move.
    pub(super) fn has_completed(&self, change: ShardMove) -> bool {
        self.config.number >= change.number && self.moves.get(&change.shard) != Some(&change)
    }

    /// Returns false if the move is not the open one of its shard.
    fn complete(&mut self, change: ShardMove) -> bool {
        self.moves.get(&change.shard) == Some(&change) && self.moves.remove(&change.shard).is_some()
    }

    fn adopt(&mut self, me: GroupId, next: ShardConfig) {
        for (shard, &to) in (0..).zip(&next.owners) {
            let from = self.config.owners.get(shard as usize).copied().unwrap_or_default();
            if from == 0 && to == me {
                self.shards.insert(shard, Shard::default());
            } else if from != 0 && (from == me) != (to == me) {
                self.moves.insert(shard, ShardMove { number: next.number, shard, from, to });
            }
        }
        self.config = next;
    }

    fn call(&mut self, call: &ShardCall, params: &ShardedParams) -> Option<KvRet> {
        if let KvOp::Configure(op) = &call.op {
            if self.history.is_empty() {
                self.history = config::initial(params);
            }
            let execute = || config::execute(&mut self.history, op, params);
            return once(&mut self.operators, call.id, execute);
        }
        let serves = self.serves(call.shard);
        planted!(in params.bug, OwnerCheckedOnArrival => let serves = true);
        let Shard { keys, sessions } = self.shards.get_mut(&call.shard).filter(|_| serves)?;
        if call.op.is_read() {
            return Some(keys.read(&call.op));
        }
        once(sessions, call.id, || keys.apply(&call.op))
    }
}

/// Executes an operation unless it is a duplicate. An outdated duplicate has no result.
fn once(sessions: &mut Sessions, id: OpId, execute: impl FnOnce() -> KvRet) -> Option<KvRet> {
    if sessions.latest(id.client) < Some(id.number) {
        sessions.record(id, 0, execute());
    }
    sessions.cached_reply(id).cloned()
}
