//! Known failures: a sweep counts them and goes on, so that one frequent bug does not hide others.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::skip_serializing_none;

use crate::schema::derive::*;

/// A known bug. Set exactly one of `failure` and `pin`.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KnownBug {
    /// A signature as `sweep -v` prints it, such as `log-consistent/1f0c93ab`, or a property for
    /// all of its signatures. A sweep counts these failures, but does not fail.
    pub failure: Option<String>,
    /// Maps paths to values that avoid the bug, such as `{"params.reads": "index"}`. `--set`
    /// overrides them.
    pub pin: Option<BTreeMap<String, Value>>,
    /// The reason, such as a link to the bug report. Each sweep prints it.
    pub reason: String,
}

impl KnownBug {
    /// Whether failures with this signature are the known ones.
    #[must_use]
    pub fn matches(&self, signature: &str) -> bool {
        let failure = self.failure.as_deref();
        failure == Some(signature) || failure == Some(property_of(signature))
    }
}

pub(crate) fn property_of(signature: &str) -> &str {
    signature.rsplit_once('/').map_or(signature, |(property, _)| property)
}
