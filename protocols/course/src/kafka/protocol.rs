//! Describes Kafka to the scenario runner.

use std::time::Duration;

use seedbed_common::generate::{Declaration, json};
use seedbed_common::parts::heartbeat::check_margin;
use seedbed_common::{
    Backlog, BeyondTolerance, CLIENTS_FINISHED, Circumstance, ClockTolerance, Contract, Exemption,
    Guarantee, NamedSelector, OPERATIONS_RESUME, OptionsError, Picture, Properties, PropertySet,
    Protocol, ProtocolInfo, RoleKind, ScenarioDefaults, Status, Tolerance, Waiver,
};
use seedbed_raft::{Raft, reported_milestones};
use seedbed_sim::{Milestone, NodeId, Rng, VecSet, View};

use crate::kafka::broker::Replica;
use crate::kafka::client::Consumer;
use crate::kafka::controller::QUORUM;
use crate::kafka::invariants::{self, newest_metadata};
use crate::kafka::record::Partition;
use crate::kafka::{
    Acks, CleanupPolicy, Kafka, KafkaParams, OffsetReset, bugs, generated, measures,
};
use crate::multi_raft;

/// The partition that a host's status and the selectors `leader` and `follower` refer to.
const FIRST_PARTITION: Partition = Partition::Topic(0);

/// The number of attempts that a client gets to find the leaders and finish an operation.
const ATTEMPTS_UNTIL_LIVE: u32 = 10;

/// The milestones that the code reports with `ctx.reached`, and their descriptions.
const REPORTED_MILESTONES: [(&str, &str); 12] = [
    ("isr-shrunk", "a leader has proposed to remove a slow follower"),
    ("isr-expanded", "a leader has proposed to add a follower"),
    ("not-enough-replicas", "a leader has refused a request because its ISR is too small"),
    ("broker-fenced", "a broker's session has expired"),
    ("controlled-shutdown", "a stopping broker has handed over its leaderships"),
    ("unclean-recovery", "the controller has compared logs to find a leader"),
    ("log-truncated", "a follower has removed diverging records"),
    ("log-cleaned", "retention or compaction has removed records"),
    ("duplicate-detected", "a leader has recognised a repeated batch"),
    ("producer-fenced", "the coordinator has aborted a transaction"),
    ("member-expired", "a consumer's session has expired"),
    ("offset-out-of-range", "a member of the group has asked for an offset outside the log"),
];

/// Each host lists all others in its `Cluster`, which the estimate of a run's memory leaves out.
const HOSTS_MAX: u64 = 10_000;

impl Protocol for Kafka {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: KafkaParams::schema,
        bugs: bugs::BUGS,
        roles: &[
            ("broker", "stores partitions"),
            ("controller", "votes in the metadata quorum; by default the first three brokers do"),
            ("client", "runs a producer and a consumer; by default every broker does"),
        ],
        defaults: |outline| ScenarioDefaults {
            roles: Some(json!({ "broker": outline.hosts })),
            runs_on_streams: true,
            ..ScenarioDefaults::default()
        },
        ..ProtocolInfo::new("kafka", "Kafka: in-sync replicas, transactions and consumer groups")
    };

    fn properties(params: &KafkaParams) -> Properties<Self> {
        Properties {
            invariants: invariants::all(params),
            milestones: milestones(),
            selectors: selectors(),
            measures: measures::all(),
            ..Properties::default()
        }
    }

    fn contract(params: &KafkaParams, hosts: usize) -> Contract {
        let reason = "a leader that reaches the controller but not its followers never resigns";
        let partial_failures = Waiver::new(CLIENTS_FINISHED, reason)
            .when(Circumstance::CoreOnly)
            .when(Circumstance::Faults(&generated::PARTIAL_FAILURES));
        Contract {
            tolerance: tolerance(params, hosts),
            guarantees: Guarantee::all(guarantees(params)),
            waivers: vec![partial_failures],
            beyond_tolerance: beyond_tolerance(params),
            suitable_options: check_suitable_options(params),
            convergence_time: convergence_time(params, hosts),
            completion_time: completion_time(params),
            replicates_to_joined_hosts: false,
            serves_reads_on_every_host: false,
            final_milestone: None,
        }
    }

    fn exemptions() -> Vec<Exemption> {
        vec![
            Exemption::needs_untolerated_fault(
                &["disk-damage-noticed"],
                "only bit rot damages a controller's files",
            ),
            Exemption::unused_part(&["members-changed"], "the set of controllers is fixed"),
            Exemption::unused_part(&["raft/keep-alive"], "the controllers lack that option"),
            Exemption::unused_part(
                &["raft/read-index", "raft/read-index-reply"],
                "the active controller reads its own copy of the metadata",
            ),
        ]
    }

    /// A broker shows its role in partition 0.
    fn status(&self) -> Status {
        let Some(replica) = self.replicas.get(&FIRST_PARTITION) else { return Status::default() };
        let epoch = Some(replica.state.leader_epoch.into());
        if replica.leadership.is_some() {
            Status { name: "leader".into(), epoch, kind: RoleKind::Leader }
        } else {
            Status { name: "follower".into(), epoch, kind: RoleKind::Follower }
        }
    }

    fn view(&self, picture: &mut Picture) {
        crate::kafka::view::draw(self, picture);
    }

    fn check_params(params: &KafkaParams) -> Result<(), OptionsError> {
        params.check()
    }

    fn check_roles(_: &KafkaParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        if count("broker") == 0 {
            return Err("no host has the role `broker`: add one".to_owned());
        }
        let hosts = count("broker") + count("controller") + count("client");
        if hosts > HOSTS_MAX {
            return Err(format!("too many hosts: {hosts}; `kafka` allows at most {HOSTS_MAX}"));
        }
        Ok(())
    }

    /// All brokers but one, if that leaves each partition a leader and the controllers a majority.
    /// Otherwise the core has all hosts.
    fn liveness_core(
        params: &KafkaParams,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        let has_only_brokers = hosts.iter().all(|(_, role)| *role == "broker");
        let has_all_replicas = hosts.len() >= params.replication_factor as usize;
        let mut core: Vec<NodeId> = hosts.iter().map(|(host, _)| *host).collect();
        if has_only_brokers && has_all_replicas && survives_loss_of_broker(params) {
            core.remove(rng.below(core.len() as u64) as usize);
        }
        Some(core)
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        multi_raft::backlogs(world)
    }

    fn generated_fields(params: &KafkaParams) -> Declaration {
        generated::declaration(params)
    }
}

