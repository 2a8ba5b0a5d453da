//! The invariants that only Dynamo has. `replica/invariants.rs` has those that Cassandra shares.

use std::collections::BTreeMap;
use std::fmt;

use seedbed_common::parts::causality::Dot;
use seedbed_common::parts::host_map::HostMap;
use seedbed_services::kv::{KvOp, KvRet, Text};
use seedbed_sim::{
    Answer, Invariant, InvariantError, InvariantResult, NodeId, Observation, OpId, VecSet, Watch,
    ensure, invariant, violation,
};

use crate::coordinator::{Access, QuorumRequest};
use crate::replica::{RequiredReplies, RingMessage, SentReplies};
use crate::siblings::{Version, describe_dot};
use crate::{Dynamo, Reconcile, Siblings};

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
enum Step {
    Read(OpId),
    Write(OpId),
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Read(id) => write!(f, "the read of {id}"),
            Step::Write(id) => write!(f, "the write of {id}"),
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
                Answer::Done(KvRet::Value(_) | KvRet::Siblings(..)) => Step::Read(op),
                Answer::Done(KvRet::Done) | Answer::DoneWithoutDedup(_) => Step::Write(op),
                _ => return Ok(()),
            };
            let Some(node) = world.node(host) else { return Ok(()) };
            replies.check_with_limit(host, step, largest_quorum(node))
        }
        _ => Ok(()),
    })
}

fn on_new_request(
    replies: &mut SentReplies<Step>,
    host: NodeId,
    node: &Dynamo,
    number: u64,
) -> InvariantResult {
    // A read repair has no client, and needs no quorum.
    let Some(request) = node.requests.get(&number) else { return Ok(()) };
    let Some(client) = &request.client else { return Ok(()) };
    let params = node.params();
    let (step, count) = match request.access {
        Access::Read => (Step::Read(client.id), params.r),
        Access::Write(_) => (Step::Write(client.id), params.w),
    };
    let reads_first = match client.op {
        KvOp::Put(..) => params.reconcile == Reconcile::Siblings,
        KvOp::Append(..) | KvOp::Delete(_) => true,
        _ => false,
    };
    if reads_first && matches!(step, Step::Write(_)) {
        replies.check_with_limit(host, Step::Read(client.id), largest_quorum(node))?;
    }
    let among = params.strict.then(|| node.storage.ring.homes(&request.key));
    replies.add_request(host, number, step, RequiredReplies { count: count as usize, among });
    Ok(())
}

/// A ring with fewer than R or W hosts needs the replies of all.
fn largest_quorum(node: &Dynamo) -> usize {
    node.storage.ring.owners().len().max(1)
}

/// Sections 4.5, 4.6 and 5: `reply-quorum` shows that a coordinator waits for enough replies. It
/// must also not wait for more, and must use stand-ins, hints and read repair. Otherwise a fault
/// costs availability or copies, which anti-entropy and retries hide after the heal.
pub(crate) fn coordinator_rule() -> Box<dyn Invariant<Dynamo>> {
    let mut hosts: HostMap<Coordination> = HostMap::default();
    let about = "a coordinator needs only its quorum, avoids silent hosts and repairs stale ones";
    let watches = Watch::RECEIVED | Watch::HANDLED | Watch::SENT | Watch::CRASHED;
    invariant::<Dynamo>("coordinator-rule", about, watches, move |seen, world| {
        let host = match *seen {
            Observation::Received { to: host, .. }
            | Observation::Handled { host, .. }
            | Observation::Sent { from: host, .. } => host,
            Observation::Crashed { host } => {
                hosts.remove(host);
                return Ok(());
            }
            _ => return Ok(()),
        };
        let Some(node) = world.node(host) else { return Ok(()) };
        let coordination = hosts.get_or_insert_with(host, Coordination::default);
        let problem = match *seen {
            Observation::Received { from, message, .. } => {
                coordination.on_received(node, from, message);
                None
            }
            Observation::Sent { to, message, .. } => coordination.check_sent(node, to, message),
            _ => coordination.check_step(host, node),
        };
        let Some(problem) = problem else { return Ok(()) };
        violation(InvariantError::new(format!("{host} {problem}")).hosts(&[host]))
    })
}

/// The requests of one incarnation of a host. Each check returns the problem that it finds.
#[derive(Default)]
struct Coordination {
    /// Each request number with each host that it awaited after the last step.
    awaited: VecSet<(u64, NodeId)>,
    /// The highest request number after the last step.
    last_request: u64,
    /// The request that the current message answers.
    answered: Option<u64>,
    owed_repairs: Vec<OwedRepair>,
}

