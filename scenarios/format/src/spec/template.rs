//! A scenario that each seed completes.

use std::fmt;
use std::sync::Arc;

use serde_json::Value;

use super::Scenario;
use crate::error::Errors;

/// A scenario that leaves fields to the seed. Cloning is cheap.
#[derive(Clone)]
pub struct Template {
    pub(crate) json: Arc<Value>,
    pub(crate) generate: Arc<dyn Fn(u64) -> Result<GeneratedScenario, Errors> + Send + Sync>,
}

/// The ordinary scenario that a [`Template`] gives for one seed.
#[derive(Clone, Debug)]
pub struct GeneratedScenario {
    /// The scenario.
    pub scenario: Scenario,
    /// The same, as a file would have it.
    pub json: Value,
}

impl Template {
    /// The ordinary scenario of a seed.
    ///
    /// # Errors
    /// Fails if the seed generates an invalid scenario.
    pub fn generate(&self, seed: u64) -> Result<GeneratedScenario, Errors> {
        (self.generate)(seed)
    }
}

impl fmt::Debug for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Template").field(&self.json).finish()
    }
}

impl PartialEq for Template {
    fn eq(&self, other: &Template) -> bool {
        self.json == other.json
    }
}
