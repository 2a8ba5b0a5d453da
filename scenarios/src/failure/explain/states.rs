//! Shows the evidence: the same fields on each host that is involved.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::evidence::{Evidence, is_within, prefixes};
use super::fields::{compose, is_evicted, is_key, is_opaque, readable_path, short_path};
use super::graph::{EventGraph, Trigger};
use crate::util::text::{abridge, abridge_difference, seconds};

/// The maximum number of fields in the table.
const ROWS_MAX: usize = 10;
/// A run without progress shows this many fields in which its hosts differ.
const DIFFERENCES_MAX: usize = 6;
/// The table adds this many fields whose values are items.
const HOLDERS_MAX: usize = 4;
/// The values of one row share this many characters.
const ROW_CHARS_MAX: usize = 130;
const CELL_CHARS_MAX: usize = 90;
const ABSENT: &str = "(absent)";
const NOT_RECORDED: &str = "(not recorded)";
/// A host that is down has no state.
const DOWN: &str = "-";

/// Fields of several hosts, side by side.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StateTable {
    /// The time of the state, in nanoseconds.
    pub time_ns: u64,
    /// The names of the hosts, in the order of the columns.
    pub hosts: Vec<String>,
    /// The status of the hosts, and then the fields. Empty if there is nothing to show.
    pub rows: Vec<StateRow>,
}

/// One field of a [`StateTable`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StateRow {
    /// The end of its path, such as `log.entries[18]`.
    pub field: String,
    /// Its value on each host.
    pub values: Vec<String>,
}

impl StateTable {
    /// The table as aligned text.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let header = StateRow { field: String::new(), values: self.hosts.clone() };
        let rows = Vec::from_iter([&header].into_iter().chain(&self.rows));
        let mut lines = Vec::from_iter(rows.iter().map(|row| row.field.clone()));
        for column in 0..self.hosts.len() {
            let width = lines.iter().map(|line| line.chars().count()).max().unwrap_or(0);
            for (line, row) in lines.iter_mut().zip(&rows) {
                *line = format!("{line:width$}   {}", row.values[column]);
            }
        }
        if self.rows.is_empty() { Vec::new() } else { lines }
    }
}

/// The recorded state of one host.
struct HostState<'a> {
    lane: usize,
    is_down: bool,
    /// The value at each path.
    values: BTreeMap<&'a str, &'a str>,
}

impl<'a> HostState<'a> {
    fn after(graph: &'a EventGraph, lane: usize, until: usize) -> HostState<'a> {
        let mut values = BTreeMap::new();
        let events = graph.lanes[lane].events.iter().take_while(|event| **event <= until);
        for change in events.flat_map(|event| &graph.events[*event].changes) {
            match &change.after {
                Some(value) => values.insert(change.path.as_str(), value.as_str()),
                None => values.remove(change.path.as_str()),
            };
        }
        HostState { lane, is_down: graph.outage_at(lane, until).is_some(), values }
    }

    fn value_of(&self, field: &str) -> String {
        let from_field = self.values.range(field..).take_while(|(path, _)| path.starts_with(field));
        let parts = from_field.filter(|(path, _)| is_within(path, field));
        let parts = Vec::from_iter(parts.map(|(path, value)| (*path, *value)));
        match parts[..] {
            _ if self.is_down => DOWN.to_owned(),
            [] if self.values.is_empty() || self.is_shortened_above(field) => {
                NOT_RECORDED.to_owned()
            }
            [] => ABSENT.to_owned(),
            _ => compose(field, &parts),
        }
    }

    /// Whether the trace has only the last items of a list or map that contains this field.
    fn is_shortened_above(&self, field: &str) -> bool {
        let mut outer = prefixes(field).filter(|prefix| *prefix != field);
        outer.any(|prefix| self.values.contains_key(format!("{prefix}.length").as_str()))
    }
}

/// The oldest operation that one of these hosts still holds at the end of the run, such as a
/// transaction that is in doubt. A list or table of many ids only remembers finished operations.
pub(super) fn oldest_held_operation(graph: &EventGraph, lanes: &[usize]) -> Option<String> {
    let mut held = BTreeSet::new();
    for host in lanes.iter().map(|lane| HostState::after(graph, *lane, graph.events.len() - 1)) {
        for (path, value) in host.values.iter().filter(|(path, _)| !host.is_shortened_above(path)) {
            let outer = path.rsplit('.').skip(1);
            held.extend(outer.chain([*value]).filter(|text| text.contains('#')));
        }
    }
    let mut ids = graph.operations.iter().map(|operation| &operation.id);
    ids.find(|id| held.contains(id.as_str())).cloned()
}

/// The state of the evidence after the event `until`.
pub(super) struct EvidenceState<'a> {
    graph: &'a EventGraph,
    evidence: &'a Evidence,
    until: usize,
    hosts: Vec<HostState<'a>>,
    /// The paths of the rows.
    fields: Vec<&'a str>,
}

