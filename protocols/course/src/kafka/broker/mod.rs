//! A broker: it follows the controller's metadata, and keeps a replica of each of its partitions.
//!
//! | file | content |
//! |---|---|
//! | `replica.rs` | changes of role, and the follower: it fetches and truncates |
//! | `leader.rs` | the leader's service to clients: appends, reads and acknowledgements |
//! | `replication.rs` | the leader's service to followers: fetches, the high watermark, the ISR |
//! | `group.rs` | the leader of `__consumer_offsets` as group coordinator |
//! | `transactions.rs` | the leader of `__transaction_state` as transaction coordinator |
//! | `shutdown.rs` | a graceful stop: the handover of leaderships, and the clean shutdown |

mod group;
mod leader;
mod replica;
mod replication;
mod shutdown;
mod transactions;

use seedbed_sim::{DiskResult, NodeId, VecMap};

use crate::kafka::KafkaParams;
use crate::kafka::controller::{LogReport, Metadata, PartitionState};
use crate::kafka::node::{Ctx, Kafka, KafkaTimer};
use crate::kafka::record::{Epoch, Partition};
use crate::kafka::wire::{
    BrokerHeartbeat, ErrorCode, FetchRequest, FetchResult, KafkaMessage, Request, Response,
};
pub use replica::Replica;
pub use shutdown::{ShutdownPhase, was_shutdown_clean};

/// The origin of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Caller {
    pub host: NodeId,
    /// Rises with every request of the host, even across restarts.
    pub correlation_id: u64,
    /// The epoch of the leader that the caller expects.
    pub leader_epoch: Epoch,
}

/// Sends a message that may reveal or acknowledge records. With `log_flush_interval_messages: 1`,
/// the message waits for a sync of the disk. By default, it leaves at once.
fn send_after_flush(ctx: &mut Ctx<'_>, to: NodeId, message: KafkaMessage, params: &KafkaParams) {
    if params.always_syncs() {
        ctx.sync();
    }
    ctx.send(to, message);
}

impl Kafka {
    /// The heartbeat goes to all controllers, because the broker does not know the active one.
    pub(crate) fn send_heartbeat(&self, ctx: &mut Ctx<'_>) {
        let params = &self.cluster.params;
        let wants_shutdown = self.shutdown != ShutdownPhase::Running;
        // A broker that waits for the controller's decision repeats its request sooner.
        let interval = if self.is_registered && !wants_shutdown {
            params.broker_heartbeat_interval
        } else {
            params.retry_backoff
        };
        ctx.set_timer(KafkaTimer::Heartbeat, interval.duration());

        let broker_epoch = ctx.incarnation();
        let mut logs = Vec::new();
        for Replica { log, state, .. } in self.replicas.values() {
            if state.needs_recovery() {
                logs.push(LogReport {
                    partition: log.partition,
                    partition_epoch: state.partition_epoch,
                    broker_epoch,
                    last_epoch: log.last_epoch(),
                    end: log.end(),
                });
            }
        }
        let heartbeat = BrokerHeartbeat {
            broker_epoch,
            // Any crash may have been a power failure. It is clean only if all writes were synced.
            is_clean: self.was_shutdown_clean || params.always_syncs(),
            wants_shutdown,
            metadata_offset: self.metadata.offset,
            logs,
        };
        for &controller in &self.cluster.controllers {
            ctx.send(controller, KafkaMessage::BrokerHeartbeat(heartbeat.clone()));
        }
    }

    /// The controller has sent the changes after the metadata offset `since`.
    pub(crate) fn on_metadata(
        &mut self,
        ctx: &mut Ctx<'_>,
        since: u64,
        changes: Metadata,
    ) -> DiskResult {
        // After a gap, the next heartbeat makes the controller send the missing changes.
        let known_offset = self.metadata.offset;
        let leaves_gap = since > known_offset;
        let is_outdated = changes.offset <= known_offset;
        if leaves_gap || is_outdated || self.shutdown == ShutdownPhase::Closing {
            return Ok(());
        }
        let mut changed = changes.partitions;
        changed.retain(|_, state| state.partition_epoch > known_offset);
        self.metadata.offset = changes.offset;
        self.metadata.brokers = changes.brokers;
        self.metadata.partitions.extend(changed.clone());
        if self.is_registered {
            return self.update_replicas(ctx, changed);
        }

        // A restarted broker takes no role from metadata that precedes its registration. That
        // metadata may still name it as leader, although its log has lost records.
        self.is_registered = self.metadata.brokers[&ctx.me()].epoch == ctx.incarnation();
        if self.is_registered {
            self.update_replicas(ctx, self.metadata.partitions.clone())?;
        }
        Ok(())
    }

