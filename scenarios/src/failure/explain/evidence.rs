//! What a failed check has read: some hosts, some fields of their state, and some items.
//!
//! A check can say this in its [`Subject`]. If it returns only a message, the evidence is whatever
//! that message mentions.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_sim::Subject;

use super::fields::{is_artifact, is_initial, is_key, is_opaque, is_regression, moves_item};
use super::graph::{Event, EventGraph, Trigger};
use super::topic::{Topic, identifiers, stems};
use crate::run::Change;

/// The names in [`Subject::fields`] that are not part of a node's state.
const STATUS: &str = "status";
const DISK: &str = "disk";
/// A table of states has room for this many hosts.
pub(super) const HOSTS_MAX: usize = 5;
/// A message that names no host concerns at most this many.
const UNNAMED_HOSTS_MAX: usize = 3;
/// A message suggests at most this many fields.
const GUESSED_FIELDS_MAX: usize = 4;
/// The search for those fields examines this many entries of lists and maps.
const ENTRIES_MAX: usize = 24;
/// A word such as `log` does not select a field with more parts than this.
const PARTS_MAX: usize = 8;

#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    /// The lanes of the hosts. The one that violated the property comes first.
    pub(super) hosts: Vec<usize>,
    /// Identifiers such as `index 18`, as they occur in notes, messages and values.
    pub(super) items: Topic,
    /// Paths in the state, as [`InvariantError::field`](seedbed_sim::InvariantError::field) takes
    /// them.
    pub(super) fields: Vec<String>,
    pub(super) has_status: bool,
    pub(super) has_disk: bool,
    /// Whether the fields come from the words of the message, and not from the check.
    pub(super) is_guessed: bool,
}

impl Evidence {
    /// The evidence of an invariant that failed in the event `handler`. If neither its subject nor
    /// its message leads to a field, these are the fields that the handler has changed.
    pub(super) fn of_invariant(
        graph: &EventGraph,
        subject: &Subject,
        line: &str,
        handler: usize,
    ) -> Evidence {
        let mut hosts = graph.lanes_of(subject);
        if hosts.is_empty() {
            hosts = graph.hosts_named_in(line);
        }
        let names_hosts = !hosts.is_empty();
        if !names_hosts {
            hosts.push(graph.events[handler].lane);
        }
        let mut evidence = Evidence { hosts, items: Topic::new(&subject.items), ..Self::default() };
        for field in &subject.fields {
            match field.as_str() {
                STATUS => evidence.has_status = true,
                DISK => evidence.has_disk = true,
                _ => evidence.fields.push(field.clone()),
            }
        }
        if subject.fields.is_empty() {
            evidence.items.extend(&identifiers(line));
            // What one host believes about another one is stored under that host's name.
            if evidence.items.is_empty() {
                let others =
                    evidence.hosts.iter().filter(|lane| **lane != graph.events[handler].lane);
                let names = Vec::from_iter(others.map(|lane| graph.lanes[*lane].name.clone()));
                evidence.items.extend(&names);
            }
            evidence.guess_fields(graph, line, handler);
            if evidence.fields.is_empty() {
                let changed = graph.events[handler].main_changes().take(GUESSED_FIELDS_MAX);
                evidence.fields = changed.map(|change| from_root(&change.path)).collect();
            }
        }
        if !names_hosts {
            evidence.add_last_writers(graph, handler);
        }
        evidence.hosts.truncate(HOSTS_MAX);
        evidence
    }

