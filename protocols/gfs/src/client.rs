//! The client library: turns file operations into requests to the master and the chunkservers
//! (sections 2.3, 2.7 and 3).
//!
//! The master provides chunk locations and leases, but never carries file data. Reads cache the
//! locations. After a failure, the client starts over at the master, with no limit on retries.

use std::time::Duration;

use seedbed_sim::rng::mix;
use seedbed_sim::{NodeId, OpId};
use seedbed_sim::{VecMap, VecSet};
use serde::Serialize;

use super::message::{CallId, ChunkLocation, GfsMessage, Outcome, Piece, Reply, Request};
use super::node::{Ctx, GfsTimer};
use super::params::GfsParams;
use seedbed_common::Content;
use seedbed_common::services::files::{FileOp, FileRet};

/// After this number of retries, read-only requests also go to the shadows.
const RETRIES_BEFORE_SHADOWS: u32 = 2;

/// How many times a step is resent before the client starts over at the master.
const REPEATS: u32 = 2;

/// The client library of one host.
#[derive(Debug, Serialize)]
pub(super) struct Client {
    #[serde(skip)]
    params: GfsParams,
    masters: Vec<NodeId>,
    operations: VecMap<u64, Operation>,
    made: u64,
    /// Cached chunk locations with their arrival times, by file and chunk index.
    #[serde(skip)]
    places: VecMap<(String, u32), (ChunkLocation, Duration)>,
}

#[derive(Debug, Serialize)]
struct Operation {
    #[serde(skip)]
    id: OpId,
    #[serde(skip)]
    op: FileOp,
    /// The current step, for matching replies to requests.
    step: u32,
    /// The step that began the current part of a read. The client accepts replies to this step and
    /// to its retries.
    part_since: u32,
    /// How many times the operation has started over.
    tries: u32,
    /// How many times the current step has been resent.
    repeats: u32,
    stage: OperationStage,
    /// The number of bytes read or written so far.
    done: u64,
    #[serde(skip)]
    parts: Vec<Content>,
    /// The lease version that the last failed attempt used.
    failed: Option<u64>,
    /// The chunk to append to. `None` means the last chunk.
    index: Option<u32>,
    /// The chunkserver on which the last read failed.
    avoid: Option<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
enum OperationStage {
    /// Waiting for the master.
    Asks,
    /// Waiting for a read. `fresh` means that the location did not come from the cache.
    Reads { place: ChunkLocation, fresh: bool, from: NodeId },
    /// Waiting for the remaining replicas to acknowledge the pushed data.
    Pushes { place: ChunkLocation, missing: VecSet<NodeId> },
    /// Waiting for the primary to apply the mutation.
    Changes { place: ChunkLocation },
}

impl Client {
    /// Creates a client. `masters` lists the master, then its shadows. The incarnation keeps
    /// operation numbers unique across restarts.
    pub(super) fn new(params: &GfsParams, masters: Vec<NodeId>, incarnation: u32) -> Client {
        let made = u64::from(incarnation) << 32;
        let (params, operations, places) = (params.clone(), VecMap::new(), VecMap::new());
        Client { params, masters, operations, made, places }
    }

    pub(super) fn begin(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: FileOp) {
        // Limiting the record size limits the padding at the end of each chunk.
        if let FileOp::Append(_, record) = &op
            && record.len() > self.params.chunk.0 / 4
        {
            return ctx.reject(id);
        }
        self.made += 1;
        let operation = Operation {
            id,
            op,
            step: 0,
            part_since: 1,
            tries: 0,
            repeats: 0,
            stage: OperationStage::Asks,
            done: 0,
            parts: Vec::new(),
            failed: None,
            index: None,
            avoid: None,
        };
        self.operations.insert(self.made, operation);
        self.advance(ctx, self.made);
    }