    fn update_replicas(
        &mut self,
        ctx: &mut Ctx<'_>,
        states: VecMap<Partition, PartitionState>,
    ) -> DiskResult {
        assert!(self.is_registered, "a broker must register before it takes a role");
        let params = &self.cluster.params;
        for (partition, state) in states {
            if !state.replicas.contains(&ctx.me()) {
                continue;
            }
            if !self.replicas.contains_key(&partition) {
                self.replicas.insert(partition, Replica::open(ctx, partition, params)?);
            }
            self.touched.insert(partition);
            let replica = self.replicas.get_mut(&partition).expect("it was just opened");
            replica.on_partition_state(ctx, state, params)?;
        }
        Ok(())
    }

    /// A follower asks for records.
    pub(crate) fn on_fetch(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        partition: Partition,
        fetch: FetchRequest,
    ) {
        let params = &self.cluster.params;
        let replica = self.replicas.get_mut(&partition);
        let Some(mut leader) = replica.and_then(|replica| replica.as_leader(params)) else {
            let result = FetchResult::Error(ErrorCode::NotLeaderOrFollower);
            ctx.send(from, KafkaMessage::FetchResponse { partition, id: fetch.id, result });
            return;
        };
        self.touched.insert(partition);
        leader.on_fetch(ctx, from, fetch);

        // The controller would not admit a fenced or restarted broker to the ISR.
        if self.metadata.is_active(from, fetch.broker_epoch) {
            leader.expand_isr(ctx, from, &self.cluster.controllers);
        }
        // The fetch may have committed the outcome of a transaction.
        if partition == Partition::TransactionState {
            self.send_markers(ctx);
        }
    }

    /// A client or a transaction coordinator has sent a request. Only the leader serves it.
    pub(crate) fn serve(
        &mut self,
        ctx: &mut Ctx<'_>,
        caller: Caller,
        partition: Partition,
        request: Request,
    ) -> DiskResult {
        let params = &self.cluster.params;
        let replica = self.replicas.get_mut(&partition);
        let Some(mut leader) = replica.and_then(|replica| replica.as_leader(params)) else {
            self.redirect(ctx, caller, partition);
            return Ok(());
        };
        self.touched.insert(partition);
        leader.serve(ctx, caller, request)?;

        // A leader that is the whole ISR commits the outcome of a transaction at once.
        if partition == Partition::TransactionState {
            self.send_markers(ctx);
        }
        Ok(())
    }

    /// Refuses a request, and names the leader that this broker knows (KIP-951).
    fn redirect(&self, ctx: &mut Ctx<'_>, caller: Caller, partition: Partition) {
        let error = if partition.is_internal() {
            ErrorCode::NotCoordinator
        } else {
            ErrorCode::NotLeaderOrFollower
        };
        let state = self.metadata.partitions.get(&partition);
        let response = Response {
            id: caller.correlation_id,
            partition,
            current_leader: state.and_then(PartitionState::current_leader),
            result: Err(error),
        };
        send_after_flush(ctx, caller.host, KafkaMessage::Response(response), &self.cluster.params);
    }

    /// Any broker names the leaders, from its own copy of the metadata.
    pub(crate) fn on_metadata_request(&self, ctx: &mut Ctx<'_>, client: NodeId) {
        if self.is_registered {
            ctx.send(client, KafkaMessage::MetadataResponse(self.metadata.leaders()));
        }
    }

    /// Checks the timeouts of all replicas.
    pub(crate) fn tick_broker(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let params = &self.cluster.params;
        for (&partition, replica) in &mut self.replicas {
            let Some(mut leader) = replica.as_leader(params) else {
                replica.repeat_fetch_if_due(ctx, params);
                continue;
            };
            leader.tick(ctx, &self.cluster.controllers);
            match partition {
                Partition::Topic(_) => continue,
                Partition::ConsumerOffsets => leader.expire_members(ctx),
                Partition::TransactionState => leader.abort_expired_transactions(ctx)?,
            }
            self.touched.insert(partition);
        }
        // A new coordinator finishes the transactions that its predecessor has decided.
        self.send_markers(ctx);
        Ok(())
    }

    /// Applies retention or compaction to all logs.
    pub(crate) fn clean_logs(&mut self, ctx: &mut Ctx<'_>) -> DiskResult {
        let now = ctx.wall_clock().nanos();
        for (&partition, replica) in &mut self.replicas {
            let cleaned = replica.log.clean(&mut ctx.disk(), now, &self.cluster.params)?;
            if let Some(file_number) = cleaned {
                self.touched.insert(partition);
                ctx.reached("log-cleaned");
                // The old file must stay until the new one is durable. A message that follows a
                // sync leaves only when the disk has finished.
                ctx.sync();
                ctx.send(ctx.me(), KafkaMessage::LogCleaned { partition, file_number });
            }
        }
        Ok(())
    }

    /// The cleaned file is durable, so the older ones can go.
    pub(crate) fn on_log_cleaned(
        &self,
        ctx: &mut Ctx<'_>,
        partition: Partition,
        file_number: u32,
    ) -> DiskResult {
        if let Some(replica) = self.replicas.get(&partition) {
            replica.log.remove_files_before(&mut ctx.disk(), file_number)?;
            ctx.sync();
        }
        Ok(())
    }
}
