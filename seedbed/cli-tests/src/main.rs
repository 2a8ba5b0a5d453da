//! The command line with three test protocols. `tiny` fails on demand. `cheat` is non-deterministic
//! in five ways, each of which the determinism check must detect. `door` leaves chosen messages and
//! milestones unreached.

mod cheat;
mod door;
mod tiny;

use std::process::ExitCode;

fn main() -> ExitCode {
    let registry = seedbed::Registry::new().with::<tiny::Tiny>().with::<cheat::Cheat>();
    seedbed::main(registry.with::<door::Door>())
}
