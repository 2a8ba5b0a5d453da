//! A Raft node: its state, what it does with each thing that happens, and what all roles share.

use std::time::Duration;

use seedbed_sim::digest::Digest;
use seedbed_sim::{Context, DiskError, DiskResult, Node, NodeId, OpId};
use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use super::candidate::Candidate;
use super::follower::Follower;
use super::leader::Leader;
use super::log::{Entry, Index, Log, Payload, Term};
use super::members::{Members, Roster};
use super::message::{Append, AppendOutcome, Message, Piece};
use super::milestones;
use super::params::{Params, Reads};
use super::progress::Progress;
use super::reads::Wish;
use super::snapshot::{Saving, Snapshot};
use super::storage::{self, Recovered, Storage, Unreadable};
use seedbed_services::{Command, Committed, Log as LogService, LogOp, LogRet};

/// The context of a handler.
pub(super) type Ctx<'a> = Context<'a, Raft>;

/// A Raft node.
#[derive(Clone, Debug, Serialize)]
pub struct Raft {
    #[serde(skip)]
    pub(super) params: Params,
    #[serde(skip)]
    pub(super) storage: Storage,
    /// The latest term that it has seen. On the disk.
    pub(super) term: Term,
    /// Who got its vote of this term. On the disk.
    pub(super) voted_for: Option<NodeId>,
    /// The log. On the disk.
    pub(super) log: Log,
    /// The configurations in the log.
    pub(super) roster: Roster,
    /// The latest snapshot that is durable. On the disk.
    #[serde(skip)]
    pub(super) snapshot: Snapshot,
    /// The one that is being written.
    #[serde(skip)]
    pub(super) saving: Option<Saving>,
    /// The highest index known to be committed. Learned anew after a restart.
    pub(super) commit: Index,
    /// The highest index delivered upward. All up to `commit`, at the end of every step.
    pub(super) delivered: Index,
    /// What it is in this term.
    pub(super) role: Role,
    /// The number of its last question to a leader. No two questions have the same, whatever
    /// becomes of this host in between: an old answer to another question would make a stale read.
    pub(super) serial: u64,
    /// When it last heard from a leader, of whatever term, on its monotonic clock.
    pub(super) heard_at: Option<Duration>,
    /// What it believed of others when it led last: only with the planted bug
    /// progress-survives-leadership.
    #[serde(skip)]
    pub(super) remembered: Vec<Progress>,
    /// Whether this is not the host's first life.
    pub(super) restarted: bool,
    /// Its disk has failed it: it promises nothing any more, and crashes when the step ends.
    pub(super) failed: bool,
    /// It stepped down because of a stalled sync, and that sync is still in flight.
    pub(super) stalled: bool,
}

/// What a node is in its term, with what only that role knows.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// It answers candidates and leaders.
    Follower(Follower),
    /// It collects votes.
    Candidate(Candidate),
    /// It takes the clients' operations and replicates its log.
    Leader(Leader),
}

/// Timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Timer {
    /// A follower or a candidate has waited long enough.
    Election,
    /// A leader says that it is alive.
    Heartbeat,
}

