//! The key/value store, which executes each request at most once.

use seedbed_common::generate::{Declaration, RandomKind, json};
use seedbed_common::{BugInfo, Exemption, planted};
use seedbed_services::kv::{
    Applied, Keys, Kv, KvOp, KvRet, Sessions, generated_load, with_all_operations,
};
use seedbed_sim::{OpId, codec};
use serde::{Deserialize, Serialize};

use super::{OpKind, Operation, StateMachine};
use crate::multi_paxos::bugs::{self, Bug};
use crate::multi_paxos::message::{Command, Slot};

/// A heal of only a core may leave the leader outside, with a majority but without a link to one
/// host of the core. That host then never answers its final read, although the others go on.
///
/// This stall is by design. Acceptors ignore scouts while they hear from a leader, as under the
/// master lease of Paxos Made Live (section 5.2). Otherwise the two hosts would preempt each other
/// for ever. Our Raft escapes by a transfer of leadership, which neither paper of Multi-Paxos has.
pub(crate) const FAULTS_OF_LINKS: [RandomKind; 7] = [
    RandomKind::Partition,
    RandomKind::PartialPartition,
    RandomKind::Clog,
    RandomKind::SwizzleClog,
    RandomKind::Loss,
    RandomKind::Delay,
    RandomKind::Bandwidth,
];

/// The state machine of `multi-paxos`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Store {
    pub(crate) keys: Keys,
    /// The latest write of each client, with its result. Sessions are replicated like the keys, so
    /// they survive a change of leader.
    pub(crate) sessions: Sessions,
}

impl Operation for KvOp {
    fn kind(&self) -> OpKind<'_> {
        if self.is_read() { OpKind::Read } else { OpKind::Write }
    }
}

impl Store {
    fn execute(&mut self, slot: Slot, id: OpId, op: &KvOp) -> Applied {
        let result = self.keys.apply(op);
        // Sessions never expire here, so their time is always 0.
        self.sessions.record(id, 0, result);
        Applied { index: slot, op: Some(op.clone()) }
    }
}

impl StateMachine for Store {
    type Service = Kv;
    const NAME: &'static str = "multi-paxos";
    const ABOUT: &'static str = "a key/value store on Multi-Paxos, with sessions";
    const GUARANTEE: &'static str = "linearizable";
    const BUGS: &'static [BugInfo] = bugs::OF_STORE;

    fn generated_fields() -> Declaration {
        let usual = with_all_operations(Declaration::new());
        let converging = Declaration::new()
            .workloads([generated_load(&["get", "append"])])
            .checks(["promised", "logs-agree"]);
        let core_only = usual
            .clone()
            .without_faults(FAULTS_OF_LINKS, "a host outside the core can disturb it")
            .network(json!({ "priorities": null }))
            .core_only();
        Declaration::one_of([usual.clone(), usual, converging, core_only])
    }

    fn exemptions() -> Vec<Exemption> {
        vec![
            Exemption::unused_part(&["members-changed"], "the store cannot change its members"),
            Exemption::not_offered(&["configure"], "the store has no shards"),
        ]
    }

    fn apply(&mut self, slot: Slot, command: &Command<KvOp>, bug: Option<Bug>) -> Option<Applied> {
        let &Command::Request { id, ref op } = command else { return None };
        // A read's slot only fixes its place among the writes.
        if op.is_read() {
            return None;
        }

        // One request can be chosen in two slots: a client retries at a new leader, which has also
        // adopted the first attempt. Only the first slot executes it (`perform` in Moderately
        // Complex, section 2). A client numbers its requests, so an older number is a duplicate
        // too.
        let latest = self.sessions.latest(id.client);
        planted!(in bug, NoSessions | DeduplicatesOnPropose =>
            return Some(self.execute(slot, id, op)));
        planted!(in bug, OnlyLatestRecognised if latest != Some(id.number) =>
            return Some(self.execute(slot, id, op)));
        let is_duplicate = latest.is_some_and(|latest| id.number <= latest);
        if is_duplicate {
            planted!(in bug, AnswerNotKept => bugs::recompute_result(self, id, op));
            return None;
        }
        Some(self.execute(slot, id, op))
    }

    fn result(&self, id: OpId, op: &KvOp) -> Option<KvRet> {
        if op.is_read() { Some(self.keys.read(op)) } else { self.stored_result(id) }
    }

    fn stored_result(&self, id: OpId) -> Option<KvRet> {
        self.sessions.cached_reply(id).cloned()
    }

    fn skipped(&self, _: Slot, last: Slot) -> Vec<Applied> {
        vec![Applied { index: last, op: None }]
    }

    fn digest(&self) -> u64 {
        codec::digest_of(self)
    }

    fn difference(&self, expected: &Store, ids: &[OpId]) -> Option<String> {
        for (key, _) in self.keys.iter().chain(expected.keys.iter()) {
            let [actual, wanted] = [self, expected].map(|store| match store.keys.get(key) {
                Some(held) => format!("\"{}\" (version {})", held.value, held.version),
                None => "missing".to_owned(),
            });
            if actual != wanted {
                return Some(format!("{key} is {actual} instead of {wanted}"));
            }
        }
        for &id in ids.iter().rev() {
            let [actual, wanted] = [self, expected].map(|store| match store.stored_result(id) {
                Some(reply) => reply.to_string(),
                None => "missing".to_owned(),
            });
            if actual != wanted {
                return Some(format!("the stored reply to {id} is `{actual}`, not `{wanted}`"));
            }
        }
        Some("the keys agree, but the sessions differ".to_owned())
    }
}
