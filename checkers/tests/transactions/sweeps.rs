//! Runs `cross_check` on several families of random histories.

use seedbed_checkers::Verdict;
use seedbed_checkers_extra::transactions::{IsolationLevel, Options, SearchBudget, check};

use super::cross_check::{Tally, sweep};
use super::history::history;
use super::random::{self, Shape};
use super::rng::Rng;
use super::store::{self, Load};
use crate::support::cases::{at_least, cases};

/// Asserts that each level both passed and failed often enough for a meaningful comparison. Read
/// uncommitted on registers is exempt, because some version order always avoids a write cycle.
fn check_both_ways(tally: &Tally, lists: bool, long: u64) {
    let least = at_least(long) as usize;
    for (level, [violated, held]) in &tally.0 {
        let uncommitted = level.name().ends_with("read-uncommitted");
        assert!(*held >= least, "{level} held {held} times only");
        let violable = lists || !uncommitted;
        let is_violated = *violated > 0 && *violated >= least;
        let is_expected = if violable { is_violated || least == 0 } else { !is_violated };
        assert!(is_expected, "{level} was violated {violated} times");
    }
}

#[test]
fn lists_of_four_transactions_agree_with_both_definitions() {
    let shape = Shape { lists: true, txns: 4, keys: 2, ops: 3, scrambled: 40 };
    check_both_ways(&sweep(1, 10_000, shape), true, 25);
}

#[test]
fn registers_of_four_transactions_agree_with_both_definitions() {
    let shape = Shape { lists: false, txns: 4, keys: 2, ops: 3, scrambled: 40 };
    check_both_ways(&sweep(2, 12_500, shape), false, 125);
}

#[test]
fn lists_of_five_transactions_agree_with_both_definitions() {
    let shape = Shape { lists: true, txns: 5, keys: 3, ops: 3, scrambled: 80 };
    check_both_ways(&sweep(3, 4_000, shape), true, 10);
}

#[test]
fn registers_of_six_transactions_agree_with_both_definitions() {
    let shape = Shape { lists: false, txns: 6, keys: 2, ops: 2, scrambled: 70 };
    check_both_ways(&sweep(4, 6_000, shape), false, 50);
}

#[test]
fn a_small_budget_says_unknown_and_nothing_wrong() {
    let shape = Shape { lists: false, txns: 8, keys: 2, ops: 2, scrambled: 20 };
    let mut rng = Rng(31);
    let (mut unknown, mut known) = (0, 0);
    for _ in 0..cases(2_000) {
        let history = history(&random::history(&mut rng, shape));
        for (steps, bytes) in [(20, 1 << 20), (1_000_000, 64)] {
            let budget = SearchBudget { steps, bytes };
            for level in IsolationLevel::ALL {
                let options = Options { budget, ..Options::default() };
                let verdict = check(level, &history, &options);
                let full = check(level, &history, &Options::default());
                match verdict {
                    Verdict::Unknown(_) => unknown += 1,
                    Verdict::Pass | Verdict::Fail(_) => {
                        known += 1;
                        assert_eq!(verdict.is_pass(), full.is_pass(), "{level}: {verdict}");
                    }
                }
            }
        }
    }
    let is_enough = unknown > at_least(100) && known > at_least(10_000);
    assert!(is_enough, "{unknown} {known}");
}

#[test]
fn the_order_of_thousands_of_registers_is_found() {
    let load = Load {
        lists: false,
        transactions: 5_000,
        processes: 20,
        active_keys: 20,
        writes_per_key: 100,
        reads: 60,
    };
    let history = store::run(5, load);
    let options = Options::default();
    for level in [
        IsolationLevel::StrictSerializable,
        IsolationLevel::Serializable,
        IsolationLevel::SnapshotIsolation,
    ] {
        let verdict = check(level, &history, &options);
        assert!(verdict.is_pass(), "{level}: {verdict}");
    }
}
