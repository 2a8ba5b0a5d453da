//! Raft basics (section 5.1): node state, roles, event dispatch and the term rules.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_common::planted;
use seedbed_common::services::log::{Log as LogService, LogOp};
use seedbed_sim::digest::Digest;
use seedbed_sim::{Context, DiskError, Node, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::bugs::{self, Bug};
use super::clients::{FollowerRead, Read, ReadKind};
use super::compaction::{IncomingSnapshot, PendingSnapshot, Snapshot};
use super::leadership::{Handover, Rounds};
use super::log::{Index, Log, Term};
use super::membership::{Change, ConfigHistory, Members};
use super::message::{Append, AppendOutcome, Message, SnapshotChunk};
use super::metrics;
use super::params::RaftParams;
use super::pipelining::Progress;
use super::storage::Storage;

pub(super) type Ctx<'a> = Context<'a, Raft>;

/// A Raft node.
#[derive(Clone, Debug, Serialize)]
pub struct Raft {
    #[serde(skip)]
    pub(super) params: RaftParams,
    #[serde(skip)]
    pub(super) storage: Storage,
    /// The latest term seen. Persistent.
    pub(super) term: Term,
    /// The vote cast in this term. Persistent.
    pub(super) voted_for: Option<NodeId>,
    /// The log entries. Persistent.
    pub(super) log: Log,
    /// The configurations in the log.
    pub(super) configs: ConfigHistory,
    /// The latest durable snapshot.
    #[serde(skip)]
    pub(super) snapshot: Snapshot,
    /// The snapshot being written.
    #[serde(skip)]
    pub(super) saving: Option<PendingSnapshot>,
    /// The highest index known to be committed. Volatile.
    pub(super) commit: Index,
    /// The highest index delivered to the application. Invariant: equals `commit` after every step.
    pub(super) delivered: Index,
    pub(super) role: Role,
    /// The id of the last ReadIndex request. Ids are unique across restarts. Otherwise an old reply
    /// could match a new request and cause a stale read.
    pub(super) serial: u64,
    /// The last contact with a leader of any term, on the monotonic clock.
    pub(super) heard_at: Option<Duration>,
    /// Follower progress from the previous term as leader. Only a planted bug fills this.
    #[serde(skip)]
    pub(super) remembered: Vec<Progress>,
    /// True from a restart until the commit index first advances.
    pub(super) restarted: bool,
    /// A disk operation failed. The node acknowledges nothing further, and crashes after this step.
    pub(super) failed: bool,
    /// The node stepped down because of a stalled sync, and that sync is still in flight.
    pub(super) stalled: bool,
}

/// A node's role in the current term, with the state of that role.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// Responds to candidates and leaders.
    Follower(Follower),
    /// Collects votes.
    Candidate(Candidate),
    /// Accepts client requests and replicates its log.
    Leader(Leader),
}

/// A follower's volatile state.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Follower {
    /// The leader of this term, if known.
    pub leader: Option<NodeId>,
    /// The hosts that granted a pre-vote, while a pre-vote is in progress.
    pub pre_votes: Option<VecSet<NodeId>>,
    /// The hosts that refused this host's pre-vote because they have an active leader.
    pub(super) hosts_with_leader: VecSet<NodeId>,
    /// A snapshot that the leader is sending.
    pub(super) incoming: Option<IncomingSnapshot>,
    /// Reads that wait for their read index, or for the commit index to reach it.
    pub(super) reads: Vec<FollowerRead>,
    /// Clients that were still waiting when this node stepped down. Only a planted bug fills this.
    pub(super) waiting: VecMap<Index, OpId>,
}

/// A candidate's volatile state.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Candidate {
    /// The hosts that voted for this candidate. Its own vote counts once it is durable.
    pub votes: VecSet<NodeId>,
    /// The number of granted replies, including duplicates. Only a planted bug reads it.
    pub(super) replies: usize,
}

