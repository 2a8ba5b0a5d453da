//! The messages, in the order in which a ballot sends them.

use std::fmt;

use seedbed_sim::Message;
use serde::{Deserialize, Serialize};

use crate::paxos::{Ballot, Vote};

/// The messages of Paxos. Each belongs to one `instance`, and instances are independent.
#[expect(missing_docs, reason = "the variants describe their fields")]
#[derive(Clone, Copy, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum PaxosMessage {
    /// Phase 1a: a proposer asks the acceptors to refuse all ballots below `ballot`.
    Prepare { instance: u64, ballot: Ballot },
    /// Phase 1b: an acceptor promises that, and reports its last vote.
    #[message(accepts = true)]
    Promise { instance: u64, ballot: Ballot, last_vote: Option<Vote<u64>> },
    /// Phase 2a: the proposer asks the acceptors to vote for `value`.
    Accept { instance: u64, ballot: Ballot, value: u64 },
    /// Phase 2b: an acceptor has voted for `value`.
    #[message(accepts = true)]
    Accepted { instance: u64, ballot: Ballot, value: u64 },
    /// An acceptor refuses a request, because it has promised the higher ballot `promised`.
    #[message(accepts = false)]
    Nack { instance: u64, promised: Ballot },
    /// A majority has voted for `value` in one ballot, so it is chosen.
    Decided { instance: u64, value: u64 },
}

impl fmt::Display for PaxosMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Prepare { instance, ballot } => write!(f, "instance {instance}, ballot {ballot}"),
            Self::Promise { instance, ballot, last_vote } => {
                write!(f, "instance {instance}, ballot {ballot}, ")?;
                match last_vote {
                    Some(vote) => write!(f, "voted for {} in ballot {}", vote.value, vote.ballot),
                    None => f.write_str("no earlier vote"),
                }
            }
            Self::Accept { instance, ballot, value }
            | Self::Accepted { instance, ballot, value } => {
                write!(f, "instance {instance}, ballot {ballot}, value {value}")
            }
            Self::Nack { instance, promised } => {
                write!(f, "instance {instance}, promised ballot {promised}")
            }
            Self::Decided { instance, value } => write!(f, "instance {instance}, value {value}"),
        }
    }
}