fn beyond_tolerance(params: &KafkaParams) -> BeyondTolerance {
    // Lost records can also block readers: a transaction whose marker is lost never ends.
    let despite_lost_records = PropertySet::Only(vec!["raft-safety", "fencing"]);
    BeyondTolerance {
        crashes: if params.always_syncs() { PropertySet::ALL } else { despite_lost_records },
        // A wrong clock only removes records early, which the check `nothing-lost` reports.
        clocks: PropertySet::ALL,
        ..BeyondTolerance::default()
    }
}

fn milestones() -> Vec<Milestone<Kafka>> {
    let mut all = Vec::new();
    for (name, about) in REPORTED_MILESTONES {
        all.push(Milestone::reported(name, about));
    }
    all.push(all_in_sync());
    all.push(group_stable());
    all.push(logs_clean());
    all.extend(reported_milestones());
    all
}

fn selectors() -> Vec<NamedSelector<Kafka>> {
    let leader = |name, about, partition| {
        NamedSelector::<Kafka>::new(name, about, move |world| {
            running_replicas(world, partition, RoleKind::Leader)
        })
    };
    vec![
        leader("leader", "the leader of partition 0", FIRST_PARTITION),
        leader(
            "group-coordinator",
            "the leader of `__consumer_offsets`",
            Partition::ConsumerOffsets,
        ),
        leader(
            "transaction-coordinator",
            "the leader of `__transaction_state`",
            Partition::TransactionState,
        ),
        NamedSelector::<Kafka>::new("follower", "the other replicas of partition 0", |world| {
            running_replicas(world, FIRST_PARTITION, RoleKind::Follower)
        }),
        NamedSelector::<Kafka>::new("active-controller", "the leader of the quorum", |world| {
            let active = world.nodes().filter(|(_, node)| node.groups.led(QUORUM).is_some());
            active.map(|(host, _)| host).collect()
        }),
    ]
}

/// Without syncs, a committed record survives in the memory of `min_insync_replicas` hosts. The
/// limit then also applies to crashes in quick succession, which validation does not count.
fn tolerance(params: &KafkaParams, hosts: usize) -> Tolerance {
    let copies = params.min_insync_replicas.min(params.replication_factor) as usize;
    let crashes = if params.always_syncs() { hosts } else { copies.min(hosts).saturating_sub(1) };
    // Retention trusts the wall clock. If that jumps ahead, the cleaner removes young records.
    let has_retention = params.cleanup_policy == CleanupPolicy::Delete;
    let clocks = if has_retention { ClockTolerance::HEALTHY } else { ClockTolerance::ANY };
    Tolerance { crashes, clocks, ..Tolerance::default() }
}

fn guarantees(params: &KafkaParams) -> Vec<&'static str> {
    let mut checks = Vec::new();
    // Without a reset, a member that has no valid position can never read again.
    if params.auto_offset_reset != OffsetReset::None && outlasts_lost_messages(params) {
        checks.push(OPERATIONS_RESUME);
    }
    let keeps_acknowledged = params.acks == Acks::All && !params.unclean_leader_election_enable;
    if !keeps_acknowledged {
        return checks;
    }
    checks.push("committed-offsets");
    // With one epoch for several transactions, a late request can end the wrong one.
    let has_safe_transactions = params.has_epoch_per_transaction();
    if params.enable_idempotence && has_safe_transactions {
        checks.push("message-log");
    }
    if params.enable_idempotence {
        checks.push("producer-order");
    }
    if has_safe_transactions {
        checks.extend(["nothing-lost", "atomic-transactions"]);
    }
    checks
}

