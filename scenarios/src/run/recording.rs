//! The trace of a run, and its per-event digests for `replay`.

use serde::{Deserialize, Serialize};

/// The amount of detail that a run records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TraceLevel {
    /// Only the final digest and the counters.
    #[default]
    Off,
    /// The digest after each event.
    Digests,
    /// Digests and trace lines.
    Full,
}

/// The recorded digests and trace of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Recording {
    /// The digest after each event: `digests[0]` is that of event 1.
    pub digests: Vec<u64>,
    /// Everything that happened, in order; empty unless the level was [`TraceLevel::Full`].
    pub lines: Vec<TraceLine>,
}

/// One line of `run --trace FILE`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TraceLine {
    /// The event number, from 1. It is 0 before the first event.
    pub event: u64,
    /// The virtual time, in nanoseconds.
    pub time_ns: u64,
    /// The host or client, such as `n1` or `c1`. `None` for global events.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub host: Option<String>,
    /// The type of the line: `boot`, `sent`, `handled`, `timer-fired`, ...
    pub what: String,
    /// The message's kind, the milestone's or property's name, the fault's kind.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub kind: Option<String>,
    /// The other end of a message.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub peer: Option<String>,
    /// The event that caused this one: the one that sent the message or set the timer.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub cause: Option<u64>,
    /// The details.
    #[serde(skip_serializing_if = "String::is_empty", default)]
    pub text: String,
    /// For a boot: the incarnation of the host, from 1.
    #[serde(skip)]
    pub incarnation: Option<u32>,
    /// For a sent message: whether the network lost it.
    #[serde(skip)]
    pub is_lost: bool,
}
