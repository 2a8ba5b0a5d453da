//! Ballots and votes. The other members of the Paxos family build on them.

use std::fmt;

use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize, Serializer};

/// A proposal number, written `3.n2`. It plays the part of Raft's term. It includes the proposer,
/// so no two hosts use the same one (Paxos Made Simple, section 2.5).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Ballot {
    /// Orders ballots. Proposers count from 1.
    pub round: u64,
    /// The proposer. It breaks ties between equal rounds.
    pub host: NodeId,
}

impl Ballot {
    /// The lowest ballot.
    pub const ZERO: Ballot = Ballot { round: 0, host: NodeId::host(0) };
    /// A ballot above all that hosts use.
    pub const MAX: Ballot = Ballot { round: u64::MAX, ..Ballot::ZERO };
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.round, self.host)
    }
}

impl fmt::Debug for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Explanations show a ballot in a host's state as `3.n2`. Messages and disks hold its two fields.
impl Serialize for Ballot {
    #[inline]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            (self.round, self.host).serialize(serializer)
        }
    }
}

/// A value that an acceptor has accepted. Unlike a vote in Raft, it does not elect a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote<V> {
    /// The ballot that proposed the value.
    pub ballot: Ballot,
    /// The accepted value.
    pub value: V,
}
