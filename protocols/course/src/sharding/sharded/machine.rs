//! The state machine that Raft replicates in each group.
//!
//! Client operations, new configurations and shard moves all go through the same log. All replicas
//! of a group therefore agree on whether an operation came before or after a shard left.

use seedbed_common::planted;
use seedbed_services::kv::{Keys, KvOp, KvRet, Sessions, ShardConfig, ShardOp};
use seedbed_sim::{NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use super::{Bug, ShardedParams, config};
use crate::multi_raft::{GroupId, GroupMachine};

/// The number of a shard, from 0.
pub(super) type ShardId = u32;

/// A client operation on one shard, or on the configuration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ShardCall {
    /// It stays the same in every attempt, even at another group.
    pub(super) id: OpId,
    /// The host that routes the operation, and receives its result.
    pub(super) router: NodeId,
    pub(super) shard: ShardId,
    pub(super) op: KvOp,
}

/// A group's answer to a call.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum CallResult {
    /// The group does not serve the shard, and has not executed the operation.
    WrongGroup,
    /// The group has executed the operation, now or in an earlier attempt.
    Done(KvRet),
}

/// The data that moves between groups.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Shard {
    pub(super) keys: Keys,
    /// The latest write of each client to this shard, with its result. A client whose reply was
    /// lost repeats its request at the new owner, so the sessions must move with the keys.
    pub(super) sessions: Sessions,
}

/// The move of a shard in one configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ShardMove {
    /// A shard can take the same way several times. This number tells the moves apart.
    pub(super) config_number: u64,
    pub(super) shard: ShardId,
    pub(super) from: GroupId,
    pub(super) to: GroupId,
}

/// An entry of a group's log. The log may contain any of them more than once.
#[derive(Debug, Serialize, Deserialize)]
pub enum ShardCommand {
    Call(ShardCall),
    /// The next configuration. The state machine learns its own `group` from this entry.
    Adopt {
        group: GroupId,
        config: ShardConfig,
    },
    Install(ShardMove, Shard),
    Delete(ShardMove),
}

/// The result of an applied entry. The leader reacts to it.
#[derive(Clone, Debug)]
pub enum ShardEffect {
    Called { call: ShardCall, result: CallResult },
    Adopted,
    Installed(ShardMove),
    Deleted(ShardMove),
}

/// The state machine of a group. `shards` and `moves` together give the state of each shard:
///
/// | | not in `moves` | in `moves` |
/// |---|---|---|
/// | in `shards` | served | leaving |
/// | not in `shards` | at another group | arriving |
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ShardStore {
    /// The latest configuration that this group has adopted.
    pub(super) config: ShardConfig,
    pub(super) shards: VecMap<ShardId, Shard>,
    /// The moves of `config` that this group has not completed, in both directions.
    pub(super) moves: VecMap<ShardId, ShardMove>,
    /// In the configuration service: all configurations, by number. The list is empty until the
    /// first operator request.
    history: Vec<ShardConfig>,
    /// In the configuration service: the latest request of each operator, with its result.
    operators: Sessions,
}

impl GroupMachine for ShardStore {
    type Command = ShardCommand;
    type Effect = ShardEffect;
    type Options = ShardedParams;

    fn apply(&mut self, command: ShardCommand, params: &ShardedParams) -> Option<ShardEffect> {
        match command {
            ShardCommand::Call(call) => self.apply_call(call, params),
            ShardCommand::Adopt { group, config } => self.apply_adopt(group, config),
            ShardCommand::Install(shard_move, shard) => {
                self.apply_install(shard_move, shard, params)
            }
            ShardCommand::Delete(shard_move) => self.apply_delete(shard_move, params),
        }
    }
}

impl ShardStore {
    /// Whether this group executes operations on the shard. At most one group does so at a time:
    /// the old owner stops before it sends the shard, and the new one starts when it has it.
    pub(super) fn serves(&self, shard: ShardId) -> bool {
        self.shards.contains_key(&shard) && !self.moves.contains_key(&shard)
    }

    /// A group takes configurations one at a time, and only after it has completed all moves of the
    /// previous one. Otherwise it could be asked to pass on a shard that it does not have yet.
    pub(super) fn can_adopt(&self, next: &ShardConfig) -> bool {
        self.moves.is_empty() && next.number == self.config.number + 1
    }

    /// Whether this group has completed its side of a move.
    pub(super) fn has_completed_move(&self, shard_move: ShardMove) -> bool {
        self.config.number >= shard_move.config_number && !self.is_open(shard_move)
    }

    /// A group is done with a configuration once it has finished its moves, or adopted a later one.
    pub(super) fn has_completed_config(&self, number: u64) -> bool {
        let has_later_config = self.config.number > number;
        let has_finished_moves = self.config.number == number && self.moves.is_empty();
        has_later_config || has_finished_moves
    }

