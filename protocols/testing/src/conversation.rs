//! Runs a short script, and writes down what the hosts say to each other.

use std::collections::BTreeSet;
use std::path::Path;

use seedbed_interface::AnyProtocol;
use seedbed_interface::units::Nanos;
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::{Expect, load_text};
use seedbed_scenarios::run::{
    MessageFate, OutcomeKind, RunOptions, RunRecord, TraceKind, TraceLevel, TraceLine, Verdict,
};
use snapbox::data::Inline;
use snapbox::{IntoData, assert_data_eq};

use crate::wording::debug_output;

/// The kinds of a client's messages. A transcript shows the client's operations instead.
const CLIENT_KINDS: [&str; 2] = ["client-request", "client-reply"];

/// A scenario whose run a test compares with a transcript.
///
/// The transcript has one line for each message, note, delivered item, operation, fault, crash and
/// restart, with its time in milliseconds. The last line is the verdict. A message appears when it
/// leaves its host, after any sync that it waits for.
#[derive(Debug)]
pub struct Conversation {
    registry: Registry,
    scenario: String,
    seed: u64,
    hidden_kinds: Vec<String>,
    /// `None` shows all kinds that are not hidden.
    shown_kinds: Option<Vec<String>>,
    hidden_notes: Vec<String>,
    since: Nanos,
    until: Option<Nanos>,
}

/// A line of the transcript. One line lists all receivers of equal messages.
struct Remark {
    time_ns: u64,
    speaker: String,
    receivers: Vec<String>,
    text: String,
}

impl Conversation {
    /// `scenario` is the text of a scenario file, without `format_version` and `name`.
    pub fn new(protocols: Vec<&'static dyn AnyProtocol>, scenario: &str) -> Conversation {
        let header = r#"{ "format_version": 2, "name": "conversation","#;
        Conversation {
            registry: protocols.into_iter().collect(),
            scenario: scenario.replacen('{', header, 1),
            seed: 0,
            hidden_kinds: Vec::new(),
            shown_kinds: None,
            hidden_notes: Vec::new(),
            since: Nanos(0),
            until: None,
        }
    }

    /// Runs this seed, in place of seed 0.
    pub fn seed(self, seed: u64) -> Conversation {
        Conversation { seed, ..self }
    }

    /// Leaves out these kinds of messages. `raft/` stands for all kinds with that prefix.
    pub fn hide(self, kinds: &[&str]) -> Conversation {
        Conversation { hidden_kinds: owned(kinds), ..self }
    }

    /// Leaves out all other kinds of messages.
    pub fn only(self, kinds: &[&str]) -> Conversation {
        Conversation { shown_kinds: Some(owned(kinds)), ..self }
    }

    /// Leaves out the notes and delivered items that contain one of these texts.
    pub fn hide_notes(self, texts: &[&str]) -> Conversation {
        Conversation { hidden_notes: owned(texts), ..self }
    }

    /// Leaves out the lines before a time such as `1s`.
    pub fn since(self, time: &str) -> Conversation {
        Conversation { since: parse_time(time), ..self }
    }

    /// Leaves out the lines after a time. The run goes on, and the verdict covers all of it.
    pub fn until(self, time: &str) -> Conversation {
        Conversation { until: Some(parse_time(time)), ..self }
    }

    /// Runs the scenario, and compares its transcript with `str![[r#"..."#]]`.
    /// `SNAPSHOTS=overwrite cargo test` writes the actual transcript there.
    ///
    /// # Panics
    /// If the transcripts differ, if the scenario is invalid, if the verdict is not the one that
    /// the scenario expects, or if the trace has `Debug` output.
    #[track_caller]
    pub fn assert_transcript(&self, expected: Inline) {
        assert_data_eq!(self.transcript(), expected.raw());
    }

    fn transcript(&self) -> String {
        let catalog = self.registry.catalog();
        let loaded = load_text(Path::new("conversation.json"), &self.scenario, &[], &catalog);
        let scenario = loaded.unwrap_or_else(|errors| panic!("{errors}")).scenario;
        let plan = &self.registry.plans(&scenario).expect("valid options")[0];
        let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
        let output = plan.run(self.seed, &options);
        let lines = output.recording.expect("a trace").lines;

        let mut transcript = String::new();
        for remark in self.remarks(&lines) {
            transcript += &remark.line();
        }
        transcript += &verdict_line(&output.record);

        let is_as_expected = match &scenario.expect {
            Expect::Pass => output.record.verdict == Verdict::Pass,
            Expect::Violation(expected) => output.record.shows(expected),
        };
        assert!(is_as_expected, "the scenario expects another verdict:\n{transcript}");
        let examples = debug_output(&lines);
        assert!(examples.is_empty(), "the trace has `Debug` output:\n{}", examples.join("\n"));
        transcript
    }

