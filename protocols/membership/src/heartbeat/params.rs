//! The options of the protocol.

use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use seedbed_services::options::options;
use seedbed_services::units::Nanos;

options! {
    /// How members hear of each other, and when they give each other up.
    pub struct Params {
        /// How often a member's heart beats, and it tells another one whose hearts it has heard of.
        #[range("1ns..1h", usual = "50ms..10s")]
        pub period: Nanos = Nanos::from_secs(1),
        /// When silence is death.
        #[range("1ns..1000h", usual = "1s..5min", in = "after")]
        #[range("1..16", usual = "3..16", in = "phi")]
        pub detector: Detector = Detector::Phi(Phi(8)),
        /// How long the dead are remembered. Twice as long as it takes to notice a death, or
        /// longer: who has not noticed yet would bring them back.
        #[range("1ns..1000h", usual = "5s..24h")]
        pub forget_after: Nanos = Nanos::from_secs(60),
        /// How often a member tries one of the hosts that it was configured with and that do not
        /// take part. Without it two halves of a group that were cut apart never find each other
        /// again.
        #[range("1ns..1000h", usual = "1s..10min")]
        pub reconnect: Option<Nanos> = Some(Nanos::from_secs(5)),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// When silence is death.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Detector {
    /// After so long.
    After(Nanos),
    /// When it is longer than a heart that beats as before would be silent, but for a chance of one
    /// in ten to the power of this: from 1 to 16 (Hayashibara et al. 2004; phi). 8 is usual. That
    /// holds if the times between beats are distributed normally. What comes by gossip is late more
    /// often: in a group of hundreds healthy members are given up now and then.
    Phi(Phi),
}

/// A threshold of the phi-accrual detector.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phi(pub(super) u32);
