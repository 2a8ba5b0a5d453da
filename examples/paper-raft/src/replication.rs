//! Log replication and commitment (Ongaro and Ousterhout 2014, sections 5.3 and 5.4).

use seedbed::prelude::*;
use seedbed_services::log::{Command, Committed, LogRet};

use crate::raft::{Bug, Ctx, Entry, Msg, Payload, Raft, Record, Role};

/// The most entries in one message.
const BATCH_MAX: usize = 8;

impl Entry {
    fn command(&self) -> Option<Command> {
        match &self.payload {
            Payload::Command(command) => Some(command.clone()),
            Payload::Read(_) => None,
        }
    }
}

impl Raft {
    /// The leader appends an entry, and sends it to the followers.
    pub fn append(&mut self, ctx: &mut Ctx, payload: Payload) -> DiskResult {
        let entries = vec![Entry { term: self.term, payload }];
        self.persist(ctx, Record::Entries { kept: self.last_index(), entries })?;
        // The leader counts its own copy once it is on disk.
        let (term, index) = (self.term, self.last_index());
        ctx.send(ctx.me(), Msg::AppendReply { term, success: true, index });
        self.replicate(ctx);
        Ok(())
    }

    pub fn replicate(&self, ctx: &mut Ctx) {
        for follower in ctx.members().to_vec() {
            if follower != ctx.me() {
                self.send_entries(ctx, follower);
            }
        }
    }

    fn send_entries(&self, ctx: &mut Ctx, follower: NodeId) {
        let Role::Leader { followers } = &self.role else { return };
        let prev_index = followers[&follower].next - 1;
        let entries = self.log[prev_index as usize..].iter().take(BATCH_MAX).cloned().collect();
        let (term, prev_term, commit) = (self.term, self.term_at(prev_index), self.commit);
        ctx.send(follower, Msg::Append { term, prev_index, prev_term, entries, commit });
    }

    /// The receiver's rules 2 to 5 for AppendEntries.
    pub fn on_append(
        &mut self,
        ctx: &mut Ctx,
        leader: NodeId,
        (prev_index, prev_term): (u64, u64),
        mut entries: Vec<Entry>,
        commit: u64,
    ) -> DiskResult {
        let term = self.term;
        if self.term_at(prev_index) != prev_term {
            let index = self.last_index().min(prev_index - 1);
            ctx.send(leader, Msg::AppendReply { term, success: false, index });
            return Ok(());
        }
        let last_new = prev_index + entries.len() as u64;
        // A late message must not remove entries that a later one has brought.
        let numbered = (prev_index + 1..).zip(&entries);
        let matching =
            numbered.take_while(|(index, entry)| self.term_at(*index) == entry.term).count();
        let is_changed = matching < entries.len();
        planted!(self, AlwaysTruncates
            => let is_changed = is_changed || last_new < self.last_index());
        if is_changed {
            let kept = prev_index + matching as u64;
            self.persist(ctx, Record::Entries { kept, entries: entries.split_off(matching) })?;
        } else {
            // The matching entries may still be on their way to the disk.
            ctx.sync();
        }
        self.commit_up_to(ctx, commit.min(last_new));
        ctx.send(leader, Msg::AppendReply { term, success: true, index: last_new });
        Ok(())
    }

    pub fn on_append_reply(&mut self, ctx: &mut Ctx, follower: NodeId, success: bool, index: u64) {
        let Role::Leader { followers } = &mut self.role else { return };
        let progress = followers.get_mut(&follower).expect("a member");
        let before = progress.next;
        if success {
            progress.matched = progress.matched.max(index);
            progress.next = progress.next.max(index + 1);
        } else {
            progress.next = progress.next.min(index + 1).max(progress.matched + 1);
        }
        let has_more = progress.next != before && progress.next <= self.log.len() as u64;

        // Section 5.4.2: only an entry of the current term commits by counting its replicas.
        let mut matched: Vec<u64> = followers.values().map(|progress| progress.matched).collect();
        matched.sort_unstable();
        let on_majority = matched[(matched.len() - 1) / 2];
        let may_commit = self.term_at(on_majority) == self.term;
        planted!(self, CommitsOldTerms => let may_commit = true);
        if may_commit {
            self.commit_up_to(ctx, on_majority);
        }
        if has_more && follower != ctx.me() {
            self.send_entries(ctx, follower);
        }
    }

    /// Applies the newly committed entries, and answers the clients that wait for them.
    fn commit_up_to(&mut self, ctx: &mut Ctx, last: u64) {
        for index in self.commit + 1..=last {
            self.commit = index;
            let entry = &self.log[index as usize - 1];
            ctx.deliver(Committed { index, term: entry.term, command: entry.command() });
            if let Payload::Read(id) = entry.payload
                && self.reads.remove(&id)
            {
                let committed = self.log[..index as usize].iter().map(Entry::command);
                ctx.reply(id, LogRet::Log(committed.collect()));
            }
            for &(_, term, id) in self.appends.iter().filter(|(at, _, _)| *at == index) {
                if term == entry.term {
                    ctx.reply(id, LogRet::Index(index));
                }
            }
            self.appends.retain(|(at, _, _)| *at != index);
        }
    }
}
