//! Edits a scenario, and keeps the notation of its author.
//!
//! Decisions read the typed [`Scenario`]. An edit either changes that value too, through
//! [`edited`], or removes a place from the JSON.

use std::ops::Range;

use serde_json::{Value, json};

use crate::format::{FaultKind, FaultSpec, Nanos, Path, Scenario, Segment, Step, StepKind};

/// A top-level list of a scenario.
#[derive(Clone, Copy, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(super) enum Section {
    Faults,
    Script,
    Actions,
    Checks,
    Workloads,
    Silences,
    QuietPeriods,
    Measures,
}

impl Section {
    pub(super) fn place(self) -> Path {
        top(self.into())
    }

    pub(super) fn item(self, index: usize) -> Path {
        self.place().index(index)
    }
}

/// An entry of `faults` or `script`, or a step inside one.
#[derive(Clone, Debug)]
pub(super) struct Entry<'a> {
    pub(super) place: Path,
    pub(super) kind: StepKind,
    /// The entry's only key, such as `crash` or `wait`.
    pub(super) key: &'a str,
    /// Set if the entry is a fault.
    pub(super) fault: Option<&'a FaultSpec>,
    /// Set for every other step.
    pub(super) step: Option<&'a Step>,
}

impl Entry<'_> {
    /// Steps on timers do not count, because a correct protocol may need them to make progress.
    pub(super) fn is_fault(&self) -> bool {
        self.fault.is_some() || matches!(self.kind, StepKind::DropMessage | StepKind::DelayMessage)
    }

    pub(super) fn is(&self, kind: FaultKind) -> bool {
        self.kind == StepKind::Fault(kind)
    }

    /// Whether it ends other faults, as `heal` and `restart` do.
    pub(super) fn is_repair(&self) -> bool {
        self.fault.is_some_and(|fault| fault.kind().is_repair())
    }

    /// Whether it is the entry at `place`, or a step inside that entry.
    pub(super) fn is_within(&self, place: &Path) -> bool {
        place.holds(&self.place)
    }

    pub(super) fn is_in_script(&self) -> bool {
        self.is_within(&Section::Script.place())
    }

    /// Its index, if it is an item of the top-level field `list`.
    pub(super) fn index_in(&self, list: Section) -> Option<usize> {
        match &self.place.0[..] {
            [_, Segment::Index(index)] if self.is_within(&list.place()) => Some(*index),
            _ => None,
        }
    }

    /// The place of its body.
    pub(super) fn inside(&self) -> Path {
        self.place.key(self.key)
    }

    /// The `at` of a fault.
    pub(super) fn start(&self) -> Option<Nanos> {
        self.fault?.common()?.at
    }

    /// The JSON of this fault after a change. `None` if the change has no effect.
    pub(super) fn edited(
        &self,
        scenario: &Value,
        change: &dyn Fn(&mut FaultSpec),
    ) -> Option<Value> {
        let (before, written) = (self.fault?, self.place.find(scenario)?);
        let mut after = before.clone();
        change(&mut after);
        (after != *before).then(|| rewrite(written, &before.to_json(), &after.to_json()))
    }
}

/// The JSON `written`, which loads as `parsed`, after a change.
pub(crate) fn edited(written: &Value, parsed: &Scenario, change: &dyn Fn(&mut Scenario)) -> Value {
    let mut after = parsed.clone();
    change(&mut after);
    rewrite(written, &parsed.to_json(), &after.to_json())
}

/// Applies the difference between `before` and `after` to `written`, which is another notation of
/// `before`. The parts that do not differ stay as they are written.
fn rewrite(written: &Value, before: &Value, after: &Value) -> Value {
    match (written, before, after) {
        _ if before == after => written.clone(),
        (Value::Object(fields), Value::Object(old), Value::Object(new)) => {
            let mut fields = fields.clone();
            fields.retain(|key, _| new.contains_key(key) || !old.contains_key(key));
            for (key, value) in new.iter().filter(|(key, value)| before[key] != **value) {
                fields.insert(key.clone(), rewrite(&written[key], &before[key], value));
            }
            Value::Object(fields)
        }
        (Value::Array(items), Value::Array(old), Value::Array(new)) if items.len() == old.len() => {
            let item =
                |(index, value): (usize, &Value)| match old.iter().position(|known| known == value)
                {
                    Some(kept) => items[kept].clone(),
                    None if old.len() == new.len() => rewrite(&items[index], &old[index], value),
                    None => value.clone(),
                };
            new.iter().enumerate().map(item).collect()
        }
        _ => after.clone(),
    }
}

/// The place of a top-level field.
pub(super) fn top(field: &str) -> Path {
    Path::root().key(field)
}

/// All entries of `faults` and `script`. Each entry precedes the steps inside it.
pub(super) fn entries(scenario: &Scenario) -> Vec<Entry<'_>> {
    let mut found = Vec::new();
    for (index, fault) in scenario.faults.iter().enumerate() {
        collect_fault(fault, &Section::Faults.item(index), &mut found);
    }
    collect_steps(&scenario.script, &Section::Script.place(), &mut found);
    found
}

fn collect_fault<'a>(outer: &'a FaultSpec, place: &Path, found: &mut Vec<Entry<'a>>) {
    for (place, fault) in outer.with_inner(place.clone()) {
        let (kind, key) = (StepKind::Fault(fault.kind()), fault.key());
        found.push(Entry { place, kind, key, fault: Some(fault), step: None });
    }
}

fn collect_steps<'a>(steps: &'a [Step], list: &Path, found: &mut Vec<Entry<'a>>) {
    for (index, step) in steps.iter().enumerate() {
        let (place, key) = (list.index(index), step.key());
        if let Step::Fault(fault) = step {
            collect_fault(fault, &place, found);
            continue;
        }
        let (kind, inside) = (StepKind::from_key(key), place.key(key));
        found.push(Entry { place, kind, key, fault: None, step: Some(step) });
        for (field, inner) in step.lists() {
            collect_steps(inner, &inside.key(field), found);
        }
    }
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
            // Without one of these fields, the scenario would get its default.
            Value::Array(_) if ["checks", "inputs", "workloads"].contains(&key.as_str()) => true,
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
    fn a_typed_edit_keeps_the_notation_of_all_else() {
        let loss = |at| json!({ "loss": { "at": at, "chance": "5%", "for": "1000ms" } });
        let with_faults = |faults: &[Value]| json!({ "protocol": "raft", "faults": faults });
        let written = with_faults(&[loss("1s"), loss("2s")]);
        let parsed = Scenario::from_json(&written).unwrap();

        let later = edited(&written, &parsed, &|new| new.faults[0].set_time(Nanos::from_secs(3)));
        assert_eq!(later, with_faults(&[loss("3s"), loss("2s")]));
        let fewer = edited(&written, &parsed, &|new| drop(new.faults.remove(0)));
        assert_eq!(fewer, with_faults(&[loss("2s")]));
    }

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
        with(&json!({ "faults": [1] }), &Section::Faults.item(1), json!(2));
    }

    #[test]
    fn an_emptied_list_goes_as_a_whole() {
        let scenario = json!({ "nodes": 3, "faults": [{ "pause": {} }] });
        assert_eq!(shorter_lists(&scenario, &Section::Faults.place(), 0), [json!({ "nodes": 3 })]);
    }
}
