//! Describes the state of hosts at the end of an explanation.

use std::collections::BTreeMap;

use super::HostState;
use super::fields::{is_empty, is_opaque, short_path};
use super::graph::{EventGraph, Trigger};
use super::select::Selection;
use super::topic::{is_lane_name, operation_ids, stems, words};
use crate::util::text::{abridge_around, seconds};

/// At most this many hosts get a line of their own. The others are grouped by status.
const HOSTS_MAX: usize = 12;
/// The maximum number of fields of one host.
const FIELDS_MAX: usize = 16;
/// The maximum number of fields with the same parent. It does not apply to the top level.
const SIBLINGS_MAX: usize = 6;
/// A collection with more items is a log or a table, whose single items say little.
const SMALL_COLLECTION_MAX: usize = 6;
/// The maximum number of characters in a value.
const VALUE_MAX: usize = 64;

/// The fields of a host's state, by path.
type StateFields<'a> = BTreeMap<&'a str, &'a str>;

/// The recorded state of a lane after the event `until`.
fn fields_at(graph: &EventGraph, lane: usize, until: usize) -> StateFields<'_> {
    let mut fields = StateFields::new();
    let events = graph.lanes[lane].events.iter().take_while(|event| **event <= until);
    for change in events.flat_map(|event| &graph.events[*event].changes) {
        match &change.after {
            Some(value) => fields.insert(&change.path, value),
            None => fields.remove(change.path.as_str()),
        };
    }
    fields
}

/// Whether a word looks like `k3`.
fn is_key(word: &str) -> bool {
    let is_numbered = word.starts_with(char::is_alphabetic) && word.ends_with(char::is_numeric);
    is_numbered && !is_lane_name(word) && !word.starts_with('o')
}

fn parent(path: &str) -> &str {
    path.rsplit_once('.').map_or("", |(parent, _)| parent)
}

/// The paths of the large collections in a state.
fn large_collections<'a>(fields: &StateFields<'a>) -> Vec<&'a str> {
    let mut items: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for path in fields.keys() {
        for (at, _) in path.match_indices('.') {
            let key = path[at + 1..].split('.').next().unwrap_or_default();
            let keys = items.entry(&path[..at]).or_default();
            if key.contains(char::is_numeric) && keys.last() != Some(&key) {
                keys.push(key);
            }
        }
    }
    items.retain(|_, keys| keys.len() > SMALL_COLLECTION_MAX);
    items.into_keys().collect()
}

fn is_in_any(path: &str, collections: &[&str]) -> bool {
    !path.ends_with(".length")
        && collections.iter().any(|collection| {
            path.strip_prefix(collection).is_some_and(|rest| rest.starts_with('.'))
        })
}

