//! Log replication (section 5.3) and the commit rule (section 5.4.2).

use seedbed_common::planted;
use seedbed_common::services::log::Committed;
use seedbed_sim::NodeId;

use super::bugs::{self, Bug};
use super::log::{Entry, Index, Term};
use super::message::{Append, AppendOutcome, Message};
use super::metrics;
use super::node::{Ctx, Raft, Role};
use super::pipelining::Flow;

/// The leader: sending entries.
impl Raft {
    pub(super) fn replicate_and_persist(&mut self, ctx: &mut Ctx<'_>) {
        self.replicate_to_all(ctx);
        self.persist(ctx);
    }

    pub(super) fn replicate_to_all(&mut self, ctx: &mut Ctx<'_>) {
        for slot in 0..self.leader_mut().progress.len() {
            self.replicate(ctx, slot);
        }
    }

    /// Sends a follower its missing entries until the pipelining window is full.
    fn replicate(&mut self, ctx: &mut Ctx<'_>, slot: usize) {
        let (base, window) = (self.log.base(), self.params.window);
        let parallel = self.params.parallel_write;
        let last = if parallel { self.log.last_index() } else { self.leader_mut().persisted };
        loop {
            let progress = &self.leader_mut().progress[slot];
            // The next entry has been compacted.
            if progress.next <= base && !matches!(progress.flow, Flow::Install(_)) {
                return self.begin_install(ctx, slot);
            }
            if progress.next > last || !progress.is_ready(window) {
                return;
            }
            let count = (last + 1 - progress.next).min(u64::from(self.params.batch_max));
            self.send_append(ctx, slot, count as usize);
        }
    }

    /// Sends at most `count` entries. A count of 0 sends a heartbeat.
    pub(super) fn send_append(&mut self, ctx: &mut Ctx<'_>, slot: usize, mut count: usize) {
        // Any batch size is legal.
        if count > 0 && ctx.buggify("append-one") {
            count = 1;
        }
        let (term, commit) = (self.term, self.commit);
        let progress = &self.leader_mut().progress[slot];
        let (host, prev_index) = (progress.host, progress.next - 1);
        let waits_for_snapshot = matches!(progress.flow, Flow::Install(_));
        let prev_term = self.log.term_at(prev_index).filter(|_| !waits_for_snapshot);
        // Fall back to index 0, at which all logs match.
        let (prev_index, prev_term) = prev_term.map_or((0, 0), |term| (prev_index, term));
        let entries =
            if count == 0 { Vec::new() } else { self.log.from(prev_index + 1, count).to_vec() };
        let leader = self.leader_mut();
        if !entries.is_empty() {
            leader.progress[slot].sent(prev_index + entries.len() as u64);
        }
        let round = leader.rounds.current();
        let append = Append { term, prev_index, prev_term, commit, round, entries };
        ctx.send(host, Message::AppendEntries(append));
    }
}

/// The follower: accepting entries (section 5.3).
impl Raft {
    pub(super) fn on_append(&mut self, ctx: &mut Ctx<'_>, from: NodeId, append: Append) {
        self.follow(ctx, from);
        self.retry_read_index(ctx, from);
        let Append { prev_index, prev_term, commit, round, entries, .. } = append;
        // Compacted entries are committed, so they match the leader's.
        let is_compacted = prev_index < self.log.base();
        planted!(self, CompactedIsConflict if is_compacted => bugs::discard_log(self, ctx));
        if !is_compacted && self.log.term_at(prev_index) != Some(prev_term) {
            let outcome = self.conflict_at(prev_index);
            let term = self.term;
            return ctx.send(from, Message::AppendReply { term, round, outcome });
        }
        let index = prev_index + entries.len() as u64;
        self.accept_entries(ctx, prev_index, entries);
        planted!(self, AckOwnLastIndex => let index = self.log.last_index());
        self.follow_commit(ctx, commit, index);
        self.acknowledge(ctx, from, round, index);
    }

