//! Tests the rules beyond figure 2: sections 6 to 8 of the extended paper (§), and Ongaro's thesis
//! of 2014 (thesis §).

use std::num::NonZeroU32;
use std::time::Duration;

use seedbed_raft::{
    AppendOutcome, Entry, Index, Members, Membership, Message, Payload, Raft, RaftParams, Reads,
    Role, SnapshotChunk, Timer,
};
use seedbed_services::log::{Command, LogOp, LogRet};
use seedbed_sim::testing::{Effect, NodeHarness};
use seedbed_sim::{Answer, NodeId};

use super::single_node::{
    Effects, ME, OTHERS, answers, append, append_outcome, appends, client, delivered, entries,
    follower, grants, leader, matched, matched_in_round, persisted, sent, submit, terms, vote,
    waits_for_sync,
};

/// The host that [`leader_of_four`] removes from the cluster.
const NEW: NodeId = OTHERS[3];

/// Options without the no-op, which would shift the indices of the test's entries.
fn params() -> RaftParams {
    RaftParams { noop: false, ..RaftParams::default() }
}

fn hosts(numbers: &[u32]) -> Vec<NodeId> {
    numbers.iter().copied().map(NodeId::host).collect()
}

fn members(voters: &[u32], outgoing: &[u32], learners: &[u32]) -> Members {
    let [voters, outgoing, learners] = [voters, outgoing, learners].map(hosts);
    Members { voters, outgoing, learners }
}

fn change(harness: &mut NodeHarness<Raft>, voters: &[u32], learners: &[u32]) -> Effects {
    let voters = hosts(voters);
    let learners = hosts(learners);
    harness.request(client(99), LogOp::Members { voters, learners })
}

/// Makes the leader's whole log durable on the leader and on `hosts`.
fn replicated(harness: &mut NodeHarness<Raft>, hosts: &[NodeId]) -> Effects {
    let last = harness.node().log().last_index();
    let mut effects = persisted(harness, last);
    for host in hosts {
        effects.extend(matched(harness, *host, last));
    }
    effects
}

/// A leader of term 2 that has committed an entry of its own.
fn established_leader(params: RaftParams) -> NodeHarness<Raft> {
    let mut harness = leader(params, 1, &[1]);
    submit(&mut harness, 2);
    replicated(&mut harness, &OTHERS);
    assert_eq!(harness.node().commit(), 2);
    harness
}

/// Like [`established_leader`], but the leader has removed the last of the five hosts.
fn leader_of_four() -> NodeHarness<Raft> {
    let mut harness = established_leader(RaftParams { membership: Membership::Single, ..params() });
    change(&mut harness, &[0, 1, 2, 3], &[]);
    replicated(&mut harness, &OTHERS[..3]);
    assert_eq!((harness.node().commit(), harness.node().members().voters.len()), (3, 4));
    harness
}

fn snapshot_saved(harness: &mut NodeHarness<Raft>, index: Index) -> Effects {
    harness.complete_syncs();
    harness.message(ME, Message::SnapshotSaved { term: harness.node().term(), index })
}

/// A leader with log base 4 and a snapshot up to index 8. Two followers have all entries, the third
/// has four, and the fourth has never replied.
fn compacted(params: RaftParams) -> NodeHarness<Raft> {
    let params = RaftParams { snapshot_entries: NonZeroU32::new(4), ..params };
    let mut harness = leader(params, 1, &[1, 1, 1]);
    for (last, followers) in [(4, &OTHERS[..3]), (8, &OTHERS[..2])] {
        while harness.node().log().last_index() < last {
            let number = harness.node().log().last_index() + 1;
            submit(&mut harness, number);
        }
        replicated(&mut harness, followers);
        snapshot_saved(&mut harness, last);
    }
    assert_eq!((harness.node().log().base(), harness.node().snapshot().index), (4, 8));
    harness
}

fn chunks(effects: &Effects) -> Vec<SnapshotChunk> {
    let all = sent(effects).into_iter();
    all.filter_map(|(_, message)| match message {
        Message::InstallSnapshot(chunk) => Some(chunk.clone()),
        _ => None,
    })
    .collect()
}

/// A rejection from a follower that has no entry at `rejected`. Its log ends before `end`.
fn refused(rejected: Index, end: Index) -> Message {
    let outcome = AppendOutcome::Conflict { rejected, term: None, index: end };
    Message::AppendReply { term: 2, round: 0, outcome }
}