    /// Starts the next step of an operation.
    fn advance(&mut self, ctx: &mut Ctx<'_>, number: u64) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        operation.step += 1;
        operation.repeats = 0;
        let call = CallId { host: ctx.me(), number, step: operation.step };
        ctx.set_timer(GfsTimer::Operation(number), self.params.retry.duration());
        let size = self.params.chunk.0;
        let question = match &operation.op {
            FileOp::Read(name, offset, _) => {
                let index = u32::try_from((offset + operation.done) / size).unwrap_or(u32::MAX);
                let known = self.places.get(&(name.clone(), index));
                let is_fresh =
                    |at: &Duration| ctx.monotonic_clock() - *at < self.params.cache.duration();
                if let Some((place, _)) = known.filter(|(_, at)| is_fresh(at)) {
                    let place = place.clone();
                    return self.read(ctx, number, place, false);
                }
                Request::Find(name.clone(), Some(index))
            }
            FileOp::Length(name) => Request::Find(name.clone(), None),
            FileOp::Write(name, offset, _) => {
                let index = ((offset + operation.done) / size) as u32;
                Request::Lease(name.clone(), Some(index), operation.failed)
            }
            FileOp::Append(name, _) => {
                Request::Lease(name.clone(), operation.index, operation.failed)
            }
            names @ (FileOp::Create(_)
            | FileOp::Rename(..)
            | FileOp::Remove(_)
            | FileOp::List(_)
            | FileOp::Seal(_)
            | FileOp::Snapshot(..)) => Request::Names(names.clone()),
        };
        operation.stage = OperationStage::Asks;
        let only_reads = matches!(question, Request::Find(..) | Request::Names(FileOp::List(_)));
        let turn = if only_reads && operation.tries > RETRIES_BEFORE_SHADOWS {
            operation.tries as usize
        } else {
            0
        };
        ctx.send(self.masters[turn % self.masters.len()], GfsMessage::Ask(call, question));
    }

    /// Handles a timeout: resends the step a few times, then starts over.
    pub(super) fn on_timer(&mut self, ctx: &mut Ctx<'_>, number: u64) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        operation.repeats += 1;
        if operation.repeats > REPEATS {
            return self.retry(ctx, number);
        }
        let call = CallId { host: ctx.me(), number, step: operation.step };
        match &operation.stage {
            OperationStage::Pushes { missing, .. } => {
                let pieces = operation.pieces(&self.params);
                for host in missing {
                    for piece in &pieces {
                        ctx.send(*host, GfsMessage::Push(call, piece.clone(), Vec::new()));
                    }
                }
            }
            OperationStage::Changes { place } => {
                let at = operation.offset(&self.params);
                let (chunk, version) = (place.chunk, place.version);
                ctx.send(place.holders[0], GfsMessage::Change(call, chunk, version, at));
            }
            OperationStage::Asks | OperationStage::Reads { .. } => return self.retry(ctx, number),
        }
        ctx.set_timer(GfsTimer::Operation(number), self.params.retry.duration());
    }

    fn retry(&mut self, ctx: &mut Ctx<'_>, number: u64) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        operation.tries += 1;
        match std::mem::replace(&mut operation.stage, OperationStage::Asks) {
            OperationStage::Asks => {}
            OperationStage::Reads { place, from, .. } => {
                operation.avoid = Some(from);
                self.places.retain(|_, (known, _)| known.chunk != place.chunk);
            }
            OperationStage::Pushes { place, .. } | OperationStage::Changes { place } => {
                operation.failed = Some(place.version);
            }
        }
        self.advance(ctx, number);
    }

    fn end(&mut self, ctx: &mut Ctx<'_>, number: u64, ret: FileRet) {
        if let Some(operation) = self.operations.remove(&number) {
            ctx.cancel_timer(GfsTimer::Operation(number));
            ctx.reply(operation.id, ret);
        }
    }

