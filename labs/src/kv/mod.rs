//! The key/value lab. A student implements [`Store`], and [`KvLab`] runs it on the student's Raft.

mod checks;
mod node;
pub mod service;

use std::any::type_name;
use std::fmt;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::OpId;

pub use node::{KvLab, StoreContext};

/// The state machine of one server (Ongaro and Ousterhout 2014, section 8).
///
/// A crash drops the value. Raft then passes its snapshot and its commands to a new one.
pub trait Store: Sized + Serialize + 'static {
    /// An empty store. If `snapshot_every` is set, the store must take a snapshot at least once in
    /// that many entries.
    fn new(snapshot_every: Option<u64>) -> Self;

    /// A client asks this server. A repeated request has the same `id`.
    fn on_request(&mut self, ctx: &mut StoreContext<'_>, id: OpId, op: Operation);

    /// Raft has committed a command.
    fn on_command(&mut self, ctx: &mut StoreContext<'_>, index: u64, command: String);

    /// Raft has a snapshot that replaces all commands up to `index`.
    fn on_snapshot(&mut self, ctx: &mut StoreContext<'_>, index: u64, data: String);
}

/// A client's request. A missing key has the empty string as its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    /// Returns the value of a key.
    Get {
        /// The key.
        key: String,
    },
    /// Replaces the value of a key.
    Put {
        /// The key.
        key: String,
        /// The new value.
        value: String,
    },
    /// Extends the value of a key.
    Append {
        /// The key.
        key: String,
        /// The text to add at the end.
        value: String,
    },
}

/// The result of an [`Operation`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    /// The result of a get.
    Value(String),
    /// The result of a put or an append.
    Done,
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Operation::Get { key } => write!(f, "get {key}"),
            Operation::Put { key, value } => write!(f, "put {key} {value:?}"),
            Operation::Append { key, value } => write!(f, "append {key} {value:?}"),
        }
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Value(value) => write!(f, "{value:?}"),
            Reply::Done => f.write_str("done"),
        }
    }
}

/// Turns a command or a snapshot into JSON text.
///
/// # Panics
/// If a map has a key that JSON does not allow. Strings, numbers and `NodeId` are allowed.
#[track_caller]
pub fn encode<T: Serialize>(value: &T) -> String {
    match serde_json::to_string(value) {
        Ok(text) => text,
        Err(error) => panic!("cannot encode a `{}`: {error}", type_name::<T>()),
    }
}

/// Reads the text of [`encode`].
///
/// # Panics
/// If the text is not a `T`.
#[track_caller]
pub fn decode<T: DeserializeOwned>(text: &str) -> T {
    match serde_json::from_str(text) {
        Ok(value) => value,
        Err(error) => panic!("{text:?} is not a `{}`: {error}", type_name::<T>()),
    }
}
