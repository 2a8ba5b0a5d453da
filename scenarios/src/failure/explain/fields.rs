//! Selects the state changes that an explanation shows.

use seedbed_sim::VecMap;

use super::graph::{Event, EventGraph, Trigger};
use super::layers::Layers;
use super::topic::{Topic, TopicMask, stems, words};
use crate::run::Change;
use crate::util::text::{abridge_around, abridge_difference};

/// The maximum number of state changes in a step.
const CHANGES_MAX: usize = 4;
/// The maximum number of characters in a value.
const VALUE_MAX: usize = 64;

/// Ranks the fields of a protocol's state. Fields that change rarely rank higher.
pub(super) struct FieldRanking {
    /// How often fields with each name changed in the run.
    counts: VecMap<String, usize>,
    /// Word stems from the violated property and from the title. A field ranks higher if its name
    /// matches one.
    stems: Vec<String>,
    layers: Layers,
}

/// The field's name, which is the last part of its path apart from indices and keys.
pub(super) fn name(change: &Change) -> &str {
    change.path.rsplit('.').find(|part| !part.contains(char::is_numeric)).unwrap_or_default()
}

fn values(change: &Change) -> impl Iterator<Item = &String> {
    change.before.iter().chain(&change.after)
}

/// The identifiers that the value of a field gains or loses.
pub(super) fn moved_identifiers(change: &Change, topic: &Topic) -> TopicMask {
    values(change).fold(0, |mask, value| mask ^ topic.find(value))
}

/// The identifiers that a change concerns. Either the field's path has them, or its value gains or
/// loses them.
pub(super) fn changed_identifiers(change: &Change, topic: &Topic) -> TopicMask {
    topic.find_in_path(&change.path) | moved_identifiers(change, topic)
}

/// Whether a change is only an effect of the way in which states are recorded.
pub(super) fn is_artifact(change: &Change, all: &[Change]) -> bool {
    is_evicted(change, all) || is_moved(change, all)
}

/// Whether an item has only left the recorded end of a collection that has grown.
fn is_evicted(change: &Change, all: &[Change]) -> bool {
    let number = |value: &Option<String>| value.as_ref().and_then(|text| text.parse::<u64>().ok());
    change.after.is_none()
        && all.iter().any(|other| {
            other.path.strip_suffix("length").is_some_and(|list| change.path.starts_with(list))
                && number(&other.after) > number(&other.before)
        })
}

