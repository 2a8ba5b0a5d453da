//! The logs of all hosts on one time line, with the faults and the traffic among them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use seedbed_sim::LogLevel;

use super::Explanation;
use super::graph::{Event, EventGraph, Fate, FaultSpan, Trigger};
use crate::format::{FaultKind, Symptom};
use crate::util::text::seconds;

/// The origin of a line in the merged log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum LineKind {
    /// A program wrote it.
    Output,
    /// The same, with the level `debug` or `trace`.
    Detail,
    /// A host starts, stops, or changes in another way.
    Note,
    /// A fault starts or ends.
    Fault,
    /// A datagram, a write to a TCP connection, or the end of a wait for its reply.
    Traffic,
    /// The run fails.
    Violation,
}

/// One line of the merged log.
#[derive(Clone, Debug)]
pub struct MergedLine<'a> {
    /// The time.
    pub time_ns: u64,
    /// Its origin.
    pub kind: LineKind,
    /// The event, unless the line belongs to no host.
    pub event: Option<usize>,
    /// For traffic: the message.
    pub message: Option<usize>,
    /// The text, without the host.
    pub text: Cow<'a, str>,
}

impl MergedLine<'_> {
    /// The host, or else a word in its place.
    #[must_use]
    pub fn source<'g>(&self, graph: &'g EventGraph) -> &'g str {
        match self.event {
            Some(event) => graph.actor(event),
            None if self.kind == LineKind::Fault => "FAULT",
            None => "seedbed",
        }
    }
}

/// Describes an event that takes its host away or brings it back.
pub(super) fn outage_phrase(event: &Event) -> Option<String> {
    let phrase = match event.trigger {
        Trigger::PowerFailure => match event.describe_losses() {
            Some(losses) => return Some(format!("loses power; {losses}")),
            None => "loses power",
        },
        Trigger::ProcessCrash => "is killed",
        Trigger::Reboot => "reboots",
        Trigger::Stop => "stops",
        Trigger::Restart => "restarts",
        Trigger::Pause => "is paused",
        Trigger::Resume => "resumes",
        _ => return None,
    };
    Some(phrase.to_owned())
}

