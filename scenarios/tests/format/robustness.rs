//! The loader never panics, and reports a typo in any key at the right location.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use proptest::prelude::*;
use seedbed_extent::{extent, sample};
use seedbed_scenarios::format::{Catalog, Errors, LoadedScenario, Path, Segment, load, load_text};
use serde_json::Value;

use crate::format::catalog::standard;
use crate::format::loading::sample_path;

fn sample_text() -> String {
    std::fs::read_to_string(sample_path()).expect("the sample exists")
}

/// Loads bytes under the sample's path, so that `extends` resolves.
fn load_bytes(bytes: &[u8]) -> Result<LoadedScenario, Errors> {
    load_text(&sample_path(), &String::from_utf8_lossy(bytes), &[], standard())
}

/// Renders every error for a terminal, and checks that the output includes the message.
fn render(result: Result<LoadedScenario, Errors>) {
    let Err(errors) = result else { return };
    assert!(!errors.list().is_empty());
    for error in errors.list() {
        let report = error.report();
        assert!(!report.message.is_empty());
        assert!(report.line.is_none_or(|line| line >= 1));
        // Long messages are wrapped.
        let (rendered, first) = (error.render(false), error.message().split(' ').next());
        assert!(rendered.contains(first.unwrap_or_default()), "{rendered}");
    }
}

