//! seedbed runs distributed systems on simulated hosts, injects faults, and replays every failure
//! exactly.
//!
//! `seedbed new NAME` writes a package to start from.
//!
//! | to | see |
//! |---|---|
//! | write a protocol | [`prelude`] |
//! | get workloads and checks for a log, a key/value store or another common API | [`services`] |
//! | reuse a write-ahead log, version vectors or a failure detector | [`parts`] |
//! | test async code on tokio | [`test`](macro@test), and the package `seedbed-tokio` |
//! | run a protocol in `cargo test` | [`sweep`] |
//! | get `run`, `sweep`, `replay` and more in your own program | `main`, [`Registry`] |
//! | check a history of client operations | [`checkers`] |
//! | drive the simulator by hand, or test one node | [`sim`] |
//!
//! ```no_run
//! fn main() -> std::process::ExitCode {
//!     seedbed::main(seedbed::Registry::new().with_family(seedbed_raft::protocols()))
//! }
//! ```
//!
//! # Features
//!
//! No feature is on by default, so a package builds only what it names.
//!
//! | feature | adds |
//! |---|---|
//! | `pages` | a failed test writes its page, in place of a trace for `seedbed report` |
//! | `cli` | also the function `main`, with the commands and the plots |
//! | `play` | also the command `play`, which shows your protocol in the browser |
//! | `serve` | `cli`, and the command `serve`, which runs your protocol as real processes |
//! | `programs` | the module `programs`, with which a test starts a real server |
//! | `compose` | also the services of a Compose file |
//! | `search` | scenarios with a `search` over schedules |
//! | `services` | the [`services`] `log`, `kv`, `broadcast`, `files` and `jobs` |
//! | `services-extra` | also all other services, with the checker of isolation levels |
//!
//! To include built-in protocols, depend on their package, such as `seedbed-raft` or
//! `seedbed-course`, and call [`Registry::with_family`]. The `seedbed-histories` package reads the
//! histories of other tools.
//! The package `seedbed-cli` has the program `seedbed`.
//!
//! # The allocator
//!
//! This library sets no global allocator. Runs allocate a lot, so the program `seedbed` and the
//! packages from `seedbed new` use `mimalloc`.

#[cfg(feature = "cli")]
mod cli;
#[cfg(feature = "compose")]
#[doc(hidden)]
pub mod compose;
pub mod prelude;
#[cfg(feature = "programs")]
pub mod programs;
mod registry;
#[cfg(feature = "serve")]
mod serve;
pub mod services;
mod sweep;

/// Checkers for client histories: the package `seedbed-checkers`.
pub mod checkers {
    pub use seedbed_checkers::*;
    #[cfg(feature = "services-extra")]
    pub use seedbed_checkers_extra::{self as extra, transactions};
}

/// The simulator: the package `seedbed-sim`.
pub mod sim {
    pub use seedbed_sim::*;
    // This variant of the derive macro refers to `seedbed::sim`, because user crates do not depend
    // on `seedbed-sim` directly.
    pub use seedbed_sim::MessageOfSeedbed as Message;
}

/// The types in the methods of [`Protocol`](prelude::Protocol) and
/// [`TestableService`](prelude::TestableService) that most protocols do not need.
pub mod advanced {
    #[doc(no_inline)]
    pub use seedbed_common::AnyProtocol;
    pub use seedbed_common::options::Options;
    pub use seedbed_common::{
        Backlog, CLIENTS_FINISHED, CleanupOps, Content, Exemption, ExemptionKind, FileRange, Flow,
        HistoryMeasure, HistoryMeasureFn, HistoryRecord, HostInfo, InitialFile, InputFile,
        OPERATIONS_RESUME, Preset, Properties, RunTotals, WorkloadCheck, calls, checker_history,
        client_config, parse_options, translate_history,
    };
}

pub use seedbed_checkers::models;
#[doc(inline)]
pub use seedbed_common::{generate, parts, words};
#[doc(inline)]
pub use seedbed_derive::simulation_test as test;

#[cfg(feature = "cli")]
pub use crate::cli::{main, main_with};
pub use crate::registry::Registry;
#[cfg(feature = "serve")]
#[doc(hidden)]
pub use crate::serve::WithServe;
pub use crate::sweep::{ScenarioSource, Sweep, run_test, sweep, sweep_protocol};
