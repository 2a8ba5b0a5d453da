//! A D server: a network disk. It knows nothing of files, stripes or other servers.

use std::time::Duration;

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, OpId};

use super::message::{Fragment, FragmentId};
use super::node::ColossusTimer;
use super::{Bug, Colossus, ColossusCtx, ColossusMessage};

/// The prefix of a D server's files.
pub(super) const FRAGMENTS: &str = "fragments/";

/// The file of a fragment on its D server.
pub(super) fn path_of(id: FragmentId) -> String {
    format!("{FRAGMENTS}{}-{}", id.stripe, id.index)
}

/// A `Fetch` that waits for the disk.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct QueuedRead {
    from: NodeId,
    op: OpId,
    id: FragmentId,
}

impl Colossus {
    /// Stores a fragment, and acknowledges it once it is durable.
    pub(super) fn on_store(
        &self,
        ctx: &mut ColossusCtx<'_>,
        from: NodeId,
        client: NodeId,
        fragment: &Fragment,
    ) -> DiskResult {
        let path = path_of(fragment.id);
        // A fragment never changes, so a repeated request has nothing to write.
        let is_new = journal::open::<Fragment>(&mut ctx.disk(), &path)?.is_empty();
        if is_new {
            journal::append(&mut ctx.disk(), &path, fragment)?;
            ctx.disk().charge_io(fragment.content.weight());
        }

        let reply = ColossusMessage::StoreReply { client, id: fragment.id };
        planted!(self, FragmentNotSynced => {
            ctx.send(from, reply);
            return Ok(());
        });
        // The writer names the fragment in the file's row as soon as it has this reply.
        ctx.sync();
        ctx.send(from, reply);
        Ok(())
    }

    /// Queues the read of a fragment.
    ///
    /// A read keeps the host busy. If the server read at once, repeated and abandoned requests
    /// would fill its inbox, and every reply would come after its client has given up.
    pub(super) fn on_fetch(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        from: NodeId,
        op: OpId,
        id: FragmentId,
    ) {
        let newest = self.newest_reads.entry(op.client).or_default();
        *newest = op.number.max(*newest);

        let read = QueuedRead { from, op, id };
        if self.queued_reads.is_empty() {
            ctx.set_timer(ColossusTimer::Read, Duration::ZERO);
        }
        if !self.queued_reads.contains(&read) {
            self.queued_reads.push_back(read);
        }
    }

    /// Sends a fragment. A missing or damaged one gets no reply, so the reader uses another.
    pub(super) fn read_next_fragment(&mut self, ctx: &mut ColossusCtx<'_>) {
        let Some(QueuedRead { from, op, id }) = self.queued_reads.pop_front() else { return };
        // The timer lets the server handle the messages that arrive between two reads.
        if !self.queued_reads.is_empty() {
            ctx.set_timer(ColossusTimer::Read, Duration::ZERO);
        }
        // A client that times out reads again through another host. The job on its previous host
        // goes on, and must not take the disk's time from the new one.
        let client = op.client;
        if op.number < self.newest_reads[&client] {
            return ctx.send(from, ColossusMessage::Superseded { op });
        }

        let mut found =
            journal::open::<Fragment>(&mut ctx.disk(), &path_of(id)).unwrap_or_default();
        if let Some(fragment) = found.pop() {
            // The sync makes the reply wait for the time that the disk takes to read.
            ctx.disk().charge_io(fragment.content.weight());
            ctx.sync();
            ctx.send(from, ColossusMessage::FetchReply { client, fragment });
        }
    }
}
