//! The invariants that the store adds to Raft's.
//!
//! They compare the hosts with each other, and with a reference state machine. The reference
//! applies each entry once, when the first host commits it. It keeps every reply, because each host
//! has its own `session_timeout`.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use seedbed_common::parts::host_map::HostMap;
use seedbed_services::kv::{KvRet, Text};
use seedbed_sim::{
    Answer, Invariant, InvariantError, InvariantResult, NodeId, Observation, OpId, VecSet, Watch,
    codec, ensure, invariant, lift, violation,
};

use crate::machine::{Machine, Request};
use crate::node::{Kv, RAFT};
use seedbed_raft::invariants::{self as raft, LEADER_ELECTED};
use seedbed_raft::{Index, Raft};

/// The session timeout of the reference, in nanoseconds.
const NO_EXPIRY: u64 = u64::MAX;

/// A host rarely applies more requests at once, so an older one has not caused a mismatch.
const BATCH_MAX: usize = 16;

/// A check reads a host's whole state. A large one is therefore checked only after one step or
/// entry for each this many keys and clients, which keeps their cost constant.
const ITEMS_PER_STEP: u64 = 64;

/// All invariants. Raft's come first because they detect problems earlier.
pub(crate) fn all() -> Vec<Box<dyn Invariant<Kv>>> {
    let reference = Rc::new(RefCell::new(Reference::new()));
    let lifted = raft::all().into_iter().map(|invariant| lift(invariant, RAFT, Kv::raft));
    let mut all: Vec<_> = lifted.collect();
    all.push(state_from_log(reference.clone()).given(LEADER_ELECTED));
    all.push(answer_truth(reference).given(LEADER_ELECTED));
    all
}

type SharedReference = Rc<RefCell<Reference>>;

/// The result of applying the committed log.
#[derive(Default)]
struct Reference {
    machine: Machine,
    /// The clients of all requests so far.
    clients: VecSet<NodeId>,
    /// The result of [`Reference::outline`] after each entry, from index 0 on. Never empty.
    outlines: Vec<u64>,
    /// The request of each entry, from index 1 on.
    requests: Vec<Option<Request>>,
    /// The digest of the answer to each operation.
    answers: BTreeMap<OpId, u64>,
}

impl Reference {
    fn new() -> Self {
        Reference { outlines: vec![0], ..Reference::default() }
    }

    /// Applies the committed entries of `server` that the reference has not applied yet.
    #[inline(always)]
    fn catch_up(&mut self, server: &Kv) {
        if self.machine.applied() < server.raft().commit() {
            self.apply_committed(server.raft());
        }
    }

    fn apply_committed(&mut self, raft: &Raft) {
        while self.machine.applied() < raft.commit() {
            let index = self.machine.applied() + 1;
            let Some(entry) = raft.log().get(index) else { return };
            let request = entry.as_command().and_then(Request::from_command);
            let before = self.outline_of_parts(request.as_ref());
            let is_executed = self.machine.apply(index, request.as_ref(), NO_EXPIRY);
            if is_executed
                && let Some(Request { id, .. }) = request
                && let Some(answer) = self.machine.sessions().cached_reply(id)
            {
                self.clients.insert(id.client);
                self.answers.insert(id, codec::digest_of(answer));
            }
            let rest = self.outlines[index as usize - 1].wrapping_sub(before);
            self.outlines.push(rest.wrapping_add(self.outline_of_parts(request.as_ref())));
            self.requests.push(request);
        }
    }

    /// The least number of steps and entries between two checks of one host.
    fn stride(&self) -> u64 {
        let items = self.machine.keys.iter().len() + self.clients.len();
        (items as u64 / ITEMS_PER_STEP).max(1)
    }

    /// The latest operation that `machine` has executed for each client.
    fn latest_ids(&self, machine: &Machine) -> impl Iterator<Item = OpId> {
        let latest = |&client| Some(OpId { client, number: machine.sessions().latest(client)? });
        self.clients.iter().filter_map(latest)
    }

    /// A digest of the state that never expires: the keys, and each client's latest operation. It
    /// is a sum, so that an entry can replace the parts that it changes.
    fn outline(&self, machine: &Machine) -> u64 {
        let keys = machine.keys.iter().map(|entry| codec::digest_of(&entry));
        let ids = self.latest_ids(machine).map(|id| codec::digest_of(&id));
        keys.chain(ids).fold(0, u64::wrapping_add)
    }

    /// The share of the reference's outline that `request` may change.
    fn outline_of_parts(&self, request: Option<&Request>) -> u64 {
        let Some(Request { id: OpId { client, .. }, op, .. }) = request else { return 0 };
        let latest = self.machine.sessions().latest(*client);
        let mut sum =
            latest.map_or(0, |number| codec::digest_of(&OpId { client: *client, number }));
        let mut keys = op.changes();
        keys.sort_unstable();
        keys.dedup();
        for key in keys {
            if let Some(held) = self.machine.keys.get(key) {
                sum = sum.wrapping_add(codec::digest_of(&(key, held)));
            }
        }
        sum
    }

