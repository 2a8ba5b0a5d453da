//! The hosts of a cluster, and the cache server of each key.

use seedbed_common::parts::journal;
use seedbed_sim::NodeId;
use seedbed_sim::rng::mix;

use crate::memcache::node::MemcacheCtx;

pub(crate) const WEB: &str = "web";
pub(crate) const MEMCACHED: &str = "memcached";
pub(crate) const GUTTER: &str = "gutter";
pub(crate) const DATABASE: &str = "database";

/// The hosts of one zone: a *frontend cluster* (section 4).
#[derive(Clone, Debug, Default)]
pub(crate) struct Cluster {
    pub webs: Vec<NodeId>,
    pub caches: Vec<NodeId>,
    pub gutters: Vec<NodeId>,
    /// The database of its region: the one in its own zone, or else the master.
    pub database: Option<NodeId>,
}

impl Cluster {
    /// The cluster to which `member` belongs. `master` is the master database.
    pub fn of(ctx: &MemcacheCtx<'_>, member: NodeId, master: Option<NodeId>) -> Cluster {
        let zone = ctx.zone_of(member);
        let with_role = |role| -> Vec<NodeId> {
            let hosts = ctx.members().iter().copied();
            hosts.filter(|host| ctx.role_of(*host) == role && ctx.zone_of(*host) == zone).collect()
        };
        Cluster {
            webs: with_role(WEB),
            caches: with_role(MEMCACHED),
            gutters: with_role(GUTTER),
            database: with_role(DATABASE).first().copied().or(master),
        }
    }

    /// Whether `host` is the key's regular cache server. Only that server gets the key's deletes.
    pub fn is_server_of(&self, host: NodeId, key: &str) -> bool {
        server_of(key, &self.caches) == Some(host)
    }
}

/// Chooses the server of a key by rendezvous hashing. If one server is left out, only its keys
/// move, and they spread over the other servers.
pub(crate) fn server_of<'a>(
    key: &str,
    servers: impl IntoIterator<Item = &'a NodeId>,
) -> Option<NodeId> {
    let hash = journal::checksum_of(key.as_bytes(), 0);
    servers.into_iter().copied().max_by_key(|host| mix(hash, host.number().into()))
}
