//! The transaction coordinator: two-phase commit with the log `__transaction_state` (KIP-98).
//!
//! 1. The producer names its partitions, and the coordinator logs them as `Ongoing`.
//! 2. The producer writes to the partitions. Their acknowledgements take the place of votes.
//! 3. On EndTxn, the coordinator logs the outcome as `Prepare`. The transaction is decided when
//!    that record is committed.
//! 4. The coordinator writes a *marker* to each partition, and then logs `Complete`.
//!
//! The log is replicated, so a coordinator's crash blocks nothing: the next leader does step 4.
//! All partitions therefore get the same outcome, but not at the same time. A consumer may see the
//! records in one partition while another still waits for its marker.
//!
//! Two checks of the producer's epoch stop an old instance. The coordinator refuses its requests
//! in steps 1 and 3, so it cannot begin or commit. A partition refuses its batches as soon as a
//! marker or a batch has brought a later epoch (`log/producers.rs`).
//!
//! `client/transactions.rs` has the producer's side, and `log/transactions.rs` the consumers'.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId, VecMap, VecSet};

use super::leader::{Leader, RequestResult};
use crate::kafka::Bug;
use crate::kafka::client::Purpose;
use crate::kafka::log::RecordKey;
use crate::kafka::node::{Ctx, Kafka};
use crate::kafka::record::TransactionPhase::{Complete, Empty, Ongoing, Prepare};
use crate::kafka::record::{
    Epoch, Partition, Payload, ProducerId, ProducerStamp, Record, TransactionState,
};
use crate::kafka::wire::{ErrorCode, Marker, Reply, Request};

/// The volatile state of the transaction coordinator, by producer.
#[derive(Debug, Default)]
pub struct TransactionCoordinator {
    /// The time at which this coordinator first saw each ongoing transaction.
    /// Invariant: it has only producers whose transaction is `Ongoing`.
    start_times: VecMap<NodeId, Duration>,
    /// The number of markers of each decided transaction that are sent, but not acknowledged.
    missing_markers: VecMap<NodeId, usize>,
}

/// A transaction whose `Prepare` record is committed, and whose partitions need their marker.
struct DecidedTransaction {
    marker: Marker,
    partitions: VecSet<u32>,
}

