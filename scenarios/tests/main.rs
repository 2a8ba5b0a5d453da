//! Tests of the scenario format, of the runner, and of sweeps and failures.

mod format;
mod generated;
mod run;

use std::sync::LazyLock;

use seedbed_scenarios::Registry;
use seedbed_scenarios::load::RegistryRunner;

/// All built-in protocols, and the search. Their catalog takes longer to build than most tests run.
static RUNNER: LazyLock<RegistryRunner> = LazyLock::new(|| {
    let registry = Registry::from_iter(seedbed_course::all_protocols());
    RegistryRunner::new(registry.with_search(seedbed_search::plan))
});

/// The protocols that `cargo run` has.
const CORE: [&str; 4] = ["raft", "kv", "gossip", "mapreduce"];

/// The names of the core protocols and of every `step`-th other one, or all in the full extent.
fn sample_of_protocols(step: usize) -> impl Iterator<Item = &'static str> {
    let names = RUNNER.registry.protocols().map(|(name, _)| name);
    CORE.into_iter().chain(seedbed_extent::sample(names.filter(|name| !CORE.contains(name)), step))
}

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
