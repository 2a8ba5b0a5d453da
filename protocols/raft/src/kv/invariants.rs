//! The invariants that the store adds to Raft's.
//!
//! They compare the hosts with a reference state machine, or with its requests. The reference
//! applies each entry once, when the first host commits it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use seedbed_common::parts::host_map::HostMap;
use seedbed_services::kv::{KvRet, Text};
use seedbed_sim::{
    Answer, Invariant, InvariantError, InvariantResult, NodeId, Observation, OpId, Watch, codec,
    ensure, invariant, lift, state_invariant, violation,
};

use super::machine::{ENTRIES_UNTIL_EXPIRY, Machine, Request};
use super::node::{Kv, RAFT};
use super::params::KvParams;
use super::rules::{self, Balances};
use crate::{Index, invariants as raft};

/// All invariants. Raft's come first because they detect problems earlier.
pub(super) fn all(params: &KvParams) -> Vec<Box<dyn Invariant<Kv>>> {
    let reference = Rc::new(RefCell::new(Reference::new(params)));
    let lifted =
        raft::enabled(&params.raft).into_iter().map(|invariant| lift(invariant, RAFT, Kv::raft));
    let mut all: Vec<_> = lifted.collect();
    all.extend([state_from_log(reference.clone()), answer_truth(reference.clone())]);
    if params.raft.check_rules {
        all.extend([session_rule(reference), rules::read_path()]);
    }
    all
}

type SharedReference = Rc<RefCell<Reference>>;

/// The result of applying the committed log.
struct Reference {
    machine: Machine,
    session_timeout_ns: u64,
    /// The digest of the state after each entry, from index 0 on.
    states: Vec<u64>,
    /// The request of each entry, from index 1 on.
    requests: Vec<Option<Request>>,
    /// The digest of the answer to each operation.
    answers: BTreeMap<OpId, u64>,
}

impl Reference {
    fn new(params: &KvParams) -> Self {
        let machine = Machine::default();
        let states = vec![codec::digest_of(&machine)];
        let session_timeout_ns = params.session_timeout.0;
        Reference {
            machine,
            session_timeout_ns,
            states,
            requests: Vec::new(),
            answers: BTreeMap::new(),
        }
    }

    /// Applies the committed entries of `server` that the reference has not applied yet.
    fn catch_up(&mut self, server: &Kv) {
        let raft = server.raft();
        while self.machine.applied() < raft.commit() {
            let index = self.machine.applied() + 1;
            let Some(entry) = raft.log().get(index) else { return };
            let request = entry.as_command().and_then(Request::from_command);
            let id = request.as_ref().map(|request| request.id);
            self.machine.apply(index, request.as_ref(), self.session_timeout_ns);
            self.states.push(codec::digest_of(&self.machine));
            self.requests.push(request);
            if let Some(id) = id
                && let Some(answer) = self.machine.sessions().cached_reply(id)
            {
                self.answers.entry(id).or_insert_with(|| codec::digest_of(answer));
            }
        }
    }

    fn state_after(&self, index: Index) -> Option<u64> {
        self.states.get(index as usize).copied()
    }

