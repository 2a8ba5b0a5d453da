//! Spanner: transactions across Raft groups (Corbett et al., OSDI 2012).
//!
//! Each key belongs to one [group](crate::multi_raft). The host that a client contacts runs the
//! client's *session*, which is the client library of the paper.
//!
//! # Two-phase commit over Raft
//!
//! A session reads at the leaders, which take shared locks. It buffers its writes. To commit, it
//! sends `prepare` to every group of the transaction. The group with the lowest number is the
//! *coordinator*, and the others are *participants*.
//!
//! 1. Each participant takes its locks, logs them with the writes, and sends its `vote`.
//! 2. The coordinator takes its locks too. With all votes, it logs the decision and its own writes.
//! 3. Each participant logs the `outcome`, and releases its locks.
//!
//! A commit over k groups thus takes 2k - 1 log entries. A new leader finds the prepared
//! transactions in its state machine, and repeats their votes. A crash blocks a transaction only
//! until the group has a new leader and, with TrueTime, the old leader's lease has ended.
//!
//! *Wound-wait* prevents deadlocks: an older transaction aborts a younger one that holds its lock,
//! and a younger one waits. Only its coordinator can abort a prepared transaction.
//!
//! With `true_time: false`, this is the whole protocol, and all reads take locks.
//!
//! # TrueTime
//!
//! Each host knows an interval from `earliest` to `latest` that contains the true time
//! ([`Context::wall_clock_interval`]).
//!
//! | rule | section |
//! |---|---|
//! | *Start rule*: a commit timestamp is above the coordinator's `latest` at `prepare`. | 4.1.2 |
//! | *Commit wait*: no host reveals a commit before its `earliest` is past the timestamp. | 4.1.2 |
//! | A commit timestamp is above all earlier timestamps of the coordinator. | 4.2.1 |
//! | A commit timestamp is at least the *prepare timestamp* in each vote. | 4.2.1 |
//! | A leader needs a *lease*, and waits for the end of the previous one. | 4.1.1 |
//! | A read-only transaction takes no locks. It reads the versions at its `latest`. | 4.1.4 |
//! | A replica answers such a read once no write can appear at or below its timestamp. | 4.1.3 |
//!
//! The first two rules give *external consistency*: a transaction that starts after another one has
//! ended gets a higher timestamp. It breaks if the true time leaves the interval of a host.
//!
//! # Where to read
//!
//! | file | content |
//! |---|---|
//! | `message.rs` | the messages, with a picture of one commit |
//! | `session.rs` | the client's side, and the timestamp of a read-only transaction |
//! | `leader.rs` | a leader's state, its takeover, and its timeouts |
//! | `locks.rs` | two-phase locking and wound-wait |
//! | `participant.rs` | the prepare record, the prepare timestamp and the vote |
//! | `coordinator.rs` | the decision and the commit timestamp |
//! | `true_time.rs` | TrueTime and the commit wait |
//! | `lease.rs` | leader leases |
//! | `snapshot.rs` | reads without locks, and the safe time |
//! | `tablet.rs` | the state that Raft replicates |
//!
//! # Differences from the paper
//!
//! - The groups run Raft instead of Paxos. A lease is an entry of the log.
//! - The commit wait delays the outcome and every read of the new versions, but holds no locks.
//! - A new leader loses the locks of unprepared transactions. `prepare` takes them again, and
//!   checks that the versions that were read are still current.
//! - A prepared transaction delays only the reads of its own keys, as section 4.2.4 suggests.
//! - Only a list of reads is a read-only transaction. An interactive transaction always takes
//!   locks.
//!
//! # Left out
//!
//! Directories and their moves, schema changes, a leader's abdication, and garbage collection of
//! versions and outcomes.

mod bugs;
mod coordinator;
mod generated;
mod invariants;
mod leader;
mod lease;
mod locks;
mod measures;
mod message;
mod node;
mod participant;
mod session;
mod snapshot;
mod tablet;
mod true_time;

