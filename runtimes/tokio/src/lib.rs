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
//! | inject any other fault, or let the seed choose | [`Fault`], [`RandomFaults`] |
//! | set the seeds, the latency or the runtime | [`TestOptions`] |
//! | assert on any host, or over all seeds | [`always!`], [`sometimes!`] |
//! | check operations for linearizability | [`History`], [`models`] |
//!
//! # With scenario files
//!
//! A scenario can also describe the hosts and faults. The program then names a function per role.
//!
//! ```
//! use seedbed::prelude::*;
//! use seedbed_tokio::{Host, Result, programs};
//! use tokio::io::{AsyncReadExt, AsyncWriteExt};
//! use tokio::net::{TcpListener, TcpStream};
//!
//! programs!(Greeting { server => serve, client => call });
//!
//! async fn serve(_: Host<Greeting>) -> Result {
//!     let listener = TcpListener::bind("0.0.0.0:80").await?;
//!     loop {
//!         listener.accept().await?.0.write_u8(42).await?;
//!     }
//! }
//!
//! async fn call(_: Host<Greeting>) -> Result {
//!     tokio::time::sleep(Duration::from_secs(1)).await;
//!     assert_eq!(TcpStream::connect("server:80").await?.read_u8().await?, 42);
//!     Ok(())
//! }
//!
//! # if cfg!(target_os = "linux") {
//! sweep::<Greeting>(json!({
//!     "nodes": { "server": 1, "client": 1 },
//!     "faults": [{ "partition": { "at": "500ms", "for": "2s", "isolate": "n1" } }],
//!     "end": { "when": "clients-done", "at_most": "30s" }
//! }))
//! .assert_passes();
//! # }
//! ```
//!
//! | to | see |
//! |---|---|
//! | test a server with clients that assert | [`programs!`] |
//! | get workloads, history checks and invariants | [`Program`], [`hosted!`], [`Host`] |
//! | show your own wire format on pages | [`Decoder`] |
//!
//! # Limits
//!
//! - The crate needs Linux with glibc. It is tested on x86-64, and only compiled for aarch64.
//! - Each boot has fresh statics, so a value that hosts share must not point to a static.
//! - Threads switch only at system calls, so races between plain memory accesses go unnoticed.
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
pub use seedbed_describe::Decoder;
pub use seedbed_format::{CrashLoss, CrashMoment, RandomKind};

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
