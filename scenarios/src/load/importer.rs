//! The values of a scenario's `imports` exist only inside a run. The `compose` module of
//! `seedbed` reads them.

use crate::format::Scenario;
use crate::format::imports::{IMPORT_PREFIX, name_of};
use crate::run::RunOutput;

/// Reads the imports of a scenario. The error names each value that is missing or has changed.
pub type ImportFn = fn(&Scenario) -> Result<Box<dyn ImportedValues>, String>;

/// The values of the imports of one scenario.
pub trait ImportedValues {
    /// Replaces each reference in the strings of `value`.
    fn reveal(&self, value: &mut serde_json::Value);

    /// Calls `run` on this thread, and keeps the values out of all that it records and returns.
    fn conceal(&self, run: &dyn Fn() -> RunOutput) -> RunOutput;
}

/// The names under which the command line allows the imports of a scenario.
pub(super) fn permissions_of(scenario: &Scenario) -> Vec<String> {
    let keys = scenario.imports.keys();
    let mut names = Vec::from_iter(keys.map(|key| format!("{IMPORT_PREFIX}{}", name_of(key))));
    names.dedup();
    names
}
