//! Decides before a run which checks it makes.

use seedbed_interface::{AnyParams, AnyProtocol, Vocabulary};
use seedbed_sim::VecMap;
use serde_json::{Value, json};

use crate::format::{Check, Contract, Expect, Named, PROMISED, Scenario};
use crate::run::QUALITY_CHECKS;

/// The names under which reports list the criteria of a whole sweep.
pub(crate) const SOMETIMES: &str = "sometimes-milestones";
pub(crate) const MEASURES: &str = "measure-bounds";

const NEEDS_SWEEP: &str = "needs a full sweep of the scenario's `seeds`";
const NOT_NAMED: &str = "not named in `checks`";
const BEYOND_CONTRACT: &str = "not promised beyond the contract";
const NOT_STICKY: &str =
    "the protocol promises its checks only to sticky clients: set `sticky` in the workload";
const NO_PROMISE: &str = "with these options, the protocol promises no check: name the checks";
const INVARIANT_OFF: &str = "this invariant is off: set the option that enables it, such as \
     `check_rules`, and do not name it in `without`";

/// The reason why a run makes a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The scenario asks for it. With nothing to examine, the run is unknown.
    Requested,
    /// Like `Requested`, but the scenario asks for it through `promised`.
    Promised,
    /// The scenario has no `checks`. With nothing to examine, the check is skipped.
    Default,
    /// Like `Default`, but it is also skipped once a host has gone down.
    WithoutCrashes,
    /// The scenario asks for it, but the run cannot check it. The text says why.
    Impossible(&'static str),
}

/// A history check, a bound or a quality that a run will check.
#[derive(Clone, Debug)]
pub(crate) struct PlannedCheck {
    pub(crate) check: Named,
    pub(crate) origin: Origin,
}

/// The checks of a run, and the promises and invariants that it leaves out.
#[derive(Debug, Default)]
pub(crate) struct CheckPlan {
    /// In the order of the scenario's `checks`.
    pub(crate) checks: Vec<PlannedCheck>,
    /// The names of the invariants that the kernel checks.
    pub(crate) invariants: Vec<String>,
    /// The reason for each property that is left out.
    pub(crate) skipped: VecMap<String, String>,
    /// Whether the promises hold only for clients that stay with one host.
    pub(crate) needs_sticky_clients: bool,
}

impl CheckPlan {
    /// `has_sticky_clients` says whether each client stays with one host.
    pub(crate) fn new(
        scenario: &Scenario,
        protocol: &dyn AnyProtocol,
        params: &dyn AnyParams,
        has_sticky_clients: bool,
    ) -> CheckPlan {
        let promised = promised_checks(protocol, params);
        let conditional = params.guarantees_without_crashes();
        let needs_sticky_clients = params.needs_sticky_clients();
        let lacks_sticky_clients = needs_sticky_clients && !has_sticky_clients;

        let mut plan = CheckPlan { needs_sticky_clients, ..CheckPlan::default() };
        for check in scenario.named_checks() {
            let Check::Checker(check) = check else { continue };
            if check.name != PROMISED {
                plan.checks.push(PlannedCheck { check: check.clone(), origin: Origin::Requested });
            } else if promised.is_empty() && conditional.is_empty() {
                plan.add(PROMISED, Origin::Impossible(NO_PROMISE));
            } else if lacks_sticky_clients {
                plan.add(PROMISED, Origin::Impossible(NOT_STICKY));
            } else {
                for name in &promised {
                    plan.add(name, Origin::Promised);
                }
            }
        }

        // Each remaining promise is either checked by default, or listed as skipped.
        let wants_promises = scenario.checks_promises();
        let is_core_only = scenario.end.as_ref().is_some_and(|end| end.core_only);
        for (names, origin) in [(promised, Origin::Default), (conditional, Origin::WithoutCrashes)]
        {
            for name in names {
                if plan.has(name) {
                    continue;
                }
                if !wants_promises {
                    plan.skip(name, NOT_NAMED);
                } else if lacks_sticky_clients {
                    plan.skip(name, NOT_STICKY);
                } else if !applies(scenario, params, name) {
                    plan.skip(name, BEYOND_CONTRACT);
                } else if origin == Origin::WithoutCrashes && is_core_only {
                    plan.skip(name, "promised only if the heal reaches all hosts");
                } else {
                    plan.add(name, origin);
                }
            }
        }
        // One of these holds only for some faults, and the others make the run longer.
        for name in params.guarantees() {
            if QUALITY_CHECKS.iter().any(|(quality, _)| *quality == name) && !plan.has(name) {
                plan.skip(name, NOT_NAMED);
            }
        }
        plan.skip_forfeited_promises(protocol);
        plan.skip_sweep_criteria(scenario);
        plan
    }

