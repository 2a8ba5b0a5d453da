//! The built-in protocols. Each family is a package of its own, and this is the only list of them.

use seedbed_interface::AnyProtocol;

/// Re-exports each family as a module, and collects the results of its function `protocols`.
macro_rules! families {
    ($($package:ident as $family:ident,)*) => {
        $(pub use $package as $family;)*

        /// The name of each family's crate, such as `seedbed_raft`.
        pub const FAMILIES: &[&str] = &[$(stringify!($package)),*];

        /// The protocols of all families, for the registry.
        #[must_use]
        pub fn standard() -> Vec<&'static dyn AnyProtocol> {
            [$($family::protocols()),*].concat()
        }
    };
}

families! {
    seedbed_baselines as baselines,
    seedbed_bigtable as bigtable,
    seedbed_chubby as chubby,
    seedbed_commit as commit,
    seedbed_crdt as crdt,
    seedbed_directory as directory,
    seedbed_dynamo as dynamo,
    seedbed_fallacies as fallacies,
    seedbed_flp as flp,
    seedbed_gfs as gfs,
    seedbed_gossip as gossip,
    seedbed_hat as hat,
    seedbed_kafka as kafka,
    seedbed_kv as kv,
    seedbed_mapreduce as mapreduce,
    seedbed_mapreduce_gfs as mapreduce_gfs,
    seedbed_membership as membership,
    seedbed_memcache as memcache,
    seedbed_multi_paxos as multi_paxos,
    seedbed_optimistic as optimistic,
    seedbed_paxos as paxos,
    seedbed_raft as raft,
    seedbed_sharding as sharding,
}
