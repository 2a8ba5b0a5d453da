//! Client interaction (section 8; thesis, chapter 6).
//!
//! The leader replies to a write when its entry commits. Reads bypass the log and have two
//! conditions. The leader must have committed an entry of its own term, so that its commit index is
//! current. It must also confirm its leadership, either with a heartbeat round that starts after
//! the read arrives or with a *lease*. After a confirmed round, the followers vote for no other
//! host for some time. That time is the lease.
//!
//! To serve a read, a follower requests the leader's commit index (`read-index`). The follower
//! replies once it has committed up to that index.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_common::services::log::{Command, LogRet};
use seedbed_sim::{NodeId, OpId};
use serde::Serialize;

use super::bugs::{self, Bug};
use super::log::{Index, Payload};
use super::message::Message;
use super::node::{Ctx, Follower, Leader, Raft, Role};
use super::params::Reads;

/// Writes.
impl Raft {
    pub(super) fn on_append_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, command: Command) {
        // Thesis, section 3.10: the leader refuses requests during a leadership transfer.
        if let Some(handover) = &self.leader_mut().handover {
            return ctx.try_elsewhere(id, Some(handover.to));
        }
        let index = self.append_entry(ctx, Payload::Command(command));
        ctx.accepted(id, index);
        self.leader_mut().waiting.push_back((index, id));
        planted!(self, AnswersOnAppend => bugs::reply_early(self, ctx));
        self.replicate_and_persist(ctx);
        planted!(self, FailedWriteTakenBack => bugs::undo_failed_write(self, ctx, index));
    }

    /// Replies to the clients whose entries are committed. A leader never truncates its log, so no
    /// other entry can have replaced a client's entry.
    pub(super) fn answer_waiting(&mut self, ctx: &mut Ctx<'_>) {
        let commit = self.commit;
        let Role::Leader(Leader { waiting, .. }) = &mut self.role else { return };
        while let Some((index, id)) = waiting.front().copied().filter(|(index, _)| *index <= commit)
        {
            waiting.pop_front();
            planted!(self, IndexFromZero => let index = index - 1);
            ctx.reply(id, LogRet::Index(index));
        }
    }
}

/// The maximum number of pending reads at a follower. Reads accumulate when the leader's replies
/// are lost.
const READS_WAITING_MAX: usize = 64;

/// A read that a leader has not answered yet.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Read {
    reader: Reader,
    /// The commit index when the read arrived.
    commit: Index,
    /// The first heartbeat round that can confirm the leadership for this read.
    round: u64,
}

/// The result that a read returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum ReadKind {
    /// The committed log.
    #[serde(rename = "Log")]
    Entries,
    /// No data, only the confirmation that this host is up to date.
    #[serde(rename = "Nothing")]
    Barrier,
}

/// The origin of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Reader {
    Client(OpId, ReadKind),
    /// A follower, with the id of its ReadIndex request.
    Follower(NodeId, u64),
}

/// A client's read at a follower.
#[derive(Clone, Debug, Serialize)]
pub(super) struct FollowerRead {
    id: OpId,
    kind: ReadKind,
    serial: u64,
    /// The arrival time, on the monotonic clock.
    since: Duration,
    /// When the leader was last asked, on the monotonic clock.
    asked_at: Duration,
    /// The read index, once the leader has replied.
    commit: Option<Index>,
}

impl Read {
    pub(super) fn redirect(self, ctx: &mut Ctx<'_>) {
        if let Reader::Client(id, _) = self.reader {
            ctx.try_elsewhere(id, None);
        }
    }
}

