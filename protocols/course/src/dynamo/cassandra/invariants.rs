//! The invariant of coordinators: each step has the replies that its level needs.

use std::fmt;

use seedbed_services::kv::{Consistency, KvRet, Text};
use seedbed_sim::Observation::{Replied, Sent};
use seedbed_sim::{Answer, Invariant, InvariantResult, NodeId, OpId, Watch, invariant};

use super::Cassandra;
use super::CassandraMessage::{
    Accepted, Commit, Committed, DigestReply, Prepare, Promise, Propose, Ring,
};
use super::node::Quorum;
use super::proposer::{Origin, Phase, SerialOperation};
use super::write::WaitingClient;
use crate::dynamo::replica::RingMessage::{ReadReply, ReplicaRead, ReplicaWrite, WriteAck};
use crate::dynamo::replica::{RequiredReplies, SentReplies};
use crate::paxos::Ballot;

/// A step that needs a quorum.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum QuorumStep {
    Prepare(Ballot, Text),
    Read(Ballot, Text),
    Propose(Ballot, Text),
    /// The step after which a client gets its result.
    Last(OpId),
}

impl fmt::Display for QuorumStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            QuorumStep::Prepare(ballot, key) => write!(f, "phase 1 for {key} in ballot {ballot}"),
            QuorumStep::Read(ballot, key) => write!(f, "the read of {key} in ballot {ballot}"),
            QuorumStep::Propose(ballot, key) => write!(f, "phase 2 for {key} in ballot {ballot}"),
            QuorumStep::Last(id) => write!(f, "{id}"),
        }
    }
}

/// The invariant counts sent messages. The coordinator's state tells it only the purpose, the level
/// and the replicas of a request.
pub(super) fn reply_quorum() -> Box<dyn Invariant<Cassandra>> {
    let mut replies = SentReplies::new();
    let about = "an operation or a Paxos phase succeeds only with the replies that its level needs";
    let watches = Watch::SENT | Watch::REPLIED;
    invariant::<Cassandra>("reply-quorum", about, watches, move |seen, world| {
        // `read-all` has no consistency level.
        if let Replied { host, op, answer } = *seen
            && let Answer::Done(result) | Answer::DoneWithoutDedup(result) = answer
            && !matches!(result, KvRet::All(_))
        {
            return replies.check(host, QuorumStep::Last(op));
        }
        let Sent { from, to, message } = *seen else { return Ok(()) };
        // Any coordinator may repeat a commit, but the acceptors replied to the ballot's owner.
        if let Commit { key, proposal, .. } = message {
            replies
                .check(proposal.ballot.host, QuorumStep::Propose(proposal.ballot, key.clone()))?;
        }
        match *message {
            Ring(ReadReply { request, .. } | WriteAck { request })
            | DigestReply { request, .. }
            | Promise { request, .. }
            | Accepted { request }
            | Committed { request } => replies.add_reply(to, request, from),
            Ring(ReplicaRead { request, .. } | ReplicaWrite { request, .. })
            | Prepare { request, .. }
            | Propose { request, .. }
            | Commit { request, .. } => {
                if !replies.has_request(from, request)
                    && let Some(node) = world.node(from)
                {
                    on_new_request(&mut replies, from, node, request)?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}

fn on_new_request(
    replies: &mut SentReplies<QuorumStep>,
    host: NodeId,
    node: &Cassandra,
    request: u64,
) -> InvariantResult {
    if let Some(read) = node.reads.get(&request) {
        replies.add_request(
            host,
            request,
            QuorumStep::Last(read.client.id),
            required(&read.quorum),
        );
    } else if let Some(write) = node.writes.get(&request)
        && let Some(WaitingClient::Writer { id }) = write.client
    {
        replies.add_request(host, request, QuorumStep::Last(id), required(&write.quorum));
    } else if let Some(operation) = node.serial_operations.get(&request) {
        if let Some(previous) = previous_step(operation) {
            replies.check(host, previous)?;
        }
        if let Some(step) = current_step(operation) {
            replies.add_request(host, request, step, required(&operation.quorum));
        }
    }
    Ok(())
}

/// The step of the same ballot that the current phase relies on.
fn previous_step(operation: &SerialOperation) -> Option<QuorumStep> {
    let key = operation.quorum.key.clone();
    match operation.phase {
        Phase::Reading { .. } | Phase::Proposing { origin: Origin::EarlierOperation, .. } => {
            Some(QuorumStep::Prepare(operation.ballot, key))
        }
        Phase::Proposing { .. } => Some(QuorumStep::Read(operation.ballot, key)),
        Phase::BackingOff | Phase::Preparing { .. } | Phase::Committing { .. } => None,
    }
}

/// The step of the current phase, unless no later step relies on it.
fn current_step(operation: &SerialOperation) -> Option<QuorumStep> {
    let key = operation.quorum.key.clone();
    let last = QuorumStep::Last(operation.client.id);
    match &operation.phase {
        Phase::Preparing { .. } => Some(QuorumStep::Prepare(operation.ballot, key)),
        Phase::Reading { .. } => Some(QuorumStep::Read(operation.ballot, key)),
        // An empty update needs no commit.
        Phase::Proposing { update, .. } if update.is_empty() => Some(last),
        Phase::Proposing { .. } => Some(QuorumStep::Propose(operation.ballot, key)),
        Phase::Committing { origin: Origin::ThisClient { .. } } => Some(last),
        Phase::Committing { origin: Origin::EarlierOperation } | Phase::BackingOff => None,
    }
}

/// This repeats the rule of `find_quorum`, so that a mistake in `Quorum::needed` shows.
fn required(quorum: &Quorum) -> RequiredReplies {
    let replicas = quorum.replicas.len();
    let count = match quorum.level {
        Consistency::One => 1,
        Consistency::Quorum | Consistency::LocalQuorum | Consistency::Serial => replicas / 2 + 1,
        Consistency::All => replicas,
    };
    RequiredReplies { count, among: Some(quorum.replicas.clone()) }
}
