//! Runs the built-in scenarios of the four core protocols.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let families = [
        seedbed_gossip::protocols(),
        seedbed_kv::protocols(),
        seedbed_mapreduce::directory::protocols(),
        seedbed_mapreduce::protocols(),
        seedbed_raft::protocols(),
    ];
    let seeds = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/failing-seeds.json");
    seedbed_protocols_testing::test_library(families, seeds)
}
