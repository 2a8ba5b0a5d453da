//! Reads and writes the paths and values of recorded states.

use super::topic::{Topic, words};
use crate::run::Change;
use crate::util::text::{abridge_around, abridge_difference};

/// The maximum number of characters in a value.
const VALUE_MAX: usize = 64;
/// A path keeps this many of its last parts.
const PATH_PARTS_MAX: usize = 4;

/// Whether a field gets another value that gains or loses an item. A field that only appears or
/// disappears is usually the record of a request.
pub(super) fn moves_item(change: &Change, items: &Topic) -> bool {
    let values = change.before.as_ref().zip(change.after.as_ref());
    values.is_some_and(|(before, after)| items.find(before) != items.find(after))
}

/// Whether a change takes something back: it removes a value, or lowers a number.
pub(super) fn is_regression(change: &Change) -> bool {
    let Some(before) = change.before.as_deref().filter(|value| !is_empty(value)) else {
        return false;
    };
    match (number(&change.before), number(&change.after)) {
        (Some(before), Some(after)) => after < before,
        _ => change.after.as_deref().is_none_or(|after| {
            is_empty(after)
                || after == "false"
                || (after.len() < before.len() && before.starts_with(after))
        }),
    }
}

/// Whether a change only moves a counter or a time forward, so that the old value says nothing new.
pub(super) fn is_advance(change: &Change) -> bool {
    let is_time = change.after.as_deref().is_some_and(is_opaque);
    is_time || number(&change.before).is_some_and(|before| Some(before) < number(&change.after))
}

/// Whether a change only creates a field that has no content yet.
pub(super) fn is_initial(change: &Change) -> bool {
    let is_blank = |value: &str| is_empty(value) || ["false", "0"].contains(&value);
    change.before.is_none() && change.after.as_deref().is_some_and(is_blank)
}

fn number(value: &Option<String>) -> Option<u64> {
    value.as_ref()?.parse().ok()
}

/// Whether a change is only an effect of the way in which states are recorded.
pub(super) fn is_artifact(change: &Change, all: &[Change]) -> bool {
    // When an empty field gains content, the trace lists it as removed and its parts as new.
    let is_filled = change.after.is_none() && change.before.as_deref().is_some_and(is_empty);
    is_filled || is_evicted(change, all) || is_moved(change, all)
}

/// Whether an item has only left the recorded end of a collection that has grown.
pub(super) fn is_evicted(change: &Change, all: &[Change]) -> bool {
    change.after.is_none()
        && all.iter().any(|other| {
            other.path.strip_suffix("length").is_some_and(|list| change.path.starts_with(list))
                && number(&other.after) > number(&other.before)
        })
}

/// Whether a change only reflects that the items of a short list have shifted.
fn is_moved(change: &Change, all: &[Change]) -> bool {
    let is_index = |part: &str| part.len() < 3 && part.parse::<u8>().is_ok();
    let is_neighbour = |other: &Change| {
        let parts = change.path.split('.').zip(other.path.split('.'));
        let mut different = parts.filter(|(one, other)| one != other);
        other.path.split('.').count() == change.path.split('.').count()
            && different.next().is_some_and(|(one, other)| is_index(one) && is_index(other))
            && different.next().is_none()
    };
    let has_arrived = |other: &Change| change.after.is_some() && other.before == change.after;
    let has_left = |other: &Change| change.after.is_none() && other.after == change.before;
    change.before.is_some()
        && all.iter().any(|other| (has_arrived(other) || has_left(other)) && is_neighbour(other))
}

fn is_large(word: &str) -> bool {
    word.parse::<u64>().is_ok_and(|number| number > 1 << 22)
}

/// Whether a value is a time, a hash or binary data.
pub(super) fn is_opaque(value: &str) -> bool {
    let first = words(value).next().unwrap_or_default();
    let is_time =
        value.trim_start_matches('[').split(' ').next().is_some_and(|word| word.ends_with('s'));
    let is_binary = value.contains(|letter: char| letter.is_control() || letter == char::MAX);
    is_large(first) || (is_time && first.starts_with(char::is_numeric)) || is_binary
}

fn is_empty(value: &str) -> bool {
    ["[]", "{}", "none", "\"\""].contains(&value)
}

