//! The buggy code that `planted!` hooks call. No correct run executes any of it.

use std::collections::VecDeque;

use seedbed_services::log::{Command, LogRet};
use seedbed_sim::{Context, Node, NodeId};
use serde::Serialize;

use crate::clients::PendingWrite;
use crate::log::{Entry, EntryId, Index, Payload, Term};
use crate::members::Members;
use crate::message::{Append, Message};
use crate::node::{Ctx, Raft, Role};
use crate::pipelining::Progress;
use crate::storage::{self, RecoveredLog, RecoveryError};

/// The state that only planted bugs need.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct BugState {
    /// The term of the election that `replies` belongs to.
    #[serde(skip)]
    election: Term,
    /// The number of granted vote replies, including duplicates.
    replies: usize,
    /// The follower progress from the previous term as leader.
    #[serde(skip)]
    progress: Vec<Progress>,
    /// The clients that were still waiting when this node stepped down.
    waiters: VecDeque<PendingWrite>,
    /// The term that this node read from its disk.
    #[serde(skip)]
    recovered_term: Term,
    /// The last entry that it read from its disk.
    #[serde(skip)]
    recovered_entry: EntryId,
}

fn bug_state(node: &mut Raft) -> &mut BugState {
    node.bug_state.get_or_insert_default()
}

// Elections.

/// Counts replies instead of voters, so a duplicate reply counts as another vote. Returns whether
/// the count is a majority.
pub(crate) fn count_reply(node: &mut Raft) -> bool {
    let term = node.term;
    let half = node.members().voters.len() / 2;
    let state = bug_state(node);
    if state.election != term {
        state.election = term;
        state.replies = 0;
    }
    state.replies += 1;
    state.replies > half
}

/// Writes the term without the vote.
pub(crate) fn save_term_only(node: &mut Raft, ctx: &mut Ctx<'_>) {
    let written = node.storage.save_term_and_vote(ctx.disk(), node.term, None);
    node.check_write(ctx, written);
}

/// Counts a vote from an earlier term.
pub(crate) fn count_stale_vote(
    node: &mut Raft,
    ctx: &mut Ctx<'_>,
    from: NodeId,
    message: &Message,
) {
    if let Message::VoteReply { granted, .. } = *message {
        node.on_vote_reply(ctx, from, granted);
    }
}

/// Clears the vote, so that the node can vote again in the same term.
pub(crate) fn clear_vote(node: &mut Raft, ctx: &mut Ctx<'_>) {
    node.voted_for = None;
    node.save_term_and_vote(ctx);
}

/// Requires both the candidate's last term and its last index to be at least the voter's. Two hosts
/// can then deny each other their votes.
pub(crate) fn compare_both_ends(candidate: EntryId, own: EntryId) -> bool {
    candidate.term >= own.term && candidate.index >= own.index
}

pub(crate) fn is_append_reply(message: &Message) -> bool {
    matches!(message, Message::AppendReply { .. })
}

/// Handles a message with a higher term. Adopts that term unless the message is a pre-vote.
pub(crate) fn hide_term(node: &mut Raft, ctx: &mut Ctx<'_>, from: NodeId, message: Message) {
    if !matches!(message, Message::PreVote { .. }) {
        node.adopt_term(ctx, message.term());
    }
    node.on_current(ctx, from, message);
}

// Commitment.

/// The highest index stored on at least n / 2 of the n voters, rounded down.
pub(crate) fn reached_by_half(members: &Members, stored: impl Fn(NodeId) -> Index) -> Index {
    let mut all: Vec<Index> = members.voters.iter().map(|host| stored(*host)).collect();
    all.sort_unstable_by(|a, b| b.cmp(a));
    all.get((all.len() / 2).saturating_sub(1)).copied().unwrap_or(0)
}

/// Whether the first uncommitted entry is from an earlier term.
pub(crate) fn next_entry_is_old(node: &Raft) -> bool {
    node.log.term_at(node.commit + 1) != Some(node.term)
}

