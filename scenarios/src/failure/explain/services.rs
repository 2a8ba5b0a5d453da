//! The damage that an application shows when it fails: services that are not up, and lost writes.
//!
//! A driver that gets no answer can only say so. The cause is then with another service, and often
//! in a file that a power failure has changed.

use std::collections::BTreeMap;

use seedbed_sim::disk::LostChange;

use super::graph::{Event, EventGraph, Trigger};
use super::phrases::join;
use crate::run::RoleKind;
use crate::util::text::{abridge, seconds};

/// The maximum number of services that are listed as not up.
const SERVICES_MAX: usize = 4;
/// The maximum number of files that are listed for a power failure.
const FILES_MAX: usize = 6;
/// A quoted log line has at most this many characters.
const LINE_CHARS_MAX: usize = 140;
/// A complaint about a file is among this many last lines of a host.
const LINES_MAX: usize = 12;
const LOSSES_MAX: usize = 2;
/// A running service has this long to show that it still works.
const ANSWER_NS: u64 = 1_000_000_000;

/// One sentence for each service that is not up at `time_ns`, and then the files that the last
/// power failure has changed. The violation's own message describes the `failing` service.
pub(super) fn describe_damage(
    graph: &EventGraph,
    time_ns: u64,
    failing: Option<usize>,
) -> Vec<String> {
    // The end of a test checks all services again, so look at the moment before.
    let before = graph.events.partition_point(|event| event.time_ns < time_ns);
    let Some(last) = before.checked_sub(1) else { return Vec::new() };
    let others = (0..graph.lanes.len()).filter(|lane| Some(*lane) != failing);
    let mut lines = Vec::from_iter(others.filter_map(|lane| describe_service(graph, lane, last)));
    if lines.len() > SERVICES_MAX {
        let others = lines.drain(SERVICES_MAX - 1..).len();
        lines.push(format!("{others} more services are not up."));
    }
    lines.extend(describe_last_power_failure(&graph.events[..=last], graph));
    lines
}

/// Says since when a service is not up after the event `last`. `None` if it is up.
fn describe_service(graph: &EventGraph, lane: usize, last: usize) -> Option<String> {
    let name = &graph.lanes[lane].name;
    let time = |event: usize| seconds(graph.events[event].time_ns);
    if let Some(outage) = graph.outage_at(lane, last) {
        return Some(format!("{name} is not up: its host has been down since {}.", time(outage)));
    }
    // A service is a candidate from the start of its program until it shows that it works.
    let statuses = graph
        .history(lane, last)
        .filter_map(|event| Some((event, graph.events[event].status.as_ref()?)));
    let (since, _) =
        statuses.take_while(|(_, status)| status.kind == RoleKind::Candidate).last()?;
    let events = graph.history(lane, last).take_while(|event| *event >= since);
    let mut output = events.flat_map(|event| graph.events[event].log.iter().rev());
    let line = output.find(|line| !line.is_detail() && !line.text.trim().is_empty());
    let log = match line {
        Some(line) => format!("Its last log line: {}", abridge(&line.text, LINE_CHARS_MAX)),
        None => "It has logged nothing since then.".to_owned(),
    };
    let state = match graph.events[since].trigger {
        Trigger::Boot => "it has never come up".to_owned(),
        Trigger::Restart => format!("it has not come up since its restart at {}", time(since)),
        // The end of a test asks each service again, and one may fail before the others answer.
        _ if graph.events[last].time_ns - graph.events[since].time_ns < ANSWER_NS => return None,
        _ => format!("it has not shown that it works since {}", time(since)),
    };
    Some(format!("{name} is not up: {state}. {log}"))
}

/// Lists the files that the last power failure with any losses has changed.
fn describe_last_power_failure(events: &[Event], graph: &EventGraph) -> Option<String> {
    let outage = events.iter().rfind(|event| event.lost.is_some())?;
    let is_last = events.iter().rfind(|event| event.trigger == Trigger::PowerFailure)?.time_ns
        == outage.time_ns;
    let mut files: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for loss in outage.losses() {
        files.entry(loss.path.clone()).or_default().push(loss.action());
    }
    let describe =
        |(file, actions): (&String, &Vec<String>)| format!("  {file}: {}", join(actions));
    let mut lines = Vec::from_iter(files.iter().take(FILES_MAX).map(describe));
    if files.len() > FILES_MAX || outage.lost.as_ref()?.is_abridged {
        lines.push("  and more; `inspect --files` saves the disks".to_owned());
    }
    let (host, time) = (&graph.lanes[outage.lane].name, seconds(outage.time_ns));
    let which = if is_last {
        "The last power failure"
    } else {
        "The last power failure that lost anything"
    };
    Some(format!(
        "{which}, of {host} at {time}, undid these changes to files:\n{}",
        lines.join("\n")
    ))
}

/// The lost operations on the files that a host's last log lines name, each with its event.
pub(super) fn missed_losses(graph: &EventGraph, lane: usize) -> Vec<(usize, LostChange)> {
    let own = &graph.lanes[lane].events;
    let lines = own.iter().flat_map(|event| {
        let lines = graph.events[*event].log.iter().filter(|line| !line.is_detail());
        lines.map(|line| (*event, &line.text))
    });
    let last_lines = Vec::from_iter(lines.rev().take(LINES_MAX));
    // The losses of a shared volume are in the event of one of its hosts.
    let is_outage = |event: &usize| graph.events[*event].trigger == Trigger::PowerFailure;
    let own_times = Vec::from_iter(
        own.iter().copied().filter(is_outage).map(|event| graph.events[event].time_ns),
    );

    let mut found = Vec::new();
    for outage in (0..graph.events.len()).rev().filter(is_outage) {
        let event = &graph.events[outage];
        for loss in event.losses().into_iter().filter(|_| own_times.contains(&event.time_ns)) {
            let Some((_, name)) = loss.path.rsplit_once('/') else { continue };
            if last_lines.iter().any(|(event, line)| *event > outage && names_file(line, name)) {
                found.push((outage, loss));
            }
        }
    }
    found.truncate(LOSSES_MAX);
    found
}

/// Whether the name occurs in the line, and not only as a part of a longer one.
fn names_file(line: &str, name: &str) -> bool {
    let is_inner = |letter: char| letter.is_alphanumeric() || "._-".contains(letter);
    let is_whole = |(start, _): (usize, &str)| {
        let after = line[start + name.len()..].trim_start_matches('.');
        !line[..start].ends_with(is_inner) && !after.starts_with(is_inner)
    };
    !name.is_empty() && line.match_indices(name).any(is_whole)
}

#[test]
fn a_name_may_contain_separators() {
    assert!(names_file("cannot open /data/orders, May: 2027.log.", "orders, May: 2027.log"));
    assert!(!names_file("cannot open wal.tmp or old-wal", "wal"));
}
