//! Each scan detects planted violations, accepts near misses, and reports correct statistics.

use std::collections::BTreeMap;
use std::fmt::Display;

use seedbed_checkers::scans::{
    BankOp, BankRet, BankRules, CrashedHolders, Scan, StaleReads, bank, mutual_exclusion, set_full,
};
use seedbed_checkers::{
    CounterOp, CounterRet, History, LockOp, LockRet, Process, QueueOp, SetOp, SetRet, TakeRet,
    Verdict,
};
use seedbed_checkers_extra::{
    MessageOp, MessageRet, QueueOrder, counter, message_log, queue, unique_ids,
};

/// The completion time and result of an operation.
#[derive(Clone, Debug)]
enum End<R> {
    Ok(u64, R),
    Fail(u64),
    Never,
}

/// Builds a history from (invocation time, operation, completion), with one process per operation.
fn history_of<O: Clone, R: Clone>(operations: &[(u64, O, End<R>)]) -> History<O, R> {
    let mut history = History::new();
    for (client, (invoked_ns, op, end)) in (0..).zip(operations) {
        let id = history.invoke(Process::client(client), *invoked_ns, op.clone());
        match end {
            End::Ok(ended_ns, ret) => history.ok(id, *ended_ns, ret.clone()),
            End::Fail(ended_ns) => history.fail(id, *ended_ns),
            End::Never => {}
        }
    }
    history
}

fn passes<R>(scan: &Scan<R>) {
    assert_eq!(scan.verdict, Verdict::Pass);
}

fn fails<R>(scan: &Scan<R>, start: &str) {
    let text = scan.verdict.to_string();
    assert!(text.starts_with(&format!("fail: {start}")), "{text} instead of {start}");
}

fn is_unknown<R>(scan: &Scan<R>) {
    assert!(matches!(scan.verdict, Verdict::Unknown(_)), "{}", scan.verdict);
}

use End::{Fail, Never, Ok as Done};

mod sets {
    use super::*;

    type Op = (u64, SetOp<u32>, End<SetRet<u32>>);

    fn add(invoked_ns: u64, value: u32, ended_ns: u64) -> Op {
        (invoked_ns, SetOp::Add(value), Done(ended_ns, SetRet::Done))
    }

    fn read(invoked_ns: u64, members: &[u32], ended_ns: u64) -> Op {
        (invoked_ns, SetOp::Read, Done(ended_ns, SetRet::Members(members.to_vec())))
    }

    fn scan(operations: &[Op]) -> Scan<seedbed_checkers::scans::SetReport> {
        set_full(&history_of(operations), StaleReads::Allowed)
    }

    #[test]
    fn retained_elements_are_stable() {
        let found = scan(&[add(0, 1, 5), add(0, 2, 5), read(10, &[1, 2], 15)]);
        passes(&found);
        assert_eq!((found.report.stable, found.report.acknowledged, found.report.stale), (2, 2, 0));
        assert_eq!(found.report.stable_latency.greatest_ns, 0);
    }

    #[test]
    fn missing_elements_are_lost() {
        let found = scan(&[add(0, 1, 5), add(0, 2, 5), read(10, &[1, 2], 15), read(20, &[1], 25)]);
        fails(&found, "kept: 2 was in the set and was then lost");
        assert_eq!((found.report.stable, found.report.lost), (1, 1));
        assert_eq!(found.report.lost_latency.greatest_ns, 5);
        // Acknowledged, but never read.
        let found = scan(&[add(0, 1, 5), add(0, 2, 5), read(10, &[1], 15)]);
        fails(&found, "kept: 2");
        assert_eq!(found.report.lost_latency.greatest_ns, 0);
        // An indeterminate add took effect if a read saw it.
        let unknown = (0, SetOp::Add(2), Never);
        let found = scan(&[add(0, 1, 5), unknown, read(10, &[1, 2], 15), read(20, &[1], 25)]);
        fails(&found, "kept: 2");
    }

