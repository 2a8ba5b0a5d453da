//! The master's procedure for a tablet server that has missed its polls (sections 5.2 and 6).
//!
//! The server may be dead, paused, or merely cut off from the master. Before another server may
//! have its tablets, the master must make sure that it can neither read nor write again:
//!
//! 1. Acquire the server's lock. Success proves that the server's lease has ended, so it executes
//!    no new request.
//! 2. *Seal* the server's log, so that GFS refuses further appends. A write that the server has
//!    already begun then cannot commit after step 3 has read the log.
//! 3. Read the log, and write it back sorted by key.
//! 4. Assign the tablets to other servers. They replay the sorted log (`server/load.rs`).

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_services::files::{FileOp, FileRet};
use seedbed_services::kv::Sessions;
use seedbed_sim::VecMap;

use super::{MISSES_MAX, ServerState};
use crate::bigtable::calls::ignore_result;
use crate::bigtable::cell::{Cells, Change, LogEntry, StoredCell};
use crate::bigtable::invariants::TabletEvent;
use crate::bigtable::key::TableKey;
use crate::bigtable::metadata::{ServerId, SsTableFile};
use crate::bigtable::{Bigtable, BigtableCtx, Bug};
use crate::chubby::locks::{LocksOp, LocksRet};

impl Bigtable {
    /// Step 1. Section 5.2: the master does not judge by its own timeout. Chubby frees the lock
    /// only after the server's lease has ended, and the server has stopped serving by then.
    pub(super) fn try_lock_of(&mut self, ctx: &mut BigtableCtx<'_>, server: ServerId) {
        self.set_server_state(server, ServerState::Suspected { has_answered: false });
        let acquire = LocksOp::Acquire(server.lock_file());
        self.call_chubby(ctx, acquire, move |node, ctx, ret| node.on_lock_tried(ctx, server, ret));
    }

    fn on_lock_tried(&mut self, ctx: &mut BigtableCtx<'_>, server: ServerId, ret: LocksRet) {
        if ret == LocksRet::Refused {
            return self.on_lock_refused(server);
        }
        ctx.reached("lock-seized");
        ctx.note(|| format!("has acquired the lock of the tablet server {server}"));
        // Section 5.2: the master deletes the file, so the name is gone for good. If the host comes
        // back, it registers under a new name and without any tablets.
        self.call_chubby(ctx, LocksOp::Delete(server.lock_file()), ignore_result);
        self.seal_log(ctx, server);
    }

    /// The server's session is still alive, so it keeps its tablets. If the server is still silent,
    /// the master tries the lock again at its next poll.
    fn on_lock_refused(&mut self, server: ServerId) {
        // Each attempt starts together with a poll, and the server usually answers before Chubby.
        // Unless that answer counts, the master suspects the server again at every poll.
        let state = self.master.as_ref().and_then(|master| master.servers.get(&server));
        let has_answered = state == Some(&ServerState::Suspected { has_answered: true });
        planted!(self, SuspectedForever => let has_answered = false);
        let still_silent = ServerState::Polled { misses: MISSES_MAX, has_answered: false };
        let next_state = if has_answered { ServerState::ANSWERED } else { still_silent };
        self.set_server_state(server, next_state);
    }

    /// Step 2. The lock alone is not enough: the server may have checked its lease, and paused
    /// before its append. It would wake up, append, and acknowledge a write that step 3 has missed.
    /// GFS refuses every append to a sealed file. The paper does not describe this step.
    pub(crate) fn seal_log(&mut self, ctx: &mut BigtableCtx<'_>, server: ServerId) {
        planted!(self, LogNotSealed => return self.read_log(ctx, server));
        let seal = FileOp::Seal(server.log_file());
        self.call_gfs(ctx, seal, move |node, ctx, _| node.read_log(ctx, server));
    }

    /// Step 3: the log can no longer grow, so this read finds every committed mutation.
    fn read_log(&mut self, ctx: &mut BigtableCtx<'_>, server: ServerId) {
        let read = FileOp::Read(server.log_file(), 0, u64::MAX);
        self.call_gfs(ctx, read, move |node, ctx, ret| node.sort_log(ctx, server, ret));
    }

    /// Section 6: the log mixes the mutations of all the server's tablets, and these now go to
    /// different servers. Each of them would have to read the whole log. Sorted by key and sequence
    /// number, each tablet's entries are contiguous.
    fn sort_log(&mut self, ctx: &mut BigtableCtx<'_>, server: ServerId, log: FileRet) {
        // A server that has never written has no log.
        let bytes = match &log {
            FileRet::Content(content) => content.bytes().unwrap_or_default(),
            _ => &[],
        };
        // An append that GFS has retried can leave a broken record, which `salvage` skips. It can
        // also leave a duplicate, which has the same key and sequence number.
        let mut changes_by_key = VecMap::<TableKey, VecMap<u64, Change>>::new();
        let mut last_sequence = 0;
        for batch in journal::salvage::<Vec<LogEntry>>(bytes) {
            for LogEntry { key, sequence, change } in batch {
                changes_by_key.entry(key).or_default().insert(sequence, change);
                last_sequence = last_sequence.max(sequence);
            }
        }
        self.events.push(TabletEvent::LogRead { server, last_sequence });

        let sorted: Cells = changes_by_key
            .into_iter()
            .map(|(key, changes)| (key, StoredCell::Logged(changes)))
            .collect();
        self.write_sstable(ctx, sorted, &Sessions::default(), move |node, ctx, written| {
            node.on_log_sorted(ctx, server, written.file);
        });
    }

    /// Step 4: only now do the server's tablets count as unassigned.
    fn on_log_sorted(&mut self, ctx: &mut BigtableCtx<'_>, server: ServerId, file: SsTableFile) {
        ctx.reached("log-sorted");
        ctx.note(|| format!("has split the log of the tablet server {server} by tablet"));
        self.set_server_state(server, ServerState::Dead { sorted_log: file });
        self.assign_tablets(ctx);
    }

    pub(crate) fn set_server_state(&mut self, server: ServerId, state: ServerState) {
        let master = self.master.as_mut().expect("all procedures of a master end with the master");
        let is_dead = matches!(state, ServerState::Dead { .. });
        let previous = master.servers.insert(server, state);
        let was_dead = matches!(previous, Some(ServerState::Dead { .. }));
        assert!(is_dead || !was_dead, "a dead server stays dead");
        assert!(previous.is_some(), "the master recovers only servers that it has polled");
    }
}
