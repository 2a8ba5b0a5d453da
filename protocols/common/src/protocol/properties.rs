//! The invariants, milestones and selectors of a protocol, together with those of its service.

use std::fmt;

use seedbed_sim::{Invariant, Milestone, Node, Watch, invariant};

use crate::{Protocol, Selector, TestableService};

/// Invariants, milestones and selectors. [`TestableService::properties`] returns those that do not
/// depend on an implementation.
///
/// ```
/// # use seedbed_common::{Properties, Protocol};
/// fn invariant_names<P: Protocol>() -> Vec<&'static str> {
///     let properties = Properties::<P>::of_protocol(&P::Params::default());
///     properties.invariants.iter().map(|invariant| invariant.name()).collect()
/// }
/// ```
pub struct Properties<N: Node> {
    /// The properties that must hold at all times.
    pub invariants: Vec<Box<dyn Invariant<N>>>,
    /// The states that a run may reach.
    pub milestones: Vec<Milestone<N>>,
    /// The selectors that pick hosts by their state.
    pub selectors: Vec<Selector<N>>,
    /// Records the events that the milestones read. It reports no violation, and no scenario can
    /// disable it.
    pub observer: Option<Box<dyn Invariant<N>>>,
}

impl<N: Node> Default for Properties<N> {
    fn default() -> Self {
        Properties {
            invariants: Vec::new(),
            milestones: Vec::new(),
            selectors: Vec::new(),
            observer: None,
        }
    }
}

impl<N: Node> fmt::Debug for Properties<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Properties").field("milestones", &self.milestones).finish_non_exhaustive()
    }
}

impl<P: Protocol> Properties<P> {
    /// The protocol's own properties, followed by those of its service. If both use one name, the
    /// protocol's item replaces that of the service.
    pub fn of_protocol(params: &P::Params) -> Properties<P> {
        let mut all = Properties {
            invariants: P::invariants(params),
            milestones: P::milestones(),
            selectors: P::selectors(),
            observer: None,
        };
        // These observe nothing. They give `checks`, `without` and the reports their names.
        for (name, about) in P::RUNTIME_INVARIANTS {
            all.invariants.push(invariant::<P>(name, about, Watch::empty(), |_, _| Ok(())));
        }
        let shared = P::Service::properties::<P>(&P::guarantees(params));
        for invariant in shared.invariants {
            let name = invariant.name();
            let is_replaced = all.invariants.iter().any(|own| own.name() == name);
            if !is_replaced && !P::EXEMPT_FROM.contains(&name) {
                all.invariants.push(invariant);
            }
        }
        for selector in shared.selectors {
            if all.selectors.iter().all(|own| own.name != selector.name) {
                all.selectors.push(selector);
            }
        }
        let own_milestones = all.milestones.len();
        for milestone in shared.milestones {
            if all.milestones.iter().all(|own| own.name != milestone.name) {
                all.milestones.push(milestone);
            }
        }
        if all.milestones.len() > own_milestones {
            all.observer = shared.observer;
        }
        all
    }
}
