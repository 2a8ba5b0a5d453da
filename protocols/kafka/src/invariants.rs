//! The invariants, after Vanlightly's TLA+ specification of KIP-966.
//!
//! Brokers do not sync, so these invariants read logs from memory. A record is *committed* once
//! any replica's high watermark has passed it.

use std::collections::VecDeque;

use seedbed_common::units::Nanos;
use seedbed_raft::multi::raft_safety;
use seedbed_sim::{
    Answer, Invariant, InvariantError, InvariantResult, NodeId, Observation, VecMap, View, Watch,
    ensure, invariant,
};

use crate::broker::Replica;
use crate::controller::Metadata;
use crate::log::PartitionLog;
use crate::messages::{MessagesRet, Offset};
use crate::wire::{Batch, Epoch, KafkaMessage, Partition, Payload, ProducerId};
use crate::{Kafka, KafkaParams};

type KafkaInvariant = Box<dyn Invariant<Kafka>>;
type ReplicaCheck = Box<dyn FnMut(NodeId, &Replica, &View<'_, Kafka>) -> InvariantResult>;
type BatchCheck = Box<dyn FnMut(Partition, &Batch) -> InvariantResult>;

/// An unclean election discards committed records, so most invariants do not hold with it.
pub fn all(params: &KafkaParams) -> Vec<KafkaInvariant> {
    let mut all = vec![raft_safety(), fencing()];
    if !params.unclean_leader_election_enable {
        all.extend([leader_completeness(), log_matching(), candidate_completeness()]);
        all.push(retention());
        all.extend([markers_end_epochs(), idempotence(), generations(), at_least_once()]);
    }
    all
}

/// Checks each replica that a step has changed.
fn of_replicas(name: &'static str, about: &'static str, mut check: ReplicaCheck) -> KafkaInvariant {
    invariant::<Kafka>(name, about, Watch::HANDLED | Watch::DURABLE, move |seen, world| {
        let (host, node, is_step) = match *seen {
            Observation::Handled { host, node } => (host, Some(node), true),
            Observation::Durable { host } => (host, world.node(host), false),
            _ => return Ok(()),
        };
        let Some(node) = node.filter(|it| !is_step || !it.touched.is_empty()) else {
            return Ok(());
        };
        for (partition, replica) in &node.replicas {
            // A sole replica that always syncs commits when its sync completes.
            let waits_for_disk = node.cluster.params.always_syncs() && *replica.state.isr == [host];
            let is_due = match waits_for_disk {
                true => !world.disk_has_unsynced_writes(host),
                false => is_step && node.touched.contains(partition),
            };
            if is_due {
                check(host, replica, world).map_err(|error| {
                    Box::new(
                        InvariantError::new(format!("{partition}: {}", error.message))
                            .hosts(&[host]),
                    )
                })?;
            }
        }
        Ok(())
    })
}

/// The batches below the log's high watermark and after `checked`, which then moves past them.
fn newly_committed<'a>(log: &'a PartitionLog, checked: &mut Offset) -> &'a [Batch] {
    let batches = log.after(*checked);
    *checked = log.high_watermark.max(*checked);
    &batches[..batches.partition_point(|batch| batch.end <= log.high_watermark)]
}

/// Checks each batch once, when it is committed.
fn of_batches(name: &'static str, about: &'static str, mut check: BatchCheck) -> KafkaInvariant {
    let mut ends = VecMap::new();
    let check = move |_, replica: &Replica, _: &View<'_, Kafka>| {
        let partition = replica.log.partition;
        let batches = newly_committed(&replica.log, ends.entry(partition).or_default());
        batches.iter().try_for_each(|batch| check(partition, batch))
    };
    of_replicas(name, about, Box::new(check))
}

fn leader_completeness() -> KafkaInvariant {
    // The end of the committed log, the epoch of its last batch, and the epoch that committed it.
    let mut committed = VecMap::<Partition, (Offset, Epoch, Epoch)>::new();
    let check = move |host, replica: &Replica, _: &View<'_, Kafka>| {
        let (log, leader_epoch) = (&replica.log, replica.state.leader_epoch);
        let (end, epoch, committer) = committed.entry(log.partition).or_default();
        if replica.leadership.is_some() && leader_epoch >= *committer {
            let (found, found_end) = log.end_of_epoch(*epoch);
            ensure(found == *epoch && found_end >= *end, || {
                format!(
                    "{host} leads in epoch {leader_epoch} without the committed offset {}",
                    *end - 1
                )
            })?;
        }
        if let Some(last) = newly_committed(&replica.log, end).last() {
            (*epoch, *committer) = (last.leader_epoch, leader_epoch.max(*committer));
        }
        Ok(())
    };
    of_replicas("leader-completeness", "a leader has every committed record", Box::new(check))
}

