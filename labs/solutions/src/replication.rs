//! Log replication, commitment and snapshots (sections 5.3, 5.4 and 7 of the Raft paper).

use seedbed_labs::NodeId;

use crate::raft::{Ctx, Entry, Position, RaftMessage, Server, Snapshot};
use crate::{design, mistake};

impl Server {
    /// The place in `state.log` of the entry after `index`.
    fn offset_after(&self, index: u64) -> usize {
        (index - self.state.snapshot.last.index) as usize
    }

    pub fn replicate(&mut self, ctx: &mut Ctx<'_>) {
        for follower in ctx.peers() {
            self.send_entries(ctx, follower);
        }
    }

    fn send_entries(&mut self, ctx: &mut Ctx<'_>, follower: NodeId) {
        let (term, index) = (self.state.term, self.followers[&follower].next - 1);
        let Some(previous_term) = self.term_at(index) else {
            if !mistake("snapshot-never-sent") {
                let snapshot = self.state.snapshot.clone();
                ctx.send(follower, RaftMessage::InstallSnapshot { term, snapshot });
            }
            return;
        };
        let previous = Position { term: previous_term, index };
        let limit = if design("small-batches") { 8 } else { usize::MAX };
        let unsent = &self.state.log[self.offset_after(index)..];
        let entries = unsent[..limit.min(unsent.len())].to_vec();
        if design("pipelining") {
            self.followers.get_mut(&follower).expect("a peer").next += entries.len() as u64;
        }
        ctx.send(follower, RaftMessage::Append { term, previous, entries, commit: self.commit });
    }

    /// The receiver's rules 2 to 5 for AppendEntries.
    pub fn on_append(
        &mut self,
        ctx: &mut Ctx<'_>,
        leader: NodeId,
        previous: Position,
        entries: Vec<Entry>,
        commit: u64,
    ) {
        let (term, compacted) = (self.state.term, self.state.snapshot.last.index);
        let matches = match self.term_at(previous.index) {
            Some(own) => own == previous.term || mistake("previous-term-ignored"),
            None => previous.index < compacted,
        };
        if !matches {
            let index = self.before_conflict(previous.index);
            return ctx.send(leader, RaftMessage::AppendReply { term, success: false, index });
        }
        let last_new = previous.index + entries.len() as u64;
        let mut is_changed = false;
        if mistake("always-truncates") && previous.index >= compacted {
            self.state.log.truncate(self.offset_after(previous.index));
        }
        // A late message must not remove entries that a later one has brought.
        for (index, entry) in (previous.index + 1..).zip(entries) {
            if index > compacted && self.term_at(index) != Some(entry.term) {
                let offset = self.offset_after(index - 1);
                let end = match mistake("conflict-keeps-tail") {
                    true => self.state.log.len().min(offset + 1),
                    false => self.state.log.len(),
                };
                self.state.log.splice(offset..end, [entry]);
                is_changed = true;
            }
        }
        if is_changed && !mistake("entries-not-saved") {
            ctx.save(&self.state);
        }
        self.commit_up_to(ctx, commit.min(last_new));
        if mistake("applies-uncommitted") {
            self.apply_up_to(ctx, last_new);
        }
        let index = if mistake("acknowledges-whole-log") { self.last().index } else { last_new };
        ctx.send(leader, RaftMessage::AppendReply { term, success: true, index });
    }

    /// The index after which the leader should go on. It skips the whole conflicting term.
    fn before_conflict(&self, index: u64) -> u64 {
        let conflict = self.term_at(index);
        if conflict.is_none() {
            return self.last().index;
        }
        let mut before = index - 1;
        while before > self.commit && self.term_at(before) == conflict {
            before -= 1;
        }
        before
    }

    /// Figure 13.
    pub fn on_install_snapshot(&mut self, ctx: &mut Ctx<'_>, leader: NodeId, snapshot: Snapshot) {
        let Position { term, index } = snapshot.last;
        let known = if mistake("old-snapshot-installed") { 0 } else { self.commit };
        if index > known {
            let is_matching = |own| own == term || mistake("install-keeps-conflicts");
            if self.term_at(index).is_some_and(is_matching) && !mistake("install-clears-log") {
                self.state.log.drain(..self.offset_after(index));
            } else {
                self.state.log.clear();
            }
            ctx.apply_snapshot(index, snapshot.data.clone());
            self.state.snapshot.last = snapshot.last;
            if !mistake("snapshot-data-not-kept") {
                self.state.snapshot.data = snapshot.data;
            }
            self.commit = index;
            self.applied = index;
            if !mistake("install-not-saved") {
                ctx.save(&self.state);
            }
        }
        ctx.send(leader, RaftMessage::AppendReply { term: self.state.term, success: true, index });
    }

    pub fn on_append_reply(&mut self, ctx: &mut Ctx<'_>, from: NodeId, success: bool, index: u64) {
        let last = self.last().index;
        let progress = self.followers.get_mut(&from).expect("a peer");
        if !success {
            let next = progress.next.min(index + 1).max(progress.matched + 1);
            if next < progress.next && !mistake("never-backs-up") {
                progress.next = next;
                self.send_entries(ctx, from);
            }
            return;
        }
        if mistake("answers-every-reply") {
            return self.send_entries(ctx, from);
        }
        let index = if mistake("match-is-own-log-end") { last } else { index };
        let has_advanced = index > progress.matched;
        progress.matched = progress.matched.max(index);
        progress.next = progress.next.max(index + 1);
        if design("small-batches") && has_advanced && progress.next <= last {
            self.send_entries(ctx, from);
        }

        // Section 5.4.2: only an entry of the current term commits by counting its replicas.
        let mut matched = Vec::from_iter(self.followers.values().map(|progress| progress.matched));
        matched.push(last);
        matched.sort_unstable();
        let others = if mistake("half-commits") { matched.len() } else { matched.len() - 1 };
        let on_majority = matched[others / 2];
        let decisive = if mistake("term-of-last-entry-commits") { last } else { on_majority };
        if self.term_at(decisive) == Some(self.state.term) || mistake("commits-old-terms") {
            self.commit_up_to(ctx, on_majority);
        }
    }

    fn commit_up_to(&mut self, ctx: &mut Ctx<'_>, index: u64) {
        self.commit = self.commit.max(index);
        self.apply_up_to(ctx, self.commit);
    }

    fn apply_up_to(&mut self, ctx: &mut Ctx<'_>, last: u64) {
        for index in self.applied + 1..=last {
            self.applied = index;
            let source = if mistake("applies-last-command") { last } else { index };
            ctx.apply(index, self.state.log[self.offset_after(source - 1)].command.clone());
        }
    }
}
