//! Log replication (section 5.3) and the commit rule (section 5.4.2).

use seedbed_common::planted;
use seedbed_services::log::Committed;
use seedbed_sim::NodeId;

use crate::bugs::{self, Bug};
use crate::log::{Entry, EntryId, Index, Term};
use crate::message::{Append, AppendOutcome, Message};
use crate::metrics;
use crate::node::{Ctx, Raft, Role};
use crate::pipelining::{Batch, Flow};

/// The leader: sending entries.
impl Raft {
    /// Sends new entries and syncs them. The sends come first, so that they do not wait for the
    /// leader's disk (thesis, section 10.2.1).
    pub(crate) fn replicate_and_sync(&mut self, ctx: &mut Ctx<'_>) {
        self.replicate_to_all(ctx);
        self.sync_own_log(ctx);
    }

    pub(crate) fn replicate_to_all(&mut self, ctx: &mut Ctx<'_>) {
        for slot in 0..self.leader_mut().progress.len() {
            self.replicate(ctx, slot);
        }
    }

    /// Sends a follower its missing entries until the pipelining window is full.
    fn replicate(&mut self, ctx: &mut Ctx<'_>, slot: usize) {
        if self.is_blocked_by_disk() {
            return;
        }
        let base = self.log.base();
        let window = self.params.window;
        // Without parallel writes, an entry leaves only after it is on the leader's disk.
        let last_sendable = if self.params.parallel_write {
            self.log.last_index()
        } else {
            self.leader_mut().persisted
        };
        loop {
            let progress = &self.leader_mut().progress[slot];
            // Section 7: the follower's next entry is compacted, so it needs the snapshot.
            if progress.next <= base && !progress.is_installing() {
                return self.begin_install(ctx, slot);
            }
            if progress.next > last_sendable || !progress.may_send(window) {
                return;
            }
            let missing = last_sendable + 1 - progress.next;
            let count = missing.min(u64::from(self.params.batch_max));
            self.send_append(ctx, slot, count as usize);
        }
    }

    /// Sends at most `count` entries, within the limits on bytes. A count of 0 sends a heartbeat.
    pub(crate) fn send_append(&mut self, ctx: &mut Ctx<'_>, slot: usize, mut count: usize) {
        // Any batch size is legal.
        if count > 0 && ctx.buggify("append-one") {
            count = 1;
        }
        let Role::Leader(leader) = &mut self.role else { unreachable!("only a leader replicates") };
        let progress = &mut leader.progress[slot];

        // Section 5.3: the message names the entry before the new ones, for the follower's
        // consistency check. A follower that needs the snapshot would fail that check, so its
        // heartbeats name index 0, at which all logs match.
        let index = progress.next - 1;
        let prev = match self.log.term_at(index) {
            Some(term) if !progress.is_installing() => EntryId { index, term },
            _ => EntryId::default(),
        };
        let round = leader.rounds.current();
        let mut entries = Vec::new();
        if count > 0 {
            let limit = self.params.batch_size.0.min(progress.throttle.limit());
            let (batch, bytes) = first_bytes(self.log.from(prev.index + 1, count), limit);
            let last = prev.index + batch.len() as u64;
            assert_eq!(prev.index + 1, progress.next, "a batch starts at the next index");
            assert!(last <= self.log.last_index(), "a batch lies within the log");
            progress.record_sent(Batch { last, bytes }, round, ctx.monotonic_clock());
            entries = batch.to_vec();
        }
        let append = Append {
            term: self.term,
            prev_index: prev.index,
            prev_term: prev.term,
            commit: self.commit,
            round,
            entries,
        };
        ctx.send(progress.host, Message::AppendEntries(append));
    }
}

/// The leading entries up to the one that reaches `limit` bytes, and their size.
fn first_bytes(entries: &[Entry], limit: u64) -> (&[Entry], u64) {
    let mut bytes = 0;
    for (position, entry) in entries.iter().enumerate() {
        bytes += entry.size();
        if bytes >= limit {
            return (&entries[..=position], bytes);
        }
    }
    (entries, bytes)
}

