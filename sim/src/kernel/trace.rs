//! The event trace of a run. Tracing costs nothing when it is off. Sweeps keep only digests and
//! counters, and a failing seed is rerun with a tracer.

use std::any::Any;
use std::fmt::{self, Display, Write};

use serde::{Deserialize, Serialize};

use crate::disk::CrashLoss;
use crate::node::logs::LogLevel;
use crate::util::id::{NodeId, OpId};
use crate::util::time::SimTime;

/// Receives everything that happens, in order.
pub trait Tracer {
    /// Records one entry.
    fn record(&mut self, entry: &TraceEntry<'_>);

    /// Called after each event with the run's current digest.
    fn event_over(&mut self, event: u64, digest: u64);

    /// Called after each event, with a function that returns the node of a running host.
    fn inspect<'a>(&mut self, _node_of: &dyn Fn(NodeId) -> Option<&'a dyn Any>) {}

    /// Called when a node cancels the timer with this index. A cancellation has no entry.
    fn timer_cancelled(&mut self, _host: NodeId, _timer: u32, _now: SimTime) {}

    /// Called whenever a milestone begins to hold or is reported, if the tracer wants texts. The
    /// entries have only its first time, and its first time after the heal.
    fn milestone_occurs(&mut self, _name: &'static str, _about: &'static str, _now: SimTime) {}

    /// If false, the kernel skips notes and log lines. It also leaves the texts of messages and
    /// operations empty.
    fn wants_text(&self) -> bool {
        true
    }
}

/// One entry of a trace.
pub struct TraceEntry<'a> {
    /// The event number, starting at 1. It is 0 before the first event.
    pub event: u64,
    /// The simulated time.
    pub time: SimTime,
    /// The host, or `None` for entries about the whole simulation.
    pub host: Option<NodeId>,
    /// The kind of entry and its data.
    pub what: TraceEvent<'a>,
    /// The details as text, formatted on demand.
    pub text: &'a dyn Display,
}

impl std::fmt::Debug for TraceEntry<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {} {:?}: {}", self.event, self.time, self.what, self.text)
    }
}

/// The kind of a trace entry. A `message_id` identifies a message while it is in flight, and is
/// reused afterwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceEvent<'a> {
    /// A host booted or restarted.
    Boot {
        /// The number of boots so far, starting at 1.
        incarnation: u32,
    },
    /// A host lost power, or rebooted its machine. The text names the first lost operations.
    Crash {
        /// The unsynced disk operations that are lost.
        loss: &'a CrashLoss,
        /// Whether the node called `ctx.reboot()`.
        is_reboot: bool,
    },
    /// The process of a host crashed. Its machine keeps running.
    ProcessCrash {
        /// The number of disk operations that are only in the page cache.
        operations_unsynced: u64,
    },
    /// A host stopped gracefully, after sending its outputs and syncing its writes.
    Stopped,
    /// A host was paused.
    Pause,
    /// A host resumed.
    Resume,
    /// A message stays on its host, because it waits for a sync or is addressed to that host.
    Queued {
        /// The message's id.
        message_id: u32,
    },
    /// A message left its host.
    Sent {
        /// The receiver.
        to: NodeId,
        /// The name of the message's kind.
        kind: &'a str,
        /// The message's id.
        message_id: u32,
        /// The network's decision.
        fate: MessageFate,
        /// For a reply: whether it accepts its request.
        accepts: Option<bool>,
        /// The operation of a client request or reply.
        operation: Option<OpId>,
        /// For a TCP socket: the port of this host, and that of the peer.
        ports: Option<[u16; 2]>,
    },
    /// The network made a copy of a message.
    Copied {
        /// The id of the original.
        message_id: u32,
        /// The id of the copy.
        copy: u32,
    },
    /// Bits of a message flipped on its way.
    Corrupted {
        /// The message's id.
        message_id: u32,
    },
    /// A message went to the wrong host.
    Misdirected {
        /// The message's id.
        message_id: u32,
        /// The intended receiver.
        meant: NodeId,
        /// The actual receiver.
        to: NodeId,
    },
    /// A message was handled.
    Handled {
        /// The sender.
        from: NodeId,
        /// The name of the message's kind.
        kind: &'a str,
        /// The message's id.
        message_id: u32,
        /// The operation of a client request or reply.
        operation: Option<OpId>,
    },
    /// A message was dropped in transit or on arrival.
    Dropped {
        /// The sender.
        from: NodeId,
        /// The name of the message's kind.
        kind: &'a str,
        /// The message's id.
        message_id: u32,
        /// The reason.
        why: MessageFate,
    },
    /// A host was notified of a broken stream.
    Disconnected {
        /// The other end of the stream.
        peer: NodeId,
    },
    /// A node handled an event of a connection, other than a message. The entry's text describes
    /// it: `is connected to n2:80`.
    Connection {
        /// The host at the other end.
        peer: NodeId,
        /// For a TCP socket: the port of this host, and that of the peer.
        ports: Option<[u16; 2]>,
    },
    /// A node opened, shut down, closed or aborted a connection. The entry's text describes the
    /// call: `closes its connection to n2:80`.
    ConnectionCall {
        /// The host at the other end.
        peer: NodeId,
        /// For a TCP socket: the port of this host, and that of the peer.
        ports: Option<[u16; 2]>,
    },
    /// A timer was set.
    TimerSet {
        /// The timer's index on its host.
        timer: u32,
        /// When it is due.
        at: SimTime,
    },
    /// The host was woken without a message, usually by another host.
    Woken {
        /// The number of the event that woke it.
        by: u64,
    },
    /// A timer fired.
    TimerFired {
        /// The timer's index on its host.
        timer: u32,
    },
    /// A sync started.
    SyncStarted {
        /// The sync's number on its disk.
        sync: u64,
    },
    /// A sync completed, so earlier writes are durable.
    Durable {
        /// The sync's number on its disk.
        sync: u64,
    },
    /// A sync failed. The entry's text has the error.
    SyncFailed {
        /// The sync's number on its disk.
        sync: u64,
    },
    /// A node was notified of a failed sync.
    DiskError,
    /// A node was notified that a sync has succeeded.
    Synced,
    /// A node called `ctx.note`.
    Note,
    /// The disk refused a write, because it is full or has failed. The text is the error.
    WriteFailed,
    /// A runtime stalled a thread of its program.
    Stall,
    /// A node wrote a log line.
    Log {
        /// The severity.
        level: LogLevel,
    },
    /// A milestone was reached.
    Milestone {
        /// The milestone's name.
        name: &'a str,
    },
    /// A fault began, changed or ended.
    Fault {
        /// The fault's kind.
        kind: &'a str,
    },
    /// An operation began.
    Invoke {
        /// The operation's id.
        operation: OpId,
    },
    /// An operation ended.
    Ended {
        /// The operation's id.
        operation: OpId,
        /// How it ended.
        outcome: OutcomeKind,
    },
    /// An item was delivered upward.
    Delivered,
    /// A property does not hold.
    Violation {
        /// The property's name.
        property: &'a str,
    },
}