    pub(super) fn on_told(&mut self, ctx: &mut Ctx<'_>, call: CallId, reply: Reply) {
        let Some(operation) = awaited(&mut self.operations, call)
            .filter(|operation| operation.stage == OperationStage::Asks)
        else {
            return;
        };
        match (&operation.op, reply) {
            (_, Reply::Done(ret)) => self.end(ctx, call.number, ret),
            (_, Reply::NoFile) => self.end(ctx, call.number, FileRet::NoFile),
            // The read has reached the end of the file.
            (FileOp::Read(..), Reply::Beyond(_)) => {
                let read = Content::joined(&operation.parts);
                self.end(ctx, call.number, FileRet::Content(read));
            }
            (FileOp::Length(_), Reply::Beyond(_)) => self.end(ctx, call.number, FileRet::Length(0)),
            (FileOp::Read(name, ..), Reply::Place(place)) => {
                let key = (name.clone(), place.index);
                self.places.insert(key, (place.clone(), ctx.monotonic_clock()));
                self.read(ctx, call.number, place, true);
            }
            (FileOp::Length(_), Reply::Place(place)) => {
                self.read(ctx, call.number, place, true);
            }
            (FileOp::Write(..) | FileOp::Append(..), Reply::Place(place)) => {
                self.push(ctx, call.number, place);
            }
            // Not expected: writes create missing chunks, and namespace operations use no chunks.
            (_, Reply::Beyond(_) | Reply::Place(_)) => {}
        }
    }
}

impl Operation {
    /// The data to write to the current chunk.
    fn content(&self, params: &GfsParams) -> Content {
        match &self.op {
            FileOp::Write(_, offset, content) => {
                let start = (offset + self.done) % params.chunk.0;
                content.part(self.done..self.done + (params.chunk.0 - start))
            }
            FileOp::Append(_, record) => record.clone(),
            _ => Content::empty(),
        }
    }

    fn pieces(&self, params: &GfsParams) -> Vec<Piece> {
        Piece::all_of(&self.content(params), params.push_piece.map(|size| size.0))
    }

    /// The offset in the current chunk, or `None` for an append.
    fn offset(&self, params: &GfsParams) -> Option<u64> {
        match &self.op {
            FileOp::Write(_, offset, _) => Some((offset + self.done) % params.chunk.0),
            _ => None,
        }
    }
}

/// Reading.
impl Client {
    fn read(&mut self, ctx: &mut Ctx<'_>, number: u64, place: ChunkLocation, fresh: bool) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        let size = self.params.chunk.0;
        let range = match &operation.op {
            FileOp::Read(_, offset, len) => {
                let start = (offset + operation.done) % size;
                start..start.saturating_add(len.saturating_sub(operation.done)).min(size)
            }
            _ => 0..0,
        };
        let Some(from) = nearest(ctx, &place.holders, operation.avoid) else {
            // No replica is available. The retry timer will try again.
            return;
        };
        let call = CallId { host: ctx.me(), number, step: operation.step };
        ctx.send(from, GfsMessage::Read(call, place.chunk, place.version, range));
        operation.stage = OperationStage::Reads { place, fresh, from };
    }

    pub(super) fn on_found(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        found: Option<(Content, u64)>,
    ) {
        // A busy disk may reply after the client has retried. If late replies were dropped, each
        // retry would lengthen the disk's queue and none would succeed.
        let Some(operation) = self.operations.get_mut(&call.number) else { return };
        let is_awaited = match found {
            Some(_) => (operation.part_since..=operation.step).contains(&call.step),
            None => operation.step == call.step,
        };
        let OperationStage::Reads { place, fresh, .. } = &operation.stage else { return };
        if !is_awaited {
            return;
        }
        let Some((mut content, chunk_len)) = found else {
            // Try another replica now. If that fails too, wait for the retry timer.
            if operation.avoid.is_none() {
                self.retry(ctx, call.number);
            }
            return;
        };
        let size = self.params.chunk.0;
        let FileOp::Read(_, offset, len) = &operation.op else {
            let before = u64::from(place.index) * size;
            return self.end(ctx, call.number, FileRet::Length(before + chunk_len));
        };
        let start = (offset + operation.done) % size;
        let wanted = len.saturating_sub(operation.done).min(size - start);
        let is_last = place.index + 1 >= place.count;
        // The file may have grown since the location was cached.
        if content.len() < wanted && is_last && !*fresh {
            let chunk = place.chunk;
            operation.part_since = operation.step + 1;
            self.places.retain(|_, (known, _)| known.chunk != chunk);
            return self.advance(ctx, call.number);
        }
        // A write beyond the end of the file leaves a hole, which reads as zeros.
        if content.len() < wanted && !is_last && content.bytes().is_some() {
            let gap = vec![0; (wanted - content.len()) as usize];
            content = Content::joined(&[content, gap.into()]);
        }
        operation.done += content.len();
        operation.avoid = None;
        operation.part_since = operation.step + 1;
        let is_end = content.len() < wanted || operation.done >= *len;
        operation.parts.push(content);
        if is_end {
            let read = Content::joined(&operation.parts);
            return self.end(ctx, call.number, FileRet::Content(read));
        }
        self.advance(ctx, call.number);
    }
}

/// Writing.
impl Client {
    /// Sends the data to the nearest replica, which forwards it along a chain. Each host thus sends
    /// the data only once (section 3.2).
    fn push(&mut self, ctx: &mut Ctx<'_>, number: u64, place: ChunkLocation) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        let pieces = operation.pieces(&self.params);
        let call = CallId { host: ctx.me(), number, step: operation.step };
        let mut chain = place.holders.clone();
        if let Some(first) = nearest(ctx, &chain, None) {
            let at = chain.iter().position(|host| *host == first).unwrap_or(0);
            let first = chain.remove(at);
            for piece in pieces {
                ctx.send(first, GfsMessage::Push(call, piece, chain.clone()));
            }
        }
        let missing = place.holders.iter().copied().collect();
        operation.stage = OperationStage::Pushes { place, missing };
    }

