//! The messages between the libraries, the cell and the guarded store.

use std::fmt;
use std::time::Duration;

use seedbed_common::words::duration;
use seedbed_raft::{self as raft, Term};
use seedbed_sim::{Message, OpId};
use serde::{Deserialize, Serialize};

use crate::chubby::cell::SessionId;
use crate::chubby::locks::{LocksOp, LocksRet, Token};
use crate::multi_raft::{Envelope, GroupId};

/// The messages of Chubby.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum ChubbyMessage {
    /// Between the replicas of the cell.
    Raft(GroupId, #[message(embedded = "raft")] raft::Message),
    /// A request of a session. A replica that is not the master forwards it once.
    ToMaster(#[message(flatten)] Envelope<SessionId, SessionRequest>),
    /// From the master to the library that has this session.
    ToLibrary(SessionId, #[message(flatten)] SessionReply),
    /// A write to the guarded store.
    Store {
        /// The client's operation.
        id: OpId,
        /// The lock that guards the resource.
        lock: String,
        /// The token with which the client has acquired the lock.
        token: Token,
    },
    /// The guarded store's reply.
    StoreReply {
        /// The client's operation.
        id: OpId,
        /// The position of the write, or a refusal.
        ret: LocksRet,
    },
}

/// From a library to the master.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum SessionRequest {
    /// Opens the session or extends its lease.
    KeepAlive(KeepAlive),
    /// An operation with its number in the session. A repeated call has the same number.
    Call { number: u64, op: LocksOp },
}

/// A request for a longer lease (section 2.8).
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct KeepAlive {
    /// The time of sending, on the library's clock. The master only copies it into its reply.
    pub sent: Duration,
    /// The master may hold the request for this long. The library's lease is nearly over by then.
    pub wait: Duration,
    /// Confirms all notices up to this one.
    pub seen: NoticeId,
}

/// From the master to a library.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum SessionReply {
    /// The new lease, if the master extends it, and all unconfirmed notices up to `last`.
    Lease { grant: Option<LeaseGrant>, last: NoticeId, notices: Vec<Notice> },
    /// The result of the call with this number.
    Result { number: u64, ret: LocksRet, cacheable: Option<CachePermit> },
    /// The cell has ended the session.
    Expired,
}

/// A lease that ends at `sent + held + length` on the library's clock.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct LeaseGrant {
    /// A copy of [`KeepAlive::sent`].
    pub sent: Duration,
    /// How long the master has held the request.
    pub held: Duration,
    /// How long the lease lasts after the master's reply.
    pub length: Duration,
}

/// Allows a library to cache the result of a read (section 2.7).
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct CachePermit {
    /// The session's last notice at the time of the read. A later notice may invalidate the result.
    pub last_notice: NoticeId,
    /// The cell's version at the time of the read. Only the invariant `caches-current` uses it.
    pub version: u64,
}

/// A message that the master repeats until the library confirms it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Notice {
    /// The library must drop this file from its cache (section 2.7).
    Invalidate(String),
    /// An event for the application: this watched file has changed (section 2.5).
    Changed(String),
}

/// A position in the notices of one session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NoticeId {
    /// The master's epoch. A library that has not heard from any master sends 0.
    pub epoch: Term,
    /// The number of notices so far in this epoch.
    pub number: u64,
}

impl fmt::Display for ChubbyMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Raft(_, message) => message.describe(f),
            Self::ToMaster(envelope) => {
                write!(f, "session {}, {}", envelope.address, envelope.request)
            }
            Self::ToLibrary(session, SessionReply::Expired) => write!(f, "session {session}"),
            Self::ToLibrary(session, reply) => write!(f, "session {session}, {reply}"),
            Self::Store { id, lock, token } => write!(f, "{id}, lock {lock}, token {token}"),
            Self::StoreReply { id, ret } => write!(f, "{id}, {ret}"),
        }
    }
}

impl fmt::Display for SessionRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::KeepAlive(KeepAlive { wait, seen, .. }) => {
                if wait.is_zero() {
                    f.write_str("wants an immediate reply")?;
                } else {
                    write!(f, "hold for {}", duration(*wait))?;
                }
                if seen.epoch > 0 {
                    write!(f, ", epoch {}", seen.epoch)?;
                }
                if seen.number > 0 {
                    write!(f, ", acknowledges notification {}", seen.number)?;
                }
                Ok(())
            }
            Self::Call { number, op } => write!(f, "{op}, call {number}"),
        }
    }
}

impl fmt::Display for SessionReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lease { grant, last, notices } => {
                for notice in notices {
                    match notice {
                        Notice::Invalidate(name) => write!(f, "invalidate {name}, ")?,
                        Notice::Changed(name) => write!(f, "{name} has changed, ")?,
                    }
                }
                match grant {
                    Some(grant) => write!(f, "lease of {}", duration(grant.length))?,
                    None => f.write_str("not extended")?,
                }
                write!(f, ", epoch {}", last.epoch)
            }
            Self::Result { number, ret, cacheable } => {
                let permit = if cacheable.is_some() { ", cacheable" } else { "" };
                write!(f, "{ret}, call {number}{permit}")
            }
            Self::Expired => Ok(()),
        }
    }
}
