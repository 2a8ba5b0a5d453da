//! Helpers for single-node tests: they set up a state and inspect the effects.

use seedbed_raft::{Append, AppendOutcome, Entry, Index, Message, Raft, RaftParams, Term, Timer};
use seedbed_services::log::{Command, Committed, LogOp, LogRet};
use seedbed_sim::testing::{Effect, EffectOf, NodeHarness};
use seedbed_sim::{Answer, NodeId, OpId};

pub(super) const ME: NodeId = NodeId::host(0);
pub(super) const OTHERS: [NodeId; 4] =
    [NodeId::host(1), NodeId::host(2), NodeId::host(3), NodeId::host(4)];

pub(super) type Effects = Vec<EffectOf<Raft>>;

/// Boots one host of a five-host cluster.
pub(super) fn host(params: RaftParams) -> NodeHarness<Raft> {
    let mut harness = NodeHarness::new(ME, 5, params, 1);
    harness.boot();
    harness
}

pub(super) fn entry(term: Term, number: u64) -> Entry {
    Entry::command(term, Command::Number(number))
}

/// Creates entries with the given terms. Each entry's command is its own index.
pub(super) fn entries(from: Index, terms: &[Term]) -> Vec<Entry> {
    (from..).zip(terms).map(|(index, term)| entry(*term, index)).collect()
}

pub(super) fn append(
    term: Term,
    prev: (Index, Term),
    entries: Vec<Entry>,
    commit: Index,
) -> Message {
    let (prev_index, prev_term) = prev;
    Message::AppendEntries(Append { term, prev_index, prev_term, commit, round: 0, entries })
}

/// A follower of term `term` whose log has entries of these terms, all durable.
pub(super) fn follower(params: RaftParams, term: Term, terms: &[Term]) -> NodeHarness<Raft> {
    let mut harness = host(params);
    harness.message(OTHERS[0], append(term, (0, 0), entries(1, terms), 0));
    harness.complete_syncs();
    harness
}

/// A candidate that holds only its own vote. It has passed the pre-vote, if that is enabled.
pub(super) fn candidate(
    params: RaftParams,
    term_before: Term,
    terms: &[Term],
) -> NodeHarness<Raft> {
    let mut harness = follower(params, term_before, terms);
    harness.timer(Timer::Election);
    for voter in &OTHERS[..2] {
        harness.message(
            *voter,
            Message::PreVoteReply { term: term_before, granted: true, has_leader: false },
        );
    }
    harness.complete_syncs();
    harness.message(ME, Message::VoteReply { term: term_before + 1, granted: true });
    harness
}

/// A leader of term `term_before + 1`, elected by the first two hosts in `OTHERS`.
pub(super) fn leader(params: RaftParams, term_before: Term, terms: &[Term]) -> NodeHarness<Raft> {
    let mut harness = candidate(params, term_before, terms);
    for voter in &OTHERS[..2] {
        harness.message(*voter, Message::VoteReply { term: term_before + 1, granted: true });
    }
    assert!(harness.node().is_leader());
    harness
}

pub(super) fn client(number: u64) -> OpId {
    OpId { client: NodeId::client(0), number }
}

pub(super) fn submit(harness: &mut NodeHarness<Raft>, number: u64) -> Effects {
    harness.request(client(number), LogOp::Append(Command::Number(number)))
}

pub(super) fn matched(harness: &mut NodeHarness<Raft>, from: NodeId, index: Index) -> Effects {
    matched_in_round(harness, from, index, 0)
}

pub(super) fn matched_in_round(
    harness: &mut NodeHarness<Raft>,
    from: NodeId,
    index: Index,
    round: u64,
) -> Effects {
    let outcome = AppendOutcome::Matched { index };
    harness.message(from, Message::AppendReply { term: harness.node().term(), round, outcome })
}

pub(super) fn persisted(harness: &mut NodeHarness<Raft>, index: Index) -> Effects {
    harness.complete_syncs();
    harness.message(ME, Message::Persisted { term: harness.node().term(), index })
}

pub(super) fn sent(effects: &Effects) -> Vec<(NodeId, &Message)> {
    let mut sent = Vec::new();
    for effect in effects {
        match effect {
            Effect::Send { to, message } => sent.push((*to, message)),
            Effect::Broadcast(message) => sent.extend(OTHERS.map(|to| (to, message))),
            _ => {}
        }
    }
    sent
}

pub(super) fn appends(effects: &Effects) -> Vec<(NodeId, &Append)> {
    let all = sent(effects).into_iter();
    all.filter_map(|(to, message)| match message {
        Message::AppendEntries(append) => Some((to, append)),
        _ => None,
    })
    .collect()
}

pub(super) fn delivered(effects: &Effects) -> Vec<&Committed> {
    let all = effects.iter();
    all.filter_map(|effect| match effect {
        Effect::Deliver(item) => Some(item),
        _ => None,
    })
    .collect()
}

pub(super) fn answers(effects: &Effects) -> Vec<(OpId, &Answer<LogRet>)> {
    let all = effects.iter();
    all.filter_map(|effect| match effect {
        Effect::Reply { id, answer } => Some((*id, answer)),
        _ => None,
    })
    .collect()
}

pub(super) fn append_outcome(effects: &Effects) -> AppendOutcome {
    match sent(effects)[..] {
        [(_, Message::AppendReply { outcome, .. })] => *outcome,
        _ => panic!("expected exactly one append reply in {effects:?}"),
    }
}

pub(super) fn vote(term: Term, last: (Index, Term)) -> Message {
    Message::RequestVote { term, last_index: last.0, last_term: last.1, is_transfer: false }
}

pub(super) fn grants(effects: &Effects) -> bool {
    match sent(effects)[..] {
        [(_, Message::VoteReply { granted, .. })] => *granted,
        _ => panic!("expected exactly one vote reply in {effects:?}"),
    }
}

/// Whether all messages of the step wait for a sync.
pub(super) fn waits_for_sync(effects: &Effects) -> bool {
    let first_sent = effects.iter().position(|effect| matches!(effect, Effect::Send { .. }));
    let sync = effects.iter().position(|effect| matches!(effect, Effect::Sync { waits: true }));
    sync.is_some_and(|sync| first_sent.is_none_or(|sent| sync < sent))
}

pub(super) fn terms(harness: &NodeHarness<Raft>) -> Vec<Term> {
    harness.node().log().entries().iter().map(|entry| entry.term).collect()
}