impl Node for Raft {
    type Service = LogService;
    type Message = Message;
    type Timer = Timer;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        let (found, failed) = match storage::recover(ctx, params.bug) {
            Ok(found) => (found, false),
            Err(Unreadable::Failed(error)) => {
                ctx.note(|| format!("cannot boot: {error}"));
                (Recovered::default(), true)
            }
            Err(Unreadable::Damaged(file)) => {
                ctx.note(|| format!("takes no part: its file {file:?} is damaged"));
                ctx.reached(milestones::DISK_DAMAGE_NOTICED);
                (Recovered::default(), true)
            }
        };
        if failed {
            ctx.crash();
        }
        let restarted = ctx.incarnation() > 1;
        let first = Members::new(ctx.members().to_vec(), Vec::new());
        let snapshot = found.snapshot.unwrap_or_default();
        let members = if snapshot.index > 0 { snapshot.members.clone() } else { first };
        let mut node = Raft {
            params: params.clone(),
            storage: found.storage,
            term: found.term,
            voted_for: found.voted_for,
            log: Log::new(ctx.incarnation(), found.base, found.entries),
            roster: Roster::new(found.base.0, members),
            commit: snapshot.index,
            delivered: 0,
            snapshot,
            saving: None,
            role: Role::Follower(Follower::default()),
            serial: u64::from(ctx.incarnation()) << 32,
            heard_at: None,
            remembered: Vec::new(),
            restarted,
            failed,
            stalled: false,
        };
        node.find_members();
        // Whom it heard from before the crash is forgotten, and a lease may rest on it.
        // planted bug lease-forgotten-by-restart: what is forgotten does not bind.
        let is_bound = params.reads == Reads::Lease && !node.has(Bug::LeaseForgottenByRestart);
        node.heard_at = (restarted && is_bound).then(|| ctx.elapsed());
        node.deliver_up_to(ctx, node.commit);
        node.reset_election_timer(ctx);
        node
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
            // A role's timer is cancelled with the role.
            (Timer::Election, Role::Leader(_))
            | (Timer::Heartbeat, Role::Follower(_) | Role::Candidate(_)) => {}
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: LogOp) {
        match (op, &self.role) {
            (LogOp::Append(command), Role::Leader(_)) => self.on_append_request(ctx, id, command),
            (LogOp::Read, Role::Leader(_)) => self.on_read_request(ctx, id, Wish::Log),
            (LogOp::Read, Role::Follower(_)) => self.on_read_at_follower(ctx, id, Wish::Log),
            (LogOp::Barrier, Role::Leader(_)) => self.on_read_request(ctx, id, Wish::Nothing),
            (LogOp::Barrier, Role::Follower(_)) => {
                self.on_read_at_follower(ctx, id, Wish::Nothing);
            }
            (LogOp::Members { voters, learners }, Role::Leader(_)) => {
                self.on_members_request(ctx, id, Members::new(voters, learners));
            }
            (LogOp::Lead(host), Role::Leader(_)) => self.on_lead_request(ctx, id, host),
            (LogOp::Append(_) | LogOp::Members { .. } | LogOp::Lead(_), Role::Follower(_))
            | (_, Role::Candidate(_)) => ctx.refuse(id, self.leader()),
        }
    }

    /// What invariants look at: terms, the log, what is committed, who takes part, and what a
    /// leader believes of others. A heartbeat mostly changes none of it.
    fn stamp(&self) -> Option<u64> {
        let mut stamp = Digest::from_value(self.term);
        stamp.fold2(self.log.version(), self.log.last_index());
        stamp.fold2(self.commit, self.roster.latest_index());
        stamp.fold2(self.snapshot.index, self.voted_for.map_or(0, |host| u64::from(host.number())));
        if let Role::Leader(leader) = &self.role {
            stamp.fold2(1, leader.persisted);
            for progress in &leader.progress {
                stamp.fold2(progress.next, progress.matched);
            }
        }
        Some(stamp.value())
    }

    /// Nobody knows what a failed sync has left (Rebello et al., USENIX ATC 2020): only a restart
    /// reads what is there.
    fn on_disk_error(&mut self, ctx: &mut Context<'_, Self>, error: DiskError) {
        ctx.note(|| format!("crashes: {error}"));
        // planted bug sync-error-retried: the next sync will succeed.
        if !self.has(Bug::SyncErrorRetried) {
            ctx.crash();
        }
    }
}

/// What others may look at.
impl Raft {
    /// The latest term that it has seen.
    #[inline]
    pub fn term(&self) -> Term {
        self.term
    }

    /// Who got its vote of this term.
    pub fn voted_for(&self) -> Option<NodeId> {
        self.voted_for
    }

