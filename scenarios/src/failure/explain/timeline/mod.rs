//! The story of a simulation test: one timeline of its faults, lost writes, requests and log lines.
//!
//! A test has no visible state. So the timeline takes these lines, until it is full:
//!
//! 1. the faults, with what they have lost, and the writes that a disk has refused;
//! 2. the requests and log lines with the values of the failure's message (`requests`, `logs`);
//! 3. the rare log lines, which tend to report a change of role or a recovery.

mod logs;
mod requests;

use seedbed_interface::KEPT_SWITCHES_PARAM;
use serde_json::Value;

use super::clues::{candidates, mentions};
use super::graph::{EventGraph, FaultSpan, Trigger};
use super::services::describe_damage;
use super::{ExplainedStep, Explanation};
use crate::format::FaultKind;
use crate::run::ViolationPoint;
use crate::util::text::{count_of, seconds};

/// The rare log lines fill the timeline up to this length.
const LINES_MAX: usize = 22;
const FAULTS_MAX: usize = 10;
const EARLY_LOSSES_MAX: usize = 3;
const FAILED_WRITES_MAX: usize = 2;
/// The timeline follows this many values of the message.
const CLUES_MAX: usize = 2;
/// A race of a test with workers may need this many switches on a host. In any other test, more
/// than a few only shift the timing.
const RACE_STALLS_MAX: usize = 20;
const OTHER_STALLS_MAX: usize = 2;

/// Adds the steps to an explanation that has only its title, time and faults.
pub(super) fn tell(
    graph: &EventGraph,
    point: &ViolationPoint,
    message: &str,
    mut explanation: Explanation,
) -> Explanation {
    let exchanges = graph.exchanges();
    let is_clue = |value: &&str| {
        mentions(graph, &exchanges, value).is_some() || logs::is_rare_value(graph, value)
    };
    let mut clues = Vec::from_iter(candidates(message).filter(is_clue).map(str::to_owned));
    clues.dedup();
    clues.truncate(CLUES_MAX);

    // A history is checked long after the result that it rejects.
    let ends = point.subject.calls.iter().filter_map(|call| call.until_ns);
    let until_ns = ends.max().unwrap_or(explanation.time_ns);
    let mut steps = faults(graph, until_ns);
    steps.extend(failed_writes(graph));
    steps.extend(graph.told_stalls());
    let witness = explanation.violation.map(|event| witness_of(graph, event));
    let chosen = requests::choose(graph, &exchanges, &clues, &point.subject.calls, witness);
    steps.extend(requests::describe(graph, &chosen));
    let lines = steps.iter().map(|step| 1 + step.details.len()).sum::<usize>();
    let servers =
        exchanges.iter().map(|exchange| graph.messages[exchange.requests[0]].to).collect();
    let logged = logs::choose(graph, &clues, &servers, until_ns, LINES_MAX.saturating_sub(lines));
    steps.extend(logs::describe(graph, &logged));
    steps.extend(explanation.violation.map(|event| ExplainedStep {
        is_violation: true,
        ..ExplainedStep::at(graph, event, format!("{} fails", graph.actor(event)))
    }));
    steps.sort_by_key(ExplainedStep::order);

    let omitted =
        exchanges.iter().filter(|one| !chosen.iter().any(|kept| std::ptr::eq(*kept, *one)));
    let mut omitted = Vec::from_iter(omitted.map(|exchange| exchange.event(graph)));
    omitted.extend(logs::all(graph).filter(|line| !logged.contains(line)).map(|line| line.event));
    mark_gaps(&mut steps, omitted);

    for exchange in chosen {
        explanation.messages.extend(exchange.requests.iter().chain(&exchange.replies));
    }
    if graph.has_programs {
        explanation.damage = describe_damage(graph, explanation.time_ns, witness);
    }
    explanation.clue = clues.into_iter().next();
    explanation.steps = steps;
    explanation.add_scope(graph, witness.as_slice());
    explanation
}

/// The lane that has seen what went wrong. The body of a test often asserts a client's result.
fn witness_of(graph: &EventGraph, violation: usize) -> usize {
    let event = &graph.events[violation];
    let waker = event.cause.filter(|_| event.trigger == Trigger::Woken);
    graph.events[waker.unwrap_or(violation)].lane
}

