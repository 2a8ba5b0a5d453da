//! Reads and edits a scenario as JSON, so that the result keeps the notation of its author.
//!
//! A *place* is a JSON pointer, such as `/faults/0`.

use std::ops::Range;

use serde_json::Value;

use crate::format::{Fault, Nanos};

/// An entry of `faults` or `script`, or a step inside one.
#[derive(Clone, Debug)]
pub(super) struct Entry<'a> {
    pub(super) place: String,
    /// The entry's only key, such as `crash` or `wait`.
    pub(super) kind: &'a str,
    pub(super) body: &'a Value,
}

impl Entry<'_> {
    pub(super) fn is_fault(&self) -> bool {
        Fault::NAMES.contains(&self.kind)
    }

    /// Whether it ends other faults, as `heal` and `restart` do.
    pub(super) fn is_repair(&self) -> bool {
        Fault::kind_repairs(self.kind)
    }

    /// Whether it is the entry at `place`, or a step inside that entry.
    pub(super) fn is_within(&self, place: &str) -> bool {
        let rest = self.place.strip_prefix(place);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Its index, if it is an item of the list at `list`.
    pub(super) fn index_in(&self, list: &str) -> Option<usize> {
        self.place.strip_prefix(list)?.strip_prefix('/')?.parse().ok()
    }

    /// The place of its body.
    pub(super) fn inside(&self) -> String {
        format!("{}/{}", self.place, self.kind)
    }

    pub(super) fn time(&self, field: &str) -> Option<Nanos> {
        time_of(self.body.get(field)?)
    }
}

/// All entries of `faults` and `script`. Each entry precedes the steps inside it.
pub(super) fn entries(scenario: &Value) -> Vec<Entry<'_>> {
    fn collect<'a>(list: &'a Value, place: &str, found: &mut Vec<Entry<'a>>) {
        for (index, item) in list.as_array().into_iter().flatten().enumerate() {
            let mut fields = item.as_object().into_iter().flatten();
            let Some((kind, body)) = fields.find(|(key, _)| *key != "$comment") else { continue };
            found.push(Entry { place: format!("{place}/{index}"), kind, body });
            for key in ["steps", "else"] {
                collect(&body[key], &format!("{place}/{index}/{kind}/{key}"), found);
            }
        }
    }
    let mut found = Vec::new();
    collect(&scenario["faults"], "/faults", &mut found);
    collect(&scenario["script"], "/script", &mut found);
    found
}

pub(super) fn time_of(value: &Value) -> Option<Nanos> {
    serde_json::from_value(value.clone()).ok()
}

/// The items of the list at `place`; none if the list is missing.
pub(super) fn items<'a>(scenario: &'a Value, place: &str) -> &'a [Value] {
    scenario.pointer(place).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// A copy with another value at `place`, which must exist.
pub(super) fn with(scenario: &Value, place: &str, value: Value) -> Value {
    let mut scenario = scenario.clone();
    if let Some(old) = scenario.pointer_mut(place) {
        *old = value;
    }
    scenario
}

/// Removes the field or list item at `place`, if it exists.
pub(super) fn remove(scenario: &mut Value, place: &str) {
    let Some((parent, key)) = place.rsplit_once('/') else { return };
    match scenario.pointer_mut(parent) {
        Some(Value::Object(fields)) => {
            fields.remove(key);
        }
        Some(Value::Array(list)) => {
            if let Some(index) = key.parse().ok().filter(|index| *index < list.len()) {
                list.remove(index);
            }
        }
        _ => {}
    }
}

/// A copy without the values at `places`, which must be in the order of the file.
pub(super) fn without(scenario: &Value, places: &[String]) -> Value {
    let mut scenario = scenario.clone();
    // A removal shifts the later items of its list, so start at the end.
    for place in places.iter().rev() {
        remove(&mut scenario, place);
    }
    remove_empty_fields(&mut scenario);
    scenario
}

/// Removes the top-level fields that are empty lists or objects.
pub(super) fn remove_empty_fields(scenario: &mut Value) {
    if let Some(fields) = scenario.as_object_mut() {
        fields.retain(|_, value| match value {
            Value::Array(list) => !list.is_empty(),
            Value::Object(inner) => !inner.is_empty(),
            _ => true,
        });
    }
}

/// Yields the whole range, then its halves, its quarters, and so on down to single items.
pub(super) fn chunks(count: usize) -> impl Iterator<Item = Range<usize>> {
    let sizes = std::iter::successors((count > 0).then_some(count), |size| {
        (*size > 1).then(|| size.div_ceil(2))
    });
    sizes.flat_map(move |size| {
        (0..count).step_by(size).map(move |from| from..(from + size).min(count))
    })
}

/// Copies that each lack some items of the list at `place`. Each keeps at least `least` items.
pub(super) fn shorter_lists(scenario: &Value, place: &str, least: usize) -> Vec<Value> {
    let count = items(scenario, place).len();
    let places: Vec<String> = (0..count).map(|index| format!("{place}/{index}")).collect();
    let ranges = chunks(count).filter(|range| count - range.len() >= least);
    ranges.map(|range| without(scenario, &places[range])).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn chunks_go_from_everything_to_single_items() {
        let all: Vec<Range<usize>> = chunks(5).collect();
        assert_eq!(all[0], 0..5);
        assert_eq!(all[1..3], [0..3, 3..5]);
        assert_eq!(all[all.len() - 5..], [0..1, 1..2, 2..3, 3..4, 4..5]);
        assert_eq!(chunks(0).count(), 0);
    }

    #[test]
    fn an_emptied_list_goes_as_a_whole() {
        let scenario = json!({ "nodes": 3, "faults": [{ "pause": {} }] });
        assert_eq!(shorter_lists(&scenario, "/faults", 0), [json!({ "nodes": 3 })]);
    }
}
