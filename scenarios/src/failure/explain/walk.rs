//! Walks back from a violation, along the things that it depends on.
//!
//! A field depends on the event that wrote it, an event on the one that sent its message, and a
//! restart on its crash. Each such link adds one to an event's *distance* from the violation. The
//! events within a short distance tell the story, and the reader can unfold the others.

use std::collections::BTreeMap;

use super::evidence::{Evidence, select};
use super::fields::{is_advance, is_initial, is_regression, moves_item};
use super::graph::{Event, EventGraph, Trigger};
use crate::run::Change;

/// The distance of the violation itself.
pub(super) const VIOLATION: u8 = 0;
/// The distance of the events on which the violation depends directly. They are shown.
pub(super) const DIRECT: u8 = 1;
/// The distance of the next events, which are folded away.
pub(super) const INDIRECT: u8 = 2;
/// The walk ends at this distance.
const DISTANCE_MAX: u8 = 3;
/// The walk follows a field through this many of its last writes.
const WRITES_MAX: usize = 3;
/// A stall may matter if it began at most this long before the violation or a cited operation.
pub(super) const RECENT_STALL_NS: u64 = 50_000_000;
pub(super) const STALLS_MAX: usize = 3;

pub(super) struct Walk<'a> {
    pub(super) graph: &'a EventGraph,
    pub(super) evidence: Evidence,
    /// The distance of each event that the walk has reached.
    pub(super) distances: BTreeMap<usize, u8>,
}

