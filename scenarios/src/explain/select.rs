//! Selects the few events that explain a violation.
//!
//! The causal past of a violation is nearly the whole run. So several rules each propose events
//! with a [`Weight`], and the heaviest events become the steps.

use seedbed_sim::NodeId;

use super::fields::FieldRanking;
use super::graph::{EventGraph, Message, Trigger};
use super::phrases::join;
use super::topic::Topic;
use super::waits::{reply, stuck_operation, waits};
use super::{Step, Story, Wait};

use crate::run::{Rank, ViolationPoint};
use crate::text::{abridge, count_of, seconds};

/// The maximum number of steps.
const STEPS_MAX: usize = 12;
/// The preferred maximum length of a title.
const TITLE_MAX: usize = 120;

/// The importance of a proposed step, most important first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    Decisive,
    Essential,
    Helpful,
    Background,
}

pub(super) struct Selection<'a> {
    pub(super) graph: &'a EventGraph,
    /// No step comes after this event.
    pub(super) last: usize,
    pub(super) topic: Topic,
    pub(super) fields: FieldRanking,
    pub(super) proposals: Vec<(Weight, usize)>,
    /// The sentences of [`Story::how`], most telling first.
    pub(super) findings: Vec<String>,
    pub(super) story: Story,
}

/// The operations that a violation cites.
fn cited_operations(graph: &EventGraph, point: &ViolationPoint) -> Vec<usize> {
    let is_cited = |index: &usize| point.subject.items.contains(&graph.operations[*index].id);
    (0..graph.operations.len()).filter(is_cited).collect()
}

/// The event that violated an invariant, or that ended the last operation of a wrong history.
pub(super) fn violating_event(graph: &EventGraph, point: &ViolationPoint) -> Option<usize> {
    if point.is_invariant {
        let first = graph.events.partition_point(|event| event.number < point.event);
        let mut same =
            (first..graph.events.len()).filter(|it| graph.events[*it].number == point.event);
        return same.find(|it| !graph.lanes[graph.events[*it].lane].is_client);
    }
    let cited = cited_operations(graph, point).into_iter().map(|it| &graph.operations[it]);
    cited.map(|it| it.ended.filter(|_| it.outcome == "ok").unwrap_or(it.invoked)).max()
}

/// The first line of the message. A checker's long sentence is replaced by the last wrong operation.
fn title(graph: &EventGraph, point: &ViolationPoint, message: &str) -> String {
    let line = message.lines().next().unwrap_or_default();
    let others = cited_operations(graph, point).len().saturating_sub(1) as u64;
    let Some(event) = violating_event(graph, point).filter(|_| !point.is_invariant) else {
        return abridge(line, 2 * TITLE_MAX);
    };
    // A checker's message starts with the name of its rule.
    let line = line.split_once(": ").map_or(line, |(_, sentence)| sentence);
    match graph.events[event].ended.filter(|_| others > 0 && line.len() > TITLE_MAX) {
        Some(last) => {
            let (name, phrase) = (graph.actor(event), graph.operations[last].phrase());
            format!("{name}'s {phrase}, which contradicts {}", count_of(others, "other operation"))
        }
        None => abridge(line, 2 * TITLE_MAX),
    }
}

