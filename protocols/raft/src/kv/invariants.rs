//! The invariants that the store adds to Raft's.
//!
//! Both invariants compare the hosts with a reference state machine. The reference applies each
//! entry once, when the first host commits it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use seedbed_sim::{
    Answer, Invariant, InvariantError, NodeId, Observation, OpId, Watch, codec, ensure, invariant,
    lift, violation,
};

use super::machine::Machine;
use super::node::{Kv, RAFT};
use super::params::KvParams;
use crate::{Index, invariants as raft};
use seedbed_common::services::kv::KvRet;
use seedbed_common::services::log::Command;

/// All invariants. Raft's come first because they detect problems earlier.
pub(super) fn all(params: &KvParams) -> Vec<Box<dyn Invariant<Kv>>> {
    let log = Rc::new(RefCell::new(Reference::new(params)));
    let lifted = raft::all().into_iter().map(|one| lift(one, RAFT, Kv::raft));
    lifted.chain([state_from_log(log.clone()), answer_truth(log)]).collect()
}

type SharedReference = Rc<RefCell<Reference>>;

/// The result of applying the committed log.
struct Reference {
    machine: Machine,
    session_timeout_ns: u64,
    /// The digest of the state after each entry, from index 0 on.
    states: Vec<u64>,
    /// The request of each entry, from index 1 on. Used only to describe violations.
    requests: Vec<Option<super::Request>>,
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
            let request = entry.as_command().and_then(|command| match command {
                Command::Bytes(bytes) => codec::decode::<super::Request>(bytes).ok(),
                Command::Number(_) | Command::Text(_) => None,
            });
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

    /// Replays the log and describes how the state of `host` differs from the replayed state.
    #[cold]
    fn mismatch(&self, host: NodeId, node: &Kv) -> InvariantError {
        let found = node.machine();
        let (index, mut expected) = (found.applied(), Machine::default());
        let mut ids = Vec::new();
        for (at, request) in (1..=index).zip(&self.requests) {
            expected.apply(at, request.as_ref(), self.session_timeout_ns);
            ids.extend(request.as_ref().map(|request| request.id));
        }
        let key = found.keys.iter().find_map(|(key, _)| {
            let [has, wanted] = [found, &expected].map(|it| match it.keys.get(key) {
                Some(held) => format!("{:?} (version {})", held.value, held.version),
                None => "missing".to_owned(),
            });
            (has != wanted).then(|| format!(": {key} is {has} instead of {wanted}"))
        });
        let session = ids.iter().rev().find_map(|id| {
            let [has, wanted] = [found, &expected].map(|it| {
                it.sessions.cached_reply(*id).map_or("missing".to_owned(), |it| format!("{it:?}"))
            });
            (has != wanted)
                .then(|| format!(": the stored reply to {id} is {has} instead of {wanted}"))
        });
        let other = (found.sessions != expected.sessions).then(|| ": the sessions differ".into());
        let detail = key.or(session).or(other).unwrap_or_default();
        let state = match node.raft().snapshot().index {
            last if last >= index => format!("{host}, from its snapshot up to index {last},"),
            _ => host.to_string(),
        };
        let message =
            format!("the state of {state} differs from the result of the log up to index {index}");
        let violation =
            InvariantError::new(message + &detail).hosts(&[host]).item(format!("index {index}"));
        match ids.split_last() {
            Some((last, earlier)) if earlier.contains(last) => violation.item(last.to_string()),
            _ => violation,
        }
    }

    fn state_after(&self, index: Index) -> Option<u64> {
        self.states.get(index as usize).copied()
    }
}

/// Hosts that have applied the same entries have the same keys and sessions, even if they loaded a
/// snapshot. Each operation takes effect once (thesis, section 6.3).
///
/// Checks a host's state machine whenever its applied index changes.
fn state_from_log(log: SharedReference) -> Box<dyn Invariant<Kv>> {
    // How far each host had applied the log at its last step.
    let mut applied: BTreeMap<NodeId, Index> = BTreeMap::new();
    let about = "every host's state equals the result of the committed log, without duplicates";
    invariant::<Kv>("state-from-log", about, Watch::HANDLED | Watch::CRASHED, move |seen, _| {
        let (host, node) = match *seen {
            Observation::Handled { host, node } => (host, node),
            Observation::Crashed { host } => {
                applied.remove(&host);
                return Ok(());
            }
            _ => return Ok(()),
        };
        let index = node.machine().applied();
        if applied.insert(host, index) == Some(index) {
            return Ok(());
        }
        let mut log = log.borrow_mut();
        log.catch_up(node);
        ensure(log.state_after(index) == Some(codec::digest_of(node.machine())), || {
            log.mismatch(host, node)
        })
    })
}

/// The reply to a write must equal the result of the write's first execution. The history checker
/// verifies reads, because they need no log entry.
///
/// The invariant also observes every step, so that it sees each entry before compaction.
fn answer_truth(log: SharedReference) -> Box<dyn Invariant<Kv>> {
    let about = "a client gets the correct result of a request, and only after it is committed";
    invariant::<Kv>("answer-truth", about, Watch::REPLIED | Watch::HANDLED, move |seen, world| {
        if let Observation::Handled { node, .. } = *seen {
            log.borrow_mut().catch_up(node);
        }
        let Observation::Replied { host, op: id, answer: Answer::Done(answer) } = *seen else {
            return Ok(());
        };
        if matches!(
            answer,
            KvRet::Value(_) | KvRet::All(_) | KvRet::Versioned(..) | KvRet::Siblings(..)
        ) {
            return Ok(());
        }
        let mut log = log.borrow_mut();
        if let Some(server) = world.node(host) {
            log.catch_up(server);
        }
        match log.answers.get(&id) {
            Some(truth) if *truth == codec::digest_of(answer) => Ok(()),
            Some(_) => violation(
                InvariantError::new(format!("{host} returned the wrong result for {id}"))
                    .hosts(&[host])
                    .item(id.to_string()),
            ),
            // A read can also return `NoKey`, and reads need no log entry.
            None if *answer == KvRet::NoKey => Ok(()),
            None => violation(
                InvariantError::new(format!("{host} replied to {id} before it was committed"))
                    .hosts(&[host])
                    .item(id.to_string()),
            ),
        }
    })
}
