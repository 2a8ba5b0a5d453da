//! Records the transcript of a script, one line per event.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_common::services::log::{Command, LogRet};
use seedbed_raft::{
    Append, AppendOutcome, Entry as LogEntry, Message, Payload, Raft, SnapshotChunk,
};
use seedbed_sim::{
    Answer, Invariant, InvariantResult, NodeId, Observation, OpId, TraceEntry, TraceEvent, Tracer,
    View, Watch,
};

/// The lines since the last command.
pub(super) type Transcript = Rc<RefCell<Vec<String>>>;

/// The submitted requests, in order.
pub(super) type Requests = Rc<RefCell<Vec<String>>>;

/// Records messages, replies, applied entries and boots.
pub(super) struct Recorder {
    pub(super) told: Transcript,
    pub(super) asked: Requests,
}

impl Invariant<Raft> for Recorder {
    fn name(&self) -> &'static str {
        "teller"
    }

    fn about(&self) -> &'static str {
        "records the transcript and never fails"
    }

    fn watches(&self) -> Watch {
        Watch::SENT | Watch::REPLIED | Watch::DELIVERED | Watch::BOOTED
    }

    fn observe(&mut self, seen: &Observation<'_, Raft>, world: &View<'_, Raft>) -> InvariantResult {
        let named = |host: NodeId| match world.node(host) {
            Some(node) => format!("{host}@{}", node.term()),
            None => host.to_string(),
        };
        let line = match seen {
            Observation::Sent { from, to, message } if from == to => {
                format!("{from}@{} notes {}", message.term(), words(message))
            }
            Observation::Sent { from, to, message } => {
                format!("{from}@{} -> {to} {}", message.term(), words(message))
            }
            Observation::Replied { host, op, answer } => {
                format!("{} {}", named(*host), self.answer(*op, answer))
            }
            Observation::Delivered { host, item } => {
                let what = text_of(item.command.as_ref());
                format!("{} applies {}: {what}", named(*host), item.index)
            }
            Observation::Booted { host, node } => format!("{host}@{} boots", node.term()),
            _ => return Ok(()),
        };
        self.told.borrow_mut().push(line);
        Ok(())
    }
}

impl Recorder {
    fn answer(&self, op: OpId, answer: &Answer<LogRet>) -> String {
        let asked = &self.asked.borrow()[op.number as usize - 1];
        match answer {
            Answer::Done(LogRet::Index(index)) => format!("answers `{asked}`: it is at {index}"),
            Answer::Done(LogRet::Log(log)) => {
                let log: Vec<String> = log.iter().map(|it| text_of(it.as_ref())).collect();
                format!("answers `{asked}`: [{}]", log.join(" "))
            }
            Answer::Done(LogRet::Done) => format!("answers `{asked}`: done"),
            Answer::TryElsewhere { hint: Some(hint) } => format!("refuses `{asked}`: ask {hint}"),
            Answer::TryElsewhere { hint: None } => format!("refuses `{asked}`"),
            Answer::Rejected => format!("rejects `{asked}`"),
            Answer::Unknown => format!("does not know the outcome of `{asked}`"),
            Answer::DoneWithoutDedup(ret) => {
                panic!("unexpected `Answer::DoneWithoutDedup` from a log: {ret:?}")
            }
        }
    }
}

/// Records dropped and duplicated messages, crashes and the nodes' notes.
pub(super) struct EventRecorder(pub(super) Transcript);