fn log_matching() -> KafkaInvariant {
    let mut logs = VecMap::<Partition, Vec<Batch>>::new();
    let mut cursors = VecMap::<(Partition, NodeId), Offset>::new();
    let check = move |host, replica: &Replica, _: &View<'_, Kafka>| {
        let known = logs.entry(replica.log.partition).or_default();
        let checked = cursors.entry((replica.log.partition, host)).or_default();
        // A restart lowers the high watermark.
        *checked = replica.log.high_watermark.min(*checked);
        for batch in newly_committed(&replica.log, checked) {
            let Some(first) = known.get(known.partition_point(|it| it.end <= batch.offset)) else {
                known.push(batch.clone());
                continue;
            };
            let header = |it: &Batch| (it.offset, it.end, it.leader_epoch, it.producer);
            // Cleaning removes records, but changes none.
            let are_records_known = batch.records.iter().all(|record| {
                first.records.iter().all(|other| other.0 != record.0 || other == record)
            });
            ensure(header(first) == header(batch) && are_records_known, || {
                let (offset, own, other) = (batch.offset, batch.leader_epoch, first.leader_epoch);
                format!(
                    "{host} commits a record from epoch {own} at offset {offset}, where another \
                     from epoch {other} is committed"
                )
            })?;
        }
        Ok(())
    };
    of_replicas("log-matching", "replicas agree below their high watermarks", Box::new(check))
}

/// The history checks excuse lost records below the start of a log, so this checks the start.
fn retention() -> KafkaInvariant {
    // The end of the committed log, and the end and timestamp of each batch that all logs keep.
    let mut logs = VecMap::<Partition, (Offset, VecDeque<(Offset, i64)>)>::new();
    let about = "the start of a log passes only records that have expired";
    invariant::<Kafka>("retention", about, Watch::HANDLED, move |seen, world| {
        let Observation::Handled { host, node } = *seen else { return Ok(()) };
        for log in node.touched.iter().filter_map(|it| node.replicas.get(it)).map(|it| &it.log) {
            let (end, kept) = logs.entry(log.partition).or_default();
            let new = newly_committed(log, end);
            kept.extend(new.iter().map(|batch| (batch.end, batch.timestamp)));
            for (end, timestamp) in kept.drain(..kept.partition_point(|it| it.0 <= log.start)) {
                // The first host that passes a batch has decided by its own clock.
                let now = world.wall_clock_interval(host).1.nanos();
                let age = Nanos(now.saturating_sub(timestamp).max(0).unsigned_abs());
                let (partition, limit) = (log.partition, node.cluster.params.log_retention);
                ensure(age >= limit, || {
                    let (offset, age) = (end - 1, age.approximate());
                    let text = format!(
                        "{partition}: {host} removed offset {offset} after {age}, but \
                         `log_retention` is {limit}"
                    );
                    InvariantError::new(text).hosts(&[host])
                })?;
            }
        }
        Ok(())
    })
}

/// The newest metadata on any running host.
pub fn newest_metadata<'a>(world: &View<'a, Kafka>) -> Option<&'a Metadata> {
    let copies = |(_, node): (_, &'a Kafka)| {
        node.groups.replicas().values().map(|it| &it.machine).chain([&node.image])
    };
    world.nodes().flat_map(copies).max_by_key(|metadata| metadata.offset)
}

fn candidate_completeness() -> KafkaInvariant {
    // The end of the committed log, and the newest partition epoch so far.
    let mut committed = VecMap::<Partition, (Offset, u64)>::new();
    let check = move |_, replica: &Replica, world: &View<'_, Kafka>| {
        let partition = replica.log.partition;
        let (end, epoch) = committed.entry(partition).or_default();
        if newly_committed(&replica.log, end).is_empty() && replica.state.partition_epoch <= *epoch
        {
            return Ok(());
        }
        let state = newest_metadata(world).map(|metadata| &metadata.partitions[&partition]);
        let Some(state) = state.filter(|it| it.partition_epoch >= *epoch) else { return Ok(()) };
        *epoch = state.partition_epoch;
        // `leader-completeness` covers the leader.
        for member in state.isr.iter().chain(&state.elr).filter(|it| state.leader != Some(**it)) {
            // A restarted broker opens its logs only after the controller has registered it.
            let other = world.node(*member).and_then(|node| node.replicas.get(&partition));
            ensure(other.is_none_or(|other| other.log.end() >= *end), || {
                format!("{member} may be elected, but lacks the committed offset {}", *end - 1)
            })?;
        }
        Ok(())
    };
    let about = "every replica that the controller may elect has every committed record";
    of_replicas("candidate-completeness", about, Box::new(check))
}

