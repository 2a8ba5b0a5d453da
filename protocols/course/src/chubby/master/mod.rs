//! The master: Raft's leader, with state that is not replicated.
//!
//! This file has the fail-over. `sessions.rs` has leases and notices, and `calls.rs` has reads,
//! writes and the invalidation of caches.

mod calls;
mod sessions;

use std::time::Duration;

use seedbed_common::parts::lease::lease_with_drift;
use seedbed_common::planted;
use seedbed_raft::Term;
use seedbed_sim::VecMap;
use serde::Serialize;

use crate::chubby::cell::{Cell, CellCommand, CellEffect, SessionId};
use crate::chubby::message::{ChubbyMessage, SessionReply, SessionRequest};
use crate::chubby::{Bug, CELL, Chubby, ChubbyCtx, ChubbyParams};
use calls::PendingWrite;
use sessions::SessionLease;

/// The state of a master in one epoch. Times are on its monotonic clock.
#[derive(Debug, Default, Serialize)]
pub(crate) struct CellMaster {
    /// Raft's term.
    epoch: Term,
    leases: VecMap<SessionId, SessionLease>,
    /// The changes of files that are not yet applied. No library may cache such a file.
    pending_writes: Vec<PendingWrite>,
    /// The timer for each of the cell's delayed locks.
    lock_delays: VecMap<String, LockDelay>,
    /// The commands that are not yet in the log. Raft refuses them during a leadership transfer.
    proposals: Vec<CellCommand>,
}

#[derive(Debug, Serialize)]
struct LockDelay {
    /// The cell's version at which the lock lost its holder.
    since: u64,
    /// `None` once the master has proposed `EndDelay`.
    ends: Option<Duration>,
}

/// A master during one step, with read access to the replicated state.
pub(crate) struct MasterStep<'a> {
    state: &'a mut CellMaster,
    cell: &'a Cell,
    params: &'a ChubbyParams,
    /// Whether Raft's leader lease excludes a newer master.
    has_master_lease: bool,
}

impl Chubby {
    /// Takes or gives up the role of master, and handles the commands that Raft has applied.
    pub(crate) fn after_raft(&mut self, ctx: &mut ChubbyCtx<'_>) {
        // A leader becomes the master only when it has applied the entries of all earlier leaders.
        let leading_term = self.groups.replicas().get(&CELL).and_then(|cell| cell.leading_term());
        let current_epoch = self.master.as_ref().map(|master| master.epoch);
        match leading_term {
            None => {
                if self.master.take().is_some() {
                    ctx.note(|| "is no longer the master of the cell".to_owned());
                }
            }
            Some(term) if current_epoch != Some(term) => self.become_master(ctx, term),
            Some(_) => {
                for (_, effect) in self.groups.effects().to_vec() {
                    self.as_master(ctx, |master, ctx| master.on_applied(ctx, effect));
                }
            }
        }
    }

    /// Section 2.9, step 1: the new epoch lets the libraries tell this master from the old one.
    fn become_master(&mut self, ctx: &mut ChubbyCtx<'_>, epoch: Term) {
        assert!(
            self.master.as_ref().is_none_or(|master| master.epoch != epoch),
            "a master must not forget the leases that it has granted in its own epoch"
        );
        ctx.note(|| format!("becomes the master of the cell in epoch {epoch}"));
        self.master = Some(CellMaster { epoch, ..CellMaster::default() });
        self.as_master(ctx, |master, ctx| master.take_over_sessions(ctx));
    }

    /// Runs `handle` if this host is the master. Then passes the resulting commands to Raft.
    pub(crate) fn as_master(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        handle: impl FnOnce(&mut MasterStep<'_>, &mut ChubbyCtx<'_>),
    ) {
        let Some(state) = &mut self.master else { return };
        let Some(replica) = self.groups.replicas().get(&CELL) else { return };
        let now = ctx.monotonic_clock();
        let has_master_lease = replica.raft.lease_until().is_some_and(|until| now < until);
        let mut step =
            MasterStep { state, cell: &replica.machine, params: &self.params, has_master_lease };
        handle(&mut step, ctx);
        step.propose_unblocked_writes();

        // A command that Raft refuses stays for the next step.
        state.proposals.retain(|command| {
            let is_appended = self.groups.propose(ctx, CELL, command);
            !is_appended
        });
    }
}

impl MasterStep<'_> {
    /// Rebuilds the state that was lost with the old master (section 2.9).
    fn take_over_sessions(&mut self, ctx: &mut ChubbyCtx<'_>) {
        assert!(self.state.leases.is_empty(), "a new master has not granted any lease yet");
        // Step 3: the log has the sessions, but not their leases. The old master may have extended
        // any lease just before it failed, so each session gets the longest possible one.
        let longest = lease_with_drift(self.params.longest_lease());
        planted!(self, OldLeasesIgnored => let longest = 2 * self.params.retry.duration());
        let until = ctx.monotonic_clock() + longest;
        for session in self.cell.sessions.keys() {
            ctx.reached("failed-over");
            self.state.leases.insert(*session, SessionLease::inherited(until));
            // Step 5: the library learns of the new epoch, and then empties its cache.
            self.answer_keep_alive(ctx, *session);
        }
    }

    pub fn on_request(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        session: SessionId,
        request: SessionRequest,
    ) {
        if self.cell.expired.contains(&session) {
            return send_to_library(ctx, session, SessionReply::Expired);
        }
        match request {
            SessionRequest::KeepAlive(keep_alive) => self.on_keep_alive(ctx, session, keep_alive),
            SessionRequest::Call { number, op } => self.on_call(ctx, session, number, op),
        }
    }

    pub fn on_tick(&mut self, ctx: &mut ChubbyCtx<'_>) {
        self.check_leases(ctx);
        self.check_lock_delays(ctx.monotonic_clock());
    }

    /// Reacts to a command that the cell has applied.
    fn on_applied(&mut self, ctx: &mut ChubbyCtx<'_>, effect: CellEffect) {
        // The file has its new content, so libraries may cache it again.
        self.state.pending_writes.retain(|write| write.command != effect.command);
        match effect.command {
            // The session now survives a fail-over, so it can have its first lease.
            CellCommand::Open(session) => self.answer_keep_alive(ctx, session),
            CellCommand::Expire(session) => self.on_expired(ctx, session),
            CellCommand::Call { session, .. } => self.send_last_result(ctx, session),
            CellCommand::EndDelay { .. } => {}
        }
        // Section 2.5: an event follows its change, so a watcher that reads finds the new content.
        for name in &effect.changed {
            self.notify_watchers(ctx, name);
        }
    }

    /// Times the lock-delays (section 2.4). A new master does not know how much of a lock-delay has
    /// passed, so it starts from the beginning.
    fn check_lock_delays(&mut self, now: Duration) {
        let delayed_locks = &self.cell.delayed_locks;
        self.state.lock_delays.retain(|lock, delay| delayed_locks.get(lock) == Some(&delay.since));
        for (lock, &since) in delayed_locks {
            let new_delay =
                LockDelay { since, ends: Some(now + self.params.lock_delay.duration()) };
            let delay = self.state.lock_delays.entry(lock.clone()).or_insert(new_delay);
            if delay.ends.is_some_and(|ends| now >= ends) {
                delay.ends = None;
                self.state.proposals.push(CellCommand::EndDelay { lock: lock.clone(), since });
            }
        }
    }
}

fn send_to_library(ctx: &mut ChubbyCtx<'_>, session: SessionId, reply: SessionReply) {
    ctx.send(session.client, ChubbyMessage::ToLibrary(session, reply));
}
