//! Chooses the hosts, links and settings of a fault at the time when it fires.
//!
//! Nothing here changes the run. A [`Resolver`](resolver::Resolver) only looks at it, and returns
//! the holds that `effects/` then injects.

pub(crate) mod chosen;
mod disks;
pub(crate) mod hosts;
mod in_test;
mod network;
mod partitions;
mod random;
pub(crate) mod resolver;
pub(crate) mod settings;
pub(crate) mod sockets;
mod strikes;
