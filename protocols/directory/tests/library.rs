//! Runs the built-in scenarios of this package.

use std::process::ExitCode;

fn main() -> ExitCode {
    seedbed_protocol_tests::test_library(seedbed_directory::protocols())
}