    /// Chooses the fields that have an item as their key, or whose names occur in `line`. An entry
    /// that lasts only as long as a message takes is the record of a request, and is left out.
    pub(super) fn guess_fields(&mut self, graph: &EventGraph, line: &str, last: usize) {
        self.is_guessed = true;
        let events = self.hosts.iter().flat_map(|lane| graph.history(*lane, last));
        let changes = events.flat_map(|event| &graph.events[event].changes);
        let paths: BTreeSet<&str> = changes.map(|change| change.path.as_str()).collect();
        let words: Vec<&str> = stems(line).collect();

        let mut fields = Vec::new();
        let slow_ns = graph.slow_ns();
        for entry in self.keyed_fields(&paths) {
            let parts =
                BTreeSet::from_iter(paths.iter().copied().filter(|path| is_within(path, entry)));
            let changed = graph.events[last].main_changes().map(|change| &*change.path);
            if parts.len() > 2 * PARTS_MAX {
                // The entry is a whole replica or shard, so take the parts that matter in it.
                fields.extend(changed.filter(|path| parts.contains(path)).take(2));
                fields.extend(named_fields(&parts, entry, &words));
            } else if self
                .hosts
                .iter()
                .any(|lane| graph.longest_life_ns(*lane, entry, last) > slow_ns)
            {
                fields.push(entry);
            }
        }
        fields.extend(named_fields(&paths, "", &words));
        fields.dedup();
        self.fields = fields.into_iter().take(GUESSED_FIELDS_MAX).map(from_root).collect();

        let statuses = self.hosts.iter().filter_map(|lane| graph.status(*lane, last));
        let mut names = statuses.flat_map(|(_, status)| stems(&status.name));
        self.has_status = names.any(|name| words.contains(&name));
    }

    /// The entries of lists and maps whose keys are items, outermost first.
    fn keyed_fields<'a>(&self, paths: &BTreeSet<&'a str>) -> Vec<&'a str> {
        let mut fields = BTreeSet::new();
        for path in paths.iter().filter(|path| self.items.is_in_path(path)) {
            fields.extend(prefixes(path).find(|prefix| self.items.is_in_path(prefix)));
        }
        let mut fields = Vec::from_iter(fields);
        fields.sort_by_key(|field| field.matches('.').count());
        fields.truncate(ENTRIES_MAX);
        fields
    }

    /// Adds the hosts that have last written a field, or a note about an item.
    fn add_last_writers(&mut self, graph: &EventGraph, last: usize) {
        for event in graph.events[..=last].iter().rev() {
            if self.hosts.len() == UNNAMED_HOSTS_MAX {
                return;
            }
            let is_new = !self.hosts.contains(&event.lane) && !graph.lanes[event.lane].is_client;
            if is_new && self.is_written_by(event) {
                self.hosts.push(event.lane);
            }
        }
    }

    /// The part of `path` that one of the fields selects.
    pub(super) fn field_in<'a>(&self, path: &'a str) -> Option<&'a str> {
        self.fields.iter().find_map(|field| select(field, path))
    }

    /// The changes that an event has made to the evidence.
    pub(super) fn changes<'a>(&'a self, event: &'a Event) -> impl Iterator<Item = &'a Change> {
        let changes = event.changes.iter().filter(|_| !event.is_snapshot);
        let concerned = changes.filter(|change| {
            self.field_in(&change.path).is_some()
                || (self.is_guessed && moves_item(change, &self.items))
        });
        concerned.filter(|change| {
            !self.is_dropped(event, change)
                && (!is_initial(change) || replaces_variant(change, &event.changes))
                && !is_artifact(change, &event.changes)
        })
    }

    /// A host that takes another role drops the fields of the old one as a matter of course.
    pub(super) fn is_dropped(&self, event: &Event, change: &Change) -> bool {
        let changes_role = event.status.is_some() && event.trigger != Trigger::Restart;
        changes_role && change.after.is_none() && !self.items.is_in_path(&change.path)
    }

    /// Whether an event has changed the evidence, or has written a note about an item.
    pub(super) fn is_written_by(&self, event: &Event) -> bool {
        (self.has_status && event.status.is_some())
            || event.notes.iter().any(|note| self.items.is_in(note))
            || self.changes(event).next().is_some()
    }
}

/// Whether a new field is part of a value that takes the place of a plain one, as when an enum goes
/// from `running` to `finished { counters }`.
fn replaces_variant(change: &Change, all: &[Change]) -> bool {
    all.iter().any(|old| is_regression(old) && is_within(&change.path, &old.path))
}

/// A field that selects only this path, and no deeper one with the same name.
fn from_root(path: &str) -> String {
    format!(".{path}")
}

/// The beginning of `path`, up to the end of the parts that match `field`.
pub(super) fn select<'a>(field: &str, path: &'a str) -> Option<&'a str> {
    if let Some(field) = field.strip_prefix('.') {
        return is_within(path, field).then(|| &path[..field.len()]);
    }
    let matches_end = |prefix: &&str| {
        let mut parts = prefix.rsplit('.');
        field
            .rsplit('.')
            .all(|wanted| parts.next().is_some_and(|part| [part, "*"].contains(&wanted)))
    };
    // Nearly all paths fail this quick test.
    let first = field.split('.').next().unwrap_or_default();
    if first != "*" && !path.contains(first) {
        return None;
    }
    prefixes(path).find(matches_end)
}

