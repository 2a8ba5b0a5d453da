//! Finds the decoding errors of a value, each with a path and a suggested fix.

use seedbed_interface::schema::{Descent, walk};
use seedbed_interface::{DecodeError, DecodeErrorKind, ranges};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::names::{list_names, nearest, suggest};
use super::path::{Path, Segment};

/// An error at a JSON path, before its source location is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The path of the invalid key or value.
    pub path: Path,
    /// Whether the key at the path is wrong, rather than its value.
    pub in_key: bool,
    /// The error message.
    pub message: String,
    /// A suggested fix.
    pub help: Option<String>,
    /// Present if the key is unknown. The user may then have meant a field somewhere else.
    pub unknown_key: Option<UnknownKey>,
}

/// What the object with an unknown key can say about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownKey {
    /// The key of that object which is spelt almost alike, if there is one.
    pub similar: Option<String>,
}

impl Problem {
    /// An invalid value.
    pub fn value(path: &Path, message: impl Into<String>) -> Problem {
        Problem {
            path: path.clone(),
            in_key: false,
            message: message.into(),
            help: None,
            unknown_key: None,
        }
    }

    /// An invalid key.
    pub fn key(path: &Path, message: impl Into<String>) -> Problem {
        Problem { in_key: true, ..Problem::value(path, message) }
    }

    /// Adds a suggested fix.
    #[must_use]
    pub fn help(mut self, help: impl Into<Option<String>>) -> Problem {
        self.help = help.into();
        self
    }
}

/// The maximum number of decoding errors reported per file.
const PROBLEMS_MAX: usize = 20;

/// Decodes a value and checks the ranges in its schema, or returns its errors.
pub(super) fn decode<T: DeserializeOwned>(
    value: &Value,
    schema: &Value,
) -> Result<T, Vec<Problem>> {
    let decoded = seedbed_interface::decode::<T>(value).ok();
    let mut problems = match decoded {
        Some(_) => Vec::new(),
        None => find_problems(value, schema, &|value| seedbed_interface::decode::<T>(value).err()),
    };
    for (path, message) in ranges::invalid(value, schema).into_iter().take(PROBLEMS_MAX) {
        // The items of a pair of the wrong length may be in each other's place.
        let is_item = matches!(path.0.last(), Some(Segment::Index(_)));
        let is_covered = |problem: &Problem| {
            path.holds(&problem.path) || (is_item && problem.path == path.parent())
        };
        if !problems.iter().any(is_covered) {
            problems.push(Problem::value(&path, message));
        }
    }
    problems.truncate(PROBLEMS_MAX);
    decoded.filter(|_| problems.is_empty()).ok_or(problems)
}

/// Finds the errors that `read` has with a value. `schema` is `null` if the type has none.
///
/// serde stops at the first error. This function therefore repairs each error in a copy, and reads
/// again. It corrects a misspelt key, and removes any other wrong value.
pub(super) fn find_problems(
    value: &Value,
    schema: &Value,
    read: &dyn Fn(&Value) -> Option<Box<DecodeError>>,
) -> Vec<Problem> {
    let mut copy = RepairedCopy { value: value.clone(), repairs: Vec::new() };
    let mut problems = Vec::new();
    while problems.len() < PROBLEMS_MAX
        && let Some(error) = read(&copy.value)
    {
        let problem = explain(&error.kind, &error.path, &copy.value);
        let path = problem.path.clone();
        let original = copy.original_path(&path);
        if let DecodeErrorKind::MissingKey(first) = error.kind {
            for key in missing_keys(&copy.value, schema, &path, first) {
                if !copy.has_removed_from(&copy.original_path(&path.key(&key))) {
                    problems.push(Problem::value(&original, format!("`{key}` is missing")));
                }
            }
        } else if !copy.has_removed_from(&original) {
            problems.push(Problem { path: original, ..problem.clone() });
        }
        let is_repaired = match intended_key(&error.kind, &path, &copy.value) {
            Some(key) if problem.in_key => copy.rename(&path, key),
            _ => copy.remove(&path),
        };
        if is_repaired.is_none() {
            break;
        }
    }
    problems
}