impl Leader<'_> {
    /// A producer has started, or has given up a transaction. It gets a new epoch, which fences
    /// its earlier instances and their requests that are still in flight.
    pub fn init_producer(&mut self, ctx: &mut Ctx<'_>, producer: NodeId) -> RequestResult {
        let state = self.transaction_of(producer);
        match state.phase {
            Empty | Complete { .. } => {
                let epoch = state.epoch + 1;
                let state = TransactionState { epoch, phase: Empty, partitions: VecSet::new() };
                self.log_transaction(ctx, producer, state)?;
                Ok(Reply::Epoch(epoch))
            }
            // The earlier transaction must end first. The producer retries until it is complete.
            Ongoing => {
                self.abort_and_fence(ctx, producer)?;
                Err(ErrorCode::ConcurrentTransactions.into())
            }
            Prepare { .. } => Err(ErrorCode::ConcurrentTransactions.into()),
        }
    }

    /// Step 1. The coordinator must know a partition before the producer writes to it. Otherwise
    /// an abort would leave that partition without a marker, and its consumers would wait forever.
    pub fn add_partitions(
        &mut self,
        ctx: &mut Ctx<'_>,
        producer: NodeId,
        epoch: Epoch,
        partitions: VecSet<u32>,
    ) -> RequestResult {
        let mut state = self.transaction_of(producer);
        if epoch != state.epoch {
            return Err(ErrorCode::ProducerFenced.into());
        }
        // A marker of the previous transaction would also end the new one.
        if matches!(state.phase, Prepare { .. }) {
            return Err(ErrorCode::ConcurrentTransactions.into());
        }
        if state.phase != Ongoing {
            let has_start_time = self.leadership.transactions.start_times.contains_key(&producer);
            assert!(!has_start_time, "a new transaction does not inherit a start time");
        }
        state.phase = Ongoing;
        state.partitions.extend(partitions);
        self.log_transaction(ctx, producer, state)?;
        Ok(Reply::Epoch(epoch))
    }

    /// Step 3. The producer asks to commit or abort.
    pub fn end_transaction(
        &mut self,
        ctx: &mut Ctx<'_>,
        producer: NodeId,
        epoch: Epoch,
        commits: bool,
    ) -> RequestResult {
        // The request names no transaction, only an epoch. With `transaction_version: 1`,
        // transactions share an epoch, so a late copy of the request ends the *next* transaction
        // (KAFKA-17754). In version 2, the end of each transaction raises the epoch (KIP-890).
        let next_epoch = if self.params.has_epoch_per_transaction() { epoch + 1 } else { epoch };
        let mut state = self.transaction_of(producer);
        if state.phase == Ongoing && state.epoch == epoch {
            state.epoch = next_epoch;
            state.phase = Prepare { commits };
            self.log_transaction(ctx, producer, state)?;
            return Ok(Reply::Epoch(next_epoch));
        }

        // Otherwise the request succeeds only if it repeats the one that ended the transaction.
        if state.epoch != next_epoch {
            return Err(ErrorCode::ProducerFenced.into());
        }
        let has_same_outcome = [Prepare { commits }, Complete { commits }].contains(&state.phase);
        if !has_same_outcome {
            return Err(ErrorCode::InvalidTxnState.into());
        }
        Ok(Reply::Epoch(next_epoch))
    }

    /// An open transaction holds up the consumers of its partitions, so it must not outlast
    /// `transaction_timeout`. Its producer may have crashed.
    pub fn abort_expired_transactions(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let now = ctx.monotonic_clock();
        let mut expired = Vec::new();
        for record in self.log.latest.values() {
            if let Payload::Transaction { producer, state } = &record.payload
                && state.phase == Ongoing
            {
                let start_times = &mut self.leadership.transactions.start_times;
                let start = *start_times.entry(*producer).or_insert(now);
                if now - start >= self.params.transaction_timeout.duration() {
                    expired.push(*producer);
                }
            }
        }
        for producer in expired {
            self.abort_and_fence(ctx, producer)?;
        }
        Ok(())
    }

    /// Aborts without the producer's request. The producer may still be writing, so the coordinator
    /// raises its epoch. The markers carry that epoch to the partitions.
    fn abort_and_fence(&mut self, ctx: &mut Ctx<'_>, producer: NodeId) -> DiskResult {
        let mut state = self.transaction_of(producer);
        assert_eq!(state.phase, Ongoing, "a decided transaction must keep its outcome");
        ctx.reached("producer-fenced");
        state.epoch += 1;
        state.phase = Prepare { commits: false };
        self.log_transaction(ctx, producer, state)
    }

    /// The decided transactions whose markers have not been sent. The caller must send them.
    fn take_decided_transactions(&mut self) -> Vec<DecidedTransaction> {
        let missing_markers = &mut self.leadership.transactions.missing_markers;
        let mut decided = Vec::new();
        for record in self.log.latest.values() {
            let Payload::Transaction { producer, state } = &record.payload else { continue };
            let Prepare { commits } = state.phase else { continue };
            // Wait until the `Prepare` record is committed. Otherwise the next coordinator may lack
            // it, and decide the opposite.
            let is_committed = record.offset < self.log.high_watermark;
            if is_committed && !missing_markers.contains_key(producer) {
                missing_markers.insert(*producer, state.partitions.len());
                let marker = Marker { producer: *producer, epoch: state.epoch, commits };
                decided.push(DecidedTransaction { marker, partitions: state.partitions.clone() });
            }
        }
        decided
    }

    /// A partition has committed its marker. After the last one, the producer may begin again.
    fn count_marker(&mut self, ctx: &mut Ctx<'_>, producer: NodeId) -> DiskResult {
        let TransactionState { epoch, phase, .. } = self.transaction_of(producer);
        let missing_markers = &mut self.leadership.transactions.missing_markers;
        let Some(missing) = missing_markers.get_mut(&producer) else { return Ok(()) };
        *missing -= 1;
        if *missing == 0
            && let Prepare { commits } = phase
        {
            missing_markers.remove(&producer);
            let phase = Complete { commits };
            let state = TransactionState { epoch, phase, partitions: VecSet::new() };
            self.log_transaction(ctx, producer, state)?;
        }
        Ok(())
    }

    fn transaction_of(&self, producer: NodeId) -> TransactionState {
        match self.log.latest.get(&RecordKey::Transaction(producer)) {
            Some(Record { payload: Payload::Transaction { state, .. }, .. }) => state.clone(),
            _ => TransactionState::default(),
        }
    }

    fn log_transaction(
        &mut self,
        ctx: &mut Ctx<'_>,
        producer: NodeId,
        state: TransactionState,
    ) -> DiskResult {
        let previous = self.transaction_of(producer);
        let ends_epoch =
            self.params.has_epoch_per_transaction() && matches!(state.phase, Prepare { .. });
        if state.phase == Empty || ends_epoch {
            assert!(state.epoch > previous.epoch, "late requests must not match the new epoch");
        }
        let payload = Payload::Transaction { producer, state };
        ctx.note(|| format!("logs that the {payload}"));
        planted!(self, TransactionTimerKept => return self.append(ctx, None, vec![payload]));
        self.leadership.transactions.start_times.remove(&producer);
        self.append(ctx, None, vec![payload])
    }

    /// Step 4, at the leader of a partition of the topic.
    pub fn write_marker(&mut self, ctx: &mut Ctx<'_>, marker: Marker) -> RequestResult {
        let known_epoch = self.log.producer_epoch(ProducerId::Transactional(marker.producer));
        planted!(self, LateMarkerAppended if marker.epoch == known_epoch
            => return self.append_marker(ctx, marker));

        // In version 2, a marker has the epoch of the *next* transaction. If the log knows that
        // epoch already, this is a repeated marker, which would end that transaction (KIP-1228).
        let is_repeated = self.params.has_epoch_per_transaction() && marker.epoch == known_epoch;
        if marker.epoch < known_epoch || is_repeated {
            return Ok(Reply::Done);
        }
        self.append_marker(ctx, marker)
    }

    fn append_marker(&mut self, ctx: &mut Ctx<'_>, marker: Marker) -> RequestResult {
        let id = ProducerId::Transactional(marker.producer);
        let stamp = ProducerStamp { id, epoch: marker.epoch, sequence: 0 };
        self.append(ctx, Some(stamp), vec![Payload::Marker { commits: marker.commits }])?;
        Ok(Reply::Done)
    }
}

