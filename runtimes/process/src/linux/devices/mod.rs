//! Answers a supervisor's queries from the simulated sockets and files of its host.

mod disk;
mod network;

pub(super) use disk::DiskDevice;
pub(super) use network::NetworkDevice;
