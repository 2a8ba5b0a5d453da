//! Explains the failure of external programs that make their own load.
//!
//! Such a run has no client operations and no visible state. But its message often names a value,
//! such as the id of an order. The steps are then the requests with that value, and the outages
//! around them.

use std::collections::BTreeMap;

use super::exchanges::Exchange;
use super::graph::EventGraph;
use super::log::outage_phrase;
use super::symptom::Symptom;
use super::topic::Topic;
use super::{Explanation, Step};
use crate::run::ViolationPoint;
use crate::util::text::{count_of, seconds};

/// The most different requests among the steps.
const REQUESTS_MAX: usize = 12;
/// Without a clue, the steps have this many of the failing host's last requests.
const LAST_REQUESTS: usize = 4;
/// The most crashes, pauses and returns among the steps.
const OUTAGES_MAX: usize = 6;
/// The summary names this many faults.
const FAULTS_MAX: usize = 3;
/// The search for a clue tries this many values of the message.
const CANDIDATES_MAX: usize = 20;
/// Shorter values occur everywhere.
const CLUE_CHARS_MIN: usize = 3;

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
        trail.add_nearby_faults(clue, chosen.len());
    } else {
        let is_own = |exchange: &&Exchange<'_>| {
            let request = &graph.messages[exchange.requests[0]];
            lane.is_some_and(|lane| [request.from, request.to].contains(&lane))
        };
        let own: Vec<&Exchange<'_>> = exchanges.iter().filter(is_own).collect();
        trail.add_requests(&own[own.len().saturating_sub(LAST_REQUESTS)..]);
        trail.add_outages((0..graph.events.len()).rev());
    }
    trail.finish(lane)
}

/// The values that may identify an item: words with a digit, and then quoted values of JSON.
fn candidates(message: &str) -> impl Iterator<Item = &str> {
    // The number of a source line identifies nothing.
    let lines = message.lines().rev().filter(|line| !line.starts_with("at "));
    let is_separator = |letter: char| !letter.is_alphanumeric() && !"-_".contains(letter);
    let words = lines.clone().flat_map(move |line| line.split(is_separator));
    let mut numbered: Vec<&str> = words.filter(|word| word.contains(char::is_numeric)).collect();
    // A plain number may be a count or an amount.
    numbered.sort_by_key(|word| !word.contains(char::is_alphabetic));
    let pieces =
        lines.flat_map(|line| line.split('"').skip(1).zip(line.split('"').skip(2)).step_by(2));
    let quoted = pieces.filter(|(_, after)| !after.starts_with(':')).map(|(text, _)| text);
    let all = numbered.into_iter().chain(quoted);
    all.filter(|text| text.len() >= CLUE_CHARS_MIN).take(CANDIDATES_MAX)
}

/// The requests that have this value. `None` if none has it, or if it is too common to be an id.
fn mentions<'a>(
    graph: &EventGraph,
    exchanges: &'a [Exchange<'a>],
    clue: &str,
) -> Option<Vec<&'a Exchange<'a>>> {
    let topic = Topic::new(&[clue.to_owned()]);
    let has_clue = |message: &usize| topic.is_in(&graph.messages[*message].text);
    let found: Vec<&Exchange<'_>> =
        exchanges.iter().filter(|exchange| exchange.requests.iter().any(has_clue)).collect();
    (1..=REQUESTS_MAX.max(exchanges.len() / 2)).contains(&found.len()).then_some(found)
}

struct Trail<'a> {
    graph: &'a EventGraph,
    explanation: Explanation,
    /// The lines of each step, by its event.
    steps: BTreeMap<usize, Vec<String>>,
}

