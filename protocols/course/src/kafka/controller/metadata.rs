//! The state machine of the controllers' Raft group: brokers, leaders and in-sync replicas.
//!
//! Raft's leader must win votes to prove that its log is complete. Kafka's leader needs no votes:
//! the metadata already lists the replicas that have every committed record.

use std::fmt;

use seedbed_common::{planted, words};
use seedbed_sim::{NodeId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::Cluster;
use crate::kafka::messages::Offset;
use crate::kafka::record::{Epoch, Partition};
use crate::kafka::{Bug, KafkaParams};
use crate::multi_raft::GroupMachine;

/// The leader epoch with which every partition begins.
pub const FIRST_LEADER_EPOCH: Epoch = 1;

/// The state of the cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Metadata {
    /// The number of applied records. It serves as the version of the metadata.
    pub offset: u64,
    pub brokers: VecMap<NodeId, BrokerState>,
    pub partitions: VecMap<Partition, PartitionState>,
}

/// The registration of a broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerState {
    /// The broker's number of boots, or 0 until its first registration.
    pub epoch: Epoch,
    /// Whether its heartbeats have stopped. A fenced broker cannot lead or join an ISR. Unlike
    /// fencing by an epoch, this ends with the broker's next heartbeat.
    pub is_fenced: bool,
    /// Whether it has asked to stop. It then stays fenced until it registers again (KIP-841).
    pub is_shutting_down: bool,
}

impl BrokerState {
    pub(super) fn active(epoch: Epoch) -> BrokerState {
        BrokerState { epoch, is_fenced: false, is_shutting_down: false }
    }
}

/// The replicas of a partition, and their roles.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PartitionState {
    /// The brokers that store the partition, in the order of preference as leader.
    pub replicas: Vec<NodeId>,
    /// Invariant: the leader is in `isr`.
    pub leader: Option<NodeId>,
    /// Rises with each change of `leader`, also to `None`. A failover therefore adds 2.
    pub leader_epoch: Epoch,
    /// The version of this state: the metadata offset of the last record that concerned it. It
    /// rises with every change, also of the ISR alone.
    pub partition_epoch: u64,
    /// The *in-sync replicas* (ISR). A record is committed when all of them have it. Each of them
    /// therefore has every committed record.
    pub isr: VecSet<NodeId>,
    /// The *eligible leader replicas* (ELR). They have left the ISR, but still have every committed
    /// record. Invariant: empty unless the ISR is below its minimum.
    pub elr: VecSet<NodeId>,
}

/// A partition's leader, as brokers name it to clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CurrentLeader {
    pub host: NodeId,
    pub epoch: Epoch,
}

/// A leader's proposal of a new ISR (AlterPartition, KIP-497).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IsrChange {
    pub partition: Partition,
    /// The version of the partition's state that the leader wants to change.
    pub partition_epoch: u64,
    /// Each member with the broker epoch of its last fetch. Only the epoch of a new member counts.
    pub isr: VecMap<NodeId, Epoch>,
}

/// The end of a replica's log, for an *unclean recovery*: no replica is certain to have every
/// committed record, so the controller compares their logs.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct LogReport {
    pub partition: Partition,
    pub partition_epoch: u64,
    pub broker_epoch: Epoch,
    /// The leader epoch of the log's last batch.
    pub last_epoch: Epoch,
    pub end: Offset,
}

/// An entry of the Raft log.
#[derive(Debug, Serialize, Deserialize)]
pub enum MetadataRecord {
    /// A broker has booted. `is_clean` says that its logs have lost nothing.
    RegisterBroker {
        broker: NodeId,
        epoch: Epoch,
        is_clean: bool,
    },
    /// Fences or unfences a broker, or lets it shut down.
    BrokerChange {
        broker: NodeId,
        state: BrokerState,
    },
    AlterPartition(IsrChange),
    /// Continues the elections that did not fit into the previous record.
    ElectLeaders,
    /// Ends an unclean recovery: this broker has the longest log.
    Recover {
        broker: NodeId,
        report: LogReport,
    },
}

