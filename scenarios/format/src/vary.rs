//! The fields `vary` and `variants`, which give a sweep its grid.

use seedbed_sim::VecMap;
use serde::de::{MapAccess, SeqAccess};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::skip_serializing_none;

use crate::notation::{Notations, deserialize_by_notations, is_default, read_list};
use crate::path::Path;
use crate::schema::derive::*;

/// The path under which a sweep varies the labels of `variants`, as in `--set variant=Raft`.
pub const VARIANT: &str = "variant";

/// The fields that describe a sweep and its plots. Loading removes them.
pub(crate) const SWEEP_FIELDS: [&str; 3] = ["vary", "variants", "plots"];

/// The pass criteria, which must be equal at all points.
const CRITERIA_FIELDS: [&str; 5] = ["name", "seeds", "expect", "sometimes", "measures"];

/// One of the protocols or configurations that a sweep compares.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Variant {
    /// Its name in tables and plots.
    pub label: String,
    /// The fields in which it differs from the scenario, by path, as with `--set`. If one path
    /// lies inside another, the inner one wins.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "BTreeMap<String, Value>")]
    pub set: VecMap<String, Value>,
}

/// A field that is varied.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VariedField {
    /// Its path in the scenario: `params.election_timeout`.
    pub path: String,
    /// Its values, in the order in which tables and legends show them.
    pub values: Vec<Value>,
    /// The label of each value. Defaults to the value itself.
    #[serde(default, skip_serializing_if = "is_default")]
    pub labels: Vec<String>,
    /// The title of its axis and its column. Defaults to the path in words.
    pub title: Option<String>,
}

impl VariedField {
    /// A field without labels and title.
    #[must_use]
    pub fn new(path: &str, values: Vec<Value>) -> VariedField {
        VariedField { path: path.trim().to_owned(), values, ..VariedField::default() }
    }

    /// The label that the field gives to one of its values.
    #[must_use]
    pub fn label_of(&self, value: &Value) -> Option<&String> {
        self.labels.get(self.values.iter().position(|own| own == value)?)
    }

    /// Checks the field, and returns its parsed path.
    ///
    /// # Errors
    /// Fails if the field cannot be varied, or if the list is empty or has duplicates.
    pub fn check(&self) -> Result<Path, String> {
        let VariedField { path, values, labels, .. } = self;
        let parsed = Path::parse(path)?;
        if parsed.is_in_any(&CRITERIA_FIELDS) || parsed.is_in_any(&SWEEP_FIELDS) {
            return Err(format!("`{path}` cannot be varied: all points must share it"));
        }
        if values.is_empty() {
            return Err(format!("`{path}` has no values"));
        }
        for (index, value) in values.iter().enumerate() {
            if values[..index].contains(value) {
                return Err(format!("{value} is listed twice"));
            }
        }
        if !labels.is_empty() && labels.len() != values.len() {
            let count = values.len();
            return Err(format!("`labels` must have one entry per value: expected {count}"));
        }
        Ok(parsed)
    }
}

/// The value of `vary`.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct VariedFields(pub Vec<VariedField>);

impl Notations for VariedFields {
    const EXPECTED: &str = "an object that maps paths to lists of values";

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        read_list(list).map(VariedFields)
    }

    fn from_object<'de, A: MapAccess<'de>>(mut object: A) -> Result<Self, A::Error> {
        let mut fields = Vec::new();
        while let Some((path, values)) = object.next_entry()? {
            fields.push(VariedField { path, values, ..VariedField::default() });
        }
        Ok(VariedFields(fields))
    }
}

deserialize_by_notations!(VariedFields);

#[cfg(test)]
impl JsonSchema for VariedFields {
    fn schema_name() -> Cow<'static, str> {
        "VariedFields".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "An object that maps paths to lists of values, or a list of fields. \
                            The first field is the x axis, and the others make the series.",
            "anyOf": [
                {
                    "type": "object",
                    "properties": { "$comment": {} },
                    "additionalProperties": { "type": "array" },
                },
                { "type": "array", "items": generator.subschema_for::<VariedField>() },
            ],
        })
    }
}

/// A varied field of a file: its variants, or an entry of its `vary`.
#[derive(Clone, Debug)]
pub struct WrittenField {
    /// The field.
    pub field: VariedField,
    /// The place of its list of values in the file.
    pub place: Path,
    /// The parsed path of the field.
    pub(crate) target: Path,
}

/// Whether this value of a field is, or contains, the path of some input files.
pub(crate) fn names_files(target: &Path, value: &Value) -> bool {
    let is_path = target.last_key() == Some("files") && value.is_string();
    target.is_in_any(&["inputs"]) && (is_path || value.to_string().contains(r#""files":""#))
}
