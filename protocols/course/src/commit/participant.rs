//! A participant's locks, vote and log, which are the same in all commit protocols.
//!
//! Its yes vote divides a transaction in two. Before it, the participant may abort alone. After it,
//! the participant is *in doubt*: it must be able to commit and to abort, and it can do neither
//! until it hears the outcome (Bernstein, Hadzilacos and Goodman 1987, section 7.3).

use std::time::Duration;

use seedbed_common::planted;
use seedbed_services_extra::atomic_commit::{CommitEvent, CommitStep, Decision, Vote};
use seedbed_sim::{DiskResult, NodeId, OpId};
use serde::Serialize;

use crate::commit::site::{Ctx, IDLE_TIMEOUTS, Site, Timer, write};
use crate::commit::transaction::{Branch, CommitMessage, Phase, Record, Transaction};
use crate::commit::{Bug, CommitProtocol};

/// A transaction that has not ended at this participant.
#[derive(Debug, Serialize)]
pub(crate) struct ActiveTransaction {
    pub(crate) transaction: Transaction,
    pub(crate) stage: Stage,
    /// Whether the transaction comes from the log of an earlier incarnation.
    pub(crate) is_recovered: bool,
    /// The number of timeouts since the yes vote or the restart.
    pub(crate) timeouts: usize,
}

/// Invariant: at most one transaction per key is past `Blocked`. It holds the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) enum Stage {
    /// It waits for the lock.
    Blocked,
    /// It has read the key, and waits for the request to vote.
    Working,
    /// The participant has voted yes.
    Prepared,
    /// Only in three-phase commit: the participant knows that all have voted yes.
    PreCommitted,
}

impl ActiveTransaction {
    fn new(transaction: Transaction, stage: Stage) -> ActiveTransaction {
        ActiveTransaction { transaction, stage, is_recovered: false, timeouts: 0 }
    }

    pub(crate) fn recovered(transaction: Transaction) -> ActiveTransaction {
        ActiveTransaction { transaction, stage: Stage::Prepared, is_recovered: true, timeouts: 0 }
    }

    fn holds_lock_of(&self, key: u32) -> bool {
        self.transaction.key == key && self.stage > Stage::Blocked
    }
}

/// Tells the invariants and measures of a step.
fn report<P: CommitProtocol>(ctx: &mut Ctx<'_, P>, transaction: &Transaction, step: CommitStep) {
    ctx.deliver(CommitEvent { id: transaction.id, key: transaction.key, progress: step });
}

impl<P: CommitProtocol> Site<P> {
    pub(crate) fn active(&self, id: OpId) -> Option<&ActiveTransaction> {
        self.active.iter().find(|active| active.transaction.id == id)
    }

    pub(crate) fn active_mut(&mut self, id: OpId) -> Option<&mut ActiveTransaction> {
        self.active.iter_mut().find(|active| active.transaction.id == id)
    }

    /// Whether this participant has voted yes, and does not know the outcome.
    pub(crate) fn is_in_doubt(&self, id: OpId) -> bool {
        self.active(id).is_some_and(|active| active.stage >= Stage::Prepared)
    }

    /// A transaction wants to lock and read its key here.
    pub(crate) fn on_work(&mut self, ctx: &mut Ctx<'_, P>, transaction: Transaction) {
        planted!(in self.bug, AbortLeavesNoMarker
            => return self.on_work_forgetting_aborts(ctx, transaction));
        // A late copy of the message must not revive a transaction. After voting no or aborting,
        // the participant could otherwise vote yes.
        let id = transaction.id;
        let has_ended = self.outcomes.contains_key(&id) || self.released.contains(&id);
        if !has_ended && self.active(id).is_none() {
            self.request_lock(ctx, transaction);
        }
    }

    pub(crate) fn request_lock(&mut self, ctx: &mut Ctx<'_, P>, transaction: Transaction) {
        let Transaction { id, key, .. } = transaction;
        if self.is_locked(key) {
            report(ctx, &transaction, CommitStep::Blocked);
        }
        self.active.push(ActiveTransaction::new(transaction, Stage::Blocked));
        ctx.set_timer(Timer::Participant(id), self.timeout * IDLE_TIMEOUTS);
        self.grant_lock(ctx, key);
    }

    fn is_locked(&self, key: u32) -> bool {
        let mut holders = self.active.iter().filter(|active| active.holds_lock_of(key));
        planted!(in self.bug, LocksNotRestored
            => return holders.any(|holder| !holder.is_recovered));
        holders.next().is_some()
    }

