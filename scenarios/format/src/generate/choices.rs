//! The choices that can stand for any value of a scenario: `$one_of`, `$some_of` and `$between`.

use seedbed_interface::OptionsError;
use serde_json::Value;

use super::GeneratorStreams;
use super::range::{Magnitude, draw_between};
use crate::names::{nearest, suggest};
use crate::path::Path;

pub(crate) const ONE_OF: &str = "$one_of";
pub(crate) const SOME_OF: &str = "$some_of";
pub(crate) const BETWEEN: &str = "$between";
const CHOICES: [&str; 3] = [ONE_OF, SOME_OF, BETWEEN];

/// The key and the argument of an object that has the form of a choice.
fn as_choice(value: &Value) -> Option<(&str, &Value)> {
    let mut fields = value.as_object()?.iter();
    let (key, argument) = fields.find(|(key, _)| key.starts_with('$') && *key != "$schema")?;
    Some((key, argument))
}

/// A misspelled choice counts too, so that [`check_choices`] reports it.
pub(crate) fn has_choices(value: &Value) -> bool {
    let is_choice = |key| CHOICES.contains(&key) || nearest(key, CHOICES).is_some();
    if as_choice(value).is_some_and(|(key, _)| is_choice(key)) {
        return true;
    }
    match value {
        Value::Object(fields) => fields.values().any(has_choices),
        Value::Array(items) => items.iter().any(has_choices),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

/// Checks the form of every choice, including those that few seeds reach.
///
/// # Errors
/// Returns the first malformed choice.
pub fn check_choices(value: &Value, path: &Path) -> Result<(), OptionsError> {
    if let Some((key, argument)) = as_choice(value) {
        let is_alone = value.as_object().is_some_and(|fields| fields.len() == 1);
        let items = argument.as_array().map_or(&[][..], Vec::as_slice);
        let problem = match key {
            _ if !is_alone => Some(format!("`{key}` must be the only key of its object")),
            ONE_OF | SOME_OF if items.is_empty() => {
                Some("expected a list with at least one value".to_owned())
            }
            ONE_OF | SOME_OF => None,
            BETWEEN => ends_of(items).err(),
            _ => suggest(key, CHOICES).map(|help| format!("unknown choice `{key}`: {help}")),
        };
        if let Some(problem) = problem {
            return Err(OptionsError::new(path.key(key).to_string(), problem));
        }
    }
    for (key, field) in value.as_object().into_iter().flatten() {
        check_choices(field, &path.key(key))?;
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        check_choices(item, &path.index(index))?;
    }
    Ok(())
}

/// Values without choices that together take every branch of every choice, and both ends of every
/// range. They do not cover all combinations. `value` must have passed [`check_choices`].
#[must_use]
pub fn sample_choices(value: &Value) -> Vec<Value> {
    match (as_choice(value), value) {
        (Some((SOME_OF, items)), _) => sample_choices(items),
        (Some((_, Value::Array(items))), _) => {
            let mut samples: Vec<Value> = items.iter().flat_map(sample_choices).collect();
            samples.dedup();
            samples
        }
        (_, Value::Object(fields)) => {
            let object = |row: Vec<Value>| fields.keys().cloned().zip(row).collect();
            sample_together(fields.values().collect()).into_iter().map(object).collect()
        }
        (_, Value::Array(items)) => {
            let list = |row: Vec<Value>| {
                let pairs = row.into_iter().zip(items);
                let kept = pairs.filter(|(sample, item)| item.is_null() || !sample.is_null());
                kept.map(|(sample, _)| sample).collect()
            };
            sample_together(items.iter().collect()).into_iter().map(list).collect()
        }
        _ => vec![value.clone()],
    }
}

/// Each row has one sample of each part. A part with few samples repeats them.
fn sample_together(parts: Vec<&Value>) -> Vec<Vec<Value>> {
    let columns: Vec<Vec<Value>> = parts.into_iter().map(sample_choices).collect();
    let rows = columns.iter().map(Vec::len).max().unwrap_or(1);
    let row = |index: usize| columns.iter().map(move |column| column[index % column.len()].clone());
    (0..rows).map(|index| row(index).collect()).collect()
}

/// The ends of a `$between`.
fn ends_of(items: &[Value]) -> Result<(Magnitude, Magnitude), String> {
    let ends = match items {
        [low, high] => Magnitude::parse(low).zip(Magnitude::parse(high)),
        _ => None,
    };
    match ends {
        Some((low, high)) if low.unit == high.unit && low.amount <= high.amount => Ok((low, high)),
        Some((low, high)) if low.unit == high.unit => Err("the lower end must come first".into()),
        Some(_) | None => Err("expected two whole numbers, times, sizes, rates or percentages of \
                               one kind, such as [1, 5] or [\"1ms\", \"1s\"]"
            .into()),
    }
}

/// Replaces every choice in `value`. `name` selects the random streams. A choice that gives `null`
/// for an item of a list removes that item.
///
/// A malformed choice stays, so that decoding reports it.
pub fn resolve_choices(value: &mut Value, name: &str, streams: GeneratorStreams) {
    if let Some(mut chosen) = choose(value, name, streams) {
        resolve_choices(&mut chosen, &format!("{name}?"), streams);
        *value = chosen;
        return;
    }
    match value {
        Value::Object(fields) => {
            for (key, field) in fields.iter_mut().filter(|(_, field)| has_choices(field)) {
                resolve_choices(field, &format!("{name}.{key}"), streams);
            }
        }
        Value::Array(items) => {
            let mut index = 0;
            items.retain_mut(|item| {
                let was_null = item.is_null();
                resolve_choices(item, &format!("{name}[{index}]"), streams);
                index += 1;
                was_null || !item.is_null()
            });
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// The value that a choice draws. It may contain further choices.
fn choose(value: &Value, name: &str, streams: GeneratorStreams) -> Option<Value> {
    let (key, argument) = as_choice(value)?;
    let items = argument.as_array().filter(|items| !items.is_empty())?;
    let mut rng = streams.open(name);
    match key {
        ONE_OF => rng.pick(items).cloned(),
        SOME_OF => {
            let certain = rng.below(items.len() as u64) as usize;
            let kept = items.iter().enumerate();
            let kept = kept.filter(|(index, _)| rng.below(2) == 0 || *index == certain);
            Some(kept.map(|(_, item)| item.clone()).collect())
        }
        BETWEEN => {
            let (low, high) = ends_of(items).ok()?;
            let amount = draw_between(&mut rng, low.amount, high.amount);
            Some(Magnitude { amount, ..low }.to_json())
        }
        _ => None,
    }
}
