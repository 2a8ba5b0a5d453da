//! Describes the chosen events as steps, with their details.

use std::collections::BTreeMap;

use seedbed_sim::control::CLIENT_REQUEST;

use super::ExplainedStep;
use super::graph::{Message, Trigger};
use super::phrases::join;
use super::select::{Selection, Weight};
use crate::util::text::seconds;

/// A message is compared with those of its kind among this many earlier events of its receiver.
const COMPARED_EVENTS_MAX: usize = 200;

impl Selection<'_> {
    /// Describes the most relevant messages that an event sent. Of the others, such as those
    /// that another step receives, gives only the kind.
    fn sends(&mut self, index: usize, chosen: &[usize]) -> Vec<String> {
        let (graph, event) = (self.graph, &self.graph.events[index]);
        if graph.lanes[event.lane].is_client {
            return Vec::new();
        }
        // A lost message is outside the causal past, but its loss may be the cause.
        let rank = |message: &Message| {
            let is_cited =
                message.operation.is_some_and(|id| self.explanation.operations.contains(&id));
            let is_received = message.handled.is_some_and(|handler| chosen.contains(&handler));
            if is_received && !(is_cited && event.produced.len() > 1) {
                None
            } else if is_cited || self.topic.is_in(&message.text) {
                Some(u8::from(!is_cited && !message.fate.is_loss()))
            } else if message.is_embedded() {
                (message.fate.is_loss() || event.status.is_some()).then_some(4)
            } else {
                Some(if message.fate.is_loss() { 2 } else { 3 })
            }
        };
        let sent = event.produced.iter().copied().filter(|number| !graph.messages[*number].is_copy);
        let ranks =
            sent.clone().filter_map(|number| Some((rank(&graph.messages[number])?, number)));
        let mut ranked: Vec<(u8, usize)> = ranks.collect();
        ranked.sort_unstable();
        let (mut told, mut lines): (Vec<&str>, Vec<String>) = (Vec::new(), Vec::new());
        for (rank, first) in ranked {
            let text = graph.messages[first].text.as_str();
            if told.contains(&text) || told.len() >= if rank < 3 { 3 } else { 1 } {
                continue;
            }
            told.push(text);
            let alike: Vec<usize> =
                sent.clone().filter(|number| graph.messages[*number].text == text).collect();
            let lost = alike.iter().filter(|number| graph.messages[**number].fate.is_loss());
            self.explanation.messages.extend(lost.take(4));
            lines.extend(graph.sends(&alike, &self.topic));
        }
        // A list of messages reads as complete, so it names the others briefly.
        let mut others: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for message in sent.map(|number| &graph.messages[number]) {
            if !told.contains(&message.text.as_str()) && !message.is_embedded() {
                others
                    .entry(message.short_kind())
                    .or_default()
                    .push(graph.lanes[message.to].name.clone());
            }
        }
        if !others.is_empty() {
            let parts = others.iter().map(|(kind, names)| format!("{kind} to {}", join(names)));
            let verb = if lines.is_empty() { "sends" } else { "also sends" };
            lines.push(format!("{verb} {}", Vec::from_iter(parts).join("; ")));
        }
        lines
    }

    /// Says that a message about the topic left its receiver as it was, although most messages of
    /// its kind change something. A missing effect is easy to overlook.
    fn ignored(&self, index: usize) -> Option<String> {
        let (graph, event) = (self.graph, &self.graph.events[index]);
        let text = graph.received(index).map_or(&event.text, |message| &message.text);
        let is_idle = event.changes.is_empty() && event.notes.is_empty();
        if event.trigger != Trigger::Message || !is_idle || !self.topic.is_in(text) {
            return None;
        }
        // Earlier changes also prove that the states of this stretch were recorded.
        let earlier = graph.history(event.lane, index).skip(1).take(COMPARED_EVENTS_MAX);
        let alike = earlier.filter(|other| graph.kind(*other) == graph.kind(index));
        let effective = alike.clone().filter(|other| !graph.events[*other].changes.is_empty());
        let is_unusual = 2 * effective.count() > alike.count();
        (is_unusual && graph.kind(index) != CLIENT_REQUEST).then(|| "state unchanged".to_owned())
    }

    /// Describes an event. `chosen` has the events of all steps.
    pub(super) fn step(&mut self, index: usize, chosen: &[usize]) -> ExplainedStep {
        let (graph, event) = (self.graph, &self.graph.events[index]);
        let request = graph.received(index).and_then(|message| message.reply_to);
        self.explanation.messages.extend(event.received.into_iter().chain(request));
        let sends = self.sends(index, chosen);
        let invoked = event.ended.map(|ended| self.time(graph.operations[ended].invoked));
        let slow = graph
            .received(index)
            .filter(|message| self.time(index) - self.time(message.sent) > self.slow_ns);
        let delayed =
            slow.map(|message| format!("delayed: sent at {}", seconds(self.time(message.sent))));
        let details = [
            invoked.map(|time| format!("invoked at {}", seconds(time))).or(delayed),
            self.fields.describe(event, &self.topic).or_else(|| self.ignored(index)),
        ];
        ExplainedStep {
            event: index,
            text: graph.sentence_about(index, &self.topic),
            details: details.into_iter().flatten().chain(sends).collect(),
            is_decisive: self.proposals.contains(&(Weight::Decisive, index)),
        }
    }
}
