//! The JSON schema of scenario files.
//!
//! It is derived from the types and their doc comments, but only in this package's tests, so that
//! users need not build the generator. All other code reads the result from `derived.json`. After
//! a change to a type, `cargo xtask bless` writes that file again.

pub(crate) mod derive;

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

/// The JSON schema of a complete scenario in the current format, without choices. The reference
/// pages describe this form.
#[must_use]
pub fn schema() -> Value {
    let mut schema = SCENARIO.clone();
    transform(&mut schema, unwrap_description);
    transform(&mut schema, allow_comment_key);
    schema["title"] = json!("A seedbed scenario");
    schema["properties"]["params"]["type"] = json!("object");
    schema
}

/// The keywords that describe a value, and do not restrict it.
const ANNOTATIONS: [&str; 7] =
    ["description", "default", "format", "range", "written_by", "deprecated", "deprecationMessage"];

/// A schema without its annotations. It is empty if it allows everything.
pub(crate) fn rules_of(schema: &Value) -> Keywords {
    let mut rules = schema.as_object().cloned().unwrap_or_default();
    rules.retain(|keyword, _| !ANNOTATIONS.contains(&keyword.as_str()));
    rules
}

/// Lets a schema accept another form too. Its annotations stay outside, where editors find them.
pub(crate) fn allow_also(schema: &mut Value, form: Value) {
    let rules = rules_of(schema);
    let Value::Object(keywords) = schema else { return };
    keywords.retain(|keyword, _| !rules.contains_key(keyword));
    let mut forms = match rules.get("anyOf") {
        Some(Value::Array(forms)) if rules.len() == 1 => forms.clone(),
        _ => vec![rules.into()],
    };
    forms.push(form);
    keywords.insert("anyOf".to_owned(), forms.into());
}

/// A schema that refers to the definition of this name.
pub(crate) fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/$defs/{name}") })
}

/// The name of the definition that a schema refers to.
pub(crate) fn referred_name(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.strip_prefix("#/$defs/")
}

/// The keywords of one schema.
pub(crate) type Keywords = Map<String, Value>;

/// Applies `change` to a schema, and then to every schema within it.
pub(crate) fn transform(schema: &mut Value, change: fn(&mut Keywords)) {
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

/// Allows `$comment` in an object that forbids additional properties.
fn allow_comment_key(schema: &mut Keywords) {
    if schema.get("additionalProperties") == Some(&Value::Bool(false)) {
        let properties = schema.entry("properties").or_insert(Value::Null);
        properties["$comment"] = json!({});
    }
}
