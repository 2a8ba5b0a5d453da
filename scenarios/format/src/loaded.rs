//! The result of loading a file.

use crate::document::Document;
use crate::spec::Scenario;

/// A valid scenario and its source document.
#[derive(Clone, Debug)]
pub struct LoadedScenario {
    /// The JSON, with source locations.
    pub document: Document,
    /// The scenario.
    pub scenario: Scenario,
    /// The parts that were dropped, because `--set` chose a protocol to which they do not apply.
    pub dropped: Vec<String>,
}

impl LoadedScenario {
    pub(crate) fn new(document: Document, scenario: Scenario) -> LoadedScenario {
        LoadedScenario { document, scenario, dropped: Vec::new() }
    }
}