/// The follower: accepting entries. The numbered rules are those of AppendEntries in figure 2.
impl Raft {
    pub(crate) fn on_append(&mut self, ctx: &mut Ctx<'_>, leader: NodeId, append: Append) {
        self.follow(ctx, leader);
        self.retry_read_index(ctx, leader);
        let prev = append.prev();
        let Append { commit, round, entries, .. } = append;

        // Rule 2, the consistency check: the log must have the entry before the new ones. By
        // induction, it then equals the leader's log up to that entry (Log Matching, section 5.3).
        // A compacted entry is committed, so it matches without a check.
        let is_compacted = prev.index < self.log.base();
        planted!(self, CompactedIsConflict if is_compacted => bugs::discard_log(self, ctx));
        if !is_compacted && !self.log.contains(prev) {
            let outcome = self.conflict_at(prev.index);
            return ctx.send(leader, Message::AppendReply { term: self.term, round, outcome });
        }

        // The logs now match up to the last entry of this message. The follower's log may be
        // longer, but the rest may come from a deposed leader.
        let matched = prev.index + entries.len() as u64;
        self.accept_entries(ctx, prev.index, entries);
        planted!(self, AckOwnLastIndex => let matched = self.log.last_index());
        self.follow_commit(ctx, commit, matched);
        self.acknowledge(ctx, leader, round, matched);
    }

    /// Accepts `leader` as the leader of the current term.
    pub(crate) fn follow(&mut self, ctx: &mut Ctx<'_>, leader: NodeId) {
        self.last_leader_contact = Some(ctx.monotonic_clock());
        match &mut self.role {
            // A leader is alive, so a pre-vote in progress ends.
            Role::Follower(follower) => {
                follower.leader = Some(leader);
                follower.pre_votes = None;
                follower.hosts_with_leader.clear();
            }
            // Section 5.2: another candidate has won this term. The host keeps its vote, because
            // the term is the same.
            Role::Candidate(_) => {
                planted!(self, SameTermStepDownClearsVote => bugs::clear_vote(self, ctx));
                self.become_follower(ctx, Some(leader));
            }
            Role::Leader(_) => unreachable!("a leader never accepts entries"),
        }
        assert_eq!(self.leader(), Some(leader), "the host follows the sender");
        self.reset_election_timer(ctx);
    }

    /// The rejection when this log lacks the leader's entry at index `rejected`. It tells the
    /// leader how far to back up (end of section 5.3).
    fn conflict_at(&self, rejected: Index) -> AppendOutcome {
        let term = self.log.term_at(rejected);
        let index = match term {
            // An entry of another term is there. All entries of that term may be wrong.
            Some(_) => self.log.first_of_term_at(rejected),
            // The log is too short.
            None => self.log.last_index() + 1,
        };
        AppendOutcome::Conflict { rejected, term, index }
    }

    /// Stores the leader's `entries`, which follow `prev_index`.
    pub(crate) fn accept_entries(
        &mut self,
        ctx: &mut Ctx<'_>,
        prev_index: Index,
        mut entries: Vec<Entry>,
    ) {
        // Skip the entries that the log already has. A late or duplicated message must not shorten
        // the log, because the follower may have acknowledged the later entries.
        let known = self.count_known(prev_index, &entries);
        planted!(self, MatchingSuffixErased =>
            let known = bugs::compacted(self, prev_index, known));
        if known == entries.len() {
            return;
        }
        entries.drain(..known);

        // Rule 3: an entry with the same index but another term is a conflict. The leader has every
        // committed entry, so that entry and all later ones are uncommitted, and can be removed.
        let first = prev_index + 1 + known as u64;
        if first <= self.log.last_index() {
            planted!(self, ConflictKeepsTail => return bugs::overwrite(self, ctx, first, entries));
            ctx.reached(metrics::UNCOMMITTED_ENTRY_TRUNCATED);
            self.note(ctx, || format!("truncates its log from index {first}"));
            self.truncate_log(ctx, first);
        }

        // Rule 4: append the entries that are not in the log yet.
        assert_eq!(first, self.log.last_index() + 1, "new entries must directly follow the log");
        let last = first + entries.len() as u64 - 1;
        self.append_entries(ctx, entries);
        assert_eq!(self.log.last_index(), last, "the log ends with the new entries");
        planted!(self, AppliesUncommitted => self.deliver_up_to(ctx, self.log.last_index()));
    }

