//! The leader of a partition, as followers see it: fetches, the high watermark and the ISR.
//!
//! Raft commits a record that *any* majority has. Kafka commits a record that *all* in-sync
//! replicas have, and changes that set when a follower is slow.

use std::cmp::Ordering;
use std::time::Duration;

use seedbed_common::{planted, words};
use seedbed_sim::{NodeId, VecMap, codec};

use super::leader::Leader;
use super::send_after_flush;
use crate::kafka::Bug;
use crate::kafka::controller::IsrChange;
use crate::kafka::log::EpochEnd;
use crate::kafka::messages::Offset;
use crate::kafka::node::Ctx;
use crate::kafka::record::Batch;
use crate::kafka::wire::{ErrorCode, FetchRequest, FetchResult, KafkaMessage};

/// The most batches in a fetch response.
const FETCH_BATCHES_MAX: usize = 100;

/// The range of the size limit of a fetch response. A response always has room for one batch. The
/// upper end is Kafka's `replica.fetch.max.bytes`.
const FETCH_BYTES_MIN: u64 = 16 << 10;
const FETCH_BYTES_MAX: u64 = 1 << 20;

/// The leader's knowledge of one follower.
#[derive(Clone, Copy, Debug, Default)]
pub struct FollowerState {
    /// The last fetch that matched the leader's epoch and log.
    last_fetch: Option<FetchRequest>,
    last_fetch_time: Duration,
    leader_end_at_last_fetch: Offset,
    /// Whether the leader has not yet answered that fetch.
    is_waiting: bool,
    /// The follower has all records that the leader had at this time.
    caught_up_time: Duration,
    /// The size limit of the next response. Invariant: it is within `FETCH_BYTES_MIN` and
    /// `FETCH_BYTES_MAX`.
    bytes_max: u64,
    /// Whether that limit has shortened the last response.
    was_response_full: bool,
}

impl FollowerState {
    /// A new leader grants each follower the whole `replica_lag_time_max` to catch up.
    pub(super) fn new(now: Duration) -> FollowerState {
        FollowerState {
            caught_up_time: now,
            bytes_max: FETCH_BYTES_MIN,
            ..FollowerState::default()
        }
    }

    /// The end of the log that the follower has acknowledged, like Raft's `matchIndex`. It is
    /// `None` before the follower's first fetch in this leader epoch.
    pub fn acknowledged_end(&self) -> Option<Offset> {
        self.last_fetch.map(|fetch| fetch.offset)
    }

    fn log_end(&self) -> Offset {
        self.acknowledged_end().unwrap_or(0)
    }

    fn record_fetch(&mut self, fetch: FetchRequest, leader_end: Offset, now: Duration) {
        self.adapt_size_limit(fetch.offset);
        if fetch.offset >= leader_end {
            self.caught_up_time = now;
        } else if fetch.offset >= self.leader_end_at_last_fetch {
            // Under steady load a follower never reaches the end, but it reaches the previous end.
            self.caught_up_time = self.caught_up_time.max(self.last_fetch_time);
        }
        self.last_fetch = Some(fetch);
        self.last_fetch_time = now;
        self.leader_end_at_last_fetch = leader_end;
        self.is_waiting = true;
    }

    /// A follower discards a response that arrives after its timeout, and repeats the fetch. With a
    /// fixed limit, that could go on for ever on a slow link. The limit therefore starts low, grows
    /// while responses arrive, and halves when one does not.
    fn adapt_size_limit(&mut self, fetch_offset: Offset) {
        let has_advanced = fetch_offset > self.log_end();
        let was_behind = self.log_end() < self.leader_end_at_last_fetch;
        if has_advanced && self.was_response_full {
            self.bytes_max = (self.bytes_max + self.bytes_max / 4).min(FETCH_BYTES_MAX);
        } else if !has_advanced && was_behind {
            self.bytes_max = (self.bytes_max / 2).max(FETCH_BYTES_MIN);
        }
    }

