//! Cloning: on the master's request, a chunkserver copies a replica from a peer (section 4.3).
//!
//! The target pulls one piece at a time. The master grants no lease meanwhile, so the chunk does
//! not change.

use std::time::Duration;

use seedbed_mapreduce::directory::extents::{Extents, LOWEST_SERIAL};
use seedbed_sim::{DiskResult, NodeId};
use serde::Serialize;

use super::{Chunkserver, Replica, path_of};
use crate::gfs::backoff::LateReplyBackoff;
use crate::gfs::message::{ChunkData, GfsMessage};
use crate::gfs::namespace::{ChunkId, NO_VERSION, Version};
use crate::gfs::node::{Ctx, GfsTimer};
use crate::gfs::params::GfsParams;

/// The timeout of a request for a piece, as a multiple of the last piece's round trip. The option
/// `retry` stands in for a round trip that is not known.
const PIECE_TIMEOUT_FACTOR: u32 = 4;

/// A replica that is being copied to this chunkserver.
#[derive(Debug, Serialize)]
pub(super) struct IncomingClone {
    version: Version,
    source: NodeId,
    /// The data so far. Invariant: it has [`NO_VERSION`].
    file: Extents,
    /// When the last piece was requested.
    requested: Duration,
    /// The time that the last piece took. `None` while a request is in flight.
    round_trip: Option<Duration>,
    /// Whether the option `clone_rate` applies.
    is_throttled: bool,
    /// Keeps the copies of the current piece from filling a slow link.
    #[serde(skip)]
    backoff: LateReplyBackoff,
}

impl Chunkserver {
    /// The master asks for a clone. It repeats the request until it hears the result.
    pub(super) fn on_clone(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        version: Version,
        source: NodeId,
    ) -> DiskResult {
        // The clone is complete, but the master does not know yet.
        if self.replicas.get(&chunk).is_some_and(|replica| replica.version() >= version) {
            self.report_complete_clone(ctx, chunk, version);
            return Ok(());
        }
        // The clone is in progress. The master may have replaced a failed source.
        if let Some(clone) = self.clones.get_mut(&chunk)
            && clone.version == version
        {
            clone.source = source;
            return Ok(());
        }
        // Any existing data belongs to another version.
        self.replicas.remove(&chunk);
        remove_file_if_present(ctx, chunk)?;
        let file = Extents::default();
        let requested = ctx.monotonic_clock();
        let clone = IncomingClone {
            version,
            source,
            file,
            requested,
            round_trip: None,
            is_throttled: true,
            backoff: LateReplyBackoff::default(),
        };
        self.clones.insert(chunk, clone);
        self.request_next_piece(ctx, chunk);
        Ok(())
    }

    pub(super) fn on_unthrottle(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) {
        let Some(clone) = self.clones.get_mut(&chunk) else { return };
        clone.is_throttled = false;
        let is_pausing = clone.round_trip.is_some();
        if is_pausing {
            self.request_next_piece(ctx, chunk);
        }
    }

    pub(super) fn request_next_piece(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) {
        let Some(clone) = self.clones.get_mut(&chunk) else { return };
        clone.requested = ctx.monotonic_clock();
        let offset = clone.file.len();
        ctx.send(clone.source, GfsMessage::Copy { chunk, version: clone.version, offset });

        // A chunk can have thousands of small pieces. With a fixed, long timeout, the lost ones
        // would take most of the time.
        let timeout = match clone.round_trip.take() {
            Some(round_trip) => {
                (PIECE_TIMEOUT_FACTOR * round_trip).max(self.params.answer_timeout.duration())
            }
            None => {
                clone.backoff.on_timeout();
                clone.backoff.timeout(PIECE_TIMEOUT_FACTOR * self.params.retry.duration())
            }
        };
        ctx.set_timer(GfsTimer::Clone(chunk), timeout);
    }

    /// On the source: serves a piece like any read, with its version and checksums verified.
    pub(super) fn on_copy(
        &mut self,
        ctx: &mut Ctx<'_>,
        target: NodeId,
        chunk: ChunkId,
        version: Version,
        offset: u64,
    ) -> DiskResult {
        let data = self.read(ctx, chunk, version, offset..offset + self.params.piece.0)?;
        ctx.sync();
        ctx.send(target, GfsMessage::CopyReply { chunk, version, offset, data });
        Ok(())
    }