/// An event that has changed a field.
#[derive(Clone, Copy)]
struct Write {
    event: usize,
    kind: WriteKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum WriteKind {
    /// It moves a counter or a time forward.
    Advance,
    /// It removes a value, or lowers a number.
    Regression,
    Other,
}

impl Write {
    fn new(event: usize, changes: &[&Change]) -> Write {
        let kind = if changes.iter().all(|change| is_regression(change)) {
            WriteKind::Regression
        } else if changes.iter().all(|change| is_advance(change)) {
            WriteKind::Advance
        } else {
            WriteKind::Other
        };
        Write { event, kind }
    }
}

impl<'a> Walk<'a> {
    pub(super) fn new(graph: &'a EventGraph, evidence: Evidence) -> Walk<'a> {
        Walk { graph, evidence, distances: BTreeMap::new() }
    }

    /// Starts from the last events that delivered something or ended an operation. A measure is
    /// computed from such results.
    pub(super) fn from_last_results(graph: &'a EventGraph) -> Walk<'a> {
        let mut walk = Walk::new(graph, Evidence::default());
        let results = (0..graph.events.len()).rev().filter(|event| {
            graph.events[*event].has_delivered || graph.events[*event].ended.is_some()
        });
        for result in results.take(WRITES_MAX) {
            walk.visit(result, DIRECT);
        }
        walk
    }

    /// The events that are shown without unfolding, in order.
    pub(super) fn story(&self) -> impl DoubleEndedIterator<Item = usize> {
        self.distances.iter().filter(|(_, distance)| **distance <= DIRECT).map(|(event, _)| *event)
    }

    /// Starts from the event whose handler has violated an invariant.
    pub(super) fn start_at(&mut self, handler: usize) {
        self.visit(handler, VIOLATION);
        // If the check has compared a whole quorum, most of its hosts have done nothing special.
        let is_quorum = self.evidence.hosts.len() > 3;
        for lane in self.evidence.hosts.clone() {
            let is_bystander = is_quorum && lane != self.graph.events[handler].lane;
            self.read(lane, handler, if is_bystander { INDIRECT } else { DIRECT });
        }
        // A check can notice a wrong value long after it was written, for example at a crash.
        let has_written =
            |event: &usize| self.evidence.changes(&self.graph.events[*event]).next().is_some();
        let last_write = self.story().rfind(has_written);
        if let Some(source) = last_write.and_then(|write| self.source(write)) {
            self.visit(source, DIRECT);
        }
        self.follow_messages_if_blind(handler);
    }

    /// Adds an event, without the events on which it depends. Returns whether it has come closer.
    pub(super) fn reach(&mut self, event: usize, distance: u8) -> bool {
        let is_closer = self.distances.get(&event).is_none_or(|known| distance < *known);
        // Every run begins with the boots, so they explain nothing.
        let is_boot = self.graph.events[event].trigger == Trigger::Boot && distance != VIOLATION;
        if !is_closer || is_boot || distance > DISTANCE_MAX {
            return false;
        }
        self.distances.insert(event, distance);
        true
    }

    /// Adds an event, and whatever has led to it.
    pub(super) fn visit(&mut self, event: usize, distance: u8) {
        let graph = self.graph;
        if !self.reach(event, distance) {
            return;
        }
        if graph.events[event].trigger == Trigger::Restart {
            for outage in graph.outages_before(event) {
                self.reach(outage, distance.max(DIRECT));
            }
        }
        if let Some(source) = self.source(event) {
            self.visit(source, distance + 1);
        }
        if let Some(origin) = self.origin_of_copy(event) {
            self.visit(origin, distance + 1);
        }
        for reply in graph.counted_replies(event) {
            self.reach(reply, INDIRECT.max(distance + 1));
        }
    }

    /// Adds the events that made the evidence on one host what it was after the event `until`.
    pub(super) fn read(&mut self, lane: usize, until: usize, distance: u8) {
        if distance > DISTANCE_MAX {
            return;
        }
        for field in self.evidence.fields.clone() {
            let writes = self.writes(&field, lane, until);
            self.visit_writes(&writes, distance);
        }
        if self.evidence.has_status {
            let events = self.graph.history(lane, until);
            let changes = events.filter(|event| self.graph.events[*event].status.is_some());
            let writes = changes.take(2).map(|event| Write { event, kind: WriteKind::Other });
            self.visit_writes(&Vec::from_iter(writes), distance);
        }
        for mentions in self.mentions(lane, until) {
            self.visit_writes(&mentions, distance);
        }
    }

    /// Visits the writes of one field, latest first. An earlier write is further away, unless the
    /// later one makes no sense without it: because it takes something back, or because it is the
    /// violation and replaces a value. A last write that takes something back is always shown.
    fn visit_writes(&mut self, writes: &[Write], mut distance: u8) {
        for (age, write) in writes.iter().enumerate() {
            if let Some(later) = writes[..age].last() {
                let is_violation = self.distances.get(&later.event) == Some(&VIOLATION);
                let is_replaced = is_violation && later.kind != WriteKind::Advance;
                let is_undone = later.kind == WriteKind::Regression
                    || (age == 1 && write.kind == WriteKind::Regression);
                if !is_replaced && !is_undone {
                    distance += 1;
                }
            }
            let is_loss = age == 0 && write.kind == WriteKind::Regression;
            self.visit(write.event, if is_loss { DIRECT } else { distance });
        }
    }

    /// The last writes of a field, latest first. Of a field with a `*`, follows the last entry that
    /// was written.
    fn writes(&self, field: &str, lane: usize, until: usize) -> Vec<Write> {
        let (mut writes, mut entry) = (Vec::new(), None);
        for index in self.graph.history(lane, until) {
            let event = &self.graph.events[index];
            let changes = Vec::from_iter(self.evidence.changes(event).filter(|change| {
                select(field, &change.path).is_some_and(|own| *entry.get_or_insert(own) == own)
            }));
            if !changes.is_empty() {
                writes.push(Write::new(index, &changes));
            }
            // Nothing of a field survives if its host creates it anew, or drops it with its role.
            let is_reset = |change: &Change| {
                let is_dropped = index != until && self.evidence.is_dropped(event, change);
                (is_initial(change) || is_dropped) && select(field, &change.path).is_some()
            };
            if writes.len() == WRITES_MAX
                || (changes.is_empty() && event.changes.iter().any(is_reset))
            {
                break;
            }
        }
        writes
    }

    /// The last events that did something with an item, latest first: those that wrote a note about
    /// it, those that delivered it, and those that moved it into or out of a field.
    fn mentions(&self, lane: usize, until: usize) -> [Vec<Write>; 3] {
        let (graph, items) = (self.graph, &self.evidence.items);
        let noting = |notes_of: fn(&Event) -> &[String]| {
            let has_item = |event: &usize| {
                notes_of(&graph.events[*event]).iter().any(|note| items.is_in(note))
            };
            let events = graph.history(lane, until).filter(has_item).take(2);
            events.map(|event| Write { event, kind: WriteKind::Other }).collect()
        };
        let moving =
            graph.history(lane, until).filter(|_| self.evidence.is_guessed).filter_map(|event| {
                let moves = self
                    .evidence
                    .changes(&graph.events[event])
                    .filter(|change| moves_item(change, items));
                let moves = Vec::from_iter(moves);
                (!moves.is_empty()).then(|| Write::new(event, &moves))
            });
        [
            noting(|event| &event.notes[..event.written]),
            noting(|event| &event.notes[event.written..]),
            moving.take(2).collect(),
        ]
    }

    /// The event that has led to this one. Messages that a host sends to itself only pass the work
    /// on, so this looks through those that have not touched the evidence.
    fn source(&self, event: usize) -> Option<usize> {
        let graph = self.graph;
        let mut sources = std::iter::successors(graph.source(event), |later| graph.source(*later));
        sources.find(|source| {
            let own = &graph.events[*source];
            let is_internal = !own.own_kind.is_empty() || own.trigger == Trigger::Synced;
            !is_internal || own.written > 0 || self.evidence.is_written_by(own)
        })
    }

    /// If an event has only copied a value of the evidence from the sender of its message, returns
    /// the event that wrote it there.
    fn origin_of_copy(&self, event: usize) -> Option<usize> {
        let (graph, message) = (self.graph, self.graph.received(event)?);
        self.evidence.changes(&graph.events[event]).filter(|own| own.after.is_some()).find_map(
            |own| {
                let (write, change) =
                    graph.history(message.from, message.producer).find_map(|write| {
                        let mut changes = self.evidence.changes(&graph.events[write]);
                        Some((write, changes.find(|change| change.path == own.path)?))
                    })?;
                (change.after == own.after).then_some(write)
            },
        )
    }

    /// If no event of the story has written the evidence, as in a program whose state is hidden,
    /// only the messages can tell how the violation came about.
    fn follow_messages_if_blind(&mut self, handler: usize) {
        let has_written = |event: usize| self.evidence.is_written_by(&self.graph.events[event]);
        if !self.evidence.is_guessed
            || self.story().any(|event| event != handler && has_written(event))
        {
            return;
        }
        let sources = std::iter::successors(Some(handler), |event| self.source(*event));
        for source in Vec::from_iter(sources.take(1 + usize::from(DISTANCE_MAX))) {
            self.visit(source, DIRECT);
        }
    }

    /// Adds the attempts of an operation that a host has acted on. Each may have taken effect.
    pub(super) fn visit_attempts(&mut self, operation: usize, until: usize, distance: u8) {
        let mut attempts = self.graph.accepted_attempts(operation);
        attempts.retain(|arrival| *arrival <= until);
        for arrival in attempts.iter().rev().take(2).chain(attempts.first()) {
            self.visit(*arrival, distance);
        }
        // The reply to the earlier attempt, or its loss, shows why the client tried again.
        if let [.., earlier, later] = attempts[..] {
            let graph = self.graph;
            let mut messages =
                graph.operations[operation].messages.iter().map(|index| &graph.messages[*index]);
            let reply = messages.find(|reply| {
                reply.from == graph.events[earlier].lane
                    && (earlier..later).contains(&reply.producer)
            });
            if let Some(reply) = reply {
                self.visit(graph.handler(reply.producer), distance);
            }
        }
    }

    /// Adds the latest stalls of threads on the hosts of the evidence. A race needs no fault, so a
    /// stall may be the only unusual event of its run.
    pub(super) fn reach_stalls(&mut self, first: usize, last: usize) {
        let events = &self.graph.events;
        let since_ns = events[first].time_ns.saturating_sub(RECENT_STALL_NS);
        let recent = (0..=last).rev().take_while(|event| events[*event].time_ns >= since_ns);
        let stalling = recent.filter(|event| {
            !events[*event].stalls.is_empty() && self.evidence.hosts.contains(&events[*event].lane)
        });
        for event in Vec::from_iter(stalling.take(STALLS_MAX)) {
            // `reach` would skip a boot, in which a thread can stall too.
            self.distances.entry(event).and_modify(|old| *old = DIRECT.min(*old)).or_insert(DIRECT);
        }
    }
}

impl EventGraph {
    /// The event of a host whose handler has sent the message of `event`, set its timer, started
    /// its sync or woken it. A periodic timer has none.
    pub(super) fn source(&self, event: usize) -> Option<usize> {
        let own = &self.events[event];
        let cause = self.received(event).map(|message| message.producer).or(own.cause)?;
        let cause = self.handler(cause);
        let is_periodic = own.trigger == Trigger::Timer && self.events[cause].text == own.text;
        let is_outage = own.trigger == Trigger::Restart;
        (!is_periodic && !is_outage && !self.is_client(cause)).then_some(cause)
    }

    /// The events that took a host down before this restart, latest first. There are two if the
    /// power failed after the process had died.
    pub(super) fn outages_before(&self, restart: usize) -> Vec<usize> {
        let earlier = self.history(self.events[restart].lane, restart).skip(1);
        earlier.take_while(|event| self.events[*event].trigger.takes_host_down()).collect()
    }

    /// If a reply has changed a host's status, the earlier replies of that kind have probably
    /// counted too, as votes do.
    fn counted_replies(&self, event: usize) -> Vec<usize> {
        let deciding = self.received(event).filter(|message| message.reply_to.is_some());
        let Some(deciding) = deciding.filter(|_| self.events[event].status.is_some()) else {
            return Vec::new();
        };
        let earlier = self.history(deciding.to, event).skip(1);
        let in_same_status = earlier.take_while(|other| self.events[*other].status.is_none());
        let counted = in_same_status.filter(|other| {
            self.received(*other).is_some_and(|message| message.kind == deciding.kind)
                && !self.events[*other].changes.is_empty()
        });
        counted.take(WRITES_MAX).collect()
    }

    /// The arrivals of an operation's requests that made a host change its state or ask another.
    pub(super) fn accepted_attempts(&self, operation: usize) -> Vec<usize> {
        let has_effect = |arrival: &usize| {
            let event = &self.events[*arrival];
            let mut sent = event.produced.iter().map(|message| &self.messages[*message]);
            !event.changes.is_empty() || sent.any(|message| !self.lanes[message.to].is_client)
        };
        let messages = self.operations[operation].messages.iter();
        let arrivals = messages.filter_map(|message| self.messages[*message].handled);
        arrivals.filter(|arrival| !self.is_client(*arrival)).filter(has_effect).collect()
    }

    /// The event in which a host has produced the reply that ended an operation.
    pub(super) fn answer(&self, operation: usize) -> Option<usize> {
        let ended = self.operations[operation].ended?;
        let reply = self.received(ended).map(|message| message.producer);
        let answer = self.handler(reply.or(self.events[ended].cause)?);
        (!self.is_client(answer)).then_some(answer)
    }
}
