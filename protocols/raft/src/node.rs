//! Raft basics: node state, roles and event dispatch. Sections and figures are those of Ongaro and
//! Ousterhout, "In Search of an Understandable Consensus Algorithm (Extended Version)".
//!
//! ```text
//!              times out               wins a majority
//!   Follower ------------> Candidate -----------------> Leader         figure 4
//!      ^                       |                          |
//!      +-----------------------+--------------------------+
//!        sees a leader, or a higher term     sees a higher term
//! ```
//!
//! The kernel calls the handlers of [`Node`] below. One write takes this path:
//!
//! 1. `on_request`: the leader appends the command to its log (`clients.rs`).
//! 2. It sends the entry to its followers, and syncs its own copy (`replication.rs`).
//! 3. `on_message`: a follower checks the term (`terms.rs`), syncs the entry, and acknowledges it.
//! 4. `on_message`: once a majority has the entry, the leader commits it and answers the client.
//!
//! `on_timer` starts elections (`election.rs`) and sends heartbeats (`leadership.rs`).
//!
//! Skip each `planted!` line. It does nothing unless a scenario plants that bug.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use seedbed_common::planted;
use seedbed_services::log::{Log as LogService, LogOp};
use seedbed_sim::{Context, DiskError, Node, NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::bugs::{Bug, BugState};
use crate::clients::{FollowerRead, LeaderRead, PendingWrite, ReadKind};
use crate::compaction::{IncomingSnapshot, PendingSnapshot, Snapshot};
use crate::etcd::Ticks;
use crate::leadership::Transfer;
use crate::log::{Index, Log, Term};
use crate::members::{ConfigHistory, Members};
use crate::membership::Change;
use crate::message::{Message, ReadId};
use crate::params::RaftParams;
use crate::pipelining::Progress;
use crate::rounds::Rounds;
use crate::storage::Storage;
use crate::throttle::LinkEstimate;

pub(crate) type Ctx<'a> = Context<'a, Raft>;

/// A Raft node. The fields name the variables of figure 2 that they stand for.
///
/// Traces and pages show the state of a node through `Serialize`, and a search compares it.
#[derive(Clone, Debug, Serialize)]
pub struct Raft {
    #[serde(skip)]
    pub(crate) params: RaftParams,
    #[serde(skip)]
    pub(crate) storage: Storage,

    // --- The state of the paper: figure 2, with configurations and snapshots ---
    /// `currentTerm`: the latest term seen. Persistent.
    pub(crate) term: Term,
    /// `votedFor`: the vote cast in this term. Persistent.
    pub(crate) voted_for: Option<NodeId>,
    /// `log[]`: the entries. Persistent.
    pub(crate) log: Log,
    /// The configurations in the log.
    pub(crate) configs: ConfigHistory,
    /// The latest durable snapshot.
    #[serde(skip)]
    pub(crate) snapshot: Snapshot,
    /// The snapshot being written.
    #[serde(skip)]
    pub(crate) pending_snapshot: Option<PendingSnapshot>,
    /// `commitIndex`: the highest index known to be committed. Volatile.
    pub(crate) commit: Index,
    /// `lastApplied`: the highest index delivered to the application. Invariant: equals `commit`
    /// after every step.
    pub(crate) delivered: Index,
    pub(crate) role: Role,

    // --- Extensions. A first reading can skip them. ---
    /// The id of the latest read that this host received as a follower.
    pub(crate) last_read_id: ReadId,
    /// The last contact with a leader of any term, on the monotonic clock.
    pub(crate) last_leader_contact: Option<Duration>,
    #[serde(skip)]
    pub(crate) ticks: Option<Ticks>,
    /// True from a restart until the commit index first advances.
    pub(crate) is_recovering: bool,
    /// A disk operation failed. The node acknowledges nothing further, and crashes after this step.
    pub(crate) has_disk_failed: bool,
    /// The node stepped down because of a stalled sync, and that sync is still in flight.
    pub(crate) is_disk_stalled: bool,
    /// The links to the followers of this host's earlier terms as leader.
    #[serde(skip)]
    pub(crate) links: VecMap<NodeId, LinkEstimate>,
    /// Always `None` unless a scenario plants a bug.
    pub(crate) bug_state: Option<Box<BugState>>,
}

/// A node's role in the current term, with the state of that role (figure 4).
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
#[expect(clippy::large_enum_variant, reason = "a host has one role, and a box would slow a leader")]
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
    pub(crate) hosts_with_leader: VecSet<NodeId>,
    /// A snapshot that the leader is sending.
    pub(crate) incoming_snapshot: Option<IncomingSnapshot>,
    /// Reads that wait for their read index, or for the commit index to reach it.
    pub(crate) reads: Vec<FollowerRead>,
}

/// A candidate's volatile state.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Candidate {
    /// The hosts that voted for this candidate. Its own vote counts once it is durable.
    pub votes: VecSet<NodeId>,
}

/// A leader's volatile state.
#[derive(Clone, Debug, Serialize)]
pub struct Leader {
    /// `nextIndex[]` and `matchIndex[]` of every other member, sorted by host. A follower's
    /// position in this list is its *slot*.
    #[serde(serialize_with = "crate::view::progress_by_host")]
    pub progress: Vec<Progress>,
    /// The last durable index of the leader's own log.
    pub persisted: Index,
    /// The age of the log sync in flight, if any. It is counted in heartbeats, so that a process
    /// pause does not look like a disk stall.
    pub(crate) sync_age: Option<u32>,
    /// The heartbeat rounds that confirm the leadership.
    pub(crate) rounds: Rounds,
    /// Client requests that wait for their entry to commit, sorted by index.
    pub(crate) writes: VecDeque<PendingWrite>,
    /// Reads that wait for a quorum to confirm the leadership, sorted by round.
    pub(crate) reads: Vec<LeaderRead>,
    /// The membership change in progress.
    pub(crate) change: Option<Change>,
    /// The leadership transfer in progress.
    pub(crate) transfer: Option<Transfer>,
    /// Whether this leader has sent TimeoutNow in this term.
    pub(crate) has_sent_timeout_now: bool,
}