    /// Lists the checks that the protocol promises with its default options, but not with these.
    fn skip_forfeited_promises(&mut self, protocol: &dyn AnyProtocol) {
        let Ok(defaults) = protocol.params(&json!({})) else { return };
        let promised = promised_checks(protocol, &*defaults);
        for name in promised.into_iter().chain(defaults.guarantees_without_crashes()) {
            if !self.has(name) && !self.skipped.contains_key(name) {
                self.skip(name, "not promised with these options");
            }
        }
    }

    fn skip_sweep_criteria(&mut self, scenario: &Scenario) {
        if !scenario.sometimes.is_empty() {
            self.skip(SOMETIMES, NEEDS_SWEEP);
        }
        if scenario.measures.iter().any(|measure| measure.bounds().next().is_some()) {
            self.skip(MEASURES, NEEDS_SWEEP);
        }
    }

    /// Counts an invariant of the protocol, and returns whether the run checks it.
    pub(crate) fn add_invariant(
        &mut self,
        scenario: &Scenario,
        params: &dyn AnyParams,
        name: &str,
    ) -> bool {
        let reason = why_unchecked(scenario, params, name);
        match reason {
            Some(reason) => self.skip(name, reason),
            None => self.invariants.push(name.to_owned()),
        }
        reason.is_none()
    }

    /// Makes the run unknown if it asks for an invariant that is off. Call this after the last
    /// [`CheckPlan::add_invariant`].
    pub(crate) fn reject_unchecked_invariants(&mut self, vocabulary: &Vocabulary) {
        for PlannedCheck { check, origin } in &mut self.checks {
            let is_invariant = vocabulary.invariants.iter().any(|(name, _)| *name == check.name);
            if is_invariant && !self.invariants.contains(&check.name) {
                *origin = Origin::Impossible(INVARIANT_OFF);
            }
        }
    }

    /// The checks that a search can make in each state.
    pub(crate) fn unconditional_names(&self) -> Vec<&str> {
        let checks = self.checks.iter().filter(|planned| planned.origin != Origin::WithoutCrashes);
        checks.map(|planned| planned.check.name.as_str()).collect()
    }

    fn has(&self, name: &str) -> bool {
        self.checks.iter().any(|planned| planned.check.name == name)
    }

    fn add(&mut self, name: &str, origin: Origin) {
        let check = Named { name: name.to_owned(), options: Value::Null };
        self.checks.push(PlannedCheck { check, origin });
    }

    pub(crate) fn skip(&mut self, name: &str, reason: &str) {
        self.skipped.insert(name.to_owned(), reason.to_owned());
    }
}

/// The reason why a run does not check an invariant or the clients' progress, if there is one.
pub(crate) fn why_unchecked(
    scenario: &Scenario,
    params: &dyn AnyParams,
    name: &str,
) -> Option<&'static str> {
    if scenario.is_without(name) {
        Some("disabled by `without`")
    } else if !applies(scenario, params, name) {
        Some(BEYOND_CONTRACT)
    } else {
        None
    }
}

/// Whether a property is checked. Beyond the contract, it is checked only if the protocol still
/// guarantees it, or if the scenario names it in `checks` or `expect`.
fn applies(scenario: &Scenario, params: &dyn AnyParams, property: &str) -> bool {
    let is_expected = match &scenario.expect {
        Expect::Violation(expected) => expected.property == property,
        Expect::Pass => false,
    };
    let is_promised = match scenario.contract {
        Contract::Within => true,
        Contract::Beyond => scenario
            .fault_classes()
            .into_iter()
            .all(|fault_class| params.holds_beyond_tolerance(fault_class, property)),
    };
    is_expected || is_promised || scenario.has_check(property)
}

/// The checks that `promised` stands for: the guarantees that are history checks.
pub(crate) fn promised_checks(
    protocol: &dyn AnyProtocol,
    params: &dyn AnyParams,
) -> Vec<&'static str> {
    let checks = protocol.service().checks();
    let mut promised = params.guarantees();
    promised.retain(|guarantee| checks.iter().any(|(name, _)| name == guarantee));
    promised
}
