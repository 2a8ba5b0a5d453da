//! Replaces `preset` with its values, so that a failure file does not depend on them.

use serde_json::Value;

use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::Errors;
use crate::names::suggest;
use crate::path::Path;
use crate::set::{Setting, SettingOrigin};

/// The document must have no choices left. A protocol in a list need not have the preset.
pub(super) fn expand(document: &mut Document, catalog: &Catalog) -> Result<(), Errors> {
    let name = match &document.value["preset"] {
        Value::String(name) => name.clone(),
        // The decoder reports any other value.
        _ => return Ok(()),
    };
    let protocols = match &document.value["protocol"] {
        Value::Array(names) => names.clone(),
        name => vec![name.clone()],
    };
    let protocols: Vec<&str> = protocols.iter().filter_map(Value::as_str).collect();
    let mut known = Vec::new();
    for &protocol in &protocols {
        // Validation reports an unknown protocol.
        let Some(entry) = catalog.protocols.get(protocol) else { return Ok(()) };
        known.extend(entry.presets.iter().map(|preset| preset.name));
        if let Some(mut preset) = entry.presets.iter().find(|preset| preset.name == name).cloned() {
            if protocols.len() > 1 {
                preset = preset.inside(protocol);
            }
            fill(&mut document.value, "params", &preset.params);
            fill(&mut document.value, "network", &preset.network);
        }
    }
    if let Some(first) = protocols.first()
        && !known.contains(&name.as_str())
    {
        let help =
            suggest(&name, known).unwrap_or_else(|| "it has none, so use `params`".to_owned());
        let message = format!("`{first}` has no preset `{name}`");
        return Err(document.error(&Path::root().key("preset"), message, Some(help)).into());
    }
    document.value.as_object_mut().expect("a document is an object").remove("preset");
    Ok(())
}

/// Sets those of the `values` below a top-level field that the scenario leaves open.
fn fill(scenario: &mut Value, field: &str, values: &Value) {
    for (key, value) in values.as_object().into_iter().flatten() {
        let text = format!("{field}.{key}");
        let path = Path::parse(&text).expect("the keys of a preset are paths");
        let written = path.existing(scenario);
        let is_open = match written.find(scenario) {
            _ if written == path => false,
            Some(Value::Object(_)) => true,
            // Below the top level, `null` turns a group off.
            Some(Value::Null) => written.0.len() == 1,
            _ => false,
        };
        if is_open {
            let setting = Setting { path, value: value.clone(), text, origin: SettingOrigin::File };
            assert!(setting.apply(scenario).is_ok(), "a preset has no path into a list");
        }
    }
}