impl Kafka {
    fn transaction_coordinator(&mut self) -> Option<Leader<'_>> {
        self.replicas.get_mut(&Partition::TransactionState)?.as_leader(&self.cluster.params)
    }

    /// Step 4, at the coordinator. The outcome is final, so the requests have no deadline.
    pub(crate) fn send_markers(&mut self, ctx: &mut Ctx<'_>) {
        let Some(mut coordinator) = self.transaction_coordinator() else { return };
        let coordinator_epoch = coordinator.state.leader_epoch;
        for DecidedTransaction { marker, partitions } in coordinator.take_decided_transactions() {
            for partition in partitions {
                let request = Request::WriteTxnMarkers(marker);
                let purpose = Purpose::Marker { producer: marker.producer, coordinator_epoch };
                self.call(ctx, Partition::Topic(partition), request, purpose, None);
            }
        }
    }

    /// Whether `__transaction_state` is still in this leader epoch, as far as this broker knows.
    pub(crate) fn is_coordinator_epoch(&self, epoch: Epoch) -> bool {
        let replica = self.replicas.get(&Partition::TransactionState);
        replica.is_some_and(|replica| replica.state.leader_epoch == epoch)
    }

    /// A partition has acknowledged the marker of this producer's transaction.
    pub(crate) fn on_marker_written(&mut self, ctx: &mut Ctx<'_>, producer: NodeId) -> DiskResult {
        self.touched.insert(Partition::TransactionState);
        if let Some(mut coordinator) = self.transaction_coordinator() {
            coordinator.count_marker(ctx, producer)?;
        }
        Ok(())
    }
}
