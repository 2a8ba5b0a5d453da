//! Tests the runtime with Rust programs. Each test starts this executable as its program.
#![cfg(has_runtime)]

mod busy_loops;
mod faults;
mod guest;
mod host;
mod sandbox;
mod seeds;
mod waiting;
