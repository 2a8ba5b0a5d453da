//! A host. Depending on its role, it runs a controller, a broker, and the client library.
//!
//! This file only passes each message and timer to the part that it concerns.

use std::time::Duration;

use seedbed_raft as raft;
use seedbed_sim::DiskError;
use seedbed_sim::{Context, DiskResult, Node, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use crate::kafka::KafkaParams;
use crate::kafka::broker::{Caller, Replica, ShutdownPhase, was_shutdown_clean};
use crate::kafka::client::Client;
use crate::kafka::controller::{ActiveController, Cluster, Metadata, Racks};
use crate::kafka::messages::{Messages, MessagesOp};
use crate::kafka::record::Partition;
use crate::kafka::wire::KafkaMessage;
use crate::multi_raft::{GroupId, Groups, group_host};

pub(crate) type Ctx<'a> = Context<'a, Kafka>;

/// If no host has the role `controller`, the first brokers are controllers too, up to this number.
const COMBINED_CONTROLLERS: usize = 3;

/// The timers of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum KafkaTimer {
    /// A timer of the controllers' Raft group.
    Raft(GroupId, raft::Timer),
    /// The host checks all timeouts, and repeats requests.
    Tick,
    /// The broker sends a heartbeat to the controllers.
    Heartbeat,
    /// The broker syncs its logs in the background.
    Flush,
    /// The broker applies retention or compaction.
    Clean,
    /// The host has been asked to stop gracefully.
    Stop,
}

/// A host of a Kafka cluster.
#[derive(Debug, Serialize)]
pub struct Kafka {
    #[serde(skip)]
    pub(crate) cluster: Cluster,

    /// Controller: its member of the Raft group that stores the metadata.
    #[serde(rename = "controller")]
    pub(crate) groups: Groups<Metadata>,
    /// Controller: its volatile state while it leads that group.
    #[serde(skip)]
    pub(crate) active_controller: ActiveController,

    /// Broker: its copy of the metadata, which may be out of date.
    #[serde(skip)]
    pub(crate) metadata: Metadata,
    /// Broker: whether the controller knows of its latest restart. Until then it has no replicas.
    pub(crate) is_registered: bool,
    /// Broker: whether its previous incarnation has synced all logs before it stopped.
    #[serde(skip)]
    pub(crate) was_shutdown_clean: bool,
    #[serde(skip)]
    pub(crate) shutdown: ShutdownPhase,
    pub(crate) replicas: VecMap<Partition, Replica>,
    /// Broker: the replicas that this step may have changed. Only invariants and measures read it.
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

    const STOP_TIMER: Option<KafkaTimer> = Some(KafkaTimer::Stop);

    fn boot(ctx: &mut Ctx<'_>, params: &KafkaParams) -> Self {
        let brokers = hosts_with_role(ctx, "broker", ctx.members());
        let first_brokers = &brokers[..brokers.len().min(COMBINED_CONTROLLERS)];
        let controllers = hosts_with_role(ctx, "controller", first_brokers);
        let clients = hosts_with_role(ctx, "client", &brokers);
        let racks = Racks::new(&brokers, |host| ctx.zone_of(host).filter(|_| params.rack_aware));
        let cluster = Cluster { brokers, racks, controllers, clients, params: params.clone() };
        let groups = Groups::boot(ctx, &params.quorum(&cluster.controllers), cluster.clone());

        ctx.set_timer(KafkaTimer::Tick, params.retry_backoff.duration());
        if cluster.brokers.contains(&ctx.me()) {
            // A broker opens no log yet. It first registers, and learns its replicas in return.
            ctx.set_timer(KafkaTimer::Heartbeat, Duration::ZERO);
            ctx.set_timer(KafkaTimer::Flush, params.log_flush_interval.duration());
            ctx.set_timer(KafkaTimer::Clean, params.log_retention_check_interval.duration());
        }
        Kafka {
            cluster,
            groups,
            active_controller: ActiveController::default(),
            metadata: Metadata::default(),
            is_registered: false,
            was_shutdown_clean: was_shutdown_clean(ctx),
            shutdown: ShutdownPhase::Running,
            replicas: VecMap::new(),
            touched: VecSet::new(),
            client: Client::default(),
        }
    }