    /// Its log.
    #[inline]
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// Who takes part, as far as its log says: the configuration that it uses.
    #[inline]
    pub fn members(&self) -> &Members {
        self.roster.latest()
    }

    /// All configurations that its log still has.
    pub fn roster(&self) -> &Roster {
        &self.roster
    }

    /// Its latest durable snapshot; one of index 0 if it has none.
    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// The highest index that it knows to be committed.
    #[inline]
    pub fn commit(&self) -> Index {
        self.commit
    }

    /// What it is in this term.
    #[inline]
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// What it knows as the leader; none if it is not.
    #[inline]
    pub fn as_leader(&self) -> Option<&Leader> {
        match &self.role {
            Role::Leader(leader) => Some(leader),
            Role::Follower(_) | Role::Candidate(_) => None,
        }
    }

    /// Whether it believes that it leads its term.
    #[inline]
    pub fn is_leader(&self) -> bool {
        self.as_leader().is_some()
    }

    /// Whom it follows in this term, if it has heard of a leader.
    pub fn leader(&self) -> Option<NodeId> {
        match &self.role {
            Role::Follower(follower) => follower.leader,
            Role::Candidate(_) | Role::Leader(_) => None,
        }
    }
}

/// Messages.
impl Raft {
    fn handle(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: Message) {
        // What is on the disk is there in any term.
        if let Message::SnapshotSaved { index, .. } = message {
            return self.on_snapshot_saved(ctx, index);
        }
        if let Message::Persisted { .. } = message {
            self.stalled = false;
        }
        if message.is_candidacy() && self.hears_leader(ctx) {
            return self.ignore_candidate(ctx, from, &message);
        }
        // Whatever the terms are.
        if let (Message::PreVoteReply { has_leader: true, .. }, Role::Follower(follower)) =
            (&message, &mut self.role)
        {
            follower.told.insert(from);
        }
        let term = message.term();
        // planted bug leader-ignores-higher-term: an answer is an answer.
        let is_answer = matches!(message, Message::AppendReply { .. });
        if term > self.term && is_answer && self.has(Bug::LeaderIgnoresHigherTerm) {
            return;
        }
        // planted bug pre-vote-hides-term: who only asks around has no term to speak of.
        let is_question = matches!(message, Message::PreVote { .. });
        if term > self.term && is_question && self.has(Bug::PreVoteHidesTerm) {
            return self.on_current(ctx, from, message);
        }
        if term > self.term {
            self.adopt_term(ctx, term);
        } else if term < self.term {
            return self.on_stale(ctx, from, message);
        }
        self.on_current(ctx, from, message);
    }

    /// Whether candidates are ignored. Section 6, at its end: a server that receives a vote request
    /// within the minimum election timeout of hearing from a current leader neither updates its
    /// term nor grants its vote. So hosts that were removed, or come back, depose nobody.
    fn hears_leader(&self, ctx: &Ctx<'_>) -> bool {
        let shortest = self.params.election_timeout().0;
        let lately = |at: Duration| ctx.elapsed().saturating_sub(at) < shortest;
        // planted bug candidates-depose-leaders: whoever asks is heard.
        let is_loyal = self.params.is_loyal() && !self.has(Bug::CandidatesDeposeLeaders);
        is_loyal && (self.is_leader() || self.heard_at.is_some_and(lately))
    }