    /// In the configuration service: the configuration `number`, or else the latest one.
    pub(super) fn find_config(
        &self,
        number: Option<u64>,
        params: &ShardedParams,
    ) -> Option<ShardConfig> {
        let initial;
        let history = if self.history.is_empty() {
            initial = config::initial(params);
            &initial
        } else {
            &self.history
        };
        match number {
            Some(number) => history.get(number as usize).cloned(),
            None => history.last().cloned(),
        }
    }

    fn is_open(&self, shard_move: ShardMove) -> bool {
        self.moves.get(&shard_move.shard) == Some(&shard_move)
    }

    /// A call has committed. A duplicate whose client has moved on has no effect, and no answer.
    fn apply_call(&mut self, call: ShardCall, params: &ShardedParams) -> Option<ShardEffect> {
        if let KvOp::Configure(op) = &call.op {
            let result = CallResult::Done(self.configure(call.id, op, params)?);
            return Some(ShardEffect::Called { call, result });
        }
        // The leader served the shard when it appended the call. But a new configuration may have
        // been ahead of the call in the log, and the new owner would miss this write.
        if !self.serves(call.shard) {
            planted!(in params.bug, OwnerCheckedOnArrival => {
                return self.execute_without_owning(call)
            });
            return Some(ShardEffect::Called { call, result: CallResult::WrongGroup });
        }
        let result = CallResult::Done(self.execute(&call)?);
        Some(ShardEffect::Called { call, result })
    }

    /// Executes a client's operation on its shard.
    pub(super) fn execute(&mut self, call: &ShardCall) -> Option<KvRet> {
        let Shard { keys, sessions } = self.shards.get_mut(&call.shard)?;
        // A repeated read does no harm, so reads need no session.
        if call.op.is_read() {
            return Some(keys.read(&call.op));
        }
        execute_once(sessions, call.id, || keys.apply(&call.op))
    }

    /// Executes an operator's request in the configuration service.
    fn configure(&mut self, id: OpId, op: &ShardOp, params: &ShardedParams) -> Option<KvRet> {
        if self.history.is_empty() {
            self.history = config::initial(params);
        }
        execute_once(&mut self.operators, id, || config::execute(&mut self.history, op, params))
    }

    /// Step 1 of a move: the group adopts the next configuration. At this position of its log, it
    /// stops serving the shards that it loses. The other shards stay available.
    fn apply_adopt(&mut self, me: GroupId, next: ShardConfig) -> Option<ShardEffect> {
        if !self.can_adopt(&next) {
            return None;
        }
        for (shard, &to) in (0..).zip(&next.owners) {
            match config::owner_of(&self.config, shard) {
                // The first owner of a shard has nothing to wait for.
                None if to == me => {
                    self.shards.insert(shard, Shard::default());
                }
                Some(from) if from != to && (from == me || to == me) => {
                    let shard_move = ShardMove { config_number: next.number, shard, from, to };
                    let previous = self.moves.insert(shard, shard_move);
                    assert!(previous.is_none(), "a shard has at most one open move");
                }
                None | Some(_) => {}
            }
        }
        self.config = next;
        Some(ShardEffect::Adopted)
    }

    /// Step 3 of a move: the new owner stores the shard, and serves it from this entry on.
    fn apply_install(
        &mut self,
        shard_move: ShardMove,
        shard: Shard,
        params: &ShardedParams,
    ) -> Option<ShardEffect> {
        planted!(in params.bug, SessionsNotMoved => let shard = shard.without_sessions());
        // A second copy would undo all writes since the first one.
        if !self.is_open(shard_move) {
            planted!(in params.bug, InstalledTwice => return self.install_again(shard_move, shard));
            return None;
        }
        self.moves.remove(&shard_move.shard);
        self.shards.insert(shard_move.shard, shard);
        Some(ShardEffect::Installed(shard_move))
    }

    /// Step 4 of a move: the old owner deletes its copy.
    fn apply_delete(
        &mut self,
        shard_move: ShardMove,
        params: &ShardedParams,
    ) -> Option<ShardEffect> {
        // The message may belong to an earlier move, and the shard may have come back since.
        if !self.is_open(shard_move) {
            planted!(in params.bug, LateDelete => return self.delete_again(shard_move));
            return None;
        }
        self.moves.remove(&shard_move.shard);
        self.shards.remove(&shard_move.shard);
        Some(ShardEffect::Deleted(shard_move))
    }
}

/// Executes an operation, unless it is a duplicate. A duplicate of the client's latest operation
/// gets the recorded result, and an older one gets `None`.
fn execute_once(
    sessions: &mut Sessions,
    id: OpId,
    execute: impl FnOnce() -> KvRet,
) -> Option<KvRet> {
    let is_new = sessions.latest(id.client).is_none_or(|latest| latest < id.number);
    if is_new {
        // Sessions never expire here, so their time does not matter.
        let time_ns = 0;
        sessions.record(id, time_ns, execute());
    }
    sessions.cached_reply(id).cloned()
}
