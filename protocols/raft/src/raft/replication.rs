//! Replication, as the leader does it (section 5.3), and what it commits (section 5.4.2).

use seedbed_sim::{NodeId, OpId};

use super::bugs::Bug;
use super::log::{Index, Payload, Term};
use super::message::{Append, AppendOutcome, Message};
use super::node::{Ctx, Raft};
use super::progress::Flow;
use seedbed_services::{Command, LogRet};

/// Taking entries, and sending them.
impl Raft {
    /// A client asks for an append.
    pub(super) fn on_append_request(&mut self, ctx: &mut Ctx<'_>, id: OpId, command: Command) {
        // Thesis, section 3.10: a leader that hands over takes no more requests.
        if let Some(handover) = &self.leader_mut().handover {
            return ctx.refuse(id, Some(handover.to));
        }
        let index = self.append_entry(ctx, Payload::Command(command));
        ctx.accepted(id, index);
        // planted bug answers-on-append: it is in the leader's log, what can go wrong?
        if self.has(Bug::AnswersOnAppend) {
            ctx.reply(id, LogRet::Index(index));
        } else {
            self.leader_mut().waiting.push_back((index, id));
        }
        self.spread(ctx);
        // planted bug failed-write-taken-back: as if nothing had been sent.
        if self.has(Bug::FailedWriteTakenBack) && std::mem::take(&mut self.failed) {
            self.truncate_log(ctx, index);
        }
    }

    /// Sends what is new to the followers, and to the own disk.
    pub(super) fn spread(&mut self, ctx: &mut Ctx<'_>) {
        self.replicate_to_all(ctx);
        self.persist(ctx);
    }

    /// Asks the disk for all that is in the log; one request at a time covers many appends.
    pub(super) fn persist(&mut self, ctx: &mut Ctx<'_>) {
        let (term, index) = (self.term, self.log.last_index());
        let leader = self.leader_mut();
        if leader.sync_age.is_some() || leader.persisted >= index {
            return;
        }
        leader.sync_age = Some(0);
        let message = Message::Persisted { term, index };
        // planted bug leader-counts-itself-early: without waiting for the disk.
        if self.has(Bug::LeaderCountsItselfEarly) {
            let me = ctx.me();
            return ctx.send(me, message);
        }
        let me = ctx.me();
        self.promise(ctx, me, message);
    }

    /// The leader's own log is durable up to `index`.
    pub(super) fn on_persisted(&mut self, ctx: &mut Ctx<'_>, index: Index) {
        let leader = self.leader_mut();
        leader.sync_age = None;
        leader.persisted = leader.persisted.max(index);
        self.commit_what_a_majority_has(ctx);
        if self.is_leader() && !self.params.parallel_write {
            self.replicate_to_all(ctx);
        }
        // Last, so that what clients are told now does not wait for it.
        if self.is_leader() {
            self.persist(ctx);
        }
    }

    pub(super) fn replicate_to_all(&mut self, ctx: &mut Ctx<'_>) {
        for place in 0..self.leader_mut().progress.len() {
            self.replicate(ctx, place);
        }
    }

    /// Sends a host the entries that it needs, as many as may be on their way.
    fn replicate(&mut self, ctx: &mut Ctx<'_>, place: usize) {
        let (base, window) = (self.log.base(), self.params.window);
        // The followers write to their disks while the leader writes to its own, or afterwards.
        let parallel = self.params.parallel_write;
        let last = if parallel { self.log.last_index() } else { self.leader_mut().persisted };
        loop {
            let progress = &self.leader_mut().progress[place];
            // Whatever was on its way, if it has not arrived, it cannot be sent again.
            if progress.next <= base && !matches!(progress.flow, Flow::Install(_)) {
                return self.begin_install(ctx, place);
            }
            if progress.next > last || !progress.is_ready(window) {
                return;
            }
            let count = (last + 1 - progress.next).min(u64::from(self.params.batch_max));
            self.send_append(ctx, place, count as usize);
        }
    }

    /// Sends the next entries, at most `count`; none, and it is a heartbeat.
    pub(super) fn send_append(&mut self, ctx: &mut Ctx<'_>, place: usize, mut count: usize) {
        // A batch is as short as the leader likes.
        if count > 0 && ctx.buggify("append-one") {
            count = 1;
        }
        let (term, commit) = (self.term, self.commit);
        let progress = &self.leader_mut().progress[place];
        let (host, prev_index) = (progress.host, progress.next - 1);
        let waits_for_snapshot = matches!(progress.flow, Flow::Install(_));
        let prev_term = self.log.term_at(prev_index).filter(|_| !waits_for_snapshot);
        // Everybody has what comes before the first entry.
        let (prev_index, prev_term) = prev_term.map_or((0, 0), |term| (prev_index, term));
        let entries =
            if count == 0 { Vec::new() } else { self.log.from(prev_index + 1, count).to_vec() };
        let leader = self.leader_mut();
        if !entries.is_empty() {
            leader.progress[place].sent(prev_index + entries.len() as u64);
        }
        let round = leader.rounds.current();
        let append = Append { term, prev_index, prev_term, commit, round, entries };
        ctx.send(host, Message::AppendEntries(append));
    }
}