    /// Gives a free lock to the transaction that has waited longest. That transaction reads the
    /// key, and moves on to the next participant.
    fn grant_lock(&mut self, ctx: &mut Ctx<'_, P>, key: u32) {
        if self.is_locked(key) {
            return;
        }
        let mut blocked = self.active.iter_mut().filter(|active| active.stage == Stage::Blocked);
        let Some(next) = blocked.find(|active| active.transaction.key == key) else { return };
        let Some(index) = next.transaction.index_of(ctx.me()) else { return };
        next.stage = Stage::Working;
        let transaction = &mut next.transaction;
        transaction.branches[index].read = self.counters.get(&key).copied().unwrap_or(0);
        transaction.branches[index].incarnation = ctx.incarnation();
        report(ctx, transaction, CommitStep::Locked);

        let (to, phase) = match transaction.branches.get(index + 1) {
            Some(branch) => (branch.host, Phase::Work),
            None => (transaction.origin, Phase::WorkDone),
        };
        ctx.send(to, CommitMessage { transaction: transaction.clone(), phase });
    }

    /// Returns this participant's vote, or `None` if it already knows the outcome. After a yes, the
    /// step's later messages wait for the log. `may_leave` allows the vote `read-only`.
    pub(crate) fn prepare(
        &mut self,
        ctx: &mut Ctx<'_, P>,
        transaction: &Transaction,
        may_leave: bool,
    ) -> DiskResult<Option<Vote>> {
        let Some(index) = transaction.index_of(ctx.me()) else { return Ok(None) };
        if self.outcomes.contains_key(&transaction.id) {
            return Ok(None);
        }
        // A yes is final, so a repeated request gets it again.
        if self.is_in_doubt(transaction.id) {
            return Ok(Some(self.vote_yes(ctx)));
        }
        let branch = &transaction.branches[index];
        let has_kept_lock = self.has_kept_lock(ctx, transaction, branch);

        // A participant that has only read does the same after a commit as after an abort. It
        // leaves now, and needs neither a record nor phase 2 (Mohan et al. 1986).
        if may_leave && branch.vote == Vote::ReadOnly {
            if has_kept_lock {
                report(ctx, transaction, CommitStep::Prepared(transaction.branches.len()));
            }
            self.release(ctx, transaction);
            return Ok(Some(if has_kept_lock { Vote::ReadOnly } else { Vote::No }));
        }

        // One no decides the outcome, so this participant aborts without waiting for it.
        if branch.vote == Vote::No || !has_kept_lock {
            self.finish(ctx, transaction, Decision::Abort)?;
            return Ok(Some(Vote::No));
        }
        self.become_prepared(ctx, transaction)?;
        Ok(Some(self.vote_yes(ctx)))
    }

    /// Whether the transaction has held its lock ever since its read. If a timeout or a restart has
    /// taken it away, another transaction may have changed the key.
    fn has_kept_lock(&self, ctx: &Ctx<'_, P>, transaction: &Transaction, branch: &Branch) -> bool {
        let Some(active) = self.active(transaction.id) else {
            planted!(in self.bug, LostLockIgnored => return !self.is_locked(transaction.key));
            return false;
        };
        // After a restart, a late copy of `work` may have taken the lock a second time.
        active.stage == Stage::Working && branch.incarnation == ctx.incarnation()
    }

    fn become_prepared(&mut self, ctx: &mut Ctx<'_, P>, transaction: &Transaction) -> DiskResult {
        let id = transaction.id;
        assert!(
            !self.outcomes.contains_key(&id),
            "a participant must not prepare after the outcome"
        );
        write(ctx, &Record::Prepared(transaction.clone()))?;
        report(ctx, transaction, CommitStep::Prepared(transaction.branches.len()));
        // Unlike the copy that came with `work`, this one has the reads of all participants.
        self.active.retain(|active| active.transaction.id != id);
        self.active.push(ActiveTransaction::new(transaction.clone(), Stage::Prepared));
        ctx.set_timer(Timer::Participant(id), self.timeout);
        Ok(())
    }

    /// A yes promises that the participant can commit, even after a crash. The `Prepared` record
    /// must therefore be durable before the vote leaves.
    fn vote_yes(&self, ctx: &mut Ctx<'_, P>) -> Vote {
        planted!(in self.bug, VoteBeforeSync => return Vote::Yes);
        ctx.sync();
        Vote::Yes
    }