    fn on_disk_error(&mut self, ctx: &mut Ctx<'_>, _: DiskError) {
        // The disk has dropped the unsynced records, so invariants must not take them as durable.
        self.touched.clear();
        ctx.reboot();
    }

    fn on_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, op: MessagesOp) {
        self.begin_step();
        let hosts = &self.cluster.clients;
        if hosts.contains(&ctx.me()) {
            self.start_operation(ctx, id, op);
        } else {
            // Spread the clients over the hosts that run the client library.
            ctx.try_elsewhere(id, Some(hosts[id.client.index() % hosts.len()]));
        }
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: KafkaMessage) {
        self.begin_step();
        // Like Kafka with a single log directory, a broker shuts down after a disk error.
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

    fn on_disconnect(&mut self, ctx: &mut Ctx<'_>, peer: NodeId) {
        self.begin_step();
        self.on_connection_lost(ctx, peer);
    }

    fn describe_timer(timer: KafkaTimer) -> String {
        match timer {
            KafkaTimer::Raft(_, timer) => format!("controller's {timer}"),
            KafkaTimer::Tick => "timeout check".to_owned(),
            KafkaTimer::Heartbeat => "broker heartbeat".to_owned(),
            KafkaTimer::Flush => "log flush".to_owned(),
            KafkaTimer::Clean => "log cleaner".to_owned(),
            KafkaTimer::Stop => "shutdown".to_owned(),
        }
    }
}

/// The hosts with this role, or `fallback` if there are none.
fn hosts_with_role(ctx: &Ctx<'_>, role: &str, fallback: &[NodeId]) -> Vec<NodeId> {
    let mut hosts = ctx.members().to_vec();
    hosts.retain(|host| ctx.role_of(*host) == role);
    if hosts.is_empty() { fallback.to_vec() } else { hosts }
}

impl Kafka {
    fn begin_step(&mut self) {
        self.groups.begin_step();
        self.touched.clear();
    }

    fn handle_message(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        message: KafkaMessage,
    ) -> DiskResult {
        match message {
            // For a controller.
            KafkaMessage::Raft(group, message) => {
                self.groups.on_message(ctx, (group, from), message);
                self.publish_metadata(ctx);
            }
            KafkaMessage::BrokerHeartbeat(heartbeat) => {
                self.on_broker_heartbeat(ctx, from, &heartbeat);
                for report in heartbeat.logs {
                    self.on_log_report(ctx, from, report);
                }
            }
            KafkaMessage::AlterPartition(change) => self.on_alter_partition(ctx, change),

            // For a broker.
            KafkaMessage::Metadata { since, changes } => {
                self.on_metadata(ctx, since, changes)?;
                self.continue_shutdown(ctx)?;
            }
            KafkaMessage::Fetch { partition, request } => {
                self.on_fetch(ctx, from, partition, request);
            }
            KafkaMessage::FetchResponse { partition, id, result } => {
                if let Some(replica) = self.replicas.get_mut(&partition) {
                    self.touched.insert(partition);
                    replica.on_fetch_response(ctx, id, result, &self.cluster.params)?;
                }
            }
            KafkaMessage::Request { id, partition, leader_epoch, request } => {
                let caller = Caller { host: from, correlation_id: id, leader_epoch };
                self.serve(ctx, caller, partition, request)?;
            }
            KafkaMessage::MetadataRequest => self.on_metadata_request(ctx, from),
            KafkaMessage::LogCleaned { partition, file_number } => {
                self.on_log_cleaned(ctx, partition, file_number)?;
            }
            KafkaMessage::LogsClosed => self.on_logs_closed(ctx)?,

            // For the client library.
            KafkaMessage::Response(response) => self.on_response(ctx, response)?,
            KafkaMessage::MetadataResponse(leaders) => self.on_metadata_response(from, leaders),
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
                self.continue_shutdown(ctx)?;
            }
            KafkaTimer::Heartbeat => self.send_heartbeat(ctx),
            KafkaTimer::Flush => {
                ctx.set_timer(timer, params.log_flush_interval.duration());
                ctx.sync();
            }
            KafkaTimer::Clean => {
                ctx.set_timer(timer, params.log_retention_check_interval.duration());
                self.clean_logs(ctx)?;
            }
            KafkaTimer::Stop => self.begin_shutdown(ctx)?,
        }
        Ok(())
    }
}
