//! The leader of a partition: appends, fetches, the ISR and the high watermark.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, VecMap};

use super::group::GroupCoordinator;
use super::transactions::TransactionCoordinator;
use super::{Caller, append, respond, send};
use crate::controller::{IsrChange, PartitionState};
use crate::log::PartitionLog;
use crate::messages::{Offset, ProducerRecord};
use crate::node::Ctx;
use crate::wire::{
    Batch, ErrorCode, FetchRequest, FetchResult, KafkaMessage, Partition, Payload, ProducerStamp,
    Reply, Request,
};
use crate::{Bug, KafkaParams};

/// The most batches in a fetch response.
const FETCH_BATCHES_MAX: usize = 100;

/// The result of a request, unless the disk has failed.
pub type Served = DiskResult<Result<Reply, ErrorCode>>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FollowerState {
    /// The last fetch that matched the leader's log.
    fetch: Option<FetchRequest>,
    /// The time of that fetch, and the leader's log end at that time.
    fetched_at: (Duration, Offset),
    is_waiting: bool,
    /// The last time at which the follower had the leader's whole log.
    caught_up: Duration,
}

impl FollowerState {
    fn end(&self) -> Offset {
        self.fetch.map_or(0, |fetch| fetch.offset)
    }
}

/// The volatile state of one leader epoch.
#[derive(Debug, Default)]
pub struct Leadership {
    /// The log's end when the epoch began. Earlier leaders may have committed up to here.
    epoch_start: Offset,
    pub followers: VecMap<NodeId, FollowerState>,
    /// The proposal that the controller may have accepted, and the time to repeat it.
    proposal: Option<(IsrChange, Duration)>,
    /// Kafka's purgatory: responses that wait for the high watermark to reach an offset.
    delayed: Vec<(Offset, Caller, Reply)>,
    /// The latest `Produce` requests, each with whether the ISR was too small for it.
    produced: Vec<(Caller, bool)>,
    pub(super) group: GroupCoordinator,
    pub(super) transactions: TransactionCoordinator,
}

/// The number of `Produce` requests whose duplicates a leader recognizes.
const REMEMBERED_REQUESTS: usize = 64;

impl Leadership {
    /// Whether the first copy of a request was refused. The network may duplicate a request, and
    /// NOT_ENOUGH_REPLICAS promises that no copy is appended.
    fn first_outcome(&mut self, caller: Caller, is_refused: bool) -> bool {
        if let Some((_, was_refused)) = self.produced.iter().find(|(other, _)| *other == caller) {
            return *was_refused;
        }
        self.produced.insert(0, (caller, is_refused));
        self.produced.truncate(REMEMBERED_REQUESTS);
        is_refused
    }

    pub fn new(ctx: &Ctx<'_>, log: &PartitionLog, state: &PartitionState) -> Leadership {
        let follower =
            FollowerState { caught_up: ctx.monotonic_clock(), ..FollowerState::default() };
        let others = state.replicas.iter().filter(|host| **host != ctx.me());
        Leadership {
            epoch_start: log.end(),
            followers: others.map(|host| (*host, follower)).collect(),
            group: GroupCoordinator::load(log, ctx.monotonic_clock()),
            ..Leadership::default()
        }
    }
}

/// A replica while it leads.
pub struct Leader<'a> {
    pub log: &'a mut PartitionLog,
    pub state: &'a PartitionState,
    pub own: &'a mut Leadership,
    pub unflushed: &'a mut usize,
    pub params: &'a KafkaParams,
}

