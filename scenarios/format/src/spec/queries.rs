//! Questions about the hosts, checks and faults of a scenario.

use std::borrow::Cow;

use seedbed_sim::control::HostNames;
use seedbed_sim::{NodeId, VecSet};

use super::Scenario;
use crate::expect::{Check, PROMISED};
use crate::faults::{FaultKind, FaultSpec};
use crate::host_names::NamedHost;
use crate::hosts::HOSTS_MAX;
use crate::path::Path;
use crate::script::Step;
use crate::selector::Selector;

impl Scenario {
    /// The field `names` as a table.
    #[must_use]
    pub fn host_names(&self) -> HostNames {
        let mut names = HostNames::default();
        for (index, host) in (0..).zip(&self.names) {
            names.insert(NodeId::host(index), &host.name, &host.aliases);
        }
        names
    }

    /// Turns the name of a host into its id. Any other selector stays as it is.
    #[must_use]
    pub fn with_host_id<'a>(&self, selector: &'a Selector) -> Cow<'a, Selector> {
        let is_meant = |host: &NamedHost| selector.host_name() == Some(&host.name);
        match self.names.iter().position(is_meant) {
            Some(index) => Cow::Owned(Selector::Host(index as u32 + 1)),
            None => Cow::Borrowed(selector),
        }
    }

    /// Whether a selector names one of the `zones`.
    #[must_use]
    pub fn is_zone(&self, selector: &Selector) -> bool {
        selector.plain_name().is_some_and(|name| self.zones.contains_key(name))
    }

    /// Whether `measures` or `checks` request this optional measure.
    #[must_use]
    pub fn wants_measure(&self, name: &str) -> bool {
        self.measures.iter().any(|measure| measure.name == name) || self.has_check(name)
    }

    /// The entries of `checks`. There are none if the file omits the field.
    #[must_use]
    pub fn named_checks(&self) -> &[Check] {
        self.checks.as_deref().unwrap_or_default()
    }

    /// Whether the run makes the checks that the protocol promises.
    #[must_use]
    pub fn checks_promises(&self) -> bool {
        let Some(checks) = &self.checks else { return true };
        let only_disables = checks.iter().all(|check| matches!(check, Check::Without(_)));
        self.has_check(PROMISED) || (only_disables && !checks.is_empty())
    }

    /// Whether `checks` names this check with a reason why it may have nothing to examine.
    #[must_use]
    pub fn has_optional_check(&self, name: &str) -> bool {
        self.named_checks().iter().any(|check| match check {
            Check::Checker(named) => named.name == name && named.options["optional"].is_string(),
            _ => false,
        })
    }

    /// Whether `checks` names this history checker, bound or invariant.
    #[must_use]
    pub fn has_check(&self, name: &str) -> bool {
        self.named_checks()
            .iter()
            .any(|check| matches!(check, Check::Checker(named) if named.name == name))
    }

    /// Whether a run must complete work of its clients, and judge the result, to pass.
    #[must_use]
    pub fn expects_work(&self) -> bool {
        !self.workloads.is_empty() && self.optional_workloads.is_none()
    }

    /// Whether `checks` disables this invariant.
    #[must_use]
    pub fn is_without(&self, invariant: &str) -> bool {
        let is_wanted = |name: &String| name == invariant;
        self.named_checks()
            .iter()
            .any(|check| matches!(check, Check::Without(names) if names.iter().any(is_wanted)))
    }

    /// All steps of the script, including the nested ones, each with its path.
    #[must_use]
    pub fn script_steps(&self) -> Vec<(Path, &Step)> {
        let mut found = Vec::new();
        let mut pending = vec![(Path::root().key("script"), &self.script)];
        while let Some((path, steps)) = pending.pop() {
            for (index, step) in steps.iter().enumerate() {
                let place = path.index(index);
                let inside = place.key(step.key());
                pending.extend(step.lists().into_iter().map(|(key, list)| (inside.key(key), list)));
                found.push((place, step));
            }
        }
        found
    }

    /// All faults in `faults` and `script`, each with its path. A sequence is followed by its
    /// nested faults.
    #[must_use]
    pub fn all_faults(&self) -> Vec<(Path, &FaultSpec)> {
        let faults = Path::root().key("faults");
        let placed = self.faults.iter().enumerate();
        let mut found: Vec<(Path, &FaultSpec)> =
            placed.map(|(index, fault)| (faults.index(index), fault)).collect();
        for (place, step) in self.script_steps() {
            if let Step::Fault(fault) = step {
                found.push((place, fault));
            }
        }
        found.into_iter().flat_map(|(place, fault)| fault.with_inner(place)).collect()
    }

    /// The fault kinds that the scenario uses.
    #[must_use]
    pub fn fault_kinds(&self) -> VecSet<FaultKind> {
        let kinds = self.all_faults().into_iter().flat_map(|(_, fault)| match fault {
            FaultSpec::Random(random) => {
                random.kinds.iter().copied().map(FaultKind::from).collect()
            }
            FaultSpec::Sequence(_) => Vec::new(),
            other => vec![other.kind()],
        });
        // A step that holds up a message or a timer demands as much as a fault that does so.
        let mut steps = self.script_steps();
        steps.retain(|(_, step)| !matches!(step, Step::Fault(_)) && !step.keeps_synchrony());
        let kinds = kinds.chain(steps.iter().filter_map(|(_, step)| step.kind().recorded_as()));
        kinds.chain(self.network.priorities.map(|_| FaultKind::Priorities)).collect()
    }

    /// The numbers of the spare hosts: they follow the last host.
    pub fn spare_hosts(&self) -> impl Iterator<Item = u32> {
        let members = if self.spare == 0 { Vec::new() } else { self.nodes.hosts() };
        let last = members.last().map_or(0, |host| host.number);
        let spare = self.spare.min(HOSTS_MAX);
        (1..=spare).filter_map(move |further| last.checked_add(further))
    }
}
