//! The transaction coordinator: two-phase commit with the log `__transaction_state`.
//!
//! The producer names its partitions before it writes to them. On EndTxn the coordinator logs the
//! outcome. Once that record is committed, it writes a marker to each partition.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};

use super::leader::{Leader, Served};
use crate::Bug;
use crate::client::Purpose;
use crate::log::RecordKey;
use crate::messages::Offset;
use crate::node::{Ctx, Kafka};
use crate::wire::TransactionPhase::{Complete, Empty, Ongoing, Prepare};
use crate::wire::{
    Epoch, ErrorCode, Partition, Payload, ProducerId, ProducerStamp, Reply, Request,
    TransactionPhase, TransactionState,
};

#[derive(Debug, Default)]
pub struct TransactionCoordinator {
    /// When this coordinator first saw each ongoing transaction.
    begun: VecMap<NodeId, Duration>,
    /// The number of unacknowledged markers of each decided transaction.
    markers: VecMap<NodeId, usize>,
}

impl Leader<'_> {
    fn transaction(&self, producer: NodeId) -> TransactionState {
        match self.log.latest.get(&RecordKey::Transaction(producer)) {
            Some((_, Payload::Transaction(_, state))) => state.clone(),
            _ => TransactionState::default(),
        }
    }

    /// The latest state of each producer, with the offset of its record.
    fn transactions(&self) -> Vec<(Offset, NodeId, TransactionState)> {
        let state = |(offset, payload): &(Offset, Payload)| match payload {
            Payload::Transaction(producer, state) => Some((*offset, *producer, state.clone())),
            _ => None,
        };
        self.log.latest.values().filter_map(state).collect()
    }

    fn log_transaction(
        &mut self,
        ctx: &mut Ctx<'_>,
        (producer, epoch): (NodeId, Epoch),
        phase: TransactionPhase,
        partitions: VecSet<u32>,
    ) -> Served {
        self.own.transactions.begun.remove(&producer);
        let state = TransactionState { epoch, phase, partitions };
        self.append(ctx, None, vec![Payload::Transaction(producer, state)])?;
        Ok(Ok(Reply::Epoch(epoch)))
    }

    /// The higher epoch fences the producer.
    fn abort(&mut self, ctx: &mut Ctx<'_>, producer: NodeId) -> DiskResult {
        let TransactionState { epoch, partitions, .. } = self.transaction(producer);
        ctx.reached("producer-fenced");
        let phase = Prepare { commits: false };
        self.log_transaction(ctx, (producer, epoch + 1), phase, partitions).map(drop)
    }

    pub fn init_producer(&mut self, ctx: &mut Ctx<'_>, producer: NodeId) -> Served {
        let TransactionState { epoch, phase, .. } = self.transaction(producer);
        match phase {
            Ongoing => self.abort(ctx, producer)?,
            Prepare { .. } => {}
            Empty | Complete { .. } => {
                return self.log_transaction(ctx, (producer, epoch + 1), Empty, VecSet::new());
            }
        }
        Ok(Err(ErrorCode::ConcurrentTransactions))
    }

    pub fn add_partitions(
        &mut self,
        ctx: &mut Ctx<'_>,
        (producer, epoch): (NodeId, Epoch),
        mut partitions: VecSet<u32>,
    ) -> Served {
        let state = self.transaction(producer);
        if epoch != state.epoch {
            return Ok(Err(ErrorCode::ProducerFenced));
        } else if matches!(state.phase, Prepare { .. }) {
            return Ok(Err(ErrorCode::ConcurrentTransactions));
        }
        partitions.extend(state.partitions);
        self.log_transaction(ctx, (producer, epoch), Ongoing, partitions)
    }

    pub fn end_txn(
        &mut self,
        ctx: &mut Ctx<'_>,
        (producer, epoch): (NodeId, Epoch),
        commits: bool,
    ) -> Served {
        let (state, next) =
            (self.transaction(producer), epoch + Epoch::from(self.params.bumps_epochs()));
        if state.phase == Ongoing && state.epoch == epoch {
            return self.log_transaction(
                ctx,
                (producer, next),
                Prepare { commits },
                state.partitions,
            );
        }
        let is_retry = [Prepare { commits }, Complete { commits }].contains(&state.phase);
        Ok(match state.epoch == next {
            true if is_retry => Ok(Reply::Epoch(next)),
            true => Err(ErrorCode::InvalidTxnState),
            false => Err(ErrorCode::ProducerFenced),
        })
    }

    /// Runs on the leader of a data partition. In version 2, a marker has the epoch of the next
    /// transaction. It is a repetition if the log already has that epoch.
    pub fn write_marker(
        &mut self,
        ctx: &mut Ctx<'_>,
        (producer, epoch): (NodeId, Epoch),
        commits: bool,
    ) -> Served {
        let (id, is_strict) = (ProducerId::Transactional(producer), self.params.bumps_epochs());
        planted!(in self.params.bug, LateMarkerAppended => let is_strict = false);
        let current = self.log.producers.get(&id).map_or(0, |state| state.epoch);
        if epoch >= current + Epoch::from(is_strict) {
            let stamp = ProducerStamp { id, epoch, sequence: 0 };
            self.append(ctx, Some(stamp), vec![Payload::Marker { commits }])?;
        }
        Ok(Ok(Reply::Done))
    }

    pub fn abort_old_transactions(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        for (_, producer, _) in self.transactions().into_iter().filter(|it| it.2.phase == Ongoing) {
            let begun =
                *self.own.transactions.begun.entry(producer).or_insert(ctx.monotonic_clock());
            if ctx.monotonic_clock() - begun >= self.params.transaction_timeout.duration() {
                self.abort(ctx, producer)?;
            }
        }
        Ok(())
    }
}