/// The snapshot of [`compacted`], in one chunk.
fn snapshot() -> SnapshotChunk {
    let mut harness = compacted(params());
    let effects = harness.message(OTHERS[3], refused(3, 1));
    chunks(&effects).pop().expect("the follower needs compacted entries")
}

fn pre_vote(term: u64, last: (Index, u64)) -> Message {
    Message::PreVote { term, last_index: last.0, last_term: last.1, is_cut_off_from_leader: false }
}

fn timeout_now_targets(effects: &Effects) -> Vec<NodeId> {
    let all = sent(effects).into_iter();
    all.filter(|(_, message)| matches!(message, Message::TimeoutNow { .. }))
        .map(|(to, _)| to)
        .collect()
}

/// §6: a server uses the latest configuration in its log, whether or not it is committed. Thesis
/// §4.1: if the entry is removed, it falls back to the one before.
#[test]
fn the_latest_configuration_counts_while_it_is_in_the_log() {
    let mut harness = follower(params(), 2, &[1]);
    let first = harness.node().members().clone();
    let next = members(&[0, 1, 2], &[], &[]);
    let entry = Entry { term: 2, payload: Payload::Members(Box::new(next.clone())) };
    harness.message(OTHERS[0], append(2, (1, 1), vec![entry], 0));
    assert_eq!((harness.node().members(), harness.node().commit()), (&next, 0));
    harness.message(OTHERS[1], append(3, (1, 1), entries(2, &[3]), 0));
    assert_eq!(harness.node().members(), &first);
}

/// §6: in a joint configuration, agreement needs a majority of the old voters and a majority of the
/// new voters.
#[test]
fn a_joint_configuration_needs_both_majorities() {
    let mut harness = established_leader(params());
    change(&mut harness, &[0, 1, 2], &[]);
    assert_eq!(harness.node().members(), &members(&[0, 1, 2], &[0, 1, 2, 3, 4], &[]));
    replicated(&mut harness, &[OTHERS[2], OTHERS[3]]);
    assert_eq!(harness.node().commit(), 2, "three of the old five, and one of the new three");
    let effects = matched(&mut harness, OTHERS[0], 3);
    assert_eq!(harness.node().commit(), 3);
    // The leader then appends the new configuration on its own.
    assert_eq!(harness.node().members(), &members(&[0, 1, 2], &[], &[]));
    assert_eq!(answers(&effects), [], "the change is complete when that is committed");
    let effects = replicated(&mut harness, &[OTHERS[1]]);
    assert_eq!(answers(&effects), [(client(99), &Answer::Done(LogRet::Done))]);
}

/// §6: a leader that is not part of the new configuration replicates it without counting itself,
/// and steps down when it is committed.
#[test]
fn a_removed_leader_steps_down_when_its_removal_commits() {
    let mut harness = established_leader(RaftParams { membership: Membership::Single, ..params() });
    change(&mut harness, &[1, 2, 3, 4], &[]);
    replicated(&mut harness, &OTHERS[..2]);
    assert_eq!(harness.node().commit(), 2, "two of four, and a leader that does not count");
    assert!(harness.node().is_leader());
    let effects = matched(&mut harness, OTHERS[2], 3);
    assert_eq!(harness.node().commit(), 3);
    assert!(matches!(harness.node().role(), Role::Follower(_)));
    assert_eq!(timeout_now_targets(&effects).len(), 1, "the leader sends one TimeoutNow");
}

/// §6: new servers join as learners, which receive entries but do not count toward a majority.
/// Thesis §4.2.1: a learner is promoted only after it catches up.
#[test]
fn a_new_server_counts_when_it_has_caught_up() {
    let mut harness = leader_of_four();
    change(&mut harness, &[0, 1, 2, 3, 4], &[]);
    assert_eq!(harness.node().members(), &members(&[0, 1, 2, 3], &[], &[4]));
    replicated(&mut harness, &OTHERS[..2]);
    assert_eq!((harness.node().commit(), harness.node().log().last_index()), (4, 4));
    let effects = harness.timer(Timer::Heartbeat);
    assert!(appends(&effects).iter().any(|(to, _)| *to == NEW));
    matched(&mut harness, NEW, 3);
    assert_eq!(harness.node().log().last_index(), 4, "it still lacks an entry");
    matched(&mut harness, NEW, 4);
    assert_eq!(harness.node().members(), &members(&[0, 1, 2, 3, 4], &[], &[]));
}

