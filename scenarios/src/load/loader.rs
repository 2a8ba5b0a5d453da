//! Runs scenarios that are given as JSON values.

use std::path::Path;

use seedbed_interface::ShrinkPolicy;
use serde_json::Value;

use super::Registry;
use crate::format::{Catalog, load_document, parse_document};
use crate::load::{Point, Reachable, Runner, Unit, plan_units};
use crate::run::{RunOptions, RunOutput};

/// A runner that can also load scenarios from JSON values.
pub trait ScenarioLoader: Runner {
    /// Loads a scenario. Returns `None` if it is invalid.
    ///
    /// This does not check whether the scenario may read its input files. Derive `scenario` from a
    /// scenario that has passed that check.
    fn prepare(&self, scenario: &Value, protocol: &str) -> Option<Unit>;

    /// Loads a scenario from which parts were removed. Also returns `None` if a default, such as
    /// the default workload, would put one of them back.
    fn prepare_reduced(&self, scenario: &Value, protocol: &str) -> Option<Unit> {
        let unit = self.prepare(scenario, protocol)?;
        (unit.scenario.template.is_some() || unit.scenario.defaulted.is_empty()).then_some(unit)
    }
}

/// A runner for the protocols of a registry.
#[derive(Clone, Debug)]
pub struct RegistryRunner {
    /// The protocols.
    pub registry: Registry,
    /// The names that scenarios may use.
    pub catalog: Catalog,
}

impl RegistryRunner {
    /// Creates a runner.
    #[must_use]
    pub fn new(registry: Registry) -> RegistryRunner {
        RegistryRunner { catalog: registry.catalog(), registry }
    }

    pub(crate) fn shrink_policy(&self, protocol: &str) -> ShrinkPolicy {
        self.registry
            .protocol(protocol)
            .map(|protocol| protocol.info().shrinking)
            .unwrap_or_default()
    }

    /// How many hosts of a unit may be down at once, if its protocol says so.
    pub(crate) fn crashes_tolerated(&self, unit: &Unit) -> Option<usize> {
        let tolerance = self.catalog.protocols.get(&unit.protocol)?.tolerance.as_ref()?;
        let scenario = &unit.scenario;
        Some((tolerance.0)(scenario.params_of(&unit.protocol), scenario.nodes.count()).crashes)
    }
}

impl Runner for RegistryRunner {
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        let output = self.registry.run(&unit.scenario, &unit.protocol, seed, options);
        output.expect("a validated scenario names only known protocols")
    }

    fn reachable(&self, protocol: &str) -> Option<Reachable> {
        self.registry.reachable(protocol)
    }
}

impl ScenarioLoader for RegistryRunner {
    fn prepare(&self, scenario: &Value, protocol: &str) -> Option<Unit> {
        let text = scenario.to_string();
        let files = self.registry.files(vec!["/".into()]);
        let document =
            parse_document(&files, Path::new("shrunk"), text.as_bytes(), &[], &self.catalog);
        let loaded = load_document(&files, document.ok()?, &self.catalog).ok()?;
        self.registry.plans(&loaded.scenario).ok()?;
        let json = loaded.scenario.loaded_inputs.locate(loaded.document.value());
        let units = plan_units(vec![vec![(Point::new(), loaded.scenario, json)]]).ok()?;
        units.into_iter().find(|unit| unit.protocol == protocol)
    }
}
