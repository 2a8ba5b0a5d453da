//! Two consensus protocols that show the result of Fischer, Lynch and Paterson (FLP, 1985).
//!
//! FLP proves that every deterministic consensus protocol that tolerates one crash has a schedule
//! in which it never decides. That schedule needs no crash and no lost message, only bad timing.
//! There are two ways out: random choices, or timing assumptions.
//!
//! # The algorithm
//!
//! Of n hosts, f < n/2 may crash. Each host has an *estimate*, at first its client's value. A round
//! has two phases:
//!
//! 1. Each host sends a `report` with its estimate. It then sends a `proposal`, which is a value or
//!    nothing. The [`Rules`] ensure that all values proposed in one round are equal.
//! 2. Each host waits for n - f proposals. If f + 1 of them have the value, it decides. If at least
//!    one has the value, it adopts that value as its estimate.
//!
//! If one host decides, every other host sees at least one of those f + 1 proposals. All estimates
//! are then equal, and no other value can be proposed again.
//!
//! | | [`RotatingCoordinator`] | [`BenOr`] |
//! |---|---|---|
//! | source | Mostéfaoui and Raynal 1999, after Chandra and Toueg | Ben-Or 1983 |
//! | proposes | the coordinator's estimate | a value that more than n/2 hosts report |
//! | proposes nothing | after a timeout | if n - f reports have no such value |
//! | without any proposed value | keeps its estimate | flips a coin |
//! | decides | once messages arrive within the timeout | with probability 1 |
//!
//! The scenarios in `scenarios/library/flp` run both under the adversary of the search.
//!
//! Read the files in this order: `message.rs`, `node.rs`, `rules.rs`. `tests/flp.rs`
//! shows the messages of whole runs.
//!
//! # Differences from the papers
//!
//! - Hosts may restart, so they sync their round before they send.
//! - Messages may be lost, so a host repeats its messages after a timeout.
//! - A host that has decided answers every message with `decided`.
//! - Ben-Or's coin chooses among the reported values, so values need not be 0 or 1.
//!
//! # Left out
//!
//! The timeout does not grow. It must exceed the latency of a calm network.

mod bugs;
mod inbox;
mod invariants;
mod measures;
mod message;
mod node;
mod rules;

use seedbed_common::units::Nanos;
use seedbed_common::{
    AnyProtocol, ClockTolerance, Contract, Guarantee, OPERATIONS_RESUME, Properties, Protocol,
    ProtocolInfo, RoleKind, Status, Tolerance, default_contract, entry, options, random_hosts,
};
use seedbed_sim::{Milestone, NodeId, Rng};

pub use bugs::Bug;
pub use inbox::Received;
pub use message::{Proposed, RoundsMessage};
pub use node::Rounds;
pub use rules::{BenOr, RotatingCoordinator, RoundView, Rules};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Rounds<RotatingCoordinator>>(), entry::<Rounds<BenOr>>()]
}

options! {
    /// The options of consensus in rounds.
    pub struct Params {
        /// After this time in one phase, a host suspects the coordinator or repeats its messages.
        #[range("1ns..24h", usual = "10ms..10s")]
        pub timeout: Nanos = Nanos::from_millis(50),
        /// The number f of crashes to tolerate. The default and the maximum is (n - 1) / 2.
        #[range("0..1000000", usual = "0..10")]
        pub faults: Option<u32> = None,
        /// A bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl Params {
    /// The number f of hosts that may crash. It is always less than half of them.
    fn faults_among(&self, hosts: usize) -> usize {
        let most = hosts.saturating_sub(1) / 2;
        self.faults.map_or(most, |faults| most.min(faults as usize))
    }

    /// The number of messages that a host can wait for: n - f.
    fn quorum(&self, hosts: usize) -> usize {
        hosts - self.faults_among(hosts)
    }
}

/// The number of timeouts that clients get after the heal.
const TIMEOUTS_UNTIL_LIVE: u32 = 100;

impl<R: Rules> Protocol for Rounds<R> {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: Params::schema,
        bugs: R::BUGS,
        ..ProtocolInfo::new(R::NAME, R::ABOUT)
    };

    fn properties(_: &Params) -> Properties<Self> {
        Properties {
            invariants: vec![invariants::phase_quorum(), invariants::one_proposal_per_round()],
            milestones: vec![
                Milestone::reported("decided", "a host has decided").marks_convergence(),
                Milestone::reported("round-repeated", "a host has needed a second round"),
                Milestone::reported("rounds-skipped", "a host has skipped to a later round"),
            ],
            measures: vec![Box::<measures::DecisionRound>::default()],
            ..Properties::default()
        }
    }

    fn contract(params: &Params, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: params.faults_among(hosts),
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            guarantees: Guarantee::all(["consensus", OPERATIONS_RESUME]),
            completion_time: params.timeout.duration() * TIMEOUTS_UNTIL_LIVE,
            ..default_contract::<Self>(hosts)
        }
    }

    /// The phase in the newest instance.
    fn status(&self) -> Status {
        let newest = self.instances.values().next_back();
        let state = newest.map(|instance| instance.durable).unwrap_or_default();
        let (name, kind) = if state.decision.is_some() {
            ("decided", RoleKind::Follower)
        } else if !state.has_started() {
            ("idle", RoleKind::Follower)
        } else if state.proposal.is_none() {
            ("reporter", RoleKind::Candidate)
        } else {
            ("proposer", RoleKind::Candidate)
        };
        Status { name: name.into(), epoch: None, kind }
    }

    /// Any n - f hosts.
    fn liveness_core(
        params: &Params,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        Some(random_hosts(hosts, params.quorum(hosts.len()), rng))
    }
}
