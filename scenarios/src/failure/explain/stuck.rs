//! Starts the walk for a run that makes no progress, which has no violating event.
//!
//! It begins with the last attempt of the stuck operation, follows the requests that are still
//! being repeated from host to host, and ends with the last decision of each host on that way.

use super::evidence::{Evidence, HOSTS_MAX};
use super::graph::{EventGraph, Trigger};
use super::phrases::join;
use super::states::oldest_held_operation;
use super::topic::request_identifiers;
use super::waits::{RepeatedRequest, repeated_requests};
use super::walk::{DIRECT, INDIRECT, Walk};
use crate::format::Symptom;
use crate::run::RoleKind;
use crate::util::text::seconds;

/// The story has the last decisions of this many hosts.
const DECISIONS_MAX: usize = 3;

pub(super) struct Stuck {
    /// The operation that has not succeeded.
    pub(super) operation: Option<usize>,
    pub(super) requests: Vec<RepeatedRequest>,
}

/// Walks back from the end of the run. `line` is the first of the violation's message.
pub(super) fn walk<'a>(graph: &'a EventGraph, named: &[usize], line: &str) -> (Walk<'a>, Stuck) {
    let last = graph.events.len() - 1;
    let operation = stuck_operation(graph, line);
    let mut evidence = Evidence::default();
    if let Some(stuck) = operation.map(|index| &graph.operations[index]) {
        let mut named = request_identifiers(&stuck.request);
        named.retain(|item| item.contains(char::is_numeric));
        evidence.items.extend(&named);
        evidence.items.extend(std::slice::from_ref(&stuck.id));
    }
    let requests = repeated_requests(graph, operation, &evidence.items);
    // What the other hosts still believe about one that has crashed may be what keeps them waiting.
    let needed = graph.needed_faults(graph.end_ns).into_iter().map(|fault| &graph.faults[fault]);
    let crashes = needed.filter(|fault| fault.symptom() == Symptom::Crash);
    let crashed = crashes.filter(|fault| graph.firings(fault) == 1).flat_map(|fault| &fault.lanes);
    evidence
        .items
        .extend(&Vec::from_iter(crashed.take(1).map(|lane| graph.lanes[*lane].name.clone())));

    let asking = requests.iter().map(|request| &graph.messages[request.last]);
    let asking = asking.flat_map(|message| [message.from, message.to]);
    let special = (0..graph.lanes.len())
        .filter(|lane| graph.outage_at(*lane, last).is_some() || is_leader(graph, *lane, last));
    let lanes = named.iter().copied().chain(graph.hosts_named_in(line));
    for lane in lanes.chain(special).chain(asking).chain(0..graph.lanes.len()) {
        let is_new = !graph.lanes[lane].is_client && !evidence.hosts.contains(&lane);
        if is_new && evidence.hosts.len() < HOSTS_MAX {
            evidence.hosts.push(lane);
        }
    }
    evidence.items.extend(oldest_held_operation(graph, &evidence.hosts).as_slice());
    evidence.guess_fields(graph, "", last);

    let mut walk = Walk::new(graph, evidence);
    for request in &requests {
        walk.reach(graph.messages[request.last].producer, DIRECT);
    }
    if let Some(operation) = operation {
        walk.visit_attempts(operation, last, INDIRECT);
    }
    for (position, lane) in walk.evidence.hosts.clone().into_iter().enumerate() {
        let distance = if position < DECISIONS_MAX { DIRECT } else { INDIRECT };
        visit_last_decision(&mut walk, lane, distance);
        walk.read(lane, last, INDIRECT);
        let mut events = graph.history(lane, last);
        let items = &walk.evidence.items;
        if let Some(noted) =
            events.find(|event| graph.events[*event].own_notes().any(|note| items.is_in(note)))
        {
            walk.visit(noted, distance);
        }
    }
    (walk, Stuck { operation, requests })
}

/// The last operation of the client that the message names, or else of the first client whose last
/// operation has not succeeded.
fn stuck_operation(graph: &EventGraph, line: &str) -> Option<usize> {
    let mut last = vec![None; graph.lanes.len()];
    for (index, operation) in graph.operations.iter().enumerate() {
        last[graph.events[operation.invoked].lane] = (!operation.is_ok()).then_some(index);
    }
    graph.lanes_named_in(line).into_iter().chain(0..last.len()).find_map(|lane| last[lane])
}

