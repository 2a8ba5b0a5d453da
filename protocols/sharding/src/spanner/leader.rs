//! The leader of a group: its lease, its timestamps, and both roles of two-phase commit.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_raft::Term;
use seedbed_raft::multi::GroupId;
use seedbed_sim::{VecMap, VecSet};
use serde::Serialize;

use super::message::{Decision, GroupRequest, Share, Timestamp, TxId};
use super::tablet::{Lease, Tablet, TabletCommand, TabletEffect};
use super::{Bug, Spanner, SpannerCtx, SpannerMessage};

/// A leader renews its lease this long before its end, or two periods if that is longer.
const RENEWAL_NS: u64 = 500_000_000;

/// The volatile state of a leader. It ends with the term.
#[derive(Debug, Serialize)]
pub(super) struct Leadership {
    term: Term,
    /// The highest timestamp that this leader has assigned or promised: s_max of the paper.
    assigned: Timestamp,
    /// The highest timestamp, and the end of the latest lease, that this leader has appended.
    appended: Timestamp,
    requested_until: Timestamp,
    pub(super) open: VecMap<TxId, OpenTx>,
}

/// A transaction that this group has not decided.
#[derive(Debug, Default, Serialize)]
pub(super) struct OpenTx {
    pub(super) stage: TxStage,
    pub(super) shared: VecSet<Text>,
    pub(super) exclusive: VecSet<Text>,
    /// The keys of a read that waits for its locks.
    pub(super) read: Option<VecSet<Text>>,
    /// The share, and `latest` when it arrived.
    pub(super) share: Option<(Share, Timestamp)>,
    /// The prepare timestamps of the other groups, at the coordinator.
    votes: VecMap<GroupId, Timestamp>,
    /// Whether this participant has asked the coordinator to abort the prepared transaction.
    pub(super) is_preempted: bool,
    /// The last progress, on the monotonic clock.
    pub(super) since: Duration,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) enum TxStage {
    /// It reads, or waits for the locks of its share.
    #[default]
    Locking,
    /// It has lost its locks, and must abort.
    Wounded,
    /// The coordinator has the locks, and waits for votes.
    Collecting,
    /// The leader has appended its `Prepare` or its commit with this timestamp.
    Appended(Timestamp),
    Prepared,
    /// The leader has appended its abort as the coordinator, or the outcome of a prepared
    /// transaction.
    Ending,
}

impl Leadership {
    /// Whether the lease lets this leader promise that later writes get timestamps above `at`.
    pub(super) fn can_promise(&self, lease: Lease, at: Timestamp) -> bool {
        lease.term == self.term && at <= lease.until
    }

    pub(super) fn promise(&mut self, at: Timestamp) {
        self.assigned = self.assigned.max(at);
    }

    /// The shares that have a timestamp, but are not yet in the state machine.
    pub(super) fn unapplied(&self) -> impl Iterator<Item = (Timestamp, &Share)> {
        self.open.values().filter_map(|it| match (it.stage, &it.share) {
            (TxStage::Appended(at), Some((share, _))) => Some((at, share)),
            _ => None,
        })
    }
}

/// A host in its role as the leader of one group.
pub(super) struct GroupLeader<'a> {
    pub(super) host: &'a mut Spanner,
    pub(super) group: GroupId,
    pub(super) state: Leadership,
}

impl Spanner {
    /// Follows a change of leadership, and reacts to the entries that Raft has committed.
    pub(super) fn after_raft(&mut self, ctx: &mut SpannerCtx<'_>, group: GroupId) {
        let Some(replica) = self.groups.replicas().get(&group) else { return };
        let term = replica.leading_term();
        if term != self.leaders.get(&group).map(|it| it.term) {
            self.leaders.remove(&group);
            let Some(term) = term else { return };
            let (open, assigned, appended, requested_until) = Default::default();
            let state = Leadership { term, assigned, appended, requested_until, open };
            self.leaders.insert(group, state);
            return self.lead(ctx, group, |leader, ctx| leader.take_over(ctx));
        }
        if !self.groups.effects().is_empty() {
            let effects = self.groups.effects().to_vec();
            self.lead(ctx, group, |leader, ctx| {
                effects.into_iter().for_each(|(_, effect)| leader.on_applied(ctx, effect));
            });
        }
        self.serve_snapshots(ctx, group);
    }