impl Trail<'_> {
    /// Requests with the same text and the same outcome share a step.
    fn add_requests(&mut self, exchanges: &[&Exchange<'_>]) {
        let graph = self.graph;
        let mut groups: Vec<(Vec<String>, Vec<usize>)> = Vec::new();
        for exchange in exchanges {
            let request = &graph.messages[exchange.requests[0]];
            let (from, to) = (&graph.lanes[request.from].name, &graph.lanes[request.to].name);
            let mut lines =
                vec![format!("{from} -> {to}: {}", graph.join_texts(&exchange.requests))];
            lines.extend(exchange.outcome(graph));
            match groups.iter().position(|(known, _)| *known == lines) {
                Some(group) => groups[group].1.push(request.sent),
                None if groups.len() < REQUESTS_MAX => groups.push((lines, vec![request.sent])),
                None => continue,
            }
            self.explanation.messages.extend(exchange.requests.iter().chain(&exchange.replies));
        }
        for (mut lines, events) in groups {
            if let [_, .., last] = events[..] {
                let last = seconds(graph.events[last].time_ns);
                lines[0] += &format!(" ({} times, until {last})", events.len());
            }
            self.steps.entry(events[0]).or_default().extend(lines);
        }
    }

    fn add_outages(&mut self, events: impl Iterator<Item = usize>) {
        let graph = self.graph;
        let outages =
            events.filter_map(|event| Some((event, outage_phrase(&graph.events[event])?)));
        for (event, phrase) in outages.take(OUTAGES_MAX) {
            self.steps.entry(event).or_default().push(format!("{} {phrase}", graph.actor(event)));
        }
    }

    /// Adds the faults during the requests, and the next crash of a receiver, which may undo them.
    fn add_nearby_faults(&mut self, clue: &str, requests: usize) {
        let graph = self.graph;
        let told = self.explanation.messages.iter().map(|index| &graph.messages[*index]);
        let times = told.clone().map(|message| graph.events[message.sent].time_ns);
        let (from_ns, until_ns) = (times.clone().min().unwrap_or(0), times.max().unwrap_or(0));
        let receivers: Vec<usize> = told.map(|message| message.to).collect();

        let faults = graph.faults.iter().filter(|fault| fault.symptom() != Symptom::None);
        let faults = faults.filter(|fault| fault.is_needed != Some(false));
        let (mut nearby, later): (Vec<_>, Vec<_>) = faults
            .filter(|fault| fault.until_ns >= from_ns)
            .partition(|fault| fault.from_ns <= until_ns);
        let mut how = format!(
            "The steps follow `{clue}`, which is in {}.",
            count_of(requests as u64, "request")
        );
        if !nearby.is_empty() {
            let texts: Vec<&str> = nearby.iter().map(|fault| fault.text.as_str()).collect();
            let dots = if texts.len() > FAULTS_MAX { "; and others" } else { "" };
            let shown = texts[..texts.len().min(FAULTS_MAX)].join("; ");
            how += &format!(" Faults at that time: {shown}{dots}.");
        }
        let mut crashes = later.into_iter().filter(|fault| fault.symptom() == Symptom::Crash);
        if let Some(crash) =
            crashes.find(|crash| crash.lanes.iter().any(|lane| receivers.contains(lane)))
        {
            how += &format!(" Next crash: {} at {}.", crash.text, seconds(crash.from_ns));
            nearby.push(crash);
        }

        self.add_outages((0..graph.events.len()).filter(|index| {
            let event = &graph.events[*index];
            let mut own = nearby.iter().filter(|fault| fault.lanes.contains(&event.lane));
            own.any(|fault| (fault.from_ns..=fault.until_ns).contains(&event.time_ns))
        }));
        self.explanation.how = how;
        self.explanation.clue = Some(clue.to_owned());
    }

    fn finish(self, failing_lane: Option<usize>) -> Explanation {
        let Trail { graph, mut explanation, mut steps } = self;
        if let Some(event) = explanation.violation {
            let (actor, title) = (graph.actor(event), &explanation.title);
            let text =
                if title.starts_with(actor) { title.clone() } else { format!("{actor}: {title}") };
            steps.entry(event).or_default().insert(0, text);
        }
        let events: Vec<usize> = steps.keys().copied().collect();
        for (event, mut details) in steps {
            let is_decisive = Some(event) == explanation.violation;
            explanation.steps.push(Step { event, text: details.remove(0), details, is_decisive });
        }

        let receivers = explanation.messages.iter().map(|index| graph.messages[*index].to);
        let actors = events.iter().map(|event| graph.events[*event].lane);
        explanation.lanes = actors.chain(receivers).chain(failing_lane).collect();
        for list in [&mut explanation.lanes, &mut explanation.messages] {
            list.sort_unstable();
            list.dedup();
        }
        explanation.stretch_ns.0 = events.first().map_or(0, |event| graph.events[*event].time_ns);
        Explanation { past: graph.past(&events), ..explanation }
    }
}
