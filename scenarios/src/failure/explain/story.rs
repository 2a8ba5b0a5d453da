//! Puts an explanation together: it starts the right walk, and turns the result into steps.

use std::cmp::Reverse;

use super::causes::LikelyCause;
use super::cited::Citation;
use super::disruptions::{self, Disruption};
use super::evidence::Evidence;
use super::graph::{Event, EventGraph};
use super::states::EvidenceState;
use super::steps::StepWriter;
use super::stuck::{self, Stuck};
use super::walk::{DIRECT, VIOLATION, Walk};
use super::{ExplainedStep, Explanation, Wait, causes, history, timeline, trail};
use crate::run::{RunRecord, ViolationPoint};

/// A longer story folds its earliest events away.
const STEPS_MAX: usize = 12;
/// The maximum number of steps that the reader can unfold.
const FOLDED_MAX: usize = 14;

const MEASURE_REMARK: &str = "The measure covers the whole run, so no single event breaks its \
                              bound. Below are the last deliveries and operations.";

/// An explanation, and whether a trace with longer lists would improve it.
pub(super) struct Story {
    pub(super) explanation: Explanation,
    pub(super) lacks_evidence: bool,
}

/// Explains the violation at `point`.
pub(super) fn tell(graph: &EventGraph, point: &ViolationPoint, record: &RunRecord) -> Story {
    let message = record.message.as_deref().unwrap_or_default();
    let property = record.property.as_deref().unwrap_or_default();
    let citation = Citation::new(graph, point, message);
    let time_ns = citation.event.map_or(point.time_ns, |event| graph.events[event].time_ns);
    let mut explanation = Explanation {
        title: citation.title(graph, property, message),
        violation: citation.event,
        time_ns,
        operations: citation.operations.clone(),
        stretch_ns: (0, time_ns),
        faults: graph.describe_needed_faults(time_ns),
        script: graph.script_lines(time_ns),
        ..Explanation::default()
    };
    let Some(last) = citation.event.or(graph.events.len().checked_sub(1)) else {
        return Story { explanation, lacks_evidence: false };
    };
    if graph.is_directed_by_test {
        let explanation = timeline::tell(graph, point, message, explanation);
        return Story { explanation, lacks_evidence: false };
    }
    if graph.follows_logs {
        let explanation = trail::follow(graph, point, message, explanation);
        return Story { explanation, lacks_evidence: false };
    }

    let line = message.lines().next().unwrap_or_default();
    let rejected = history::rejected(graph, &citation).filter(|_| !point.is_invariant);
    let mut stuck = None;
    let mut walk = if let Some(rejected) = rejected {
        let (walk, writer) = history::walk(graph, &citation, rejected, line);
        explanation.operations.extend(writer);
        walk
    } else if citation.event.is_some() {
        let handler = graph.handler(last);
        let mut walk =
            Walk::new(graph, Evidence::of_invariant(graph, &point.subject, line, handler));
        walk.start_at(handler);
        for operation in &citation.operations {
            walk.visit_attempts(*operation, last, DIRECT);
        }
        walk
    } else if record.measures.contains_key(property) {
        explanation.how = MEASURE_REMARK.to_owned();
        Walk::from_last_results(graph)
    } else {
        let (walk, found) = stuck::walk(graph, &graph.lanes_of(&point.subject), line);
        explanation.how = stuck::describe_end(graph);
        explanation.operations = Vec::from_iter(found.operation);
        stuck = Some(found);
        walk
    };

    let mut cause = None;
    if citation.event.is_some() {
        let invoked = explanation.operations.iter().map(|index| graph.operations[*index].invoked);
        walk.reach_stalls(invoked.min().unwrap_or(last), last);
        cause = causes::find(&mut walk, rejected.map(|operation| graph.place_of(operation)));
    }
    let disruptions = disruptions::add(&mut walk, last, time_ns);
    write_steps(&walk, &disruptions, stuck.as_ref(), &mut explanation);
    if let Some(cause) = cause {
        explanation.mark_cause(cause);
    }

    let until = rejected.map_or(last, |operation| graph.place_of(operation));
    let mut state = EvidenceState::new(graph, &walk.evidence, until);
    if stuck.is_some() {
        state.add_differences();
    }
    explanation.state = state.to_table(&point.unsynced);
    explanation.add_scope(graph, &walk.evidence.hosts);
    Story { explanation, lacks_evidence: stuck.is_none() && state.is_incomplete() }
}

