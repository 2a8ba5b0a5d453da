//! The leader of a group: how a replica takes over, and how it dispatches requests and timeouts.
//!
//! The leader alone has the lock table (`locks.rs`) and assigns timestamps. In two-phase commit it
//! acts for its group, as the coordinator (`coordinator.rs`) or as a participant
//! (`participant.rs`). One leader can have both roles at once, for different transactions.
//!
//! - A *group* is a Raft cluster that stores some of the keys. Its state machine is the *tablet*.
//! - A *session* runs a client's transaction, and sends the requests (`session.rs`).
//! - A *share* is the reads and writes of a transaction in one group.
//! - *Two-phase commit* makes all groups of a transaction commit, or none. The participants vote,
//!   and then the coordinator decides. `message.rs` has a picture.
//! - `prepare` is the session's request to commit. The *prepare record* is the log entry that a
//!   participant appends in response. The participant is *prepared* once Raft has committed it.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_raft::Term;
use seedbed_services::kv::Text;
use seedbed_sim::{VecMap, VecSet};
use serde::Serialize;

use super::locks::Locks;
use super::message::{Decision, GroupRequest};
use super::tablet::{Tablet, TabletCommand, TabletEffect};
use super::{Bug, Spanner, SpannerCtx, SpannerMessage};
use crate::multi_raft::GroupId;
use crate::sharding::transaction::{Share, Timestamp, TxId};

/// The state of a leader. It is only in memory, and is lost when the leader steps down.
#[derive(Debug, Serialize)]
pub(super) struct Leadership {
    pub(super) term: Term,
    /// `s_max` of the paper: the highest timestamp that this leader or an earlier one may have
    /// assigned to a write or promised to a read. Every new timestamp is above it (section 4.1.2).
    pub(super) max_timestamp: Timestamp,
    /// The highest timestamp in the log, including entries that Raft has not yet committed.
    /// Invariant: `max_appended_timestamp <= max_timestamp`.
    pub(super) max_appended_timestamp: Timestamp,
    /// The end of the latest lease that this leader has appended, or 0 before its first.
    pub(super) lease_requested_until: Timestamp,
    /// The transactions that the group has not decided. Together they form the lock table.
    pub(super) open: VecMap<TxId, OpenTx>,
}

/// A read-write transaction at one leader, from its first request until its decision is applied.
#[derive(Debug, Default, Serialize)]
pub(super) struct OpenTx {
    pub(super) stage: TxStage,
    pub(super) locks: Locks,
    /// The keys of a read that waits for its locks.
    pub(super) waiting_read: Option<VecSet<Text>>,
    /// This group's part of the transaction. It arrives with `prepare`, and names the coordinator.
    pub(super) share: Option<Share>,
    /// The upper bound on the true time when `prepare` arrived. The commit timestamp must be above
    /// it: the start rule of `true_time.rs`. `None` without TrueTime.
    pub(super) latest_at_arrival: Option<Timestamp>,
    /// At the coordinator: the prepare timestamp of each participant that has voted.
    pub(super) prepare_timestamps: VecMap<GroupId, Timestamp>,
    /// At a prepared participant: whether an older transaction needs the locks, so that the leader
    /// has asked the coordinator to abort (`locks.rs`).
    pub(super) has_asked_to_abort: bool,
    /// The time of the last progress, on the monotonic clock.
    pub(super) idle_since: Duration,
}

/// The progress of a transaction at one leader.
///
/// - A coordinator commits through `Locking`, `CollectingVotes` and `Committing`.
/// - A participant commits through `Locking`, `Preparing`, `Prepared` and `Ending`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) enum TxStage {
    /// The transaction reads, or waits for the locks of its share. The log has nothing about it.
    #[default]
    Locking,
    /// The leader has aborted it without a log entry, and has released its locks. The cause can be
    /// a wound (`locks.rs`), but also a timeout, an outdated read, a `release` or an outcome.
    Wounded,
    /// The coordinator has its locks, and waits for the votes.
    CollectingVotes,
    /// The coordinator has appended the commit with this timestamp, and waits for Raft.
    Committing(Timestamp),
    /// The participant has appended its prepare record with this timestamp, and waits for Raft.
    Preparing(Timestamp),
    /// The participant has voted. It keeps its locks until the coordinator decides.
    Prepared,
    /// The coordinator has appended an abort, or the participant the outcome. It waits for Raft.
    Ending,
}

