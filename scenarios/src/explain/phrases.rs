//! Describes events, messages and faults in words.

use super::graph::{Event, EventGraph, FaultSpan, Message, Operation, Trigger};
use super::topic::{Topic, words};
use crate::run::{Change, Rank};
use crate::text::{abridge, count_of, seconds};

/// The maximum number of characters of a message or value in a sentence.
const CONTENT_MAX: usize = 96;
/// The maximum number of state changes in a step.
const CHANGES_MAX: usize = 4;

impl Message {
    /// The kind without the names of enclosing protocols.
    #[must_use]
    pub fn short_kind(&self) -> &str {
        self.kind.rsplit('/').next().unwrap_or_default()
    }

    /// The content without the wrappers that only name its kind.
    #[must_use]
    pub fn content(&self) -> &str {
        let mut text = self.text.as_str();
        loop {
            let rest = text.trim_start_matches(char::is_alphanumeric).trim_start();
            let inner = rest.strip_prefix(['(', '{']).and_then(|it| it.strip_suffix([')', '}']));
            match inner.filter(|inner| is_balanced(inner)) {
                Some(inner) => text = inner.trim(),
                None => return text,
            }
        }
    }

    /// The kind and the content, such as `vote-reply (term: 2, granted: true)`.
    pub(super) fn phrase(&self, topic: &Topic) -> String {
        format!("{} ({})", self.short_kind(), excerpt(self.content(), topic))
    }
}

fn is_balanced(text: &str) -> bool {
    let depth = text.chars().try_fold(0_u32, |depth, letter| match letter {
        '(' | '{' => Some(depth + 1),
        ')' | '}' => depth.checked_sub(1),
        _ => Some(depth),
    });
    depth == Some(0)
}

/// Shortens a text, but keeps its first mention of the topic.
pub(super) fn excerpt(text: &str, topic: &Topic) -> String {
    match topic.find_in(text).filter(|at| *at > CONTENT_MAX / 3 && text.len() > CONTENT_MAX) {
        Some(at) => {
            let head: String = text.chars().take(CONTENT_MAX / 4).collect();
            format!("{head} ... {}", abridge(&text[at..], CONTENT_MAX * 3 / 4))
        }
        None => abridge(text, CONTENT_MAX),
    }
}

impl Operation {
    /// The request and its outcome, such as `Get("x") returns Value("a")`.
    #[must_use]
    pub fn phrase(&self) -> String {
        let request = abridge(&self.request, CONTENT_MAX);
        match self.outcome.as_str() {
            "ok" => format!("{request} returns {}", abridge(&self.result, CONTENT_MAX)),
            "fail" => format!("{request} fails"),
            "info" => format!("{request} ends with an unknown outcome"),
            _ => format!("{request} never ends"),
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
            let server =
                self.received(index).map(|it| format!(" from {}", self.lanes[it.from].name));
            let phrase = self.operations[operation].phrase();
            return format!("{name}: {phrase}{}", server.unwrap_or_default());
        }
        let mut parts = vec![self.action(event, topic)];
        let status = event.status.as_ref().filter(|status| !status.name.is_empty());
        match (status, event.trigger) {
            (Some(status), Trigger::Boot | Trigger::Restart) => {
                parts[0] += &format!(" as {status}")
            }
            // A node that starts to try or to lead usually says so in a note.
            (Some(status), _) if status.rank != Rank::Idle && !event.notes.is_empty() => {}
            (Some(status), _) => parts.push(format!("becomes {status}")),
            (None, _) => {}
        }
        let has_mention = event.notes.iter().any(|note| topic.is_in(note));
        let notes = event.notes.iter().filter(|note| !has_mention || topic.is_in(note));
        parts.extend(notes.take(2).map(|note| excerpt(note, topic)));
        format!("{name} {}", join(&parts))
    }

    fn action(&self, event: &Event, topic: &Topic) -> String {
        let text = excerpt(&event.text, topic);
        if let Some(message) = event.received.map(|index| &self.messages[index]) {
            let quality = match message {
                Message { is_damaged: true, .. } => "a corrupted or misdirected ",
                Message { is_copy: true, .. } => "a duplicate ",
                Message { is_late: true, .. } => "a late ",
                _ => "",
            };
            let from = &self.lanes[message.from].name;
            return format!("receives {quality}{} from {from}", message.phrase(topic));
        }
        match event.trigger {
            Trigger::Boot => "boots".to_owned(),
            Trigger::Restart => "restarts".to_owned(),
            Trigger::Crash => format!("crashes ({text})"),
            Trigger::Stop => "stops".to_owned(),
            Trigger::Pause => "is paused".to_owned(),
            Trigger::Resume => "resumes".to_owned(),
            Trigger::Message => format!("handles its own message {text}"),
            Trigger::Timer => format!("handles timer {text}"),
            Trigger::Durable => "completes a sync".to_owned(),
            Trigger::DiskError => format!("gets a disk error ({text})"),
            Trigger::Disconnect => format!("loses its connection to {text}"),
            Trigger::Invoke => format!("invokes {text}"),
            Trigger::Continue if self.lanes[event.lane].is_client => "sends a request".to_owned(),
            Trigger::Continue => "finishes a slow step".to_owned(),
        }
    }

