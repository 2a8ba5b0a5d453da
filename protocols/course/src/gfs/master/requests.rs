//! Client requests: lookups (section 2.4), namespace operations and snapshots (section 3.4).
//!
//! Clients resend a request until they get a reply. The master therefore ignores a request that it
//! cannot answer yet. It logs the result of each change of the namespace, because a delayed copy of
//! the request could otherwise undo a later change.

use seedbed_common::planted;
use seedbed_services::files::{FileOp, FileRet, ListedFile};
use seedbed_sim::DiskResult;

use super::Master;
use super::chunks::Activity;
use crate::gfs::bugs::Bug;
use crate::gfs::message::{CallId, ChunkLocation, GfsMessage, Reply, Request};
use crate::gfs::namespace::{ChunkId, LogRecord, NO_VERSION};
use crate::gfs::node::Ctx;

impl Master {
    pub(super) fn on_request(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        request: Request,
    ) -> DiskResult {
        match request {
            Request::Locate { file, index } => {
                let reply = self.look_up(&file, index);
                // After a restart, no heartbeat may have reported the chunk yet. A chunk without a
                // version needs no replica, because it has no data.
                let knows_no_replica = matches!(&reply, Reply::Location(location)
                    if location.replicas.is_empty() && location.version != NO_VERSION);
                if !knows_no_replica {
                    ctx.send(call.client, GfsMessage::MetadataReply { call, reply });
                }
            }
            Request::Namespace(FileOp::List(prefix)) => {
                let reply = Reply::Done(FileRet::Listed(self.list(&prefix)));
                ctx.send(call.client, GfsMessage::MetadataReply { call, reply });
            }
            // Section 5.1.3: a shadow serves only the two read-only requests above.
            Request::Namespace(_) | Request::Lease { .. } if self.is_shadow => {}
            Request::Namespace(op) => self.on_namespace_op(ctx, call, op)?,
            Request::Lease { file, .. } if self.namespace.is_sealed(&file) => {
                self.reply_when_durable(ctx, call, Reply::Done(FileRet::Sealed));
            }
            Request::Lease { file, index, failed_version } => {
                self.on_lease_request(ctx, call, file, index, failed_version)?;
            }
        }
        Ok(())
    }

    pub(super) fn reply_when_durable(&mut self, ctx: &mut Ctx<'_>, call: CallId, reply: Reply) {
        self.send_when_durable(ctx, call.client, GfsMessage::MetadataReply { call, reply });
    }

    /// Section 2.4: translates a file name and a chunk index into a handle and its replicas.
    fn look_up(&self, file: &str, index: Option<u32>) -> Reply {
        let Some(mut chunks) = self.namespace.file(file) else { return Reply::NoFile };
        // A file may have been sealed before its last chunks got their first lease. They will never
        // have replicas, so the file ends before them.
        while let [earlier @ .., last] = chunks
            && self.namespace.is_sealed(file)
            && self.namespace.chunk(*last).is_some_and(|chunk| chunk.version == NO_VERSION)
            && self.namespace.copy_source(*last).is_none()
        {
            chunks = earlier;
        }
        let chunk_count = chunks.len() as u32;
        let index = index.unwrap_or(chunk_count.saturating_sub(1));
        let Some(&chunk) = chunks.get(index as usize) else {
            return Reply::BeyondEnd { chunk_count };
        };
        // Section 3.4: until a copy has replicas, readers get its source, which has the same data.
        let chunk = self.namespace.copy_source(chunk).unwrap_or(chunk);
        Reply::Location(self.location_of(chunk, index, chunk_count))
    }

    /// A chunk's location, with the primary listed first.
    pub(super) fn location_of(
        &self,
        chunk: ChunkId,
        index: u32,
        chunk_count: u32,
    ) -> ChunkLocation {
        let mut replicas = self.replicas_of(chunk).to_vec();
        // The primary is missing from the list if it has lost its replica or is presumed dead.
        if let Some(state) = self.chunks.get(&chunk)
            && let Activity::Leased { primary, .. } = state.activity
            && let Some(position) = replicas.iter().position(|host| *host == primary)
        {
            replicas[..=position].rotate_right(1);
        }
        // Section 4.5: with the version, a chunkserver can tell whether its replica is stale.
        let version = self.namespace.version_of(chunk);
        ChunkLocation { chunk, version, index, chunk_count, replicas }
    }

    /// Lists files with the replicas of their first chunks. MapReduce schedules its tasks by them.
    fn list(&self, prefix: &str) -> Vec<ListedFile> {
        let mut listing = Vec::new();
        for (name, chunks) in self.namespace.files_with_prefix(prefix) {
            let holders = match chunks.first() {
                Some(chunk) => self.replicas_of(*chunk).to_vec(),
                None => Vec::new(),
            };
            listing.push(ListedFile { name: name.to_owned(), holders });
        }
        listing
    }