    #[test]
    fn absences_during_the_add_say_nothing() {
        let found = scan(&[add(0, 1, 5), add(8, 2, 20), read(10, &[1], 15)]);
        passes(&found);
        assert_eq!((found.report.stable, found.report.never_read), (1, 1));
        // A read invoked at the instant the add completes is concurrent with it.
        passes(&scan(&[add(0, 1, 5), add(8, 2, 10), read(10, &[1], 15)]));
        fails(&scan(&[add(0, 1, 5), add(8, 2, 9), read(10, &[1], 15)]), "kept: 2");
        // An indeterminate add need not take effect.
        passes(&scan(&[add(0, 1, 5), (8, SetOp::Add(2), Never), read(10, &[1], 15)]));
    }

    #[test]
    fn late_elements_are_stale() {
        let operations = [add(0, 1, 5), add(0, 2, 5), read(12, &[1], 15), read(20, &[1, 2], 25)];
        let found = scan(&operations);
        passes(&found);
        assert_eq!((found.report.stable, found.report.stale), (2, 1));
        assert_eq!(found.report.stable_latency.greatest_ns, 7);
        let found = set_full(&history_of(&operations), StaleReads::Forbidden);
        fails(&found, "fresh: 2 was in the set, but a later read missed it");
    }

    #[test]
    fn unexpected_and_duplicate_elements_fail() {
        fails(&scan(&[add(0, 1, 5), read(10, &[1, 7], 15)]), "expected: 7 was read, but no client");
        let failed = (0, SetOp::Add(7), Fail(5));
        fails(&scan(&[failed.clone(), add(0, 1, 5), read(10, &[1, 7], 15)]), "expected: 7 was re");
        passes(&scan(&[failed.clone(), add(0, 1, 5), add(0, 7, 5), read(10, &[1, 7], 15)]));
        fails(&scan(&[add(0, 1, 5), read(10, &[1, 1], 15)]), "once: a read contains 1 twice");
        let found = scan(&[(0, SetOp::Add(1), Never), read(10, &[1], 15)]);
        passes(&found);
        assert_eq!(found.report.recovered, 1);
    }

    #[test]
    fn no_elements_read_is_unknown() {
        is_unknown(&scan(&[add(0, 1, 5)]));
        is_unknown(&scan(&[read(0, &[], 5)]));
    }
}

#[test]
fn identifiers_are_given_once() {
    let scan = |ids: &[u64]| {
        let operations: Vec<_> = ids.iter().map(|&id| (0, "generate", Done(1, id))).collect();
        unique_ids(&history_of(&operations))
    };
    let found = scan(&[3, 1, 2]);
    passes(&found);
    assert_eq!((found.report.least, found.report.greatest), (Some(1), Some(3)));
    let found = scan(&[3, 1, 3, 3, 1]);
    fails(&found, "unique: 1 was returned 2 times\n  c1 generate");
    assert_eq!((found.report.duplicated, found.report.acknowledged), (2, 5));
    passes(&unique_ids(&history_of(&[(0, "generate", Done(1, 5)), (0, "generate", Never)])));
}

mod counters {
    use super::*;

    type Op = (u64, CounterOp, End<CounterRet>);

    fn add(invoked_ns: u64, number: i64, ended_ns: u64) -> Op {
        (invoked_ns, CounterOp::Add(number), Done(ended_ns, CounterRet::Done))
    }

    fn read(invoked_ns: u64, value: i64, ended_ns: u64) -> Op {
        (invoked_ns, CounterOp::Read, Done(ended_ns, CounterRet::Value(value)))
    }

    fn scan(operations: &[Op]) -> Scan<seedbed_checkers_extra::CounterReport> {
        counter(&history_of(operations), 0)
    }

    #[test]
    fn counts_stay_within_bounds() {
        for (value, fits) in [(0, false), (1, true), (3, true), (4, false)] {
            // The three adds are before, concurrent with, and after the read.
            let found = scan(&[add(0, 1, 5), add(8, 2, 12), add(20, 4, 25), read(10, value, 15)]);
            assert_eq!(found.verdict.is_pass(), fits, "{value}");
            assert_eq!(found.report.wrong_reads, u64::from(!fits));
        }
        // Equal times are concurrent.
        passes(&scan(&[add(0, 1, 10), read(10, 0, 15)]));
        fails(&scan(&[add(0, 1, 9), read(10, 0, 15)]), "bounds: an operation returned 0, but");
        passes(&scan(&[add(15, 1, 20), read(10, 1, 15)]));
        fails(&scan(&[add(16, 1, 20), read(10, 1, 15)]), "bounds: an operation returned 1, but");
    }

