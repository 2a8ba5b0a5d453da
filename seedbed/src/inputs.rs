//! Inputs from proptest's strategies.
//!
//! proptest shrinks a value in place, but each run starts from nothing. So a run draws the value
//! again, and repeats the steps of shrinking so far.

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use seedbed_tokio::plumbing::{InputRequest, ShrinkStep, next_input, report_input};

/// Draws a value from a strategy of proptest. The seed of the test decides it. A failing test
/// shrinks its values together with its faults, and prints the smallest ones.
///
/// Shrinking tells values apart by their order, so draw them before you start the clients. This
/// needs the feature `proptest`.
///
/// # Panics
/// Panics outside a `#[seedbed::test]`, and if the strategy rejects too many values.
#[track_caller]
pub fn draw<S: Strategy>(strategy: S) -> S::Value {
    let InputRequest { seed, steps } = next_input();
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
    let config = Config { failure_persistence: None, ..Config::default() };
    let mut tree = match strategy.new_tree(&mut TestRunner::new_with_rng(config, rng)) {
        Ok(tree) => tree,
        Err(reason) => panic!("the strategy has found no value: {reason}"),
    };
    let mut has_moved = true;
    for step in steps {
        has_moved = match step {
            ShrinkStep::Simplify => tree.simplify(),
            ShrinkStep::Complicate => tree.complicate(),
        };
    }
    let value = tree.current();
    report_input(format!("{value:?}"), !has_moved);
    value
}
