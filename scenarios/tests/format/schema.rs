//! The committed JSON schema.

use seedbed_scenarios::format::{load, schema_text};
use serde_json::Value;

use crate::format::assert_golden;
use crate::format::catalog::standard;
use crate::format::fits::fits;
use crate::format::loading::sample_path;

#[test]
fn the_committed_schema_is_current() {
    assert_golden("scenario.schema.json", &schema_text());
}

/// Editors show these descriptions as help.
#[test]
fn every_property_is_described() {
    fn visit(schema: &serde_json::Value, path: &str, missing: &mut Vec<String>) {
        let definitions = schema["$defs"].as_object().into_iter().flatten();
        for (name, definition) in definitions {
            visit(definition, name, missing);
        }
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            let described = property.get("description").is_some() || property.get("$ref").is_some();
            if !described && name != "$comment" {
                missing.push(format!("{path}.{name}"));
            }
        }
    }
    let mut missing = Vec::new();
    visit(&seedbed_scenarios::format::schema(), "", &mut missing);
    assert!(missing.is_empty(), "no description: {missing:?}");
}

#[test]
fn the_schema_accepts_the_sample_and_rejects_invalid_variants() {
    let schema: serde_json::Value = schema_text().parse().expect("the schema is JSON");
    let text = std::fs::read_to_string(sample_path()).expect("the sample exists");
    let sample: Value = serde_json::from_str(&text).expect("the sample is JSON");
    assert!(fits(&sample, &schema, &schema), "the schema rejects the sample");
    let loaded = load(&sample_path(), &[], standard()).expect("the sample loads");
    let written = serde_json::json!(loaded.scenario);
    assert!(fits(&written, &schema, &schema), "the schema rejects the serialized sample");
    for (right, wrong) in [
        ("\"seeds\"", "\"seed\""),
        ("\"groups\"", "\"group\""),
        ("\"heal_at\"", "\"heal\""),
        ("\"drift\"", "\"drifts\""),
        ("\"random\": { \"from\"", "\"randon\": { \"from\""),
        ("\"nodes\": 5", "\"nodes\": 0"),
        ("\"duplicate\": 0.01", "\"duplicate\": 2"),
        ("\"lose\": \"torn\"", "\"lose\": \"all\""),
    ] {
        assert!(text.contains(right), "{right} is not in the sample");
        let changed = serde_json::from_str(&text.replacen(right, wrong, 1)).expect("JSON");
        assert!(!fits(&changed, &schema, &schema), "the schema accepts {wrong}");
    }
}