impl Leader<'_> {
    /// Coordinators decide on records that may be uncommitted. Their replies therefore wait until
    /// the whole log is committed.
    pub fn serve(&mut self, ctx: &mut Ctx<'_>, caller: Caller, request: Request) -> DiskResult {
        let waits = !matches!(
            request,
            Request::ConsumerFetch(_) | Request::Produce { waits_for_isr: false, .. }
        );
        let is_short = waits && self.state.is_below_min_isr(self.params);
        let is_produce = matches!(request, Request::Produce { .. });
        let was_refused =
            if is_produce { self.own.first_outcome(caller, is_short) } else { is_short };
        let result = match request {
            _ if was_refused => {
                ctx.reached("not-enough-replicas");
                Err(ErrorCode::NotEnoughReplicas)
            }
            _ if is_short => Err(ErrorCode::NotEnoughReplicasAfterAppend),
            Request::Produce { producer, records, .. } => self.produce(ctx, producer, records)?,
            Request::ConsumerFetch(offset) => self.read(offset),
            Request::InitProducerId => self.init_producer(ctx, caller.0)?,
            Request::AddPartitionsToTxn(epoch, partitions) => {
                self.add_partitions(ctx, (caller.0, epoch), partitions)?
            }
            Request::EndTxn { epoch, commits } => self.end_txn(ctx, (caller.0, epoch), commits)?,
            Request::WriteTxnMarkers { producer, epoch, commits } => {
                self.write_marker(ctx, (producer, epoch), commits)?
            }
            Request::JoinGroup { previous } => self.join_group(ctx, caller.0, previous)?,
            Request::Heartbeat { generation } => self.heartbeat(ctx, caller.0, generation),
            Request::OffsetCommit { generation, offsets } => {
                self.commit_offsets(ctx, caller.0, generation, &offsets)?
            }
            Request::OffsetFetch(partition) => Ok(Reply::Offset(self.committed(false, partition))),
        };
        match result {
            Ok(reply) if waits => self.own.delayed.push((self.log.end(), caller, reply)),
            result => self.respond(ctx, caller, result),
        }
        self.advance_high_watermark(ctx);
        Ok(())
    }

    fn respond(&self, ctx: &mut Ctx<'_>, caller: Caller, result: Result<Reply, ErrorCode>) {
        respond(ctx, caller, (self.log.partition, self.state.leader), result, self.params);
    }

    fn produce(
        &mut self,
        ctx: &mut Ctx<'_>,
        producer: Option<ProducerStamp>,
        records: Vec<ProducerRecord>,
    ) -> Served {
        let (offset, count) = (self.log.end(), records.len() as u32);
        Ok(match producer.map_or(Ok(None), |stamp| self.log.find_duplicate(stamp)) {
            Ok(None) => {
                self.append(ctx, producer, records.into_iter().map(Payload::Message).collect())?;
                Ok(Reply::Produced { offset, count })
            }
            Ok(Some(offset)) => {
                ctx.reached("duplicate-detected");
                Ok(Reply::Produced { offset, count })
            }
            Err(error) => Err(error),
        })
    }

    /// A new leader's high watermark may be below one that consumers have seen (KIP-207).
    fn read(&self, offset: Option<Offset>) -> Result<Reply, ErrorCode> {
        let Partition::Topic(partition) = self.log.partition else { unreachable!("only topics") };
        let is_unstable = offset.is_none() && self.log.last_stable() < self.log.end();
        if is_unstable || self.log.high_watermark < self.own.epoch_start {
            return Err(ErrorCode::OffsetNotAvailable);
        }
        let limit = offset.map_or(usize::MAX, |_| self.params.max_poll_records as usize);
        Ok(Reply::Fetched(self.log.read(partition, offset.unwrap_or(0), limit)))
    }

    pub fn append(
        &mut self,
        ctx: &mut Ctx<'_>,
        producer: Option<ProducerStamp>,
        payloads: Vec<Payload>,
    ) -> DiskResult {
        let (offset, start) = (self.log.end(), self.log.start);
        let batch = Batch {
            offset,
            end: offset + payloads.len() as u64,
            leader_epoch: self.state.leader_epoch,
            timestamp: ctx.wall_clock().nanos(),
            producer,
            records: (offset..).zip(payloads).collect(),
        };
        append(ctx, (self.log, self.unflushed), (vec![batch], start), self.params)?;
        self.advance_high_watermark(ctx);
        self.answer_fetches(ctx);
        Ok(())
    }

    pub fn on_fetch(&mut self, ctx: &mut Ctx<'_>, from: NodeId, fetch: FetchRequest) {
        if let Some(result) = self.check_fetch(&fetch) {
            let response = KafkaMessage::FetchResponse(self.log.partition, fetch.id, result);
            return send(ctx, from, response, self.params);
        }
        let Some(follower) = self.own.followers.get_mut(&from) else { return };
        if follower.fetch.is_some_and(|last| last.id >= fetch.id) {
            return;
        }
        // Under steady load a follower never reaches the end, but it reaches the previous end.
        if fetch.offset >= self.log.end() {
            follower.caught_up = ctx.monotonic_clock();
        } else if fetch.offset >= follower.fetched_at.1 {
            follower.caught_up = follower.caught_up.max(follower.fetched_at.0);
        }
        (follower.fetch, follower.is_waiting) = (Some(fetch), true);
        follower.fetched_at = (ctx.monotonic_clock(), self.log.end());
        self.advance_high_watermark(ctx);
        self.answer_fetches(ctx);
    }

    /// Returns the response to a fetch that has the wrong epoch, or comes from a diverging log.
    fn check_fetch(&self, fetch: &FetchRequest) -> Option<FetchResult> {
        let (bug, claimed) = (self.params.bug, fetch.leader_epoch);
        planted!(in bug, FetchNotFenced => let claimed = self.state.leader_epoch);
        if claimed < self.state.leader_epoch {
            return Some(FetchResult::Error(ErrorCode::FencedLeaderEpoch));
        } else if claimed > self.state.leader_epoch {
            return Some(FetchResult::Error(ErrorCode::UnknownLeaderEpoch));
        }
        let (epoch, end) = self.log.end_of_epoch(fetch.last_fetched_epoch);
        planted!(in bug, NoLeaderEpochs | EpochNotCompared => let epoch = fetch.last_fetched_epoch);
        planted!(in bug, NoLeaderEpochs => let end = self.log.end());
        let high_watermark = self.log.high_watermark;
        (epoch != fetch.last_fetched_epoch || end < fetch.offset)
            .then_some(FetchResult::DivergingEpoch { epoch, end, high_watermark })
    }

    /// A new high watermark does not end the wait, so followers learn it one fetch late.
    fn answer_fetches(&mut self, ctx: &mut Ctx<'_>) {
        let PartitionLog { partition, high_watermark, start: log_start, .. } = *self.log;
        for (host, follower) in &mut self.own.followers {
            let Some(fetch) = follower.fetch.filter(|_| follower.is_waiting) else { continue };
            let due = follower.fetched_at.0 + self.params.replica_fetch_wait_max.duration();
            if fetch.offset < self.log.end() || ctx.monotonic_clock() >= due {
                follower.is_waiting = false;
                let batches = self.log.after(fetch.offset);
                let batches = batches[..batches.len().min(FETCH_BATCHES_MAX)].to_vec();
                let result = FetchResult::Batches { batches, high_watermark, log_start };
                send(
                    ctx,
                    *host,
                    KafkaMessage::FetchResponse(partition, fetch.id, result),
                    self.params,
                );
            }
        }
    }

    /// Waits for the *maximal ISR*, because the controller may have either the old or the new one.
    fn advance_high_watermark(&mut self, ctx: &mut Ctx<'_>) {
        if self.state.is_below_min_isr(self.params) {
            return self.fail_delayed(ctx, ErrorCode::NotEnoughReplicasAfterAppend);
        }
        let mut lowest = self.log.end();
        for (host, follower) in &self.own.followers {
            let is_proposed = self.own.proposal.as_ref().map(|(it, _)| it.isr.contains_key(host));
            planted!(in self.params.bug, ShrinksBeforeCommit if is_proposed == Some(false)
                => continue);
            if self.state.isr.contains(host) || is_proposed == Some(true) {
                lowest = lowest.min(follower.end());
            }
        }
        self.log.commit(lowest);
        let count = self.own.delayed.partition_point(|(end, ..)| *end <= self.log.high_watermark);
        let later = self.own.delayed.split_off(count);
        for (_, caller, reply) in std::mem::replace(&mut self.own.delayed, later) {
            self.respond(ctx, caller, Ok(reply));
        }
    }

    pub fn fail_delayed(&mut self, ctx: &mut Ctx<'_>, error: ErrorCode) {
        for (_, caller, _) in std::mem::take(&mut self.own.delayed) {
            self.respond(ctx, caller, Err(error));
        }
    }

    pub fn on_partition_change(&mut self, ctx: &mut Ctx<'_>) {
        self.own.proposal = None;
        self.advance_high_watermark(ctx);
    }

    /// Proposes to add a follower that has every record that may be committed.
    pub fn expand_isr(&mut self, ctx: &mut Ctx<'_>, host: NodeId, controllers: &[NodeId]) {
        let needed = self.log.high_watermark.max(self.own.epoch_start);
        let follower = self.own.followers.get(&host).filter(|it| it.fetch.is_some());
        if self.own.proposal.is_none()
            && !self.state.isr.contains(&host)
            && follower.is_some_and(|follower| follower.end() >= needed)
        {
            ctx.reached("isr-expanded");
            self.propose(ctx, &[&self.state.isr[..], &[host]].concat(), controllers);
        }
    }

    fn propose(&mut self, ctx: &mut Ctx<'_>, hosts: &[NodeId], controllers: &[NodeId]) {
        let epoch = |host| Some(self.own.followers.get(host)?.fetch?.broker_epoch);
        let isr = hosts.iter().map(|host| (*host, epoch(host).unwrap_or(0))).collect();
        let (partition, partition_epoch) = (self.log.partition, self.state.partition_epoch);
        self.own.proposal =
            Some((IsrChange { partition, partition_epoch, isr }, ctx.monotonic_clock()));
        self.send_proposal(ctx, controllers);
    }

    fn send_proposal(&mut self, ctx: &mut Ctx<'_>, controllers: &[NodeId]) {
        if let Some((change, due)) =
            self.own.proposal.as_mut().filter(|it| it.1 <= ctx.monotonic_clock())
        {
            *due = ctx.monotonic_clock() + self.params.request_timeout.duration();
            for host in controllers {
                ctx.send(*host, KafkaMessage::AlterPartition(change.clone()));
            }
        }
    }

    pub fn tick(&mut self, ctx: &mut Ctx<'_>, controllers: &[NodeId]) {
        self.answer_fetches(ctx);
        self.send_proposal(ctx, controllers);
        let (now, lag_max) = (ctx.monotonic_clock(), self.params.replica_lag_time_max.duration());
        let lags = |it: &FollowerState| it.end() < self.log.end() && now - it.caught_up > lag_max;
        let is_in_sync = |host: &NodeId| !self.own.followers.get(host).is_some_and(lags);
        if self.own.proposal.is_none() && !self.state.isr.iter().all(is_in_sync) {
            let hosts: Vec<NodeId> = self.state.isr.iter().copied().filter(is_in_sync).collect();
            ctx.reached("isr-shrunk");
            self.propose(ctx, &hosts, controllers);
        }
    }
}
