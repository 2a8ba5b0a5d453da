//! The command line with two test protocols. `tiny` fails on demand. `cheat` is non-deterministic
//! in five ways, each of which the determinism check must detect.

mod cheat;
mod tiny;

use std::process::ExitCode;

fn main() -> ExitCode {
    let registry = seedbed::Registry::new().with::<tiny::Tiny>().with::<cheat::Cheat>();
    seedbed::main(registry)
}
