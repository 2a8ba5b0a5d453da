//! Describes a scenario in a few lines, so that results say what was run.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::sentences;
use crate::format::{Path, VariedField};
use crate::load::Unit;
use crate::util::text::abridge;

/// The fields that loading may complete, in the order in which they are shown.
const FIELDS: [&str; 4] = ["nodes", "inputs", "workloads", "end"];
const FIELD_CHARS_MAX: usize = 200;

/// The main facts of a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Description {
    /// The scenario's own sentence.
    pub about: String,
    /// What its runs do, in a few sentences.
    pub sentences: Vec<String>,
    /// The key and the text of each main field that has its default.
    pub defaults: Vec<(String, String)>,
    /// The values of `network.overhead` in bytes, without repetitions.
    pub overheads: BTreeSet<u64>,
}

impl Description {
    /// Describes the values that all `units` of one scenario share.
    #[must_use]
    pub fn of(units: &[&Unit], varied: &[VariedField]) -> Description {
        let hide_varied = |unit: &&Unit| {
            let mut json = Value::clone(&unit.json);
            for path in varied.iter().filter_map(|field| Path::parse(&field.path).ok()) {
                if let Some(value) = path.find_mut(&mut json) {
                    *value = "varied".into();
                }
            }
            json
        };
        let points: Vec<Value> = units.iter().map(hide_varied).collect();
        let scenario = &units[0].scenario;
        let overhead = |unit: &&Unit| unit.scenario.network.overhead.map_or(0, |size| size.0);
        let mut description = Description {
            about: scenario.about.clone(),
            sentences: sentences::describe(units),
            overheads: units.iter().map(overhead).collect(),
            ..Description::default()
        };
        for key in FIELDS.into_iter().filter(|key| scenario.defaulted.contains(key)) {
            let Some(value) = points[0].get(key) else { continue };
            let is_shared = points.iter().all(|point| point[key] == *value);
            let text = if is_shared { in_words(value) } else { "varied".to_owned() };
            description.defaults.push((key.to_owned(), abridge(&text, FIELD_CHARS_MAX)));
        }
        description
    }
}

/// A value without the punctuation of JSON: `crash (at 1s, select leader)`.
#[must_use]
pub fn in_words(value: &Value) -> String {
    let is_number = |value: &Value| {
        value.is_number() || value.as_str().is_some_and(|text| text.starts_with(char::is_numeric))
    };
    let nested = |value: &Value| match value {
        Value::Object(_) | Value::Array(_) if !is_number(&value[0]) => {
            format!("({})", in_words(value))
        }
        _ => in_words(value),
    };
    let parts: Vec<String> = match value {
        Value::Null => return "off".to_owned(),
        Value::String(text) => return text.clone(),
        Value::Bool(_) | Value::Number(_) => return value.to_string(),
        Value::Array(items) => match &items[..] {
            [low, high] if is_number(low) && is_number(high) => {
                return format!("{}\u{2013}{}", in_words(low), in_words(high));
            }
            [Value::Object(_), ..] => items.iter().map(in_words).collect(),
            _ => items.iter().map(nested).collect(),
        },
        Value::Object(fields) if fields.is_empty() => return "defaults".to_owned(),
        Value::Object(fields) => {
            fields.iter().map(|(key, value)| format!("{key} {}", nested(value))).collect()
        }
    };
    if parts.is_empty() { "none".to_owned() } else { parts.join(", ") }
}