// Replication.

/// Of the `known` entries after `prev_index`, counts only the compacted ones. The follower then
/// truncates even entries that match.
pub(crate) fn compacted(node: &Raft, prev_index: Index, known: usize) -> usize {
    node.log.base().saturating_sub(prev_index).min(known as u64) as usize
}

/// Replaces entries in place and keeps the entries after them.
pub(crate) fn overwrite(node: &mut Raft, ctx: &mut Ctx<'_>, first: Index, new: Vec<Entry>) {
    let tail = node.log.from(first + new.len() as u64, usize::MAX).to_vec();
    node.log.truncate_from(first);
    let prev = node.log.last();
    for entry in new.into_iter().chain(tail) {
        node.log.append(entry);
    }
    let truncated = node.storage.truncate_from(ctx.disk(), first);
    node.check_write(ctx, truncated);
    let written = node.storage.append(ctx.disk(), prev, node.log.from(first, usize::MAX));
    node.check_write(ctx, written);
}

/// Trusts the latest reply even if it lowers the match index.
pub(crate) fn overwrite_match(node: &mut Raft, slot: usize, index: Index) -> bool {
    let progress = &mut node.leader_mut().progress[slot];
    if index < progress.matched {
        progress.matched = index;
        return false;
    }
    progress.record_match(index)
}

/// Adopts a higher term, and lets a deposed leader append one more entry with that term.
pub(crate) fn stamp_term(node: &mut Raft, ctx: &mut Ctx<'_>, term: Term) {
    let was_leader = node.is_leader();
    node.term = term;
    clear_vote(node, ctx);
    node.become_follower(ctx, None);
    if was_leader {
        node.append_entries(ctx, vec![Entry { term, payload: Payload::Noop }]);
    }
}

/// Accepts entries from an earlier term, even on a leader.
pub(crate) fn accept_stale(node: &mut Raft, ctx: &mut Ctx<'_>, append: Append) {
    if node.log.contains(append.prev()) {
        node.accept_entries(ctx, append.prev_index, append.entries);
    }
}

/// Remembers a deposed leader's progress for [`restore_progress`].
pub(crate) fn keep_progress(node: &mut Raft, progress: Vec<Progress>) {
    bug_state(node).progress = progress;
}

/// Reuses old match indices, although another leader may have overwritten those entries.
pub(crate) fn restore_progress(node: &mut Raft) {
    let progress = std::mem::take(&mut bug_state(node).progress);
    node.leader_mut().progress = progress;
}

// Snapshots.

pub(crate) fn discard_log(node: &mut Raft, ctx: &mut Ctx<'_>) {
    node.truncate_log(ctx, node.log.base() + 1);
}

/// Resets the state to the leader's snapshot, even if the snapshot is older.
pub(crate) fn roll_back(node: &mut Raft, index: Index) {
    node.commit = node.commit.min(index);
    node.delivered = node.delivered.min(index);
}

/// Discards the entries up to `index` before the snapshot is durable.
pub(crate) fn compact_early(node: &mut Raft, ctx: &mut Ctx<'_>, index: Index) {
    let Some(term) = node.log.term_at(index) else { return };
    let cleared = node.storage.clear_log(ctx.disk());
    node.check_write(ctx, cleared);
    let later = node.log.from(index + 1, usize::MAX);
    let written = node.storage.append(ctx.disk(), EntryId { index, term }, later);
    node.check_write(ctx, written);
    node.log.compact(index);
}

// Members.

/// Merges the old and new voters of a joint configuration, so that one majority is enough.
pub(crate) fn union(members: &Members) -> Members {
    let voters = [&members.voters[..], &members.outgoing].concat();
    Members::new(voters, members.learners.clone())
}

pub(crate) fn is_voter(node: &Raft, ctx: &Ctx<'_>) -> bool {
    node.members().is_voter(ctx.me())
}

