//! The leader of a partition, as clients see it: appends, reads and acknowledgements.
//!
//! `replication.rs` has its other half, which serves the followers and moves the high watermark.

use std::cmp::Ordering;

use seedbed_sim::{DiskError, DiskResult, NodeId, VecMap};

use super::group::GroupCoordinator;
use super::replication::{FollowerState, IsrProposal};
use super::transactions::TransactionCoordinator;
use super::{Caller, send_after_flush};
use crate::kafka::controller::PartitionState;
use crate::kafka::log::{PartitionLog, SequenceCheck};
use crate::kafka::messages::{Offset, ProducerRecord};
use crate::kafka::node::Ctx;
use crate::kafka::record::{Batch, Partition, Payload, ProducerStamp, Record};
use crate::kafka::wire::{ErrorCode, KafkaMessage, ReadFrom, Reply, Request, Response};
use crate::kafka::{KafkaParams, OffsetReset};

/// The volatile state of one leader epoch.
#[derive(Debug)]
pub struct Leadership {
    /// The log's end when the epoch began. Earlier leaders may have committed up to here.
    pub(super) epoch_start: Offset,
    /// All other replicas, in sync or not.
    pub followers: VecMap<NodeId, FollowerState>,
    /// The change of the ISR that awaits the controller's decision.
    pub(super) proposal: Option<IsrProposal>,
    /// The replies that wait for the high watermark. Kafka calls this the *purgatory*.
    /// Invariant: sorted by `required_high_watermark`.
    delayed_replies: Vec<DelayedReply>,
    /// By the host of the producer.
    checked_requests: VecMap<NodeId, CheckedRequests>,
    /// Used only by the leader of `__consumer_offsets`.
    pub(super) group: GroupCoordinator,
    /// Used only by the leader of `__transaction_state`.
    pub(super) transactions: TransactionCoordinator,
}

/// A reply that waits until the records before it are committed.
#[derive(Debug)]
struct DelayedReply {
    required_high_watermark: Offset,
    caller: Caller,
    reply: Reply,
}

/// The highest correlation ids among one host's `Produce` requests, by the result of
/// `check_min_isr`. They settle every copy of a request, however late it comes.
#[derive(Debug, Default)]
struct CheckedRequests {
    last_admitted: u64,
    last_refused: u64,
}

impl Leadership {
    pub(super) fn new(ctx: &Ctx<'_>, log: &PartitionLog, state: &PartitionState) -> Leadership {
        let now = ctx.monotonic_clock();
        let others = state.replicas.iter().filter(|host| **host != ctx.me());
        Leadership {
            epoch_start: log.end(),
            followers: others.map(|host| (*host, FollowerState::new(now))).collect(),
            proposal: None,
            delayed_replies: Vec::new(),
            checked_requests: VecMap::new(),
            group: GroupCoordinator::load(log, now),
            transactions: TransactionCoordinator::default(),
        }
    }
}

/// A replica while it leads.
pub struct Leader<'a> {
    pub log: &'a mut PartitionLog,
    pub state: &'a PartitionState,
    pub leadership: &'a mut Leadership,
    pub params: &'a KafkaParams,
}

/// The reason why a request has failed.
pub enum RequestError {
    /// The caller gets this code.
    Refused(ErrorCode),
    /// The broker shuts down.
    Disk(DiskError),
}

impl From<ErrorCode> for RequestError {
    fn from(code: ErrorCode) -> RequestError {
        RequestError::Refused(code)
    }
}

impl From<DiskError> for RequestError {
    fn from(error: DiskError) -> RequestError {
        RequestError::Disk(error)
    }
}

pub type RequestResult = Result<Reply, RequestError>;

/// Whether the reply to a request must wait until the log is committed up to its present end.
fn waits_for_commit(request: &Request) -> bool {
    match request {
        // With `acks: all`, the leader waits for the ISR. Otherwise it acknowledges a record that
        // only it has, and a change of leader can lose that record.
        Request::Produce { waits_for_isr, .. } => *waits_for_isr,
        // A consumer gets only committed records anyway.
        Request::ConsumerFetch(_) => false,
        // Markers must not be lost. Coordinators answer from records that may be uncommitted.
        _ => true,
    }
}

