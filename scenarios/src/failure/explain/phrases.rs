//! Describes events, messages and faults in words.

use std::borrow::Cow;
use std::cmp::Reverse;

use super::graph::{Event, EventGraph, FaultSpan, Message, Operation, Trigger};
use super::topic::{Topic, is_alike};
use crate::run::RoleKind;
use crate::util::text::{abridge_around, plain, seconds};
use seedbed_sim::control::OutcomeKind;

/// The maximum number of characters of a message or value in a sentence.
const CONTENT_MAX: usize = 100;

impl Event {
    /// The notes that the node wrote itself. They are rare, unlike delivered items.
    pub(super) fn own_notes(&self) -> impl Iterator<Item = &String> {
        self.notes[..self.written].iter()
    }

    /// Selects up to two notes and keeps their order. Prefers notes about the topic, and then notes
    /// that the node wrote itself.
    pub(super) fn best_notes(&self, topic: &Topic) -> Vec<&String> {
        let rank = |note: &String| (!topic.is_in(note), !self.notes[..self.written].contains(note));
        let mut best: Vec<&String> = Vec::new();
        for wanted in [(false, false), (false, true), (true, false), (true, true)] {
            for note in self.notes.iter().rev().filter(|note| rank(note) == wanted) {
                let room = if wanted == (true, true) { 1 } else { 2 };
                if best.len() < room && !best.iter().any(|chosen| is_alike(chosen, note)) {
                    best.push(note);
                }
            }
        }
        let mut notes: Vec<&String> =
            self.notes.iter().filter(|note| best.contains(note)).collect();
        notes.dedup();
        notes
    }
}

impl Message {
    /// The kind without the names of enclosing protocols.
    #[must_use]
    pub fn short_kind(&self) -> &str {
        let slash = self.kind.bytes().rposition(|byte| byte == b'/');
        &self.kind[slash.map_or(0, |at| at + 1)..]
    }

    /// The message's content, without outer wrappers that only repeat the kind.
    #[must_use]
    pub fn content(&self) -> &str {
        let mut text = self.text.as_str();
        loop {
            let rest = text.trim_start_matches(char::is_alphanumeric).trim_start();
            // In `Assign(Reduce(0))`, the number means nothing without the inner name.
            let is_inner_variant = text != self.text
                && rest.strip_prefix('(').is_some_and(|fields| !fields.contains(['(', '{']))
                && !self.is_kind(text.trim_end_matches(rest));
            if is_inner_variant {
                return text;
            }
            let inner =
                rest.strip_prefix(['(', '{']).and_then(|inside| inside.strip_suffix([')', '}']));
            match inner.filter(|inner| split_items(inner).is_some()) {
                Some(inner) => text = inner.trim(),
                None => return text,
            }
        }
    }

    /// Whether a name in the message's text is that of its kind.
    fn is_kind(&self, name: &str) -> bool {
        let kind = self.short_kind().bytes().filter(|byte| *byte != b'-');
        let lower = |byte: u8| byte.to_ascii_lowercase();
        name.bytes().map(lower).eq(kind.map(lower))
    }

    /// The kind and the content, such as `vote-reply (term: 2, granted: true)`.
    pub(super) fn phrase(&self, topic: &Topic) -> String {
        let (kind, content) = (self.short_kind(), self.content());
        // All values of a `Foreign` type have the kind `message`, so their variant must stay.
        let has_envelope = content.len() > CONTENT_MAX || kind == "message";
        let inner =
            has_envelope.then(|| self.usual_values.without_envelope(&self.text, kind, CONTENT_MAX));
        let inner = inner.flatten();
        let content = excerpt(inner.as_deref().unwrap_or(content), topic);
        let (head, rest) = content.split_once([' ', ',']).unwrap_or((&content, ""));
        match if self.is_kind(head) { rest.trim_start() } else { &content } {
            "" => kind.to_owned(),
            content => [kind, " (", content, ")"].concat(),
        }
    }
}

/// Splits a text at the commas outside brackets. `None` if its brackets do not match.
fn split_items(text: &str) -> Option<Vec<&str>> {
    let (mut items, mut start, mut depth) = (Vec::new(), 0, 0_u32);
    for (at, letter) in text.char_indices() {
        match letter {
            '(' | '{' | '[' => depth += 1,
            ')' | '}' | ']' => depth = depth.checked_sub(1)?,
            ',' if depth == 0 => items.push(text[std::mem::replace(&mut start, at + 1)..at].trim()),
            _ => {}
        }
    }
    items.push(text[start..].trim());
    (depth == 0).then_some(items)
}

fn excerpt<'a>(text: &'a str, topic: &Topic) -> Cow<'a, str> {
    if text.len() <= CONTENT_MAX { text.into() } else { shorten(text, topic, CONTENT_MAX).into() }
}

