//! Describes JSON schemas in English.

use serde::Serialize;
use serde_json::Value;

/// The documentation of one field of an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Field {
    /// The key.
    pub name: String,
    /// The type of the value.
    #[serde(rename = "type")]
    pub sort: String,
    /// Whether the field is required.
    #[serde(rename = "required")]
    pub is_required: bool,
    /// The default value as JSON, if there is one.
    pub default: Option<String>,
    /// A one-line description.
    pub about: String,
}

/// Describes the parts of one schema.
#[derive(Debug)]
pub struct SchemaDescriber<'s> {
    /// The schema.
    pub root: &'s Value,
    /// Formats a link to a named definition. `None` for plain text.
    pub link: Option<fn(&str) -> String>,
}

/// User-facing names of types whose Rust name would be unclear.
const NAMES: &[(&str, &str)] = &[
    ("Nanos", "duration"),
    ("SignedNanos", "signed duration"),
    ("Targets", "hosts"),
    ("EveryObject", "repetition"),
    ("Every", "period"),
];

impl<'s> SchemaDescriber<'s> {
    /// Follows the schema's `$ref`, if it has one.
    pub fn resolve(&self, schema: &'s Value) -> &'s Value {
        match definition_name(schema) {
            Some(name) => &self.root["$defs"][name],
            None => schema,
        }
    }

    /// The fields of an object, required ones first.
    pub fn fields(&self, schema: &'s Value) -> Vec<Field> {
        let required: Vec<&str> =
            schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        let properties = schema["properties"].as_object().into_iter().flatten();
        // The fields that only seedbed writes have a page of their own.
        let properties =
            properties.filter(|(key, field)| *key != "$comment" && field["written_by"].is_null());
        let mut fields: Vec<Field> = properties
            .map(|(key, schema)| Field {
                name: key.clone(),
                sort: self.sort(schema),
                is_required: required.contains(&key.as_str()),
                default: schema
                    .get("default")
                    .filter(|value| is_worth_saying(value))
                    .map(Value::to_string),
                about: self.about(schema) + &range_sentence(schema),
            })
            .collect();
        fields.sort_by_key(|field| !field.is_required);
        fields
    }

    /// The description of a field, or else of its type.
    fn about(&self, schema: &'s Value) -> String {
        let own = one_line(&schema["description"]);
        if own.is_empty() { one_line(&self.resolve(schema)["description"]) } else { own }
    }

    /// Describes the type that a schema accepts.
    pub fn sort(&self, schema: &'s Value) -> String {
        if let Some(name) = definition_name(schema) {
            return self.sort_of_definition(name);
        }
        let choices = choices(schema);
        if !choices.is_empty() {
            return join(&choices.iter().map(|choice| self.sort(choice)).collect::<Vec<_>>());
        }
        if let Some(value) = schema.get("const") {
            return format!("`{value}`");
        }
        if let Some(values) = schema["enum"].as_array() {
            return join(&values.iter().map(|value| format!("`{value}`")).collect::<Vec<_>>());
        }
        match type_name(schema) {
            "array" => self.sort_of_list(schema),
            "object" => self.sort_of_object(schema),
            "integer" => "whole number".to_owned(),
            "boolean" => "`true` or `false`".to_owned(),
            "string" => "text".to_owned(),
            "" => "anything".to_owned(),
            other => other.to_owned(),
        }
    }

    fn sort_of_definition(&self, name: &str) -> String {
        match self.link {
            Some(link) => link(name),
            None => {
                self.words_of(&self.root["$defs"][name]).unwrap_or_else(|| definition_words(name))
            }
        }
    }

    /// The allowed strings, if the definition is an enumeration.
    fn words_of(&self, definition: &'s Value) -> Option<String> {
        let choices = choices(definition);
        let words = choices.iter().map(|choice| choice["const"].as_str().map(str::to_owned));
        let words: Vec<String> = words.collect::<Option<Vec<String>>>()?;
        (!words.is_empty()).then(|| join(&words))
    }

    fn sort_of_list(&self, schema: &'s Value) -> String {
        if let Some(items) = schema["prefixItems"].as_array() {
            let words: Vec<String> = items.iter().map(|item| self.sort(item)).collect();
            let alike = words.windows(2).all(|pair| pair[0] == pair[1]);
            return match words.as_slice() {
                [one, _] if alike => format!("list of two: {one}"),
                many => format!("list: {}", many.join(", ")),
            };
        }
        let item = self.sort(&schema["items"]);
        let (least, most) = (schema["minItems"].as_u64(), schema["maxItems"].as_u64());
        match (least, most) {
            (Some(2), Some(2)) => format!("list of two: {item}"),
            _ => format!("list of {item}"),
        }
    }

    fn sort_of_object(&self, schema: &'s Value) -> String {
        let properties = schema["properties"].as_object();
        let inner = properties.and_then(|fields| fields.iter().find(|(key, _)| *key != "$comment"));
        match (inner, schema["required"].as_array().map(Vec::as_slice)) {
            (Some((key, inner)), Some([only])) if only == key => {
                format!("`{{\"{key}\": ..}}` with {}", self.sort(inner))
            }
            _ if schema["additionalProperties"].is_object() => {
                format!("object from name to {}", self.sort(&schema["additionalProperties"]))
            }
            _ => {
                let keys = properties.into_iter().flatten().map(|(key, _)| format!("`{key}`"));
                let keys: Vec<String> = keys.filter(|key| key != "`$comment`").collect();
                let with = if keys.is_empty() { "" } else { " with " };
                format!("object{with}{}", keys.join(", "))
            }
        }
    }
}

/// Describes the valid ranges of a schema in a sentence with a leading space. Returns an empty
/// string if there are no ranges.
pub fn range_sentence(schema: &Value) -> String {
    let range = |which: &str| Some(schema["range"][which].as_str()?.replace("..", " to "));
    match range("valid").zip(range("usual")) {
        Some((valid, usual)) if valid == usual => format!(" Valid: {valid}."),
        Some((valid, usual)) => format!(" Valid: {valid}; usual: {usual}."),
        None => String::new(),
    }
}

/// The options of a protocol or workload with their schemas, in the order of their declaration.
#[must_use]
pub fn options_in_order(schema: &Value) -> Vec<(&String, &Value)> {
    let mut options = Vec::from_iter(schema["properties"].as_object().into_iter().flatten());
    options.sort_by_key(|(_, option)| option["position"].as_u64());
    options
}

/// A line for each option of a protocol or workload, nested ones included.
pub fn option_lines(prefix: &str, schema: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    for (key, option) in options_in_order(schema) {
        let default = option.get("default").filter(|value| {
            !value.is_null() && value.as_object().is_none_or(|fields| fields.len() < 2)
        });
        let default = default.map(|value| format!(" (default {value})")).unwrap_or_default();
        let about = one_line(&option["description"]) + &range_sentence(option);
        lines.push(format!("{prefix}{key}{default}: {}", about.trim()));
        lines.extend(option_lines(&format!("{prefix}{key}."), option));
    }
    lines
}

/// The name of the definition that a schema refers to.
pub fn definition_name(schema: &Value) -> Option<&str> {
    schema.get("$ref")?.as_str()?.strip_prefix("#/$defs/")
}

/// The alternatives of a schema, except `null`, which is equivalent to an absent field.
pub fn choices(schema: &Value) -> Vec<&Value> {
    let list = schema.get("anyOf").or_else(|| schema.get("oneOf")).and_then(Value::as_array);
    list.into_iter().flatten().filter(|one| one["type"] != "null").collect()
}

fn type_name(schema: &Value) -> &str {
    match &schema["type"] {
        Value::Array(types) => {
            types.iter().filter_map(Value::as_str).find(|name| *name != "null").unwrap_or("")
        }
        one => one.as_str().unwrap_or(""),
    }
}

fn is_worth_saying(default: &Value) -> bool {
    !default.is_null() && *default != serde_json::json!({}) && *default != serde_json::json!([])
}

/// The user-facing name of a type: `CrashLoss` becomes "crash loss".
pub fn definition_words(name: &str) -> String {
    if let Some((_, words)) = NAMES.iter().find(|(known, _)| *known == name) {
        return (*words).to_owned();
    }
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !words.is_empty() {
            words.push(' ');
        }
        words.extend(letter.to_lowercase());
    }
    words
}

/// A description on one line, without the brackets of intra-doc links.
pub fn one_line(description: &Value) -> String {
    let text = description.as_str().unwrap_or_default();
    let line = text.split_whitespace().collect::<Vec<&str>>().join(" ");
    line.replace("[`", "`").replace("`]", "`")
}

/// Joins words as "a, b or c".
fn join(words: &[String]) -> String {
    match words {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} or {last}", first.join(", ")),
    }
}