    #[test]
    fn decrements_and_indeterminate_adds() {
        passes(&scan(&[add(0, 5, 1), add(10, -3, 20), read(12, 2, 13)]));
        passes(&scan(&[add(0, 5, 1), add(10, -3, 20), read(12, 5, 13)]));
        fails(&scan(&[add(0, 5, 1), add(2, -3, 4), read(12, 5, 13)]), "bounds");
        fails(&scan(&[add(0, 5, 1), add(14, -3, 16), read(12, 2, 13)]), "bounds");
        // If the counter rises and falls during a read, the read may return either extreme.
        let swing = [add(10, 5, 12), add(14, -5, 16)];
        let during = |value| scan(&[swing[0].clone(), swing[1].clone(), read(9, value, 20)]);
        passes(&during(5));
        passes(&during(0));
        fails(&during(-1), "bounds");
        fails(&during(6), "bounds");
        let unknown = (0, CounterOp::Add(2), Never);
        passes(&scan(&[unknown.clone(), read(50, 0, 51), read(60, 2, 61)]));
        fails(&scan(&[(0, CounterOp::Add(2), Fail(1)), read(50, 2, 51)]), "bounds");
        let report = scan(&[unknown, add(0, 5, 1), add(0, -1, 1)]).report;
        assert_eq!((report.final_least, report.final_most, report.unknown), (4, 6, 1));
    }

    #[test]
    fn an_add_that_answers_the_count_includes_itself() {
        let answered = |value| (10, CounterOp::Add(2), Done(15, CounterRet::Value(value)));
        for (value, fits) in [(2, false), (3, true), (4, false), (7, true), (8, false)] {
            let found = scan(&[add(0, 1, 5), add(12, 4, 20), answered(value)]);
            // 4 is within the bounds, although no subset of the adds sums to it.
            assert_eq!(found.verdict.is_pass(), fits || value == 4, "{value}");
        }
        let decrement = |value| (10, CounterOp::Add(-2), Done(15, CounterRet::Value(value)));
        passes(&scan(&[add(0, 5, 5), decrement(3)]));
        fails(&scan(&[add(0, 5, 5), decrement(5)]), "bounds");
    }
}

mod queues {
    use super::*;

    type Op = (u64, QueueOp<u32>, End<TakeRet<u32>>);

    fn put(invoked_ns: u64, value: u32, ended_ns: u64) -> Op {
        (invoked_ns, QueueOp::Enqueue(value), Done(ended_ns, TakeRet::Done))
    }

    fn take(invoked_ns: u64, value: u32, ended_ns: u64) -> Op {
        (invoked_ns, QueueOp::Dequeue, Done(ended_ns, TakeRet::Value(value)))
    }

    fn empty(invoked_ns: u64, ended_ns: u64) -> Op {
        (invoked_ns, QueueOp::Dequeue, Done(ended_ns, TakeRet::Empty))
    }

    fn scan(operations: &[Op]) -> Scan<seedbed_checkers_extra::QueueReport> {
        queue(&history_of(operations), QueueOrder::FirstInFirstOut)
    }

    #[test]
    fn lost_values_fail() {
        let found = scan(&[put(0, 1, 5), put(0, 2, 5), take(10, 1, 15), empty(20, 25)]);
        fails(&found, "kept: 2 was enqueued and never dequeued, yet the queue was empty");
        assert_eq!(found.report.lost, 1);
        // A value is lost only if a later dequeue finds the queue empty and no pending dequeue can
        // have taken it.
        passes(&scan(&[put(0, 1, 5), take(10, 1, 15)]));
        passes(&scan(&[put(0, 1, 20), empty(20, 25)]));
        let unanswered = (25, QueueOp::Dequeue, Never);
        let found = scan(&[put(0, 1, 5), unanswered.clone(), empty(20, 25)]);
        passes(&found);
        assert_eq!((found.report.lost, found.report.remaining), (0, 1));
        let found = scan(&[put(0, 1, 5), put(0, 2, 5), unanswered, empty(20, 25)]);
        fails(&found, "kept: 2 values");
        let too_late = (26, QueueOp::Dequeue, Never);
        fails(&scan(&[put(0, 1, 5), too_late, empty(20, 25)]), "kept: 1");
        passes(&scan(&[(0, QueueOp::Enqueue(1), Never), empty(20, 25)]));
    }

