//! The state of a server, and leader election (Ongaro and Ousterhout 2014, section 5.2).

use seedbed::prelude::*;
use seedbed_services::log::{Command, Log, LogOp};

const HEARTBEAT: Duration = Duration::from_millis(50);
const ELECTION_TIMEOUT: Duration = Duration::from_millis(150);
/// The file with all changes of the persistent state.
const STATE_FILE: &str = "state";

bugs! {
    GrantsEveryVote = "grants-every-vote" breaks "election-safety" {
        about: "A server votes for every candidate of a term.",
    }
    LongestLogWins = "longest-log-wins" breaks "state-machine-safety" {
        about: "A voter compares only the lengths of the logs.",
    }
    AlwaysTruncates = "always-truncates" breaks "state-machine-safety" {
        about: "A follower drops all entries after `prev_index`, even if they match.",
    }
    VoteNotSaved = "vote-not-saved" breaks "election-safety" {
        about: "A restart makes a server forget its vote.",
    }
    CommitsOldTerms = "commits-old-terms" breaks "state-machine-safety" {
        about: "A leader commits an entry of an earlier term by counting its replicas.",
    }
}

options! {
    pub struct Params {
        /// A mistake to plant.
        pub bug: Option<Bug> = None,
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    pub term: u64,
    pub payload: Payload,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Payload {
    Command(Command),
    /// A read goes through the log, and the server that was asked answers when it applies it.
    Read(OpId),
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum Msg {
    RequestVote {
        term: u64,
        last_index: u64,
        last_term: u64,
    },
    Vote {
        term: u64,
        granted: bool,
    },
    Append {
        term: u64,
        prev_index: u64,
        prev_term: u64,
        entries: Vec<Entry>,
        commit: u64,
    },
    /// On success, `index` is the last matching entry. Otherwise the leader goes on after it.
    AppendReply {
        term: u64,
        success: bool,
        index: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    Election,
    Heartbeat,
}

/// A change of the persistent state.
#[derive(Serialize, Deserialize)]
pub enum Record {
    Term {
        term: u64,
        voted_for: Option<NodeId>,
    },
    /// The entries that follow the first `kept` ones.
    Entries {
        kept: u64,
        entries: Vec<Entry>,
    },
}

#[derive(Serialize)]
pub enum Role {
    Follower { leader: Option<NodeId> },
    Candidate { votes: BTreeSet<NodeId> },
    Leader { followers: BTreeMap<NodeId, Progress> },
}

/// Invariant: `matched < next`.
#[derive(Clone, Copy, Serialize)]
pub struct Progress {
    pub next: u64,
    pub matched: u64,
}

#[derive(Serialize)]
pub struct Raft {
    pub params: Params,
    pub term: u64,
    voted_for: Option<NodeId>,
    pub log: Vec<Entry>,
    pub role: Role,
    pub commit: u64,
    /// The appends that wait for their entry, by its index and term.
    pub appends: Vec<(u64, u64, OpId)>,
    /// The reads that this server must answer.
    pub reads: BTreeSet<OpId>,
}

pub type Ctx<'a> = Context<'a, Raft>;

impl Node for Raft {
    type Service = Log;
    type Message = Msg;
    type Timer = Timer;
    type Params = Params;

    fn boot(ctx: &mut Ctx, params: &Params) -> Raft {
        let mut raft = Raft {
            params: params.clone(),
            term: 0,
            voted_for: None,
            log: Vec::new(),
            role: Role::Follower { leader: None },
            commit: 0,
            appends: Vec::new(),
            reads: BTreeSet::new(),
        };
        for record in journal::open(&mut ctx.disk(), STATE_FILE).or_crash(ctx) {
            raft.apply_record(record);
        }
        planted!(raft, VoteNotSaved => raft.voted_for = None);
        reset_election_timer(ctx);
        raft
    }

    fn on_timer(&mut self, ctx: &mut Ctx, timer: Timer) {
        match (timer, &self.role) {
            (Timer::Heartbeat, Role::Leader { .. }) => self.send_heartbeats(ctx),
            (Timer::Heartbeat, _) => {}
            (Timer::Election, Role::Leader { .. }) => reset_election_timer(ctx),
            (Timer::Election, _) => self.start_election(ctx).or_crash(ctx),
        }
    }

    fn on_message(&mut self, ctx: &mut Ctx, from: NodeId, message: Msg) {
        self.handle_message(ctx, from, message).or_crash(ctx);
    }

    fn on_request(&mut self, ctx: &mut Ctx, id: OpId, op: LogOp) {
        self.handle_request(ctx, id, op).or_crash(ctx);
    }
}

// A failed write ends the handler, so that no reply claims what the disk lacks.
impl Raft {
    fn handle_message(&mut self, ctx: &mut Ctx, from: NodeId, message: Msg) -> DiskResult {
        // All servers: a message from a later term makes the receiver a follower in that term.
        if let Msg::RequestVote { term, .. }
        | Msg::Vote { term, .. }
        | Msg::Append { term, .. }
        | Msg::AppendReply { term, .. } = message
            && term > self.term
        {
            self.role = Role::Follower { leader: None };
            self.persist(ctx, Record::Term { term, voted_for: None })?;
        }
        match message {
            Msg::RequestVote { term, last_index, last_term } => {
                self.on_request_vote(ctx, from, term, (last_term, last_index))?;
            }
            Msg::Vote { term, granted } if granted && term == self.term => self.add_vote(ctx, from),
            Msg::Append { term, .. } if term < self.term => {
                ctx.send(from, Msg::AppendReply { term: self.term, success: false, index: 0 });
            }
            Msg::Append { prev_index, prev_term, entries, commit, .. } => {
                self.role = Role::Follower { leader: Some(from) };
                reset_election_timer(ctx);
                self.on_append(ctx, from, (prev_index, prev_term), entries, commit)?;
            }
            Msg::AppendReply { term, success, index } if term == self.term => {
                self.on_append_reply(ctx, from, success, index);
            }
            Msg::Vote { .. } | Msg::AppendReply { .. } => {}
        }
        Ok(())
    }

    fn handle_request(&mut self, ctx: &mut Ctx, id: OpId, op: LogOp) -> DiskResult {
        match (op, &self.role) {
            (LogOp::Append(command), Role::Leader { .. }) => {
                let index = self.last_index() + 1;
                self.appends.push((index, self.term, id));
                ctx.accepted(id, index);
                self.append(ctx, Payload::Command(command))?;
            }
            (LogOp::Read, Role::Leader { .. }) => {
                self.reads.insert(id);
                self.append(ctx, Payload::Read(id))?;
            }
            // Section 8: a follower sends its clients to the leader.
            (LogOp::Append(_) | LogOp::Read, Role::Follower { leader }) => {
                ctx.try_elsewhere(id, *leader);
            }
            (LogOp::Append(_) | LogOp::Read, _) => ctx.try_elsewhere(id, None),
            (LogOp::Barrier | LogOp::Members { .. } | LogOp::Lead(_), _) => ctx.reject(id),
        }
        Ok(())
    }
}

impl Protocol for Raft {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: Params::schema,
        bugs: BUGS,
        ..ProtocolInfo::new("paper-raft", "Raft from figure 2 of the paper")
    };

    fn status(&self) -> Status {
        let (name, kind) = match self.role {
            Role::Follower { .. } => ("follower", RoleKind::Follower),
            Role::Candidate { .. } => ("candidate", RoleKind::Candidate),
            Role::Leader { .. } => ("leader", RoleKind::Leader),
        };
        Status { name: name.into(), epoch: Some(self.term), kind }
    }
}

fn reset_election_timer(ctx: &mut Ctx) {
    let timeout = ctx.rng().duration(ELECTION_TIMEOUT, 2 * ELECTION_TIMEOUT);
    ctx.set_timer(Timer::Election, timeout);
}

impl Raft {
    pub fn last_index(&self) -> u64 {
        self.log.len() as u64
    }

    /// The term of the entry at an index from 1, or 0 if there is none.
    pub fn term_at(&self, index: u64) -> u64 {
        let entry = index.checked_sub(1).and_then(|offset| self.log.get(offset as usize));
        entry.map_or(0, |entry| entry.term)
    }

    /// Changes the persistent state. Later messages of this step leave once it is on disk.
    pub fn persist(&mut self, ctx: &mut Ctx, record: Record) -> DiskResult {
        journal::append(&mut ctx.disk(), STATE_FILE, &record)?;
        ctx.sync();
        self.apply_record(record);
        Ok(())
    }

    fn apply_record(&mut self, record: Record) {
        match record {
            Record::Term { term, voted_for } => {
                self.term = term;
                self.voted_for = voted_for;
            }
            Record::Entries { kept, entries } => {
                self.log.truncate(kept as usize);
                self.log.extend(entries);
            }
        }
    }

    fn start_election(&mut self, ctx: &mut Ctx) -> DiskResult {
        let me = ctx.me();
        self.role = Role::Candidate { votes: BTreeSet::new() };
        self.persist(ctx, Record::Term { term: self.term + 1, voted_for: Some(me) })?;
        reset_election_timer(ctx);
        let (term, last_index) = (self.term, self.last_index());
        ctx.broadcast(Msg::RequestVote { term, last_index, last_term: self.term_at(last_index) });
        // The own vote counts once it is on disk, like the others.
        ctx.send(me, Msg::Vote { term, granted: true });
        Ok(())
    }

    /// `last` is the term and the index of the candidate's last entry.
    fn on_request_vote(
        &mut self,
        ctx: &mut Ctx,
        candidate: NodeId,
        term: u64,
        last: (u64, u64),
    ) -> DiskResult {
        let is_free = self.voted_for.is_none_or(|voted_for| voted_for == candidate);
        planted!(self, GrantsEveryVote => let is_free = true);
        // Section 5.4.1: the later last term wins, and then the longer log.
        let is_up_to_date = last >= (self.term_at(self.last_index()), self.last_index());
        planted!(self, LongestLogWins => let is_up_to_date = last.1 >= self.last_index());

        let granted = term == self.term && is_free && is_up_to_date;
        if granted {
            self.persist(ctx, Record::Term { term, voted_for: Some(candidate) })?;
            reset_election_timer(ctx);
        }
        ctx.send(candidate, Msg::Vote { term: self.term, granted });
        Ok(())
    }

    fn add_vote(&mut self, ctx: &mut Ctx, voter: NodeId) {
        let Role::Candidate { votes } = &mut self.role else { return };
        votes.insert(voter);
        if 2 * votes.len() > ctx.members().len() {
            let progress = Progress { next: self.last_index() + 1, matched: 0 };
            let followers = ctx.members().iter().map(|host| (*host, progress)).collect();
            self.role = Role::Leader { followers };
            self.send_heartbeats(ctx);
        }
    }

    fn send_heartbeats(&mut self, ctx: &mut Ctx) {
        self.replicate(ctx);
        ctx.set_timer(Timer::Heartbeat, HEARTBEAT);
    }
}
