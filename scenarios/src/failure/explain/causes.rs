//! Recognises the few kinds of mistake that a trace can show.
//!
//! Late, repeated and overtaken messages are normal, and a correct host ignores them. So such a
//! message is a likely cause only if its receiver has used it to write the evidence.

use super::fields::is_regression;
use super::graph::{EventGraph, Message};
use super::walk::{DIRECT, VIOLATION, Walk};
use crate::run::{Change, RoleKind};

/// An event that shows a mistake.
pub(super) struct LikelyCause {
    pub(super) event: usize,
    /// The earlier event without which the mistake is not visible.
    context: usize,
    /// One sentence.
    pub(super) text: String,
}

/// Finds the earliest mistake among the events of a walk, and makes it part of the story. `answer`
/// is the event that has produced a wrong result, if the history was wrong.
pub(super) fn find(walk: &mut Walk<'_>, answer: Option<usize>) -> Option<LikelyCause> {
    let stale = answer.and_then(|answer| stale_answer(walk.graph, answer));
    let cause = stale.or_else(|| walk.distances.keys().find_map(|event| untimely(walk, *event)))?;
    walk.reach(cause.event, DIRECT);
    walk.reach(cause.context, DIRECT);
    Some(cause)
}

fn untimely(walk: &Walk<'_>, event: usize) -> Option<LikelyCause> {
    let graph = walk.graph;
    let message = graph.received(event).filter(|message| message.operation.is_none())?;
    let (name, kind, from) = (graph.actor(event), message.short_kind(), graph.actor(message.sent));
    let changes = Vec::from_iter(walk.evidence.changes(&graph.events[event]));
    // A handler that panics leaves no changes, and a guess may have missed them.
    let has_failed = walk.evidence.is_guessed && walk.distances[&event] == VIOLATION;
    let is_counted = !changes.is_empty() || has_failed || leads_to_status(walk, event);

    if let Some(request) = message.reply_to.filter(|_| message.is_late && is_counted) {
        let asked = graph.messages[request].producer;
        let [then, before, after] =
            [asked, event - 1, event].map(|event| Some(graph.status(message.to, event)?.1));
        // A late reply may rightly tell its receiver of a newer term.
        if before.map(|status| status.epoch) != after.map(|status| status.epoch) {
            return None;
        }
        let late = format!("acted on a late {kind} from {from}, the response to a message");
        let text = match then.zip(before).filter(|(then, now)| then.epoch != now.epoch) {
            Some((then, now)) => format!("{name}, as {now}, {late} that it had sent as {then}."),
            None => format!("{name} {late} that it had sent before it restarted."),
        };
        return Some(LikelyCause { event, context: asked, text });
    }
    let context = earlier_arrival(graph, message)?;
    let undoes = |change: &Change| {
        let mut newer = graph.events[context].changes.iter();
        change.after.is_some()
            && newer.any(|other| other.path == change.path && other.after == change.before)
    };
    let text = if message.is_repeat && is_counted && !graph.events[context].changes.is_empty() {
        format!("{name} acted twice on one {kind} from {from}, which the network had duplicated.")
    } else if changes.iter().any(|change| is_regression(change) && undoes(change)) {
        format!("{name} acted on an old {kind} from {from} after a newer one.")
    } else {
        return None;
    };
    Some(LikelyCause { event, context, text })
}

/// Whether the check has read a status to which this event has contributed.
fn leads_to_status(walk: &Walk<'_>, event: usize) -> bool {
    let own = &walk.graph.events[event];
    let has_effect = own.status.is_some() || !own.changes.is_empty();
    walk.evidence.has_status && walk.evidence.hosts.contains(&own.lane) && has_effect
}

/// The event in which the receiver had already handled this message, or a newer one of its kind.
fn earlier_arrival(graph: &EventGraph, message: &Message) -> Option<usize> {
    let earlier = graph.history(message.to, message.handled?).skip(1);
    earlier.take_while(|event| *event > message.sent).find(|event| {
        graph.received(*event).is_some_and(|other| {
            let is_same = other.sent == message.sent && other.text == message.text;
            let is_wanted = if message.is_repeat { is_same } else { other.sent > message.sent };
            (other.from, &other.kind) == (message.from, &message.kind) && is_wanted
        })
    })
}

/// Reports a host that has answered a client by itself, although another host had taken over.
fn stale_answer(graph: &EventGraph, answer: usize) -> Option<LikelyCause> {
    let request = graph.received(answer).filter(|request| request.operation.is_some())?;
    let (_, own) = graph.status(request.to, answer).filter(|(_, own)| own.epoch.is_some())?;
    let is_peer = |lane: &usize| graph.lanes[*lane].role == graph.lanes[request.to].role;
    let peers = (0..graph.lanes.len()).filter(|lane| *lane != request.to).filter(is_peer);
    let statuses = peers.filter_map(|lane| graph.status(lane, answer));
    let leaders = statuses.filter(|(_, status)| status.kind == RoleKind::Leader);
    let (context, rival) = leaders.max_by_key(|(_, status)| status.epoch)?;
    let text = format!(
        "{} answered {} without asking another host. It was {own}, and {} had become {rival}.",
        graph.actor(answer),
        graph.lanes[request.from].name,
        graph.actor(context)
    );
    (rival.epoch >= own.epoch).then_some(LikelyCause { event: answer, context, text })
}