    /// The number of leading `entries` that are in the log or compacted.
    fn count_known(&self, prev_index: Index, entries: &[Entry]) -> usize {
        let is_known = |(entry, index): &(&Entry, Index)| {
            *index <= self.log.base() || self.log.term_at(*index) == Some(entry.term)
        };
        entries.iter().zip(prev_index + 1..).take_while(is_known).count()
    }

    /// Rule 5: commits up to the leader's commit index, but not past the last entry known to match.
    /// The leader may have committed different entries at the later indices.
    fn follow_commit(&mut self, ctx: &mut Ctx<'_>, leader_commit: Index, matched: Index) {
        planted!(self, CommitBeyondLastNewEntry => let matched = self.log.last_index());
        let commit = leader_commit.min(matched);
        planted!(self, CommitRegresses if commit < self.commit => self.commit = commit);
        self.advance_commit(ctx, commit);
        self.answer_follower_reads(ctx);
    }

    /// Tells the leader that the logs match up to `index`. The leader counts this reply toward a
    /// commit, so the entries must be durable first.
    pub(crate) fn acknowledge(&self, ctx: &mut Ctx<'_>, leader: NodeId, round: u64, index: Index) {
        let outcome = AppendOutcome::Matched { index };
        let reply = Message::AppendReply { term: self.term, round, outcome };
        planted!(self, AckBeforeSync => return ctx.send(leader, reply));
        planted!(self, RecoveredLogTrusted if bugs::is_as_recovered(self) =>
            return ctx.send(leader, reply));
        planted!(self, NamesNotSynced => return bugs::sync_data_only(self, ctx, leader, reply));
        self.send_after_sync(ctx, leader, reply);
    }
}

/// The leader: handling replies and committing.
impl Raft {
    pub(crate) fn on_append_reply(
        &mut self,
        ctx: &mut Ctx<'_>,
        follower: NodeId,
        round: u64,
        outcome: AppendOutcome,
    ) {
        // The sender may have been removed from the cluster.
        let Some(slot) = self.leader_mut().slot_of(follower) else { return };

        // Even a rejection shows that the follower is alive and accepts this leader.
        let is_new_round = self.leader_mut().progress[slot].record_reply(round);
        let has_match_advanced = match outcome {
            AppendOutcome::Matched { index } => self.on_match(slot, index),
            AppendOutcome::Conflict { rejected, term, index } => {
                self.back_up(slot, rejected, term, index);
                false
            }
        };

        if has_match_advanced {
            let timeout = self.params.election_timeout_min();
            self.leader_mut().progress[slot].time_match(ctx.monotonic_clock(), timeout);
        }

        // The reply has made room in the window, or has lowered the next index.
        self.replicate(ctx, slot);
        // Further replies to a confirmed round change nothing.
        if is_new_round && round > self.leader_mut().rounds.confirmed() {
            self.confirm_rounds(ctx);
        }
        if has_match_advanced {
            self.send_timeout_now_if_ready(ctx);
            self.maybe_commit(ctx);
            // A new host may have caught up. However, the commit may have removed this leader.
            if self.is_leader() {
                self.advance_change(ctx);
            }
        }
    }

    /// Returns whether the follower's match index advanced. The index comes from the reply, because
    /// the leader's log may have grown since the request.
    fn on_match(&mut self, slot: usize, index: Index) -> bool {
        planted!(self, MatchFromOwnLastIndex => let index = self.log.last_index());
        planted!(self, MatchRegresses => return bugs::overwrite_match(self, slot, index));
        self.leader_mut().progress[slot].record_match(index)
    }

    /// Lowers the follower's next index after a conflict. Skipping a whole term at once costs one
    /// round trip per term instead of one per entry (end of section 5.3).
    fn back_up(&mut self, slot: usize, rejected: Index, term: Option<Term>, suggested: Index) {
        let next = match term.and_then(|term| self.log.last_of_term(term)) {
            // The leader has entries of the conflicting term too. The logs match up to its last.
            Some(last_of_term) => last_of_term + 1,
            // The follower's log is too short, or its whole conflicting term is wrong.
            None => suggested,
        };
        planted!(self, BackUpIgnoresHint => let next = rejected);
        self.leader_mut().progress[slot].record_conflict(rejected, next);
    }