/// The latest faults until the failure, and the latest earlier ones that have lost writes. A crash
/// comes with its losses, and with the next boot.
fn faults(graph: &EventGraph, time_ns: u64) -> Vec<ExplainedStep> {
    let count = graph.faults.partition_point(|fault| fault.from_ns <= time_ns);
    let mut steps = Vec::new();
    let (earlier, latest) = graph.faults[..count].split_at(count.saturating_sub(FAULTS_MAX));
    let has_lost = |fault: &&FaultSpan| {
        graph.events.iter().any(|event| event.lost.is_some() && fault.has_caused(event))
    };
    let lossy = Vec::from_iter(earlier.iter().rev().filter(has_lost).take(EARLY_LOSSES_MAX));
    if let Some(first) = earlier.first().filter(|_| earlier.len() > lossy.len()) {
        let omitted = count_of((earlier.len() - lossy.len()) as u64, "early fault");
        let text = format!("fault: the first of {omitted} that this list omits");
        steps.push(ExplainedStep { text, ..ExplainedStep::of_fault(graph, first, &[]) });
    }
    for fault in lossy.into_iter().rev().chain(latest) {
        let outages =
            (0..graph.events.len()).filter(|event| fault.has_caused(&graph.events[*event]));
        let outages = Vec::from_iter(outages);
        let mut step = match outages.first() {
            Some(&outage) => {
                ExplainedStep::at(graph, outage, graph.fault_sentence(fault, Some(outage)))
            }
            None => ExplainedStep::of_fault(graph, fault, &[]),
        };
        step.text += &unplanned_end(graph, fault);
        let mut restarts = Vec::new();
        for outage in outages {
            let (event, host) = (&graph.events[outage], graph.actor(outage));
            step.details.extend(event.describe_losses().map(|lost| format!("on {host}, {lost}")));
            let mut later = graph.lanes[event.lane].events.iter().filter(|other| **other > outage);
            let restart = later.find(|other| graph.events[**other].trigger == Trigger::Restart);
            let text = format!("{host} restarts");
            restarts.extend(restart.map(|restart| ExplainedStep::at(graph, *restart, text)));
        }
        steps.push(step);
        steps.extend(restarts);
    }
    steps
}

/// The end of a fault that has no duration of its own. That of a crash is a step.
fn unplanned_end(graph: &EventGraph, fault: &FaultSpan) -> String {
    let has_ended = fault.from_ns < fault.until_ns && fault.until_ns < graph.end_ns;
    if has_ended && fault.planned_until_ns.is_none() && fault.kind != FaultKind::Crash {
        return format!(", until {}", seconds(fault.until_ns));
    }
    String::new()
}

/// The first refused write, and the last.
fn failed_writes(graph: &EventGraph) -> Vec<ExplainedStep> {
    let failed = (0..graph.events.len()).filter(|event| graph.events[*event].has_failed_write);
    let mut failed = Vec::from_iter(failed);
    if failed.len() > FAILED_WRITES_MAX {
        failed.drain(FAILED_WRITES_MAX - 1..failed.len() - 1);
    }
    let describe = |event: usize| {
        let text = format!("{} {}", graph.actor(event), graph.events[event].notes[0]);
        ExplainedStep::at(graph, event, text)
    };
    failed.into_iter().map(describe).collect()
}

/// See [`EventGraph::told_stalls_max`]. Before shrinking, nearly all stalls are needless.
pub(super) fn told_stalls_max(params: &Value) -> usize {
    match (&params[KEPT_SWITCHES_PARAM], &params["worker_threads"]) {
        (Value::Null, _) => 0,
        (_, Value::Null) => OTHER_STALLS_MAX,
        _ => RACE_STALLS_MAX,
    }
}

impl EventGraph {
    /// The switches that the story shows. Shrinking cannot remove those of a real program.
    #[must_use]
    pub fn told_stalls(&self) -> Vec<ExplainedStep> {
        let mut counts = vec![0; self.lanes.len()];
        let mut stalls = self.stalls();
        for stall in &stalls {
            counts[stall.lane] += 1;
        }
        stalls.retain(|stall| counts[stall.lane] <= self.told_stalls_max);
        stalls
    }

    /// Each switch of a thread, as a step.
    #[must_use]
    pub fn stalls(&self) -> Vec<ExplainedStep> {
        let mut steps = Vec::new();
        for (index, event) in self.events.iter().enumerate() {
            let step =
                |text| ExplainedStep::at(self, index, format!("{} {text}", self.actor(index)));
            steps.extend(event.stalls.iter().map(step));
        }
        steps
    }
}

/// `omitted` has the event of each request and log line that is no step.
fn mark_gaps(steps: &mut [ExplainedStep], mut omitted: Vec<usize>) {
    omitted.sort_unstable();
    let mut passed = 0;
    for step in steps {
        let before = omitted.partition_point(|event| *event < step.event);
        step.follows_gap = before > passed;
        passed = passed.max(before);
    }
}
