//! Finds the values of a failure's message, such as the id of an order, in the traffic.

use std::collections::BTreeSet;

use super::exchanges::Exchange;
use super::graph::EventGraph;
use super::topic::Topic;

/// The search for a clue tries this many values of the message.
const CANDIDATES_MAX: usize = 20;
/// Shorter values occur everywhere.
const CLUE_CHARS_MIN: usize = 3;
/// A value in this many requests is still an id, however few requests the run has.
const MENTIONS_MIN: usize = 14;

/// The values that may identify an item: words with a digit, and then quoted values of JSON.
pub(super) fn candidates(message: &str) -> impl Iterator<Item = &str> {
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

pub(super) fn has(graph: &EventGraph, messages: &[usize], topic: &Topic) -> bool {
    messages.iter().any(|message| topic.is_in(&graph.messages[*message].text))
}

/// The requests that have this value, and the first reply that brings it to each other host. `None`
/// if nothing has it, or if it is too common to be an id.
pub(super) fn mentions<'a>(
    graph: &EventGraph,
    exchanges: &'a [Exchange<'a>],
    clue: &str,
) -> Option<Vec<&'a Exchange<'a>>> {
    let topic = Topic::new(&[clue.to_owned()]);
    let (mut found, mut informed) = (Vec::new(), BTreeSet::new());
    for exchange in exchanges {
        let client = graph.messages[exchange.requests[0]].from;
        let learns = !informed.contains(&client) && has(graph, &exchange.replies, &topic);
        if learns || has(graph, &exchange.requests, &topic) {
            informed.insert(client);
            found.push(exchange);
        }
    }
    (1..=MENTIONS_MIN.max(exchanges.len() / 2)).contains(&found.len()).then_some(found)
}
