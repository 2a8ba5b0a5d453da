//! Selects the few events that explain a violation.
//!
//! The causal past of a violation is nearly the whole run. So several rules each propose events
//! with a [`Weight`], and the heaviest events become the steps.

use super::Explanation;
use super::cited::Citation;
use super::fields::FieldRanking;
use super::graph::{Event, EventGraph, Message, Trigger};
use super::layers::Layers;
use super::topic::{Topic, identifiers, is_alike, is_lane_name, operation_ids, words};
use crate::run::{RunRecord, ViolationPoint};
use crate::util::text::{plain, seconds};

/// The maximum number of steps that the rules for particular patterns may take. An explanation has
/// at most this many steps if one of those rules has found the cause.
const PATTERN_STEPS_MAX: usize = 12;
/// The maximum number of steps.
const STEPS_MAX: usize = 20;
/// The maximum number of identifiers that one text adds to the topic.
pub(super) const IDENTIFIERS_MAX: usize = 8;

/// The importance of a proposed step, most important first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    Decisive,
    Essential,
    Helpful,
    Background,
    /// The event concerns the topic, but fits no particular pattern.
    Related,
}

pub(super) struct Selection<'a> {
    pub(super) graph: &'a EventGraph,
    /// No step comes after this event.
    pub(super) last: usize,
    /// The explanation describes a message as delayed if it takes longer than this.
    pub(super) slow_ns: u64,
    /// The identifiers that the violation's `Subject` names.
    pub(super) subject: Topic,
    /// The subject, and the identifiers in the title and in the cited operations.
    pub(super) topic: Topic,
    pub(super) layers: Layers,
    /// The operations whose way through the hosts matters.
    pub(super) traced: Vec<usize>,
    /// The time of the first fault or of the first successful request, whichever is earlier.
    pub(super) started_ns: u64,
    /// Whether a rule has found the cause.
    pub(super) is_solved: bool,
    pub(super) fields: FieldRanking,
    pub(super) proposals: Vec<(Weight, usize)>,
    /// The sentences of [`Explanation::how`], most relevant first.
    pub(super) findings: Vec<String>,
    pub(super) explanation: Explanation,
}

fn median_latency(graph: &EventGraph) -> u64 {
    let latency = |message: &Message| {
        Some((message.arrived_ns? - graph.events[message.sent].time_ns) as usize)
    };
    let mut latencies: Vec<usize> = graph.messages.iter().filter_map(latency).collect();
    // Ignore the requests of a script, which have zero latency.
    latencies.retain(|latency| *latency > 0);
    latencies.sort_unstable();
    latencies.get(latencies.len() / 2).map_or(0, |latency| *latency as u64)
}

/// The time at which the cluster has started. See [`Selection::is_startup`].
fn started_ns(graph: &EventGraph) -> u64 {
    let has_data = |text: &str| text.contains(|letter: char| !letter.is_alphabetic());
    let served = graph.operations.iter().filter(|served| served.is_ok());
    let arrivals = served.filter(|served| has_data(&served.request)).filter_map(|served| {
        let messages = served.messages.iter().map(|index| &graph.messages[*index]);
        messages
            .filter(|message| !graph.lanes[message.to].is_client)
            .filter_map(|request| request.handled)
            .max()
    });
    let served_ns = arrivals.min().map(|event| graph.events[event].time_ns);
    let fault_ns = graph.first_fault_ns();
    served_ns.into_iter().chain(fault_ns).min().unwrap_or(0)
}

/// The identifiers of a text. Of a long list, the first two and the last ones stay.
pub(super) fn some_identifiers(text: &str) -> Vec<String> {
    let mut found = identifiers(text);
    if found.len() > IDENTIFIERS_MAX {
        found.drain(2..found.len() + 2 - IDENTIFIERS_MAX);
    }
    found
}

