//! Two-phase commit at a *participant*: any group of a transaction except its coordinator
//! (section 4.2.1).
//!
//! A participant logs a prepare record, and then votes. With this vote it gives up its right to
//! abort. The record is in the group's Raft log, so the promise binds all later leaders.
//!
//! If the leader crashes after the vote, its successor finds the record in the tablet, and restores
//! the locks (`become_leader` in `leader.rs`). It repeats the vote until it gets the outcome. The
//! coordinator keeps its decision in its own tablet, so it can answer a vote at any later time.

use seedbed_common::planted;

use super::leader::{GroupLeader, TxStage};
use super::message::{Decision, GroupRequest, Vote};
use super::tablet::TabletCommand;
use super::{Bug, SpannerCtx};
use crate::multi_raft::GroupId;
use crate::sharding::transaction::{Share, Timestamp, TxId};

impl GroupLeader<'_> {
    /// Phase 1: the participant has its locks, and logs its prepare record.
    pub(super) fn prepare(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, share: Share) {
        assert_eq!(self.state.open[&tx].stage, TxStage::Locking, "a leader prepares only once");
        let timestamp = self.choose_prepare_timestamp(ctx);
        assert!(timestamp > self.state.max_timestamp, "a leader's timestamps must increase");
        if self.append(ctx, TabletCommand::Prepare { tx, timestamp, share }) {
            self.open_mut(tx).stage = TxStage::Preparing(timestamp);
        }
        planted!(in self.bug(), VoteBeforeLog => self.vote_before_log(ctx, tx, timestamp));
    }

    /// The prepare timestamp is this group's lower bound for the commit timestamp.
    fn choose_prepare_timestamp(&self, ctx: &SpannerCtx<'_>) -> Timestamp {
        // Section 4.2.1: it is above all timestamps that this leader has assigned or promised. The
        // transaction thus cannot commit below a snapshot read that this group has answered.
        let minimum = self.state.max_timestamp + 1;
        match self.host.true_time(ctx) {
            // Any timestamp from `minimum` on is correct, and `earliest` is the cheapest. A lower
            // one makes more snapshot reads wait. A higher one can lengthen the commit wait.
            Some(now) => minimum.max(now.earliest),
            None => minimum,
        }
    }

    /// Raft has committed the prepare record. Only now may the participant vote: a record that is
    /// merely appended could be lost with its leader, after the coordinator has committed.
    pub(super) fn on_prepared(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        let open = self.open_or_insert(ctx, tx);
        // The coordinator's abort has arrived in the meantime.
        if open.stage == TxStage::Ending {
            return;
        }
        open.stage = TxStage::Prepared;
        open.idle_since = ctx.monotonic_clock();
        let is_retry = false;
        self.vote_as_prepared(ctx, tx, is_retry);
    }

    /// Sends the vote of a prepared transaction. A repeated vote also asks for the outcome: the
    /// coordinator answers it if it has already decided.
    pub(super) fn vote_as_prepared(&self, ctx: &mut SpannerCtx<'_>, tx: TxId, is_retry: bool) {
        let Some(prepared) = self.tablet().prepared.get(&tx) else { return };
        let vote = if self.state.open[&tx].has_asked_to_abort {
            Vote::Abort
        } else {
            Vote::Prepared(prepared.timestamp)
        };
        self.send_vote(ctx, tx, prepared.share.coordinator(), vote, is_retry);
    }

    /// Asks the coordinator to abort. The coordinator refuses if it has already logged a commit.
    pub(super) fn vote_to_abort(&self, ctx: &mut SpannerCtx<'_>, tx: TxId, coordinator: GroupId) {
        let is_retry = false;
        self.send_vote(ctx, tx, coordinator, Vote::Abort, is_retry);
    }

    pub(super) fn send_vote(
        &self,
        ctx: &mut SpannerCtx<'_>,
        tx: TxId,
        coordinator: GroupId,
        vote: Vote,
        is_retry: bool,
    ) {
        let message = GroupRequest::Vote { voter: self.group, vote }.into_message(coordinator, tx);
        self.host.groups.send(ctx, coordinator, message, is_retry);
    }

    /// Phase 2: the coordinator's decision has arrived.
    pub(super) fn on_outcome(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, decision: Decision) {
        let Some(open) = self.state.open.get(&tx) else { return };
        match open.stage {
            // Section 4.2.1: each participant logs the outcome. When it applies that entry, it
            // stores the writes with the commit timestamp, and releases the locks.
            TxStage::Preparing(_) | TxStage::Prepared => self.log_decision(ctx, tx, decision),
            // A commit needs this group's vote, so the decision is an abort. The log has no prepare
            // record, and so needs no outcome either.
            TxStage::Locking => self.discard(ctx, tx),
            // The outcome is a duplicate, or the transaction has already lost its locks.
            TxStage::Ending | TxStage::Wounded => {}
            // These are stages of the coordinator, which receives no outcome.
            TxStage::CollectingVotes | TxStage::Committing(_) => {}
        }
    }
}
