//! The log of one replica: batches on disk, and the state that follows from them.
//!
//! ```text
//!   start         last stable offset      high watermark          end
//!     |  consumers read   |  committed, but behind |  not yet on all  |
//!     |                   |  an open transaction   |  in-sync replicas|
//! ```
//!
//! Every replica derives the producers' sequence numbers (`producers.rs`) and the transactions
//! (`transactions.rs`) from its batches. A new leader therefore knows them without a transfer.

mod cleaner;
mod producers;
mod transactions;

use seedbed_common::parts::journal;
use seedbed_sim::{DiskHandle, DiskResult, VecMap};
use serde::{Deserialize, Serialize, Serializer};

use crate::kafka::messages::Offset;
use crate::kafka::node::Ctx;
use crate::kafka::record::{Batch, Epoch, Partition, ProducerId, Record};
use crate::kafka::{Bug, KafkaParams};
pub use cleaner::RecordKey;
use producers::ProducerState;
pub use producers::{REMEMBERED_BATCHES, SequenceCheck};
use transactions::TransactionSpan;

/// The number of digits that end a file's name.
const FILE_NUMBER_DIGITS: usize = 10;

/// One write to a log's file. A restart replays the writes in order.
#[derive(Serialize, Deserialize)]
enum LogWrite {
    /// The high watermark reaches the disk only with an append or a clean shutdown. After a crash,
    /// it may therefore be lower than before.
    Append {
        batches: Vec<Batch>,
        high_watermark: Offset,
        start: Offset,
    },
    Truncate {
        end: Offset,
    },
}

/// One replica's copy of a partition.
#[derive(Debug, Default, Serialize)]
pub struct PartitionLog {
    #[serde(skip)]
    pub partition: Partition,
    /// Invariant: offsets rise, and leader epochs never fall.
    #[serde(serialize_with = "one_line_each")]
    batches: Vec<Batch>,
    /// Retention has removed the records below this offset.
    pub start: Offset,
    /// The records below this offset are committed, like those up to Raft's commit index.
    /// Invariant: `high_watermark <= end()`.
    pub high_watermark: Offset,

    /// Each cleaning writes a file with the next number.
    file_number: u32,
    /// The last stable offset at the previous cleaning. Later batches are the *active segment*,
    /// which the cleaner leaves alone.
    active_segment_start: Offset,
    /// The number of records since `log_flush_interval_messages` last caused a sync.
    #[serde(skip)]
    unflushed_records: usize,
    #[serde(skip)]
    bug: Option<Bug>,

    /// The epoch and the last sequence numbers of each producer.
    #[serde(skip)]
    pub producers: VecMap<ProducerId, ProducerState>,
    /// The transactions, in the order of their first offsets.
    #[serde(skip)]
    transactions: Vec<TransactionSpan>,
    /// In an internal partition, the coordinator's state: the last record with each key, committed
    /// or not.
    #[serde(skip)]
    pub latest: VecMap<RecordKey, Record>,
}

/// People see each batch as one line of text. A hash of the state covers all its fields.
fn one_line_each<S: Serializer>(batches: &[Batch], serializer: S) -> Result<S::Ok, S::Error> {
    struct BatchLine<'a>(&'a Batch);
    impl Serialize for BatchLine<'_> {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serializer.collect_str(self.0)
        }
    }
    if !serializer.is_human_readable() {
        return batches.serialize(serializer);
    }
    serializer.collect_map(batches.iter().map(|batch| (batch.offset, BatchLine(batch))))
}

/// The end of a leader epoch in one log.
#[derive(Clone, Copy, Debug)]
pub struct EpochEnd {
    /// 0 if the log has no such epoch. The first leader has epoch 1.
    pub epoch: Epoch,
    /// The offset after the epoch's last record.
    pub end: Offset,
}

impl PartitionLog {
    /// Reads the log from the disk. After a crash, the writes since the last sync may be missing.
    pub fn open(
        disk: &mut DiskHandle<'_>,
        partition: Partition,
        bug: Option<Bug>,
    ) -> DiskResult<PartitionLog> {
        let mut log = PartitionLog { partition, bug, ..PartitionLog::default() };
        for file in log.files(disk).iter().rev() {
            let writes: Vec<LogWrite> = journal::open(disk, file)?;
            // A crash during a cleaning leaves an empty file after the valid one.
            if writes.is_empty() {
                continue;
            }
            let digits = &file[file.len() - FILE_NUMBER_DIGITS..];
            log.file_number = digits.parse().expect("a number ends the name");
            for write in writes {
                log.apply(write);
            }
            break;
        }
        Ok(log)
    }

    /// The log's files, oldest first.
    fn files(&self, disk: &mut DiskHandle<'_>) -> Vec<String> {
        disk.list(&format!("{}/", self.partition))
    }

    fn file_name(&self, number: u32) -> String {
        format!("{}/{number:0FILE_NUMBER_DIGITS$}", self.partition)
    }

