//! Transactions in one partition, and the reads that hide them until they commit (KIP-98).
//!
//! A transaction's batches go into the log at once, between those of other producers. A marker
//! later says whether they count.

use seedbed_common::planted;

use super::PartitionLog;
use crate::kafka::Bug;
use crate::kafka::messages::{Fetched, Offset};
use crate::kafka::record::{Batch, Payload, ProducerId};

/// One transaction's part of the log.
#[derive(Debug)]
pub struct TransactionSpan {
    producer: ProducerId,
    first_offset: Offset,
    marker: Option<LoggedMarker>,
}

#[derive(Clone, Copy, Debug)]
struct LoggedMarker {
    offset: Offset,
    commits: bool,
}

impl PartitionLog {
    /// The *last stable offset*: the high watermark, or the start of the first open transaction if
    /// that is lower. Consumers read in order, so an open transaction also hides the later records
    /// of other producers.
    pub fn last_stable_offset(&self) -> Offset {
        // A marker counts only when it is committed. Until then, a change of leader can lose it.
        let is_open = |span: &&TransactionSpan| {
            span.marker.is_none_or(|marker| marker.offset >= self.high_watermark)
        };
        match self.transactions.iter().find(is_open) {
            Some(span) => span.first_offset.min(self.high_watermark),
            None => self.high_watermark,
        }
    }

    /// The rule of visibility: a consumer sees a message if it is below the last stable offset and
    /// its transaction, if any, has not aborted. Kafka calls this isolation level `read_committed`.
    ///
    /// The result ends with the batch that reaches `limit` records.
    pub fn read_committed(&self, partition: u32, offset: Offset, limit: usize) -> Fetched {
        // Retention may have removed the requested offset.
        let from = offset.max(self.start);
        let readable_end = self.last_stable_offset();
        planted!(in self.bug, AbortedRecordsServed => let readable_end = self.high_watermark);

        let mut fetched =
            Fetched { partition, from, next: from, records: Vec::new(), retention: None };
        for batch in self.batches_from(from) {
            if batch.end > readable_end || fetched.records.len() >= limit {
                break;
            }
            // The consumer skips aborted batches and markers, so its offsets have gaps.
            fetched.next = batch.end;
            if self.is_aborted(batch) {
                continue;
            }
            for record in &batch.records {
                if let Payload::Message(message) = record.payload
                    && record.offset >= from
                {
                    fetched.records.push((record.offset, message.value));
                }
            }
        }
        fetched
    }

    /// Whether the batch is part of a transaction that an abort marker has ended.
    pub(super) fn is_aborted(&self, batch: &Batch) -> bool {
        let Some(stamp) = batch.producer else { return false };
        // The batch belongs to the last transaction that its producer has begun up to there.
        let begun = self.transactions.partition_point(|span| span.first_offset < batch.end);
        let span = self.transactions[..begun].iter().rfind(|span| span.producer == stamp.id);
        let Some(marker) = span.and_then(|span| span.marker) else { return false };
        !marker.commits && batch.offset < marker.offset
    }

    /// Notes whether a batch that enters the log begins or ends a transaction.
    pub(super) fn index_transaction(&mut self, producer: ProducerId, batch: &Batch) {
        if !matches!(producer, ProducerId::Transactional(_)) {
            return;
        }
        let last = self.transactions.iter_mut().rfind(|span| span.producer == producer);
        let open = last.filter(|span| span.marker.is_none());
        if batch.is_marker() {
            // A marker names no transaction. It ends whichever one the producer has open.
            if let Some(span) = open {
                let commits = batch.is_commit_marker();
                span.marker = Some(LoggedMarker { offset: batch.offset, commits });
            }
        } else if open.is_none() {
            // No record announces a transaction. The first batch after a marker begins one.
            let first_offset = batch.offset;
            self.transactions.push(TransactionSpan { producer, first_offset, marker: None });
        }
    }
}
