//! The schema accepts the scenarios that we ship, show and generate.

use std::fs;
use std::path::{Path, PathBuf};

use seedbed_extent::extent;
use seedbed_scenarios::format::{FileKind, load_text, schema, without_comments};
use serde_json::{Value, json};
use walkdir::{DirEntry, WalkDir};

use super::assert_accepted;
use crate::{RUNNER, sample_of_protocols};

const SCHEMA_FILE: &str = "scenario.schema.json";

/// The files of the repository that have this extension.
fn files(extension: &str) -> Vec<PathBuf> {
    let is_source = |entry: &DirEntry| {
        let name = entry.file_name().to_string_lossy();
        entry.depth() == 0 || (name != "target" && !name.starts_with('.'))
    };
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let entries = WalkDir::new(root).into_iter().filter_entry(is_source);
    let paths = entries.map(|entry| entry.unwrap().into_path());
    paths.filter(|path| path.extension().is_some_and(|own| own == extension)).collect()
}

/// These include the library with its bases, and the stored files of each older format.
#[test]
fn every_scenario_of_the_repository_is_accepted() {
    let mut count = 0;
    for path in files("json") {
        let text = without_comments(&fs::read_to_string(&path).unwrap_or_default());
        let Ok(file) = text.parse::<Value>() else { continue };
        let is_marked = file["$schema"].as_str().is_some_and(|url| url.ends_with(SCHEMA_FILE));
        let has_heading = ["protocol", "format_version"].iter().any(|key| !file[key].is_null());
        let is_scenario = has_heading && FileKind::of_file(&path) == Some(FileKind::Scenario);
        // A failure file or a tour of the playground contains one.
        let scenario = if file["scenario"].is_object() {
            &file["scenario"]
        } else if is_marked || is_scenario {
            &file
        } else {
            continue;
        };
        assert_accepted(scenario, path.display());
        count += 1;
    }
    assert!(count > 1_000, "found only {count} scenarios");
}

/// The scenario for a block of a document that shows one, some of its fields, or a step.
fn scenario_in(block: &str, schema: &Value) -> Option<Value> {
    let block = without_comments(block);
    let value: Value = block.parse().or_else(|_| format!("{{{block}}}").parse()).ok()?;
    let has = |key: &String| value.get(key).is_some();
    let has_field_of = |form: &Value| {
        let fields = form["properties"].as_object().into_iter().flatten();
        fields.map(|(key, _)| key).filter(|key| *key != "name").any(has)
    };
    if has_field_of(schema) {
        return Some(value);
    }
    let steps = schema["$defs"]["Step"]["anyOf"].as_array()?;
    let is_step =
        steps.iter().chain(schema["$defs"]["Fault"]["oneOf"].as_array()?).any(has_field_of);
    is_step.then(|| json!({ "script": [value] }))
}

#[test]
fn every_example_in_the_documents_is_accepted() {
    let (schema, mut count) = (schema(), 0);
    for path in files("md") {
        let page = fs::read_to_string(&path).unwrap();
        for block in page.split("```").filter(|block| block.starts_with("json")) {
            let (_, text) = block.split_once('\n').unwrap();
            if let Some(scenario) = scenario_in(text, &schema) {
                assert_accepted(&scenario, format!("{scenario} in {}", path.display()));
                count += 1;
            }
        }
    }
    assert!(count > 120, "found only {count} examples");
}

#[test]
fn the_scenarios_that_seeds_generate_are_accepted() {
    for protocol in sample_of_protocols(8) {
        let file = json!({ "format_version": 2, "protocol": protocol, "generate": true });
        let loaded = load_text(Path::new("a.json"), &file.to_string(), &[], &RUNNER.catalog);
        let template = loaded.unwrap().scenario.template.unwrap();
        for seed in 0..extent(5, 50) {
            let generated = template.generate(seed).unwrap().json;
            assert_accepted(&generated, format!("seed {seed} of {protocol}"));
        }
    }
}