    /// The first of these batches, as far as they fit in one response.
    fn fill_response(&mut self, batches: &[Batch]) -> Vec<Batch> {
        let mut response = Vec::new();
        let mut bytes = 0;
        self.was_response_full = false;
        for batch in batches.iter().take(FETCH_BATCHES_MAX) {
            bytes += codec::size_of(batch) + batch.value_bytes();
            if bytes > self.bytes_max && !response.is_empty() {
                self.was_response_full = true;
                break;
            }
            response.push(batch.clone());
        }
        response
    }
}

/// A change of the ISR that the controller may or may not have committed.
#[derive(Debug)]
pub struct IsrProposal {
    change: IsrChange,
    next_send_time: Duration,
}

impl Leader<'_> {
    /// A follower asks for the records at `fetch.offset`, and so acknowledges all earlier ones.
    pub fn on_fetch(&mut self, ctx: &mut Ctx<'_>, from: NodeId, fetch: FetchRequest) {
        if let Some(result) = self.refusal_of(&fetch) {
            let partition = self.log.partition;
            let response = KafkaMessage::FetchResponse { partition, id: fetch.id, result };
            send_after_flush(ctx, from, response, self.params);
            return;
        }
        let Some(follower) = self.leadership.followers.get_mut(&from) else { return };
        // The network has duplicated or delayed the fetch.
        if follower.last_fetch.is_some_and(|last| fetch.id <= last.id) {
            return;
        }
        let now = ctx.monotonic_clock();
        follower.record_fetch(fetch, self.log.end(), now);
        let is_behind = fetch.offset < self.log.end();
        assert!(is_behind || follower.caught_up_time == now, "a fetch at the end has caught up");
        self.advance_high_watermark(ctx);
        self.answer_waiting_fetches(ctx);
    }

    /// Refuses a fetch that must not count as an acknowledgement. Returns `None` for a valid one.
    fn refusal_of(&self, fetch: &FetchRequest) -> Option<FetchResult> {
        // Both brokers must be in the same leader epoch. Otherwise the follower may have followed
        // another leader since it sent the fetch, or this leader is deposed (KIP-320).
        planted!(self, FetchNotFenced => return self.divergence_of(fetch));
        match fetch.leader_epoch.cmp(&self.state.leader_epoch) {
            Ordering::Less => Some(FetchResult::Error(ErrorCode::FencedLeaderEpoch)),
            Ordering::Greater => Some(FetchResult::Error(ErrorCode::UnknownLeaderEpoch)),
            Ordering::Equal => self.divergence_of(fetch),
        }
    }

    /// Kafka's form of Raft's consistency check: the follower's log is a prefix of the leader's if
    /// the leader has its last record, with the same epoch.
    fn divergence_of(&self, fetch: &FetchRequest) -> Option<FetchResult> {
        let EpochEnd { epoch, end } = self.log.end_of_epoch(fetch.last_fetched_epoch);
        planted!(self, NoLeaderEpochs | EpochNotCompared => let epoch = fetch.last_fetched_epoch);
        planted!(self, NoLeaderEpochs => let end = self.log.end());

        // KIP-279: the follower's last records come from an epoch of which this log has nothing.
        let lacks_epoch = epoch != fetch.last_fetched_epoch;
        // KIP-101: the follower has more records of that epoch than this log.
        let lacks_records = end < fetch.offset;
        if lacks_epoch || lacks_records {
            let high_watermark = self.log.high_watermark;
            return Some(FetchResult::DivergingEpoch { epoch, end, high_watermark });
        }
        None
    }

    /// A fetch waits at the leader until there are new records, or `replica_fetch_wait_max` has
    /// passed. A new high watermark does not end the wait, so followers learn it late.
    pub(super) fn answer_waiting_fetches(&mut self, ctx: &mut Ctx<'_>) {
        let wait_max = self.params.replica_fetch_wait_max.duration();
        for (&host, follower) in &mut self.leadership.followers {
            let Some(fetch) = follower.last_fetch.filter(|_| follower.is_waiting) else { continue };
            let has_new_records = fetch.offset < self.log.end();
            let has_waited = ctx.monotonic_clock() >= follower.last_fetch_time + wait_max;
            if !has_new_records && !has_waited {
                continue;
            }
            follower.is_waiting = false;
            let batches = self.log.batches_from(fetch.offset);
            let waited = ctx.monotonic_clock() - follower.last_fetch_time;
            assert!(!batches.is_empty() || waited >= wait_max, "an idle fetch must wait");
            let result = FetchResult::Batches {
                batches: follower.fill_response(batches),
                high_watermark: self.log.high_watermark,
                log_start: self.log.start,
            };
            let partition = self.log.partition;
            let response = KafkaMessage::FetchResponse { partition, id: fetch.id, result };
            send_after_flush(ctx, host, response, self.params);
        }
    }

    /// The commit rule: the high watermark is the lowest log end among the in-sync replicas.
    ///
    /// Unlike in Raft, this also commits records of earlier epochs. Every candidate has them, so no
    /// later leader can replace them. A deposed leader needs no check either: its successor is in
    /// its ISR and no longer fetches from it, so its high watermark stops.
    pub(super) fn advance_high_watermark(&mut self, ctx: &mut Ctx<'_>) {
        // Nothing commits while the ISR is below its minimum, not even a write with `acks: 1`. The
        // replicas that have just left the ISR therefore miss no commit, and may lead (KIP-966).
        if self.state.is_below_min_isr(self.params) {
            self.fail_delayed_replies(ctx, ErrorCode::NotEnoughReplicasAfterAppend);
            return;
        }
        let mut lowest_end = self.log.end();
        for (&host, follower) in &self.leadership.followers {
            if self.is_in_maximal_isr(host) {
                lowest_end = lowest_end.min(follower.log_end());
            }
        }
        planted!(self, CommitsWithMinIsr => let lowest_end = self.end_on_min_isr());
        self.log.raise_high_watermark(lowest_end);
        self.acknowledge_committed(ctx);
    }

    /// `commits-with-min-isr`: the highest log end that `min_insync_replicas` replicas have.
    fn end_on_min_isr(&self) -> Offset {
        let followers = self.leadership.followers.values().map(FollowerState::log_end);
        let mut ends: Vec<Offset> = followers.chain([self.log.end()]).collect();
        ends.sort_unstable();
        ends[ends.len().saturating_sub(self.params.min_insync_replicas as usize)]
    }

    /// While a proposal is pending, the controller may elect from the old ISR or from the new one.
    /// A commit therefore waits for the members of both, the *maximal ISR* (KIP-497).
    fn is_in_maximal_isr(&self, host: NodeId) -> bool {
        let Some(proposal) = &self.leadership.proposal else {
            return self.state.isr.contains(&host);
        };
        let is_proposed = proposal.change.isr.contains_key(&host);
        planted!(self, ShrinksBeforeCommit => return is_proposed);
        is_proposed || self.state.isr.contains(&host)
    }

    /// Checks the timeouts of fetches, of the proposal, and of followers.
    pub fn tick(&mut self, ctx: &mut Ctx<'_>, controllers: &[NodeId]) {
        self.answer_waiting_fetches(ctx);
        self.send_proposal_if_due(ctx, controllers);
        self.shrink_isr(ctx, controllers);
        if let Some(proposal) = &self.leadership.proposal {
            assert!(proposal.next_send_time > ctx.monotonic_clock(), "a tick repeats a proposal");
        }
    }

    /// A single slow member of the ISR holds up all commits, so the leader proposes to remove it.
    fn shrink_isr(&mut self, ctx: &mut Ctx<'_>, controllers: &[NodeId]) {
        let now = ctx.monotonic_clock();
        let has_lagging_member = self.state.isr.iter().any(|host| self.is_lagging(*host, now));
        if self.leadership.proposal.is_none() && has_lagging_member {
            let mut members = self.state.isr.to_vec();
            members.retain(|host| !self.is_lagging(*host, now));
            self.assert_only_slow_followers_leave(&members, now);
            ctx.reached("isr-shrunk");
            self.propose_isr(ctx, &members, controllers);
        }
    }

    /// Each needless removal leaves the next records with fewer copies.
    fn assert_only_slow_followers_leave(&self, members: &[NodeId], now: Duration) {
        let lag_max = self.params.replica_lag_time_max.duration();
        assert!(members.len() < self.state.isr.len(), "a shrinking ISR must lose a member");
        for host in self.state.isr.iter().filter(|host| !members.contains(host)) {
            let follower = &self.leadership.followers[host];
            assert!(follower.log_end() < self.log.end(), "a follower with all records stays");
            assert!(follower.caught_up_time + lag_max < now, "a follower gets time to catch up");
        }
    }

    /// Lag is measured in time, not in records, so a burst of writes removes no follower (KIP-16).
    fn is_lagging(&self, host: NodeId, now: Duration) -> bool {
        // The leader is not among its followers, and never lags.
        let Some(follower) = self.leadership.followers.get(&host) else { return false };
        let is_behind = follower.log_end() < self.log.end();
        is_behind && now - follower.caught_up_time > self.params.replica_lag_time_max.duration()
    }

    /// Proposes to add a follower to the ISR if it has caught up.
    pub fn expand_isr(&mut self, ctx: &mut Ctx<'_>, host: NodeId, controllers: &[NodeId]) {
        if self.leadership.proposal.is_some() || self.state.isr.contains(&host) {
            return;
        }
        let follower = self.leadership.followers.get(&host);
        let Some(fetch) = follower.and_then(|follower| follower.last_fetch) else { return };

        // A member of the ISR can be elected, so it needs every record that may be committed. The
        // previous leader may have committed more than this leader's high watermark shows.
        let required_end = self.log.high_watermark.max(self.leadership.epoch_start);
        if fetch.offset >= required_end {
            let mut members = self.state.isr.to_vec();
            members.push(host);
            ctx.reached("isr-expanded");
            self.propose_isr(ctx, &members, controllers);
        }
    }

    /// Only the controller changes the ISR, because it elects from that set (KIP-497).
    fn propose_isr(&mut self, ctx: &mut Ctx<'_>, members: &[NodeId], controllers: &[NodeId]) {
        assert!(self.leadership.proposal.is_none(), "only one change of the ISR may be pending");
        let mut isr = VecMap::new();
        for &host in members {
            let fetch = self.leadership.followers.get(&host).and_then(|other| other.last_fetch);
            isr.insert(host, fetch.map_or(0, |fetch| fetch.broker_epoch));
        }
        let partition = self.log.partition;
        ctx.note(|| format!("proposes the ISR {} for {partition}", words::bracketed(isr.keys())));
        let change = IsrChange { partition, partition_epoch: self.state.partition_epoch, isr };
        let next_send_time = ctx.monotonic_clock();
        self.leadership.proposal = Some(IsrProposal { change, next_send_time });
        self.send_proposal_if_due(ctx, controllers);
    }

    /// The leader cannot withdraw a proposal, because the controller may have committed it.
    fn send_proposal_if_due(&mut self, ctx: &mut Ctx<'_>, controllers: &[NodeId]) {
        let now = ctx.monotonic_clock();
        if let Some(proposal) = &mut self.leadership.proposal
            && now >= proposal.next_send_time
        {
            proposal.next_send_time = now + self.params.request_timeout.duration();
            for &controller in controllers {
                ctx.send(controller, KafkaMessage::AlterPartition(proposal.change.clone()));
            }
        }
    }

    /// The partition epoch has risen, so a pending proposal has either succeeded or never will.
    /// A smaller ISR may commit the records that have waited for a slow follower.
    pub fn on_partition_change(&mut self, ctx: &mut Ctx<'_>) {
        self.leadership.proposal = None;
        self.advance_high_watermark(ctx);
    }
}
