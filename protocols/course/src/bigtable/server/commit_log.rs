//! The commit log: a file in GFS with the mutations of a tablet server (sections 5.3 and 6).
//!
//! Unlike a Raft log, it has one writer and needs no election, and GFS replicates it. A mutation is
//! committed once GFS has acknowledged its append. The server never reads its log. Only the master
//! does, when it recovers the server's tablets.
//!
//! Section 6: all tablets of a server share one log. A log for each tablet would mean many small
//! appends to different files. The price is that recovery must first sort the log by key.

use seedbed_common::parts::journal;
use seedbed_services::files::{FileOp, FileRet};
use seedbed_sim::{NodeId, codec};
use serde::Serialize;

use super::requests::IncomingRequest;
use crate::bigtable::cell::{KeyChange, LogEntry};
use crate::bigtable::invariants::TabletEvent;
use crate::bigtable::key::{Level, TableKey};
use crate::bigtable::message::TabletReply;
use crate::bigtable::{Bigtable, BigtableCtx, BigtableMessage};

/// The server's side of its log. Mutations have sequence numbers from 1.
#[derive(Debug, Default, Serialize)]
pub(super) struct CommitLog {
    /// The sequence number of the last mutation.
    last_sequence: u64,
    /// GFS has the mutations up to this one. Invariant: `committed <= last_sequence`.
    committed: u64,
    /// The entries that wait for the end of the append in flight.
    waiting: Vec<LogEntry>,
    /// Whether an append is in flight. There is at most one, so the log has no gaps.
    is_appending: bool,
    held_replies: Vec<HeldReply>,
}

#[derive(Debug, Serialize)]
pub(super) struct HeldReply {
    /// The reply may leave once this mutation is committed. With `None` it may leave at once.
    pub waits_for: Option<u64>,
    pub router: NodeId,
    pub route: u64,
    pub key: TableKey,
    pub reply: TabletReply,
}

impl CommitLog {
    pub fn last_sequence(&self) -> u64 {
        self.last_sequence
    }

    pub fn next_sequence(&self) -> u64 {
        self.last_sequence + 1
    }

    /// Queues a mutation for the next append. An empty mutation does not use up its number.
    pub fn add(&mut self, sequence: u64, mutation: Vec<KeyChange>) {
        assert_eq!(sequence, self.next_sequence(), "mutations are numbered without gaps");
        for KeyChange { key, change } in mutation {
            self.waiting.push(LogEntry { key, sequence, change });
            self.last_sequence = sequence;
        }
    }

    pub fn hold_reply(&mut self, reply: HeldReply) {
        self.held_replies.push(reply);
    }

    pub fn holds_reply_to(&self, request: &IncomingRequest) -> bool {
        self.held_replies.iter().any(|held| {
            held.router == request.router && held.route == request.route && held.key == request.key
        })
    }

    fn send_committed_replies(&mut self, ctx: &mut BigtableCtx<'_>) {
        let committed = self.committed;
        let may_leave =
            |reply: &mut HeldReply| reply.waits_for.is_none_or(|last| last <= committed);
        for held in self.held_replies.extract_if(.., may_leave) {
            let HeldReply { router, route, key, reply, .. } = held;
            ctx.send(router, BigtableMessage::Reply { route, key, reply });
        }
    }

    /// Takes the oldest waiting entries, until they have `bytes_wanted`. The entries of one
    /// mutation stay together, so a crash keeps either all of them or none.
    fn take_batch(&mut self, bytes_wanted: u64) -> Vec<LogEntry> {
        let mut bytes = 0;
        let mut last_sequence = self.committed;
        for entry in &self.waiting {
            if bytes >= bytes_wanted {
                break;
            }
            bytes += codec::size_of(entry);
            last_sequence = entry.sequence;
        }
        self.waiting.extract_if(.., |entry| entry.sequence <= last_sequence).collect()
    }
}

impl Bigtable {
    /// Sends the replies whose mutations are committed, and starts the next append if it can.
    pub(super) fn flush_log(&mut self, ctx: &mut BigtableCtx<'_>) {
        let bytes_wanted = self.params.mutation_bytes_max() / 2;
        let gfs_limit = self.params.gfs.chunk.0 / 4;
        let server = self.running_server();
        server.log.send_committed_replies(ctx);
        if server.log.is_appending {
            return;
        }

        // Section 5.3, group commit: the mutations that have arrived during the last append share
        // the next one.
        let batch = server.log.take_batch(bytes_wanted);
        let Some(last) = batch.last().map(|entry| entry.sequence) else { return };
        assert!(last > server.log.committed, "an append must contain a new mutation");
        server.log.is_appending = true;
        let record = journal::encoded(&batch);
        // Only the rows in METADATA have no limit of their own.
        assert!(
            record.len() as u64 <= gfs_limit
                || batch.iter().any(|entry| entry.key.level() != Level::User),
            "a batch of clients' mutations must fit into one append of GFS"
        );
        let append = FileOp::Append(server.id.log_file(), record.into());
        self.call_gfs(ctx, append, move |node, ctx, ret| node.on_appended(ctx, last, ret));
    }

    /// Handles the end of the append of the mutations up to `last`.
    fn on_appended(&mut self, ctx: &mut BigtableCtx<'_>, last: u64, ret: FileRet) {
        // The master has taken this server's lock and sealed its log, perhaps while this host was
        // paused. GFS refuses appends to a sealed file. Recovery may have missed the batch, so the
        // held replies must never leave. The host starts again once it learns that its session has
        // expired.
        if ret == FileRet::Sealed {
            ctx.reached("append-fenced");
            ctx.note(|| "finds its log sealed, and stops serving".to_owned());
            return self.stop_roles();
        }

        // This is the commit point: all GFS replicas have the batch, so any recovery will find it.
        let server = self.running_server();
        assert!(server.log.is_appending, "only the append in flight can commit mutations");
        assert!(last <= server.log.last_sequence, "only a logged mutation can be committed");
        server.log.is_appending = false;
        server.log.committed = last;
        let event = TabletEvent::LogCommitted { server: server.id, sequence: last };
        self.events.push(event);
        self.flush_log(ctx);
    }
}
