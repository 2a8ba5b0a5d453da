//! Transactions, the messages that carry them, and the records of the log.

use std::borrow::Cow;
use std::fmt;

use seedbed_services_extra::atomic_commit::{Decision, Vote};
use seedbed_sim::{Message, NodeId, OpId};
use serde::{Deserialize, Serialize};

use crate::paxos::Acceptor;

/// The file of the write-ahead log.
pub(crate) const LOG: &str = "log";

/// A transaction. Every message carries it, so a host never needs earlier messages to act.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Transaction {
    /// The id of the client's operation.
    pub(crate) id: OpId,
    pub(crate) key: u32,
    /// The host that received the client's request. It starts the commit and sends the reply.
    pub(crate) origin: NodeId,
    /// In Paxos Commit, the first leader.
    pub(crate) coordinator: NodeId,
    /// In two-phase commit, the coordinator's incarnation when it registered the transaction.
    pub(crate) coordinator_incarnation: u32,
    /// One for each participant, in the order in which they take their locks.
    pub(crate) branches: Vec<Branch>,
}

/// The part of a transaction at one participant.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Branch {
    pub(crate) host: NodeId,
    /// The vote that the client dictates. A participant that has lost its lock votes no anyway.
    pub(crate) vote: Vote,
    /// The counter that the participant read when it took the lock.
    pub(crate) read: u64,
    /// The participant's incarnation when it took the lock. A restart loses that lock.
    pub(crate) incarnation: u32,
}

impl Transaction {
    pub(crate) fn participants(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.branches.iter().map(|branch| branch.host)
    }

    /// The index of the host's branch, if the host is a participant.
    pub(crate) fn index_of(&self, host: NodeId) -> Option<usize> {
        self.participants().position(|other| other == host)
    }
}

/// A message about a transaction. `B` has the message kinds of one commit protocol.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CommitMessage<B> {
    pub(crate) transaction: Transaction,
    pub(crate) phase: Phase<B>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Phase<B> {
    /// Lock the key, read it, and pass the transaction on.
    Work,
    /// The last participant tells the origin that all locks are held.
    WorkDone,
    /// A message of the commit protocol.
    Commit(B),
}

impl<B: fmt::Display> fmt::Display for CommitMessage<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let content = match &self.phase {
            Phase::Work | Phase::WorkDone => format!("key {}", self.transaction.key),
            Phase::Commit(body) => body.to_string(),
        };
        write!(f, "{}", self.transaction.id)?;
        if !content.is_empty() {
            write!(f, ", {content}")?;
        }
        Ok(())
    }
}

/// The kinds of `Phase::Work` and `Phase::WorkDone`. The commit protocol's kinds follow them.
const WORK_KINDS: [&str; 2] = ["work", "work-done"];

impl<B: Message + fmt::Display> Message for CommitMessage<B> {
    fn kinds() -> Vec<Cow<'static, str>> {
        WORK_KINDS.into_iter().map(Cow::Borrowed).chain(B::kinds()).collect()
    }

    fn kind(&self) -> usize {
        match &self.phase {
            Phase::Work => 0,
            Phase::WorkDone => 1,
            Phase::Commit(body) => WORK_KINDS.len() + body.kind(),
        }
    }

    fn accepts(&self) -> Option<bool> {
        match &self.phase {
            Phase::Work | Phase::WorkDone => None,
            Phase::Commit(body) => body.accepts(),
        }
    }

    fn describe(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// A record in the write-ahead log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Record {
    /// A participant can redo the transaction, and ask its hosts for the outcome.
    Prepared(Transaction),
    /// A participant of three-phase commit knows that all have voted yes.
    PreCommitted(OpId),
    /// A participant has acted on the outcome.
    Finished(OpId, Decision),
    /// A coordinator that presumes commit has registered the transaction.
    Collecting(Transaction),
    /// A coordinator has decided.
    Decided(Transaction, Decision),
    /// A coordinator has all acknowledgements, and forgets the transaction.
    Ended(OpId),
    /// The state of a Paxos Commit acceptor, in the instance of each participant.
    Accepted(OpId, Vec<Acceptor<bool>>),
}
