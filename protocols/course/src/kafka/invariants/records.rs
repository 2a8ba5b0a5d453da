//! The invariants of the features on top of replication: idempotence, transactions, consumer groups
//! and retention.

use std::collections::VecDeque;

use seedbed_common::units::Nanos;
use seedbed_sim::{Answer, InvariantError, Observation, VecMap, Watch, ensure, invariant};

use super::{KafkaInvariant, newly_committed, of_batches};
use crate::kafka::messages::{MessagesRet, Offset};
use crate::kafka::record::{Batch, Epoch, Partition, Payload, ProducerId};
use crate::kafka::{Kafka, OffsetReset};

/// The stamp that continues a producer's sequence.
#[derive(Clone, Copy, Default)]
struct NextStamp {
    epoch: Epoch,
    sequence: u32,
}

/// The producers in the checked part of a partition.
#[derive(Default)]
struct CheckedProducers {
    end: Offset,
    /// The cleaner can remove a batch while its sync is still in flight, and so before this check.
    has_missed_batches: bool,
    next_stamps: VecMap<ProducerId, NextStamp>,
}

pub(super) fn idempotence() -> KafkaInvariant {
    let mut partitions = VecMap::<Partition, CheckedProducers>::new();
    let check = move |partition, batch: &Batch| {
        let checked = partitions.entry(partition).or_default();
        if batch.offset > checked.end {
            checked.has_missed_batches = true;
            checked.next_stamps.clear();
        }
        checked.end = batch.end;

        let Some(stamp) = batch.producer.filter(|_| !batch.is_marker()) else { return Ok(()) };
        let first = if checked.has_missed_batches {
            NextStamp { epoch: stamp.epoch, sequence: stamp.sequence }
        } else {
            NextStamp::default()
        };
        let next = checked.next_stamps.entry(stamp.id).or_insert(first);
        let continues_epoch = stamp.epoch == next.epoch && stamp.sequence == next.sequence;
        let begins_epoch = stamp.epoch > next.epoch && stamp.sequence == 0;
        let expected = *next;
        *next = NextStamp { epoch: stamp.epoch, sequence: stamp.sequence + 1 };
        ensure(continues_epoch || begins_epoch, || {
            format!(
                "offset {} has sequence {} in epoch {} of {}, but sequence {} in epoch {} is next",
                batch.offset,
                stamp.sequence,
                stamp.epoch,
                stamp.id,
                expected.sequence,
                expected.epoch
            )
        })
    };
    let about = "the committed batches of a producer have no duplicate and no gap";
    of_batches("idempotence", about, Box::new(check))
}

/// A late batch would open a transaction that the coordinator does not know, and never ends.
pub(super) fn markers_end_epochs() -> KafkaInvariant {
    let mut partitions = VecMap::<Partition, VecMap<ProducerId, Epoch>>::new();
    let check = move |partition, batch: &Batch| {
        let Some(stamp) = batch.producer else { return Ok(()) };
        let marker_epoch = partitions.entry(partition).or_default().entry(stamp.id).or_default();
        if batch.is_marker() {
            *marker_epoch = stamp.epoch.max(*marker_epoch);
            return Ok(());
        }
        ensure(stamp.epoch >= *marker_epoch, || {
            format!(
                "offset {} is from epoch {} of {}, which a marker has ended",
                batch.offset, stamp.epoch, stamp.id
            )
        })
    };
    let about = "no batch follows a marker with a higher epoch";
    of_batches("markers-end-epochs", about, Box::new(check))
}

pub(super) fn generations() -> KafkaInvariant {
    let mut current = 0;
    let mut next_offset = 0;
    // The cleaner can remove a record while its sync is still in flight, and so before this check.
    let mut has_missed_records = false;
    let check = move |partition, batch: &Batch| {
        if partition != Partition::ConsumerOffsets {
            return Ok(());
        }
        for record in &batch.records {
            has_missed_records |= record.offset > next_offset;
            next_offset = record.offset + 1;
            let number = match &record.payload {
                Payload::Generation(generation) => {
                    // The numbers must rise, but may have gaps.
                    current = generation.number.max(current + 1);
                    generation.number
                }
                Payload::ConsumerOffset { generation: Some(number), .. } => *number,
                _ => continue,
            };
            if std::mem::take(&mut has_missed_records) {
                current = number.max(current);
            }
            ensure(number == current, || {
                let offset = record.offset;
                format!("offset {offset} is from generation {number}, but {current} is current")
            })?;
        }
        Ok(())
    };
    let about = "each generation has one list of members, and only it commits offsets";
    of_batches("generations", about, Box::new(check))
}