/// The result of applying one record.
#[derive(Clone, Copy, Debug)]
pub struct MetadataChange {
    pub offset: u64,
    pub has_more_elections: bool,
}

/// The reason why a broker loses its leaderships.
#[derive(Clone, Copy, Debug)]
enum Demotion {
    CleanRestart,
    Fenced,
    UncleanRestart,
}

impl GroupMachine for Metadata {
    type Command = MetadataRecord;
    type Effect = MetadataChange;
    type Options = Cluster;

    /// The state may have changed since the record was proposed, so each record is checked here.
    fn apply(&mut self, record: MetadataRecord, cluster: &Cluster) -> Option<MetadataChange> {
        let params = &cluster.params;
        self.offset += 1;
        if self.offset == 1 {
            self.create_topics(cluster);
        }
        match record {
            MetadataRecord::RegisterBroker { broker, epoch, is_clean } => {
                self.register_broker(broker, epoch, is_clean, params);
            }
            MetadataRecord::BrokerChange { broker, state } => {
                self.change_broker(broker, state, params);
            }
            MetadataRecord::AlterPartition(change) => self.alter_partition(&change, params),
            MetadataRecord::ElectLeaders => {}
            MetadataRecord::Recover { broker, report } => self.recover(broker, &report, params),
        }
        // Any record may have removed a leader, or brought a candidate back.
        let has_more_elections = self.elect_leaders(params);
        self.assert_consistent(params);
        Some(MetadataChange { offset: self.offset, has_more_elections })
    }
}

impl Metadata {
    /// Whether the broker is registered with this epoch, and not fenced.
    pub fn is_active(&self, broker: NodeId, epoch: Epoch) -> bool {
        self.brokers.get(&broker) == Some(&BrokerState::active(epoch))
    }

    /// Whether neither the partition nor the broker has changed since the broker's report.
    pub fn is_current(&self, broker: NodeId, report: &LogReport) -> bool {
        self.partitions[&report.partition].partition_epoch == report.partition_epoch
            && self.is_active(broker, report.broker_epoch)
    }

    /// A copy with only the partitions that have changed after `offset`.
    pub fn changes_since(&self, offset: u64) -> Metadata {
        let changed = self.partitions.iter().filter(|(_, state)| state.partition_epoch > offset);
        let partitions = changed.map(|(partition, state)| (*partition, state.clone())).collect();
        Metadata { offset: self.offset, brokers: self.brokers.clone(), partitions }
    }

    /// The leaders of all partitions that have one.
    pub fn leaders(&self) -> VecMap<Partition, CurrentLeader> {
        let partitions = self.partitions.iter();
        partitions.filter_map(|(id, state)| Some((*id, state.current_leader()?))).collect()
    }

    /// Checks the partitions that the last record has changed.
    fn assert_consistent(&self, params: &KafkaParams) {
        for state in self.partitions.values().filter(|state| state.partition_epoch == self.offset) {
            if let Some(leader) = state.leader {
                assert!(state.isr.contains(&leader), "a leader must be in its ISR");
                assert!(!self.brokers[&leader].is_fenced, "a fenced broker must not lead");
            }
            for host in &state.elr {
                assert!(state.is_below_min_isr(params), "only a small ISR has an ELR");
                assert!(!state.isr.contains(host), "the ISR and the ELR must be disjoint");
            }
        }
    }

    /// All logs are empty at first, so all replicas are in sync.
    fn create_topics(&mut self, cluster: &Cluster) {
        self.brokers = cluster.brokers.iter().map(|host| (*host, BrokerState::default())).collect();
        for partition in cluster.partitions() {
            let replicas = cluster.replicas(partition);
            let state = PartitionState {
                leader: replicas.first().copied(),
                leader_epoch: FIRST_LEADER_EPOCH,
                partition_epoch: self.offset,
                isr: replicas.iter().copied().collect(),
                elr: VecSet::new(),
                replicas,
            };
            self.partitions.insert(partition, state);
        }
        let leaders: Vec<NodeId> = self.leaders().values().map(|leader| leader.host).collect();
        cluster.racks.assert_leaders_spread(&leaders);
    }

