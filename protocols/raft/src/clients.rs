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
use seedbed_services::log::{Command, LogRet};
use seedbed_sim::{NodeId, OpId};
use serde::Serialize;

use crate::bugs::{self, Bug};
use crate::log::{Index, Payload};
use crate::message::{Message, ReadId};
use crate::node::{Ctx, Follower, Raft, Role, Timer};
use crate::params::Reads;

/// A client's command that waits for its entry to commit.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct PendingWrite {
    pub(crate) index: Index,
    pub(crate) client: OpId,
}

/// Writes.
impl Raft {
    pub(crate) fn on_append_request(&mut self, ctx: &mut Ctx<'_>, client: OpId, command: Command) {
        // Thesis, section 3.10: the leader refuses requests during a leadership transfer.
        if let Some(transfer) = &self.leader_mut().transfer {
            return ctx.try_elsewhere(client, Some(transfer.target));
        }
        // Section 5.3: the leader appends the command and replicates it. The reply waits for the
        // commit, because until then another leader can overwrite the entry.
        let index = self.append_own_entry(ctx, Payload::Command(command));
        ctx.accepted(client, index);
        let writes = &mut self.leader_mut().writes;
        assert!(writes.back().is_none_or(|last| last.index <= index), "writes wait in log order");
        writes.push_back(PendingWrite { index, client });
        planted!(self, AnswersOnAppend => bugs::reply_early(self, ctx));
        self.replicate_and_sync(ctx);
        planted!(self, FailedWriteTakenBack => bugs::undo_failed_write(self, ctx, index));
    }

    /// Replies to the clients whose entries are committed. A leader never truncates its log, so no
    /// other entry can have replaced a client's entry.
    pub(crate) fn answer_committed_writes(&mut self, ctx: &mut Ctx<'_>) {
        let Role::Leader(leader) = &mut self.role else { return };
        while let Some(&PendingWrite { index, client }) = leader.writes.front()
            && index <= self.commit
        {
            leader.writes.pop_front();
            planted!(self, IndexFromZero => let index = index - 1);
            ctx.reply(client, LogRet::Index(index));
        }
    }
}

/// The result that a read returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ReadKind {
    /// The committed log.
    Entries,
    /// No data, only the confirmation that this host is up to date.
    Barrier,
}

/// A read that waits at the leader for a heartbeat round.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct LeaderRead {
    pub(crate) reader: Reader,
    /// The commit index when the read arrived. The result must include all entries up to it.
    read_index: Index,
    /// The first heartbeat round that can confirm the leadership for this read.
    pub(crate) round: u64,
}

/// The origin of a read at the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Reader {
    Client { client: OpId, kind: ReadKind },
    Follower { host: NodeId, read_id: ReadId },
}

impl LeaderRead {
    /// Sends a client elsewhere. A follower needs no reply: it notices the new leader by itself.
    pub(crate) fn redirect(self, ctx: &mut Ctx<'_>) {
        if let Reader::Client { client, .. } = self.reader {
            ctx.try_elsewhere(client, None);
        }
    }
}

/// Reads at the leader. The numbered steps are those of the thesis, section 6.4.
impl Raft {
    pub(crate) fn on_read_at_leader(&mut self, ctx: &mut Ctx<'_>, client: OpId, kind: ReadKind) {
        self.on_read(ctx, Reader::Client { client, kind });
    }

    pub(crate) fn on_read_index(&mut self, ctx: &mut Ctx<'_>, host: NodeId, read_id: ReadId) {
        // Ignore the retry of a pending request. Otherwise each retry would start a heartbeat
        // round, and each round would trigger more retries.
        let reader = Reader::Follower { host, read_id };
        let is_pending = self.leader_mut().reads.iter().any(|read| read.reader == reader);
        if !is_pending {
            self.on_read(ctx, reader);
        }
    }

    fn on_read(&mut self, ctx: &mut Ctx<'_>, reader: Reader) {
        planted!(self, ReadBeforeOwnCommit => return self.begin_read(ctx, reader));
        // Step 1: a new leader has all committed entries, but its commit index may be too low. The
        // index is current once an entry of its own term has committed.
        if self.has_committed_in_term() {
            self.begin_read(ctx, reader);
        } else {
            self.refuse_read(ctx, reader);
        }
    }

