//! The producer's side of transactions (KIP-98).
//!
//! A transaction takes these requests in turn: InitProducerId (only if the producer has no epoch),
//! AddPartitionsToTxn, one Produce for each batch, and EndTxn.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_sim::{Answer, OpId};

use super::Purpose;
use crate::kafka::messages::{MessagesRet, ProducerRecord};
use crate::kafka::node::{Ctx, Kafka};
use crate::kafka::record::{Epoch, Partition};
use crate::kafka::wire::{ErrorCode, Reply, Request};

/// A producer runs one transaction at a time.
#[derive(Debug, Default)]
pub struct TransactionalProducer {
    /// Only the first one is in progress.
    queue: VecDeque<QueuedTransaction>,
    /// The epoch from the coordinator. The producer needs a new one after a boot or an error.
    epoch: Option<Epoch>,
}

#[derive(Clone, Copy, Debug)]
struct QueuedTransaction {
    op: OpId,
    commits: bool,
}

impl Kafka {
    /// Sends records in a transaction, which then commits or aborts.
    pub(super) fn transact(
        &mut self,
        ctx: &mut Ctx<'_>,
        op: OpId,
        records: Vec<ProducerRecord>,
        commits: bool,
        deadline: Duration,
    ) {
        if records.is_empty() {
            ctx.reject(op);
            return;
        }
        self.client.producer.add_send(op, records, deadline);
        let is_idle = self.client.transactional.queue.is_empty();
        self.client.transactional.queue.push_back(QueuedTransaction { op, commits });
        if is_idle {
            self.begin_next_transaction(ctx);
        }
    }

    fn begin_next_transaction(&mut self, ctx: &mut Ctx<'_>) {
        let Some(&QueuedTransaction { op, .. }) = self.client.transactional.queue.front() else {
            return;
        };
        let request = match self.client.transactional.epoch {
            None => Request::InitProducerId,
            Some(epoch) => {
                let records = &self.client.producer.sends[&op].records;
                let partitions = records.iter().map(|record| record.partition).collect();
                Request::AddPartitionsToTxn { epoch, partitions }
            }
        };
        self.call_transaction_coordinator(ctx, op, request);
    }

    /// All records of the transaction are acknowledged. Only now may the producer ask to commit,
    /// because the coordinator does not check the partitions.
    pub(super) fn request_end_of_transaction(&mut self, ctx: &mut Ctx<'_>, op: OpId) {
        let producer = &self.client.transactional;
        if let Some(&QueuedTransaction { commits, .. }) = producer.queue.front()
            && let Some(epoch) = producer.epoch
        {
            self.call_transaction_coordinator(ctx, op, Request::EndTxn { epoch, commits });
        }
    }

    fn call_transaction_coordinator(&mut self, ctx: &mut Ctx<'_>, op: OpId, request: Request) {
        let deadline = Some(self.client.producer.sends[&op].deadline);
        self.call(ctx, Partition::TransactionState, request, Purpose::Transaction, deadline);
    }

    /// The coordinator has answered `request`, or the call has timed out.
    pub(super) fn on_transaction_result(
        &mut self,
        ctx: &mut Ctx<'_>,
        request: &Request,
        result: Result<Reply, ErrorCode>,
    ) {
        let Some(&transaction) = self.client.transactional.queue.front() else { return };
        let Ok(Reply::Epoch(epoch)) = result else {
            // A request to commit may have succeeded in an attempt whose response was lost.
            let may_commit = matches!(request, Request::EndTxn { commits: true, .. });
            self.fail_transaction(ctx, if may_commit { Answer::Unknown } else { Answer::Rejected });
            return;
        };
        self.client.transactional.epoch = Some(epoch);
        match request {
            Request::InitProducerId => self.begin_next_transaction(ctx),
            Request::AddPartitionsToTxn { .. } => self.enqueue(ctx, transaction.op, Some(epoch)),
            Request::EndTxn { .. } => self.on_transaction_decided(ctx, transaction),
            _ => unreachable!("the producer sends its coordinator no other request"),
        }
    }

    /// The outcome is durable. Consumers see the records only later, when the markers arrive.
    fn on_transaction_decided(&mut self, ctx: &mut Ctx<'_>, transaction: QueuedTransaction) {
        if transaction.commits {
            self.client.producer.succeed(ctx, transaction.op);
        } else {
            self.client.producer.sends.remove(&transaction.op);
            ctx.reply(transaction.op, MessagesRet::Done);
        }
        self.client.transactional.queue.pop_front();
        self.begin_next_transaction(ctx);
    }

    /// Gives up the transaction in progress, with its batches and its epoch. The coordinator aborts
    /// it at the next InitProducerId, or after its timeout.
    pub(super) fn fail_transaction(&mut self, ctx: &mut Ctx<'_>, answer: Answer<MessagesRet>) {
        let client = &mut self.client;
        let Some(QueuedTransaction { op, .. }) = client.transactional.queue.pop_front() else {
            return;
        };
        ctx.answer(op, answer);
        client.transactional.epoch = None;
        client.producer.sends.remove(&op);
        client.producer.queues.retain(|queue, _| !queue.is_transactional);
        client.calls.retain(|_, call| match &call.purpose {
            Purpose::Batch(batch) => !batch.queue.is_transactional,
            _ => true,
        });
        self.begin_next_transaction(ctx);
    }
}
