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
mod checks;
mod node;

use std::fmt::Debug;
use std::time::Duration;

use seedbed_common::services::consensus::agreement;
use seedbed_common::units::Nanos;
use seedbed_common::{
    AnyProtocol, Measure, Protocol, RoleKind, Schema, Status, Tolerance, entry, options, planted,
};
use seedbed_sim::{Invariant, Milestone, Rng, VecSet};
use serde::Serialize;

pub use bugs::Bug;
pub use node::{RoundView, Rounds, RoundsMessage};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Rounds<RotatingCoordinator>>(), entry::<Rounds<BenOr>>()]
}

/// The two rules in which the protocols differ.
pub trait Rules: Clone + Debug + Serialize + 'static {
    /// The name in scenario files.
    const NAME: &'static str;
    /// A one-line description.
    const ABOUT: &'static str;
    /// The planted bugs.
    const BUGS: &'static [seedbed_common::BugInfo];

    /// The proposal that ends phase 1, or `None` while the host must wait.
    fn proposal(view: &RoundView<'_>) -> Option<Option<u64>>;
    /// The next estimate, if no proposal of the round had a value.
    fn next_estimate(view: &RoundView<'_>, estimate: u64, rng: &mut Rng) -> u64;
}

/// The deterministic protocol. The hosts coordinate the rounds in turn.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct RotatingCoordinator;

impl Rules for RotatingCoordinator {
    const NAME: &'static str = "rotating-coordinator";
    const ABOUT: &'static str = "deterministic consensus with a rotating coordinator and timeouts";
    const BUGS: &'static [seedbed_common::BugInfo] = bugs::BUGS.split_at(1).1;

    fn proposal(view: &RoundView<'_>) -> Option<Option<u64>> {
        let coordinator = view.members[(view.round - 1) as usize % view.members.len()];
        let report = view.reports.iter().find(|(sender, _)| *sender == coordinator);
        (report.is_some() || view.has_timed_out).then(|| report.map(|(_, estimate)| *estimate))
    }

    fn next_estimate(_: &RoundView<'_>, estimate: u64, _: &mut Rng) -> u64 {
        estimate
    }
}

/// The randomized protocol.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct BenOr;

impl Rules for BenOr {
    const NAME: &'static str = "ben-or";
    const ABOUT: &'static str = "Ben-Or's randomized consensus";
    const BUGS: &'static [seedbed_common::BugInfo] = bugs::BUGS;

    fn proposal(view: &RoundView<'_>) -> Option<Option<u64>> {
        let values = view.reports.get(..view.quorum)?.iter().map(|(_, estimate)| *estimate);
        let hosts = view.members.len();
        planted!(in view.bug, MajorityOfReceived => let hosts = view.quorum);
        Some(
            values
                .clone()
                .find(|value| values.clone().filter(|it| it == value).count() > hosts / 2),
        )
    }

    fn next_estimate(view: &RoundView<'_>, estimate: u64, rng: &mut Rng) -> u64 {
        let values: VecSet<u64> = view.reports.iter().map(|(_, value)| *value).collect();
        rng.pick(&values).copied().unwrap_or(estimate)
    }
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
    fn faults_among(&self, hosts: usize) -> usize {
        let most = hosts.saturating_sub(1) / 2;
        self.faults.map_or(most, |faults| most.min(faults as usize))
    }
}

/// The number of timeouts that clients get after the heal.
const TIMEOUTS_UNTIL_LIVE: u32 = 100;

impl<R: Rules> Protocol for Rounds<R> {
    const NAME: &'static str = R::NAME;
    const ABOUT: &'static str = R::ABOUT;
    const OPTIONS: fn() -> Schema = Params::schema;

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        vec![checks::one_proposal_per_round(), agreement()]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        vec![
            Milestone::reported("decided", "a host has decided"),
            Milestone::reported("round-repeated", "a host has needed a second round"),
            Milestone::reported("rounds-skipped", "a host has skipped to a later round"),
        ]
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        vec![Box::<checks::FirstDecisions>::default()]
    }

    /// The phase in the newest instance.
    fn status(&self) -> Status {
        let position =
            self.instances.values().next_back().map(|it| it.position).unwrap_or_default();
        let (name, kind) = match position {
            _ if position.decision.is_some() => ("decided", RoleKind::Follower),
            _ if position.round == 0 => ("idle", RoleKind::Follower),
            _ if position.proposal.is_none() => ("reporter", RoleKind::Candidate),
            _ => ("proposer", RoleKind::Candidate),
        };
        Status { name: name.into(), epoch: None, kind }
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        R::BUGS
    }

    fn tolerance(params: &Params, hosts: usize) -> Tolerance {
        Tolerance { crashes: params.faults_among(hosts), clocks: true, ..Tolerance::default() }
    }

    fn liveness_bound(params: &Params, _: usize) -> Duration {
        params.timeout.duration() * TIMEOUTS_UNTIL_LIVE
    }
}
