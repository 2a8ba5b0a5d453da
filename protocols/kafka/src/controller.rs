//! The controller: a Raft group that decides the leader and the ISR of every partition.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_raft::multi::GroupMachine;
use seedbed_sim::{NodeId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::messages::Offset;
use crate::node::{Ctx, Kafka};
use crate::wire::{Epoch, KafkaMessage, Partition};
use crate::{Bug, KafkaParams};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Metadata {
    /// The number of applied records.
    pub offset: u64,
    pub brokers: VecMap<NodeId, BrokerState>,
    pub partitions: VecMap<Partition, PartitionState>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerState {
    /// 0 until the first registration.
    pub epoch: Epoch,
    pub is_fenced: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PartitionState {
    pub replicas: Vec<NodeId>,
    pub leader: Option<NodeId>,
    pub leader_epoch: Epoch,
    /// The metadata offset of the last change.
    pub partition_epoch: u64,
    pub isr: VecSet<NodeId>,
    /// The eligible leader replicas. Invariant: empty unless the ISR is below its minimum.
    pub elr: VecSet<NodeId>,
}

/// A leader's proposal. It names each broker's epoch, because a restart may have emptied the log
/// that the leader saw (KIP-903).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IsrChange {
    pub partition: Partition,
    pub partition_epoch: u64,
    pub isr: VecMap<NodeId, Epoch>,
}

/// A replica's log, for an unclean recovery.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct LogReport {
    pub partition: Partition,
    pub partition_epoch: u64,
    pub broker_epoch: Epoch,
    /// The last leader epoch in the log, and the log's end.
    pub length: (Epoch, Offset),
}

#[derive(Debug, Serialize, Deserialize)]
pub enum MetadataRecord {
    RegisterBroker {
        broker: NodeId,
        epoch: Epoch,
        is_clean: bool,
    },
    BrokerChange(NodeId, BrokerState),
    AlterPartition(IsrChange),
    /// Continues elections that did not fit into one record.
    ElectLeaders,
    Recover(NodeId, LogReport),
}

#[derive(Clone, Copy, Debug)]
pub struct MetadataChange {
    offset: u64,
    has_more_elections: bool,
}

/// The hosts and settings, which are equal on all hosts.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub brokers: Vec<NodeId>,
    pub controllers: Vec<NodeId>,
    pub params: KafkaParams,
}

impl Cluster {
    /// The replicas of a partition, starting with its first leader.
    pub fn replicas(&self, partition: Partition) -> Vec<NodeId> {
        let first = match partition {
            Partition::Topic(number) => number,
            Partition::ConsumerOffsets => self.params.num_partitions,
            Partition::TransactionState => self.params.num_partitions + 1,
        };
        let count = self.brokers.len().min(self.params.replication_factor as usize);
        (0..count).map(|it| self.brokers[(first as usize + it) % self.brokers.len()]).collect()
    }
}

impl PartitionState {
    pub fn is_below_min_isr(&self, params: &KafkaParams) -> bool {
        self.isr.len() < self.replicas.len().min(params.min_insync_replicas as usize)
    }

    /// Whether no replica is certain to have all committed records.
    pub fn needs_recovery(&self) -> bool {
        self.isr.is_empty() && self.elr.is_empty()
    }

    /// Below the minimum the high watermark stops, so the replicas that leave stay complete.
    fn set_isr(&mut self, isr: VecSet<NodeId>, params: &KafkaParams) {
        self.elr.extend(std::mem::replace(&mut self.isr, isr));
        let is_stopped = self.is_below_min_isr(params);
        self.elr.retain(|host| is_stopped && !self.isr.contains(host));
    }

    fn set_leader(&mut self, leader: Option<NodeId>, params: &KafkaParams) {
        if let Some(leader) = leader.filter(|it| !self.isr.contains(it)) {
            if !self.elr.contains(&leader) {
                // After an unclean election, only the new leader's log counts.
                (self.isr, self.elr) = Default::default();
            }
            self.set_isr([leader].into(), params);
        }
        (self.leader, self.leader_epoch) = (leader, self.leader_epoch + 1);
    }
}

impl GroupMachine for Metadata {
    type Command = MetadataRecord;
    type Effect = MetadataChange;
    type Options = Cluster;

