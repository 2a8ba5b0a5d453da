//! Loads scenarios, and sweeps them in `cargo test`. The command line builds on this package. Users
//! depend on the package `seedbed`, not on this one.
//!
//! Every package with a simulation test compiles this crate, so it has no flags, plots or pages.

pub mod campaign;
mod consent;
mod error;
mod exit_codes;
pub mod files;
pub mod inspect;
pub mod machine;
pub mod outcome;
pub mod testbed;
pub mod testing;
pub mod text;

pub use crate::harness::error::CommandError;
pub use crate::harness::exit_codes::Exit;
pub use crate::harness::testbed::Testbed;