pub(crate) fn wins_by_union(node: &Raft) -> bool {
    let Role::Candidate(candidate) = &node.role else { return false };
    union(node.members()).is_quorum(|host| candidate.votes.contains(&host))
}

// Reads.

/// Copies the round of a stale request into the reply.
pub(crate) fn echo_round(mut reply: Message, request: &Append) -> Message {
    if let Message::AppendReply { round, .. } = &mut reply {
        *round = request.round;
    }
    reply
}

// Disks.

/// Replies after syncing the segment's data but not its directory entry.
pub(crate) fn sync_data_only(node: &Raft, ctx: &mut Ctx<'_>, leader: NodeId, reply: Message) {
    ctx.sync_file(node.storage.last_segment().map_or("", |segment| segment.name()));
    ctx.send(leader, reply);
}

/// Remembers the state that the node has read from its disk.
pub(crate) fn remember_recovery(node: &mut Raft) {
    let (term, entry) = (node.term, node.log.last());
    let state = bug_state(node);
    state.recovered_term = term;
    state.recovered_entry = entry;
}

/// Whether the term and the log are those that the node read from its disk. The bug concludes that
/// they are durable, but after a process crash they may be only in the page cache.
pub(crate) fn is_as_recovered(node: &Raft) -> bool {
    let Some(state) = &node.bug_state else { return false };
    state.recovered_term == node.term && state.recovered_entry == node.log.last()
}

/// Removes an entry whose write failed, although it was already sent to the followers.
pub(crate) fn undo_failed_write(node: &mut Raft, ctx: &mut Ctx<'_>, index: Index) {
    if node.has_disk_failed {
        node.has_disk_failed = false;
        node.truncate_log(ctx, index);
    }
}

/// Replaces a corrupt log with an empty one, which loses acknowledged entries.
pub(crate) fn wipe_if_corrupt<N: Node>(
    ctx: &mut Context<'_, N>,
    log: Result<RecoveredLog, RecoveryError>,
    snapshot: EntryId,
) -> Result<RecoveredLog, RecoveryError> {
    match log {
        Err(RecoveryError::Corrupt(_)) => storage::wipe(&mut ctx.disk(), snapshot),
        log => log,
    }
}

// Clients.

/// Replies to the newest request without waiting for the commit.
pub(crate) fn reply_early(node: &mut Raft, ctx: &mut Ctx<'_>) {
    if let Some(write) = node.leader_mut().writes.pop_back() {
        ctx.reply(write.client, LogRet::Index(write.index));
    }
}

/// Keeps a deposed leader's clients waiting for [`answer_by_index`].
pub(crate) fn keep_waiters(node: &mut Raft, writes: VecDeque<PendingWrite>) {
    bug_state(node).waiters = writes;
}

/// The clients wait only while the node stays a follower.
pub(crate) fn forget_waiters(node: &mut Raft) {
    bug_state(node).waiters.clear();
}

/// Reports success once a client's index commits, even if its entry was overwritten.
pub(crate) fn answer_by_index(node: &mut Raft, ctx: &mut Ctx<'_>) {
    let commit = node.commit;
    let waiters = &mut bug_state(node).waiters;
    while let Some(&PendingWrite { index, client }) = waiters.front()
        && index <= commit
    {
        waiters.pop_front();
        ctx.reply(client, LogRet::Index(index));
    }
}

/// Reports a definite failure for requests that may still commit.
pub(crate) fn redirect_all(ctx: &mut Ctx<'_>, writes: VecDeque<PendingWrite>) {
    for write in writes {
        ctx.try_elsewhere(write.client, None);
    }
}

pub(crate) fn show_noops_as_zero<'a>(entries: impl Iterator<Item = &'a Entry>) -> LogRet {
    let commands = entries.map(|entry| entry.as_command().cloned().or(Some(Command::Number(0))));
    LogRet::Log(commands.collect())
}
