//! Messages between masters, chunkservers and clients.

mod display;

use std::ops::Range;
use std::time::Duration;

use seedbed_common::Content;
use seedbed_services::files::{FileOp, FileRet};
use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

use crate::gfs::namespace::{ChunkId, LogRecord, Namespace, Version};

/// A GFS message. The steps are those of a write in section 3.1.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
#[message(display, adjust_size = GfsMessage::wire_size)]
pub enum GfsMessage {
    /// Step 1, client to master: a request for metadata.
    MetadataRequest {
        /// Identifies the request.
        call: CallId,
        /// The request.
        request: Request,
    },
    /// Step 2, master to client: the reply to `MetadataRequest`.
    MetadataReply {
        /// The request that this answers.
        call: CallId,
        /// The reply.
        reply: Reply,
    },
    /// Client to chunkserver: read part of a chunk (section 2.4).
    Read {
        /// Identifies the request.
        call: CallId,
        /// The chunk to read.
        chunk: ChunkId,
        /// A replica with a lower version is stale and must not answer.
        version: Version,
        /// The bytes to read, counted from the start of the chunk.
        range: Range<u64>,
    },
    /// The reply to `Read`.
    ReadReply {
        /// The request that this answers.
        call: CallId,
        /// `None` if the replica is missing, stale or corrupt.
        data: Option<ChunkData>,
    },
    /// Step 3, client to chunkserver and onwards: the data of a mutation.
    Push {
        /// Identifies the data. All attempts to write it use the id of the first.
        call: CallId,
        /// The data, or a part of it.
        piece: Piece,
        /// The replicas that come after the receiver, in forwarding order.
        chain: Vec<NodeId>,
    },
    /// Chunkserver to client: all pushed data has arrived.
    PushReply {
        /// Identifies the data.
        call: CallId,
    },
    /// Step 4, client to primary: the write request for the pushed data.
    WriteRequest {
        /// Identifies the mutation.
        call: CallId,
        /// Identifies the pushed data.
        data: CallId,
        /// The chunk to mutate.
        chunk: ChunkId,
        /// The version that the master told the client.
        version: Version,
        /// `None` for a record append, where the primary chooses the offset.
        offset: Option<u64>,
    },
    /// Step 7, primary to client: the reply to `WriteRequest`.
    WriteReply {
        /// Identifies the mutation.
        call: CallId,
        /// The result.
        outcome: Outcome,
    },
    /// Step 5, primary to secondary: apply this mutation.
    Apply(Box<Mutation>),
    /// Step 6, secondary to primary: the reply to `Apply`.
    #[message(accepts = *succeeded)]
    ApplyReply {
        /// Identifies the mutation.
        call: CallId,
        /// Whether the mutation is durable on the secondary.
        succeeded: bool,
    },
    /// The primary sends this to itself after a sync, to learn when its own write is durable.
    Durable {
        /// Identifies the mutation.
        call: CallId,
    },
    /// Master to chunkserver: store a new version, before a lease is granted (section 4.5).
    Prepare {
        /// The chunk to lease.
        chunk: ChunkId,
        /// The new version.
        version: Version,
        /// For a new chunk: how to create the replica.
        origin: Option<Origin>,
        /// Whether the replica must first verify its checksums, because the lease leaves others
        /// out.
        must_verify: bool,
    },
    /// The reply to `Prepare`.
    #[message(accepts = *succeeded)]
    PrepareReply {
        /// The chunk to lease.
        chunk: ChunkId,
        /// The new version.
        version: Version,
        /// Whether the replica has durably stored the version.
        succeeded: bool,
        /// The sender's monotonic clock. If the sender becomes the primary, its lease starts then.
        clock: Duration,
    },
    /// Master to chunkserver: become the primary.
    Grant {
        /// The leased chunk.
        chunk: ChunkId,
        /// The version of the lease.
        version: Version,
        /// The start of the lease on the receiver's clock, as it reported in `PrepareReply`.
        start: Duration,
        /// The other replicas that have this version.
        secondaries: Vec<NodeId>,
    },
    /// Primary to master: the lease is accepted.
    GrantReply(ChunkVersion),
    /// Master to primary: give up the lease.
    Revoke(ChunkVersion),
    /// The reply to `Revoke`: the sender no longer acknowledges mutations under this lease.
    RevokeReply(ChunkVersion),
    /// Chunkserver to master and shadows: the periodic HeartBeat message.
    Heartbeat(Box<Heartbeat>),
    /// Master to primary: leases are extended, as a heartbeat requested.
    LeaseExtension {
        /// The extended leases.
        leases: Vec<ChunkVersion>,
        /// Their new start on the receiver's clock, as it reported in the heartbeat.
        start: Duration,
    },
    /// Master to chunkserver: list all replicas in the next heartbeat.
    ReportRequest,
    /// Master to chunkserver: delete these replicas, unless they now have a higher version. The
    /// master has decided this with the heartbeats up to the given one.
    Discard(Vec<ChunkVersion>, HeartbeatId),
    /// Master to chunkserver: clone a chunk (section 4.3).
    Clone {
        /// The chunk to clone.
        chunk: ChunkId,
        /// Its current version.
        version: Version,
        /// The chunkserver to copy from.
        source: NodeId,
    },
    /// Cloning chunkserver to source: send the next piece.
    Copy {
        /// The chunk to clone.
        chunk: ChunkId,
        /// A replica with a lower version is stale and must not answer.
        version: Version,
        /// The start of the piece.
        offset: u64,
    },
    /// The reply to `Copy`.
    CopyReply {
        /// The chunk to clone.
        chunk: ChunkId,
        /// The version in the request. A late reply must not complete a later clone.
        version: Version,
        /// The start of the piece.
        offset: u64,
        /// `None` if the replica is missing, stale or corrupt.
        data: Option<ChunkData>,
    },
    /// Chunkserver to master: the clone has ended. After a success, the chunkserver also sends this
    /// to itself, to learn when the replica is durable.
    #[message(accepts = *succeeded)]
    CloneReply {
        /// The cloned chunk.
        chunk: ChunkId,
        /// The version of the new replica. Meaningless after a failure.
        version: Version,
        /// Whether the new replica is complete and durable.
        succeeded: bool,
    },
    /// Master to shadow: a part of the operation log (section 5.1.3).
    Log {
        /// The number of records that precede this part.
        position: u64,
        /// The records, or a checkpoint.
        update: Box<LogUpdate>,
    },
    /// Shadow to master: this much of the operation log is stored. A master or shadow also sends it
    /// to itself after a sync, to learn when a checkpoint is durable.
    LogReply {
        /// The number of records.
        position: u64,
    },
    /// Master to chunkserver: writers wait for the clone of this chunk, so do not throttle it.
    Unthrottle(ChunkId),
    /// Restarted master to chunkserver: show which heartbeats are newer than this boot of the
    /// master. The next one must list all replicas.
    Probe {
        /// The master's incarnation.
        boot: u32,
    },
    /// The reply to `Probe`.
    ProbeReply {
        /// The incarnation in the request.
        boot: u32,
        /// No later heartbeat has a lower id.
        next: HeartbeatId,
    },
}

