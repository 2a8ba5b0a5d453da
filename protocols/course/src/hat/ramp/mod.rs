//! Read Atomic Multi-Partition transactions (Bailis et al., SIGMOD 2014).
//!
//! Each key lives on one host, its *partition*. A reader sees all writes of a transaction or none,
//! and never waits for a writer. The host that a client contacts is the *coordinator*.
//!
//! # The algorithm
//!
//! A **write** takes two rounds. `prepare` stores the new versions on all their partitions, where
//! they are not yet visible. `commit` then makes them visible.
//!
//! A **read** first gets the latest committed version of each key. It may see a transaction on one
//! partition and miss it on another, whose `commit` is still on its way. But that partition has
//! prepared the version, so a second round can fetch it by its stamp.
//!
//! | `variant` | each version carries | a read takes | section |
//! |---|---|---|---|
//! | `fast` | the keys of its transaction | one round, or two in a race | 4.2 |
//! | `small` | only its stamp | two rounds | 4.3 |
//! | `hybrid` | a Bloom filter of the keys | one round, or two if the filter matches | 4.4 |
//!
//! If a coordinator crashes between the rounds, the partitions finish its write by *cooperative
//! termination* (section 4.6). They commit if all of them have prepared. A partition that has not
//! prepared promises never to do so, and the others discard their versions.
//!
//! `coordinator.rs` has the client's side of the paper's algorithms, and `partition.rs` the
//! server's side.
//!
//! # Differences from the paper
//!
//! - A transaction is a list of steps. All its reads come first, and see its own earlier writes.
//! - RAMP needs the whole read set at once, so it rejects interactive transactions.
//!
//! # Left out
//!
//! Replication, garbage collection of versions, and one-round writes.

mod bugs;
mod coordinator;
mod measures;
mod message;
mod node;
mod partition;

use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::units::Nanos;
use seedbed_common::{
    ClockTolerance, Contract, Exemption, Guarantee, OPERATIONS_RESUME, Properties, Protocol,
    ProtocolInfo, ScenarioDefaults, Tolerance, default_contract, options,
};
use seedbed_services::kv::Text;
use seedbed_sim::{Context, Milestone};
use serde::{Deserialize, Serialize};

use crate::hat::Stamp;
use crate::hat::generated::with_calm_runs;
use crate::hat::invariants::{SentWrites, StampedStore, stamps_ordered, writes_kept};
pub use bugs::Bug;
pub use message::RampMessage;
pub use node::Ramp;

type RampCtx<'a> = Context<'a, Ramp>;

options! {
    /// The options of RAMP.
    pub struct RampParams {
        /// The metadata of a version: `fast`, `small` or `hybrid`.
        pub variant: RampVariant = RampVariant::Fast,
        /// How often a host repeats its unanswered messages. After three periods, a partition
        /// starts to terminate a prepared write.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub retry: Nanos = Nanos::from_millis(100),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// A variant of RAMP. The variants trade the size of a version against the rounds of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RampVariant {
    /// Each version lists the keys of its transaction (section 4.2).
    Fast,
    /// Each version has only its stamp (section 4.3).
    Small,
    /// Each version has a Bloom filter of the keys of its transaction (section 4.4).
    Hybrid,
}

impl StampedStore for Ramp {
    fn writes_in(message: &RampMessage) -> Option<SentWrites<'_>> {
        let RampMessage::Prepare { round, write } = message else { return None };
        Some(SentWrites {
            request: round.request,
            stamp: write.stamp,
            is_stamped_at_commit: true,
            values: &write.values,
        })
    }

    fn has_write(&self, key: &Text, stamp: Stamp) -> bool {
        self.partition.last_commit(key).is_some_and(|latest| latest >= stamp)
    }
}

impl Protocol for Ramp {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: RampParams::schema,
        bugs: bugs::BUGS,
        defaults: |_| {
            let options = json!({ "clients": 10, "rate": "10/s", "keys": 1000, "interactive": false,
                "retries": true });
            let workloads = Some(json!([{ "transactions": options }]));
            ScenarioDefaults { workloads, ..ScenarioDefaults::default() }
        },
        ..ProtocolInfo::new("ramp", "read atomic transactions over partitions, without locks")
    };

    fn properties(_: &RampParams) -> Properties<Self> {
        Properties {
            invariants: vec![writes_kept(), stamps_ordered()],
            milestones: milestones(),
            measures: measures::all(),
            ..Properties::default()
        }
    }

    fn contract(_: &RampParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: hosts,
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            guarantees: Guarantee::all(["read-atomic", OPERATIONS_RESUME]),
            ..default_contract::<Self>(hosts)
        }
    }

    fn exemptions() -> Vec<Exemption> {
        let interactive = ["begin", "do", "commit", "abort"];
        vec![Exemption::not_offered(&interactive, "RAMP needs the whole read set at once")]
    }

    /// RAMP rejects interactive transactions.
    fn generated_fields(params: &RampParams) -> Declaration {
        let options = json!({
            "interactive": false,
            "shape": one_of(["mixed", "separate"]),
            "keys": one_of([between(2, 10), between(2, 10), between(10, 40)]),
            "length": between(1, 5),
            "sticky": one_of([false, true]),
        });
        let usual = Declaration::new()
            .workloads(json!([{ "transactions": options }]))
            .checks(["promised", "all-decided"]);

        // Table 1: without a race, RAMP-Fast reads in one round. A single client has no race.
        let alone = json!({ "clients": 1, "interactive": false, "sticky": false, "timeout": "1s" });
        let rounds = if params.variant == RampVariant::Fast { 1 } else { 2 };
        let bound = json!({ "read_rounds": { "at_most": rounds } });
        with_calm_runs(usual, params.retry, json!({ "transactions": alone }), bound)
    }
}

fn milestones() -> Vec<Milestone<Ramp>> {
    vec![
        Milestone::reported("second-round", "a reader has asked for versions by their stamps"),
        Milestone::reported("terminated", "the partitions have decided a stalled write"),
        Milestone::everywhere("all-decided", "no write is only prepared", |_, _, ramp: &Ramp| {
            ramp.partition.is_decided()
        }),
    ]
}
