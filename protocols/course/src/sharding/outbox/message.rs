//! The messages of reservations with an outbox.
//!
//! A transaction over two entities. Each entity logs every message before it reacts.
//!
//! ```text
//! session            origin                   other entity
//!    |-- order -------->|  reserves its keys       |
//!    |                  |-- reserve -------------->|  reserves its keys
//!    |                  |<- reserved --------------|
//!    |<- ended ---------|  applies its writes      |
//!    |                  |-- confirm -------------->|  applies its writes
//!    |                  |<- settled ---------------|
//! ```

use std::fmt;

use seedbed_common::words::bracketed;
use seedbed_raft as raft;
use seedbed_services::kv::Text;
use seedbed_sim::{Message, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::entity::Activity;
use crate::multi_raft::{Envelope, GroupId};
use crate::sharding::transaction::{ReadSet, Share, TxAddress, TxId, describe_values};

/// The messages of reservations with an outbox.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum OutboxMessage {
    /// A message between two replicas of an entity.
    Raft(GroupId, #[message(embedded = "raft")] raft::Message),
    /// A request to an entity. A follower forwards it to its leader once.
    ToGroup(#[message(flatten)] Envelope<TxAddress, EntityRequest>),
    /// To a session: the reply to a read.
    Versions {
        /// The entity that answers.
        group: GroupId,
        /// The transaction that has asked.
        tx: TxId,
        /// The version of each key.
        versions: ReadSet,
    },
    /// To a session: the origin has decided.
    TransactionResult {
        /// The origin.
        group: GroupId,
        /// The transaction that has ended.
        tx: TxId,
        /// Confirmed or cancelled.
        outcome: Activity,
    },
}

/// A request to an entity, on behalf of a transaction.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum EntityRequest {
    /// From a session: reads the current versions. It needs no log entry.
    Read { keys: VecSet<Text> },
    /// A message that the entity logs. A session names the origin itself as the `sender`.
    Logged {
        sender: GroupId,
        #[message(flatten)]
        message: EntityMessage,
    },
}

/// A message that changes an entity. It may arrive more than once, and in any order.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum EntityMessage {
    /// From a session to the origin: the shares of all entities.
    Order(VecMap<GroupId, Share>),
    /// From the origin: the *tentative operation*. It asks the receiver to keep the keys of the
    /// share unchanged until `confirm` or `cancel`.
    Reserve(Share),
    /// The answer to `reserve` if the keys are reserved.
    #[message(accepts = true)]
    Reserved,
    /// The answer to `reserve` if they are not.
    #[message(accepts = false)]
    Refused,
    /// From the origin: applies the reserved writes.
    Confirm,
    /// From the origin: drops the reservation.
    Cancel,
    /// The answer to `confirm` and `cancel`.
    Settled,
}

impl fmt::Display for OutboxMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OutboxMessage::Raft(group, message) => {
                write!(f, "group {group}, ")?;
                message.describe(f)
            }
            OutboxMessage::ToGroup(envelope) => envelope.request.describe_for(envelope.address, f),
            OutboxMessage::Versions { group, tx, versions } => {
                write!(f, "{tx}, from group {group}, {}", describe_values(versions))
            }
            OutboxMessage::TransactionResult { group, tx, outcome } => {
                write!(f, "{tx}, from group {group}, {outcome}")
            }
        }
    }
}

impl EntityRequest {
    fn describe_for(&self, address: TxAddress, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EntityRequest::Read { keys } => write!(f, "{address}, keys {}", bracketed(keys)),
            EntityRequest::Logged { message: EntityMessage::Order(shares), .. } => {
                let writes = shares.values().flat_map(|share| &share.writes);
                let writes = writes.map(|(key, value)| format!("{key} = {value}"));
                write!(f, "{address}, writes {}", bracketed(writes))
            }
            EntityRequest::Logged { message: EntityMessage::Reserve(share), .. } => {
                write!(f, "{address}, {share}")
            }
            EntityRequest::Logged { sender, .. } => write!(f, "{address}, from group {sender}"),
        }
    }
}
