//! Group membership and failure detection: SWIM and gossiped heartbeats.

pub mod heartbeat;
mod requests;
pub mod swim;

pub use heartbeat::Heartbeat;
pub use swim::Swim;

use seedbed_common::{AnyProtocol, entry};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<Swim>(), entry::<Heartbeat>()]
}
