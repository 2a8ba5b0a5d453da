//! The options of the protocol.

use seedbed_common::options;
use seedbed_common::parts::detector::{Detector, Phi};
use seedbed_common::units::Nanos;

use super::bugs::Bug;

options! {
    /// Heartbeat intervals and failure detection.
    pub struct HeartbeatParams {
        /// How often a member increments its counter and gossips to a random peer.
        #[range("1ns..1h", usual = "50ms..10s")]
        pub period: Nanos = Nanos::from_secs(1),
        /// The rule for declaring a silent member dead: a fixed timeout (`after`), or a phi-accrual
        /// threshold (`phi`). `exponential-phi` is Cassandra's more patient variant.
        #[range("1ns..1000h", usual = "1s..5min", in = "after")]
        #[range("1..16", usual = "3..16", in = "phi")]
        #[range("1..16", usual = "3..16", in = "exponential-phi")]
        pub detector: Detector = Detector::Phi(Phi(8)),
        /// How long dead members are remembered. Use at least twice the detection time, or stale
        /// gossip can bring them back.
        #[range("1ns..1000h", usual = "5s..24h")]
        pub forget_after: Nanos = Nanos::from_secs(60),
        /// How often a member contacts a configured host that is not a live member. Members also
        /// join this way, so with `null` they never find each other.
        #[range("1ns..1000h", usual = "1s..10min")]
        pub reconnect: Option<Nanos> = Some(Nanos::from_secs(5)),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}
