//! The client operations that a violation cites, and the event at which it happens.

use super::graph::{EventGraph, Operation};
use super::read::OPERATORS;
use crate::run::ViolationPoint;
use crate::util::text::{abridge, abridge_values, count_of, plain};

/// The preferred maximum length of a title.
const TITLE_MAX: usize = 120;
/// A rejected reply to a script is shown with this many of the script's operations.
const SCRIPT_OPERATIONS_MAX: usize = 4;
/// A script notices a reply within this time.
const POLL_NS: u64 = 1_000_000;

/// The place of a violation in the graph.
#[derive(Clone, Debug, Default)]
pub(super) struct Citation {
    /// The cited operations, in order of invocation.
    pub(super) operations: Vec<usize>,
    /// The operation whose result the check has rejected, if it names one.
    pub(super) culprit: Option<usize>,
    /// The violating event. For a failed check of the history, this is the end of an operation.
    /// `None` for a failure of liveness or a missed bound.
    pub(super) event: Option<usize>,
}

impl Citation {
    pub(super) fn new(graph: &EventGraph, point: &ViolationPoint, message: &str) -> Citation {
        let is_cited = |index: &usize| point.subject.items.contains(&graph.operations[*index].id);
        let cited: Vec<usize> = (0..graph.operations.len()).filter(is_cited).collect();
        if point.is_invariant {
            let first = graph.events.partition_point(|event| event.number < point.event);
            let event = (first..graph.events.len())
                .take_while(|index| graph.events[*index].number == point.event)
                .find(|index| !graph.lanes[graph.events[*index].lane].is_client);
            return Citation { operations: cited, culprit: None, event };
        }
        let mut operations: Vec<usize> = match cited.is_empty() {
            true => rejected_by_script(graph, point),
            false => cited.iter().flat_map(|first| transaction(graph, *first)).collect(),
        };
        operations.sort_unstable();
        operations.dedup();
        // If no cited operation got a result, the failure is one of liveness.
        let answered = operations.iter().filter(|index| graph.operations[**index].is_ok());
        let line = message.lines().next().unwrap_or_default();
        let blamed = point.subject.culprit.map(|id| id.to_string());
        let is_blamed = |index: &usize| Some(&graph.operations[*index].id) == blamed.as_ref();
        let culprit = answered.clone().copied().find(is_blamed);
        let culprit = culprit.filter(|_| line.len() > TITLE_MAX && operations.len() > 1);
        let event = match culprit {
            Some(culprit) => graph.operations[culprit].ended,
            None => answered.filter_map(|index| graph.operations[*index].ended).max(),
        };
        Citation { operations, culprit, event }
    }

    /// The first line of the message. If a checker's line is too long, describes the operation that
    /// it blames instead.
    pub(super) fn title(&self, graph: &EventGraph, property: &str, message: &str) -> String {
        if let Some(culprit) = self.culprit.map(|index| &graph.operations[index]) {
            let others = count_of(self.operations.len() as u64 - 1, "other operation");
            let (name, phrase) = (graph.actor(culprit.invoked), culprit.phrase());
            return format!("{name}'s {phrase}, which contradicts {others}");
        }
        let line = message.lines().next().unwrap_or_default();
        // A checker's message starts with the name of its rule.
        let is_checker = message.lines().nth(1).is_some() && !self.operations.is_empty();
        let sentence = line.split_once(": ").filter(|(rule, _)| is_checker || *rule == property);
        let sentence = abridge_values(sentence.map_or(line, |(_, sentence)| sentence));
        abridge(&plain(&sentence), 3 * TITLE_MAX)
    }
}

/// A checker cites an interactive transaction by its first operation, which is a single word and
/// returns no data. The transaction lasts until its client sends that word again.
fn transaction(graph: &EventGraph, first: usize) -> Vec<usize> {
    let lane = |index: usize| graph.events[graph.operations[index].invoked].lane;
    let Operation { request, result, .. } = &graph.operations[first];
    if request.contains(' ') || result.contains(|letter: char| !letter.is_alphabetic()) {
        return vec![first];
    }
    let later = (first + 1..graph.operations.len()).filter(|index| lane(*index) == lane(first));
    let rest = later.take_while(|index| graph.operations[*index].request != *request);
    [first].into_iter().chain(rest).collect()
}

/// The last operations of the script, if the run failed as soon as the last one had its result.
fn rejected_by_script(graph: &EventGraph, point: &ViolationPoint) -> Vec<usize> {
    let is_scripted = |index: &usize| graph.actor(graph.operations[*index].invoked) == OPERATORS;
    let scripted = (0..graph.operations.len()).rev().filter(is_scripted);
    let latest: Vec<usize> = scripted.take(SCRIPT_OPERATIONS_MAX).collect();
    let is_rejected = latest.first().map(|index| &graph.operations[*index]).is_some_and(|last| {
        let ended_ns = last.ended.map(|event| graph.events[event].time_ns);
        last.is_ok() && ended_ns.is_some_and(|ended_ns| point.time_ns <= ended_ns + POLL_NS)
    });
    if is_rejected { latest } else { Vec::new() }
}
