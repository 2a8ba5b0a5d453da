//! The two rules in which the protocols differ: how phase 1 ends, and what a host does after a
//! round without a proposed value.

use std::fmt::Debug;

use seedbed_common::{BugInfo, planted};
use seedbed_sim::{NodeId, Rng, VecSet};
use serde::Serialize;

use crate::flp::bugs::{self, Bug};
use crate::flp::{Params, Proposed, Received};

/// A consensus protocol in rounds.
pub trait Rules: Clone + Debug + Serialize + 'static {
    /// The name in scenario files.
    const NAME: &'static str;
    /// A one-line description.
    const ABOUT: &'static str;
    /// The planted bugs.
    const BUGS: &'static [BugInfo];
    /// Whether a host proposes only a value that a majority has reported.
    const PROPOSES_MAJORITY: bool;

    /// The proposal that ends phase 1, or `None` while the host must wait. Two hosts must never
    /// propose different values in one round.
    fn proposal(view: &RoundView<'_>) -> Option<Proposed>;

    /// The next estimate, if none of n - f proposals had a value. No host can have decided in this
    /// round, so any reported value is safe.
    fn next_estimate(estimate: u64, reports: &[Received<u64>], rng: &mut Rng) -> u64;
}

/// The information with which a host ends phase 1.
#[derive(Debug)]
pub struct RoundView<'a> {
    /// The round, from 1.
    pub round: u64,
    /// All n hosts.
    pub members: &'a [NodeId],
    /// The estimates of this round: first the host's own, then the others in order of arrival.
    pub reports: &'a [Received<u64>],
    /// Whether the timer of this phase has fired.
    pub has_timed_out: bool,
    /// The protocol's options.
    pub params: &'a Params,
}

/// The deterministic protocol (Mostéfaoui and Raynal 1999). The hosts coordinate the rounds in
/// turn.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct RotatingCoordinator;

impl Rules for RotatingCoordinator {
    const NAME: &'static str = "rotating-coordinator";
    const ABOUT: &'static str = "deterministic consensus with a rotating coordinator and timeouts";
    const BUGS: &'static [BugInfo] = bugs::OF_ROTATING_COORDINATOR;
    const PROPOSES_MAJORITY: bool = false;

    fn proposal(view: &RoundView<'_>) -> Option<Proposed> {
        // n1 coordinates round 1, n2 round 2, and so on. A host proposes only the coordinator's
        // estimate, so a round has at most one proposed value.
        let coordinator = view.members[(view.round - 1) as usize % view.members.len()];
        if let Some(report) = view.reports.iter().find(|report| report.from == coordinator) {
            return Some(Proposed::Value(report.content));
        }
        // The coordinator may have crashed, so the host cannot wait forever. But the coordinator
        // may also be slow, and FLP's adversary uses that: it delays the report in every round.
        if view.has_timed_out { Some(Proposed::Nothing) } else { None }
    }

    /// The host keeps its estimate. The next round has another coordinator.
    fn next_estimate(estimate: u64, _: &[Received<u64>], _: &mut Rng) -> u64 {
        estimate
    }
}

/// The randomized protocol (Ben-Or 1983, section 3).
#[derive(Clone, Copy, Debug, Serialize)]
pub struct BenOr;

impl Rules for BenOr {
    const NAME: &'static str = "ben-or";
    const ABOUT: &'static str = "Ben-Or's randomized consensus";
    const BUGS: &'static [BugInfo] = bugs::BUGS;
    const PROPOSES_MAJORITY: bool = true;

    fn proposal(view: &RoundView<'_>) -> Option<Proposed> {
        // The host waits for n - f reports. It cannot wait for more, because f hosts may have
        // crashed. It needs no timeout, because that many always arrive.
        let hosts = view.members.len();
        let reports = view.reports.get(..view.params.quorum(hosts))?;

        // It proposes a value that a majority of *all* hosts has reported. Each host reports once
        // in a round, so two values cannot both have such a majority.
        planted!(view, MajorityOfReceived => let hosts = reports.len());
        for candidate in reports {
            let count = reports.iter().filter(|report| report.content == candidate.content).count();
            if count > hosts / 2 {
                return Some(Proposed::Value(candidate.content));
            }
        }
        Some(Proposed::Nothing)
    }

    /// The host flips a coin, which no schedule can foresee. In some round, all hosts happen to
    /// start with the same estimate, and that round decides.
    fn next_estimate(estimate: u64, reports: &[Received<u64>], rng: &mut Rng) -> u64 {
        let values: VecSet<u64> = reports.iter().map(|report| report.content).collect();
        rng.pick(&values).copied().unwrap_or(estimate)
    }
}