impl EventGraph {
    /// The lines of all hosts in order of time. With an explanation, they include its violation.
    #[must_use]
    pub fn merged_log<'a>(&'a self, explanation: Option<&Explanation>) -> Vec<MergedLine<'a>> {
        // The sort is stable, so a fault precedes its effects.
        let mut lines = self.fault_lines();
        let mut add = |kind, event: usize, message, text: Cow<'a, str>| {
            let time_ns = self.events[event].time_ns;
            lines.push(MergedLine { time_ns, kind, event: Some(event), message, text });
        };
        for (index, event) in self.events.iter().enumerate() {
            // The notes on a program, such as that on its exit, follow from its output.
            let (after, before): (Vec<_>, Vec<_>) =
                event.own_notes().cloned().partition(|_| self.follows_logs);
            for note in outage_phrase(event).into_iter().chain(before) {
                add(LineKind::Note, index, None, note.into());
            }
            for entry in &event.log {
                // The lines of external programs all have this level, and state their own.
                let text = match entry.level == LogLevel::Info.name() {
                    true => Cow::from(&entry.text),
                    false => format!("{}: {}", entry.level, entry.text).into(),
                };
                let kind = if entry.is_detail() { LineKind::Detail } else { LineKind::Output };
                add(kind, index, None, text);
            }
            for note in after {
                add(LineKind::Note, index, None, note.into());
            }
        }
        for (index, message) in self.messages.iter().enumerate() {
            let receiver = &self.lanes[message.to].name;
            let route = match message.ports {
                Some([own, peer]) => format!(":{own} -> {receiver}:{peer}"),
                None if self.follows_logs => format!("datagram -> {receiver}"),
                None => continue,
            };
            let fate = if message.fate == Fate::Delivered { "" } else { " (never received)" };
            let text = format!("{route}: {}{fate}", message.text);
            add(LineKind::Traffic, message.sent, Some(index), text.into());
        }
        for exchange in self.exchanges() {
            if let Some((event, text)) = exchange.abandonment(self) {
                let text = format!("{text} without a reply");
                add(LineKind::Traffic, event, Some(exchange.requests[0]), text.into());
            }
        }

        if let Some(omission) = &self.omission {
            let text = format!("the lines until {} are omitted", seconds(omission.until_ns));
            lines.push(global_line(omission.from_ns, LineKind::Note, text));
        }
        if let Some(explanation) = explanation.filter(|explanation| !explanation.is_outline) {
            let line =
                global_line(explanation.time_ns, LineKind::Violation, explanation.title.clone());
            lines.push(MergedLine { event: explanation.violation, ..line });
        }
        lines.sort_by_key(|line| line.time_ns);
        lines
    }

    fn fault_lines(&self) -> Vec<MergedLine<'_>> {
        let mut lines = Vec::new();
        for fault in &self.faults {
            lines.push(global_line(fault.from_ns, LineKind::Fault, self.describe_fault(fault)));
            // A host reports its own return.
            let is_outage = matches!(fault.kind, FaultKind::Crash | FaultKind::Pause);
            if !is_outage && (fault.from_ns + 1..self.end_ns).contains(&fault.until_ns) {
                lines.push(global_line(
                    fault.until_ns,
                    LineKind::Fault,
                    format!("end of {}", fault.text),
                ));
            }
        }
        lines
    }

    /// Each fault with its time and its meaning, without heals.
    #[must_use]
    pub fn describe_faults(&self) -> Vec<String> {
        let faults = self.faults.iter().filter(|fault| fault.symptom() != Symptom::None);
        faults
            .map(|fault| format!("{:>8}  {}", seconds(fault.from_ns), self.describe_fault(fault)))
            .collect()
    }

    /// Adds the meaning of a fault, if its name is not enough.
    fn describe_fault(&self, fault: &FaultSpan) -> String {
        let meaning = match fault.kind {
            FaultKind::Crash => match self.outage_of(fault) {
                Some(Trigger::PowerFailure) => "a power failure, which can lose unsynced writes",
                Some(Trigger::ProcessCrash) => "as by kill -9; written files stay",
                _ => return fault.text.clone(),
            },
            FaultKind::Pause => "all its processes freeze",
            FaultKind::Partition | FaultKind::PartialPartition if fault.is_one_way => {
                "packets in this direction are dropped"
            }
            FaultKind::Partition | FaultKind::PartialPartition => {
                "packets between the sides are dropped"
            }
            FaultKind::Clog | FaultKind::SwizzleClog => "packets wait, and arrive later",
            _ => return fault.text.clone(),
        };
        format!("{}: {meaning}", fault.text)
    }

    fn outage_of(&self, fault: &FaultSpan) -> Option<Trigger> {
        let start = self.events.partition_point(|event| event.time_ns < fault.from_ns);
        let during =
            self.events[start..].iter().take_while(|event| event.time_ns <= fault.until_ns);
        let own = during.filter(|event| fault.lanes.contains(&event.lane));
        own.map(|event| event.trigger).find(|trigger| trigger.takes_host_down())
    }

    /// The last lines without traffic and details. A talkative host must not displace the others.
    #[must_use]
    pub fn log_tail(&self, lines_per_host: usize, lines_max: usize) -> Vec<MergedLine<'_>> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        let mut tail = Vec::new();
        for line in self.merged_log(None).into_iter().rev() {
            let count = counts.entry(line.source(self)).or_default();
            let is_wanted = !matches!(line.kind, LineKind::Traffic | LineKind::Detail)
                && !line.text.trim().is_empty();
            if is_wanted && *count < lines_per_host && tail.len() < lines_max {
                *count += 1;
                tail.push(line);
            }
        }
        tail.reverse();
        tail
    }

    /// Aligns lines in columns. A `|` precedes a program's own words, and a `*` those of seedbed.
    #[must_use]
    pub fn format_log(&self, lines: &[MergedLine<'_>]) -> Vec<String> {
        let width = lines.iter().map(|line| line.source(self).len()).max().unwrap_or(0);
        let format = |line: &MergedLine<'_>| {
            let sign =
                if matches!(line.kind, LineKind::Output | LineKind::Detail) { '|' } else { '*' };
            format!(
                "{:>8}  {:width$} {sign} {}",
                seconds(line.time_ns),
                line.source(self),
                line.text
            )
        };
        lines.iter().map(format).collect()
    }
}

fn global_line(time_ns: u64, kind: LineKind, text: String) -> MergedLine<'static> {
    MergedLine { time_ns, kind, event: None, message: None, text: text.into() }
}
