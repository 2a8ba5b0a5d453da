//! Describes the events of a walk, and the faults among them, as steps.

use std::collections::BTreeMap;

use super::ExplainedStep;
use super::fields::{describe_change, describe_changes};
use super::graph::{EventGraph, FaultSpan, Message, Trigger};
use super::phrases::join;
use super::walk::{VIOLATION, Walk};
use crate::format::FaultKind;
use crate::run::Change;
use crate::util::text::seconds;

/// The maximum number of state changes in a step.
const CHANGES_MAX: usize = 4;
/// The maximum number of different messages that a step sends.
const SENDS_MAX: usize = 3;
/// A message is delayed if it takes this many times as long as most.
const DELAY_FACTOR: u64 = 20;

pub(super) struct StepWriter<'a> {
    walk: &'a Walk<'a>,
    /// The operations that the explanation is about.
    operations: &'a [usize],
    /// A message that takes longer than this is delayed.
    slow_ns: u64,
}

impl<'a> StepWriter<'a> {
    pub(super) fn new(walk: &'a Walk<'a>, operations: &'a [usize]) -> StepWriter<'a> {
        StepWriter { walk, operations, slow_ns: walk.graph.slow_ns() }
    }

    pub(super) fn event(&self, index: usize) -> ExplainedStep {
        let (graph, items) = (self.walk.graph, &self.walk.evidence.items);
        let mut step = ExplainedStep::at(graph, index, graph.sentence_about(index, items));
        if let Some(fault) = graph.fault_of(index) {
            step.text = graph.fault_sentence(fault, Some(index));
        }
        let is_answered = |operation: &&usize| graph.answer(**operation) == Some(index);
        let answered = Vec::from_iter(self.operations.iter().filter(is_answered).copied());
        if !answered.is_empty() {
            self.put_answers_first(&mut step, &answered);
        }
        if let Some(message) = graph.received(index)
            && step.time_ns - graph.events[message.sent].time_ns > self.slow_ns
        {
            let sent = seconds(graph.events[message.sent].time_ns);
            step.details.push(format!("the message has been on its way since {sent}"));
        }
        step.details.extend(self.files(index));
        step.details.extend(self.changes(index));
        step.details.extend(
            self.sends(index, &answered).iter().filter_map(|alike| graph.sends(alike, items)),
        );
        step
    }

    /// The results of cited operations matter more than the message that has completed them.
    fn put_answers_first(&self, step: &mut ExplainedStep, answered: &[usize]) {
        let (graph, items) = (self.walk.graph, &self.walk.evidence.items);
        let is_request = graph.received(step.event).is_some_and(|got| got.operation.is_some());
        if !is_request || !graph.events[step.event].notes.is_empty() {
            step.details.push(step.text.clone());
        }
        let mut answers = Vec::new();
        for operation in answered.iter().map(|index| &graph.operations[*index]) {
            answers.push(format!("{}: {}", operation.id, operation.phrase_about(items)));
        }
        step.text = format!("{} answers {}", graph.actor(step.event), join(&answers));
    }

    /// What a crash has done to the host's files. If the restart is a step too, it says so.
    fn files(&self, index: usize) -> Vec<String> {
        let (graph, event) = (self.walk.graph, &self.walk.graph.events[index]);
        if event.trigger == Trigger::Restart {
            return graph.describe_files_at(index);
        }
        let own = &graph.lanes[event.lane].events;
        let mut later = own[own.partition_point(|other| *other <= index)..].iter();
        let restart = later.find(|other| graph.events[**other].trigger == Trigger::Restart);
        let distance = |event: &usize| self.walk.distances.get(event);
        let is_told_later = restart.is_some_and(|restart| distance(restart) == distance(&index));
        Vec::from_iter(event.describe_losses().filter(|_| !is_told_later))
    }

    /// The changes of the evidence. If that is only a guess, a step that leaves it alone shows a
    /// few other changes.
    fn changes(&self, index: usize) -> Option<String> {
        let (evidence, event) = (&self.walk.evidence, &self.walk.graph.events[index]);
        let mut by_field: BTreeMap<&str, Vec<&Change>> = BTreeMap::new();
        for change in evidence.changes(event) {
            let field = evidence.field_in(&change.path).unwrap_or(&change.path);
            by_field.entry(field).or_default().push(change);
        }
        let mut texts = Vec::new();
        for (field, changes) in by_field {
            texts.extend(describe_changes(field, &changes, &evidence.items));
        }
        if texts.is_empty() && evidence.is_guessed && event.notes.is_empty() {
            let mut changes =
                Vec::from_iter(event.main_changes().filter(|one| one.before.is_some()));
            changes.sort_by_key(|change| change.path.matches('.').count());
            texts.extend(changes.into_iter().take(2).map(describe_change));
        }
        if texts.len() > CHANGES_MAX {
            let others = texts.drain(CHANGES_MAX - 1..).len();
            texts.push(format!("and {others} more"));
        }
        (!texts.is_empty()).then(|| texts.join(", "))
    }

    /// The messages of an event that bear on the story, grouped by their content. These are all
    /// those of the violation, and otherwise those that lead to another step, concern a
    /// cited operation, or were lost with an item.
    pub(super) fn sends(&self, index: usize, answered: &[usize]) -> Vec<Vec<usize>> {
        let Walk { graph, evidence, distances } = self.walk;
        if graph.is_client(index) {
            return Vec::new();
        }
        let rank = |message: &Message| {
            let is_about =
                |operations: &[usize]| message.operation.is_some_and(|id| operations.contains(&id));
            let arrival = message.handled.and_then(|event| distances.get(&event));
            if message.is_copy || (is_about(answered) && message.sent == message.producer) {
                None
            } else if is_about(self.operations)
                || arrival.is_some_and(|far| *far <= distances[&index])
            {
                Some(0)
            } else if message.fate.is_loss() && evidence.items.is_in(&message.text) {
                Some(1)
            } else {
                (distances[&index] == VIOLATION).then_some(2)
            }
        };
        let produced = &graph.events[index].produced;
        let ranks = produced.iter().filter_map(|sent| Some((rank(&graph.messages[*sent])?, *sent)));
        let mut ranked = Vec::from_iter(ranks);
        ranked.sort_unstable();
        let mut groups: Vec<Vec<usize>> = Vec::new();
        for (_, first) in ranked {
            let is_alike =
                |other: &usize| graph.messages[*other].text == graph.messages[first].text;
            if groups.len() < SENDS_MAX && !groups.iter().flatten().any(is_alike) {
                groups.push(produced.iter().copied().filter(is_alike).collect());
            }
        }
        groups
    }
}

impl ExplainedStep {
    /// A step for an event, without details.
    #[must_use]
    pub fn at(graph: &EventGraph, event: usize, text: String) -> ExplainedStep {
        let (lane, time_ns) = (graph.events[event].lane, graph.events[event].time_ns);
        ExplainedStep { event, lane, time_ns, text, ..ExplainedStep::default() }
    }

