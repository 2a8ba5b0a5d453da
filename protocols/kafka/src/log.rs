//! The log of one replica: batches on disk, and the state that follows from them.

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_sim::{DiskHandle, DiskResult, NodeId, VecMap};
use serde::{Deserialize, Serialize};

use crate::messages::{Fetched, Offset};
use crate::params::REMEMBERED_BATCHES;
use crate::wire::{Batch, Epoch, ErrorCode, Partition, Payload, ProducerId, ProducerStamp};
use crate::{Bug, CleanupPolicy, KafkaParams};

#[derive(Serialize, Deserialize)]
enum LogWrite {
    Append { batches: Vec<Batch>, high_watermark: Offset, start: Offset },
    Truncate(Offset),
}

/// Compaction keeps the last record with each key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordKey {
    Message(u32),
    Generation,
    Commit { in_group: bool, partition: u32 },
    Transaction(NodeId),
}

impl Payload {
    fn key(&self) -> Option<RecordKey> {
        match *self {
            Payload::Message(record) => record.key.map(RecordKey::Message),
            Payload::Marker { .. } => None,
            Payload::Generation(_) => Some(RecordKey::Generation),
            Payload::Commit { generation, partition, .. } => {
                Some(RecordKey::Commit { in_group: generation.is_some(), partition })
            }
            Payload::Transaction(producer, _) => Some(RecordKey::Transaction(producer)),
        }
    }
}

impl Batch {
    /// Whether the batch commits a transaction, if it is a marker.
    pub fn marker(&self) -> Option<bool> {
        if let [(_, Payload::Marker { commits })] = self.records[..] { Some(commits) } else { None }
    }
}

#[derive(Debug, Default)]
pub struct ProducerState {
    pub epoch: Epoch,
    /// The sequence numbers and offsets of the last batches in this epoch.
    recent: Vec<(u32, Offset)>,
}

/// One transaction's part of the log.
#[derive(Debug)]
struct TransactionSpan {
    producer: ProducerId,
    first: Offset,
    /// The offset of the marker, and whether it commits.
    marker: Option<(Offset, bool)>,
}

#[derive(Debug, Default, Serialize)]
pub struct PartitionLog {
    pub partition: Partition,
    /// Each cleaning writes a file with the next number.
    file_number: u32,
    pub batches: Vec<Batch>,
    /// Retention has removed the records below this offset.
    pub start: Offset,
    /// Invariant: `high_watermark <= end()`.
    pub high_watermark: Offset,
    /// The last stable offset at the previous cleaning. Later batches are the *active segment*.
    cleanable: Offset,
    #[serde(skip)]
    bug: Option<Bug>,
    #[serde(skip)]
    pub producers: VecMap<ProducerId, ProducerState>,
    #[serde(skip)]
    transactions: Vec<TransactionSpan>,
    /// The state of a coordinator: the last record with each key, committed or not.
    #[serde(skip)]
    pub latest: VecMap<RecordKey, (Offset, Payload)>,
}

impl PartitionLog {
    pub fn open(
        disk: &mut DiskHandle<'_>,
        partition: Partition,
        bug: Option<Bug>,
    ) -> DiskResult<PartitionLog> {
        let mut log = PartitionLog { partition, bug, ..PartitionLog::default() };
        // A crash during a cleaning leaves an empty file after the valid one.
        for file in disk.list(&format!("{partition}/")).iter().rev() {
            let writes: Vec<LogWrite> = journal::open(disk, file)?;
            if !writes.is_empty() {
                log.file_number = file[file.len() - 10..].parse().expect("a number ends the name");
                writes.into_iter().for_each(|write| log.apply(write));
                break;
            }
        }
        Ok(log)
    }

    fn file(&self, number: u32) -> String {
        format!("{}/{number:010}", self.partition)
    }

    pub fn end(&self) -> Offset {
        self.batches.last().map_or(0, |batch| batch.end)
    }

    pub fn last_epoch(&self) -> Epoch {
        self.batches.last().map_or(0, |batch| batch.leader_epoch)
    }

    /// The batches that end after `offset`.
    pub fn after(&self, offset: Offset) -> &[Batch] {
        &self.batches[self.batches.partition_point(|batch| batch.end <= offset)..]
    }

    /// OffsetsForLeaderEpoch: the log's last epoch up to `epoch`, and the offset at which it ends.
    pub fn end_of_epoch(&self, epoch: Epoch) -> (Epoch, Offset) {
        let (up_to, later) =
            self.batches.split_at(self.batches.partition_point(|it| it.leader_epoch <= epoch));
        let end = later.first().map_or(self.end(), |batch| batch.offset);
        (up_to.last().map_or(0, |batch| batch.leader_epoch), end)
    }