impl TxStage {
    /// Whether the leader can still abort on its own: it has neither prepared nor decided.
    pub(super) fn can_abort(self) -> bool {
        matches!(self, TxStage::Locking | TxStage::CollectingVotes)
    }
}

impl OpenTx {
    fn new(ctx: &SpannerCtx<'_>) -> OpenTx {
        OpenTx { idle_since: ctx.monotonic_clock(), ..OpenTx::default() }
    }
}

impl Leadership {
    /// Promises that all later transactions of this group get timestamps above `timestamp`.
    pub(super) fn promise(&mut self, timestamp: Timestamp) {
        self.max_timestamp = self.max_timestamp.max(timestamp);
    }
}

/// A host in its role as the leader of one group.
pub(super) struct GroupLeader<'a> {
    pub(super) host: &'a mut Spanner,
    pub(super) group: GroupId,
    pub(super) state: Leadership,
}

impl Spanner {
    /// Runs after each step of a group's Raft. It follows a change of leader, and reacts to the
    /// entries that Raft has committed.
    pub(super) fn after_raft_step(&mut self, ctx: &mut SpannerCtx<'_>, group: GroupId) {
        let Some(replica) = self.groups.replicas().get(&group) else { return };
        // A replica counts as the leader only once it has applied all entries of earlier terms.
        let leading_term = replica.leading_term();
        if leading_term != self.leaders.get(&group).map(|leadership| leadership.term) {
            // Stepping down drops the lock table. The next leader restores the locks of prepared
            // transactions from its tablet. Other transactions must take their locks again.
            self.leaders.remove(&group);
            if let Some(term) = leading_term {
                self.become_leader(ctx, group, term);
            }
            return;
        }
        if !self.groups.effects().is_empty() {
            let effects = self.groups.effects().to_vec();
            self.as_leader(ctx, group, |leader, ctx| {
                for (_, effect) in effects {
                    leader.on_applied(ctx, effect);
                }
            });
        }
        // The new entries may have advanced the safe time.
        self.serve_snapshot_reads(ctx, group);
    }

    fn become_leader(&mut self, ctx: &mut SpannerCtx<'_>, group: GroupId, term: Term) {
        assert!(self.groups.led(group).is_some(), "only Raft's leader may lead a group");
        assert!(!self.leaders.contains_key(&group), "a leader must step down before a new term");
        let tablet = self.tablet(group);

        // Section 4.1.2: timestamps increase even across leaders. The log does not show what the
        // previous leader has promised to reads, but all its promises lie within its lease. So this
        // leader starts above both that lease and every timestamp in the log. Without TrueTime
        // there are no such reads and no lease, and the log is enough.
        let max_promised = tablet.lease.until;
        planted!(self, LeaseIgnored => let max_promised = 0);
        let mut leadership = Leadership {
            term,
            max_timestamp: max_promised.max(tablet.max_applied_timestamp),
            max_appended_timestamp: tablet.max_applied_timestamp,
            lease_requested_until: 0,
            open: VecMap::new(),
        };

        // The group has promised to commit its prepared transactions if their coordinators say so.
        // This leader inherits the promise: it restores their locks, and will repeat their votes.
        for (tx, prepared) in &tablet.prepared {
            ctx.reached("resumed");
            ctx.note(|| format!("resumes the prepared transaction {tx} in group {group}"));
            let mut open = OpenTx::new(ctx);
            open.stage = TxStage::Prepared;
            open.share = Some(prepared.share.clone());
            open.locks.add_share(&prepared.share);
            planted!(self, PreparedLocksLost => open.locks.release());
            leadership.open.insert(*tx, open);
        }
        self.leaders.insert(group, leadership);
        self.as_leader(ctx, group, |leader, ctx| leader.on_tick(ctx));
    }

