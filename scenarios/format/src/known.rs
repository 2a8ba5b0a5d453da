//! Known failures: a sweep counts them and goes on, so that one frequent bug does not hide others.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::skip_serializing_none;

use crate::renamed::with_current_name;
use crate::{Document, Errors, Path, Setting};

/// A known bug. Set exactly one of `failure` and `pin`.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KnownBug {
    /// A signature as `sweep` prints it, such as `log-consistent/1f0c93ab`, or a property for all
    /// of its signatures. A sweep counts these failures, but does not fail.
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

/// Sets the pinned values. Removes the pins that `--set` overrides, so that a failure file of the
/// result loads the same values again.
pub(crate) fn apply_pins(document: &mut Document) -> Result<(), Errors> {
    let count = document.value["known"].as_array().map_or(0, Vec::len);
    let mut applied: Vec<Setting> = Vec::new();
    for index in 0..count {
        let place = Path::root().key("known").index(index).key("pin");
        let Some(Value::Object(pins)) = place.find(&document.value).cloned() else { continue };
        for (key, value) in pins {
            let wrong = |document: &Document, why: &str| {
                Errors::from(document.error(
                    &place.key(&key),
                    format!("cannot pin this: {why}"),
                    None,
                ))
            };
            let path =
                Path::parse(&key).map(with_current_name).map_err(|why| wrong(document, &why))?;
            let overlaps = |other: &Setting| other.path.holds(&path) || path.holds(&other.path);
            if document.settings.iter().any(overlaps) {
                if let Some(Value::Object(pins)) = place.find_mut(&mut document.value) {
                    pins.remove(&key);
                }
                continue;
            }
            let pin = Setting { path, value, text: key.clone() };
            if pin.apply(&mut document.value).is_err() {
                return Err(wrong(document, "the scenario has no such place"));
            }
            let is_undone = |earlier: &&Setting| {
                let is_replaced = earlier.path.find(&document.value) != Some(&earlier.value);
                is_replaced && (earlier.path.holds(&pin.path) || pin.path.holds(&earlier.path))
            };
            if let Some(Setting { text, value, .. }) = applied.iter().find(is_undone) {
                let why = format!("an earlier pin sets `{text}` to {value}; remove one of them");
                return Err(wrong(document, &why));
            }
            applied.push(pin);
        }
    }
    Ok(())
}
