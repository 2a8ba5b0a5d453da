//! Converts scenarios, faults and studies from and to JSON, for other packages.
//!
//! serde compiles a type's reader again in each package that calls it, and for each deserializer.
//! These readers are large. Functions without type parameters keep them in this package.

use seedbed_interface::{DecodeError, decode};
use serde::{Deserialize, Deserializer, de};
use serde_json::Value;

use crate::faults::FaultSpec;
use crate::spec::Scenario;
use crate::study::Study;

impl Scenario {
    /// Reads the result of [`Scenario::to_json`]. For a user's file, call [`crate::load`], which
    /// also validates it.
    ///
    /// # Errors
    /// Returns the first key or value that does not fit.
    pub fn from_json(json: &Value) -> Result<Scenario, Box<DecodeError>> {
        decode(json)
    }

    /// The scenario as JSON, without the content of its input files.
    #[must_use]
    pub fn to_json(&self) -> Value {
        serde_json::to_value(self).expect("a scenario is JSON")
    }
}

impl Study {
    /// Reads an optional study inside another type, for `#[serde(deserialize_with)]`.
    ///
    /// # Errors
    /// See [`Study::from_json`].
    pub fn deserialize_optional<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Study>, D::Error> {
        let json = Option::<Value>::deserialize(deserializer)?;
        json.as_ref().map(Study::from_json).transpose().map_err(de::Error::custom)
    }

    /// Reads the study that a file of results contains.
    ///
    /// # Errors
    /// Returns the first key or value that does not fit.
    pub fn from_json(json: &Value) -> Result<Study, Box<DecodeError>> {
        decode(json)
    }
}

impl FaultSpec {
    /// Reads one fault, without validating it.
    ///
    /// # Errors
    /// Returns the first key or value that does not fit.
    pub fn from_json(json: &Value) -> Result<FaultSpec, Box<DecodeError>> {
        decode(json)
    }
}