impl GfsMessage {
    /// The size of the blank content, which counts on the wire but is not encoded.
    pub fn blank_bytes(&self) -> u64 {
        match self {
            GfsMessage::ReadReply { data: Some(data), .. }
            | GfsMessage::CopyReply { data: Some(data), .. } => data.content.weight(),
            GfsMessage::Push { piece, .. } => piece.content.weight(),
            _ => 0,
        }
    }

    fn wire_size(&self, encoded: u64) -> u64 {
        encoded + self.blank_bytes()
    }
}

/// Identifies one step of a client operation. A step that starts over gets a new id, so a retried
/// append is a new mutation to the chunkservers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CallId {
    /// The host that runs the client library.
    pub(crate) client: NodeId,
    pub(crate) operation: u64,
    pub(crate) step: u32,
}

/// A chunk at one version. It describes a replica, or identifies a lease: each lease has its own
/// version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkVersion {
    pub(crate) chunk: ChunkId,
    pub(crate) version: Version,
}

/// Data read from a replica.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChunkData {
    pub(crate) content: Content,
    /// The length of the whole replica in bytes.
    pub(crate) chunk_len: u64,
}

/// A piece of pushed data. Without the option `push_piece`, one piece holds all the data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    /// The piece's offset within the pushed data.
    pub(crate) offset: u64,
    /// The length of all pieces together.
    pub(crate) total_len: u64,
    pub(crate) content: Content,
}

