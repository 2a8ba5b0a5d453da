//! Tests each rule of the paper on a single node.

use std::collections::BTreeSet;

use seedbed_raft::{AppendOutcome, Index, Message, Raft, RaftParams, Role, Term, Timer};
use seedbed_services::log::{Command, Committed, LogOp, LogRet};
use seedbed_sim::testing::{Effect, NodeHarness};
use seedbed_sim::{Answer, CrashModel, NodeId};

use super::single_node::{
    self, Effects, ME, OTHERS, answers, append, append_outcome, appends, client, delivered,
    entries, entry, grants, matched, matched_in_round, persisted, sent, submit, terms, vote,
    waits_for_sync,
};

/// The shortest default election timeout.
const TIMEOUT_MIN_MS: u64 = 150;
/// The first ReadIndex id of a host's first incarnation.
const FIRST_READ_ID: u64 = (1 << 32) + 1;

/// Options that enable only the paper's rules. The no-op is off, so that it does not shift indices.
fn plain() -> RaftParams {
    RaftParams { noop: false, pre_vote: false, check_quorum: false, ..RaftParams::default() }
}

fn host() -> NodeHarness<Raft> {
    single_node::host(plain())
}

fn follower(term: Term, terms: &[Term]) -> NodeHarness<Raft> {
    single_node::follower(plain(), term, terms)
}

fn candidate(term_before: Term, terms: &[Term]) -> NodeHarness<Raft> {
    single_node::candidate(plain(), term_before, terms)
}

fn leader(term_before: Term, terms: &[Term]) -> NodeHarness<Raft> {
    single_node::leader(plain(), term_before, terms)
}

/// §5.1: a server adopts any higher term. A candidate or leader then becomes a follower.
#[test]
fn every_role_adopts_a_higher_term() {
    for message in [
        vote(9, (0, 0)),
        Message::VoteReply { term: 9, granted: false },
        append(9, (0, 0), vec![], 0),
        Message::AppendReply { term: 9, round: 0, outcome: AppendOutcome::Matched { index: 0 } },
    ] {
        for mut harness in [follower(3, &[1]), candidate(3, &[1]), leader(3, &[1])] {
            harness.message(OTHERS[3], message.clone());
            assert_eq!(harness.node().term(), 9, "{message:?}");
            assert!(matches!(harness.node().role(), Role::Follower(_)), "{message:?}");
        }
    }
}

/// §5.1: a request with a stale term number is rejected, and the answer has the current term.
#[test]
fn requests_of_a_stale_term_are_rejected() {
    let mut harness = follower(5, &[1, 5]);
    let effects = harness.message(OTHERS[1], append(4, (2, 5), entries(3, &[4]), 2));
    let [(to, Message::AppendReply { term: 5, outcome: AppendOutcome::Conflict { .. }, .. })] =
        sent(&effects)[..]
    else {
        panic!("{effects:?}");
    };
    assert_eq!((to, terms(&harness), harness.node().commit()), (OTHERS[1], vec![1, 5], 0));
    let effects = harness.message(OTHERS[1], vote(4, (9, 9)));
    assert_eq!(sent(&effects), [(OTHERS[1], &Message::VoteReply { term: 5, granted: false })]);
}

/// §5.2: servers start as followers, and remain followers while they hear from a leader.
#[test]
fn a_server_starts_as_a_follower_and_heartbeats_reset_its_timer() {
    let mut harness = NodeHarness::<Raft>::new(ME, 5, RaftParams::default(), 1);
    let set = |effects: &Effects| {
        let timers = effects
            .iter()
            .filter(|effect| matches!(effect, Effect::SetTimer { timer: Timer::Election, .. }));
        timers.count()
    };
    assert_eq!(set(&harness.boot()), 1);
    assert!(matches!(harness.node().role(), Role::Follower(_)));
    assert_eq!(set(&harness.message(OTHERS[0], append(1, (0, 0), vec![], 0))), 1);
    assert_eq!(harness.node().leader(), Some(OTHERS[0]));
    // A stale leader does not reset the timer.
    assert_eq!(set(&harness.message(OTHERS[1], append(0, (0, 0), vec![], 0))), 0);
}

/// §5.2: a leader sends heartbeats to all followers on election, and then periodically.
#[test]
fn a_leader_sends_heartbeats_to_all() {
    let mut harness = candidate(1, &[1]);
    harness.message(OTHERS[0], Message::VoteReply { term: 2, granted: true });
    let first = harness.message(OTHERS[1], Message::VoteReply { term: 2, granted: true });
    let later = harness.timer(Timer::Heartbeat);
    for effects in [first, later] {
        let to: Vec<NodeId> = appends(&effects).iter().map(|(to, _)| *to).collect();
        assert_eq!(to, OTHERS);
        assert!(appends(&effects).iter().all(|(_, append)| append.entries.is_empty()));
        let timer = Timer::Heartbeat;
        let again = Effect::SetTimer { timer, after: RaftParams::default().heartbeat() };
        assert!(effects.contains(&again));
    }
}

