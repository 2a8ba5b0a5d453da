//! A host. Depending on its role, it runs a controller, a broker, and the client library.

use seedbed_raft as raft;
use seedbed_raft::multi::{GroupId, Groups, group_host};
use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use crate::KafkaParams;
use crate::broker::Replica;
use crate::client::Client;
use crate::controller::{ActiveController, Cluster, Metadata, MetadataRecord};
use crate::messages::{Messages, MessagesOp};
use crate::wire::{KafkaMessage, Partition};

pub(crate) type Ctx<'a> = Context<'a, Kafka>;

/// The size of the quorum if no host has the role `controller`.
const COMBINED_VOTERS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum KafkaTimer {
    Raft(GroupId, raft::Timer),
    /// Checks all timeouts, and repeats requests.
    Tick,
    Heartbeat,
    Flush,
    Clean,
}

/// A host of a Kafka cluster.
#[derive(Debug, Serialize)]
pub struct Kafka {
    #[serde(skip)]
    pub(crate) cluster: Cluster,
    /// The hosts that run the client library.
    #[serde(skip)]
    client_hosts: Vec<NodeId>,
    pub(crate) groups: Groups<Metadata>,
    #[serde(skip)]
    pub(crate) controller: ActiveController,
    /// The broker's copy of the metadata.
    #[serde(skip)]
    pub(crate) image: Metadata,
    /// Whether `image` has this incarnation's registration. Until then the broker has no replicas.
    pub(crate) is_registered: bool,
    pub(crate) replicas: VecMap<Partition, Replica>,
    /// The replicas that this step may have changed, for the invariants.
    #[serde(skip)]
    pub(crate) touched: VecSet<Partition>,
    #[serde(skip)]
    pub(crate) client: Client,
}

group_host!(Kafka, Metadata, KafkaMessage, KafkaTimer);

impl Node for Kafka {
    type Service = Messages;
    type Message = KafkaMessage;
    type Timer = KafkaTimer;
    type Params = KafkaParams;

    fn boot(ctx: &mut Ctx<'_>, params: &KafkaParams) -> Self {
        let hosts = |role: &str, fallback: &[NodeId]| {
            let mut hosts = ctx.members().to_vec();
            hosts.retain(|host| ctx.role_of(*host) == role);
            if hosts.is_empty() { fallback.to_vec() } else { hosts }
        };
        let brokers = hosts("broker", ctx.members());
        let controllers = hosts("controller", &brokers[..brokers.len().min(COMBINED_VOTERS)]);
        let client_hosts = hosts("client", &brokers);
        let cluster = Cluster { brokers, controllers, params: params.clone() };
        let groups = Groups::boot(ctx, &params.quorum(&cluster.controllers), cluster.clone());
        ctx.set_timer(KafkaTimer::Tick, params.retry_backoff.duration());
        if cluster.brokers.contains(&ctx.me()) {
            ctx.set_timer(KafkaTimer::Heartbeat, std::time::Duration::ZERO);
            ctx.set_timer(KafkaTimer::Flush, params.log_flush_interval.duration());
            ctx.set_timer(KafkaTimer::Clean, params.log_retention_check_interval.duration());
        }
        Kafka {
            cluster,
            client_hosts,
            groups,
            controller: ActiveController::default(),
            image: Metadata::default(),
            is_registered: false,
            replicas: VecMap::new(),
            touched: VecSet::new(),
            client: Client::default(),
        }
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: MessagesOp) {
        self.begin_step();
        if self.client_hosts.contains(&ctx.me()) {
            self.start_operation(ctx, id, op);
        } else {
            ctx.try_elsewhere(
                id,
                Some(self.client_hosts[id.client.index() % self.client_hosts.len()]),
            );
        }
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: KafkaMessage) {
        self.begin_step();
        if self.handle_message(ctx, from, message).is_err() {
            ctx.crash();
        }
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_>, timer: KafkaTimer) {
        self.begin_step();
        if self.handle_timer(ctx, timer).is_err() {
            ctx.crash();
        }
    }
}

impl Kafka {
    fn begin_step(&mut self) {
        self.groups.begin_step();
        self.touched.clear();
    }

    fn handle_message(&mut self, ctx: &mut Ctx<'_>, from: NodeId, it: KafkaMessage) -> DiskResult {
        match it {
            KafkaMessage::Raft(group, message) => {
                self.groups.on_message(ctx, (group, from), message);
                self.publish_metadata(ctx);
            }
            KafkaMessage::BrokerHeartbeat { broker_epoch, is_clean, metadata_offset, logs } => {
                self.on_broker_heartbeat(ctx, (from, broker_epoch, is_clean), metadata_offset);
                logs.into_iter().for_each(|report| self.on_log_report(ctx, from, report));
            }
            KafkaMessage::AlterPartition(change) => {
                if self.groups.led(0).is_some() {
                    self.groups.propose(ctx, 0, &MetadataRecord::AlterPartition(change));
                }
            }
            KafkaMessage::Metadata(since, changes) => self.on_metadata(ctx, since, changes)?,
            KafkaMessage::Fetch(partition, fetch) => self.on_fetch(ctx, from, partition, fetch),
            KafkaMessage::FetchResponse(partition, id, result) => {
                if let Some(replica) = self.replicas.get_mut(&partition) {
                    self.touched.insert(partition);
                    replica.on_fetch_response(ctx, id, result, &self.cluster.params)?;
                }
            }
            KafkaMessage::Request { id, partition, request } => {
                self.serve(ctx, (from, id), partition, request)?;
            }
            KafkaMessage::Response { id, partition, current_leader, result } => {
                self.on_response(ctx, (from, id), (partition, current_leader), result)?;
            }
            KafkaMessage::LogCleaned(partition, number) => {
                if let Some(replica) = self.replicas.get(&partition) {
                    replica.log.remove_before(&mut ctx.disk(), number)?;
                    ctx.sync();
                }
            }
        }
        Ok(())
    }

    fn handle_timer(&mut self, ctx: &mut Ctx<'_>, timer: KafkaTimer) -> DiskResult {
        let params = &self.cluster.params;
        match timer {
            KafkaTimer::Raft(group, timer) => {
                self.groups.on_timer(ctx, group, timer);
                self.publish_metadata(ctx);
            }
            KafkaTimer::Tick => {
                ctx.set_timer(timer, params.retry_backoff.duration());
                self.fence_silent_brokers(ctx);
                self.tick_client(ctx)?;
                self.tick_broker(ctx)?;
            }
            KafkaTimer::Heartbeat => self.send_heartbeat(ctx),
            KafkaTimer::Flush => {
                ctx.set_timer(timer, params.log_flush_interval.duration());
                ctx.sync();
            }
            KafkaTimer::Clean => {
                ctx.set_timer(timer, params.log_retention_check_interval.duration());
                let now = ctx.wall_clock().nanos();
                for (partition, replica) in &mut self.replicas {
                    if let Some(number) = replica.log.clean(&mut ctx.disk(), now, params)? {
                        self.touched.insert(*partition);
                        ctx.reached("log-cleaned");
                        ctx.sync();
                        ctx.send(ctx.me(), KafkaMessage::LogCleaned(*partition, number));
                    }
                }
            }
        }
        Ok(())
    }
}
