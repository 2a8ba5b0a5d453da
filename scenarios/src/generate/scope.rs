//! The faults that one seed may generate, and whether some of them outlast the heal.
//!
//! Every kind is allowed, unless the contract, the declarations or the scenario rule it out.

use seedbed_interface::{Circumstance, OmittedFaults, Tolerance};
use seedbed_sim::NodeId;
use serde_json::Value;

use super::{Draft, chance};
use crate::format::{FaultKind, PROMISED, RandomKind};

pub(super) struct FaultScope {
    tolerance: Tolerance,
    /// The kinds that the protocol leaves out of this scenario.
    omitted: Vec<OmittedFaults>,
    /// The value of `generate_without`.
    unwanted: Vec<RandomKind>,
    /// Whether the heal reaches only a core of the hosts.
    pub(super) is_core_only: bool,
}

impl FaultScope {
    /// Whether a list of kinds rules this one out.
    pub(super) fn omits(&self, kind: RandomKind) -> bool {
        self.omitted.iter().any(|omitted| omitted.kinds.contains(&kind))
            || self.unwanted.contains(&kind)
            || self.tolerance.excluded.contains(&kind)
    }

    /// Whether the seed may generate random faults of this kind, and settings with their effect.
    pub(super) fn allows(&self, random: RandomKind) -> bool {
        let (kind, tolerance) = (FaultKind::from(random), self.tolerance);
        if self.omits(random) || (tolerance.needs_synchrony() && !kind.traits().keeps_synchrony) {
            return false;
        }
        let can_crash = tolerance.crashes > 0 && !tolerance.lacks_recovery;
        (can_crash || !kind.traits().may_crash_host)
            && kind.fault_class().is_none_or(|class| tolerance.tolerates(class))
    }

    /// One sentence for each reason of the protocol, each after a space.
    pub(super) fn describe_omissions(&self) -> String {
        let mut text = String::new();
        for OmittedFaults { kinds, reason } in &self.omitted {
            let names = Vec::from_iter(kinds.iter().map(|kind| kind.key()));
            text += &format!(" This seed omits {}: {reason}.", names.join(", "));
        }
        text
    }
}

impl Draft<'_> {
    pub(super) fn fault_scope(&self, unwanted: &[RandomKind]) -> FaultScope {
        FaultScope {
            tolerance: self.contract.tolerance,
            omitted: self.declared.without_faults.clone(),
            unwanted: unwanted.to_vec(),
            is_core_only: self.declared.core_only && self.hosts.len() >= 3,
        }
    }

    /// In three of five seeds, lets faults outlast the heal, if that costs no promise.
    pub(super) fn choose_lasting_faults(&self, scope: &mut FaultScope, workloads: &Value) {
        // Any other check may need all hosts.
        let checks_only_promises =
            self.declared.checks.iter().flatten().all(|name| name == PROMISED);
        let mut rng = self.streams.open("core");
        let is_possible = checks_only_promises && self.hosts.len() >= 3;
        if scope.is_core_only || !is_possible || !chance(&mut rng, 3, 5) {
            return;
        }
        let hosts = (0..).map(NodeId::host).zip(self.roles.iter().map(String::as_str));
        if self.params.liveness_core(&Vec::from_iter(hosts), &mut rng).is_some()
            && let Some(omitted) = self.omissions_for_core(workloads)
        {
            scope.omitted.extend(omitted);
            scope.is_core_only = true;
        }
    }

    /// The faults without which no waiver applies to a core. `None` if one applies anyway.
    fn omissions_for_core(&self, workloads: &Value) -> Option<Vec<OmittedFaults>> {
        let is_possible = |circumstance: &Circumstance| match circumstance {
            Circumstance::CoreOnly | Circumstance::Faults(_) => true,
            Circumstance::Leave => false,
            Circumstance::Workload(name) => {
                workloads.as_array().into_iter().flatten().any(|load| load.get(name).is_some())
            }
        };
        let mut omitted = Vec::new();
        for waiver in &self.contract.waivers {
            let circumstances = &waiver.circumstances;
            if circumstances.contains(&Circumstance::CoreOnly)
                && circumstances.iter().all(is_possible)
            {
                let kinds = circumstances.iter().find_map(|circumstance| match circumstance {
                    Circumstance::Faults(kinds) => Some(kinds.to_vec()),
                    _ => None,
                })?;
                omitted.push(OmittedFaults { kinds, reason: waiver.reason });
            }
        }
        Some(omitted)
    }
}
