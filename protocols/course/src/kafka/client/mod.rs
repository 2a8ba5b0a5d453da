//! The client library: one producer, one transactional producer and one consumer on each host.
//!
//! This file routes requests to leaders and repeats them. The transaction coordinator uses it for
//! its markers, too.

mod consumer;
mod leaders;
mod producer;
mod transactions;

use std::time::Duration;

use seedbed_sim::{Answer, DiskResult, NodeId, OpId, VecMap};

use crate::kafka::Acks;
use crate::kafka::controller::CurrentLeader;
use crate::kafka::messages::{MessagesOp, MessagesRet};
use crate::kafka::node::{Ctx, Kafka};
use crate::kafka::record::{Epoch, Partition};
use crate::kafka::wire::{ErrorCode, KafkaMessage, ReadFrom, Reply, Request, Response};
pub use consumer::Consumer;
use consumer::GroupFetch;
use leaders::KnownLeaders;
use producer::{Producer, SentBatch};
use transactions::TransactionalProducer;

/// The volatile state of the client library.
#[derive(Debug, Default)]
pub struct Client {
    leaders: KnownLeaders,
    /// By the correlation id of the current attempt. Responses to earlier attempts are ignored.
    calls: VecMap<u64, RemoteCall>,
    /// The number of attempts since the boot.
    attempts: u32,
    producer: Producer,
    transactional: TransactionalProducer,
    pub consumer: Consumer,
}

/// The reason for a call. It decides which handler gets the result.
#[derive(Debug, PartialEq, Eq)]
pub enum Purpose {
    Batch(SentBatch),
    /// A request to the transaction coordinator.
    Transaction,
    /// A marker from the transaction coordinator on this host.
    Marker {
        producer: NodeId,
        coordinator_epoch: Epoch,
    },
    /// A read outside the consumer group.
    Poll(OpId),
    /// A read as a member of the consumer group.
    Consume(GroupFetch),
    /// A request to store or return an offset outside the group.
    Offsets(OpId),
    /// A member's request to the group coordinator.
    Membership,
}

/// A request and its retries.
#[derive(Debug)]
struct RemoteCall {
    partition: Partition,
    request: Request,
    purpose: Purpose,
    /// The time at which the call fails. Without one, it is repeated until it has a result.
    deadline: Option<Duration>,
    next_attempt_time: Duration,
    /// The receiver of the current attempt.
    leader: CurrentLeader,
    /// The time from which a missing response to that attempt makes the client doubt the leader.
    overdue_time: Duration,
    /// Whether the leader has not yet answered that attempt.
    is_awaited: bool,
    /// Whether an attempt that has ended may have taken effect.
    is_in_doubt: bool,
    /// For a batch: whether all earlier batches had been acknowledged when the current attempt
    /// began. It decides whether a gap in the sequence can still close.
    is_oldest_batch: bool,
}

impl RemoteCall {
    /// Whether the same request can succeed later.
    fn is_retriable(&self, error: ErrorCode) -> bool {
        match error {
            // The retry of an earlier batch will close the gap. If there is no such batch, the
            // leader has lost one that it had acknowledged.
            ErrorCode::OutOfOrderSequenceNumber => !self.is_oldest_batch,
            // A join waits for the end of the rebalance. For a heartbeat, this is the answer.
            ErrorCode::RebalanceInProgress => matches!(self.request, Request::JoinGroup { .. }),
            ErrorCode::DuplicateSequenceNumber
            | ErrorCode::OffsetOutOfRange
            | ErrorCode::InvalidProducerEpoch
            | ErrorCode::ProducerFenced
            | ErrorCode::InvalidTxnState
            | ErrorCode::IllegalGeneration
            | ErrorCode::UnknownMemberId => false,
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::OffsetNotAvailable
            | ErrorCode::RequestTimedOut
            | ErrorCode::ConcurrentTransactions
            | ErrorCode::NotCoordinator => true,
        }
    }

    fn has_expired(&self, now: Duration) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= now)
    }

    fn is_overdue(&self, now: Duration) -> bool {
        self.is_awaited && self.overdue_time <= now
    }

    /// Whether a change of leader has made it useless to wait for the response. If the same broker
    /// leads again, it may have been down when the request arrived, or may still answer.
    fn has_lost_leader(&self, current: CurrentLeader, now: Duration) -> bool {
        let has_changed = current.epoch > self.leader.epoch;
        has_changed && (current.host != self.leader.host || self.is_overdue(now))
    }
}

