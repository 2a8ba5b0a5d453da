//! Warnings about jobs that miss the user's input files or commands.

use serde_json::Value;

use crate::error::{ErrorReport, Errors};
use crate::loaded::LoadedScenario;
use crate::names::suggest;
use crate::path::Path;

/// In workloads and in operations of scripts, this option selects input files by a name prefix.
const PREFIX_OPTION: &str = "input";

/// Warns of each `input` that matches no input file. A job without files is valid, but its empty
/// output proves nothing, and a typo is the likely cause. Also warns of a `map` that no job runs.
#[must_use]
pub fn input_warnings(loaded: &LoadedScenario) -> Vec<ErrorReport> {
    let LoadedScenario { document, scenario, .. } = loaded;
    let names: Vec<&str> =
        scenario.loaded_inputs.files.iter().map(|file| file.name.as_str()).collect();
    if names.is_empty() || scenario.template.is_some() {
        return Vec::new();
    }
    let mut prefixes = Vec::new();
    for field in ["workloads", "script"] {
        find_prefixes(&document.value()[field], &Path::root().key(field), &mut prefixes);
    }
    let mut warnings = Vec::new();
    for (path, prefix) in prefixes {
        if !names.iter().any(|name| name.starts_with(prefix)) {
            let message = format!("no input file has a name that starts with `{prefix}`");
            warnings.push(document.error(&path, message, suggest(prefix, names.iter().copied())));
        }
    }
    let written = document.value();
    let runs_commands = |field: &&str| written[field].to_string().contains(r#""run":"streaming""#);
    if written["params"]["map"].is_string() && !["workloads", "script"].iter().any(runs_commands) {
        let help = r#"give the job `"run": "streaming"`"#.to_owned();
        let path = Path::root().key("params").key("map");
        warnings.push(document.error(&path, "no job runs this command", Some(help)));
    }
    Errors::check(warnings).err().map(|warnings| warnings.reports()).unwrap_or_default()
}

fn find_prefixes<'a>(value: &'a Value, path: &Path, found: &mut Vec<(Path, &'a str)>) {
    match value {
        Value::String(prefix) if path.last_key() == Some(PREFIX_OPTION) => {
            found.push((path.clone(), prefix));
        }
        Value::Object(fields) => {
            for (key, field) in fields {
                find_prefixes(field, &path.key(key), found);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                find_prefixes(item, &path.index(index), found);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
