//! The content of Raft's messages in words, for traces and explanations.

use std::fmt::{self, Display, Formatter};

use seedbed_common::words;
use seedbed_services::log::Command;

use super::{Append, AppendOutcome, Message, ReadId, SnapshotChunk};
use crate::log::{Entry, EntryId, Term};

/// A description lists at most this number of entries.
const LISTED_ENTRIES_MAX: usize = 4;

impl Display for Message {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.describe_with(f, Command::summary)
    }
}

impl Message {
    /// Like `Display`, for an enclosing protocol that can decode its commands.
    pub fn describe_with(
        &self,
        f: &mut Formatter<'_>,
        describe_command: fn(&Command) -> String,
    ) -> fmt::Result {
        if *self != Message::KeepAlive {
            write!(f, "term {}", self.term())?;
        }
        match *self {
            Message::PreVote { last_index, last_term, is_cut_off_from_leader, .. } => {
                write!(f, ", last {}", EntryId { index: last_index, term: last_term })?;
                write_flag(f, is_cut_off_from_leader, "cut off from the leader")
            }
            Message::PreVoteReply { granted, has_leader, .. } => {
                write_decision(f, granted)?;
                write_flag(f, has_leader, "has a leader")
            }
            Message::UnreachableVoter { host, .. } => write!(f, ", voter {host}"),
            Message::RequestVote { last_index, last_term, is_transfer, .. } => {
                write!(f, ", last {}", EntryId { index: last_index, term: last_term })?;
                write_flag(f, is_transfer, "leadership transfer")
            }
            Message::VoteReply { granted, .. } => write_decision(f, granted),
            Message::AppendEntries(ref append) => {
                write_entries(f, append, describe_command)?;
                write!(f, ", prev {}, commit {}", append.prev(), append.commit)?;
                write_round(f, append.round)
            }
            Message::AppendReply { round, outcome, .. } => {
                write!(f, ", {outcome}")?;
                write_round(f, round)
            }
            Message::InstallSnapshot(SnapshotChunk { index, offset, size, ref bytes, .. }) => {
                let end = offset.saturating_add(bytes.len() as u64);
                write!(f, ", up to index {index}, bytes {offset} to {end} of {size}")
            }
            Message::InstallReply { index, received, .. } => {
                write!(f, ", up to index {index}, {received} bytes received")
            }
            Message::TimeoutNow { .. } | Message::KeepAlive => Ok(()),
            Message::Persisted { index, .. } | Message::SnapshotSaved { index, .. } => {
                write!(f, ", up to index {index}")
            }
            Message::ReadIndex { read_id, .. } => write_read_id(f, read_id),
            Message::ReadIndexReply { read_id, read_index, .. } => {
                write_read_id(f, read_id)?;
                match read_index {
                    Some(index) => write!(f, ", read index {index}"),
                    None => f.write_str(", refused"),
                }
            }
        }
    }
}

impl Display for AppendOutcome {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self {
            AppendOutcome::Matched { index } => write!(f, "match index {index}"),
            AppendOutcome::Conflict { rejected, term: Some(term), index } => {
                write!(f, "rejects prev index {rejected}, has term {term} from index {index}")
            }
            AppendOutcome::Conflict { rejected, term: None, index } => {
                let last_index = index.saturating_sub(1);
                write!(f, "rejects prev index {rejected}, log ends at index {last_index}")
            }
        }
    }
}

/// Writes `heartbeat`, `index 2 [7]` or `index 2 to 3 [7 of term 1, no-op]`.
fn write_entries(
    f: &mut Formatter<'_>,
    append: &Append,
    describe_command: fn(&Command) -> String,
) -> fmt::Result {
    let count = append.entries.len();
    let first = append.prev_index.saturating_add(1);
    let last = append.prev_index.saturating_add(count as u64);
    match count {
        0 => return f.write_str(", heartbeat"),
        1 => write!(f, ", index {first}")?,
        _ => write!(f, ", index {first} to {last}")?,
    }
    let mut listed = Vec::new();
    for entry in append.entries.iter().take(LISTED_ENTRIES_MAX) {
        listed.push(describe_entry(entry, append.term, describe_command));
    }
    if count > LISTED_ENTRIES_MAX {
        listed.push("...".to_owned());
    }
    write!(f, " {}", words::bracketed(listed))
}

/// An entry names its term only if that differs from the term of the message.
fn describe_entry(
    entry: &Entry,
    message_term: Term,
    describe_command: fn(&Command) -> String,
) -> String {
    let content = entry.as_command().map_or_else(|| entry.payload.to_string(), describe_command);
    if entry.term == message_term { content } else { format!("{content} of term {}", entry.term) }
}

fn write_decision(f: &mut Formatter<'_>, granted: bool) -> fmt::Result {
    f.write_str(if granted { ", granted" } else { ", refused" })
}

fn write_flag(f: &mut Formatter<'_>, is_set: bool, meaning: &str) -> fmt::Result {
    if is_set { write!(f, ", {meaning}") } else { Ok(()) }
}

/// Round 0 confirms nothing, so the description omits it.
fn write_round(f: &mut Formatter<'_>, round: u64) -> fmt::Result {
    if round > 0 { write!(f, ", round {round}") } else { Ok(()) }
}

fn write_read_id(f: &mut Formatter<'_>, read_id: ReadId) -> fmt::Result {
    let incarnation = read_id >> 32;
    write!(f, ", read {}", read_id as u32)?;
    if incarnation > 1 { write!(f, " of incarnation {incarnation}") } else { Ok(()) }
}
