//! Conflict-free replicated data types (CRDTs): hosts reply immediately and converge later.
//!
//! Shapiro, Preguica, Baquero, Zawirski, "A comprehensive study of convergent and commutative
//! replicated data types", INRIA 7506, 2011; and Almeida, Shoker, Baquero, "Delta state replicated
//! data types", JPDC 2018.
//!
//! Hosts stay available because they do not coordinate, but their updates can conflict. Each data
//! type resolves conflicts with a *merge* function that tolerates reordering and duplicates.
//!
//! # The types
//!
//! | protocol | service | two concurrent updates |
//! |---|---|---|
//! | `g-counter` | counter | both count |
//! | `pn-counter` | counter | both count |
//! | `g-set` | set | both elements are kept |
//! | `or-set` | set | an add wins over a removal |
//! | `lww-register` | kv, with one key | one write is lost, the same one everywhere |
//! | `lww-map` | kv | like `lww-register`, for each key |
//!
//! `counter.rs`, `set.rs` and `map.rs` have the types. `node.rs` replicates any of them.
//!
//! # Replication
//!
//! Each host periodically contacts a random peer. With `"exchange": "states"` it sends its full
//! state. With `"deltas"` it merges and sends the deltas that the peer has not acknowledged. A peer
//! that is too far behind gets the full state. Only `"deltas"` waits while an earlier message may
//! be in flight, so `"states"` floods a slow link.
//!
//! # How this differs from the papers
//!
//! - A host persists a client's update before it replies. It does not persist updates from peers,
//!   because the peers resend those updates when the host restarts.
//! - Each incarnation of a host is a separate [`Replica`].
//! - A host without new deltas sends a digest, to detect peers that have lost state.
//!
//! # Not implemented
//!
//! Old replica ids are never removed from counters and sets, and the journal is never compacted.

mod bugs;
mod counter;
mod invariants;
mod lattice;
mod map;
mod message;
mod node;
mod params;
mod set;

use seedbed_common::generate::Declaration;
use std::time::Duration;

use seedbed_common::parts::logarithm;
use seedbed_common::{
    AnyProtocol, BeyondTolerance, ClockTolerance, Contract, Exemption, Guarantee,
    OPERATIONS_RESUME, Properties, PropertySet, Protocol, ProtocolInfo, Tolerance,
    default_contract, entry,
};
use seedbed_services::final_read_time;
use seedbed_sim::{Milestone, NodeId, View};

pub use bugs::Bug;
pub use counter::{GCounter, PnCounter};
pub use lattice::{Crdt, Outcome, Replica};
pub use map::{LwwMap, LwwRegister, SingleRegister};
pub use message::{DeltaId, Message};
pub use node::Replicated;
pub use params::{Exchange, Params};
pub use set::{GSet, OrSet};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![
        entry::<Replicated<GCounter>>(),
        entry::<Replicated<PnCounter>>(),
        entry::<Replicated<GSet>>(),
        entry::<Replicated<OrSet>>(),
        entry::<Replicated<SingleRegister>>(),
        entry::<Replicated<LwwMap>>(),
    ]
}

/// A host has caught up once its state includes the states that all hosts had.
fn catch_up<C: Crdt>(
    world: &View<'_, Replicated<C>>,
) -> impl FnMut(NodeId, &Replicated<C>) -> bool + use<C> {
    let mut wanted = C::default();
    for (_, host) in world.nodes() {
        wanted.merge(&host.state);
    }
    move |_, host| {
        // If no host had any data, they need the first update.
        if wanted == C::default() {
            wanted.merge(&host.state);
        }
        let mut merged = host.state.clone();
        merged.merge(&wanted);
        wanted != C::default() && merged == host.state
    }
}

impl<C: Crdt> Protocol for Replicated<C> {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: Params::schema,
        bugs: bugs::BUGS,
        defaults: |_| C::scenario_defaults(),
        ..ProtocolInfo::new(C::NAME, C::ABOUT)
    };

    fn properties(_: &Params) -> Properties<Self> {
        Properties {
            invariants: vec![invariants::merge_is_join(), invariants::deltas_suffice()],
            milestones: vec![
                Milestone::converged(
                    "state-converged",
                    "all hosts have the same state, and it is not empty",
                    |host: &Self| (host.state != C::default()).then_some(host.digest),
                    |_, _| true,
                )
                .catches_up(catch_up),
            ],
            ..Properties::default()
        }
    }

    fn contract(params: &Params, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: hosts,
                clocks: ClockTolerance::TIMEOUTS_ONLY,
                ..Tolerance::default()
            },
            guarantees: Guarantee::all([C::guarantees(), vec![OPERATIONS_RESUME]].concat()),
            // Correctness does not depend on clocks.
            beyond_tolerance: BeyondTolerance {
                clocks: PropertySet::ALL,
                ..BeyondTolerance::default()
            },
            // Gossip reaches all hosts in O(log n) rounds.
            convergence_time: params.every.duration() * (10 + 4 * logarithm::rounds(hosts) as u32),
            completion_time: Duration::from_secs(5) + final_read_time(hosts),
            ..default_contract::<Self>(hosts)
        }
    }

    fn exemptions() -> Vec<Exemption> {
        C::exemptions()
    }

    fn generated_fields(_: &Params) -> Declaration {
        C::generated_fields()
    }
}
