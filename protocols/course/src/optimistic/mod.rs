//! Replicas that exchange logs of operations (Saito and Shapiro, "Optimistic Replication", 2005).
//!
//! - [`memory`] climbs the ladder of consistency models. Only the order of delivery changes.
//! - [`shop`] sells on both sides of a partition, and apologizes afterwards.
//!
//! Each host appends its own operations to a log, and broadcasts them. To repair losses, it
//! periodically sends its version vector to a random peer, which returns a batch of the missing
//! operations.

mod log;
pub mod memory;
pub mod shop;

use seedbed_common::{AnyProtocol, entry};

/// The protocols of this module, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<memory::SharedMemory>(), entry::<shop::Shop>()]
}
