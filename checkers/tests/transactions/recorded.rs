//! Tests recorded version orders. Without a recorded order, the checker searches for one. That
//! search must succeed if and only if some recorded order would pass.

use std::collections::BTreeMap;

use seedbed_checkers::Verdict;
use seedbed_checkers_extra::transactions::{IsolationLevel, MicroOp, Options, Seen, check, report};

use super::history::{Txn, TxnOutcome, history};
use super::random::{self, Shape};
use super::relation::permutations;
use super::rng::Rng;
use crate::support::cases::{at_least, cases};

pub type Orders = BTreeMap<String, Vec<i64>>;

/// All version orders of the register writes that were acknowledged or observed.
pub fn orders(txns: &[Txn]) -> Vec<Orders> {
    let seen = |key: &str, value: i64| {
        txns.iter().filter(|txn| txn.outcome == TxnOutcome::Ok).flat_map(|txn| &txn.ops).any(|op| {
            matches!(op, MicroOp::Read(name, Seen::Value(other)) if name == key && *other == value)
        })
    };
    let mut written: BTreeMap<String, Vec<i64>> = BTreeMap::new();
    for txn in txns {
        // Only a transaction's last write to a key is installed.
        let mut last: BTreeMap<&str, i64> = BTreeMap::new();
        let mut seen_here = false;
        for op in &txn.ops {
            if let MicroOp::Write(key, value) = op {
                last.insert(key, *value);
                seen_here |= seen(key, *value);
            }
        }
        let committed = match txn.outcome {
            TxnOutcome::Ok => true,
            TxnOutcome::Info => seen_here,
            TxnOutcome::Fail => false,
        };
        for (key, value) in last.into_iter().filter(|_| committed) {
            written.entry(key.to_owned()).or_default().push(value);
        }
    }
    let mut orders = vec![Orders::new()];
    for (key, values) in written {
        let all = permutations(&values);
        orders = orders
            .iter()
            .flat_map(|order| {
                all.iter().map(|values| {
                    let mut order = order.clone();
                    order.insert(key.clone(), values.clone());
                    order
                })
            })
            .collect();
    }
    orders
}

#[test]
fn without_a_recorded_order_the_best_one_counts() {
    let shape = Shape { lists: false, txns: 4, keys: 2, ops: 3, scrambled: 60 };
    let mut rng = Rng(11);
    let (mut differ, mut violated) = (0, 0);
    for _ in 0..cases(3_000) {
        let txns = random::history(&mut rng, shape);
        let history = history(&txns);
        let free = report(&history, &Options::default());
        let recorded: Vec<_> = orders(&txns)
            .into_iter()
            .map(|version_orders| {
                report(&history, &Options { version_orders, ..Options::default() })
            })
            .collect();
        for level in IsolationLevel::ALL {
            let holds = free.verdict(level).is_pass();
            let best = recorded.iter().any(|report| report.verdict(level).is_pass());
            assert_eq!(holds, best, "{level}\n{txns:#?}");
            differ += u64::from(holds && !recorded.iter().all(|r| r.verdict(level).is_pass()));
            violated += u64::from(!holds);
        }
        let unknown =
            |(_, verdict): &(IsolationLevel, Verdict)| matches!(verdict, Verdict::Unknown(_));
        assert!(!recorded.iter().flat_map(|report| &report.verdicts).any(unknown));
    }
    let least = at_least(10_000);
    assert!(differ > least && violated > least, "{differ} {violated}");
}

fn write(process: u32, key: &str, value: i64) -> Txn {
    let ops = vec![MicroOp::Write(key.to_owned(), value)];
    Txn { process, outcome: TxnOutcome::Ok, start: 0, end: 9, ops }
}

#[test]
fn a_recorded_write_cycle_violates_read_uncommitted() {
    let mut first = write(0, "x", 1);
    first.ops.push(MicroOp::Write("y".to_owned(), 2));
    let mut second = write(1, "x", 3);
    second.ops.push(MicroOp::Write("y".to_owned(), 4));
    let history = history(&[first, second]);
    assert!(check(IsolationLevel::Serializable, &history, &Options::default()).is_pass());
    let mut options = Options::default();
    options.version_orders.insert("x".to_owned(), vec![1, 3]);
    options.version_orders.insert("y".to_owned(), vec![4, 2]);
    let verdict = check(IsolationLevel::ReadUncommitted, &history, &options).to_string();
    assert!(verdict.starts_with("fail: G0: T0 -> T1 -> T0"), "{verdict}");
}

#[test]
fn an_invalid_version_order_is_unknown() {
    let history = history(&[write(0, "x", 1), write(1, "x", 2)]);
    for (values, reason) in [
        (vec![1], "lack 2"),
        (vec![1, 2, 1], "include 1 twice"),
        (vec![1, 2, 7], "include 7, which no transaction wrote"),
    ] {
        let mut options = Options::default();
        options.version_orders.insert("x".to_owned(), values);
        let verdict = check(IsolationLevel::Serializable, &history, &options).to_string();
        assert!(verdict.starts_with("unknown: ") && verdict.contains(reason), "{verdict}");
    }
}

#[test]
fn recorded_versions_count_as_committed() {
    let mut unknown = write(0, "x", 1);
    unknown.outcome = TxnOutcome::Info;
    let read = |process, start, value: Seen<i64>| Txn {
        process,
        outcome: TxnOutcome::Ok,
        start,
        end: start + 1,
        ops: vec![MicroOp::Read("x".to_owned(), value)],
    };
    let history = history(&[
        unknown,
        write(1, "x", 2),
        read(2, 20, Seen::Value(2)),
        read(2, 30, Seen::Value(2)),
    ]);
    assert!(check(IsolationLevel::StrictSerializable, &history, &Options::default()).is_pass());
    let mut options = Options::default();
    options.version_orders.insert("x".to_owned(), vec![1, 2]);
    assert!(check(IsolationLevel::StrictSerializable, &history, &options).is_pass());
    // The indeterminate write may also have taken effect after both reads.
    options.version_orders.insert("x".to_owned(), vec![2, 1]);
    assert!(check(IsolationLevel::StrictSerializable, &history, &options).is_pass());
}
