//! The producer: it collects records into batches, and numbers the batches of each partition.
//!
//! A retry sends the same batch with the same sequence number. `log/producers.rs` has the leader's
//! check of these numbers.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_sim::{Answer, OpId, VecMap, VecSet};

use super::Purpose;
use crate::kafka::Acks;
use crate::kafka::messages::{MessagesRet, Offset, ProducerRecord};
use crate::kafka::node::{Ctx, Kafka};
use crate::kafka::record::{Epoch, Partition, ProducerId, ProducerStamp};
use crate::kafka::wire::Request;

/// The records of both producers of a host.
#[derive(Debug, Default)]
pub struct Producer {
    /// The operations that have not been answered.
    pub(super) sends: VecMap<OpId, PendingSend>,
    pub(super) queues: VecMap<QueueId, RecordQueue>,
}

/// An operation that sends records.
#[derive(Debug)]
pub(super) struct PendingSend {
    pub records: Vec<ProducerRecord>,
    pub deadline: Duration,
    /// The offset of each acknowledged record, by its index.
    offsets: VecMap<usize, Offset>,
    /// The number of records that have been sent and not refused.
    maybe_appended: usize,
}

/// One of the host's two producers, and a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct QueueId {
    pub is_transactional: bool,
    partition: u32,
}

/// One producer's records for one partition.
#[derive(Debug, Default)]
pub(super) struct RecordQueue {
    unsent: VecDeque<RecordId>,
    epoch: Epoch,
    next_sequence: u32,
    /// The sequence numbers of the unacknowledged batches.
    in_flight: VecSet<u32>,
}

/// A record, by its index in an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct RecordId {
    op: OpId,
    index: usize,
}

/// A batch that awaits its acknowledgement.
#[derive(Debug, PartialEq, Eq)]
pub struct SentBatch {
    pub(super) queue: QueueId,
    sequence: u32,
    records: Vec<RecordId>,
}

impl Producer {
    pub(super) fn add_send(&mut self, op: OpId, records: Vec<ProducerRecord>, deadline: Duration) {
        let send = PendingSend { records, deadline, offsets: VecMap::new(), maybe_appended: 0 };
        self.sends.insert(op, send);
    }

    pub(super) fn is_oldest_in_flight(&self, batch: &SentBatch) -> bool {
        self.queues[&batch.queue].in_flight.first() == Some(&batch.sequence)
    }

    /// Takes the next batch from a queue, unless the queue is empty or its window is full.
    fn take_batch(&mut self, id: QueueId, window: u32, size_max: u32) -> Option<SentBatch> {
        let queue = self.queues.get_mut(&id)?;
        // The window starts at the oldest batch in flight. The leader remembers only a few batches,
        // and must still recognise a retry of that one.
        let sequence = queue.next_sequence;
        if queue.in_flight.first().is_some_and(|oldest| sequence - oldest >= window) {
            return None;
        }
        // The producer never waits for more records. Batches grow only while the window is full.
        let mut records = Vec::new();
        while records.len() < size_max as usize
            && let Some(record) = queue.unsent.pop_front()
        {
            // The operation may have failed in another batch.
            if let Some(send) = self.sends.get_mut(&record.op) {
                send.maybe_appended += 1;
                records.push(record);
            }
        }
        if records.is_empty() {
            return None;
        }
        queue.next_sequence += 1;
        queue.in_flight.insert(sequence);
        assert!(records.len() <= size_max as usize, "a batch must respect `batch_num_messages`");
        assert!(queue.in_flight.len() <= window as usize, "the batches must fit the window");
        Some(SentBatch { queue: id, sequence, records })
    }

    fn remove_from_window(&mut self, batch: &SentBatch) {
        self.queues.entry(batch.queue).or_default().in_flight.remove(&batch.sequence);
    }

    /// With `acks: 0`, an operation succeeds as soon as its last record leaves.
    fn succeed_without_acks(&mut self, ctx: &mut Ctx<'_>, batch: &SentBatch) {
        for record in &batch.records {
            let send = self.sends.get(&record.op);
            if send.is_some_and(|send| send.maybe_appended == send.records.len()) {
                self.succeed(ctx, record.op);
            }
        }
    }

    pub(super) fn succeed(&mut self, ctx: &mut Ctx<'_>, op: OpId) {
        if let Some(send) = self.sends.remove(&op) {
            ctx.reply(op, MessagesRet::Offsets(send.offsets.into_values().collect()));
        }
    }

    /// Fails every operation that has a record in the batch.
    fn fail_operations(&mut self, ctx: &mut Ctx<'_>, batch: &SentBatch, is_in_doubt: bool) {
        if !is_in_doubt {
            for record in &batch.records {
                if let Some(send) = self.sends.get_mut(&record.op) {
                    send.maybe_appended -= 1;
                }
            }
        }
        for record in &batch.records {
            let Some(send) = self.sends.remove(&record.op) else { continue };
            // `Rejected` promises that none of the operation's records is in any log.
            let answer = if send.maybe_appended == 0 { Answer::Rejected } else { Answer::Unknown };
            ctx.answer(record.op, answer);
        }
    }
}

