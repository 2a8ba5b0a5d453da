//! A D server: a network disk. It knows nothing of files, stripes or other servers.

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, OpId};

use super::message::{Fragment, FragmentId};
use super::{Bug, Colossus, ColossusCtx, ColossusMessage};

/// The prefix of a D server's files.
pub(super) const FRAGMENTS: &str = "fragments/";

/// The file of a fragment on its D server.
pub(super) fn path_of(id: FragmentId) -> String {
    format!("{FRAGMENTS}{}-{}", id.stripe, id.index)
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

        let reply = ColossusMessage::Stored { client, id: fragment.id };
        planted!(self, FragmentNotSynced => {
            ctx.send(from, reply);
            return Ok(());
        });
        // The writer names the fragment in the file's row as soon as it has this reply.
        ctx.sync();
        ctx.send(from, reply);
        Ok(())
    }

    /// Sends a fragment. A missing or damaged one gets no reply, so the reader uses another.
    pub(super) fn on_fetch(
        &mut self,
        ctx: &mut ColossusCtx<'_>,
        from: NodeId,
        op: OpId,
        id: FragmentId,
    ) {
        // A client that times out reads again through another host. The job on its previous host
        // goes on, and must not take the disk's time from the new one.
        let client = op.client;
        let newest = self.newest_reads.entry(client).or_default();
        if op.number < *newest {
            return ctx.send(from, ColossusMessage::Superseded { op });
        }
        *newest = op.number;

        let mut found =
            journal::open::<Fragment>(&mut ctx.disk(), &path_of(id)).unwrap_or_default();
        if let Some(fragment) = found.pop() {
            // The sync makes the reply wait for the time that the disk takes to read.
            ctx.disk().charge_io(fragment.content.weight());
            ctx.sync();
            ctx.send(from, ColossusMessage::Fetched { client, fragment });
        }
    }
}
