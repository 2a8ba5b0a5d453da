//! The state of a server, and leader election (Ongaro and Ousterhout 2014, section 5.2).

use seedbed::prelude::{BTreeMap, BTreeSet, Deserialize, Duration, Message, NodeId, Serialize};
use seedbed_labs::raft::{Raft, RaftContext, Report, Role};

use crate::{design, mistake};

const HEARTBEAT: Duration = Duration::from_millis(100);

pub type Ctx<'a> = RaftContext<'a, Server>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    pub term: u64,
    pub command: String,
}

/// The place of an entry. A greater one is more up-to-date.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    pub term: u64,
    pub index: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Snapshot {
    pub last: Position,
    pub data: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum RaftMessage {
    /// Asks whether the sender could win the term after `term`.
    RequestPreVote {
        term: u64,
        last: Position,
    },
    PreVote {
        term: u64,
        granted: bool,
    },
    RequestVote {
        term: u64,
        last: Position,
    },
    Vote {
        term: u64,
        granted: bool,
    },
    Append {
        term: u64,
        previous: Position,
        entries: Vec<Entry>,
        commit: u64,
    },
    InstallSnapshot {
        term: u64,
        snapshot: Snapshot,
    },
    /// On success, `index` is the last matching entry. Otherwise the leader goes on after it.
    AppendReply {
        term: u64,
        success: bool,
        index: u64,
    },
}

impl RaftMessage {
    fn term(&self) -> u64 {
        let (Self::RequestVote { term, .. }
        | Self::RequestPreVote { term, .. }
        | Self::PreVote { term, .. }
        | Self::Vote { term, .. }
        | Self::Append { term, .. }
        | Self::InstallSnapshot { term, .. }
        | Self::AppendReply { term, .. }) = self;
        *term
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum RaftTimer {
    Election,
    Heartbeat,
}

#[derive(Default, Serialize, Deserialize)]
pub struct Persistent {
    pub term: u64,
    pub voted_for: Option<NodeId>,
    pub snapshot: Snapshot,
    /// The entries after the snapshot.
    pub log: Vec<Entry>,
}

/// Invariant: `matched < next`.
#[derive(Clone, Copy, Serialize)]
pub struct Progress {
    pub next: u64,
    pub matched: u64,
}

#[derive(Default, Serialize)]
pub struct Server {
    pub state: Persistent,
    pub role: Role,
    votes: BTreeSet<NodeId>,
    /// Empty unless a pre-vote is in progress.
    pre_votes: BTreeSet<NodeId>,
    leader_heard_at: Option<Duration>,
    /// The servers that have sent a message since the last quorum check.
    heard: BTreeSet<NodeId>,
    pub followers: BTreeMap<NodeId, Progress>,
    pub commit: u64,
    pub applied: u64,
}

impl Raft for Server {
    type Message = RaftMessage;
    type Timer = RaftTimer;

    fn boot(ctx: &mut Ctx<'_>) -> Server {
        let mut server = Server { state: ctx.load().unwrap_or_default(), ..Server::default() };
        if mistake("vote-not-saved") {
            server.state.voted_for = None;
        }
        if mistake("snapshot-term-not-saved") {
            server.state.snapshot.last.term = 0;
        }
        let Snapshot { last, data } = server.state.snapshot.clone();
        if last.index > 0 && !mistake("snapshot-not-applied-at-boot") {
            ctx.apply_snapshot(last.index, data);
        }
        server.commit = last.index;
        server.applied = last.index;
        reset_election_timer(ctx);
        server
    }

    fn on_message(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: RaftMessage) {
        // All servers: a message from a later term makes the receiver a follower in that term.
        let is_other = message.term() != self.state.term && mistake("adopts-any-term");
        if message.term() > self.state.term || is_other {
            self.role = Role::Follower;
            self.state.term = message.term();
            if !mistake("vote-kept-in-new-term") {
                self.state.voted_for = None;
            }
            self.pre_votes.clear();
            if !mistake("term-not-saved") {
                ctx.save(&self.state);
            }
        }
        self.heard.insert(from);
        let term = self.state.term;
        let is_current = message.term() == term;
        match message {
            RaftMessage::RequestPreVote { last, .. } => {
                let granted = is_current && last >= self.last() && !self.has_leader(ctx);
                ctx.send(from, RaftMessage::PreVote { term, granted });
            }
            RaftMessage::PreVote { granted, .. } => {
                if granted && is_current {
                    self.add_pre_vote(ctx, from);
                }
            }
            RaftMessage::RequestVote { last, .. } => {
                let may_ask = is_current || mistake("stale-candidate-accepted");
                let granted = may_ask && self.grant_vote(ctx, from, last);
                ctx.send(from, RaftMessage::Vote { term, granted });
            }
            RaftMessage::Vote { granted, .. } => {
                if granted && (is_current || mistake("stale-votes-counted")) {
                    self.add_vote(ctx, from);
                }
            }
            RaftMessage::AppendReply { success, index, .. } => {
                if (is_current || mistake("stale-replies-counted")) && self.role == Role::Leader {
                    self.on_append_reply(ctx, from, success, index);
                }
            }
            _ if !is_current && !mistake("stale-leader-accepted") => {
                ctx.send(from, RaftMessage::AppendReply { term, success: false, index: 0 });
            }
            RaftMessage::Append { previous, entries, commit, .. } => {
                self.follow(ctx);
                self.on_append(ctx, from, previous, entries, commit);
            }
            RaftMessage::InstallSnapshot { snapshot, .. } => {
                self.follow(ctx);
                self.on_install_snapshot(ctx, from, snapshot);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Ctx<'_>, timer: RaftTimer) {
        match (timer, self.role) {
            (RaftTimer::Heartbeat, Role::Leader) => self.send_heartbeats(ctx),
            (RaftTimer::Heartbeat, _) => {}
            (RaftTimer::Election, Role::Leader) => self.check_quorum(ctx),
            (RaftTimer::Election, _) if design("pre-vote") => self.start_pre_vote(ctx),
            (RaftTimer::Election, _) => self.start_election(ctx),
        }
    }

    fn start(&mut self, ctx: &mut Ctx<'_>, command: String) -> Option<u64> {
        if self.role != Role::Leader {
            return None;
        }
        self.state.log.push(Entry { term: self.state.term, command });
        if !mistake("start-not-saved") {
            ctx.save(&self.state);
        }
        if !mistake("waits-for-heartbeat") {
            self.replicate(ctx);
        }
        Some(self.last().index)
    }

    fn snapshot(&mut self, ctx: &mut Ctx<'_>, index: u64, data: String) {
        let first = self.state.snapshot.last.index;
        if index <= first || mistake("log-never-trimmed") {
            return;
        }
        let mut last = Position { term: self.term_at(index).expect("an applied entry"), index };
        if mistake("snapshot-has-current-term") {
            last.term = self.state.term;
        }
        self.state.log.drain(..(index - first) as usize);
        self.state.snapshot = Snapshot { last, data };
        ctx.save(&self.state);
    }

    fn report(&self) -> Report {
        let mut log_terms = Vec::from_iter(self.state.log.iter().map(|entry| entry.term));
        if mistake("placeholder-reported") {
            log_terms.insert(0, 0);
        }
        Report {
            role: self.role,
            term: self.state.term,
            voted_for: self.state.voted_for,
            commit_index: self.commit,
            snapshot_index: self.state.snapshot.last.index,
            log_terms,
        }
    }
}

fn shortest_timeout() -> Duration {
    if design("short-timeouts") {
        return Duration::from_millis(200);
    }
    Duration::from_millis(if design("long-timeouts") { 800 } else { 300 })
}

fn is_majority(ctx: &Ctx<'_>, servers: &BTreeSet<NodeId>) -> bool {
    2 * servers.len() > ctx.peers().len() + 1
}

fn reset_election_timer(ctx: &mut Ctx<'_>) {
    let shortest = shortest_timeout();
    let spread = if mistake("fixed-timeout") { Duration::ZERO } else { shortest };
    let timeout = ctx.random_duration(shortest, shortest + spread);
    ctx.set_timer(RaftTimer::Election, timeout);
}

impl Server {
    pub fn last(&self) -> Position {
        let index = self.state.snapshot.last.index + self.state.log.len() as u64;
        Position { term: self.term_at(index).expect("the last entry"), index }
    }

    /// `None` if the entry is missing, or precedes the last one of the snapshot.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        let snapshot = self.state.snapshot.last;
        match index.checked_sub(snapshot.index)? {
            0 => Some(snapshot.term),
            offset => self.state.log.get(offset as usize - 1).map(|entry| entry.term),
        }
    }

    fn follow(&mut self, ctx: &mut Ctx<'_>) {
        self.role = Role::Follower;
        self.pre_votes.clear();
        self.leader_heard_at = Some(ctx.now());
        if mistake("heartbeat-clears-vote") {
            self.state.voted_for = None;
        }
        if !mistake("heartbeat-ignored") {
            reset_election_timer(ctx);
        }
    }

    fn has_leader(&self, ctx: &Ctx<'_>) -> bool {
        let is_recent = |heard_at| ctx.now() < heard_at + shortest_timeout();
        self.role == Role::Leader || self.leader_heard_at.is_some_and(is_recent)
    }

    fn check_quorum(&mut self, ctx: &mut Ctx<'_>) {
        self.heard.insert(ctx.me());
        if design("check-quorum") && !is_majority(ctx, &self.heard) {
            self.role = Role::Follower;
        }
        self.heard.clear();
        reset_election_timer(ctx);
    }

    fn start_pre_vote(&mut self, ctx: &mut Ctx<'_>) {
        self.role = Role::Follower;
        self.pre_votes = BTreeSet::from([ctx.me()]);
        reset_election_timer(ctx);
        for peer in ctx.peers() {
            ctx.send(
                peer,
                RaftMessage::RequestPreVote { term: self.state.term, last: self.last() },
            );
        }
    }

    fn add_pre_vote(&mut self, ctx: &mut Ctx<'_>, voter: NodeId) {
        if self.pre_votes.is_empty() {
            return;
        }
        self.pre_votes.insert(voter);
        if is_majority(ctx, &self.pre_votes) {
            self.pre_votes.clear();
            self.start_election(ctx);
        }
    }

    fn start_election(&mut self, ctx: &mut Ctx<'_>) {
        self.role = Role::Candidate;
        self.state.term += 1;
        self.state.voted_for = Some(ctx.me());
        if !mistake("votes-not-cleared") {
            self.votes.clear();
        }
        self.votes.insert(ctx.me());
        ctx.save(&self.state);
        reset_election_timer(ctx);
        for peer in ctx.peers() {
            ctx.send(peer, RaftMessage::RequestVote { term: self.state.term, last: self.last() });
        }
    }

    fn grant_vote(&mut self, ctx: &mut Ctx<'_>, candidate: NodeId, last: Position) -> bool {
        let is_free = self.state.voted_for.is_none_or(|voted_for| voted_for == candidate);
        // Section 5.4.1: the later last term wins, and then the longer log.
        let mut is_up_to_date = last >= self.last();
        if mistake("longest-log-wins") {
            is_up_to_date = last.index >= self.last().index;
        }
        if mistake("last-term-decides") {
            is_up_to_date = last.term >= self.last().term;
        }
        if mistake("voter-ignores-snapshot") && self.state.log.is_empty() {
            is_up_to_date = true;
        }
        let granted = (is_free || mistake("grants-every-vote")) && is_up_to_date;
        if granted {
            self.state.voted_for = Some(candidate);
            if !mistake("granted-vote-not-saved") {
                ctx.save(&self.state);
            }
            reset_election_timer(ctx);
        }
        granted
    }

    fn add_vote(&mut self, ctx: &mut Ctx<'_>, voter: NodeId) {
        if self.role != Role::Candidate {
            return;
        }
        self.votes.insert(voter);
        let peers = ctx.peers();
        let servers = peers.len() + 1;
        let needed = if mistake("half-is-majority") { servers / 2 } else { servers / 2 + 1 };
        if self.votes.len() >= needed {
            self.role = Role::Leader;
            let progress = Progress { next: self.last().index + 1, matched: 0 };
            self.followers = peers.into_iter().map(|peer| (peer, progress)).collect();
            self.send_heartbeats(ctx);
        }
    }

    fn send_heartbeats(&mut self, ctx: &mut Ctx<'_>) {
        self.replicate(ctx);
        ctx.set_timer(RaftTimer::Heartbeat, HEARTBEAT);
    }
}
