//! The options of all replicated data types.

use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use seedbed_services::options::options;
use seedbed_services::units::Nanos;

options! {
    /// How replicas hear of each other's changes.
    pub struct Params {
        /// How often a host talks to another one, drawn at random.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub every: Nanos = Nanos::from_millis(200),
        /// What it tells.
        pub exchange: Exchange = Exchange::Deltas,
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// What hosts tell each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Exchange {
    /// All that they have.
    States,
    /// What the other one has not acknowledged yet.
    Deltas,
}