    /// The last stable offset. All transactions that begin below it have a committed marker.
    pub fn last_stable(&self) -> Offset {
        let is_open =
            |it: &&TransactionSpan| it.marker.is_none_or(|it| it.0 >= self.high_watermark);
        let first = self.transactions.iter().find(is_open).map_or(Offset::MAX, |it| it.first);
        first.min(self.high_watermark)
    }

    fn is_aborted(&self, batch: &Batch) -> bool {
        let Some(stamp) = batch.producer else { return false };
        let begun =
            &self.transactions[..self.transactions.partition_point(|it| it.first < batch.end)];
        let span = begun.iter().rfind(|span| span.producer == stamp.id);
        span.and_then(|it| it.marker).is_some_and(|(at, commits)| !commits && batch.offset < at)
    }

    /// The messages that a consumer with `read_committed` gets.
    pub fn read(&self, partition: u32, offset: Offset, limit: usize) -> Fetched {
        let (from, stable) = (offset.max(self.start), self.last_stable());
        planted!(in self.bug, AbortedRecordsServed => let stable = self.high_watermark);
        let mut fetched = Fetched { partition, from, next: from, records: Vec::new() };
        for batch in self.after(from) {
            if batch.end > stable || fetched.records.len() >= limit {
                break;
            }
            fetched.next = batch.end;
            let records = if self.is_aborted(batch) { &[] } else { &batch.records[..] };
            for (offset, payload) in records {
                if let Payload::Message(record) = payload
                    && *offset >= from
                {
                    fetched.records.push((*offset, record.value));
                }
            }
        }
        fetched
    }

    /// Checks a producer's next batch. Returns its offset if the log already has it.
    pub fn find_duplicate(&self, stamp: ProducerStamp) -> Result<Option<Offset>, ErrorCode> {
        let state = self.producers.get(&stamp.id);
        if state.is_some_and(|state| stamp.epoch < state.epoch) {
            return Err(ErrorCode::InvalidProducerEpoch);
        }
        let recent = state.filter(|it| it.epoch == stamp.epoch).map_or(&[][..], |it| &it.recent);
        if let Some((_, offset)) = recent.iter().find(|(sequence, _)| *sequence == stamp.sequence) {
            return Ok(Some(*offset));
        }
        planted!(in self.bug, SequenceGapAccepted => return Ok(None));
        match stamp.sequence.cmp(&recent.last().map_or(0, |(sequence, _)| sequence + 1)) {
            std::cmp::Ordering::Less => Err(ErrorCode::DuplicateSequenceNumber),
            std::cmp::Ordering::Equal => Ok(None),
            std::cmp::Ordering::Greater => Err(ErrorCode::OutOfOrderSequenceNumber),
        }
    }

    /// Appends without a sync. `start` is the leader's log start offset.
    pub fn append(
        &mut self,
        disk: &mut DiskHandle<'_>,
        batches: Vec<Batch>,
        start: Offset,
    ) -> DiskResult {
        self.write(disk, LogWrite::Append { batches, high_watermark: self.high_watermark, start })
    }

    pub fn truncate(&mut self, disk: &mut DiskHandle<'_>, end: Offset) -> DiskResult {
        self.write(disk, LogWrite::Truncate(end))
    }

    /// Raises the high watermark. Returns whether it has moved.
    pub fn commit(&mut self, offset: Offset) -> bool {
        let before = self.high_watermark;
        self.high_watermark = before.max(offset.min(self.end()));
        self.high_watermark > before
    }

    fn write(&mut self, disk: &mut DiskHandle<'_>, write: LogWrite) -> DiskResult {
        journal::append(disk, &self.file(self.file_number), &write)?;
        self.apply(write);
        Ok(())
    }

    fn apply(&mut self, write: LogWrite) {
        match write {
            LogWrite::Append { batches, high_watermark, start } => {
                batches.into_iter().for_each(|batch| self.push(batch));
                self.commit(high_watermark);
                self.start = self.start.max(start);
            }
            LogWrite::Truncate(end) => {
                let mut batches = std::mem::take(&mut self.batches);
                batches.retain(|batch| batch.end <= end);
                self.rebuild(batches);
                // Only a leader that lacks committed records makes a follower truncate this far.
                self.high_watermark = self.high_watermark.min(self.end());
            }
        }
        self.start = self.start.min(self.end());
    }

    fn rebuild(&mut self, batches: Vec<Batch>) {
        (self.batches, self.producers, self.transactions, self.latest) = Default::default();
        batches.into_iter().for_each(|batch| self.push(batch));
    }

    fn push(&mut self, batch: Batch) {
        if let Some(stamp) = batch.producer {
            self.index_producer(stamp, &batch);
        } else if !matches!(self.partition, Partition::Topic(_)) {
            for record in &batch.records {
                self.latest.extend(record.1.key().map(|key| (key, record.clone())));
            }
        }
        self.batches.push(batch);
    }

