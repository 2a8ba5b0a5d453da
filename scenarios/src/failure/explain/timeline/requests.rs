//! Chooses the requests of a test's timeline, and folds their retries.

use seedbed_sim::runtime::CitedCall;

use crate::failure::explain::ExplainedStep;
use crate::failure::explain::clues::mentions;
use crate::failure::explain::exchanges::Exchange;
use crate::failure::explain::graph::EventGraph;
use crate::util::text::abridge;

/// The most different requests that are chosen for their values or their operations.
const REQUESTS_MAX: usize = 6;
/// If there are none of those, the timeline has this many of the witness's last requests.
const LAST_REQUESTS: usize = 3;
/// Requests that each wait for their own connection still leave within this time.
const TOGETHER_NS: u64 = 40_000_000;
/// A request that follows an answer later than this is a new one.
const BACKOFF_MAX_NS: u64 = 1_000_000_000;
const REQUEST_CHARS_MAX: usize = 110;

/// The requests that matter, in order, each with its retries.
pub(super) fn choose<'a>(
    graph: &EventGraph,
    exchanges: &'a [Exchange<'a>],
    clues: &[String],
    calls: &[CitedCall],
    witness: Option<usize>,
) -> Vec<&'a Exchange<'a>> {
    let mut cited = Vec::from_iter(
        exchanges.iter().filter(|one| calls.iter().any(|call| belongs_to(graph, one, call))),
    );
    if cited.is_empty() {
        cited.extend(clues.iter().filter_map(|clue| mentions(graph, exchanges, clue)).flatten());
    }
    let mut series = fold(graph, in_order(cited));
    if series.len() > REQUESTS_MAX {
        series.drain(REQUESTS_MAX - 2..series.len() - 2);
    }

    let is_blamed = |one: &&Exchange<'_>| {
        calls.iter().any(|call| call.is_culprit && belongs_to(graph, one, call))
    };
    let blamed =
        fold(graph, exchanges.iter().filter(is_blamed).collect()).pop().unwrap_or_default();
    // A client that has given up on a request may take its late reply for that of the next.
    let late = blamed.iter().filter_map(|exchange| exchange.slow_predecessor(graph, exchanges));
    series.push(late.collect());
    series.push(blamed);
    series.retain(|attempts| !attempts.is_empty());
    // A history is checked long after its operations.
    if calls.is_empty() {
        let is_own = |exchange: &&Exchange<'_>| {
            let request = &graph.messages[exchange.requests[0]];
            witness.is_some_and(|lane| [request.from, request.to].contains(&lane))
        };
        let own = fold(graph, exchanges.iter().filter(is_own).collect());
        let count = if series.is_empty() { LAST_REQUESTS } else { 1 };
        series.extend(own.into_iter().rev().take(count));
    }
    in_order(series.concat())
}

/// One step for the first attempt of each request, and one for the last.
pub(super) fn describe(graph: &EventGraph, chosen: &[&Exchange<'_>]) -> Vec<ExplainedStep> {
    let step = |exchange: &Exchange<'_>, remark: String| {
        let request = abridge(&exchange.text(graph), REQUEST_CHARS_MAX);
        let mut text = format!("{}: {request}{remark}", exchange.route(graph));
        text.extend(exchange.outcome(graph).map(|outcome| format!("; {outcome}")));
        ExplainedStep::at(graph, exchange.event(graph), text)
    };
    let mut steps = Vec::new();
    for attempts in fold(graph, chosen.to_vec()) {
        steps.push(step(attempts[0], String::new()));
        if let [_, .., last] = attempts[..] {
            steps.push(step(last, format!(" (attempt {})", attempts.len())));
        }
    }
    steps
}

fn in_order<'a>(mut exchanges: Vec<&'a Exchange<'a>>) -> Vec<&'a Exchange<'a>> {
    exchanges.sort_by_key(|exchange| exchange.requests[0]);
    exchanges.dedup_by_key(|exchange| exchange.requests[0]);
    exchanges
}

fn belongs_to(graph: &EventGraph, exchange: &Exchange<'_>, call: &CitedCall) -> bool {
    let event = exchange.event(graph);
    // The history moves an operation by a nanosecond for each earlier one of its instant.
    let from_ns = call.from_ns.saturating_sub(1_000);
    // Without a result, the next operation's requests could not be told from retries.
    let until_ns = call.until_ns.unwrap_or(call.from_ns + 1_000_000_000);
    graph.actor(event) == graph.host_names.of(call.host)
        && (from_ns..until_ns).contains(&graph.events[event].time_ns)
}

/// Groups each request with its retries: the next ones of its client that have the same text, and
/// that follow a missing answer, or the answer of another server. The requests of a broadcast leave
/// together, and so stay apart.
fn fold<'a>(graph: &EventGraph, exchanges: Vec<&'a Exchange<'a>>) -> Vec<Vec<&'a Exchange<'a>>> {
    let request = |exchange: &Exchange<'_>| &graph.messages[exchange.requests[0]];
    let time = |exchange: &Exchange<'_>| graph.events[exchange.event(graph)].time_ns;
    let mut series: Vec<Vec<&Exchange<'_>>> = Vec::new();
    for exchange in exchanges {
        let latest = series.iter_mut().rfind(|own| request(own[0]).from == request(exchange).from);
        let repeats = |attempts: &&mut Vec<&Exchange<'_>>| {
            let previous = attempts[attempts.len() - 1];
            let has_failed = match previous.answer(graph).filter(|at| *at <= exchange.event(graph))
            {
                Some(answer) => {
                    request(previous).to != request(exchange).to
                        && time(exchange) < graph.events[answer].time_ns + BACKOFF_MAX_NS
                }
                None => time(exchange) > time(previous) + TOGETHER_NS,
            };
            has_failed && previous.text(graph) == exchange.text(graph)
        };
        match latest.filter(repeats) {
            Some(attempts) => attempts.push(exchange),
            None => series.push(vec![exchange]),
        }
    }
    series
}