struct OwedRepair {
    home: NodeId,
    key: Text,
    /// The highest request number after the step that must send the repair. `None` in that step.
    last_request: Option<u64>,
}

impl Coordination {
    fn on_received(&mut self, node: &Dynamo, from: NodeId, message: &RingMessage<Siblings>) {
        let (RingMessage::ReadReply { request: number, .. }
        | RingMessage::WriteAck { request: number }) = message
        else {
            return;
        };
        if !self.awaited.remove(&(*number, from)) {
            return;
        }
        self.answered = Some(*number);

        // The last reply to a read reveals the stale home hosts.
        let RingMessage::ReadReply { row, .. } = message else { return };
        let QuorumRequest { key, waiting, replies, .. } = &node.requests[number];
        if waiting.len() > 1 {
            return;
        }
        let earlier = replies.iter().map(|(host, reply)| (*host, reply.home, &reply.row));
        let rows: Vec<_> = earlier.chain([(from, waiting[&from], row)]).collect();
        let mut merged = Siblings::default();
        for (_, _, row) in &rows {
            merged.merge(row, node.params());
        }
        for (host, home, row) in rows {
            if host == home && *row != merged {
                self.owed_repairs.push(OwedRepair { home, key: key.clone(), last_request: None });
            }
        }
    }

    fn check_step(&mut self, host: NodeId, node: &Dynamo) -> Option<String> {
        let mut awaited = VecSet::new();
        for (number, request) in &node.requests {
            awaited.extend(request.waiting.keys().map(|replica| (*number, *replica)));
        }
        let earlier = std::mem::replace(&mut self.awaited, awaited);
        let known = std::mem::replace(&mut self.last_request, node.storage.last_request);
        for repair in &mut self.owed_repairs {
            repair.last_request.get_or_insert(self.last_request);
        }

        // Without a reply, only a timeout ends a wait.
        for &(_, replica) in earlier.difference(&self.awaited) {
            if replica != host && node.storage.is_up(replica) {
                return Some(format!("considers {replica} up, although it has timed out"));
            }
        }
        if let Some(request) = self.answered.take().and_then(|number| node.requests.get(&number))
            && let Some(client) = &request.client
        {
            let params = node.params();
            let quorum = if let Access::Read = request.access { params.r } else { params.w };
            if request.replies.len() >= largest_quorum(node).min(quorum as usize) {
                return Some(format!("has a quorum for {}, but still waits", client.id));
            }
        }
        node.requests.range(known + 1..).find_map(|(_, request)| check_new_request(node, request))
    }

    fn check_sent(
        &mut self,
        node: &Dynamo,
        to: NodeId,
        message: &RingMessage<Siblings>,
    ) -> Option<String> {
        let (RingMessage::ReplicaRead { request: number, key }
        | RingMessage::ReplicaWrite { request: number, key, .. }) = message
        else {
            return None;
        };
        // The messages to one host leave in order, so a later request proves an omission.
        let is_overtaken = |repair: &&OwedRepair| {
            repair.home == to && repair.last_request.is_some_and(|last| last < *number)
        };
        if let Some(repair) = self.owed_repairs.iter().find(is_overtaken) {
            return Some(format!("has read a stale {} from {to}, but sent no repair", repair.key));
        }
        let RingMessage::ReplicaWrite { hint, .. } = message else { return None };
        let Some(request) = node.requests.get(number) else {
            self.owed_repairs.retain(|repair| repair.home != to || repair.key != *key);
            return None;
        };
        let home = *request.waiting.get(&to)?;
        let expected = (home != to).then_some(home);
        (*hint != expected).then(|| format!("sends {to} the copy for {home} with the wrong hint"))
    }
}

fn check_new_request(node: &Dynamo, request: &QuorumRequest) -> Option<String> {
    let params = node.params();
    let client = request.client.as_ref()?;
    // Section 6: such a write needs no context, so it must succeed without a read quorum.
    if let (KvOp::Put(..), Access::Read) = (&client.op, &request.access)
        && params.reconcile == Reconcile::LastWriteWins
    {
        return Some(format!("reads for {}, although the last write wins", client.id));
    }
    if params.strict {
        return None;
    }
    // Section 4.6: the first N healthy hosts get the request.
    let storage = &node.storage;
    let avoidable = request.waiting.keys().find(|host| !storage.is_up(**host))?;
    let is_spare = |host: &&NodeId| storage.is_up(**host) && !request.waiting.contains_key(*host);
    let spare = storage.ring.owners().iter().find(is_spare)?;
    Some(format!("asks {avoidable}, which seems down, although {spare} could stand in"))
}
