//! The rules for a run that makes no progress.

use super::graph::{Message, Trigger};
use super::phrases::join;
use super::select::{Selection, Weight};
use super::topic::request_identifiers;
use super::waits::{reply, stuck_operation, waits};
use crate::format::Symptom;
use crate::run::RoleKind;
use crate::util::text::seconds;

/// The maximum number of steps that show how the hosts got stuck.
const RELATED_STEPS_MAX: usize = 8;

impl Selection<'_> {
    /// Shows the last attempt of each stuck request, and how the hosts reached their final status.
    pub(super) fn liveness(&mut self, named: &[usize]) {
        let graph = self.graph;
        self.explanation.operations = Vec::from_iter(stuck_operation(graph));
        let needed = graph.faults.iter().rev().filter(|fault| fault.is_needed == Some(true));
        let victims: Vec<usize> = needed.flat_map(|fault| &fault.lanes).copied().take(2).collect();
        for stuck in self.explanation.operations.iter().map(|index| &graph.operations[*index]) {
            self.topic.extend(std::slice::from_ref(&stuck.id));
            let mut items = request_identifiers(&stuck.request);
            items.retain(|item| item.contains(char::is_numeric));
            self.topic.extend(&items);
        }
        self.topic.extend(&self.lingering_items());
        let mut lanes = [named, &victims].concat();
        for (wait, request) in waits(graph, &self.topic) {
            let Message { from, to, handled, producer, .. } = graph.messages[request];
            self.propose(Weight::Essential, handled.unwrap_or(producer));
            self.explanation.messages.extend([request].into_iter().chain(reply(graph, request)));
            lanes.extend([to, from]);
            self.explanation.waits.push(wait);
        }
        self.final_statuses(&lanes);
        let mut lasting = graph
            .faults
            .iter()
            .filter(|fault| fault.is_needed != Some(false) && fault.until_ns == graph.end_ns);
        if let Some(fault) = lasting
            .rfind(|fault| fault.from_ns < fault.until_ns && fault.symptom() != Symptom::Crash)
        {
            self.findings.push(format!("One fault is still active: {}.", fault.text));
        }
        for lane in victims.iter() {
            self.outage(*lane, self.last);
        }
        self.rare_delays();
        let calm_ns = graph
            .faults
            .iter()
            .rfind(|fault| fault.symptom() != Symptom::None)
            .map_or(0, |fault| fault.from_ns);
        let notes = lanes.iter().filter_map(|lane| self.last_notes(*lane, 0));
        if let Some(event) = notes.max().filter(|index| self.time(*index) >= calm_ns)
            && let Some(note) = graph.events[event].own_notes().last()
        {
            self.cite(event, note);
            self.onset(event, note);
        }
        if let Some(wait) = self.explanation.waits.first() {
            let names: Vec<String> =
                wait.to.iter().map(|lane| graph.lanes[*lane].name.clone()).collect();
            let (from, to) = (&graph.lanes[wait.from].name, join(&names));
            self.findings.push(format!("At the end, {from} still sends requests to {to}."));
        } else if let Some(message) = graph.messages.last() {
            self.propose(Weight::Essential, message.handled.unwrap_or(message.producer));
            let since = seconds(self.time(message.sent));
            self.findings.push(format!("The last message was sent at {since}."));
        }
        self.conclude_liveness(&lanes);
    }

    /// If a host keeps writing the same note, adds the first one. If that is a restart, also adds
    /// the crash and the events before it, which show what the host was doing.
    fn onset(&mut self, event: usize, note: &str) {
        let (graph, lane) = (self.graph, self.graph.events[event].lane);
        let has_note = |index: &usize| graph.events[*index].own_notes().any(|other| other == note);
        let first = graph.history(lane, event).filter(has_note).last().unwrap_or(event);
        self.propose(Weight::Essential, first);
        if let (Trigger::Restart, Some(crash)) =
            (graph.events[first].trigger, graph.events[first].previous)
        {
            self.propose(Weight::Essential, crash);
            let mut before = graph.history(lane, crash).skip(1);
            let active = before.clone().find(|index| !graph.events[*index].changes.is_empty());
            let noted = before.find(|index| graph.events[*index].written > 0);
            for index in active.into_iter().chain(noted) {
                self.propose(Weight::Essential, index);
            }
        }
    }

    /// Reports which hosts are down at the end and which are leaders. Also reports the status of
    /// each waiting host.
    fn final_statuses(&mut self, waiting: &[usize]) {
        let graph = self.graph;
        let (mut leaders, mut down) = (Vec::new(), Vec::new());
        for lane in waiting.iter().copied().chain(0..graph.lanes.len()) {
            // The power can also fail while the process is down. The first crash counts.
            let takes_down = |event: &usize| graph.events[*event].trigger.takes_host_down();
            if let Some(crash) = graph.history(lane, self.last).take_while(takes_down).last() {
                down.push(crash);
            } else if let Some((event, status)) =
                graph.status(lane, self.last).filter(|status| status.1.epoch.is_some())
            {
                leaders.push(status.kind == RoleKind::Leader);
                match status.kind {
                    RoleKind::Leader => self.propose(Weight::Essential, event),
                    _ if waiting.contains(&lane) => self.propose(Weight::Background, event),
                    _ => {}
                }
            }
        }
        if let Some(&crash) = down.first() {
            self.propose(Weight::Decisive, crash);
            let since = seconds(self.time(crash));
            self.findings.push(format!("{} has been down since {since}.", graph.actor(crash)));
            // A host that crashes right after each restart usually says why.
            let boot = graph.events[crash].previous.map(|boot| (boot, &graph.events[boot]));
            if let Some((index, boot)) = boot.filter(|(_, boot)| boot.trigger == Trigger::Restart)
                && let Some(note) = boot.own_notes().last()
            {
                self.onset(index, note);
            }
        }
        if !leaders.is_empty() && !leaders.contains(&true) {
            self.findings.push("No host is leading.".to_owned());
        }
    }

    /// Adds the events that left the hosts in their final state, and that state itself.
    fn conclude_liveness(&mut self, waiting: &[usize]) {
        let graph = self.graph;
        let mut hosts: Vec<usize> = Vec::new();
        for lane in waiting.iter().copied().chain(0..graph.lanes.len()) {
            if !graph.lanes[lane].is_client && !hosts.contains(&lane) {
                hosts.push(lane);
            }
        }
        // The cause lies near the last success or the last fault. The deadline may be much later.
        let fault = graph.faults.iter().rfind(|fault| fault.symptom() != Symptom::None);
        let calm_ns = fault.map_or(graph.end_ns, |fault| fault.from_ns);
        let calm = graph.events.partition_point(|event| event.time_ns < calm_ns);
        let served = graph.operations.iter().filter(|operation| operation.is_ok());
        let anchor = served
            .filter_map(|operation| operation.ended)
            .max()
            .map_or(calm, |last| last.min(calm));
        self.follow(waiting, anchor, RELATED_STEPS_MAX);
        self.explanation.hosts = self.host_states(&hosts);
    }
}
