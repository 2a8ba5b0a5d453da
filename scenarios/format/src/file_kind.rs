//! Tells what a file is, so that an error can lead to the right command without showing secrets.

use std::io::Read;
use std::path::Path;

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::comments::without_comments;
use crate::files::open_regular;
use crate::heading::StoredKind;
use crate::names::nearest;
use crate::schema::{self, SCENARIO};

/// A kind of file that seedbed reads or writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// A scenario, or a part of one.
    Scenario,
    /// A failure file.
    Failure,
    /// The trace of a failed test.
    Trace,
    /// `results.jsonl` or `summary.json` of a sweep.
    Results,
    /// A history of client operations.
    History,
    /// A Compose file.
    Compose,
    /// Any other YAML.
    Yaml,
    /// Variables for a Compose file, such as `.env`.
    Variables,
    /// Any other JSON.
    Other,
}

impl FileKind {
    /// Detects the kind of a file from its first JSON value, or else from its name. Returns `None`
    /// if neither shows it.
    #[must_use]
    pub fn of_file(path: &Path) -> Option<FileKind> {
        let mut start = Vec::new();
        open_regular(path).ok()?.take(1 << 24).read_to_end(&mut start).ok()?;
        FileKind::of_content(path, &start)
    }

    /// Like [`FileKind::of_file`], for a file that has been read.
    #[must_use]
    pub fn of_content(path: &Path, bytes: &[u8]) -> Option<FileKind> {
        // The reader of the right kind reports any bytes that are not text.
        let text = seedbed_text::decode(bytes).unwrap_or_else(|error| error.text.into());
        FileKind::of_json(&text).or_else(|| FileKind::of_name(path, &text))
    }

    fn of_name(path: &Path, text: &str) -> Option<FileKind> {
        let name = path.file_name()?.to_string_lossy().to_lowercase();
        if name.ends_with(".yaml") || name.ends_with(".yml") {
            let is_main_key =
                |line: &str| line.starts_with("services:") || line.starts_with("include:");
            return Some(if text.lines().any(is_main_key) {
                FileKind::Compose
            } else {
                FileKind::Yaml
            });
        }
        (name.ends_with(".env") || name.starts_with(".env.")).then_some(FileKind::Variables)
    }

    fn of_json(text: &str) -> Option<FileKind> {
        if text.trim_start_matches(['[', '(', ' ', '\r', '\n']).starts_with("{:") {
            return Some(FileKind::History);
        }
        let first_line = |_| serde_json::from_str(text.lines().next().unwrap_or_default());
        let commented = |_| serde_json::from_str(&without_comments(text));
        let value: Value =
            serde_json::from_str(text).or_else(first_line).or_else(commented).ok()?;
        let kind = value.get(0).unwrap_or(&value).as_object().map_or(FileKind::Other, FileKind::of);
        // Only a history can be a list.
        Some(if value.is_array() && kind != FileKind::History { FileKind::Other } else { kind })
    }

    fn of(fields: &Map<String, Value>) -> FileKind {
        let stated = fields.get("kind").filter(|_| fields.contains_key("format_version"));
        match stated.and_then(|kind| StoredKind::deserialize(kind).ok()) {
            Some(StoredKind::Scenario) => FileKind::Scenario,
            Some(StoredKind::Failure) => FileKind::Failure,
            Some(StoredKind::Trace) => FileKind::Trace,
            Some(StoredKind::Results | StoredKind::Summary) => FileKind::Results,
            Some(StoredKind::Run | StoredKind::ShrunkRun | StoredKind::Marks) => FileKind::Other,
            None => FileKind::of_keys(fields),
        }
    }

    fn of_keys(fields: &Map<String, Value>) -> FileKind {
        let has = |keys: &[&str]| keys.iter().all(|key| fields.contains_key(*key));
        let is_telling = |key: &str| {
            !["name", "about", "$schema", "kind", "format_version"].contains(&key) && has(&[key])
        };
        if has(&["scenario", "digest", "checkpoints"]) {
            FileKind::Failure
        } else if has(&["seedbed_trace"]) {
            FileKind::Trace
        } else if has(&["scenarios", "grid"]) || has(&["signatures", "as_expected"]) {
            FileKind::Results
        } else if has(&["verdict", "digest"]) || has(&["compilerOptions"]) {
            FileKind::Other
        } else if has(&["type", "f"]) || has(&["process"]) {
            FileKind::History
        } else if fields.get("services").is_some_and(Value::is_object) && !has(&["protocol"]) {
            FileKind::Compose
        } else if schema::keys(&SCENARIO).any(is_telling)
            || (has(&["name"]) && (has(&["format_version"]) || has(&["about"])))
        {
            FileKind::Scenario
        } else {
            FileKind::Other
        }
    }
}

/// Whether a text is clearly a scenario, even an invalid one. Errors quote only such
/// texts, because other files may contain secrets.
pub(super) fn may_be_quoted(text: &str) -> bool {
    let text = without_comments(text);
    let Ok(Value::Object(fields)) = serde_json::from_str(&text) else {
        let compact: String = text.split_whitespace().collect();
        let marks = [r#""format_version":1"#, r#""format_version":2"#, "scenario.schema.json"];
        let is_marked = marks.iter().any(|mark| compact.contains(mark));
        let has = |key: &str| compact.contains(&format!("\"{key}\":"));
        return compact.starts_with('{') && (is_marked || has_main_keys(&has));
    };
    is_clearly_scenario(&fields)
}

/// Like [`may_be_quoted`], for a file that is valid JSON.
pub(super) fn is_clearly_scenario(fields: &Map<String, Value>) -> bool {
    let keys: Vec<&str> = schema::keys(&SCENARIO).chain(["$comment"]).collect();
    let is_foreign = |key: &&String| {
        !keys.contains(&key.as_str()) && nearest(key, keys.iter().copied()).is_none()
    };
    let foreign = fields.keys().filter(is_foreign).count();
    let has = |key: &str| fields.contains_key(key);
    let base = fields.get("extends").and_then(Value::as_str);
    let extends_library = base.is_some_and(|base| base.starts_with("builtin:"));
    match fields.get("format_version") {
        Some(Value::Number(_)) if fields.get("kind").is_some_and(|kind| *kind == "scenario") => {
            true
        }
        Some(Value::Number(_)) => foreign * 2 < fields.len(),
        _ if has_main_keys(&has) || extends_library => foreign * 2 < fields.len(),
        _ => {
            foreign == 0
                && ["extends", "protocol", "faults", "vary", "variants"].into_iter().any(has)
        }
    }
}

/// Whether a file has the keys of the shortest scenarios.
fn has_main_keys(has: &dyn Fn(&str) -> bool) -> bool {
    let is_varied = has("vary") || has("variants");
    (has("protocol") && (has("workloads") || has("faults") || is_varied))
        || (has("extends") && is_varied)
}