impl Kafka {
    fn coordinator(&mut self) -> Option<Leader<'_>> {
        self.replicas.get_mut(&Partition::TransactionState)?.as_leader(&self.cluster.params)
    }

    /// Starts the second phase of each transaction whose outcome is committed.
    pub(crate) fn send_markers(&mut self, ctx: &mut Ctx<'_>) {
        let Some(leader) = self.coordinator() else { return };
        let (leader_epoch, mut requests) = (leader.state.leader_epoch, Vec::new());
        for (offset, producer, state) in leader.transactions() {
            let (markers, epoch) = (&mut leader.own.transactions.markers, state.epoch);
            if let Prepare { commits } = state.phase
                && offset < leader.log.high_watermark
                && !markers.contains_key(&producer)
            {
                markers.insert(producer, state.partitions.len());
                for partition in state.partitions {
                    let request = Request::WriteTxnMarkers { producer, epoch, commits };
                    requests.push((Partition::Topic(partition), request, producer));
                }
            }
        }
        for (partition, request, producer) in requests {
            self.call(ctx, partition, request, Purpose::Marker { producer, leader_epoch }, None);
        }
    }

    pub(crate) fn coordinates_in(&self, leader_epoch: Epoch) -> bool {
        let replica = self.replicas.get(&Partition::TransactionState);
        replica.is_some_and(|replica| replica.state.leader_epoch == leader_epoch)
    }

    pub(crate) fn on_marker_written(&mut self, ctx: &mut Ctx<'_>, producer: NodeId) -> DiskResult {
        self.touched.insert(Partition::TransactionState);
        let Some(mut leader) = self.coordinator() else { return Ok(()) };
        let TransactionState { epoch, phase, .. } = leader.transaction(producer);
        let markers = &mut leader.own.transactions.markers;
        match (markers.remove(&producer), phase) {
            (Some(1), Prepare { commits }) => {
                let phase = Complete { commits };
                return leader
                    .log_transaction(ctx, (producer, epoch), phase, VecSet::new())
                    .map(drop);
            }
            (missing, _) => markers.extend(missing.map(|missing| (producer, missing - 1))),
        }
        Ok(())
    }
}
