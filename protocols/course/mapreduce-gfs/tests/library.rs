//! Runs the built-in scenarios of this package. `seedbed-mapreduce` tests the planted bugs.

use std::process::ExitCode;

fn main() -> ExitCode {
    seedbed_protocols_testing::test_scenarios(seedbed_mapreduce_gfs::protocols())
}
