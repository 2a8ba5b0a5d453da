//! The deterministic state machine. Hosts that apply the same entries reach the same state.

use seedbed_sim::OpId;
use seedbed_sim::codec::{self, DecodeError};
use serde::{Deserialize, Serialize};

use super::bugs::{self, Bug};
use crate::Index;
use seedbed_common::planted;
use seedbed_common::services::kv::{Keys, KvOp, KvRet, Sessions};

/// The number of applied entries between two scans for expired replies.
pub(super) const ENTRIES_UNTIL_EXPIRY: u64 = 64;

/// A client request, as stored in a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The client and its operation number.
    pub id: OpId,
    /// The leader's wall clock when it appended the request. The highest value applied so far is
    /// the *log time*.
    pub at_ns: u64,
    /// The operation.
    pub op: KvOp,
}

/// The replicated state: keys, sessions and the applied index.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    pub(super) applied: Index,
    pub(super) time_ns: u64,
    pub(super) keys: Keys,
    pub(super) sessions: Sessions,
}

impl Machine {
    /// Decodes the output of [`Machine::encode`].
    ///
    /// # Errors
    /// Fails if `bytes` is not an encoded state machine.
    pub fn decode(bytes: &[u8]) -> Result<Machine, DecodeError> {
        codec::decode(bytes)
    }

    /// Encodes the whole state for a snapshot.
    pub fn encode(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// The index of the last applied entry.
    pub fn applied(&self) -> Index {
        self.applied
    }

    /// Each client's latest operation and its reply.
    pub fn sessions(&self) -> &Sessions {
        &self.sessions
    }

    /// Applies an entry, and returns whether it executed a request. Duplicates and entries without
    /// a request, such as a new leader's no-op, execute nothing.
    pub fn apply(
        &mut self,
        index: Index,
        request: Option<&Request>,
        session_timeout_ns: u64,
    ) -> bool {
        self.apply_with(index, request, session_timeout_ns, None)
    }

    /// Like [`Machine::apply`], with an optional planted bug.
    pub(super) fn apply_with(
        &mut self,
        index: Index,
        request: Option<&Request>,
        session_timeout_ns: u64,
        bug: Option<Bug>,
    ) -> bool {
        self.applied = index;
        if index.is_multiple_of(ENTRIES_UNTIL_EXPIRY) {
            self.sessions.expire(self.time_ns.saturating_sub(session_timeout_ns));
        }
        let Some(&Request { id, at_ns, ref op }) = request else { return false };
        self.time_ns = self.time_ns.max(at_ns);
        let latest = self.sessions.latest(id.client);
        let is_done = latest >= Some(id.number);
        planted!(in bug, NoSessions | SessionsOfLeaderOnly => let is_done = false);
        planted!(in bug, OnlyLatestRecognised => let is_done = latest == Some(id.number));
        if !is_done {
            let answer = self.keys.apply(op);
            self.sessions.record(id, self.time_ns, answer);
        }
        planted!(in bug, AnswerNotKept if is_done => bugs::recompute_reply(self, id, op));
        !is_done
    }

    /// Executes a read.
    pub fn read(&self, op: &KvOp) -> KvRet {
        self.keys.read(op)
    }
}