    #[test]
    fn unexpected_and_duplicate_values_fail() {
        fails(&scan(&[take(0, 1, 5)]), "expected: 1 was dequeued, but no client enqueued it");
        let failed = (0, QueueOp::Enqueue(1), Fail(5));
        fails(&scan(&[failed, take(10, 1, 15)]), "expected: 1 was dequeued, but its enqueue fai");
        fails(&scan(&[put(6, 1, 9), take(0, 1, 5)]), "expected: 1 was dequeued before it was");
        passes(&scan(&[put(5, 1, 9), take(0, 1, 5)]));
        let found = scan(&[put(0, 1, 5), take(10, 1, 15), take(20, 1, 25)]);
        fails(&found, "once: 1 was dequeued more often than it was enqueued");
        passes(&scan(&[put(0, 1, 5), put(0, 1, 5), take(10, 1, 15), take(20, 1, 25)]));
        let found = scan(&[(0, QueueOp::Enqueue(1), Never), take(10, 1, 15)]);
        passes(&found);
        assert_eq!(found.report.recovered, 1);
    }

    #[test]
    fn reordered_values_violate_fifo() {
        let operations = [put(0, 1, 5), put(6, 2, 9), take(10, 2, 15), take(16, 1, 20)];
        let found = scan(&operations);
        fails(&found, "first-in-first-out: 1 was enqueued before 2, but dequeued after it");
        assert_eq!(found.report.reordered, 1);
        passes(&queue(&history_of(&operations), QueueOrder::Any));
        passes(&scan(&[put(0, 1, 6), put(6, 2, 9), take(10, 2, 15), take(16, 1, 20)]));
        passes(&scan(&[put(0, 1, 5), put(6, 2, 9), take(10, 2, 15), take(15, 1, 20)]));
    }
}

mod logs {
    use super::*;

