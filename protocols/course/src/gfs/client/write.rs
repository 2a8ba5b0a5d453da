//! Writes and record appends: the client pushes the data to all replicas, and then sends the write
//! request to the primary (sections 3.1 to 3.3).

use seedbed_common::Content;
use seedbed_services::files::{FileOp, FileRet};
use seedbed_sim::NodeId;

use super::{Client, Operation, Stage, nearest, operation_awaiting};
use crate::gfs::message::{CallId, ChunkLocation, GfsMessage, Outcome, Piece};
use crate::gfs::node::{Ctx, GfsTimer};
use crate::gfs::params::GfsParams;

impl Operation {
    /// The data for the current chunk, split for pushing.
    fn pieces(&self, params: &GfsParams) -> Vec<Piece> {
        let content = match &self.op {
            // Section 3.1: a write that crosses a chunk boundary becomes several mutations. Those
            // of other clients may come between them.
            FileOp::Write(_, start, content) => {
                let rest_of_chunk = params.chunk.0 - self.offset_in_chunk(*start, params);
                content.part(self.bytes_done..self.bytes_done + rest_of_chunk)
            }
            FileOp::Append(_, record) => record.clone(),
            _ => Content::empty(),
        };
        Piece::split(&content, params.push_piece.map(|size| size.0))
    }

    /// The id of the data that `call` writes. It outlasts retries, so that they need no new push.
    /// Otherwise a write whose push takes longer than a lease could never succeed.
    fn data_id(&self, call: CallId) -> CallId {
        CallId { step: self.first_step_of_chunk, ..call }
    }

    fn replicas_without_data(&self, location: &ChunkLocation) -> Vec<NodeId> {
        location.replicas.iter().copied().filter(|host| !self.pushed_to.contains(host)).collect()
    }

    /// Sends the write request to the primary. It carries only the id of the pushed data.
    fn send_write_request(
        &self,
        ctx: &mut Ctx<'_>,
        params: &GfsParams,
        call: CallId,
        location: &ChunkLocation,
    ) {
        let offset = match self.op {
            FileOp::Write(_, start, _) => Some(self.offset_in_chunk(start, params)),
            // Section 3.3: the primary chooses the offset of an appended record.
            _ => None,
        };
        let primary = location.replicas[0];
        let ChunkLocation { chunk, version, .. } = *location;
        let data = self.data_id(call);
        ctx.send(primary, GfsMessage::WriteRequest { call, data, chunk, version, offset });
    }
}

impl Client {
    /// Section 3.1, step 3: the client pushes the data to all replicas.
    pub(super) fn push_data(&mut self, ctx: &mut Ctx<'_>, number: u64, location: ChunkLocation) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        let call = CallId { client: ctx.me(), operation: number, step: operation.step };

        // Section 3.2: the data flows along a chain that starts at the nearest replica, whether or
        // not that is the primary. Each host sends the data only once, at its full bandwidth.
        let mut chain = operation.replicas_without_data(&location);
        if let Some(first) = nearest(ctx, &chain, None) {
            let call = operation.data_id(call);
            chain.retain(|host| *host != first);
            for piece in operation.pieces(&self.params) {
                ctx.send(first, GfsMessage::Push { call, piece, chain: chain.clone() });
            }
        }
        operation.stage = Stage::Pushing { location };

        let retry = self.params.retry.duration();
        let timeout = operation.backoff.timeout(retry);
        if timeout > retry {
            ctx.set_timer(GfsTimer::Operation(number), timeout);
        }
        self.write_if_pushed(ctx, number);
    }

    pub(crate) fn on_pushed(&mut self, ctx: &mut Ctx<'_>, from: NodeId, data: CallId) {
        if let Some(operation) = self.operations.get_mut(&data.operation)
            && operation.first_step_of_chunk == data.step
            && operation.pushed_to.insert(from)
        {
            self.write_if_pushed(ctx, data.operation);
        } else {
            self.on_late_transfer();
        }
    }

    /// Section 3.1, step 4: once all replicas have the data, the client asks the primary to write.
    fn write_if_pushed(&mut self, ctx: &mut Ctx<'_>, number: u64) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        let Stage::Pushing { location } = &operation.stage else { return };
        if !location.replicas.is_empty() && operation.replicas_without_data(location).is_empty() {
            let call = CallId { client: ctx.me(), operation: number, step: operation.step };
            let location = location.clone();
            operation.send_write_request(ctx, &self.params, call, &location);
            operation.stage = Stage::Writing { location };
        }
    }

    /// Repeats the unanswered messages under the same id, so the chunkservers detect duplicates.
    pub(super) fn resend_write(&self, ctx: &mut Ctx<'_>, number: u64) {
        let Some(operation) = self.operations.get(&number) else { return };
        let call = CallId { client: ctx.me(), operation: number, step: operation.step };
        match &operation.stage {
            // The chain may be broken, so each remaining replica gets the data directly.
            Stage::Pushing { location } => {
                let call = operation.data_id(call);
                let pieces = operation.pieces(&self.params);
                for host in operation.replicas_without_data(location) {
                    for piece in pieces.iter().cloned() {
                        ctx.send(host, GfsMessage::Push { call, piece, chain: Vec::new() });
                    }
                }
            }
            Stage::Writing { location } => {
                operation.send_write_request(ctx, &self.params, call, location);
            }
            Stage::AskingMaster | Stage::Reading { .. } => {}
        }
    }

    /// Section 3.1, step 7: the primary reports the outcome.
    pub(crate) fn on_write_reply(&mut self, ctx: &mut Ctx<'_>, call: CallId, outcome: Outcome) {
        let Some(operation) = operation_awaiting(&mut self.operations, call) else { return };
        let Stage::Writing { location } = &operation.stage else { return };
        let number = call.operation;
        let chunk_size = self.params.chunk.0;
        match (outcome, &operation.op) {
            (Outcome::WrittenAt(_), FileOp::Write(_, start, content)) => {
                let rest_of_chunk = chunk_size - operation.offset_in_chunk(*start, &self.params);
                operation.bytes_done = (operation.bytes_done + rest_of_chunk).min(content.len());
                operation.failed_version = None;
                if operation.bytes_done >= content.len() {
                    self.finish(ctx, number, FileRet::Done);
                } else {
                    operation.first_step_of_chunk = operation.step + 1;
                    operation.pushed_to.clear();
                    self.start_step(ctx, number);
                }
            }
            // Section 3.3: a record append returns the offset that the primary chose.
            (Outcome::WrittenAt(offset), _) => {
                let file_offset = u64::from(location.index) * chunk_size + offset;
                self.finish(ctx, number, FileRet::At(file_offset));
            }
            // Section 3.3: a record never spans chunks, so the append moves to the next chunk.
            (Outcome::ChunkFull, _) => {
                operation.append_index = Some(location.index + 1);
                operation.failed_version = None;
                self.start_step(ctx, number);
            }
            // Section 3.3: the failed attempt is not undone, and the retry gets a new offset. Some
            // replicas may then have the record twice: a record is appended *at least* once.
            (Outcome::Failed, _) => {
                // A replica may have lost the data in a restart.
                operation.pushed_to.clear();
                self.start_over(ctx, number);
            }
            (Outcome::NotPrimary, _) => self.start_over(ctx, number),
        }
    }
}
