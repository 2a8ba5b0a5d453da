//! Long histories of replicas pass the level that the replicas guarantee, and fail stronger ones.

use seedbed_checkers::weak::{ConsistencyLevel, consistent};
use seedbed_checkers::{Budget, Keyed, Register, Verdict};

use crate::random::support::fuzz::Random;
use crate::random::support::objects;
use crate::random::support::replicas::{DeliveryPolicy, Registers, replicated};
use crate::random::support::simulated::Load;

fn judge(level: ConsistencyLevel, history: &Registers) -> Verdict {
    let model: Keyed<u64, Register<u64>> = Keyed::new(Register::new(0));
    consistent(level, &model, history, Budget::default())
}

/// Checks every level that `level` implies, and returns the levels that did not pass.
fn broken(level: ConsistencyLevel, history: &Registers) -> Vec<ConsistencyLevel> {
    let implied = ConsistencyLevel::ALL.into_iter().filter(|&other| level.implies(other));
    implied.filter(|&other| !judge(other, history).is_pass()).collect()
}

#[test]
fn replicas_pass_their_level() {
    for level in [
        ConsistencyLevel::CausalMemory,
        ConsistencyLevel::CausalConvergence,
        ConsistencyLevel::Pram,
    ] {
        let mut is_more = 0;
        for seed in 0..30 {
            let mut random = Random(seed);
            let size = (600, 2 + random.below(5) as usize, 1 + random.below(6));
            let history = replicated(DeliveryPolicy::of(level), &mut random, size, true);
            assert_eq!(broken(level, &history), [], "seed {seed}, {level}");
            is_more += u64::from(judge(ConsistencyLevel::Sequential, &history).is_pass());
        }
        assert!(is_more < 10, "{is_more} of 30 {level} histories are also sequential");
    }
}

#[test]
fn weaker_replicas_fail() {
    let ways = [
        (ConsistencyLevel::Pram, DeliveryPolicy { in_order: false, causal: false, stamped: false }),
        (
            ConsistencyLevel::CausalMemory,
            DeliveryPolicy { in_order: true, causal: false, stamped: false },
        ),
        (
            ConsistencyLevel::CausalConvergence,
            DeliveryPolicy { in_order: true, causal: true, stamped: false },
        ),
        (
            ConsistencyLevel::MonotonicReads,
            DeliveryPolicy { in_order: false, causal: false, stamped: false },
        ),
    ];
    for (level, policy) in ways {
        let caught = (0..30).filter(|&seed| {
            let history = replicated(policy, &mut Random(seed), (600, 4, 3), true);
            matches!(judge(level, &history), Verdict::Fail(_))
        });
        let caught = caught.count();
        // Each replica applies each write once, so reads are monotonic in any delivery order.
        let expected = if level == ConsistencyLevel::MonotonicReads { 0..=0 } else { 25..=30 };
        assert!(expected.contains(&caught), "{level}: {caught} of 30 were caught");
    }
}

/// Repeated values require a search, which may return unknown but must not report a violation.
#[test]
fn repeated_values_are_no_false_alarm() {
    let mut decided = 0;
    for level in [
        ConsistencyLevel::CausalMemory,
        ConsistencyLevel::CausalConvergence,
        ConsistencyLevel::Pram,
    ] {
        for seed in 0..10 {
            let history =
                replicated(DeliveryPolicy::of(level), &mut Random(seed), (60, 3, 2), false);
            let budget = Budget { steps: 3_000_000, ..Budget::default() };
            let model: Keyed<u64, Register<u64>> = Keyed::new(Register::new(0));
            match consistent(level, &model, &history, budget) {
                Verdict::Pass => decided += 1,
                Verdict::Unknown(reason) => assert!(reason.message.contains("repeat"), "{reason}"),
                Verdict::Fail(explanation) => panic!("seed {seed}, {level}: {explanation}"),
            }
        }
    }
    assert!(decided >= 20, "{decided} of 30 were decided");
}

#[test]
fn linearizable_stores_pass_every_level() {
    for seed in 0..3 {
        let load = Load { operations: 3000, clients: 8, crashes: 1, seed };
        let history = objects::unique_puts(load, 20);
        let model = seedbed_checkers::Kv::new(String::new());
        for level in ConsistencyLevel::ALL {
            let verdict = consistent(level, &model, &history, Budget::default());
            assert_eq!(verdict, Verdict::Pass, "seed {seed}, {level}");
        }
    }
}
