//! Pairs scenarios with the protocols of a program, so that they are ready to run.

mod defaults;
mod importer;
mod isolated;
mod launcher;
pub mod library;
mod loader;
pub mod reference;
mod registry;
mod size;
pub mod trial;
mod unit;

pub use self::importer::{ImportFn, ImportedValues};
pub use loader::{RegistryRunner, ScenarioLoader};
pub use registry::{Registry, RunPlan};
pub use unit::{
    Convergence, Criteria, Permissions, Point, Reachable, Runner, ScenarioGrid, Unit, UnitSource,
    plan_units,
};
pub(crate) use unit::{file_stem, point_plants_bug};
