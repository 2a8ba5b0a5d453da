//! Decides before a run which checks it makes.

use seedbed_format::{Check, Named, PROMISED, Scenario};
use seedbed_interface::{
    AnyProtocol, CLIENTS_FINISHED, Circumstance, Contract, Guarantee, OPERATIONS_RESUME, Vocabulary,
};
use seedbed_sim::VecMap;
use serde_json::{Value, json};

use super::promises::Promises;
use crate::setup::build::RunSetup;

/// The name under which reports list the milestones that some seed of a sweep must reach.
pub const SOMETIMES: &str = "sometimes-milestones";
/// The name under which reports list the bounds on the measures of a whole sweep.
pub const MEASURES: &str = "measure-bounds";

const NEEDS_SWEEP: &str = "needs a sweep, because it is about many seeds";
const NOT_NAMED: &str = "not named in `checks`";
pub(super) const OPTIONAL: &str = "optional, and not named in `checks`";
const NOT_STICKY: &str =
    "the protocol promises its checks only to sticky clients: set `sticky` in the workload";
const NO_PROMISE: &str = "with these options, the protocol promises no check: name the checks";
const INVARIANT_OFF: &str = "this invariant is off: set the option that enables it, and do not \
     name it in `without`";

/// The reason why a run makes a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The scenario asks for it. With nothing to examine, the run is unknown.
    Requested,
    /// Like `Requested`, but the scenario asks for it through `promised`.
    Promised,
    /// The protocol guarantees it. The check is skipped if it has nothing to examine, or if the run
    /// does not meet the conditions of the guarantee.
    Default(Guarantee),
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
    pub(crate) fn new(
        promises: &Promises<'_>,
        protocol: &dyn AnyProtocol,
        setup: &RunSetup,
        vocabulary: &Vocabulary,
    ) -> CheckPlan {
        let workloads = &setup.workloads;
        let (scenario, contract) = (promises.scenario, &promises.contract);
        let guarantees = history_guarantees(protocol, contract);
        let has_sticky_clients = workloads.iter().all(|workload| workload.is_sticky);
        let needs_sticky_clients = guarantees.iter().any(|promise| promise.needs_sticky_clients);

        let mut plan = CheckPlan { needs_sticky_clients, ..CheckPlan::default() };
        for check in scenario.named_checks() {
            let Check::Checker(check) = check else { continue };
            if check.name != PROMISED {
                plan.checks.push(PlannedCheck { check: check.clone(), origin: Origin::Requested });
            } else if scenario.has_optional_check(PROMISED) {
                // Whatever the protocol promises is checked by default, below.
            } else if needs_sticky_clients && !has_sticky_clients {
                plan.add(PROMISED, Origin::Impossible(NOT_STICKY));
            } else {
                plan.add_promised(promises, &guarantees);
            }
        }

        // Each remaining promise is either checked by default, or listed as skipped.
        for &guarantee in &guarantees {
            plan.add_default(guarantee.name, guarantee, promises, has_sticky_clients);
        }
        for check in workloads.iter().flat_map(|workload| &workload.checks) {
            if let Some(&guarantee) = contract.guarantee(check.follows_from) {
                plan.add_default(check.name, guarantee, promises, has_sticky_clients);
            }
        }
        // This check makes the run longer.
        if contract.guarantee(OPERATIONS_RESUME).is_some() && !plan.has(OPERATIONS_RESUME) {
            plan.skip(OPERATIONS_RESUME, OPTIONAL);
        }
        plan.skip_forfeited_promises(protocol, scenario.nodes.count() as usize);
        plan.skip_sweep_criteria(scenario);
        plan.add_invariants(promises, &setup.params.invariants());
        plan.reject_unchecked_invariants(vocabulary);
        if let Some(reason) = promises.why_unchecked(CLIENTS_FINISHED) {
            plan.skip(CLIENTS_FINISHED, reason);
        }
        plan
    }

    /// Adds a check that holds whenever `guarantee` does, or notes why the run leaves it out.
    fn add_default(
        &mut self,
        name: &str,
        guarantee: Guarantee,
        promises: &Promises<'_>,
        has_sticky_clients: bool,
    ) {
        let scenario = promises.scenario;
        if self.has(name) {
            return;
        }
        if !scenario.checks_promises() {
            self.skip(name, NOT_NAMED);
        } else if guarantee.needs_sticky_clients && !has_sticky_clients {
            self.skip(name, NOT_STICKY);
        } else if let Some(reason) = promises.why_unpromised(guarantee.name) {
            self.skip(name, reason);
        } else if guarantee.needs_no_crashes && scenario.has_circumstance(Circumstance::CoreOnly) {
            self.skip(name, "promised only if the heal reaches all hosts");
        } else {
            self.add(name, Origin::Default(guarantee));
        }
    }

    /// Adds the checks that `promised` stands for.
    fn add_promised(&mut self, promises: &Promises<'_>, guarantees: &[Guarantee]) {
        let mut why_none = Some(NO_PROMISE);
        for guarantee in guarantees {
            if let Some(reason) = promises.why_waived(guarantee.name) {
                why_none = why_none.and(Some(reason));
                continue;
            }
            why_none = None;
            if !guarantee.depends_on_run() {
                self.add(guarantee.name, Origin::Promised);
            }
        }
        if let Some(reason) = why_none {
            self.add(PROMISED, Origin::Impossible(reason));
        }
    }

    /// Lists the checks that the protocol promises with its default options, but not with these.
    fn skip_forfeited_promises(&mut self, protocol: &dyn AnyProtocol, hosts: usize) {
        let Ok(defaults) = protocol.params(&json!({})) else { return };
        for Guarantee { name, .. } in history_guarantees(protocol, &defaults.contract(hosts)) {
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

    fn add_invariants(&mut self, promises: &Promises<'_>, names: &[&str]) {
        for &name in names {
            match promises.why_unchecked(name) {
                Some(reason) => self.skip(name, reason),
                None => self.invariants.push(name.to_owned()),
            }
        }
    }

    /// Makes the run unknown if it asks for an invariant that is off.
    fn reject_unchecked_invariants(&mut self, vocabulary: &Vocabulary) {
        for PlannedCheck { check, origin } in &mut self.checks {
            let is_invariant = vocabulary.invariants.iter().any(|(name, _)| *name == check.name);
            if is_invariant && !self.invariants.contains(&check.name) {
                *origin = Origin::Impossible(INVARIANT_OFF);
            }
        }
    }

    /// The checks that a search can make in each state.
    pub(crate) fn unconditional_names(&self) -> Vec<&str> {
        let checks = self.checks.iter().filter(|planned| match planned.origin {
            Origin::Default(guarantee) => !guarantee.depends_on_run(),
            Origin::Requested | Origin::Promised | Origin::Impossible(_) => true,
        });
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

/// The guarantees that are history checks.
fn history_guarantees(protocol: &dyn AnyProtocol, contract: &Contract) -> Vec<Guarantee> {
    let checks = protocol.service().checks();
    let mut guarantees = contract.guarantees.clone();
    guarantees.retain(|guarantee| checks.iter().any(|(name, _)| *name == guarantee.name));
    guarantees
}

/// The checks that `promised` stands for in every run.
pub fn promised_checks(protocol: &dyn AnyProtocol, contract: &Contract) -> Vec<&'static str> {
    let guarantees = history_guarantees(protocol, contract).into_iter();
    guarantees.filter(|promise| !promise.depends_on_run()).map(|promise| promise.name).collect()
}
