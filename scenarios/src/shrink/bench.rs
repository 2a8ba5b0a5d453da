//! What runs scenarios that are at hand as JSON.

use std::path::Path;

use serde_json::Value;

use crate::Registry;
use crate::format::{Catalog, DiskFiles, Document, load_document};
use crate::run::{RunOptions, RunOutput};
use crate::sweep::{Point, Runs, Unit, plan_units};

/// What makes runs of scenarios that are at hand as JSON.
pub trait Bench: Runs {
    /// The scenario as something that can run; none if something is wrong with it.
    ///
    /// Its inputs may lie anywhere. So it must derive from a scenario that was loaded before.
    fn prepare(&self, scenario: &Value, protocol: &str) -> Option<Unit>;
}

/// A bench with the protocols of a registry, and nothing else.
#[derive(Debug)]
pub struct Workbench {
    /// The protocols.
    pub registry: Registry,
    /// What scenarios can name.
    pub catalog: Catalog,
}

impl Workbench {
    /// With these protocols.
    #[must_use]
    pub fn new(registry: Registry) -> Workbench {
        Workbench { catalog: registry.catalog(), registry }
    }
}

impl Runs for Workbench {
    fn run(&self, unit: &Unit, seed: u64, options: &RunOptions) -> RunOutput {
        let output = self.registry.run(&unit.scenario, &unit.protocol, seed, options);
        output.expect("a scenario was accepted only if its protocols are there")
    }
}

impl Bench for Workbench {
    fn prepare(&self, scenario: &Value, protocol: &str) -> Option<Unit> {
        let text = scenario.to_string();
        let files = DiskFiles { allowed: vec!["/".into()] };
        let document = Document::from_bytes(&files, Path::new("shrunk"), text.as_bytes(), &[]);
        let loaded = load_document(&files, document.ok()?, &self.catalog).ok()?;
        self.registry.plans(&loaded.scenario).ok()?;
        let json = loaded.scenario.given.locate(loaded.document.value());
        let units = plan_units(vec![vec![(Point::new(), loaded.scenario, json)]]).ok()?;
        units.into_iter().find(|unit| unit.protocol == protocol)
    }
}
