//! Gossip protocols: epidemic broadcast and Plumtree.

pub mod epidemic;
pub mod plumtree;
mod properties;

pub use epidemic::Epidemic;
pub use plumtree::Plumtree;

use seedbed_common::{AnyProtocol, entry};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Epidemic>(), entry::<Plumtree>()]
}
