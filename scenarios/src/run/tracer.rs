//! Records the trace lines of a run with their causes, and the digest after each event.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use crate::text::{count_of, shorten_durations};
use seedbed_sim::{NodeId, TraceEntry, TraceEvent, Tracer};

use super::recording::{Recording, TraceLevel, TraceLine};

/// The line types that start an event on a host. Most events have one such line.
const BEGINNINGS: [&str; 6] =
    ["boot", "handled", "disconnected", "timer-fired", "durable", "invoke"];

/// Collects a [`Recording`]. Shared, because the simulation owns its tracer.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    level: TraceLevel,
    recording: Recording,
    /// The sending event of each message in flight.
    sent: BTreeMap<u32, u64>,
    /// The event in which a timer of a host was set.
    set: BTreeMap<(NodeId, u32), u64>,
    /// The host on which each event began.
    hosts: BTreeMap<u64, NodeId>,
}

/// A handle on a recorder that the simulation can own.
pub(crate) struct SharedRecorder(pub(crate) Rc<RefCell<Recorder>>);

impl Tracer for SharedRecorder {
    fn record(&mut self, entry: &TraceEntry<'_>) {
        self.0.borrow_mut().record(entry);
    }

    fn event_over(&mut self, event: u64, digest: u64) {
        self.0.borrow_mut().recording.digests.resize(event as usize, digest);
    }
}

impl Recorder {
    pub(crate) fn new(level: TraceLevel) -> Recorder {
        Recorder { level, ..Recorder::default() }
    }

    fn record(&mut self, entry: &TraceEntry<'_>) {
        if self.level != TraceLevel::Full {
            return;
        }
        let (what, kind, peer, more) = describe(&entry.what);
        let text = shorten_durations(&entry.text.to_string());
        let line = TraceLine {
            event: entry.event,
            time_ns: entry.time.nanos(),
            host: entry.host.map(|host| host.to_string()),
            what: what.to_owned(),
            kind: kind.map(str::to_owned),
            peer: peer.map(|peer| peer.to_string()),
            cause: self.cause(entry),
            incarnation: match entry.what {
                TraceEvent::Boot { incarnation } => Some(incarnation),
                _ => None,
            },
            is_lost: matches!(entry.what, TraceEvent::Sent { fate: "lost", .. }),
            text: match more {
                None => text,
                Some(more) if text.is_empty() => more,
                Some(more) => format!("{text} ({more})"),
            },
        };

        if let Some(host) = entry.host.filter(|_| BEGINNINGS.contains(&what)) {
            self.hosts.entry(entry.event).or_insert(host);
        }
        self.recording.lines.push(line);
    }

    /// Tracks messages in flight and pending timers, and returns the event that caused `entry`.
    fn cause(&mut self, entry: &TraceEntry<'_>) -> Option<u64> {
        match entry.what {
            TraceEvent::Sent { message_id, .. } | TraceEvent::Copied { copy: message_id, .. } => {
                self.sent.insert(message_id, entry.event);
                None
            }
            TraceEvent::Handled { message_id, .. } | TraceEvent::Dropped { message_id, .. } => {
                self.sent.remove(&message_id)
            }
            TraceEvent::TimerSet { timer, .. } => {
                self.set.insert((entry.host?, timer), entry.event);
                None
            }
            TraceEvent::TimerFired { timer } => self.set.get(&(entry.host?, timer)).copied(),
            _ => None,
        }
    }

    /// The host that handled an event.
    pub(crate) fn host_of(&self, event: u64) -> Option<String> {
        self.hosts.get(&event).map(NodeId::to_string)
    }

    pub(crate) fn finish(&mut self) -> Recording {
        std::mem::take(&mut self.recording)
    }
}

/// The type, kind, peer and extra text of a trace line.
fn describe<'a>(
    what: &TraceEvent<'a>,
) -> (&'static str, Option<&'a str>, Option<NodeId>, Option<String>) {
    match *what {
        TraceEvent::Boot { incarnation } => {
            ("boot", None, None, Some(format!("incarnation {incarnation}")))
        }
        TraceEvent::Crash { operations_lost, bytes_lost } => {
            let lost = format!(
                "{}, {} lost",
                count_of(operations_lost, "disk operation"),
                count_of(bytes_lost, "byte")
            );
            ("crash", None, None, Some(lost))
        }
        TraceEvent::Stopped => ("stopped", None, None, None),
        TraceEvent::Pause => ("pause", None, None, None),
        TraceEvent::Resume => ("resume", None, None, None),
        TraceEvent::Sent { to, kind, fate, .. } => {
            ("sent", Some(kind), Some(to), (fate != "arrives").then(|| fate.to_owned()))
        }
        TraceEvent::Copied { .. } => ("copied", None, None, None),
        TraceEvent::Corrupted { .. } => ("corrupted", None, None, None),
        TraceEvent::Misdirected { meant, to, .. } => {
            ("misdirected", None, Some(to), Some(format!("meant for {meant}")))
        }
        TraceEvent::Handled { from, kind, .. } => ("handled", Some(kind), Some(from), None),
        TraceEvent::Dropped { from, kind, why, .. } => {
            ("dropped", Some(kind), Some(from), Some(why.to_owned()))
        }
        TraceEvent::Disconnected { peer } => ("disconnected", None, Some(peer), None),
        TraceEvent::TimerSet { at, .. } => ("timer-set", None, None, Some(format!("for {at}"))),
        TraceEvent::TimerFired { .. } => ("timer-fired", None, None, None),
        TraceEvent::Durable => ("durable", None, None, None),
        TraceEvent::Note => ("note", None, None, None),
        TraceEvent::Milestone { name } => ("milestone", Some(name), None, None),
        TraceEvent::Fault { kind } => ("fault", Some(kind), None, None),
        TraceEvent::Invoke => ("invoke", None, None, None),
        TraceEvent::Ended { outcome } => ("ended", Some(outcome), None, None),
        TraceEvent::Delivered => ("delivered", None, None, None),
        TraceEvent::Violation { property } => ("violation", Some(property), None, None),
        // The enum is non-exhaustive.
        _ => ("other", None, None, None),
    }
}
