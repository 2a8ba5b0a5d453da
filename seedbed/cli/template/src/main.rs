//! The commands of seedbed, with this package's protocol: `cargo run -- sweep scenarios`.

mod node;
mod service;

use node::Replica;
use seedbed::prelude::*;

/// Runs allocate a lot, and mimalloc takes a third of the time of the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    seedbed::main(Registry::new().with::<Replica>())
}

#[test]
fn survives_faults() {
    sweep::<Replica>("scenarios/faults.json").require_reached().assert_passes();
}

/// Each seed chooses its own options, clients and faults, including errors of the disk.
#[test]
fn survives_generated_scenarios() {
    sweep_protocol::<Replica>().seeds(100).assert_passes();
}

/// A check that cannot fail proves nothing, so each one has a planted bug.
#[test]
fn planted_bugs_are_found() {
    for bug in node::BUGS {
        let planted = sweep::<Replica>("scenarios/faults.json").set("params.bug", bug.name);
        planted.assert_violates(bug.property);
    }
}
