//! Pairs the requests on TCP connections with their replies.
//!
//! The end with the higher port counts as the client, because ephemeral ports are high.

use std::collections::BTreeMap;

use seedbed_sim::control::OutcomeKind;

use super::graph::{EventGraph, Fate, Operation, Trigger};
use crate::format::Nanos;
use crate::format::programs::HIDDEN_VALUES;
use crate::util::text::abridge;

/// Writes of a client within this time form one request, as the head and the body of HTTP do.
const REQUEST_NS: u64 = 1_000_000;
/// An outcome mentions a wait of at least this time.
const SLOW_NS: u64 = 100_000_000;
/// A request has at most this many writes, and an outcome quotes as many.
const WRITES_MAX: usize = 4;
/// An outcome quotes this many characters of a reply.
const REPLY_CHARS_MAX: usize = 110;
/// The first words of the SQL statements that begin a transaction, and of those that end one.
const BEGIN_WORDS: &[&str] = &["BEGIN", "START"];
const END_WORDS: &[&str] = &["COMMIT", "ROLLBACK"];

/// A request, and all that the server sends before the next one.
#[derive(Default)]
pub(super) struct Exchange<'a> {
    /// Invariant: not empty.
    pub(super) requests: Vec<usize>,
    pub(super) replies: Vec<usize>,
    /// The client's next event on the connection, such as closing it, and its description.
    sequel: Option<(usize, &'a str)>,
    /// The next exchange on the same connection.
    next: Option<usize>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ConnectionKey {
    client: usize,
    server: usize,
    /// The port of the client, and that of the server.
    ports: [u16; 2],
}

/// A client operation or a request on a connection, for the timeline.
#[derive(Clone, Debug)]
pub struct TimedRequest {
    /// The event that began it.
    pub began: usize,
    /// The event in which the client got a reply or gave up. `None` if it did neither.
    pub ended: Option<usize>,
    /// Any reply on a connection counts as `Ok`, because only the program knows its meaning.
    pub outcome: OutcomeKind,
    /// The request and its result.
    pub text: String,
}

impl EventGraph {
    /// The client operations. Programs that make their own load have none, so this returns the
    /// requests on their connections.
    #[must_use]
    pub fn timed_requests(&self) -> Vec<TimedRequest> {
        let of_operation = |operation: &Operation| TimedRequest {
            began: operation.invoked,
            ended: operation.ended,
            outcome: operation.outcome.unwrap_or(OutcomeKind::Info),
            text: operation.phrase(),
        };
        if !self.operations.is_empty() {
            return self.operations.iter().map(of_operation).collect();
        }
        let exchanges = self.exchanges();
        let of_exchange = |exchange: &Exchange<'_>| {
            let request = &self.messages[exchange.requests[0]];
            let mut replies = exchange.replies.iter().map(|index| &self.messages[*index]);
            let reply = replies.find(|reply| reply.handled.is_some());
            let moved_on =
                exchange.next.map(|next| self.messages[exchanges[next].requests[0]].sent);
            let closed = exchange.sequel.map(|(event, _)| event);
            let [asked, answer] =
                [request.text.as_str(), reply.map_or("no reply", |reply| &reply.text)]
                    .map(|text| abridge(text, REPLY_CHARS_MAX));
            TimedRequest {
                began: request.sent,
                ended: reply.and_then(|reply| reply.handled).or(closed).or(moved_on),
                outcome: if reply.is_some() { OutcomeKind::Ok } else { OutcomeKind::Info },
                text: format!("{asked} → {answer}"),
            }
        };
        exchanges.iter().map(of_exchange).collect()
    }

    /// All exchanges, in the order of their requests.
    pub(super) fn exchanges(&self) -> Vec<Exchange<'_>> {
        let mut exchanges: Vec<Exchange<'_>> = Vec::new();
        let mut latest: BTreeMap<ConnectionKey, usize> = BTreeMap::new();
        let mut messages = self.messages.iter().enumerate().peekable();
        let mut notes = self.socket_notes.iter().peekable();
        for (index, event) in self.events.iter().enumerate() {
            // A new process uses the same ports again.
            if event.trigger == Trigger::Restart {
                latest.retain(|key, _| key.client != event.lane);
            }
            while let Some((number, message)) = messages.next_if(|(_, next)| next.sent <= index) {
                let Some(ports @ [own, peer]) = message.ports else { continue };
                if own < peer {
                    let ports = [peer, own];
                    let key = ConnectionKey { client: message.to, server: message.from, ports };
                    if let Some(open) = latest.get(&key) {
                        exchanges[*open].replies.push(number);
                    }
                    continue;
                }
                let key = ConnectionKey { client: message.from, server: message.to, ports };
                match latest.get(&key).map(|open| &mut exchanges[*open]) {
                    Some(open) if open.is_unfinished(self, event.time_ns) => {
                        open.requests.push(number);
                    }
                    _ => {
                        let next = exchanges.len();
                        if let Some(previous) = latest.insert(key, next) {
                            exchanges[previous].next = Some(next);
                        }
                        exchanges.push(Exchange { requests: vec![number], ..Exchange::default() });
                    }
                }
            }
            while let Some(note) = notes.next_if(|next| next.event <= index) {
                let client = self.events[note.event].lane;
                let key = ConnectionKey { client, server: note.peer, ports: note.ports };
                let Some(open) = latest.get(&key).map(|open| &mut exchanges[*open]) else {
                    continue;
                };
                // A client often writes in the event that tells it of its new connection.
                if open.event(self) != index || note.text != event.text {
                    open.sequel.get_or_insert((note.event, &note.text));
                }
            }
        }
        exchanges
    }

    /// The texts of several writes as one.
    fn join_texts(&self, messages: &[usize]) -> String {
        let texts = messages.iter().map(|index| self.messages[*index].text.as_str());
        let shown = texts.filter_map(|text| text.split(HIDDEN_VALUES).next());
        shown.collect::<Vec<&str>>().join(", ")
    }
}