    fn index_producer(&mut self, stamp: ProducerStamp, batch: &Batch) {
        let (state, epoch) = (self.producers.entry(stamp.id).or_default(), stamp.epoch);
        planted!(in self.bug, LateProduceAppended if batch.marker().is_some() => let epoch = 0);
        if epoch > state.epoch {
            *state = ProducerState { epoch, recent: Vec::new() };
        }
        if batch.marker().is_none() {
            state.recent.push((stamp.sequence, batch.offset));
            state.recent.drain(..state.recent.len().saturating_sub(REMEMBERED_BATCHES));
        }
        let ProducerId::Transactional(_) = stamp.id else { return };
        let last = self.transactions.iter_mut().rfind(|span| span.producer == stamp.id);
        match (last.filter(|span| span.marker.is_none()), batch.marker()) {
            (Some(open), Some(commits)) => open.marker = Some((batch.offset, commits)),
            (None, None) => {
                let span =
                    TransactionSpan { producer: stamp.id, first: batch.offset, marker: None };
                self.transactions.push(span);
            }
            _ => {}
        }
    }

    /// Applies retention or compaction below the active segment. If that removes a record,
    /// writes a new file and returns its number.
    pub fn clean(
        &mut self,
        disk: &mut DiskHandle<'_>,
        now: i64,
        params: &KafkaParams,
    ) -> DiskResult<Option<u32>> {
        let compacts = params.cleanup_policy == CleanupPolicy::Compact
            || !matches!(self.partition, Partition::Topic(_));
        let bound = self.last_stable().min(self.cleanable);
        self.cleanable = self.last_stable();
        let unstable = self.after(bound);
        let stable = &self.batches[..self.batches.len() - unstable.len()];
        let oldest = now.saturating_sub_unsigned(params.log_retention.0);
        let expired = stable.iter().take_while(|it| !compacts && it.timestamp < oldest).last();
        planted!(in self.bug, SegmentExpiresEarly => let expired = expired.and(stable.last()));
        let start = expired.map_or(0, |batch| batch.end).max(self.start);
        let mut batches = self.surviving(stable, start, compacts);
        if batches == stable {
            return Ok(None);
        }
        batches.extend_from_slice(unstable);
        let write = LogWrite::Append { batches, high_watermark: self.high_watermark, start };
        journal::append(disk, &self.file(self.file_number + 1), &write)?;
        self.file_number += 1;
        self.rebuild(Vec::new());
        self.apply(write);
        Ok(Some(self.file_number))
    }

    /// An empty batch stays if it begins an epoch, ends the stable log, or is among the last of its
    /// producer. Truncation and deduplication need those.
    fn surviving(&self, stable: &[Batch], start: Offset, compacts: bool) -> Vec<Batch> {
        let mut newest = VecMap::new();
        let mut remaining = VecMap::<ProducerId, usize>::new();
        for batch in stable {
            if let (Some(stamp), None) = (batch.producer, batch.marker()) {
                *remaining.entry(stamp.id).or_default() += 1;
            }
            for (offset, payload) in &batch.records {
                let Some(key) = payload.key().filter(|_| !self.is_aborted(batch)) else { continue };
                planted!(in self.bug, CompactionKeepsOldest if newest.contains_key(&key)
                    => continue);
                newest.insert(key, *offset);
            }
        }
        let mut kept = Vec::<Batch>::new();
        for (place, batch) in stable.iter().enumerate() {
            let mut batch = batch.clone();
            let mut is_needed = place + 1 == stable.len()
                || kept.last().is_none_or(|last| last.leader_epoch != batch.leader_epoch);
            if batch.marker().is_none() {
                let is_aborted = self.is_aborted(&batch);
                batch.records.retain(|(offset, payload)| {
                    let is_newest =
                        payload.key().is_none_or(|key| newest.get(&key) == Some(offset));
                    *offset >= start && (!compacts || (is_newest && !is_aborted))
                });
                if let Some(count) = batch.producer.and_then(|it| remaining.get_mut(&it.id)) {
                    *count -= 1;
                    is_needed |= *count < REMEMBERED_BATCHES;
                }
            }
            kept.extend((is_needed || !batch.records.is_empty()).then_some(batch));
        }
        kept
    }

    /// Removes the files that the durable file `number` replaces.
    pub fn remove_before(&self, disk: &mut DiskHandle<'_>, number: u32) -> DiskResult {
        let (files, newer) = (disk.list(&format!("{}/", self.partition)), self.file(number));
        files.iter().filter(|file| **file < newer).try_for_each(|file| disk.remove(file))
    }
}
