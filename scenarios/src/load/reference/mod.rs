//! Reference documentation of the scenario format. It is generated from the schema and the fault
//! declarations, so it always matches the parser.

mod pretty;
pub mod words;

use serde::Serialize;

pub use pretty::pretty;

use crate::format::{FaultKind, schema};
use words::{Field, SchemaDescriber};

/// The keys that all kinds of fault share.
pub const COMMON_KEYS: [&str; 6] = ["after", "at", "every", "name", "optional", "when"];

/// The documentation of one kind of fault.
#[derive(Clone, Debug, Serialize)]
pub struct FaultEntry {
    /// The fault's key in a scenario.
    pub name: String,
    /// A one-line summary.
    pub about: String,
    /// Further details, such as how the fields interact.
    pub details: String,
    /// The name of the affected [`Area`](crate::format::Area).
    pub area: &'static str,
    /// The real-world failure that the fault models.
    pub models: &'static str,
    /// An example, as JSON.
    pub example: &'static str,
    /// Other scenario fields that the example needs. May be empty.
    pub needs: &'static str,
    /// How the fault shows up in a run record.
    pub evidence: &'static str,
    /// The fields, without [`COMMON_KEYS`].
    pub fields: Vec<Field>,
    /// How `random` generates this kind. `None` if it cannot.
    pub random: Option<String>,
}

/// Every kind of fault, in the order of the format.
#[must_use]
pub fn faults() -> Vec<FaultEntry> {
    fault_entries(&SchemaDescriber { root: &schema(), link: None })
}

/// Like [`faults`], with the link style of `words`.
#[must_use]
pub fn fault_entries(words: &SchemaDescriber<'_>) -> Vec<FaultEntry> {
    let schema = words.root;
    let kinds = schema["$defs"]["Fault"]["oneOf"].as_array().into_iter().flatten();
    let random = schema["$defs"]["RandomKind"]["oneOf"].as_array().into_iter().flatten();
    let entries = kinds.filter_map(|kind| {
        let name = kind["required"][0].as_str()?;
        let inner = words.resolve(&kind["properties"][name]);
        let manual = FaultKind::from_key(name)?.manual()?;
        let mut fields = words.fields(inner);
        // Omit the common keys, except for `random`. It uses some of the same names with a
        // different meaning.
        if inner["properties"].get("at").is_some() {
            fields.retain(|field| !COMMON_KEYS.contains(&field.name.as_str()));
        }
        let random = random.clone().find(|random| random["const"] == name);
        Some(FaultEntry {
            name: name.to_owned(),
            about: words::one_line(&kind["description"]),
            details: words::one_line(&inner["description"]),
            area: manual.area.name(),
            models: manual.models,
            example: manual.example,
            needs: manual.needs,
            evidence: manual.evidence,
            fields,
            random: random.map(|random| words::one_line(&random["description"])),
        })
    });
    entries.collect()
}
