//! Starts the walk for a failed check of the history, from the operations that it cites.

use std::cmp::Reverse;

use super::cited::Citation;
use super::evidence::Evidence;
use super::fields::is_evicted;
use super::graph::{EventGraph, Operation};
use super::topic::{Topic, identifiers, request_identifiers};
use super::walk::{DIRECT, INDIRECT, VIOLATION, Walk};

/// This many cited operations are shown. The others are folded away.
const OPERATIONS_MAX: usize = 3;
/// A text adds at most this many identifiers to the evidence.
const IDENTIFIERS_MAX: usize = 4;

/// The operation whose result the check has rejected.
pub(super) fn rejected(graph: &EventGraph, citation: &Citation) -> Option<usize> {
    graph.events[citation.event?].ended
}

/// Walks back from the answer to the `rejected` operation. `line` is the first of the message.
/// Also returns the operation that has written the rejected value, if the check has not cited it.
pub(super) fn walk<'a>(
    graph: &'a EventGraph,
    citation: &Citation,
    rejected: usize,
    line: &str,
) -> (Walk<'a>, Option<usize>) {
    let named = Topic::new(&identifiers(line));
    let mentions = |index: usize| {
        let Operation { request, result, .. } = &graph.operations[index];
        (named.find(request) | named.find(result)).count_ones()
    };
    let mut operations = citation.operations.clone();
    operations.sort_by_key(|index| Reverse((*index == rejected, mentions(*index), *index)));
    let shown = &operations[..operations.len().min(OPERATIONS_MAX)];

    let answer = graph.place_of(rejected);
    let mut walk = Walk::new(graph, evidence(graph, shown, line, answer));
    walk.reach(answer, VIOLATION);
    for operation in &operations {
        let distance = if shown.contains(operation) { DIRECT } else { INDIRECT };
        walk.visit(graph.place_of(*operation), distance);
        // A request that has been accepted twice may have taken effect twice.
        let is_repeated = graph.accepted_attempts(*operation).len() > 1;
        let distance = if is_repeated || *operation == rejected { distance } else { distance + 1 };
        walk.visit_attempts(*operation, answer, distance);
    }
    let mut server = answer;
    // A host that cannot answer at once has often asked another one, whose reply it then uses.
    if let Some(arrival) = graph.accepted_attempts(rejected).pop()
        && let [question] = graph.events[arrival].produced[..]
        && let Some(asked) = graph.messages[question].handled.filter(|asked| *asked < answer)
    {
        walk.visit(asked, DIRECT);
        server = asked;
    }
    // If other hosts have served the other operations, it matters how this one came to its role.
    let lane = graph.events[server].lane;
    let mut answers = shown.iter().skip(1).filter_map(|operation| graph.answer(*operation));
    if answers.any(|answer| graph.events[answer].lane != lane)
        && let Some((takeover, _)) = graph.status(lane, server)
    {
        walk.visit(takeover, DIRECT);
    }
    if let Some(source) = graph.source(answer) {
        walk.visit(source, INDIRECT);
    }
    for (position, lane) in walk.evidence.hosts.clone().into_iter().enumerate() {
        walk.read(lane, answer, if position == 0 { DIRECT } else { INDIRECT });
    }
    if let Some(loss) = last_sight_of_missing_value(graph, rejected, line) {
        walk.visit(loss, DIRECT);
    }
    let writer = writer_of_result(graph, rejected).filter(|writer| !operations.contains(writer));
    if let Some(writer) = writer {
        walk.visit(graph.place_of(writer), DIRECT);
    }
    (walk, writer)
}

/// If the message is about a value that the `rejected` result lacks, returns the last event in
/// which any host has dropped that value.
fn last_sight_of_missing_value(graph: &EventGraph, rejected: usize, line: &str) -> Option<usize> {
    let value = Topic::new(identifiers(line).first_chunk::<1>()?);
    let Operation { request, result, .. } = &graph.operations[rejected];
    if value.is_in(request) || value.is_in(result) {
        return None;
    }
    let has_value = |text: &Option<String>| text.as_deref().is_some_and(|text| value.is_in(text));
    (0..graph.place_of(rejected)).rev().find(|event| {
        let changes = &graph.events[*event].changes;
        let mut dropped = changes.iter().filter(|change| has_value(&change.before));
        dropped.any(|change| !is_evicted(change, changes))
            && !changes.iter().any(|change| has_value(&change.after))
    })
}

/// The hosts that have answered the operations, and the keys and values in question.
fn evidence(graph: &EventGraph, operations: &[usize], line: &str, answer: usize) -> Evidence {
    let mut evidence = Evidence::default();
    let answers = operations.iter().filter_map(|operation| graph.answer(*operation));
    for lane in answers.map(|event| graph.events[event].lane).chain(graph.hosts_named_in(line)) {
        if !evidence.hosts.contains(&lane) {
            evidence.hosts.push(lane);
        }
    }
    evidence.items.extend(&some_of(identifiers(line)));
    for operation in operations {
        evidence.items.extend(&some_of(request_identifiers(&graph.operations[*operation].request)));
    }
    // The words of a checker describe operations, and say nothing about the names of fields.
    evidence.guess_fields(graph, "", answer);
    evidence
}

/// The first identifier, which is often a key, and the last ones, at which lists differ.
fn some_of(mut identifiers: Vec<String>) -> Vec<String> {
    if identifiers.len() > IDENTIFIERS_MAX {
        identifiers.drain(1..identifiers.len() + 1 - IDENTIFIERS_MAX);
    }
    identifiers
}

/// The operation that has written the value which `read` returned, if exactly one has.
fn writer_of_result(graph: &EventGraph, read: usize) -> Option<usize> {
    let Operation { request, result, ended, .. } = &graph.operations[read];
    // An appended value comes last. The order of a list of values need not mean anything.
    let value = identifiers(result).pop();
    let value = value.filter(|value| !request.contains(value) && !result.contains(','))?;
    let value = Topic::new(&[value]);
    let is_earlier = |index: &usize| Some(graph.operations[*index].invoked) < *ended;
    let earlier = (0..graph.operations.len()).filter(is_earlier);
    let mut writers = earlier.filter(|index| value.is_in(&graph.operations[*index].request));
    writers.next().filter(|_| writers.next().is_none())
}

impl EventGraph {
    /// The event that stands for an operation: its answer, its last accepted attempt, or else the
    /// client's last event for it.
    pub(super) fn place_of(&self, operation: usize) -> usize {
        let Operation { invoked, ended, .. } = self.operations[operation];
        let served = self.answer(operation).or_else(|| self.accepted_attempts(operation).pop());
        served.or(ended).unwrap_or(invoked)
    }
}
