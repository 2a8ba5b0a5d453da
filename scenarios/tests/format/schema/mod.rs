//! The JSON schema for editors, as an independent validator reads it.

mod files;
mod forms;
mod spellings;

use std::fmt::Display;
use std::sync::LazyLock;

use boon::{Compiler, SchemaIndex, Schemas};
use seedbed_scenarios::format::{load, schema_text};
use serde_json::Value;

use crate::format::assert_golden;
use crate::format::catalog::standard;
use crate::format::loading::sample_path;

/// Compiling also checks the schema against the specification.
static SCHEMA: LazyLock<(Schemas, SchemaIndex)> = LazyLock::new(|| {
    let (mut schemas, mut compiler) = (Schemas::new(), Compiler::new());
    compiler.add_resource("urn:scenario", schema_text().parse().unwrap()).unwrap();
    let root = compiler.compile("urn:scenario", &mut schemas);
    (schemas, root.unwrap_or_else(|error| panic!("{error:#}")))
});

fn is_accepted(file: &Value) -> bool {
    let (schemas, root) = &*SCHEMA;
    schemas.validate(file, *root).is_ok()
}

#[track_caller]
pub fn assert_accepted(file: &Value, name: impl Display) {
    let (schemas, root) = &*SCHEMA;
    if let Err(error) = schemas.validate(file, *root) {
        panic!("the schema rejects {name}: {error:#}");
    }
}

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
    let text = std::fs::read_to_string(sample_path()).expect("the sample exists");
    let sample: Value = serde_json::from_str(&text).expect("the sample is JSON");
    assert_accepted(&sample, "the sample");
    let loaded = load(&sample_path(), &[], standard()).expect("the sample loads");
    let written = serde_json::json!(loaded.scenario);
    assert_accepted(&written, "the serialized sample");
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
        assert!(!is_accepted(&changed), "the schema accepts {wrong}");
    }
}
