//! Plumtree: broadcast over a self-repairing spanning tree.
//!
//! Leitao, Pereira, Rodrigues, "Epidemic broadcast trees", SRDS 2007, on the overlay of "HyParView"
//! (DSN 2007). Gossip is robust but sends many duplicates. A tree sends none, but one broken link
//! cuts off a subtree. Plumtree sends values over a tree and repairs it with gossip.
//!
//! # The tree
//!
//! Every host has a few neighbours. Initially all links are *eager*: a host forwards a new value to
//! every neighbour except the sender. A host that receives a duplicate *prunes* the link, which
//! makes it *lazy*. After the first value, the eager links form a tree of the fastest paths
//! (section 3.3).
//!
//! # Repair
//!
//! Lazy links carry only announcements. If an announced value does not arrive in time, the host
//! requests it and *grafts* the link, which makes it eager again (section 3.5). An announcement is
//! far smaller than a real value, so give the workload a `payload` to see the saving.
//!
//! # Neighbours
//!
//! With [`HyParView`], hosts choose their own neighbours: see `views.rs`. The [`Overlay`] can also
//! be a fixed line, grid, tree or full mesh. [`Spread::Flood`] sends every value over every link,
//! as in the first Gossip Glomers challenges.
//!
//! # How this differs from the papers
//!
//! - The papers assume reliable connections that report failures. To work over datagrams,
//!   neighbours send keep-alives and periodically compare their values
//!   ([`PlumtreeParams::repair`]).
//! - A host can batch several values in one message ([`PlumtreeParams::gather`]).
//!
//! # Not implemented
//!
//! - The optimization of section 3.8, which replaces long paths with shorter ones.
//! - Persistence. A restarted host gets values back from its peers, but loses any that it had not
//!   forwarded yet.

mod bugs;
mod generated;
mod measures;
mod message;
mod node;
mod params;
mod topology;
mod views;

use std::time::Duration;

use seedbed_common::generate::Declaration;
use seedbed_common::parts::logarithm;
use seedbed_common::{AnyProtocol, Exemption, Protocol, Tolerance, entry};
use seedbed_common::{
    BeyondTolerance, Circumstance, ClockTolerance, Contract, Guarantee, Properties, PropertySet,
    ProtocolInfo, Waiver, default_contract,
};
use seedbed_gossip::properties::{GossipNode, first_value, scenario_defaults, state_converged};
use seedbed_services::final_read_time;
use seedbed_sim::Milestone;

pub use bugs::Bug;
pub use message::{PlumtreeMessage, ViewMessage};
pub use node::Plumtree;
pub use params::{HyParView, Overlay, PlumtreeParams, Spread};

/// The protocols of this family, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Plumtree>()]
}

impl GossipNode for Plumtree {
    fn values_digest(&self) -> Option<u64> {
        if self.known.is_empty() { None } else { Some(self.digest) }
    }

    fn values(&self) -> impl Iterator<Item = u64> {
        self.known.keys().copied()
    }

    fn knows(&self, value: u64) -> bool {
        self.known.contains_key(&value)
    }
}

impl Protocol for Plumtree {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: PlumtreeParams::schema,
        bugs: bugs::BUGS,
        defaults: scenario_defaults,
        ..ProtocolInfo::new("plumtree", "self-repairing broadcast trees (Plumtree on HyParView)")
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties {
            milestones: vec![
                // It marks no convergence, because the first value often has to wait for the
                // overlay, and so is much slower than the others.
                first_value("value-heard"),
                state_converged(),
                Milestone::reported("grafted", "a host has requested a value that the tree missed"),
            ],
            measures: measures::all(),
            ..Properties::default()
        }
    }

    fn contract(params: &PlumtreeParams, hosts: usize) -> Contract {
        let mut guarantees = Guarantee::all(["reads-sound"]);
        let can_stay_split =
            matches!(&params.overlay, Overlay::Hyparview(view) if view.reconnect.is_none());
        // A crash loses the values that only one host knows, but the hosts still converge.
        if params.repair.is_some() && !can_stay_split {
            guarantees.push(Guarantee::new("nothing-lost").without_crashes());
            guarantees.push(Guarantee::new("replicas-equal"));
        }
        Contract {
            // State is in memory. A restarted host recovers it from its peers.
            tolerance: Tolerance {
                clocks: ClockTolerance::TIMEOUTS_ONLY,
                ..Tolerance::of_memory(hosts)
            },
            guarantees,
            waivers: vec![
                Waiver::new("replicas-equal", "a host that leaves can split the overlay for good")
                    .when(Circumstance::Leave),
            ],
            // Wrong clocks only slow gossip down.
            beyond_tolerance: BeyondTolerance {
                clocks: PropertySet::ALL,
                ..BeyondTolerance::default()
            },
            convergence_time: convergence_time(params, hosts),
            completion_time: Duration::from_secs(5) + final_read_time(hosts),
            ..default_contract::<Self>(hosts)
        }
    }

    fn exemptions() -> Vec<Exemption> {
        vec![Exemption::not_offered(&["Withdraw"], "Plumtree has no death certificates")]
    }

    fn generated_fields(params: &PlumtreeParams) -> Declaration {
        generated::fields(params)
    }
}

/// The time to rebuild the overlay, plus one repair round per hop of the longest path.
fn convergence_time(params: &PlumtreeParams, hosts: usize) -> Duration {
    let Some(repair) = params.repair else { return params.graft_after.duration() * 10 };
    let hops = match params.overlay {
        Overlay::Line => hosts as u32,
        Overlay::Grid => 2 * hosts.isqrt() as u32,
        Overlay::Total | Overlay::Tree(_) | Overlay::Hyparview(_) => {
            2 * logarithm::rounds(hosts) as u32
        }
    };
    let rebuild_time = match params.overlay {
        Overlay::Hyparview(views) => {
            // With one neighbour each, the hosts form pairs, so each hop needs a new neighbour.
            let reconnects = if views.active.get() == 1 { hops } else { 1 };
            let reconnect = views.reconnect.unwrap_or_default().duration();
            views.shuffle.duration() * 5 + reconnect * reconnects
        }
        _ => Duration::ZERO,
    };
    rebuild_time + repair.duration() * (hops + 4)
}