    /// The commit rule (section 5.4.2; the leader's last rule in figure 2).
    pub(crate) fn maybe_commit(&mut self, ctx: &mut Ctx<'_>) {
        // Acknowledgements from the slower followers often arrive after the commit.
        if self.commit == self.log.last_index() {
            return;
        }
        let index = self.quorum_index(ctx.me());
        if index <= self.commit {
            return;
        }
        planted!(self, CommitStopsAtOlderTerm if bugs::next_entry_is_old(self) => return);
        planted!(self, PriorTermCommit => return self.commit_as_leader(ctx, index));
        // A majority has the entry, but that suffices only for an entry of the current term. An
        // older one can still be overwritten by a candidate whose log ends in a later term (figure
        // 8). It commits indirectly, together with the first entry of the current term.
        if self.log.term_at(index) == Some(self.term) {
            self.commit_as_leader(ctx, index);
        }
    }

    fn commit_as_leader(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        assert!(self.is_leader(), "only a leader decides a commit");
        assert!(index > self.commit, "a commit covers a new entry");
        self.advance_commit(ctx, index);
        self.answer_committed_writes(ctx);
        if self.params.announce_commits {
            self.announce_commit(ctx);
        }
        // The commit may have completed a step of a membership change.
        self.advance_change(ctx);
    }

    /// Sends the commit index now, and not only with the next entry or heartbeat. A follower that
    /// lags or is silent gets no further message.
    fn announce_commit(&mut self, ctx: &mut Ctx<'_>) {
        if self.is_blocked_by_disk() {
            return;
        }
        let window = self.params.window;
        for slot in 0..self.leader_mut().progress.len() {
            let progress = &self.leader_mut().progress[slot];
            if matches!(progress.flow, Flow::Pipeline { .. }) && progress.may_send(window) {
                self.send_append(ctx, slot, 0);
            }
        }
    }

    /// The highest index up to which a majority has the leader's log on disk.
    fn quorum_index(&self, me: NodeId) -> Index {
        let Role::Leader(leader) = &self.role else {
            unreachable!("only a leader counts replicas")
        };
        let members = self.members();
        // The leader's own copy counts like any other: only once it is durable.
        let stored = |host: NodeId| match leader.progress_of(host) {
            Some(progress) => progress.matched,
            None if host == me => leader.persisted,
            None => 0,
        };
        planted!(self, CommitByHalf => return bugs::reached_by_half(members, stored));
        planted!(self, JointDecidedByUnion => return bugs::union(members).quorum_value(stored));
        members.quorum_value(stored)
    }
}

/// All roles: applying committed entries.
impl Raft {
    /// Raises the commit index and applies the newly committed entries in order (section 5.3).
    pub(crate) fn advance_commit(&mut self, ctx: &mut Ctx<'_>, commit: Index) {
        // A late message, or a new leader, may report a lower commit index than this host knows.
        if commit <= self.commit {
            return;
        }
        self.commit = commit;
        if self.is_recovering {
            self.is_recovering = false;
            ctx.reached(metrics::COMMIT_AFTER_RESTART);
        }
        self.deliver_up_to(ctx, commit);
    }

    /// Delivers the entries that this incarnation has not delivered yet.
    pub(crate) fn deliver_up_to(&mut self, ctx: &mut Ctx<'_>, last: Index) {
        // An enclosing protocol loads the snapshot itself, so it needs only the later entries.
        if self.params.embedded {
            self.delivered = self.delivered.max(self.snapshot.index);
        }
        while self.delivered < last {
            let index = self.delivered + 1;
            let Some(entry) = self.entry_at(index) else { return };
            let command = entry.as_command().cloned();
            ctx.deliver(Committed { index, term: entry.term, command });
            self.delivered = index;
        }
    }

    /// The entry at an index, from the snapshot or from the log.
    fn entry_at(&self, index: Index) -> Option<&Entry> {
        self.snapshot.applied().get(index as usize - 1).or_else(|| self.log.get(index))
    }
}
