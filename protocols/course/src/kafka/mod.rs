//! Kafka (Kreps et al., NetDB 2011), with the replication protocol of Kafka 4.
//!
//! *Producers* write records to a *topic*, and *consumers* read them. A topic has several
//! *partitions*. Each is a log with one leader and some followers, on servers called *brokers*.
//!
//! 1. A producer sends a batch to the leader, which appends it and stamps it with its *leader
//!    epoch*.
//! 2. Followers *fetch*. The offset in a fetch tells the leader how much the follower has.
//! 3. The *high watermark* is the lowest log end among the *in-sync replicas* (ISR). The leader
//!    acknowledges batches below it, and consumers read only below it.
//! 4. The leader asks the *controller* to remove a slow follower from the ISR. With `acks: all`, a
//!    write therefore waits for the current ISR, which may be the leader alone.
//!    A `min_insync_replicas` above 1 stops writes and the high watermark before that happens.
//! 5. The controller is a Raft group (KRaft). It fences a broker whose heartbeats stop, and elects
//!    new leaders from the ISR.
//! 6. A follower with a diverging log truncates it to the end of the last common leader epoch
//!    (KIP-101, KIP-279).
//!
//! Brokers do not sync by default, and cannot tell a process crash from a power failure. A crashed
//! broker therefore leaves the ISR. If the ISR is empty, the controller elects an *eligible leader
//! replica*: one that has left the ISR, but has missed no commit and has not crashed (KIP-966). If
//! there is none, it waits for all replicas and elects the longest log, which may lack acknowledged
//! writes. If that log lacks the end of a transaction, the transaction hangs and blocks the
//! consumers.
//!
//! | on top of the partitions | files |
//! |---|---|
//! | Idempotence: sequence numbers let the leader recognise a retry. | `log/producers.rs` |
//! | Transactions: a coordinator ends each with *markers*. | `broker/transactions.rs` |
//! | Consumer groups: a coordinator logs *generations* and offsets. | `broker/group.rs` |
//! | Zones are racks: each partition spreads its replicas over them. | `controller/placement.rs` |
//! | A broker that stops gracefully hands over, and loses nothing. | `broker/shutdown.rs` |
//! | Clients find new leaders in responses and in metadata. | `client/leaders.rs` |
//! | Retention and compaction | `log/cleaner.rs` |
//!
//! Both coordinators are the leaders of internal partitions, and keep their state in those logs.
//!
//! # For readers who know Raft
//!
//! | Raft | Kafka | file |
//! |---|---|---|
//! | term, commit index | leader epoch, high watermark | `log/mod.rs` |
//! | The leader pushes entries. | Followers fetch them. | `broker/replica.rs` |
//! | Any majority commits. | All of the ISR commit. | `broker/replication.rs` |
//! | Voters compare logs. | The controller picks from the ISR. | `controller/metadata.rs` |
//! | A follower's timer detects a failure. | The controller does. | `controller/mod.rs` |
//! | Each append is synced. | A crashed broker leaves the ISR. | `controller/metadata.rs` |
//!
//! The paper of 2011 has no replication. Comments therefore cite the Kafka Improvement Proposals
//! (KIP) that added each rule. `tests/kafka.rs` shows the rules at work.
//!
//! # Differences from Kafka
//!
//! - Settings have underscores for dots. Durations have a unit instead of the suffix `.ms`.
//! - A request concerns one partition, and a sequence number counts batches. A broker responds even
//!   with `acks: 0`.
//! - A datagram network has no connection that could close. A client therefore also refreshes its
//!   metadata when a response is `metadata_refresh_after` late. Kafka's client would wait for
//!   `request_timeout` if a broker fell silent, and for no time if its process died.
//! - That network also duplicates requests. A batch therefore names its leader epoch, so that a
//!   late copy of a refused batch is never appended.
//! - `auto_offset_reset` is `earliest` by default, and the leader applies it within the fetch. A
//!   committed offset has no leader epoch, so a consumer detects no truncation below its position.
//! - The leader adapts the size of a fetch response to the link. Kafka has a fixed limit.
//! - The end offset of an epoch is part of the fetch response, as since Kafka 2.8.
//! - The active controller pushes metadata changes. Brokers send their requests to all controllers.
//! - A broker's epoch is its number of boots, and a producer's id derives from its host.
//! - Controllers count the log entries between two snapshots, not the bytes.
//! - With `log_flush_interval_messages: 1`, a crash loses nothing and counts as a clean shutdown.
//! - A controlled shutdown fences the broker at once, and waits for at most one session. A
//!   controller that stops does not resign, so its successor needs an election timeout.
//! - Producers send AddPartitionsToTxn in both transaction versions.
//! - Consumers always use `read_committed`. JoinGroup includes SyncGroup and OffsetFetch.
//! - Kafka runs on TCP. On the default network, batches overtake each other and are sent again.
//!   Use `"transport": "stream"` to measure throughput.
//! - Each host reads the topic's settings from its own options, so they must be equal on all hosts.
//! - A transaction works without `enable_idempotence`.
//! - The cleaner rewrites a whole log, and keeps all markers.
//!
//! # Left out
//!
//! Several topics or consumer groups, reassignment, preferred leader election, fetching from
//! followers, the periodic refresh of metadata (`metadata.max.age.ms`), tombstones, offset commits
//! inside a transaction, and a graceful stop of clients (a last flush or commit, and LeaveGroup).

mod broker;
mod bugs;
mod client;
mod controller;
mod generated;
mod invariants;
mod log;
mod measures;
pub mod messages;
mod node;
mod params;
mod protocol;
mod record;
mod view;
mod wire;

use seedbed_common::{AnyProtocol, entry};

pub use bugs::Bug;
pub use node::Kafka;
pub use params::{Acks, CleanupPolicy, KafkaParams, OffsetReset};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Kafka>()]
}