/// Thesis §4.2.1: the acknowledgement of a non-voting member commits nothing.
#[test]
fn a_learner_commits_nothing() {
    let mut harness = leader_of_four();
    change(&mut harness, &[0, 1, 2, 3], &[4]);
    replicated(&mut harness, &OTHERS);
    submit(&mut harness, 5);
    replicated(&mut harness, &[OTHERS[0], NEW]);
    assert_eq!(harness.node().commit(), 4, "two of four voters, and a learner");
    matched(&mut harness, OTHERS[1], 5);
    assert_eq!(harness.node().commit(), 5);
}

/// Thesis §4.1: servers are added or removed one at a time, and each change waits for the previous
/// one to commit. The leader must also have committed an entry of its own term (Ongaro, raft-dev,
/// July 2015).
#[test]
fn changes_wait_for_each_other() {
    let single = RaftParams { membership: Membership::Single, ..params() };
    let mut harness = leader(single, 1, &[1]);
    change(&mut harness, &[0, 1, 2], &[]);
    assert_eq!(terms(&harness), [1], "the leader has committed nothing yet");
    submit(&mut harness, 2);
    replicated(&mut harness, &OTHERS[..2]);
    assert_eq!(harness.node().members(), &members(&[0, 1, 2, 4], &[], &[]));
    matched(&mut harness, OTHERS[0], 3);
    assert_eq!(harness.node().log().last_index(), 3);
    replicated(&mut harness, &[OTHERS[1]]);
    assert_eq!(harness.node().members(), &members(&[0, 1, 2], &[], &[]));
}

/// Thesis §4.2.2: a removed server must still start elections until its removal is committed.
#[test]
fn a_server_campaigns_until_its_removal_is_committed() {
    let without = |commit: Index| {
        let mut harness = follower(RaftParams { pre_vote: false, ..params() }, 2, &[1]);
        let payload = Payload::Members(Box::new(members(&[1, 2, 3, 4], &[], &[])));
        harness.message(OTHERS[0], append(2, (1, 1), vec![Entry { term: 2, payload }], commit));
        harness.timer(Timer::Election);
        matches!(harness.node().role(), Role::Candidate(_))
    };
    assert!(without(1));
    assert!(!without(2));
}

/// A learner needs an election timer from its promotion on, because its leader may fail at once.
#[test]
fn a_promotion_starts_the_election_timer() {
    let mut harness = follower(params(), 2, &[1]);
    let change = |to: Members| vec![Entry { term: 2, payload: Payload::Members(Box::new(to)) }];
    let demotion = change(members(&[1, 2, 3, 4], &[], &[0]));
    harness.message(OTHERS[0], append(2, (1, 1), demotion, 2));
    let promotion = change(members(&[0, 1, 2, 3, 4], &[], &[]));
    let effects = harness.message(OTHERS[0], append(2, (2, 2), promotion, 2));
    let mut effects = effects.iter();
    assert!(
        effects.any(|effect| matches!(effect, Effect::SetTimer { timer: Timer::Election, .. }))
    );
}

/// §6 (end) and thesis §4.2.3: after hearing from a leader, a server ignores candidates for the
/// minimum election timeout. It neither updates its term nor grants its vote.
#[test]
fn an_active_leader_suppresses_candidates() {
    let mut harness = follower(params(), 2, &[1]);
    harness.advance(Duration::from_millis(149));
    assert_eq!(sent(&harness.message(OTHERS[2], vote(9, (9, 9)))), []);
    let refusal = Message::PreVoteReply { term: 2, granted: false, has_leader: true };
    let effects = harness.message(OTHERS[2], pre_vote(8, (9, 9)));
    assert_eq!(sent(&effects), [(OTHERS[2], &refusal)]);
    assert_eq!(harness.node().term(), 2);
    harness.advance(Duration::from_millis(1));
    assert!(grants(&harness.message(OTHERS[2], vote(9, (9, 9)))));
    // A leader always ignores candidates.
    let mut harness = established_leader(params());
    harness.advance(Duration::from_secs(9));
    assert_eq!(sent(&harness.message(OTHERS[2], vote(9, (9, 9)))), []);
    assert!(harness.node().is_leader());
}

