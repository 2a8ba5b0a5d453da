//! The options of Kafka. Their names and defaults are Kafka's, unless a comment says otherwise.

use seedbed_common::parts::heartbeat::check_interval;
use seedbed_common::units::{Nanos, Size};
use seedbed_common::{OptionsError, Schema, options};
use seedbed_raft::RaftParams;
use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

use crate::kafka::Bug;
use crate::kafka::log::REMEMBERED_BATCHES;
use crate::kafka::record::Partition;
use crate::multi_raft::GroupParams;

options! {
    /// The settings of brokers, controllers, producers and consumers.
    pub struct KafkaParams {
        /// The number of partitions of the topic.
        #[range("1..10000", usual = "1..2000")]
        pub num_partitions: u32 = 1,
        /// The number of replicas of each partition, up to the number of brokers. Kafka has 1.
        #[range("1..100", usual = "1..5")]
        pub replication_factor: u32 = 3,
        /// Whether zones are racks (`broker.rack`), over which each partition spreads its replicas.
        pub rack_aware: bool = true,
        /// With a smaller ISR, the high watermark stops and writes with `acks: all` are refused.
        /// It is limited to the number of replicas.
        #[range("1..100", usual = "1..5")]
        pub min_insync_replicas: u32 = 1,
        /// Whether any live replica may lead if no safe one is available. This loses writes.
        pub unclean_leader_election_enable: bool = false,
        /// How long a follower may stay behind before it leaves the ISR.
        #[range("1ms..1000h", usual = "100ms..1min")]
        pub replica_lag_time_max: Nanos = Nanos::from_secs(30),
        /// How long a leader holds a follower's fetch if there are no new records.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub replica_fetch_wait_max: Nanos = Nanos::from_millis(500),
        /// A broker syncs after this many records. With 1, it syncs before every acknowledgement.
        #[range("1..1000000000", usual = "1..100000")]
        pub log_flush_interval_messages: Option<u32> = None,
        /// How often a broker syncs in the background. Kafka leaves this to the operating system.
        #[range("1ms..1000h", usual = "100ms..1min")]
        pub log_flush_interval: Nanos = Nanos::from_secs(30),
        /// Whether the cleaner removes old records (`delete`) or overwritten ones (`compact`).
        pub cleanup_policy: CleanupPolicy = CleanupPolicy::Delete,
        /// The age at which `delete` removes a record.
        #[range("1ms..87600h", usual = "100ms..1000h")]
        pub log_retention: Nanos = Nanos::from_secs(7 * 24 * 3600),
        /// How often the cleaner runs.
        #[range("1ms..1000h", usual = "100ms..1h")]
        pub log_retention_check_interval: Nanos = Nanos::from_secs(300),
        /// How often a broker sends a heartbeat to the controller.
        #[range("1ms..1000h", usual = "50ms..10s")]
        pub broker_heartbeat_interval: Nanos = Nanos::from_secs(2),
        /// How long a broker may be silent before the controller fences it.
        #[range("1ms..1000h", usual = "200ms..1min")]
        pub broker_session_timeout: Nanos = Nanos::from_secs(9),
        /// Whether a broker that stops gracefully first has its leaderships moved to other brokers.
        pub controlled_shutdown_enable: bool = true,
        /// A controller starts an election after 1 to 2 times this long without a leader.
        #[range("1ms..1000h", usual = "100ms..10s")]
        pub controller_quorum_election_timeout: Nanos = Nanos::from_secs(1),
        /// The most leaders that one write to the metadata log elects. ZooKeeper mode had 1.
        #[range("1..1000000", usual = "1..10000")]
        pub controller_max_records_per_batch: u32 = 10_000,
        /// A controller takes a snapshot after this many log entries. Kafka counts bytes.
        #[range("1..1000000", usual = "2..10000")]
        pub metadata_log_max_records_between_snapshots: u32 = 200,
        /// The most bytes of a snapshot in one message between controllers. Kafka has 1 MiB.
        #[range("1B..1GiB", usual = "64B..1MiB")]
        pub controller_quorum_fetch_snapshot_max_bytes: Size = Size(16 << 10),
        /// The acknowledgements that a producer waits for: 0, 1 (the leader) or `all` (the ISR).
        pub acks: Acks = Acks::All,
        /// Whether batches have sequence numbers, so that retries neither duplicate nor reorder.
        pub enable_idempotence: bool = true,
        /// The most unacknowledged batches of a producer for one partition.
        #[range("1..1000", usual = "1..100")]
        pub max_in_flight_requests_per_connection: u32 = 5,
        /// The most messages in a batch, as in librdkafka.
        #[range("1..1000000", usual = "1..10000")]
        pub batch_num_messages: u32 = 10_000,
        /// How long a host waits for a response before it repeats a request.
        #[range("1ms..1000h", usual = "50ms..1min")]
        pub request_timeout: Nanos = Nanos::from_secs(30),
        /// How long a request may stay unanswered before the client asks for the leaders again.
        /// Kafka has no such setting: a closed connection tells its clients of a dead process.
        /// For a broker that only falls silent, set it to `request_timeout`.
        #[range("1ms..1000h", usual = "50ms..1min")]
        pub metadata_refresh_after: Nanos = Nanos::from_secs(1),
        /// How long a client retries an operation.
        #[range("1ms..1000h", usual = "100ms..10min")]
        pub delivery_timeout: Nanos = Nanos::from_secs(120),
        /// How often a host repeats failed requests. It also checks all timeouts at this interval.
        #[range("1ms..1000h", usual = "10ms..1s")]
        pub retry_backoff: Nanos = Nanos::from_millis(100),
        /// With 2, each transaction has its own producer epoch (KIP-890). With 1, a late request
        /// can end the next transaction.
        #[range("1..2", usual = "1..2")]
        pub transaction_version: u32 = 2,
        /// How long a transaction may stay open before its coordinator aborts it.
        #[range("1ms..1000h", usual = "200ms..15min")]
        pub transaction_timeout: Nanos = Nanos::from_secs(60),
        /// How long a consumer may be silent before it leaves its group.
        #[range("1ms..1000h", usual = "200ms..5min")]
        pub session_timeout: Nanos = Nanos::from_secs(45),
        /// How often a consumer sends a heartbeat.
        #[range("1ms..1000h", usual = "50ms..10s")]
        pub heartbeat_interval: Nanos = Nanos::from_secs(3),
        /// How often a consumer commits its positions.
        #[range("1ms..1000h", usual = "50ms..1min")]
        pub auto_commit_interval: Nanos = Nanos::from_secs(5),
        /// Where a member of the group continues if it has no committed offset, or one outside the
        /// log. Kafka has `latest`.
        pub auto_offset_reset: OffsetReset = OffsetReset::Earliest,
        /// A poll ends with the batch that reaches this number of records.
        #[range("1..1000000", usual = "1..1000")]
        pub max_poll_records: u32 = 500,
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// The acknowledgements that a producer waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Schema", into = "Schema")]
pub enum Acks {
    /// `0`: a send succeeds when it leaves the producer.
    None,
    /// `1`: the leader has appended the batch.
    Leader,
    /// `all`: all in-sync replicas have the batch.
    All,
}

impl TryFrom<Schema> for Acks {
    type Error = &'static str;

    fn try_from(value: Schema) -> Result<Acks, Self::Error> {
        match value.to_string().trim_matches('"') {
            "0" => Ok(Acks::None),
            "1" => Ok(Acks::Leader),
            "all" | "-1" => Ok(Acks::All),
            _ => Err("`acks` must be 0, 1 or \"all\""),
        }
    }
}

impl From<Acks> for Schema {
    fn from(acks: Acks) -> Schema {
        match acks {
            Acks::None => 0_u32.into(),
            Acks::Leader => 1_u32.into(),
            Acks::All => "all".into(),
        }
    }
}

/// The records that the cleaner removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CleanupPolicy {
    /// Records older than `log_retention`.
    Delete,
    /// Records whose key has a later record.
    Compact,
}

/// The position that replaces a missing or invalid one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OffsetReset {
    /// The start of the log.
    Earliest,
    /// The end of the readable log. The group skips all records before it.
    Latest,
    /// The operation fails.
    None,
}

