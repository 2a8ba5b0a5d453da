//! The messages between Raft nodes (figure 2, and the extensions of the thesis).

mod display;

use seedbed_sim::NodeId;
use serde::{Deserialize, Serialize};

use crate::log::{Entry, EntryId, Index, Term};

/// Identifies a read at a follower. The upper 32 bits are the follower's incarnation, and the lower
/// 32 bits count its reads. Ids must differ across restarts: otherwise an old reply could match a
/// new read, and cause a stale result.
pub type ReadId = u64;

/// A Raft message. The network identifies the sender, so the paper's `candidateId` and `leaderId`
/// are omitted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, seedbed_sim::Message)]
#[serde(rename_all = "kebab-case")]
#[message(display)]
pub enum Message {
    /// After an election timeout, a follower asks whether it would be elected (thesis, section
    /// 9.6). It has not incremented its term yet.
    PreVote {
        /// The sender's current term. It would campaign in the next term.
        term: Term,
        /// The sender's last log index, or 0 if its log is empty.
        last_index: Index,
        /// The term of that entry, 0 if there is none.
        last_term: Term,
        /// Whether the sender knows of a leader but cannot communicate with it. The receiver then
        /// sends [`Message::UnreachableVoter`] to the leader.
        is_cut_off_from_leader: bool,
    },
    /// The reply to [`Message::PreVote`]. It is neither binding nor persisted.
    #[message(accepts = *granted)]
    PreVoteReply {
        /// The sender's term, so that a lagging host can catch up.
        term: Term,
        /// Whether the sender would vote for the receiver.
        granted: bool,
        /// Whether the sender refused because it has an active leader.
        has_leader: bool,
    },
    /// A follower tells its leader about a voter that can reach the follower but not the leader.
    UnreachableVoter {
        /// The sender's term.
        term: Term,
        /// The voter.
        host: NodeId,
    },
    /// RequestVote: a candidate asks for a vote (section 5.2).
    RequestVote {
        /// The term in which the sender is a candidate.
        term: Term,
        /// The candidate's last log index, or 0 if its log is empty.
        last_index: Index,
        /// The term of that entry, 0 if there is none.
        last_term: Term,
        /// Whether the leader requested this election, to transfer its leadership (thesis, section
        /// 3.10). Hosts with an active leader ignore all other candidates.
        is_transfer: bool,
    },
    /// The reply to [`Message::RequestVote`]. A candidate also sends one to itself, so that its own
    /// vote counts only when it is durable.
    #[message(accepts = *granted)]
    VoteReply {
        /// The sender's term after handling the request. A higher term ends the candidacy.
        term: Term,
        /// Whether the sender voted for the candidate.
        granted: bool,
    },
    /// AppendEntries: new entries for a follower's log, or none, as a heartbeat (section 5.3).
    AppendEntries(Append),
    /// The reply to [`Message::AppendEntries`].
    #[message(accepts = matches!(outcome, AppendOutcome::Matched { .. }))]
    AppendReply {
        /// The sender's term: a higher one deposes the leader.
        term: Term,
        /// The heartbeat round, echoed from the request.
        round: u64,
        /// Whether the follower accepted the entries.
        outcome: AppendOutcome,
    },
    /// InstallSnapshot: a chunk of the leader's snapshot, for a follower that needs compacted
    /// entries (section 7).
    InstallSnapshot(SnapshotChunk),
    /// The reply to each [`Message::InstallSnapshot`] chunk except the last. The follower
    /// acknowledges the complete snapshot with an `append-reply` once it is durable.
    InstallReply {
        /// The sender's term: a higher one deposes the leader.
        term: Term,
        /// The last index of the snapshot.
        index: Index,
        /// The number of bytes that the follower has received.
        received: u64,
    },
    /// TimeoutNow: the leader tells the receiver to start an election immediately (thesis, section
    /// 3.10).
    TimeoutNow {
        /// The leader's term.
        term: Term,
    },
    /// A leader sends this to itself when its log is durable up to `index`. The leader writes in
    /// parallel with its followers (thesis, section 10.2.1). It counts itself toward the quorum
    /// only after this message.
    Persisted {
        /// The term in which the entries were written.
        term: Term,
        /// The last entry that is durable.
        index: Index,
    },
    /// A host sends this to itself when a snapshot is durable. The host can then compact its log.
    SnapshotSaved {
        /// The sender's term when the write started. The handler ignores it.
        term: Term,
        /// The last index of the snapshot.
        index: Index,
    },
    /// A follower requests the leader's commit index to serve a read. This message is an extension:
    /// the paper serves all reads at the leader (section 8).
    ReadIndex {
        /// The sender's term.
        term: Term,
        /// Identifies the read among those of the sender.
        read_id: ReadId,
    },
    /// The reply to [`Message::ReadIndex`].
    #[message(accepts = read_index.is_some())]
    ReadIndexReply {
        /// The leader's term.
        term: Term,
        /// The read that the request named.
        read_id: ReadId,
        /// An index that covers every entry committed before the request. `None` if the leader has
        /// not yet committed an entry in its term.
        read_index: Option<Index>,
    },
    /// Stands for the traffic of the transport; see the option `keep_alive`. It has no term.
    KeepAlive,
}

