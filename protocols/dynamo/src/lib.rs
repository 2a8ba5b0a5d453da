//! Stores that replicate each key on a ring of hosts, without a leader.
//!
//! | | [`dynamo`] | [`cassandra`] |
//! |---|---|---|
//! | concurrent writes | are kept as siblings | the later timestamp wins, for each column |
//! | quorum sizes | are options of the store | come with each request |
//! | a replica is down | another host stands in, and counts | the coordinator keeps a hint |
//! | failure detection | timeouts of requests | phi accrual on gossip |
//! | conditional writes | none | Paxos for each row |
//!
//! Both build on [`replica`]: the ring, gossip, storage, handoff and repair. Each adds its own kind
//! of row, and the coordinator that executes client requests.

pub mod cassandra;
pub mod dynamo;
pub mod replica;

use seedbed_common::{AnyProtocol, entry};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<dynamo::Dynamo>(), entry::<cassandra::Cassandra>()]
}
