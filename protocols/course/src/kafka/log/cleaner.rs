//! The cleaner. *Retention* removes old records, whether or not they were read (Kreps et al. 2011,
//! section 3.1). *Compaction* removes records whose key has a later record.
//!
//! The remaining records keep their offsets. Each replica cleans its own log.

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_sim::{DiskHandle, DiskResult, NodeId, VecMap};

use super::{LogWrite, PartitionLog, ProducerState, REMEMBERED_BATCHES};
use crate::kafka::messages::Offset;
use crate::kafka::record::{Batch, Epoch, Payload, ProducerId, Record};
use crate::kafka::{Bug, CleanupPolicy, KafkaParams};

/// Compaction keeps the last record with each key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordKey {
    Message(u32),
    Generation,
    ConsumerOffset { in_group: bool, partition: u32 },
    Transaction(NodeId),
}

/// The state that the cleaner must not change, although it follows from the batches.
#[derive(PartialEq)]
struct LogEssentials {
    end: Offset,
    last_stable_offset: Offset,
    epoch_starts: VecMap<Epoch, Offset>,
    producers: VecMap<ProducerId, ProducerState>,
    latest: VecMap<RecordKey, Record>,
}

impl Payload {
    pub(crate) fn key(&self) -> Option<RecordKey> {
        match *self {
            Payload::Message(message) => message.key.map(RecordKey::Message),
            Payload::Marker { .. } => None,
            Payload::Generation(_) => Some(RecordKey::Generation),
            Payload::ConsumerOffset { generation, partition, .. } => {
                Some(RecordKey::ConsumerOffset { in_group: generation.is_some(), partition })
            }
            Payload::Transaction { producer, .. } => Some(RecordKey::Transaction(producer)),
        }
    }
}

impl PartitionLog {
    /// Applies retention or compaction. If that removes a record, it writes the log to a new file
    /// and returns the file's number. `now` is the wall clock in nanoseconds.
    pub fn clean(
        &mut self,
        disk: &mut DiskHandle<'_>,
        now: i64,
        params: &KafkaParams,
    ) -> DiskResult<Option<u32>> {
        // Only stable records may replace others. Later ones may still be truncated or aborted.
        let cleanable_end = self.last_stable_offset().min(self.active_segment_start);
        self.active_segment_start = self.last_stable_offset();
        let active = self.batches_from(cleanable_end);
        let cleanable = &self.batches[..self.batches.len() - active.len()];

        let mut batches = cleanable.to_vec();
        let mut start = self.start;
        match params.cleanup_policy_of(self.partition) {
            CleanupPolicy::Delete => start = start.max(expired_end(cleanable, now, params)),
            CleanupPolicy::Compact => self.compact(&mut batches),
        }
        for batch in batches.iter_mut().filter(|batch| !batch.is_marker()) {
            batch.records.retain(|record| record.offset >= start);
        }
        let mut batches = without_unneeded_batches(batches);
        if batches == cleanable {
            return Ok(None);
        }

        // The new file is a single write, so a crash leaves either all of it or nothing.
        assert!(cleanable_end <= self.high_watermark, "only committed records may be cleaned");
        batches.extend_from_slice(active);
        let write = LogWrite::Append { batches, high_watermark: self.high_watermark, start };
        journal::append(disk, &self.file_name(self.file_number + 1), &write)?;
        self.file_number += 1;
        let before = self.essentials();
        self.take_batches();
        self.apply(write);
        if self.bug.is_none() {
            assert!(self.essentials() == before, "the cleaner must keep what the broker needs");
        }
        Ok(Some(self.file_number))
    }

    fn essentials(&self) -> LogEssentials {
        let mut epoch_starts = VecMap::new();
        for batch in &self.batches {
            epoch_starts.entry(batch.leader_epoch).or_insert(batch.offset);
        }
        LogEssentials {
            end: self.end(),
            last_stable_offset: self.last_stable_offset(),
            epoch_starts,
            producers: self.producers.clone(),
            latest: self.latest.clone(),
        }
    }

    /// Removes the aborted records, and those whose key has a later record that is not aborted.
    fn compact(&self, batches: &mut [Batch]) {
        let mut newest = VecMap::<RecordKey, Offset>::new();
        for batch in batches.iter_mut().filter(|batch| !batch.is_marker()) {
            if self.is_aborted(batch) {
                batch.records.clear();
            }
            for record in &batch.records {
                let Some(key) = record.payload.key() else { continue };
                planted!(in self.bug, CompactionKeepsOldest if newest.contains_key(&key)
                    => continue);
                newest.insert(key, record.offset);
            }
        }
        for batch in batches {
            batch.records.retain(|record| match record.payload.key() {
                Some(key) => newest[&key] == record.offset,
                None => true,
            });
        }
    }

    /// Removes the files that the durable file `number` replaces.
    pub fn remove_files_before(&self, disk: &mut DiskHandle<'_>, number: u32) -> DiskResult {
        let durable = self.file_name(number);
        for file in self.files(disk) {
            if file < durable {
                disk.remove(&file)?;
            }
        }
        assert!(self.files(disk).first() >= Some(&durable), "only the replaced files must go");
        Ok(())
    }
}

/// The offset below which all batches are older than `log_retention`.
fn expired_end(batches: &[Batch], now: i64, params: &KafkaParams) -> Offset {
    let oldest_kept = now.saturating_sub_unsigned(params.log_retention.0);
    let last_expired = batches.iter().take_while(|batch| batch.timestamp < oldest_kept).last();
    planted!(in params.bug, SegmentExpiresEarly if last_expired.is_some()
        => let last_expired = batches.last());
    last_expired.map_or(0, |batch| batch.end)
}

/// Removes the batches that have lost all records, unless the log still needs their headers.
fn without_unneeded_batches(batches: Vec<Batch>) -> Vec<Batch> {
    let producer_of =
        |batch: &Batch| batch.producer.filter(|_| !batch.is_marker()).map(|stamp| stamp.id);
    let mut remaining = VecMap::<ProducerId, usize>::new();
    for producer in batches.iter().filter_map(producer_of) {
        *remaining.entry(producer).or_default() += 1;
    }

    let count = batches.len();
    let mut kept = Vec::<Batch>::new();
    for (index, batch) in batches.into_iter().enumerate() {
        // The last batch may define the end of the log.
        let is_last = index + 1 == count;
        // `end_of_epoch` needs the first batch of each leader epoch.
        let begins_epoch = kept.last().is_none_or(|last| last.leader_epoch != batch.leader_epoch);
        // `check_sequence` needs the last batches of each producer.
        let mut is_remembered = false;
        if let Some(producer) = producer_of(&batch) {
            let later_batches = remaining[&producer] - 1;
            remaining.insert(producer, later_batches);
            is_remembered = later_batches < REMEMBERED_BATCHES;
        }
        if !batch.records.is_empty() || is_last || begins_epoch || is_remembered {
            kept.push(batch);
        }
    }
    kept
}