use std::time::Duration;

pub use bugs::Bug;
pub use message::SpannerMessage;
pub use node::Spanner;
use seedbed_common::generate::Declaration;
use seedbed_common::units::Nanos;
use seedbed_common::{
    Backlog, BeyondTolerance, ClockTolerance, Contract, Exemption, Guarantee, OPERATIONS_RESUME,
    OptionsError, Properties, PropertySet, Protocol, ProtocolInfo, Status, Tolerance,
    default_contract, options,
};
use seedbed_raft::{Raft, reported_milestones};
use seedbed_sim::{Context, Milestone, NodeId, Rng, View};
use serde::{Deserialize, Serialize};

use crate::multi_raft::{self as multi_raft, GroupParams};

type SpannerCtx<'a> = Context<'a, Spanner>;

options! {
    /// The options of Spanner.
    pub struct SpannerParams {
        /// The Raft groups.
        #[nested(GroupParams::schema)]
        pub groups: GroupParams = GroupParams::default(),
        /// Whether to use clocks. `false` leaves two-phase commit over Raft groups, without leases
        /// and commit wait. All reads then take locks.
        pub true_time: bool = true,
        /// The reaction to a lock conflict: `wound-wait`, `no-wait` (abort) or `timeout` (wait).
        pub conflicts: ConflictRule = ConflictRule::WoundWait,
        /// How long a leader keeps the locks of an idle transaction, and a replica a waiting read.
        #[range("1ms..1000h", usual = "100ms..1min")]
        pub lock_timeout: Nanos = Nanos::from_secs(1),
        /// The length of a leader's lease. A group stops for up to this time if its leader fails.
        #[range("100ms..1000h", usual = "500ms..10s")]
        pub lease: Nanos = Nanos::from_secs(10),
        /// How often an idle leader logs a timestamp, so that followers can serve newer reads.
        #[range("1ms..1000h", usual = "100ms..1min")]
        pub advance: Nanos = Nanos::from_secs(8),
        /// The replica that serves a read-only transaction: `leader` or `nearest`.
        pub snapshot_reads: ReadReplica = ReadReplica::Leader,
        /// How far in the past a read-only transaction reads. Above 0, histories are serializable,
        /// but not in real time.
        #[range("0s..1000h", usual = "0s..1min")]
        pub staleness: Nanos = Nanos::ZERO,
        /// How often a host repeats its unanswered messages, and checks its leases and locks.
        #[range("1ms..1000h", usual = "10ms..1s")]
        pub retry: Nanos = Nanos::from_millis(50),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// The reaction of a transaction that needs a lock of another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConflictRule {
    /// It aborts a younger holder, and waits for an older one.
    WoundWait,
    /// It aborts itself.
    NoWait,
    /// It waits. A deadlock lasts until `lock_timeout`.
    Timeout,
}

/// The replica that serves a read-only transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReadReplica {
    /// The leader. Its lease lets it answer without a log entry.
    Leader,
    /// The replica on the session's host, or else in its zone. A follower that is not recent
    /// enough asks the leader to log a timestamp.
    Nearest,
}

