//! The replicated state, and the two state machines: a key/value store and a log.

use std::fmt::Debug;

use seedbed_common::services::kv::{Applied, Keys, Kv, KvOp, KvRet, Sessions};
use seedbed_common::services::log::{Committed, Log, LogOp, LogRet};
use seedbed_common::{TestableService, planted};
use seedbed_sim::{NodeId, OpId, Service, VecMap, VecSet, codec};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::bugs::{self, Bug};
use crate::message::{Command, Slot};

pub(crate) type Op<M> = <<M as StateMachine>::Service as Service>::Op;
pub(crate) type Ret<M> = <<M as StateMachine>::Service as Service>::Ret;
pub(crate) type Item<M> = <<M as StateMachine>::Service as Service>::Item;

/// How Multi-Paxos treats an operation.
#[derive(Debug, PartialEq, Eq)]
pub enum OpKind<'a> {
    /// It changes nothing, so it may execute more than once.
    Read,
    /// It changes the state machine.
    Write,
    /// It names the new acceptors, and the hosts that only learn.
    Reconfigure(&'a [NodeId], &'a [NodeId]),
    /// Multi-Paxos rejects it.
    Unsupported,
}

/// A deterministic state machine that Multi-Paxos replicates.
pub trait StateMachine: Clone + Debug + Default + Serialize + DeserializeOwned + 'static {
    /// The client API.
    type Service: TestableService;
    /// The protocol's name in scenario files.
    const NAME: &'static str;
    /// A one-line description.
    const ABOUT: &'static str;
    /// The history check that the protocol claims to pass.
    const PROMISE: &'static str;
    /// The planted bugs that affect this state machine.
    const BUGS: &'static [seedbed_common::BugInfo];

    /// Classifies an operation.
    fn kind(op: &Op<Self>) -> OpKind<'_>;
    /// Executes the command of a slot. Returns the item to deliver, if any.
    fn apply(
        &mut self,
        slot: Slot,
        command: &Command<Op<Self>>,
        bug: Option<Bug>,
    ) -> Option<Item<Self>>;
    /// The result of a read, or of the command that was applied last.
    fn result(&self, id: OpId, op: &Op<Self>) -> Option<Ret<Self>>;
    /// The stored result of a write that a client sends again.
    fn stored_result(&self, id: OpId) -> Option<Ret<Self>>;
    /// The items to deliver when a snapshot has replaced the slots after `from`, up to `to`.
    fn skipped(&self, from: Slot, to: Slot) -> Vec<Item<Self>>;
    /// A digest of the state, for invariants.
    fn digest(&self) -> u64;
    /// The state as the bug `sessions-not-in-snapshot` saves it.
    fn without_sessions(self) -> Self {
        self
    }
}

/// The result of the log up to `applied`. A snapshot contains exactly this.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Replica<M> {
    pub(crate) applied: Slot,
    pub(crate) machine: M,
    /// The acceptors from each listed slot on. Invariant: slot 1 is listed.
    pub(crate) configurations: VecMap<Slot, Vec<NodeId>>,
    /// Every host that a configuration has named. All of them learn the decisions.
    pub(crate) hosts: VecSet<NodeId>,
}

impl<M: StateMachine> Replica<M> {
    pub(crate) fn new(members: &[NodeId]) -> Self {
        let configurations = VecMap::from([(1, members.to_vec())]);
        let hosts = members.iter().copied().collect();
        Replica { applied: 0, machine: M::default(), configurations, hosts }
    }

    /// The acceptors of a slot. They are final only for slots up to `applied + window`.
    pub(crate) fn acceptors(&self, slot: Slot) -> &[NodeId] {
        self.configurations.range(..=slot).next_back().map_or(&[], |(_, hosts)| hosts)
    }

    /// Whether a majority of the slot's acceptors meets the condition.
    pub(crate) fn is_majority(&self, slot: Slot, counts: &dyn Fn(NodeId) -> bool) -> bool {
        let acceptors = self.acceptors(slot);
        acceptors.iter().filter(|host| counts(**host)).count() > acceptors.len() / 2
    }

    /// Applies the next slot. A new configuration takes effect `window` slots later, so it cannot
    /// change the acceptors of a slot in flight.
    pub(crate) fn apply(
        &mut self,
        command: &Command<Op<M>>,
        window: u64,
        bug: Option<Bug>,
    ) -> Option<Item<M>> {
        self.applied += 1;
        if let Command::Request(_, op) = command
            && let OpKind::Reconfigure(acceptors, learners) = M::kind(op)
        {
            acceptors.iter().chain(learners).for_each(|host| _ = self.hosts.insert(*host));
            let known = self.hosts.iter().copied();
            let distinct: Vec<NodeId> = known.filter(|host| acceptors.contains(host)).collect();
            planted!(in bug, MembersChangeAtOnce => let window = 1);
            // A repeated request must not cost another window of no-ops.
            if distinct != self.acceptors(Slot::MAX) {
                self.configurations.insert(self.applied + window, distinct);
            }
        }
        self.machine.apply(self.applied, command, bug)
    }
}