    /// Replays the log and describes how the state of `host` differs from the replayed state.
    #[cold]
    fn mismatch(&self, host: NodeId, node: &Kv) -> InvariantError {
        let found = node.machine();
        let index = found.applied();
        let mut expected = Machine::default();
        let mut ids = Vec::new();
        for (entry_index, request) in (1..=index).zip(&self.requests) {
            expected.apply(entry_index, request.as_ref(), self.session_timeout_ns);
            if let Some(request) = request {
                ids.push(request.id);
            }
        }

        let snapshot_index = node.raft().snapshot().index;
        let mut message = format!("the state of {host}");
        if snapshot_index >= index {
            message += &format!(", from its snapshot up to index {snapshot_index},");
        }
        message += &format!(" differs from the result of the log up to index {index}");
        if let Some(difference) = first_difference(found, &expected, &ids) {
            message += &format!(": {difference}");
        }
        let error = InvariantError::new(message).hosts(&[host]).item(format!("index {index}"));
        // If the last request is a duplicate, the explanation should show both of its executions.
        match ids.split_last() {
            Some((last, earlier)) if earlier.contains(last) => error.item(last),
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
        violation(InvariantError::new(message).hosts(&[host]).item(id))
    }
}

/// Describes a key that differs, or else the stored reply to the latest of `ids` that differs.
fn first_difference(found: &Machine, expected: &Machine, ids: &[OpId]) -> Option<String> {
    for (key, _) in found.keys.iter() {
        let actual = describe_value(found, key);
        let wanted = describe_value(expected, key);
        if actual != wanted {
            return Some(format!("{key} is {actual} instead of {wanted}"));
        }
    }
    for &id in ids.iter().rev() {
        let actual = describe_reply(found, id);
        let wanted = describe_reply(expected, id);
        if actual != wanted {
            return Some(format!("the stored reply to {id} is {actual} instead of {wanted}"));
        }
    }
    (found.sessions != expected.sessions).then(|| "the sessions differ".to_owned())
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

/// Hosts that have applied the same entries have the same keys and sessions, even if they loaded a
/// snapshot. Each operation takes effect once (thesis, section 6.3).
///
/// Checks a host's state machine whenever its applied index changes.
fn state_from_log(reference: SharedReference) -> Box<dyn Invariant<Kv>> {
    // How far each host had applied the log at its last step.
    let mut applied: HostMap<Index> = HostMap::default();
    let about = "every host's state equals the result of the committed log, without duplicates";
    invariant::<Kv>("state-from-log", about, Watch::HANDLED | Watch::CRASHED, move |seen, _| {
        let (host, node) = match *seen {
            Observation::Handled { host, node } => (host, node),
            Observation::Crashed { host } => {
                applied.remove(host);
                return Ok(());
            }
            _ => return Ok(()),
        };
        let index = node.machine().applied();
        if applied.insert(host, index) == Some(index) {
            return Ok(());
        }
        let mut reference = reference.borrow_mut();
        reference.catch_up(node);
        let is_equal = reference.state_after(index) == Some(codec::digest_of(node.machine()));
        ensure(is_equal, || reference.mismatch(host, node))
    })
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
                if let Some(server) = world.node(host) {
                    reference.catch_up(server);
                }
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

/// A session has its client's latest operation. It keeps the reply for `session_timeout`, and drops
/// it at the next scan after that (thesis, section 6.3). Each new transfer takes effect once.
///
/// The reference shares its code with the servers, so `state-from-log` misses a mistake that they
/// all make. This invariant derives the sessions from the requests alone. It checks the first host
/// that applies each entry.
fn session_rule(reference: SharedReference) -> Box<dyn Invariant<Kv>> {
    let mut expected = ExpectedSessions::default();
    let about = "a session keeps the latest reply until it expires, and its number for ever";
    state_invariant::<Kv>("session-rule", about, move |host, node, _| {
        let applied = node.machine().applied();
        if applied <= expected.applied {
            return Ok(());
        }
        let mut reference = reference.borrow_mut();
        reference.catch_up(node);
        let new = expected.applied as usize..applied as usize;
        let Some(requests) = reference.requests.get(new) else { return Ok(()) };
        for request in requests {
            expected.apply(request.as_ref(), reference.session_timeout_ns);
        }
        expected.check(host, node.machine())
    })
}

#[derive(Default)]
struct ExpectedSessions {
    applied: Index,
    /// The log time.
    time_ns: u64,
    clients: BTreeMap<NodeId, ExpectedSession>,
    balances: Balances,
}

struct ExpectedSession {
    id: OpId,
    /// The log time until which the reply must stay.
    until_ns: u64,
    /// The first index with a later log time.
    expired_at: Option<Index>,
}

impl ExpectedSessions {
    fn apply(&mut self, request: Option<&Request>, timeout_ns: u64) {
        self.applied += 1;
        let Some(&Request { id, at_ns, ref op }) = request else { return };
        self.time_ns = self.time_ns.max(at_ns);
        if self.clients.get(&id.client).is_none_or(|session| session.id.number < id.number) {
            let until_ns = self.time_ns.saturating_add(timeout_ns);
            self.clients.insert(id.client, ExpectedSession { id, until_ns, expired_at: None });
            self.balances.apply(op);
        }
        for session in self.clients.values_mut() {
            if session.until_ns < self.time_ns {
                session.expired_at.get_or_insert(self.applied);
            }
        }
    }

    fn check(&self, host: NodeId, machine: &Machine) -> InvariantResult {
        for &ExpectedSession { id, expired_at, .. } in self.clients.values() {
            let has_reply = machine.sessions().cached_reply(id).is_some();
            let is_overdue =
                expired_at.is_some_and(|index| self.applied >= index + ENTRIES_UNTIL_EXPIRY);
            let message = if machine.sessions().latest(id.client) != Some(id.number) {
                format!("{host} does not have {id} as the latest operation of its client")
            } else if !has_reply && expired_at.is_none() {
                format!("{host} has dropped the reply to {id} before it expired")
            } else if has_reply && is_overdue {
                format!("{host} keeps the expired reply to {id}")
            } else {
                continue;
            };
            return violation(InvariantError::new(message).hosts(&[host]).item(id));
        }
        self.balances.check(host, machine)
    }
}
