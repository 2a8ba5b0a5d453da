//! Snapshots of the state machine.
//!
//! Raft decides when a snapshot is due, persists it, and sends it to servers that lag too far.

use seedbed_common::planted;
use seedbed_services::kv::Applied;
use seedbed_sim::Context;

use crate::bugs::{self, Bug};
use crate::machine::Machine;
use crate::node::Kv;
use seedbed_raft::Content;

impl Kv {
    /// Passes the encoded state to Raft if a snapshot is due.
    #[inline(always)]
    pub(crate) fn take_snapshot_if_due(&mut self, ctx: &mut Context<'_, Self>) {
        if self.raft.is_snapshot_due() {
            self.take_snapshot(ctx);
        }
    }

    #[cold]
    fn take_snapshot(&mut self, ctx: &mut Context<'_, Self>) {
        // The snapshot must include the sessions. Otherwise a server that loads it would execute a
        // duplicate that the other servers skip (thesis, section 6.3).
        let state = self.machine.encode();
        planted!(self, SessionsNotInSnapshot => let state = bugs::omit_sessions(&self.machine));
        planted!(self, AppliedIndexApart => let state = bugs::lower_applied(&self.machine));
        self.run_raft(ctx, |raft, ctx| raft.take_embedded_snapshot(ctx, state));
        assert!(!self.raft.is_snapshot_due(), "a server takes one snapshot at a time");
    }

    /// Loads Raft's snapshot if it is ahead of the state machine, as after a restart or
    /// InstallSnapshot. Raft then delivers the entries that follow it.
    pub(crate) fn load_snapshot(&mut self, ctx: &mut Context<'_, Self>) {
        let snapshot = self.raft.snapshot();
        if let Content::Embedded(state) = &snapshot.content
            && snapshot.index > self.machine.applied()
        {
            self.machine = Machine::decode(state).expect("Raft has verified the snapshot");
            ctx.deliver(Applied { index: self.machine.applied(), op: None });
        }
    }
}
