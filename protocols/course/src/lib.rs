//! The protocols of the course, beyond Raft, the key/value store, gossip and MapReduce.
//!
//! Each module is a *family*: protocols that share their code, such as Dynamo and Cassandra. It
//! begins with an essay that explains them, and its function `protocols` lists them for a registry.

pub mod baselines;
pub mod bigtable;
pub mod chubby;
pub mod commit;
pub mod crdt;
pub mod dynamo;
pub mod fallacies;
pub mod flp;
pub mod gfs;
pub mod hat;
pub mod kafka;
pub mod mapreduce_gfs;
pub mod membership;
pub mod memcache;
pub mod multi_paxos;
pub mod multi_raft;
pub mod optimistic;
pub mod paxos;
pub mod plumtree;
pub mod sharding;

use seedbed_common::AnyProtocol;

/// Protocols that share their code.
#[derive(Debug)]
pub struct Family {
    /// The name of its module, such as `multi_paxos`.
    pub module: &'static str,
    /// Returns its protocols, for the registry.
    pub protocols: fn() -> Vec<&'static dyn AnyProtocol>,
}

macro_rules! families {
    ($($module:ident,)*) => {
        /// All families of the course.
        pub const FAMILIES: &[Family] =
            &[$(Family { module: stringify!($module), protocols: $module::protocols }),*];
    };
}

families! {
    baselines,
    bigtable,
    chubby,
    commit,
    crdt,
    dynamo,
    fallacies,
    flp,
    gfs,
    hat,
    kafka,
    mapreduce_gfs,
    membership,
    memcache,
    multi_paxos,
    optimistic,
    paxos,
    plumtree,
    sharding,
}

/// All built-in protocols: the four of the main job, and those of the course.
#[must_use]
pub fn all_protocols() -> Vec<&'static dyn AnyProtocol> {
    let core = [
        seedbed_gossip::protocols(),
        seedbed_kv::protocols(),
        seedbed_mapreduce::directory::protocols(),
        seedbed_mapreduce::protocols(),
        seedbed_raft::protocols(),
    ];
    let course = FAMILIES.iter().flat_map(|family| (family.protocols)());
    core.into_iter().flatten().chain(course).collect()
}