/// The end of a path, as [`readable_path`] writes it. A long id keeps only its last digits.
pub(super) fn short_path(path: &str) -> String {
    let parts: Vec<&str> = path.split('.').collect();
    let last = parts.len().saturating_sub(PATH_PARTS_MAX);
    let named = parts[..=last].iter().rposition(|part| !is_key(part));
    let parts = parts[named.unwrap_or(0)..].iter().map(|part| short_key(part));
    readable_path(&parts.collect::<Vec<String>>().join("."))
}

/// A compound key such as `{"host":"n1","step":2}` becomes `n1/2`.
fn short_key(part: &str) -> String {
    let short = |word: &str| match is_large(word) {
        true => format!("\u{2026}{}", &word[word.len() - 3..]),
        false => word.to_owned(),
    };
    if !part.contains('{') {
        return short(part.trim_matches(['"', '}', '[', ']']));
    }
    let pieces = part.split([':', ',']);
    let numbers = pieces.filter_map(|piece| words(piece).find(|word| is_key(word)));
    numbers.map(short).collect::<Vec<_>>().join("/")
}

/// Whether a part of a path is an index or a key such as `n2`, and not the name of a field.
pub(super) fn is_key(part: &str) -> bool {
    part.contains(char::is_numeric) && !part.contains('_')
}

/// The path of a field with its indexes and keys in brackets: `log.entries[21].term`.
#[must_use]
pub fn readable_path(path: &str) -> String {
    let mut text = String::new();
    for part in path.split('.') {
        if is_key(part) {
            text.extend(["[", part, "]"]);
        } else if text.is_empty() {
            text.push_str(part);
        } else {
            text.extend([".", part]);
        }
    }
    text
}

/// The value of `field`, from the paths and values of its parts: `{payload c1-3, term 7}`.
pub(super) fn compose(field: &str, parts: &[(&str, &str)]) -> String {
    if let [(path, value)] = parts
        && *path == field
    {
        return value.trim().to_owned();
    }
    let describe = |(path, value): &(&str, &str)| {
        let name = path[field.len()..].trim_start_matches('.');
        format!("{} {}", short_path(name), value.trim())
    };
    let readable = Vec::from_iter(parts.iter().filter(|(_, value)| !is_opaque(value)));
    let shown = if readable.is_empty() { Vec::from_iter(parts) } else { readable };
    format!("{{{}}}", Vec::from_iter(shown.into_iter().map(describe)).join(", "))
}

/// Describes the changes at and below `field`, such as `term 2 → 3`.
pub(super) fn describe_changes(field: &str, changes: &[&Change], items: &Topic) -> Vec<String> {
    let whole = |side: fn(&Change) -> &Option<String>| {
        let parts = changes.iter().filter_map(|one| Some((&*one.path, side(one).as_deref()?)));
        let value = compose(field, &Vec::from_iter(parts));
        abridge_around(&value, VALUE_MAX, |word| items.is_in(word))
    };
    if changes.iter().all(|change| change.before.is_none()) {
        return vec![format!("{} = {}", short_path(field), whole(|change| &change.after))];
    }
    if changes.iter().all(|change| change.after.is_none()) {
        return vec![format!(
            "{} {} → (absent)",
            short_path(field),
            whole(|change| &change.before)
        )];
    }
    let is_replaced = |change: &Change| change.before.is_some() && change.after.is_some();
    if !changes.iter().any(|change| is_replaced(change)) {
        let (before, after) = (whole(|change| &change.before), whole(|change| &change.after));
        return vec![format!("{} {before} → {after}", short_path(field))];
    }
    // The parts that only appear or disappear would hide the one that has got another value.
    let is_readable = |change: &Change| !change.after.as_deref().is_some_and(is_opaque);
    let rank = |change: &Change| (is_readable(change), is_replaced(change));
    let best = changes.iter().map(|change| rank(change)).max();
    let chosen = changes.iter().filter(|change| Some(rank(change)) == best);
    chosen.map(|change| describe_change(change)).collect()
}

pub(super) fn describe_change(Change { path, before, after }: &Change) -> String {
    let [before, after] =
        [before, after].map(|value| value.as_deref().unwrap_or("(absent)").trim());
    format!(
        "{} {} → {}",
        short_path(path),
        abridge_difference(before, after, VALUE_MAX),
        abridge_difference(after, before, VALUE_MAX)
    )
}
