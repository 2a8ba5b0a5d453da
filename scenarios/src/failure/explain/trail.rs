//! Explains the failure of external programs that make their own load.
//!
//! Such a run has no client operations and no visible state. But its message often names a value,
//! such as the id of an order. The steps are then the requests with that value, and the outages
//! around them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::clues::{candidates, has, mentions};
use super::exchanges::Exchange;
use super::graph::{EventGraph, FaultSpan, Trigger};
use super::services::{describe_damage, missed_losses};
use super::topic::Topic;
use super::walk::{RECENT_STALL_NS, STALLS_MAX};
use super::{ExplainedStep, Explanation};
use crate::format::Symptom;
use crate::run::ViolationPoint;
use crate::util::text::{count_of, seconds};

/// The most different requests among the steps.
const REQUESTS_MAX: usize = 14;
/// The most requests that a page marks.
const MENTIONS_MAX: usize = 100;
/// Without a clue, the steps have this many of the failing host's last requests.
const LAST_REQUESTS: usize = 4;
/// The most log lines among the steps.
const LOG_LINES_MAX: usize = 4;
/// The story has this many faults during the requests, and as many after them.
const FAULTS_MAX: usize = 2;

/// Adds the steps to an explanation that has only its title, time and faults.
pub(super) fn follow(
    graph: &EventGraph,
    point: &ViolationPoint,
    message: &str,
    explanation: Explanation,
) -> Explanation {
    let lane_of = |host| graph.lanes.iter().position(|lane| lane.name == graph.host_names.of(host));
    let lane = explanation.violation.map(|event| graph.events[event].lane);
    let lane = lane.or_else(|| lane_of(*point.subject.hosts.first()?));
    let exchanges = graph.exchanges();
    let mut trail = Trail { graph, explanation, steps: BTreeMap::new() };

    let found =
        candidates(message).find_map(|clue| Some((clue, mentions(graph, &exchanges, clue)?)));
    if let Some((clue, chosen)) = found {
        trail.add_requests(&chosen);
        trail.add_transaction_ends(&chosen, &exchanges);
        let topic = Topic::new(&[clue.to_owned()]);
        let (requests, replies): (Vec<&Exchange<'_>>, Vec<_>) =
            chosen.iter().partition(|exchange| has(graph, &exchange.requests, &topic));
        let mut places = count_of(requests.len() as u64, "request");
        if !replies.is_empty() {
            places += &format!(" and {}", count_of(replies.len() as u64, "answer"));
        }
        trail.explanation.how = format!("The key events follow '{clue}', which is in {places}.");
        let mut readers = trail.add_log_lines(&topic, lane);
        readers.extend(replies.iter().map(|reply| graph.messages[reply.requests[0]].from));
        trail.explanation.clue = Some(clue.to_owned());
        let store = graph.messages[chosen[chosen.len() - 1].requests[0]].to;
        trail.add_nearby_faults(&readers, store);
    } else {
        let is_own = |exchange: &&Exchange<'_>| {
            let request = &graph.messages[exchange.requests[0]];
            lane.is_some_and(|lane| [request.from, request.to].contains(&lane))
        };
        let own: Vec<&Exchange<'_>> = exchanges.iter().filter(is_own).collect();
        trail.add_requests(&own[own.len().saturating_sub(LAST_REQUESTS)..]);
        let is_outage = |event: &usize| graph.events[*event].trigger.takes_host_down();
        trail.add_outages((0..graph.events.len()).rev().filter(is_outage).take(FAULTS_MAX));
    }
    if let Some(lane) = lane {
        trail.add_stalls(lane);
        for (event, loss) in missed_losses(graph, lane) {
            trail.add_outages([event]);
            let (time, host) = (seconds(graph.events[event].time_ns), &graph.lanes[lane].name);
            trail.explanation.how +=
                &format!(" A power failure at {time} lost the {loss}, which {host} then names.");
        }
    }
    trail.explanation.how = trail.explanation.how.trim().to_owned();
    trail.explanation.damage = describe_damage(graph, trail.explanation.time_ns, lane);
    trail.finish(lane)
}