/// §7: each server snapshots its committed entries independently, and discards them once the
/// snapshot is written. A snapshot stores its last index, with the term and configuration at that
/// index.
#[test]
fn a_snapshot_takes_the_place_of_committed_entries() {
    let every_two = RaftParams { snapshot_entries: NonZeroU32::new(2), ..params() };
    let mut harness = follower(every_two, 2, &[1, 1, 2, 2]);
    let first = harness.node().members().clone();
    harness.message(OTHERS[0], append(2, (4, 2), vec![], 3));
    assert_eq!((harness.node().snapshot().index, harness.node().log().base()), (0, 0));
    snapshot_saved(&mut harness, 3);
    let taken = harness.node().snapshot();
    assert_eq!((taken.index, taken.term, &taken.members), (3, 2, &first));
    assert_eq!(taken.applied(), entries(1, &[1, 1, 2]));
    assert_eq!(harness.node().log().last_index(), 4);
}

/// §7: the leader sends its snapshot when it has discarded the follower's next entry. Each chunk
/// waits for the reply to the previous one.
#[test]
fn a_follower_that_lags_far_behind_gets_a_snapshot() {
    let chunk = serde_json::from_str(r#"{ "snapshot_chunk": "20B", "noop": false }"#);
    let mut harness = compacted(chunk.expect("good options"));
    let effects = harness.message(OTHERS[2], refused(8, 5));
    assert_eq!((chunks(&effects).len(), appends(&effects).len()), (0, 1), "entry 5 is there");
    let mut effects = harness.message(OTHERS[3], refused(3, 1));
    let mut received = Vec::new();
    while let Some(chunk) = chunks(&effects).pop() {
        assert_eq!((chunk.index, chunk.index_term), (8, 2));
        assert_eq!((chunk.offset, chunks(&effects).len()), (received.len() as u64, 1));
        assert!(chunk.bytes.len() <= 20);
        received.extend(chunk.bytes);
        if received.len() as u64 == chunk.size {
            break;
        }
        let index = chunk.index;
        let received = received.len() as u64;
        effects = harness.message(OTHERS[3], Message::InstallReply { term: 2, index, received });
    }
    assert_eq!(received, snapshot().bytes);
    submit(&mut harness, 9);
    let effects = matched(&mut harness, OTHERS[3], 8);
    let [(_, next)] = appends(&effects)[..] else { panic!("{effects:?}") };
    assert_eq!((next.prev_index, next.prev_term, next.entries.len()), (8, 2, 1));
}

/// §7: if a snapshot covers only a prefix of the follower's log, the follower keeps the later
/// entries. Otherwise it discards its whole log.
#[test]
fn a_received_snapshot_keeps_only_a_matching_suffix() {
    let install = |log: &[u64]| {
        let mut harness = follower(params(), 2, log);
        let effects = harness.message(OTHERS[0], Message::InstallSnapshot(snapshot()));
        assert_eq!(delivered(&effects).len(), 0, "it is not durable yet");
        let effects = snapshot_saved(&mut harness, 8);
        assert_eq!((delivered(&effects).len(), harness.node().commit()), (8, 8));
        assert_eq!(append_outcome(&effects), AppendOutcome::Matched { index: 8 });
        harness
    };
    for log in [&[1, 1][..], &[1, 1, 1, 1, 1, 1, 1, 1, 1, 1]] {
        let mut harness = install(log);
        assert_eq!((harness.node().log().last_index(), terms(&harness)), (8, vec![]), "{log:?}");
        // The next append is checked against the snapshot's last entry.
        harness.message(OTHERS[0], append(2, (8, 2), entries(9, &[2]), 8));
        assert_eq!(harness.node().log().last_index(), 9);
    }
    let harness = install(&[1, 1, 1, 2, 2, 2, 2, 2, 2, 2]);
    assert_eq!(harness.node().log().last_index(), 10);
}

/// §8: each leader commits a blank no-op entry at the start of its term.
#[test]
fn a_new_leader_appends_a_noop() {
    let harness = leader(RaftParams::default(), 3, &[1, 1]);
    let last = harness.node().log().get(3).expect("one more entry");
    assert_eq!(last, &Entry { term: 4, payload: Payload::Noop });
}

/// Thesis §3.10: a leader that transfers its leadership stops accepting requests, brings the
/// target's log up to date, and sends it a timeout-now.
#[test]
fn a_leader_sends_timeout_now_when_the_target_has_its_log() {
    let mut harness = established_leader(params());
    submit(&mut harness, 3);
    let effects = harness.request(client(50), LogOp::Lead(OTHERS[1]));
    assert_eq!(timeout_now_targets(&effects), []);
    let effects = submit(&mut harness, 4);
    assert_eq!(answers(&effects), [(client(4), &Answer::TryElsewhere { hint: Some(OTHERS[1]) })]);
    assert_eq!(timeout_now_targets(&matched(&mut harness, OTHERS[0], 3)), []);
    assert_eq!(timeout_now_targets(&matched(&mut harness, OTHERS[1], 3)), [OTHERS[1]]);
}

/// Thesis §3.10: if the transfer does not complete within an election timeout, the leader resumes
/// accepting requests.
#[test]
fn a_transfer_that_fails_is_given_up() {
    let mut harness = established_leader(params());
    harness.request(client(50), LogOp::Lead(OTHERS[1]));
    for _ in 0..7 {
        harness.advance(Duration::from_millis(50));
        let effects = harness.timer(Timer::Heartbeat);
        let round = appends(&effects)[0].1.round;
        for host in [OTHERS[0], OTHERS[2]] {
            matched_in_round(&mut harness, host, 2, round);
        }
    }
    let effects = submit(&mut harness, 3);
    assert_eq!((answers(&effects), terms(&harness)), (vec![], vec![1, 2, 2]));
}

/// Thesis §3.10: the target starts an election at once, as if its timeout had ended. §4.2.3: its
/// requests carry a flag, so that the others do not ignore them.
#[test]
fn the_target_of_a_transfer_is_not_ignored() {
    let mut harness = follower(params(), 2, &[1, 2]);
    harness.message(OTHERS[0], Message::TimeoutNow { term: 2 });
    harness.complete_syncs();
    assert!(matches!(harness.node().role(), Role::Candidate(_)));
    let mut other = follower(params(), 2, &[1, 2]);
    let ask =
        |is_transfer| Message::RequestVote { term: 3, last_index: 2, last_term: 2, is_transfer };
    assert_eq!(sent(&other.message(OTHERS[1], ask(false))), []);
    assert!(grants(&other.message(OTHERS[1], ask(true))));
}

/// Thesis §6.2: a leader steps down if an election timeout elapses without a successful round of
/// heartbeats to a majority.
#[test]
fn a_leader_without_a_quorum_steps_down() {
    let heartbeats = |answering: &[NodeId]| {
        let mut harness = established_leader(params());
        for _ in 0..7 {
            harness.advance(Duration::from_millis(50));
            let effects = harness.timer(Timer::Heartbeat);
            if !harness.node().is_leader() {
                return false;
            }
            let round = appends(&effects)[0].1.round;
            for host in answering {
                matched_in_round(&mut harness, *host, 2, round);
            }
        }
        true
    };
    assert!(heartbeats(&OTHERS[2..]));
    assert!(!heartbeats(&OTHERS[3..]));
}

/// Thesis §6.4.1: a lease lasts about one election timeout from the start of a confirmed heartbeat
/// round. During the lease, the leader answers reads locally.
#[test]
fn a_lease_counts_from_the_beginning_of_a_round() {
    let lease = RaftParams { reads: Reads::Lease, ..params() };
    let length = lease.lease();
    let mut harness = established_leader(lease);
    assert_eq!(harness.node().lease_until(), None, "no heartbeat has been acknowledged");
    harness.advance(Duration::from_millis(50));
    let effects = harness.timer(Timer::Heartbeat);
    let round = appends(&effects)[0].1.round;
    harness.advance(Duration::from_millis(30));
    for host in &OTHERS[..2] {
        matched_in_round(&mut harness, *host, 2, round);
    }
    assert_eq!(harness.node().lease_until(), Some(Duration::from_millis(50) + length));
    let effects = harness.request(client(7), LogOp::Read);
    let log = vec![Some(Command::Number(1)), Some(Command::Number(2))];
    assert_eq!(answers(&effects), [(client(7), &Answer::Done(LogRet::Log(log)))]);
    assert_eq!(sent(&effects), []);
    harness.advance(length - Duration::from_millis(30));
    let effects = harness.request(client(8), LogOp::Read);
    assert_eq!((answers(&effects).len(), appends(&effects).len()), (0, 4));
}

/// Thesis §6.4.1: a leader must give up its lease before a transfer, because the target does not
/// wait for a timeout.
#[test]
fn a_transfer_ends_the_lease() {
    let mut harness = established_leader(RaftParams { reads: Reads::Lease, ..params() });
    let effects = harness.timer(Timer::Heartbeat);
    let round = appends(&effects)[0].1.round;
    for host in &OTHERS[..2] {
        matched_in_round(&mut harness, *host, 2, round);
    }
    assert!(harness.node().lease_until().is_some());
    assert_eq!(
        timeout_now_targets(&harness.request(client(50), LogOp::Lead(OTHERS[0]))),
        [OTHERS[0]]
    );
    assert_eq!(harness.node().lease_until(), None);
}

/// Thesis §9.6: a candidate increments its term only when a majority would be willing to vote for
/// it.
#[test]
fn no_term_begins_before_a_majority_grants_the_pre_vote() {
    let mut harness = follower(params(), 4, &[1, 4]);
    let effects = harness.timer(Timer::Election);
    let asked: Vec<_> = OTHERS.iter().map(|host| (*host, pre_vote(4, (2, 4)))).collect();
    let sent: Vec<_> =
        sent(&effects).into_iter().map(|(to, message)| (to, message.clone())).collect();
    assert_eq!(sent, asked);
    harness.message(OTHERS[0], Message::PreVoteReply { term: 4, granted: true, has_leader: false });
    harness.message(OTHERS[0], Message::PreVoteReply { term: 4, granted: true, has_leader: false });
    harness
        .message(OTHERS[1], Message::PreVoteReply { term: 4, granted: false, has_leader: false });
    assert_eq!(harness.node().term(), 4);
    harness.message(OTHERS[3], Message::PreVoteReply { term: 4, granted: true, has_leader: false });
    assert_eq!(harness.node().term(), 5);
    assert!(matches!(harness.node().role(), Role::Candidate(_)));
}

/// Thesis §9.6: a server grants a pre-vote if the candidate's log is up-to-date and no leader has
/// been heard for an election timeout. Its own state does not change.
#[test]
fn a_pre_vote_changes_no_state() {
    let mut harness = follower(params(), 4, &[1, 4]);
    harness.advance(Duration::from_millis(150));
    for (last, willing) in [((2, 4), true), ((1, 4), false), ((9, 3), false), ((1, 5), true)] {
        for host in &OTHERS[..2] {
            let effects = harness.message(*host, pre_vote(4, last));
            let reply = Message::PreVoteReply { term: 4, granted: willing, has_leader: false };
            assert_eq!(sent(&effects), [(*host, &reply)], "{last:?}");
            assert!(!effects.iter().any(|effect| matches!(effect, Effect::Sync { .. })));
        }
    }
    assert_eq!((harness.node().term(), harness.node().voted_for()), (4, None));
}

/// Thesis §10.2.1: the leader writes to its disk in parallel with its followers. If a majority of
/// followers have an entry, it can commit before the leader's own write is durable.
#[test]
fn a_majority_of_followers_commits_without_the_leader() {
    let mut harness = established_leader(params());
    assert!(!waits_for_sync(&submit(&mut harness, 3)));
    matched(&mut harness, OTHERS[0], 3);
    matched(&mut harness, OTHERS[1], 3);
    assert_eq!(harness.node().commit(), 2);
    matched(&mut harness, OTHERS[2], 3);
    assert_eq!(harness.node().commit(), 3);
}

/// Thesis §10.2.2: the leader pipelines entries up to a window, and backs up after a rejection.
#[test]
fn the_leader_pipelines_up_to_its_window() {
    let mut harness = established_leader(RaftParams { window: 2, ..params() });
    let to_first = |effects: Effects| {
        let all = appends(&effects).into_iter().filter(|(to, _)| *to == OTHERS[0]);
        all.map(|(_, append)| (append.prev_index, append.entries.len())).collect::<Vec<_>>()
    };
    assert_eq!(to_first(submit(&mut harness, 3)), [(2, 1)]);
    assert_eq!(to_first(submit(&mut harness, 4)), [(3, 1)]);
    assert_eq!(to_first(submit(&mut harness, 5)), []);
    assert_eq!(to_first(submit(&mut harness, 6)), []);
    assert_eq!(to_first(matched(&mut harness, OTHERS[0], 3)), [(4, 2)]);
    assert_eq!(to_first(harness.message(OTHERS[0], refused(4, 4))), [(3, 3)]);
}
