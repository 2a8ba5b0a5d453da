//! Loads scenarios, and sweeps them in `cargo test`. The command line builds on this module, and
//! users reach it through the package `seedbed`.
//!
//! Every package with a simulation test compiles this code, so it has no flags, plots or pages.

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