/// Shortens a value to about `room` bytes by leaving out whole items. The first items stay, and so
/// do the two that mention most of the topic.
fn shorten(text: &str, topic: &Topic, room: usize) -> String {
    let room = room.max(CONTENT_MAX / 2);
    let abridge = |text, room| abridge_around(text, room, |word| topic.is_in(word));
    if text.len() <= room {
        return text.to_owned();
    }
    let Some(items) = split_items(text) else { return abridge(text, room) };
    if let [item] = items[..] {
        let open = item.find(['(', '{', '[']).filter(|_| item.ends_with([')', '}', ']']));
        let Some(open) = open else { return abridge(item, CONTENT_MAX) };
        let (head, close) = (&item[..=open], item.len() - 1);
        let inner = shorten(item[open + 1..close].trim(), topic, room.saturating_sub(open));
        return format!("{head}{inner}{}", &item[close..]);
    }
    let count = |at: &usize| topic.find(items[*at]).count_ones();
    let mut mentions: Vec<usize> = (0..items.len()).filter(|at| count(at) > 0).collect();
    mentions.sort_by_key(|at| Reverse((count(at), items[*at].len() > 12)));
    mentions.truncate(2);
    let reserved: usize = mentions.iter().map(|at| items[*at].len()).sum();
    let mut left = room - reserved.min(room * 3 / 4);
    let mut kept: Vec<String> = Vec::new();
    for (index, item) in items.iter().enumerate() {
        if mentions.contains(&index) {
            kept.push(shorten(item, topic, room * 3 / 4));
        } else if item.len() <= left || left > room / 2 {
            kept.push(shorten(item, topic, left));
            left = left.saturating_sub(item.len() + 2);
        } else if kept.last().is_none_or(|last| last != "...") {
            kept.push("...".to_owned());
            // In a long list, skip later items even if they fit. This avoids many small gaps.
            left *= usize::from(items.len() < 8);
        }
    }
    kept.join(", ")
}

impl Operation {
    /// The request and its outcome, such as `get x returns "a"`.
    #[must_use]
    pub fn phrase(&self) -> String {
        self.phrase_about(&Topic::default())
    }

    pub(super) fn phrase_about(&self, topic: &Topic) -> String {
        let request = excerpt(&self.request, topic);
        match self.outcome {
            Some(OutcomeKind::Ok) => format!("{request} returns {}", excerpt(&self.result, topic)),
            Some(OutcomeKind::Fail) => format!("{request} fails"),
            Some(OutcomeKind::Info) => format!("{request} ends with an unknown outcome"),
            None => format!("{request} is unanswered so far"),
        }
    }
}

impl EventGraph {
    /// An event in one sentence, which starts with its host.
    #[must_use]
    pub fn sentence(&self, event: usize) -> String {
        self.sentence_about(event, &Topic::default())
    }

    pub(super) fn sentence_about(&self, index: usize, topic: &Topic) -> String {
        let (event, name) = (&self.events[index], self.actor(index));
        if let Some(operation) = event.ended {
            let server = self
                .received(index)
                .map(|message| format!(" (answered by {})", self.lanes[message.from].name));
            let phrase = self.operations[operation].phrase_about(topic);
            return format!("{name}: {phrase}{}", server.unwrap_or_default());
        }
        let mut parts = vec![self.action(event, topic)];
        let status = event.status.as_ref().filter(|status| !status.name.is_empty());
        match (status, event.trigger) {
            (Some(status), Trigger::Boot | Trigger::Restart) => {
                parts[0] += &format!(" as {status}")
            }
            // A node that becomes candidate or leader usually reports that in a note.
            (Some(status), _) if status.kind != RoleKind::Follower && !event.notes.is_empty() => {}
            (Some(status), _) => parts.push(format!("becomes {status}")),
            (None, _) => {}
        }
        let notes = event.best_notes(topic).into_iter();
        parts.extend(notes.map(|note| shorten(&plain(note), topic, 2 * CONTENT_MAX)));
        parts.extend(event.stalls.iter().cloned());
        let departures =
            &self.messages[self.messages.partition_point(|message| message.sent < index)..];
        if let Some(first) =
            departures.first().filter(|message| message.sent == index && message.producer != index)
        {
            parts.push(format!("sends the waiting {}", first.short_kind()));
        }
        [name, " ", &join(&parts)].concat()
    }

