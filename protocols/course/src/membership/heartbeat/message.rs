//! Messages between members.

use std::fmt;

use seedbed_common::words;
use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

/// A member's heartbeat counter, and whether the member has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beat {
    pub(super) member: NodeId,
    /// Only the member itself raises it, so the higher of two counts is the newer one.
    pub(super) count: u64,
    pub(super) has_left: bool,
}

/// Messages between members.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display)]
pub enum HeartbeatMessage {
    /// The counters that the sender knows. The receiver replies with `HeartbeatsReply`.
    Heartbeats(Vec<Beat>),
    /// The counters that the sender knows. Needs no reply.
    HeartbeatsReply(Vec<Beat>),
}

impl HeartbeatMessage {
    pub(super) fn beats(&self) -> &[Beat] {
        match self {
            HeartbeatMessage::Heartbeats(beats) | HeartbeatMessage::HeartbeatsReply(beats) => beats,
        }
    }
}

impl fmt::Display for HeartbeatMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&words::list(self.beats()))
    }
}

impl fmt::Display for Beat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.has_left { "left at" } else { "at" };
        write!(f, "{} {verb} count {}", self.member, self.count)
    }
}