/// The keys that a schema with `"additionalProperties": false` does not list. A protocol closes the
/// schema of an embedded one in this way, to withhold an option that it sets itself.
pub(super) fn unlisted_keys(value: &Value, schema: &Value) -> Vec<Problem> {
    let mut problems = Vec::new();
    walk(value, schema, &mut |part| {
        if part.schema["additionalProperties"] == false
            && let Some(listed) = part.schema["properties"].as_object()
        {
            let valid = Vec::from_iter(listed.keys().map(String::as_str));
            for (key, _) in part.value.as_object().into_iter().flatten() {
                if !listed.contains_key(key) {
                    problems.push(describe_unknown_key(
                        "key",
                        key,
                        &valid,
                        part.path.key(key),
                        value,
                    ));
                }
            }
        }
        Descent::Enter
    });
    problems
}

/// The required keys that the object at `path` lacks. serde names only the `first`.
fn missing_keys(value: &Value, schema: &Value, path: &Path, first: &str) -> Vec<String> {
    let mut missing = vec![first.to_owned()];
    walk(value, schema, &mut |part| {
        if part.path == path
            && let Some(required) = part.schema["required"].as_array()
            && required.iter().any(|key| key == first)
        {
            let keys = required.iter().filter_map(Value::as_str);
            missing = keys.filter(|key| part.value.get(key).is_none()).map(str::to_owned).collect();
        }
        if part.path.holds(path) { Descent::Enter } else { Descent::Skip }
    });
    missing
}

/// The valid key that the unknown key at `path` resembles, unless the object already has it.
fn intended_key(kind: &DecodeErrorKind, path: &Path, value: &Value) -> Option<&'static str> {
    let (DecodeErrorKind::UnknownKey(key, valid) | DecodeErrorKind::UnknownName(key, valid)) = kind
    else {
        return None;
    };
    let object = path.parent().find(value)?;
    meant_key(key, &Vec::from_iter(valid.iter().copied().filter(|name| object.get(name).is_none())))
}

/// The words that people try for the hosts of a fault.
const WORDS_FOR_HOSTS: &[&str] =
    &["select", "host", "hosts", "node", "nodes", "on", "target", "targets", "to"];

/// The keys of faults for which people try other words. The first that an object allows counts.
const OTHER_WORDS: [(&str, &[&str]); 3] =
    [("select", WORDS_FOR_HOSTS), ("isolate", WORDS_FOR_HOSTS), ("for", &["duration", "lasts"])];

/// The key among `absent` that an unknown word stands for. Its sense counts before its spelling.
fn meant_key<'a>(word: &str, absent: &[&'a str]) -> Option<&'a str> {
    let by_sense =
        OTHER_WORDS.iter().find(|(key, words)| words.contains(&word) && absent.contains(key));
    by_sense.map(|(key, _)| *key).or_else(|| nearest(word, absent.iter().copied()))
}

/// A copy of an invalid value, and the repairs that it has had.
struct RepairedCopy {
    value: Value,
    /// The oldest first. Each has the paths that the copy had at its time.
    repairs: Vec<Repair>,
}

enum Repair {
    Removed { path: Path, original_path: Path },
    Renamed { from: Path, to: Path },
}

impl RepairedCopy {
    /// Removes a field or an item. Returns `None` for the root.
    fn remove(&mut self, path: &Path) -> Option<()> {
        path.find(&self.value)?;
        match path.0.last()? {
            Segment::Key(key) => {
                path.parent().find_mut(&mut self.value)?.as_object_mut()?.remove(key)?
            }
            Segment::Index(index) => {
                path.parent().find_mut(&mut self.value)?.as_array_mut()?.remove(*index)
            }
        };
        let original_path = self.original_path(path);
        self.repairs.push(Repair::Removed { path: path.clone(), original_path });
        Some(())
    }

    /// Replaces the last key of a path.
    fn rename(&mut self, path: &Path, key: &str) -> Option<()> {
        let object = path.parent().find_mut(&mut self.value)?.as_object_mut()?;
        let field = object.remove(path.last_key()?)?;
        object.insert(key.to_owned(), field);
        self.repairs.push(Repair::Renamed { from: path.clone(), to: path.parent().key(key) });
        Some(())
    }

    /// Whether a repair removed the value at this original path, or a part of it. An error there
    /// may be a result of that repair.
    fn has_removed_from(&self, path: &Path) -> bool {
        self.repairs.iter().any(|repair| {
            matches!(repair, Repair::Removed { original_path, .. } if path.holds(original_path))
        })
    }

