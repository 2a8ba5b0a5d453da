//! Runs unmodified tokio programs on seedbed's simulated hosts.
//!
//! Users reach this package through the module `seedbed::tokio`, which has the documentation. The
//! other items here serve seedbed's own adapters, and may change in any version: a [`Program`] runs
//! on the hosts of a scenario file, like any other protocol, once [`hosted!`] has made it a node.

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

pub use seedbed_format::{CrashLoss, CrashMoment};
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
pub use crate::testing::sim::{HostChange, Hosts, Sim};
