//! The built-in protocols, and the services that they share.
//!
//! Each family is a package of its own: [`raft`] with [`kv`], [`gossip`], files and jobs ([`gfs`],
//! [`mapreduce`], [`directory`]), and [`baselines`].

pub use seedbed_baselines as baselines;
pub use seedbed_crdt as crdt;
pub use seedbed_gossip as gossip;
pub use seedbed_membership as membership;
pub use seedbed_raft::{kv, raft};
pub use seedbed_services as services;
pub use seedbed_services::*;
pub use seedbed_storage::{directory, gfs, mapreduce};

/// Every protocol of seedbed, for the registry.
#[must_use]
pub fn standard() -> Vec<&'static dyn AnyProtocol> {
    let families = [
        seedbed_raft::protocols(),
        seedbed_gossip::protocols(),
        seedbed_membership::protocols(),
        seedbed_crdt::protocols(),
        seedbed_storage::protocols(),
        seedbed_baselines::protocols(),
    ];
    families.concat()
}
