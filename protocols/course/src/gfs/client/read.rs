//! Reading: the client fetches each chunk's data from one replica (section 2.4).

use seedbed_common::{Content, planted};
use seedbed_services::files::{FileOp, FileRet};

use super::{Client, Stage, nearest, operation_awaiting};
use crate::gfs::bugs::Bug;
use crate::gfs::message::{CallId, ChunkData, ChunkLocation, GfsMessage};
use crate::gfs::node::{Ctx, GfsTimer};

/// After this many unanswered reads, an operation backs off.
const READS_BEFORE_BACKOFF: u32 = 3;

/// The timeout of a read doubles at most this many times.
const DOUBLINGS_MAX: u32 = 3;

impl Client {
    /// Sends a read to the nearest replica. Any replica will do, so reads need no primary.
    pub(super) fn read_chunk(
        &mut self,
        ctx: &mut Ctx<'_>,
        number: u64,
        location: ChunkLocation,
        is_cached: bool,
    ) {
        let Some(operation) = self.operations.get_mut(&number) else { return };
        let range = match operation.op {
            FileOp::Read(_, start, len) => {
                let offset = operation.offset_in_chunk(start, &self.params);
                let remaining = len.saturating_sub(operation.bytes_done);
                offset..offset.saturating_add(remaining).min(self.params.chunk.0)
            }
            // `Length` needs no data, because every reply carries the chunk's length.
            _ => 0..0,
        };
        planted!(self, FailedReplicaRetried => operation.failed_replica = None);
        // Without a replica, the step times out and starts over.
        let Some(replica) = nearest(ctx, &location.replicas, operation.failed_replica) else {
            return;
        };
        let call = CallId { client: ctx.me(), operation: number, step: operation.step };
        let ChunkLocation { chunk, version, .. } = location;
        ctx.send(replica, GfsMessage::Read { call, chunk, version, range });
        operation.stage = Stage::Reading { location, is_cached, replica };

        // Each retry costs a disk read. Without a backoff, many readers would fill a replica's
        // queue faster than it drains, and the overload would outlast its cause.
        let doublings = operation.unanswered_reads.saturating_sub(READS_BEFORE_BACKOFF);
        let retry = self.params.retry.duration();
        let timeout = retry * 2_u32.pow(doublings.min(DOUBLINGS_MAX));
        let timeout = timeout.max(operation.backoff.timeout(retry));
        if timeout > retry {
            ctx.set_timer(GfsTimer::Operation(number), timeout);
        }
    }

    /// A chunk that has never had a lease has no replicas. It reads like an empty replica.
    pub(super) fn read_unwritten_chunk(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        location: ChunkLocation,
    ) {
        let Some(operation) = self.operations.get_mut(&call.operation) else { return };
        operation.stage = Stage::Reading { location, is_cached: false, replica: ctx.me() };
        self.on_data(ctx, call, ChunkData { content: Content::empty(), chunk_len: 0 });
    }

    pub(crate) fn on_read_reply(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        data: Option<ChunkData>,
    ) {
        if data.is_some() && operation_awaiting(&mut self.operations, call).is_none() {
            self.on_late_transfer();
        }
        match data {
            Some(data) => self.on_data(ctx, call, data),
            None => self.on_read_failure(ctx, call),
        }
    }

    /// The replica is missing, stale or corrupt. Section 5.2: the client reads from another one.
    fn on_read_failure(&mut self, ctx: &mut Ctx<'_>, call: CallId) {
        let Some(operation) = operation_awaiting(&mut self.operations, call) else { return };
        // Only the first failure is retried at once. Further retries wait for the timeout.
        if matches!(operation.stage, Stage::Reading { .. }) && operation.failed_replica.is_none() {
            self.start_over(ctx, call.operation);
        }
    }

    fn on_data(&mut self, ctx: &mut Ctx<'_>, call: CallId, data: ChunkData) {
        let number = call.operation;
        let Some(operation) = self.operations.get_mut(&number) else { return };
        let Stage::Reading { location, is_cached, .. } = &operation.stage else { return };
        // A busy disk may reply after the client has retried, and such a reply counts. Otherwise
        // each retry would lengthen the disk's queue, and none would succeed.
        if !(operation.first_step_of_chunk..=operation.step).contains(&call.step) {
            return;
        }

        let chunk_size = self.params.chunk.0;
        let FileOp::Read(_, start, len) = operation.op else {
            // The operation is `Length`, and this is the file's last chunk.
            let file_len = u64::from(location.index) * chunk_size + data.chunk_len;
            return self.finish(ctx, number, FileRet::Length(file_len));
        };
        operation.first_step_of_chunk = operation.step + 1;

        let rest_of_chunk = chunk_size - operation.offset_in_chunk(start, &self.params);
        let requested = len.saturating_sub(operation.bytes_done).min(rest_of_chunk);
        let is_last_chunk = location.index + 1 >= location.chunk_count;
        planted!(self, HoleEndsFile => let is_last_chunk = true);
        let mut content = data.content;
        if content.len() < requested {
            // This looks like the end of the file, but the file may have grown since the location
            // was cached. Only the master knows (section 2.7.1).
            if is_last_chunk && *is_cached {
                let chunk = location.chunk;
                self.evict(chunk);
                return self.start_step(ctx, number);
            }
            // A write beyond the end of the file has left a hole, which reads as zeros.
            if !is_last_chunk && content.bytes().is_some() {
                let zeros = vec![0; (requested - content.len()) as usize];
                content = Content::joined(&[content, zeros.into()]);
            }
        }

        let is_end_of_file = content.len() < requested;
        operation.bytes_done += content.len();
        operation.failed_replica = None;
        operation.parts.push(content);
        if is_end_of_file || operation.bytes_done >= len {
            let content = Content::joined(&operation.parts);
            self.finish(ctx, number, FileRet::Content(content));
        } else {
            self.start_step(ctx, number);
        }
    }
}