    fn action(&self, event: &Event, topic: &Topic) -> String {
        let text = excerpt(&event.text, topic);
        if let Some(message) = event.received.map(|index| &self.messages[index]) {
            let quality = match message {
                Message { is_damaged: true, .. } => "a corrupted or misdirected ",
                Message { is_repeat: true, .. } => "a duplicate ",
                Message { is_late: true, .. } => "a late ",
                _ => "",
            };
            let from = &self.lanes[message.from].name;
            return ["receives ", quality, &message.phrase(topic), " from ", from].concat();
        }
        match event.trigger {
            Trigger::Boot => "boots".to_owned(),
            Trigger::Restart => "restarts".to_owned(),
            Trigger::PowerFailure => "loses power".to_owned(),
            Trigger::Reboot => "reboots its machine".to_owned(),
            Trigger::ProcessCrash => "is killed".to_owned(),
            Trigger::Stop => "stops".to_owned(),
            Trigger::Pause => "is paused".to_owned(),
            Trigger::Resume => "resumes".to_owned(),
            Trigger::Message => format!("receives {text} from itself"),
            Trigger::Timer if text.matches(' ').count() > 1 || text.contains(char::is_numeric) => {
                format!("fires a timer ({text})")
            }
            Trigger::Timer => format!("fires its {text} timer"),
            Trigger::Woken => match event.cause {
                Some(cause) if self.events[cause].lane == event.lane => "continues".to_owned(),
                Some(cause) => format!("is woken by {}", self.actor(cause)),
                None => "is woken".to_owned(),
            },
            Trigger::Durable => "completes a disk sync".to_owned(),
            Trigger::Synced => "learns that its sync has completed".to_owned(),
            Trigger::DiskError => format!("gets a disk error ({text})"),
            Trigger::Disconnect => format!("loses its connection to {text}"),
            Trigger::Connection => text.to_string(),
            Trigger::Invoke => format!("invokes {text}"),
            Trigger::Continue if self.lanes[event.lane].is_client => "sends a request".to_owned(),
            Trigger::Continue => "finishes a slow handler".to_owned(),
        }
    }

    /// A fault in the words of the scenario, and what it means. `outage` is the event of a crash.
    pub(super) fn fault_sentence(&self, fault: &FaultSpan, outage: Option<usize>) -> String {
        let meaning = outage.map(|outage| match self.events[outage].trigger {
            Trigger::PowerFailure => " (a power failure)".to_owned(),
            Trigger::ProcessCrash => " (only the process dies)".to_owned(),
            _ => format!(" ({})", self.sentence(outage)),
        });
        let end = self.describe_unplanned_end(fault).unwrap_or_default();
        format!("fault: {}{}{end}", fault.text, meaning.unwrap_or_default())
    }

    /// A heal can end a fault before the time that its text states, and `core_only` can prolong it.
    fn describe_unplanned_end(&self, fault: &FaultSpan) -> Option<String> {
        let planned_ns = fault.planned_until_ns?;
        // The text has rounded the duration.
        if planned_ns.abs_diff(fault.until_ns) <= (planned_ns - fault.from_ns) / 20 {
            None
        } else if fault.until_ns < self.end_ns {
            Some(format!(", but it ends at {}", seconds(fault.until_ns)))
        } else {
            (planned_ns < self.end_ns).then(|| ", but it lasts to the end of the run".to_owned())
        }
    }

    /// Describes messages of one sender: `sends vote (term: 2) to n2 and n3 (lost)`.
    pub(super) fn sends(&self, messages: &[usize], topic: &Topic) -> Option<String> {
        let first = &self.messages[*messages.first()?];
        let alike = messages.iter().map(|index| &self.messages[*index]);
        let receivers =
            alike.filter(|message| message.text == first.text && !message.is_copy).map(|message| {
                let name = &self.lanes[message.to].name;
                match message.fate.is_loss() {
                    true => format!("{name} ({})", message.fate.phrase()),
                    false => name.clone(),
                }
            });
        let mut receivers: Vec<String> = receivers.collect();
        receivers.dedup();
        let waits =
            first.sent != first.producer && self.events[first.sent].trigger == Trigger::Durable;
        let when = if waits { ", after a disk sync" } else { "" };
        Some(format!("sends {} to {}{when}", first.phrase(topic), join(&receivers)))
    }
}

/// Joins phrases as `a, b and c`. Long lists end with a count.
pub(super) fn join(parts: &[String]) -> String {
    match parts {
        _ if parts.len() > 6 => format!("{} and {} more", parts[..5].join(", "), parts.len() - 5),
        [most @ .., last] if !most.is_empty() => format!("{} and {last}", most.join(", ")),
        _ => parts.concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excerpt_keeps_whole_items_and_the_topic() {
        let beats: Vec<String> =
            (1..9).map(|n| format!("Beat {{ member: n{n}, count: 3 }}")).collect();
        let text = format!("Gossip(Beats {{ round: 4, all: [{}] }})", beats.join(", "));
        let message = Message { kind: "gossip/beats".to_owned(), text, ..Message::default() };
        let phrase = message.phrase(&Topic::new(&["n6".to_owned()]));
        assert!(phrase.starts_with("beats (round: 4, all: ["), "{phrase}");
        assert!(phrase.ends_with("..., {member: n6, count: 3}, ...])"), "{phrase}");
    }
}