impl Leader<'_> {
    /// Executes a request, and responds now or when the high watermark has passed its records.
    pub fn serve(&mut self, ctx: &mut Ctx<'_>, caller: Caller, request: Request) -> DiskResult {
        let must_wait = waits_for_commit(&request);
        match self.execute(ctx, caller, request) {
            Ok(reply) if must_wait => {
                let required_high_watermark = self.log.end();
                let delayed = DelayedReply { required_high_watermark, caller, reply };
                self.leadership.delayed_replies.push(delayed);
            }
            Ok(reply) => self.respond(ctx, caller, Ok(reply)),
            Err(RequestError::Refused(code)) => {
                let lacks_replicas = code == ErrorCode::NotEnoughReplicas;
                assert!(must_wait || !lacks_replicas, "only a commit needs the minimum ISR");
                self.respond(ctx, caller, Err(code));
            }
            Err(RequestError::Disk(error)) => return Err(error),
        }
        // The log may be committed already, such as when the leader is the whole ISR.
        self.advance_high_watermark(ctx);
        Ok(())
    }

    fn execute(&mut self, ctx: &mut Ctx<'_>, caller: Caller, request: Request) -> RequestResult {
        self.check_min_isr(ctx, caller, &request)?;
        let sender = caller.host;
        match request {
            // For a partition of the topic.
            Request::Produce { producer, records, .. } => self.produce(ctx, producer, records),
            Request::ConsumerFetch(from) => self.read(ctx, from),
            Request::WriteTxnMarkers(marker) => self.write_marker(ctx, marker),

            // For the transaction coordinator.
            Request::InitProducerId => self.init_producer(ctx, sender),
            Request::AddPartitionsToTxn { epoch, partitions } => {
                self.add_partitions(ctx, sender, epoch, partitions)
            }
            Request::EndTxn { epoch, commits } => self.end_transaction(ctx, sender, epoch, commits),

            // For the group coordinator.
            Request::JoinGroup { previous } => self.join_group(ctx, sender, previous),
            Request::Heartbeat { generation } => self.on_member_heartbeat(ctx, sender, generation),
            Request::OffsetCommit { generation, offsets } => {
                self.commit_offsets(ctx, sender, generation, &offsets)
            }
            Request::OffsetFetch { partition } => Ok(self.fetch_offset(partition)),
        }
    }

    /// `acks: all` means all of the *current* ISR, which may be the leader alone. With
    /// `min_insync_replicas`, the leader refuses a write that would get too few copies.
    fn check_min_isr(
        &mut self,
        ctx: &mut Ctx<'_>,
        caller: Caller,
        request: &Request,
    ) -> Result<(), ErrorCode> {
        if !waits_for_commit(request) || self.params.min_insync_replicas == 1 {
            return Ok(());
        }
        let lacks_replicas = self.state.is_below_min_isr(self.params);
        if lacks_replicas {
            ctx.reached("not-enough-replicas");
        }
        match request {
            Request::Produce { .. } => self.admit_batch(caller, lacks_replicas),
            _ if lacks_replicas => Err(ErrorCode::NotEnoughReplicas),
            _ => Ok(()),
        }
    }

    /// `NotEnoughReplicas` promises that the batch is not in the log, and never will be. Unlike
    /// TCP, this network duplicates messages, so the promise must hold for all copies of a request.
    fn admit_batch(&mut self, caller: Caller, lacks_replicas: bool) -> Result<(), ErrorCode> {
        // The leader remembers its promises for one epoch, so a request is valid in only one.
        match caller.leader_epoch.cmp(&self.state.leader_epoch) {
            Ordering::Less => return Err(ErrorCode::FencedLeaderEpoch),
            Ordering::Greater => return Err(ErrorCode::UnknownLeaderEpoch),
            Ordering::Equal => {}
        }
        let id = caller.correlation_id;
        let checked = self.leadership.checked_requests.entry(caller.host).or_default();
        let may_have_been_refused = id <= checked.last_refused;
        if !lacks_replicas && !may_have_been_refused {
            checked.last_admitted = checked.last_admitted.max(id);
            return Ok(());
        }
        // An earlier copy of this request may have appended the batch.
        if id <= checked.last_admitted {
            return Err(ErrorCode::NotEnoughReplicasAfterAppend);
        }
        checked.last_refused = checked.last_refused.max(id);
        Err(ErrorCode::NotEnoughReplicas)
    }

    /// A producer has sent a batch.
    fn produce(
        &mut self,
        ctx: &mut Ctx<'_>,
        producer: Option<ProducerStamp>,
        records: Vec<ProducerRecord>,
    ) -> RequestResult {
        let count = records.len() as u32;
        // Without a stamp, the leader cannot recognise a retry, and appends it again (KIP-98).
        if let Some(stamp) = producer
            && let SequenceCheck::Duplicate(offset) = self.log.check_sequence(stamp)?
        {
            // The original may be uncommitted, so `serve` delays this reply like the first one.
            ctx.reached("duplicate-detected");
            return Ok(Reply::Produced { offset, count });
        }
        let offset = self.log.end();
        self.append(ctx, producer, records.into_iter().map(Payload::Message).collect())?;
        Ok(Reply::Produced { offset, count })
    }

    /// A consumer asks for records. It names the offset, so the broker keeps no state for it
    /// (Kreps et al. 2011, section 3.1).
    fn read(&self, ctx: &mut Ctx<'_>, from: ReadFrom) -> RequestResult {
        let Partition::Topic(partition) = self.log.partition else {
            unreachable!("consumers read only the topic");
        };
        // As a follower, this replica learned the high watermark late. It serves no consumer until
        // it has committed the log that it took over, so the readable log never shrinks (KIP-207).
        if self.log.high_watermark < self.leadership.epoch_start {
            return Err(ErrorCode::OffsetNotAvailable.into());
        }
        let offset = match from {
            ReadFrom::Offset(offset) => offset,
            ReadFrom::Position(position) => self.reset_if_invalid(ctx, position)?,
            ReadFrom::WholeLog if self.log.last_stable_offset() < self.log.end() => {
                return Err(ErrorCode::OffsetNotAvailable.into());
            }
            ReadFrom::WholeLog => {
                return Ok(Reply::Fetched(self.log.read_committed(partition, 0, usize::MAX)));
            }
        };
        let limit = self.params.max_poll_records as usize;
        Ok(Reply::Fetched(self.log.read_committed(partition, offset, limit)))
    }

    /// Applies `auto_offset_reset`. A position is missing until the group's first commit. It falls
    /// below the log through retention, and beyond its end if an election loses records.
    fn reset_if_invalid(
        &self,
        ctx: &mut Ctx<'_>,
        position: Option<Offset>,
    ) -> Result<Offset, ErrorCode> {
        if let Some(offset) = position {
            if (self.log.start..=self.log.end()).contains(&offset) {
                return Ok(offset);
            }
            ctx.reached("offset-out-of-range");
        }
        match self.params.auto_offset_reset {
            OffsetReset::Earliest => Ok(self.log.start),
            OffsetReset::Latest => Ok(self.log.last_stable_offset()),
            OffsetReset::None => Err(ErrorCode::OffsetOutOfRange),
        }
    }

    /// Gives the payloads the next offsets, and appends them as one batch of this leader epoch.
    pub(super) fn append(
        &mut self,
        ctx: &mut Ctx<'_>,
        producer: Option<ProducerStamp>,
        payloads: Vec<Payload>,
    ) -> DiskResult {
        let first = self.log.end();
        let end = first + payloads.len() as u64;
        let records = (first..).zip(payloads).map(|(offset, payload)| Record { offset, payload });
        let batch = Batch {
            offset: first,
            end,
            leader_epoch: self.state.leader_epoch,
            timestamp: ctx.wall_clock().nanos(),
            producer,
            records: records.collect(),
        };
        self.log.append(ctx, vec![batch], self.log.start, self.params)?;
        assert_eq!(self.log.end(), end, "a leader's batch must end its log");
        self.advance_high_watermark(ctx);
        self.answer_waiting_fetches(ctx);
        Ok(())
    }

    /// Sends the delayed replies whose records are now committed.
    pub(super) fn acknowledge_committed(&mut self, ctx: &mut Ctx<'_>) {
        let waiting = &mut self.leadership.delayed_replies;
        let high_watermark = self.log.high_watermark;
        let count =
            waiting.partition_point(|delayed| delayed.required_high_watermark <= high_watermark);
        let committed: Vec<DelayedReply> = waiting.drain(..count).collect();
        for delayed in committed {
            self.respond(ctx, delayed.caller, Ok(delayed.reply));
        }
    }

    /// Answers all waiting requests with an error. Their records stay in the log, and may commit.
    pub(super) fn fail_delayed_replies(&mut self, ctx: &mut Ctx<'_>, error: ErrorCode) {
        for delayed in std::mem::take(&mut self.leadership.delayed_replies) {
            self.respond(ctx, delayed.caller, Err(error));
        }
    }

    fn respond(&self, ctx: &mut Ctx<'_>, caller: Caller, result: Result<Reply, ErrorCode>) {
        let response = Response {
            id: caller.correlation_id,
            partition: self.log.partition,
            current_leader: self.state.current_leader(),
            result,
        };
        send_after_flush(ctx, caller.host, KafkaMessage::Response(response), self.params);
    }
}
