//! A broker: it follows the controller's metadata, and serves the partitions that it leads.

mod group;
mod leader;
mod transactions;

use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::{DiskResult, NodeId};
use serde::Serialize;

use crate::controller::{LogReport, Metadata, PartitionState};
use crate::log::PartitionLog;
use crate::node::{Ctx, Kafka, KafkaTimer};
use crate::wire::{
    Batch, ErrorCode, FetchRequest, FetchResult, KafkaMessage, Partition, Reply, Request,
};
use crate::{Bug, KafkaParams};
use leader::Leader;
pub use leader::Leadership;

/// The sender and the correlation id of a request.
pub type Caller = (NodeId, u64);

/// One broker's replica of a partition.
#[derive(Debug, Serialize)]
pub struct Replica {
    pub log: PartitionLog,
    pub state: PartitionState,
    #[serde(skip)]
    pub leadership: Option<Box<Leadership>>,
    /// The id of the follower's last fetch, and the time at which it fetches again.
    #[serde(skip)]
    fetch: (u64, Duration),
    /// The number of records since the last sync.
    #[serde(skip)]
    unflushed: usize,
}

/// Sends a message that may reveal or acknowledge records.
fn send(ctx: &mut Ctx<'_>, to: NodeId, message: KafkaMessage, params: &KafkaParams) {
    if params.always_syncs() {
        ctx.sync();
    }
    ctx.send(to, message);
}

fn respond(
    ctx: &mut Ctx<'_>,
    (to, id): Caller,
    (partition, current_leader): (Partition, Option<NodeId>),
    result: Result<Reply, ErrorCode>,
    params: &KafkaParams,
) {
    send(ctx, to, KafkaMessage::Response { id, partition, current_leader, result }, params);
}

fn append(
    ctx: &mut Ctx<'_>,
    (log, unflushed): (&mut PartitionLog, &mut usize),
    (batches, start): (Vec<Batch>, u64),
    params: &KafkaParams,
) -> DiskResult {
    batches.iter().for_each(|batch| *unflushed += batch.records.len());
    log.append(&mut ctx.disk(), batches, start)?;
    if params.log_flush_interval_messages.is_some_and(|limit| *unflushed >= limit as usize) {
        *unflushed = 0;
        ctx.sync();
    }
    Ok(())
}

impl Replica {
    fn as_leader<'a>(&'a mut self, params: &'a KafkaParams) -> Option<Leader<'a>> {
        let Replica { log, state, leadership, unflushed, .. } = self;
        Some(Leader { log, state, own: leadership.as_mut()?, unflushed, params })
    }

    fn set_state(
        &mut self,
        ctx: &mut Ctx<'_>,
        state: &PartitionState,
        params: &KafkaParams,
    ) -> DiskResult {
        let previous = std::mem::replace(&mut self.state, state.clone());
        if state.leader_epoch != previous.leader_epoch {
            if let Some(mut leader) = self.as_leader(params) {
                leader.fail_delayed(ctx, ErrorCode::NotLeaderOrFollower);
            }
            let leads = state.leader == Some(ctx.me());
            planted!(in params.bug, TruncatesToHighWatermark if !leads || previous.leader_epoch == 0
                => self.log.truncate(&mut ctx.disk(), self.log.high_watermark)?);
            planted!(in params.bug, ProducersForgotten if leads => self.log.producers.clear());
            self.leadership = leads.then(|| Box::new(Leadership::new(ctx, &self.log, state)));
            self.send_fetch(ctx, params);
        }
        if let Some(mut leader) = self.as_leader(params) {
            leader.on_partition_change(ctx);
        }
        Ok(())
    }

    /// Also invalidates the response to the previous fetch.
    fn send_fetch(&mut self, ctx: &mut Ctx<'_>, params: &KafkaParams) {
        let timeout = params.replica_fetch_wait_max.duration() + params.request_timeout.duration();
        self.fetch = (self.fetch.0 + 1, ctx.monotonic_clock() + timeout);
        let Some(leader) = self.state.leader.filter(|leader| *leader != ctx.me()) else { return };
        let fetch = FetchRequest {
            id: self.fetch.0,
            broker_epoch: ctx.incarnation(),
            leader_epoch: self.state.leader_epoch,
            offset: self.log.end(),
            last_fetched_epoch: self.log.last_epoch(),
        };
        send(ctx, leader, KafkaMessage::Fetch(self.log.partition, fetch), params);
    }

    pub fn on_fetch_response(
        &mut self,
        ctx: &mut Ctx<'_>,
        id: u64,
        result: FetchResult,
        params: &KafkaParams,
    ) -> DiskResult {
        if id != self.fetch.0 {
            return Ok(());
        }
        match result {
            FetchResult::Batches { batches, high_watermark, log_start } => {
                if !batches.is_empty() {
                    append(
                        ctx,
                        (&mut self.log, &mut self.unflushed),
                        (batches, log_start),
                        params,
                    )?;
                }
                self.log.commit(high_watermark);
            }
            FetchResult::DivergingEpoch { epoch, end, high_watermark } => {
                planted!(in params.bug, WatermarkBeforeTruncation if self.log.commit(high_watermark)
                    => return Ok(()));
                ctx.reached("log-truncated");
                let end = end.min(self.log.end_of_epoch(epoch).1);
                self.log.truncate(&mut ctx.disk(), end)?;
            }
            FetchResult::Error(_) => {
                self.fetch.1 = ctx.monotonic_clock();
                return Ok(());
            }
        }
        self.send_fetch(ctx, params);
        Ok(())
    }
}