fn fencing() -> KafkaInvariant {
    let mut stale = None;
    let about = "a fetch with another leader epoch does not count as progress";
    invariant::<Kafka>("fencing", about, Watch::RECEIVED | Watch::HANDLED, move |seen, world| {
        let progress = |host, partition, follower| {
            let replica = world.node(host)?.replicas.get(&partition)?;
            Some((
                replica.state.leader_epoch,
                *replica.leadership.as_ref()?.followers.get(&follower)?,
            ))
        };
        if let Observation::Received { from, to, message: KafkaMessage::Fetch(at, fetch) } = *seen {
            let before = progress(to, *at, from).filter(|(epoch, _)| *epoch != fetch.leader_epoch);
            stale = before.map(|before| (to, *at, from, fetch.leader_epoch, before));
        } else if let Some((host, partition, from, epoch, before)) = stale.take() {
            ensure(progress(host, partition, from).is_none_or(|after| after == before), || {
                let text = format!(
                    "{partition}: {host} leads in epoch {}, but accepts a fetch from {from} \
                     with epoch {epoch}",
                    before.0
                );
                InvariantError::new(text).hosts(&[host, from])
            })?;
        }
        Ok(())
    })
}

fn idempotence() -> KafkaInvariant {
    let mut expected = VecMap::<(Partition, ProducerId), (Epoch, u32)>::new();
    let check = move |partition, batch: &Batch| {
        let Some(stamp) = batch.producer.filter(|_| batch.marker().is_none()) else {
            return Ok(());
        };
        let found = (stamp.epoch, stamp.sequence);
        let next = expected.insert((partition, stamp.id), (stamp.epoch, stamp.sequence + 1));
        let next = next.unwrap_or_default();
        ensure(found == next || (found.0 > next.0 && found.1 == 0), || {
            format!(
                "offset {} has the epoch and sequence {found:?} of {:?}, but {next:?} is next",
                batch.offset, stamp.id
            )
        })
    };
    let about = "the committed batches of a producer have no duplicate and no gap";
    of_batches("idempotence", about, Box::new(check))
}

fn markers_end_epochs() -> KafkaInvariant {
    let mut fences = VecMap::<(Partition, ProducerId), Epoch>::new();
    let check = move |partition, batch: &Batch| {
        let Some(stamp) = batch.producer else { return Ok(()) };
        let fence = fences.entry((partition, stamp.id)).or_default();
        if batch.marker().is_some() {
            *fence = stamp.epoch.max(*fence);
            return Ok(());
        }
        ensure(stamp.epoch >= *fence, || {
            format!(
                "offset {} is from epoch {} of {:?}, which a marker has ended",
                batch.offset, stamp.epoch, stamp.id
            )
        })
    };
    of_batches(
        "markers-end-epochs",
        "no batch follows a marker with a higher epoch",
        Box::new(check),
    )
}

fn generations() -> KafkaInvariant {
    let mut current = 0;
    let check = move |_, batch: &Batch| {
        for (offset, payload) in &batch.records {
            let number = match payload {
                Payload::Generation(generation) => {
                    current += 1;
                    generation.number
                }
                Payload::Commit { generation: Some(number), .. } => *number,
                _ => continue,
            };
            ensure(number == current, || {
                format!("offset {offset} is from generation {number}, but {current} is current")
            })?;
        }
        Ok(())
    };
    let about = "each generation has one list of members, and only it commits offsets";
    of_batches("generations", about, Box::new(check))
}

fn at_least_once() -> KafkaInvariant {
    let mut delivered = VecMap::<u32, Offset>::new();
    let about = "the consumer group skips no offset that retention has kept";
    invariant::<Kafka>("at-least-once", about, Watch::REPLIED, move |seen, world| {
        let Observation::Replied { host, op, answer } = *seen else { return Ok(()) };
        let Answer::Done(MessagesRet::Consumed(Some(part))) = answer else { return Ok(()) };
        let (partition, end) =
            (Partition::Topic(part.partition), delivered.entry(part.partition).or_default());
        let params = world.node(host).map(|node| &node.cluster.params);
        let may_expire = params.is_none_or(|it| world.now().nanos() >= it.log_retention.0);
        ensure(part.from <= *end || may_expire, || {
            let text = format!(
                "{partition}: {host} continues at offset {}, but the group has read only \
                 below {end}",
                part.from
            );
            InvariantError::new(text).hosts(&[host]).item(op)
        })?;
        *end = part.next.max(*end);
        Ok(())
    })
}