    fn remarks(&self, lines: &[TraceLine]) -> Vec<Remark> {
        let mut remarks: Vec<Remark> = Vec::new();
        let mut invoked = BTreeSet::new();
        for line in lines {
            // An operation first appears when it is invoked. The step `submit` invokes nothing, so
            // its operation first appears at a host.
            let is_new_operation = line.operation.as_ref().is_some_and(|id| invoked.insert(id));
            let is_late = self.until.is_some_and(|until| line.time_ns > until.0);
            if line.time_ns < self.since.0 || is_late {
                continue;
            }
            let is_submission = is_new_operation && line.what == TraceKind::Handled;
            let remark = if is_submission { Some(submission(line)) } else { self.remark(line) };
            let Some(remark) = remark else { continue };
            match remarks.last_mut() {
                Some(last) if last.is_same_message(&remark) => {
                    last.receivers.extend(remark.receivers)
                }
                _ => remarks.push(remark),
            }
        }
        remarks
    }

    fn remark(&self, line: &TraceLine) -> Option<Remark> {
        let kind = line.kind.as_deref().unwrap_or_default();
        let peer = name_of(line.peer);
        let is_note_shown = !self.hidden_notes.iter().any(|text| line.text.contains(text));
        let mut speaker = name_of(line.host);
        let mut receivers = Vec::new();
        let text = match line.what {
            TraceKind::Sent if self.shows(kind) => {
                receivers.push(match line.fate {
                    Some(fate @ (MessageFate::Lost | MessageFate::Cut)) => {
                        format!("{peer} ({})", fate.name())
                    }
                    _ => peer,
                });
                message_text(kind, &line.text)
            }
            // A message to the host itself does not pass the network, so it has no line `sent`.
            TraceKind::Handled if line.peer == line.host && self.shows(kind) => {
                receivers.push(peer);
                message_text(kind, &line.text)
            }
            TraceKind::Dropped if self.shows(kind) => format!("misses the {kind} of {peer}"),
            TraceKind::Note if is_note_shown => line.text.clone(),
            TraceKind::Delivered if is_note_shown => format!("reports {}", line.text),
            TraceKind::Invoke | TraceKind::Ended => {
                speaker = name_of(line.operation);
                match line.outcome() {
                    Some(OutcomeKind::Ok) => format!("returns {}", line.text),
                    Some(OutcomeKind::Fail) => "fails".to_owned(),
                    Some(OutcomeKind::Info) => "ends with an unknown outcome".to_owned(),
                    None => format!("asks: {}", line.text),
                }
            }
            TraceKind::Fault => {
                speaker = "fault:".to_owned();
                line.text.clone()
            }
            TraceKind::Crash => "crashes".to_owned(),
            TraceKind::ProcessCrash => "has a process crash".to_owned(),
            TraceKind::Stopped => "stops".to_owned(),
            TraceKind::Boot if line.incarnation != Some(1) => "restarts".to_owned(),
            _ => return None,
        };
        Some(Remark { time_ns: line.time_ns, speaker, receivers, text })
    }

    fn shows(&self, kind: &str) -> bool {
        let is_in = |names: &[String]| {
            names.iter().any(|name| kind == name || (name.ends_with('/') && kind.starts_with(name)))
        };
        !CLIENT_KINDS.contains(&kind)
            && !is_in(&self.hidden_kinds)
            && self.shown_kinds.as_deref().is_none_or(is_in)
    }
}

impl Remark {
    fn is_same_message(&self, other: &Remark) -> bool {
        let are_messages = !self.receivers.is_empty() && !other.receivers.is_empty();
        are_messages
            && self.time_ns == other.time_ns
            && self.speaker == other.speaker
            && self.text == other.text
    }

    fn line(&self) -> String {
        let Remark { time_ns, speaker, receivers, text } = self;
        let millis = time_ns / 1_000_000;
        if receivers.is_empty() {
            format!("{millis:>5} {speaker} {text}\n")
        } else {
            format!("{millis:>5} {speaker} -> {}: {text}\n", receivers.join(", "))
        }
    }
}

fn submission(line: &TraceLine) -> Remark {
    let (id, op) = line.text.split_once(' ').unwrap_or_default();
    let text = format!("submits to {}: {op}", name_of(line.host));
    Remark { time_ns: line.time_ns, speaker: id.to_owned(), receivers: Vec::new(), text }
}

fn name_of(id: Option<impl ToString>) -> String {
    id.map(|id| id.to_string()).unwrap_or_default()
}

fn message_text(kind: &str, content: &str) -> String {
    if content.is_empty() { kind.to_owned() } else { format!("{kind} ({content})") }
}

fn verdict_line(record: &RunRecord) -> String {
    let message = record.message.as_deref().and_then(|text| text.lines().next());
    let message = message.unwrap_or_default();
    match (record.verdict, &record.property) {
        (Verdict::Pass, _) => "pass".to_owned(),
        (Verdict::Fail, Some(property)) => {
            let cause = message.strip_prefix(&format!("{property}: ")).unwrap_or(message);
            format!("{property} is violated: {cause}")
        }
        (verdict, _) => format!("{verdict:?}: {message}"),
    }
}

fn owned(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

fn parse_time(text: &str) -> Nanos {
    serde_json::from_value(text.into()).expect("a time with its unit, such as `150ms`")
}