    /// Translates a path in the copy to the path in the original value.
    fn original_path(&self, path: &Path) -> Path {
        let mut path = path.clone();
        for repair in self.repairs.iter().rev() {
            match repair {
                Repair::Renamed { from, to } if to.holds(&path) => {
                    path.0[..from.0.len()].clone_from_slice(&from.0);
                }
                // The later items of a list have moved up by one.
                Repair::Removed { path: removed, .. } if removed.parent().holds(&path) => {
                    if let Some((Segment::Index(gap), list)) = removed.0.split_last()
                        && let Some(Segment::Index(index)) = path.0.get_mut(list.len())
                        && *index >= *gap
                    {
                        *index += 1;
                    }
                }
                Repair::Renamed { .. } | Repair::Removed { .. } => {}
            }
        }
        path
    }
}

/// Describes a decoding error at a path in `value`, and suggests a fix.
#[must_use]
pub fn explain(kind: &DecodeErrorKind, path: &Path, value: &Value) -> Problem {
    let path = path.existing(value);
    match kind {
        DecodeErrorKind::UnknownKey(key, valid) => {
            describe_unknown_key("key", key, valid, path, value)
        }
        DecodeErrorKind::UnknownName(name, valid) => {
            // The name is either the single key of an object, or a string.
            let has_key =
                |path: &Path| path.find(value).is_some_and(|object| object.get(name).is_some());
            if has_key(&path) || has_key(&path.parent()) {
                return describe_unknown_key(variant_noun(&path), name, valid, path, value);
            }
            let help = suggest(name, valid.iter().copied());
            Problem::value(&path, format!("unknown name `{name}`")).help(help)
        }
        DecodeErrorKind::NotOneKey { keys, .. } if keys.len() > 1 => {
            let keys = list_names(&keys.iter().map(String::as_str).collect::<Vec<&str>>());
            let help = format!("it has {keys}: use separate entries, or nest one in the other");
            Problem::value(&path, kind.to_string()).help(help)
        }
        DecodeErrorKind::NotOneKey { .. }
        | DecodeErrorKind::MissingKey(_)
        | DecodeErrorKind::Length { .. }
        | DecodeErrorKind::Mismatch { .. }
        | DecodeErrorKind::Custom(_) => Problem::value(&path, kind.to_string()),
    }
}

/// The noun that error messages use for the variant at a path, such as "fault". The path may
/// include the variant's key.
fn variant_noun(path: &Path) -> &'static str {
    let keys = path.0.iter().rev().filter_map(|segment| match segment {
        Segment::Key(key) => Some(key.as_str()),
        Segment::Index(_) => None,
    });
    // Try the last two keys of the path, because the last one may be the unknown key.
    let known = |key: &str| match key {
        "faults" => Some("fault"),
        "steps" | "else" | "script" => Some("step"),
        "when" => Some("condition"),
        "latency" | "by" => Some("form of latency"),
        "mean" | "p50" | "p99" | "max" => Some("bound"),
        _ => None,
    };
    keys.take(2).find_map(known).unwrap_or("name")
}

/// Describes an unknown key. The path may already end in that key.
fn describe_unknown_key(
    what: &str,
    word: &str,
    valid: &[&str],
    path: Path,
    value: &Value,
) -> Problem {
    let ends_in_it = matches!(path.0.last(), Some(Segment::Key(key)) if key == word);
    let parent = if ends_in_it { path.parent() } else { path };
    let path = parent.key(word);
    // These fields belong inside `every`, but users of other tools often put them next to it.
    let of_every = ["from", "until", "times", "period"].contains(&word) && valid.contains(&"every");
    if of_every {
        let others = if word == "period" { "" } else { "\"period\": .., " };
        let help = format!("write it inside `every`: {{\"every\": {{{others}\"{word}\": ..}}}}");
        return Problem::key(&path, format!("unknown {what} `{word}`")).help(help);
    }
    // Do not suggest a key that is already present.
    let present = parent.find(value).and_then(Value::as_object);
    let is_absent = |name: &&str| present.is_none_or(|present| !present.contains_key(*name));
    let meant = meant_key(word, &Vec::from_iter(valid.iter().copied().filter(is_absent)));
    let help = match (meant, valid) {
        (Some(meant), _) => Some(format!("did you mean `{meant}`?")),
        (None, []) => Some("this object takes no keys".to_owned()),
        (None, valid) => suggest(word, valid.iter().copied()),
    };
    let problem = Problem::key(&path, format!("unknown {what} `{word}`")).help(help);
    Problem { unknown_key: Some(UnknownKey { similar: meant.map(str::to_owned) }), ..problem }
}