/// Hearing what became of them.
impl Raft {
    /// A follower has answered.
    pub(super) fn on_append_reply(
        &mut self,
        ctx: &mut Ctx<'_>,
        from: NodeId,
        round: u64,
        outcome: AppendOutcome,
    ) {
        let Some(place) = self.leader_mut().place_of(from) else { return };
        let progress = &mut self.leader_mut().progress[place];
        let confirms = round > progress.round;
        progress.round = progress.round.max(round);
        progress.silent = 0;
        let is_news = match outcome {
            AppendOutcome::Matched { index } => self.matched(place, index),
            AppendOutcome::Conflict { rejected, term, index } => {
                self.back_up(place, rejected, term, index);
                false
            }
        };
        self.replicate(ctx, place);
        // Of a round that a majority has answered, further answers say nothing.
        if confirms && round > self.leader_mut().rounds.confirmed() {
            self.confirm_rounds(ctx);
        }
        if is_news {
            self.hand_over_if_ready(ctx);
            self.commit_what_a_majority_has(ctx);
        }
        // A new host may have caught up.
        if is_news && self.is_leader() {
            self.advance_change(ctx);
        }
    }

    /// The follower's log agrees up to `index`. Returns whether that is news.
    fn matched(&mut self, place: usize, mut index: Index) -> bool {
        // planted bug match-from-own-last-index: whatever was asked, it has everything.
        if self.has(Bug::MatchFromOwnLastIndex) {
            index = self.log.last_index();
        }
        let regresses = self.has(Bug::MatchRegresses);
        let progress = &mut self.leader_mut().progress[place];
        // planted bug match-regresses: the latest answer counts.
        if regresses && index < progress.matched {
            progress.matched = index;
            return false;
        }
        progress.agree(index)
    }

    /// Section 5.3, at its end: skip all of the follower's entries of the conflicting term, or go
    /// to the last of the leader's own entries of it.
    fn back_up(&mut self, place: usize, rejected: Index, term: Option<Term>, index: Index) {
        let own = term.and_then(|term| self.log.last_of_term(term)).map(|last| last + 1);
        // planted bug back-up-ignores-hint: one entry earlier, then.
        let own = own.filter(|_| !self.has(Bug::BackUpIgnoresHint));
        let index = if self.has(Bug::BackUpIgnoresHint) { rejected } else { index };
        self.leader_mut().progress[place].disagree(rejected, own.unwrap_or(index));
    }

    /// Section 5.4.2: an entry of the current term is committed when a majority has it, and with
    /// it all before it. Entries of earlier terms are not committed by counting.
    pub(super) fn commit_what_a_majority_has(&mut self, ctx: &mut Ctx<'_>) {
        let index = self.held_by_majority(ctx.me());
        if index <= self.commit {
            return;
        }
        // planted bug commit-stops-at-older-term: that one can never be committed.
        let next_term = self.log.term_at(self.commit + 1);
        if self.has(Bug::CommitStopsAtOlderTerm) && next_term != Some(self.term) {
            return;
        }
        // planted bug prior-term-commit: of whatever term.
        if self.log.term_at(index) != Some(self.term) && !self.has(Bug::PriorTermCommit) {
            return;
        }
        self.advance_commit(ctx, index);
        self.answer_waiting(ctx);
        self.advance_change(ctx);
    }

    /// The highest index up to which a majority has the leader's log on disk.
    fn held_by_majority(&mut self, me: NodeId) -> Index {
        let by_half = self.has(Bug::CommitByHalf);
        let by_union = self.has(Bug::JointDecidedByUnion);
        let members = self.roster.latest();
        let Some(leader) = self.as_leader() else { return 0 };
        let held = |host: NodeId| match leader.progress_of(host) {
            Some(progress) => progress.matched,
            None if host == me => leader.persisted,
            None => 0,
        };
        // planted bug commit-by-half: a half is enough.
        if by_half {
            let mut all: Vec<Index> = members.voters.iter().map(|host| held(*host)).collect();
            all.sort_unstable_by(|a, b| b.cmp(a));
            return all.get((all.len() / 2).saturating_sub(1)).copied().unwrap_or(0);
        }
        // planted bug joint-decided-by-union: one majority of all.
        if by_union { members.union().reached(held) } else { members.reached(held) }
    }

    /// Answers the clients whose entries are committed. What waits was appended in this term by
    /// this leader, which removes nothing: so the entry at the index is theirs.
    fn answer_waiting(&mut self, ctx: &mut Ctx<'_>) {
        let commit = self.commit;
        // planted bug index-from-zero: counted as programmers do.
        let shift = u64::from(self.has(Bug::IndexFromZero));
        let waiting = &mut self.leader_mut().waiting;
        while let Some((index, id)) = waiting.front().copied().filter(|(index, _)| *index <= commit)
        {
            waiting.pop_front();
            ctx.reply(id, LogRet::Index(index - shift));
        }
    }
}
