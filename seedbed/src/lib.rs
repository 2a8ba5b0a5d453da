//! seedbed: a deterministic laboratory for distributed systems.
//!
//! `seedbed new NAME` writes a package to start from. [`prelude`] has everything that a protocol
//! needs, and [`sweep`] runs it in `cargo test`.
//!
//! Call [`main`] to get all seedbed commands in your own binary:
//!
//! ```no_run
//! fn main() -> std::process::ExitCode {
//!     seedbed::main(seedbed::Registry::standard())
//! }
//! ```
//!
//! Features, all on by default:
//! - `standard`: the protocols that seedbed comes with ([`Registry::standard`]). Without it, a
//!   binary with its own protocol builds in half the time: start with [`Registry::new`].
//!   The features `raft`, `paxos`, `multi-paxos`, `commit`, `flp`, `dynamo`, `hat`, `groups`,
//!   `bigtable`, `kafka`, `memcache`, `fallacies`, `oplog`, `gossip`, `membership`, `crdt`,
//!   `storage` and `baselines` each enable one family.
//! - `mimalloc`: the allocator of the binary.
//! - `png`: `report --plots` writes PNG files as well as SVG.

pub mod prelude;
mod registry;
mod sweep;

/// The simulator: the package `seedbed-sim`.
pub mod sim {
    pub use seedbed_sim::*;
    // This variant of the derive macro refers to `seedbed::sim`, because user crates do not depend
    // on `seedbed-sim` directly.
    pub use seedbed_sim::MessageOfSeedbed as Message;
}

use std::process::ExitCode;

pub use seedbed_checkers as checkers;
pub use seedbed_common as common;
#[cfg(feature = "standard")]
pub use seedbed_protocols as protocols;

pub use crate::registry::Registry;
pub use crate::sweep::{ScenarioSource, Sweep, sweep};

/// The whole program: reads the command line, executes the command, and returns the exit code.
#[must_use]
pub fn main(registry: Registry) -> ExitCode {
    seedbed_cli::main(registry.0, env!("SEEDBED_COMMIT"))
}