/// Whether a broker that has been replaced, and does not know it, may answer so for ever.
fn suggests_other_leader(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::NotCoordinator
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::OffsetNotAvailable
    )
}

impl Kafka {
    pub(crate) fn start_operation(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: MessagesOp) {
        let partitions = self.cluster.params.num_partitions;
        if op.highest_partition() >= partitions {
            ctx.note(|| format!("rejects an unknown partition: `num_partitions` is {partitions}"));
            ctx.reject(id);
            return;
        }
        let deadline = ctx.monotonic_clock() + self.cluster.params.delivery_timeout.duration();
        match op {
            MessagesOp::Send(records) => self.send(ctx, id, records, deadline),
            MessagesOp::Transact(records) => self.transact(ctx, id, records, true, deadline),
            MessagesOp::Abort(records) => self.transact(ctx, id, records, false, deadline),
            MessagesOp::Consume => self.consume(ctx, id, deadline),
            MessagesOp::Poll(partition, offset) => {
                self.poll(ctx, id, partition..partition + 1, ReadFrom::Offset(offset), deadline);
            }
            MessagesOp::ReadAll => self.poll(ctx, id, 0..partitions, ReadFrom::WholeLog, deadline),
            MessagesOp::CommitOffset(partition, offset) => {
                let offsets = [(partition, offset)].into();
                let request = Request::OffsetCommit { generation: None, offsets };
                self.call_for_offset(ctx, id, request, deadline);
            }
            MessagesOp::CommittedOffset(partition) => {
                self.call_for_offset(ctx, id, Request::OffsetFetch { partition }, deadline);
            }
        }
    }

    fn call_for_offset(&mut self, ctx: &mut Ctx<'_>, op: OpId, request: Request, until: Duration) {
        self.call(ctx, Partition::ConsumerOffsets, request, Purpose::Offsets(op), Some(until));
    }

    /// Sends a request to the leader of a partition, and repeats it until it has a result.
    pub(crate) fn call(
        &mut self,
        ctx: &mut Ctx<'_>,
        partition: Partition,
        request: Request,
        purpose: Purpose,
        deadline: Option<Duration>,
    ) {
        let call = RemoteCall {
            partition,
            request,
            purpose,
            deadline,
            next_attempt_time: ctx.monotonic_clock(),
            leader: self.known_leader(partition),
            overdue_time: ctx.monotonic_clock(),
            is_awaited: false,
            is_in_doubt: false,
            is_oldest_batch: false,
        };
        self.send_attempt(ctx, call);
    }

    fn send_attempt(&mut self, ctx: &mut Ctx<'_>, mut call: RemoteCall) {
        let partition = call.partition;
        let leader = self.known_leader(partition);
        let client = &mut self.client;

        // The high bits keep a response from before a restart from matching a new call.
        client.attempts += 1;
        let id = (u64::from(ctx.incarnation()) << 32) | u64::from(client.attempts);
        let params = &self.cluster.params;
        call.next_attempt_time = ctx.monotonic_clock() + params.request_timeout.duration();
        call.overdue_time = ctx.monotonic_clock() + params.metadata_refresh_after.duration();
        call.leader = leader;
        call.is_awaited = true;
        if let Purpose::Batch(batch) = &call.purpose {
            call.is_oldest_batch = client.producer.is_oldest_in_flight(batch);
        }
        let request = call.request.clone();
        let message = KafkaMessage::Request { id, partition, leader_epoch: leader.epoch, request };
        ctx.send(leader.host, message);
        client.calls.insert(id, call);
    }

    /// A broker has answered. The call ends, or waits for the next tick to try again.
    pub(crate) fn on_response(&mut self, ctx: &mut Ctx<'_>, response: Response) -> DiskResult {
        let Response { id, partition, current_leader, result } = response;
        let Some(mut call) = self.client.calls.remove(&id) else { return Ok(()) };
        call.is_awaited = false;

        // A broker that does not lead may know no better leader. Another one may. That also holds
        // if it names itself but cannot serve: it may never hear that it was replaced.
        let cannot_serve = result.as_ref().is_err_and(|error| suggests_other_leader(*error));
        let has_news = current_leader.is_some_and(|leader| self.learn_leader(partition, leader));
        if current_leader == Some(call.leader) && !cannot_serve {
            self.client.leaders.doubted.remove(&call.leader.host);
        } else if !has_news {
            self.client.leaders.doubted.insert(call.leader.host);
        }

        // Only one error proves that the attempt had no effect. `NotLeaderOrFollower` does not: a
        // leader may append a batch and then step down.
        if !matches!(result, Err(ErrorCode::NotEnoughReplicas)) {
            call.is_in_doubt = true;
        }
        if let Err(error) = result
            && call.is_retriable(error)
            && !self.is_sent_only_once(&call)
        {
            call.next_attempt_time = ctx.monotonic_clock();
            self.client.calls.insert(id, call);
            return Ok(());
        }
        self.finish_call(ctx, call, result)
    }