impl<'a> EvidenceState<'a> {
    pub(super) fn new(graph: &'a EventGraph, evidence: &'a Evidence, until: usize) -> Self {
        let mut lanes = evidence.hosts.clone();
        lanes.sort_unstable();
        let hosts = Vec::from_iter(lanes.iter().map(|lane| HostState::after(graph, *lane, until)));
        let current = || hosts.iter().flat_map(|host| &host.values);
        let mut fields = Vec::new();
        for field in &evidence.fields {
            let select = |path: &'a str| super::evidence::select(field, path);
            let mut found = BTreeSet::from_iter(current().filter_map(|(path, _)| select(path)));
            // A field that every host has lost is evidence too.
            if found.is_empty() && !field.contains('*') {
                let events = lanes.iter().flat_map(|lane| graph.history(*lane, until));
                let mut changes = events.flat_map(|event| &graph.events[event].changes);
                let is_entry = field.split('.').any(is_key);
                found.extend(changes.find_map(|change| select(&change.path)).filter(|_| is_entry));
            }
            fields.extend(
                found.into_iter().filter(|path| !fields.contains(path)).collect::<Vec<_>>(),
            );
        }
        if evidence.is_guessed {
            let holders = current().filter(|(_, value)| evidence.items.is_in(value));
            let holders =
                holders.map(|(path, _)| *path).filter(|path| evidence.field_in(path).is_none());
            // The deepest fields are the records of single tasks or entries.
            let holders = holders.map(|path| (std::cmp::Reverse(path.matches('.').count()), path));
            fields.extend(
                BTreeSet::from_iter(holders).into_iter().take(HOLDERS_MAX).map(|(_, path)| path),
            );
        }
        EvidenceState { graph, evidence, until, hosts, fields }
    }

    /// Adds the outermost fields in which hosts of the same role differ. No check says what a run
    /// without progress is about, but the host that is stuck usually stands out.
    pub(super) fn add_differences(&mut self) {
        let mut found = BTreeSet::new();
        for (one, other) in
            self.hosts.iter().flat_map(|one| self.hosts.iter().map(move |other| (one, other)))
        {
            let role = |host: &HostState<'_>| &self.graph.lanes[host.lane].role;
            if role(one) != role(other) || one.is_down || other.is_down {
                continue;
            }
            for (path, value) in one.values.iter().filter(|(_, value)| !is_opaque(value)) {
                if other.values.get(path).is_some_and(|its| its != value && !is_opaque(its)) {
                    found.insert((path.matches('.').count(), *path));
                }
            }
        }
        found.retain(|(_, path)| !self.fields.contains(path));
        self.fields.extend(found.into_iter().take(DIFFERENCES_MAX).map(|(_, path)| path));
    }

