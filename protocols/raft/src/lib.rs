//! Raft, and a key/value store on it.

pub mod kv;
pub mod raft;

use seedbed_common::{AnyProtocol, entry};

/// The protocols of this package, for the registry.
#[must_use]
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<raft::Raft>(), entry::<kv::Kv>()]
}
