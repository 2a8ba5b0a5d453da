//! Runs the built-in scenarios of this package.

use std::process::ExitCode;

fn main() -> ExitCode {
    seedbed_protocols_testing::test_library(seedbed_gfs::protocols())
}
