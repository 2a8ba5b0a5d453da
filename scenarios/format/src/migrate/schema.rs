//! Lets the JSON schema accept the earlier spelling, without suggesting it.
//!
//! The old names of protocols, measures and messages need nothing here, because the schema takes
//! any text for them.

use serde_json::{Value, json};

use super::slow;
use super::study::PLOT_KEYS;
use crate::schema::{allow_also, reference};

/// Adds the old keys and words.
pub(crate) fn allow_old_names(root: &mut Value) {
    for (old, new) in [("draw", "generate"), ("draw_without", "generate_without")] {
        let field = renamed(&root["properties"][new], new);
        add_old_field(root, old, field);
    }
    for key in ["swarm", "reseeds"] {
        add_old_field(root, key, deprecated(json!({}), "This field no longer has an effect."));
    }
    let definitions = &mut root["$defs"];
    for name in ["HostSettings", "Slow"] {
        let fields = &mut definitions[name]["properties"];
        fields["step"] = renamed(&fields["handler_time"], "handler_time");
    }
    let fields = &mut definitions["Slow"]["properties"];
    fields[slow::OLD_KEY] = renamed(&fields[slow::NEW_KEY], slow::NEW_KEY);
    // Editors would suggest a `const`.
    let step = json!({ "type": "string", "pattern": "^step$" });
    allow_also(&mut definitions["CrashMoment"], deprecated(step, "Write `handler`."));
    let empty = json!({ "type": "object", "maxProperties": 0 });
    allow_also(&mut definitions["Wait"], deprecated(empty, "Write `\"0\"`."));
}

/// Adds the layout of a study that names its `scenario`.
pub(crate) fn allow_earlier_studies(root: &mut Value) {
    let advice = "This is an old layout of studies. `seedbed validate --print` shows the new one.";
    let plots = root["$defs"]["Plots"]["properties"].clone();
    let mut fields = json!({
        "scenario": { "type": "string" },
        "set": { "type": ["object", "null"] },
        "table": { "type": ["boolean", "null"] },
    });
    for key in PLOT_KEYS.into_iter().filter(|key| *key != "measures") {
        fields[key] = plots[key].clone();
    }
    for (key, field) in fields.as_object_mut().into_iter().flatten() {
        add_old_field(root, key, deprecated(field.take(), advice));
        root["dependentSchemas"][key]["required"] = json!(["scenario"]);
    }

    // Two keys exist in both layouts, with different values.
    let mut variant = root["$defs"]["Variant"].clone();
    variant["properties"]["protocol"] = reference("Protocols");
    variant["properties"]["params"] = json!({});
    let variants = json!({ "type": ["array", "null"], "items": variant });
    let earlier = json!({ "measures": plots["measures"], "variants": variants });
    let mut current = json!({});
    for key in ["measures", "variants"] {
        current[key] = root["properties"][key].take();
        root["properties"][key] = json!({ "description": current[key]["description"] });
    }
    root["if"] = json!({ "required": ["scenario"] });
    root["then"] = json!({ "properties": earlier });
    root["else"] = json!({ "properties": current });
}

/// Adds a top-level field that a file of a later version must not have.
fn add_old_field(root: &mut Value, key: &str, field: Value) {
    root["properties"][key] = field;
    root["dependentSchemas"][key] = json!({ "properties": { "format_version": { "maximum": 1 } } });
}

fn renamed(field: &Value, new: &str) -> Value {
    deprecated(field.clone(), &format!("Write `{new}`."))
}

/// VS Code shows the `deprecationMessage`.
fn deprecated(mut schema: Value, advice: &str) -> Value {
    schema["deprecated"] = true.into();
    schema["deprecationMessage"] = advice.into();
    schema
}