/// The network's decision about a sent message, or the reason why a message was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MessageFate {
    /// The message is in flight.
    Arrives,
    /// It waits until its link is unclogged.
    Clogged,
    /// It waits for a link with limited bandwidth.
    Queued,
    /// It enters a connection.
    Streams,
    /// The network lost it, or its connection broke.
    Lost,
    /// A partition blocked it.
    Cut,
    /// The receiver is down, or crashed before it handled the message.
    HostDown,
    /// The link's queue or the receiver's inbox is full.
    QueueDropped,
    /// The receiver rejects a corrupted or misdirected message.
    Undecodable,
}

impl MessageFate {
    /// The name in a trace file.
    pub fn name(self) -> &'static str {
        match self {
            MessageFate::Arrives => "arrives",
            MessageFate::Clogged => "clogged",
            MessageFate::Queued => "queued",
            MessageFate::Streams => "streams",
            MessageFate::Lost => "lost",
            MessageFate::Cut => "cut",
            MessageFate::HostDown => "host_down",
            MessageFate::QueueDropped => "queue_dropped",
            MessageFate::Undecodable => "undecodable",
        }
    }
}

/// An [`Outcome`](crate::Outcome) without its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OutcomeKind {
    /// The operation took effect.
    Ok,
    /// It did not take effect.
    Fail,
    /// It may have taken effect.
    Info,
}

impl OutcomeKind {
    /// The name in a trace file.
    pub fn name(self) -> &'static str {
        match self {
            OutcomeKind::Ok => "ok",
            OutcomeKind::Fail => "fail",
            OutcomeKind::Info => "info",
        }
    }
}

/// The maximum length of an entry's text. A reply may contain a whole log, and a trace may have
/// thousands of replies.
const TEXT_BYTES_MAX: usize = 4096;
/// Most texts fit into this many bytes.
const TEXT_BYTES_USUAL: usize = 256;

/// Formats the text of an entry, truncated to [`TEXT_BYTES_MAX`].
pub(crate) fn format_truncated(details: fmt::Arguments<'_>) -> String {
    let mut text = TruncatingWriter(String::with_capacity(TEXT_BYTES_USUAL));
    // An error only signals truncation.
    let _ = text.write_fmt(details);
    text.0
}

struct TruncatingWriter(String);

impl Write for TruncatingWriter {
    fn write_str(&mut self, more: &str) -> fmt::Result {
        let room = TEXT_BYTES_MAX.saturating_sub(self.0.len());
        if more.len() <= room {
            self.0.push_str(more);
            return Ok(());
        }
        let end = (0..=room).rev().find(|end| more.is_char_boundary(*end)).unwrap_or_default();
        self.0.push_str(&more[..end]);
        self.0.push_str(" ...");
        Err(fmt::Error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_details_are_cut() {
        assert_eq!(format_truncated(format_args!("{:?}", ["a", "b"])), r#"["a", "b"]"#);
        let long = vec!["\u{20ac}"; 10_000];
        let text = format_truncated(format_args!("{long:?}"));
        assert!(text.starts_with("[\"\u{20ac}\", ") && text.ends_with(" ..."), "{text}");
        assert!(text.len() <= TEXT_BYTES_MAX + 4);
    }
}
