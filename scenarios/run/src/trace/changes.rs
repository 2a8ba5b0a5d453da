//! The differences between two states of a node.

use std::borrow::Cow;

use seedbed_interface::{Part, PartKey};

use super::recording::Change;
use crate::util::text::{abridge, abridge_difference};

/// By default, a trace keeps only this many items from the end of each list and map. Without a
/// limit, the cost of a trace would grow with the square of a log's length.
pub(crate) const ITEMS_MAX: usize = 32;
/// The maximum number of characters in a value.
const VALUE_MAX: usize = 160;
/// Most paths fit into this many bytes.
const PATH_BYTES_USUAL: usize = 128;

/// A field whose old and new values differ. A missing value means that the field is new or gone.
struct ChangedField<'a> {
    key: PartKey<'a>,
    name: Cow<'static, str>,
    old: Option<Part<'a>>,
    new: Option<Part<'a>>,
}

/// The fields that differ between two states.
pub(crate) fn diff(old: Option<Part<'_>>, new: Option<Part<'_>>) -> Vec<Change> {
    let mut changes = Vec::new();
    descend(&mut String::with_capacity(PATH_BYTES_USUAL), old, new, &mut changes);
    changes
}

/// Appends the changes at and below `path`.
fn descend(path: &mut String, old: Option<Part<'_>>, new: Option<Part<'_>>, out: &mut Vec<Change>) {
    let (old_fields, new_fields) = (old.filter(has_fields), new.filter(has_fields));
    let before = old.filter(|_| old_fields.is_none()).map(|part| part.to_string());
    let after = new.filter(|_| new_fields.is_none()).map(|part| part.to_string());
    // Compare the whole values, because long ones may differ only in the part that is cut.
    if before != after {
        let short_before = shorten(before.as_deref(), after.as_deref());
        let short_after = shorten(after.as_deref(), before.as_deref());
        let (before, after) = (short_before.or(before), short_after.or(after));
        out.push(Change { path: path.clone(), before, after });
    }
    if old_fields.is_none() && new_fields.is_none() {
        return;
    }
    let mut changed = changed_fields(old_fields, new_fields);
    // Removed fields come last. A list stays in order, and other fields are sorted by name.
    changed.sort_by(|one, other| {
        let by_name = match (one.key, other.key) {
            (PartKey::Index(one), PartKey::Index(other)) => one.cmp(&other),
            _ => one.name.cmp(&other.name),
        };
        one.new.is_none().cmp(&other.new.is_none()).then(by_name)
    });
    let length = path.len();
    for field in changed {
        if length > 0 {
            path.push('.');
        }
        path.push_str(&field.name);
        descend(path, field.old, field.new, out);
        path.truncate(length);
    }
}

/// Whether a value is shown field by field, and not as a whole like the list `[n1 n3]`.
fn has_fields(value: &Part<'_>) -> bool {
    let is_shown_apart = |part: Part<'_>| !value.is_whole_list() || !part.is_scalar();
    !value.is_scalar() && value.children().any(|(_, part)| is_shown_apart(part))
}

/// Pairs the old and the new fields by their keys, and keeps the pairs that differ.
fn changed_fields<'a>(old: Option<Part<'a>>, new: Option<Part<'a>>) -> Vec<ChangedField<'a>> {
    let mut unread = old.map(Part::children);
    // Keys keep their order, so a search almost always ends at the next old field, and skips none.
    let mut skipped: Vec<(PartKey<'a>, Part<'a>)> = Vec::new();
    let mut take_old = |key| {
        if let Some(position) = skipped.iter().position(|(old_key, _)| *old_key == key) {
            return Some(skipped.remove(position).1);
        }
        for (old_key, old) in unread.as_mut()? {
            if old_key == key {
                return Some(old);
            }
            skipped.push((old_key, old));
        }
        None
    };
    let mut changed = Vec::new();
    let mut add = |key: PartKey<'a>, old, new| {
        changed.push(ChangedField { key, name: key.text(), old, new });
    };
    if let Some(fields) = new {
        for (key, new) in fields.children() {
            let old = take_old(key);
            if old != Some(new) {
                add(key, old, Some(new));
            }
        }
    }
    for (key, old) in skipped.into_iter().chain(unread.into_iter().flatten()) {
        add(key, Some(old), None);
    }
    changed
}

/// Shortens a long value. If the field has or had another value, keeps the part that differs.
/// Returns `None` if the value is short enough.
fn shorten(text: Option<&str>, other: Option<&str>) -> Option<String> {
    let text = text.filter(|text| text.len() > VALUE_MAX)?;
    Some(match other {
        Some(other) => abridge_difference(text, other, VALUE_MAX),
        None => abridge(text, VALUE_MAX),
    })
}

#[cfg(test)]
mod tests {
    use seedbed_interface::Snapshot;
    use serde_json::{Value, json};

    use super::*;

    /// Each change as `[path, before, after]`. Lists and maps keep three items.
    fn rows(old: &Value, new: &Value) -> Value {
        let [old, new] = [old, new].map(|value| {
            let mut snapshot = Snapshot::readable(3);
            snapshot.take(value);
            snapshot
        });
        let changes = diff(old.root(), new.root());
        changes.iter().map(|change| json!([change.path, change.before, change.after])).collect()
    }

    #[test]
    fn a_long_list_shows_its_last_items_and_its_length() {
        let expected = json!([["4", null, "14"], ["length", "4", "5"], ["1", "11", null]]);
        assert_eq!(rows(&json!([10, 11, 12, 13]), &json!([10, 11, 12, 13, 14])), expected);
    }

    #[test]
    fn a_change_in_the_middle_of_a_long_value_is_listed() {
        let [old, new] = ["a", "b"].map(|middle| json!(format!("{middle:-^400}")));
        let rows = rows(&old, &new);
        assert_eq!(rows.as_array().map(Vec::len), Some(1));
        assert!(rows[0][2].as_str().is_some_and(|after| after.contains("-b-")), "{rows}");
    }

    #[test]
    fn changed_added_and_removed_fields_are_listed() {
        let old = json!({ "log": [{ "term": 1 }], "role": { "votes": ["n1"] }, "vote": null });
        let new = json!({ "log": [{ "term": 1 }, { "term": 2 }], "role": "idle", "vote": "n2" });
        let expected = json!([
            ["log.1.term", null, "2"],
            ["role", null, "idle"],
            ["role.votes", "[n1]", null],
            ["vote", "none", "n2"]
        ]);
        assert_eq!(rows(&old, &new), expected);
    }
}
