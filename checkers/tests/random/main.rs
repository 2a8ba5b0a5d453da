//! Compares the checkers with brute force on random histories of every model. Compiling every
//! checker for every model is slow, so `cargo test` skips this binary and `.ci/long` runs it.
//!
//! ```console
//! $ CHECKERS_TIMES=20 cargo test --release -p seedbed-checkers --test random
//! ```

#[macro_use]
mod support;

mod linearizable;
mod log;
mod scans;
mod weak;
