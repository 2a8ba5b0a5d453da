//! Follows the topic of a violation through the run: the key, shard or transaction in question.
//!
//! Every event gets a score. It is high if the event did something to a rare identifier of the
//! topic, and if few events of the run are like it. Each chosen event lowers the score of those
//! that are like it, so the steps show different things.

use std::collections::BTreeMap;

use super::fields::{changed_identifiers, is_artifact, moved_identifiers, name};
use super::graph::{EventGraph, Trigger};
use super::select::{Selection, Weight};
use super::topic::{TopicMask, members, operation_ids, plain_words, stems};
use crate::run::Change;

/// The search examines this many events before the violation.
const EVENTS_MAX: usize = 200_000;
/// Only this many of the best events compete for the steps.
const CANDIDATES_MAX: usize = 400;
/// An identifier is rare if at most this many events mention it.
const RARE_MENTIONS_MAX: usize = 64;
/// An event with a lower score is not worth a step.
const SCORE_MIN: i32 = 15;
/// An explanation with fewer steps than this also takes events with [`SCORE_MIN_IF_FEW`].
const FEW_STEPS: usize = 6;
const SCORE_MIN_IF_FEW: i32 = 9;
/// The number of last changes that [`Selection::last_changes`] adds.
const LAST_CHANGES_MAX: usize = 3;

/// The ways in which an event can mention an identifier.
#[derive(Clone, Copy, Debug, Default)]
struct Mentions {
    /// In a note that the node wrote itself.
    noted: TopicMask,
    /// In a state change or a delivered item.
    changed: TopicMask,
    /// The part of `changed` in which a field got another value. A field that only appears or
    /// disappears is usually the record of a request.
    replaced: TopicMask,
    /// In the message or timer that it handled, or in a message of its own that was lost.
    heard: TopicMask,
    /// In a message that it sent.
    sent: TopicMask,
}

impl Mentions {
    fn all(self) -> TopicMask {
        self.noted | self.changed | self.heard | self.sent
    }

    /// How strongly the event concerns the identifier at `position`.
    fn strength(self, position: usize) -> i32 {
        let ways = [
            (self.noted, 8),
            (self.replaced, 7),
            (self.changed, 5),
            (self.heard, 4),
            (self.sent, 2),
        ];
        ways.iter().find(|(mask, _)| mask & 1 << position != 0).map_or(0, |(_, points)| *points)
    }
}

#[derive(Clone, Copy, Debug)]
struct StepCandidate {
    event: usize,
    /// Events with the same shape did the same thing, apart from numbers and hosts.
    shape: usize,
    mentioned: TopicMask,
    score: i32,
}

/// The points for something that happened `count` times: `most` if once, and one less for each
/// doubling.
fn rarity(most: i32, count: usize) -> i32 {
    (most - count.max(1).ilog2() as i32).max(0)
}