fn config() -> ProptestConfig {
    ProptestConfig {
        cases: extent(24, 256),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

/// Every path of a value, lists and objects included.
fn paths(value: &Value, path: &Path, found: &mut Vec<Path>) {
    found.push(path.clone());
    match value {
        Value::Object(fields) => {
            for (key, inner) in fields.iter() {
                paths(inner, &path.key(key), found);
            }
        }
        Value::Array(items) => {
            for (at, inner) in items.iter().enumerate() {
                paths(inner, &path.index(at), found);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Boundary values, and values that only some fields accept.
const EDGE_VALUES: &[&str] = &[
    "null",
    "true",
    "0",
    "-1",
    "1.5",
    "1e308",
    "18446744073709551615",
    "\"\"",
    "\"0\"",
    "\"5s\"",
    "\"n1\"",
    "\"n4294967295\"",
    "\"$x+4294967295\"",
    "\"5%\"",
    "\"18446744073709551615ns\"",
    "[]",
    "[\"1s\"]",
    "[\"n1\", \"n1\"]",
    "[[], []]",
    "[0, 0]",
    "{}",
    "{\"a\": 1}",
    "{\"a\": 1, \"b\": 2}",
    "{\"heal\": {}}",
    "{\"wait\": \"1s\"}",
    "4294967295",
];

proptest! {
    #![proptest_config(config())]

    #[test]
    fn changed_bytes_never_panic(
        changes in prop::collection::vec((any::<u16>(), any::<u8>()), 1..4),
    ) {
        let mut bytes = sample_text().into_bytes();
        for (place, byte) in changes {
            let place = usize::from(place) % bytes.len();
            bytes[place] = byte;
        }
        render(load_bytes(&bytes));
    }

    #[test]
    fn replaced_values_never_panic(
        changes in prop::collection::vec((any::<u16>(), 0..EDGE_VALUES.len()), 1..4),
    ) {
        let mut scenario: Value = serde_json::from_str(&sample_text()).expect("the sample is JSON");
        for (place, choice) in changes {
            let mut found = Vec::new();
            paths(&scenario, &Path::root(), &mut found);
            let path = &found[usize::from(place) % found.len()];
            let target = path.0.iter().fold(&mut scenario, |value, segment| match segment {
                Segment::Key(key) => &mut value[key],
                Segment::Index(index) => &mut value[*index],
            });
            *target = serde_json::from_str(EDGE_VALUES[choice]).expect("these are JSON");
        }
        render(load_bytes(scenario.to_string().as_bytes()));
    }

    #[test]
    fn truncated_files_never_panic(place: u16) {
        let bytes = sample_text().into_bytes();
        let place = usize::from(place) % bytes.len();
        render(load_bytes(&bytes[..place]));
    }

    #[test]
    fn duplicated_fragments_never_panic(from: u16, to: u16, length in 1_usize..40) {
        let mut bytes = sample_text().into_bytes();
        let (from, to) = (usize::from(from) % bytes.len(), usize::from(to) % bytes.len());
        let piece: Vec<u8> = bytes[from..(from + length).min(bytes.len())].to_vec();
        bytes.splice(to..to, piece);
        render(load_bytes(&bytes));
    }

    #[test]
    fn random_overrides_never_panic(text in "[a-z\\[\\]\"=.0-9{}]{0,24}") {
        render(load(&sample_path(), &[text], standard()));
    }
}

/// A JSON key and its location.
struct Key {
    offset: usize,
    line: usize,
    name: String,
}

/// Finds all keys in a JSON text by searching for `":`.
fn keys(text: &str) -> Vec<Key> {
    let mut found = Vec::new();
    for (line, line_text) in text.lines().enumerate() {
        let line_start = line_text.as_ptr() as usize - text.as_ptr() as usize;
        let pieces: Vec<(usize, &str)> = line_text.match_indices("\":").collect();
        for (end, _) in pieces {
            let start = line_text[..end].rfind('"').expect("a key has an opening quote") + 1;
            let name = line_text[start..end].to_owned();
            // An escaped quote is part of a string, such as a comment that quotes a setting.
            if name.ends_with('\\') {
                continue;
            }
            found.push(Key { offset: line_start + start, line: line + 1, name });
        }
    }
    found
}

/// Collects the keys that the typo tests skip: user-defined names, `$comment` and `$schema`.
fn free_names(scenario: &Value, found: &mut BTreeSet<String>) {
    found.extend(["$comment", "$schema"].map(str::to_owned));
    match scenario {
        Value::Object(fields) => {
            for (key, inner) in fields {
                // The service defines the keys of `op`, and `hidden` accepts any word. A result
                // with siblings has the keys of the store.
                if ["zones", "bind", "op", "hidden", "all-siblings"].contains(&key.as_str()) {
                    found.extend(inner.as_object().into_iter().flatten().map(|(k, _)| k.clone()));
                }
                free_names(inner, found);
            }
        }
        Value::Array(items) => items.iter().for_each(|inner| free_names(inner, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Changes one letter of a key. The error must name the misspelled key and its line, and the help
/// must suggest a correction. Returns a description of the problem otherwise.
fn misspell(
    path: &std::path::Path,
    text: &str,
    key: &Key,
    position: usize,
    catalog: &Catalog,
) -> Option<String> {
    let mut bytes = text.to_owned().into_bytes();
    let place = key.offset + position;
    bytes[place] = if bytes[place] == b'z' { b'y' } else { b'z' };
    let changed = String::from_utf8_lossy(&bytes);
    let wrong = &changed[key.offset..key.offset + key.name.len()];
    let what = format!("{}:{}: `{wrong}` for `{}`", path.display(), key.line, key.name);
    let errors = match load_text(path, &changed, &[], catalog) {
        Ok(_) => return Some(format!("{what} was accepted")),
        Err(errors) => errors.reports(),
    };
    let named = errors.iter().any(|error| {
        error.line == Some(key.line)
            && error.path.ends_with(wrong)
            && error.message.contains(&format!("`{wrong}`"))
    });
    // Several names may be equally close: `zodes` could mean `nodes` or `zones`.
    let is_as_near = |name: &str| {
        let letters = || name.bytes().zip(wrong.bytes());
        name.len() == wrong.len() && letters().filter(|(a, b)| a != b).count() == 1
    };
    let helped = errors.iter().any(|error| {
        error.help.as_ref().is_some_and(|help| help.split('`').skip(1).step_by(2).any(is_as_near))
    });
    (!named || !helped).then(|| format!("{what}: named {named}, helped {helped}: {errors:#?}"))
}

#[test]
fn a_typo_in_any_key_of_the_sample_is_reported() {
    let text = sample_text();
    let (path, catalog) = (sample_path(), standard());
    // `append` is defined by the service, not by the format.
    let mut free = BTreeSet::from(["append".to_owned()]);
    free_names(&serde_json::from_str(&text).expect("the sample is JSON"), &mut free);
    let keys: Vec<Key> = keys(&text).into_iter().filter(|key| !free.contains(&key.name)).collect();
    for (turn, key) in sample(keys.iter().enumerate(), 5) {
        let trouble = misspell(&path, &text, key, turn % key.name.len(), catalog);
        assert!(trouble.is_none(), "{}", trouble.unwrap_or_default());
    }
    assert!(keys.len() > 100, "only {} keys were tried", keys.len());
}

/// Misspells one letter in each occurrence of a key. The test changes a given letter of a key at
/// most twice in the whole library.
#[test]
fn a_typo_in_a_library_scenario_is_reported() {
    let catalog = standard();
    let mut pending = vec![PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/library"))];
    let mut turn: BTreeMap<String, usize> = BTreeMap::new();
    let (mut files, mut tried, mut wrong) = (0, 0, Vec::new());
    while let Some(path) = pending.pop() {
        if path.is_dir() {
            let entries = std::fs::read_dir(&path).expect("a readable folder");
            let mut inside: Vec<PathBuf> =
                entries.map(|entry| entry.expect("a readable entry").path()).collect();
            inside.sort();
            pending.extend(inside);
            continue;
        }
        let is_json = path.extension().is_some_and(|extension| extension == "json");
        // A file that only others extend does not load alone.
        let is_listed = seedbed_scenarios::load::library::is_listed(&path);
        if !is_json || !is_listed {
            continue;
        }
        let text = std::fs::read_to_string(&path).expect("a readable scenario");
        // The keys of a study include whole paths. The tests of the commands misspell those.
        if text.contains("\"plots\":") {
            continue;
        }
        let mut free = BTreeSet::new();
        free_names(&serde_json::from_str(&text).expect("the library is JSON"), &mut free);
        // A misspelled choice gets a list of all three in place of a suggestion.
        free.extend(["$one_of", "$some_of", "$between"].map(str::to_owned));
        for key in keys(&text).into_iter().filter(|key| !free.contains(&key.name)) {
            let turn = turn.entry(key.name.clone()).or_default();
            if *turn == extent(1, 2 * key.name.len()) {
                continue;
            }
            wrong.extend(misspell(&path, &text, &key, *turn % key.name.len(), catalog));
            *turn += 1;
            tried += 1;
        }
        files += 1;
    }
    assert!(wrong.is_empty(), "{} of {tried}: {}", wrong.len(), wrong.join("\n"));
    assert!(
        files > 30 && tried > extent(200, 500),
        "only {tried} keys of {files} files were tried"
    );
}

#[test]
fn deep_nesting_does_not_overflow_the_stack() {
    let deep = format!("{}{}", "[".repeat(100_000), "]".repeat(100_000));
    render(load_text(std::path::Path::new("deep.json"), &deep, &[], standard()));
    let steps = format!("{}{}", r#"{"repeat":{"times":1,"steps":["#.repeat(40), "]}}".repeat(40));
    let text = format!(
        r#"{{"format_version":2,"name":"x","protocol":"raft","nodes":3,"script":[{steps}]}}"#
    );
    render(load_text(std::path::Path::new("deep.json"), &text, &[], standard()));
}
