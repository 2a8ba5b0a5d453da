//! Finds the requests that hosts and clients still repeat at the end of a run.

use super::graph::{EventGraph, Fate, Message};
use super::phrases::join;
use super::topic::Topic;
use crate::util::text::seconds;

/// The maximum number of repeated requests in an explanation.
const REQUESTS_MAX: usize = 4;
/// The search examines this many messages at the end of the run.
const MESSAGES_MAX: usize = 2000;
/// This many messages of a kind show whether it gets a reply.
const SAMPLE_MAX: usize = 20;

/// The requests of one kind that one host or client keeps sending.
pub(super) struct RepeatedRequest {
    /// The last one that has met its fate.
    pub(super) last: usize,
    /// The lanes that were asked.
    pub(super) receivers: Vec<usize>,
    /// The request and its outcomes, in a few sentences.
    pub(super) text: String,
}

/// Starts with the requests of the `stuck` operation, and follows the requests of their receivers
/// from host to host. Reports each kind of message once.
pub(super) fn repeated_requests(
    graph: &EventGraph,
    stuck: Option<usize>,
    items: &Topic,
) -> Vec<RepeatedRequest> {
    let mut found = Vec::new();
    if let Some(operation) = stuck {
        let mut attempts = graph.operations[operation].messages.clone();
        attempts.retain(|index| graph.lanes[graph.messages[*index].from].is_client);
        attempts.retain(|index| !graph.messages[*index].is_copy);
        found.extend((!attempts.is_empty()).then(|| describe(graph, &attempts, items)));
    }
    let mut groups = final_requests(graph);
    groups.retain(|group| group.len() > 1 && !is_served(graph, group));
    while !groups.is_empty() && found.len() < REQUESTS_MAX {
        let sender = |group: &Vec<usize>| graph.messages[group[0]].from;
        let mut asked = found.iter().flat_map(|request| &request.receivers);
        let next = asked.find_map(|lane| groups.iter().position(|group| sender(group) == *lane));
        let group = groups.remove(next.unwrap_or(0));
        groups.retain(|other| graph.messages[other[0]].kind != graph.messages[group[0]].kind);
        found.push(describe(graph, &group, items));
    }
    found
}

/// The requests of hosts in the second half of the time after the last fault, grouped by sender
/// and kind.
fn final_requests(graph: &EventGraph) -> Vec<Vec<usize>> {
    let calm_ns = graph.faults.last().map_or(0, |fault| fault.from_ns).midpoint(graph.end_ns);
    let first =
        graph.messages.partition_point(|message| graph.events[message.sent].time_ns < calm_ns);
    let first = first.max(graph.messages.len().saturating_sub(MESSAGES_MAX));
    let mut is_reply = Vec::with_capacity(graph.messages.len());
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for (index, message) in graph.messages.iter().enumerate() {
        // In an endless exchange, each message answers the previous one. Count every second one as
        // a request.
        let answers = message.reply_to.is_some_and(|request| is_reply.get(request) == Some(&false));
        is_reply.push(answers || message.accepts.is_some());
        let has_client = graph.lanes[message.from].is_client || graph.lanes[message.to].is_client;
        if index < first || is_reply[index] || message.is_copy || has_client {
            continue;
        }
        let is_alike = |other: &Message| other.from == message.from && other.kind == message.kind;
        match groups.iter_mut().find(|group| is_alike(&graph.messages[group[0]])) {
            Some(group) => group.push(index),
            None => groups.push(vec![index]),
        }
    }
    groups
}

/// Whether each receiver has lately accepted one of these requests, as it does with heartbeats.
fn is_served(graph: &EventGraph, requests: &[usize]) -> bool {
    let is_accepted = |request: &&usize| {
        let reply = reply(graph, **request).map(|reply| &graph.messages[reply]);
        reply.is_some_and(|reply| reply.accepts == Some(true) && reply.fate == Fate::Delivered)
    };
    let receiver = |request: &usize| graph.messages[*request].to;
    let served = Vec::from_iter(requests.iter().filter(is_accepted).map(receiver));
    requests.iter().all(|request| served.contains(&receiver(request)))
}

