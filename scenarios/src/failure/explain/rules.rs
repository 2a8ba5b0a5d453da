//! The rules that propose the steps of an explanation.

use super::graph::{Event, Trigger};
use super::select::{Selection, Weight};
use super::topic::is_alike;
use super::waits::reply;
use crate::format::Symptom;
use crate::run::RoleKind;
use crate::util::text::seconds;

/// The maximum number of events in a chain of direct causes.
const CHAIN_MAX: usize = 4;
/// An outage is recent until its host has handled this many events.
const RECENT_EVENTS: usize = 40;
/// A stall may matter if it began at most this long before the violation or a cited operation.
pub(super) const RECENT_STALL_NS: u64 = 50_000_000;
pub(super) const STALLS_MAX: usize = 3;

impl Selection<'_> {
    /// Adds the event that set a host's status. For a leader, may also add the start of its
    /// election and the replies that it counted.
    pub(super) fn rise(&mut self, lane: usize) {
        let graph = self.graph;
        let Some((risen, status)) = graph.status(lane, self.last) else { return };
        // The first elections of an embedded protocol happen in every run.
        if self.layers.exist() && self.is_startup(risen) {
            return;
        }
        let is_leading = status.kind == RoleKind::Leader;
        self.propose(if is_leading { Weight::Essential } else { Weight::Background }, risen);
        let before = graph.events[risen].previous.and_then(|earlier| graph.status(lane, earlier));
        // Show the details of an election only if the violating event changed a status.
        let matters = is_leading && graph.events[graph.handler(self.last)].status.is_some();
        let (Some((began, _)), Some(deciding), true) = (before, graph.received(risen), matters)
        else {
            return;
        };
        self.propose(Weight::Essential, began);
        for event in graph.history(lane, risen).take_while(|earlier| *earlier > began) {
            let is_counted = event == risen || !graph.events[event].changes.is_empty();
            let Some(message) = graph
                .received(event)
                .filter(|received| is_counted && received.kind == deciding.kind)
            else {
                continue;
            };
            self.propose(Weight::Essential, event);
            self.examine_arrival(event);
            let mut others =
                self.proposals.iter().filter_map(|proposal| graph.received(proposal.1));
            let rival = others.find(|other| {
                (other.from, &other.kind) == (message.from, &message.kind)
                    && other.text == message.text
                    && other.to != lane
            });
            if let Some(rival) = rival {
                self.propose(Weight::Decisive, rival.producer.min(message.producer));
                self.blame(rival.producer.max(message.producer));
                let [from, first, second] =
                    [message.from, lane, rival.to].map(|index| &graph.lanes[index].name);
                let phrase = message.phrase(&self.topic);
                self.findings.push(format!("{from} sent {phrase} to both {first} and {second}."));
                self.is_solved = true;
            }
        }
    }

    /// Reports a message that was late, duplicated or overtaken when an event handled it.
    pub(super) fn examine_arrival(&mut self, event: usize) {
        let graph = self.graph;
        let Some(message) = graph.received(event).filter(|got| !got.is_embedded()) else { return };
        let (name, kind, from) =
            (graph.actor(event), message.short_kind(), graph.actor(message.sent));
        let mut meanwhile =
            graph.history(message.to, event).skip(1).take_while(|later| *later > message.sent);
        let newer = meanwhile.find(|later| {
            graph.received(*later).is_some_and(|other| {
                let is_newer = other.sent > message.sent
                    || (other.sent == message.sent && other.text == message.text);
                (other.from, &other.kind) == (message.from, &message.kind) && is_newer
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
        } else if let Some(newer) = newer.filter(|later| self.is_undone_or_repeated(*later, event))
        {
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
        self.blame(event);
        self.is_solved = true;
        self.findings.insert(if message.is_late { 0 } else { self.findings.len() }, finding);
    }

    /// Reports a step that acts on a delayed message whose sender has crashed meanwhile. Among many
    /// needed faults, that is usually a coincidence.
    pub(super) fn outlived_sender(&mut self) {
        let graph = self.graph;
        let needed = graph.faults.iter().filter(|fault| fault.is_needed == Some(true));
        if self.is_solved || needed.count() > 2 {
            return;
        }
        for index in self.chosen() {
            let (event, Some(message)) = (&graph.events[index], graph.received(index)) else {
                continue;
            };
            let has_effect = event.written > 0 || !event.changes.is_empty();
            let in_flight = self.time(message.sent)..event.time_ns;
            let has_crashed = graph.faults.iter().any(|fault| {
                (fault.symptom(), fault.is_needed) == (Symptom::Crash, Some(true))
                    && fault.lanes.contains(&message.from)
                    && in_flight.contains(&fault.from_ns)
            });
            if has_effect && has_crashed && in_flight.end - in_flight.start > self.slow_ns {
                let (name, kind, from) =
                    (graph.actor(index), message.short_kind(), graph.actor(message.sent));
                let time = seconds(event.time_ns);
                let finding = format!(
                    "At {time}, {name} acted on a {kind} message that {from} sent before its crash."
                );
                self.findings.insert(0, finding);
                self.blame(index);
                return;
            }
        }
    }

    /// Whether `event` handled the same message as `earlier`, or lowered a number that it raised.
    fn is_undone_or_repeated(&self, earlier: usize, event: usize) -> bool {
        let (earlier, event) = (&self.graph.events[earlier], &self.graph.events[event]);
        let number = |value: &Option<String>| value.as_ref()?.parse::<u64>().ok();
        let mut overwritten = event.changes.iter().filter(|change| {
            earlier.changes.iter().any(|other| other.path == change.path && other.after.is_some())
        });
        (earlier.cause == event.cause && !earlier.changes.is_empty())
            || overwritten.any(|change| match (number(&change.before), number(&change.after)) {
                (Some(before), Some(after)) => after < before,
                _ => change.after.is_some(),
            })
    }

    /// Adds an operation's attempts if they changed a host's state. Each of those may have taken
    /// effect.
    pub(super) fn attempts(&mut self, operation: usize) {
        let (graph, operation) = (self.graph, &self.graph.operations[operation]);
        let messages = operation.messages.iter().map(|index| &graph.messages[*index]);
        let arrivals = messages
            .clone()
            .filter_map(|message| message.handled)
            .filter(|arrival| *arrival <= self.last);
        // States are not recorded for early events, but a message to another host shows the same.
        let has_effect = |arrival: &usize| {
            let event = &graph.events[*arrival];
            let mut sent = event.produced.iter().map(|number| &graph.messages[*number]);
            !event.changes.is_empty() || sent.any(|message| !graph.lanes[message.to].is_client)
        };
        let arrivals =
            arrivals.filter(|arrival| !graph.lanes[graph.events[*arrival].lane].is_client);
        let accepted: Vec<usize> = arrivals.filter(has_effect).collect();
        let weight = if accepted.len() > 1 { Weight::Essential } else { Weight::Helpful };
        for event in accepted.iter().rev().take(3) {
            self.propose(weight, *event);
        }
        if accepted.len() > 1 {
            // The first reply, or its loss, shows why the client retried.
            for reply in messages
                .filter(|message| {
                    message.from == graph.events[accepted[0]].lane && message.producer > accepted[0]
                })
                .take(1)
            {
                self.propose(Weight::Essential, reply.producer);
            }
            let (name, id, count) = (graph.actor(operation.invoked), &operation.id, accepted.len());
            self.findings
                .push(format!("{name} retried {id}, and hosts accepted it {count} times."));
        }
    }

    /// Adds the delayed messages between hosts, if the run has only a few. If the failure needs a
    /// delay, adds the last one in any case, and the arrival of its reply.
    pub(super) fn rare_delays(&mut self) {
        let messages = self.graph.messages.iter().filter(|message| message.operation.is_none());
        let delayed = messages.filter_map(|message| {
            message
                .handled
                .filter(|event| self.time(*event) - self.time(message.sent) > self.slow_ns)
        });
        let delayed: Vec<usize> = delayed.collect();
        let last = delayed.iter().copied().filter(|event| *event <= self.last).max();
        if delayed.len() <= 2 {
            for event in delayed {
                self.propose(Weight::Essential, event);
            }
        }
        let graph = self.graph;
        let mut needed = graph.faults.iter().filter(|fault| fault.is_needed == Some(true));
        if let Some(last) = last.filter(|_| graph.needed_sources() <= 2)
            && needed.any(|fault| fault.symptom() == Symptom::LateMessages)
        {
            self.propose(Weight::Helpful, last);
            let reply = graph.events[last].received.and_then(|request| reply(graph, request));
            if let Some(arrival) = reply.and_then(|reply| graph.messages[reply].handled) {
                self.propose(Weight::Helpful, arrival);
            }
        }
    }

    /// Puts a proposed power failure first if it has undone a rename. Returns whether the failure
    /// needs so few faults that the explanation needs no further steps.
    pub(super) fn lost_rename(&mut self) -> bool {
        let graph = self.graph;
        let undoes_rename = |index: &usize| {
            let Event { trigger, text, .. } = &graph.events[*index];
            *trigger == Trigger::PowerFailure && text.contains("rename of ")
        };
        let latest = self.proposals.iter().map(|proposal| proposal.1).filter(undoes_rename).max();
        let Some(crash) = latest.filter(|_| !self.is_solved) else { return false };
        let (time, name) = (seconds(self.time(crash)), graph.actor(crash));
        let losses = &graph.events[crash].text;
        let finding =
            format!("At {time}, {name} loses power before a rename is durable ({losses}).");
        self.findings.retain(|finding| !finding.contains(&format!(", {name} restarts")));
        self.findings.insert(0, finding);
        self.propose(Weight::Decisive, crash);
        // Most steps of a hosted program are timers that show nothing.
        self.proposals.retain(|(weight, index)| {
            let Event { trigger, notes, changes, .. } = &graph.events[*index];
            let is_blank = *trigger == Trigger::Timer && notes.is_empty() && changes.is_empty();
            *weight <= Weight::Essential || !is_blank
        });
        graph.needed_sources() <= 2
    }

    /// Adds the latest stalls of threads on these hosts. A race needs no fault, so a stall may be
    /// the only unusual event of its run.
    pub(super) fn stalls(&mut self, lanes: &[usize]) {
        let graph = self.graph;
        let cited = self.explanation.operations.iter().map(|index| &graph.operations[*index]);
        let first = cited.map(|operation| operation.invoked).min().unwrap_or(self.last);
        let since_ns = self.time(first).saturating_sub(RECENT_STALL_NS);
        let events = graph.events[..=self.last].iter().enumerate().rev();
        let recent = events.take_while(|(_, event)| event.time_ns >= since_ns);
        let stalling =
            recent.filter(|(_, event)| !event.stalls.is_empty() && lanes.contains(&event.lane));
        for (index, _) in stalling.take(STALLS_MAX) {
            // `propose` would skip a boot, in which a thread can stall too.
            self.proposals.push((Weight::Essential, index));
        }
    }

    /// Follows messages back to the timer or request that started them.
    pub(super) fn chain(&mut self, weight: Weight, mut event: usize) {
        let graph = self.graph;
        for depth in 0..CHAIN_MAX {
            let Some(cause) =
                graph.received(event).map(|message| message.producer).or(graph.events[event].cause)
            else {
                return;
            };
            let is_periodic = graph.events[event].trigger == Trigger::Timer
                && graph.events[cause].text == graph.events[event].text;
            if is_periodic || graph.lanes[graph.events[cause].lane].is_client {
                return;
            }
            if !self.is_routine(cause) {
                self.propose(if depth == 0 { weight } else { Weight::Background }, cause);
            }
            if depth == 0 && graph.events[cause].own_notes().any(|note| self.subject.is_in(note)) {
                self.examine_arrival(cause);
            }
            if graph.events[event].trigger == Trigger::Timer {
                return;
            }
            event = cause;
        }
    }

    /// For each value that `event` overwrote, adds the event that had written it.
    pub(super) fn last_writers(&mut self, event: usize) {
        let graph = self.graph;
        let best = self.fields.best(&graph.events[event], &self.topic);
        let overwritten = best.into_iter().filter(|change| change.before.is_some());
        let mut paths: Vec<&String> = overwritten.map(|change| &change.path).collect();
        let writers = graph.history(graph.events[event].lane, event).skip(1).filter(|earlier| {
            let (count, earlier) = (paths.len(), &graph.events[*earlier]);
            paths.retain(|path| earlier.changes.iter().all(|change| change.path != **path));
            paths.len() < count && !earlier.is_snapshot
        });
        for (writer, weight) in writers.zip([Weight::Helpful, Weight::Background]) {
            if !self.is_routine(writer) {
                self.propose(weight, writer);
            }
        }
    }

    /// Adds the latest events that mention the subject in a note.
    pub(super) fn mentions(&mut self, lanes: &[usize]) {
        let graph = self.graph;
        let mut told: Vec<(usize, &String)> = Vec::new();
        let mut room = [(Weight::Essential, 7), (Weight::Helpful, 2)];
        for (index, event) in graph.events[..self.last].iter().enumerate().rev() {
            let is_named = lanes.contains(&event.lane);
            let note = event.notes.iter().rfind(|note| self.subject.is_in(note));
            // Limit the notes per host, so that one host cannot fill the explanation. Hosts outside
            // `lanes` contribute only notes that they wrote themselves.
            let is_new = note.is_some_and(|note| {
                let own = told.iter().filter(|told| told.0 == event.lane || !is_named);
                let alike = own.clone().filter(|told| is_alike(told.1, note)).count();
                match is_named {
                    true => own.count() < 4 && alike < 2,
                    false => alike == 0 && event.own_notes().any(|own| own == note),
                }
            });
            let rules = [is_named && is_new, is_new && self.explanation.past[index]];
            if let Some((weight, count @ 1..)) =
                rules.iter().position(|applies| *applies).map(|rule| &mut room[rule])
            {
                *count -= 1;
                told.extend(note.map(|note| (event.lane, note)));
                self.propose(*weight, index);
            }
        }
    }

    /// Adds up to three of a host's latest notes since `start`, and skips similar ones. Returns the
    /// event that wrote the latest note.
    pub(super) fn last_notes(&mut self, lane: usize, start: usize) -> Option<usize> {
        let graph = self.graph;
        let mut told: Vec<(usize, &String)> = Vec::new();
        for index in graph.history(lane, self.last).take_while(|earlier| *earlier >= start) {
            let event = &graph.events[index];
            let Some(note) = event.own_notes().last() else { continue };
            // Other rules cover elections.
            let is_rise =
                event.status.as_ref().is_some_and(|status| status.kind != RoleKind::Follower);
            let is_topical = self.topic.is_in(note);
            let mut alike = told.iter().filter(|other| is_alike(other.1, note));
            let is_routine = self.layers.exist() && self.is_startup(index);
            if !is_rise
                && !is_routine
                && told.len() < 3
                && !alike.any(|other| !is_topical || self.topic.is_in(other.1))
            {
                told.push((index, note));
                self.propose(Weight::Helpful, index);
            }
            // Decisions from before a restart or a won election no longer apply.
            let has_won =
                event.status.as_ref().is_some_and(|status| status.kind == RoleKind::Leader);
            if has_won || event.trigger == Trigger::Restart {
                break;
            }
        }
        told.first().map(|first| first.0)
    }

    /// Adds the last crash, pause or disk error of a host up to `until`, if it may matter.
    pub(super) fn outage(&mut self, lane: usize, until: usize) {
        use Trigger::{DiskError, Pause, Restart, Resume};
        let graph = self.graph;
        let trigger = |event: usize| graph.events[event].trigger;
        let mut events = graph.history(lane, until).filter(|index| {
            trigger(*index).takes_host_down()
                || matches!(trigger(*index), DiskError | Pause | Restart | Resume)
        });
        let Some(latest) = events.next() else { return };
        // A restart can lose state, so even an early one may matter. There are two exceptions. If
        // the failure needs many faults, most of them only shift the timing. If the protocol has
        // terms, the host recovers its state from the leader.
        let mut needed = graph.faults.iter().filter(|fault| fault.is_needed == Some(true));
        let is_victim = needed.any(|fault| fault.lanes.contains(&lane));
        let is_late = self.time(latest) >= self.time(until) / 10 * 9;
        let has_terms = graph.status(lane, until).is_some_and(|status| status.1.epoch.is_some());
        let is_rare = graph.needed_sources() <= 2 && !has_terms;
        let is_cause = is_victim && trigger(latest) == Restart && (is_late || is_rare);
        let is_recent = graph.history(lane, until).take(RECENT_EVENTS).any(|index| index == latest);
        if !is_cause && !is_recent {
            return;
        }
        self.propose(Weight::Essential, latest);
        if let (Restart | Resume, Some(began)) = (trigger(latest), events.next()) {
            self.propose(Weight::Essential, began);
        }
        if trigger(latest) == Restart || (is_victim && trigger(latest) == DiskError) {
            let (time, text) =
                (seconds(self.time(latest)), graph.sentence_about(latest, &self.topic));
            self.findings.push(format!("At {time}, {text}."));
        }
    }

    /// Makes sure that a host named in the violation appears in the explanation. If no step shows
    /// the host yet, adds its last state change.
    pub(super) fn other_side(&mut self, lane: usize) {
        let events = &self.graph.events;
        let mut changes =
            self.graph.history(lane, self.last).filter(|index| !events[*index].changes.is_empty());
        if self.proposals.iter().all(|proposal| events[proposal.1].lane != lane)
            && let Some(event) = changes.find(|index| !self.is_routine(*index))
        {
            self.propose(Weight::Helpful, event);
        }
    }

    /// Adds the latest restarts from crashes that the failure needs. The damage of such a crash may
    /// appear in the history much later, and on another host.
    pub(super) fn needed_restarts(&mut self) {
        let graph = self.graph;
        let crashes = graph
            .faults
            .iter()
            .rev()
            .filter(|fault| fault.is_needed == Some(true) && fault.symptom() == Symptom::Crash);
        for (fault, lane) in
            crashes.filter_map(|fault| Some((fault, *fault.lanes.first()?))).take(2)
        {
            let since = graph
                .history(lane, self.last)
                .take_while(|index| graph.events[*index].time_ns >= fault.from_ns);
            let restart =
                since.filter(|index| graph.events[*index].trigger == Trigger::Restart).last();
            let crash = restart.and_then(|index| graph.events[index].previous);
            for index in restart.into_iter().chain(crash) {
                self.propose(Weight::Helpful, index);
            }
        }
    }
}
