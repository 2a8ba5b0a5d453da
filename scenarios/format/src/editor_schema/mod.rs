//! The JSON schema that `seedbed schema` prints.
//!
//! The derived schema describes a scenario after loading. This one describes a file as it is
//! written: with choices, with gaps that something else fills, or in an older format.

mod choices;
mod required;

use std::mem::take;

use serde_json::{Map, Value, json};

use crate::migrate;
use crate::schema::{Keywords, allow_also, schema, transform};

/// The schema for editors, indented.
#[must_use]
pub fn schema_text() -> String {
    let mut schema = schema();
    schema["properties"]["params"]["type"] = json!(["object", "null"]);
    // A preset fills a `network` that is `null`.
    for key in ["vary", "variants", "network"] {
        allow_also(&mut schema["properties"][key], json!({ "type": "null" }));
    }
    allow_also(&mut schema["properties"]["kind"], word_as_key(&["scenario"]));
    // The reader takes these lists even if they are empty, at least in some places.
    schema["$defs"]["Indexes"]["anyOf"][2]["minItems"] = json!(0);
    schema["$defs"]["Targets"]["anyOf"][1]["minItems"] = json!(0);
    transform(&mut schema, allow_comment_in_map);
    transform(&mut schema, allow_word_as_key);
    required::demand_only_of_whole_files(&mut schema);
    migrate::allow_old_names(&mut schema);
    choices::allow_choices(&mut schema);
    migrate::allow_earlier_studies(&mut schema);
    transform(&mut schema, hide_fields);
    // Formatting a `Value` cannot fail, and sorts its keys.
    format!("{schema:#}\n")
}

/// Moves each field that is `deprecated`, or `written_by` a command, from `properties` to
/// `patternProperties`. Editors still validate and describe it there, but they do not suggest it.
fn hide_fields(schema: &mut Keywords) {
    let is_hidden = |field: &Value| field["written_by"].is_string() || field["deprecated"] == true;
    let Some(Value::Object(properties)) = schema.get_mut("properties") else { return };
    let (hidden, shown): (Map<String, Value>, Map<String, Value>) =
        take(properties).into_iter().partition(|(_, field)| is_hidden(field));
    *properties = shown;
    if !hidden.is_empty() {
        let patterns = hidden.into_iter().map(|(key, field)| (format!("^{key}$"), field));
        schema.insert("patternProperties".to_owned(), patterns.collect());
    }
}

/// Allows `$comment` in an object whose keys the user chooses, whatever the type of their values.
fn allow_comment_in_map(schema: &mut Keywords) {
    if schema.get("additionalProperties").is_some_and(Value::is_object) {
        let properties = schema.entry("properties").or_insert(Value::Null);
        properties["$comment"] = json!({});
    }
}

/// serde also reads a word such as `"torn"` from `{"torn": null}`.
fn allow_word_as_key(schema: &mut Keywords) {
    let Some(Value::Array(forms)) = schema.get_mut("oneOf") else { return };
    let words = Vec::from_iter(forms.iter().filter_map(|form| form["const"].as_str()));
    if !words.is_empty() {
        forms.push(word_as_key(&words));
    }
}

/// An object with one of these words as its key. Editors do not suggest them.
fn word_as_key(words: &[&str]) -> Value {
    json!({
        "type": "object",
        "patternProperties": { format!("^({})$", words.join("|")): { "type": "null" } },
        "additionalProperties": false,
        "minProperties": 1,
        "maxProperties": 1,
    })
}
