//! Replicated data types: every host answers at once, and all come to the same state.
//!
//! Shapiro, Preguica, Baquero, Zawirski, "A comprehensive study of convergent and commutative
//! replicated data types", INRIA 7506, 2011; and Almeida, Shoker, Baquero, "Delta state replicated
//! data types", JPDC 2018. A host that must ask nobody can always answer. The price is that two
//! may change the same thing at once, and that somebody has to make one state out of two. Here the
//! type of the data does: its states can be *merged*, and it does not matter in which order, or how
//! often.
//!
//! # The types
//!
//! | protocol | service | two changes at once |
//! |---|---|---|
//! | `g-counter` | counter | both count |
//! | `pn-counter` | counter | both count |
//! | `g-set` | set | both are there |
//! | `or-set` | set | an add wins over a removal that had not seen it |
//! | `lww-register` | kv, with one key | one write is lost, the same one everywhere |
//! | `lww-map` | kv | the same for each key |
//!
//! # How hosts hear of changes
//!
//! Now and then each talks to a random other one. With `"exchange": "states"` it tells all that it
//! has. With `"deltas"` it tells what the other has not acknowledged: a change is a small state,
//! several of them merge into one, and only who has missed too much gets everything.
//!
//! # How this differs from the papers
//!
//! - What a client has changed is on the disk before the client is answered; what a host hears of
//!   others it hears again. So a host that boots has all that was acknowledged there.
//! - Each life of a host is a replica of its own: see [`Replica`].
//! - When a host has nothing new to tell it tells a digest, which finds out who has lost something.
//!
//! # What is left out
//!
//! Names of former lives stay in counters and sets for ever, and the file of changes is never made
//! shorter.

mod bugs;
mod counter;
mod invariants;
mod lattice;
mod map;
mod node;
mod params;
mod set;

use std::time::Duration;

use seedbed_sim::{Invariant, Milestone};

pub use bugs::Bug;
pub use counter::{GCounter, PnCounter};
pub use lattice::{Crdt, Outcome, Replica};
pub use map::{LwwMap, LwwRegister, SingleRegister};
pub use node::{Message, Replicated};
pub use params::{Exchange, Params};
pub use set::{GSet, OrSet};

use seedbed_services::protocol::{Protocol, Schema};
use seedbed_services::{ASKED_IN, AnyProtocol, Strain, Tolerance, entry, logarithm};

/// The protocols of this package, for the registry.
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

impl<C: Crdt> Protocol for Replicated<C> {
    const NAME: &'static str = C::NAME;
    const ABOUT: &'static str = C::ABOUT;
    const OPTIONS: fn() -> Schema = Params::schema;

    fn standing(&self) -> Vec<u64> {
        vec![self.remembered() as u64]
    }

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        vec![invariants::merge_is_join()]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![Milestone::alike(
            "state-converged",
            "all hosts have the same state, and it is not that of the beginning",
            |host: &Self| (host.state != C::default()).then_some(host.digest),
            |_, _| true,
        )]
    }

    fn bugs() -> &'static [seedbed_services::Bug] {
        bugs::BUGS
    }

    fn planted(params: &Params) -> Option<&'static str> {
        params.bug.map(Bug::name)
    }

    /// Any host may be down; but what was acknowledged is on the disk of who did it, and perhaps
    /// nowhere else yet.
    fn tolerance(_: &Params, hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts, ..Tolerance::default() }
    }

    /// No clock decides anything.
    fn promises_beyond(_: &Params, strain: Strain, _: &str) -> bool {
        matches!(strain, Strain::Clocks | Strain::Crashes)
    }

    /// An epidemic reaches everybody in a time that grows with the logarithm of their number.
    fn convergence_bound(params: &Params, hosts: usize) -> Duration {
        params.every.duration() * (10 + 4 * logarithm::rounds(hosts) as u32)
    }

    fn liveness_bound(_: &Params, hosts: usize) -> Duration {
        Duration::from_secs(5) + ASKED_IN * hosts as u32
    }
}