/// §5.2: on a timeout, a follower or candidate increments its term, votes for itself and requests
/// votes. Figure 2: it persists its vote first.
#[test]
fn an_election_begins_with_a_new_term_and_an_own_vote() {
    let mut harness = follower(4, &[1, 4]);
    for term in [5, 6] {
        let effects = harness.timer(Timer::Election);
        assert!(matches!(harness.node().role(), Role::Candidate(_)));
        assert_eq!((harness.node().term(), harness.node().voted_for()), (term, Some(ME)));
        assert!(waits_for_sync(&effects), "{effects:?}");
        let mut expected = vec![(ME, Message::VoteReply { term, granted: true })];
        expected.extend(OTHERS.map(|to| (to, vote(term, (2, 4)))));
        let sent: Vec<_> =
            sent(&effects).into_iter().map(|(to, message)| (to, message.clone())).collect();
        assert_eq!(sent, expected);
    }
}

/// §5.2: a candidate wins with the votes of a majority in the same term. Duplicates, stale votes
/// and rejections do not count.
#[test]
fn a_majority_of_voters_elects() {
    let mut harness = candidate(3, &[]);
    harness.message(OTHERS[0], Message::VoteReply { term: 4, granted: true });
    harness.message(OTHERS[0], Message::VoteReply { term: 4, granted: true });
    harness.message(OTHERS[1], Message::VoteReply { term: 3, granted: true });
    harness.message(OTHERS[2], Message::VoteReply { term: 4, granted: false });
    assert!(!harness.node().is_leader());
    harness.message(OTHERS[3], Message::VoteReply { term: 4, granted: true });
    assert!(harness.node().is_leader());
}

/// §5.2: a server votes only for the first candidate in a term. That candidate may repeat its
/// request. Figure 2: the server persists the vote before sending it, so the vote survives a crash.
#[test]
fn one_vote_a_term_even_across_a_crash() {
    let mut harness = follower(1, &[]);
    let effects = harness.message(OTHERS[0], vote(2, (0, 0)));
    assert!(grants(&effects) && waits_for_sync(&effects));
    assert!(!grants(&harness.message(OTHERS[1], vote(2, (9, 1)))));
    assert!(grants(&harness.message(OTHERS[0], vote(2, (0, 0)))));
    harness.complete_syncs();
    harness.crash(CrashModel::Strict);
    harness.boot();
    assert!(!grants(&harness.message(OTHERS[1], vote(2, (9, 1)))));
    assert!(grants(&harness.message(OTHERS[1], vote(3, (9, 1)))));
}

/// §5.2: a candidate accepts a leader of its own term and rejects a leader of an earlier term.
#[test]
fn a_candidate_yields_to_a_leader_of_its_term() {
    let mut harness = candidate(3, &[]);
    harness.message(OTHERS[0], append(3, (0, 0), vec![], 0));
    assert!(matches!(harness.node().role(), Role::Candidate(_)));
    harness.message(OTHERS[1], append(4, (0, 0), vec![], 0));
    assert_eq!(harness.node().leader(), Some(OTHERS[1]));
    // The node keeps its vote for this term.
    assert_eq!(harness.node().voted_for(), Some(ME));
    assert!(!grants(&harness.message(OTHERS[2], vote(4, (0, 0)))));
}

/// §5.2: each election timeout is chosen randomly from a fixed interval.
#[test]
fn election_timeouts_are_random_within_their_bounds() {
    let mut harness = host();
    let mut drawn = BTreeSet::new();
    for _ in 0..200 {
        for effect in harness.timer(Timer::Election) {
            if let Effect::SetTimer { timer: Timer::Election, after } = effect {
                drawn.insert(after.as_millis() as u64);
            }
        }
    }
    let first = drawn.first().copied();
    let last = drawn.last().copied();
    assert!(
        first.is_some_and(|low| (TIMEOUT_MIN_MS..TIMEOUT_MIN_MS + 10).contains(&low)),
        "{first:?}"
    );
    assert!(
        last.is_some_and(|high| (2 * TIMEOUT_MIN_MS - 10..=2 * TIMEOUT_MIN_MS).contains(&high))
    );
    assert!(drawn.len() > 80, "only {} different ones", drawn.len());
}

