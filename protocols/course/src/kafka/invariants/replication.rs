//! The invariants of replication: committed records survive every change of leader.

use seedbed_sim::{InvariantError, NodeId, Observation, VecMap, View, Watch, ensure, invariant};

use super::{KafkaInvariant, newest_metadata, newly_committed, of_replicas};
use crate::kafka::Kafka;
use crate::kafka::broker::Replica;
use crate::kafka::messages::Offset;
use crate::kafka::record::{Batch, Epoch, Partition};
use crate::kafka::wire::KafkaMessage;

/// The end of a partition's committed log.
#[derive(Default)]
struct CommittedEnd {
    end: Offset,
    /// The leader epoch of the last batch.
    last_epoch: Epoch,
    /// The highest leader epoch in which a part of the log was committed.
    committed_in: Epoch,
}

pub(super) fn leader_completeness() -> KafkaInvariant {
    let mut partitions = VecMap::<Partition, CommittedEnd>::new();
    let check = move |host, replica: &Replica, _: &View<'_, Kafka>| {
        let leader_epoch = replica.state.leader_epoch;
        let committed = partitions.entry(replica.log.partition).or_default();
        // A deposed leader may lack the records that its successors commit.
        if replica.leadership.is_some() && leader_epoch >= committed.committed_in {
            // A log that has the last committed record, with the same epoch, has all earlier ones.
            let found = replica.log.end_of_epoch(committed.last_epoch);
            ensure(found.epoch == committed.last_epoch && found.end >= committed.end, || {
                let last = committed.end - 1;
                format!("{host} leads in epoch {leader_epoch} without the committed offset {last}")
            })?;
        }
        if let Some(last) = newly_committed(&replica.log, &mut committed.end).last() {
            committed.last_epoch = last.leader_epoch;
            committed.committed_in = committed.committed_in.max(leader_epoch);
        }
        Ok(())
    };
    of_replicas("leader-completeness", "a leader has every committed record", Box::new(check))
}

/// A partition's committed batches, each as the first replica to commit it had it.
#[derive(Default)]
struct CommittedLog {
    batches: Vec<Batch>,
    /// The offset up to which each replica has been compared with `batches`.
    checked_ends: VecMap<NodeId, Offset>,
}

pub(super) fn log_matching() -> KafkaInvariant {
    let mut partitions = VecMap::<Partition, CommittedLog>::new();
    let check = move |host, replica: &Replica, _: &View<'_, Kafka>| {
        let CommittedLog { batches, checked_ends } =
            partitions.entry(replica.log.partition).or_default();
        // A restart lowers the high watermark. The batches above it need another comparison.
        let checked_end = checked_ends.entry(host).or_default();
        *checked_end = replica.log.high_watermark.min(*checked_end);

        for batch in newly_committed(&replica.log, checked_end) {
            let index = batches.partition_point(|known| known.end <= batch.offset);
            // The list may have gaps. A sole replica can clean a batch before its sync commits it.
            let Some(known) = batches.get(index).filter(|known| known.offset < batch.end) else {
                batches.insert(index, batch.clone());
                continue;
            };
            ensure(are_copies(known, batch), || {
                format!(
                    "{host} commits a record from epoch {} at offset {}, where another from epoch \
                     {} is committed",
                    batch.leader_epoch, batch.offset, known.leader_epoch
                )
            })?;
        }
        Ok(())
    };
    of_replicas("log-matching", "replicas agree below their high watermarks", Box::new(check))
}

/// Whether two batches are equal, apart from the records that the cleaner has removed from either.
fn are_copies(left: &Batch, right: &Batch) -> bool {
    let have_same_header = left.offset == right.offset
        && left.end == right.end
        && left.leader_epoch == right.leader_epoch
        && left.producer == right.producer;
    let have_conflict = left.records.iter().any(|record| {
        right.records.iter().any(|other| other.offset == record.offset && other != record)
    });
    have_same_header && !have_conflict
}