impl Leader {
    /// The state of a leader that was elected at time `now`, before it tracks any follower.
    pub(crate) fn new(now: Duration) -> Leader {
        Leader {
            progress: Vec::new(),
            persisted: 0,
            sync_age: None,
            rounds: Rounds::new(now),
            writes: VecDeque::new(),
            reads: Vec::new(),
            change: None,
            transfer: None,
            has_sent_timeout_now: false,
        }
    }

    pub(crate) fn slot_of(&self, host: NodeId) -> Option<usize> {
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
    /// The interval of the option `keep_alive`.
    KeepAlive,
    /// The start of a heartbeat round that several reads share.
    SharedRound,
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Timer::Election => "election",
            Timer::Heartbeat => "heartbeat",
            Timer::KeepAlive => "keep-alive",
            Timer::SharedRound => "shared-round",
        })
    }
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
        let could_campaign = self.may_campaign(ctx.me());
        // `terms.rs` applies the term rules of section 5.1, and dispatches by the message's kind.
        self.handle(ctx, from, message);
        // A new voter has no timer yet. If this was its leader's last message, it may be the only
        // host whose log can win an election.
        if !could_campaign && self.may_campaign(ctx.me()) {
            ctx.set_timer(Timer::Election, self.params.election_timeout_max());
        }
        // The snapshot comes last, so that the replies of this step do not wait for its sync.
        self.take_snapshot_if_due(ctx);
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Timer) {
        match (timer, &self.role) {
            (Timer::Election, Role::Follower(_) | Role::Candidate(_)) => {
                self.on_election_timer(ctx);
            }
            (Timer::Heartbeat, Role::Leader(_)) => self.on_heartbeat_timer(ctx),
            (Timer::SharedRound, Role::Leader(_)) => self.on_shared_round_timer(ctx),
            (Timer::KeepAlive, _) => self.send_keep_alives(ctx),
            // The timer belongs to an earlier role.
            (Timer::Election, Role::Leader(_))
            | (Timer::Heartbeat | Timer::SharedRound, Role::Follower(_) | Role::Candidate(_)) => {}
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: LogOp) {
        match (op, &self.role) {
            (LogOp::Append(command), Role::Leader(_)) => self.on_append_request(ctx, id, command),
            (LogOp::Members { voters, learners }, Role::Leader(_)) => {
                self.on_members_request(ctx, id, Members::new(voters, learners));
            }
            (LogOp::Lead(host), Role::Leader(_)) => self.on_transfer_request(ctx, id, host),
            // A barrier is a read without data. A state machine uses it before it reads its state.
            (LogOp::Read, Role::Leader(_)) => self.on_read_at_leader(ctx, id, ReadKind::Entries),
            (LogOp::Barrier, Role::Leader(_)) => self.on_read_at_leader(ctx, id, ReadKind::Barrier),
            // Followers serve reads too, with the help of the leader (thesis, section 6.4).
            (LogOp::Read, Role::Follower(_)) => {
                self.on_read_at_follower(ctx, id, ReadKind::Entries);
            }
            (LogOp::Barrier, Role::Follower(_)) => {
                self.on_read_at_follower(ctx, id, ReadKind::Barrier);
            }
            // Section 8: only the leader changes the log. Other hosts name it, if they know it.
            (LogOp::Append(_) | LogOp::Members { .. } | LogOp::Lead(_), Role::Follower(_))
            | (_, Role::Candidate(_)) => ctx.try_elsewhere(id, self.leader()),
        }
    }

    /// File contents are unknown after a failed sync (Rebello et al., USENIX ATC 2020), so the host
    /// reboots and recovers from its disk. A new process would still read the lost data from the
    /// page cache.
    fn on_disk_error(&mut self, ctx: &mut Context<'_, Self>, error: DiskError) {
        planted!(self, SyncErrorRetried => return);
        self.note(ctx, || format!("reboots after a failed sync ({error})"));
        ctx.reboot();
    }

    fn describe_timer(timer: Timer) -> String {
        timer.to_string()
    }

    /// The kernel skips the invariants after a step that leaves this value unchanged.
    fn state_fingerprint(&self) -> Option<u64> {
        Some(self.fingerprint())
    }
}

/// Accessors.
impl Raft {
    /// The options that the node has started with.
    pub fn params(&self) -> &RaftParams {
        &self.params
    }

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

    /// The node's term, if it is the leader.
    #[inline]
    pub fn leading_term(&self) -> Option<Term> {
        self.is_leader().then_some(self.term)
    }

    /// Whether an entry of the current term is committed. Until then, a new leader does not know
    /// which of its older entries are committed (section 8).
    pub(crate) fn has_committed_in_term(&self) -> bool {
        self.log.term_at(self.commit) == Some(self.term)
    }

    pub(crate) fn leader_mut(&mut self) -> &mut Leader {
        match &mut self.role {
            Role::Leader(leader) => leader,
            Role::Follower(_) | Role::Candidate(_) => unreachable!("the node must be the leader"),
        }
    }

    /// Adds a note to the trace. On a host in several groups, the note names this node's group.
    pub(crate) fn note(&self, ctx: &mut Ctx<'_>, text: impl FnOnce() -> String) {
        ctx.note(|| match self.params.group {
            Some(group) => format!("{} in group {group}", text()),
            None => text(),
        });
    }
}
