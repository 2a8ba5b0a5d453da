//! Generates scenarios by walking the JSON schema.
//!
//! The walk is generic, so it picks up new keys automatically. `knowledge.rs` adds the constraints
//! that the schema cannot express.

use seedbed_scenarios::format::Nanos;
use serde_json::{Map, Value, json};

use crate::generated::coverage::{Forms, label};
use crate::generated::draw::Draw;
use crate::generated::names::Names;

/// A section of a scenario. It determines the valid selectors and whether faults need a start time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// Static configuration, such as zones, hosts and links.
    Fixed,
    /// The top-level faults, which have a start time or a trigger.
    Faults,
    /// The steps of a sequence.
    Sequence,
    /// The steps of the script.
    Script,
}

/// The current position of the walk.
#[derive(Clone, Copy, Debug)]
pub struct WalkPosition<'s> {
    pub part: Part,
    /// The definition whose properties are being written; empty at the top.
    pub owner: &'s str,
    /// The innermost key.
    pub key: &'s str,
    /// The number of enclosing steps.
    pub depth: u32,
}

/// Keys that are written after all others, in this order.
const BINDING_LAST: [&str; 3] = ["bind", "steps", "else"];

/// Writes one scenario.
pub struct Writer<'s> {
    pub schema: &'s Value,
    pub names: &'s Names,
    pub draw: Draw,
    /// The host names.
    pub hosts: Vec<String>,
    pub zones: Vec<String>,
    /// The number of spare hosts.
    pub spare: u64,
    /// Whether the network uses the stream transport.
    pub is_stream: bool,
    /// Whether the current crash fault has a `kind` key.
    pub crash_of_kind: bool,
    /// Whether the current `random` has an option that applies only to crashes.
    pub needs_crashes: bool,
    pub clients: u64,
    /// Whether the scenario has a `heal_at`.
    pub heals: bool,
    /// When faults end, in milliseconds.
    pub faults_end_ms: u64,
    /// The names that the script has bound to hosts so far.
    pub bound: Vec<String>,
    pub submissions: Vec<String>,
    /// Whether the walk is inside a `beside` step.
    pub is_beside: bool,
    /// Whether the script has an earlier `beside` step.
    pub has_beside_step: bool,
    /// Whether the walk is inside a `repeat` step.
    pub is_repeated: bool,
    /// A counter that makes generated names unique.
    pub named: u64,
    /// The uncovered forms, which the generator prefers.
    pub missing: &'s Forms,
}

/// Returns the alternatives of a schema except `null`, which is equivalent to an absent key.
pub fn alternatives(schema: &Value) -> Vec<&Value> {
    let list = schema.get("anyOf").or_else(|| schema.get("oneOf")).and_then(Value::as_array);
    list.into_iter().flatten().filter(|one| one["type"] != "null").collect()
}

/// Returns the schema's first type other than `null`, or `""` if it has none.
pub fn type_of(schema: &Value) -> &str {
    match &schema["type"] {
        Value::Array(types) => {
            types.iter().filter_map(Value::as_str).find(|name| *name != "null").unwrap_or("")
        }
        one => one.as_str().unwrap_or(""),
    }
}

/// The definition that a schema refers to, with its name.
pub fn definition<'s>(root: &'s Value, schema: &'s Value) -> Option<(&'s str, &'s Value)> {
    let name = schema.get("$ref")?.as_str()?.strip_prefix("#/$defs/")?;
    Some((name, &root["$defs"][name]))
}

/// The keys that an object must have.
pub fn required(schema: &Value) -> Vec<&str> {
    schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}

impl<'s> Writer<'s> {
    /// Generates a value that matches `schema`.
    pub fn value(&mut self, schema: &'s Value, place: WalkPosition<'s>) -> Value {
        if let Some((name, definition)) = definition(self.schema, schema) {
            return match self.known_definition(name, place) {
                Some(value) => value,
                None => self.plain(definition, WalkPosition { owner: name, ..place }),
            };
        }
        self.plain(schema, place)
    }

    /// Generates a value for a schema that is not a reference.
    fn plain(&mut self, schema: &'s Value, place: WalkPosition<'s>) -> Value {
        if let Some(value) = self.known_key(schema, place) {
            return value;
        }
        if let Some(value) = schema.get("const") {
            return value.clone();
        }
        if let Some(values) = schema["enum"].as_array() {
            return self.draw.one(values).clone();
        }
        let choices = alternatives(schema);
        if !choices.is_empty() {
            let chosen = self.pick(choices, place.owner);
            return self.value(chosen, place);
        }
        match type_of(schema) {
            "object" => self.object(schema, place),
            "array" => self.array(schema, place),
            "integer" => {
                let low = schema["minimum"].as_u64().unwrap_or(0).max(1);
                let high = schema["maximum"].as_u64().unwrap_or(u64::MAX).min(low + 3);
                json!(self.draw.between(low, high.max(low)))
            }
            "number" => json!(self.draw.between(1, 30) as f64 / 100.0),
            "boolean" => json!(self.draw.once_in(2)),
            "string" => json!(self.text(schema, place)),
            other => panic!("cannot generate type `{other}`: {schema} at {place:?}"),
        }
    }