/// A leader's volatile state.
#[derive(Clone, Debug, Serialize)]
pub struct Leader {
    /// The replication progress of every other member, sorted by host.
    pub progress: Vec<Progress>,
    /// The last durable index of the leader's own log.
    pub persisted: Index,
    /// The age of the log sync in flight, if any. It is counted in heartbeats, so that a process
    /// pause does not look like a disk stall.
    pub(super) sync_age: Option<u32>,
    /// The heartbeat rounds that confirm the leadership.
    pub(super) rounds: Rounds,
    /// Client requests that wait for their entry to commit, sorted by index.
    pub(super) waiting: VecDeque<(Index, OpId)>,
    /// Reads that wait for a quorum to confirm the leadership.
    pub(super) reads: Vec<Read>,
    pub(super) change: Option<Change>,
    pub(super) handover: Option<Handover>,
    /// Whether this leader has sent TimeoutNow in this term.
    pub(super) has_sent_timeout_now: bool,
}

impl Leader {
    pub(super) fn slot_of(&self, host: NodeId) -> Option<usize> {
        self.progress.iter().position(|progress| progress.host == host)
    }

    /// The replication progress of `host`. `None` for the leader itself and for non-members.
    pub fn progress_of(&self, host: NodeId) -> Option<&Progress> {
        self.progress.iter().find(|progress| progress.host == host)
    }
}

/// Raft's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Timer {
    /// The election timeout of a follower or candidate.
    Election,
    /// The leader's heartbeat interval.
    Heartbeat,
}

impl Node for Raft {
    type Service = LogService;
    type Message = Message;
    type Timer = Timer;
    type Params = RaftParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &RaftParams) -> Self {
        Raft::recover(ctx, params)
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Message) {
        self.handle(ctx, from, message);
        self.take_snapshot_if_due(ctx);
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Timer) {
        match (timer, &self.role) {
            (Timer::Election, Role::Follower(_) | Role::Candidate(_)) => {
                self.on_election_timer(ctx);
            }
            (Timer::Heartbeat, Role::Leader(_)) => self.on_heartbeat_timer(ctx),
            // A role change cancels the old role's timer.
            (Timer::Election, Role::Leader(_))
            | (Timer::Heartbeat, Role::Follower(_) | Role::Candidate(_)) => {}
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: LogOp) {
        match (op, &self.role) {
            (LogOp::Append(command), Role::Leader(_)) => self.on_append_request(ctx, id, command),
            (LogOp::Read, Role::Leader(_)) => self.on_read_request(ctx, id, ReadKind::Entries),
            (LogOp::Read, Role::Follower(_)) => {
                self.on_read_at_follower(ctx, id, ReadKind::Entries)
            }
            (LogOp::Barrier, Role::Leader(_)) => self.on_read_request(ctx, id, ReadKind::Barrier),
            (LogOp::Barrier, Role::Follower(_)) => {
                self.on_read_at_follower(ctx, id, ReadKind::Barrier);
            }
            (LogOp::Members { voters, learners }, Role::Leader(_)) => {
                self.on_members_request(ctx, id, Members::new(voters, learners));
            }
            (LogOp::Lead(host), Role::Leader(_)) => self.on_lead_request(ctx, id, host),
            (LogOp::Append(_) | LogOp::Members { .. } | LogOp::Lead(_), Role::Follower(_))
            | (_, Role::Candidate(_)) => ctx.try_elsewhere(id, self.leader()),
        }
    }

    /// Hashes the state that invariants read. Most heartbeats leave the hash unchanged.
    fn state_fingerprint(&self) -> Option<u64> {
        // Hash the term first. As a start value, its change could cancel one of the log's version.
        let mut fingerprint = Digest::new();
        fingerprint.fold(self.term);
        fingerprint.fold2(self.log.version(), self.log.last_index());
        fingerprint.fold2(self.commit, self.configs.latest_index());
        let vote = self.voted_for.map_or(0, |host| u64::from(host.number()) + 1);
        fingerprint.fold2(self.snapshot.index, vote);
        if let Role::Leader(leader) = &self.role {
            fingerprint.fold2(1, leader.persisted);
            for progress in &leader.progress {
                fingerprint.fold2(progress.next, progress.matched);
            }
        }
        Some(fingerprint.value())
    }

    /// File contents are unknown after a failed sync (Rebello et al., USENIX ATC 2020), so the host
    /// restarts and recovers from its disk.
    fn on_disk_error(&mut self, ctx: &mut Context<'_, Self>, error: DiskError) {
        planted!(self, SyncErrorRetried => return);
        ctx.note(|| format!("crashes: {error}"));
        ctx.crash();
    }
}