    /// Runs `action` if this host leads the group. The action may release locks or bring a lease,
    /// so this then grants the locks that have become available.
    pub(super) fn as_leader(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        group: GroupId,
        action: impl FnOnce(&mut GroupLeader<'_>, &mut SpannerCtx<'_>),
    ) {
        let Some(state) = self.leaders.remove(&group) else { return };
        let mut leader = GroupLeader { host: self, group, state };
        action(&mut leader, ctx);
        leader.grant_locks(ctx);
        let state = leader.state;
        self.leaders.insert(group, state);
    }
}

impl GroupLeader<'_> {
    pub(super) fn tablet(&self) -> &Tablet {
        self.host.tablet(self.group)
    }

    /// A transaction that the caller knows to be open.
    pub(super) fn open_mut(&mut self, tx: TxId) -> &mut OpenTx {
        self.state.open.get_mut(&tx).expect("the transaction is open")
    }

    /// The transaction of a request. Its first request opens it.
    pub(super) fn open_or_insert(&mut self, ctx: &SpannerCtx<'_>, tx: TxId) -> &mut OpenTx {
        self.state.open.entry(tx).or_insert_with(|| OpenTx::new(ctx))
    }

    /// Appends an entry to the group's log. Returns false if Raft refuses it, and the caller tries
    /// again later. Once Raft has committed the entry, [`GroupLeader::on_applied`] continues.
    pub(super) fn append(&mut self, ctx: &mut SpannerCtx<'_>, command: TabletCommand) -> bool {
        if !self.host.groups.propose(ctx, self.group, &command) {
            return false;
        }
        if let Some(timestamp) = command.timestamp() {
            self.state.promise(timestamp);
            self.state.max_appended_timestamp = self.state.max_appended_timestamp.max(timestamp);
        }
        true
    }

    /// Handles a request from a session or from another group. Any request may be a duplicate.
    pub(super) fn on_request(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, request: GroupRequest) {
        match (request, self.tablet().decisions.get(&tx).copied()) {
            (GroupRequest::Advance { timestamp }, _) => self.on_advance(ctx, timestamp),
            (request, Some(decision)) => self.on_late_request(ctx, tx, request, decision),
            (GroupRequest::Read { keys }, None) => self.on_read(ctx, tx, keys),
            (GroupRequest::Prepare(share), None) => self.on_prepare(ctx, tx, share),
            (GroupRequest::Vote { voter, vote }, None) => self.on_vote(ctx, tx, voter, vote),
            (GroupRequest::Outcome(decision), None) => self.on_outcome(ctx, tx, decision),
            (GroupRequest::Release, None) => self.on_release(ctx, tx),
            // Never reached: `on_group_request` passes these to `snapshot.rs`.
            (GroupRequest::SnapshotRead { .. }, None) => {}
        }
    }

    /// A request has arrived for a transaction that this group has already decided. The sender may
    /// have missed the decision, so it gets it again.
    fn on_late_request(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        tx: TxId,
        request: GroupRequest,
        decision: Decision,
    ) {
        match request {
            GroupRequest::Read { .. } => ctx.send(tx.host, SpannerMessage::Wounded(tx)),
            GroupRequest::Prepare(share) if share.coordinator() == self.group => {
                self.tell_session(ctx, tx, decision);
            }
            GroupRequest::Vote { voter, .. } => {
                let is_retry = true;
                self.tell_participant(ctx, tx, decision, voter, is_retry);
            }
            GroupRequest::Prepare(_)
            | GroupRequest::Outcome(_)
            | GroupRequest::Release
            | GroupRequest::Advance { .. }
            | GroupRequest::SnapshotRead { .. } => {}
        }
    }

    /// Section 4.2.4: a replica needs a higher safe time for a snapshot read, and asks for it.
    fn on_advance(&mut self, ctx: &mut SpannerCtx<'_>, timestamp: Timestamp) {
        if timestamp > self.state.max_appended_timestamp {
            self.append(ctx, TabletCommand::Advance(timestamp));
        }
    }

    /// Section 4.2.1: a read within a read-write transaction needs read locks. It waits here until
    /// [`GroupLeader::grant_locks`] answers it.
    fn on_read(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, keys: VecSet<Text>) {
        let open = self.open_or_insert(ctx, tx);
        if open.stage == TxStage::Wounded {
            ctx.send(tx.host, SpannerMessage::Wounded(tx));
            return;
        }
        // A session does not read after `prepare`, so such a read is a late duplicate.
        if open.stage == TxStage::Locking && open.share.is_none() {
            open.waiting_read = Some(keys);
        }
    }

    /// Section 4.2.1: the session wants to commit, and sends this group its share. The coordinator
    /// and the participants all begin by taking write locks. The share waits here until
    /// [`GroupLeader::grant_locks`] calls [`GroupLeader::on_share_locked`].
    fn on_prepare(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, share: Share) {
        let now = self.host.true_time(ctx);
        let latest = now.map(|now| now.latest);
        planted!(in self.bug(), EarliestTimestamp => let latest = now.map(|now| now.earliest));

        let open = self.open_or_insert(ctx, tx);
        let is_first_copy = open.share.is_none();
        if is_first_copy {
            open.share = Some(share);
            open.latest_at_arrival = latest;
            open.waiting_read = None;
            open.idle_since = ctx.monotonic_clock();
        }
        // The transaction has lost its locks. The share tells which coordinator must learn that.
        if open.stage == TxStage::Wounded {
            self.abort(ctx, tx);
        }
    }

    /// The transaction has all locks of its share, so two-phase commit can go on.
    pub(super) fn on_share_locked(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, share: Share) {
        if !self.are_reads_current(&share) {
            self.abort(ctx, tx);
        } else if share.coordinator() == self.group {
            self.collect_votes(ctx, tx);
        } else {
            self.prepare(ctx, tx, share);
        }
    }

    /// Whether the versions that the transaction has read are still the latest ones. Its read locks
    /// ensure that, unless it has lost them, for example in a change of leader. A commit after an
    /// outdated read could overwrite an update that the transaction has never seen.
    fn are_reads_current(&self, share: &Share) -> bool {
        planted!(in self.bug(), ReadLocksNotChecked => return true);
        share.reads.iter().all(|(key, version)| self.tablet().latest_version(key) == *version)
    }

    /// The session has given up the transaction.
    fn on_release(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        if self.state.open.get(&tx).is_some_and(|open| open.stage.can_abort()) {
            self.abort(ctx, tx);
        }
    }

    /// Aborts a transaction that this group has neither prepared nor decided.
    pub(super) fn abort(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        let open = &self.state.open[&tx];
        assert!(
            open.stage.can_abort() || open.stage == TxStage::Wounded,
            "a leader must not abort on its own after it has logged the transaction"
        );
        // Only a coordinator receives votes. They may arrive before its own share.
        let coordinator = match &open.share {
            Some(share) => Some(share.coordinator()),
            None if !open.prepare_timestamps.is_empty() => Some(self.group),
            None => None,
        };
        match coordinator {
            // The abort must be in the log before anyone hears of it. Otherwise the next leader of
            // this group could receive `prepare` and the votes again, and commit.
            Some(coordinator) if coordinator == self.group => {
                self.log_decision(ctx, tx, Decision::Abort);
            }
            // A participant that has not prepared has promised nothing, and needs no log entry.
            Some(coordinator) => {
                self.vote_to_abort(ctx, tx, coordinator);
                self.discard(ctx, tx);
            }
            // Two-phase commit has not begun. The session hears of the abort at its next request.
            None => {
                if open.waiting_read.is_some() {
                    ctx.send(tx.host, SpannerMessage::Wounded(tx));
                }
                self.discard(ctx, tx);
            }
        }
    }

    /// Releases the locks of an aborted transaction. The leader remembers it for `lock_timeout`, to
    /// refuse its later requests.
    pub(super) fn discard(&mut self, ctx: &SpannerCtx<'_>, tx: TxId) {
        let open = self.open_mut(tx);
        open.stage = TxStage::Wounded;
        open.locks.release();
        open.waiting_read = None;
        open.idle_since = ctx.monotonic_clock();
    }

    /// Appends the coordinator's abort, or the outcome that a participant has received. The
    /// transaction keeps its locks until the entry is applied.
    pub(super) fn log_decision(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, decision: Decision) {
        let open = &self.state.open[&tx];
        assert!(
            !matches!(open.stage, TxStage::Committing(_) | TxStage::Ending),
            "a leader logs at most one decision for a transaction"
        );
        // The entry lists the groups that the coordinator must tell, as far as they are known.
        let mut groups = VecSet::from([self.group]);
        groups.extend(open.prepare_timestamps.keys().copied());
        if let Some(share) = &open.share {
            groups.extend(share.groups.iter().copied());
        }
        let share = Share { groups, ..Share::default() };
        if self.append(ctx, TabletCommand::Decide { tx, decision, share }) {
            self.open_mut(tx).stage = TxStage::Ending;
        }
    }

    /// Raft has committed an entry, so it survives any change of leader. Only now may other groups
    /// and the session hear of it.
    fn on_applied(&mut self, ctx: &mut SpannerCtx<'_>, effect: TabletEffect) {
        match effect {
            // `as_leader` now grants the locks that have waited for the lease.
            TabletEffect::Leased => {}
            TabletEffect::Prepared(tx) => self.on_prepared(ctx, tx),
            TabletEffect::Decided { tx, decision, share } => {
                // The tablet has the writes now. Removing the transaction releases its locks. The
                // paper holds them through the commit wait, to hide the writes until then. Here
                // `send_versions` hides them: it delays each reply that contains such a write.
                let own_share = self.state.open.remove(&tx).and_then(|open| open.share);
                // Only a coordinator can decide without a share, after it has received a vote.
                let is_coordinator = own_share.is_none_or(|own| own.coordinator() == self.group);
                if is_coordinator {
                    self.announce(ctx, tx, decision, &share.groups);
                }
            }
        }
    }

    /// Runs once in each `retry` period.
    pub(super) fn on_tick(&mut self, ctx: &mut SpannerCtx<'_>) {
        if let Some(now) = self.host.true_time(ctx) {
            self.maintain_lease(ctx, now);
        }
        let now = ctx.monotonic_clock();
        let transactions: Vec<TxId> = self.state.open.keys().copied().collect();
        for tx in transactions {
            let idle_time = now - self.state.open[&tx].idle_since;
            self.check_timeouts(ctx, tx, idle_time);
        }
    }

    fn check_timeouts(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, idle_time: Duration) {
        let is_retry_due = idle_time >= self.host.params.retry.duration();
        let has_timed_out = idle_time >= self.host.params.lock_timeout.duration();
        match self.state.open[&tx].stage {
            // The session may have crashed, or a participant may be down. Nothing is promised yet,
            // so the leader can abort and free the locks.
            TxStage::Locking | TxStage::CollectingVotes => {
                if has_timed_out {
                    self.abort(ctx, tx);
                } else if is_retry_due {
                    ctx.send(tx.host, SpannerMessage::LockProbe { group: self.group, tx });
                    // Raft may have refused the commit record.
                    self.commit_if_all_prepared(ctx, tx);
                }
            }
            // A prepared participant must never time out: the coordinator may have committed. It
            // keeps its locks, and repeats its vote until it gets the outcome.
            TxStage::Prepared => {
                planted!(in self.bug(), ParticipantTimesOut if has_timed_out => {
                    self.log_decision(ctx, tx, Decision::Abort)
                });
                if is_retry_due {
                    let is_retry = true;
                    self.vote_as_prepared(ctx, tx, is_retry);
                }
            }
            TxStage::Wounded => {
                if has_timed_out {
                    self.state.open.remove(&tx);
                }
            }
            // Raft commits the entry, or this leader steps down.
            TxStage::Preparing(_) | TxStage::Committing(_) | TxStage::Ending => {}
        }
    }
}
