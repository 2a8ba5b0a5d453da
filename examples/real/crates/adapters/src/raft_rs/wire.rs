//! The crate's protobuf types as messages and records.

use std::fmt;

use raft::eraftpb::{self, MessageType::*};
use seedbed::message_kinds;
use seedbed::prelude::*;
use seedbed_sim::codec;
use serde::de::Error as _;

/// Serializes a protobuf value as its bytes. [`Foreign`] is slower, and cannot be read from a disk.
#[derive(Clone, Debug)]
pub struct Proto<M>(pub M);

impl<M: protobuf::Message> Serialize for Proto<M> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0.write_to_bytes().expect("no field is required"))
    }
}

impl<'de, M: protobuf::Message> Deserialize<'de> for Proto<M> {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes: Vec<u8> = codec::bytes::deserialize(deserializer)?;
        M::parse_from_bytes(&bytes).map(Proto).map_err(D::Error::custom)
    }
}

impl Message for Proto<eraftpb::Message> {
    message_kinds!(|message| message.0.msg_type => {
        MsgRequestPreVote => "pre-vote",
        MsgRequestPreVoteResponse => "pre-vote-reply",
        MsgRequestVote => "vote",
        MsgRequestVoteResponse => "vote-reply",
        MsgAppend => "append",
        MsgAppendResponse => "append-reply",
        MsgHeartbeat => "heartbeat",
        MsgHeartbeatResponse => "heartbeat-reply",
        MsgReadIndex => "read-index",
        MsgReadIndexResp => "read-index-reply",
        MsgSnapshot => "snapshot",
        _ => "transfer",
    });

    /// Protobuf's own `Debug` would print all bytes of the entries.
    fn describe(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Proto(message) = self;
        let is_read = matches!(message.msg_type, MsgReadIndex | MsgReadIndexResp);
        let context = if is_read { &message.entries[0].data } else { &message.context };
        let fields = [
            ("term", message.term),
            ("read", codec::decode(context).unwrap_or(0)),
            ("index", message.index),
            ("entries", if is_read { 0 } else { message.entries.len() as u64 }),
            ("snapshot", message.get_snapshot().get_metadata().index),
            ("commit", message.commit),
        ];
        let used = fields.iter().filter(|(_, value)| *value > 0);
        let texts: Vec<String> = used.map(|(name, value)| format!("{name} {value}")).collect();
        write!(f, "{}{}", texts.join(", "), if message.reject { ", rejected" } else { "" })
    }
}
