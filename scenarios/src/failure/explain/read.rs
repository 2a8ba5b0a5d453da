//! Builds the [`EventGraph`] of a trace.

use std::collections::BTreeMap;
use std::sync::Arc;

use seedbed_sim::control::MessageFate;
use seedbed_sim::{NodeId, OpId};

use super::envelope::UsualValues;
use super::graph::{
    Event, EventGraph, Fate, FaultSpan, Lane, LogEntry, Message, Operation, SocketNote, Trigger,
};
use super::topic::Topic;
use crate::format::Nodes;
use crate::run::{RunOutput, TraceKind, TraceLine};

/// The lane of all operators. Each submission of a script has an operator of its own.
pub(super) const OPERATORS: &str = "script";

#[derive(Default)]
struct GraphBuilder {
    graph: EventGraph,
    /// The index of each lane. The first operator stands for all operators.
    lanes: BTreeMap<NodeId, usize>,
    /// The numbers of each lane's events. A search here touches far less memory than the events.
    numbers: Vec<Vec<u64>>,
    /// The index of each operation.
    operations: BTreeMap<OpId, usize>,
    /// The index of each message, by its number in the trace minus 1.
    messages: Vec<usize>,
    /// The original of each copy that the network has made.
    originals: BTreeMap<usize, usize>,
}

impl EventGraph {
    /// Reads the full trace of a run on these hosts.
    #[must_use]
    pub fn new(output: &RunOutput, nodes: &Nodes) -> EventGraph {
        let mut builder = GraphBuilder::default();
        builder.graph.end_ns = output.record.virtual_time_ns;
        builder.graph.host_names = output.host_names.clone();
        for host in nodes.hosts() {
            let lane = builder.lane(NodeId::host(host.number - 1));
            builder.graph.lanes[lane].role = host.role;
        }
        let lines = output.recording.as_ref().map_or(&[][..], |recording| &recording.lines);
        // The recovery in the fast world would hide the state in which the system was stuck.
        let stall = output.violation.as_ref().filter(|_| output.record.is_too_slow());
        let count = lines.partition_point(|line| stall.is_none_or(|at| line.event <= at.event));
        let lines = &lines[..count];
        if let Some(stall) = stall {
            builder.graph.end_ns = stall.time_ns;
        }
        // Most events and most messages have at least two lines.
        builder.graph.events.reserve(lines.len() / 2);
        builder.graph.messages.reserve(lines.len() / 2);
        for line in lines {
            builder.add(line);
            builder.add_socket_note(line);
        }
        builder.mark_repeats();
        let mut graph = builder.graph;
        if let Some(recording) = &output.recording {
            graph.omission.clone_from(&recording.omission);
            graph.timers.clone_from(&recording.timers);
            graph.milestones.clone_from(&recording.milestones);
            graph.cuts.clone_from(&recording.cuts);
        }
        graph.has_programs = !output.programs.is_empty();
        graph.follows_logs = graph.has_programs && graph.operations.is_empty();
        graph.drop_replaced_crashes();
        graph.mark_snapshots(0);
        if let Some(end) = graph.omission.as_ref().map(|omission| omission.events.end) {
            graph.mark_snapshots(end);
        }
        graph.mark_late_replies();
        graph.find_usual_values();
        graph
    }

    pub(crate) fn find_usual_values(&mut self) {
        let usual = Arc::new(UsualValues::of(self.messages.iter().map(|message| &*message.text)));
        for message in &mut self.messages {
            message.usual_values = Arc::clone(&usual);
        }
    }

    /// Marks the first state of each lane from the event with this number.
    fn mark_snapshots(&mut self, number: u64) {
        let has_state = |event: &Event| event.number >= number && !event.changes.is_empty();
        for lane in &self.lanes {
            if let Some(first) = lane.events.iter().find(|index| has_state(&self.events[**index])) {
                self.events[*first].is_snapshot = true;
            }
        }
    }