/// The latest state of a partition whose candidates have been checked.
#[derive(Default)]
struct CheckedCandidates {
    committed_end: Offset,
    partition_epoch: u64,
}

/// This makes it safe for the controller to elect a leader without looking at any log.
pub(super) fn candidate_completeness() -> KafkaInvariant {
    let mut partitions = VecMap::<Partition, CheckedCandidates>::new();
    let check = move |_, replica: &Replica, world: &View<'_, Kafka>| {
        let partition = replica.log.partition;
        let checked = partitions.entry(partition).or_default();
        let has_new_records = !newly_committed(&replica.log, &mut checked.committed_end).is_empty();
        let has_new_state = replica.state.partition_epoch > checked.partition_epoch;
        if !has_new_records && !has_new_state {
            return Ok(());
        }
        let Some(metadata) = newest_metadata(world) else { return Ok(()) };
        let state = &metadata.partitions[&partition];
        // All hosts that had the newest metadata are down.
        if state.partition_epoch < checked.partition_epoch {
            return Ok(());
        }
        checked.partition_epoch = state.partition_epoch;

        for &candidate in state.isr.iter().chain(&state.elr) {
            // `leader-completeness` covers the leader.
            if state.leader == Some(candidate) {
                continue;
            }
            // A restarted broker opens its logs only after the controller has registered it.
            let other = world.node(candidate).and_then(|node| node.replicas.get(&partition));
            let Some(other) = other else { continue };
            ensure(other.log.end() >= checked.committed_end, || {
                let last = checked.committed_end - 1;
                format!("{candidate} may be elected, but lacks the committed offset {last}")
            })?;
        }
        Ok(())
    };
    let about = "every replica that the controller may elect has every committed record";
    of_replicas("candidate-completeness", about, Box::new(check))
}

/// A fetch with the wrong leader epoch, which a leader is about to handle.
struct MismatchedFetch {
    partition: Partition,
    leader: NodeId,
    follower: NodeId,
    epoch: Epoch,
    before: FollowerProgress,
}

/// A leader's knowledge of a follower.
#[derive(PartialEq)]
struct FollowerProgress {
    leader_epoch: Epoch,
    acknowledged_end: Option<Offset>,
}

fn progress(
    world: &View<'_, Kafka>,
    partition: Partition,
    leader: NodeId,
    follower: NodeId,
) -> Option<FollowerProgress> {
    let replica = world.node(leader)?.replicas.get(&partition)?;
    let acknowledged_end =
        replica.leadership.as_ref()?.followers.get(&follower)?.acknowledged_end();
    Some(FollowerProgress { leader_epoch: replica.state.leader_epoch, acknowledged_end })
}

/// KIP-320: such a fetch must not change which records the follower has acknowledged.
pub(super) fn fencing() -> KafkaInvariant {
    let mut pending: Option<MismatchedFetch> = None;
    let about = "a fetch with another leader epoch does not count as progress";
    invariant::<Kafka>("fencing", about, Watch::RECEIVED | Watch::HANDLED, move |seen, world| {
        if let Observation::Received { from: follower, to: leader, message } = *seen
            && let KafkaMessage::Fetch { partition, request } = *message
        {
            let epoch = request.leader_epoch;
            pending = progress(world, partition, leader, follower)
                .filter(|before| before.leader_epoch != epoch)
                .map(|before| MismatchedFetch { partition, leader, follower, epoch, before });
            return Ok(());
        }
        let Some(fetch) = pending.take() else { return Ok(()) };
        let MismatchedFetch { partition, leader, follower, epoch, before } = fetch;
        let after = progress(world, partition, leader, follower);
        ensure(after.is_none_or(|after| after == before), || {
            let text = format!(
                "{partition}: {leader} leads in epoch {}, but accepts a fetch from {follower} with \
                 epoch {epoch}",
                before.leader_epoch
            );
            InvariantError::new(text).hosts(&[leader, follower])
        })
    })
}
