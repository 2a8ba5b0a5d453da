//! Reads and edits a scenario as JSON, so that the result keeps the notation of its author.

use std::ops::Range;

use serde_json::{Value, json};

use crate::format::{FaultKind, Nanos, Path, Segment, StepKind};

/// An entry of `faults` or `script`, or a step inside one.
#[derive(Clone, Debug)]
pub(super) struct Entry<'a> {
    pub(super) place: Path,
    pub(super) kind: StepKind,
    /// The entry's only key, such as `crash` or `wait`.
    pub(super) key: &'a str,
    pub(super) body: &'a Value,
}

impl Entry<'_> {
    pub(super) fn fault(&self) -> Option<FaultKind> {
        match self.kind {
            StepKind::Fault(kind) => Some(kind),
            _ => None,
        }
    }

    pub(super) fn is_fault(&self) -> bool {
        self.fault().is_some()
    }

    pub(super) fn is(&self, kind: FaultKind) -> bool {
        self.fault() == Some(kind)
    }

    /// Whether it ends other faults, as `heal` and `restart` do.
    pub(super) fn is_repair(&self) -> bool {
        self.fault().is_some_and(FaultKind::is_repair)
    }

    /// Whether it is the entry at `place`, or a step inside that entry.
    pub(super) fn is_within(&self, place: &Path) -> bool {
        place.holds(&self.place)
    }

    pub(super) fn is_in_script(&self) -> bool {
        self.is_within(&top("script"))
    }

    /// Its index, if it is an item of the top-level field `list`.
    pub(super) fn index_in(&self, list: &str) -> Option<usize> {
        match &self.place.0[..] {
            [Segment::Key(field), Segment::Index(index)] if field == list => Some(*index),
            _ => None,
        }
    }

    /// The place of its body.
    pub(super) fn inside(&self) -> Path {
        self.place.key(self.key)
    }

    pub(super) fn time(&self, field: &str) -> Option<Nanos> {
        time_of(self.body.get(field)?)
    }
}

/// The place of a top-level field.
pub(super) fn top(field: &str) -> Path {
    Path::root().key(field)
}

/// All entries of `faults` and `script`. Each entry precedes the steps inside it.
pub(super) fn entries(scenario: &Value) -> Vec<Entry<'_>> {
    fn collect<'a>(scenario: &'a Value, list: &Path, found: &mut Vec<Entry<'a>>) {
        for (index, item) in items(scenario, list).iter().enumerate() {
            let mut fields = item.as_object().into_iter().flatten();
            let Some((key, body)) = fields.find(|(key, _)| *key != "$comment") else { continue };
            let entry =
                Entry { place: list.index(index), kind: StepKind::from_key(key), key, body };
            let inside = entry.inside();
            found.push(entry);
            for steps in ["steps", "else"].into_iter().filter(|steps| body.get(steps).is_some()) {
                collect(scenario, &inside.key(steps), found);
            }
        }
    }
    let mut found = Vec::new();
    collect(scenario, &top("faults"), &mut found);
    collect(scenario, &top("script"), &mut found);
    found
}

/// The body of an item of `faults`, if the item has this kind.
pub(super) fn body_of(fault: &Value, kind: FaultKind) -> Option<&Value> {
    fault.get(kind.key())
}

pub(super) fn time_of(value: &Value) -> Option<Nanos> {
    serde_json::from_value(value.clone()).ok()
}

/// The items of the list at `place`; none if the list is missing.
pub(super) fn items<'a>(scenario: &'a Value, place: &Path) -> &'a [Value] {
    place.find(scenario).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// The value at `place`. Panics if there is none, because the edit would silently do nothing.
pub(super) fn value_at<'a>(scenario: &'a mut Value, place: &Path) -> &'a mut Value {
    place.find_mut(scenario).unwrap_or_else(|| panic!("the scenario has no `{place}` to edit"))
}

/// A copy with another value at `place`, which must exist.
pub(super) fn with(scenario: &Value, place: &Path, value: Value) -> Value {
    let mut scenario = scenario.clone();
    *value_at(&mut scenario, place) = value;
    scenario
}

/// Replaces a step by a wait that takes almost no time. So the other steps keep their numbers, and
/// no list of steps becomes empty.
pub(super) fn disable_step(scenario: &mut Value, place: &Path) {
    *value_at(scenario, place) = json!({ "wait": "1ns" });
}

/// Removes and returns the field or list item at `place`, if it exists.
pub(super) fn remove(scenario: &mut Value, place: &Path) -> Option<Value> {
    match (place.parent().find_mut(scenario)?, place.0.last()?) {
        (Value::Object(fields), Segment::Key(key)) => fields.remove(key),
        (Value::Array(list), Segment::Index(index)) if *index < list.len() => {
            Some(list.remove(*index))
        }
        _ => None,
    }
}

/// A copy without the values at `places`, which must exist and be in the order of the file.
pub(super) fn without(scenario: &Value, places: &[Path]) -> Value {
    let mut scenario = scenario.clone();
    // A removal shifts the later items of its list, so start at the end.
    for place in places.iter().rev() {
        let removed = remove(&mut scenario, place);
        assert!(removed.is_some(), "the scenario has no `{place}` to remove");
    }
    remove_empty_fields(&mut scenario);
    scenario
}

/// Removes the top-level fields that are empty lists or objects.
pub(super) fn remove_empty_fields(scenario: &mut Value) {
    if let Some(fields) = scenario.as_object_mut() {
        fields.retain(|key, value| match value {
            // Without `checks`, the default checks would run.
            Value::Array(list) => !list.is_empty() || key == "checks",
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
pub(super) fn shorter_lists(scenario: &Value, place: &Path, least: usize) -> Vec<Value> {
    let count = items(scenario, place).len();
    let places: Vec<Path> = (0..count).map(|index| place.index(index)).collect();
    let ranges = chunks(count).filter(|range| count - range.len() >= least);
    ranges.map(|range| without(scenario, &places[range])).collect()
}

#[cfg(test)]
mod tests {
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
    #[should_panic(expected = "the scenario has no `faults[1]` to edit")]
    fn an_edit_at_a_wrong_place_is_not_ignored() {
        with(&json!({ "faults": [1] }), &top("faults").index(1), json!(2));
    }

    #[test]
    fn an_emptied_list_goes_as_a_whole() {
        let scenario = json!({ "nodes": 3, "faults": [{ "pause": {} }] });
        assert_eq!(shorter_lists(&scenario, &top("faults"), 0), [json!({ "nodes": 3 })]);
    }
}
