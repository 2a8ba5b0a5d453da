//! Tests the runtime with Rust programs. Each test starts this executable as its program.
#![cfg(has_runtime)]
#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the programs use clocks and threads, as foreign code does"
)]

mod bounds;
mod busy_loops;
mod commands;
mod containers;
mod disk;
mod faults;
mod guest;
mod host;
mod network;
mod sandbox;
mod seeds;
mod users;
mod waiting;
