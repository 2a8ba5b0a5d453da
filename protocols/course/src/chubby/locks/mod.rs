//! The `locks` service: advisory locks and small files, and a store that the locks guard.
//!
//! Each client has a *session* on the host that it contacts. Its locks and ephemeral files last as
//! long as that session. A client must therefore stay with one host, and does not retry.

mod checks;
pub(crate) mod invariants;
mod workload;

use std::fmt;

use seedbed_common::words::bracketed;
use seedbed_common::{CheckKind, Content, TestableService, WorkloadKind, service};
use seedbed_sim::{NodeId, Target};
use serde::{Deserialize, Serialize};

service!(
    /// The `locks` service.
    pub Locks = "locks": LocksOp => LocksRet, item = SessionEvent, display
);

/// A fencing token. Each acquisition of any lock gets a higher one.
pub type Token = u64;

/// A client operation. In scripts: `{"write": ["config", "v1"]}`. Files have flat names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LocksOp {
    /// Opens a session if necessary, and returns once it has a valid lease.
    KeepAlive,
    /// Tries to lock a file exclusively, and creates the file if it is missing.
    Acquire(String),
    /// Like `Acquire`, but other sessions may hold the lock in shared mode too.
    AcquireShared(String),
    /// Releases a lock. It is refused unless the session still holds it with this token.
    Release(String, Token),
    /// Returns the content of a file. A missing file is empty.
    Read(String),
    /// Replaces the content of a file.
    Write(String, Content),
    /// Replaces the content if it is the expected one: (file, expected, new).
    Swap(String, Content, Content),
    /// Like `Write`, but the file ends with the session.
    WriteEphemeral(String, Content),
    /// Deletes a file. It is refused while another session holds its lock.
    Delete(String),
    /// Lists the files whose names have this prefix.
    List(String),
    /// Subscribes the session to changes of the files with this prefix.
    Watch(String),
    /// Writes to the resource that this lock guards, in the guarded store.
    Store(String, Token),
}

/// The result of a completed operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LocksRet {
    /// The operation succeeded.
    Done,
    /// Nothing has changed.
    Refused,
    /// The session holds the lock.
    Token(Token),
    /// The content of a file.
    Content(Content),
    /// Whether a `Swap` has found the expected content.
    Swapped(bool),
    /// File names, in order.
    Listed(Vec<String>),
    /// The position of the write among all writes to the guarded store, from 1.
    Stored(u64),
}

/// An event that a session delivers to its application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum SessionEvent {
    /// A watched file has changed.
    Changed(String),
    /// There is a new master, so changes may have been missed.
    FailedOver,
    /// The session has ended, and has lost its locks.
    Expired,
}

impl LocksOp {
    /// The file whose content this operation reads or can change.
    fn file(&self) -> Option<&String> {
        if let LocksOp::Read(name) = self { Some(name) } else { self.written_file() }
    }

    /// The file whose content this operation can change. Taking a lock changes no content.
    pub(crate) fn written_file(&self) -> Option<&String> {
        match self {
            LocksOp::Write(name, _)
            | LocksOp::Swap(name, ..)
            | LocksOp::WriteEphemeral(name, _)
            | LocksOp::Delete(name) => Some(name),
            _ => None,
        }
    }
}

impl fmt::Display for LocksOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LocksOp::KeepAlive => f.write_str("keep the session alive"),
            LocksOp::Acquire(name) => write!(f, "acquire {name}"),
            LocksOp::AcquireShared(name) => write!(f, "acquire {name} in shared mode"),
            LocksOp::Release(name, token) => write!(f, "release {name} with token {token}"),
            LocksOp::Read(name) => write!(f, "read {name}"),
            LocksOp::Write(name, content) => write!(f, "write {name} {content}"),
            LocksOp::Swap(name, old, new) => write!(f, "swap {name} from {old} to {new}"),
            LocksOp::WriteEphemeral(name, content) => write!(f, "write ephemeral {name} {content}"),
            LocksOp::Delete(name) => write!(f, "delete {name}"),
            LocksOp::List(prefix) => write!(f, "list {prefix}*"),
            LocksOp::Watch(prefix) => write!(f, "watch {prefix}*"),
            LocksOp::Store(lock, token) => write!(f, "store under {lock} with token {token}"),
        }
    }
}

impl fmt::Display for LocksRet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LocksRet::Done => f.write_str("done"),
            LocksRet::Refused => f.write_str("refused"),
            LocksRet::Token(token) => write!(f, "token {token}"),
            LocksRet::Content(content) => write!(f, "{content}"),
            LocksRet::Swapped(true) => f.write_str("swapped"),
            LocksRet::Swapped(false) => f.write_str("not swapped"),
            LocksRet::Listed(names) => write!(f, "files {}", bracketed(names)),
            LocksRet::Stored(position) => write!(f, "stored as write {position}"),
        }
    }
}

impl fmt::Display for SessionEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SessionEvent::Changed(name) => write!(f, "a change of {name}"),
            SessionEvent::FailedOver => f.write_str("a fail-over of the master"),
            SessionEvent::Expired => f.write_str("the expiry of a session"),
        }
    }
}

impl TestableService for Locks {
    const ABOUT: &'static str = "locks with fencing tokens, and small files";
    const IS_READ: Option<fn(&Self::Op) -> bool> =
        Some(|op| matches!(op, LocksOp::Read(_) | LocksOp::List(_)));
    const EXAMPLES: &'static [&'static str] =
        &["acquire leader", "release leader 1", "write config v#", "read config"];

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![workload::locks()]
    }

    fn final_operations(_: &[NodeId]) -> Vec<(LocksOp, Target)> {
        vec![(LocksOp::Read("file1".into()), Target::Leader)]
    }

    fn checks() -> Vec<CheckKind<Self>> {
        checks::all()
    }
}
