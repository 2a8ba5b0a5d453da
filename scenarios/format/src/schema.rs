//! Generates the JSON schema of scenario files from the types and their doc comments.

use std::mem::take;
use std::sync::LazyLock;

use schemars::transform::{RecursiveTransform, Transform};
use schemars::{Schema, schema_for};
use serde_json::{Map, Value, json};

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

/// The schema for editors: indented, and without suggestions of the fields that only seedbed
/// writes.
#[must_use]
pub fn schema_text() -> String {
    let mut schema = Schema::try_from(schema()).expect("the schema is an object");
    RecursiveTransform(hide_written_fields).transform(&mut schema);
    // Formatting a `Value` cannot fail, and sorts its keys.
    format!("{:#}\n", schema.as_value())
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

/// Moves each field that is marked `written_by` a command from `properties` to `patternProperties`.
/// Editors still validate and describe it there, but they do not suggest it.
fn hide_written_fields(schema: &mut Schema) {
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
fn allow_comment_key(schema: &mut Schema) {
    if schema.get("additionalProperties") == Some(&Value::Bool(false)) {
        let properties = schema.ensure_object().entry("properties").or_insert(Value::Null);
        properties["$comment"] = json!({});
    }
}