/// Tells the story of the violation at `point`, which has this message.
pub(super) fn story(graph: &EventGraph, point: &ViolationPoint, message: &str) -> Story {
    let violation = violating_event(graph, point);
    let time_ns = violation.map_or(point.time_ns, |event| graph.events[event].time_ns);
    let story = Story {
        title: title(graph, point, message),
        violation,
        time_ns,
        operations: cited_operations(graph, point),
        stretch_ns: (0, time_ns),
        faults: graph.needed_faults(time_ns),
        ..Story::default()
    };
    let Some(last) = violation.or(graph.events.len().checked_sub(1)) else { return story };
    let mut names: Vec<String> = point.subject.hosts.iter().map(NodeId::to_string).collect();
    let lane_of = |name: &String| graph.lanes.iter().position(|lane| lane.name == *name);
    let mut lanes: Vec<usize> = names.iter().filter_map(lane_of).collect();
    // Hosts with a term are explained by their status, others by the news about each other.
    let has_terms =
        graph.events.iter().any(|it| it.status.as_ref().is_some_and(|it| it.epoch.is_some()));
    names.retain(|name| !has_terms && point.subject.items.is_empty() && name != graph.actor(last));
    let topic = Topic::new(&[&names[..], &point.subject.items].concat());
    let mut selection = Selection {
        graph,
        last,
        topic,
        fields: FieldRanking::new(graph, message),
        proposals: Vec::new(),
        findings: Vec::new(),
        story,
    };
    selection.story.past = graph.past(&[last]);
    match violation {
        Some(event) if point.is_invariant => {
            lanes.retain(|lane| *lane != graph.events[event].lane);
            lanes.insert(0, graph.events[event].lane);
            selection.invariant(&lanes);
        }
        Some(_) => selection.history(),
        None => selection.liveness(),
    }
    selection.finish(lanes)
}

