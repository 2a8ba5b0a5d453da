//! Answers a supervisor's queries from the simulated sockets and files of its host.

mod disk;
mod network;
mod outage;
mod shared_volume;
mod shared_volumes;

pub(super) use disk::DiskDevice;
pub(super) use network::NetworkDevice;
pub use shared_volumes::SharedVolumes;
pub(super) use shared_volumes::VolumeUser;
