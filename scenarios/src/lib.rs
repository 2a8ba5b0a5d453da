//! Runs scenarios: single runs and sweeps, and the replay, shrinking and explanation of failures.
//!
//! The package [`run`] simulates one seed. This package works before and after that.
//!
//! Each folder imports only the ones above it in this list, which
//! `xtask/src/repository/layers.rs` checks.
//!
//! ```text
//! output.rs  the folders and files for results
//! generate/  the declarations of a protocol and a seed -> a scenario
//! load/      files and protocols -> units that are ready to run
//! failure/   a failing seed -> its file, replay, smallest scenario and explanation
//! sweep/     many seeds -> results and a verdict
//! harness/   what the commands and simulation tests share: files, campaigns and inspection
//! ```

pub mod failure;
mod generate;
pub mod harness;
pub mod load;
mod output;
pub mod sweep;

pub use load::{Registry, RunPlan};
pub use output::{OutputFile, OutputFolder};
pub use seedbed_format as format;
pub use seedbed_run::{self as run, util};
pub use seedbed_sim::{VecMap, VecSet};
