//! Lets the schema accept a choice, such as `{"$one_of": [3, 5]}`, in place of a value.
//!
//! Each type gets a definition of its choices, so that editors check and complete the values inside
//! a choice like those outside.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::generate::{BETWEEN, ONE_OF, SOME_OF};
use crate::schema::{Keywords, allow_also, reference, referred_name, rules_of};
use crate::vary::SWEEP_FIELDS;

/// The name of the definition that matches every choice, whatever its type.
pub(super) const CHOICE: &str = "Choice";
/// The name of the definition for an end of a range such as `"5"`.
const COUNT_AS_TEXT: &str = "CountAsText";

/// Allows choices wherever the reader resolves them.
pub(super) fn allow_choices(root: &mut Value) {
    let mut widener = Widener { definitions: root["$defs"].take(), visited: BTreeSet::new() };
    for (key, field) in root["properties"].as_object_mut().into_iter().flatten() {
        let key = key.as_str();
        let is_read_before_choices =
            ["extends", "format_version"].contains(&key) || SWEEP_FIELDS.contains(&key);
        if !is_read_before_choices {
            widener.widen_place(field);
        }
    }
    root["$defs"] = widener.definitions;
    root["$defs"][COUNT_AS_TEXT] = json!({ "type": "string", "pattern": r"^\+?[0-9]+$" });
    root["$defs"][CHOICE] = json!({
        "type": "object",
        "properties": {
            "$comment": {},
            ONE_OF: {
                "description": "Each seed picks one item. `null` removes an item from its list.",
                "type": "array",
                "minItems": 1,
            },
            SOME_OF: {
                "description": "Each seed picks a list of at least one of these items.",
                "type": "array",
                "minItems": 1,
            },
            BETWEEN: {
                "description": "Each seed picks a value between these two, inclusive.",
                "type": "array",
                "items": { "type": ["integer", "string"] },
                "minItems": 2,
                "maxItems": 2,
            },
        },
        "additionalProperties": false,
        "oneOf": [{ "required": [ONE_OF] }, { "required": [SOME_OF] }, { "required": [BETWEEN] }],
    });
}

struct Widener {
    definitions: Value,
    /// The definitions whose fields and items accept choices already.
    visited: BTreeSet<String>,
}

impl Widener {
    /// Allows a choice for one field or item, and for all inside it.
    fn widen_place(&mut self, place: &mut Value) {
        if rules_of(place).is_empty() {
            return;
        }
        self.widen_parts(place);
        let choice = self.define_choice(without_null(rules_of(place)));
        allow_also(place, choice);
    }

    /// Allows a choice for each field and item of a type.
    fn widen_parts(&mut self, schema: &mut Value) {
        if let Some(name) = referred_name(schema)
            && self.visited.insert(name.to_owned())
        {
            let mut definition = self.definitions[name].take();
            self.widen_parts(&mut definition);
            self.definitions[name] = definition;
        }
        let is_object = schema["type"] == "object" || schema["type"][0] == "object";
        if is_object && schema["additionalProperties"] != false {
            // Otherwise a choice would pass as such an object, and its values would go unchecked.
            schema["not"] = reference(CHOICE);
        }
        for (keyword, value) in schema.as_object_mut().into_iter().flatten() {
            match (keyword.as_str(), value) {
                ("anyOf" | "oneOf", Value::Array(forms)) => {
                    forms.iter_mut().for_each(|form| self.widen_parts(form));
                }
                ("properties", Value::Object(fields)) => {
                    fields.values_mut().for_each(|field| self.widen_place(field));
                }
                ("prefixItems", Value::Array(items)) => {
                    items.iter_mut().for_each(|item| self.widen_place(item));
                }
                ("items" | "additionalProperties", part) => self.widen_place(part),
                _ => {}
            }
        }
    }

    /// Returns a reference to the choices among the values of a type. Equal types share them.
    fn define_choice(&mut self, plain: Value) -> Value {
        let stem = format!("{CHOICE}Of{}", type_name(&plain));
        let (mut name, mut number) = (stem.clone(), 1);
        loop {
            let choice = choice_of(&plain, &name);
            let definition = &mut self.definitions[&name];
            if definition.is_null() || *definition == choice {
                *definition = choice;
                return reference(&name);
            }
            number += 1;
            name = format!("{stem}{number}");
        }
    }
}

/// The definition of the choices among `plain` values. It refers to its own `name`, as they nest.
fn choice_of(plain: &Value, name: &str) -> Value {
    json!({
        "allOf": [reference(CHOICE)],
        "properties": {
            ONE_OF: { "items": { "anyOf": [plain, { "type": "null" }, reference(name)] } },
            SOME_OF: plain,
            BETWEEN: { "items": { "anyOf": [plain, reference(COUNT_AS_TEXT)] } },
        },
    })
}

/// The type of an optional field's value.
fn without_null(rules: Keywords) -> Value {
    let mut schema = Value::Object(rules);
    if schema["anyOf"][1] == json!({ "type": "null" }) && schema["anyOf"][2].is_null() {
        return schema["anyOf"][0].take();
    }
    if schema["type"][1] == "null" {
        schema["type"] = schema["type"][0].take();
    }
    schema
}

/// A name for a type, such as `Nanos`, `Integer` or `FaultList`. It need not be unique.
fn type_name(schema: &Value) -> String {
    if let Some(name) = referred_name(schema) {
        return name.to_owned();
    }
    if let Some(first) = schema["anyOf"].get(0) {
        return type_name(first);
    }
    match schema["type"].as_str() {
        Some("array") if schema["prefixItems"].is_array() => {
            format!("{}Pair", type_name(&schema["prefixItems"][0]))
        }
        Some("array") => format!("{}List", type_name(&schema["items"])),
        Some(word) => format!("{}{}", word[..1].to_uppercase(), &word[1..]),
        None => "Value".to_owned(),
    }
}
