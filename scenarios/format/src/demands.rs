//! The demands of a scenario on a protocol, in the terms of its contract. A base setting demands as
//! much as the fault with the same effect.

use seedbed_interface::{Circumstance, FaultClass};
use seedbed_sim::VecSet;
use serde_json::Value;

use crate::faults::{FaultKind, FaultSpec, RandomKind};
use crate::hosts::ClockSettings;
use crate::selector::Targets;
use crate::spec::Scenario;
use crate::units::Probability;

impl Scenario {
    /// The classes of fault that a protocol must tolerate in this scenario, including those of the
    /// settings of the network and the hosts.
    #[must_use]
    pub fn fault_classes(&self) -> VecSet<FaultClass> {
        let mut fault_classes = self.network.fault_classes();
        for (_, fault) in self.all_faults() {
            fault_classes.extend(self.classes_of(fault));
            if let FaultSpec::Random(random) = fault {
                let kinds = random.kinds.iter().map(|kind| FaultKind::from(*kind));
                fault_classes.extend(kinds.filter_map(FaultKind::fault_class));
            }
        }
        for (_, step) in self.script_steps() {
            fault_classes.extend(step.fault_class());
        }
        for stage in &self.search {
            fault_classes.extend(stage.fault_classes());
        }
        for clock in self.clocks() {
            fault_classes.extend(clock.fault_classes().into_iter().map(|(_, class)| class));
        }
        fault_classes.retain(|fault_class| !self.network.shields_from(*fault_class));
        fault_classes
    }

    /// The classes of one fault. A drift adds to the base drift of any host.
    pub(crate) fn classes_of(&self, fault: &FaultSpec) -> Vec<FaultClass> {
        let mut fault_classes = Vec::from_iter(fault.fault_class());
        if let FaultSpec::ClockDrift(fault) = fault {
            for mut clock in self.clocks() {
                clock.drift.ppm += fault.drift.ppm;
                fault_classes.extend(clock.fault_classes().into_iter().map(|(_, class)| class));
            }
        }
        fault_classes
    }

    fn clocks(&self) -> impl Iterator<Item = ClockSettings> + '_ {
        self.hosts.iter().filter_map(|host| host.clock)
    }

    /// Every value of `params` that a host may have at some time. The first is the scenario's own.
    #[must_use]
    pub fn params_variants(&self, protocol: &str) -> Vec<Value> {
        let mut variants = vec![self.params_of(protocol).clone()];
        for host in self.hosts.iter().filter(|host| host.params.is_some()) {
            variants.push(self.params_of_host(protocol, host));
        }
        let at_start = variants.len();
        for (_, over) in self.fault_params() {
            for index in 0..at_start {
                let mut params = variants[index].clone();
                self.merge_params(protocol, &mut params, over);
                variants.push(params);
            }
        }
        variants
    }

    /// Whether a circumstance of a waiver applies to this scenario.
    #[must_use]
    pub fn has_circumstance(&self, circumstance: Circumstance) -> bool {
        match circumstance {
            Circumstance::Faults(kinds) => {
                let mut used = self.fault_kinds().into_iter().filter_map(as_circumstance);
                let has_total_loss =
                    self.all_faults().iter().any(|(_, fault)| fault.may_lose_all());
                used.any(|kind| kinds.contains(&kind))
                    || (has_total_loss && kinds.contains(&RandomKind::Partition))
            }
            Circumstance::Leave => self.fault_kinds().contains(&FaultKind::Leave),
            Circumstance::CoreOnly => self.end.as_ref().is_some_and(|end| end.core_only),
            Circumstance::Workload(name) => self.workloads.iter().any(|load| load.name == name),
        }
    }
}

/// The kind under which [`Circumstance::Faults`] names this one.
fn as_circumstance(kind: FaultKind) -> Option<RandomKind> {
    if kind.traits().stops_host { Some(RandomKind::Crash) } else { kind.traits().random }
}

impl ClockSettings {
    /// The classes of fault that these settings cause, each with the key that causes it.
    pub(crate) fn fault_classes(&self) -> Vec<(&'static str, FaultClass)> {
        let mut found = Vec::new();
        // A clock that reports its uncertainty is right as long as it stays within it.
        let error_max = self.uncertainty.map_or(0, |uncertainty| uncertainty.error.0);
        if self.offset.0.unsigned_abs() > error_max {
            found.push(("offset", FaultClass::WallClock));
        }
        let drift = self.drift.ppm;
        if drift != 0 {
            found.push(("drift", FaultClass::drift(drift)));
        }
        if self.uncertainty.is_some_and(|uncertainty| drift.abs() > uncertainty.drift_bound.ppm) {
            found.push(("drift", FaultClass::WallClock));
        }
        found
    }
}

impl FaultSpec {
    /// Whether this is a loss that can take every message of a link, as a partition does.
    fn may_lose_all(&self) -> bool {
        match self {
            FaultSpec::Loss(loss) => loss.chance == Probability::ALWAYS && loss.kinds.is_none(),
            // A random loss is total only if a trigger aims it at one link.
            FaultSpec::Random(random) => {
                random.kinds.contains(&RandomKind::Loss) && random.trigger.is_some()
            }
            _ => false,
        }
    }

    /// The hosts whose disks this fault erases, if it does that.
    #[must_use]
    pub fn erased_hosts(&self) -> Option<&Targets> {
        let select = match self {
            FaultSpec::Crash(crash) => &crash.select,
            FaultSpec::Restart(restart) => &restart.select,
            _ => return None,
        };
        (self.fault_class() == Some(FaultClass::Amnesia)).then_some(select)
    }
}
