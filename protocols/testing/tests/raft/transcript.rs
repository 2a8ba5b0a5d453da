//! Records the transcript of a script, one line per event.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_raft::{Message, Raft};
use seedbed_services::log::{Command, LogRet};
use seedbed_sim::control::{MessageFate, TraceEntry, TraceEvent, Tracer};
use seedbed_sim::{
    Answer, Invariant, InvariantResult, Message as _, NodeId, Observation, OpId, View, Watch,
};

/// The lines since the last command.
pub(super) type Transcript = Rc<RefCell<Vec<String>>>;

/// The submitted requests, in order.
pub(super) type Requests = Rc<RefCell<Vec<String>>>;

/// Records messages, replies, applied entries and boots.
pub(super) struct Recorder {
    pub(super) transcript: Transcript,
    pub(super) requests: Requests,
}

impl Invariant<Raft> for Recorder {
    fn name(&self) -> &'static str {
        "transcript"
    }

    fn about(&self) -> &'static str {
        "records the transcript and never fails"
    }

    fn watches(&self) -> Watch {
        Watch::SENT | Watch::REPLIED | Watch::DELIVERED | Watch::BOOTED
    }

    fn observe(&mut self, seen: &Observation<'_, Raft>, world: &View<'_, Raft>) -> InvariantResult {
        let with_term = |host: NodeId| match world.node(host) {
            Some(node) => format!("{host}@{}", node.term()),
            None => host.to_string(),
        };
        let line = match *seen {
            Observation::Sent { from, to, message } => {
                let kind = &Message::kinds()[message.kind()];
                let receiver = if from == to { "itself".to_owned() } else { to.to_string() };
                format!("{from} -> {receiver} {kind} ({message})")
            }
            Observation::Replied { host, op, answer } => {
                format!("{} {}", with_term(host), self.describe_answer(op, answer))
            }
            Observation::Delivered { host, item } => {
                let command = item.command.as_ref().map_or("no-op".to_owned(), Command::summary);
                format!("{} applies {}: {command}", with_term(host), item.index)
            }
            Observation::Booted { host, node } => format!("{host}@{} boots", node.term()),
            _ => return Ok(()),
        };
        self.transcript.borrow_mut().push(line);
        Ok(())
    }
}

impl Recorder {
    fn describe_answer(&self, op: OpId, answer: &Answer<LogRet>) -> String {
        let request = &self.requests.borrow()[op.number as usize - 1];
        match answer {
            Answer::Done(result) => format!("answers `{request}`: {result}"),
            Answer::TryElsewhere { hint: Some(hint) } => format!("refuses `{request}`: ask {hint}"),
            Answer::TryElsewhere { hint: None } => format!("refuses `{request}`"),
            Answer::Rejected => format!("rejects `{request}`"),
            Answer::Unknown => format!("does not know the outcome of `{request}`"),
            Answer::DoneWithoutDedup(result) => {
                panic!("unexpected `Answer::DoneWithoutDedup` from a log: {result}")
            }
        }
    }
}

/// Records dropped and duplicated messages, crashes and the nodes' notes.
pub(super) struct EventRecorder(pub(super) Transcript);

impl Tracer for EventRecorder {
    fn record(&mut self, entry: &TraceEntry<'_>) {
        let mut transcript = self.0.borrow_mut();
        match (entry.what, entry.host) {
            (TraceEvent::Sent { fate, .. }, _) if fate != MessageFate::Arrives => {
                let fate = fate.name();
                let sent = transcript.last_mut().expect("the send was recorded");
                sent.push_str(&format!(" ({fate})"));
            }
            (TraceEvent::Copied { .. }, _) => {
                let sent = transcript.last_mut().expect("the send was recorded");
                sent.push_str(" (twice)");
            }
            (TraceEvent::Dropped { from, kind, .. }, Some(host)) => {
                transcript.push(format!("{host} is down, and does not get the {kind} of {from}"));
            }
            (TraceEvent::Crash { loss, .. }, Some(host)) if loss.bytes == 0 => {
                transcript.push(format!("{host} crashes"));
            }
            (TraceEvent::Crash { loss, .. }, Some(host)) => {
                transcript.push(format!("{host} crashes, and {} bytes are lost", loss.bytes));
            }
            (TraceEvent::Note, Some(host)) => transcript.push(format!("{host} {}", entry.text)),
            _ => {}
        }
    }

    fn event_over(&mut self, _: u64, _: u64) {}
}
