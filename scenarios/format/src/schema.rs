//! Generates the JSON schema of scenario files from the types and their doc comments.

use std::sync::LazyLock;

use schemars::transform::{RecursiveTransform, Transform};
use schemars::{Schema, schema_for};
use serde_json::{Value, json};

use crate::spec::Scenario;

/// The schema of [`Scenario`], as derived. The loader finds ranges and selectors with it.
pub(crate) static SCENARIO: LazyLock<Schema> = LazyLock::new(|| schema_for!(Scenario));

/// The keys that the schema of an object allows.
pub(crate) fn keys(schema: &Schema) -> impl Iterator<Item = &str> {
    let properties = schema.get("properties").and_then(Value::as_object);
    properties.into_iter().flatten().map(|(key, _)| key.as_str())
}

/// The JSON schema of scenario files.
///
/// It also allows `$comment` in every object, and lets a file with `extends`, `generate`, `vary` or
/// `variants` omit required fields.
#[must_use]
pub fn schema() -> Value {
    let mut schema = for_editors(&SCENARIO);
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

/// The schema as it is committed: indented, with a newline at its end.
#[must_use]
pub fn schema_text() -> String {
    // Formatting a `Value` cannot fail, and sorts its keys.
    format!("{:#}\n", schema())
}

/// Adapts a derived schema, and every schema in it, for editors and reference pages.
fn for_editors(derived: &Schema) -> Value {
    let mut schema = derived.clone();
    RecursiveTransform(unwrap_description).transform(&mut schema);
    RecursiveTransform(allow_comment_key).transform(&mut schema);
    schema.to_value()
}

/// Removes the line breaks of the doc comment.
fn unwrap_description(schema: &mut Schema) {
    if let Some(Value::String(description)) = schema.get_mut("description") {
        *description = description.replace('\n', " ");
    }
}

/// Allows `$comment` in an object that forbids additional properties.
fn allow_comment_key(schema: &mut Schema) {
    if schema.get("additionalProperties") == Some(&Value::Bool(false)) {
        let properties = schema.ensure_object().entry("properties").or_insert(Value::Null);
        properties["$comment"] = json!({});
    }
}
