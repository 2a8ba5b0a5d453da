//! The rules of flow control. Heartbeats repair every mistake here, but at one step per interval.

use seedbed_sim::Observation::{Booted, Received, Sent};
use seedbed_sim::{Invariant, InvariantResult, NodeId, Watch, invariant};

use super::ensure_of;
use crate::invariants::slot_for;
use crate::log::{Index, Log, Term};
use crate::message::AppendOutcome::Conflict;
use crate::message::{Append, Message};
use crate::node::{Leader, Raft};
use crate::pipelining::{Flow, Progress};

/// Flow control (end of section 5.3; thesis, sections 10.2.1 and 10.2.2):
///
/// - a leader fills the window of each follower, and exceeds neither it nor `batch_max`;
/// - it commits an entry of its term as soon as a quorum has acknowledged it;
/// - without `parallel_write`, it sends only durable entries;
/// - a rejection skips the whole conflicting term, and the leader sends the next probe at once;
/// - the leader sends the next chunk of a snapshot as soon as the previous one is acknowledged.
pub(super) fn flow_control() -> Box<dyn Invariant<Raft>> {
    // The message that each host must send in its current step.
    let mut due: Vec<Option<DueMessage>> = Vec::new();
    // Whether each host had a blocked stream at its latest message. Its messages then leave late.
    let mut is_blocked: Vec<bool> = Vec::new();
    let about = "a leader sends missing entries at once, within the limits of its options";
    let watches = Watch::BOOTED | Watch::RECEIVED | Watch::SENT;
    invariant::<Raft>("flow-control", about, watches, move |seen, world| {
        match *seen {
            Booted { host, .. } => *slot_for(&mut due, host) = None,
            Received { from, to: host, message } => {
                let due = slot_for(&mut due, host);
                if let Some(missed) = due.take() {
                    return ensure_of(host, false, || missed.describe());
                }
                *slot_for(&mut is_blocked, host) = world.has_blocked_stream(host);
                let Some(node) = world.node(host) else { return Ok(()) };
                let Some(leader) = node.as_leader() else { return Ok(()) };
                check_commit(host, node, leader)?;
                let Some(progress) = leader.progress_of(from) else { return Ok(()) };
                if message.term() == node.term() && !is_blocked[host.index()] {
                    *due = DueMessage::after(message, node, leader, progress);
                }
                return check_window(host, node, leader, progress);
            }
            Sent { from: host, to, message } => {
                slot_for(&mut due, host).take_if(|due| Some(*due) == DueMessage::of(to, message));
                if let Some(node) = world.node(host).filter(|node| node.term() == message.term())
                    && !*slot_for(&mut is_blocked, host)
                {
                    return check_sent(host, node, message);
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// A message with which a leader must react to a reply.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DueMessage {
    Entries { to: NodeId, first: Index },
    Chunk { to: NodeId, offset: u64 },
}

impl DueMessage {
    fn after(reply: &Message, node: &Raft, leader: &Leader, progress: &Progress) -> Option<Self> {
        let to = progress.host;
        match (reply, &progress.flow) {
            (&Message::InstallReply { index, received, .. }, Flow::Install(install)) => {
                let is_progress = index == install.last.index && received > install.received;
                is_progress.then_some(DueMessage::Chunk { to, offset: received })
            }
            (&Message::AppendReply { outcome: Conflict { rejected, term, index }, .. }, flow) => {
                let is_awaited = match flow {
                    Flow::Probe { .. } => rejected == progress.next - 1,
                    Flow::Pipeline { .. } => true,
                    Flow::Install(_) => false,
                };
                if !is_awaited || rejected <= progress.matched {
                    return None;
                }
                let shared = term.and_then(|term| last_index_of(node.log(), term));
                let first = shared.map_or(index, |last| last + 1);
                let first = first.clamp(progress.matched + 1, rejected);
                let is_sendable = node.log().base() < first && first <= last_sendable(node, leader);
                is_sendable.then_some(DueMessage::Entries { to, first })
            }
            _ => None,
        }
    }

    fn of(to: NodeId, message: &Message) -> Option<DueMessage> {
        match message {
            Message::AppendEntries(append) if !append.entries.is_empty() => {
                Some(DueMessage::Entries { to, first: append.prev_index + 1 })
            }
            Message::InstallSnapshot(chunk) => Some(DueMessage::Chunk { to, offset: chunk.offset }),
            _ => None,
        }
    }

    fn describe(self) -> String {
        match self {
            DueMessage::Entries { to, first } => {
                format!("does not answer a rejection by {to} with the entries from index {first}")
            }
            DueMessage::Chunk { to, offset } => {
                format!("does not continue its snapshot for {to} at byte {offset}")
            }
        }
    }
}

/// A linear search, so that a mistake in the node's binary search shows.
fn last_index_of(log: &Log, term: Term) -> Option<Index> {
    (log.base()..=log.last_index()).rfind(|index| log.term_at(*index) == Some(term))
}

fn last_sendable(node: &Raft, leader: &Leader) -> Index {
    if node.params.parallel_write { node.log().last_index() } else { leader.persisted }
}

/// A repeated acknowledgement would commit the entry too, but up to a heartbeat interval later.
fn check_commit(host: NodeId, node: &Raft, leader: &Leader) -> InvariantResult {
    let last = node.log().last_index();
    // A new configuration counts only from the next acknowledgement on.
    if node.commit() == last || node.configs().latest_index() > node.commit() {
        return Ok(());
    }
    let index = node.members().quorum_value(|voter| {
        leader.progress_of(voter).map_or(leader.persisted, |progress| progress.matched)
    });
    ensure_of(
        host,
        index <= node.commit() || node.log().term_at(index) != Some(node.term()),
        || format!("has not committed index {index}, although a quorum has acknowledged it"),
    )
}

fn check_window(
    host: NodeId,
    node: &Raft,
    leader: &Leader,
    progress: &Progress,
) -> InvariantResult {
    let Progress { host: follower, matched, next, .. } = *progress;
    let Flow::Pipeline { in_flight } = &progress.flow else { return Ok(()) };
    let last_sent = in_flight.back().copied().unwrap_or(matched);
    ensure_of(host, next == last_sent + 1, || {
        format!("has sent {follower} its log up to index {last_sent}, but continues at {next}")
    })?;
    let count = in_flight.iter().filter(|last| **last > matched).count();
    let window = node.params.window as usize;
    ensure_of(host, count <= window, || {
        format!("has {count} messages in flight to {follower}, but a window of {window}")
    })?;
    ensure_of(host, count == window || last_sent >= last_sendable(node, leader), || {
        format!("withholds index {next} from {follower}, although the window has room")
    })
}

fn check_sent(host: NodeId, node: &Raft, message: &Message) -> InvariantResult {
    match *message {
        Message::AppendEntries(ref append) => check_batch(host, node, append),
        // Round 0 may mark the rejection of a deposed leader, which needs no hint.
        Message::AppendReply {
            round: 1.., outcome: Conflict { rejected, term, index }, ..
        } => {
            let log = node.log();
            let in_term = (log.base() + 1..=rejected).rev();
            let first = match log.term_at(rejected) {
                Some(_) => in_term.take_while(|earlier| log.term_at(*earlier) == term).last(),
                None => (rejected > log.last_index()).then(|| log.last_index() + 1),
            };
            ensure_of(host, first == Some(index), || {
                format!("rejects index {rejected} with the wrong hint {index}")
            })
        }
        _ => Ok(()),
    }
}

fn check_batch(host: NodeId, node: &Raft, append: &Append) -> InvariantResult {
    let Some(leader) = node.as_leader() else { return Ok(()) };
    let count = append.entries.len() as u64;
    ensure_of(host, count <= node.params.batch_max.into(), || {
        format!("sends {count} entries in one message, which exceeds `batch_max`")
    })?;
    let last = append.prev_index + count;
    ensure_of(host, count == 0 || last <= last_sendable(node, leader), || {
        format!("sends index {last} before it is durable, although `parallel_write` is off")
    })
}