    pub(super) fn on_copied(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        chunk: ChunkId,
        version: Version,
        offset: u64,
        data: Option<ChunkData>,
    ) -> DiskResult {
        let Some(clone) = self.clones.get_mut(&chunk) else { return Ok(()) };
        // The piece belongs to an earlier clone or an earlier source, or it is a duplicate.
        if clone.version != version || clone.source != from || clone.file.len() != offset {
            clone.backoff.on_late_reply();
            return Ok(());
        }
        let Some(ChunkData { content, chunk_len }) = data else {
            return self.abort_clone(ctx, chunk);
        };
        clone.file.write(&mut ctx.disk(), &path_of(chunk), offset, &content, LOWEST_SERIAL)?;
        if clone.file.len() >= chunk_len {
            return self.complete_clone(ctx, chunk);
        }

        // Section 4.3: a clone limits its bandwidth by throttling its requests to the source.
        let elapsed = ctx.monotonic_clock() - clone.requested;
        clone.round_trip = Some(elapsed);
        clone.backoff = LateReplyBackoff::default();
        let pause = minimum_transfer_time(&self.params, content.len()).saturating_sub(elapsed);
        if pause.is_zero() || !clone.is_throttled {
            self.request_next_piece(ctx, chunk);
        } else {
            ctx.set_timer(GfsTimer::Clone(chunk), pause);
        }
        Ok(())
    }

    /// The source has no usable replica. The master will start another clone.
    fn abort_clone(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        self.clones.remove(&chunk);
        ctx.cancel_timer(GfsTimer::Clone(chunk));
        remove_file_if_present(ctx, chunk)?;
        let failure = GfsMessage::CloneReply { chunk, version: NO_VERSION, succeeded: false };
        ctx.send(self.masters[0], failure);
        Ok(())
    }

    /// Turns a finished clone into a replica.
    fn complete_clone(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
        ctx.cancel_timer(GfsTimer::Clone(chunk));
        let IncomingClone { version, mut file, .. } =
            self.clones.remove(&chunk).expect("the clone is in progress");
        // The version is written last, so a crash cannot leave a partial replica that looks
        // current.
        assert_eq!(file.version(), NO_VERSION, "an unfinished clone must not have a version");
        file.set_version(&mut ctx.disk(), &path_of(chunk), version)?;
        ctx.note(|| format!("completes its clone of chunk {chunk} (version {version})"));
        self.replicas.insert(chunk, Replica { awaits_sync: true, ..Replica::new(file) });
        self.report_complete_clone(ctx, chunk, version);
        // A heartbeat must not overtake that report. This copy arrives after the sync.
        ctx.send(ctx.me(), GfsMessage::CloneReply { chunk, version, succeeded: true });
        Ok(())
    }

    /// The clone survives a crash from now on, so heartbeats may report it.
    pub(super) fn on_clone_durable(&mut self, chunk: ChunkId, version: Version) {
        if let Some(replica) = self.replicas.get_mut(&chunk)
            && replica.version() == version
        {
            replica.awaits_sync = false;
        }
    }

    /// The master may delete another replica in return, so this one must be durable first.
    fn report_complete_clone(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId, version: Version) {
        self.offered_at = ctx.monotonic_clock();
        ctx.sync();
        ctx.send(self.masters[0], GfsMessage::CloneReply { chunk, version, succeeded: true });
    }
}

/// The time that `bytes` take at the bandwidth limit of a clone.
fn minimum_transfer_time(params: &GfsParams, bytes: u64) -> Duration {
    let Some(rate) = params.clone_rate else { return Duration::ZERO };
    let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(rate.0.max(1));
    Duration::from_nanos(nanos as u64)
}

/// A clone has no file before its first piece has arrived.
fn remove_file_if_present(ctx: &mut Ctx<'_>, chunk: ChunkId) -> DiskResult {
    let path = path_of(chunk);
    if ctx.disk().exists(&path) {
        ctx.disk().remove(&path)?;
    }
    Ok(())
}