fn is_leader(graph: &EventGraph, lane: usize, event: usize) -> bool {
    graph.outage_at(lane, event).is_none()
        && graph.status(lane, event).is_some_and(|(_, status)| status.kind == RoleKind::Leader)
}

/// Adds the last event in which a host has written a note. If it keeps writing that note, takes the
/// first time instead, which shows how the host got into this state.
fn visit_last_decision(walk: &mut Walk<'_>, lane: usize, distance: u8) {
    let (graph, last) = (walk.graph, walk.graph.events.len() - 1);
    if let Some((elected, _)) = graph.status(lane, last).filter(|_| is_leader(graph, lane, last)) {
        walk.visit(elected, distance);
    }
    let mut decisions = graph.history(lane, last).filter(|event| graph.events[*event].written > 0);
    let latest = decisions.next();
    let note = latest.and_then(|latest| graph.events[latest].own_notes().last());
    let has_note = |event: &usize| graph.events[*event].own_notes().any(|own| Some(own) == note);
    let first = decisions.filter(has_note).last().or(latest);
    if let Some(first) = first {
        walk.visit(first, distance);
    }
    // A host that crashes after each restart would otherwise appear twice.
    if first.is_none_or(|first| graph.events[first].trigger != Trigger::Restart)
        && let Some(outage) = graph.outage_at(lane, last)
    {
        walk.reach(outage, distance);
    }
}

/// Says which hosts are down at the end of a run, whether any leads, and which links are cut.
pub(super) fn describe_end(graph: &EventGraph) -> String {
    let last = graph.events.len() - 1;
    let hosts = Vec::from_iter((0..graph.lanes.len()).filter(|lane| !graph.lanes[*lane].is_client));
    let outages = Vec::from_iter(hosts.iter().filter_map(|lane| graph.outage_at(*lane, last)));
    let mut sentences = Vec::new();
    match outages[..] {
        [] => {}
        // A host that crashes by itself may have done so after each of many restarts.
        [outage] if graph.fault_of(outage).is_none() => {
            sentences.push(format!("{} is down.", graph.actor(outage)));
        }
        [outage] => {
            let since = seconds(graph.events[outage].time_ns);
            sentences.push(format!("{} has been down since {since}.", graph.actor(outage)));
        }
        _ => {
            let names = Vec::from_iter(outages.iter().map(|event| graph.actor(*event).to_owned()));
            sentences.push(format!("{} are down.", join(&names)));
        }
    }
    let mut statuses = hosts.iter().filter_map(|lane| graph.status(*lane, last));
    let has_terms = statuses.any(|(_, status)| status.epoch.is_some());
    if has_terms && !hosts.iter().any(|lane| is_leader(graph, *lane, last)) {
        sentences.push("No running host is a leader.".to_owned());
    }
    sentences.extend(describe_cuts(graph));
    sentences.join(" ")
}

/// A heal can end a part of a partition, so this names the links and not the fault.
fn describe_cuts(graph: &EventGraph) -> Option<String> {
    let links = &graph.cuts.iter().rfind(|cut| cut.from_ns <= graph.end_ns)?.links;
    // The senders that cannot reach the same receivers form a group.
    let mut groups: Vec<(Vec<String>, Vec<String>)> = Vec::new();
    for of_sender in links.chunk_by(|one, next| one[0] == next[0]) {
        let name = |host: usize| graph.host_names.of(seedbed_sim::NodeId::host(host as u32));
        let receivers = Vec::from_iter(of_sender.iter().map(|link| name(link[1])));
        match groups.iter_mut().find(|(_, known)| *known == receivers) {
            Some((senders, _)) => senders.push(name(of_sender[0][0])),
            None => groups.push((vec![name(of_sender[0][0])], receivers)),
        }
    }
    let describe =
        |(from, to): &(Vec<String>, Vec<String>)| format!("from {} to {}", join(from), join(to));
    let mut texts = Vec::from_iter(groups.iter().take(DECISIONS_MAX).map(describe));
    if groups.len() > texts.len() {
        texts.push("and others".to_owned());
    }
    (!texts.is_empty()).then(|| format!("Links are still cut: {}.", texts.join("; ")))
}

impl EventGraph {
    /// The event since which a host is down, if it is down after `event`.
    pub(super) fn outage_at(&self, lane: usize, event: usize) -> Option<usize> {
        // The power can also fail while the process is down. The first crash counts.
        let takes_down = |event: &usize| self.events[*event].trigger.takes_host_down();
        self.history(lane, event).take_while(takes_down).last()
    }
}
