//! Gossip: epidemic broadcast by direct mail, rumors and anti-entropy.

pub mod epidemic;
pub mod properties;

pub use epidemic::Epidemic;

use seedbed_common::{AnyProtocol, entry};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Epidemic>()]
}
