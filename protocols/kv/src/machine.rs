//! The deterministic state machine. Hosts that apply the same entries reach the same state.

use seedbed_common::planted;
use seedbed_services::kv::{Keys, KvOp, KvRet, Sessions};
use seedbed_services::log::Command;
use seedbed_sim::OpId;
use seedbed_sim::codec::{self, DecodeError};
use serde::{Deserialize, Serialize};

use crate::bugs::{self, Bug};
use seedbed_raft::Index;

/// The number of applied entries between two scans for expired replies.
pub(crate) const ENTRIES_UNTIL_EXPIRY: u64 = 64;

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

impl Request {
    pub(crate) fn to_command(&self) -> Command {
        Command::Bytes(codec::encode(self).into())
    }

    /// The request in a log entry, or `None` if the command is not an encoded request.
    pub(crate) fn from_command(command: &Command) -> Option<Request> {
        match command {
            Command::Bytes(bytes) => codec::decode(bytes).ok(),
            Command::Number(_) | Command::Text(_) => None,
        }
    }
}

/// The replicated state: keys, sessions and the applied index.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    pub(crate) applied: Index,
    /// The log time: the highest timestamp of any applied request.
    pub(crate) time_ns: u64,
    pub(crate) keys: Keys,
    pub(crate) sessions: Sessions,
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
    pub(crate) fn apply_with(
        &mut self,
        index: Index,
        request: Option<&Request>,
        session_timeout_ns: u64,
        bug: Option<Bug>,
    ) -> bool {
        assert!(index > self.applied, "a machine applies each entry once, in order");
        self.applied = index;
        // Thesis, section 6.3: all replicas must expire the same replies at the same index. They
        // therefore use the time in the log, not their own clocks.
        if index.is_multiple_of(ENTRIES_UNTIL_EXPIRY) {
            self.sessions.expire(self.time_ns.saturating_sub(session_timeout_ns));
        }
        let Some(request) = request else { return false };
        // A new leader's clock may be behind. The log time never decreases.
        self.time_ns = self.time_ns.max(request.at_ns);
        planted!(in bug, NoSessions | SessionsOfLeaderOnly => return bugs::execute(self, request));

        // Thesis, section 6.3: a retried request can be in the log twice. A client sends one
        // request at a time, so every number up to its latest has been executed or abandoned.
        let OpId { client, number } = request.id;
        let latest = self.sessions.latest(client);
        let is_duplicate = latest >= Some(number);
        planted!(in bug, OnlyLatestRecognised => let is_duplicate = latest == Some(number));
        if is_duplicate {
            planted!(in bug, AnswerNotKept => bugs::recompute_reply(self, request));
            return false;
        }
        self.execute(request);
        true
    }

    /// Executes a request, and stores its reply for retries.
    pub(crate) fn execute(&mut self, request: &Request) {
        let reply = self.keys.apply(&request.op);
        self.sessions.record(request.id, self.time_ns, reply);
        assert!(self.sessions.cached_reply(request.id).is_some(), "a retry finds the reply");
    }

    /// Executes a read.
    pub fn read(&self, op: &KvOp) -> KvRet {
        self.keys.read(op)
    }
}