impl KafkaParams {
    /// Rejects settings that cannot work together.
    pub(crate) fn check(&self) -> Result<(), OptionsError> {
        self.check_heartbeats()?;
        self.check_idempotence()
    }

    /// A session would expire between two heartbeats of a healthy host.
    fn check_heartbeats(&self) -> Result<(), OptionsError> {
        let (interval, session) = (self.broker_heartbeat_interval, self.broker_session_timeout);
        check_interval("broker_heartbeat_interval", interval, "`broker_session_timeout`", session)?;
        let session = self.session_timeout;
        check_interval(
            "heartbeat_interval",
            self.heartbeat_interval,
            "`session_timeout`",
            session,
        )?;
        // A consumer sends a heartbeat at the first tick at which it is due.
        let period = Nanos(self.heartbeat_interval.0.next_multiple_of(self.retry_backoff.0));
        if period >= session {
            let text = format!(
                "`retry_backoff` ({}) delays a consumer's heartbeats to one in {period}; lower it, \
                 or raise `session_timeout` ({session})",
                self.retry_backoff
            );
            return Err(OptionsError::new("retry_backoff", text));
        }
        Ok(())
    }

    fn check_idempotence(&self) -> Result<(), OptionsError> {
        if !self.enable_idempotence {
            return Ok(());
        }
        // A new leader that lacks an acknowledged batch would see a gap in the sequence.
        if self.acks != Acks::All {
            let text = "idempotence needs `acks: \"all\"`; set `enable_idempotence` to false";
            return Err(OptionsError::new("acks", text));
        }
        if self.max_in_flight_requests_per_connection as usize > REMEMBERED_BATCHES {
            let option = "max_in_flight_requests_per_connection";
            let text = format!("with idempotence, `{option}` must be at most {REMEMBERED_BATCHES}");
            return Err(OptionsError::new(option, text));
        }
        Ok(())
    }

