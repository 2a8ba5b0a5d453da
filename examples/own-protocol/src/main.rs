//! seedbed with a custom protocol: `cargo run --release -- sweep scenarios/flooding.json`.
//!
//! To include the standard protocols, turn on the feature `standard` in `Cargo.toml` and
//! start from `Registry::standard()`.

mod flooding;

use std::process::ExitCode;

/// Runs allocate a lot, and mimalloc takes a third of the time of the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    seedbed::main(seedbed::Registry::new().with::<flooding::Flooding>())
}
