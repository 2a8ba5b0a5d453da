//! Transactions, the messages that carry them, and the records of the log.

use std::borrow::Cow;
use std::fmt;

use seedbed_common::services::atomic_commit::{Decision, Vote};
use seedbed_paxos::Acceptor;
use seedbed_sim::{Message, NodeId, OpId};
use serde::{Deserialize, Serialize};

/// The file of the write-ahead log.
pub(crate) const LOG: &str = "log";

/// A transaction. Every message carries it, so a host never needs earlier messages to act.
#[derive(Clone, Serialize, Deserialize)]
pub struct Transaction {
    pub(crate) id: OpId,
    pub(crate) key: u32,
    /// The host that received the client's request. It starts the commit and sends the reply.
    pub(crate) origin: NodeId,
    pub(crate) coordinator: NodeId,
    /// The coordinator's incarnation when it registered the transaction.
    pub(crate) attempt: u32,
    pub(crate) branches: Vec<Branch>,
}

/// The part of a transaction at one participant.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Branch {
    pub(crate) host: NodeId,
    pub(crate) vote: Vote,
    pub(crate) read: u64,
    /// The participant's incarnation when it took the lock. A restart loses that lock.
    pub(crate) attempt: u32,
}

impl Transaction {
    pub(crate) fn participants(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.branches.iter().map(|branch| branch.host)
    }

    pub(crate) fn index_of(&self, host: NodeId) -> Option<usize> {
        self.participants().position(|other| other == host)
    }
}

impl fmt::Debug for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.id)
    }
}

/// A message about a transaction. `B` has the message kinds of one commit protocol.
#[derive(Clone, Serialize, Deserialize)]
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
    Commit(B),
}

impl<B: fmt::Debug> fmt::Debug for CommitMessage<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.phase {
            Phase::Commit(body) => write!(f, "{body:?} for {:?}", self.transaction),
            work => write!(f, "{work:?} for {:?}", self.transaction),
        }
    }
}

impl<B: Message> Message for CommitMessage<B> {
    fn kinds() -> Vec<Cow<'static, str>> {
        [vec!["work".into(), "work-done".into()], B::kinds()].concat()
    }

    fn kind(&self) -> usize {
        match &self.phase {
            Phase::Work => 0,
            Phase::WorkDone => 1,
            Phase::Commit(body) => 2 + body.kind(),
        }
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