/// Messages.
impl Raft {
    fn handle(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: Message) {
        // A saved snapshot is valid in any term.
        if let Message::SnapshotSaved { index, .. } = message {
            return self.on_snapshot_saved(ctx, index);
        }
        if let Message::Persisted { .. } = message {
            self.stalled = false;
        }
        if message.is_candidacy() && self.has_active_leader(ctx) {
            return self.ignore_candidate(ctx, from, &message);
        }
        // Record the sender's report of an active leader, regardless of the message's term.
        if let (Message::PreVoteReply { has_leader: true, .. }, Role::Follower(follower)) =
            (&message, &mut self.role)
        {
            follower.hosts_with_leader.insert(from);
        }
        let term = message.term();
        if term > self.term {
            planted!(self, LeaderIgnoresHigherTerm if bugs::is_append_reply(&message) => return);
            planted!(self, PreVoteHidesTerm => return bugs::hide_term(self, ctx, from, message));
            self.adopt_term(ctx, term);
        } else if term < self.term {
            return self.on_stale(ctx, from, message);
        }
        self.on_current(ctx, from, message);
    }

    /// Dispatches a message of the current term.
    pub(super) fn on_current(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: Message) {
        match (message, &self.role) {
            (Message::PreVote { last_index, last_term, .. }, _) => {
                self.on_pre_vote(ctx, from, last_index, last_term);
            }
            (Message::PreVoteReply { granted, .. }, Role::Follower(_)) => {
                self.on_pre_vote_reply(ctx, from, granted);
            }
            (Message::Vote { last_index, last_term, .. }, _) => {
                self.on_vote(ctx, from, last_index, last_term);
            }
            (Message::VoteReply { granted, .. }, Role::Candidate(_)) => {
                self.on_vote_reply(ctx, from, granted);
            }
            (Message::AppendEntries(append), Role::Follower(_) | Role::Candidate(_)) => {
                self.on_append(ctx, from, append);
            }
            (Message::AppendReply { round, outcome, .. }, Role::Leader(_)) => {
                self.on_append_reply(ctx, from, round, outcome);
            }
            (Message::InstallSnapshot(chunk), Role::Follower(_) | Role::Candidate(_)) => {
                self.on_install(ctx, from, chunk);
            }
            (Message::InstallReply { index, received, .. }, Role::Leader(_)) => {
                self.on_install_reply(ctx, from, index, received);
            }
            (Message::TimeoutNow { .. }, Role::Follower(_)) => self.on_timeout_now(ctx),
            (Message::UnreachableVoter { host, .. }, Role::Leader(_)) => {
                self.on_unreachable_voter(ctx, from, host)
            }
            (Message::Persisted { index, .. }, Role::Leader(_)) => self.on_persisted(ctx, index),
            (Message::ReadIndex { serial, .. }, Role::Leader(_)) => {
                self.on_read_index(ctx, from, serial);
            }
            (Message::ReadIndexReply { serial, commit, .. }, Role::Follower(_)) => {
                self.on_read_index_reply(ctx, serial, commit);
            }
            // These messages are for a role that the node does not have. A term has only one
            // leader, so a leader never receives entries.
            (Message::PreVoteReply { .. }, Role::Candidate(_) | Role::Leader(_))
            | (Message::VoteReply { .. }, Role::Follower(_) | Role::Leader(_))
            | (Message::AppendEntries(_) | Message::InstallSnapshot(_), Role::Leader(_))
            | (Message::AppendReply { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::InstallReply { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::TimeoutNow { .. }, Role::Candidate(_) | Role::Leader(_))
            | (Message::UnreachableVoter { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::Persisted { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::ReadIndex { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::ReadIndexReply { .. }, Role::Candidate(_) | Role::Leader(_)) => {}
            (Message::SnapshotSaved { .. }, _) => unreachable!("handled before the term check"),
        }
    }

    /// Rejects a request from an earlier term (section 5.1). The reply carries the current term, so
    /// that the sender steps down. Stale replies are dropped.
    fn on_stale(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: Message) {
        if message.term() + 2 <= self.term {
            ctx.reached(metrics::STALE_TERM_MESSAGE);
        }
        let term = self.term;
        planted!(self, StaleVoteCounted => bugs::count_stale_vote(self, ctx, from, &message));
        match message {
            Message::PreVote { .. } => {
                planted!(self, PreVoteHidesTerm => return);
                ctx.send(from, Message::PreVoteReply { term, granted: false, has_leader: false });
            }
            Message::Vote { .. } => ctx.send(from, Message::VoteReply { term, granted: false }),
            Message::AppendEntries(append @ Append { prev_index, .. }) => {
                planted!(self, StaleAppendAccepted => return bugs::accept_stale(self, ctx, append));
                planted!(self, StaleAppendResetsTimer => self.reset_election_timer(ctx));
                // Do not echo the round number. If the sender has been re-elected, it could mistake
                // the old number for a round of its new term.
                let round = 0;
                planted!(self, StaleRoundConfirmed => let round = append.round);
                let index = self.log.last_index() + 1;
                let outcome = AppendOutcome::Conflict { rejected: prev_index, term: None, index };
                ctx.send(from, Message::AppendReply { term, round, outcome });
            }
            Message::InstallSnapshot(SnapshotChunk { index, .. }) => {
                ctx.send(from, Message::InstallReply { term, index, received: 0 });
            }
            Message::PreVoteReply { .. }
            | Message::VoteReply { .. }
            | Message::AppendReply { .. }
            | Message::InstallReply { .. }
            | Message::TimeoutNow { .. }
            | Message::UnreachableVoter { .. }
            | Message::Persisted { .. }
            | Message::SnapshotSaved { .. }
            | Message::ReadIndex { .. }
            | Message::ReadIndexReply { .. } => {}
        }
    }

    /// Section 5.1: a server that sees a higher term adopts it and becomes a follower.
    pub(super) fn adopt_term(&mut self, ctx: &mut Ctx<'_>, term: Term) {
        planted!(self, DeposedLeaderStampsNewTerm => return bugs::stamp_term(self, ctx, term));
        self.term = term;
        self.voted_for = None;
        self.save_state(ctx);
        self.become_follower(ctx, None);
    }

    pub(super) fn become_follower(&mut self, ctx: &mut Ctx<'_>, leader: Option<NodeId>) {
        let next = Follower { leader, ..Follower::default() };
        planted!(self, WaitersByIndex => let next = bugs::inherit_waiters(self, next));
        match std::mem::replace(&mut self.role, Role::Follower(next)) {
            Role::Follower(old) => old.redirect_reads(ctx),
            Role::Candidate(_) => {}
            Role::Leader(deposed) => {
                ctx.reached(metrics::LEADER_DEPOSED);
                ctx.note(|| "steps down".to_owned());
                ctx.cancel_timer(Timer::Heartbeat);
                self.reset_election_timer(ctx);
                self.finish_pending_requests(ctx, deposed);
            }
        }
    }
}

/// Accessors.
impl Raft {
    /// The latest term that the node has seen.
    #[inline]
    pub fn term(&self) -> Term {
        self.term
    }

    /// The candidate that the node voted for in this term.
    pub fn voted_for(&self) -> Option<NodeId> {
        self.voted_for
    }

    /// The in-memory log.
    #[inline]
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// The current configuration: the latest one in the log.
    #[inline]
    pub fn members(&self) -> &Members {
        self.configs.latest()
    }

    /// All configurations in the retained log.
    pub fn configs(&self) -> &ConfigHistory {
        &self.configs
    }

    /// The latest durable snapshot. Its index is 0 if there is none.
    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// The highest index known to be committed.
    #[inline]
    pub fn commit(&self) -> Index {
        self.commit
    }

    /// The role in the current term.
    #[inline]
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// The leader state, if this node is the leader.
    #[inline]
    pub fn as_leader(&self) -> Option<&Leader> {
        match &self.role {
            Role::Leader(leader) => Some(leader),
            Role::Follower(_) | Role::Candidate(_) => None,
        }
    }

    /// Whether this node considers itself the leader.
    #[inline]
    pub fn is_leader(&self) -> bool {
        self.as_leader().is_some()
    }

    /// The leader that this node follows, if known.
    pub fn leader(&self) -> Option<NodeId> {
        match &self.role {
            Role::Follower(follower) => follower.leader,
            Role::Candidate(_) | Role::Leader(_) => None,
        }
    }

    pub(super) fn leader_mut(&mut self) -> &mut Leader {
        match &mut self.role {
            Role::Leader(leader) => leader,
            Role::Follower(_) | Role::Candidate(_) => unreachable!("the node must be the leader"),
        }
    }
}