    /// A step for a fault without an event. It is drawn on one of `hosts`, if it hits one.
    pub(super) fn of_fault(
        graph: &EventGraph,
        fault: &FaultSpan,
        hosts: &[usize],
    ) -> ExplainedStep {
        let hit = fault.lanes.iter().find(|lane| hosts.contains(lane));
        let lane = hit.or(fault.lanes.first()).or(hosts.first()).copied().unwrap_or(0);
        let mut before = graph.events.partition_point(|event| event.time_ns < fault.from_ns);
        if fault.kind == FaultKind::Restart {
            // The host may have crashed at the same instant, and that must be told first.
            let mut now =
                graph.events[before..].iter().take_while(|one| one.time_ns == fault.from_ns);
            let restart = now.position(|one| one.trigger == Trigger::Restart && one.lane == lane);
            before += restart.unwrap_or(0);
        }
        let step =
            ExplainedStep::at(graph, before.saturating_sub(1), graph.fault_sentence(fault, None));
        ExplainedStep { lane, time_ns: fault.from_ns, is_fault: true, ..step }
    }
}

impl EventGraph {
    /// A message counts as delayed if it takes longer than this.
    pub(super) fn slow_ns(&self) -> u64 {
        let latency =
            |message: &Message| Some(message.arrived_ns? - self.events[message.sent].time_ns);
        let mut latencies: Vec<u64> = self.messages.iter().filter_map(latency).collect();
        // Ignore the requests of a script, which have zero latency.
        latencies.retain(|latency| *latency > 0);
        latencies.sort_unstable();
        latencies.get(latencies.len() / 2).map_or(u64::MAX, |median| DELAY_FACTOR * median)
    }
}
