//! Makes the faults that a failure needs part of its story.
//!
//! Removing a fault shifts all later timing, so with one seed a failure seems to need many faults.
//! If it needs only a few, they are all shown. Otherwise, those are shown that hit a host of the
//! story while it takes part, and the others are folded away.

use std::collections::BTreeSet;

use super::graph::{EventGraph, FaultSpan, Trigger};
use super::waits::reply;
use super::walk::{DIRECT, INDIRECT, Walk};
use crate::format::Symptom;

/// A failure that needs more faults than this probably needs most of them only for their timing.
pub(super) const FEW_FAULTS: usize = 2;
/// Of more delayed messages than this, no single one stands out.
const FEW_MESSAGES: usize = 6;

/// A fault other than a crash, which has no event of its own.
#[derive(Clone, Copy)]
pub(super) struct Disruption {
    pub(super) fault: usize,
    pub(super) distance: u8,
}

/// Adds the crashes and restarts that matter to the walk, and returns the other faults that do.
pub(super) fn add(walk: &mut Walk<'_>, last: usize, time_ns: u64) -> Vec<Disruption> {
    let graph = walk.graph;
    visit_disk(walk, last);
    visit_failed_write(walk, last);
    visit_restarts_within_story(walk, last);

    let needed = graph.needed_faults(time_ns);
    let has_untold = graph.faults.iter().any(|fault| fault.is_in_needed_group);
    let distance = if needed.len() <= FEW_FAULTS && !has_untold { DIRECT } else { INDIRECT };
    if walk.evidence.is_guessed {
        visit_lost_writes(walk, &needed, last);
    }
    let mut disruptions = Vec::new();
    for fault in needed {
        // Of a fault that fires again and again, the last firing is no more likely to matter.
        let distance = if graph.firings(&graph.faults[fault]) > 1 { INDIRECT } else { distance };
        match graph.faults[fault].symptom() {
            Symptom::Crash => visit_crash(walk, &graph.faults[fault], last, distance),
            Symptom::LateMessages => {
                visit_delayed(walk, &graph.faults[fault], last, distance);
                disruptions.push(Disruption { fault, distance });
            }
            Symptom::General | Symptom::None => disruptions.push(Disruption { fault, distance }),
        }
    }
    let hits = (0..graph.faults.len()).rev().filter(|index| {
        let fault = &graph.faults[*index];
        matches!(fault.symptom(), Symptom::General | Symptom::LateMessages)
            && fault.may_be_needed()
            && hits_story(walk, fault)
    });
    for fault in hits.take(FEW_FAULTS) {
        disruptions.retain(|known| graph.faults[known.fault].source != graph.faults[fault].source);
        disruptions.push(Disruption { fault, distance: DIRECT });
    }
    disruptions
}

/// A guess cannot tell whether the check has depended on the writes that a crash has lost. If no
/// fault is needed by itself, the first such crash in the course of the story may have been enough.
fn visit_lost_writes(walk: &mut Walk<'_>, needed: &[usize], last: usize) {
    let graph = walk.graph;
    let has_lost_writes = |fault: &&FaultSpan| {
        let mut outages = graph.events[..=last].iter().filter(|event| fault.has_caused(event));
        outages.any(|event| event.lost.is_some())
    };
    let crash = if needed.is_empty() {
        let start_ns = walk.story().next().map_or(0, |first| graph.events[first].time_ns);
        let hits_evidence =
            |fault: &FaultSpan| fault.lanes.iter().any(|lane| walk.evidence.hosts.contains(lane));
        let later = graph.faults.iter().filter(|fault| fault.from_ns > start_ns);
        later.filter(|fault| hits_evidence(fault)).find(has_lost_writes)
    } else {
        needed.iter().map(|fault| &graph.faults[*fault]).find(has_lost_writes)
    };
    if let Some(crash) = crash {
        visit_crash(walk, crash, last, DIRECT);
    }
}

/// A trace does not have the content of files. What it knows about them is the last restart, which
/// has recovered them, and the last disk error since then.
fn visit_disk(walk: &mut Walk<'_>, last: usize) {
    let graph = walk.graph;
    if !walk.evidence.has_disk {
        return;
    }
    let latest = |lane: usize, trigger: Trigger| {
        graph.history(lane, last).find(|event| graph.events[*event].trigger == trigger)
    };
    let mut events = Vec::new();
    for lane in &walk.evidence.hosts {
        let restart = latest(*lane, Trigger::Restart);
        events.extend(restart.filter(|restart| graph.may_need_restart(*restart)));
        events.extend(latest(*lane, Trigger::DiskError).filter(|error| Some(*error) > restart));
    }
    events.sort_unstable();
    for (age, event) in events.into_iter().rev().enumerate() {
        walk.visit(event, if age == 0 { DIRECT } else { INDIRECT });
    }
}

