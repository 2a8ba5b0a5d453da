//! The client library: one producer, one transactional producer and one consumer on each host.
//!
//! This file routes requests to leaders and repeats them. Coordinators use it for markers, too.

mod consumer;
mod producer;

use std::time::Duration;

use seedbed_sim::{Answer, DiskResult, NodeId, OpId, VecMap};

use crate::Acks;
use crate::broker::Caller;
use crate::messages::{MessagesOp, MessagesRet, Offset};
use crate::node::{Ctx, Kafka};
use crate::wire::{Epoch, ErrorCode, KafkaMessage, Partition, Reply, Request};
use consumer::Consumer;
use producer::{Producer, QueueId};

/// The receiver of a call's result.
#[derive(Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Each record of the batch belongs to an operation, and has an index in it.
    Batch {
        queue: QueueId,
        sequence: u32,
        records: Vec<(OpId, usize)>,
    },
    Transaction,
    Marker {
        producer: NodeId,
        leader_epoch: Epoch,
    },
    Poll(OpId),
    Consume {
        op: OpId,
        generation: u32,
        position: Offset,
    },
    Offsets(OpId),
    Membership,
}

/// A request and its retries.
#[derive(Debug)]
struct RemoteCall {
    partition: Partition,
    request: Request,
    purpose: Purpose,
    deadline: Option<Duration>,
    /// The time of the next attempt.
    due: Duration,
    /// The broker that has not yet answered the current attempt.
    awaited: Option<NodeId>,
    /// Whether an earlier attempt may have taken effect.
    is_in_doubt: bool,
    /// Whether all earlier batches had been acknowledged when the current attempt began.
    is_first: bool,
}

#[derive(Debug, Default)]
pub struct Client {
    leaders: VecMap<Partition, NodeId>,
    /// By the correlation id of the current attempt. Responses to earlier attempts are ignored.
    calls: VecMap<u64, RemoteCall>,
    attempts: u32,
    producer: Producer,
    pub consumer: Consumer,
}

impl RemoteCall {
    fn may_retry(&self, error: ErrorCode) -> bool {
        use ErrorCode::*;
        match error {
            OutOfOrderSequenceNumber => !self.is_first,
            RebalanceInProgress => matches!(self.request, Request::JoinGroup { .. }),
            DuplicateSequenceNumber | InvalidProducerEpoch | ProducerFenced | InvalidTxnState => {
                false
            }
            IllegalGeneration | UnknownMemberId => false,
            _ => true,
        }
    }
}

impl Kafka {
    pub(crate) fn start_operation(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: MessagesOp) {
        let params = &self.cluster.params;
        let (count, deadline) =
            (params.num_partitions, ctx.monotonic_clock() + params.delivery_timeout.duration());
        if op.highest_partition() >= count {
            ctx.note(|| format!("UNKNOWN_TOPIC_OR_PARTITION: `num_partitions` is {count}"));
            return ctx.reject(id);
        }
        let request = match op {
            MessagesOp::Send(records) => return self.send(ctx, id, records, deadline),
            MessagesOp::Transact(records) => {
                return self.transact(ctx, id, records, true, deadline);
            }
            MessagesOp::Abort(records) => return self.transact(ctx, id, records, false, deadline),
            MessagesOp::Consume => return self.consume(ctx, id, deadline),
            MessagesOp::Poll(at, offset) => {
                return self.poll(ctx, id, at..at + 1, Some(offset), deadline);
            }
            MessagesOp::ReadAll => return self.poll(ctx, id, 0..count, None, deadline),
            MessagesOp::CommitOffset(partition, offset) => {
                Request::OffsetCommit { generation: None, offsets: [(partition, offset)].into() }
            }
            MessagesOp::CommittedOffset(partition) => Request::OffsetFetch(partition),
        };
        self.call(ctx, Partition::ConsumerOffsets, request, Purpose::Offsets(id), Some(deadline));
    }

    pub(crate) fn call(
        &mut self,
        ctx: &mut Ctx<'_>,
        partition: Partition,
        request: Request,
        purpose: Purpose,
        deadline: Option<Duration>,
    ) {
        let (due, awaited, is_in_doubt, is_first) = Default::default();
        let call = RemoteCall {
            partition,
            request,
            purpose,
            deadline,
            due,
            awaited,
            is_in_doubt,
            is_first,
        };
        self.attempt(ctx, call);
    }