impl Selection<'_> {
    /// The events of hosts that the search examines, latest first.
    fn examined(&self) -> impl Iterator<Item = usize> {
        let graph = self.graph;
        (0..=self.last).rev().take(EVENTS_MAX).filter(move |index| {
            let event = &graph.events[*index];
            !graph.lanes[event.lane].is_client && event.trigger != Trigger::Boot
        })
    }

    fn mentions_of(&self, index: usize) -> Mentions {
        let (graph, event, topic) = (self.graph, &self.graph.events[index], &self.topic);
        let mut mentions = Mentions::default();
        for (position, note) in event.notes.iter().enumerate() {
            match position < event.written {
                true => mentions.noted |= topic.find(note),
                false => mentions.changed |= topic.find(note),
            }
        }
        for change in event.changes.iter().filter(|_| !event.is_snapshot) {
            let mask = changed_identifiers(change, topic);
            if mask != 0 && !self.layers.own(&change.path) && !is_artifact(change, &event.changes) {
                mentions.changed |= mask;
                if change.before.is_some() && change.after.is_some() {
                    mentions.replaced |= mask;
                }
            }
        }
        mentions.heard = topic.find(graph.received(index).map_or(&event.text, |got| &got.text));
        for message in event.produced.iter().map(|number| &graph.messages[*number]) {
            match message.fate.is_loss() && !message.is_embedded() {
                true => mentions.heard |= topic.find(&message.text),
                false => mentions.sent |= topic.find(&message.text),
            }
        }
        mentions
    }

    /// Whether an event changed the topic in a host's state.
    pub(super) fn changes_topic(&self, index: usize) -> bool {
        self.mentions_of(index).changed != 0
    }

    /// Adds the last events that gave a key one of the values in question, or took one from it. If
    /// several replicas made a change, adds the first.
    pub(super) fn last_changes(&mut self) {
        let mut found: Vec<(&Change, usize)> = Vec::new();
        for index in self.examined() {
            let event = &self.graph.events[index];
            for change in event.changes.iter().filter(|_| !event.is_snapshot) {
                if let Some(known) = found.iter_mut().find(|(known, _)| *known == change) {
                    known.1 = index;
                } else if found.len() < LAST_CHANGES_MAX
                    && change.before.is_some()
                    && change.after.is_some()
                    && self.topic.find_in_path(&change.path) != 0
                    && moved_identifiers(change, &self.topic) != 0
                {
                    found.push((change, index));
                }
            }
        }
        for (_, event) in found {
            self.propose(Weight::Essential, event);
        }
    }

    /// How many of the examined events mention each identifier.
    fn count_mentions(&self, mentions: impl Iterator<Item = TopicMask>) -> Vec<usize> {
        let mut counts = vec![0; self.topic.count()];
        for position in mentions.flat_map(members) {
            counts[position] += 1;
        }
        counts
    }

    /// Removes the identifiers that only address an embedded protocol, such as `group 1`. Adds the
    /// operations that appear beside a rare identifier: the transaction that has a timestamp.
    pub(super) fn refine_topic(&mut self) {
        let graph = self.graph;
        let texts = |index: usize| {
            let received = graph.received(index).map(|message| &message.text);
            graph.events[index].notes.iter().chain(received)
        };
        let found = |index: usize| texts(index).fold(0, |all, text| all | self.topic.find(text));
        let masks: Vec<(usize, TopicMask)> =
            self.examined().map(|index| (index, found(index))).filter(|pair| pair.1 != 0).collect();
        let counts = self.count_mentions(masks.iter().map(|(_, mask)| *mask));
        let embedded = masks.iter().filter(|(index, _)| graph.is_embedded(*index));
        let embedded = self.count_mentions(embedded.map(|(_, mask)| *mask));
        let (mut rare, mut addresses) = (0, 0);
        for (position, count) in counts.iter().enumerate() {
            if *count <= RARE_MENTIONS_MAX / 4 {
                rare |= 1 << position;
            } else if 4 * embedded[position] > *count && self.is_address(position, &masks) {
                addresses |= 1 << position;
            }
        }
        let mut related: Vec<String> = Vec::new();
        for (index, _) in masks.iter().filter(|(_, mask)| mask & rare != 0) {
            for text in texts(*index).filter(|text| self.topic.find(text) & rare != 0) {
                // A text with several operations is a batch, and most of them are unrelated.
                if let [id] = operation_ids(text).collect::<Vec<&str>>()[..]
                    && !related.iter().any(|known| known == id)
                {
                    related.push(id.to_owned());
                }
            }
        }
        related.truncate(2);
        self.topic.remove(addresses);
        self.topic.extend(&related);
    }

    /// Whether embedded messages of several kinds carry an identifier. Data travels in one kind.
    fn is_address(&self, position: usize, masks: &[(usize, TopicMask)]) -> bool {
        let mut kinds: Vec<&str> = Vec::new();
        for message in masks.iter().filter_map(|(index, _)| self.graph.received(*index)) {
            let is_new = message.is_embedded() && !kinds.contains(&message.kind.as_str());
            if is_new && self.topic.find(&message.text) & 1 << position != 0 {
                kinds.push(&message.kind);
            }
        }
        kinds.len() > 2
    }

    /// Proposes up to `room` events that concern the topic or are unusual. `lanes` are the hosts
    /// that the violation names. Events near `anchor` are preferred.
    pub(super) fn follow(&mut self, lanes: &[usize], anchor: usize, room: usize) {
        let mut candidates = self.candidates(lanes, anchor);
        let told = self.chosen();
        let (known, mut open): (Vec<StepCandidate>, Vec<StepCandidate>) =
            candidates.drain(..).partition(|candidate| told.contains(&candidate.event));
        open.sort_by_key(|candidate| -candidate.score);
        open.truncate(CANDIDATES_MAX);
        for chosen in known {
            self.discount(&mut open, chosen);
        }
        for count in (told.len()..).take(room) {
            let least = if count < FEW_STEPS { SCORE_MIN_IF_FEW } else { SCORE_MIN };
            let best = (0..open.len()).rev().max_by_key(|position| open[*position].score);
            let Some(best) = best.filter(|best| open[*best].score >= least) else { return };
            let chosen = open.remove(best);
            self.propose(Weight::Related, chosen.event);
            self.discount(&mut open, chosen);
        }
    }

    /// Lowers the scores of the candidates that would repeat a chosen event.
    fn discount(&self, open: &mut [StepCandidate], chosen: StepCandidate) {
        let graph = self.graph;
        let ends = |event: usize| {
            (graph.events[event].lane, graph.received(event).map(|message| message.from))
        };
        for other in open {
            let has_same_topic = other.mentioned == chosen.mentioned;
            other.score -= match other.shape == chosen.shape {
                true if has_same_topic && ends(other.event) == ends(chosen.event) => 6,
                true if has_same_topic => 5,
                true => 2,
                false => 0,
            };
            // Replicas do the same thing, but different messages may make them do it.
            if has_same_topic && self.is_echo(other.event, chosen.event) {
                other.score -= 4;
            }
        }
    }

    /// Whether two hosts made the same change to the topic.
    fn is_echo(&self, one: usize, other: usize) -> bool {
        let (one, other) = (&self.graph.events[one], &self.graph.events[other]);
        let mut topical =
            other.changes.iter().filter(|change| changed_identifiers(change, &self.topic) != 0);
        one.lane != other.lane && topical.next().is_some_and(|first| one.changes.contains(first))
    }

    fn candidates(&self, lanes: &[usize], anchor: usize) -> Vec<StepCandidate> {
        let graph = self.graph;
        let events: Vec<usize> = self.examined().collect();
        let mentions: Vec<Mentions> = events.iter().map(|index| self.mentions_of(*index)).collect();
        let counts = self.count_mentions(mentions.iter().map(|mentions| mentions.all()));
        let (shapes, shape_counts) = self.shapes(&events, &mentions);
        let served = served_events(graph, &self.traced);
        let mut repeats: BTreeMap<(usize, TopicMask), usize> = BTreeMap::new();
        let mut candidates = Vec::new();
        for ((index, mentions), shape) in events.into_iter().zip(mentions).zip(shapes) {
            let event = &graph.events[index];
            let is_rare = members(mentions.all()).any(|at| counts[at] <= RARE_MENTIONS_MAX);
            // An embedded protocol only carries a frequent identifier, unless the event acts on it.
            let is_passive = event.written == 0 && mentions.changed == 0;
            let is_carried = is_passive && self.is_below(index);
            let topical = members(mentions.all())
                .map(|position| mentions.strength(position) + rarity(11, counts[position]))
                .max()
                .filter(|_| is_rare || !is_carried)
                .map(|best| best + 2 * (mentions.all().count_ones().min(3) as i32 - 1));
            let serving = served[index].then_some(if graph.is_embedded(index) { 7 } else { 13 });
            let unusual = (!self.is_startup(index)).then_some(match event.written {
                0 => 6,
                _ => 10,
            });
            let Some(base) = topical.max(serving).max(unusual) else { continue };
            let repeated = repeats.entry((shape, mentions.all())).or_default();
            *repeated += 1;
            let distance = (index.abs_diff(anchor) / 100 + 1).ilog2() as i32;
            let is_close = is_rare || served[index];
            let drawbacks = [
                (!is_close, distance / 2 + repeated.ilog2() as i32),
                // An event that is only somewhat unusual must be near the failure to matter.
                (topical.is_none() && !served[index] && shape_counts[shape] > 2, distance),
                (is_carried, 4),
                (is_passive && !event.own_kind.is_empty(), 3),
                (self.time(index) < self.started_ns && !served[index], 8),
            ];
            let penalty: i32 = drawbacks.iter().filter(|(has, _)| *has).map(|(_, cost)| cost).sum();
            let score = base + rarity(8, shape_counts[shape]) + self.bonus(index, lanes) - penalty;
            candidates.push(StepCandidate {
                event: index,
                shape,
                mentioned: mentions.all(),
                score,
            });
        }
        candidates
    }

    /// Whether an event acted on a message that was late or much delayed.
    fn is_untimely(&self, index: usize) -> bool {
        let is_slow = |sent: usize| self.time(index) - self.time(sent) > self.slow_ns;
        !self.graph.events[index].changes.is_empty()
            && self.graph.received(index).is_some_and(|got| got.is_late || is_slow(got.sent))
    }

    /// The points for an event on a named host, for one that uses a word of the title, and for an
    /// untimely one.
    fn bonus(&self, index: usize, lanes: &[usize]) -> i32 {
        let event = &self.graph.events[index];
        let texts = event.own_notes().map(String::as_str).chain([self.graph.kind(index)]);
        let is_worded = texts.flat_map(stems).any(|stem| self.fields.is_named(stem));
        [lanes.contains(&event.lane), is_worded, self.is_untimely(index)]
            .iter()
            .filter(|has| **has)
            .count() as i32
            * 2
    }

    /// The shape of each event, and the number of events that have each shape.
    fn shapes(&self, events: &[usize], mentions: &[Mentions]) -> (Vec<usize>, Vec<usize>) {
        let graph = self.graph;
        let mut known: BTreeMap<Vec<&str>, usize> = BTreeMap::new();
        let (mut shapes, mut counts) = (Vec::new(), Vec::new());
        for (index, mentions) in events.iter().zip(mentions) {
            let event = &graph.events[*index];
            let mut key: Vec<&str> = Vec::new();
            for note in event.own_notes() {
                let plain = plain_words(note).take(4);
                key.extend(plain.filter(|word| !key.contains(word)).collect::<Vec<&str>>());
            }
            if key.is_empty() {
                key.push(graph.kind(*index));
                key.extend(plain_words(&event.text).take(2));
                let changed = event.changes.iter().filter(|_| mentions.changed != 0);
                let mut topical =
                    changed.filter(|change| changed_identifiers(change, &self.topic) != 0);
                key.extend(topical.next().map(name));
            }
            key.extend(self.is_untimely(*index).then_some("untimely"));
            let shape = *known.entry(key).or_insert(counts.len());
            counts.resize(counts.len().max(shape + 1), 0);
            counts[shape] += 1;
            shapes.push(shape);
        }
        (shapes, counts)
    }
}

/// Marks the events that served these operations: their requests, and all that those caused until
/// the operations ended.
fn served_events(graph: &EventGraph, operations: &[usize]) -> Vec<bool> {
    let mut served = vec![false; graph.events.len()];
    for operation in operations.iter().map(|index| &graph.operations[*index]) {
        let Some(ended) = operation.ended else { continue };
        let mut caused = vec![false; ended + 1 - operation.invoked];
        for request in operation.messages.iter().map(|index| &graph.messages[*index]) {
            if let Some(arrival) = request.handled.filter(|arrival| *arrival < ended) {
                caused[arrival - operation.invoked] = true;
            }
        }
        for (offset, is_served) in served[operation.invoked..ended].iter_mut().enumerate() {
            let index = operation.invoked + offset;
            let event = &graph.events[index];
            let cause = graph.received(index).map(|message| message.producer).or(event.cause);
            let cause = cause.and_then(|cause| cause.checked_sub(operation.invoked));
            let is_step = event.trigger == Trigger::Message && !graph.lanes[event.lane].is_client;
            caused[offset] |= is_step && cause.is_some_and(|cause| caused[cause]);
            *is_served |= caused[offset];
        }
    }
    served
}