    /// Whether `machine` is the result of the log up to its applied index, except for expired
    /// replies.
    fn explains(&self, machine: &Machine) -> bool {
        // Usually this host is the first to apply the entry, and no reply has expired.
        if *machine == self.machine {
            return true;
        }
        let is_reply_right = |id| {
            let reply = machine.sessions().cached_reply(id);
            reply.is_none_or(|reply| self.answers.get(&id) == Some(&codec::digest_of(reply)))
        };
        self.outlines.get(machine.applied() as usize) == Some(&self.outline(machine))
            && self.latest_ids(machine).all(is_reply_right)
    }

    /// Replays the log and describes how the state of `host` differs from the replayed state.
    #[cold]
    fn mismatch(&self, host: NodeId, node: &Kv) -> InvariantError {
        let found = node.machine();
        let index = found.applied();
        let mut expected = Machine::default();
        let mut ids = Vec::new();
        for (entry_index, request) in (1..=index).zip(&self.requests) {
            expected.apply(entry_index, request.as_ref(), NO_EXPIRY);
            if let Some(request) = request {
                ids.push(request.id);
            }
        }

        let snapshot_index = node.raft().snapshot().index;
        let mut message = format!("the state of {host}");
        if snapshot_index >= index {
            message += &format!(", from its snapshot up to index {snapshot_index},");
        }
        message += &format!(" differs from a replay of the log up to index {index}");
        let mut fields = vec!["machine.applied".to_owned()];
        if snapshot_index >= index {
            fields.push("log.base".to_owned());
        }
        if let Some(Difference { text, field }) = first_difference(found, &expected, &ids) {
            message += &format!(": {text}");
            fields.push(field);
        }
        let mut error = InvariantError::new(message).hosts(&[host]).item(format!("index {index}"));
        error.subject.fields = fields;
        // The explanation should show both executions of the last write that is in the log twice.
        let mut repeats = ids.iter().enumerate().filter(|(at, id)| ids[..*at].contains(id));
        match repeats.rfind(|(_, id)| !self.is_read(**id)) {
            Some((at, id)) if at + BATCH_MAX >= ids.len() => error.item(id),
            _ => error,
        }
    }

    fn is_read(&self, id: OpId) -> bool {
        self.requests.iter().flatten().any(|request| request.id == id && request.op.is_read())
    }

    /// Compares a reply with the result of the request's first execution.
    fn check_reply(&self, host: NodeId, id: OpId, reply: &KvRet) -> InvariantResult {
        let message = match self.answers.get(&id) {
            Some(expected) if *expected == codec::digest_of(reply) => return Ok(()),
            // A host can answer a read from its own state while a retry of it is in the log.
            Some(_) if *reply == KvRet::NoKey && self.is_read(id) => return Ok(()),
            Some(_) => format!("{host} returned the wrong result for {id}"),
            // A read can also return `NoKey`, and reads need no log entry.
            None if *reply == KvRet::NoKey => return Ok(()),
            None => format!("{host} replied to {id} before it was committed"),
        };
        let error = InvariantError::new(message).hosts(&[host]).item(id);
        violation(error.field(format!("sessions.{}", id.client)).field("commit"))
    }
}

/// A part of a state machine that is not as expected.
struct Difference {
    text: String,
    /// Its path in the state.
    field: String,
}

/// Describes a key that differs, or else the stored reply to the latest of `ids` that differs.
fn first_difference(found: &Machine, expected: &Machine, ids: &[OpId]) -> Option<Difference> {
    for (key, _) in found.keys.iter() {
        let actual = describe_value(found, key);
        let wanted = describe_value(expected, key);
        if actual != wanted {
            let text = format!("{key} is {actual} instead of {wanted}");
            return Some(Difference { text, field: format!("keys.{key}") });
        }
    }
    for &id in ids.iter().rev() {
        let actual = describe_reply(found, id);
        let wanted = describe_reply(expected, id);
        let has_expired = found.sessions.latest(id.client) == Some(id.number)
            && found.sessions.cached_reply(id).is_none();
        if actual != wanted && !has_expired {
            let text = format!("the stored reply to {id} is `{actual}`, not `{wanted}`");
            return Some(Difference { text, field: format!("sessions.{}", id.client) });
        }
    }
    (found.sessions != expected.sessions).then(|| Difference {
        text: "the sessions differ".to_owned(),
        field: "sessions.*".to_owned(),
    })
}

