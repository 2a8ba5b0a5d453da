//! Messages between masters, chunkservers and clients.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use seedbed_sim::{NodeId, OpId, codec};
use serde::{Deserialize, Serialize};

use super::namespace::{Change, ChunkId, Namespace};
use seedbed_common::Content;
use seedbed_common::services::files::{FileOp, FileRet};

/// Identifies one step of a client operation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CallId {
    pub(super) host: NodeId,
    pub(super) number: u64,
    pub(super) step: u32,
}

/// The format in traces: `n3#1.20/2` is step 2 of operation 20 in the first incarnation of n3.
impl fmt::Debug for CallId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", OpId { client: self.host, number: self.number }, self.step)
    }
}

/// A piece of pushed data. Without `push_piece`, one piece holds all the data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    /// The piece's offset in bytes.
    pub at: u64,
    /// The total length of the data.
    pub of: u64,
    /// The bytes.
    pub content: Content,
}

impl Piece {
    /// Splits `content` into pieces of at most `most` bytes.
    pub(super) fn all_of(content: &Content, most: Option<u64>) -> Vec<Piece> {
        let (of, most) = (content.len(), most.unwrap_or(u64::MAX).max(1));
        if of <= most {
            return vec![Piece { at: 0, of, content: content.clone() }];
        }
        let starts = (0..of).step_by(usize::try_from(most).unwrap_or(usize::MAX));
        starts.map(|at| Piece { at, of, content: content.part(at..at + most) }).collect()
    }

    pub(super) fn is_last(&self) -> bool {
        self.at + self.content.len() >= self.of
    }
}

/// A GFS message. The `u64` after a chunk id is the chunk's version, unless stated otherwise.
#[derive(Clone, Serialize, Deserialize, seedbed_sim::Message)]
#[message(size = GfsMessage::wire_size)]
pub enum GfsMessage {
    /// A client's request to the master.
    Ask(CallId, Request),
    /// The master's reply.
    Told(CallId, Reply),
    /// Reads a range from a replica with at least this version.
    Read(CallId, ChunkId, u64, Range<u64>),
    /// The reply to `Read`: the data and the chunk's length, or `None` without a usable replica.
    Found(CallId, Option<(Content, u64)>),
    /// Data for an upcoming mutation, and the remaining hosts in the forwarding chain.
    Push(CallId, Piece, Vec<NodeId>),
    /// Tells the client that all pushed data has arrived.
    Pushed(CallId),
    /// Asks the primary to write the pushed data at the given offset. `None` means append.
    Change(CallId, ChunkId, u64, Option<u64>),
    /// The reply to `Change`.
    Changed(CallId, Outcome),
    /// Replicates a mutation from the primary to a secondary.
    Apply(Box<Mutation>),
    /// The reply to `Apply`: whether it succeeded.
    Applied(CallId, bool),
    /// The primary sends this to itself to learn when its local write is durable.
    Durable(CallId),
    /// Sets a replica's version. If an `Origin` is given, also creates a missing replica.
    Prepare(ChunkId, u64, Option<Origin>),
    /// The reply to `Prepare`: whether it succeeded, and the chunkserver's clock.
    Prepared(ChunkId, u64, bool, Duration),
    /// Grants a lease. Carries the secondaries, and the lease's start time on the receiver's clock.
    Grant(ChunkId, u64, Duration, Vec<NodeId>),
    /// Accepts a lease.
    Granted(ChunkId, u64),
    /// Revokes a lease.
    Revoke(ChunkId, u64),
    /// Confirms a revocation.
    Revoked(ChunkId, u64),
    /// A chunkserver's heartbeat.
    Beat(Box<ServerHeartbeat>),
    /// Renews the listed leases. Carries their new start time on the receiver's clock.
    Extended(Vec<(ChunkId, u64)>, Duration),
    /// Requests a full report of the chunkserver's replicas.
    TellAll,
    /// Deletes these replicas, unless they have a newer version.
    Discard(Vec<(ChunkId, u64)>),
    /// Tells a chunkserver to clone a chunk from the given host.
    Clone(ChunkId, u64, NodeId),
    /// Requests the piece at this offset for a clone.
    Copy(ChunkId, u64, u64),
    /// The reply to `Copy`: the offset, then the data and the chunk's length if available.
    Copied(ChunkId, u64, Option<(Content, u64)>),
    /// Tells the master that a clone is durable (true) or has failed (false).
    Cloned(ChunkId, u64, bool),
    /// Replicates the operation log to a shadow, starting at this position.
    Log(u64, Box<LogUpdate>),
    /// The number of changes that the sender has persisted.
    Followed(u64),
}

