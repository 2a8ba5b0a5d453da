//! The client's metadata: the leader of each partition, and when the client asks for it again.
//!
//! Every response names the leader that its sender knows (KIP-951). A dead leader sends no
//! response, so the client also asks another broker for the leaders of *all* partitions.

use seedbed_sim::{NodeId, VecMap, VecSet};

use crate::kafka::controller::{CurrentLeader, FIRST_LEADER_EPOCH};
use crate::kafka::node::{Ctx, Kafka};
use crate::kafka::record::Partition;
use crate::kafka::wire::KafkaMessage;

/// The leaders that a client knows.
#[derive(Debug, Default)]
pub struct KnownLeaders {
    by_partition: VecMap<Partition, CurrentLeader>,
    /// The brokers that were silent or have refused to serve. Each stays here until it answers
    /// or all its partitions have other leaders.
    pub(super) doubted: VecSet<NodeId>,
}

impl KnownLeaders {
    /// The presumed leader of a partition to which the client has sent a request.
    pub(super) fn of(&self, partition: Partition) -> CurrentLeader {
        self.by_partition[&partition]
    }
}

impl Kafka {
    /// The presumed leader. A new client starts with the first leader that the partition had.
    pub(super) fn known_leader(&mut self, partition: Partition) -> CurrentLeader {
        let first_leader = || {
            let host = self.cluster.replicas(partition)[0];
            CurrentLeader { host, epoch: FIRST_LEADER_EPOCH }
        };
        *self.client.leaders.by_partition.entry(partition).or_insert_with(first_leader)
    }

    /// Adopts a leader that a broker has named, and returns whether it is news. The broker may be
    /// out of date itself, so the client never goes back to an earlier epoch (KIP-320).
    pub(super) fn learn_leader(&mut self, partition: Partition, leader: CurrentLeader) -> bool {
        let is_newer = leader.epoch > self.known_leader(partition).epoch;
        if is_newer {
            self.client.leaders.by_partition.insert(partition, leader);
        }
        is_newer
    }

    /// While the client doubts a leader, it asks a random broker at each tick.
    pub(super) fn refresh_leaders_if_needed(&self, ctx: &mut Ctx<'_>) {
        if !self.client.leaders.doubted.is_empty()
            && let Some(&broker) = ctx.rng().pick(&self.cluster.brokers)
        {
            ctx.send(broker, KafkaMessage::MetadataRequest);
        }
    }

    /// A broker has named the leaders. The next tick repeats the calls that went to earlier ones.
    pub(crate) fn on_metadata_response(
        &mut self,
        from: NodeId,
        leaders: VecMap<Partition, CurrentLeader>,
    ) {
        for (partition, leader) in leaders {
            self.learn_leader(partition, leader);
        }
        let KnownLeaders { by_partition, doubted } = &mut self.client.leaders;
        doubted.remove(&from);
        doubted.retain(|broker| by_partition.values().any(|leader| leader.host == *broker));
    }

    /// A broken connection ends the attempts on it, and is a reason to refresh the metadata.
    pub(crate) fn on_connection_lost(&mut self, ctx: &Ctx<'_>, broker: NodeId) {
        for call in self.client.calls.values_mut() {
            if call.is_awaited && call.leader.host == broker {
                call.next_attempt_time = ctx.monotonic_clock();
            }
        }
        let known = &mut self.client.leaders;
        if known.by_partition.values().any(|leader| leader.host == broker) {
            known.doubted.insert(broker);
        }
    }
}