    fn begin_read(&mut self, ctx: &mut Ctx<'_>, reader: Reader) {
        // Step 2: the commit index covers every write that completed before the read arrived,
        // unless a newer leader exists.
        let read_index = self.commit;
        planted!(self, ReadWithoutRound => return self.finish_read(ctx, reader, read_index));

        // Section 6.4.1: while the lease lasts, no newer leader can exist.
        if self.lease_until().is_some_and(|until| ctx.monotonic_clock() < until) {
            return self.finish_read(ctx, reader, read_index);
        }

        // Step 3: a majority must confirm the leadership. The round must start after the read
        // arrived, because a new leader could have been elected since an earlier round.
        let leader = self.leader_mut();
        let round = leader.rounds.current() + 1;
        assert!(leader.reads.last().is_none_or(|last| last.round <= round), "reads wait in order");
        leader.reads.push(LeaderRead { reader, read_index, round });

        // End of section 6.4: one round confirms all the reads that have accumulated before it.
        let wait = leader.rounds.time_until_next(ctx.monotonic_clock());
        planted!(self, RoundsForgotten => let wait = Duration::ZERO);
        if wait.is_zero() {
            self.send_heartbeats(ctx);
        } else {
            ctx.set_timer(Timer::SharedRound, wait);
        }
    }

    /// Starts the round that the latest reads wait for, unless a heartbeat has done so.
    pub(crate) fn on_shared_round_timer(&mut self, ctx: &mut Ctx<'_>) {
        let leader = self.leader_mut();
        if leader.reads.last().is_some_and(|last| last.round > leader.rounds.current()) {
            self.send_heartbeats(ctx);
        }
    }

    /// The end of the lease, if any, on the leader's monotonic clock (thesis, section 6.4.1).
    pub fn lease_until(&self) -> Option<Duration> {
        let leader = self.as_leader()?;
        // Votes grant no lease: only AppendEntries makes a follower ignore candidates.
        if self.params.reads != Reads::Lease || leader.rounds.confirmed() == 0 {
            return None;
        }
        // The lease counts from the start of the round. Each follower received its heartbeat later,
        // and ignores candidates for the shortest election timeout from then on.
        let length = self.params.lease();
        planted!(self, LeaseOfLongestTimeout => let length = self.params.election_timeout_max());
        let end = leader.rounds.confirmed_at() + length;
        planted!(self, LeaseKeptInHandover => return Some(end));
        // The receiver of TimeoutNow may be elected at any time, so the leader has no lease for the
        // rest of its term.
        if leader.has_sent_timeout_now { None } else { Some(end) }
    }

    /// Finds the latest round that a quorum has acknowledged, and answers the reads that waited for
    /// it.
    pub(crate) fn confirm_rounds(&mut self, ctx: &mut Ctx<'_>) {
        let me = ctx.me();
        let Role::Leader(leader) = &mut self.role else { return };
        let acknowledged_round = |host: NodeId| match leader.progress_of(host) {
            Some(progress) => progress.round,
            None if host == me => leader.rounds.current(),
            None => 0,
        };
        let round = self.configs.latest().quorum_value(acknowledged_round);
        planted!(self, RoundConfirmedByHalf =>
            let round = bugs::reached_by_half(self.configs.latest(), acknowledged_round));
        let has_advanced = leader.rounds.confirm(round, ctx.monotonic_clock());
        if !has_advanced || leader.reads.is_empty() {
            return;
        }
        let count = leader.reads.iter().take_while(|read| read.round <= round).count();
        let confirmed: Vec<LeaderRead> = leader.reads.drain(..count).collect();
        for read in confirmed {
            self.finish_read(ctx, read.reader, read.read_index);
        }
    }

    /// Steps 4 and 5. The leader applies entries as soon as they commit, so its state already
    /// includes the read index. A follower must still wait for that index.
    fn finish_read(&self, ctx: &mut Ctx<'_>, reader: Reader, read_index: Index) {
        assert!(self.is_leader(), "only a leader confirms a read");
        assert!(read_index <= self.commit, "a read index is committed");
        match reader {
            Reader::Client { client, kind } => self.reply_to_read(ctx, client, kind),
            Reader::Follower { host, read_id } => {
                let read_index = Some(read_index);
                ctx.send(host, Message::ReadIndexReply { term: self.term, read_id, read_index });
            }
        }
    }

    fn refuse_read(&self, ctx: &mut Ctx<'_>, reader: Reader) {
        match reader {
            Reader::Client { client, .. } => ctx.try_elsewhere(client, None),
            Reader::Follower { host, read_id } => {
                let refusal =
                    Message::ReadIndexReply { term: self.term, read_id, read_index: None };
                ctx.send(host, refusal);
            }
        }
    }
}

/// The results of reads, at any host.
impl Raft {
    fn reply_to_read(&self, ctx: &mut Ctx<'_>, client: OpId, kind: ReadKind) {
        match kind {
            ReadKind::Entries => ctx.reply(client, self.committed_log()),
            ReadKind::Barrier => ctx.reply(client, LogRet::Done),
        }
    }

    /// The committed log, as a client reads it.
    fn committed_log(&self) -> LogRet {
        let count_after_snapshot = self.commit.saturating_sub(self.snapshot.index) as usize;
        let after_snapshot = self.log.from(self.snapshot.index + 1, count_after_snapshot);
        let entries = self.snapshot.applied().iter().chain(after_snapshot);
        planted!(self, NoopReadAsCommand => return bugs::show_noops_as_zero(entries));
        LogRet::Log(entries.map(|entry| entry.as_command().cloned()).collect())
    }
}

