//! Replaces `preset` with its values, so that a failure file does not depend on them.

use seedbed_interface::Preset;
use serde_json::Value;

use crate::catalog::Catalog;
use crate::document::Document;
use crate::error::{Error, Errors};
use crate::names::suggest;
use crate::path::Path;
use crate::set::Setting;

pub(super) fn expand(document: &mut Document, catalog: &Catalog) -> Result<(), Errors> {
    if document.value["preset"].is_null() {
        return Ok(());
    }
    let protocols = match &document.value["protocol"] {
        Value::Array(names) => names.clone(),
        name => vec![name.clone()],
    };
    for protocol in protocols.iter().map(|name| name.as_str().unwrap_or_default()) {
        let mut preset = find(document, catalog, protocol)?.clone();
        if protocols.len() > 1 {
            preset = preset.inside(protocol);
        }
        fill(&mut document.value, "params", &preset.params);
        fill(&mut document.value, "network", &preset.network);
    }
    document.value.as_object_mut().expect("a document is an object").remove("preset");
    Ok(())
}

fn find<'c>(
    document: &Document,
    catalog: &'c Catalog,
    protocol: &str,
) -> Result<&'c Preset, Error> {
    let Some(entry) = catalog.protocols.get(protocol) else {
        let (message, help) = catalog.unknown_protocol(protocol);
        return Err(document.error(&Path::root().key("protocol"), message, Some(help)));
    };
    let written = &document.value["preset"];
    let name = written.as_str().map_or_else(|| written.to_string(), str::to_owned);
    entry.presets.iter().find(|preset| preset.name == name).ok_or_else(|| {
        let help = suggest(&name, entry.presets.iter().map(|preset| preset.name));
        let help = help.unwrap_or_else(|| "it has no presets, so use `params`".to_owned());
        let message = format!("`{protocol}` has no preset `{name}`");
        document.error(&Path::root().key("preset"), message, Some(help))
    })
}

/// Sets those of the `values` below a top-level field that the scenario leaves open.
fn fill(scenario: &mut Value, field: &str, values: &Value) {
    for (key, value) in values.as_object().into_iter().flatten() {
        let text = format!("{field}.{key}");
        let path = Path::parse(&text).expect("the keys of a preset are paths");
        let written = path.existing(scenario);
        let is_open = match written.find(scenario) {
            _ if written == path => false,
            // A choice such as `$one_of` stands for its whole group of options.
            Some(Value::Object(group)) => !group.keys().any(|key| key.starts_with('$')),
            // Below the top level, `null` turns a group off.
            Some(Value::Null) => written.0.len() == 1,
            _ => false,
        };
        if is_open {
            let setting = Setting { path, value: value.clone(), text };
            assert!(setting.apply(scenario).is_ok(), "a preset has no path into a list");
        }
    }
}
