//! Demands the required fields only of a file that must have them all.
//!
//! `vary`, `variants` and the pins of `known` can supply a field at any depth, but a definition
//! cannot look at the top of the file. So the definitions lose their `required`, and a second set
//! of them, which checks nothing else, applies to the files without those fields.

use serde_json::{Value, json};

use super::choices::CHOICE;
use crate::schema::{reference, referred_name};
use crate::vary::SWEEP_FIELDS;

/// The fields that can supply others.
const SUPPLIERS: [&str; 3] = ["vary", "variants", "known"];

/// Moves each `required` under a condition. That of the top level goes, because any file may be the
/// base of another.
pub(super) fn demand_only_of_whole_files(root: &mut Value) {
    let mut demands = Demands { definitions: root["$defs"].take() };
    if let Value::Object(keywords) = root {
        keywords.remove("required");
    }
    // Nothing can supply a part of these fields, so their definitions stay as they are.
    let mut open_fields = root["properties"].clone();
    for key in SWEEP_FIELDS {
        open_fields[key] = json!({});
    }
    let demand = demands.of(&json!({ "properties": open_fields }));
    let has_supplier = SUPPLIERS.map(|key| json!({ "required": [key] }));
    root["$defs"] = demands.definitions;
    root["allOf"] = json!([{ "if": { "anyOf": has_supplier }, "else": demand }]);
}

struct Demands {
    definitions: Value,
}

impl Demands {
    /// A schema that checks only that the required fields within a value are present. `None` if the
    /// type has none.
    fn of(&mut self, schema: &Value) -> Option<Value> {
        if let Some(name) = referred_name(schema) {
            return self.of_definition(name);
        }
        let mut demand = Value::Null;
        // The forms of a type have different keys, so the demands of all can apply at once.
        let forms = ["anyOf", "oneOf"].iter().filter_map(|keyword| schema[keyword].as_array());
        let mut of_forms = Vec::from_iter(forms.flatten().filter_map(|form| self.of(form)));
        match of_forms.len() {
            0 => {}
            1 => demand = of_forms.remove(0),
            _ => demand["allOf"] = of_forms.into(),
        }
        for (key, field) in schema["properties"].as_object().into_iter().flatten() {
            if let Some(of_field) = self.of(field) {
                // Editors would suggest `properties`, even the hidden ones.
                demand["patternProperties"][format!("^{key}$")] = of_field;
            }
        }
        for keyword in ["items", "additionalProperties"] {
            if let Some(of_part) = schema.get(keyword).and_then(|part| self.of(part)) {
                demand[keyword] = of_part;
            }
        }
        demand.is_object().then_some(demand)
    }

    fn of_definition(&mut self, name: &str) -> Option<Value> {
        let whole = format!("Whole{name}");
        if self.definitions.get(&whole).is_some() {
            return Some(reference(&whole));
        }
        // A step may contain steps, which must find this name taken.
        self.definitions[&whole] = json!({});
        let required = self.definitions[name].as_object_mut()?.remove("required");
        let mut demand = self.of(&self.definitions[name].clone()).unwrap_or_default();
        if let Some(required) = required {
            demand["required"] = required;
        }
        if demand.is_null() {
            self.definitions.as_object_mut()?.remove(&whole);
            return None;
        }
        self.definitions[&whole] = json!({ "if": reference(CHOICE), "else": demand });
        Some(reference(&whole))
    }
}
