//! The replicated state of [`super::PrimaryBackup`].

use seedbed_services::kv::{Keys, KvOp, KvRet, Sessions};
use seedbed_sim::OpId;
use serde::{Deserialize, Serialize};

/// The keys and client sessions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Store {
    /// The number of applied changes, which is also the sequence number of the latest.
    pub(super) applied: u64,
    pub(super) keys: Keys,
    pub(super) sessions: Sessions,
}

impl Store {
    /// Applies an operation and optionally caches the reply for retries.
    pub(super) fn apply(&mut self, id: OpId, op: &KvOp, keeps_sessions: bool) -> KvRet {
        self.applied += 1;
        let result = self.keys.apply(op);
        if keeps_sessions {
            self.sessions.record(id, 0, result.clone());
        }
        result
    }
}
