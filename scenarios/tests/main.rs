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

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