    /// Picks an alternative, and prefers uncovered ones.
    pub fn pick(&mut self, mut choices: Vec<&'s Value>, owner: &str) -> &'s Value {
        if !self.draw.once_in(4) {
            let is_missing =
                |choice: &&Value| self.missing.contains(&format!("{owner}: {}", label(choice)));
            let missing: Vec<&'s Value> = choices.iter().copied().filter(is_missing).collect();
            if !missing.is_empty() {
                choices = missing;
            }
        }
        let at = self.draw.between(0, choices.len() as u64 - 1);
        choices[at as usize]
    }

    /// Decides randomly whether to write an optional key.
    pub fn is_wanted(&mut self, key: &str, place: WalkPosition<'_>) -> bool {
        // Comments are allowed everywhere and have no effect, so keep them rare.
        let rarity = if key == "$comment" { 12 } else { 3 };
        let is_missing = self.missing.contains(&format!("{}.{key}", place.owner));
        self.draw.once_in(rarity) || is_missing && self.draw.once_in(2)
    }

    /// Generates a string. If the schema has a pattern, picks an example from its description.
    fn text(&mut self, schema: &Value, place: WalkPosition<'_>) -> String {
        let Some(pattern) = schema["pattern"].as_str() else {
            return "some text".to_owned();
        };
        // An alternative without a description uses the description of its definition.
        let definition = &self.schema["$defs"][place.owner];
        let described =
            [schema, definition].into_iter().find_map(|place| place["description"].as_str());
        let description = described.unwrap_or_default();
        let shown: Vec<&str> = description.split('"').skip(1).step_by(2).collect();
        assert!(!shown.is_empty(), "{place:?}: no example of {pattern} in `{description}`");
        (*self.draw.one(&shown)).to_owned()
    }

    fn array(&mut self, schema: &'s Value, place: WalkPosition<'s>) -> Value {
        if let Some(items) = schema["prefixItems"].as_array() {
            let items: Vec<Value> = items.iter().map(|item| self.value(item, place)).collect();
            return Value::Array(sorted(items));
        }
        let low = schema["minItems"].as_u64().unwrap_or(1).max(1);
        let high = schema["maxItems"].as_u64().unwrap_or(u64::MAX).min(low + 2);
        let count = self.draw.between(low, high);
        let items = (0..count).map(|_| self.value(&schema["items"], place)).collect();
        Value::Array(distinct(sorted(items)))
    }

    /// Generates an object with all required keys and some optional ones.
    fn object(&mut self, schema: &'s Value, place: WalkPosition<'s>) -> Value {
        let Some(properties) = schema["properties"].as_object() else {
            return self.named_values(&schema["additionalProperties"], place);
        };
        let required = required(schema);
        let mut wanted: Vec<&'s str> = Vec::new();
        for key in properties.keys().map(String::as_str) {
            if required.contains(&key) || self.is_wanted(key, place) {
                wanted.push(key);
            }
        }
        self.choose(&mut wanted, properties, place);
        // Nested steps may use the names from `bind`, but the other keys must not.
        wanted.sort_by_key(|key| BINDING_LAST.iter().position(|last| last == key));
        let mut object = Map::new();
        for key in wanted {
            let value = if key == "$comment" {
                json!("a comment")
            } else {
                self.value(&properties[key], WalkPosition { key, ..place })
            };
            object.insert(key.to_owned(), value);
        }
        Value::Object(object)
    }

    /// Generates an object whose keys are names.
    fn named_values(&mut self, schema: &'s Value, place: WalkPosition<'s>) -> Value {
        let count = self.draw.between(1, 2);
        let mut object = Map::new();
        for _ in 0..count {
            let key = self.key_of_map(place);
            object.insert(key, self.value(schema, place));
        }
        if place.key == "bind" {
            self.bound.extend(object.keys().cloned());
        }
        Value::Object(object)
    }
}

/// Sorts a list of times or numbers in ascending order. Returns other lists unchanged.
fn sorted(mut items: Vec<Value>) -> Vec<Value> {
    let size = |item: &Value| match item {
        Value::String(text) => Nanos::parse(text).ok().map(|time| time.0 as f64),
        other => other.as_f64(),
    };
    if items.iter().all(|item| size(item).is_some()) {
        items.sort_by(|one, other| size(one).partial_cmp(&size(other)).expect("numbers"));
    }
    items
}

/// Removes duplicates from a list of names. Returns other lists unchanged.
pub fn distinct(items: Vec<Value>) -> Vec<Value> {
    let is_word = |item: &Value| item.as_str().is_some_and(|text| Nanos::parse(text).is_err());
    if !items.iter().all(is_word) {
        return items;
    }
    let mut kept: Vec<Value> = Vec::new();
    for item in items {
        if !kept.contains(&item) {
            kept.push(item);
        }
    }
    kept
}
