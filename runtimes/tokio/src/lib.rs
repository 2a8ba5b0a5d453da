//! Runs unmodified tokio programs on seedbed's simulated hosts.
//!
//! The programs use the real tokio and the real `std`. This crate replaces what lies below them:
//! sockets, files, clocks, threads and random bytes all belong to the simulator and its seed.
//!
//! A test is one async function with the attribute `#[seedbed::test]`. [`Sim`] has an example.
//!
//! | to | see |
//! |---|---|
//! | start servers and clients, and crash or partition them | [`Sim`], [`Client`] |
//! | start a real database | [`Sim::program`] |
//! | inject any other fault, or let the seed choose | [`Fault`], [`RandomFaults`] |
//! | set the seeds, the latency or the runtime | [`TestOptions`] |
//! | assert on any host, or over all seeds | [`always!`], [`sometimes!`] |
//! | check operations for linearizability | [`History`], [`models`] |
//!
//! # With scenario files
//!
//! A [`Program`] runs on the hosts of a scenario, like any other protocol.
//!
//! | to | see |
//! |---|---|
//! | get scenario files, workloads, history checks and invariants | [`hosted!`], [`Host`] |
//! | show your own wire format on pages | [`Decoder`] |
//!
//! # Limits
//!
//! - The crate needs Linux with glibc. It is tested on x86-64, and on emulated aarch64.
//! - Each boot has fresh statics, so a value that hosts share must not point to a static.
//! - Threads switch at system calls, locks, channels and atomics. A wrong memory ordering, or a
//!   race between plain accesses, goes unnoticed.
//! - A call that is not simulated ends the run as *unknown*.
//!
//! The guide `docs/guides/tokio.md` has the details.

#![cfg_attr(
    not(has_runtime),
    allow(dead_code, reason = "only the Linux runtime creates hosts and packets")
)]

#[cfg(not(has_runtime))]
mod elsewhere;
mod host;
#[cfg(has_runtime)]
mod linux;
mod packet;
#[doc(hidden)]
pub mod plumbing;
mod program;
mod testing;

pub use seedbed_checkers::models;
pub use seedbed_format::{CrashLoss, CrashMoment, RandomKind};
pub use seedbed_linux::describe::Decoder;

#[cfg(not(has_runtime))]
use crate::elsewhere as platform;
pub use crate::host::Host;
#[cfg(has_runtime)]
use crate::linux as platform;
pub use crate::packet::Packet;
pub use crate::program::{Error, Program, Result};
pub use crate::testing::client::Client;
pub use crate::testing::fault::{Fault, InjectedFault};
pub use crate::testing::history::{History, Invocation};
pub use crate::testing::options::TestOptions;
pub use crate::testing::random::RandomFaults;
pub use crate::testing::sim::{Hosts, Sim, Transition};
