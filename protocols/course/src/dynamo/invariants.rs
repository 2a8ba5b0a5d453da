//! The invariants that only Dynamo has. `replica/invariants.rs` has those that Cassandra shares.

use std::collections::BTreeMap;
use std::fmt;

use seedbed_common::parts::causality::Dot;
use seedbed_services::kv::{KvOp, KvRet, Text};
use seedbed_sim::{
    Answer, Invariant, InvariantError, InvariantResult, NodeId, Observation, OpId, Watch, ensure,
    invariant,
};

use crate::dynamo::coordinator::Access;
use crate::dynamo::replica::{RequiredReplies, RingMessage, SentReplies};
use crate::dynamo::siblings::{Version, describe_dot};
use crate::dynamo::{Dynamo, Reconcile};

/// A replica ignores a version whose dot it has already seen. If two writes shared a dot, it would
/// acknowledge the second one and drop it.
pub(crate) fn unique_dots() -> Box<dyn Invariant<Dynamo>> {
    let mut first_versions: BTreeMap<(Text, Dot), Version> = BTreeMap::new();
    let about = "each dot names at most one write of a key";
    invariant::<Dynamo>("unique-dots", about, Watch::SENT, move |seen, _| {
        let Observation::Sent { from, message, .. } = *seen else { return Ok(()) };
        let RingMessage::ReplicaWrite { key, row, .. } = message else { return Ok(()) };
        for (dot, version) in &row.versions {
            let first =
                first_versions.entry((key.clone(), *dot)).or_insert_with(|| version.clone());
            ensure(first == version, || {
                let dot = describe_dot(dot);
                let text =
                    format!("{from} gave {version} the dot {dot} of {key}, which {first} has");
                InvariantError::new(text).hosts(&[from])
            })?;
        }
        Ok(())
    })
}

/// A step of a client's operation that needs a quorum.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum QuorumPhase {
    Read(OpId),
    Write(OpId),
}

impl fmt::Display for QuorumPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            QuorumPhase::Read(id) => write!(f, "the read of {id}"),
            QuorumPhase::Write(id) => write!(f, "the write of {id}"),
        }
    }
}

/// Section 4.5: a read needs R replies, and a write needs W. With `strict`, only home hosts count.
///
/// The invariant counts sent messages. The coordinator's state tells it only which operation a
/// request belongs to.
pub(crate) fn reply_quorum() -> Box<dyn Invariant<Dynamo>> {
    let mut replies = SentReplies::new();
    let about = "a read succeeds only after R hosts have sent replies, and a write only after W";
    let watches = Watch::SENT | Watch::REPLIED;
    invariant::<Dynamo>("reply-quorum", about, watches, move |seen, world| match *seen {
        Observation::Sent { from, to, message } => match message {
            RingMessage::ReadReply { request, .. } | RingMessage::WriteAck { request } => {
                replies.add_reply(to, *request, from);
                Ok(())
            }
            RingMessage::ReplicaRead { request, .. }
            | RingMessage::ReplicaWrite { request, .. }
                if !replies.has_request(from, *request) =>
            {
                let Some(node) = world.node(from) else { return Ok(()) };
                on_new_request(&mut replies, from, node, *request)
            }
            _ => Ok(()),
        },
        Observation::Replied { host, op, answer } => {
            let step = match answer {
                Answer::Done(KvRet::Value(_) | KvRet::Siblings(..)) => QuorumPhase::Read(op),
                Answer::Done(KvRet::Done) | Answer::DoneWithoutDedup(_) => QuorumPhase::Write(op),
                _ => return Ok(()),
            };
            let Some(node) = world.node(host) else { return Ok(()) };
            replies.check_with_limit(host, step, largest_quorum(node))
        }
        _ => Ok(()),
    })
}

fn on_new_request(
    replies: &mut SentReplies<QuorumPhase>,
    host: NodeId,
    node: &Dynamo,
    number: u64,
) -> InvariantResult {
    // A read repair has no client, and needs no quorum.
    let Some(request) = node.requests.get(&number) else { return Ok(()) };
    let Some(client) = &request.client else { return Ok(()) };
    let params = node.params();
    let (step, count) = match request.access {
        Access::Read => (QuorumPhase::Read(client.id), params.r),
        Access::Write(_) => (QuorumPhase::Write(client.id), params.w),
    };
    let reads_first = match client.op {
        KvOp::Put(..) => params.reconcile == Reconcile::Siblings,
        KvOp::Append(..) | KvOp::Delete(_) => true,
        _ => false,
    };
    if reads_first && matches!(step, QuorumPhase::Write(_)) {
        replies.check_with_limit(host, QuorumPhase::Read(client.id), largest_quorum(node))?;
    }
    let among = params.strict.then(|| node.storage.ring.homes(&request.key));
    replies.add_request(host, number, step, RequiredReplies { count: count as usize, among });
    Ok(())
}

/// A ring with fewer than R or W hosts needs the replies of all.
fn largest_quorum(node: &Dynamo) -> usize {
    node.storage.ring.owners().len().max(1)
}
