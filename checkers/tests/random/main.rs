//! Compares the checkers with brute force on random histories of every model.
//! `CHECKERS_TIMES` multiplies the number of cases:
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
