//! The invariants, after Vanlightly's TLA+ specification of KIP-966.
//!
//! Brokers do not sync, so these invariants read logs from memory. A record is *committed* once
//! any replica's high watermark has passed it.
//!
//! `replication.rs` checks that committed records survive, and `records.rs` checks their content.
//! `quorum.rs` counts the acknowledgements of each commit.

mod quorum;
mod records;
mod replication;

use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, Premise, VecMap, VecSet, View,
    Watch, invariant, violation,
};

use crate::kafka::broker::Replica;
use crate::kafka::controller::Metadata;
use crate::kafka::log::PartitionLog;
use crate::kafka::messages::Offset;
use crate::kafka::record::{Batch, Partition};
use crate::kafka::{Kafka, KafkaParams};
use crate::multi_raft::raft_safety;

type KafkaInvariant = Box<dyn Invariant<Kafka>>;
type ReplicaCheck = Box<dyn FnMut(NodeId, &Replica, &View<'_, Kafka>) -> InvariantResult>;
type BatchCheck = Box<dyn FnMut(Partition, &Batch) -> InvariantResult>;

/// The invariants that hold with these settings.
pub fn all(params: &KafkaParams) -> Vec<KafkaInvariant> {
    let mut all = vec![raft_safety(), replication::fencing().given(Premise::Message("fetch"))];
    // An unclean election discards committed records, which breaks these invariants.
    if !params.unclean_leader_election_enable {
        all.extend([
            replication::leader_completeness(),
            replication::log_matching(),
            replication::candidate_completeness(),
            records::retention(),
            records::markers_end_epochs(),
            records::idempotence(),
            records::generations(),
            records::at_least_once(params.auto_offset_reset),
        ]);
    }
    all.push(quorum::isr_quorum());
    all
}

/// The newest metadata on any running controller or broker.
pub fn newest_metadata<'a>(world: &View<'a, Kafka>) -> Option<&'a Metadata> {
    let copies_on = |node: &'a Kafka| {
        let of_controller = node.groups.replicas().values().map(|replica| &replica.machine);
        of_controller.chain([&node.metadata])
    };
    world.nodes().flat_map(|(_, node)| copies_on(node)).max_by_key(|metadata| metadata.offset)
}

/// An invariant that checks each replica that a step has changed.
fn of_replicas(name: &'static str, about: &'static str, mut check: ReplicaCheck) -> KafkaInvariant {
    let mut awaiting_sync = VecSet::<(NodeId, Partition)>::new();
    invariant::<Kafka>(name, about, Watch::HANDLED | Watch::DURABLE, move |seen, world| {
        let (host, node) = match *seen {
            Observation::Handled { host, node } if !node.touched.is_empty() => (host, Some(node)),
            Observation::Durable { host } => (host, world.node(host)),
            _ => return Ok(()),
        };
        let Some(node) = node else { return Ok(()) };
        let is_step = matches!(seen, Observation::Handled { .. });
        for (partition, replica) in &node.replicas {
            // A sole replica that always syncs raises its high watermark at once, but tells no
            // other host before its sync completes. Its records count as committed only then, even
            // if the ISR changes meanwhile.
            if *replica.state.isr == [host] && node.cluster.params.always_syncs() {
                awaiting_sync.insert((host, *partition));
            }
            let is_due = if awaiting_sync.contains(&(host, *partition)) {
                !world.disk_has_unsynced_writes(host)
            } else {
                is_step && node.touched.contains(partition)
            };
            if is_due {
                awaiting_sync.remove(&(host, *partition));
            }
            if is_due && let Err(error) = check(host, replica, world) {
                let text = format!("{partition}: {}", error.message);
                let hosts = [&[host], &replica.state.isr[..]].concat();
                let error = InvariantError::new(text).hosts(&hosts);
                let error = error.field(format!("{partition}.log.high_watermark"));
                return violation(error.field(format!("{partition}.log.batches")));
            }
        }
        Ok(())
    })
}

/// An invariant that checks each batch once, when it is committed.
fn of_batches(name: &'static str, about: &'static str, mut check: BatchCheck) -> KafkaInvariant {
    let mut checked_ends = VecMap::<Partition, Offset>::new();
    let check_replica = move |_, replica: &Replica, _: &View<'_, Kafka>| {
        let partition = replica.log.partition;
        for batch in newly_committed(&replica.log, checked_ends.entry(partition).or_default()) {
            check(partition, batch)?;
        }
        Ok(())
    };
    of_replicas(name, about, Box::new(check_replica))
}

/// The batches between `checked_end` and the log's high watermark. `checked_end` moves past them.
fn newly_committed<'a>(log: &'a PartitionLog, checked_end: &mut Offset) -> &'a [Batch] {
    let unchecked = log.batches_from(*checked_end);
    *checked_end = log.high_watermark.max(*checked_end);
    &unchecked[..unchecked.partition_point(|batch| batch.end <= log.high_watermark)]
}