/// The state machine of `multi-paxos`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Store {
    pub(crate) keys: Keys,
    pub(crate) sessions: Sessions,
}

impl StateMachine for Store {
    type Service = Kv;
    const NAME: &'static str = "multi-paxos";
    const PROMISE: &'static str = "linearizable";
    const ABOUT: &'static str = "a key/value store on Multi-Paxos, with sessions";
    const BUGS: &'static [seedbed_common::BugInfo] = bugs::OF_STORE;

    fn kind(op: &KvOp) -> OpKind<'_> {
        if op.is_read() { OpKind::Read } else { OpKind::Write }
    }

    /// Two leaders may place one request in two slots. Only the first of them executes it.
    fn apply(&mut self, slot: Slot, command: &Command<KvOp>, bug: Option<Bug>) -> Option<Applied> {
        let Command::Request(id, op) = command else { return None };
        let latest = self.sessions.latest(id.client);
        let is_done = latest >= Some(id.number);
        planted!(in bug, NoSessions | DeduplicatesOnPropose => let is_done = false);
        planted!(in bug, OnlyLatestRecognised => let is_done = latest == Some(id.number));
        planted!(in bug, AnswerNotKept if is_done => bugs::recompute_reply(self, *id, op));
        if is_done || op.is_read() {
            return None;
        }
        self.sessions.record(*id, 0, self.keys.apply(op));
        Some(Applied { index: slot, op: Some(op.clone()) })
    }

    fn result(&self, id: OpId, op: &KvOp) -> Option<KvRet> {
        if op.is_read() { Some(self.keys.read(op)) } else { self.stored_result(id) }
    }

    fn stored_result(&self, id: OpId) -> Option<KvRet> {
        self.sessions.cached_reply(id).cloned()
    }

    fn skipped(&self, _: Slot, to: Slot) -> Vec<Applied> {
        vec![Applied { index: to, op: None }]
    }

    fn digest(&self) -> u64 {
        codec::digest_of(self)
    }

    fn without_sessions(self) -> Self {
        Store { sessions: Sessions::default(), ..self }
    }
}

/// The state machine of `multi-paxos-log`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Entries {
    /// One entry for each slot. Only appends have a command.
    entries: Vec<Option<seedbed_common::services::log::Command>>,
    /// A rolling digest of `entries`.
    digest: u64,
}

impl StateMachine for Entries {
    type Service = Log;
    const NAME: &'static str = "multi-paxos-log";
    const PROMISE: &'static str = "log-consistent";
    const ABOUT: &'static str = "a replicated log on Multi-Paxos, with membership changes";
    const BUGS: &'static [seedbed_common::BugInfo] = bugs::OF_LOG;

    fn kind(op: &LogOp) -> OpKind<'_> {
        match op {
            LogOp::Read | LogOp::Barrier => OpKind::Read,
            LogOp::Append(_) => OpKind::Write,
            LogOp::Members { voters, learners } if !voters.is_empty() => {
                OpKind::Reconfigure(voters, learners)
            }
            LogOp::Members { .. } | LogOp::Lead(_) => OpKind::Unsupported,
        }
    }

    fn apply(&mut self, slot: Slot, command: &Command<LogOp>, _: Option<Bug>) -> Option<Committed> {
        let entry = match command {
            Command::Request(_, LogOp::Append(entry)) => Some(entry.clone()),
            Command::Request(..) | Command::NoOp => None,
        };
        self.digest = codec::digest_of(&(self.digest, &entry));
        self.entries.push(entry.clone());
        Some(Committed { index: slot, term: 0, command: entry })
    }

    fn result(&self, _: OpId, op: &LogOp) -> Option<LogRet> {
        Some(match op {
            LogOp::Append(_) => LogRet::Index(self.entries.len() as u64),
            LogOp::Read => LogRet::Log(self.entries.clone()),
            LogOp::Barrier | LogOp::Members { .. } | LogOp::Lead(_) => LogRet::Done,
        })
    }

    /// The clients of the `log` service never send an append again.
    fn stored_result(&self, _: OpId) -> Option<LogRet> {
        None
    }

    fn skipped(&self, from: Slot, _: Slot) -> Vec<Committed> {
        let entries = (1..).zip(&self.entries).skip(from as usize);
        entries.map(|(index, it)| Committed { index, term: 0, command: it.clone() }).collect()
    }

    fn digest(&self) -> u64 {
        self.digest
    }
}
