//! Measures which parts of the schema the generated scenarios cover.

use std::collections::BTreeSet;

use seedbed_scenarios::format::Selector;
use serde_json::Value;

use crate::generated::fits::fits;
use crate::generated::knowledge::REGIONS;
use crate::generated::writer::{alternatives, definition, required, type_of};

/// A set of forms. A form is the unit of coverage: either a key (`Crash.lose`) or an alternative
/// (`Latency: uniform`).
pub type Forms = BTreeSet<String>;

/// Returns all forms that the schema allows.
pub fn possible(root: &Value) -> Forms {
    let mut found = Forms::new();
    possible_of(root, "Scenario", &mut found);
    for (name, definition) in root["$defs"].as_object().into_iter().flatten() {
        possible_of(definition, name, &mut found);
    }
    found.extend(SELECTORS.map(|form| format!("Selector: {form}")));
    found
}

/// Returns `wanted` and all forms that can enclose a wanted form. For example, the generator must
/// choose a fault before it can write that fault's keys.
pub fn leading_to(root: &Value, wanted: &Forms) -> Forms {
    let mut leading = wanted.clone();
    loop {
        let owner = |form: &String| form.split(['.', ':']).next().map(str::to_owned);
        let owners: BTreeSet<String> = leading.iter().filter_map(owner).collect();
        let before = leading.len();
        add_leading(root, "Scenario", &owners, &mut leading);
        for (name, definition) in root["$defs"].as_object().into_iter().flatten() {
            add_leading(definition, name, &owners, &mut leading);
        }
        if leading.len() == before {
            return leading;
        }
    }
}

fn add_leading(schema: &Value, owner: &str, owners: &BTreeSet<String>, leading: &mut Forms) {
    for (key, inner) in schema["properties"].as_object().into_iter().flatten() {
        if mentions(inner, owners) {
            leading.insert(format!("{owner}.{key}"));
        }
    }
    for choice in alternatives(schema) {
        if mentions(choice, owners) {
            leading.insert(format!("{owner}: {}", label(choice)));
        }
        add_leading(choice, owner, owners, leading);
    }
}

/// Whether a schema refers to one of these definitions.
fn mentions(schema: &Value, owners: &BTreeSet<String>) -> bool {
    match schema {
        Value::Object(object) => object.iter().any(|(key, inner)| match inner.as_str() {
            Some(name) if key == "$ref" => owners.contains(name.trim_start_matches("#/$defs/")),
            _ => mentions(inner, owners),
        }),
        Value::Array(list) => list.iter().any(|inner| mentions(inner, owners)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

/// The selector forms. The schema describes them with a single pattern, so they are listed here.
const SELECTORS: [&str; 15] = [
    "host",
    "hosts",
    "client",
    "random",
    "majority",
    "minority",
    "several",
    "all",
    "rest",
    "clients",
    "bound",
    "bound+1",
    "zone",
    "protocol's own",
    "protocol's own+1",
];

fn possible_of(schema: &Value, owner: &str, found: &mut Forms) {
    for (key, inner) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{owner}.{key}");
        possible_of(inner, &path, found);
        found.insert(path);
    }
    let choices = alternatives(schema);
    if choices.len() > 1 && !owner.ends_with("Scenario") {
        found.extend(choices.iter().map(|choice| format!("{owner}: {}", label(choice))));
    }
    for choice in choices {
        possible_of(choice, owner, found);
    }
    if schema["items"].is_object() {
        possible_of(&schema["items"], owner, found);
    }
}

/// Returns the name that distinguishes an alternative from its siblings.
pub fn label(choice: &Value) -> String {
    if let Some(key) = required(choice).first() {
        return (*key).to_owned();
    }
    if let Some(word) = choice["const"].as_str() {
        return word.to_owned();
    }
    if let Some(name) = choice["$ref"].as_str() {
        return name.trim_start_matches("#/$defs/").to_owned();
    }
    type_of(choice).to_owned()
}

/// Adds the forms that `value` uses to `found`. `value` must match `schema`.
pub fn note(value: &Value, schema: &Value, root: &Value, owner: &str, found: &mut Forms) {
    if let Some((name, definition)) = definition(root, schema) {
        if name == "Selector" {
            found.extend(value.as_str().map(|text| format!("Selector: {}", selector_form(text))));
        }
        return note(value, definition, root, name, found);
    }
    for (key, inner) in value.as_object().into_iter().flatten() {
        if let Some(schema) = schema["properties"].get(key) {
            let path = format!("{owner}.{key}");
            note(inner, schema, root, &path, found);
            found.insert(path);
        } else if schema["additionalProperties"].is_object() {
            note(inner, &schema["additionalProperties"], root, owner, found);
        }
    }
    let prefix = schema["prefixItems"].as_array();
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        let schema = prefix.and_then(|prefix| prefix.get(index)).unwrap_or(&schema["items"]);
        note(item, schema, root, owner, found);
    }
    let choices = alternatives(schema);
    let chosen = choices.iter().find(|choice| fits(value, choice, root));
    let Some(chosen) = chosen.filter(|_| owner != "Scenario") else { return };
    if choices.len() > 1 {
        found.insert(format!("{owner}: {}", label(chosen)));
    }
    note(value, chosen, root, owner, found);
}

fn selector_form(text: &str) -> &'static str {
    match Selector::parse(text).expect("a loaded scenario has valid selectors") {
        Selector::Host(_) | Selector::HostName(_) => "host",
        Selector::Hosts(..) => "hosts",
        Selector::Client(_) => "client",
        Selector::Random => "random",
        Selector::Several(..) => "several",
        Selector::Majority => "majority",
        Selector::Minority => "minority",
        Selector::All => "all",
        Selector::Rest => "rest",
        Selector::Clients => "clients",
        Selector::Bound { offset: 0, .. } => "bound",
        Selector::Bound { .. } => "bound+1",
        Selector::Named { name, .. } if REGIONS.contains(&name.as_str()) => "zone",
        Selector::Named { offset: 0, .. } => "protocol's own",
        Selector::Named { .. } => "protocol's own+1",
    }
}