fn describe_value(machine: &Machine, key: &Text) -> String {
    match machine.keys.get(key) {
        Some(held) => format!("\"{}\" (version {})", held.value, held.version),
        None => "missing".to_owned(),
    }
}

fn describe_reply(machine: &Machine, id: OpId) -> String {
    machine.sessions.cached_reply(id).map_or_else(|| "missing".to_owned(), KvRet::to_string)
}

/// Each host's keys and sessions are the result of the log, even if it has loaded a snapshot. Each
/// operation takes effect once. Hosts with the same options also expire the same replies (thesis,
/// section 6.3).
///
/// Checks a host's state machine whenever its applied index changes, unless the state is large.
fn state_from_log(reference: SharedReference) -> Box<dyn Invariant<Kv>> {
    let mut replicas = Replicas::default();
    let about = "every host's state equals the result of the committed log, without duplicates";
    let watches = Watch::HANDLED | Watch::CRASHED;
    invariant::<Kv>("state-from-log", about, watches, move |seen, _| match *seen {
        Observation::Handled { host, node } => {
            let index = node.machine().applied();
            let checked = replicas.checked.get_or_insert_with(host, || None);
            if checked.is_some_and(|checked| checked.index == index) {
                return Ok(());
            }
            // The reference must see each entry before compaction.
            let mut reference = reference.borrow_mut();
            reference.catch_up(node);
            if let Some(LastCheck { index: last, steps_since }) = checked
                && *steps_since + index.abs_diff(*last) < reference.stride()
            {
                *steps_since += 1;
                return Ok(());
            }
            *checked = Some(LastCheck { index, steps_since: 0 });
            replicas.check(host, node, &reference)
        }
        Observation::Crashed { host } => {
            replicas.checked.insert(host, None);
            Ok(())
        }
        _ => Ok(()),
    })
}

/// The states that the hosts have had.
#[derive(Default)]
struct Replicas {
    checked: HostMap<Option<LastCheck>>,
    /// By applied index: the first host that was seen there, and the digest of its state.
    states: Vec<Option<(NodeId, u64)>>,
    /// Each `session_timeout` that a host has had, in nanoseconds. Snapshots spread the effects of
    /// each to other hosts.
    timeouts: VecSet<u64>,
}

/// The latest check of one host.
#[derive(Clone, Copy)]
struct LastCheck {
    /// How far the host had applied the log.
    index: Index,
    /// Its steps with a newer state. They bring the next check even if no further entry comes.
    steps_since: u64,
}

impl Replicas {
    #[inline(never)]
    fn check(&mut self, host: NodeId, node: &Kv, reference: &Reference) -> InvariantResult {
        self.timeouts.insert(node.params.session_timeout.0);
        let index = node.machine().applied();
        let digest = codec::digest_of(node.machine());
        let first = self.states.get(index as usize).copied().flatten();
        if first.is_some_and(|(_, verified)| verified == digest) {
            return Ok(());
        }
        ensure(reference.explains(node.machine()), || reference.mismatch(host, node))?;
        let Some((other, _)) = first else {
            self.states.resize(reference.outlines.len(), None);
            self.states[index as usize] = Some((host, digest));
            return Ok(());
        };
        ensure(self.timeouts.len() > 1, || {
            let others = match other == host {
                true => "it had there before it restarted".to_owned(),
                false => format!("{other} had there"),
            };
            let message =
                format!("the sessions of {host} at index {index} differ from those that {others}");
            let error = InvariantError::new(message).hosts(&[host, other]);
            error.item(format!("index {index}")).field("sessions.*.answer")
        })
    }
}

/// The reply to a write must equal the result of the write's first execution. The history checker
/// verifies reads, because they need no log entry.
///
/// The invariant also observes every step, so that it sees each entry before compaction.
fn answer_truth(reference: SharedReference) -> Box<dyn Invariant<Kv>> {
    let about = "a client gets the correct result of a request, and only after it is committed";
    invariant::<Kv>("answer-truth", about, Watch::REPLIED | Watch::HANDLED, move |seen, world| {
        let mut reference = reference.borrow_mut();
        match *seen {
            Observation::Handled { node, .. } => {
                reference.catch_up(node);
                Ok(())
            }
            Observation::Replied { host, op, answer: Answer::Done(reply) }
                if !is_of_read(reply) =>
            {
                // A server can commit an entry, reply, and crash in the same step. We then never
                // see its commit index, and have to leave this reply to the history checker.
                let Some(server) = world.node(host) else { return Ok(()) };
                reference.catch_up(server);
                reference.check_reply(host, op, reply)
            }
            _ => Ok(()),
        }
    })
}

/// Whether only a read can have this result.
fn is_of_read(reply: &KvRet) -> bool {
    matches!(reply, KvRet::Value(_) | KvRet::All(_) | KvRet::Versioned(..) | KvRet::Siblings(..))
}