/// A host that goes on after a refused write may lack its data. This adds the first such write
/// whose message had an item of the evidence, or else the latest.
fn visit_failed_write(walk: &mut Walk<'_>, last: usize) {
    let graph = walk.graph;
    let mut failed = (0..=last).rev().filter(|event| {
        graph.events[*event].has_failed_write
            && walk.evidence.hosts.contains(&graph.events[*event].lane)
    });
    let Some(latest) = failed.clone().next() else { return };
    let items = &walk.evidence.items;
    let has_item = |event: &usize| graph.received(*event).is_some_and(|got| items.is_in(&got.text));
    let event = failed.rfind(has_item).unwrap_or(latest);
    walk.reach(event, DIRECT);
}

/// A host that restarts in the course of the story has lost its memory. That matters if it has
/// taken part before, and later acts again or is checked. If the evidence is only a guess, it also
/// matters for any other host that acts later.
fn visit_restarts_within_story(walk: &mut Walk<'_>, last: usize) {
    let (graph, story) = (walk.graph, Vec::from_iter(walk.story()));
    let mut restarts = Vec::new();
    for lane in BTreeSet::from_iter(story.iter().map(|event| graph.events[*event].lane)) {
        let own = Vec::from_iter(story.iter().filter(|event| graph.events[**event].lane == lane));
        let first = if walk.evidence.is_guessed { story[0] } else { *own[0] };
        let until = if walk.evidence.hosts.contains(&lane) { last } else { *own[own.len() - 1] };
        let mut between = graph.history(lane, until).take_while(|event| *event > first);
        if let Some(restart) =
            between.find(|event| graph.events[*event].trigger == Trigger::Restart)
            && graph.may_need_restart(restart)
        {
            restarts.push(restart);
        }
    }
    restarts.sort_unstable();
    for (age, restart) in restarts.into_iter().rev().enumerate() {
        walk.visit(restart, if age < FEW_FAULTS { DIRECT } else { INDIRECT });
    }
}

/// Adds a crash and its restart. Of a crash of several hosts, takes one host of the story.
fn visit_crash(walk: &mut Walk<'_>, fault: &FaultSpan, last: usize, distance: u8) {
    let graph = walk.graph;
    let outage_of = |lane: &usize| {
        let events = graph.lanes[*lane].events.iter().copied().filter(|event| *event <= last);
        let mut outages = events.filter(|event| fault.has_caused(&graph.events[*event]));
        outages.next()
    };
    let mut lanes = walk.evidence.hosts.iter().chain(&fault.lanes);
    let Some(outage) = lanes.find_map(outage_of) else { return };
    walk.reach(outage, distance);
    let later = graph.history(graph.events[outage].lane, last).take_while(|event| *event > outage);
    let restarts = later.filter(|event| graph.events[*event].trigger == Trigger::Restart);
    if let Some(restart) = restarts.last() {
        walk.visit(restart, distance);
    }
}

/// If a fault has delayed only a few messages, adds the arrival of the last one and of its reply.
fn visit_delayed(walk: &mut Walk<'_>, fault: &FaultSpan, last: usize, distance: u8) {
    let (graph, slow_ns) = (walk.graph, walk.graph.slow_ns());
    let delayed = graph.messages.iter().enumerate().filter_map(|(index, message)| {
        let (sent_ns, arrival) = (graph.events[message.sent].time_ns, message.handled?);
        let is_hit = (fault.from_ns..=fault.until_ns).contains(&sent_ns);
        let is_delayed = graph.events[arrival].time_ns - sent_ns > slow_ns;
        (is_hit && is_delayed && arrival <= last).then_some((arrival, index))
    });
    let delayed = Vec::from_iter(delayed);
    let Some(&(arrival, message)) = delayed.iter().max().filter(|_| delayed.len() <= FEW_MESSAGES)
    else {
        return;
    };
    walk.reach(arrival, distance);
    let answered = reply(graph, message).and_then(|reply| graph.messages[reply].handled);
    if let Some(answered) = answered.filter(|answered| *answered <= last) {
        walk.reach(answered, distance);
    }
}

/// Whether a fault was in force on a host while that host, or its message, took part in the story.
fn hits_story(walk: &Walk<'_>, fault: &FaultSpan) -> bool {
    let graph = walk.graph;
    walk.story().any(|index| {
        let event = &graph.events[index];
        let sent = &graph.events[graph.received(index).map_or(index, |message| message.sent)];
        let is_hit = fault.lanes.contains(&event.lane) || fault.lanes.contains(&sent.lane);
        is_hit && fault.from_ns <= event.time_ns && sent.time_ns <= fault.until_ns
    })
}

impl EventGraph {
    /// The fault that has taken a host down in this event, unless the host crashed by itself.
    pub(super) fn fault_of(&self, outage: usize) -> Option<&FaultSpan> {
        self.faults.iter().rfind(|fault| fault.has_caused(&self.events[outage]))
    }

    /// Whether the failure may need the crash before this restart.
    fn may_need_restart(&self, restart: usize) -> bool {
        let outages = self.outages_before(restart);
        outages.iter().any(|outage| self.fault_of(*outage).is_none_or(FaultSpan::may_be_needed))
    }
}
