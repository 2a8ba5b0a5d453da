//! Idempotence: sequence numbers keep a producer's retries from duplicating or reordering its
//! batches (KIP-98).
//!
//! The numbers are part of the replicated batches, so a new leader recognises a retry too.

use std::cmp::Ordering;

use seedbed_common::planted;

use super::PartitionLog;
use crate::kafka::Bug;
use crate::kafka::messages::Offset;
use crate::kafka::record::{Batch, Epoch, ProducerId, ProducerStamp};
use crate::kafka::wire::ErrorCode;

/// The number of batches of each producer that a replica remembers. An idempotent producer may
/// therefore have no more than these in flight.
pub const REMEMBERED_BATCHES: usize = 5;

/// The part that a log remembers of one producer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerState {
    /// The highest epoch in the producer's batches and markers.
    epoch: Epoch,
    /// The last batches of that epoch, oldest first.
    recent: Vec<RecentBatch>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct RecentBatch {
    sequence: u32,
    offset: Offset,
}

/// The place of an acceptable batch in its producer's sequence.
#[derive(Clone, Copy, Debug)]
pub enum SequenceCheck {
    /// The batch is the next one.
    Next,
    /// The log already has the batch at this offset.
    Duplicate(Offset),
}

impl PartitionLog {
    /// The highest epoch of the producer in this log. Epochs start at 0.
    pub fn producer_epoch(&self, producer: ProducerId) -> Epoch {
        self.producers.get(&producer).map_or(0, |state| state.epoch)
    }

    /// Decides whether a leader may append the batch with this stamp.
    pub fn check_sequence(&self, stamp: ProducerStamp) -> Result<SequenceCheck, ErrorCode> {
        let recent: &[RecentBatch] = match self.producers.get(&stamp.id) {
            // A later epoch has fenced the sender.
            Some(state) if stamp.epoch < state.epoch => {
                return Err(ErrorCode::InvalidProducerEpoch);
            }
            Some(state) if stamp.epoch == state.epoch => &state.recent,
            // A new producer or a new epoch starts at sequence 0.
            _ => &[],
        };

        // The producer has missed the response, and repeats the batch. It gets the same offset.
        if let Some(original) = recent.iter().find(|batch| batch.sequence == stamp.sequence) {
            return Ok(SequenceCheck::Duplicate(original.offset));
        }

        planted!(in self.bug, SequenceGapAccepted => return Ok(SequenceCheck::Next));
        let expected = recent.last().map_or(0, |batch| batch.sequence + 1);
        match stamp.sequence.cmp(&expected) {
            Ordering::Equal => Ok(SequenceCheck::Next),
            Ordering::Less => Err(ErrorCode::DuplicateSequenceNumber),
            // The batch has overtaken an earlier one. The producer repeats both.
            Ordering::Greater => Err(ErrorCode::OutOfOrderSequenceNumber),
        }
    }

    /// Remembers the stamp of a batch that enters the log, on leaders and followers alike.
    pub(super) fn index_sequence(&mut self, stamp: ProducerStamp, batch: &Batch) {
        planted!(in self.bug, LateProduceAppended if batch.is_marker() => return);
        // A marker raises the epoch, too. That fences the late batches of the transaction that it
        // ends, which would otherwise open a transaction that no marker ends (KIP-890).
        let state = self.producers.entry(stamp.id).or_default();
        if stamp.epoch > state.epoch {
            *state = ProducerState { epoch: stamp.epoch, recent: Vec::new() };
        }

        // Markers come from the coordinator, and are not part of the producer's sequence.
        if !batch.is_marker() {
            state.recent.push(RecentBatch { sequence: stamp.sequence, offset: batch.offset });
            if state.recent.len() > REMEMBERED_BATCHES {
                state.recent.remove(0);
            }
        }
    }
}