    /// Runs `action` if this host leads the group. Then continues the transactions that can go on.
    pub(super) fn lead(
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

    fn append(&mut self, ctx: &mut SpannerCtx<'_>, command: TabletCommand) -> bool {
        let is_appended = self.host.groups.propose(ctx, self.group, &command);
        if let TabletCommand::Prepare(_, at, _)
        | TabletCommand::Decide(_, Decision::Commit(at), _)
        | TabletCommand::Advance(at) = command
            && is_appended
        {
            self.state.promise(at);
            self.state.appended = self.state.appended.max(at);
        }
        is_appended
    }

    /// Appends a command, and moves its transaction to `stage`.
    fn log(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, command: TabletCommand, stage: TxStage) {
        if self.append(ctx, command) {
            self.state.open.entry(tx).or_default().stage = stage;
        }
    }

    fn take_over(&mut self, ctx: &mut SpannerCtx<'_>) {
        let Tablet { prepared, lease, logged, .. } = self.host.tablet(self.group);
        let (bug, promised) = (self.host.params.bug, lease.until);
        planted!(in bug, LeaseIgnored => let promised = 0);
        (self.state.assigned, self.state.appended) = (promised.max(*logged), *logged);
        for (tx, (at, share)) in prepared {
            ctx.reached("resumed");
            let mut open = OpenTx { since: ctx.monotonic_clock(), ..OpenTx::default() };
            open.lock(share);
            planted!(in bug, PreparedLocksLost => open.unlock());
            (open.stage, open.share) = (TxStage::Prepared, Some((share.clone(), *at)));
            self.state.open.insert(*tx, open);
        }
        self.on_period(ctx);
    }

    /// Whether this leader may grant locks.
    pub(super) fn has_lease(&self, ctx: &SpannerCtx<'_>) -> bool {
        let latest = self.host.interval(ctx).1;
        !self.host.params.true_time || self.state.can_promise(self.tablet().lease, latest)
    }

    fn renew_lease(&mut self, ctx: &mut SpannerCtx<'_>) {
        let (params, (earliest, latest)) = (&self.host.params, self.host.interval(ctx));
        let (lease, length, advance) = (self.tablet().lease, params.lease.0, params.advance.0);
        let waits = lease.term != self.state.term && earliest <= lease.until && lease.term > 0;
        planted!(in params.bug, LeaseIgnored => let waits = false);
        if waits {
            return ctx.reached("lease-awaited");
        }
        let margin = (length / 2).min(RENEWAL_NS.max(2 * params.retry.0));
        if latest.saturating_add_unsigned(margin) > self.state.requested_until {
            // The first lease is shorter, so that the groups do not renew in step.
            let cut = if lease.term == 0 { ctx.rng().below(length - margin) } else { 0 };
            let until = latest.saturating_add_unsigned(length - cut).max(self.state.assigned);
            if self.append(ctx, TabletCommand::Lease(Lease { term: self.state.term, until })) {
                self.state.requested_until = until;
            }
        }
        if latest.saturating_sub_unsigned(advance) > self.state.appended {
            self.append(ctx, TabletCommand::Advance(latest));
        }
    }

    pub(super) fn on_period(&mut self, ctx: &mut SpannerCtx<'_>) {
        if self.host.params.true_time {
            self.renew_lease(ctx);
        }
        let (params, now) = (&self.host.params, ctx.monotonic_clock());
        let (bug, retry, timeout) = (params.bug, params.retry.duration(), params.lock_timeout);
        let ages = self.state.open.iter().map(|(tx, it)| (*tx, it.stage, now - it.since));
        for (tx, stage, age) in ages.collect::<Vec<_>>() {
            let (is_late, is_prepared) = (age >= timeout.duration(), stage == TxStage::Prepared);
            let gives_up = is_late && is_prepared;
            planted!(in bug, ParticipantTimesOut if gives_up => self.end(ctx, tx, Decision::Abort));
            match stage {
                TxStage::Prepared if age >= retry => self.repeat_vote(ctx, tx, true),
                TxStage::Locking | TxStage::Collecting if is_late => self.abort(ctx, tx),
                TxStage::Locking | TxStage::Collecting if age >= retry => {
                    ctx.send(tx.host, SpannerMessage::LockProbe(self.group, tx));
                    // Raft may have refused the decision.
                    self.try_commit(ctx, tx);
                }
                TxStage::Wounded if is_late => _ = self.state.open.remove(&tx),
                _ => {}
            }
        }
    }

    pub(super) fn on_request(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, request: GroupRequest) {
        let stage = self.state.open.get(&tx).map(|it| it.stage);
        match (request, self.tablet().outcomes.get(&tx).copied()) {
            (GroupRequest::Advance(at), _) if at > self.state.appended => {
                self.append(ctx, TabletCommand::Advance(at));
            }
            (GroupRequest::Prepare(share), Some(decision)) if share.coordinator() == self.group => {
                self.announce(ctx, tx, decision, &[self.group]);
            }
            (GroupRequest::Vote(group, _), Some(decision)) => {
                self.announce(ctx, tx, decision, &[group]);
            }
            (GroupRequest::Read(_), Some(_)) => ctx.send(tx.host, SpannerMessage::Wounded(tx)),
            (_, Some(_)) | (GroupRequest::Advance(_) | GroupRequest::SnapshotRead(..), _) => {}
            (GroupRequest::Read(keys), None) => self.on_read(ctx, tx, keys),
            (GroupRequest::Prepare(share), None) => self.on_prepare(ctx, tx, share),
            (GroupRequest::Vote(group, vote), None) => self.on_vote(ctx, tx, group, vote),
            (GroupRequest::Outcome(decision), None) => match stage {
                Some(TxStage::Appended(_) | TxStage::Prepared) => self.end(ctx, tx, decision),
                Some(TxStage::Locking) => self.wound(ctx, tx),
                _ => {}
            },
            (GroupRequest::Release, None) => {
                if matches!(stage, Some(TxStage::Locking | TxStage::Collecting)) {
                    self.abort(ctx, tx);
                }
            }
        }
    }

    fn entry(&mut self, ctx: &SpannerCtx<'_>, tx: TxId) -> &mut OpenTx {
        let new = || OpenTx { since: ctx.monotonic_clock(), ..OpenTx::default() };
        self.state.open.entry(tx).or_insert_with(new)
    }

    fn on_read(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, keys: VecSet<Text>) {
        let open = self.entry(ctx, tx);
        match open.stage {
            TxStage::Wounded => ctx.send(tx.host, SpannerMessage::Wounded(tx)),
            TxStage::Locking if open.share.is_none() => open.read = Some(keys),
            _ => {}
        }
    }

    fn on_prepare(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, share: Share) {
        let latest = self.host.interval(ctx).1;
        let bug = self.host.params.bug;
        planted!(in bug, EarliestTimestamp => let latest = self.host.interval(ctx).0);
        let open = self.entry(ctx, tx);
        if open.share.is_none() {
            (open.share, open.read, open.since) =
                (Some((share, latest)), None, ctx.monotonic_clock());
        }
        if open.stage == TxStage::Wounded {
            self.abort(ctx, tx);
        }
    }

    /// Continues a transaction that has just got the locks of its share.
    pub(super) fn on_locked(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, share: Share) {
        let is_current =
            |(key, read): (&Text, _)| self.tablet().version(key, Timestamp::MAX) == read;
        let is_valid = share.reads.iter().map(|(key, read)| (key, *read)).all(is_current);
        let (bug, coordinator) = (self.host.params.bug, share.coordinator());
        planted!(in bug, ReadLocksNotChecked => let is_valid = true);
        if !is_valid {
            return self.abort(ctx, tx);
        }
        if coordinator == self.group {
            self.entry(ctx, tx).stage = TxStage::Collecting;
            return self.try_commit(ctx, tx);
        }
        // A higher timestamp would lengthen the commit wait, and a lower one would delay reads.
        let (earliest, latest) = self.host.interval(ctx);
        let at = earliest.min(latest).max(self.state.assigned + 1);
        self.log(ctx, tx, TabletCommand::Prepare(tx, at, share), TxStage::Appended(at));
        planted!(in bug, VoteBeforeLog => self.vote(ctx, (coordinator, tx), Some(at), false));
    }

    pub(super) fn vote(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        (coordinator, tx): (GroupId, TxId),
        vote: Option<Timestamp>,
        is_retry: bool,
    ) {
        let message = GroupRequest::Vote(self.group, vote).to(coordinator, tx);
        self.host.groups.send(ctx, coordinator, message, is_retry);
    }

    fn repeat_vote(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, is_retry: bool) {
        if let Some((at, share)) = self.tablet().prepared.get(&tx) {
            let vote = Some(*at).filter(|_| !self.state.open[&tx].is_preempted);
            self.vote(ctx, (share.coordinator(), tx), vote, is_retry);
        }
    }

    /// A vote may arrive before `prepare`, or at a new leader that never gets `prepare`. That
    /// leader aborts after `lock_timeout`.
    fn on_vote(
        &mut self,
        ctx: &mut SpannerCtx<'_>,
        tx: TxId,
        from: GroupId,
        at: Option<Timestamp>,
    ) {
        let open = self.entry(ctx, tx);
        match (open.stage, at) {
            (TxStage::Locking | TxStage::Collecting, Some(at)) => {
                open.votes.insert(from, at);
                self.try_commit(ctx, tx);
            }
            (TxStage::Locking | TxStage::Collecting | TxStage::Wounded, _) => {
                self.end(ctx, tx, Decision::Abort);
            }
            _ => {}
        }
    }

    fn try_commit(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        let OpenTx { stage, share, votes, .. } = &self.state.open[&tx];
        let Some((share, latest)) = share.as_ref().filter(|_| *stage == TxStage::Collecting) else {
            return;
        };
        if !share.groups[1..].iter().all(|group| votes.contains_key(group)) {
            return;
        }
        let (bug, prepared) = (self.host.params.bug, votes.values().copied().max());
        planted!(in bug, PrepareTimestampsIgnored => let prepared = None);
        let at = (self.state.assigned.max(*latest) + 1).max(prepared.unwrap_or_default());
        let (share, decision) = (share.clone(), Decision::Commit(at));
        planted!(in bug, OutcomeBeforeLog => self.announce(ctx, tx, decision, &share.groups));
        self.log(ctx, tx, TabletCommand::Decide(tx, decision, share), TxStage::Appended(at));
    }

    /// Aborts a transaction that this group has not prepared.
    pub(super) fn abort(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId) {
        let OpenTx { share, votes, read, .. } = &self.state.open[&tx];
        match share.as_ref().map(|(share, _)| share.coordinator()) {
            Some(group) if group != self.group => self.vote(ctx, (group, tx), None, false),
            None if votes.is_empty() => {
                read.iter().for_each(|_| ctx.send(tx.host, SpannerMessage::Wounded(tx)));
            }
            // The log must record it, or a later leader could still commit.
            _ => return self.end(ctx, tx, Decision::Abort),
        }
        self.wound(ctx, tx);
    }

    fn wound(&mut self, ctx: &SpannerCtx<'_>, tx: TxId) {
        let open = self.entry(ctx, tx);
        open.unlock();
        (open.stage, open.read, open.since) = (TxStage::Wounded, None, ctx.monotonic_clock());
    }

    /// Logs the coordinator's abort, or the outcome that a participant has received.
    fn end(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, decision: Decision) {
        let me = self.group;
        let open = self.entry(ctx, tx);
        let known = open.share.iter().flat_map(|(share, _)| &share.groups);
        let groups = known.chain(open.votes.keys()).copied().chain([me]).collect();
        let command = TabletCommand::Decide(tx, decision, Share { groups, ..Share::default() });
        self.log(ctx, tx, command, TxStage::Ending);
    }

    fn on_applied(&mut self, ctx: &mut SpannerCtx<'_>, effect: TabletEffect) {
        match effect {
            TabletEffect::Leased => {}
            TabletEffect::Prepared(tx) => {
                let open = self.entry(ctx, tx);
                if open.stage != TxStage::Ending {
                    (open.stage, open.since) = (TxStage::Prepared, ctx.monotonic_clock());
                    self.repeat_vote(ctx, tx, false);
                }
            }
            TabletEffect::Decided(tx, decision, share) => {
                let known = self.state.open.remove(&tx).and_then(|open| open.share);
                if known.is_none_or(|(share, _)| share.coordinator() == self.group) {
                    self.announce(ctx, tx, decision, &share.groups);
                }
            }
        }
    }

    /// Sends the decision after the commit wait. If `to` contains this group, the session
    /// receives `Ended`.
    fn announce(&mut self, ctx: &mut SpannerCtx<'_>, tx: TxId, decision: Decision, to: &[GroupId]) {
        let at = if let Decision::Commit(at) = decision { at } else { Timestamp::MIN };
        for &group in to {
            let (host, message) = match group == self.group {
                true => (tx.host, SpannerMessage::Ended { group, tx, decision }),
                false => {
                    let outcome = GroupRequest::Outcome(decision).to(group, tx);
                    // A single receiver has repeated its vote, so its leader may have changed.
                    (self.host.groups.route(ctx, group, to.len() == 1), outcome)
                }
            };
            self.host.send_after(ctx, at, host, message);
        }
    }
}