    fn mark_late_replies(&mut self) {
        // For each event, the restart count and the term of its host after that event.
        let mut eras: Vec<(u32, Option<u64>)> = Vec::with_capacity(self.events.len());
        for event in &self.events {
            let (restarts, term) = event.previous.map_or((0, None), |previous| eras[previous]);
            let restarts = restarts + u32::from(event.trigger == Trigger::Restart);
            eras.push((restarts, event.status.as_ref().map_or(term, |status| status.epoch)));
        }
        for index in 0..self.messages.len() {
            let Message { reply_to, handled, .. } = self.messages[index];
            let request = reply_to.map(|request| &self.messages[request]);
            // A message that follows a reply begins the next exchange, and is not a reply itself.
            let request = request.filter(|request| request.accepts.is_none());
            let before = handled.and_then(|event| self.events[event].previous);
            let ends = request.zip(before);
            self.messages[index].is_late =
                ends.is_some_and(|(request, before)| eras[request.producer] != eras[before]);
        }
    }
}

impl GraphBuilder {
    fn lane(&mut self, node: NodeId) -> usize {
        let node = if node.is_operator() { NodeId::operator(0) } else { node };
        let EventGraph { lanes, host_names, .. } = &mut self.graph;
        *self.lanes.entry(node).or_insert_with(|| {
            let name = if node.is_operator() { OPERATORS.to_owned() } else { host_names.of(node) };
            lanes.push(Lane { name, is_client: node.is_client(), ..Lane::default() });
            self.numbers.push(Vec::new());
            lanes.len() - 1
        })
    }

    fn lane_of_peer(&mut self, line: &TraceLine) -> usize {
        self.lane(line.peer.expect("the line of a message names its peer"))
    }

    /// The first event of a lane with this number.
    fn find(&self, lane: usize, number: Option<u64>) -> Option<usize> {
        let (numbers, number) = (&self.numbers[lane], number?);
        let position = numbers.partition_point(|earlier| *earlier < number);
        (numbers.get(position) == Some(&number)).then(|| self.graph.lanes[lane].events[position])
    }

    fn message(&self, number: Option<u64>) -> Option<usize> {
        self.messages.get(number? as usize - 1).copied()
    }

    /// Records that the message of this line has the given index.
    fn number(&mut self, index: usize, line: &TraceLine) {
        self.messages.push(index);
        self.graph.messages[index].number = line.message;
        assert_eq!(line.message, Some(self.messages.len() as u64), "message numbers have no gaps");
    }

    fn begin(&mut self, lane: usize, trigger: Trigger, line: &TraceLine) -> usize {
        let index = self.graph.events.len();
        self.graph.events.push(Event {
            number: line.event,
            time_ns: line.time_ns,
            lane,
            trigger,
            lost: line.lost.clone(),
            cause: self.find(lane, line.cause),
            previous: self.graph.lanes[lane].events.last().copied(),
            ..Event::default()
        });
        self.graph.lanes[lane].events.push(index);
        self.numbers[lane].push(line.event);
        index
    }

    /// Returns two events: the one that contains the line, and the one whose handler produced it.
    fn current(&mut self, lane: usize, line: &TraceLine) -> (usize, usize) {
        let last = self.graph.lanes[lane].events.last().copied();
        let last = last.filter(|index| self.graph.events[*index].number == line.event);
        let event = last.unwrap_or_else(|| self.begin(lane, Trigger::Continue, line));
        (event, self.find(lane, line.cause).unwrap_or(event))
    }

