//! The client library: turns file operations into requests to the master and the chunkservers
//! (sections 2.4 and 3).
//!
//! An operation proceeds in *steps*. Each step handles one chunk: the client gets the chunk's
//! location, then reads (`read.rs`) or writes (`write.rs`). After a failure, the step starts over
//! at the master, with no limit on retries.

mod read;
mod write;

use std::time::Duration;

use seedbed_common::{Content, planted};
use seedbed_services::files::{FileOp, FileRet};
use seedbed_sim::rng::mix;
use seedbed_sim::{Answer, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use crate::gfs::backoff::LateReplyBackoff;
use crate::gfs::bugs::Bug;
use crate::gfs::message::{CallId, ChunkLocation, GfsMessage, Reply, Request};
use crate::gfs::namespace::{ChunkId, NO_VERSION, Version};
use crate::gfs::node::{Ctx, GfsTimer};
use crate::gfs::params::GfsParams;

/// After this number of retries, read-only requests also go to the shadows.
const RETRIES_BEFORE_SHADOWS: u32 = 2;

/// How many times a write resends its messages before it starts over at the master.
const MAX_RESENDS: u32 = 2;

/// The client library of one host.
#[derive(Debug, Serialize)]
pub(crate) struct Client {
    #[serde(skip)]
    params: GfsParams,
    /// The master first, then its shadows.
    masters: Vec<NodeId>,
    /// The operations in progress, by number.
    operations: VecMap<u64, Operation>,
    /// The high 32 bits hold the incarnation, which keeps the numbers unique across restarts.
    last_operation: u64,
    /// Chunk locations for reads (section 2.4). The client never caches file data.
    #[serde(skip)]
    cache: VecMap<CacheKey, CachedLocation>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct CacheKey {
    file: String,
    index: u32,
}

#[derive(Debug)]
struct CachedLocation {
    location: ChunkLocation,
    received: Duration,
}

#[derive(Debug, Serialize)]
struct Operation {
    #[serde(skip)]
    id: OpId,
    #[serde(skip)]
    op: FileOp,
    /// The current step, for matching replies to requests.
    step: u32,
    /// The step that first tried to transfer the current data. The later steps are its retries.
    first_step_of_chunk: u32,
    /// How many times a step has started over.
    retries: u32,
    /// How many timeouts the current step has had.
    timeouts: u32,
    stage: Stage,
    /// The number of bytes read or written so far.
    bytes_done: u64,
    /// The data read so far, one part per chunk.
    #[serde(skip)]
    parts: Vec<Content>,
    /// The chunkservers that have acknowledged the data of the current write.
    pushed_to: VecSet<NodeId>,
    /// The version of the lease under which the last write failed.
    failed_version: Option<Version>,
    /// The index of the chunk to append to. `None` means the last chunk.
    append_index: Option<u32>,
    /// The chunkserver on which the last read failed.
    failed_replica: Option<NodeId>,
    /// The number of reads that a replica has not answered in time.
    #[serde(skip)]
    unanswered_reads: u32,
    /// Lengthens the timeout of reads and pushes, whose retries transfer all data again.
    #[serde(skip)]
    backoff: LateReplyBackoff,
}

/// The reply that the current step waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Stage {
    AskingMaster,
    Reading { location: ChunkLocation, is_cached: bool, replica: NodeId },
    Pushing { location: ChunkLocation },
    Writing { location: ChunkLocation },
}

impl Operation {
    /// Section 2.4: all chunks have the same size, so the client itself translates the next byte of
    /// a read or write into a chunk index. `start` is the operation's offset in the file.
    fn chunk_index(&self, start: u64, params: &GfsParams) -> u64 {
        (start + self.bytes_done) / params.chunk.0
    }

    /// The offset of the same byte within its chunk.
    fn offset_in_chunk(&self, start: u64, params: &GfsParams) -> u64 {
        (start + self.bytes_done) % params.chunk.0
    }

    /// The request with which the next step begins.
    fn master_request(&self, params: &GfsParams) -> Request {
        let failed_version = self.failed_version;
        match &self.op {
            FileOp::Read(file, start, _) => {
                let index = u32::try_from(self.chunk_index(*start, params)).unwrap_or(u32::MAX);
                Request::Locate { file: file.clone(), index: Some(index) }
            }
            // The master does not know the length. It follows from the length of the last chunk.
            FileOp::Length(file) => Request::Locate { file: file.clone(), index: None },
            FileOp::Write(file, start, _) => {
                let index = self.chunk_index(*start, params) as u32;
                Request::Lease { file: file.clone(), index: Some(index), failed_version }
            }
            FileOp::Append(file, _) => {
                Request::Lease { file: file.clone(), index: self.append_index, failed_version }
            }
            FileOp::Create(_)
            | FileOp::Rename(..)
            | FileOp::Remove(_)
            | FileOp::List(_)
            | FileOp::Seal(_)
            | FileOp::Snapshot(..) => Request::Namespace(self.op.clone()),
        }
    }
}

impl Client {
    /// Creates a client. `masters` lists the master, then its shadows.
    pub(crate) fn new(params: &GfsParams, masters: Vec<NodeId>, incarnation: u32) -> Client {
        Client {
            params: params.clone(),
            masters,
            operations: VecMap::new(),
            last_operation: u64::from(incarnation) << 32,
            cache: VecMap::new(),
        }
    }

    pub(crate) fn start_operation(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: FileOp) {
        // Section 3.3: a record is at most a quarter of a chunk, which bounds the padding.
        if let FileOp::Append(_, record) = &op
            && record.len() > self.params.chunk.0 / 4
        {
            return ctx.reject(id);
        }
        // A client has one operation at a time, so it has given up on its earlier reads. Their
        // retries would pile up, and keep the chunkservers too busy to answer any in time.
        if id.client.is_client() {
            self.operations.retain(|_, other| {
                let is_earlier = other.id.client == id.client && other.id.number < id.number;
                let is_given_up = is_earlier && matches!(other.op, FileOp::Read(..));
                if is_given_up {
                    // The late answer shows the client that its timeout is too short.
                    ctx.answer(other.id, Answer::Unknown);
                }
                !is_given_up
            });
        }
        let operation = Operation {
            id,
            op,
            step: 0,
            first_step_of_chunk: 1,
            retries: 0,
            timeouts: 0,
            stage: Stage::AskingMaster,
            bytes_done: 0,
            parts: Vec::new(),
            pushed_to: VecSet::new(),
            failed_version: None,
            append_index: None,
            failed_replica: None,
            unanswered_reads: 0,
            backoff: LateReplyBackoff::default(),
        };
        self.last_operation += 1;
        let replaced = self.operations.insert(self.last_operation, operation);
        assert!(replaced.is_none(), "each operation has a number of its own");
        self.start_step(ctx, self.last_operation);
    }

    fn start_step(&mut self, ctx: &mut Ctx<'_>, number: u64) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        operation.step += 1;
        operation.timeouts = 0;
        ctx.set_timer(GfsTimer::Operation(number), self.params.retry.duration());

        let lifetime = self.params.cache.duration();
        planted!(self, CacheNeverExpires => let lifetime = Duration::MAX);

        // Section 2.4: further reads of a chunk do not involve the master until the cached location
        // expires. This keeps the single master from becoming a bottleneck.
        if let FileOp::Read(file, start, _) = &operation.op
            && let Ok(index) = u32::try_from(operation.chunk_index(*start, &self.params))
            && let Some(cached) = self.cache.get(&CacheKey { file: file.clone(), index })
            && ctx.monotonic_clock() - cached.received < lifetime
        {
            let location = cached.location.clone();
            return self.read_chunk(ctx, number, location, true);
        }

        // Section 5.1.3: if the master seems to be down, a shadow can answer a read-only request.
        // Its answer may be slightly out of date, so the master gets the first tries.
        let request = operation.master_request(&self.params);
        let is_read_only =
            matches!(request, Request::Locate { .. } | Request::Namespace(FileOp::List(_)));
        let master = if is_read_only && operation.retries > RETRIES_BEFORE_SHADOWS {
            self.masters[operation.retries as usize % self.masters.len()]
        } else {
            self.masters[0]
        };
        operation.stage = Stage::AskingMaster;
        let call = CallId { client: ctx.me(), operation: number, step: operation.step };
        ctx.send(master, GfsMessage::MetadataRequest { call, request });
    }

    pub(crate) fn on_master_reply(&mut self, ctx: &mut Ctx<'_>, call: CallId, reply: Reply) {
        let Some(operation) = operation_awaiting(&mut self.operations, call) else { return };
        if operation.stage != Stage::AskingMaster {
            return;
        }
        let number = call.operation;
        match (&operation.op, reply) {
            (_, Reply::Done(ret)) => self.finish(ctx, number, ret),
            (_, Reply::NoFile) => self.finish(ctx, number, FileRet::NoFile),
            (FileOp::Read(..), Reply::BeyondEnd { .. }) => {
                let content = Content::joined(&operation.parts);
                self.finish(ctx, number, FileRet::Content(content));
            }
            // The file has no last chunk, so it is empty.
            (FileOp::Length(_), Reply::BeyondEnd { .. }) => {
                self.finish(ctx, number, FileRet::Length(0));
            }
            // A write has skipped this chunk, or its writer has failed before the first lease. The
            // location is not cached, because the next write to the chunk changes it.
            (FileOp::Read(..) | FileOp::Length(_), Reply::Location(location))
                if location.version == NO_VERSION =>
            {
                self.read_unwritten_chunk(ctx, call, location);
            }
            (FileOp::Read(file, ..), Reply::Location(location)) => {
                let key = CacheKey { file: file.clone(), index: location.index };
                let received = ctx.monotonic_clock();
                self.cache.insert(key, CachedLocation { location: location.clone(), received });
                self.read_chunk(ctx, number, location, false);
            }
            (FileOp::Length(_), Reply::Location(location)) => {
                self.read_chunk(ctx, number, location, false);
            }
            (FileOp::Write(..) | FileOp::Append(..), Reply::Location(location)) => {
                self.push_data(ctx, number, location);
            }
            // Not expected: writes create missing chunks, and namespace operations use no chunks.
            (_, Reply::BeyondEnd { .. } | Reply::Location(_)) => {}
        }
    }

    pub(crate) fn on_timeout(&mut self, ctx: &mut Ctx<'_>, number: u64) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        operation.timeouts += 1;
        if let Stage::Reading { .. } = operation.stage {
            operation.unanswered_reads += 1;
        }
        if let Stage::Reading { .. } | Stage::Pushing { .. } = operation.stage {
            operation.backoff.on_timeout();
        }
        // Section 3.1, step 7: a write makes a few attempts before it starts over. Starting over
        // costs a new lease, and may append a record twice.
        let is_writing = matches!(operation.stage, Stage::Pushing { .. } | Stage::Writing { .. });
        if is_writing && operation.timeouts <= MAX_RESENDS {
            let timeout = operation.backoff.timeout(self.params.retry.duration());
            self.resend_write(ctx, number);
            ctx.set_timer(GfsTimer::Operation(number), timeout);
        } else {
            self.start_over(ctx, number);
        }
    }

    /// Repeats a failed step from the beginning, and remembers what failed.
    fn start_over(&mut self, ctx: &mut Ctx<'_>, number: u64) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        operation.retries += 1;
        match std::mem::replace(&mut operation.stage, Stage::AskingMaster) {
            Stage::AskingMaster => {}
            // Section 2.7.1: a reader that retries gets the current locations from the master.
            Stage::Reading { location, replica, .. } => {
                operation.failed_replica = Some(replica);
                self.evict(location.chunk);
            }
            Stage::Pushing { location } | Stage::Writing { location } => {
                operation.failed_version = Some(location.version);
            }
        }
        self.start_step(ctx, number);
    }

    /// A reply to a read or a push is late or repeated. More copies of its data are probably
    /// queued, and they delay every operation of this host.
    fn on_late_transfer(&mut self) {
        for operation in self.operations.values_mut() {
            operation.backoff.on_late_reply();
        }
    }

    fn evict(&mut self, chunk: ChunkId) {
        self.cache.retain(|_, cached| cached.location.chunk != chunk);
    }

    fn finish(&mut self, ctx: &mut Ctx<'_>, number: u64, ret: FileRet) {
        if let Some(operation) = self.operations.remove(&number) {
            ctx.cancel_timer(GfsTimer::Operation(number));
            ctx.reply(operation.id, ret);
        }
    }
}

/// The operation that waits for a reply to `call`, or `None` if it has moved on.
fn operation_awaiting(
    operations: &mut VecMap<u64, Operation>,
    call: CallId,
) -> Option<&mut Operation> {
    operations.get_mut(&call.operation).filter(|operation| operation.step == call.step)
}

/// The smallest distance wins. The fields are compared in order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Distance {
    has_failed: bool,
    is_other_host: bool,
    is_other_rack: bool,
    /// A hash of both hosts. Each client keeps using one replica, while different clients spread
    /// the load.
    tie_breaker: u64,
}

/// The replica that is closest in the network. `failed` is chosen only if there is no other.
fn nearest(ctx: &Ctx<'_>, replicas: &[NodeId], failed: Option<NodeId>) -> Option<NodeId> {
    let me = ctx.me();
    let my_rack = ctx.zone_of(me);
    replicas.iter().copied().min_by_key(|&host| Distance {
        has_failed: Some(host) == failed,
        is_other_host: host != me,
        is_other_rack: my_rack.is_none() || ctx.zone_of(host) != my_rack,
        tie_breaker: mix(u64::from(host.number()), u64::from(me.number())),
    })
}