/// Reads at the leader.
impl Raft {
    pub(super) fn on_read_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, kind: ReadKind) {
        if !self.begin_read(ctx, Reader::Client(id, kind)) {
            ctx.try_elsewhere(id, None);
        }
    }

    /// Handles a follower's ReadIndex request, but ignores a retry of a pending one. Otherwise each
    /// retry would start a heartbeat round, and each round would trigger more retries.
    pub(super) fn on_read_index(&mut self, ctx: &mut Ctx<'_>, from: NodeId, serial: u64) {
        let reader = Reader::Follower(from, serial);
        if self.leader_mut().reads.iter().any(|read| read.reader == reader) {
            return;
        }
        if !self.begin_read(ctx, reader) {
            ctx.send(from, Message::ReadIndexReply { term: self.term, serial, commit: None });
        }
    }

    /// Records the commit index and confirms the leadership. Returns false if the leader has
    /// committed nothing in its term, because its commit index may then be stale.
    fn begin_read(&mut self, ctx: &mut Ctx<'_>, reader: Reader) -> bool {
        let committed_in_term = self.log.term_at(self.commit) == Some(self.term);
        planted!(self, ReadBeforeOwnCommit => let committed_in_term = true);
        if !committed_in_term {
            return false;
        }
        let commit = self.commit;
        let lease = self.lease_until().is_some_and(|until| ctx.monotonic_clock() < until);
        planted!(self, ReadWithoutRound => let lease = true);
        if lease {
            self.answer_read(ctx, reader, commit);
            return true;
        }
        let round = self.leader_mut().rounds.current() + 1;
        self.leader_mut().reads.push(Read { reader, commit, round });
        self.send_heartbeats(ctx);
        true
    }

    /// The end of the lease, if any, on the leader's monotonic clock. After sending TimeoutNow, a
    /// leader has no lease for the rest of its term, because the receiver may be elected at any
    /// time.
    pub fn lease_until(&self) -> Option<Duration> {
        let Leader { ref rounds, has_sent_timeout_now, .. } = *self.as_leader()?;
        planted!(self, LeaseKeptInHandover => let has_sent_timeout_now = false);
        let holds = self.params.reads == Reads::Lease && !has_sent_timeout_now;
        // Votes grant no lease: only AppendEntries makes a follower ignore candidates.
        let holds = holds && rounds.confirmed() > 0;
        let length = self.params.lease();
        planted!(self, LeaseOfLongestTimeout => let length = self.params.election_timeout().1);
        holds.then(|| rounds.confirmed_at() + length)
    }

    /// Finds the latest round that a quorum has acknowledged, and answers the reads that waited for
    /// it.
    pub(super) fn confirm_rounds(&mut self, ctx: &mut Ctx<'_>) {
        let me = ctx.me();
        let Role::Leader(leader) = &mut self.role else { return };
        let answered = |host: NodeId| match leader.progress_of(host) {
            Some(progress) => progress.round,
            None if host == me => leader.rounds.current(),
            None => 0,
        };
        let round = self.configs.latest().quorum_value(answered);
        if !leader.rounds.confirm(round) || leader.reads.is_empty() {
            return;
        }
        let confirmed = leader.rounds.confirmed();
        // The reads are sorted by round.
        let count = leader.reads.iter().take_while(|read| read.round <= confirmed).count();
        for Read { reader, commit, .. } in leader.reads.drain(..count).collect::<Vec<_>>() {
            self.answer_read(ctx, reader, commit);
        }
    }

    fn answer_read(&mut self, ctx: &mut Ctx<'_>, reader: Reader, commit: Index) {
        match reader {
            Reader::Client(id, kind) => self.answer_reader(ctx, id, kind),
            Reader::Follower(host, serial) => {
                let commit = Some(commit);
                ctx.send(host, Message::ReadIndexReply { term: self.term, serial, commit });
            }
        }
    }
}

impl Raft {
    /// The committed log, as a client reads it.
    pub(super) fn committed_log(&self) -> LogRet {
        let first = self.snapshot.index + 1;
        let later = self.log.from(first, (self.commit + 1).saturating_sub(first) as usize);
        let all = self.snapshot.applied().iter().chain(later);
        planted!(self, NoopReadAsCommand => return bugs::show_noops_as_zero(all));
        LogRet::Log(all.map(|entry| entry.as_command().cloned()).collect())
    }

