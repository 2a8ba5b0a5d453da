//! The replicated state of [`super::PrimaryBackup`].

use seedbed_sim::OpId;
use serde::{Deserialize, Serialize};

use seedbed_common::services::kv::{Keys, KvOp, KvRet, Sessions};

/// The keys and client sessions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Store {
    /// The number of operations applied.
    pub(super) applied: u64,
    pub(super) keys: Keys,
    pub(super) sessions: Sessions,
}

impl Store {
    /// Applies an operation and optionally caches the reply for retries.
    pub(super) fn apply(&mut self, id: OpId, op: &KvOp, remembers: bool) -> KvRet {
        self.applied += 1;
        let answer = self.keys.apply(op);
        if remembers {
            self.sessions.record(id, 0, answer.clone());
        }
        answer
    }
}
