//! Turns an entry of the kernel's trace into a line, without its links to other lines.

use seedbed_sim::control::{TraceEntry, TraceEvent};

use super::recording::{TraceKind, TraceLine};
use crate::util::text::{count_of, shorten_durations};

/// Formats the entry's text, unless the caller already has it.
pub(super) fn line_of(entry: &TraceEntry<'_>, known_text: Option<String>) -> TraceLine {
    TraceLine {
        event: entry.event,
        time_ns: entry.time.nanos(),
        host: entry.host,
        text: known_text.unwrap_or_else(|| text_of(entry)),
        ..classify(entry.what)
    }
}

/// A line that has only the type, the kind and the peer of an event.
fn classify(event: TraceEvent<'_>) -> TraceLine {
    use TraceEvent as E;
    use TraceKind as K;
    let plain = |what| TraceLine { what, ..TraceLine::default() };
    let named = |what, kind: &str| TraceLine { kind: Some(kind.to_owned()), ..plain(what) };
    let with_peer = |peer, line| TraceLine { peer: Some(peer), ..line };
    let on_socket = |peer, ports, line| TraceLine { ports, ..with_peer(peer, line) };
    match event {
        E::Boot { .. } => plain(K::Boot),
        E::Crash { loss, is_reboot } => TraceLine {
            kind: is_reboot.then(|| "reboot".to_owned()),
            lost: (loss.operations > 0).then(|| Box::new(loss.changes.clone())),
            ..plain(K::Crash)
        },
        E::ProcessCrash { .. } => plain(K::ProcessCrash),
        E::Stopped => plain(K::Stopped),
        E::Pause => plain(K::Pause),
        E::Resume => plain(K::Resume),
        // The recorder only learns the cause of the later `sent` line from this one, and drops it.
        E::Queued { .. } => plain(K::Sent),
        E::Sent { to, kind, ports, accepts, .. } => {
            on_socket(to, ports, TraceLine { accepts, ..named(K::Sent, kind) })
        }
        E::Copied { .. } => plain(K::Copied),
        E::Corrupted { .. } => plain(K::Corrupted),
        E::Misdirected { to, .. } => with_peer(to, plain(K::Misdirected)),
        E::Handled { from, kind, .. } => with_peer(from, named(K::Handled, kind)),
        E::Dropped { from, kind, .. } => with_peer(from, named(K::Dropped, kind)),
        E::Disconnected { peer } => with_peer(peer, plain(K::Disconnected)),
        E::Connection { peer, ports } => on_socket(peer, ports, plain(K::Connection)),
        E::ConnectionCall { peer, ports } => on_socket(peer, ports, plain(K::ConnectionCall)),
        E::TimerSet { .. } => plain(K::TimerSet),
        E::TimerFired { .. } => plain(K::TimerFired),
        E::Woken { .. } => plain(K::Woken),
        E::SyncStarted { .. } => plain(K::Sync),
        E::Durable { .. } => plain(K::Durable),
        E::SyncFailed { .. } => plain(K::SyncFailed),
        E::DiskError => plain(K::DiskError),
        E::Synced => plain(K::Synced),
        E::Note => plain(K::Note),
        E::WriteFailed => plain(K::WriteFailed),
        E::Stall => plain(K::Stall),
        E::Log { level } => named(K::Log, level.name()),
        E::Milestone { name } => named(K::Milestone, name),
        E::Fault { kind } => named(K::Fault, kind),
        E::Invoke { .. } => plain(K::Invoke),
        E::Ended { outcome, .. } => named(K::Ended, outcome.name()),
        E::Delivered => plain(K::Delivered),
        E::Violation { property } => named(K::Violation, property),
    }
}

fn text_of(entry: &TraceEntry<'_>) -> String {
    let mut text = entry.text.to_string();
    // People search their own logs for the exact words.
    if !matches!(entry.what, TraceEvent::Log { .. }) {
        text = shorten_durations(text);
    }
    match details_of(entry.what) {
        None => text,
        Some(details) if text.is_empty() => details,
        Some(details) if matches!(entry.what, TraceEvent::Crash { .. }) => {
            format!("{details}: {text}")
        }
        Some(details) => [&text, " (", &details, ")"].concat(),
    }
}

/// The fields of an event that its text mentions.
fn details_of(event: TraceEvent<'_>) -> Option<String> {
    match event {
        TraceEvent::Crash { loss, .. } if loss.operations > 0 => {
            let operations = count_of(loss.operations, "disk operation");
            Some(format!("{operations}, {} lost", count_of(loss.bytes, "byte")))
        }
        TraceEvent::ProcessCrash { operations_unsynced: operations @ 1.. } => {
            Some(format!("{} in the page cache", count_of(operations, "unsynced disk operation")))
        }
        TraceEvent::Misdirected { meant, .. } => Some(format!("meant for {meant}")),
        TraceEvent::Dropped { why, .. } => Some(why.name().to_owned()),
        TraceEvent::TimerSet { at, .. } => Some(format!("for {at}")),
        _ => None,
    }
}
