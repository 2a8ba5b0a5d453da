//! Cloning: on the master's request, a chunkserver copies a replica from a peer (section 4.3).

use std::time::Duration;

use seedbed_sim::{DiskResult, NodeId};
use serde::Serialize;

use super::{Chunkserver, Ctx, Replica, path_of};
use crate::extents::Extents;
use crate::message::GfsMessage;
use crate::namespace::ChunkId;
use crate::node::GfsTimer;
use seedbed_common::Content;

#[derive(Debug, Serialize)]
pub(super) struct IncomingClone {
    version: u64,
    source: NodeId,
    extents: Extents,
    /// When the pending piece was requested.
    since: Duration,
}

impl Chunkserver {
    pub(super) fn begin_copy(
        &mut self,
        ctx: &mut Ctx<'_>,
        chunk: ChunkId,
        version: u64,
        source: NodeId,
    ) -> DiskResult {
        // The clone is complete, but the master does not know yet.
        if self.replicas.get(&chunk).is_some_and(|it| it.extents.mark() >= version) {
            ctx.sync();
            ctx.send(self.masters[0], GfsMessage::Cloned(chunk, version, true));
            return Ok(());
        }
        // The clone is in progress. The master may have replaced a failed source.
        if let Some(copy) = self.copying.get_mut(&chunk).filter(|copy| copy.version == version) {
            copy.source = source;
            return Ok(());
        }
        // Any existing data is stale.
        if self.replicas.remove(&chunk).is_some() || self.copying.contains_key(&chunk) {
            let path = path_of(chunk);
            if ctx.disk().exists(&path) {
                ctx.disk().remove(&path)?;
            }
        }
        let (extents, since) = (Extents::default(), ctx.monotonic_clock());
        self.copying.insert(chunk, IncomingClone { version, source, extents, since });
        self.ask_for_piece(ctx, chunk);
        Ok(())
    }

    pub(crate) fn ask_for_piece(&mut self, ctx: &mut Ctx<'_>, chunk: ChunkId) {
        let Some(copy) = self.copying.get_mut(&chunk) else { return };
        copy.since = ctx.monotonic_clock();
        ctx.send(copy.source, GfsMessage::Copy(chunk, copy.version, copy.extents.len()));
        // Retry on a timeout. If the source has failed, the master picks another.
        ctx.set_timer(GfsTimer::Copy(chunk), 4 * self.params.retry.duration());
    }

    pub(super) fn on_copied(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        chunk: ChunkId,
        offset: u64,
        found: Option<(Content, u64)>,
    ) -> DiskResult {
        let Some(copy) = self.copying.get_mut(&chunk) else { return Ok(()) };
        if copy.source != from || copy.extents.len() != offset {
            return Ok(());
        }
        let path = path_of(chunk);
        let Some((content, len)) = found else {
            self.copying.remove(&chunk);
            ctx.cancel_timer(GfsTimer::Copy(chunk));
            if ctx.disk().exists(&path) {
                ctx.disk().remove(&path)?;
            }
            ctx.send(self.masters[0], GfsMessage::Cloned(chunk, 0, false));
            return Ok(());
        };
        copy.extents.write(&mut ctx.disk(), &path, offset, &content, 0)?;
        if copy.extents.len() < len {
            // Throttle cloning to leave bandwidth for clients (section 4.3).
            let due = self.params.clone_rate.map_or(Duration::ZERO, |rate| {
                let nanos = u128::from(content.len()) * 1_000_000_000 / u128::from(rate.0.max(1));
                Duration::from_nanos(nanos as u64)
            });
            let waits = due.saturating_sub(ctx.monotonic_clock() - copy.since);
            if waits.is_zero() {
                self.ask_for_piece(ctx, chunk);
            } else {
                ctx.set_timer(GfsTimer::Copy(chunk), waits);
            }
            return Ok(());
        }
        ctx.cancel_timer(GfsTimer::Copy(chunk));
        let Some(IncomingClone { version, mut extents, .. }) = self.copying.remove(&chunk) else {
            return Ok(());
        };
        extents.set_mark(&mut ctx.disk(), &path, version)?;
        ctx.note(|| format!("completes its clone of chunk {chunk} (version {version})"));
        self.replicas.insert(chunk, Replica::new(extents, false));
        ctx.sync();
        ctx.send(self.masters[0], GfsMessage::Cloned(chunk, version, true));
        Ok(())
    }
}
