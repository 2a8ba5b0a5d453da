//! Raft as a student would write it from figure 2 of the paper. It has no scenario, no invariant
//! and no checker: the service `log` provides them all.
//!
//! ```console
//! $ cargo run --release -- sweep --protocol paper-raft
//! $ cargo run --release -- sweep --protocol paper-raft --set params.bug=longest-log-wins
//! ```

mod raft;
mod replication;

use raft::Raft;
use seedbed::prelude::*;
use seedbed_services::kv::KvOnLog;

/// Runs allocate a lot, and mimalloc takes a third of the time of the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    seedbed::main(Registry::new().with::<Raft>().with::<KvOnLog<Raft>>())
}

#[test]
fn passes_generated_scenarios() {
    sweep_protocol::<Raft>().seeds(20).assert_passes();
}

#[test]
fn a_store_on_it_is_linearizable() {
    sweep_protocol::<KvOnLog<Raft>>().seeds(10).assert_passes();
}

#[test]
fn generated_scenarios_find_the_usual_mistakes() {
    for bug in raft::BUGS.iter().filter(|bug| bug.name != "commits-old-terms") {
        let planted = sweep_protocol::<Raft>().set("params.bug", bug.name);
        planted.seeds(1_000).assert_violates(bug.property);
    }
}

#[test]
fn the_suite_finds_the_mistake_of_figure_8() {
    let planted =
        sweep::<Raft>("suites/log/changing-leaders").set("params.bug", "commits-old-terms");
    planted.assert_violates("state-machine-safety");
}