    /// With `acks: 0`, a real producer never hears of a failure, so it repeats no batch.
    fn is_sent_only_once(&self, call: &RemoteCall) -> bool {
        self.cluster.params.acks == Acks::None
            && matches!(call.request, Request::Produce { waits_for_isr: false, .. })
    }

    /// Repeats or ends the calls that have failed or timed out.
    pub(crate) fn tick_client(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let now = ctx.monotonic_clock();
        let mut due = Vec::new();
        for (&id, call) in &self.client.calls {
            let leaders = &mut self.client.leaders;
            let has_lost_leader = call.has_lost_leader(leaders.of(call.partition), now);
            let has_timed_out = call.next_attempt_time <= now || call.has_expired(now);
            if has_lost_leader || has_timed_out {
                due.push(id);
            }
            // The leader is silent, and the client knows no other one.
            let is_silent = call.is_overdue(now) || (call.is_awaited && has_timed_out);
            if is_silent && !has_lost_leader {
                leaders.doubted.insert(call.leader.host);
            }
        }
        for id in due {
            // The failure of one batch may have cancelled the others.
            let Some(mut call) = self.client.calls.remove(&id) else { continue };
            // The request or its response may be lost, and the client cannot tell which.
            if call.is_awaited {
                call.is_in_doubt = true;
            }
            if self.is_obsolete(&call) {
                continue;
            }
            if call.has_expired(now) || self.is_sent_only_once(&call) {
                self.finish_call(ctx, call, Err(ErrorCode::RequestTimedOut))?;
            } else {
                self.send_attempt(ctx, call);
            }
        }
        self.assert_no_call_waits_in_vain(now);
        self.refresh_leaders_if_needed(ctx);
        self.tick_consumer(ctx);
        Ok(())
    }

    /// A call that waits for a former or a dead leader prolongs a failover by `request_timeout`.
    fn assert_no_call_waits_in_vain(&self, now: Duration) {
        let leaders = &self.client.leaders;
        for call in self.client.calls.values() {
            assert!(call.next_attempt_time > now, "a tick repeats or ends each overdue call");
            let host = call.leader.host;
            assert_eq!(host, leaders.of(call.partition).host, "a call follows its leader");
            let is_silent = call.is_awaited && call.overdue_time <= now;
            assert!(!is_silent || leaders.doubted.contains(&host), "a silent leader is in doubt");
        }
    }

    /// A deposed transaction coordinator leaves its markers to its successor.
    fn is_obsolete(&self, call: &RemoteCall) -> bool {
        let Purpose::Marker { coordinator_epoch, .. } = call.purpose else { return false };
        !self.is_coordinator_epoch(coordinator_epoch)
    }

    fn finish_call(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: RemoteCall,
        result: Result<Reply, ErrorCode>,
    ) -> DiskResult {
        if self.is_obsolete(&call) {
            return Ok(());
        }
        match call.purpose {
            Purpose::Batch(batch) => match result {
                Ok(Reply::Produced { offset, .. }) => self.on_batch_stored(ctx, &batch, offset),
                _ => self.on_batch_failed(ctx, &batch, call.is_in_doubt),
            },
            Purpose::Transaction => self.on_transaction_result(ctx, &call.request, result),
            Purpose::Marker { producer, .. } => self.on_marker_written(ctx, producer)?,
            Purpose::Poll(op) => self.on_polled(ctx, op, result),
            Purpose::Consume(fetch) => self.client.consumer.on_consumed(ctx, fetch, result),
            Purpose::Offsets(op) => match result {
                Ok(Reply::Offset(offset)) => ctx.reply(op, MessagesRet::Committed(offset)),
                Ok(_) => ctx.reply(op, MessagesRet::Done),
                Err(_) => ctx.answer(op, Answer::Unknown),
            },
            Purpose::Membership => self.on_membership_result(ctx, result),
        }
        Ok(())
    }
}