impl Kafka {
    /// Sends records outside a transaction.
    pub(super) fn send(
        &mut self,
        ctx: &mut Ctx<'_>,
        op: OpId,
        records: Vec<ProducerRecord>,
        deadline: Duration,
    ) {
        if records.is_empty() {
            ctx.reject(op);
            return;
        }
        self.client.producer.add_send(op, records, deadline);
        self.enqueue(ctx, op, None);
    }

    /// Puts an operation's records into the queues of their partitions, and sends what fits.
    pub(super) fn enqueue(&mut self, ctx: &mut Ctx<'_>, op: OpId, transaction: Option<Epoch>) {
        let producer = &mut self.client.producer;
        let is_transactional = transaction.is_some();
        let mut used = VecSet::new();
        for (index, record) in producer.sends[&op].records.iter().enumerate() {
            let id = QueueId { is_transactional, partition: record.partition };
            let queue = producer.queues.entry(id).or_default();
            // Sequence numbers start at 0 in each epoch.
            if let Some(epoch) = transaction
                && epoch != queue.epoch
            {
                *queue = RecordQueue { epoch, ..RecordQueue::default() };
            }
            queue.unsent.push_back(RecordId { op, index });
            used.insert(id);
        }
        for id in used {
            self.fill_window(ctx, id);
        }
    }

    /// Sends batches until the queue is empty or too many are in flight.
    fn fill_window(&mut self, ctx: &mut Ctx<'_>, id: QueueId) {
        let window = self.cluster.params.max_in_flight_requests_per_connection;
        let size_max = self.cluster.params.batch_num_messages;
        while let Some(batch) = self.client.producer.take_batch(id, window, size_max) {
            self.send_batch(ctx, batch);
        }
    }

    fn send_batch(&mut self, ctx: &mut Ctx<'_>, batch: SentBatch) {
        let params = &self.cluster.params;
        let producer = &mut self.client.producer;
        let QueueId { is_transactional, partition } = batch.queue;

        let producer_id = if is_transactional {
            Some(ProducerId::Transactional(ctx.me()))
        } else if params.enable_idempotence {
            Some(ProducerId::Idempotent { host: ctx.me(), incarnation: ctx.incarnation() })
        } else {
            None
        };
        let epoch = producer.queues[&batch.queue].epoch;
        let stamp = producer_id.map(|id| ProducerStamp { id, epoch, sequence: batch.sequence });

        let record_of = |record: &RecordId| producer.sends[&record.op].records[record.index];
        let records = batch.records.iter().map(record_of).collect();
        // The first record is the oldest, so its operation expires first.
        let deadline = producer.sends[&batch.records[0].op].deadline;

        // A transaction must not commit records that a change of leader can lose.
        let acks = if is_transactional { Acks::All } else { params.acks };
        if acks == Acks::None {
            producer.succeed_without_acks(ctx, &batch);
        }
        let waits_for_isr = acks == Acks::All;
        let request = Request::Produce { waits_for_isr, producer: stamp, records };
        self.call(ctx, Partition::Topic(partition), request, Purpose::Batch(batch), Some(deadline));
    }

    /// The leader has acknowledged a batch, whose first record has the offset `first`.
    pub(super) fn on_batch_stored(&mut self, ctx: &mut Ctx<'_>, batch: &SentBatch, first: Offset) {
        self.client.producer.remove_from_window(batch);
        for (offset, record) in (first..).zip(&batch.records) {
            let Some(send) = self.client.producer.sends.get_mut(&record.op) else { continue };
            send.offsets.insert(record.index, offset);
            if send.offsets.len() < send.records.len() {
                continue;
            }
            if batch.queue.is_transactional {
                self.request_end_of_transaction(ctx, record.op);
            } else {
                self.client.producer.succeed(ctx, record.op);
            }
        }
        self.fill_window(ctx, batch.queue);
    }

    /// The producer has given up a batch. `is_in_doubt` says that it may be in the log anyway.
    pub(super) fn on_batch_failed(
        &mut self,
        ctx: &mut Ctx<'_>,
        batch: &SentBatch,
        is_in_doubt: bool,
    ) {
        self.client.producer.remove_from_window(batch);
        if batch.queue.is_transactional {
            // The producer has not asked to commit, so the transaction will abort.
            self.fail_transaction(ctx, Answer::Rejected);
            return;
        }
        self.client.producer.fail_operations(ctx, batch, is_in_doubt);
        if self.cluster.params.enable_idempotence {
            self.restart_sequence(ctx, batch.queue);
        }
        self.fill_window(ctx, batch.queue);
    }

    /// A failed batch may leave a gap in the sequence, and the leader would refuse all later ones.
    /// The producer gives up the batches in flight, and starts at 0 in a new epoch (KIP-360).
    fn restart_sequence(&mut self, ctx: &mut Ctx<'_>, id: QueueId) {
        let producer = &mut self.client.producer;
        let queue = producer.queues.entry(id).or_default();
        queue.epoch += 1;
        queue.next_sequence = 0;
        queue.in_flight.clear();
        self.client.calls.retain(|_, call| match &call.purpose {
            Purpose::Batch(batch) if batch.queue == id => {
                let is_in_doubt = call.is_in_doubt || call.is_awaited;
                producer.fail_operations(ctx, batch, is_in_doubt);
                false
            }
            _ => true,
        });
    }
}
