//! The controller: a Raft group that decides the leader and the ISR of every partition (KRaft,
//! KIP-500 and KIP-631). The partitions' records do not pass through it.
//!
//! The leader of the group is the *active controller*. This file has its work: it watches the
//! brokers, proposes records, and publishes the results. `metadata.rs` applies the records.

mod metadata;
mod placement;

use std::time::Duration;

use metadata::{BrokerState, MetadataRecord};
pub use metadata::{
    CurrentLeader, FIRST_LEADER_EPOCH, IsrChange, LogReport, Metadata, PartitionState,
};
pub use placement::Racks;
use seedbed_sim::{NodeId, VecMap};

use crate::kafka::KafkaParams;
use crate::kafka::node::{Ctx, Kafka};
use crate::kafka::record::Partition;
use crate::kafka::wire::{BrokerHeartbeat, KafkaMessage};
use crate::multi_raft::GroupId;

/// The only Raft group.
pub const QUORUM: GroupId = 0;

/// The hosts and settings, which are equal on all hosts.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub brokers: Vec<NodeId>,
    pub racks: Racks,
    pub controllers: Vec<NodeId>,
    /// The hosts that run the client library.
    pub clients: Vec<NodeId>,
    pub params: KafkaParams,
}

impl Cluster {
    fn partitions(&self) -> impl Iterator<Item = Partition> {
        let internal = [Partition::ConsumerOffsets, Partition::TransactionState];
        (0..self.params.num_partitions).map(Partition::Topic).chain(internal)
    }

    /// The replicas of a partition, starting with its first leader.
    pub fn replicas(&self, partition: Partition) -> Vec<NodeId> {
        let number = match partition {
            Partition::Topic(number) => number,
            Partition::ConsumerOffsets => self.params.num_partitions,
            Partition::TransactionState => self.params.num_partitions + 1,
        };
        self.racks.place(number as usize, self.params.replication_factor as usize)
    }
}

/// The volatile state of the active controller.
#[derive(Debug, Default)]
pub struct ActiveController {
    last_heartbeats: VecMap<NodeId, Duration>,
    /// The latest report of each replica in an unclean recovery.
    log_reports: VecMap<Partition, VecMap<NodeId, LogReport>>,
}

impl Kafka {
    /// Renews a broker's session, and registers, fences or unfences the broker (KIP-631).
    pub(crate) fn on_broker_heartbeat(
        &mut self,
        ctx: &mut Ctx<'_>,
        broker: NodeId,
        heartbeat: &BrokerHeartbeat,
    ) {
        let Some(metadata) = self.groups.led(QUORUM) else { return };
        let known = metadata.brokers.get(&broker).copied().unwrap_or_default();
        let epoch = heartbeat.broker_epoch;
        // The heartbeat is from before the broker's last restart.
        if epoch < known.epoch {
            return;
        }
        self.active_controller.last_heartbeats.insert(broker, ctx.monotonic_clock());

        // The broker has missed a change.
        let since = heartbeat.metadata_offset;
        if since < metadata.offset {
            let changes = metadata.changes_since(since);
            ctx.send(broker, KafkaMessage::Metadata { since, changes });
        }

        if epoch > known.epoch {
            let is_clean = heartbeat.is_clean;
            let record = MetadataRecord::RegisterBroker { broker, epoch, is_clean };
            self.groups.propose(ctx, QUORUM, &record);
        } else if known.is_shutting_down {
            // The broker only waits to learn of this. A late heartbeat must not unfence it.
        } else if heartbeat.wants_shutdown {
            // Fencing moves the broker's leaderships, and removes it from all ISRs.
            ctx.note(|| format!("fences {broker}, which wants to shut down"));
            let state = BrokerState { epoch, is_fenced: true, is_shutting_down: true };
            self.groups.propose(ctx, QUORUM, &MetadataRecord::BrokerChange { broker, state });
        } else if known.is_fenced {
            // This does not return the broker to any ISR. Each leader does so once it catches up.
            let state = BrokerState::active(epoch);
            self.groups.propose(ctx, QUORUM, &MetadataRecord::BrokerChange { broker, state });
        }
    }