    fn add(&mut self, line: &TraceLine) {
        let Some(host) = line.host else { return self.add_fault(line) };
        let lane = self.lane(host);
        let trigger = match line.what {
            TraceKind::Boot if line.incarnation == Some(1) => Trigger::Boot,
            TraceKind::Boot => Trigger::Restart,
            TraceKind::Crash if line.kind.is_some() => Trigger::Reboot,
            TraceKind::Crash => Trigger::PowerFailure,
            TraceKind::ProcessCrash => Trigger::ProcessCrash,
            TraceKind::Synced => Trigger::Synced,
            TraceKind::Stopped => Trigger::Stop,
            TraceKind::Pause => Trigger::Pause,
            TraceKind::Resume => Trigger::Resume,
            TraceKind::TimerFired => Trigger::Timer,
            TraceKind::Woken => Trigger::Woken,
            TraceKind::Durable => Trigger::Durable,
            TraceKind::SyncFailed | TraceKind::DiskError => Trigger::DiskError,
            TraceKind::Disconnected => Trigger::Disconnect,
            TraceKind::Connection => Trigger::Connection,
            TraceKind::Handled if line.peer == line.host => Trigger::Message,
            TraceKind::Handled => return self.receive(lane, line),
            TraceKind::Invoke => return self.invoke(lane, line),
            TraceKind::Sent => return self.send(lane, line),
            TraceKind::Copied
            | TraceKind::Corrupted
            | TraceKind::Misdirected
            | TraceKind::Dropped => return self.alter(line),
            TraceKind::Note
            | TraceKind::WriteFailed
            | TraceKind::Stall
            | TraceKind::Log
            | TraceKind::Delivered
            | TraceKind::ConnectionCall
            | TraceKind::Status
            | TraceKind::State
            | TraceKind::Ended
            | TraceKind::TimerSet
            | TraceKind::Sync
            | TraceKind::Fault
            | TraceKind::Milestone
            | TraceKind::Violation => return self.add_effect(lane, line),
        };
        let event = self.begin(lane, trigger, line);
        if trigger == Trigger::Woken {
            // The cause lies in another lane.
            let earlier = &self.graph.events[..event];
            let find = |number| earlier.binary_search_by_key(&number, |other| other.number).ok();
            self.graph.events[event].cause = line.cause.and_then(find);
        }
        if trigger == Trigger::Message {
            self.graph.events[event].own_kind = line.kind.clone().unwrap_or_default();
        }
        self.graph.events[event].text = match (trigger, &line.peer, &line.kind) {
            (Trigger::Disconnect, Some(peer), _) => self.graph.host_names.of(*peer),
            (Trigger::Message, _, Some(kind)) => {
                let message =
                    Message { kind: kind.clone(), text: line.text.clone(), ..Message::default() };
                message.phrase(&Topic::default())
            }
            _ => line.text.clone(),
        };
    }

    fn add_socket_note(&mut self, line: &TraceLine) {
        let (Some(host), Some(ports), None) = (line.host, line.ports, line.message) else { return };
        let (lane, peer) = (self.lane(host), self.lane_of_peer(line));
        let (event, _) = self.current(lane, line);
        self.graph.socket_notes.push(SocketNote { event, peer, ports, text: line.text.clone() });
    }

    fn add_effect(&mut self, lane: usize, line: &TraceLine) {
        // An operator's request and reply may share an event number. Start a new event, so that the
        // reply comes after the host's step.
        if line.host.is_some_and(NodeId::is_operator) {
            self.begin(lane, Trigger::Continue, line);
        }
        let (current, producer) = self.current(lane, line);
        let operation = self.operation(line);
        let event = &mut self.graph.events[producer];
        match (line.what, operation) {
            (TraceKind::Note, _) => {
                event.notes.insert(event.written, line.text.clone());
                event.written += 1;
            }
            (TraceKind::WriteFailed, _) => {
                event.notes.insert(0, format!("gets a disk error ({})", line.text));
                event.written += 1;
                event.has_failed_write = true;
            }
            (TraceKind::Stall, _) => event.stalls.push(line.text.clone()),
            (TraceKind::Log, _) => {
                let level = line.kind.clone().unwrap_or_default();
                event.log.push(LogEntry { level, text: line.text.clone() });
            }
            (TraceKind::Delivered, _) => {
                let noun = if line.text.parse::<i64>().is_ok() { "the value " } else { "" };
                event.notes.push(format!("reports {noun}{}", line.text));
                event.has_delivered = true;
            }
            (TraceKind::ConnectionCall, _) => event.notes.push(line.text.clone()),
            (TraceKind::Status, _) => event.status.clone_from(&line.status),
            (TraceKind::State, _) => event.changes.clone_from(&line.changed),
            (TraceKind::Ended, Some(index)) => {
                let operation = &mut self.graph.operations[index];
                operation.outcome = line.outcome();
                operation.result.clone_from(&line.text);
                operation.ended = Some(current);
                let events = &mut self.graph.events;
                events[current].ended = Some(index);
                // No message carries the reply to an operator. The reply appears in an event of the
                // replying host.
                if current > 0 && events[current - 1].number == line.event {
                    events[current].cause = Some(current - 1);
                }
            }
            _ => {}
        }
    }

    fn operation(&self, line: &TraceLine) -> Option<usize> {
        self.operations.get(line.operation.as_ref()?).copied()
    }

    fn invoke(&mut self, lane: usize, line: &TraceLine) {
        let invoked = self.begin(lane, Trigger::Invoke, line);
        let id = line.operation.expect("an invocation names its operation");
        self.graph.events[invoked].text.clone_from(&line.text);
        self.operations.insert(id, self.graph.operations.len());
        self.graph.operations.push(Operation {
            id: id.to_string(),
            request: line.text.clone(),
            invoked,
            ..Operation::default()
        });
    }

