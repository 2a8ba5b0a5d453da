//! The rules that propose the steps of a story.

use super::fields::mentions;
use super::graph::Trigger;
use super::select::{Selection, Weight};
use crate::run::Rank;
use crate::text::seconds;

/// The maximum number of events in a chain of direct causes.
const CHAIN_MAX: usize = 4;

impl Selection<'_> {
    /// Shows how a host got its status: when it began to try, and which replies it counted.
    pub(super) fn rise(&mut self, lane: usize) {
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
    pub(super) fn examine_arrival(&mut self, event: usize) {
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
        } else if let Some(newer) = newer.filter(|it| !graph.events[*it].changes.is_empty()) {
            self.propose(Weight::Essential, newer);

            match graph.events[newer].cause == Some(message.sent) {
                true => format!("{name} handled the same {kind} from {from} twice."),
                false => {
                    format!("{name} handled an old {kind} from {from} after a newer one.")
                }
            }
        } else {
            return;
        };
        self.propose(Weight::Decisive, event);
        self.findings.insert(if message.is_late { 0 } else { self.findings.len() }, finding);
    }

    /// Adds the requests of an operation that changed a host. Each of them may have taken effect.
    pub(super) fn attempts(&mut self, operation: usize) {
        let (graph, operation) = (self.graph, &self.graph.operations[operation]);
        let messages = operation.messages.iter().map(|it| &graph.messages[*it]);
        let arrivals = messages.clone().filter_map(|it| it.handled).filter(|it| *it <= self.last);
        let accepted: Vec<usize> =
            arrivals.filter(|it| !graph.events[*it].changes.is_empty()).collect();
        let weight = if accepted.len() > 1 { Weight::Essential } else { Weight::Helpful };
        accepted.iter().rev().take(3).for_each(|event| self.propose(weight, *event));
        if accepted.len() > 1 {
            for lost in messages.filter(|it| it.fate.is_loss() && !graph.lanes[it.from].is_client) {
                self.propose(Weight::Helpful, lost.producer);
            }
            let (name, id, count) = (graph.actor(operation.invoked), &operation.id, accepted.len());
            self.findings
                .push(format!("{name} retried {id}, and hosts accepted it {count} times."));
        }
    }

    /// Follows messages back to the timer or request that started them.
    pub(super) fn chain(&mut self, weight: Weight, mut event: usize) {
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
            self.propose(if depth == 0 { weight } else { Weight::Background }, cause);
            if graph.events[event].trigger == Trigger::Timer {
                return;
            }
            event = cause;
        }
    }

    /// Adds the events that wrote the values which `event` overwrote.
    pub(super) fn last_writers(&mut self, event: usize) {
        let graph = self.graph;
        let best = self.fields.best(&graph.events[event], &self.topic);
        let overwritten = best.into_iter().filter(|it| it.before.is_some());
        let mut paths: Vec<&String> = overwritten.map(|change| &change.path).collect();
        let writers = graph.history(graph.events[event].lane, event).skip(1).filter(|earlier| {
            let (count, earlier) = (paths.len(), &graph.events[*earlier]);
            paths.retain(|path| earlier.changes.iter().all(|change| change.path != **path));
            paths.len() < count && !earlier.is_snapshot
        });
        for (writer, weight) in writers.zip([Weight::Helpful, Weight::Background]) {
            self.propose(weight, writer);
        }
    }

    /// Adds the last events that reported the topic, changed state about it, or sent or received it.
    pub(super) fn mentions(&mut self, lanes: &[usize]) {
        let graph = self.graph;
        let mut noted = vec![0; graph.lanes.len()];
        let mut room = [
            (Weight::Essential, 5),
            (Weight::Helpful, 3),
            (Weight::Helpful, 2),
            (Weight::Helpful, 1),
            (Weight::Background, 2),
        ];
        for (index, event) in graph.events[..self.last].iter().enumerate().rev() {
            let is_named = lanes.contains(&event.lane);
            let is_noted = event.notes.iter().any(|note| self.topic.is_in(note));
            let has_changed =
                !event.is_snapshot && event.changes.iter().any(|it| mentions(it, &self.topic));
            let has_heard = graph.received(index).is_some_and(|it| self.topic.is_in(&it.text));
            let mut sent = event.produced.iter().map(|it| &graph.messages[*it]);
            let is_lost = sent.any(|it| {
                it.fate.is_loss() && lanes.contains(&it.to) && self.topic.is_in(&it.text)
            });
            // One host must not use up the room of the other side.
            noted[event.lane] += usize::from(is_noted);
            let is_noted = is_noted && noted[event.lane] <= if is_named { 3 } else { 2 };
            let rules = [
                is_named && is_noted,
                is_noted && self.story.past[index],
                is_named && has_changed,
                is_lost,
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
    pub(super) fn outages(&mut self, named: &[usize]) {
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
                // A restart can lose state, so it may matter long afterwards. If many faults are
                // needed, most of them only shift the timing.
                (true, false, true)
                    if needed.len() <= 6 && graph.events[latest].trigger == Trigger::Restart =>
                {
                    Weight::Essential
                }
                (false, true, _) => Weight::Helpful,
                _ => continue,
            };
            events.iter().for_each(|event| self.propose(weight, *event));
            if weight == Weight::Essential && graph.events[latest].trigger == Trigger::Restart {
                let lost = self.fields.describe(&graph.events[latest], &self.topic);
                let lost = lost.map(|it| format!(", which changed {it}")).unwrap_or_default();
                let (name, time) = (graph.actor(latest), seconds(self.time(latest)));
                self.findings.push(format!("{name} restarted at {time}{lost}."));
            }
        }
    }
}