impl Selection<'_> {
    pub(super) fn propose(&mut self, weight: Weight, event: usize) {
        if event <= self.last && self.graph.events[event].trigger != Trigger::Boot {
            self.proposals.push((weight, event));
        }
    }

    pub(super) fn time(&self, event: usize) -> u64 {
        self.graph.events[event].time_ns
    }

    /// The earliest event that has at least this weight.
    pub(super) fn start(&self, weight: Weight) -> usize {
        let heavy = self.proposals.iter().filter(|it| it.0 <= weight);
        heavy.map(|it| it.1).min().unwrap_or(self.last)
    }

    fn invariant(&mut self, lanes: &[usize]) {
        let handler = self.graph.handler(self.last);
        self.proposals.push((Weight::Decisive, self.last));
        self.propose(Weight::Essential, handler);
        self.examine_arrival(handler);
        for lane in lanes.iter().take(3) {
            self.rise(*lane);
        }
        self.mentions(lanes);
        self.chain(Weight::Helpful, handler);
        self.last_writers(handler);
        let answered = self.graph.events[handler]
            .produced
            .iter()
            .filter_map(|it| self.graph.messages[*it].operation);
        for operation in self.story.operations.clone().into_iter().chain(answered).take(2) {
            self.attempts(operation);
        }
        self.outages(lanes);
    }

    /// Starts from the operations that contradict each other, and adds the hosts that served them.
    fn history(&mut self) {
        let graph = self.graph;
        self.proposals.push((Weight::Decisive, self.last));
        let mut servers = Vec::new();
        let cited = self.story.operations.clone();
        // The written values are the topic. Short words would match terms, indices and hosts.
        let requests = cited.iter().map(|it| &graph.operations[*it].request);
        let values =
            requests.flat_map(|it| it.split(|it: char| !it.is_alphanumeric() && it != '-'));
        let values = values.filter(|it| it.len() > 3 && it.contains(char::is_numeric));
        self.topic = Topic::new(&values.map(str::to_owned).collect::<Vec<String>>());
        for index in cited.into_iter().rev().take(6) {
            let operation = &graph.operations[index];
            let ended = operation.ended.filter(|it| *it <= self.last);
            self.propose(Weight::Essential, ended.unwrap_or(operation.invoked));
            let answer = ended
                .and_then(|it| graph.received(it).map(|it| it.producer).or(graph.events[it].cause));
            let weight = if ended == Some(self.last) { Weight::Essential } else { Weight::Helpful };
            if let Some(answer) = answer {
                self.propose(weight, answer);
                self.examine_arrival(answer);
                servers.push(graph.events[answer].lane);
            }
            if let Some(answer) = answer.filter(|_| ended == Some(self.last)) {
                self.describe_server(answer);
                self.chain(Weight::Background, answer);
            }
            self.attempts(index);
        }
        let start = self.start(Weight::Essential);
        for lane in &servers {
            if let Some((event, _)) = graph.status(*lane, self.last).filter(|it| it.0 > start) {
                self.propose(Weight::Essential, event);
            }
        }
        self.outages(&servers);
        self.mentions(&servers[..servers.len().min(1)]);
    }

    /// Says in which situation a host gave the wrong answer.
    fn describe_server(&mut self, answer: usize) {
        let (graph, lane) = (self.graph, self.graph.events[answer].lane);
        let mut text = format!("{} answered {}", graph.actor(answer), graph.actor(self.last));
        if graph.received(answer).is_some_and(|request| request.operation.is_some()) {
            text += " from its own state";
        }
        if let Some((_, own)) = graph.status(lane, answer) {
            text += &format!(" as {own}");
            let others = (0..graph.lanes.len()).filter(|other| *other != lane);
            let mut statuses = others.filter_map(|other| graph.status(other, answer));
            if let Some((event, status)) =
                statuses.find(|(_, it)| it.rank == Rank::Leading && it.epoch >= own.epoch)
            {
                text += &format!(", while {} was {status}", graph.actor(event));
            }
        }
        self.findings.push(text + ".");
    }

    /// Shows the last round of each wait, and how the hosts reached their final status.
    fn liveness(&mut self) {
        let graph = self.graph;
        self.story.operations = Vec::from_iter(stuck_operation(graph));
        let mut lanes = Vec::new();
        let needed = graph.faults.iter().rev().filter(|fault| fault.is_needed == Some(true));
        let victims: Vec<usize> = needed.flat_map(|fault| &fault.lanes).copied().take(2).collect();
        self.topic =
            Topic::new(&victims.iter().map(|it| graph.lanes[*it].name.clone()).collect::<Vec<_>>());
        for (wait, request) in waits(graph, &self.topic) {
            let Message { from, to, handled, producer, .. } = graph.messages[request];
            let weight = if lanes.len() < 6 { Weight::Essential } else { Weight::Background };
            self.propose(weight, handled.unwrap_or(producer));
            self.story.messages.extend([request].into_iter().chain(reply(graph, request)));
            lanes.extend([to, from]);
            self.story.waits.push(wait);
        }
        lanes.extend(victims.iter().copied().chain(0..graph.lanes.len().min(STEPS_MAX)));
        let mut leaders = Vec::new();
        for lane in &lanes {
            let mut events = graph.history(*lane, self.last);
            let Some(latest) = events.clone().next() else { continue };
            if matches!(graph.events[latest].trigger, Trigger::Crash | Trigger::Stop) {
                self.propose(Weight::Decisive, latest);
                let since = seconds(self.time(latest));
                self.findings.push(format!("{} has been down since {since}.", graph.actor(latest)));
            } else if let Some((event, status)) = graph.status(*lane, self.last) {
                let is_leading = status.rank == Rank::Leading;
                self.propose(
                    if is_leading { Weight::Essential } else { Weight::Background },
                    event,
                );
                leaders.extend(status.epoch.map(|_| is_leading));
            }
            if let Some(event) = events.find(|it| !graph.events[*it].notes.is_empty()) {
                self.propose(Weight::Background, event);
            }
        }
        if !leaders.is_empty()
            && !leaders.contains(&true)
            && graph.lanes.iter().filter(|it| !it.is_client).count() <= STEPS_MAX
        {
            self.findings.push("No host is leading.".to_owned());
        }
        if let Some(Wait { from, to, .. }) =
            self.story.waits.first().filter(|it| graph.lanes[it.from].is_client)
        {
            let names: Vec<String> = to.iter().map(|it| graph.lanes[*it].name.clone()).collect();
            self.findings.push(format!("{} waits for {}.", graph.lanes[*from].name, join(&names)));
        }
        let mut lasting = graph
            .faults
            .iter()
            .filter(|it| it.is_needed != Some(false) && it.until_ns == graph.end_ns);
        if let Some(fault) = lasting.rfind(|fault| fault.from_ns < fault.until_ns) {
            self.findings.push(format!("The fault `{}` is still active.", fault.text));
        }
        let quiet = graph.messages.last().filter(|_| self.story.waits.is_empty());
        if let Some(message) = quiet {
            self.propose(Weight::Essential, message.handled.unwrap_or(message.producer));
            let since = seconds(self.time(message.sent));
            self.findings.push(format!("The last message was sent at {since}."));
        }
        lanes.retain(|lane| {
            victims.contains(lane)
                || graph
                    .history(*lane, self.last)
                    .take(1)
                    .any(|it| self.proposals.contains(&(Weight::Decisive, it)))
        });
        self.outages(&lanes);
    }

    fn step(&mut self, index: usize, chosen: &[usize]) -> Step {
        let (graph, event) = (self.graph, &self.graph.events[index]);
        let request = graph.received(index).and_then(|message| message.reply_to);
        self.story.messages.extend(event.received.into_iter().chain(request));
        // A lost message is outside the causal past, but its loss may be the cause.
        let rank = |index: &&usize| match &graph.messages[**index] {
            message if message.handled.is_some_and(|it| chosen.contains(&it)) => 3,
            message if message.fate.is_loss() => 0,
            message if self.topic.is_in(&message.text) => 1,
            _ => 2,
        };
        let sent = event.produced.iter().filter(|it| !graph.messages[**it].is_copy);
        let first = sent
            .clone()
            .min_by_key(rank)
            .filter(|it| rank(it) < 3 && !graph.lanes[event.lane].is_client);
        let alike = sent.filter(|it| {
            first.is_some_and(|first| graph.messages[*first].text == graph.messages[**it].text)
        });
        let alike: Vec<usize> = alike.copied().collect();
        self.story
            .messages
            .extend(alike.iter().filter(|it| graph.messages[**it].fate.is_loss()).take(4));
        let invoked = event.ended.map(|it| self.time(graph.operations[it].invoked));
        let details = [
            invoked.map(|time| format!("invoked at {}", seconds(time))),
            self.fields.describe(event, &self.topic),
            graph.sends(&alike, &self.topic),
        ];
        Step {
            event: index,
            text: graph.sentence_about(index, &self.topic),
            details: details.into_iter().flatten().collect(),
            is_decisive: self.proposals.contains(&(Weight::Decisive, index)),
        }
    }

    fn finish(mut self, mut lanes: Vec<usize>) -> Story {
        let graph = self.graph;
        let mut chosen = Vec::new();
        for weight in [Weight::Decisive, Weight::Essential, Weight::Helpful, Weight::Background] {
            let room = if weight == Weight::Background { STEPS_MAX * 2 / 3 } else { STEPS_MAX };
            for (_, event) in self.proposals.iter().filter(|it| it.0 == weight) {
                if chosen.len() < room && !chosen.contains(event) {
                    chosen.push(*event);
                }
            }
        }
        chosen.sort_unstable();
        self.story.steps = chosen.iter().map(|event| self.step(*event, &chosen)).collect();
        let Selection { mut story, mut findings, .. } = self;
        if findings.is_empty() {
            let handler = story.violation.map(|event| graph.handler(event));
            let step = story.steps.iter().find(|step| Some(step.event) == handler);
            findings.extend(step.map(|step| format!("It happens when {}.", step.text)));
            let repeats = "The hosts still exchange messages, but do not reach the required state.";
            findings.extend(story.waits.first().map(|_| repeats.to_owned()));
        }
        let distinct = findings.iter().enumerate().filter(|(at, it)| !findings[..*at].contains(it));
        story.how = distinct.take(2).map(|it| it.1.as_str()).collect::<Vec<_>>().join(" ");
        let messages = story.messages.iter().map(|index| &graph.messages[*index]);
        lanes.extend(messages.clone().flat_map(|message| [message.from, message.to]));
        lanes.extend(chosen.iter().map(|event| graph.events[*event].lane));
        let invoked = story.operations.iter().map(|it| graph.operations[*it].invoked);
        let first = messages.map(|message| message.sent).chain(invoked).chain(chosen.clone()).min();
        story.stretch_ns.0 = first.map_or(0, |event| graph.events[event].time_ns);
        story.past = graph.past(&chosen);
        for list in [&mut lanes, &mut story.messages] {
            list.sort_unstable();
            list.dedup();
        }
        Story { lanes, ..story }
    }
}