impl Kafka {
    pub(crate) fn send_heartbeat(&self, ctx: &mut Ctx<'_>) {
        let params = &self.cluster.params;
        let interval = if self.is_registered {
            params.broker_heartbeat_interval
        } else {
            params.retry_backoff
        };
        ctx.set_timer(KafkaTimer::Heartbeat, interval.duration());
        let (broker_epoch, mut logs) = (ctx.incarnation(), Vec::new());
        for Replica { log, state, .. } in self.replicas.values() {
            logs.extend(state.needs_recovery().then(|| LogReport {
                partition: log.partition,
                partition_epoch: state.partition_epoch,
                broker_epoch,
                length: (log.last_epoch(), log.end()),
            }));
        }
        let (is_clean, metadata_offset) = (params.always_syncs(), self.image.offset);
        let message =
            KafkaMessage::BrokerHeartbeat { broker_epoch, is_clean, metadata_offset, logs };
        self.cluster.controllers.iter().for_each(|host| ctx.send(*host, message.clone()));
    }

    pub(crate) fn on_metadata(
        &mut self,
        ctx: &mut Ctx<'_>,
        since: u64,
        changes: Metadata,
    ) -> DiskResult {
        if !(since..changes.offset).contains(&self.image.offset) {
            return Ok(());
        }
        let Metadata { offset, brokers, partitions: mut changed } = changes;
        changed.retain(|_, state| state.partition_epoch > self.image.offset);
        (self.image.offset, self.image.brokers) = (offset, brokers);
        self.image.partitions.extend(changed.clone());
        if !self.is_registered {
            self.is_registered = self.image.brokers[&ctx.me()].epoch == ctx.incarnation();
            changed =
                if self.is_registered { self.image.partitions.clone() } else { <_>::default() };
        }
        let (me, params) = (ctx.me(), &self.cluster.params);
        for (partition, state) in changed.iter().filter(|(_, it)| it.replicas.contains(&me)) {
            if !self.replicas.contains_key(partition) {
                let log = PartitionLog::open(&mut ctx.disk(), *partition, params.bug)?;
                let fetch = (u64::from(ctx.incarnation()) << 32, Duration::ZERO);
                let (state, leadership, unflushed) = Default::default();
                self.replicas
                    .insert(*partition, Replica { log, state, leadership, fetch, unflushed });
            }
            self.touched.insert(*partition);
            let Some(replica) = self.replicas.get_mut(partition) else { continue };
            replica.set_state(ctx, state, params)?;
        }
        Ok(())
    }

    pub(crate) fn on_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        partition: Partition,
        fetch: FetchRequest,
    ) {
        let replica = self.replicas.get_mut(&partition);
        let Some(mut leader) = replica.and_then(|it| it.as_leader(&self.cluster.params)) else {
            let error = FetchResult::Error(ErrorCode::NotLeaderOrFollower);
            return ctx.send(from, KafkaMessage::FetchResponse(partition, fetch.id, error));
        };
        self.touched.insert(partition);
        leader.on_fetch(ctx, from, fetch);
        if self.image.is_active(from, fetch.broker_epoch) {
            leader.expand_isr(ctx, from, &self.cluster.controllers);
        }
        if partition == Partition::TransactionState {
            self.send_markers(ctx);
        }
    }

    pub(crate) fn serve(
        &mut self,
        ctx: &mut Ctx<'_>,
        caller: Caller,
        partition: Partition,
        request: Request,
    ) -> DiskResult {
        let params = &self.cluster.params;
        let replica = self.replicas.get_mut(&partition);
        let Some(mut leader) = replica.and_then(|it| it.as_leader(params)) else {
            let hint = self.image.partitions.get(&partition).and_then(|state| state.leader);
            let error = match partition {
                Partition::Topic(_) => ErrorCode::NotLeaderOrFollower,
                _ => ErrorCode::NotCoordinator,
            };
            respond(ctx, caller, (partition, hint), Err(error), params);
            return Ok(());
        };
        self.touched.insert(partition);
        leader.serve(ctx, caller, request)?;
        if partition == Partition::TransactionState {
            self.send_markers(ctx);
        }
        Ok(())
    }

    pub(crate) fn tick_broker(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let params = &self.cluster.params;
        for (partition, replica) in &mut self.replicas {
            if let Some(mut leader) = replica.as_leader(params) {
                leader.tick(ctx, &self.cluster.controllers);
                match partition {
                    Partition::Topic(_) => continue,
                    Partition::ConsumerOffsets => leader.expire_members(ctx),
                    Partition::TransactionState => leader.abort_old_transactions(ctx)?,
                }
                self.touched.insert(*partition);
            } else if ctx.monotonic_clock() >= replica.fetch.1 {
                replica.send_fetch(ctx, params);
            }
        }
        self.send_markers(ctx);
        Ok(())
    }
}
