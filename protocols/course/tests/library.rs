//! Runs the built-in scenarios of the course's protocols.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let families = seedbed_course::FAMILIES.iter().map(|family| (family.protocols)());
    let seeds = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/failing-seeds.json");
    seedbed_protocols_testing::test_library(families, seeds)
}
