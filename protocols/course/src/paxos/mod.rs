//! Single-decree Paxos (Lamport, "Paxos Made Simple", 2001, section 2).
//!
//! Paxos chooses one value. Every host is a *proposer*, an *acceptor* and a *learner*. A value is
//! *chosen* when a majority of the acceptors has accepted it in the same [`Ballot`].
//!
//! The ballot `3.n2` is round 3 of the proposer n2. Ballots are ordered by round, then by host. A
//! *vote* is an accepted value with its ballot. It is not a vote for a leader, as in Raft.
//!
//! # The algorithm
//!
//! | phase | sender | message | synced before it leaves |
//! |---|---|---|---|
//! | 1a | proposer | `prepare`, with a new ballot | the ballot's round |
//! | 1b | acceptor | `promise` to refuse lower ballots, with its last vote | the promise |
//! | 2a | proposer | `accept`, after promises from a majority | |
//! | 2b | acceptor | `accepted`, unless it has promised a higher ballot | the vote |
//! | | proposer | `decided`, after votes from a majority | |
//!
//! In phase 2a, the proposer must take the value of the highest ballot that the promises report.
//! It may take its own value only if they report no vote.
//!
//! This rule makes Paxos safe. Any two majorities share an acceptor. If a value was chosen, every
//! later proposer hears of it and proposes it again.
//!
//! For example, n1 and n2 accept A in ballot `1.n1`, so A is chosen. n3 does not know that, and
//! prepares `1.n3` for its value B. It needs a promise from n1 or n2, and both report A. So n3
//! proposes A.
//!
//! Two proposers can preempt each other forever. A preempted proposer therefore waits for a random
//! time, whose limit doubles with each attempt.
//!
//! Read the files in this order: `message.rs`, `acceptor.rs`, `proposer.rs`, `learner.rs`. Section
//! numbers in the code refer to the paper. `tests/paxos.rs` shows the messages of whole
//! runs.
//!
//! # If you know Raft
//!
//! | | Raft | Paxos |
//! |---|---|---|
//! | numbering | candidates share a term, and votes can split | each ballot belongs to one host |
//! | who may lead | only a host with an up-to-date log | any host; phase 1 brings it up to date |
//! | an inherited value | keeps its term | is accepted again in the new ballot |
//!
//! # Differences from the paper
//!
//! - The proposer is the distinguished learner of its ballot (section 2.3). A host that misses
//!   `decided` runs a ballot of its own when a client asks it.
//! - An acceptor answers a low ballot with `nack`. This only saves a timeout.
//! - A host runs any number of independent instances.
//!
//! # Left out
//!
//! Multi-Paxos adds a stable leader and a log. Here, instances are never deleted. A host
//! must keep its disk: the scenario `paxos/amnesia` shows why.

mod acceptor;
mod ballot;
mod bugs;
mod invariants;
mod learner;
mod message;
mod node;
mod proposer;
pub mod safety;
mod view;

use seedbed_common::units::Nanos;
use seedbed_common::{
    AnyProtocol, ClockTolerance, Contract, Guarantee, OPERATIONS_RESUME, Picture, Properties,
    Protocol, ProtocolInfo, RoleKind, Status, Tolerance, default_contract, entry, options,
    random_hosts,
};
use seedbed_sim::{Milestone, NodeId, Rng};

use crate::paxos::proposer::Phase;

pub use acceptor::Acceptor;
pub use ballot::{Ballot, Vote};
pub use bugs::Bug;
pub use message::PaxosMessage;
pub use node::Paxos;

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Paxos>()]
}

options! {
    /// The options of single-decree Paxos.
    pub struct Params {
        /// How long a proposer waits for its ballot to succeed, in addition to the back-off.
        #[range("1ns..24h", usual = "10ms..10s")]
        pub timeout: Nanos = Nanos::from_millis(150),
        /// The longest random wait after a first ballot. It doubles with each ballot, five times.
        #[range("1ns..24h", usual = "1ms..1s")]
        pub backoff: Nanos = Nanos::from_millis(20),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl Protocol for Paxos {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: Params::schema,
        bugs: bugs::BUGS,
        ..ProtocolInfo::new("paxos", "single-decree Paxos")
    };

    fn properties(_: &Params) -> Properties<Self> {
        Properties {
            invariants: invariants::all(),
            milestones: vec![
                Milestone::reported("decided", "a host has learned a chosen value")
                    .marks_convergence(),
                Milestone::reported("preempted", "a proposer has given way to a higher ballot"),
                Milestone::reported("value-adopted", "a proposer has replaced its own value"),
            ],
            ..Properties::default()
        }
    }

    fn contract(_: &Params, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: hosts.saturating_sub(1) / 2,
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            guarantees: Guarantee::all(["consensus", OPERATIONS_RESUME]),
            ..default_contract::<Self>(hosts)
        }
    }

    /// The phase of the proposer in the newest instance.
    fn status(&self) -> Status {
        let phase = self.proposers.values().next_back().map(|proposer| &proposer.phase);
        let (name, kind) = match phase {
            Some(Phase::Preparing { .. }) => ("proposer in phase 1", RoleKind::Candidate),
            Some(Phase::Accepting { .. }) => ("proposer in phase 2", RoleKind::Leader),
            Some(Phase::Waiting) | None => ("acceptor", RoleKind::Follower),
        };
        Status { name: name.into(), epoch: None, kind }
    }

    fn view(&self, picture: &mut Picture) {
        view::draw(self, picture);
    }

    /// Any majority.
    fn liveness_core(_: &Params, hosts: &[(NodeId, &str)], rng: &mut Rng) -> Option<Vec<NodeId>> {
        Some(random_hosts(hosts, hosts.len() / 2 + 1, rng))
    }
}