    fn attempt(&mut self, ctx: &mut Ctx<'_>, mut call: RemoteCall) {
        let (client, partition) = (&mut self.client, call.partition);
        let first_leader = || self.cluster.replicas(partition)[0];
        let leader = *client.leaders.entry(partition).or_insert_with(first_leader);
        client.attempts += 1;
        let id = u64::from(ctx.incarnation()) << 32 | u64::from(client.attempts);
        call.due = ctx.monotonic_clock() + self.cluster.params.request_timeout.duration();
        (call.awaited, call.is_first) = (Some(leader), client.producer.is_first(&call.purpose));
        ctx.send(leader, KafkaMessage::Request { id, partition, request: call.request.clone() });
        client.calls.insert(id, call);
    }

    /// Tries another broker if `failed` is still the presumed leader.
    fn suspect(&mut self, ctx: &mut Ctx<'_>, partition: Partition, failed: NodeId) {
        if self.client.leaders.get(&partition) == Some(&failed) {
            let mut others = self.cluster.replicas(partition);
            others.retain(|host| *host != failed);
            self.client.leaders.insert(partition, *ctx.rng().pick(&others).unwrap_or(&failed));
        }
    }

    pub(crate) fn on_response(
        &mut self,
        ctx: &mut Ctx<'_>,
        (from, id): Caller,
        (partition, leader): (Partition, Option<NodeId>),
        result: Result<Reply, ErrorCode>,
    ) -> DiskResult {
        let Some(mut call) = self.client.calls.remove(&id) else { return Ok(()) };
        match leader {
            Some(leader) => _ = self.client.leaders.insert(partition, leader),
            None => self.suspect(ctx, partition, from),
        }
        // NOT_LEADER_OR_FOLLOWER may follow an append, so it proves nothing.
        call.is_in_doubt |= !matches!(result, Err(ErrorCode::NotEnoughReplicas));
        call.awaited = None;
        if matches!(result, Err(error) if call.may_retry(error)) && !self.is_unacknowledged(&call) {
            call.due = ctx.monotonic_clock();
            self.client.calls.insert(id, call);
            return Ok(());
        }
        self.finish(ctx, call, result)
    }

    fn is_unacknowledged(&self, call: &RemoteCall) -> bool {
        self.cluster.params.acks == Acks::None
            && matches!(call.request, Request::Produce { waits_for_isr: false, .. })
    }

    pub(crate) fn tick_client(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let now = ctx.monotonic_clock();
        let is_over = |call: &RemoteCall| call.deadline.is_some_and(|deadline| deadline <= now);
        let due = self.client.calls.iter().filter(|(_, call)| call.due <= now || is_over(call));
        for id in due.map(|(id, _)| *id).collect::<Vec<u64>>() {
            let Some(mut call) = self.client.calls.remove(&id) else { continue };
            if let Some(silent) = call.awaited {
                call.is_in_doubt = true;
                self.suspect(ctx, call.partition, silent);
            }
            match call.purpose {
                Purpose::Marker { leader_epoch, .. } if !self.coordinates_in(leader_epoch) => {}
                _ if is_over(&call) || self.is_unacknowledged(&call) => {
                    self.finish(ctx, call, Err(ErrorCode::RequestTimedOut))?;
                }
                _ => self.attempt(ctx, call),
            }
        }
        self.tick_consumer(ctx);
        Ok(())
    }

    fn finish(
        &mut self,
        ctx: &mut Ctx<'_>,
        call: RemoteCall,
        result: Result<Reply, ErrorCode>,
    ) -> DiskResult {
        match call.purpose {
            Purpose::Batch { queue, sequence, records } => {
                self.on_batch_result(
                    ctx,
                    (queue, sequence),
                    &records,
                    result.map_err(|_| call.is_in_doubt),
                );
            }
            Purpose::Transaction => self.on_transaction_result(ctx, &call.request, result),
            Purpose::Marker { producer, leader_epoch } => {
                if self.coordinates_in(leader_epoch) {
                    return self.on_marker_written(ctx, producer);
                }
            }
            Purpose::Poll(op) => self.client.consumer.on_polled(ctx, op, result),
            Purpose::Consume { op, generation, position } => {
                self.client.consumer.on_consumed(ctx, op, (generation, position), result);
            }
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