    pub(crate) fn on_participant_timeout(&mut self, ctx: &mut Ctx<'_, P>, id: OpId) -> DiskResult {
        let Some(active) = self.active_mut(id) else { return Ok(()) };
        let transaction = active.transaction.clone();
        // The transaction cannot commit without this participant's yes, so it is safe to leave.
        if active.stage < Stage::Prepared {
            self.release(ctx, &transaction);
            return Ok(());
        }

        // After its yes, a timeout tells the participant nothing: the others may have committed or
        // aborted. It keeps its lock, and tries to learn the outcome.
        active.timeouts += 1;
        ctx.reached("outcome-overdue");
        planted!(in self.bug, AbortsInDoubt
            => return self.finish(ctx, &transaction, Decision::Abort));
        planted!(in self.bug, CommitsAfterRestart if self.has_restarted_pre_committed(id)
            => return self.finish(ctx, &transaction, Decision::Commit));
        ctx.set_timer(Timer::Participant(id), self.timeout);
        P::on_doubt(self, ctx, transaction);
        Ok(())
    }

    /// After a restart, the transactions in doubt hold their locks again. The participant at once
    /// asks for their outcomes.
    pub(crate) fn resume_in_doubt(&self, ctx: &mut Ctx<'_, P>) {
        for ActiveTransaction { transaction, .. } in &self.active {
            ctx.reached("restarted-in-doubt");
            report(ctx, transaction, CommitStep::Locked);
            planted!(in self.bug, InDoubtForgotten => continue);
            ctx.set_timer(Timer::Participant(transaction.id), Duration::ZERO);
        }
    }

    /// Leaves a transaction without learning its outcome. A later `prepare` gets a no.
    fn release(&mut self, ctx: &mut Ctx<'_, P>, transaction: &Transaction) {
        assert!(!self.is_in_doubt(transaction.id), "a participant in doubt must keep its lock");
        self.active.retain(|active| active.transaction.id != transaction.id);
        self.released.insert(transaction.id);
        report(ctx, transaction, CommitStep::Released);
        self.unlock(ctx, transaction);
    }

    /// Another participant asks for the outcome. Returns `None` if this one is in doubt, too.
    pub(crate) fn outcome_for_peer(
        &mut self,
        ctx: &mut Ctx<'_, P>,
        transaction: &Transaction,
    ) -> DiskResult<Option<Decision>> {
        // A participant that has not voted can settle the question. It aborts, and so never votes
        // yes (Bernstein et al. 1987, section 7.4).
        if !self.is_in_doubt(transaction.id) {
            self.finish(ctx, transaction, Decision::Abort)?;
        }
        Ok(self.outcomes.get(&transaction.id).copied())
    }

    /// Acts on the outcome and releases the lock, unless this participant already has.
    pub(crate) fn finish(
        &mut self,
        ctx: &mut Ctx<'_, P>,
        transaction: &Transaction,
        decision: Decision,
    ) -> DiskResult {
        let id = transaction.id;
        if self.outcomes.contains_key(&id) {
            return Ok(());
        }
        // Report first: the record can survive even if its write fails.
        report(ctx, transaction, CommitStep::Decided(decision));
        let was_in_doubt = self.is_in_doubt(id);
        self.apply(ctx.me(), id, decision);

        // This record closes the `Prepared` record. It needs no sync here: if a crash loses it, the
        // participant is in doubt again, and asks again.
        if was_in_doubt {
            write(ctx, &Record::Finished(id, decision))?;
        }
        self.unlock(ctx, transaction);
        self.reply_to_client(ctx, transaction, decision);
        Ok(())
    }

    /// Ends a transaction in memory, and applies its write if it has committed.
    pub(crate) fn apply(&mut self, me: NodeId, id: OpId, decision: Decision) {
        self.outcomes.insert(id, decision);
        let Some(position) = self.active.iter().position(|active| active.transaction.id == id)
        else {
            return;
        };
        let Transaction { key, branches, .. } = self.active.remove(position).transaction;
        let has_write = branches.iter().any(|branch| branch.host == me && branch.vote == Vote::Yes);
        if decision == Decision::Commit && has_write {
            *self.counters.entry(key).or_default() += 1;
        }
    }

    fn unlock(&mut self, ctx: &mut Ctx<'_, P>, transaction: &Transaction) {
        ctx.cancel_timer(Timer::Participant(transaction.id));
        self.grant_lock(ctx, transaction.key);
    }
}
