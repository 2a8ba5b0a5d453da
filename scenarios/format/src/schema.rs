//! Generates the JSON schema of scenario files from the types and their doc comments.

use std::sync::LazyLock;

use schemars::transform::{RecursiveTransform, Transform};
use schemars::{Schema, schema_for};
use serde_json::{Value, json};

use super::ranges::unusual;
use super::spec::Scenario;
use super::study::Study;
use super::{Catalog, ErrorReport, Errors, LoadedScenario, Path};

/// The schema of [`Scenario`], as derived. The loader finds ranges and selectors with it.
pub(crate) static SCENARIO: LazyLock<Schema> = LazyLock::new(|| schema_for!(Scenario));

/// The schema of [`Study`], as derived.
pub(crate) static STUDY: LazyLock<Schema> = LazyLock::new(|| schema_for!(Study));

/// The keys that the schema of an object allows.
pub(crate) fn keys(schema: &Schema) -> impl Iterator<Item = &str> {
    let properties = schema.get("properties").and_then(Value::as_object);
    properties.into_iter().flatten().map(|(key, _)| key.as_str())
}

/// A warning for each value of a scenario that is outside its usual range.
#[must_use]
pub fn unusual_values(loaded: &LoadedScenario, catalog: &Catalog) -> Vec<ErrorReport> {
    let LoadedScenario { document, scenario, .. } = loaded;
    let root = Path::root();
    let mut parts = vec![(root.clone(), SCENARIO.as_value())];
    let of_hosts = (0..scenario.hosts.len()).map(|index| root.key("hosts").index(index));
    let of_faults = scenario.all_faults().into_iter().map(|(path, fault)| path.key(fault.key()));
    let owners: Vec<Path> = [root.clone()].into_iter().chain(of_hosts).chain(of_faults).collect();
    for name in scenario.protocol.names() {
        let protocol = &catalog.protocols[name];
        for path in owners.iter().map(|owner| owner.key("params")) {
            parts.push((
                if scenario.protocol.is_list() { path.key(name) } else { path },
                &protocol.schema,
            ));
        }
        for kind in protocol.service.iter().flat_map(|name| &catalog.services[name].workloads) {
            let paths =
                (0..scenario.workloads.len()).map(|index| root.key("workloads").index(index));
            parts.extend(paths.map(|path| (path.key(&kind.name), &kind.schema)));
        }
    }
    let mut warnings = Vec::new();
    for (path, schema) in parts {
        for (inside, message) in unusual(path.find(document.value()).unwrap_or_default(), schema) {
            warnings.push(document.error(&path.join(&inside), message, None));
        }
    }
    Errors::check(warnings).err().map(|warnings| warnings.reports()).unwrap_or_default()
}

/// The JSON schema of scenario files.
///
/// It also allows `$comment` in every object, and lets a file with `extends`, `generate` or `vary`
/// omit required fields.
#[must_use]
pub fn schema() -> Value {
    let mut schema = for_editors(&SCENARIO);
    schema["title"] = json!("A seedbed scenario");
    schema["properties"]["params"]["type"] = json!("object");
    let required = schema.as_object_mut().and_then(|keywords| keywords.remove("required"));
    schema["anyOf"] = json!([
        { "required": ["extends"] },
        { "required": ["generate"] },
        { "required": ["vary"] },
        { "required": required },
    ]);
    schema
}

/// The schema as it is committed: indented, with a newline at its end.
#[must_use]
pub fn schema_text() -> String {
    // Formatting a `Value` cannot fail, and sorts its keys.
    format!("{:#}\n", schema())
}

/// The JSON schema of study files, as it is committed.
#[must_use]
pub fn study_schema_text() -> String {
    format!("{:#}\n", for_editors(&STUDY))
}

/// Adapts a derived schema, and every schema in it, for editors and reference pages.
fn for_editors(derived: &Schema) -> Value {
    let mut schema = derived.clone();
    RecursiveTransform(unwrap_description).transform(&mut schema);
    RecursiveTransform(allow_comment_key).transform(&mut schema);
    schema.to_value()
}

/// Removes the line breaks of the doc comment.
fn unwrap_description(schema: &mut Schema) {
    if let Some(Value::String(description)) = schema.get_mut("description") {
        *description = description.replace('\n', " ");
    }
}

/// Allows `$comment` in an object that forbids additional properties.
fn allow_comment_key(schema: &mut Schema) {
    if schema.get("additionalProperties") == Some(&Value::Bool(false)) {
        let properties = schema.ensure_object().entry("properties").or_insert(Value::Null);
        properties["$comment"] = json!({});
    }
}
