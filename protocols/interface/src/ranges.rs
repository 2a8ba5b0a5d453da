//! The valid and the usual values of options.
//!
//! Ranges are inclusive and use the notation of scenario files: `1ms..10s`. A JSON schema stores an
//! option's ranges as `"range": {"valid": .., "usual": ..}`.

use serde_json::{Value, json};

use crate::path::Path;
use crate::units::{Bandwidth, Drift, Nanos, Rate, SignedNanos, Size, Throughput};

/// The ranges of an option. For a list, they apply to each element.
#[derive(Clone, Copy, Debug)]
pub struct Ranges {
    /// A scenario with a value outside this range is refused.
    pub valid: &'static str,
    /// `check` warns of a value outside this range.
    pub usual: &'static str,
}

impl Ranges {
    /// Adds the ranges to the schema of an option.
    pub fn describe(self, schema: &mut Value) {
        schema["range"] = json!({ "valid": self.valid, "usual": self.usual });
    }

    /// The error message for a value outside the valid range.
    #[must_use]
    pub fn refusal(self, value: &Value) -> Option<String> {
        outside(value, "valid", self.valid)
    }
}

/// Every part of a value that is outside its valid range, with a message.
#[must_use]
pub fn invalid(value: &Value, schema: &Value) -> Vec<(Path, String)> {
    search("valid", value, schema, schema, &Path::root())
}

/// Every part of a value that is outside its usual range, with a message.
#[must_use]
pub fn unusual(value: &Value, schema: &Value) -> Vec<(Path, String)> {
    search("usual", value, schema, schema, &Path::root())
}

fn search(
    which: &str,
    value: &Value,
    schema: &Value,
    root: &Value,
    path: &Path,
) -> Vec<(Path, String)> {
    if let Some(range) = schema["range"][which].as_str() {
        return Vec::from_iter(outside(value, which, range).map(|text| (path.clone(), text)));
    }
    let mut found = Vec::new();
    let mut enter = |value, schema: Option<&Value>, path: Path| {
        found.extend(
            schema.map(|schema| search(which, value, schema, root, &path)).unwrap_or_default(),
        );
    };
    enter(value, schema["$ref"].as_str().and_then(|name| root.pointer(&name[1..])), path.clone());
    for form in ["anyOf", "oneOf"].iter().filter_map(|key| schema[key].as_array()).flatten() {
        enter(value, Some(form), path.clone());
    }
    for (key, field) in value.as_object().into_iter().flatten() {
        enter(
            field,
            schema["properties"].get(key).or(schema.get("additionalProperties")),
            path.key(key),
        );
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        enter(item, schema["prefixItems"].get(index).or(schema.get("items")), path.index(index));
    }
    found
}

fn outside(value: &Value, which: &str, range: &str) -> Option<String> {
    let text = match value {
        Value::Array(items) => return items.iter().find_map(|item| outside(item, which, range)),
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        Value::Null | Value::Bool(_) | Value::Object(_) => return None,
    };
    let ends = range.split_once("..").and_then(|(low, high)| magnitude(low).zip(magnitude(high)));
    let (low, high) = ends.unwrap_or_else(|| panic!("invalid range `{range}`: write `1ms..10s`"));
    let message =
        || format!("{text} is outside the {which} range, {}", range.replace("..", " to "));
    (!(low..=high).contains(&magnitude(&text)?)).then(message)
}

/// Parses a number with any unit, and converts it to the base unit.
fn magnitude(text: &str) -> Option<f64> {
    let percent = || Some(text.strip_suffix('%')?.parse::<f64>().ok()? / 100.0);
    let whole = || {
        let time_or_size = Nanos::parse(text).map(|it| it.0).or(Size::parse(text).map(|it| it.0));
        let speed =
            Bandwidth::parse(text).map(|it| it.0).or(Throughput::parse(text).map(|it| it.0));
        time_or_size.or(speed).ok().map(|number| number as f64)
    };
    let signed = || {
        let number =
            SignedNanos::parse(text).map(|it| it.0).or(Drift::parse(text).map(|it| it.ppm));
        number.ok().map(|number| number as f64)
    };
    let rate = || Rate::parse(text).ok().map(|rate| rate.count as f64 / rate.per.0 as f64);
    text.parse().ok().or_else(percent).or_else(whole).or_else(signed).or_else(rate)
}
