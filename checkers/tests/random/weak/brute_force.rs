//! Compares every level with the brute-force reference on small random histories.

use std::collections::BTreeMap;

use seedbed_checkers::linearizable::{Rules, is_linearizable};
use seedbed_checkers::weak::{ConsistencyLevel, consistent, sequential};
use seedbed_checkers::{Budget, Keyed, Register, Verdict};

use crate::random::support::fuzz::Random;
use crate::random::support::weak_oracle::{INITIAL, holds, random_history};
use crate::support::cases::{at_least, cases};

const HISTORIES: u64 = 25_000;

#[test]
fn every_level_agrees_with_brute_force() {
    let model: Keyed<u8, Register<u8>> = Keyed::new(Register::new(INITIAL));
    let mut held: BTreeMap<ConsistencyLevel, u64> = BTreeMap::new();
    let histories = cases(HISTORIES);
    let mut linearizable_count = 0;
    let mut apart: BTreeMap<(ConsistencyLevel, ConsistencyLevel), u64> = BTreeMap::new();
    for seed in 0..histories {
        let history = random_history(&mut Random(seed));
        let mut verdicts = BTreeMap::new();
        for level in ConsistencyLevel::ALL {
            let expected = holds(level, &history);
            let verdict = consistent(level, &model, &history, Budget::default());
            let is_right = match &verdict {
                Verdict::Pass => expected,
                Verdict::Fail(_) => !expected,
                Verdict::Unknown(_) => false,
            };
            let text = || history.to_json_lines().unwrap();
            assert!(is_right, "seed {seed}, {level}: {verdict}\n{}", text());
            *held.entry(level).or_default() += u64::from(expected);
            verdicts.insert(level, expected);
        }
        for (&strong, &holds) in &verdicts {
            for (&weak, &holds_too) in &verdicts {
                let breaks = strong.implies(weak) && holds && !holds_too;
                assert!(!breaks, "seed {seed}: {strong} but not {weak}");
                *apart.entry((strong, weak)).or_default() += u64::from(!holds && holds_too);
            }
        }
        let (found, _) = is_linearizable(&model, &history, Budget::default(), Rules::ALL);
        let is_linearizable = found == Some(true);
        assert!(
            !is_linearizable || verdicts[&ConsistencyLevel::Sequential],
            "seed {seed}: not sequential"
        );
        linearizable_count += u64::from(is_linearizable);
        let found = sequential(&model, &history, Budget::default());
        assert_eq!(
            found.is_pass(),
            verdicts[&ConsistencyLevel::Sequential],
            "seed {seed}: {found}"
        );
    }
    let share = linearizable_count * 100 / histories;
    println!("linearizable: {share} %");
    assert!(share > 5, "{share} % are linearizable");
    // Each level must often pass and often fail, and no two levels may always agree.
    for (level, count) in held {
        let share = count * 100 / histories;
        println!("{level}: {share} %");
        assert!((10..=90).contains(&share), "{level} holds for {share} % of the histories");
    }
    for ((level, other), count) in apart {
        println!("{other} without {level}: {count}");
        // Separating these levels from causal convergence takes at least 7 operations. `litmus.rs`
        // covers those cases.
        let is_rare = other == ConsistencyLevel::CausalConvergence
            && [
                ConsistencyLevel::CausalMemory,
                ConsistencyLevel::Pram,
                ConsistencyLevel::MonotonicWrites,
                ConsistencyLevel::WritesFollowReads,
            ]
            .contains(&level);
        let is_apart = other.implies(level) || is_rare || count >= at_least(20);
        assert!(is_apart, "{other} without {level} came up {count} times");
    }
}