    /// The *log end offset*: the offset that the next record gets.
    pub fn end(&self) -> Offset {
        self.batches.last().map_or(0, |batch| batch.end)
    }

    /// The leader epoch of the last batch, or 0 in an empty log.
    pub fn last_epoch(&self) -> Epoch {
        self.batches.last().map_or(0, |batch| batch.leader_epoch)
    }

    /// The batches that have records at `offset` or later.
    pub fn batches_from(&self, offset: Offset) -> &[Batch] {
        &self.batches[self.batches.partition_point(|batch| batch.end <= offset)..]
    }

    /// The log's last epoch that is at most `epoch`, and its end (OffsetsForLeaderEpoch, KIP-101).
    pub fn end_of_epoch(&self, epoch: Epoch) -> EpochEnd {
        let boundary = self.batches.partition_point(|batch| batch.leader_epoch <= epoch);
        let (up_to_epoch, later) = self.batches.split_at(boundary);
        EpochEnd {
            epoch: up_to_epoch.last().map_or(0, |batch| batch.leader_epoch),
            end: later.first().map_or(self.end(), |batch| batch.offset),
        }
    }

    /// Appends batches. `start` is the start of the leader's log, which followers adopt.
    pub fn append(
        &mut self,
        ctx: &mut Ctx<'_>,
        batches: Vec<Batch>,
        start: Offset,
        params: &KafkaParams,
    ) -> DiskResult {
        assert!(!batches.is_empty(), "an append needs a batch");
        self.unflushed_records += batches.iter().map(|batch| batch.records.len()).sum::<usize>();
        let write = LogWrite::Append { batches, high_watermark: self.high_watermark, start };
        self.write(&mut ctx.disk(), write)?;

        // Unlike Raft, Kafka by default does not sync here. It relies on the copies in the memory
        // of other brokers, and distrusts the log of a broker that has crashed.
        if let Some(limit) = params.log_flush_interval_messages
            && self.unflushed_records >= limit as usize
        {
            self.unflushed_records = 0;
            ctx.sync();
        }
        Ok(())
    }

    /// Writes the high watermark. A restarted leader whose ISR is too small to commit can then
    /// still serve the records that were committed before.
    pub fn store_high_watermark(&mut self, disk: &mut DiskHandle<'_>) -> DiskResult {
        let (high_watermark, start) = (self.high_watermark, self.start);
        self.write(disk, LogWrite::Append { batches: Vec::new(), high_watermark, start })
    }

    /// Removes the batches that have records at `end` or later.
    pub fn truncate(&mut self, disk: &mut DiskHandle<'_>, end: Offset) -> DiskResult {
        self.write(disk, LogWrite::Truncate { end })?;
        assert!(self.end() <= end, "a truncated log must end at or before the cut");
        Ok(())
    }

    /// Moves the high watermark up to `offset`, but not beyond the log. Returns whether it moved.
    pub fn raise_high_watermark(&mut self, offset: Offset) -> bool {
        let limited = offset.min(self.end());
        if limited <= self.high_watermark {
            return false;
        }
        self.high_watermark = limited;
        true
    }

    fn write(&mut self, disk: &mut DiskHandle<'_>, write: LogWrite) -> DiskResult {
        journal::append(disk, &self.file_name(self.file_number), &write)?;
        self.apply(write);
        Ok(())
    }

    fn apply(&mut self, write: LogWrite) {
        match write {
            LogWrite::Append { batches, high_watermark, start } => {
                for batch in batches {
                    self.push(batch);
                }
                self.raise_high_watermark(high_watermark);
                self.start = self.start.max(start);
            }
            LogWrite::Truncate { end } => {
                // The state of producers, transactions and coordinators must not reflect the
                // removed batches, so rebuild it from the others.
                for batch in self.take_batches() {
                    if batch.end <= end {
                        self.push(batch);
                    }
                }
                // Only a leader that lacks committed records makes a follower truncate this far.
                self.high_watermark = self.high_watermark.min(self.end());
            }
        }
        self.start = self.start.min(self.end());
    }

    /// Empties the log in memory, and the state that follows from its batches.
    fn take_batches(&mut self) -> Vec<Batch> {
        self.producers.clear();
        self.transactions.clear();
        self.latest.clear();
        std::mem::take(&mut self.batches)
    }

    /// Adds a batch to the log and its *indexes* in memory: `producers`, `transactions`, `latest`.
    fn push(&mut self, batch: Batch) {
        if let Some(stamp) = batch.producer {
            self.index_sequence(stamp, &batch);
            self.index_transaction(stamp.id, &batch);
        } else if self.partition.is_internal() {
            for record in &batch.records {
                if let Some(key) = record.payload.key() {
                    self.latest.insert(key, record.clone());
                }
            }
        }
        self.batches.push(batch);
    }
}
