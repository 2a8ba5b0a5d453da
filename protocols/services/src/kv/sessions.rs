//! Client sessions, which deduplicate retried requests (Ongaro's thesis, section 6.3).
//!
//! A client numbers its operations and has only one in flight. The latest number is therefore
//! enough to detect duplicates, and only the latest reply needs to be cached.

use seedbed_sim::{NodeId, OpId, VecMap};
use serde::{Deserialize, Serialize};

use super::KvRet;

/// The session of each client.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sessions(VecMap<NodeId, Session>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Session {
    /// The number of the latest applied operation. It never expires, because a long-delayed
    /// duplicate would then look new.
    number: u64,
    /// The log timestamp of that operation.
    at_ns: u64,
    /// The cached reply, until it expires.
    answer: Option<KvRet>,
}

impl Sessions {
    /// The number of the client's latest applied operation.
    pub fn latest(&self, client: NodeId) -> Option<u64> {
        Some(self.0.get(&client)?.number)
    }

    /// The cached reply, if `id` is the client's latest operation and the reply has not expired.
    pub fn cached_reply(&self, id: OpId) -> Option<&KvRet> {
        let session = self.0.get(&id.client)?;
        if session.number == id.number { session.answer.as_ref() } else { None }
    }

    /// Records an applied operation and caches its reply.
    pub fn record(&mut self, id: OpId, at_ns: u64, answer: KvRet) {
        let session = Session { number: id.number, at_ns, answer: Some(answer) };
        self.0.insert(id.client, session);
    }

    /// Drops the replies cached before `before_ns`.
    pub fn expire(&mut self, before_ns: u64) {
        for session in self.0.values_mut().filter(|session| session.at_ns < before_ns) {
            session.answer = None;
        }
    }
}
