//! Systems that spread their data over many Raft [groups](crate::multi_raft).
//!
//! | | an operation spans | isolation |
//! |---|---|---|
//! | [`sharded`] | one group; keys move between groups | linearizable |
//! | [`spanner`] | any groups, with two-phase commit | strictly serializable |
//! | [`outbox`] | any groups, with reservations and messages | no lost updates |

mod generated;
pub mod outbox;
pub mod sharded;
pub mod spanner;
mod transaction;

use seedbed_common::{AnyProtocol, Exemption, entry};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<sharded::ShardedKv>(), entry::<spanner::Spanner>(), entry::<outbox::Outbox>()]
}

/// The parts of Raft that no protocol of this family reaches.
fn raft_exemptions() -> Vec<Exemption> {
    let read_index = ["raft/read-index", "raft/read-index-reply"];
    vec![
        Exemption::unused_part(&["members-changed"], "each group keeps its hosts"),
        Exemption::unused_part(&read_index, "no follower asks Raft for a read index"),
        Exemption::needs_untolerated_fault(&["disk-damage-noticed"], "only bit rot damages a file"),
    ]
}
