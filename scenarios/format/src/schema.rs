//! Generates the JSON schema of scenario files from the types and their doc comments.

use std::sync::LazyLock;

use seedbed_sim::VecMap;
use serde_json::{Value, json};

use super::expect::{ExpectedViolation, MilestoneCheck};
use super::json::{JsonType, Schemas};
use super::latency::{Exponential, LogNormal, Normal, Pareto, Part};
use super::placement::EveryObject;
use super::ranges::{Ranges, unusual};
use super::spec::Scenario;
use super::study::Study;
use super::{Catalog, ErrorReport, Errors, LoadedScenario, Path};

/// Extra bounds for the schema, as `(type, field, keyword, limit)`.
const BOUNDS: &[(&str, &str, &str, u64)] = &[
    ("Scenario", "format_version", "minimum", 1),
    ("Scenario", "format_version", "maximum", 1),
    ("Scenario", "seeds", "minimum", 1),
    ("RandomText", "files", "minimum", 1),
    ("RandomText", "words", "minimum", 1),
    ("Numbers", "files", "minimum", 1),
    ("Numbers", "below", "minimum", 1),
    ("Blank", "files", "minimum", 1),
    ("NetworkSettings", "priorities", "maximum", 100),
];

/// The ranges of a unit, by its name in the schema. A field may declare narrower ones.
pub(crate) fn unit_ranges(name: &str) -> Option<Ranges> {
    let (valid, usual) = match name {
        // Ten years, so that dozens of durations can be added without overflow.
        "Nanos" => ("0s..87600h", "0s..24h"),
        "SignedNanos" => ("-876000h..876000h", "-24h..24h"),
        "Drift" => ("-999999ppm..999999ppm", "-500000ppm..500000ppm"),
        "Size" => ("0B..1048576GiB", "0B..1024GiB"),
        "Bandwidth" => ("1bit..1000000gbit", "1kbit..1000gbit"),
        "Throughput" => ("1B/s..1000000GB/s", "1kB/s..100GB/s"),
        "Probability" => ("0%..100%", "0%..100%"),
        "Speed" => ("0.000001..1000", "0.001..10"),
        _ => return None,
    };
    Some(Ranges { valid, usual })
}

/// A warning for each value of a scenario that is outside its usual range.
#[must_use]
pub fn unusual_values(loaded: &LoadedScenario, catalog: &Catalog) -> Vec<ErrorReport> {
    static SCHEMA: LazyLock<Value> = LazyLock::new(schema);
    let LoadedScenario { document, scenario } = loaded;
    let root = Path::root();
    let mut parts = vec![(root.clone(), &*SCHEMA)];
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

/// Types that only `data/notations.json` refers to.
const IN_NOTATIONS: &[fn(&mut Schemas) -> Value] = &[
    EveryObject::schema,
    Exponential::schema,
    ExpectedViolation::schema,
    LogNormal::schema,
    MilestoneCheck::schema,
    Normal::schema,
    Pareto::schema,
    Part::schema,
];

/// The JSON schema of scenario files.
///
/// It also allows `$comment` in every object, and lets a file with `extends` omit required fields.
#[must_use]
pub fn schema() -> Value {
    let mut schema = schema_of::<Scenario>();
    schema["title"] = json!("A seedbed scenario");
    schema["properties"]["params"]["type"] = json!("object");
    let required = schema["required"].take();
    schema["anyOf"] = json!([{ "required": ["extends"] }, { "required": required }]);
    schema.as_object_mut().map(|schema| schema.remove("required"));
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
    format!("{:#}\n", schema_of::<Study>())
}

/// The schema of a named type, with the definitions of all types in it.
fn schema_of<T: JsonType>() -> Value {
    let mut schemas = Schemas::default();
    T::schema(&mut schemas);
    IN_NOTATIONS.iter().for_each(|schema| drop(schema(&mut schemas)));
    let notations: VecMap<String, Value> =
        serde_json::from_str(include_str!("../data/notations.json")).expect("JSON");
    let mut known = schemas.0;
    known.extend(notations);
    for (name, schema) in known.iter_mut() {
        if let Some(ranges) = unit_ranges(name) {
            ranges.describe(schema);
        }
    }
    for (name, field, bound, value) in BOUNDS {
        if let Some(schema) = known.get_mut(*name) {
            schema["properties"][field][bound] = json!(value);
        }
    }
    let mut schema = known.remove(T::NAME).unwrap_or_default();
    let mut used = VecMap::new();
    move_used(&schema, &mut known, &mut used);
    schema["$defs"] = json!(used);
    schema["$schema"] = json!("https://json-schema.org/draft/2020-12/schema");
    schema["title"] = json!(T::NAME);
    allow_comments(&mut schema);
    schema
}

/// Finds the definitions that a schema refers to, and moves them from `known` to `used`.
fn move_used(schema: &Value, known: &mut VecMap<String, Value>, used: &mut VecMap<String, Value>) {
    let name = schema.get("$ref").and_then(Value::as_str);
    let name = name.map(|name| name.trim_start_matches("#/$defs/"));
    if let Some(name) = name
        && let Some(definition) = known.remove(name)
    {
        move_used(&definition, known, used);
        used.insert(name.to_owned(), definition);
    }
    match schema {
        Value::Object(fields) => fields.values().for_each(|inner| move_used(inner, known, used)),
        Value::Array(items) => items.iter().for_each(|inner| move_used(inner, known, used)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Allows `$comment` in every object that forbids additional properties.
fn allow_comments(schema: &mut Value) {
    match schema {
        Value::Object(fields) => {
            let is_closed = fields.get("additionalProperties") == Some(&Value::Bool(false));
            if is_closed {
                let properties = fields.entry("properties").or_insert_with(|| json!({}));
                properties["$comment"] = json!({});
            }
            fields.values_mut().for_each(allow_comments);
        }
        Value::Array(items) => items.iter_mut().for_each(allow_comments),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