fn check_suitable_options(params: &KafkaParams) -> Result<(), OptionsError> {
    let (interval, session) = (params.broker_heartbeat_interval, params.broker_session_timeout);
    check_margin("broker_heartbeat_interval", interval, "`broker_session_timeout`", session)?;
    let (interval, session) = (params.heartbeat_interval, params.session_timeout);
    check_margin("heartbeat_interval", interval, "`session_timeout`", session)
}

/// After this time, all brokers know the leaders, and no producer still sends.
fn convergence_time(params: &KafkaParams, hosts: usize) -> Duration {
    let controller_election = Raft::contract(&params.quorum(&[]).raft, hosts).completion_time;
    let leader_election = controller_election + params.broker_session_timeout.duration();
    leader_election.max(params.delivery_timeout.duration())
}

/// A read may wait for an abandoned transaction to abort, and a write for the ISR to shrink.
fn completion_time(params: &KafkaParams) -> Duration {
    let attempt = params.request_timeout.duration() + params.retry_backoff.duration();
    params.transaction_timeout.duration()
        + params.replica_lag_time_max.duration()
        + ATTEMPTS_UNTIL_LIVE * attempt
}

/// Whether an operation or a transaction has the time to wait for the retry of a lost fetch.
fn outlasts_lost_messages(params: &KafkaParams) -> bool {
    let retry = params.replica_fetch_wait_max.duration()
        + params.request_timeout.duration()
        + 2 * params.retry_backoff.duration();
    params.delivery_timeout.duration() >= 2 * retry
        && params.transaction_timeout.duration() >= retry
}

/// Whether each partition still elects a leader and commits if any one broker never returns. With
/// syncs, the ISR and the ELR together always have `min_insync_replicas` members.
pub(crate) fn survives_loss_of_broker(params: &KafkaParams) -> bool {
    params.always_syncs()
        && !params.unclean_leader_election_enable
        && (2..params.replication_factor).contains(&params.min_insync_replicas)
}

fn all_in_sync() -> Milestone<Kafka> {
    let about = "every broker is in all its ISRs, and has only stable records";
    Milestone::everywhere("all-in-sync", about, |_, host, node: &Kafka| {
        let is_in_sync = |replica: &Replica| {
            let has_full_isr = replica.state.isr.len() == replica.state.replicas.len();
            has_full_isr && replica.log.last_stable_offset() == replica.log.end()
        };
        let is_broker = node.cluster.brokers.contains(&host);
        node.is_registered == is_broker && node.replicas.values().all(is_in_sync)
    })
}

fn group_stable() -> Milestone<Kafka> {
    let about = "the consumer group is empty, or has one generation and one owner per partition";
    Milestone::anywhere("group-stable", about, |world, _, node: &Kafka| {
        let consumers = || world.nodes().map(|(_, node)| &node.client.consumer);
        let members = || consumers().filter(|consumer| consumer.is_subscribed());
        // A restarted consumer subscribes only with its next operation, so the group may be empty.
        let Some(generation) = members().next().map(Consumer::stable_generation) else {
            return true;
        };
        let has_one_owner =
            |partition| members().filter(|member| member.owns(partition)).count() == 1;
        generation.is_some()
            && members().all(|member| member.stable_generation() == generation)
            && (0..node.cluster.params.num_partitions).all(has_one_owner)
    })
    .marks_convergence()
}

fn logs_clean() -> Milestone<Kafka> {
    let about = "retention has emptied a broker's logs, or compaction has left one record per key";
    Milestone::anywhere("logs-clean", about, |_, _, node: &Kafka| {
        let is_clean = |Replica { log, .. }: &Replica| {
            let batches = log.batches_from(0).iter().filter(|batch| !batch.is_marker());
            let mut records = batches.flat_map(|batch| &batch.records);
            match node.cluster.params.cleanup_policy_of(log.partition) {
                CleanupPolicy::Delete => records.next().is_none(),
                CleanupPolicy::Compact => {
                    let mut keys = VecSet::new();
                    records.filter_map(|record| record.payload.key()).all(|key| keys.insert(key))
                }
            }
        };
        !node.replicas.is_empty() && node.replicas.values().all(is_clean)
    })
}

/// The running replicas of a partition to which the controller has given this role.
fn running_replicas(world: &View<'_, Kafka>, partition: Partition, role: RoleKind) -> Vec<NodeId> {
    let state = newest_metadata(world).and_then(|metadata| metadata.partitions.get(&partition));
    let Some(state) = state else { return Vec::new() };
    let role_of =
        |host| if state.leader == Some(host) { RoleKind::Leader } else { RoleKind::Follower };
    let mut hosts = state.replicas.clone();
    hosts.retain(|host| role_of(*host) == role && world.node(*host).is_some());
    hosts
}