    /// Whether the trace lacks a field, because it keeps only the last items of long lists.
    pub(super) fn is_incomplete(&self) -> bool {
        let is_hidden = |host: &HostState<'_>, field: &str| {
            host.is_shortened_above(field) && host.value_of(field) == NOT_RECORDED
        };
        let events = self.hosts.iter().flat_map(|host| self.graph.history(host.lane, self.until));
        let has_evicted_evidence =
            events.map(|event| &self.graph.events[event].changes).any(|all| {
                let mut concerned =
                    all.iter().filter(|one| self.evidence.field_in(&one.path).is_some());
                concerned.any(|change| is_evicted(change, all))
            });
        // An entry that was never among the last ones has no row.
        let is_unseen = |field: &String| {
            let Some((list, key)) = field.rsplit_once('.') else { return false };
            let length = format!("{list}.length");
            let mut paths = self.hosts.iter().flat_map(|host| host.values.keys());
            is_key(key)
                && !self.fields.iter().any(|row| row.ends_with(field))
                && paths.any(|path| path.ends_with(&length))
        };
        has_evicted_evidence
            || self.evidence.fields.iter().any(is_unseen)
            || self.hosts.iter().any(|host| self.fields.iter().any(|field| is_hidden(host, field)))
    }

    /// The end of a field's path, unless another row has the same one.
    fn name_of(&self, field: &str) -> String {
        let name = short_path(field);
        let is_ambiguous =
            self.fields.iter().any(|other| *other != field && short_path(other) == name);
        if is_ambiguous { readable_path(field) } else { name }
    }

    /// `unsynced` has the disk operations of some hosts that are not durable yet.
    pub(super) fn to_table(&self, unsynced: &[(String, String)]) -> StateTable {
        let graph = self.graph;
        // A host of another role has none of the fields, and would only add an empty column.
        let has_values = |host: &&HostState<'_>| {
            let role = &graph.lanes[host.lane].role;
            let mut peers = self.hosts.iter().filter(|peer| graph.lanes[peer.lane].role == *role);
            peers.any(|peer| {
                self.fields.iter().any(|field| ![ABSENT, DOWN].contains(&&*peer.value_of(field)))
            })
        };
        let mut hosts = Vec::from_iter(self.hosts.iter().filter(has_values));
        if hosts.is_empty() {
            hosts = Vec::from_iter(&self.hosts);
        }
        let statuses =
            Vec::from_iter(hosts.iter().map(|host| condition(graph, host.lane, self.until)));
        let mut rows = Vec::new();
        if statuses.iter().any(|status| status != RUNNING) {
            rows.push(StateRow { field: "status".to_owned(), values: statuses });
        }
        for field in self.fields.iter().take(ROWS_MAX) {
            let values = Vec::from_iter(hosts.iter().map(|host| host.value_of(field)));
            rows.push(StateRow { field: self.name_of(field), values: abridge_row(&values) });
        }
        let names = Vec::from_iter(hosts.iter().map(|host| graph.lanes[host.lane].name.clone()));
        if self.evidence.has_disk && !unsynced.is_empty() {
            let of_host = |name: &String| match unsynced.iter().find(|(host, _)| host == name) {
                Some((_, operations)) if operations.is_empty() => "nothing".to_owned(),
                Some((_, operations)) => abridge(operations, ROW_CHARS_MAX / names.len().max(2)),
                None => NOT_RECORDED.to_owned(),
            };
            let values = names.iter().map(of_host).collect();
            rows.push(StateRow { field: "waiting for a sync".to_owned(), values });
        }
        StateTable { time_ns: graph.events[self.until].time_ns, hosts: names, rows }
    }
}

/// Shortens each value around the place at which it differs from another one of its row.
fn abridge_row(values: &[String]) -> Vec<String> {
    let is_present = |value: &&String| ![ABSENT, DOWN].contains(&value.as_str());
    let room =
        (ROW_CHARS_MAX / values.iter().filter(is_present).count().max(1)).min(CELL_CHARS_MAX);
    let abridge = |value: &String| {
        let others = values.iter().filter(is_present).filter(|other| *other != value);
        match others.max_by_key(|other| other.len()) {
            Some(other) => abridge_difference(value, other, room),
            None => abridge(value, room),
        }
    };
    values.iter().map(abridge).collect()
}

const RUNNING: &str = "running";

/// The status of a host after the event `until`, such as `leader in term 3` or `down since 1.500s`.
fn condition(graph: &EventGraph, lane: usize, until: usize) -> String {
    if let Some(outage) = graph.outage_at(lane, until) {
        return format!("down since {}", seconds(graph.events[outage].time_ns));
    }
    let events = graph.history(lane, until).map(|index| &graph.events[index]);
    let mut changes = events.filter(|event| {
        matches!(event.trigger, Trigger::Boot | Trigger::Restart | Trigger::Pause | Trigger::Resume)
    });
    let status = graph.status(lane, until).map(|(_, status)| status.to_string());
    match changes.next() {
        None => "never started".to_owned(),
        Some(event) if event.trigger == Trigger::Pause => {
            format!("paused since {}", seconds(event.time_ns))
        }
        Some(_) => {
            let status = status.filter(|status| !status.is_empty());
            status.or(graph.lanes[lane].role.clone()).unwrap_or_else(|| RUNNING.to_owned())
        }
    }
}