    /// Applies a namespace operation immediately, and replies once it is durable. The master
    /// handles one message at a time, so it does not need the locks of section 4.1.
    fn on_namespace_op(&mut self, ctx: &mut Ctx<'_>, call: CallId, op: FileOp) -> DiskResult {
        // A duplicate gets the logged result. If a late copy of `create` ran again, it would bring
        // back a file that has been renamed or removed since.
        let known = self.namespace.result_of(call.client, call.operation).cloned();
        planted!(self, DuplicateExecutedAgain if known.is_some() => let known = None);
        if let Some(ret) = known {
            self.reply_when_durable(ctx, call, Reply::Done(ret));
            return Ok(());
        }

        let exists = |file: &str| self.namespace.has_file(file);
        let (change, ret) = match op {
            FileOp::Create(file) if !exists(&file) => {
                (Some(LogRecord::Create { file }), FileRet::Done)
            }
            FileOp::Remove(file) if exists(&file) => {
                (Some(LogRecord::Remove { file }), FileRet::Done)
            }
            FileOp::Create(_) | FileOp::Remove(_) => (None, FileRet::Done),
            FileOp::Rename(from, to) if exists(&from) => {
                (Some(LogRecord::Rename { from, to }), FileRet::Done)
            }
            // Only the target exists, so the caller repeats a completed rename as a new operation.
            FileOp::Rename(_, to) if exists(&to) => (None, FileRet::Done),
            FileOp::Snapshot(from, to) if exists(&from) => {
                return self.snapshot(ctx, call, from, to);
            }
            FileOp::Rename(..) | FileOp::Snapshot(..) => (None, FileRet::NoFile),
            FileOp::Seal(file) => return self.seal(ctx, call, file),
            // Clients do not send these as namespace operations, and `List` is already answered.
            FileOp::Read(..)
            | FileOp::Write(..)
            | FileOp::Append(..)
            | FileOp::List(_)
            | FileOp::Length(_) => return Ok(()),
        };
        self.complete(ctx, call, change, ret)
    }

    /// Logs a namespace operation with its result, and replies once the log is durable.
    fn complete(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        change: Option<LogRecord>,
        ret: FileRet,
    ) -> DiskResult {
        let CallId { client, operation, .. } = call;
        let change = change.map(Box::new);
        self.log_and_apply(
            ctx,
            LogRecord::Executed { client, operation, ret: ret.clone(), change },
        )?;
        self.reply_when_durable(ctx, call, Reply::Done(ret));
        Ok(())
    }

    fn snapshot(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: CallId,
        from: String,
        to: String,
    ) -> DiskResult {
        // If the target exists, the caller repeats a completed snapshot as a new operation.
        if self.namespace.has_file(&to) {
            return self.complete(ctx, call, None, FileRet::Done);
        }
        // Section 3.4: the master first revokes all leases on the file. The next writer must then
        // ask for a lease, which gives the master the chance to copy the chunk.
        let is_idle = self.try_quiesce_file(ctx, &from);
        planted!(self, SnapshotDoesNotWait => let is_idle = true);
        if !is_idle {
            return Ok(());
        }
        // A waiting writer would get a lease on a shared chunk. Its retry causes a copy.
        self.drop_waiting_writers(&from);
        self.complete(ctx, call, Some(LogRecord::Snapshot { from, to }), FileRet::Done)
    }

    /// Forbids new leases at once, but replies only when the current ones have ended. The file's
    /// content is final from then on.
    fn seal(&mut self, ctx: &mut Ctx<'_>, call: CallId, file: String) -> DiskResult {
        // A waiting writer would cause another lease. Its retry learns that the file is sealed.
        self.drop_waiting_writers(&file);
        let is_idle = self.try_quiesce_file(ctx, &file);
        if !self.namespace.is_sealed(&file) {
            self.log_and_apply(ctx, LogRecord::Seal { file })?;
        }
        if is_idle {
            self.reply_when_durable(ctx, call, Reply::Done(FileRet::Done));
        }
        Ok(())
    }

    fn drop_waiting_writers(&mut self, file: &str) {
        for chunk in self.namespace.file(file).unwrap_or_default() {
            self.chunks.entry(*chunk).or_default().waiting_writers.clear();
        }
    }

    /// Starts revoking all leases on a file. Returns whether all its chunks are idle.
    fn try_quiesce_file(&mut self, ctx: &mut Ctx<'_>, file: &str) -> bool {
        let chunks = self.namespace.file(file).unwrap_or_default().to_vec();
        let mut is_idle = true;
        for chunk in chunks {
            if !self.try_quiesce(ctx, chunk) {
                is_idle = false;
            }
        }
        is_idle
    }
}