/// The message with which the receiver of a request answered it.
pub(super) fn reply(graph: &EventGraph, request: usize) -> Option<usize> {
    let Message { from, to, handled, operation, .. } = graph.messages[request];
    let candidates = match operation {
        Some(operation) => &graph.operations[operation].messages,
        None => &graph.events[handled?].produced,
    };
    let answers =
        |later: &usize| (graph.messages[*later].from, graph.messages[*later].to) == (to, from);
    candidates.iter().copied().filter(|later| *later > request).find(answers)
}

/// Whether receivers answered most of the first messages of this kind.
fn expects_reply(graph: &EventGraph, kind: &str) -> bool {
    let is_alike = |index: &usize| graph.messages[*index].kind == kind;
    let delivered = |index: &usize| graph.messages[*index].handled.is_some();
    let sample = (0..graph.messages.len()).filter(is_alike).filter(delivered).take(SAMPLE_MAX);
    2 * sample.clone().filter(|index| reply(graph, *index).is_some()).count() > sample.count()
}

/// The receivers whose last request had the same outcome.
struct Outcome {
    phrase: String,
    receivers: Vec<String>,
    request: usize,
}

fn describe(graph: &EventGraph, requests: &[usize], items: &Topic) -> RepeatedRequest {
    let mut receivers: Vec<usize> =
        requests.iter().map(|index| graph.messages[*index].to).collect();
    receivers.sort_unstable();
    receivers.dedup();
    let mut outcomes: Vec<Outcome> = Vec::new();
    for lane in &receivers {
        let latest = requests.iter().rev().filter(|index| graph.messages[**index].to == *lane);
        let mut settled = latest.filter(|index| graph.messages[**index].fate != Fate::InFlight);
        // A random loss says nothing about the receiver, if other requests have arrived.
        let telling = settled.clone().find(|index| graph.messages[**index].fate != Fate::Lost);
        let Some(request) = telling.or(settled.next()).copied() else { continue };
        let (phrase, name) = (outcome_of(graph, request, items), graph.lanes[*lane].name.clone());
        match outcomes.iter_mut().find(|known| known.phrase == phrase) {
            Some(known) => known.receivers.push(name),
            None => outcomes.push(Outcome { phrase, receivers: vec![name], request }),
        }
    }
    // A host that differs from the others is the most likely to be stuck.
    outcomes.sort_by_key(|outcome| outcome.receivers.len());
    let last = outcomes.first().map_or(requests[requests.len() - 1], |outcome| outcome.request);
    let message = &graph.messages[last];
    let mut text = format!("{} sends {}", graph.lanes[message.from].name, message.phrase(items));
    let repeats = requests.iter().filter(|index| graph.messages[**index].to == message.to);
    text += &format!(" to {}", graph.lanes[message.to].name);
    if let [first, ..] = Vec::from_iter(repeats.clone())[..]
        && repeats.clone().count() > 1
    {
        let since = seconds(graph.events[graph.messages[*first].sent].time_ns);
        text += &format!(", one of {} since {since}", repeats.count());
    }
    for Outcome { phrase, receivers, request } in outcomes.iter().take(3) {
        let is_same = graph.messages[*request].producer == message.producer;
        let when = if is_same { "" } else { "Asked at another time, " };
        text += &format!(". {when}{} {phrase}", join(receivers));
    }
    RepeatedRequest { last, receivers, text }
}

fn outcome_of(graph: &EventGraph, request: usize, items: &Topic) -> String {
    let Message { fate, kind, .. } = &graph.messages[request];
    match (reply(graph, request).map(|reply| &graph.messages[reply]), fate) {
        (Some(reply), _) if reply.fate.is_loss() && reply.fate != Fate::Lost => {
            format!("replied, but the reply did not arrive ({})", reply.fate.phrase())
        }
        (Some(reply), _) if reply.accepts.is_some() || reply.operation.is_some() => {
            format!("replied with {}", reply.phrase(items))
        }
        // The real reply may follow in a later event.
        (Some(reply), _) => format!("then sent {}", reply.phrase(items)),
        (None, Fate::Delivered) if expects_reply(graph, kind) => "did not reply".to_owned(),
        (None, Fate::Delivered) => "received it".to_owned(),
        (None, fate) => format!("did not receive it ({})", fate.phrase()),
    }
}