    /// A message of this node's own term: whatever was of another has been dealt with.
    fn on_current(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: Message) {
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
            (Message::InstallSnapshot(piece), Role::Follower(_) | Role::Candidate(_)) => {
                self.on_install(ctx, from, piece);
            }
            (Message::InstallReply { index, received, .. }, Role::Leader(_)) => {
                self.on_install_reply(ctx, from, index, received);
            }
            (Message::TimeoutNow { .. }, Role::Follower(_)) => self.on_timeout_now(ctx),
            (Message::Unheard { host, .. }, Role::Leader(_)) => self.on_unheard(ctx, from, host),
            (Message::Persisted { index, .. }, Role::Leader(_)) => self.on_persisted(ctx, index),
            (Message::ReadIndex { serial, .. }, Role::Leader(_)) => {
                self.on_read_index(ctx, from, serial);
            }
            (Message::ReadIndexReply { serial, commit, .. }, Role::Follower(_)) => {
                self.on_read_index_reply(ctx, serial, commit);
            }
            // Answers to what it was earlier in this term. And two leaders of one term do not
            // exist: what a leader says to another has nothing to tell it.
            (Message::PreVoteReply { .. }, Role::Candidate(_) | Role::Leader(_))
            | (Message::VoteReply { .. }, Role::Follower(_) | Role::Leader(_))
            | (Message::AppendEntries(_) | Message::InstallSnapshot(_), Role::Leader(_))
            | (Message::AppendReply { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::InstallReply { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::TimeoutNow { .. }, Role::Candidate(_) | Role::Leader(_))
            | (Message::Unheard { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::Persisted { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::ReadIndex { .. }, Role::Follower(_) | Role::Candidate(_))
            | (Message::ReadIndexReply { .. }, Role::Candidate(_) | Role::Leader(_)) => {}
            (Message::SnapshotSaved { .. }, _) => unreachable!("it has no term"),
        }
    }

    /// A message of an earlier term. Section 5.1: a server rejects a request with a stale term. The
    /// answer carries the current term, so that the sender steps down; answers are dropped.
    fn on_stale(&mut self, ctx: &mut Ctx<'_>, from: NodeId, message: Message) {
        if message.term() + 2 <= self.term {
            ctx.reached(milestones::STALE_TERM_MESSAGE);
        }
        let term = self.term;
        match message {
            // planted bug stale-append-accepted: even a leader takes the entries.
            Message::AppendEntries(append) if self.has(Bug::StaleAppendAccepted) => {
                if self.log.term_at(append.prev_index) == Some(append.prev_term) {
                    self.take_entries(ctx, append.prev_index, append.entries);
                }
            }
            // planted bug stale-vote-counted: a vote of any term is a vote.
            Message::VoteReply { granted, .. }
                if self.has(Bug::StaleVoteCounted) && matches!(self.role, Role::Candidate(_)) =>
            {
                self.on_vote_reply(ctx, from, granted);
            }
            // planted bug pre-vote-hides-term: no answer is a refusal, too.
            Message::PreVote { .. } if self.has(Bug::PreVoteHidesTerm) => {}
            Message::PreVote { .. } => {
                ctx.send(from, Message::PreVoteReply { term, granted: false, has_leader: false });
            }
            Message::Vote { .. } => ctx.send(from, Message::VoteReply { term, granted: false }),
            Message::AppendEntries(Append { prev_index, round, .. }) => {
                // planted bug stale-append-resets-timer: there is a leader, is there not?
                if self.has(Bug::StaleAppendResetsTimer) {
                    self.reset_election_timer(ctx);
                }
                // The round is of an earlier leadership, and must not confirm one of this term: the
                // sender may lead again by now.
                // planted bug stale-round-confirmed: it comes back as it came.
                let round = if self.has(Bug::StaleRoundConfirmed) { round } else { 0 };
                let index = self.log.last_index() + 1;
                let outcome = AppendOutcome::Conflict { rejected: prev_index, term: None, index };
                ctx.send(from, Message::AppendReply { term, round, outcome });
            }
            Message::InstallSnapshot(Piece { index, .. }) => {
                ctx.send(from, Message::InstallReply { term, index, received: 0 });
            }
            Message::PreVoteReply { .. }
            | Message::VoteReply { .. }
            | Message::AppendReply { .. }
            | Message::InstallReply { .. }
            | Message::TimeoutNow { .. }
            | Message::Unheard { .. }
            | Message::Persisted { .. }
            | Message::SnapshotSaved { .. }
            | Message::ReadIndex { .. }
            | Message::ReadIndexReply { .. } => {}
        }
    }

    /// Section 5.1: a server that sees a higher term adopts it and is a follower.
    fn adopt_term(&mut self, ctx: &mut Ctx<'_>, term: Term) {
        // planted bug deposed-leader-stamps-new-term: a write in progress takes the new term.
        let stamps = self.has(Bug::DeposedLeaderStampsNewTerm) && self.is_leader();
        self.term = term;
        self.voted_for = None;
        self.save_state(ctx);
        self.become_follower(ctx, None);
        if stamps {
            self.append_entry(ctx, Payload::Noop);
        }
    }

    /// Follows `leader`, or nobody yet, in the current term.
    pub(super) fn become_follower(&mut self, ctx: &mut Ctx<'_>, leader: Option<NodeId>) {
        let mut next = Follower { leader, ..Follower::default() };
        if let Role::Follower(old) = &mut self.role {
            next.waiting = std::mem::take(&mut old.waiting);
        }
        match std::mem::replace(&mut self.role, Role::Follower(next)) {
            Role::Follower(old) => old.give_up_reads(ctx),
            Role::Candidate(_) => {}
            Role::Leader(deposed) => {
                ctx.reached(milestones::LEADER_DEPOSED);
                ctx.note(|| "leads no more".to_owned());
                ctx.cancel_timer(Timer::Heartbeat);
                self.reset_election_timer(ctx);
                self.leave_leadership(ctx, deposed);
            }
        }
    }
}

/// What all roles do.
impl Raft {
    /// Whether this bug is planted.
    #[inline]
    pub(super) fn has(&self, bug: Bug) -> bool {
        self.params.bug == Some(bug)
    }

    /// Whether this host may call elections. A learner may not, nor one that was removed, nor a
    /// spare one that nobody has added. But one whose removal is not committed yet may, although
    /// its own vote does not count any more: the others may need it, if it alone has the entry that
    /// removes it (thesis, section 4.2.2 and figure 4.6).
    pub(super) fn may_lead(&self, me: NodeId) -> bool {
        let is_settled = self.roster.latest_index() <= self.commit;
        // planted bug removed-too-early: who is removed is removed.
        let is_gone = is_settled || self.has(Bug::RemovedTooEarly);
        self.members().is_voter(me) || (!is_gone && self.roster.at(self.commit).is_voter(me))
    }

    /// Waits anew for a random time (section 5.2: so that split votes are rare).
    pub(super) fn reset_election_timer(&self, ctx: &mut Ctx<'_>) {
        if !self.may_lead(ctx.me()) {
            return;
        }
        let (low, high) = self.params.election_timeout();
        let mut after: Duration = ctx.rng().duration(low, high);
        // The range leaves it this choice; if all make it, votes split.
        if ctx.buggify("shortest-election-timeout") {
            after = low;
        }
        ctx.set_timer(Timer::Election, after);
    }

    /// Sends a message that promises that something is on the disk: it leaves when all that this
    /// host has written is durable.
    pub(super) fn promise(&self, ctx: &mut Ctx<'_>, to: NodeId, message: Message) {
        // What could not be written can be promised to nobody.
        if !self.failed {
            ctx.sync();
            ctx.send(to, message);
        }
    }

    /// Writes term and vote. They are promised to nobody before the next sync.
    pub(super) fn save_state(&mut self, ctx: &mut Ctx<'_>) {
        // planted bug vote-not-persisted: only the term is written.
        let voted_for = self.voted_for.filter(|_| !self.has(Bug::VoteNotPersisted));
        let written = self.storage.save_state(ctx.disk(), self.term, voted_for);
        self.written(ctx, written);
    }

    /// Appends an entry of the current term, in memory and on the disk; returns its index.
    pub(super) fn append_entry(&mut self, ctx: &mut Ctx<'_>, payload: Payload) -> Index {
        let entry = Entry { term: self.term, payload };
        self.append_entries(ctx, vec![entry]);
        self.log.last_index()
    }

    /// Appends entries, in memory and on the disk. A configuration among them counts at once.
    pub(super) fn append_entries(&mut self, ctx: &mut Ctx<'_>, entries: Vec<Entry>) {
        let last = (self.log.last_index(), self.log.last_term());
        // planted bug follower-writes-nothing: the leader has it.
        if self.is_leader() || !self.has(Bug::FollowerWritesNothing) {
            let written = self.storage.append(ctx.disk(), last, &entries);
            self.written(ctx, written);
        }
        for entry in entries {
            if let Payload::Members(members) = &entry.payload {
                self.roster.append(self.log.last_index() + 1, members.clone());
            }
            self.log.append(entry);
        }
    }

    /// Removes the entry at `index` and all that follow. A configuration that was among them counts
    /// no more (thesis, section 4.1).
    pub(super) fn truncate_log(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        self.log.truncate_from(index);
        // planted bug removed-members-stay: what was read cannot be unread.
        if !self.has(Bug::RemovedMembersStay) {
            self.roster.truncate_from(index);
        }
        let written = self.storage.truncate_from(ctx.disk(), index);
        self.written(ctx, written);
    }

    /// Enters the configurations that a log from the disk has.
    fn find_members(&mut self) {
        for (index, entry) in (self.log.base() + 1..).zip(self.log.entries()) {
            if let Payload::Members(members) = &entry.payload {
                self.roster.append(index, members.clone());
            }
        }
    }

    /// A host whose disk refuses a write crashes: a supervisor restarts it.
    pub(super) fn written(&mut self, ctx: &mut Ctx<'_>, result: DiskResult) {
        if result.is_err() {
            self.failed = true;
            // planted bug failed-write-taken-back: there is another way.
            if !(self.has(Bug::FailedWriteTakenBack) && self.is_leader()) {
                ctx.crash();
            }
        }
    }

    /// Section 5.3: everything up to `commit` is committed, and so it is applied in order.
    pub(super) fn advance_commit(&mut self, ctx: &mut Ctx<'_>, commit: Index) {
        if commit > self.commit {
            self.commit = commit;
            if std::mem::take(&mut self.restarted) {
                ctx.reached(milestones::COMMIT_AFTER_RESTART);
            }
            self.deliver_up_to(ctx, commit);
        }
    }

    /// Delivers what has not been delivered in this life. A protocol that hosts this one begins
    /// behind the snapshot, which has its own state.
    pub(super) fn deliver_up_to(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        if self.params.hosted {
            self.delivered = self.delivered.max(self.snapshot.index);
        }
        while self.delivered < index {
            let Some(entry) = self.applied(self.delivered + 1) else { return };
            let (term, command) = (entry.term, entry.as_command().cloned());
            self.delivered += 1;
            ctx.deliver(Committed { index: self.delivered, term, command });
        }
    }

    /// The entry at an index, from the snapshot or from the log.
    fn applied(&self, index: Index) -> Option<&Entry> {
        match self.snapshot.applied().get(index as usize - 1) {
            Some(entry) => Some(entry),
            None => self.log.get(index),
        }
    }

    /// The committed log, as a client reads it.
    pub(super) fn committed_log(&self) -> LogRet {
        let first = self.snapshot.index + 1;
        let later = self.log.from(first, (self.commit + 1).saturating_sub(first) as usize);
        // planted bug noop-read-as-command: a no-op is shown as number 0.
        let noop = self.has(Bug::NoopReadAsCommand).then_some(Command::Number(0));
        let all = self.snapshot.applied().iter().chain(later);
        let shown = all.map(|entry| entry.as_command().cloned().or(noop.clone()));
        LogRet::Log(shown.collect())
    }
}
