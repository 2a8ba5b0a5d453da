//! The master's handling of calls: reads, writes, and the invalidation of caches (section 2.7).

use seedbed_common::planted;
use serde::Serialize;

use super::{MasterStep, send_to_library};
use crate::chubby::cell::{CellCommand, CompletedCall, SessionId};
use crate::chubby::locks::{LocksOp, LocksRet};
use crate::chubby::message::{CachePermit, Notice, NoticeId, SessionReply};
use crate::chubby::{Bug, ChubbyCtx};

/// A change of a file, from its arrival until the cell has applied it.
#[derive(Debug, Serialize)]
pub(super) struct PendingWrite {
    pub command: CellCommand,
    /// False while the write waits for libraries to drop the file from their caches.
    is_proposed: bool,
}

impl PendingWrite {
    pub fn belongs_to(&self, owner: SessionId) -> bool {
        matches!(self.command, CellCommand::Call { session, .. } if session == owner)
    }

    fn propose(&mut self, proposals: &mut Vec<CellCommand>) {
        assert!(!self.is_proposed, "a master proposes each write once");
        self.is_proposed = true;
        proposals.push(self.command.clone());
    }
}

impl MasterStep<'_> {
    /// Answers a read, or starts a change. The library repeats a call that gets no answer.
    pub(super) fn on_call(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        session: SessionId,
        number: u64,
        op: LocksOp,
    ) {
        // Section 2.2: the master answers reads from its own state. Only the master lease ensures
        // that no newer master has changed the files.
        if !self.has_master_lease || !self.state.leases.contains_key(&session) {
            return;
        }
        let Some(record) = self.cell.sessions.get(&session) else { return };
        let is_retry = record.last_call.as_ref().is_some_and(|last| last.number == number);
        if is_retry {
            return self.send_last_result(ctx, session);
        }

        let reply = match &op {
            LocksOp::List(prefix) => {
                let ret = LocksRet::Listed(self.cell.list(prefix));
                SessionReply::Result { number, ret, cacheable: None }
            }
            LocksOp::Read(name) => {
                let ret = LocksRet::Content(self.cell.read(name));
                SessionReply::Result { number, ret, cacheable: self.permit_caching(session, name) }
            }
            _ => return self.begin_change(ctx, CellCommand::Call { session, number, op }),
        };
        send_to_library(ctx, session, reply);
    }

    /// Decides whether the session may cache a file that it reads, and remembers if so.
    fn permit_caching(&mut self, session: SessionId, name: &String) -> Option<CachePermit> {
        // Section 2.7: a read does not wait for a pending write, but its result is uncachable.
        // One round of invalidations therefore suffices.
        let mut writes = self.state.pending_writes.iter();
        let is_changing = writes.any(|write| write.command.written_file() == Some(name));
        // An ephemeral file ends with its session, without any invalidation.
        if is_changing || self.cell.is_ephemeral(name) {
            return None;
        }
        let lease = self.state.leases.get_mut(&session)?;
        lease.cached.insert(name.clone());
        let last_notice = NoticeId { epoch: self.state.epoch, number: lease.last_notice };
        Some(CachePermit { last_notice, version: self.cell.version })
    }

    /// Starts a call that needs a log entry.
    fn begin_change(&mut self, ctx: &mut ChubbyCtx<'_>, command: CellCommand) {
        // Locks and watches do not affect any cache.
        let Some(name) = command.written_file() else { return self.state.proposals.push(command) };
        let is_retry = self.state.pending_writes.iter().any(|write| write.command == command);
        if is_retry {
            return;
        }

        // Section 2.7: the write is blocked while the master sends an invalidation to every
        // session that may have cached the file.
        let mut readers = Vec::new();
        for (session, lease) in &mut self.state.leases {
            if lease.cached.remove(name) {
                readers.push(*session);
            }
        }
        for session in readers {
            self.notify(ctx, session, Notice::Invalidate(name.clone()));
        }
        self.state.pending_writes.push(PendingWrite { command, is_proposed: false });
    }

    /// Proposes the writes that no longer have to wait. It runs at the end of every step.
    pub(super) fn propose_unblocked_writes(&mut self) {
        let blocked = self.state.pending_writes.iter_mut().filter(|write| !write.is_proposed);
        for write in blocked {
            let file = write.command.written_file().expect("a pending write changes a file");
            // Section 2.7: the write proceeds once each session has confirmed its invalidation, or
            // has let its lease end. Section 2.9, step 6, is the same rule for the new epoch.
            let must_wait = self.state.leases.values().any(|lease| lease.may_use_old_copy(file));
            planted!(self, WriteBeforeInvalidation => let must_wait = false);
            if !must_wait {
                write.propose(&mut self.state.proposals);
            }
        }
    }

    /// Sends the result of the last call that the cell has applied for this session.
    pub(super) fn send_last_result(&self, ctx: &mut ChubbyCtx<'_>, session: SessionId) {
        let record = self.cell.sessions.get(&session);
        if let Some(CompletedCall { number, ret }) = record.and_then(|open| open.last_call.clone())
        {
            send_to_library(ctx, session, SessionReply::Result { number, ret, cacheable: None });
        }
    }

    /// Sends an event to each session that watches a changed file (section 2.5).
    pub(super) fn notify_watchers(&mut self, ctx: &mut ChubbyCtx<'_>, name: &str) {
        for (session, record) in &self.cell.sessions {
            if record.watches.iter().any(|prefix| name.starts_with(prefix)) {
                self.notify(ctx, *session, Notice::Changed(name.to_owned()));
            }
        }
    }
}
