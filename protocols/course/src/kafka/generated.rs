//! The scenarios that a seed generates for Kafka.

use seedbed_common::Protocol;
use seedbed_common::generate::{Declaration, Json, RandomKind, between, json, maybe, one_of};
use seedbed_common::units::Nanos;

use crate::kafka::protocol::survives_loss_of_broker;
use crate::kafka::{CleanupPolicy, Kafka, KafkaParams};

/// The first election and the registration of the brokers take up to this many election timeouts.
const TIMEOUTS_UNTIL_STARTED: u64 = 3;

/// In a calm run, a write or a read takes at most this long. It needs a few round trips for each of
/// its batches.
const PROMPT: Nanos = Nanos::from_millis(8);

/// Kafka detects a failed broker only by its missing heartbeats. With these faults, a broker that
/// cannot serve may still send them, and so keep its leaderships.
///
/// Kafka is designed this way. Its documentation (Design, section Replication) asks a leader only
/// to keep its session with the controller. It promises availability after failures of nodes, but
/// not during network partitions.
///
/// A leader that reaches the controller but not its followers removes *them* from the ISR, and then
/// refuses writes below the minimum. No follower can start an election, and the leader never
/// resigns. Raft's `check_quorum` has no counterpart, so only an operator can end such an outage.
///
/// They last for ever only if the heal reaches just a core. The contract then waives progress.
pub(crate) const PARTIAL_FAILURES: [RandomKind; 10] = [
    RandomKind::Partition,
    RandomKind::PartialPartition,
    RandomKind::Clog,
    RandomKind::SwizzleClog,
    RandomKind::Loss,
    RandomKind::Delay,
    RandomKind::Bandwidth,
    RandomKind::Slow,
    RandomKind::DiskSlow,
    RandomKind::DiskStuck,
];

pub(crate) fn declaration(params: &KafkaParams) -> Declaration {
    let replicas = params.replication_factor;
    let base = settings().workloads(workloads(params));
    let cold = base.clone().checks(checks(params)).nodes(json!({
        "broker": between(replicas, replicas + 2),
        "controller": one_of([0, 0, 1]),
        "client": one_of([0, 0, 1, 2]),
    }));
    // Faults before the first election often keep the cluster from storing anything.
    let start = Nanos(TIMEOUTS_UNTIL_STARTED * params.controller_quorum_election_timeout.0);
    let warm = cold.clone().warm_up(start);
    let mut alternatives = vec![warm; 6];
    alternatives.extend([cold.clone(), cold]);
    if can_be_calm(params) {
        alternatives.push(calm(params));
    }
    let usual = Declaration::one_of(alternatives);
    if !survives_loss_of_broker(params) {
        return usual;
    }

    // A broker that never returns shows whether failovers and the shrinking of the ISR work.
    let one_broker_lost = base
        .nodes(json!({ "broker": replicas }))
        .checks(["promised"])
        .without_faults(PARTIAL_FAILURES, "a partly failed broker can stay leader")
        .network(json!({ "priorities": null }))
        .warm_up(start)
        .core_only();
    Declaration::one_of([usual, one_broker_lost.clone(), one_broker_lost])
}

/// Whether no timeout expires without a fault. Kafka's documentation of `replica.fetch.wait.max.ms`
/// warns that the ISR of an idle partition shrinks if a fetch waits for longer than the lag.
fn can_be_calm(params: &KafkaParams) -> bool {
    let longest_fetch = params.replica_fetch_wait_max.0 + 2 * params.retry_backoff.0;
    let timeouts = [params.retry_backoff, params.request_timeout, params.metadata_refresh_after];
    longest_fetch < params.replica_lag_time_max.0 && timeouts.iter().all(|time| *time > PROMPT)
}

/// Without faults, no host suspects another one, and no write or read waits for a tick.
fn calm(params: &KafkaParams) -> Declaration {
    let election = TIMEOUTS_UNTIL_STARTED * params.controller_quorum_election_timeout.0;
    let registration = TIMEOUTS_UNTIL_STARTED * params.retry_backoff.0;
    let partitions = params.num_partitions;
    let replicas = params.replication_factor;
    settings()
        .calm(Nanos(2 * (election + registration)))
        // With the role `client`, brokers would redirect the clients, which then pause.
        .nodes(json!({ "broker": between(replicas, replicas + 2) }))
        .workloads(json!([
            { "produce": { "clients": 1, "partitions": partitions, "length": between(1, 6) } },
            { "consume": { "clients": between(1, 2) } },
        ]))
        .checks(json!([
            "promised",
            { "service_time_p99_ns": { "at_most": PROMPT } },
            { "leader_changes": { "at_most": 0 } },
            { "metadata_requests": { "at_most": 0 } },
            { "early_heartbeats": { "at_most": 0 } },
        ]))
}

