//! Compares the checker with both reference implementations on small random histories.

use std::collections::BTreeMap;

use seedbed_checkers::Verdict;
use seedbed_checkers_extra::transactions::{
    IsolationLevel, IsolationReport, Options, check, report,
};

use super::brute;
use super::evidence::assert_cases_suffice;
use super::history::{Txn, history};
use super::random::{self, Shape};
use super::rng::Rng;
use crate::support::cases::cases;

/// For each level, the number of histories that violated it and that satisfied it.
#[derive(Default)]
pub struct Tally(pub BTreeMap<IsolationLevel, [usize; 2]>);

/// Asserts that the checker and both references agree on one history.
pub fn compare(txns: &[Txn], lists: bool, tally: &mut Tally) {
    let history = history(txns);
    let report = report(&history, &Options::default());
    let graphs = brute::adya(txns, lists);
    let axioms = brute::axioms(txns, lists);
    for (level, verdict) in &report.verdicts {
        let holds = match verdict {
            Verdict::Pass => true,
            Verdict::Fail(_) => false,
            Verdict::Unknown(reason) => panic!("{level}: {reason} on {txns:#?}"),
        };
        // The report skips the levels that a stronger one implies, so check those too.
        assert_eq!(check(*level, &history, &Options::default()), *verdict, "{level}\n{txns:#?}");
        if brute::has_graph(*level) {
            assert_eq!(holds, graphs[level], "graph {level}: {verdict}\n{txns:#?}");
        }
        if let Some(&axiom) = axioms.get(level) {
            assert_eq!(holds, axiom, "axiom {level}: {verdict}\n{txns:#?}");
        }
        if !lists {
            assert_cases_suffice(txns, *level, verdict);
        }
        tally.0.entry(*level).or_default()[usize::from(holds)] += 1;
    }
    check_hierarchy(&report, txns);
}

/// If a level holds, every weaker level must hold too.
fn check_hierarchy(report: &IsolationReport, txns: &[Txn]) {
    let holds = |level: IsolationLevel| report.verdict(level).is_pass();
    for stronger in IsolationLevel::ALL.into_iter().filter(|&level| holds(level)) {
        for weaker in IsolationLevel::ALL.into_iter().filter(|&weaker| stronger.implies(weaker)) {
            assert!(holds(weaker), "{stronger} without {weaker}\n{txns:#?}");
        }
    }
}

pub fn sweep(seed: u64, count: u64, shape: Shape) -> Tally {
    let mut rng = Rng(seed);
    let mut tally = Tally::default();
    for _ in 0..cases(count) {
        compare(&random::history(&mut rng, shape), shape.lists, &mut tally);
    }
    tally
}
