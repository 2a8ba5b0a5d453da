//! The messages of the sharded store.

use std::fmt;

use seedbed_common::words::{bracketed, count};
use seedbed_raft as raft;
use seedbed_services::kv::ShardConfig;
use seedbed_sim::{Message, NodeId, OpId};
use serde::{Deserialize, Serialize};

use super::machine::{CallResult, Shard, ShardCall, ShardMove};
use crate::multi_raft::{Envelope, GroupId};

/// The messages of the sharded store.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum ShardedMessage {
    /// A message between two replicas of a group.
    Raft(GroupId, #[message(embedded = "raft")] raft::Message),
    /// A request to a group. A follower forwards it to its leader once.
    ToGroup(#[message(flatten)] Envelope<GroupId, ShardRequest>),
    /// To a router: the answer to `call` or `confirm`.
    Result {
        /// The group that answers.
        group: GroupId,
        /// The client's operation.
        id: OpId,
        /// The part of the operation that is answered: the shard of a `call`, or the group of a
        /// `confirm`.
        part: u32,
        /// The result for that part.
        result: CallResult,
    },
    /// The answer to `poll`, for the receiver's router and for the groups that it leads.
    Config(ShardConfig),
}

/// A request to a group.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum ShardRequest {
    /// From a router: a client's operation.
    Call(ShardCall),
    /// To the configuration service: asks for the configuration `number`, or else the latest one.
    Poll { reply_to: NodeId, number: Option<u64> },
    /// From a router, for `settle`: asks for a result once the group has completed all moves of a
    /// configuration.
    Confirm { router: NodeId, id: OpId, config_number: u64 },
    /// From the old owner of a shard to the new one: the data.
    InstallShard(ShardMove, Shard),
    /// From the new owner to the old one: the data is committed, so the old copy can go.
    DeleteShard(ShardMove),
}

impl fmt::Display for ShardedMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ShardedMessage::Raft(group, message) => {
                write!(f, "group {group}, ")?;
                message.describe(f)
            }
            ShardedMessage::ToGroup(envelope) => envelope.request.describe_for(envelope.address, f),
            ShardedMessage::Result { group, id, result: CallResult::Done(result), .. } => {
                write!(f, "{id}, from group {group}, {result}")
            }
            ShardedMessage::Result { group, id, part, result: CallResult::WrongGroup } => {
                write!(f, "{id}, group {group} does not serve shard {part}")
            }
            ShardedMessage::Config(config) => {
                write!(f, "configuration {}, owners {}", config.number, bracketed(&config.owners))
            }
        }
    }
}

impl ShardRequest {
    fn describe_for(&self, group: GroupId, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ShardRequest::Call(call) => {
                write!(f, "{}, to group {group}, {}", call.id, call.op)
            }
            ShardRequest::Poll { number: Some(number), .. } => write!(f, "configuration {number}"),
            ShardRequest::Poll { number: None, .. } => f.write_str("latest configuration"),
            ShardRequest::Confirm { id, config_number, .. } => {
                write!(f, "{id}, to group {group}, configuration {config_number}")
            }
            ShardRequest::InstallShard(shard_move, shard) => {
                write!(f, "{shard_move}, {}", count(shard.keys.iter().count(), "key", "keys"))
            }
            ShardRequest::DeleteShard(shard_move) => write!(f, "{shard_move}"),
        }
    }
}

impl fmt::Display for ShardMove {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ShardMove { config_number, shard, from, to } = self;
        write!(f, "shard {shard}, group {from} to group {to}, configuration {config_number}")
    }
}