/// Tells the explanation of the violation at `point`.
pub(super) fn explanation(
    graph: &EventGraph,
    point: &ViolationPoint,
    record: &RunRecord,
) -> Explanation {
    let message = record.message.as_deref().unwrap_or_default();
    let property = record.property.as_deref().unwrap_or_default();
    let citation = Citation::new(graph, point, message);
    let time_ns = citation.event.map_or(point.time_ns, |event| graph.events[event].time_ns);
    let explanation = Explanation {
        title: citation.title(graph, property, message),
        violation: citation.event,
        time_ns,
        operations: citation.operations.clone(),
        stretch_ns: (0, time_ns),
        faults: graph.needed_faults(time_ns),
        script: graph.script_lines(time_ns),
        ..Explanation::default()
    };
    let Some(last) = citation.event.or(graph.events.len().checked_sub(1)) else {
        return explanation;
    };
    if graph.follows_logs {
        return super::trail::follow(graph, point, message, explanation);
    }
    let mut names: Vec<String> =
        point.subject.hosts.iter().map(|host| graph.host_names.of(*host)).collect();
    let line = message.lines().next().unwrap_or_default();
    // A checker cites only operations. If its message has nothing else to follow, take its hosts.
    if names.is_empty() && !citation.operations.is_empty() && identifiers(line).is_empty() {
        names.extend(words(line).filter(|word| is_lane_name(word)).map(str::to_owned));
        names.retain(|name| name.starts_with('n'));
    }
    let lane_of = |name: &String| graph.lanes.iter().position(|lane| lane.name == *name);
    let mut lanes: Vec<usize> = names.iter().filter_map(lane_of).collect();
    // If the protocol has terms, the explanation follows status changes. Otherwise it follows
    // mentions of the hosts that the violation names.
    let mut statuses = graph.events.iter().filter_map(|event| event.status.as_ref());
    let has_terms = statuses.any(|status| status.epoch.is_some());
    let actor =
        graph.received(last).filter(|_| !point.is_invariant).map_or(last, |message| message.sent);
    let has_items = point.is_invariant && !point.subject.items.is_empty();
    names.retain(|name| !has_terms && !has_items && name != graph.actor(actor));
    let mut selection = Selection::new(graph, explanation, last, property);
    match citation.event {
        Some(event) if point.is_invariant => {
            lanes.retain(|lane| *lane != graph.events[event].lane);
            lanes.insert(0, graph.events[event].lane);
            selection.subject = Topic::new(&[&names[..], &point.subject.items].concat());
            selection.invariant(&lanes, line);
            // If the topic names hosts, skip the latest notes, which may concern unrelated members.
            if names.is_empty() && (has_terms || selection.topic.count() == 0) {
                let start = if has_terms { selection.start(Weight::Helpful) } else { 0 };
                for lane in lanes.iter().take(2) {
                    selection.last_notes(*lane, start);
                }
            }
            selection.conclude(&lanes);
        }
        Some(_) => {
            let servers = selection.history(names, &lanes, &citation, line);
            selection.conclude(&servers);
        }
        None if record.measures.contains_key(property) => selection.measure(),
        None => selection.liveness(&lanes),
    }
    selection.finish(lanes)
}

