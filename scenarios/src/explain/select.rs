//! Selects the few events that explain a violation.
//!
//! The causal past of a violation is nearly the whole run. So several rules each propose events
//! with a [`Weight`], and the heaviest events become the steps.

use seedbed_sim::NodeId;

use super::graph::{EventGraph, Message, Trigger};
use super::phrases::{changes, mentions};
use super::topic::Topic;
use super::waits::{reply, stuck_operations, waits};
use super::{Step, Story};
use crate::format::Nanos;
use crate::run::{Rank, ViolationPoint};
use crate::text::{abridge, seconds};

/// The maximum number of steps.
const STEPS_MAX: usize = 12;
/// The maximum number of events in a chain of direct causes.
const CHAIN_MAX: usize = 4;

/// The importance of a proposed step, most important first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    Decisive,
    Essential,
    Helpful,
    Background,
}

struct Selection<'a> {
    graph: &'a EventGraph,
    /// No step comes after this event.
    last: usize,
    topic: Topic,
    proposals: Vec<(Weight, usize)>,
    /// The sentences of [`Story::how`], most telling first.
    findings: Vec<String>,
    story: Story,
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

/// Tells the story of the violation at `point`, which has this message.
pub(super) fn story(graph: &EventGraph, point: &ViolationPoint, message: &str) -> Story {
    let violation = violating_event(graph, point);
    let time_ns = violation.map_or(point.time_ns, |event| graph.events[event].time_ns);
    let story = Story {
        title: abridge(message.lines().next().unwrap_or_default(), 240),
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
    let mut selection =
        Selection { graph, last, topic, proposals: Vec::new(), findings: Vec::new(), story };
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
    fn propose(&mut self, weight: Weight, event: usize) {
        if event <= self.last && self.graph.events[event].trigger != Trigger::Boot {
            self.proposals.push((weight, event));
        }
    }

    fn time(&self, event: usize) -> u64 {
        self.graph.events[event].time_ns
    }

    /// The earliest event that has at least this weight.
    fn start(&self, weight: Weight) -> usize {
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
        for operation in self.story.operations.clone() {
            self.propose(Weight::Helpful, self.graph.operations[operation].invoked);
        }
        self.outages(lanes);
    }

    /// Starts from the operations that contradict each other, and adds the hosts that served them.
    fn history(&mut self) {
        let graph = self.graph;
        self.proposals.push((Weight::Decisive, self.last));
        let mut servers = Vec::new();
        for operation in self.story.operations.clone().iter().rev().take(6) {
            let operation = &graph.operations[*operation];
            let ended = operation.ended.filter(|it| *it <= self.last);
            self.propose(Weight::Essential, ended.unwrap_or(operation.invoked));
            let answer = ended
                .and_then(|it| graph.received(it).map(|it| it.producer).or(graph.events[it].cause));
            let messages = operation.messages.iter().map(|it| &graph.messages[*it]);
            let arrivals: Vec<usize> = messages
                .filter(|it| !graph.lanes[it.to].is_client)
                .filter_map(|it| it.handled)
                .collect();
            let weight = if ended == Some(self.last) { Weight::Essential } else { Weight::Helpful };
            for event in answer.iter().chain(arrivals.last()) {
                self.propose(weight, *event);
                self.examine_arrival(*event);
                servers.push(graph.events[*event].lane);
            }
            // An earlier attempt that changed a host may have taken effect too.
            for event in arrivals.iter().filter(|it| !graph.events[**it].changes.is_empty()) {
                self.propose(Weight::Helpful, *event);
            }
            if let Some(answer) = answer.filter(|_| ended == Some(self.last)) {
                self.describe_server(answer);
                self.chain(Weight::Background, answer);
            }
        }
        let start = self.start(Weight::Essential);
        for lane in &servers {
            if let Some((event, _)) = graph.status(*lane, self.last).filter(|it| it.0 > start) {
                self.propose(Weight::Essential, event);
            }
        }
        self.outages(&servers);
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
        self.story.operations = stuck_operations(graph).into_iter().take(1).collect();
        let mut lanes = Vec::new();
        for (wait, request) in waits(graph) {
            let Message { from, to, handled, producer, .. } = graph.messages[request];
            let weight = if lanes.len() < 6 { Weight::Essential } else { Weight::Background };
            self.propose(weight, handled.unwrap_or(producer));
            self.story.messages.extend([request].into_iter().chain(reply(graph, request)));
            lanes.extend([to, from]);
            self.story.waits.push(wait);
        }
        lanes.extend((0..graph.lanes.len()).take(STEPS_MAX));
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
                self.propose(Weight::Helpful, event);
            }
        }
        if !leaders.is_empty()
            && !leaders.contains(&true)
            && graph.lanes.iter().filter(|it| !it.is_client).count() <= STEPS_MAX
        {
            self.findings.push("No host is leading.".to_owned());
        }
        self.findings.extend(self.story.waits.first().map(|wait| wait.text.clone()));
        let quiet = graph.messages.last().filter(|_| self.story.waits.is_empty());
        if let Some(message) = quiet {
            self.propose(Weight::Essential, message.handled.unwrap_or(message.producer));
            let since = seconds(self.time(message.sent));
            self.findings.push(format!("The last message was sent at {since}."));
        }
        self.outages(&lanes);
    }

    /// Shows how a host got its status: when it began to try, and which replies it counted.
    fn rise(&mut self, lane: usize) {
        let graph = self.graph;
        let Some((risen, status)) = graph.status(lane, self.last) else { return };
        let is_leading = status.rank == Rank::Leading;
        self.propose(if is_leading { Weight::Essential } else { Weight::Helpful }, risen);
        let before = graph.events[risen].previous.and_then(|it| graph.status(lane, it));
        // An election matters in detail only if the violation is itself a change of status.
        let matters = is_leading && graph.events[graph.handler(self.last)].status.is_some();
        let (Some((began, _)), Some(deciding), true) = (before, graph.received(risen), matters)
        else {
            return;
        };
        self.propose(Weight::Essential, began);
        for event in graph.history(lane, risen).take_while(|it| *it > began) {
            let is_counted = event == risen || !graph.events[event].changes.is_empty();
            let Some(message) =
                graph.received(event).filter(|it| is_counted && it.kind == deciding.kind)
            else {
                continue;
            };
            self.propose(Weight::Essential, event);
            self.examine_arrival(event);
            let mut others = self.proposals.iter().filter_map(|it| graph.received(it.1));
            let rival = others
                .find(|it| (it.from, &it.text) == (message.from, &message.text) && it.to != lane);
            if let Some(rival) = rival {
                self.propose(Weight::Decisive, rival.producer);
                self.propose(Weight::Decisive, message.producer);
                let [from, first, second] =
                    [message.from, lane, rival.to].map(|it| &graph.lanes[it].name);
                let phrase = message.phrase(&self.topic);
                self.findings.push(format!("{from} sent {phrase} to both {first} and {second}."));
            }
        }
    }

    /// Reports a message that was late, duplicated or overtaken when an event handled it.
    fn examine_arrival(&mut self, event: usize) {
        let graph = self.graph;
        let Some(message) = graph.received(event) else { return };
        let (name, kind, from) =
            (graph.actor(event), message.short_kind(), graph.actor(message.sent));
        let mut meanwhile =
            graph.history(message.to, event).skip(1).take_while(|it| *it > message.sent);
        let newer = meanwhile.find(|it| {
            graph.received(*it).is_some_and(|it| {
                let is_newer =
                    it.sent > message.sent || (it.sent == message.sent && it.text == message.text);
                (it.from, &it.kind) == (message.from, &message.kind) && is_newer
            })
        });
        let finding = if let Some(request) = message.reply_to.filter(|_| message.is_late) {
            let asked = graph.messages[request].producer;
            self.propose(Weight::Essential, asked);
            self.propose(Weight::Helpful, message.producer);
            let change =
                match (graph.status(message.to, asked), graph.status(message.to, event - 1)) {
                    (Some((_, then)), Some((_, now))) if then != now => {
                        format!("as {then}, but was {now} when the reply arrived")
                    }
                    _ => "before it restarted".to_owned(),
                };
            format!("{name} acted on a late {kind} from {from}: it had asked {change}.")
        } else if let Some(newer) = newer {
            self.propose(Weight::Essential, newer);
            let age = Nanos(self.time(event) - self.time(message.sent)).approximate();
            match graph.events[newer].cause == Some(message.sent) {
                true => format!("{name} handled the same {kind} from {from} twice."),
                false => {
                    format!("{name} handled a {age} old {kind} from {from} after a newer one.")
                }
            }
        } else {
            return;
        };
        self.propose(Weight::Decisive, event);
        self.findings.push(finding);
    }

    /// Follows messages back to the timer or request that started them.
    fn chain(&mut self, weight: Weight, mut event: usize) {
        let graph = self.graph;
        for depth in 0..CHAIN_MAX {
            let Some(cause) =
                graph.received(event).map(|it| it.producer).or(graph.events[event].cause)
            else {
                return;
            };
            let is_periodic = graph.events[event].trigger == Trigger::Timer
                && graph.events[cause].text == graph.events[event].text;
            if is_periodic || graph.lanes[graph.events[cause].lane].is_client {
                return;
            }
            self.propose(if depth < 2 { weight } else { Weight::Background }, cause);
            if graph.events[event].trigger == Trigger::Timer {
                return;
            }
            event = cause;
        }
    }

    /// Adds the events that wrote the values which `event` overwrote.
    fn last_writers(&mut self, event: usize) {
        let graph = self.graph;
        let overwritten = graph.events[event].changes.iter().filter(|it| it.before.is_some());
        let mut paths: Vec<&String> = overwritten.map(|change| &change.path).collect();
        let writers = graph.history(graph.events[event].lane, event).skip(1).filter(|earlier| {
            let (count, earlier) = (paths.len(), &graph.events[*earlier]);
            paths.retain(|path| earlier.changes.iter().all(|change| change.path != **path));
            paths.len() < count && !earlier.is_snapshot
        });
        for writer in writers.take(3) {
            self.propose(Weight::Helpful, writer);
        }
    }

    /// Adds the last events that reported the topic, changed state about it, or received it.
    fn mentions(&mut self, lanes: &[usize]) {
        let graph = self.graph;
        let mut room = [
            (Weight::Essential, 4),
            (Weight::Helpful, 3),
            (Weight::Background, 3),
            (Weight::Background, 3),
        ];
        for (index, event) in graph.events[..self.last].iter().enumerate().rev() {
            let is_named = lanes.contains(&event.lane);
            let is_noted = event.notes.iter().any(|note| self.topic.is_in(note));
            let has_changed =
                !event.is_snapshot && event.changes.iter().any(|it| mentions(it, &self.topic));
            let has_heard = graph.received(index).is_some_and(|it| self.topic.is_in(&it.text));
            let rules = [
                is_named && is_noted,
                is_named && has_changed,
                is_noted && self.story.past[index],
                is_named && has_heard,
            ];
            if let Some((weight, count @ 1..)) =
                rules.iter().position(|it| *it).map(|rule| &mut room[rule])
            {
                *count -= 1;
                self.propose(*weight, index);
            }
        }
    }

    /// Adds the last crash, pause or disk error of each host that takes part.
    fn outages(&mut self, named: &[usize]) {
        let graph = self.graph;
        let start = self.start(Weight::Helpful);
        let heavy = self.proposals.iter().filter(|it| it.0 <= Weight::Essential);
        let senders = heavy.filter_map(|it| Some(graph.received(it.1)?.from));
        let needed = graph.faults.iter().rev().filter(|fault| fault.is_needed == Some(true));
        let needed: Vec<usize> = needed.flat_map(|fault| &fault.lanes).copied().collect();
        let lanes: Vec<usize> = named.iter().copied().chain(senders).collect();
        for lane in lanes.iter().chain(needed.iter().take(2)) {
            let is_outage = |it: &usize| {
                use Trigger::{Crash, DiskError, Pause, Restart, Resume, Stop};
                matches!(
                    graph.events[*it].trigger,
                    Crash | DiskError | Pause | Restart | Resume | Stop
                )
            };
            let events: Vec<usize> =
                graph.history(*lane, self.last).filter(is_outage).take(2).collect();
            let Some(&latest) = events.first() else { continue };
            let weight = match (lanes.contains(lane), latest >= start, needed.contains(lane)) {
                (true, true, _) => Weight::Essential,
                (true, false, true) | (false, true, _) => Weight::Helpful,
                _ => continue,
            };
            events.iter().for_each(|event| self.propose(weight, *event));
            if weight == Weight::Essential && graph.events[latest].trigger == Trigger::Restart {
                let lost = changes(&graph.events[latest], &self.topic, &self.story.title);
                let lost = lost.map(|it| format!(", which changed {it}")).unwrap_or_default();
                let (name, time) = (graph.actor(latest), seconds(self.time(latest)));
                self.findings.push(format!("{name} restarted at {time}{lost}."));
            }
        }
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
            changes(event, &self.topic, &self.story.title),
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