impl Tracer for EventRecorder {
    fn record(&mut self, entry: &TraceEntry<'_>) {
        let mut told = self.0.borrow_mut();
        match (entry.what, entry.host) {
            (TraceEvent::Sent { fate, .. }, _) if fate != "arrives" => {
                let sent = told.last_mut().expect("the send was recorded");
                sent.push_str(&format!(" ({fate})"));
            }
            (TraceEvent::Copied { .. }, _) => {
                let sent = told.last_mut().expect("the send was recorded");
                sent.push_str(" (twice)");
            }
            (TraceEvent::Dropped { from, kind, .. }, Some(host)) => {
                let kind = kind.trim_end_matches("-entries");
                told.push(format!("{host} is down, and does not get the {kind} of {from}"));
            }
            (TraceEvent::Crash { bytes_lost: 0, .. }, Some(host)) => {
                told.push(format!("{host} crashes"))
            }
            (TraceEvent::Crash { bytes_lost, .. }, Some(host)) => {
                told.push(format!("{host} crashes, and {bytes_lost} bytes are lost"));
            }
            (TraceEvent::Note, Some(host)) => told.push(format!("{host} {}", entry.text)),
            _ => {}
        }
    }

    fn event_over(&mut self, _: u64, _: u64) {}
}

/// Formats a command as `7`, `no-op`, or `a*900` for a text of 900 letters.
fn text_of(command: Option<&Command>) -> String {
    match command {
        None => "no-op".to_owned(),
        Some(Command::Text(text)) => format!("{}*{}", &text[..1], text.len()),
        Some(command) => command.to_string(),
    }
}

/// Formats entries as `7@1 members@2`. `with_members` also lists the members.
pub(super) fn entries(entries: &[LogEntry], with_members: bool) -> String {
    let one = |entry: &LogEntry| {
        let what = match &entry.payload {
            Payload::Noop => "no-op".to_owned(),
            Payload::Command(command) => text_of(Some(command)),
            Payload::Members(members) if with_members => format!("members({members})"),
            Payload::Members(_) => "members".to_owned(),
        };
        format!("{what}@{}", entry.term)
    };
    entries.iter().map(one).collect::<Vec<_>>().join(" ")
}

fn words(message: &Message) -> String {
    let decided = |granted: bool| if granted { "granted" } else { "refused" };
    match message {
        Message::PreVote { last_index, last_term, .. } => {
            format!("pre-vote last={last_index}@{last_term}")
        }
        Message::UnreachableVoter { host, .. } => format!("unreachable-voter {host}"),
        Message::PreVoteReply { granted, .. } => format!("pre-vote-reply {}", decided(*granted)),
        Message::Vote { last_index, last_term, handover, .. } => {
            let why = if *handover { " handover" } else { "" };
            format!("vote last={last_index}@{last_term}{why}")
        }
        Message::VoteReply { granted, .. } => format!("vote-reply {}", decided(*granted)),
        Message::AppendEntries(Append { prev_index, prev_term, commit, entries: new, .. }) => {
            let what = if new.is_empty() { "heartbeat".to_owned() } else { entries(new, true) };
            format!("append prev={prev_index}@{prev_term} commit={commit} [{what}]")
        }
        Message::AppendReply { outcome, .. } => match outcome {
            AppendOutcome::Matched { index } => format!("append-reply matched={index}"),
            AppendOutcome::Conflict { rejected, term: Some(term), index } => {
                format!("append-reply rejected={rejected} conflict={index}@{term}")
            }
            AppendOutcome::Conflict { rejected, term: None, index } => {
                format!("append-reply rejected={rejected} log-ends-before={index}")
            }
        },
        Message::InstallSnapshot(SnapshotChunk { index, offset, size, bytes, .. }) => {
            let end = offset + bytes.len() as u64;
            format!("install-snapshot index={index} bytes={offset}..{end} of {size}")
        }
        Message::InstallReply { index, received, .. } => {
            format!("install-reply index={index} received={received}")
        }
        Message::TimeoutNow { .. } => "timeout-now".to_owned(),
        Message::Persisted { index, .. } => format!("persisted={index}"),
        Message::SnapshotSaved { index, .. } => format!("snapshot-saved={index}"),
        Message::ReadIndex { serial, .. } => format!("read-index {}", serial & 0xffff_ffff),
        Message::ReadIndexReply { serial, commit, .. } => {
            let commit = commit.map_or("unknown".to_owned(), |commit| commit.to_string());
            format!("read-index-reply {} commit={commit}", serial & 0xffff_ffff)
        }
    }
}
