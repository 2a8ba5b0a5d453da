//! Explains a liveness failure by finding requests that are resent without progress.

use super::Wait;
use super::graph::{EventGraph, Fate, Message};
use super::phrases::join;
use super::topic::Topic;
use crate::util::text::{count_of, seconds};

/// The maximum number of waits in an explanation.
const WAITS_MAX: usize = 4;
/// The search examines this many messages at the end of the run.
const MESSAGES_MAX: usize = 2000;
/// This many messages of a kind show whether it gets a reply.
const SAMPLE_MAX: usize = 20;

/// Finds the first client whose last operation did not succeed, and returns that operation.
pub(super) fn stuck_operation(graph: &EventGraph) -> Option<usize> {
    let mut last = vec![None; graph.lanes.len()];
    for (index, operation) in graph.operations.iter().enumerate() {
        last[graph.events[operation.invoked].lane] = Some(index).filter(|_| !operation.is_ok());
    }
    let name = |operation: &usize| graph.actor(graph.operations[*operation].invoked);
    last.into_iter().flatten().min_by_key(|index| (name(index).len(), name(index)))
}

/// Finds the hosts and clients that are stuck at the end of a run. Each result includes the last
/// request that arrived.
///
/// Requests are grouped by sender and kind. The search starts at one stuck client and follows the
/// requests from host to host. It reports each message kind once.
pub(super) fn waits(graph: &EventGraph, topic: &Topic) -> Vec<(Wait, usize)> {
    let groups = final_requests(graph);
    let first = |group: &[usize]| &graph.messages[group[0]];
    let stuck = stuck_operation(graph).map(|index| graph.operations[index].invoked);
    let mut lanes = Vec::from_iter(stuck.map(|event| graph.events[event].lane));
    let mut others = groups.iter().map(|group| first(group).from);
    let mut found: Vec<(Wait, usize)> = Vec::new();
    for position in 0.. {
        if position == lanes.len() {
            lanes
                .extend(others.find(|lane| !graph.lanes[*lane].is_client && !lanes.contains(lane)));
        }
        let Some(lane) = lanes.get(position).copied() else { break };
        for group in groups.iter().filter(|group| first(group).from == lane) {
            let is_told =
                found.iter().any(|known| graph.messages[known.1].kind == first(group).kind);
            let is_repeated = group.len() > 1 || graph.lanes[lane].is_client;
            // An embedded protocol whose requests are all answered is only keeping itself alive.
            let is_answered = |request: &usize| reply(graph, *request).is_some();
            let is_routine = first(group).is_embedded()
                && group.iter().filter(|request| !is_answered(request)).count() * 4 < group.len()
                && found.len() > 1;
            if is_repeated && !is_told && !is_routine && found.len() < WAITS_MAX {
                let (wait, last) = describe(graph, group, topic);
                lanes.extend(wait.to.iter().filter(|to| !lanes.contains(to)).collect::<Vec<_>>());
                found.push((wait, last));
            }
        }
    }
    found
}

/// The recent requests, grouped by sender and kind. The window starts halfway between the last
/// fault and the end of the run. Replies are excluded.
fn final_requests(graph: &EventGraph) -> Vec<Vec<usize>> {
    let calm_ns = graph.faults.last().map_or(0, |fault| fault.from_ns).midpoint(graph.end_ns);
    let first =
        graph.messages.partition_point(|message| graph.events[message.sent].time_ns < calm_ns);
    let mut is_reply = Vec::with_capacity(graph.messages.len());
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for (index, message) in graph.messages.iter().enumerate() {
        // In an endless exchange, each message answers the previous one. Count every second one as
        // a request.
        let answers = message.reply_to.is_some_and(|request| is_reply.get(request) == Some(&false));
        is_reply.push(answers || graph.lanes[message.to].is_client);
        let is_open =
            message.operation.is_some_and(|index| graph.operations[index].ended.is_none());
        let is_recent = index >= first
            && (index + MESSAGES_MAX >= graph.messages.len() || message.operation.is_some());
        if is_reply[index] || message.is_copy || !(is_recent || is_open) {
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

fn describe(graph: &EventGraph, requests: &[usize], topic: &Topic) -> (Wait, usize) {
    let settled =
        || requests.iter().rev().filter(|index| graph.messages[**index].fate != Fate::InFlight);
    let mut to: Vec<usize> = requests.iter().map(|index| graph.messages[*index].to).collect();
    to.sort_unstable();
    to.dedup();
    // Group the receivers by outcome, and keep the last request of each group.
    let mut outcomes: Vec<(String, Vec<String>, usize)> = Vec::new();
    for lane in &to {
        let mut sent = settled().filter(|index| graph.messages[**index].to == *lane);
        let arrived = sent.clone().find(|index| graph.messages[**index].handled.is_some());
        let Some(last) = arrived.or(sent.next()).copied() else { continue };
        let outcome = match (
            reply(graph, last).map(|index| &graph.messages[index]),
            graph.messages[last].fate,
        ) {
            (Some(reply), _) if reply.fate.is_loss() => {
                format!("replied, but the reply did not arrive ({})", reply.fate.phrase())
            }
            (Some(reply), _) => format!("replied with {}", reply.phrase(topic)),
            (None, Fate::Delivered) => "did not reply directly".to_owned(),
            (None, fate) => format!("did not receive it ({})", fate.phrase()),
        };
        let name = graph.lanes[*lane].name.clone();
        match outcomes.iter_mut().find(|known| known.0 == outcome) {
            Some(known) => known.1.push(name),
            None => outcomes.push((outcome, vec![name], last)),
        }
    }
    // A host that differs from the others is the most likely to be stuck.
    let unusual =
        outcomes.iter().min_by_key(|outcome| (reply(graph, outcome.2).is_some(), outcome.1.len()));
    let last = unusual.map_or(requests[requests.len() - 1], |outcome| outcome.2);
    let message = &graph.messages[last];
    let since = seconds(graph.events[graph.messages[requests[0]].sent].time_ns);
    let (from, count) = (&graph.lanes[message.from], count_of(requests.len() as u64, "time"));
    let sent = format!("has sent {} {count} since {since}", message.short_kind());
    // A host whose requests are all answered may only be sending heartbeats.
    let is_unanswered = message.fate.is_loss() || expects_reply(graph, &message.kind);
    let mut text = match from.is_client || (is_unanswered && reply(graph, last).is_none()) {
        true => format!("{} waits for {}. It {sent}", from.name, graph.lanes[message.to].name),
        false => format!("{} {sent}", from.name),
    };
    if let Some(content) = message.phrase(topic).strip_prefix(message.short_kind()) {
        text += &format!("{}{content}.", if content.is_empty() { "" } else { ", last with" });
    }
    let (unusual, usual): (Vec<_>, Vec<_>) = outcomes.iter().partition(|outcome| outcome.2 == last);
    let usual = usual.into_iter().max_by_key(|outcome| outcome.1.len());
    for (outcome, names, _) in unusual.into_iter().chain(usual.filter(|_| outcomes.len() <= 3)) {
        text += &format!(" {} {outcome}.", join(names));
    }
    (Wait { from: message.from, to, text }, last)
}
