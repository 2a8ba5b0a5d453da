//! Highly available transactions (Bailis et al., VLDB 2014, section 5.1).
//!
//! Each zone of the scenario is a *region* with a full copy of the data. A hash spreads the keys
//! over the hosts of a region. The host that a client contacts is the *coordinator* of its
//! transaction. It talks only to its own region, so no link between regions can block it.
//! Replicas pass writes to the other regions in the background.
//!
//! | `isolation` | mechanism | prevents |
//! |---|---|---|
//! | `read-uncommitted` | All writes of a transaction have one stamp. | interleaved overwrites |
//! | `read-committed` | The coordinator buffers writes until the commit. | dirty reads |
//! | `monotonic-atomic-view` | See below. | a read that misses a sibling of an earlier read |
//!
//! The *siblings* of a write are the other writes of its transaction. In a monotonic atomic view, a
//! write is *pending* until all replicas of all siblings have them on disk. Only then do reads see
//! it. A coordinator that has read it asks for at least its stamp on the sibling keys. Their
//! replicas can answer at once, from their pending writes.
//!
//! - `item_cut` makes a transaction reuse what it has read. A repeated read gets the same value.
//! - A client reads its own writes only if it stays in one region: a *sticky session*. In a
//!   monotonic atomic view, it must also wait until its writes are no longer pending.
//! - `master` is the baseline without availability. Each key has one master region, to which all
//!   its reads and writes go.
//!
//! `session.rs` is the coordinator, and `replica.rs` the replica.
//!
//! # Differences from the paper
//!
//! - The coordinator holds the state of a transaction. In the paper the client does.
//! - Replicas pass on whole transactions. A commit thus completes even if its coordinator crashes.
//!
//! # Left out
//!
//! Predicate reads, causal consistency, the paper's baseline with two-phase locking, and truncation
//! of the journal.
//!
//! # HAT and RAMP
//!
//! In both protocols of this family, a transaction never waits for another one.
//!
//! | | data | during a partition | strongest level |
//! |---|---|---|---|
//! | [`Hat`] | one copy in each region | every region goes on | monotonic atomic view |
//! | [`ramp`] | one copy | needs the hosts of its keys | read atomic |
//!
//! Both order the writes of a key by [`Stamp`], and the last one wins. Neither can prevent lost
//! updates or write skew: that needs coordination (Bailis et al., VLDB 2014, section 5.2).

mod bugs;
mod generated;
mod invariants;
mod keys;
mod measures;
mod message;
mod node;
pub mod ramp;
mod replica;
mod session;
mod stamp;

use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::units::Nanos;
use seedbed_common::{
    AnyProtocol, ClockTolerance, Contract, Guarantee, OPERATIONS_RESUME, Properties, Protocol,
    ProtocolInfo, Tolerance, default_contract, entry, options,
};
use seedbed_services::kv::Text;
use seedbed_sim::{Context, Milestone};
use serde::{Deserialize, Serialize};

pub use bugs::Bug;
use invariants::{SentWrites, StampedStore, stamps_ordered, writes_kept};
pub use message::HatMessage;
pub use node::Hat;
pub use stamp::Stamp;

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Hat>(), entry::<ramp::Ramp>()]
}

type HatCtx<'a> = Context<'a, Hat>;

options! {
    /// The options of highly available transactions.
    pub struct HatParams {
        /// `read-uncommitted`, `read-committed` or `monotonic-atomic-view`.
        pub isolation: Isolation = Isolation::MonotonicAtomicView,
        /// Whether a transaction reuses the values that it has read.
        pub item_cut: bool = false,
        /// Whether each key is read and written in its master region instead of the nearest one.
        pub master: bool = false,
        /// How often a host repeats its unanswered messages.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub retry: Nanos = Nanos::from_millis(200),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// An isolation level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Isolation {
    /// Transactions overwrite each other in one order. Reads may see uncommitted writes.
    ReadUncommitted,
    /// Reads see only the final writes of committed transactions.
    ReadCommitted,
    /// In addition, a transaction that has seen one write of another one sees its other writes.
    MonotonicAtomicView,
}

impl StampedStore for Hat {
    fn writes_in(message: &HatMessage) -> Option<SentWrites<'_>> {
        let HatMessage::Put { step, writes } = message else { return None };
        Some(SentWrites {
            request: step.request,
            stamp: writes.id.stamp,
            is_stamped_at_commit: writes.id.number == 0,
            values: &writes.values,
        })
    }

    fn has_write(&self, key: &Text, stamp: Stamp) -> bool {
        self.replica.has_write(key, stamp)
    }
}

impl Protocol for Hat {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: HatParams::schema,
        bugs: bugs::BUGS,
        ..ProtocolInfo::new("hat", "highly available transactions across regions (Bailis et al.)")
    };

    fn properties(_: &HatParams) -> Properties<Self> {
        Properties {
            invariants: vec![writes_kept(), stamps_ordered()],
            milestones: milestones(),
            measures: measures::all(),
            ..Properties::default()
        }
    }

    fn contract(params: &HatParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: hosts,
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            guarantees: Guarantee::all(guarantees(params)),
            ..default_contract::<Self>(hosts)
        }
    }

    /// Each zone is a region with a copy of every key.
    fn generated_fields(params: &HatParams) -> Declaration {
        let usual = Declaration::one_of([
            Declaration::new().nodes(between(1, 3)).zones(json!({})),
            Declaration::new().nodes(2).zones(json!({ "east": ["n1"], "west": ["n2"] })),
            Declaration::new()
                .nodes(4)
                .zones(json!({ "east": ["n1", "n2"], "west": ["n3", "n4"] })),
            Declaration::new()
                .nodes(5)
                .zones(json!({ "east": ["n1", "n2", "n3"], "west": ["n4", "n5"] })),
        ])
        .checks(["promised", "all-stable"]);

        let options = json!({ "interactive": one_of([false, true]), "timeout": "1s" });
        let routes = if params.master {
            json!({ "read_replicas": { "at_most": 1 } })
        } else {
            json!({ "remote_requests": { "at_most": 0 } })
        };
        generated::with_calm_runs(usual, params.retry, json!({ "transactions": options }), routes)
    }
}

fn milestones() -> Vec<Milestone<Hat>> {
    vec![
        Milestone::reported("write-stable", "all replicas have stored a transaction"),
        Milestone::reported("pending-read", "a read has needed a pending write"),
        Milestone::everywhere(
            "all-stable",
            "no host has a pending write, and the replicas of each key agree",
            |world, _, hat: &Hat| hat.is_stable(world),
        ),
    ]
}

fn guarantees(params: &HatParams) -> Vec<&'static str> {
    let level = match params.isolation {
        Isolation::ReadUncommitted => "read-uncommitted",
        Isolation::ReadCommitted => "read-committed",
        // A reused value may be older than a sibling that the transaction has seen since.
        Isolation::MonotonicAtomicView if params.item_cut => "read-committed",
        Isolation::MonotonicAtomicView => "monotonic-atomic-view",
    };
    if params.item_cut {
        vec![level, "item-cut", OPERATIONS_RESUME]
    } else {
        vec![level, OPERATIONS_RESUME]
    }
}