/// A follower gives up a read after this many election timeouts. Reads would otherwise accumulate
/// while it lags, or while the leader's replies are lost. A bound on their number would also limit
/// the throughput of a healthy cluster.
const ELECTION_TIMEOUTS_PER_READ: u32 = 4;

/// A client's read at a follower. Times are on the monotonic clock.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct FollowerRead {
    pub(crate) client: OpId,
    kind: ReadKind,
    pub(crate) read_id: ReadId,
    pub(crate) arrived_at: Duration,
    /// The time of the latest ReadIndex request.
    pub(crate) asked_at: Duration,
    /// The leader's reply. The result must include all entries up to this index.
    pub(crate) read_index: Option<Index>,
}

/// Reads at a follower (thesis, section 6.4).
impl Raft {
    /// The follower's own commit index may be stale, so it asks the leader for a read index.
    pub(crate) fn on_read_at_follower(&mut self, ctx: &mut Ctx<'_>, client: OpId, kind: ReadKind) {
        let Role::Follower(follower) = &mut self.role else { return };
        let Some(leader) = follower.leader else { return ctx.try_elsewhere(client, None) };
        self.last_read_id += 1;
        let read_id = self.last_read_id;
        assert!(follower.reads.last().is_none_or(|last| last.read_id < read_id), "ids increase");
        let now = ctx.monotonic_clock();
        follower.reads.push(FollowerRead {
            client,
            kind,
            read_id,
            arrived_at: now,
            asked_at: now,
            read_index: None,
        });
        ctx.send(leader, Message::ReadIndex { term: self.term, read_id });
    }

    /// Resends unanswered ReadIndex requests. Each AppendEntries from the leader triggers this.
    pub(crate) fn retry_read_index(&mut self, ctx: &mut Ctx<'_>, leader: NodeId) {
        let Role::Follower(follower) = &mut self.role else { return };
        if follower.reads.is_empty() {
            return;
        }
        let now = ctx.monotonic_clock();
        let patience = self.params.election_timeout_max() * ELECTION_TIMEOUTS_PER_READ;
        let expired = follower.reads.partition_point(|read| now - read.arrived_at > patience);
        for read in follower.reads.drain(..expired) {
            ctx.try_elsewhere(read.client, None);
        }

        let mut has_overdue_read = false;
        for read in &mut follower.reads {
            // Retry at most once per heartbeat interval. Each request makes the leader message
            // every follower, so retrying on every message would create a feedback loop. Four
            // readers were enough to saturate an ordered network that way.
            let is_retry_due = now.saturating_sub(read.asked_at) >= self.params.heartbeat();
            if read.read_index.is_some() || !is_retry_due {
                continue;
            }
            read.asked_at = now;
            ctx.send(leader, Message::ReadIndex { term: self.term, read_id: read.read_id });
            if now.saturating_sub(read.arrived_at) > self.params.election_timeout_max() {
                has_overdue_read = true;
            }
        }
        // The leader's messages arrive, but it never replies. The link works in one direction only.
        if has_overdue_read && self.params.reports_cut_links() {
            self.report_unreachable_leader(ctx, leader);
        }
    }

    pub(crate) fn on_read_index_reply(
        &mut self,
        ctx: &mut Ctx<'_>,
        read_id: ReadId,
        read_index: Option<Index>,
    ) {
        let Role::Follower(follower) = &mut self.role else { return };
        // A duplicated reply finds its read already answered.
        let Some(position) = follower.reads.iter().position(|read| read.read_id == read_id) else {
            return;
        };
        if read_index.is_some() {
            follower.reads[position].read_index = read_index;
        } else {
            // The leader has not committed an entry of its term yet. The client retries.
            let refused = follower.reads.remove(position);
            ctx.try_elsewhere(refused.client, None);
        }
        self.answer_follower_reads(ctx);
    }

    /// Answers the reads whose read index this host has committed and applied.
    pub(crate) fn answer_follower_reads(&mut self, ctx: &mut Ctx<'_>) {
        planted!(self, WaitersByIndex => bugs::answer_by_index(self, ctx));
        let Role::Follower(follower) = &mut self.role else { return };
        if follower.reads.is_empty() {
            return;
        }
        let commit = self.commit;
        let is_ready =
            |read: &mut FollowerRead| read.read_index.is_some_and(|index| index <= commit);
        let ready: Vec<FollowerRead> = follower.reads.extract_if(.., is_ready).collect();
        for read in ready {
            self.reply_to_read(ctx, read.client, read.kind);
        }
    }
}

impl Follower {
    /// Redirects the pending reads when the follower loses its leader.
    pub(crate) fn redirect_reads(self, ctx: &mut Ctx<'_>) {
        for read in self.reads {
            ctx.try_elsewhere(read.client, None);
        }
    }
}