    fn register_broker(
        &mut self,
        broker: NodeId,
        epoch: Epoch,
        is_clean: bool,
        params: &KafkaParams,
    ) {
        // Each heartbeat proposes the registration until one proposal has committed.
        let previous_epoch = self.brokers[&broker].epoch;
        if epoch <= previous_epoch {
            return;
        }
        self.brokers.insert(broker, BrokerState::active(epoch));

        let has_restarted = previous_epoch > 0;
        if has_restarted {
            let demotion = if is_clean { Demotion::CleanRestart } else { Demotion::UncleanRestart };
            self.demote(broker, demotion, params);
        }
    }

    fn change_broker(&mut self, broker: NodeId, state: BrokerState, params: &KafkaParams) {
        // The broker has registered again since the proposal, or has begun to stop.
        let current = self.brokers[&broker];
        if state.epoch != current.epoch || current.is_shutting_down {
            return;
        }
        self.brokers.insert(broker, state);
        if state.is_fenced {
            self.demote(broker, Demotion::Fenced, params);
        }
    }

    /// Ends the broker's leaderships, and decides whether it may be elected again.
    fn demote(&mut self, broker: NodeId, demotion: Demotion, params: &KafkaParams) {
        for state in self.partitions.values_mut().filter(|state| state.replicas.contains(&broker)) {
            state.partition_epoch = self.offset;
            if state.leader == Some(broker) {
                state.set_leader(None, params);
            }
            planted!(in params.bug, LastReplicaStanding if *state.isr == [broker] => continue);
            match demotion {
                // The broker has all its records, and stays in sync.
                Demotion::CleanRestart => {}
                // The broker is silent or about to stop, so writes must not wait for it.
                Demotion::Fenced => state.remove_from_isr(broker, params),
                // The broker may have lost committed records that it had not synced. It is no
                // candidate until it has caught up, even if it was the last one (KIP-966).
                Demotion::UncleanRestart => {
                    state.remove_from_isr(broker, params);
                    state.elr.remove(&broker);
                }
            }
        }
    }

    /// A leader proposes a new ISR. This is a compare-and-set on the partition epoch (KIP-497).
    fn alter_partition(&mut self, change: &IsrChange, params: &KafkaParams) {
        // Refuse a proposal with an old epoch. Otherwise a deposed leader could remove its
        // successor from the ISR, and commit records without it.
        let state = &self.partitions[&change.partition];
        if change.partition_epoch != state.partition_epoch {
            return;
        }
        // A new member must not have restarted since the leader saw it catch up. It might have lost
        // the records that the leader saw (KIP-903).
        let are_all_eligible = change.isr.iter().all(|(host, broker_epoch)| {
            state.isr.contains(host) || self.is_active(*host, *broker_epoch)
        });

        // A rejection also raises the partition epoch, so a late copy of the proposal fails too.
        let state = self.partitions.get_mut(&change.partition).expect("it was found above");
        state.partition_epoch = self.offset;
        if are_all_eligible {
            state.set_isr(change.isr.keys().copied().collect(), params);
        }
    }

    fn recover(&mut self, broker: NodeId, report: &LogReport, params: &KafkaParams) {
        if self.is_current(broker, report)
            && let Some(state) = self.partitions.get_mut(&report.partition)
        {
            assert!(state.needs_recovery(), "a recovery must not replace a safe candidate");
            state.set_leader(Some(broker), params);
            state.partition_epoch = self.offset;
        }
    }

    /// Elects leaders for the partitions that have none. Returns whether it has stopped early,
    /// because one record may elect only a limited number.
    fn elect_leaders(&mut self, params: &KafkaParams) -> bool {
        let mut elected = 0;
        for state in self.partitions.values_mut().filter(|state| state.leader.is_none()) {
            let Some(leader) = state.choose_leader(&self.brokers, params) else { continue };
            if elected == params.controller_max_records_per_batch {
                return true;
            }
            elected += 1;
            state.set_leader(Some(leader), params);
            state.partition_epoch = self.offset;
        }
        false
    }
}

