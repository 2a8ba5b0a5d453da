//! The services of the benchmark. They are ordinary tokio code, and know no simulator.
//!
//! `cargo xtask speed tokio` times the tests of this package. docs/speed.md has the results.

#[cfg(madsim)]
extern crate madsim_tokio as tokio;

pub mod http;
// The peers simulate no file system for `tokio::fs`.
#[cfg(feature = "seedbed")]
pub mod journal;
mod lazy_flush;
pub mod store;
mod wire;

/// Declares a small, a usual and a large test. `$test` makes one from its name, its seeds, and the
/// rounds of each client.
#[macro_export]
macro_rules! sizes {
    ($test:ident) => {
        $test!(small, 200, 5);
        $test!(usual, 50, 100);
        $test!(large, 4, 2000);
    };
}

/// The number of clients in each test.
pub const CLIENTS: u8 = 4;