/// §5.3: the leader appends a client's command and sends it to all followers, in parallel with its
/// own write (thesis, §10.2.1).
#[test]
fn a_leader_appends_and_replicates() {
    let mut harness = leader(1, &[1]);
    let effects = submit(&mut harness, 7);
    assert_eq!(terms(&harness), [1, 2]);
    let sent = appends(&effects);
    assert_eq!(sent.len(), 4);
    for (_, append) in sent {
        assert_eq!((append.prev_index, append.prev_term), (1, 1));
        assert_eq!(append.entries, [entry(2, 7)]);
    }
    assert!(!waits_for_sync(&effects), "the entries leave before the leader's own disk has them");
    assert!(effects.contains(&Effect::Accepted { id: client(7), position: 2 }));
    assert_eq!(answers(&effects), []);
}

/// §5.3: once a majority has a new entry, the leader commits that entry and all earlier ones. The
/// leader then applies the entry and replies. The leader counts itself only after its own sync.
#[test]
fn a_majority_commits_an_entry_and_all_earlier_ones() {
    let mut harness = leader(1, &[1, 1]);
    submit(&mut harness, 3);
    assert_eq!(delivered(&matched(&mut harness, OTHERS[0], 3)), [] as [&Committed; 0]);
    matched(&mut harness, OTHERS[1], 3);
    assert_eq!(harness.node().commit(), 0, "two of five, and the leader's sync is pending");
    let effects = persisted(&mut harness, 3);
    assert_eq!(harness.node().commit(), 3);
    let indices: Vec<Index> = delivered(&effects).iter().map(|item| item.index).collect();
    assert_eq!(indices, [1, 2, 3]);
    assert_eq!(answers(&effects), [(client(3), &Answer::Done(LogRet::Index(3)))]);
}

/// §5.3: a follower applies committed entries in order. Figure 2: it stops at the last entry known
/// to match.
#[test]
fn a_follower_commits_only_entries_known_to_match() {
    let mut harness = follower(3, &[1, 1, 2, 2]);
    let effects = harness.message(OTHERS[0], append(3, (2, 1), vec![], 4));
    let indices: Vec<Index> = delivered(&effects).iter().map(|item| item.index).collect();
    assert_eq!((indices, harness.node().commit()), (vec![1, 2], 2));
    // A late message does not lower the commit index.
    let effects = harness.message(OTHERS[0], append(3, (1, 1), vec![], 1));
    assert_eq!((delivered(&effects).len(), harness.node().commit()), (0, 2));
}

/// §5.3: a follower rejects entries if it lacks their predecessor. It reports where its conflicting
/// term starts, or where its log ends.
#[test]
fn a_follower_rejects_entries_without_their_predecessor() {
    let mut harness = follower(9, &[1, 1, 4, 4, 4]);
    let effects = harness.message(OTHERS[0], append(9, (7, 6), entries(8, &[9]), 0));
    let short = AppendOutcome::Conflict { rejected: 7, term: None, index: 6 };
    assert_eq!(append_outcome(&effects), short);
    let effects = harness.message(OTHERS[0], append(9, (5, 5), entries(6, &[9]), 0));
    let other_term = AppendOutcome::Conflict { rejected: 5, term: Some(4), index: 3 };
    assert_eq!(append_outcome(&effects), other_term);
    assert_eq!(terms(&harness), [1, 1, 4, 4, 4]);
}