/// Each weaker setting turns some checks off, so most seeds keep all guarantees.
fn settings() -> Declaration {
    let any = Declaration::new().params(sizes());
    let safe = any.clone().params(safe_settings());
    let short_timeouts = any.clone().params(short_times());
    let usual = safe.clone().params(short_times());
    let durable = usual.clone().params(json!({
        "replication_factor": 3, "min_insync_replicas": 2, "log_flush_interval_messages": 1,
    }));
    let mut alternatives = vec![usual; 6];
    alternatives.extend([
        durable.clone(),
        durable,
        short_timeouts.clone(),
        short_timeouts,
        safe,
        any,
    ]);
    Declaration::one_of(alternatives)
}

fn checks(params: &KafkaParams) -> Vec<&'static str> {
    let mut checks = vec!["promised", "group-stable", "all-in-sync"];
    // The cleaner leaves a new record alone in its first round.
    let mut cleaning_time = 2 * params.log_retention_check_interval.duration();
    if params.cleanup_policy == CleanupPolicy::Delete {
        cleaning_time += params.log_retention.duration();
    }
    let contract = Kafka::contract(params, params.replication_factor as usize);
    if cleaning_time <= contract.completion_time {
        checks.push("logs-clean");
    }
    checks
}

fn safe_settings() -> Json {
    json!({
        "acks": "all",
        "enable_idempotence": true,
        "unclean_leader_election_enable": false,
        "transaction_version": 2,
    })
}

/// A retry waits for the next tick, and a transaction needs several. With a short `retry_backoff`,
/// clients therefore finish many operations between two faults.
fn short_times() -> Json {
    json!({
        "retry_backoff": between("10ms", "30ms"),
        "request_timeout": between("50ms", "200ms"),
        "metadata_refresh_after": between("50ms", "200ms"),
        "delivery_timeout": one_of([between("100ms", "1s"), between("1s", "2s")]),
        "replica_fetch_wait_max": between("30ms", "200ms"),
        "replica_lag_time_max": between("100ms", "600ms"),
        "broker_heartbeat_interval": between("50ms", "100ms"),
        "broker_session_timeout": between("200ms", "800ms"),
        "controller_quorum_election_timeout": between("100ms", "200ms"),
        "transaction_timeout": between("200ms", "1500ms"),
        "heartbeat_interval": between("50ms", "100ms"),
        "session_timeout": between("200ms", "800ms"),
        "auto_commit_interval": between("50ms", "500ms"),
        "log_flush_interval": between("100ms", "10s"),
        "log_retention_check_interval": between("100ms", "3s"),
        // Retention also removes the evidence of a loss, so half of the seeds keep all records.
        "log_retention": one_of([between("100ms", "2s"), json!("1000h")]),
    })
}

/// Each partition has its own traffic, so there are few. A short run reaches only small limits.
fn sizes() -> Json {
    let small_or = |large: u32| one_of([between(1, 3), json!(large)]);
    json!({
        "num_partitions": between(1, 3),
        "replication_factor": one_of([1, 2, 2, 3, 3, 3]),
        // Kafka survives a power failure only with a second copy, or with a sync of each record.
        "min_insync_replicas": one_of([1, 1, 2, 2, 2, 3]),
        "log_flush_interval_messages": one_of([None, None, Some(1), Some(5)]),
        "metadata_log_max_records_between_snapshots": one_of([between(2, 10), json!(200)]),
        "controller_quorum_fetch_snapshot_max_bytes": one_of(["64B", "16KiB"]),
        "controller_max_records_per_batch": small_or(10_000),
        "batch_num_messages": small_or(10_000),
        "max_poll_records": small_or(500),
    })
}

fn workloads(params: &KafkaParams) -> [Json; 4] {
    let partitions = params.num_partitions;
    let producers = |transactions: &str| {
        json!({ "produce": {
            "clients": between(1, 3),
            "partitions": partitions,
            "length": between(1, 6),
            "keys": one_of([None, None, Some(1), Some(3), Some(50)]),
            "size": one_of(["0B", "0B", "0B", "4KiB"]),
            "transactions": transactions,
            "aborts": one_of(["0%", "30%", "30%"]),
        }})
    };
    let poll = json!({ "poll": { "clients": 1, "partitions": partitions, "commits": "20%" } });
    let consume = json!({ "consume": { "clients": between(1, 2) } });
    // A transaction hangs for ever if a partition loses its marker, or gets a write after the
    // marker (KIP-890).
    let has_transactions = Kafka::contract(params, 1).guarantee("atomic-transactions").is_some();
    let transactions = maybe(has_transactions.then(|| producers("100%")));
    [producers("0%"), transactions, maybe(poll), maybe(consume)]
}
