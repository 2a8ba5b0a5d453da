//! Two-phase commit at the *coordinator*: the group that decides a transaction (section 4.2.1).
//!
//! The coordinator takes locks like a participant, but logs no prepare record. It waits for the
//! votes, chooses the commit timestamp, and logs the decision together with its own writes. The
//! transaction has committed once Raft has committed that entry, the *commit record*.
//!
//! If its leader crashes earlier, nothing is lost: the session repeats `prepare` and the
//! participants repeat their votes, so the next leader starts again.

use seedbed_common::planted;

use super::leader::{GroupLeader, OpenTx, TxStage};
use super::message::{Decision, GroupRequest, Vote};
use super::tablet::TabletCommand;
use super::true_time::describe_timestamp;
use super::{Bug, SpannerCtx, SpannerMessage};
use crate::multi_raft::GroupId;
use crate::sharding::transaction::{Timestamp, TxId};

impl GroupLeader<'_> {
    /// The coordinator has its own locks. A transaction within one group needs no votes, and
    /// commits at once.
    pub(super) fn collect_votes(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        let open = self.open_mut(tx);
        assert_eq!(open.stage, TxStage::Locking, "a coordinator takes its locks only once");
        open.stage = TxStage::CollectingVotes;
        self.commit_if_all_prepared(ctx, tx);
    }

    /// A participant's vote has arrived. It may overtake the session's `prepare`. If `prepare`
    /// never arrives, the coordinator aborts after `lock_timeout`.
    pub(super) fn on_vote(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        tx: TxId,
        voter: GroupId,
        vote: Vote,
    ) {
        let open = self.open_or_insert(ctx, tx);
        match (open.stage, vote) {
            (TxStage::Locking | TxStage::CollectingVotes, Vote::Prepared(prepare_timestamp)) => {
                open.prepare_timestamps.insert(voter, prepare_timestamp);
                self.commit_if_all_prepared(ctx, tx);
            }
            // One group is enough to abort: a participant, or the coordinator itself.
            (TxStage::Locking | TxStage::CollectingVotes, Vote::Abort) | (TxStage::Wounded, _) => {
                self.log_decision(ctx, tx, Decision::Abort);
            }
            // The decision is already in the log. The voter hears it once Raft has committed it.
            (TxStage::Committing(_) | TxStage::Ending, _) => {}
            // These are stages of a participant, which receives no votes.
            (TxStage::Preparing(_) | TxStage::Prepared, _) => {}
        }
    }

    /// Logs the commit record, if the coordinator has its locks and all participants have prepared.
    pub(super) fn commit_if_all_prepared(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        let open = &self.state.open[&tx];
        if open.stage != TxStage::CollectingVotes {
            return;
        }
        let share = open.share.as_ref().expect("a coordinator collects votes only after `prepare`");
        if !share.participants().all(|group| open.prepare_timestamps.contains_key(&group)) {
            return;
        }

        let commit_timestamp = self.choose_commit_timestamp(open);
        assert!(commit_timestamp > self.state.max_timestamp, "a leader's timestamps must increase");
        assert!(Some(commit_timestamp) > open.latest_at_arrival, "the start rule must hold");
        let decision = Decision::Commit(commit_timestamp);
        let share = share.clone();
        planted!(in self.bug(), OutcomeBeforeLog => {
            self.announce(ctx, tx, decision, &share.groups)
        });
        if self.append(ctx, TabletCommand::Decide { tx, decision, share }) {
            self.open_mut(tx).stage = TxStage::Committing(commit_timestamp);
            ctx.note(|| {
                let timestamp = describe_timestamp(commit_timestamp);
                format!("logs the commit of {tx} at {timestamp} in group {}", self.group)
            });
        }
    }

    /// Chooses the commit timestamp: the lowest one that satisfies the three rules of section
    /// 4.2.1. It is the position of the transaction in the serial order of all transactions.
    fn choose_commit_timestamp(&self, open: &OpenTx) -> Timestamp {
        // 1. It is above all timestamps that this leader has assigned or promised. The commit thus
        //    follows this group's earlier commits, and changes no snapshot that was already read.
        let mut commit_timestamp = self.state.max_timestamp + 1;

        // 2. The start rule (section 4.1.2): it is above `TT.now().latest` at the arrival of
        //    `prepare`, and so later than the true start of the transaction. A transaction that
        //    ended before that start has finished its commit wait, and has a lower timestamp.
        if let Some(latest) = open.latest_at_arrival {
            commit_timestamp = commit_timestamp.max(latest + 1);
        }

        // 3. It is at least as high as every prepare timestamp. A participant answers snapshot
        //    reads below its prepare timestamp without this transaction (section 4.1.3), and those
        //    answers must stay true.
        planted!(in self.bug(), PrepareTimestampsIgnored => return commit_timestamp);
        for prepare_timestamp in open.prepare_timestamps.values() {
            commit_timestamp = commit_timestamp.max(*prepare_timestamp);
        }
        commit_timestamp
    }

    /// Phase 2: Raft has committed the decision. The coordinator tells the session and the
    /// participants, after the commit wait. The wait runs until a fixed timestamp, so the time that
    /// Raft has taken counts towards it (section 4.2.1).
    pub(super) fn announce(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        tx: TxId,
        decision: Decision,
        groups: &[GroupId],
    ) {
        for &group in groups {
            if group == self.group {
                self.tell_session(ctx, tx, decision);
            } else {
                let is_retry = false;
                self.tell_participant(ctx, tx, decision, group, is_retry);
            }
        }
    }

    pub(super) fn tell_session(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, decision: Decision) {
        let ended = SpannerMessage::TransactionResult { group: self.group, tx, decision };
        self.host.send_after_commit_wait(ctx, decision.commit_timestamp(), tx.host, ended);
    }

    /// Sends the outcome once. If it is lost, the participant repeats its vote. Its leader may have
    /// changed by then, so `is_retry` tries another replica.
    pub(super) fn tell_participant(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        tx: TxId,
        decision: Decision,
        participant: GroupId,
        is_retry: bool,
    ) {
        let leader = self.host.groups.route(ctx, participant, is_retry);
        let outcome = GroupRequest::Outcome(decision).into_message(participant, tx);
        self.host.send_after_commit_wait(ctx, decision.commit_timestamp(), leader, outcome);
    }
}