/// §5.3, figure 7: the leader finds the last matching index and overwrites the rest of the
/// follower's log.
#[test]
fn a_leader_repairs_every_log_of_figure_7() {
    let own: [Term; 10] = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];
    let logs: [&[Term]; 6] = [
        &[1, 1, 1, 4, 4, 5, 5, 6, 6],
        &[1, 1, 1, 4],
        &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
        &[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
        &[1, 1, 1, 4, 4, 4, 4],
        &[1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
    ];
    for log in logs {
        let mut leader = leader(7, &own);
        submit(&mut leader, 11);
        let mut other = NodeHarness::<Raft>::new(OTHERS[0], 5, RaftParams::default(), 1);
        other.boot();
        // Each term has one leader, so entries with the same index and term must be equal.
        other.message(OTHERS[3], append(7, (0, 0), entries(1, log), 0));
        let mut effects = leader.timer(Timer::Heartbeat);
        let mut rounds = 0;
        while let Some((_, request)) =
            appends(&effects).into_iter().find(|(to, _)| *to == OTHERS[0])
        {
            let request = Message::AppendEntries(request.clone());
            let effects_there = other.message(ME, request);
            let [(_, reply)] = sent(&effects_there)[..] else {
                panic!("{effects_there:?}");
            };
            effects = leader.message(OTHERS[0], reply.clone());
            rounds += 1;
        }
        let same = leader.node().log().entries();
        assert_eq!(other.node().log().entries(), same, "from {log:?}");
        // With the conflict hint, the leader needs only one round trip per conflicting term.
        assert!(rounds <= 6, "{log:?} took {rounds} rounds");
    }
}

/// §5.3: messages are idempotent. A follower ignores entries that it already has, and a late
/// message does not shorten its log.
#[test]
fn a_follower_skips_entries_that_it_has() {
    let mut harness = follower(2, &[1, 2, 2, 2]);
    let effects = harness.message(OTHERS[0], append(2, (1, 1), entries(2, &[2]), 0));
    assert_eq!(terms(&harness), [1, 2, 2, 2]);
    assert_eq!(append_outcome(&effects), AppendOutcome::Matched { index: 2 });
    // Only a conflict truncates the log.
    harness.message(OTHERS[1], append(3, (1, 1), entries(2, &[2, 3]), 0));
    assert_eq!(terms(&harness), [1, 2, 3]);
}

/// Figure 2: entries are on stable storage before they are acknowledged.
#[test]
fn acknowledged_entries_survive_a_crash() {
    for model in [CrashModel::Strict, CrashModel::Ordered, CrashModel::Torn, CrashModel::Reorder] {
        let mut harness = host();
        let effects = harness.message(OTHERS[0], append(2, (0, 0), entries(1, &[1, 2]), 0));
        assert!(waits_for_sync(&effects), "{effects:?}");
        harness.complete_syncs();
        harness.message(OTHERS[0], append(2, (2, 2), entries(3, &[2]), 0));
        harness.crash(model);
        harness.boot();
        assert_eq!(harness.node().term(), 2);
        assert_eq!(harness.node().log().from(1, 2), entries(1, &[1, 2]));
    }
}

/// §5.4.1: a voter denies its vote if its own log is more up-to-date. The later last term wins. If
/// the terms are equal, the longer log wins.
#[test]
fn a_voter_refuses_a_less_up_to_date_log() {
    for (last, expected) in
        [((3, 2), true), ((2, 2), false), ((4, 2), true), ((1, 3), true), ((9, 1), false)]
    {
        let mut harness = follower(4, &[1, 2, 2]);
        assert_eq!(grants(&harness.message(OTHERS[0], vote(5, last))), expected, "{last:?}");
    }
}

/// §5.4.2, figure 8: an entry of an earlier term commits only together with an entry of the
/// leader's own term.
#[test]
fn entries_of_earlier_terms_are_not_committed_by_counting() {
    let mut harness = leader(3, &[1, 2]);
    persisted(&mut harness, 2);
    for host in OTHERS {
        matched(&mut harness, host, 2);
    }
    assert_eq!(harness.node().commit(), 0);
    submit(&mut harness, 3);
    persisted(&mut harness, 3);
    matched(&mut harness, OTHERS[2], 3);
    assert_eq!(harness.node().commit(), 0);
    matched(&mut harness, OTHERS[3], 3);
    assert_eq!(harness.node().commit(), 3);
}

/// Figure 2: a new leader sets each next index past its last entry, and each match index to 0.
#[test]
fn a_new_leader_begins_at_the_end_of_its_log() {
    let harness = leader(3, &[1, 2, 2]);
    let leader = harness.node().as_leader().expect("a leader");
    for progress in &leader.progress {
        assert_eq!((progress.next, progress.matched), (4, 0));
    }
}

/// §5.3: late and duplicate replies do not change a follower's progress.
#[test]
fn a_late_reply_changes_nothing() {
    let mut harness = leader(1, &[1, 1, 1]);
    matched(&mut harness, OTHERS[0], 3);
    matched(&mut harness, OTHERS[0], 1);
    let outcome = AppendOutcome::Conflict { rejected: 2, term: None, index: 1 };
    harness.message(OTHERS[0], Message::AppendReply { term: 2, round: 0, outcome });
    let progress = &harness.node().as_leader().expect("a leader").progress[0];
    assert_eq!((progress.next, progress.matched), (4, 3));
}

/// §8: a follower redirects clients to the leader.
#[test]
fn a_follower_names_the_leader() {
    let mut harness = follower(2, &[]);
    let effects = submit(&mut harness, 1);
    assert_eq!(answers(&effects), [(client(1), &Answer::TryElsewhere { hint: Some(OTHERS[0]) })]);
}

/// A later leader may still commit the entries of a deposed leader.
#[test]
fn a_deposed_leader_answers_unknown() {
    let mut harness = leader(1, &[]);
    submit(&mut harness, 1);
    let effects = harness.message(OTHERS[2], append(9, (0, 0), vec![], 0));
    assert_eq!(answers(&effects), [(client(1), &Answer::Unknown)]);
    // The client gets no second reply when the new leader commits the entry.
    let effects = harness.message(OTHERS[2], append(9, (0, 0), vec![entry(2, 1)], 1));
    assert_eq!((answers(&effects).len(), delivered(&effects).len()), (0, 1));
}

/// §8: a leader refuses reads until it has committed an entry in its term. After that, it replies
/// once a majority acknowledges a heartbeat sent after the read arrived.
#[test]
fn a_leader_reads_when_a_majority_confirms_it() {
    let mut harness = leader(1, &[1]);
    let read = client(50);
    let refused = harness.request(read, LogOp::Read);
    assert_eq!(answers(&refused), [(read, &Answer::TryElsewhere { hint: None })]);
    submit(&mut harness, 2);
    persisted(&mut harness, 2);
    matched(&mut harness, OTHERS[0], 2);
    matched(&mut harness, OTHERS[1], 2);
    let effects = harness.request(read, LogOp::Read);
    let rounds: BTreeSet<u64> = appends(&effects).iter().map(|(_, append)| append.round).collect();
    assert_eq!((appends(&effects).len(), rounds, answers(&effects).len()), (4, [2].into(), 0));
    assert_eq!(answers(&matched_in_round(&mut harness, OTHERS[0], 2, 2)).len(), 0);
    assert_eq!(answers(&matched_in_round(&mut harness, OTHERS[1], 2, 1)).len(), 0);
    let effects = matched_in_round(&mut harness, OTHERS[2], 2, 2);
    let log = vec![Some(Command::Number(1)), Some(Command::Number(2))];
    assert_eq!(answers(&effects), [(read, &Answer::Done(LogRet::Log(log)))]);
}

/// A follower replies once its commit index reaches the read index. It refuses pending reads when
/// the leader changes.
#[test]
fn a_follower_reads_at_the_read_index() {
    let mut harness = follower(2, &[1, 2]);
    let first = client(1);
    let second = client(2);
    let effects = harness.request(first, LogOp::Read);
    assert_eq!(
        sent(&effects),
        [(OTHERS[0], &Message::ReadIndex { term: 2, read_id: FIRST_READ_ID })]
    );
    let reply = Message::ReadIndexReply { term: 2, read_id: FIRST_READ_ID, read_index: Some(2) };
    assert_eq!(answers(&harness.message(OTHERS[0], reply)), []);
    harness.request(second, LogOp::Read);
    let effects = harness.message(OTHERS[0], append(2, (2, 2), vec![], 2));
    let log = vec![Some(Command::Number(1)), Some(Command::Number(2))];
    assert_eq!(answers(&effects), [(first, &Answer::Done(LogRet::Log(log)))]);
    // The second request may have been lost. It is retried once per heartbeat interval.
    let again = (OTHERS[0], &Message::ReadIndex { term: 2, read_id: FIRST_READ_ID + 1 });
    assert!(!sent(&effects).contains(&again));
    harness.advance(RaftParams::default().heartbeat());
    let effects = harness.message(OTHERS[0], append(2, (2, 2), vec![], 2));
    assert!(sent(&effects).contains(&again));
    let effects = harness.message(OTHERS[0], append(2, (2, 2), vec![], 2));
    assert!(!sent(&effects).contains(&again));
    let effects = harness.message(OTHERS[3], append(3, (2, 2), vec![], 2));
    assert_eq!(answers(&effects), [(second, &Answer::TryElsewhere { hint: None })]);
}

#[test]
fn a_single_host_commits_by_itself() {
    let mut harness = NodeHarness::<Raft>::new(ME, 1, RaftParams::default(), 1);
    harness.boot();
    harness.timer(Timer::Election);
    harness.complete_syncs();
    harness.message(ME, Message::VoteReply { term: 1, granted: true });
    submit(&mut harness, 5);
    // The first sync covers only the no-op. The second covers the command.
    persisted(&mut harness, 1);
    let effects = persisted(&mut harness, 2);
    assert_eq!(answers(&effects), [(client(5), &Answer::Done(LogRet::Index(2)))]);
    let effects = harness.request(client(6), LogOp::Read);
    let log = vec![None, Some(Command::Number(5))];
    assert_eq!(answers(&effects), [(client(6), &Answer::Done(LogRet::Log(log)))]);
}
