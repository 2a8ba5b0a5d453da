//! The milestones, message kinds and operations that the runs of a protocol can reach.

use seedbed_interface::{AnyProtocol, Exemption};
use serde::{Deserialize, Serialize};

use crate::run::MainMeasure;

/// The milestones and message kinds that a sweep should reach. The results header stores them, so
/// that `merge` does not need the protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reachable {
    /// The protocol's own milestones. Kernel milestones are excluded, because they depend on the
    /// scenario's faults.
    pub(crate) milestones: Vec<String>,
    /// The message kinds. Invariant: entry `i` matches digit `i` of a
    /// [`KindSet`](crate::run::KindSet).
    pub(crate) kinds: Vec<String>,
    /// The kinds of the service's operations, in the order of a record's `succeeded`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) operations: Vec<String>,
    /// From `Protocol::exemptions`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) exemptions: Vec<Exemption>,
    /// The milestones for convergence plots.
    pub convergence: Convergence,
}

/// The milestones of a protocol that mean that it has converged, as opposed to incidents.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Convergence {
    /// The milestones whose first time is plotted.
    pub first: Vec<String>,
    /// The milestones that should hold again after the heal.
    pub after_heal: Vec<String>,
    /// The name and the description of each milestone whose spread over the hosts is plotted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub of_hosts: Vec<(String, String)>,
    /// The main measures, in the order in which a sweep shows them.
    pub measures: Vec<MainMeasure>,
}

impl Reachable {
    pub(crate) fn new(protocol: &dyn AnyProtocol) -> Reachable {
        let words = protocol.vocabulary();
        let milestones = words.milestones.iter().map(|&(name, _)| name.to_owned()).collect();
        let owned = |names: Vec<&str>| names.into_iter().map(str::to_owned).collect();
        let owned_pair = |(name, about): (&str, &str)| (name.to_owned(), about.to_owned());
        let convergence = Convergence {
            first: owned(words.convergence),
            after_heal: owned(words.convergence_after_heal),
            of_hosts: words.host_convergence.into_iter().map(owned_pair).collect(),
            measures: MainMeasure::all_of(protocol),
        };
        Reachable {
            milestones,
            kinds: words.kinds,
            operations: owned(protocol.service().operation_kinds()),
            exemptions: protocol.exemptions(),
            convergence,
        }
    }
}
