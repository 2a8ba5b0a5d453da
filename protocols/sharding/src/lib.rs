//! Systems that spread their data over many Raft [groups](seedbed_raft::multi).
//!
//! | | an operation spans | isolation |
//! |---|---|---|
//! | [`sharded`] | one group; keys move between groups | linearizable |
//! | [`spanner`] | any groups, with two-phase commit | strictly serializable |
//! | [`outbox`] | any groups, with reservations and messages | no lost updates |

pub mod outbox;
pub mod sharded;
pub mod spanner;
mod transaction;

use seedbed_common::{AnyProtocol, entry};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<sharded::ShardedKv>(), entry::<spanner::Spanner>(), entry::<outbox::Outbox>()]
}