    fn apply(&mut self, record: MetadataRecord, cluster: &Cluster) -> Option<MetadataChange> {
        let params = &cluster.params;
        self.offset += 1;
        if self.offset == 1 {
            self.create_topics(cluster);
        }
        match record {
            MetadataRecord::RegisterBroker { broker, epoch, is_clean } => {
                let previous = self.brokers[&broker].epoch;
                if epoch > previous {
                    self.brokers.insert(broker, BrokerState { epoch, is_fenced: false });
                }
                if epoch > previous && previous > 0 {
                    self.demote(broker, is_clean, is_clean, params);
                }
            }
            MetadataRecord::BrokerChange(broker, state) => {
                if self.brokers[&broker].epoch == state.epoch {
                    self.brokers.insert(broker, state);
                    if state.is_fenced {
                        self.demote(broker, false, true, params);
                    }
                }
            }
            MetadataRecord::AlterPartition(change) => self.alter_partition(&change, params),
            MetadataRecord::ElectLeaders => {}
            MetadataRecord::Recover(broker, report) => {
                if self.is_current(broker, &report)
                    && let Some(state) = self.partitions.get_mut(&report.partition)
                {
                    state.set_leader(Some(broker), params);
                    state.partition_epoch = self.offset;
                }
            }
        }
        Some(MetadataChange { offset: self.offset, has_more_elections: self.elect(params) })
    }
}

impl Metadata {
    fn create_topics(&mut self, cluster: &Cluster) {
        self.brokers = cluster.brokers.iter().map(|host| (*host, BrokerState::default())).collect();
        let internal = [Partition::ConsumerOffsets, Partition::TransactionState];
        for partition in (0..cluster.params.num_partitions).map(Partition::Topic).chain(internal) {
            let replicas = cluster.replicas(partition);
            let (leader, isr) = (replicas.first().copied(), replicas.iter().copied().collect());
            let (leader_epoch, partition_epoch, elr) = (1, 1, VecSet::new());
            let state =
                PartitionState { replicas, leader, leader_epoch, partition_epoch, isr, elr };
            self.partitions.insert(partition, state);
        }
    }

    /// Ends the broker's leaderships after it has restarted or been fenced.
    fn demote(&mut self, broker: NodeId, is_in_sync: bool, has_log: bool, params: &KafkaParams) {
        for state in self.partitions.values_mut().filter(|it| it.replicas.contains(&broker)) {
            state.partition_epoch = self.offset;
            if state.leader == Some(broker) {
                state.set_leader(None, params);
            }
            planted!(in params.bug, LastReplicaStanding if *state.isr == [broker] => continue);
            if !is_in_sync {
                state.set_isr(
                    state.isr.iter().copied().filter(|it| *it != broker).collect(),
                    params,
                );
            }
            if !has_log {
                state.elr.remove(&broker);
            }
        }
    }

    pub fn is_active(&self, broker: NodeId, epoch: Epoch) -> bool {
        self.brokers.get(&broker) == Some(&BrokerState { epoch, is_fenced: false })
    }

    fn is_current(&self, broker: NodeId, report: &LogReport) -> bool {
        self.partitions[&report.partition].partition_epoch == report.partition_epoch
            && self.is_active(broker, report.broker_epoch)
    }

    /// A rejection also raises the partition epoch, so a late copy of the proposal cannot succeed.
    fn alter_partition(&mut self, change: &IsrChange, params: &KafkaParams) {
        let state = &self.partitions[&change.partition];
        let is_eligible = change
            .isr
            .iter()
            .all(|(host, at)| state.isr.contains(host) || self.is_active(*host, *at));
        let state = self.partitions.get_mut(&change.partition);
        if let Some(state) = state.filter(|it| it.partition_epoch == change.partition_epoch) {
            state.partition_epoch = self.offset;
            if is_eligible {
                state.set_isr(change.isr.keys().copied().collect(), params);
            }
        }
    }

    /// Elects leaders for partitions that have none. Returns whether more can be elected.
    fn elect(&mut self, params: &KafkaParams) -> bool {
        let mut room = params.controller_max_records_per_batch;
        let is_unclean = params.unclean_leader_election_enable;
        planted!(in params.bug, ElectsAnyReplica => let is_unclean = true);
        for state in self.partitions.values_mut().filter(|state| state.leader.is_none()) {
            let live = |among: &[NodeId]| {
                let mut replicas = state.replicas.iter().copied();
                replicas.find(|host| among.contains(host) && !self.brokers[host].is_fenced)
            };
            let any = live(&state.replicas).filter(|_| is_unclean);
            let Some(leader) = live(&state.isr).or(live(&state.elr)).or(any) else { continue };
            if room == 0 {
                return true;
            }
            room -= 1;
            state.set_leader(Some(leader), params);
            state.partition_epoch = self.offset;
        }
        false
    }