    /// Tells the leader that the logs match up to `index`, once the entries are durable.
    pub(super) fn acknowledge(&self, ctx: &mut Ctx<'_>, leader: NodeId, round: u64, index: Index) {
        let outcome = AppendOutcome::Matched { index };
        let reply = Message::AppendReply { term: self.term, round, outcome };
        planted!(self, AckBeforeSync => return ctx.send(leader, reply));
        planted!(self, NamesNotSynced => return bugs::sync_data_only(self, ctx, leader, reply));
        self.send_after_sync(ctx, leader, reply);
    }

    /// Accepts `leader` as the leader of the current term.
    pub(super) fn follow(&mut self, ctx: &mut Ctx<'_>, leader: NodeId) {
        self.heard_at = Some(ctx.monotonic_clock());
        match &mut self.role {
            Role::Follower(follower) => {
                follower.leader = Some(leader);
                follower.pre_votes = None;
                follower.hosts_with_leader.clear();
            }
            // Section 5.2: a candidate recognizes the leader of its own term.
            Role::Candidate(_) => {
                planted!(self, SameTermStepDownClearsVote => bugs::clear_vote(self, ctx));
                self.become_follower(ctx, Some(leader));
            }
            Role::Leader(_) => unreachable!("a leader never accepts entries"),
        }
        self.reset_election_timer(ctx);
    }

    /// Computes the conflict hint when this log lacks the leader's entry at `prev_index`.
    fn conflict_at(&self, rejected: Index) -> AppendOutcome {
        match self.log.term_at(rejected) {
            None => {
                let index = self.log.last_index() + 1;
                AppendOutcome::Conflict { rejected, term: None, index }
            }
            Some(term) => {
                let index = self.log.first_of_term_at(rejected);
                AppendOutcome::Conflict { rejected, term: Some(term), index }
            }
        }
    }

    /// Appends the missing entries. Truncates only on a conflict, because a late message must not
    /// shorten the log.
    pub(super) fn accept_entries(
        &mut self,
        ctx: &mut Ctx<'_>,
        prev_index: Index,
        mut entries: Vec<Entry>,
    ) {
        let base = self.log.base();
        let known = |(offset, entry): &(usize, &Entry)| {
            let index = prev_index + 1 + *offset as u64;
            index <= base || self.log.term_at(index) == Some(entry.term)
        };
        let skip = entries.iter().enumerate().take_while(known).count();
        planted!(self, MatchingSuffixErased => let skip = bugs::skip(base, prev_index, &entries));
        let first = prev_index + 1 + skip as u64;
        let new = entries.split_off(skip);
        if new.is_empty() {
            return;
        }
        if first <= self.log.last_index() {
            planted!(self, ConflictKeepsTail => return bugs::overwrite(self, ctx, first, &new));
            ctx.reached(metrics::UNCOMMITTED_ENTRY_TRUNCATED);
            ctx.note(|| format!("truncates its log from index {first}"));
            self.truncate_log(ctx, first);
        }
        self.append_entries(ctx, new);
        planted!(self, AppliesUncommitted => self.deliver_up_to(ctx, self.log.last_index()));
    }

    /// Figure 2: commits up to the leader's commit index, but not past the last entry known to
    /// match.
    fn follow_commit(&mut self, ctx: &mut Ctx<'_>, commit: Index, matched: Index) {
        planted!(self, CommitBeyondLastNewEntry => let matched = self.log.last_index());
        let commit = commit.min(matched);
        planted!(self, CommitRegresses if commit < self.commit => self.commit = commit);
        self.advance_commit(ctx, commit);
        self.answer_reads(ctx);
    }
}

