//! The `seedbed` binary, with the standard protocols.

use std::process::ExitCode;

/// Runs allocate a lot, and mimalloc takes a third of the time of the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    seedbed::main(seedbed::Registry::standard())
}