impl<'a> Selection<'a> {
    fn new(
        graph: &'a EventGraph,
        explanation: Explanation,
        last: usize,
        property: &str,
    ) -> Selection<'a> {
        Selection {
            graph,
            last,
            slow_ns: 20 * median_latency(graph),
            subject: Topic::default(),
            topic: Topic::default(),
            layers: Layers::new(graph),
            traced: Vec::new(),
            started_ns: started_ns(graph),
            is_solved: false,
            fields: FieldRanking::new(graph, property, &explanation.title),
            proposals: Vec::new(),
            findings: Vec::new(),
            explanation: Explanation { past: graph.past(&[last]), ..explanation },
        }
    }

    /// Whether an event only belongs to the start of the cluster, as the first elections do. An
    /// embedded protocol has nothing new to tell before the first fault.
    pub(super) fn is_startup(&self, event: usize) -> bool {
        let is_calm =
            self.graph.first_fault_ns().is_none_or(|first_ns| self.time(event) < first_ns);
        self.time(event) < self.started_ns || (is_calm && self.is_below(event))
    }

    /// Whether an embedded protocol handled an event: its message, or a timer that changed only its
    /// fields.
    pub(super) fn is_below(&self, index: usize) -> bool {
        let Event { trigger, changes, .. } = &self.graph.events[index];
        let is_own = !changes.is_empty() && changes.iter().all(|one| self.layers.own(&one.path));
        self.graph.is_embedded(index) || (*trigger == Trigger::Timer && is_own)
    }

    /// Whether an event is routine work of an embedded protocol, which does not touch the topic.
    pub(super) fn is_routine(&self, index: usize) -> bool {
        let event = &self.graph.events[index];
        let mut texts = event.notes.iter().chain(self.graph.received(index).map(|got| &got.text));
        let is_news = event.written > 0 && !self.is_startup(index);
        self.is_below(index) && !is_news && !texts.any(|text| self.topic.is_in(text))
    }

    /// Fills the explanation with events that concern the topic, and adds the state of `lanes`.
    fn conclude(&mut self, lanes: &[usize]) {
        if !self.lost_rename() {
            self.stalls(lanes);
            let room = if self.is_solved { PATTERN_STEPS_MAX } else { STEPS_MAX };
            self.follow(lanes, self.last, room.saturating_sub(self.chosen().len()));
        }
        // A host that only passes requests on has no state worth showing, so add the hosts on which
        // the topic last changed.
        let changed = self.chosen().into_iter().rev().filter(|index| self.changes_topic(*index));
        let changed = changed.map(|index| self.graph.events[index].lane);
        let mut hosts: Vec<usize> = Vec::new();
        for lane in lanes.iter().copied().chain(changed) {
            if hosts.len() < 3 && !hosts.contains(&lane) && !self.graph.lanes[lane].is_client {
                hosts.push(lane);
            }
        }
        self.explanation.hosts = self.host_states(&hosts);
        self.explanation.hosts.retain(|host| !host.fields.is_empty());
    }

    /// The steps that the explanation has room for, in order.
    pub(super) fn chosen(&self) -> Vec<usize> {
        let mut chosen = Vec::new();
        for (weight, room) in [
            (Weight::Decisive, PATTERN_STEPS_MAX),
            (Weight::Essential, PATTERN_STEPS_MAX),
            (Weight::Helpful, PATTERN_STEPS_MAX),
            (Weight::Background, PATTERN_STEPS_MAX / 2),
            (Weight::Related, STEPS_MAX),
        ] {
            for (_, event) in self.proposals.iter().filter(|proposal| proposal.0 == weight) {
                if chosen.len() < room && !chosen.contains(event) {
                    chosen.push(*event);
                }
            }
        }
        chosen.sort_unstable();
        chosen
    }

    pub(super) fn propose(&mut self, weight: Weight, event: usize) {
        if event <= self.last && self.graph.events[event].trigger != Trigger::Boot {
            self.proposals.push((weight, event));
        }
    }

    /// Proposes an event that shows a mistake.
    pub(super) fn blame(&mut self, event: usize) {
        self.propose(Weight::Decisive, event);
        let origin = self.explanation.origin.get_or_insert(event);
        *origin = event.min(*origin);
    }

    pub(super) fn time(&self, event: usize) -> u64 {
        self.graph.events[event].time_ns
    }

    /// The earliest event that has at least this weight.
    pub(super) fn start(&self, weight: Weight) -> usize {
        let heavy = self.proposals.iter().filter(|proposal| proposal.0 <= weight);
        heavy.map(|proposal| proposal.1).min().unwrap_or(self.last)
    }

    /// Starts from the event that violated an invariant. `line` is the violation's message.
    fn invariant(&mut self, lanes: &[usize], line: &str) {
        let handler = self.graph.handler(self.last);
        self.topic = self.subject.clone();
        self.topic.extend(&some_identifiers(line));
        // The operation that the event worked on belongs to the topic too.
        let event = &self.graph.events[handler];
        let text = self.graph.received(handler).map_or(&event.text, |message| &message.text);
        if let [id] = operation_ids(text).collect::<Vec<&str>>()[..] {
            self.topic.extend(&[id.to_owned()]);
        }
        self.refine_topic();
        self.proposals.push((Weight::Decisive, self.last));
        self.propose(Weight::Essential, handler);
        self.examine_arrival(handler);
        for lane in lanes.iter().take(3) {
            self.rise(*lane);
        }
        self.mentions(lanes);
        self.last_changes();
        self.chain(Weight::Helpful, handler);
        self.last_writers(handler);
        for operation in self.explanation.operations.clone() {
            self.attempts(operation);
        }
        for lane in lanes.iter().skip(1).take(2) {
            self.other_side(*lane);
        }
        self.rare_delays();
        let sender = self.graph.received(handler).map(|message| message.from);
        for lane in lanes.iter().copied().chain(sender) {
            self.outage(lane, self.last);
        }
        if self.graph.needed_sources() <= 2 {
            self.needed_restarts();
        }
        self.summarize(handler);
    }

    /// Says what the violating event did, and names the last decision that led to it.
    pub(super) fn summarize(&mut self, handler: usize) {
        let graph = self.graph;
        // A restart alone does not say what went wrong.
        let is_told = self.graph.events[handler].trigger == Trigger::Restart;
        if self.findings.is_empty() || (!self.is_solved && self.findings.len() < 2 && !is_told) {
            let sentence = graph.sentence_about(handler, &self.topic);
            self.findings.push(format!("The check fails after {sentence}."));
        }
        let is_topical = |note: &&String| self.subject.is_in(note);
        let sender = graph.received(handler).map(|message| message.producer);
        let earlier = self
            .proposals
            .iter()
            .filter(|proposal| proposal.1 < handler && !self.is_startup(proposal.1));
        let heavy = earlier
            .filter(|proposal| proposal.0 <= Weight::Essential || Some(proposal.1) == sender);
        let noted = heavy
            .filter(|proposal| graph.events[proposal.1].notes.iter().any(|note| is_topical(&note)));
        if self.findings.len() < 2
            && let Some(event) = noted.map(|proposal| proposal.1).max()
            && let Some(note) = graph.events[event].own_notes().filter(is_topical).last()
        {
            self.cite(event, note);
        }
    }

    pub(super) fn cite(&mut self, event: usize, note: &str) {
        let (time, name) = (seconds(self.time(event)), self.graph.actor(event));
        self.propose(Weight::Decisive, event);
        self.findings.push(format!("At {time}, {name} {}.", plain(note)));
    }

    /// Explains a measure that is out of bounds. No single event causes that, so the explanation
    /// shows the host that wrote the most notes.
    fn measure(&mut self) {
        let graph = self.graph;
        self.findings.push(
            "The measure covers the whole run, so no single event violates its bound.".to_owned(),
        );
        let is_noted = |event: &&usize| graph.events[**event].own_notes().next().is_some();
        let count = |lane: &usize| graph.lanes[*lane].events.iter().filter(is_noted).count();
        if let Some(lane) = (0..graph.lanes.len()).max_by_key(count) {
            self.last_notes(lane, 0);
            let name = &graph.lanes[lane].name;
            let text = format!("These events are a sample from {name}, the busiest host.");
            self.findings.extend(self.proposals.first().map(|_| text));
            self.follow(&[lane], self.last, PATTERN_STEPS_MAX / 2);
            self.explanation.hosts = self.host_states(&[lane]);
        }
    }

    fn finish(mut self, mut lanes: Vec<usize>) -> Explanation {
        let graph = self.graph;
        self.outlived_sender();
        let chosen = self.chosen();
        self.explanation.origin.take_if(|origin| *origin == self.last || !chosen.contains(origin));
        self.explanation.steps = chosen.iter().map(|event| self.step(*event, &chosen)).collect();
        let Selection { mut explanation, findings, .. } = self;
        let distinct = findings
            .iter()
            .enumerate()
            .filter(|(at, finding)| !findings[..*at].iter().any(|other| is_alike(other, finding)));
        explanation.how =
            distinct.take(2).map(|remark| remark.1.as_str()).collect::<Vec<_>>().join(" ");
        let messages = explanation.messages.iter().map(|index| &graph.messages[*index]);
        lanes.extend(messages.clone().flat_map(|message| [message.from, message.to]));
        lanes.extend(chosen.iter().map(|event| graph.events[*event].lane));
        let invoked = explanation.operations.iter().map(|index| graph.operations[*index].invoked);
        let first = messages.map(|message| message.sent).chain(invoked).chain(chosen.clone()).min();
        explanation.stretch_ns.0 = first.map_or(0, |event| graph.events[event].time_ns);
        explanation.past = graph.past(&chosen);
        for list in [&mut lanes, &mut explanation.messages] {
            list.sort_unstable();
            list.dedup();
        }
        Explanation { lanes, ..explanation }
    }
}
