//! Converts decoding errors into messages with a path and a suggested fix.

use seedbed_interface::{DecodeError, DecodeErrorKind};
use serde_json::Value;

use super::json::JsonType;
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
}

impl Problem {
    /// An invalid value.
    pub fn value(path: &Path, message: impl Into<String>) -> Problem {
        Problem { path: path.clone(), in_key: false, message: message.into(), help: None }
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

/// Decodes a value, or returns its errors.
pub(super) fn decode<T: JsonType>(value: &Value) -> Result<T, Vec<Problem>> {
    T::read(value).map_err(|errors| {
        let errors = errors.iter().take(PROBLEMS_MAX);
        errors.map(|error| explain(&error.kind, &error.path, value)).collect()
    })
}

/// Finds the unknown keys in raw options, and at most one other error. serde stops at the first
/// error, so this removes each unknown key from a copy and decodes again.
pub(super) fn find_problems(
    value: &Value,
    first: Box<DecodeError>,
    decode_again: &dyn Fn(&Value) -> Option<Box<DecodeError>>,
) -> Vec<Problem> {
    let mut problems: Vec<Problem> = Vec::new();
    let mut rest = value.clone();
    let mut next = Some(first);
    while let Some(error) = next {
        let problem = explain(&error.kind, &error.path, &rest);
        let parent = problem.path.parent().find_mut(&mut rest).and_then(Value::as_object_mut);
        let removed = match (parent, problem.path.0.last()) {
            (Some(parent), Some(Segment::Key(key))) if problem.in_key => parent.remove(key),
            (_, _) => None,
        };
        next = removed.and_then(|_| decode_again(&rest));
        // The unknown key may be a misspelling of the missing one.
        next = next.filter(|next| !matches!(next.kind, DecodeErrorKind::MissingKey(_)));
        problems.push(problem);
    }
    problems
}

/// Describes a decoding error at a path in `value`, and suggests a fix.
pub(super) fn explain(kind: &DecodeErrorKind, path: &Path, value: &Value) -> Problem {
    let path = path.existing(value);
    match kind {
        DecodeErrorKind::UnknownKey(key, valid) => {
            describe_unknown_key("key", key, valid, path, value)
        }
        DecodeErrorKind::UnknownName(name, valid) => {
            // The name is either the single key of an object, or a string.
            let has_key = |path: &Path| path.find(value).is_some_and(|it| it.get(name).is_some());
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
        let help =
            format!("write it inside `every`: {{\"every\": {{\"period\": .., \"{word}\": ..}}}}");
        return Problem::key(&path, format!("unknown {what} `{word}`")).help(help);
    }
    // Do not suggest a key that is already present.
    let present = parent.find(value).and_then(Value::as_object);
    let is_absent = |name: &&str| present.is_none_or(|present| !present.contains_key(*name));
    let absent = valid.iter().copied().filter(is_absent);
    let help = match (nearest(word, absent), valid) {
        (Some(meant), _) => Some(format!("did you mean `{meant}`?")),
        (None, []) => Some("this object takes no keys".to_owned()),
        (None, valid) => suggest(word, valid.iter().copied()),
    };
    Problem::key(&path, format!("unknown {what} `{word}`")).help(help)
}
