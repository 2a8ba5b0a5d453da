//! seedbed with a custom protocol: `cargo run --release -- sweep scenarios/flooding.json`.
//!
//! To include a built-in family, depend on its package, and call `Registry::with_family`.

mod flooding;

use std::process::ExitCode;

/// Runs allocate a lot, and mimalloc takes a third of the time of the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    seedbed::main(seedbed::Registry::new().with::<flooding::Flooding>())
}

/// Each seed chooses its own options, clients and faults, including errors of the disk.
#[test]
fn survives_generated_scenarios() {
    seedbed::sweep_protocol::<flooding::Flooding>().seeds(50).assert_passes();
}