    fn changes_since(&self, offset: u64) -> KafkaMessage {
        let changed = self.partitions.iter().filter(|(_, state)| state.partition_epoch > offset);
        let partitions = changed.map(|(partition, state)| (*partition, state.clone())).collect();
        let brokers = self.brokers.clone();
        KafkaMessage::Metadata(offset, Metadata { offset: self.offset, brokers, partitions })
    }
}

/// The volatile state of the quorum's leader.
#[derive(Debug, Default)]
pub struct ActiveController {
    /// The time of each broker's last heartbeat.
    sessions: VecMap<NodeId, Duration>,
    logs: VecMap<(Partition, NodeId), LogReport>,
}

impl Kafka {
    pub(crate) fn on_broker_heartbeat(
        &mut self,
        ctx: &mut Ctx<'_>,
        (broker, epoch, is_clean): (NodeId, Epoch, bool),
        metadata_offset: u64,
    ) {
        let Some(metadata) = self.groups.led(0) else { return };
        let known = metadata.brokers.get(&broker).copied().unwrap_or_default();
        if epoch < known.epoch {
            return;
        }
        self.controller.sessions.insert(broker, ctx.monotonic_clock());
        if metadata_offset < metadata.offset {
            ctx.send(broker, metadata.changes_since(metadata_offset));
        }
        if epoch > known.epoch {
            self.groups.propose(
                ctx,
                0,
                &MetadataRecord::RegisterBroker { broker, epoch, is_clean },
            );
        } else if known.is_fenced {
            let state = BrokerState { epoch, is_fenced: false };
            self.groups.propose(ctx, 0, &MetadataRecord::BrokerChange(broker, state));
        }
    }

    /// Elects the longest log once all replicas have reported theirs.
    pub(crate) fn on_log_report(&mut self, ctx: &mut Ctx<'_>, broker: NodeId, report: LogReport) {
        let Some(metadata) = self.groups.led(0) else { return };
        let Some(state) = metadata.partitions.get(&report.partition) else { return };
        self.controller.logs.insert((report.partition, broker), report);
        let mut longest = (broker, report);
        for &host in &state.replicas {
            let other = self.controller.logs.get(&(report.partition, host));
            let Some(other) = other.filter(|it| metadata.is_current(host, it)) else { return };
            if other.length > longest.1.length {
                longest = (host, *other);
            }
        }
        ctx.reached("unclean-recovery");
        self.groups.propose(ctx, 0, &MetadataRecord::Recover(longest.0, longest.1));
    }

    /// Publishes the records that this step has applied.
    pub(crate) fn publish_metadata(&mut self, ctx: &mut Ctx<'_>) {
        let Some(metadata) = self.groups.led(0) else {
            self.controller = ActiveController::default();
            return;
        };
        let effects = self.groups.effects();
        let Some(((_, first), (_, last))) = effects.first().zip(effects.last()) else { return };
        let changes = metadata.changes_since(first.offset - 1);
        self.cluster.brokers.iter().for_each(|broker| ctx.send(*broker, changes.clone()));
        if last.has_more_elections {
            self.groups.propose(ctx, 0, &MetadataRecord::ElectLeaders);
        }
    }

    pub(crate) fn fence_silent_brokers(&mut self, ctx: &mut Ctx<'_>) {
        let Some(metadata) = self.groups.led(0) else { return };
        for (broker, state) in metadata.brokers.clone() {
            let heard = self.controller.sessions.entry(broker).or_insert(ctx.monotonic_clock());
            let timeout = self.cluster.params.broker_session_timeout.duration();
            if !state.is_fenced && ctx.monotonic_clock() - *heard >= timeout {
                *heard = ctx.monotonic_clock();
                ctx.reached("broker-fenced");
                let state = BrokerState { is_fenced: true, ..state };
                self.groups.propose(ctx, 0, &MetadataRecord::BrokerChange(broker, state));
            }
        }
    }
}