    fn answer_reader(&self, ctx: &mut Ctx<'_>, id: OpId, kind: ReadKind) {
        match kind {
            ReadKind::Entries => ctx.reply(id, self.committed_log()),
            ReadKind::Barrier => ctx.reply(id, LogRet::Done),
        }
    }
}

/// Reads at a follower.
impl Raft {
    pub(super) fn on_read_at_follower(&mut self, ctx: &mut Ctx<'_>, id: OpId, kind: ReadKind) {
        let Role::Follower(follower) = &mut self.role else { return };
        let Some(leader) = follower.leader else { return ctx.try_elsewhere(id, None) };
        if follower.reads.len() == READS_WAITING_MAX {
            let oldest = follower.reads.remove(0);
            ctx.try_elsewhere(oldest.id, None);
        }
        self.serial += 1;
        let (serial, now) = (self.serial, ctx.monotonic_clock());
        follower.reads.push(FollowerRead {
            id,
            kind,
            serial,
            since: now,
            asked_at: now,
            commit: None,
        });
        ctx.send(leader, Message::ReadIndex { term: self.term, serial });
    }

    /// Resends unanswered ReadIndex requests, at most once per heartbeat interval. Each request
    /// makes the leader message every follower, so retrying on every message would create a
    /// feedback loop. Four readers were enough to saturate an ordered network that way.
    ///
    /// If a request stays unanswered for an election timeout, the leader is considered unreachable.
    pub(super) fn retry_read_index(&mut self, ctx: &mut Ctx<'_>, leader: NodeId) {
        let (term, now, pause) = (self.term, ctx.monotonic_clock(), self.params.heartbeat());
        let Role::Follower(follower) = &mut self.role else { return };
        let timeout = self.params.election_timeout().1;
        let mut has_overdue_read = false;
        let waits = |read: &&mut FollowerRead| read.commit.is_none();
        for read in follower.reads.iter_mut().filter(waits) {
            if now.saturating_sub(read.asked_at) >= pause {
                read.asked_at = now;
                ctx.send(leader, Message::ReadIndex { term, serial: read.serial });
                has_overdue_read |= now.saturating_sub(read.since) > timeout;
            }
        }
        if has_overdue_read && self.params.pre_vote {
            self.report_unreachable_leader(ctx, leader);
        }
    }

    pub(super) fn on_read_index_reply(
        &mut self,
        ctx: &mut Ctx<'_>,
        serial: u64,
        commit: Option<Index>,
    ) {
        let Role::Follower(follower) = &mut self.role else { return };
        let Some(slot) = follower.reads.iter().position(|read| read.serial == serial) else {
            return;
        };
        match commit {
            Some(commit) => follower.reads[slot].commit = Some(commit),
            None => {
                let read = follower.reads.remove(slot);
                ctx.try_elsewhere(read.id, None);
            }
        }
        self.answer_reads(ctx);
    }

    /// Answers the reads whose read index is committed locally.
    pub(super) fn answer_reads(&mut self, ctx: &mut Ctx<'_>) {
        let commit = self.commit;
        let Role::Follower(follower) = &mut self.role else { return };
        planted!(self, WaitersByIndex => bugs::answer_by_index(follower, ctx, commit));
        if follower.reads.is_empty() {
            return;
        }
        let (ready, rest): (Vec<_>, Vec<_>) = std::mem::take(&mut follower.reads)
            .into_iter()
            .partition(|read| read.commit.is_some_and(|needed| needed <= commit));
        follower.reads = rest;
        for read in ready {
            self.answer_reader(ctx, read.id, read.kind);
        }
    }
}

impl Follower {
    /// Redirects the pending reads when the follower loses its leader.
    pub(super) fn redirect_reads(self, ctx: &mut Ctx<'_>) {
        for read in self.reads {
            ctx.try_elsewhere(read.id, None);
        }
    }
}
