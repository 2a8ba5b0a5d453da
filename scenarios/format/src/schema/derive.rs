//! What a type needs to describe its schema. Outside tests, the derive macro generates nothing.

#[cfg(not(test))]
pub(crate) use seedbed_derive::NoSchema as JsonSchema;
#[cfg(test)]
pub(crate) use {
    schemars::{JsonSchema, Schema, SchemaGenerator, json_schema},
    seedbed_interface::ranges::Ranges,
    seedbed_interface::units::ProbabilitySchema,
    serde_json::{Value, json},
    std::borrow::Cow,
    std::collections::BTreeMap,
};

#[test]
fn the_derived_schema_is_current() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/schema/derived.json");
    let schema = schemars::schema_for!(crate::Scenario).to_value();
    // Nobody reads this file, and it is part of every program, so it has no indentation.
    let text = format!("{schema}\n").replace("},\"", "},\n\"");
    if std::fs::read_to_string(path).unwrap() != text {
        let overwrites = std::env::var("SNAPSHOTS").is_ok_and(|value| value == "overwrite");
        assert!(overwrites, "{path} is out of date: run `cargo xtask bless`");
        assert_eq!(text.parse::<serde_json::Value>().unwrap(), schema);
        std::fs::write(path, text).unwrap();
    }
}