    fn push(&mut self, message: Message) -> usize {
        let index = self.graph.messages.len();
        self.graph.events[message.producer].produced.push(index);
        if let Some(operation) = message.operation {
            self.graph.operations[operation].messages.push(index);
        }
        self.graph.messages.push(message);
        index
    }

    fn depart(&mut self, from: usize, to: usize, line: &TraceLine) -> usize {
        let (sent, producer) = self.current(from, line);
        let producer = if self.graph.lanes[from].is_client { sent } else { producer };
        let received = self.graph.events[producer].received;
        self.push(Message {
            from,
            to,
            ports: line.ports,
            kind: line.kind.clone().unwrap_or_default(),
            text: line.text.clone(),
            producer,
            sent,
            fate: fate(line),
            accepts: line.accepts,
            reply_to: received.filter(|request| self.graph.messages[*request].from == to),
            operation: self.operation(line),
            ..Message::default()
        })
    }

    fn send(&mut self, from: usize, line: &TraceLine) {
        let to = self.lane_of_peer(line);
        let index = self.depart(from, to, line);
        self.number(index, line);
    }

    fn receive(&mut self, lane: usize, line: &TraceLine) {
        // The request of an operator has no `sent` line.
        let index = self.message(line.message).unwrap_or_else(|| {
            let from = self.lane_of_peer(line);
            self.depart(from, lane, line)
        });
        let event = self.begin(lane, Trigger::Message, line);
        let message = &mut self.graph.messages[index];
        (message.to, message.fate) = (lane, Fate::Delivered);
        (message.handled, message.arrived_ns) = (Some(event), Some(line.time_ns));
        message.text.clone_from(&line.text);
        self.graph.events[event].received = Some(index);
        self.graph.events[event].cause = Some(message.sent);
    }

    /// Applies a line about a message in flight.
    fn alter(&mut self, line: &TraceLine) {
        let Some(index) = self.message(line.copy_of.or(line.message)) else { return };
        let message = &mut self.graph.messages[index];
        match line.what {
            TraceKind::Copied => {
                let copy = Message { is_copy: true, fate: Fate::InFlight, ..message.clone() };
                let copy = self.push(copy);
                self.originals.insert(copy, *self.originals.get(&index).unwrap_or(&index));
                self.number(copy, line);
            }
            TraceKind::Dropped => {
                message.fate = fate(line);
                message.arrived_ns = Some(line.time_ns);
            }
            _ => message.is_damaged = true,
        }
    }

    /// A copy can overtake its original, and either can be lost. So only the order of arrival says
    /// which one is the duplicate.
    fn mark_repeats(&mut self) {
        let messages = &mut self.graph.messages;
        let mut families: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (copy, original) in &self.originals {
            families.entry(*original).or_insert_with(|| vec![*original]).push(*copy);
        }
        for family in families.values() {
            for index in family {
                let Message { to, handled, .. } = messages[*index];
                let mut others = family.iter().map(|other| &messages[*other]);
                messages[*index].is_repeat = others.any(|other| {
                    other.to == to && other.handled.is_some() && other.handled < handled
                });
            }
        }
    }

    fn add_fault(&mut self, line: &TraceLine) {
        let (Some(span), Some(kind)) = (&line.span, line.fault()) else { return };
        let lanes = line.hosts.iter().map(|host| self.lane(*host)).collect();

        self.graph.faults.push(FaultSpan {
            kind,
            text: line.text.clone(),
            lanes,
            from_ns: line.time_ns,
            until_ns: span.until_ns.unwrap_or(self.graph.end_ns),
            planned_until_ns: span.planned_until_ns,
            is_one_way: span.is_one_way,
            source: span.source,
            is_needed: None,
            is_in_needed_group: false,
        });
    }
}

/// The fate of a message, as far as this line knows it.
fn fate(line: &TraceLine) -> Fate {
    use MessageFate as M;
    match line.fate {
        Some(M::Lost) => Fate::Lost,
        Some(M::Cut) => Fate::Cut,
        Some(M::HostDown) => Fate::HostDown,
        Some(M::QueueDropped | M::Undecodable) => Fate::Dropped,
        Some(M::Arrives | M::Clogged | M::Queued | M::Streams) | None => Fate::InFlight,
    }
}