/// For `log.3.term`, these are `log`, `log.3` and `log.3.term`.
pub(super) fn prefixes(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('.').map(|(at, _)| &path[..at]).chain([path])
}

/// Whether `path` is this field, or a part of it.
pub(super) fn is_within(path: &str, field: &str) -> bool {
    path.strip_prefix(field).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// The small fields inside `parent` whose names consist of these word stems.
fn named_fields<'a>(paths: &BTreeSet<&'a str>, parent: &str, words: &[&str]) -> Vec<&'a str> {
    let is_named = |field: &&str| {
        let mut name = stems(field.rsplit('.').next().unwrap_or_default()).peekable();
        name.peek().is_some() && name.all(|stem| words.contains(&stem))
    };
    let mut parts: BTreeMap<&str, usize> = BTreeMap::new();
    for path in paths {
        let inner = prefixes(path).filter(|field| field.len() > parent.len());
        let outside_collections =
            inner.take_while(|field| !field[parent.len()..].split('.').any(is_key));
        for field in outside_collections.filter(is_named) {
            *parts.entry(field).or_default() += 1;
        }
    }
    parts.into_iter().filter(|(_, count)| *count <= PARTS_MAX).map(|(field, _)| field).collect()
}

impl Event {
    /// The changes that a reader can make sense of, which leaves out times and hashes.
    pub(super) fn main_changes(&self) -> impl Iterator<Item = &Change> {
        self.changes.iter().filter(|change| {
            let is_readable = change.after.as_deref().is_some_and(|value| !is_opaque(value));
            is_readable && !self.is_snapshot && !is_artifact(change, &self.changes)
        })
    }
}

impl EventGraph {
    /// The longest time for which a host has had a field without a break. One that it still has
    /// after the event `last` counts as lasting for ever.
    fn longest_life_ns(&self, lane: usize, field: &str, last: usize) -> u64 {
        let (mut parts, mut since_ns, mut longest_ns) = (BTreeSet::new(), 0, 0);
        for event in self.lanes[lane].events.iter().take_while(|event| **event <= last) {
            let Event { changes, time_ns, .. } = &self.events[*event];
            if parts.is_empty() {
                since_ns = *time_ns;
            }
            for change in changes.iter().filter(|change| is_within(&change.path, field)) {
                match change.after {
                    Some(_) => parts.insert(&change.path),
                    None => parts.remove(&change.path),
                };
                longest_ns = longest_ns.max(time_ns - since_ns);
            }
        }
        if parts.is_empty() { longest_ns } else { u64::MAX }
    }

    /// The lanes of the hosts in a subject, without repetitions.
    pub(super) fn lanes_of(&self, subject: &Subject) -> Vec<usize> {
        let names = subject.hosts.iter().map(|host| self.host_names.of(*host));
        self.hosts_named_in(&Vec::from_iter(names).join(" "))
    }

    /// The lanes of the hosts that a text names, in its order.
    pub(super) fn hosts_named_in(&self, text: &str) -> Vec<usize> {
        let mut lanes = self.lanes_named_in(text);
        lanes.retain(|lane| !self.lanes[*lane].is_client);
        lanes
    }

    pub(super) fn lanes_named_in(&self, text: &str) -> Vec<usize> {
        let mut lanes = Vec::new();
        for word in text.split(|letter: char| !letter.is_alphanumeric() && !"-_#".contains(letter))
        {
            let lane = self.lanes.iter().position(|lane| lane.name == word);
            lanes.extend(lane.filter(|lane| !lanes.contains(lane)));
        }
        lanes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_starts_at_any_depth_and_includes_its_parts() {
        let path = "raft.role.leader.progress.n2.matched";
        assert_eq!(select("progress.*.matched", path), Some(path));
        assert_eq!(select("progress.n2", path), Some("raft.role.leader.progress.n2"));
        assert_eq!(select("progress.n", path), None);
        assert_eq!(select("log.entries.1", "log.entries.18.term"), None);
    }
}