/// Sets the steps of an explanation, and the messages that they mention.
fn write_steps(
    walk: &Walk<'_>,
    disruptions: &[Disruption],
    stuck: Option<&Stuck>,
    explanation: &mut Explanation,
) {
    let graph = walk.graph;
    let operations = explanation.operations.clone();
    let writer = StepWriter::new(walk, &operations);
    let requests = stuck.map_or(&[][..], |stuck| &stuck.requests);
    let mut all: Vec<(u8, ExplainedStep)> = Vec::new();
    for (&event, &distance) in &walk.distances {
        if distance != VIOLATION && is_told_elsewhere(walk, event) {
            continue;
        }
        let repeated = requests.iter().filter(|one| graph.messages[one.last].producer == event);
        let repeated = Vec::from_iter(repeated.map(|one| one.text.as_str()));
        let mut step = match repeated[..] {
            [] => writer.event(event),
            _ => ExplainedStep::at(graph, event, repeated.join(". ")),
        };
        step.is_violation = distance == VIOLATION;
        all.push((distance, step));
    }
    for Disruption { fault, distance } in disruptions {
        all.push((
            *distance,
            ExplainedStep::of_fault(graph, &graph.faults[*fault], &walk.evidence.hosts),
        ));
    }
    all.sort_by_key(|(distance, step)| (*distance, !step.is_fault, Reverse(step.time_ns)));
    let shown = all.partition_point(|(distance, _)| *distance <= DIRECT).min(STEPS_MAX);
    let mut steps = all.into_iter().map(|(_, step)| step);
    explanation.steps = steps.by_ref().take(shown).collect();
    explanation.folded = steps.take(FOLDED_MAX).collect();
    for list in [&mut explanation.steps, &mut explanation.folded] {
        list.sort_by_key(ExplainedStep::order);
    }

    for step in explanation.steps.iter().filter(|step| !step.is_fault) {
        let request = graph.received(step.event).and_then(|message| message.reply_to);
        explanation.messages.extend(graph.events[step.event].received.into_iter().chain(request));
        let sent = writer.sends(step.event, &[]).into_iter().flatten();
        explanation.messages.extend(
            sent.filter(|index| {
                let message = &graph.messages[*index];
                message.fate.is_loss() || message.operation.is_some()
            })
            .take(4),
        );
    }
    for request in requests {
        let message = &graph.messages[request.last];
        explanation.messages.push(request.last);
        explanation.messages.extend(super::waits::reply(graph, request.last));
        explanation.waits.push(Wait { from: message.from, to: request.receivers.clone() });
    }
}

/// A fault that crashes several hosts at once is one step, which is the closest of those events.
fn is_told_elsewhere(walk: &Walk<'_>, outage: usize) -> bool {
    let Some(fault) = walk.graph.fault_of(outage) else { return false };
    let is_twin = |event: &Event| {
        fault.has_caused(event) && event.time_ns == walk.graph.events[outage].time_ns
    };
    let twins = walk.distances.iter().filter(|(event, _)| is_twin(&walk.graph.events[**event]));
    twins.min_by_key(|(_, distance)| **distance).is_some_and(|(closest, _)| *closest != outage)
}

impl Explanation {
    fn mark_cause(&mut self, cause: LikelyCause) {
        for step in self.steps.iter_mut().filter(|step| !step.is_fault) {
            step.is_likely_cause = step.event == cause.event;
        }
        self.how = cause.text;
    }

    /// Sets the lanes, the stretch of time and the causal past, which follow from the steps.
    pub(super) fn add_scope(&mut self, graph: &EventGraph, hosts: &[usize]) {
        self.messages.sort_unstable();
        self.messages.dedup();
        let messages = self.messages.iter().map(|index| &graph.messages[*index]);
        self.lanes = messages.clone().flat_map(|message| [message.from, message.to]).collect();
        self.lanes.extend(self.steps.iter().map(|step| step.lane).chain(hosts.iter().copied()));
        self.lanes.sort_unstable();
        self.lanes.dedup();

        let invoked = self.operations.iter().map(|index| graph.operations[*index].invoked);
        let events = messages.map(|message| message.sent).chain(invoked);
        let times = events.map(|event| graph.events[event].time_ns);
        self.stretch_ns.0 =
            times.chain(self.steps.iter().map(|step| step.time_ns)).min().unwrap_or(0);
        let events = self.steps.iter().filter(|step| !step.is_fault).map(|step| step.event);
        self.past = graph.past(&Vec::from_iter(events.chain(self.violation)));
    }
}
