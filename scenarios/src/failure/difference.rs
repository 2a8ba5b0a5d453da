//! Finds the first event at which two runs of one seed differ, and shows both versions of it.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::failure::replay::first_difference;
use crate::run::{RunOptions, RunOutput, TraceLevel, TraceLine};
use crate::util::text::{abridge_difference, seconds};

/// A trace of more events would take too much memory. Runs usually differ much earlier.
const EVENTS_MAX: u64 = 200_000;
/// The maximum number of lines that show one version of an event.
const LINES_MAX: usize = 5;
/// The maximum number of characters in such a line.
const LINE_MAX: usize = 160;

/// The events of a run. A non-deterministic run cannot be repeated to look at one of them, so this
/// has the text of all.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct EventLog {
    /// The digest after each event.
    digests: Vec<u64>,
    /// The trace of each event, by its number.
    lines: BTreeMap<u64, Vec<String>>,
}

/// The first event that differs between two runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventDifference {
    /// Its number, from 1.
    pub event: u64,
    /// Its trace in each run. Empty if that run had ended.
    pub versions: [Vec<String>; 2],
}

impl EventLog {
    /// The options of a run for [`EventLog::of`].
    #[must_use]
    pub fn options() -> RunOptions {
        RunOptions {
            trace: TraceLevel::Full,
            omitted: EVENTS_MAX..u64::MAX,
            calls: true,
            ..RunOptions::default()
        }
    }

    /// The events of a traced run.
    #[must_use]
    pub fn of(output: &RunOutput) -> EventLog {
        let Some(recording) = &output.recording else { return EventLog::default() };
        let mut lines = BTreeMap::<u64, Vec<String>>::new();
        for line in &recording.lines {
            lines.entry(line.event).or_default().push(describe(line));
        }
        EventLog { digests: recording.digests.clone(), lines }
    }

    /// Compares the events of two runs.
    #[must_use]
    pub fn first_difference(&self, other: &EventLog) -> Option<EventDifference> {
        let event = first_difference(&self.digests, &other.digests)?;
        let versions = [self, other].map(|log| log.lines.get(&event).cloned().unwrap_or_default());
        Some(EventDifference { event, versions })
    }
}

/// A line such as `1.200s n1 sent vote n2: term 3`.
fn describe(line: &TraceLine) -> String {
    let words = [line.host.as_ref(), Some(&line.what), line.kind.as_ref(), line.peer.as_ref()];
    let words: Vec<&str> = words.into_iter().flatten().map(String::as_str).collect();
    let separator = if line.text.is_empty() { "" } else { ": " };
    format!("{} {}{separator}{}", seconds(line.time_ns), words.join(" "), line.text)
}

impl fmt::Display for EventDifference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "event {} is the first that differs", self.event)?;
        let [one, other] = &self.versions;
        if self.event >= EVENTS_MAX {
            return Ok(());
        }
        for (title, lines, rest) in [("in one run", one, other), ("in the other", other, one)] {
            write!(f, "\n  {title}:")?;
            if lines.is_empty() {
                write!(f, "\n    (no such event)")?;
            }
            // The first line says what the event is. Lines that both runs have say nothing else.
            let is_shown = |(at, line): &(usize, &String)| {
                *at == 0 || one == other || rest.get(*at) != Some(line)
            };
            for (at, line) in lines.iter().enumerate().filter(is_shown).take(LINES_MAX) {
                let counterpart = rest.get(at).map_or("", String::as_str);
                write!(f, "\n    {}", abridge_difference(line, counterpart, LINE_MAX))?;
            }
        }
        if one == other {
            write!(f, "\n  The difference is in a field that these lines omit, or below 1ms.")?;
        }
        Ok(())
    }
}
