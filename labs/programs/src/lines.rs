//! The lines that a program prints, and the messages between programs.

use std::fmt;

use seedbed_labs::raft::Role;
use seedbed_sim::Message;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum OutputLine {
    Status(StatusLine),
    Send { to: String, body: Map<String, Value> },
    // The Raft lab.
    Started { id: u64, index: Option<u64> },
    Apply { index: u64, command: String },
    ApplySnapshot { index: u64, data: String },
    // The key/value lab.
    Reply { client: String, number: u64, value: Option<String> },
    NotLeader { client: String, number: u64 },
}

#[derive(Debug, Deserialize)]
pub(crate) struct StatusLine {
    pub(crate) role: Role,
    pub(crate) term: u64,
    pub(crate) voted_for: Option<String>,
    pub(crate) commit_index: u64,
    #[serde(default)]
    pub(crate) snapshot_index: u64,
    pub(crate) log_terms: Vec<u64>,
}

/// A message between programs: the text of a JSON object.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub(crate) enum ProgramMessage {
    Message(String),
}

/// Shows the field `type` first, if the message has one.
impl fmt::Display for ProgramMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ProgramMessage::Message(body) = self;
        let mut fields: Map<String, Value> = serde_json::from_str(body).unwrap_or_default();
        let kind = fields.remove("type").map(|kind| kind.to_string().replace('"', ""));
        let others = fields.iter().map(|(name, value)| format!("{name} {value}"));
        f.write_str(&Vec::from_iter(kind.into_iter().chain(others)).join(", "))
    }
}
