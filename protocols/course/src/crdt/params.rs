//! The options of all replicated data types.

use seedbed_common::options;
use seedbed_common::units::Nanos;
use serde::{Deserialize, Serialize};

use crate::crdt::Bug;

options! {
    /// How replicas exchange updates.
    pub struct Params {
        /// How often a host contacts a random peer.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub every: Nanos = Nanos::from_millis(200),
        /// Whether hosts send full `states` or `deltas`.
        pub exchange: Exchange = Exchange::Deltas,
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// The data that hosts send to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Exchange {
    /// The full state.
    States,
    /// The deltas that the peer has not acknowledged yet.
    Deltas,
}