    /// Describes messages of one sender: `sends vote (term: 2) to n2 and n3 (lost)`.
    pub(super) fn sends(&self, messages: &[usize], topic: &Topic) -> Option<String> {
        let first = &self.messages[*messages.first()?];
        let alike = messages.iter().map(|index| &self.messages[*index]);
        let receivers = alike.filter(|it| it.text == first.text && !it.is_copy).map(|message| {
            let name = &self.lanes[message.to].name;
            match message.fate.is_loss() {
                true => format!("{name} ({})", message.fate.phrase()),
                false => name.clone(),
            }
        });
        Some(format!("sends {} to {}", first.phrase(topic), join(&receivers.collect::<Vec<_>>())))
    }

    /// The lines of [`Story::faults`](super::Story::faults).
    pub(super) fn needed_faults(&self, time_ns: u64) -> Vec<String> {
        let is_earlier = |fault: &&FaultSpan| fault.from_ns <= time_ns && fault.kind != "heal";
        let faults: Vec<&FaultSpan> = self.faults.iter().filter(is_earlier).collect();
        let mut lines = Vec::new();
        for (index, fault) in faults.iter().enumerate().filter(|it| it.1.is_needed == Some(true)) {
            let same = |others: &[&FaultSpan]| {
                others.iter().filter(|it| it.source == fault.source).count()
            };
            if same(&faults[index..]) == 1 {
                let before = match same(&faults[..index]) {
                    0 => String::new(),
                    count => format!(", after {count} more from the same entry"),
                };
                lines.push(format!("{} at {}{before}", fault.text, seconds(fault.from_ns)));
            }
        }
        let count = |is_needed| faults.iter().filter(|it| it.is_needed == is_needed).count() as u64;
        if faults.is_empty() {
            lines.push("none: no fault was injected before the violation".to_owned());
        } else if lines.is_empty() && count(Some(false)) > 0 {
            lines.push("no single one: the run also fails without each tested fault".to_owned());
        }
        if count(None) > 0 {
            lines.push(format!("not tested: {}", count_of(count(None), "fault")));
        }
        lines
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

pub(super) fn mentions(change: &Change, topic: &Topic) -> bool {
    let count = |value: &Option<String>| value.as_ref().is_some_and(|value| topic.is_in(value));
    topic.is_in(&change.path) || count(&change.before) != count(&change.after)
}

/// The most telling state changes of an event, as `term 2 -> 3, voted_for n1 -> none`.
///
/// Changes that mention the topic come first. Then come fields that the violation's `title` names,
/// overwritten values, and fields near the root.
pub(super) fn changes(event: &Event, topic: &Topic, title: &str) -> Option<String> {
    let is_named = |change: &Change| {
        let mut names = words(&change.path).filter_map(|word| word.get(..4));
        names.any(|stem| words(title).any(|word| word.starts_with(stem)))
    };
    let is_time = |change: &Change| {
        let mut values = [&change.before, &change.after].into_iter().flatten();
        values
            .any(|value| value.ends_with('s') && value.starts_with(|it: char| it.is_ascii_digit()))
    };
    let mut ranked = Vec::new();
    for (index, change) in event.changes.iter().enumerate().filter(|_| !event.is_snapshot) {
        let is_overwritten = change.before.is_some() && change.after.is_some();
        let score = 8 * usize::from(mentions(change, topic))
            + 3 * usize::from(is_named(change))
            + 4 * usize::from(is_overwritten)
            + 6 * usize::from(!is_time(change));
        let depth = change.path.matches('.').count();
        if score > 6 || (score == 6 && event.status.is_none()) {
            ranked.push((32 + depth - score, index));
        }
    }
    ranked.sort_unstable();
    let shown = ranked.iter().take(CHANGES_MAX).map(|(_, index)| {
        let Change { path, before, after } = &event.changes[*index];
        let short = |value: &Option<String>| Some(abridge(value.as_ref()?, CONTENT_MAX / 2));
        match (short(before), short(after)) {
            (Some(before), Some(after)) => format!("{path} {before} \u{2192} {after}"),
            (None, after) => format!("{path} = {}", after.unwrap_or_default()),
            (Some(before), None) => format!("{path} {before} removed"),
        }
    });
    (!ranked.is_empty()).then(|| shown.collect::<Vec<String>>().join(", "))
}