/// The format in traces: `Revoke(chunk 3, version 7)`.
impl fmt::Debug for GfsMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ask(call, request) => write!(f, "Ask({call:?}, {request:?})"),
            Self::Told(call, reply) => write!(f, "Told({call:?}, {reply:?})"),
            Self::Read(call, chunk, version, range) => {
                write!(f, "Read({call:?}, chunk {chunk}, version {version}, bytes {range:?})")
            }
            Self::Found(call, found) => write!(f, "Found({call:?}, {found:?})"),
            Self::Push(call, piece, rest) => write!(f, "Push({call:?}, {piece:?}, on to {rest:?})"),
            Self::Pushed(call) => write!(f, "Pushed({call:?})"),
            Self::Change(call, chunk, version, at) => {
                write!(f, "Change({call:?}, chunk {chunk}, version {version}, offset {at:?})")
            }
            Self::Changed(call, outcome) => write!(f, "Changed({call:?}, {outcome:?})"),
            Self::Apply(mutation) => write!(f, "Apply({mutation:?})"),
            Self::Applied(call, ok) => write!(f, "Applied({call:?}, ok: {ok})"),
            Self::Durable(call) => write!(f, "Durable({call:?})"),
            Self::Prepare(chunk, version, origin) => {
                write!(f, "Prepare(chunk {chunk}, version {version}, origin {origin:?})")
            }
            Self::Prepared(chunk, version, ok, at) => {
                write!(f, "Prepared(chunk {chunk}, version {version}, ok: {ok}, at {at:?})")
            }
            Self::Grant(chunk, version, at, others) => {
                write!(f, "Grant(chunk {chunk}, version {version}, at {at:?}, with {others:?})")
            }
            Self::Granted(chunk, version) => write!(f, "Granted(chunk {chunk}, version {version})"),
            Self::Revoke(chunk, version) => write!(f, "Revoke(chunk {chunk}, version {version})"),
            Self::Revoked(chunk, version) => write!(f, "Revoked(chunk {chunk}, version {version})"),
            Self::Beat(beat) => write!(f, "Beat({beat:?})"),
            Self::Extended(leases, at) => write!(f, "Extended({leases:?}, at {at:?})"),
            Self::Clone(chunk, version, source) => {
                write!(f, "Clone(chunk {chunk}, version {version}, from {source})")
            }
            Self::Copy(chunk, version, at) => {
                write!(f, "Copy(chunk {chunk}, version {version}, offset {at})")
            }
            Self::Copied(chunk, at, found) => {
                write!(f, "Copied(chunk {chunk}, offset {at}, {found:?})")
            }
            Self::Cloned(chunk, version, ok) => {
                write!(f, "Cloned(chunk {chunk}, version {version}, ok: {ok})")
            }
            Self::Log(first, update) => write!(f, "Log(from {first}, {update:?})"),
            Self::Followed(count) => write!(f, "Followed({count})"),
            Self::TellAll => f.write_str("TellAll"),
            Self::Discard(list) => {
                let mut tuple = f.debug_tuple("Discard");
                for (chunk, version) in list {
                    tuple.field(&format_args!("chunk {chunk} up to version {version}"));
                }
                tuple.finish()
            }
        }
    }
}

impl GfsMessage {
    /// The encoded size, plus the size of any blank content.
    fn wire_size(&self) -> u64 {
        let blank = match self {
            GfsMessage::Found(_, Some((content, _)))
            | GfsMessage::Push(_, Piece { content, .. }, _)
            | GfsMessage::Copied(_, _, Some((content, _))) => content.weight(),
            _ => 0,
        };
        codec::size_of(self) + blank
    }
}

/// The initial content of a new chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    /// No data.
    Empty,
    /// A copy of this local chunk.
    CopyOf(ChunkId),
}

/// A client's request to the master.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Locates a file's chunk by index. `None` means the last chunk.
    Find(String, Option<u32>),
    /// Like `Find`, but ensures that there is a primary. If the client's last attempt failed, the
    /// last field holds the lease version of that attempt.
    Lease(String, Option<u32>, Option<u64>),
    /// A namespace operation.
    Names(FileOp),
}

/// The master's reply.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// There is no such file.
    NoFile,
    /// The index is out of range. Carries the file's chunk count.
    Beyond(u32),
    /// The chunk's location.
    Place(ChunkLocation),
    /// The result of a namespace operation.
    Done(FileRet),
}

/// A chunk's identity and replicas.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkLocation {
    pub(super) chunk: ChunkId,
    pub(super) version: u64,
    /// The chunk's index in the file. The next field is the file's number of chunks.
    pub(super) index: u32,
    pub(super) count: u32,
    /// The chunkservers with a replica. The primary, if any, comes first.
    pub(super) holders: Vec<NodeId>,
}

impl fmt::Debug for ChunkLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ChunkLocation { chunk, version, index, count, holders } = self;
        write!(f, "chunk {chunk} on {holders:?}, version {version}, index {index} of {count}")
    }
}

/// The result of a mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// Every replica has the data at this offset.
    At(u64),
    /// The record does not fit. The chunk was padded, and the client must try the next one.
    Full,
    /// The mutation may have reached only some replicas.
    Failed,
    /// The chunkserver has no lease.
    NotPrimary,
}

/// A mutation with the offset and serial number that the primary assigned.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Mutation {
    pub(super) call: CallId,
    pub(super) chunk: ChunkId,
    pub(super) version: u64,
    pub(super) offset: u64,
    /// Where mutations overlap, the higher serial number wins.
    pub(super) serial: u64,
    /// Whether to pad the chunk instead of writing the data.
    pub(super) fills: bool,
}

/// A chunkserver's heartbeat.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ServerHeartbeat {
    pub(super) incarnation: u32,
    /// The sender's monotonic clock.
    pub(super) at: Duration,
    /// Each reported chunk, its version, and whether it may be truncated.
    pub(super) holds: Vec<(ChunkId, u64, bool)>,
    /// Whether this heartbeat lists all of the sender's replicas.
    pub(super) all: bool,
    /// The sender's total number of replicas.
    pub(super) count: u64,
    /// The leases to extend.
    pub(super) extend: Vec<(ChunkId, u64)>,
}

/// An update for a shadow.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum LogUpdate {
    /// Entries of the operation log.
    Changes(Vec<Change>),
    /// A checkpoint of the whole namespace.
    Everything(Namespace),
}