    type Op = (u64, MessageOp<&'static str, u32>, End<MessageRet<u32>>);

    fn send(invoked_ns: u64, value: u32, offset: u64, ended_ns: u64) -> Op {
        (invoked_ns, MessageOp::Send("k", value), Done(ended_ns, MessageRet::Offset(offset)))
    }

    fn poll(invoked_ns: u64, from: u64, messages: &[(u64, u32)], ended_ns: u64) -> Op {
        let answer = MessageRet::Messages(messages.to_vec());
        (invoked_ns, MessageOp::Poll("k", from), Done(ended_ns, answer))
    }

    fn scan(operations: &[Op]) -> Scan<seedbed_checkers_extra::MessageReport> {
        message_log(&history_of(operations))
    }

    #[test]
    fn messages_are_not_lost() {
        let sends = [send(0, 10, 0, 5), send(6, 11, 1, 9), send(10, 12, 3, 12)];
        let with = |poll: Op| scan(&[&sends[..], &[poll]].concat());
        passes(&with(poll(20, 0, &[(0, 10), (1, 11), (3, 12)], 25)));
        let found = with(poll(20, 0, &[(0, 10), (3, 12)], 25));
        fails(&found, "kept: a poll of \"k\" skipped the acknowledged message at offset 1");
        assert_eq!(found.report.lost, 1);
        // A poll may skip a message that is below its start offset or not yet acknowledged.
        passes(&with(poll(20, 2, &[(3, 12)], 25)));
        passes(&with(poll(9, 0, &[(0, 10), (3, 12)], 25)));
        // A poll may end early.
        let found = with(poll(20, 0, &[(0, 10)], 25));
        passes(&found);
        assert_eq!(found.report.stale, 1);
    }

    #[test]
    fn offsets_are_consistent() {
        fails(&scan(&[send(0, 1, 0, 5), send(6, 2, 0, 9)]), "one-offset-one-message");
        fails(&scan(&[send(0, 1, 0, 5), send(6, 2, 1, 9), poll(20, 0, &[(0, 2)], 25)]), "one-off");
        let twice = poll(20, 0, &[(0, 1), (1, 1)], 25);
        let found = scan(&[send(0, 1, 0, 5), twice.clone()]);
        fails(
            &found,
            "one-message-one-offset: 1 is at 2 offsets of \"k\", but was sent only 1 time",
        );
        passes(&scan(&[send(0, 1, 0, 5), (0, MessageOp::Send("k", 1), Never), twice]));
        fails(&scan(&[send(0, 1, 1, 5), send(6, 2, 0, 9)]), "send-order");
        passes(&scan(&[send(0, 1, 1, 6), send(6, 2, 0, 9)]));
        let sends = [send(0, 1, 0, 5), send(6, 2, 1, 9)];
        let found = scan(&[&sends[..], &[poll(20, 0, &[(1, 2), (0, 1)], 25)]].concat());
        fails(&found, "poll-order");
    }

    #[test]
    fn messages_were_sent() {
        fails(
            &scan(&[poll(0, 0, &[(0, 1)], 5)]),
            "expected: 1 was polled from \"k\", but no client",
        );
        let failed = (0, MessageOp::Send("k", 1), Fail(5));
        fails(&scan(&[failed, poll(6, 0, &[(0, 1)], 9)]), "expected: 1 was polled from \"k\", but");
        let found = scan(&[send(0, 1, 0, 5), poll(6, 1, &[(0, 1)], 9)]);
        fails(&found, "expected: a poll of \"k\" from offset 1 returned offset 0");
        let found = scan(&[(0, MessageOp::Send("k", 1), Never), poll(6, 0, &[(0, 1)], 9)]);
        passes(&found);
        assert_eq!(found.report.recovered, 1);
        let other = (0, MessageOp::Send("other", 1), Done(5, MessageRet::Offset(0)));
        fails(&scan(&[other, poll(6, 0, &[(0, 1)], 9)]), "expected: 1 was polled from \"k\", but");
    }
}

#[test]
fn money_is_moved_and_never_made() {
    let rules = BankRules { total: Some(10), may_be_negative: false };
    let scan = |balances: [(u32, i64); 2], rules| {
        let balances =
            BankRet::Balances(BTreeMap::from(balances.map(|(key, sum)| (key, Some(sum)))));
        let transfer = BankOp::Transfer { from: 1, to: 2, amount: 5 };
        bank(
            &history_of(&[
                (0, transfer, Done(5, BankRet::Done)),
                (0, BankOp::Read, Done(5, balances)),
            ]),
            rules,
        )
    };
    passes(&scan([(1, 5), (2, 5)], rules));
    let found = scan([(1, 5), (2, 4)], rules);
    fails(&found, "total: a read found a total of 9 instead of 10");
    assert_eq!(found.report.totals, Some((9, 9)));
    fails(&scan([(1, -1), (2, 11)], rules), "no-debt: account 1 has a negative balance of -1");
    let found = scan([(1, -1), (2, 11)], BankRules { may_be_negative: true, ..rules });
    passes(&found);
    assert_eq!((found.report.negatives, found.report.least_balance), (1, Some(-1)));
    is_unknown(&bank::<u32>(&History::new(), rules));
}

mod locks {
    use super::*;

    type Op = (u64, LockOp, End<LockRet>);

    fn acquire(invoked_ns: u64, owner: u32, ended_ns: u64) -> Op {
        (invoked_ns, LockOp::Acquire(owner), Done(ended_ns, LockRet::Done))
    }

    fn release(invoked_ns: u64, owner: u32, ended_ns: u64) -> Op {
        (invoked_ns, LockOp::Release(owner), Done(ended_ns, LockRet::Done))
    }

    fn scan(operations: &[Op]) -> Scan<seedbed_checkers::scans::LockReport> {
        mutual_exclusion(&history_of(operations), CrashedHolders::KeepIt)
    }