    /// Detects failed brokers. Followers have no election timer: a partition gets a new leader only
    /// because the controller fences the old one, or registers its restart.
    pub(crate) fn fence_silent_brokers(&mut self, ctx: &mut Ctx<'_>) {
        let Some(metadata) = self.groups.led(QUORUM) else { return };
        let now = ctx.monotonic_clock();
        let timeout = self.cluster.params.broker_session_timeout.duration();
        for (broker, state) in metadata.brokers.clone() {
            // A new active controller grants every broker a whole session.
            let last_heard = self.active_controller.last_heartbeats.entry(broker).or_insert(now);
            if state.is_fenced || now - *last_heard < timeout {
                continue;
            }
            // Do not repeat the proposal while it commits.
            *last_heard = now;
            ctx.reached("broker-fenced");
            ctx.note(|| format!("fences {broker}, whose session has expired"));
            let state = BrokerState { is_fenced: true, ..state };
            self.groups.propose(ctx, QUORUM, &MetadataRecord::BrokerChange { broker, state });
        }
    }

    /// Logs a leader's proposal. The state machine checks it when it commits.
    pub(crate) fn on_alter_partition(&mut self, ctx: &mut Ctx<'_>, change: IsrChange) {
        if self.groups.led(QUORUM).is_some() {
            self.groups.propose(ctx, QUORUM, &MetadataRecord::AlterPartition(change));
        }
    }

    /// *Unclean recovery* (KIP-966): the ISR and the ELR are empty, so any replica may have lost
    /// committed records. The controller elects the longest log, which loses the fewest.
    pub(crate) fn on_log_report(&mut self, ctx: &mut Ctx<'_>, broker: NodeId, report: LogReport) {
        let Some(metadata) = self.groups.led(QUORUM) else { return };
        let Some(state) = metadata.partitions.get(&report.partition) else { return };
        let reports = self.active_controller.log_reports.entry(report.partition).or_default();
        reports.insert(broker, report);

        let mut winner = broker;
        for &host in &state.replicas {
            // Wait for all replicas. A missing one may have the only copy of a committed record.
            let Some(other) = reports.get(&host) else { return };
            if !metadata.is_current(host, other) {
                return;
            }
            if other.is_longer_than(&reports[&winner]) {
                winner = host;
            }
        }
        let log_end = |host: &NodeId| (reports[host].last_epoch, reports[host].end);
        let longest = state.replicas.iter().map(log_end).max();
        assert_eq!(Some(log_end(&winner)), longest, "a recovery must choose the longest log");
        ctx.reached("unclean-recovery");
        ctx.note(|| format!("chooses {winner}, which has the longest log of {}", report.partition));
        let record = MetadataRecord::Recover { broker: winner, report: reports[&winner] };
        self.groups.propose(ctx, QUORUM, &record);
    }

    /// Runs after each step of Raft, and sends the newly committed changes to all brokers.
    pub(crate) fn publish_metadata(&mut self, ctx: &mut Ctx<'_>) {
        let Some(metadata) = self.groups.led(QUORUM) else {
            // If this controller becomes active later, old sessions must not count.
            self.active_controller = ActiveController::default();
            return;
        };
        let applied = self.groups.effects();
        let Some((_, first)) = applied.first() else { return };
        let since = first.offset - 1;
        let count = applied.len() as u64;
        assert_eq!(since + count, metadata.offset, "a push covers exactly the new records");
        let changes = metadata.changes_since(since);
        for &broker in &self.cluster.brokers {
            ctx.send(broker, KafkaMessage::Metadata { since, changes: changes.clone() });
        }
        if applied.last().is_some_and(|(_, last)| last.has_more_elections) {
            self.groups.propose(ctx, QUORUM, &MetadataRecord::ElectLeaders);
        }
    }
}
