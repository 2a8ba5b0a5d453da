//! Broadcast trees: each value once to each host, and the tree mends itself.
//!
//! Leitao, Pereira, Rodrigues, "Epidemic broadcast trees", SRDS 2007, on the neighbours that
//! "HyParView" (DSN 2007) finds. An epidemic survives anything, and tells everybody the same thing
//! several times; a tree tells it once, and loses all behind a branch that breaks. This is both.
//!
//! # The tree
//!
//! Every host has a few neighbours. At first all of them are *branches*: a value that is new goes
//! to each but the one that it is from. Who gets a value a second time says so, and the two keep
//! the link but *prune* the branch. What is left after the first value is a tree, and its branches
//! are the links on which the value came fastest. (Section 3.3.)
//!
//! # Words
//!
//! On pruned links only a word of each value travels. Who has heard such a word and does not get
//! the value for a while asks for it, and the link that the word came on is *grafted*: it is a
//! branch again. So a tree mends itself where, and when, something is missing. (Section 3.5.)
//!
//! # Neighbours
//!
//! With [`HyParView`] hosts find neighbours of their own: see `views.rs`. Or they are given: a
//! line, a grid, a tree, or everybody ([`Overlay`]); and [`Spread::Flood`] sends every value over
//! every link, which is what the first tasks of the Gossip Glomers ask for.
//!
//! # How this differs from the papers
//!
//! - They talk over connections that lose nothing and tell when they break. On datagrams neighbours
//!   say now and then that they are there, and compare what they know ([`Params::repair`]).
//! - What a host learns at once, or gathers for a while ([`Params::gather`]), it passes on at once.
//!
//! # What is left out
//!
//! The optimization of section 3.8, which swaps branches for shorter ones; and keeping values on
//! disk: a host that boots again learns them anew, and what a client has told only it is gone.

mod bugs;
mod measures;
mod message;
mod node;
mod params;
mod topology;
mod views;

use std::time::Duration;

use seedbed_sim::{Invariant, Milestone};

pub use bugs::Bug;
pub use message::{Message, ViewMessage};
pub use node::Plumtree;
pub use params::{HyParView, Overlay, Params, Spread};

use seedbed_services::logarithm;
use seedbed_services::measure::Measure;
use seedbed_services::protocol::{Protocol, Schema};
use seedbed_services::{ASKED_IN, delivered_once};
use seedbed_services::{Strain, Tolerance};

impl Protocol for Plumtree {
    const NAME: &'static str = "plumtree";
    const ABOUT: &'static str = "broadcast trees that mend themselves (Plumtree on HyParView)";
    const OPTIONS: fn() -> Schema = Params::schema;

    fn standing(&self) -> Vec<u64> {
        vec![self.known() as u64, self.missing() as u64, self.eager.len() as u64]
    }

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        vec![delivered_once()]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![
            Milestone::each_host("value-heard", "the host knows a value", |_, _, host: &Self| {
                host.knows_anything()
            }),
            Milestone::alike(
                "state-converged",
                "all hosts know the same values, and at least one",
                |host: &Self| host.knows_anything().then_some(host.digest),
                |_, _| true,
            ),
        ]
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        measures::all()
    }

    fn bugs() -> &'static [seedbed_services::Bug] {
        bugs::BUGS
    }

    fn planted(params: &Params) -> Option<&'static str> {
        params.bug.map(Bug::name)
    }

    /// Everything is in memory, and hosts learn it from each other.
    fn tolerance(_: &Params, hosts: usize) -> Tolerance {
        Tolerance::of_memory(hosts)
    }

    fn promises_beyond(_: &Params, strain: Strain, _: &str) -> bool {
        matches!(strain, Strain::Clocks | Strain::Crashes)
    }

    /// Neighbours find each other, and compare what they know, over the longest way.
    fn convergence_bound(params: &Params, hosts: usize) -> Duration {
        let Some(repair) = params.repair else { return params.graft_after.duration() * 10 };
        let hops = match params.overlay {
            Overlay::Line => hosts as u32,
            Overlay::Grid => 2 * hosts.isqrt() as u32,
            Overlay::Total | Overlay::Tree(_) | Overlay::Hyparview(_) => {
                2 * logarithm::rounds(hosts) as u32
            }
        };
        let settling = match params.overlay {
            Overlay::Hyparview(views) => {
                views.shuffle.duration() * 5 + views.reconnect.unwrap_or_default().duration()
            }
            _ => Duration::ZERO,
        };
        settling + repair.duration() * (hops + 4)
    }

    fn liveness_bound(_: &Params, hosts: usize) -> Duration {
        Duration::from_secs(5) + ASKED_IN * hosts as u32
    }
}