    #[test]
    fn two_never_hold_it_together() {
        let one = [acquire(0, 1, 5), release(20, 1, 25)];
        let with = |more: &[Op]| scan(&[&one[..], more].concat());
        let found = with(&[acquire(10, 2, 15), release(30, 2, 35)]);
        fails(&found, "one-holder: owner 2 acquired the lock while owner 1 held it");
        assert_eq!((found.report.overlaps, found.report.held.greatest_ns), (1, 15));
        // The acquire is concurrent with owner 1's release.
        passes(&with(&[acquire(10, 2, 20), release(30, 2, 35)]));
        // Owner 2 may have released the lock before owner 1 acquired it.
        passes(&with(&[acquire(0, 2, 1), release(3, 2, 4)]));
        passes(&with(&[acquire(0, 2, 1), release(5, 2, 40)]));
        let refused = (10, LockOp::Acquire(2), Done(15, LockRet::Refused));
        let found = with(&[refused]);
        passes(&found);
        assert_eq!((found.report.refused, found.report.acquired), (1, 1));
    }

    #[test]
    fn crashed_holders_keep_it_or_may_lose_it() {
        let operations = [acquire(0, 1, 5), acquire(1000, 2, 1005)];
        fails(&scan(&operations), "one-holder");
        passes(&mutual_exclusion(&history_of(&operations), CrashedHolders::MayLoseIt));
        // After an indeterminate acquire or release, the owner is not known to hold the lock.
        passes(&scan(&[(0, LockOp::Acquire(1), Never), acquire(1000, 2, 1005)]));
        let unanswered = (10, LockOp::Release(1), Never);
        passes(&scan(&[acquire(0, 1, 5), unanswered.clone(), acquire(1000, 2, 1005)]));
        fails(&scan(&[acquire(0, 1, 5), unanswered.clone(), acquire(6, 2, 9)]), "one-holder");
        // An indeterminate release can match either acquire, but not both.
        let again = [acquire(0, 1, 5), unanswered, acquire(12, 1, 15)];
        fails(&scan(&[&again[..], &[acquire(20, 2, 25)]].concat()), "one-holder");
        let twice = [(10, LockOp::Release(1), Never), (10, LockOp::Release(1), Never)];
        passes(&scan(&[&again[..1], &twice, &again[2..], &[acquire(20, 2, 25)]].concat()));
    }

    #[test]
    fn an_owner_alternates_acquire_and_release() {
        fails(
            &scan(&[acquire(0, 1, 5), acquire(6, 1, 9)]),
            "not-twice: owner 1 acquired the lock while",
        );
        passes(&scan(&[acquire(0, 1, 5), release(6, 1, 7), acquire(8, 1, 9)]));
        fails(
            &scan(&[release(6, 1, 7)]),
            "own-release: owner 1 released the lock without acquiring",
        );
        fails(&scan(&[acquire(8, 1, 9), release(6, 1, 7)]), "own-release");
        passes(&scan(&[(0, LockOp::Acquire(1), Never), release(6, 1, 7)]));
    }
}

#[test]
fn operations_and_answers_have_a_json_form() {
    fn assert_round_trip<O, R>(history: &History<O, R>, first: &str)
    where
        O: serde::Serialize + serde::de::DeserializeOwned + PartialEq + std::fmt::Debug + Display,
        R: serde::Serialize + serde::de::DeserializeOwned + PartialEq + std::fmt::Debug,
    {
        let text = history.to_json_lines().unwrap();
        assert!(text.lines().nth(1).unwrap().contains(first), "{text}");
        assert_eq!(History::from_json_lines(&text).as_ref(), Ok(history));
    }
    assert_round_trip(
        &history_of(&[(
            1,
            MessageOp::<_, u32>::Poll("k".to_owned(), 3),
            Done(2, MessageRet::Messages(vec![(3, 7)])),
        )]),
        r#""op":{"poll":["k",3]},"ret":{"messages":[[3,7]]}}"#,
    );
    assert_round_trip(
        &history_of(&[(
            1,
            BankOp::Transfer { from: 1_u32, to: 2, amount: 5 },
            Done(2, BankRet::<u32>::Done),
        )]),
        r#""op":{"transfer":{"from":1,"to":2,"amount":5}},"ret":"done"}"#,
    );
    assert_round_trip(
        &history_of(&[(
            1,
            BankOp::<u32>::Read,
            Done(2, BankRet::Balances(BTreeMap::from([(1, Some(10))]))),
        )]),
        r#""op":"read","ret":{"balances":{"1":10}}}"#,
    );
}