impl Piece {
    /// Splits `content` into pieces of at most `max_len` bytes.
    pub(crate) fn split(content: &Content, max_len: Option<u64>) -> Vec<Piece> {
        let total_len = content.len();
        let max_len = max_len.unwrap_or(u64::MAX).max(1);
        if total_len <= max_len {
            return vec![Piece { offset: 0, total_len, content: content.clone() }];
        }
        let offsets = (0..total_len).step_by(usize::try_from(max_len).unwrap_or(usize::MAX));
        let piece_at =
            |offset| Piece { offset, total_len, content: content.part(offset..offset + max_len) };
        offsets.map(piece_at).collect()
    }

    pub(crate) fn is_last(&self) -> bool {
        self.offset + self.content.len() >= self.total_len
    }
}

/// The initial content of a new chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    /// No data.
    Empty,
    /// A copy of this chunk, which the same chunkserver stores (copy-on-write, section 3.4).
    CopyOf(ChunkId),
}

/// A client's request to the master.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Locates a chunk for reading.
    Locate {
        /// The file's name.
        file: String,
        /// The chunk's index in the file. `None` means the last chunk.
        index: Option<u32>,
    },
    /// Locates a chunk for writing. The master creates it and grants a lease, where needed.
    Lease {
        /// The file's name.
        file: String,
        /// The chunk's index in the file. `None` means the last chunk.
        index: Option<u32>,
        /// The version of the lease under which the client's last attempt failed.
        failed_version: Option<Version>,
    },
    /// An operation that needs no chunkserver, such as a rename.
    Namespace(FileOp),
}

/// The master's reply.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// There is no such file.
    NoFile,
    /// The index lies beyond the end of the file.
    BeyondEnd {
        /// The file's number of chunks.
        chunk_count: u32,
    },
    /// The chunk's location.
    Location(ChunkLocation),
    /// The final result of the client's operation.
    Done(FileRet),
}

/// A chunk's handle and replicas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkLocation {
    pub(crate) chunk: ChunkId,
    pub(crate) version: Version,
    /// The chunk's index in the file.
    pub(crate) index: u32,
    /// The file's number of chunks.
    pub(crate) chunk_count: u32,
    /// The chunkservers with a current replica. The primary, if any, comes first.
    pub(crate) replicas: Vec<NodeId>,
}

/// The result of a mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// Every replica has the data at this offset of the chunk.
    WrittenAt(u64),
    /// The record does not fit. The chunk was padded, and the client must try the next one.
    ChunkFull,
    /// The mutation may have reached only some replicas.
    Failed,
    /// The chunkserver has no lease.
    NotPrimary,
}

/// A mutation with the offset and serial number that the primary assigned. It carries no data,
/// because the client has pushed that to every replica.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Mutation {
    pub(crate) call: CallId,
    /// Identifies the pushed data.
    pub(crate) data: CallId,
    pub(crate) chunk: ChunkId,
    /// The version of the primary's lease.
    pub(crate) version: Version,
    pub(crate) offset: u64,
    /// Where mutations overlap, the higher serial number wins.
    pub(crate) serial: u64,
    /// Whether to pad the chunk instead of writing the data.
    pub(crate) is_padding: bool,
}

/// A chunkserver's heartbeat.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Heartbeat {
    /// Increases with each restart of the sender.
    pub(crate) incarnation: u32,
    /// The sender's monotonic clock.
    pub(crate) clock: Duration,
    pub(crate) reports: Vec<ChunkVersion>,
    /// Whether `reports` lists all of the sender's replicas.
    pub(crate) is_full_report: bool,
    /// The sender's total number of replicas.
    pub(crate) replica_count: u64,
    pub(crate) leases_to_extend: Vec<ChunkVersion>,
}

impl Heartbeat {
    pub(crate) fn id(&self) -> HeartbeatId {
        HeartbeatId { incarnation: self.incarnation, clock: self.clock }
    }
}

/// Orders the heartbeats of one chunkserver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HeartbeatId {
    pub(crate) incarnation: u32,
    pub(crate) clock: Duration,
}

/// An update for a shadow.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum LogUpdate {
    /// Records of the operation log.
    Records(Vec<LogRecord>),
    /// The whole namespace, for a shadow that is behind the master's last checkpoint.
    Checkpoint(Namespace),
}