impl Protocol for Spanner {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: SpannerParams::schema,
        bugs: bugs::BUGS,
        ..ProtocolInfo::new(
            "spanner",
            "two-phase commit over Raft groups, with TrueTime (Corbett et al.)",
        )
    };

    fn properties(params: &SpannerParams) -> Properties<Self> {
        Properties {
            invariants: invariants::all(params),
            milestones: milestones(),
            selectors: multi_raft::selectors(),
            measures: measures::all(),
            ..Properties::default()
        }
    }

    fn contract(params: &SpannerParams, hosts: usize) -> Contract {
        let raft = Raft::contract(&params.groups.raft, hosts);
        let need_no_clocks =
            vec!["raft-safety", "outcomes-agree", "snapshots-exact", "serializable"];
        Contract {
            tolerance: Tolerance {
                crashes: params.groups.minority(hosts),
                // TrueTime needs clocks that stay within their declared intervals.
                clocks: if params.true_time {
                    ClockTolerance::HEALTHY
                } else {
                    ClockTolerance::ANY
                },
                ..Tolerance::default()
            },
            guarantees: Guarantee::all(guarantees(params)),
            // Wrong clocks can reorder transactions, but cannot break their isolation.
            beyond_tolerance: BeyondTolerance {
                clocks: PropertySet::Only(need_no_clocks),
                ..BeyondTolerance::default()
            },
            waivers: multi_raft::core_waivers(&raft),
            suitable_options: raft.suitable_options.map_err(|error| error.inside("groups.raft")),
            convergence_time: convergence_time(params, hosts),
            ..default_contract::<Self>(hosts)
        }
    }

    fn status(&self) -> Status {
        multi_raft::status(self)
    }

    fn check_params(params: &SpannerParams) -> Result<(), OptionsError> {
        if !params.true_time && params.staleness > Nanos::ZERO {
            let message = "`staleness` needs `true_time`: without it, all reads take locks";
            return Err(OptionsError::new("staleness", message));
        }
        if !params.true_time && params.snapshot_reads == ReadReplica::Nearest {
            let message = "`nearest` needs `true_time`: without it, all reads take locks";
            return Err(OptionsError::new("snapshot_reads", message));
        }
        if params.true_time && params.lease.0 / 4 < params.retry.0 {
            let lease = params.lease;
            let least = Nanos(4 * params.retry.0);
            let message =
                format!("`lease` is {lease}, but must be at least {least}: four times `retry`");
            return Err(OptionsError::new("lease", message));
        }
        Raft::check_params(&params.groups.raft).map_err(|error| error.inside("groups.raft"))
    }

    fn exemptions() -> Vec<Exemption> {
        crate::sharding::raft_exemptions()
    }

    fn liveness_core(
        params: &SpannerParams,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        Some(params.groups.liveness_core(hosts, rng))
    }

    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        multi_raft::backlogs(world)
    }

    fn generated_fields(params: &SpannerParams) -> Declaration {
        generated::declaration(params)
    }
}

fn milestones() -> Vec<Milestone<Spanner>> {
    let own = [
        Milestone::reported("wounded", "an older transaction has aborted a younger one"),
        Milestone::reported("resumed", "a new leader has found a prepared transaction"),
        Milestone::reported("lease-awaited", "a leader has waited for its predecessor's lease"),
        Milestone::reported("read-held-back", "a prepared transaction has delayed a snapshot"),
        Milestone::reported("follower-read", "a follower has served a snapshot"),
        Milestone::everywhere(
            "all-resolved",
            "no replica has a prepared transaction",
            |_, _, node: &Spanner| node.tablets().all(|tablet| tablet.prepared.is_empty()),
        ),
    ];
    own.into_iter().chain(reported_milestones()).collect()
}

fn guarantees(params: &SpannerParams) -> Vec<&'static str> {
    let is_stale = params.staleness > Nanos::ZERO;
    let mut all = vec![if is_stale { "serializable" } else { "strict-serializable" }];
    // With the other rules, conflicting transactions can abort each other for ever.
    if params.conflicts == ConflictRule::WoundWait {
        all.push(OPERATIONS_RESUME);
    }
    all
}

/// A group needs a leader, a lease, the end of abandoned locks, and a few retries.
fn convergence_time(params: &SpannerParams, hosts: usize) -> Duration {
    let lease = if params.true_time { params.lease } else { Nanos::ZERO };
    let election = Raft::contract(&params.groups.raft, hosts).completion_time;
    let retries = params.retry.duration() * (params.groups.replicas + 2);
    election + lease.duration() + params.lock_timeout.duration() + retries
}