/// The leader: handling replies and committing.
impl Raft {
    pub(super) fn on_append_reply(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        round: u64,
        outcome: AppendOutcome,
    ) {
        let Some(slot) = self.leader_mut().slot_of(from) else { return };
        let progress = &mut self.leader_mut().progress[slot];
        let confirms = round > progress.round;
        progress.round = progress.round.max(round);
        progress.silent = 0;
        let advanced = match outcome {
            AppendOutcome::Matched { index } => self.on_match(slot, index),
            AppendOutcome::Conflict { rejected, term, index } => {
                self.back_up(slot, rejected, term, index);
                false
            }
        };
        self.replicate(ctx, slot);
        // Further replies to a confirmed round change nothing.
        if confirms && round > self.leader_mut().rounds.confirmed() {
            self.confirm_rounds(ctx);
        }
        if advanced {
            self.hand_over_if_ready(ctx);
            self.maybe_commit(ctx);
        }
        // A new host may have caught up.
        if advanced && self.is_leader() {
            self.advance_change(ctx);
        }
    }

    /// Returns whether the follower's match index advanced.
    fn on_match(&mut self, slot: usize, index: Index) -> bool {
        planted!(self, MatchFromOwnLastIndex => let index = self.log.last_index());
        planted!(self, MatchRegresses => return bugs::overwrite_match(self, slot, index));
        self.leader_mut().progress[slot].record_match(index)
    }

    /// Lowers the follower's next index after a conflict (end of section 5.3). If the leader has
    /// entries of the conflicting term, it resumes after the last of them. Otherwise it resumes at
    /// `index`, which the follower suggested.
    fn back_up(&mut self, slot: usize, rejected: Index, term: Option<Term>, index: Index) {
        let own = term.and_then(|term| self.log.last_of_term(term)).map(|last| last + 1);
        let hint = own.unwrap_or(index);
        planted!(self, BackUpIgnoresHint => let hint = rejected);
        self.leader_mut().progress[slot].record_conflict(rejected, hint);
    }

    /// Commits an entry of the current term once a quorum has it (section 5.4.2). This also commits
    /// all earlier entries. The leader never commits entries of earlier terms by counting replicas.
    pub(super) fn maybe_commit(&mut self, ctx: &mut Ctx<'_>) {
        let index = self.quorum_index(ctx.me());
        if index <= self.commit {
            return;
        }
        planted!(self, CommitStopsAtOlderTerm if bugs::next_entry_is_old(self) => return);
        let is_current_term = self.log.term_at(index) == Some(self.term);
        planted!(self, PriorTermCommit => let is_current_term = true);
        if !is_current_term {
            return;
        }
        self.advance_commit(ctx, index);
        self.answer_waiting(ctx);
        self.advance_change(ctx);
    }

    /// The highest index up to which a majority has the leader's log on disk.
    fn quorum_index(&mut self, me: NodeId) -> Index {
        let members = self.configs.latest();
        let Some(leader) = self.as_leader() else { return 0 };
        let held = |host: NodeId| match leader.progress_of(host) {
            Some(progress) => progress.matched,
            None if host == me => leader.persisted,
            None => 0,
        };
        planted!(self, CommitByHalf => return bugs::reached_by_half(members, held));
        planted!(self, JointDecidedByUnion => return bugs::union(members).quorum_value(held));
        members.quorum_value(held)
    }
}
/// All roles: applying committed entries.
impl Raft {
    /// Raises the commit index and applies the newly committed entries in order (section 5.3).
    pub(super) fn advance_commit(&mut self, ctx: &mut Ctx<'_>, commit: Index) {
        if commit > self.commit {
            self.commit = commit;
            if std::mem::take(&mut self.restarted) {
                ctx.reached(metrics::COMMIT_AFTER_RESTART);
            }
            self.deliver_up_to(ctx, commit);
        }
    }

    /// Delivers the entries that this incarnation has not delivered yet. An enclosing protocol
    /// loads the snapshot itself, so it receives only the entries after the snapshot.
    pub(super) fn deliver_up_to(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        if self.params.embedded {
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
}
