//! Compares the solver with brute force, on histories that the pruning cannot decide.
//!
//! Each *contested* key has its own writers, and one reader for each version. Reads of other keys
//! connect the writers of one contested key with the readers of another. No single order of
//! versions is then forced, but most combinations have a cycle.

use seedbed_checkers::Verdict;
use seedbed_checkers_extra::transactions::{IsolationLevel, MicroOp, Options, Seen, check};
use seedbed_extent::extent;

use super::evidence::assert_cases_suffice;
use super::history::{Txn, TxnOutcome, history};
use super::recorded::orders;
use super::rng::Rng;

const LEVELS: [IsolationLevel; 4] = [
    IsolationLevel::Prefix,
    IsolationLevel::ConsistentView,
    IsolationLevel::SnapshotIsolation,
    IsolationLevel::Serializable,
];

/// The transaction `2 * v` writes version `v`, and the next transaction reads it.
fn contested_history(rng: &mut Rng) -> Vec<Txn> {
    let mut key_of = Vec::new();
    for key in 0..2 + rng.below(6) {
        let versions = if key == 0 { 2 + rng.below(2) } else { 2 };
        key_of.extend(vec![key; versions]);
    }
    let mut txns = Vec::new();
    for (value, key) in (0..).zip(&key_of) {
        let key = format!("k{key}");
        for op in [MicroOp::Write(key.clone(), value), MicroOp::Read(key, Seen::Value(value))] {
            let process = u32::try_from(txns.len()).unwrap();
            txns.push(Txn { process, outcome: TxnOutcome::Ok, start: 0, end: 9, ops: vec![op] });
        }
    }
    let (to_readers, to_writers) = (15 + rng.below(45), [0, 0, 5, 15][rng.below(4)]);
    for from in 0..key_of.len() {
        let link = format!("link{from}");
        txns[2 * from].ops.push(MicroOp::Write(link.clone(), 1));
        for to in (0..key_of.len()).filter(|&to| key_of[to] != key_of[from]) {
            for (txn, chance) in [(2 * to + 1, to_readers), (2 * to, to_writers)] {
                if rng.percent(chance) {
                    txns[txn].ops.push(MicroOp::Read(link.clone(), Seen::Value(1)));
                }
            }
        }
    }
    txns
}

#[test]
fn the_search_finds_an_order_if_and_only_if_one_exists() {
    let mut rng = Rng(41);
    let (mut passed, mut explained, mut too_long) = (0, 0, 0);
    for _ in 0..extent(25, 2_000) {
        let txns = contested_history(&mut rng);
        let history = history(&txns);
        let recorded: Vec<Options<String, i64>> = orders(&txns)
            .into_iter()
            .map(|version_orders| Options { version_orders, ..Options::default() })
            .collect();
        for level in LEVELS {
            let exists = recorded.iter().any(|options| check(level, &history, options).is_pass());
            let verdict = check(level, &history, &Options::default());
            assert_eq!(verdict.is_pass(), exists, "{level}: {verdict}\n{txns:#?}");
            assert_cases_suffice(&txns, level, &verdict);
            match verdict {
                Verdict::Pass => passed += 1,
                Verdict::Fail(found) if found.clause == "no-version-order" => too_long += 1,
                Verdict::Fail(_) => explained += 1,
                Verdict::Unknown(reason) => panic!("{level}: {reason}\n{txns:#?}"),
            }
        }
    }
    let is_enough = passed.min(explained) > extent(10, 1_000) && too_long >= extent(0, 10);
    assert!(is_enough, "{passed} {explained} {too_long}");
}