pub(super) fn at_least_once(reset: OffsetReset) -> KafkaInvariant {
    let mut delivered_ends = VecMap::<u32, Offset>::new();
    let mut log_starts = VecMap::<Partition, Offset>::new();
    let about = "the consumer group skips no offset that retention has kept, except by a reset";
    invariant::<Kafka>("at-least-once", about, Watch::HANDLED | Watch::REPLIED, move |seen, _| {
        if let Observation::Handled { node, .. } = *seen {
            for partition in &node.touched {
                let Some(replica) = node.replicas.get(partition) else { continue };
                let highest = log_starts.entry(*partition).or_default();
                *highest = replica.log.start.max(*highest);
            }
        }
        let Observation::Replied { host, op, answer } = *seen else { return Ok(()) };
        let Answer::Done(MessagesRet::Consumed(Some(fetched))) = answer else { return Ok(()) };
        let delivered_end = delivered_ends.entry(fetched.partition).or_default();

        // Retention may remove unread records. The invariant `retention` checks their age.
        let log_start = log_starts.get(&Partition::Topic(fetched.partition));
        let has_expired = log_start.is_some_and(|start| fetched.from <= *start);
        // `latest` skips records on purpose. The fetch that does so finds nothing to read.
        let may_be_reset = reset == OffsetReset::Latest && fetched.next == fetched.from;
        ensure(fetched.from <= *delivered_end || has_expired || may_be_reset, || {
            let text = format!(
                "{}: {host} continues at offset {}, but the group has read only below \
                 {delivered_end}",
                Partition::Topic(fetched.partition),
                fetched.from
            );
            InvariantError::new(text).hosts(&[host]).item(op)
        })?;
        *delivered_end = fetched.next.max(*delivered_end);
        Ok(())
    })
}

/// The committed batches of a partition that no replica has removed yet.
#[derive(Default)]
struct RetainedLog {
    committed_end: Offset,
    batches: VecDeque<RetainedBatch>,
}

struct RetainedBatch {
    end: Offset,
    timestamp: i64,
}

/// Checks the cleaner against its own clock. The check `nothing-lost` uses real time instead.
pub(super) fn retention() -> KafkaInvariant {
    let mut partitions = VecMap::<Partition, RetainedLog>::new();
    let about = "the start of a log passes only records that have expired";
    invariant::<Kafka>("retention", about, Watch::HANDLED, move |seen, world| {
        let Observation::Handled { host, node } = *seen else { return Ok(()) };
        let limit = node.cluster.params.log_retention;
        for &partition in &node.touched {
            let Some(replica) = node.replicas.get(&partition) else { continue };
            let retained = partitions.entry(partition).or_default();
            for &Batch { end, timestamp, .. } in
                newly_committed(&replica.log, &mut retained.committed_end)
            {
                retained.batches.push_back(RetainedBatch { end, timestamp });
            }
            let removed = retained.batches.partition_point(|batch| batch.end <= replica.log.start);
            for batch in retained.batches.drain(..removed) {
                // The first host that removes a batch has decided by its own clock.
                let (_, latest_reading) = world.wall_clock_interval(host);
                let elapsed = latest_reading.nanos().saturating_sub(batch.timestamp);
                let age = Nanos(elapsed.max(0).unsigned_abs());
                ensure(age >= limit, || {
                    let text = format!(
                        "{partition}: {host} removed offset {} after {}, but `log_retention` is \
                         {limit}",
                        batch.end - 1,
                        age.approximate()
                    );
                    InvariantError::new(text).hosts(&[host])
                })?;
            }
        }
        Ok(())
    })
}