    /// Sends the mutation to the primary once all replicas have the data.
    pub(super) fn on_pushed(&mut self, ctx: &mut Ctx<'_>, from: NodeId, call: CallId) {
        let Some(operation) = awaited(&mut self.operations, call) else { return };
        let OperationStage::Pushes { place, missing } = &mut operation.stage else { return };
        missing.remove(&from);
        if !missing.is_empty() {
            return;
        }
        let place = place.clone();
        let at = operation.offset(&self.params);
        ctx.send(place.holders[0], GfsMessage::Change(call, place.chunk, place.version, at));
        operation.stage = OperationStage::Changes { place };
    }

    pub(super) fn on_changed(&mut self, ctx: &mut Ctx<'_>, call: CallId, outcome: Outcome) {
        let Some(operation) = awaited(&mut self.operations, call) else { return };
        let OperationStage::Changes { place } = &operation.stage else { return };
        let (size, index) = (self.params.chunk.0, place.index);
        match (outcome, &operation.op) {
            (Outcome::At(_), FileOp::Write(_, start, content)) => {
                let room = size - (start + operation.done) % size;
                operation.done = (operation.done + room).min(content.len());
                operation.failed = None;
                if operation.done >= content.len() {
                    return self.end(ctx, call.number, FileRet::Done);
                }
                self.advance(ctx, call.number);
            }
            (Outcome::At(offset), _) => {
                self.end(ctx, call.number, FileRet::At(u64::from(index) * size + offset));
            }
            (Outcome::Full, _) => {
                operation.index = Some(index + 1);
                operation.failed = None;
                self.advance(ctx, call.number);
            }
            (Outcome::Failed | Outcome::NotPrimary, _) => {
                self.retry(ctx, call.number);
            }
        }
    }
}

/// The operation that awaits this reply, or `None` if the reply is stale.
fn awaited(operations: &mut VecMap<u64, Operation>, call: CallId) -> Option<&mut Operation> {
    operations.get_mut(&call.number).filter(|operation| operation.step == call.step)
}

/// Prefers this host, then a host in the same zone. A hash breaks ties, so each client keeps using
/// one replica while different clients spread the load.
fn nearest(ctx: &Ctx<'_>, hosts: &[NodeId], avoid: Option<NodeId>) -> Option<NodeId> {
    let me = ctx.me();
    let zone = ctx.zone_of(me);
    let distance = |host: &NodeId| {
        let far = zone.is_none() || ctx.zone_of(*host) != zone;
        let turn = mix(u64::from(host.number()), u64::from(me.number()));
        (Some(*host) == avoid, *host != me, far, turn)
    };
    hosts.iter().copied().min_by_key(distance)
}