    /// Whether a broker syncs before every message, so that a crash loses no acknowledged record.
    pub(crate) fn always_syncs(&self) -> bool {
        self.log_flush_interval_messages == Some(1)
    }

    /// Whether the end of each transaction raises its producer's epoch (KIP-890).
    pub(crate) fn has_epoch_per_transaction(&self) -> bool {
        self.transaction_version == 2
    }

    /// The cleaner's policy for a partition. A coordinator needs the last record with each key,
    /// however old it is.
    pub(crate) fn cleanup_policy_of(&self, partition: Partition) -> CleanupPolicy {
        if partition.is_internal() { CleanupPolicy::Compact } else { self.cleanup_policy }
    }

    /// The settings of the controllers' Raft group.
    pub(crate) fn quorum(&self, controllers: &[NodeId]) -> GroupParams {
        let timeout = self.controller_quorum_election_timeout;
        let raft = RaftParams {
            election_timeout: [timeout, Nanos(2 * timeout.0)],
            heartbeat: Nanos(timeout.0 / 3),
            snapshot_entries: self.metadata_log_max_records_between_snapshots.try_into().ok(),
            snapshot_chunk: self.controller_quorum_fetch_snapshot_max_bytes,
            ..RaftParams::default()
        };
        GroupParams {
            count: 1,
            replicas: controllers.len() as u32,
            hosts: Some(controllers.to_vec()),
            raft,
            ..GroupParams::default()
        }
    }
}