impl Selection<'_> {
    /// The items that hosts still hold outside their logs and tables: the oldest operation, and a
    /// key that only one host of a role has. In a run without progress, these are often stuck.
    pub(super) fn lingering_items(&self) -> Vec<String> {
        let graph = self.graph;
        let hosts = (0..graph.lanes.len()).filter(|lane| !graph.lanes[*lane].is_client);
        let all: Vec<(usize, StateFields<'_>)> =
            hosts.take(HOSTS_MAX).map(|lane| (lane, fields_at(graph, lane, self.last))).collect();
        let (mut ids, mut keys): (Vec<&str>, Vec<&str>) = (Vec::new(), Vec::new());
        for (lane, fields) in &all {
            let large = large_collections(fields);
            let peers =
                all.iter().filter(|(other, _)| graph.lanes[*other].role == graph.lanes[*lane].role);
            for (path, value) in fields.iter().filter(|(path, _)| !is_in_any(path, &large)) {
                // A list of ids, or a table by id, usually remembers finished operations.
                ids.extend(operation_ids(value).filter(|id| id == value));
                ids.extend(operation_ids(parent(path)));
                let holders = peers.clone().filter(|(_, other)| other.contains_key(path)).count();
                if holders == 1 && peers.clone().count() > 2 {
                    keys.extend(words(path).filter(|word| is_key(word)));
                }
            }
        }
        let mut held = graph.operations.iter().map(|operation| operation.id.as_str());
        let oldest = held.find(|id| ids.contains(id));
        oldest.into_iter().chain(keys.first().copied()).map(str::to_owned).collect()
    }

    /// The states of `lanes`, which must be hosts.
    pub(super) fn host_states(&self, lanes: &[usize]) -> Vec<HostState> {
        let graph = self.graph;
        let (detailed, others) = lanes.split_at(lanes.len().min(HOSTS_MAX));
        let all: Vec<StateFields<'_>> =
            detailed.iter().map(|lane| fields_at(graph, *lane, self.last)).collect();
        let mut states = Vec::new();
        for (lane, fields) in detailed.iter().zip(&all) {
            let is_peer = |other: usize| graph.lanes[other].role == graph.lanes[*lane].role;
            let peers = detailed.iter().zip(&all).filter(|(other, _)| is_peer(**other));
            let peers: Vec<&StateFields<'_>> = peers.map(|(_, fields)| fields).collect();
            let (status, fields) = (self.condition(*lane), self.describe_fields(fields, &peers));
            states.push(HostState { lanes: vec![*lane], status, fields });
        }
        states.sort_by_key(|state| state.lanes[0]);
        for later in (0..states.len()).rev() {
            let is_same = |state: &&HostState| state.fields == states[later].fields;
            if let Some(first) = states[..later].iter().find(is_same)
                && !first.fields.is_empty()
            {
                states[later].fields = format!("the same as {}", graph.lanes[first.lanes[0]].name);
            }
        }
        let mut groups: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for lane in others {
            groups.entry(self.condition(*lane)).or_default().push(*lane);
        }
        for (status, lanes) in groups {
            states.push(HostState { lanes, status, fields: String::new() });
        }
        states
    }

    /// The role and status of a host, and its last outage.
    fn condition(&self, lane: usize) -> String {
        use Trigger::{Pause, Restart, Resume};
        let graph = self.graph;
        let mut parts = Vec::from_iter(graph.lanes[lane].role.clone());
        let status = graph.status(lane, self.last).map(|(_, status)| status.to_string());
        let status = status.filter(|status| !status.is_empty() && !parts.contains(status));
        let mut events = graph.history(lane, self.last).map(|index| &graph.events[index]);
        let has_booted = events.clone().next().is_some();
        let outage = events.find(|event| {
            event.trigger.takes_host_down() || matches!(event.trigger, Pause | Restart | Resume)
        });
        match outage.map(|event| (event.trigger, seconds(event.time_ns))) {
            Some((trigger, time)) if trigger.takes_host_down() => {
                parts.push(format!("down since {time}"))
            }
            Some((Pause, time)) => {
                parts.extend(status.into_iter().chain([format!("paused since {time}")]))
            }
            Some((Restart, time)) => {
                parts.extend(status.into_iter().chain([format!("restarted at {time}")]))
            }
            _ if !has_booted => parts.push("never started".to_owned()),
            _ => parts.push(status.unwrap_or_else(|| "running".to_owned())),
        }
        parts.join(", ")
    }

    /// The fields that say most, grouped by parent: `term 3; role.leader.transfer: target n1`.
    fn describe_fields(&self, fields: &StateFields<'_>, peers: &[&StateFields<'_>]) -> String {
        let large = large_collections(fields);
        let mut ranked: Vec<(i32, &str)> = Vec::new();
        for (path, value) in fields.iter().filter(|(_, value)| !is_opaque(value)) {
            let name = path.rsplit('.').next().unwrap_or_default();
            let mentioned = self.topic.find_in_path(path) | self.topic.find(value);
            let alike = peers.iter().filter(|peer| peer.get(path) == Some(value)).count();
            let stands_out = peers.len() > 1 && 2 * alike <= peers.len();
            let mut others = peers.iter().filter_map(|peer| peer.get(path));
            let is_contradicted = others.any(|other| other != value);
            let is_word = value.chars().all(char::is_alphabetic) && !is_empty(value);
            let traits = [
                (mentioned != 0, 5 + 4 * mentioned.count_ones() as i32),
                (stands_out, 3),
                (stands_out && is_contradicted, 1),
                (is_word || name == "length", 3),
                (stems(name).any(|stem| self.fields.is_named(stem)), 3),
                (is_empty(value) && !(stands_out && is_contradicted), -7),
                (self.layers.own(path), -2),
                // Tables always differ a little while the run makes progress.
                (
                    is_in_any(path, &large)
                        && !(is_contradicted && self.explanation.violation.is_none()),
                    -8,
                ),
            ];
            let points: i32 = traits.iter().filter(|(has, _)| *has).map(|(_, points)| points).sum();
            ranked.push((path.matches('.').count() as i32 - points, path));
        }
        ranked.sort_unstable();
        let mut groups: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        let mut room = FIELDS_MAX;
        for (_, path) in ranked.iter().take_while(|(rank, _)| *rank < 4) {
            let name = path.rsplit('.').next().unwrap_or_default();
            let siblings = groups.get(parent(path)).map_or(0, Vec::len);
            if room > 0 && (siblings < SIBLINGS_MAX || parent(path).is_empty()) {
                let value = abridge_around(fields[path], VALUE_MAX, |word| self.topic.is_in(word));
                groups.entry(parent(path)).or_default().push(format!(
                    "{} {}",
                    short_path(name),
                    value.trim()
                ));
                room -= 1;
            }
        }
        let texts = groups.iter().map(|(parent, fields)| match parent.is_empty() {
            true => fields.join(", "),
            false => format!("{}: {}", short_path(parent), fields.join(", ")),
        });
        texts.collect::<Vec<String>>().join("\n")
    }
}