/// The body of [`Message::AppendEntries`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Append {
    /// The leader's term.
    pub term: Term,
    /// The index of the entry before the new ones.
    pub prev_index: Index,
    /// The term of that entry.
    pub prev_term: Term,
    /// The leader's commit index.
    pub commit: Index,
    /// The current heartbeat round, which the reply echoes. The leader uses it to confirm its
    /// leadership for reads and leases.
    pub round: u64,
    /// The new entries, from `prev_index + 1` on. Empty in a heartbeat.
    pub entries: Vec<Entry>,
}

impl Append {
    /// The entry before the new ones.
    pub fn prev(&self) -> EntryId {
        EntryId { index: self.prev_index, term: self.prev_term }
    }
}

/// The body of [`Message::InstallSnapshot`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotChunk {
    /// The leader's term.
    pub term: Term,
    /// The last index that the snapshot covers.
    pub index: Index,
    /// The term of the entry at `index`.
    pub index_term: Term,
    /// The byte offset of this chunk in the snapshot.
    pub offset: u64,
    /// The size of the whole snapshot in bytes.
    pub size: u64,
    /// The chunk's data.
    #[serde(with = "seedbed_sim::codec::bytes")]
    pub bytes: Vec<u8>,
}

impl SnapshotChunk {
    /// The last entry that the snapshot covers.
    pub fn last_entry(&self) -> EntryId {
        EntryId { index: self.index, term: self.index_term }
    }
}

/// The result of an AppendEntries request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AppendOutcome {
    /// The follower's durable log matches the leader's up to `index`. Later entries may differ.
    Matched {
        /// `prev_index` of the request plus the number of its entries.
        index: Index,
    },
    /// The follower's entry at `prev_index` is missing or has a different term. The fields let the
    /// leader skip all entries of the conflicting term at once (end of section 5.3).
    Conflict {
        /// `prev_index` of the request, so that the leader can detect a late reply.
        rejected: Index,
        /// The term of the follower's entry at `prev_index`, or `None` if its log is too short.
        term: Option<Term>,
        /// The first index that the follower stores for that term. If its log is too short, this is
        /// its last index plus 1.
        index: Index,
    },
}

impl Message {
    /// The term of the sender.
    pub fn term(&self) -> Term {
        match self {
            Message::PreVote { term, .. }
            | Message::PreVoteReply { term, .. }
            | Message::UnreachableVoter { term, .. }
            | Message::RequestVote { term, .. }
            | Message::VoteReply { term, .. }
            | Message::AppendEntries(Append { term, .. })
            | Message::AppendReply { term, .. }
            | Message::InstallSnapshot(SnapshotChunk { term, .. })
            | Message::InstallReply { term, .. }
            | Message::TimeoutNow { term }
            | Message::Persisted { term, .. }
            | Message::SnapshotSaved { term, .. }
            | Message::ReadIndex { term, .. }
            | Message::ReadIndexReply { term, .. } => *term,
            Message::KeepAlive => 0,
        }
    }

    /// Whether this is a pre-vote or vote request. Requests in a leadership transfer do not count.
    pub fn is_candidacy(&self) -> bool {
        matches!(self, Message::PreVote { .. } | Message::RequestVote { is_transfer: false, .. })
    }
}