impl Exchange<'_> {
    /// The event in which the request left.
    pub(super) fn event(&self, graph: &EventGraph) -> usize {
        graph.messages[self.requests[0]].sent
    }

    /// The client, the server and the text of the request.
    pub(super) fn request(&self, graph: &EventGraph) -> String {
        format!("{}: {}", self.route(graph), self.text(graph))
    }

    /// The client and the server.
    pub(super) fn route(&self, graph: &EventGraph) -> String {
        let first = &graph.messages[self.requests[0]];
        format!("{} -> {}", graph.lanes[first.from].name, graph.lanes[first.to].name)
    }

    /// The text of the request.
    pub(super) fn text(&self, graph: &EventGraph) -> String {
        graph.join_texts(&self.requests)
    }

    /// The index in `all` of the later request that ends the SQL transaction of this one.
    pub(super) fn transaction_end(
        &self,
        graph: &EventGraph,
        all: &[Exchange<'_>],
    ) -> Option<usize> {
        if self.has_statement(graph, END_WORDS) {
            return None;
        }
        std::iter::successors(self.next, |index| all[*index].next)
            .take_while(|index| !all[*index].has_statement(graph, BEGIN_WORDS))
            .find(|index| all[*index].has_statement(graph, END_WORDS))
    }

    /// The previous exchange on the same connection, if its reply has taken long.
    pub(super) fn slow_predecessor<'a>(
        &self,
        graph: &EventGraph,
        all: &'a [Exchange<'a>],
    ) -> Option<&'a Exchange<'a>> {
        let precedes = |other: &&Exchange<'_>| {
            other.next.is_some_and(|next| all[next].requests[0] == self.requests[0])
        };
        let previous = all.iter().find(precedes)?;
        let time = |event: usize| graph.events[event].time_ns;
        let answer = previous.answer(graph).unwrap_or(self.event(graph));
        (time(answer) - time(previous.event(graph)) >= SLOW_NS).then_some(previous)
    }

    fn has_statement(&self, graph: &EventGraph, first_words: &[&str]) -> bool {
        let texts = self.requests.iter().map(|index| &graph.messages[*index].text);
        texts.flat_map(|text| text.split(';')).any(|statement| {
            let mut words = statement.split_whitespace();
            let first = words.next().unwrap_or_default();
            // `ROLLBACK TO` only returns to a savepoint.
            first_words.iter().any(|word| word.eq_ignore_ascii_case(first))
                && !words.any(|word| word.eq_ignore_ascii_case("TO"))
        })
    }

    /// Whether a further write belongs to this request. A client that gives up on a delayed request
    /// may still log out, and that write must not get the reply.
    fn is_unfinished(&self, graph: &EventGraph, now_ns: u64) -> bool {
        let is_recent = now_ns <= graph.events[self.event(graph)].time_ns + REQUEST_NS;
        let arrived_ns = graph.messages[self.requests[0]].arrived_ns;
        let is_in_flight = arrived_ns.is_some_and(|arrived_ns| now_ns < arrived_ns);
        self.replies.is_empty() && self.requests.len() < WRITES_MAX && (is_recent || is_in_flight)
    }

    /// The event in which the first reply reached the client.
    pub(super) fn answer(&self, graph: &EventGraph) -> Option<usize> {
        graph.messages[*self.replies.first()?].handled
    }

    /// The event in which the client stopped waiting without a reply, and its description.
    pub(super) fn abandonment(&self, graph: &EventGraph) -> Option<(usize, &str)> {
        self.sequel.filter(|_| self.answer(graph).is_none())
    }

    /// The result as the client saw it. `None` for a request that may need no reply of its own.
    pub(super) fn outcome(&self, graph: &EventGraph) -> Option<String> {
        let after = |event: usize| {
            let wait_ns = graph.events[event].time_ns - graph.events[self.event(graph)].time_ns;
            let wait = Nanos(wait_ns).approximate();
            if wait_ns < SLOW_NS { String::new() } else { format!(" after {wait}") }
        };
        let reply = graph.join_texts(&self.replies[..self.replies.len().min(WRITES_MAX)]);
        let reply = abridge(&reply, REPLY_CHARS_MAX);
        if let Some(answer) = self.answer(graph) {
            return Some(format!("reply{}: {reply}", after(answer)));
        }
        let mut reasons = Vec::new();
        if let Some((event, text)) = self.sequel {
            reasons.push(format!("{} {text}{}", graph.actor(event), after(event)));
        }
        let request = &graph.messages[self.requests[0]];
        if let Some(first) = self.replies.first() {
            let sent = graph.messages[*first].sent;
            reasons.push(format!("{} still answers{}: {reply}", graph.actor(sent), after(sent)));
        } else if request.fate != Fate::Delivered {
            reasons.push("the request never arrives".to_owned());
        }
        (!reasons.is_empty()).then(|| format!("no reply: {}", reasons.join("; ")))
    }
}