impl PartitionState {
    pub fn current_leader(&self) -> Option<CurrentLeader> {
        Some(CurrentLeader { host: self.leader?, epoch: self.leader_epoch })
    }

    /// Whether the ISR is too small to commit records.
    pub fn is_below_min_isr(&self, params: &KafkaParams) -> bool {
        let minimum = self.replicas.len().min(params.min_insync_replicas as usize);
        self.isr.len() < minimum
    }

    /// Whether no replica is certain to have all committed records.
    pub fn needs_recovery(&self) -> bool {
        self.isr.is_empty() && self.elr.is_empty()
    }

    /// The rule of the election. It needs no votes and looks at no log, because a record commits
    /// only when every candidate has it (`advance_high_watermark` in `broker/replication.rs`).
    fn choose_leader(
        &self,
        brokers: &VecMap<NodeId, BrokerState>,
        params: &KafkaParams,
    ) -> Option<NodeId> {
        let first_unfenced = |candidates: &[NodeId]| {
            let mut preferred = self.replicas.iter().copied();
            preferred.find(|host| candidates.contains(host) && !brokers[host].is_fenced)
        };
        // A clean election: any member of the ISR or the ELR has every committed record (KIP-966).
        if let Some(leader) = first_unfenced(&self.isr).or_else(|| first_unfenced(&self.elr)) {
            return Some(leader);
        }
        // An unclean election takes any replica, and loses the committed records that it lacks.
        // Without one, the partition is unavailable until a candidate returns.
        planted!(in params.bug, ElectsAnyReplica => return first_unfenced(&self.replicas));
        if params.unclean_leader_election_enable { first_unfenced(&self.replicas) } else { None }
    }

    /// Begins a new leader epoch, with or without a leader.
    fn set_leader(&mut self, leader: Option<NodeId>, params: &KafkaParams) {
        if let Some(leader) = leader
            && !self.isr.contains(&leader)
        {
            // After an unclean election, only the new leader's log counts. The earlier candidates
            // may have other records, and must truncate before they are candidates again.
            let is_unclean = !self.elr.contains(&leader);
            if is_unclean {
                self.isr.clear();
                self.elr.clear();
            }
            self.set_isr([leader].into(), params);
        }
        self.leader = leader;
        self.leader_epoch += 1;
    }

    fn remove_from_isr(&mut self, broker: NodeId, params: &KafkaParams) {
        let mut isr = self.isr.clone();
        isr.remove(&broker);
        self.set_isr(isr, params);
    }

    fn set_isr(&mut self, isr: VecSet<NodeId>, params: &KafkaParams) {
        let previous_isr = std::mem::replace(&mut self.isr, isr);
        if self.is_below_min_isr(params) {
            // The high watermark stops now, so no record commits without the replicas that have
            // just left. They remain eligible to lead (KIP-966).
            self.elr.extend(previous_isr);
            self.elr.retain(|host| !self.isr.contains(host));
        } else {
            // Records commit again, so replicas outside the ISR fall behind.
            self.elr.clear();
        }
    }
}

impl fmt::Display for PartitionState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.leader {
            Some(leader) => write!(f, "leader {leader}")?,
            None => f.write_str("no leader")?,
        }
        write!(f, " in epoch {} with ISR {}", self.leader_epoch, words::bracketed(&self.isr))?;
        if !self.elr.is_empty() {
            write!(f, " and ELR {}", words::bracketed(&self.elr))?;
        }
        Ok(())
    }
}

impl LogReport {
    /// *Longer* is Raft's *more up-to-date*: the last epoch decides first, and then the length.
    pub fn is_longer_than(&self, other: &LogReport) -> bool {
        (self.last_epoch, self.end) > (other.last_epoch, other.end)
    }
}