/// A further sentence, if there are any faults.
fn list_faults(label: &str, faults: &[&FaultSpan]) -> String {
    let mut listed = Vec::from_iter(faults.iter().take(FAULTS_MAX));
    listed.sort_by_key(|fault| fault.from_ns);
    let mut texts = Vec::from_iter(listed.iter().map(|fault| &*fault.text));
    if faults.len() > FAULTS_MAX {
        texts.push("and others");
    }
    if texts.is_empty() { String::new() } else { format!(" {label}: {}.", texts.join("; ")) }
}

struct Trail<'a> {
    graph: &'a EventGraph,
    explanation: Explanation,
    /// The lines of each step, by its event.
    steps: BTreeMap<usize, Vec<String>>,
}

impl Trail<'_> {
    /// The retries of a request share a step, which has the first and the last outcome.
    fn add_requests(&mut self, exchanges: &[&Exchange<'_>]) {
        let graph = self.graph;
        let mut groups: Vec<Vec<&Exchange<'_>>> = Vec::new();
        for exchange in exchanges.iter().take(MENTIONS_MAX) {
            let request = exchange.request(graph);
            match groups.iter_mut().find(|group| group[0].request(graph) == request) {
                Some(group) => group.push(exchange),
                None => groups.push(vec![exchange]),
            }
            self.explanation.messages.extend(exchange.requests.iter().chain(&exchange.replies));
        }
        for group in groups.iter().take(REQUESTS_MAX) {
            let lines = self.steps.entry(group[0].event(graph)).or_default();
            lines.push(group[0].request(graph));
            lines.extend(group[0].outcome(graph));
            if let [_, .., last] = group[..] {
                let time = seconds(graph.events[last.event(graph)].time_ns);
                let outcome =
                    last.outcome(graph).map(|text| format!("; {text}")).unwrap_or_default();
                lines.push(format!("sent {} times, last at {time}{outcome}", group.len()));
            }
        }
    }

    /// Each `COMMIT` gets its own step, because equal texts are not retries here.
    fn add_transaction_ends(&mut self, chosen: &[&Exchange<'_>], all: &[Exchange<'_>]) {
        let ends = chosen
            .iter()
            .take(REQUESTS_MAX)
            .filter_map(|exchange| exchange.transaction_end(self.graph, all));
        for end in BTreeSet::from_iter(ends) {
            if !self.explanation.messages.contains(&all[end].requests[0]) {
                self.add_requests(&[&all[end]]);
            }
        }
    }

    /// Adds crashes, each with its restart.
    fn add_outages(&mut self, outages: impl IntoIterator<Item = usize>) {
        let graph = self.graph;
        for outage in outages {
            let text = match graph.fault_of(outage) {
                Some(fault) => graph.fault_sentence(fault, Some(outage)),
                None => graph.sentence(outage),
            };
            let mut lines = vec![text];
            // The damage of the application lists the files of the last such power failure.
            let is_listed = graph.events[outage + 1..].iter().all(|later| later.lost.is_none());
            lines.extend(graph.events[outage].describe_losses().filter(|_| !is_listed));
            let own = &graph.lanes[graph.events[outage].lane].events;
            let mut later =
                own.iter().filter(|event| **event > outage).map(|event| &graph.events[*event]);
            if let Some(restart) = later.find(|event| event.trigger == Trigger::Restart) {
                lines.push(format!("it restarts at {}", seconds(restart.time_ns)));
            }
            self.steps.entry(outage).or_insert(lines);
        }
    }

    /// Adds the first log lines with the value, and returns their hosts. The failing host has
    /// already named it.
    fn add_log_lines(&mut self, topic: &Topic, failing_lane: Option<usize>) -> BTreeSet<usize> {
        let (graph, mut lanes) = (self.graph, BTreeSet::new());
        let events = graph.events.iter().enumerate();
        let others = events.filter(|(_, event)| Some(event.lane) != failing_lane);
        let lines = others.filter_map(|(index, event)| {
            Some((
                index,
                event.log.iter().find(|line| !line.is_detail() && topic.is_in(&line.text))?,
            ))
        });
        for (index, line) in lines.take(LOG_LINES_MAX) {
            let text = format!("{} logs: {}", graph.actor(index), line.text);
            self.steps.entry(index).or_default().push(text);
            lanes.insert(graph.events[index].lane);
        }
        lanes
    }

    /// Adds the stalls of a host's threads just before the violation. They may explain a race.
    fn add_stalls(&mut self, lane: usize) {
        let (graph, end_ns) = (self.graph, self.explanation.time_ns);
        let recent = end_ns.saturating_sub(RECENT_STALL_NS)..=end_ns;
        let stalling = graph.lanes[lane].events.iter().rev().filter(|index| {
            let event = &graph.events[**index];
            !event.stalls.is_empty() && recent.contains(&event.time_ns)
        });
        for &index in stalling.take(STALLS_MAX) {
            let text = format!("{} {}", graph.actor(index), graph.events[index].stalls.join(", "));
            self.steps.entry(index).or_default().push(text);
        }
    }

    /// Adds the faults during the requests. Of the later ones, only a crash can undo a request.
    /// The `readers` have fetched or logged the value, so they may have had its only copy. The
    /// last request has gone to `store`.
    fn add_nearby_faults(&mut self, readers: &BTreeSet<usize>, store: usize) {
        let graph = self.graph;
        let told = self.explanation.messages.iter().map(|index| &graph.messages[*index]);
        let times = told.clone().map(|message| graph.events[message.sent].time_ns);
        let (from_ns, until_ns) = (times.clone().min().unwrap_or(0), times.max().unwrap_or(0));
        // If no fault is needed by itself, several may each be enough.
        let is_one_needed = !graph.needed_faults(self.explanation.time_ns).is_empty();
        let mut receivers: BTreeSet<usize> = told.map(|message| message.to).collect();
        receivers.extend(readers);

        let (mut during, mut crashes) = (Vec::new(), Vec::new());
        for fault in &graph.faults {
            let is_harmless =
                fault.symptom() == Symptom::None || (is_one_needed && !fault.may_be_needed());
            if is_harmless || fault.until_ns < from_ns {
                continue;
            }
            if fault.from_ns <= until_ns {
                during.push(fault);
            } else if fault.symptom() == Symptom::Crash
                && fault.lanes.iter().any(|lane| receivers.contains(lane))
            {
                crashes.push(fault);
            }
        }
        // A crash is the more likely to have undone a request if it has lost writes, or has hit a
        // host that held the value.
        let outage_of =
            |fault: &FaultSpan| graph.events.iter().position(|event| fault.has_caused(event));
        for faults in [&mut during, &mut crashes] {
            faults.sort_by_cached_key(|fault| {
                let mut events = graph.events.iter().filter(|event| fault.has_caused(event));
                let has_lost_writes = events.any(|event| event.lost.is_some());
                let hits = |lanes: &BTreeSet<usize>| {
                    fault.symptom() == Symptom::Crash
                        && fault.lanes.iter().any(|lane| lanes.contains(lane))
                };
                Reverse((hits(readers), hits(&BTreeSet::from([store])), has_lost_writes))
            });
        }
        self.explanation.how += &list_faults("Faults at that time", &during);
        self.explanation.how += &list_faults("Later", &crashes);
        for fault in during.iter().take(FAULTS_MAX).chain(crashes.iter().take(FAULTS_MAX)) {
            match outage_of(fault) {
                Some(outage) => self.add_outages([outage]),
                None => self.explanation.steps.push(ExplainedStep::of_fault(graph, fault, &[])),
            }
        }
    }

    fn finish(self, failing_lane: Option<usize>) -> Explanation {
        let Trail { graph, mut explanation, mut steps } = self;
        if let Some(event) = explanation.violation {
            let (actor, title) = (graph.actor(event), &explanation.title);
            let text =
                if title.starts_with(actor) { title.clone() } else { format!("{actor}: {title}") };
            steps.entry(event).or_default().insert(0, text);
        }
        for (event, mut details) in steps {
            let step = ExplainedStep::at(graph, event, details.remove(0));
            let is_violation = Some(event) == explanation.violation;
            explanation.steps.push(ExplainedStep { details, is_violation, ..step });
        }
        explanation.steps.sort_by_key(ExplainedStep::order);
        explanation.add_scope(graph, failing_lane.as_slice());
        explanation
    }
}
