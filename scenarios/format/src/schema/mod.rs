//! The JSON schema of scenario files.
//!
//! It is derived from the types and their doc comments, but only in this package's tests, so that
//! users need not build the generator. All other code reads the result from `derived.json`. After
//! a change to a type, `cargo xtask bless` writes that file again.

pub(crate) mod derive;

use std::mem::take;
use std::sync::LazyLock;

use serde_json::{Map, Value, json};

/// The schema of [`Scenario`](crate::Scenario), as derived. The loader finds ranges and selectors
/// with it.
pub(crate) static SCENARIO: LazyLock<Value> = LazyLock::new(|| {
    serde_json::from_str(include_str!("derived.json")).expect("a test has written this file")
});

/// The keys that the schema of an object allows.
pub(crate) fn keys(schema: &Value) -> impl Iterator<Item = &str> {
    let properties = schema.get("properties").and_then(Value::as_object);
    properties.into_iter().flatten().map(|(key, _)| key.as_str())
}

/// The JSON schema of scenario files.
///
/// It also allows `$comment` in every object, and lets a file with `extends`, `generate`, `vary` or
/// `variants` omit required fields.
#[must_use]
pub fn schema() -> Value {
    let mut schema = SCENARIO.clone();
    transform(&mut schema, unwrap_description);
    transform(&mut schema, allow_comment_key);
    schema["title"] = json!("A seedbed scenario");
    schema["properties"]["params"]["type"] = json!("object");
    let required = schema.as_object_mut().and_then(|keywords| keywords.remove("required"));
    schema["anyOf"] = json!([
        { "required": ["extends"] },
        { "required": ["generate"] },
        { "required": ["vary"] },
        { "required": ["variants"] },
        { "required": required },
    ]);
    schema
}

/// The schema for editors: indented, and without suggestions of the fields that only seedbed
/// writes.
#[must_use]
pub fn schema_text() -> String {
    let mut schema = schema();
    transform(&mut schema, hide_written_fields);
    // Formatting a `Value` cannot fail, and sorts its keys.
    format!("{schema:#}\n")
}

/// The keywords of one schema.
type Keywords = Map<String, Value>;

/// Applies `change` to a schema, and then to every schema within it.
fn transform(schema: &mut Value, change: fn(&mut Keywords)) {
    let Value::Object(keywords) = schema else { return };
    change(keywords);
    for (keyword, value) in keywords {
        let parts = match (keyword.as_str(), value) {
            ("properties" | "patternProperties" | "$defs", Value::Object(named)) => {
                named.values_mut().collect()
            }
            ("anyOf" | "oneOf" | "allOf" | "prefixItems", Value::Array(list)) => {
                list.iter_mut().collect()
            }
            ("items" | "additionalProperties" | "propertyNames", part) => vec![part],
            _ => Vec::new(),
        };
        for part in parts {
            transform(part, change);
        }
    }
}

/// Removes the line breaks of the doc comment.
fn unwrap_description(schema: &mut Keywords) {
    if let Some(Value::String(description)) = schema.get_mut("description") {
        *description = description.replace('\n', " ");
    }
}

/// Moves each field that is marked `written_by` a command from `properties` to `patternProperties`.
/// Editors still validate and describe it there, but they do not suggest it.
fn hide_written_fields(schema: &mut Keywords) {
    let Some(Value::Object(properties)) = schema.get_mut("properties") else { return };
    let (hidden, shown): (Map<String, Value>, Map<String, Value>) =
        take(properties).into_iter().partition(|(_, field)| field.get("written_by").is_some());
    *properties = shown;
    if !hidden.is_empty() {
        let patterns = hidden.into_iter().map(|(key, field)| (format!("^{key}$"), field));
        schema.insert("patternProperties".to_owned(), patterns.collect());
    }
}

/// Allows `$comment` in an object that forbids additional properties.
fn allow_comment_key(schema: &mut Keywords) {
    if schema.get("additionalProperties") == Some(&Value::Bool(false)) {
        let properties = schema.entry("properties").or_insert(Value::Null);
        properties["$comment"] = json!({});
    }
}
