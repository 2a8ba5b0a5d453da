//! Writes a run down: every line with the event that caused it, and the digest after each event.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use seedbed_sim::{Entry, NodeId, Tracer, What};

use super::recording::{Recording, TraceLevel, TraceLine};

/// The kind under which the runner reports what it found violated: `property: message`.
pub(crate) const VIOLATION: &str = "violation";

/// The lines with which something begins on a host. Most events have one.
const BEGINNINGS: [&str; 6] =
    ["boot", "handled", "disconnected", "timer-fired", "durable", "invoke"];

/// Collects a [`Recording`]. Shared, because the simulation owns its tracer.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    level: TraceLevel,
    recording: Recording,
    /// The event in which a message that is under way was sent.
    sent: BTreeMap<u32, u64>,
    /// The event in which a timer of a host was set.
    set: BTreeMap<(NodeId, u32), u64>,
    /// The host on which each event began.
    hosts: BTreeMap<u64, NodeId>,
}

/// A handle on a recorder that the simulation can own.
pub(crate) struct SharedRecorder(pub(crate) Rc<RefCell<Recorder>>);

impl Tracer for SharedRecorder {
    fn record(&mut self, entry: &Entry<'_>) {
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

    fn record(&mut self, entry: &Entry<'_>) {
        if self.level != TraceLevel::Full {
            return;
        }
        let (what, kind, peer, more) = tell(&entry.what);
        let text = entry.text.to_string();
        let mut line = TraceLine {
            event: entry.event,
            time_ns: entry.time.nanos(),
            host: entry.host.map(|host| host.to_string()),
            what: what.to_owned(),
            kind: kind.map(str::to_owned),
            peer: peer.map(|peer| peer.to_string()),
            cause: self.cause(entry),
            text: match more {
                None => text,
                Some(more) if text.is_empty() => more,
                Some(more) => format!("{text} ({more})"),
            },
        };
        // What the runner itself found: the kernel only passes it on.
        if let What::Fault { kind: VIOLATION } = entry.what
            && let Some((property, message)) = line.text.split_once(": ")
        {
            line.what = "violation".to_owned();
            line.kind = Some(property.to_owned());
            line.text = message.to_owned();
        }
        if let Some(host) = entry.host.filter(|_| BEGINNINGS.contains(&what)) {
            self.hosts.entry(entry.event).or_insert(host);
        }
        self.recording.lines.push(line);
    }

    /// Keeps the side tables of what is under way, and finds the cause of what arrives.
    fn cause(&mut self, entry: &Entry<'_>) -> Option<u64> {
        match entry.what {
            What::Sent { parcel, .. } | What::Copied { copy: parcel, .. } => {
                self.sent.insert(parcel, entry.event);
                None
            }
            What::Handled { parcel, .. } | What::Dropped { parcel, .. } => {
                self.sent.remove(&parcel)
            }
            What::TimerSet { timer, .. } => {
                self.set.insert((entry.host?, timer), entry.event);
                None
            }
            What::TimerFired { timer } => self.set.get(&(entry.host?, timer)).copied(),
            _ => None,
        }
    }

    /// The host in the middle of an event.
    pub(crate) fn host_of(&self, event: u64) -> Option<String> {
        self.hosts.get(&event).map(NodeId::to_string)
    }

    pub(crate) fn finish(&mut self) -> Recording {
        std::mem::take(&mut self.recording)
    }
}

/// What a line says beside the kernel's own text: what happened, the kind, the other end, and more.
fn tell<'a>(what: &What<'a>) -> (&'static str, Option<&'a str>, Option<NodeId>, Option<String>) {
    match *what {
        What::Boot { incarnation } => ("boot", None, None, Some(format!("life {incarnation}"))),
        What::Crash { operations_lost, bytes_lost } => {
            let lost = format!("{operations_lost} disk operations, {bytes_lost} bytes lost");
            ("crash", None, None, Some(lost))
        }
        What::Stopped => ("stopped", None, None, None),
        What::Pause => ("pause", None, None, None),
        What::Resume => ("resume", None, None, None),
        What::Sent { to, kind, fate, .. } => {
            ("sent", Some(kind), Some(to), (fate != "arrives").then(|| fate.to_owned()))
        }
        What::Copied { .. } => ("copied", None, None, None),
        What::Corrupted { .. } => ("corrupted", None, None, None),
        What::Misdirected { meant, to, .. } => {
            ("misdirected", None, Some(to), Some(format!("meant for {meant}")))
        }
        What::Handled { from, kind, .. } => ("handled", Some(kind), Some(from), None),
        What::Dropped { from, kind, why, .. } => {
            ("dropped", Some(kind), Some(from), Some(why.to_owned()))
        }
        What::Disconnected { peer } => ("disconnected", None, Some(peer), None),
        What::TimerSet { at, .. } => ("timer-set", None, None, Some(format!("for {at}"))),
        What::TimerFired { .. } => ("timer-fired", None, None, None),
        What::Durable => ("durable", None, None, None),
        What::Note => ("note", None, None, None),
        What::Milestone { name } => ("milestone", Some(name), None, None),
        What::Fault { kind } => ("fault", Some(kind), None, None),
        What::Invoke => ("invoke", None, None, None),
        What::Ended { outcome } => ("ended", Some(outcome), None, None),
        What::Delivered => ("delivered", None, None, None),
        What::Violation { property } => ("violation", Some(property), None, None),
        // The kernel may learn to say more.
        _ => ("other", None, None, None),
    }
}
