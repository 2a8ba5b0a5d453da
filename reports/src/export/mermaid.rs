//! A sequence diagram. Its arrows are horizontal, so each message is drawn where it arrives.

use seedbed_scenarios::failure::explain::{EventGraph, Explanation, Fate, Message, Trigger};
use seedbed_scenarios::util::text::{abridge, count_of, seconds};
use textwrap::{WordSeparator, WordSplitter, WrapAlgorithm};

use super::event_name;

/// The maximum number of arrows and notes.
const ROWS_MAX: usize = 100;
/// The maximum size of all rows. Mermaid's `maxTextSize` is 50,000; participants need the rest.
const BYTES_MAX: usize = 40_000;
/// The maximum number of characters in a text.
const TEXT_MAX: usize = 300;
/// A line of this many characters fits a note across two lanes.
const LINE_MAX: usize = 32;

/// An arrow or a note.
struct SequenceRow {
    /// The lanes that the row touches. Empty for a note across all lanes, whose `text` is not yet
    /// wrapped in Mermaid syntax.
    lanes: Vec<usize>,
    text: String,
}

/// Exports the explanation's steps, messages and faults. Without an explanation, exports the start
/// of the run.
#[must_use]
pub fn mermaid(graph: &EventGraph, explanation: Option<&Explanation>) -> String {
    let mut rows = rows(graph, explanation);
    if let Some(explanation) = explanation {
        rows.push(banner(&format!(
            "VIOLATION at {}: {}",
            seconds(explanation.time_ns),
            explanation.title
        )));
        // If the explanation is too long, drop its earliest rows.
        rows.reverse();
        truncate(&mut rows, "earlier row");
        rows.reverse();
    } else {
        truncate(&mut rows, "later row");
    }
    let is_used = |lane: &usize| rows.iter().any(|row| row.lanes.contains(lane));
    let lanes = (0..graph.lanes.len()).filter(is_used);
    // A name may be a keyword of Mermaid, or have a `-`. So the rows use ids.
    let ids: Vec<String> = lanes.clone().map(|lane| graph.id_of(lane)).collect();
    let all = match &ids[..] {
        [first, .., last] => format!("{first},{last}"),
        [only] => only.to_owned(),
        [] => "cluster".to_owned(),
    };
    let mut text = "sequenceDiagram\n".to_owned();
    for (id, name) in ids.iter().zip(lanes.map(|lane| &graph.lanes[lane].name)) {
        let alias = if id == name { String::new() } else { format!(" as {name}") };
        text += &format!("  participant {id}{alias}\n");
    }
    for row in rows {
        let start = if row.lanes.is_empty() { format!("Note over {all}: ") } else { String::new() };
        text += &format!("  {start}{}\n", row.text);
    }
    text
}

fn rows(graph: &EventGraph, explanation: Option<&Explanation>) -> Vec<SequenceRow> {
    let mut rows = Vec::new();
    let is_told = |message: &usize| {
        explanation.is_none_or(|explanation| explanation.messages.contains(message))
    };
    let told = (0..graph.messages.len()).filter(is_told).map(|index| &graph.messages[index]);
    let mut unhandled = told.filter(|message| message.handled.is_none()).peekable();
    // An explanation has the faults that matter among its steps.
    let mut faults = graph.faults.iter().filter(|_| explanation.is_none()).peekable();
    let mut add_faults = |rows: &mut Vec<SequenceRow>, until_ns: u64| {
        while let Some(fault) = faults.next_if(|fault| fault.from_ns <= until_ns) {
            rows.push(banner(&format!("Fault at {}: {}", seconds(fault.from_ns), fault.text)));
        }
    };
    for (index, event) in graph.events.iter().enumerate() {
        add_faults(&mut rows, event.time_ns);
        rows.extend(
            event.received.filter(is_told).map(|received| arrow(graph, &graph.messages[received])),
        );
        let timed = |lane, text: &str, time_ns| {
            note(graph, lane, &format!("{text} ({})", seconds(time_ns)))
        };
        if let Some(explanation) = explanation {
            for (number, step) in
                (1..).zip(&explanation.steps).filter(|(_, step)| step.event == index)
            {
                rows.push(timed(step.lane, &format!("{number}. {}", step.text), step.time_ns));
            }
        } else if let Some(status) = &event.status {
            rows.push(timed(event.lane, &status.to_string(), event.time_ns));
        } else if event.trigger.takes_host_down() || event.trigger == Trigger::Restart {
            rows.push(timed(event.lane, event_name(graph, event), event.time_ns));
        }
        while let Some(message) = unhandled.next_if(|next| next.sent <= index) {
            rows.push(arrow(graph, message));
        }
    }
    add_faults(&mut rows, graph.end_ns);
    rows
}

/// Keeps the first rows that fit, and counts the others in a note.
fn truncate(rows: &mut Vec<SequenceRow>, noun: &str) {
    let mut bytes = 0;
    let fitting = rows.iter().take(ROWS_MAX).take_while(|row| {
        bytes += row.text.len();
        bytes <= BYTES_MAX
    });
    let kept = fitting.count();
    let omitted = rows.drain(kept..).len();
    if omitted > 0 {
        rows.push(banner(&format!("{} omitted", count_of(omitted as u64, noun))));
    }
}

fn arrow(graph: &EventGraph, message: &Message) -> SequenceRow {
    let late = format!("sent at {}", seconds(graph.events[message.sent].time_ns));
    let remarks = [
        (true, if graph.follows_logs { message.text.as_str() } else { &message.kind }),
        (message.is_repeat, "duplicate"),
        (message.is_damaged, "damaged"),
        (message.is_late, &late),
        (message.fate != Fate::Delivered, message.fate.phrase()),
    ];
    let label: Vec<&str> =
        remarks.iter().filter(|remark| remark.0).map(|remark| remark.1).collect();
    let shape = match message.fate {
        Fate::Delivered => "->>",
        Fate::InFlight => "--)",
        Fate::Lost | Fate::Cut | Fate::HostDown | Fate::Dropped => "--x",
    };
    let (from, to) = (graph.id_of(message.from), graph.id_of(message.to));
    let text = format!("{from}{shape}{to}: {}", wrap(&label.join(", ")));
    SequenceRow { lanes: vec![message.from, message.to], text }
}

fn note(graph: &EventGraph, lane: usize, text: &str) -> SequenceRow {
    let text = format!("Note over {}: {}", graph.id_of(lane), wrap(text));
    SequenceRow { lanes: vec![lane], text }
}

fn banner(text: &str) -> SequenceRow {
    SequenceRow { lanes: Vec::new(), text: wrap(text) }
}

/// Shortens a text, breaks it into lines, and escapes everything that Mermaid could interpret.
fn wrap(text: &str) -> String {
    let text = abridge(text, TEXT_MAX);
    let text = text.split_whitespace().collect::<Vec<&str>>().join(" ");
    let options = textwrap::Options::new(LINE_MAX)
        .break_words(false)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation)
        .wrap_algorithm(WrapAlgorithm::FirstFit);
    let lines: Vec<String> =
        textwrap::wrap(&text, options).iter().map(|line| escape(line)).collect();
    lines.join("<br/>")
}

fn escape(line: &str) -> String {
    let mut escaped = String::new();
    for letter in line.chars().filter(|letter| !letter.is_control()) {
        if letter.is_ascii_alphanumeric() || " .,:'\"()[]{}|/+-_".contains(letter) {
            escaped.push(letter);
        } else {
            escaped += &format!("#{};", u32::from(letter));
        }
    }
    escaped
}
