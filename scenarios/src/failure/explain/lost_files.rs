//! Connects the losses of a power failure to a program's later complaint about a file.

use super::graph::{EventGraph, Trigger};

/// The complaint is among this many last lines of the failing host.
const LINES_MAX: usize = 12;
const LOSSES_MAX: usize = 2;

/// The lost operations on the files that a host's last log lines name, each with its event.
pub(super) fn missed_losses(graph: &EventGraph, lane: usize) -> Vec<(usize, String)> {
    let own = &graph.lanes[lane].events;
    let lines = own.iter().flat_map(|event| {
        graph.events[*event]
            .log
            .iter()
            .filter(|line| !line.is_detail())
            .map(|line| (*event, &line.text))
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
        let Some((_, losses)) = event.text.split_once(": ") else { continue };
        for loss in losses.split([',', ';']).filter(|_| own_times.contains(&event.time_ns)) {
            let Some((_, name)) = loss.rsplit_once('/') else { continue };
            if last_lines.iter().any(|(event, line)| *event > outage && names_file(line, name)) {
                found.push((outage, loss.trim().replace("%2F", "/")));
            }
        }
    }
    found.truncate(LOSSES_MAX);
    found
}

fn names_file(line: &str, name: &str) -> bool {
    let is_separator = |letter: char| !letter.is_alphanumeric() && !"._-".contains(letter);
    !name.is_empty() && line.split(is_separator).any(|word| word.trim_end_matches('.') == name)
}
