//! Tests of unmodified tokio programs. This module needs the feature `tokio`.
//!
//! The programs use the real tokio and the real `std`. seedbed replaces what lies below them, so
//! sockets, files, clocks, threads and random bytes all belong to the simulator and its seed.
//!
//! A test is an async function with the attribute [`test`](macro@crate::test). It gets a [`Sim`],
//! with which it starts servers and clients, and crashes or partitions them. [`Fault`] has all
//! other faults, and [`RandomFaults`] lets the seed choose among them. Besides ordinary assertions,
//! a test can use [`always!`] and [`sometimes!`], and can check a [`History`] of operations for
//! linearizability.
//!
//! # Limits
//!
//! - The tests need Linux with glibc. We test them on x86-64, and on emulated aarch64.
//! - Each boot has fresh statics, so a value that hosts share must not point to a static.
//! - Threads switch at system calls, locks, channels and atomics. A wrong memory ordering, or a
//!   race between plain accesses, goes unnoticed.
//! - A call that is not simulated ends the run as *unknown*.
//!
//! Start with `docs/guides/tokio.md`. `docs/reference/simulation-tests.md` has the details.

#[doc(inline)]
pub use seedbed_tokio::{
    Client, CrashLoss, CrashMoment, Error, Fault, History, HostChange, Hosts, InjectedFault,
    Invocation, RandomFaults, Result, Sim, always, sometimes,
};

#[doc(no_inline)]
pub use crate::RandomKind;
#[cfg(feature = "proptest")]
pub use crate::inputs::draw;
