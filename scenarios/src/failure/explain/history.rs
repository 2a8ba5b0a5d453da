//! The rules for a failed check of the history.

use std::cmp::Reverse;

use super::cited::Citation;
use super::graph::Trigger;
use super::select::{IDENTIFIERS_MAX, Selection, Weight, some_identifiers};
use super::topic::{Topic, request_identifiers};
use crate::run::RoleKind;
use crate::util::text::{abridge, seconds};

impl Selection<'_> {
    /// Sets the topic of a failed check of the history. `hosts` are the hosts that it names.
    fn set_history_topic(&mut self, hosts: &[String], citation: &Citation, line: &str) {
        let graph = self.graph;
        let named = some_identifiers(line);
        // Of many operations, only those matter that the message names and the latest ones.
        let topic = Topic::new(&named);
        let count = |index: &usize| {
            let operation = &graph.operations[*index];
            (topic.find(&operation.request) | topic.find(&operation.result)).count_ones()
        };
        let mut traced = citation.operations.clone();
        traced
            .sort_by_key(|index| Reverse((Some(*index) == citation.culprit, count(index), *index)));
        traced.truncate(4);
        self.subject = Topic::new(hosts);
        self.topic = Topic::new(&[hosts, &named].concat());
        for operation in traced.iter().take(3).map(|index| &graph.operations[*index]) {
            let mut items = request_identifiers(&operation.request);
            // A request that writes a whole list repeats the values of many other requests.
            if items.len() > IDENTIFIERS_MAX {
                items.retain(|item| !item.starts_with(char::is_numeric));
            }
            items.truncate(IDENTIFIERS_MAX / 2);
            self.topic.extend(&items);
            // Short identifiers are keys, which many other operations use too.
            items.retain(|item| item.len() > 3 || item.starts_with(char::is_numeric));
            items.retain(|item| !item.contains(' '));
            items.retain(|item| item.contains(char::is_numeric));
            self.subject.extend(&items);
            self.topic.extend(std::slice::from_ref(&operation.id));
        }
        // Hosts know a transaction by the id of its first operation.
        let firsts = citation.operations.iter().map(|index| &graph.operations[*index]);
        let firsts = firsts.filter(|operation| !operation.request.contains(' ')).take(3);
        self.topic.extend(&firsts.map(|operation| operation.id.clone()).collect::<Vec<String>>());
        self.traced = traced;
        self.refine_topic();
    }

    /// Starts from the operations that contradict each other, and adds the hosts that served them.
    /// Returns those hosts.
    pub(super) fn history(
        &mut self,
        names: Vec<String>,
        named: &[usize],
        citation: &Citation,
        line: &str,
    ) -> Vec<usize> {
        let graph = self.graph;
        self.proposals.push((Weight::Decisive, self.last));
        self.set_history_topic(&names, citation, line);
        let mut answers = Vec::new();
        for (age, index) in self.traced.clone().into_iter().enumerate() {
            let operation = &graph.operations[index];
            let weight = if age < 3 { Weight::Essential } else { Weight::Helpful };
            let ended = operation.ended.filter(|index| *index <= self.last);
            self.propose(weight, ended.unwrap_or(operation.invoked));
            let answer = ended.and_then(|index| {
                graph.received(index).map(|message| message.producer).or(graph.events[index].cause)
            });
            if let Some(answer) = answer.filter(|answer| age < 3 && !graph.is_client(*answer)) {
                self.propose(Weight::Helpful, answer);
                if self.findings.is_empty() {
                    self.stale_server(answer, graph.actor(operation.invoked));
                }
                answers.push((answer, operation));
            }
            if age < 2 && ended.is_some() && self.subject.is_in(&operation.request) {
                self.attempts(index);
            }
        }
        self.traced.truncate(3);
        let mut lanes = named.to_vec();
        for (answer, _) in answers.iter().take(2).rev() {
            lanes.push(graph.events[*answer].lane);
            self.outage(graph.events[*answer].lane, *answer);
        }
        // If a stale server already explains the failure, the explanation need not trace the
        // written values.
        if self.start(Weight::Decisive) < self.last {
            self.is_solved = true;
            if graph.needed_sources() <= 3 {
                self.needed_restarts();
            }
            return lanes;
        }
        for (answer, _) in &answers {
            self.next_power_failure(*answer);
        }
        self.last_changes();
        self.mentions(&lanes);
        self.needed_restarts();
        answers.truncate(2);
        answers.sort_by_key(|(answer, _)| *answer);
        let served = answers.iter().map(|(answer, operation)| {
            let (host, client) = (graph.actor(*answer), graph.actor(operation.invoked));
            let (request, time) = (abridge(&operation.request, 40), seconds(self.time(*answer)));
            format!("At {time}, {host} answered '{request}' for {client}")
        });
        let served = served.collect::<Vec<String>>().join(". ");
        self.findings.extend(answers.first().map(|_| served + "."));
        if self.findings.is_empty() {
            self.summarize(self.last);
        }
        lanes
    }

    /// Adds the first power failure of a host after its answer. If the host had answered before its
    /// sync, that failure is the most likely one to lose the write.
    fn next_power_failure(&mut self, answer: usize) {
        let events = &self.graph.events;
        let later = self.graph.history(events[answer].lane, self.last);
        let failures = later
            .take_while(|index| *index > answer)
            .filter(|index| events[*index].trigger == Trigger::PowerFailure);
        // The history runs backwards. A power failure without a text has lost nothing.
        if let Some(first) = failures.last().filter(|index| !events[*index].text.is_empty()) {
            self.propose(Weight::Essential, first);
        }
    }

    /// Reports a host that answered a client although another host had taken over.
    fn stale_server(&mut self, answer: usize, client: &str) {
        let (graph, lane) = (self.graph, self.graph.events[answer].lane);
        let Some((since, own)) = graph.status(lane, answer) else { return };
        let is_local = graph.received(answer).is_some_and(|request| request.operation.is_some());
        let others = (0..graph.lanes.len()).filter(|other| *other != lane && own.epoch.is_some());
        let rival =
            others.filter_map(|other| graph.status(other, answer)).find(|(_, rival_status)| {
                rival_status.kind == RoleKind::Leader
                    && (rival_status.epoch > own.epoch
                        || (is_local && rival_status.epoch == own.epoch))
            });
        let manner = if is_local { " from its own state," } else { "" };
        let text = format!("{} answered {client}{manner} as {own}", graph.actor(answer));
        if let Some((event, status)) = rival {
            self.propose(Weight::Essential, since);
            self.propose(Weight::Decisive, event);
            self.blame(answer);
            self.findings.insert(0, format!("{text}, while {} was {status}.", graph.actor(event)));
        } else if is_local && own.epoch.is_some() {
            self.findings.push(format!("{text}, without waiting for another host."));
        }
    }
}