/// Whether a change only reflects that the items of a list have shifted.
fn is_moved(change: &Change, all: &[Change]) -> bool {
    let is_index = |part: &str| part.len() < 3 && part.parse::<u8>().is_ok();
    let is_neighbour = |other: &Change| {
        let parts = change.path.split('.').zip(other.path.split('.'));
        let mut different = parts.filter(|(one, other)| one != other);
        name(other) == name(change)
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
    is_large(first) || (is_time && first.starts_with(char::is_numeric)) || is_binary(value)
}

fn is_binary(value: &str) -> bool {
    value.contains(|letter: char| letter.is_control() || letter == char::MAX)
}

pub(super) fn is_empty(value: &str) -> bool {
    ["[]", "{}", "none", "0", "false", "\"\""].contains(&value)
}

/// Whether a change shows only a time, a hash, an unrelated id or an empty value.
fn is_noise(change: &Change, topic: &Topic) -> bool {
    (change.path.split('.').any(is_large) && !topic.is_in(&change.path))
        || values(change).any(|value| is_opaque(value))
        || values(change).all(|value| is_empty(value))
}

/// The end of a path, as [`readable_path`] writes it. A long id keeps only its last digits.
pub(super) fn short_path(path: &str) -> String {
    let parts: Vec<&str> = path.split('.').collect();
    let last = parts.len().saturating_sub(4);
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
fn is_key(part: &str) -> bool {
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

impl FieldRanking {
    pub(super) fn new(graph: &EventGraph, property: &str, title: &str) -> FieldRanking {
        let mut counts = VecMap::new();
        for change in graph.events.iter().flat_map(|event| &event.changes) {
            *counts.entry(name(change).to_owned()).or_default() += 1;
        }
        let stems = stems(property).chain(stems(title)).map(str::to_owned).collect();
        FieldRanking { counts, stems, layers: Layers::new(graph) }
    }

    /// Whether the violated property or the title has a word with this stem.
    pub(super) fn is_named(&self, stem: &str) -> bool {
        self.stems.iter().any(|known| known == stem)
    }

    /// The most relevant state changes of an event, best first.
    pub(super) fn best<'a>(&self, event: &'a Event, topic: &Topic) -> Vec<&'a Change> {
        let lengths = event.changes.iter().filter_map(|change| change.path.strip_suffix("length"));
        let truncated: Vec<&str> = lengths.collect();
        let is_restart = event.trigger == Trigger::Restart;
        let mut ranked = Vec::new();
        for (index, change) in event.changes.iter().enumerate().filter(|_| !event.is_snapshot) {
            let is_overwritten = values(change).count() == 2;
            let mentioned = changed_identifiers(change, topic);
            let is_mentioned = mentioned != 0;
            // Fields appear and disappear as a side effect of status changes, restarts and list
            // truncation.
            let is_incidental = event.status.is_some()
                || is_restart
                || truncated.iter().any(|prefix| change.path.starts_with(prefix));
            let is_about_value = moved_identifiers(change, topic) != 0
                && !values(change).any(|value| is_binary(value));
            // When an empty field gains content, the diff lists it as removed and its parts as new.
            // Skip that removal.
            let is_filled = change.after.is_none()
                && values(change).all(|value| ["none", "[]", "{}"].contains(&value.as_str()));
            if is_filled
                || (is_noise(change, topic) && !is_about_value)
                || (is_incidental && !is_overwritten && !is_mentioned)
                || is_artifact(change, &event.changes)
            {
                continue;
            }
            let traits = [
                (is_mentioned, -5 - 3 * mentioned.count_ones() as i32),
                (stems(name(change)).any(|stem| self.is_named(stem)), -4),
                (is_overwritten, -3),
                (change.after.is_none() && !is_about_value, 5),
                (self.layers.own(&change.path), 8),
            ];
            let cost =
                self.counts[name(change)].ilog2() as usize + change.path.matches('.').count();
            let points: i32 = traits.iter().filter(|(has, _)| *has).map(|(_, points)| points).sum();
            ranked.push((cost as i32 + points, index));
        }
        ranked.sort_unstable();
        // If several elements of a list change in the same way, show only one.
        let mut best: Vec<&Change> = Vec::new();
        for (_, index) in ranked.iter().take_while(|(rank, _)| *rank < ranked[0].0 + 10) {
            let change = &event.changes[*index];
            let is_told =
                |other: &&Change| name(other) == name(change) && other.after == change.after;
            // A finished request removes many fields. One of them says enough.
            let is_cleanup = change.after.is_none()
                && moved_identifiers(change, topic) == 0
                && best.iter().any(|other| other.after.is_none());
            let is_below = self.layers.own(&change.path)
                && best.iter().any(|other| !self.layers.own(&other.path));
            // The bookkeeping of an embedded protocol says little, even if nothing else changed.
            let room = if self.layers.own(&change.path) { CHANGES_MAX / 2 } else { CHANGES_MAX };
            if best.len() < room && !best.iter().any(is_told) && !is_cleanup && !is_below {
                best.push(change);
            }
        }
        best
    }

    /// The most relevant changes as text, such as `term 2 → 3, voted_for n1 → none`.
    pub(super) fn describe(&self, event: &Event, topic: &Topic) -> Option<String> {
        let texts = self.best(event, topic).into_iter().map(|Change { path, before, after }| {
            let path = short_path(path);
            let short = |value: &str| abridge_around(value, VALUE_MAX, |word| topic.is_in(word));
            match (before.as_deref().map(str::trim), after.as_deref().map(str::trim)) {
                (Some(before), Some(after)) => format!(
                    "{path} {} → {}",
                    abridge_difference(before, after, VALUE_MAX),
                    abridge_difference(after, before, VALUE_MAX)
                ),
                (None, after) => format!("{path} = {}", short(after.unwrap_or_default())),
                (Some(before), None) => format!("{path} {} → (removed)", short(before)),
            }
        });
        Some(texts.collect::<Vec<String>>().join(", ")).filter(|text| !text.is_empty())
    }
}
