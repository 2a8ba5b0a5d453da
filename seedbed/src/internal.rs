//! The items that the macros expand to. They are not part of the API.

pub use seedbed_sim as sim;
#[cfg(feature = "tokio")]
pub use seedbed_tokio::{
    TestOptions,
    plumbing::{BodyOutput, TestPackage, install_body},
};

use seedbed_scenarios::harness::testing::{self, TestDefinition};

use crate::sweep::THIS_BUILD;

/// Runs all seeds of a `#[seedbed::test]`.
#[track_caller]
pub fn run_test(test: TestDefinition, should_panic: bool) {
    if let Err(message) = testing::run_test(test, THIS_BUILD, should_panic) {
        panic!("{message}");
    }
}
