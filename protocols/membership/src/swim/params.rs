//! The options of the protocol.

use std::num::NonZeroU32;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use seedbed_services::logarithm::{self, ONE};
use seedbed_services::options::options;
use seedbed_services::units::Nanos;

const THREE: NonZeroU32 = NonZeroU32::new(3).expect("3 is not 0");

options! {
    /// How members watch each other, and how they pass on what they notice.
    pub struct Params {
        /// How often a member probes another one: the protocol period of the paper. Everything else
        /// that is counted in periods grows with it.
        #[range("1ns..1h", usual = "50ms..10s")]
        pub period: Nanos = Nanos::from_secs(1),
        /// How long a member waits for the answer to a ping until it asks others to try. Well above
        /// a round trip, and well below `period`, so that others have time to help.
        #[range("0s..1h", usual = "10ms..5s")]
        pub ping_timeout: Nanos = Nanos::from_millis(200),
        /// How many others are asked to try (k in the paper). 0 makes every lost packet an
        /// accusation.
        #[range("0..1000", usual = "0..10")]
        pub helpers: u32 = 3,
        /// Whether members are probed in turn, each once before any comes again (section 4.3): then
        /// no failure goes unnoticed for longer than 2n - 1 periods. Else each probe is of a random
        /// one.
        pub round_robin: bool = true,
        /// Whether all members begin their periods when they boot, as the paper's analysis assumes.
        /// Else each has its own rhythm.
        pub synchronous: bool = false,
        /// How long a member that did not answer may object before it is declared dead (section
        /// 4.2). Without it, one failed probe is death.
        #[range("1..100", usual = "1..10", in = "ln")]
        #[range("1..100", usual = "1..10", in = "log10")]
        pub suspicion: Option<Patience> = Some(Patience::Ln(THREE)),
        /// How many pieces of news a message carries at most (section 4.1).
        #[range("0..1000000", usual = "1..100")]
        pub piggyback: u32 = 6,
        /// How often a member tells each piece of news: this factor times the logarithm of the
        /// number of members (lambda in the paper). With 1 some news dies out before all have heard
        /// it.
        #[range("1..1000", usual = "1..10")]
        pub retransmit: NonZeroU32 = THREE,
        /// Whether news also travels by itself, and not only on probes. Faster, and more messages
        /// while there is news.
        #[nested(Gossip::schema)]
        pub gossip: Option<Gossip> = None,
        /// How often a member compares its whole roll with that of another one, for what got lost.
        #[range("1ns..1000h", usual = "1s..10min")]
        pub compare: Option<Nanos> = Some(Nanos::from_secs(30)),
        /// How often a member contacts a configured host that is not a live member. `null` is
        /// unsafe: after a long partition each side considers the other dead, and the sides never
        /// merge (uber/ringpop-go#135). The scenario `swim/no-reconnect` shows this.
        #[range("1ns..1000h", usual = "1s..10min")]
        pub reconnect: Option<Nanos> = Some(Nanos::from_secs(5)),
        /// How long members remember who is gone. Much longer than anybody is out of the world and
        /// comes back with old news.
        #[range("1ns..1000h", usual = "5s..24h")]
        pub forget_after: Nanos = Nanos::from_secs(300),
        /// Whether the hosts that boot first begin with a list of all. Else each knows whom it may
        /// ask, and joins. Hosts that boot again or later always join.
        pub know_all: bool = true,
        /// What makes members doubt themselves before they doubt others.
        #[nested(Lifeguard::schema)]
        pub lifeguard: Lifeguard = Lifeguard::default(),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// How long somebody may take to object, in periods.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Patience {
    /// A multiple of ln(n + 1), rounded up: the paper's experiments use 3.
    Ln(NonZeroU32),
    /// A multiple of the decimal logarithm of n (at least 1): alpha in Lifeguard, which uses 5.
    Log10(NonZeroU32),
}

impl Patience {
    /// How long that is in a group of this size.
    pub(super) fn time(self, period: Duration, members: usize) -> Duration {
        let periods = match self {
            Patience::Ln(times) => {
                u64::from(times.get()).saturating_mul(logarithm::rounds(members)) << 32
            }
            Patience::Log10(times) => {
                u64::from(times.get()).saturating_mul(logarithm::log10(members as u64).max(ONE))
            }
        };
        Duration::from_nanos(logarithm::scaled(period.as_nanos() as u64, periods))
    }
}

options! {
    /// How news travels by itself.
    #[derive(Copy)]
    pub struct Gossip {
        /// How often a member that has news tells it.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub every: Nanos = Nanos::from_millis(200),
        /// To how many others.
        #[range("1..1000", usual = "1..10")]
        pub fanout: NonZeroU32 = THREE,
    }
}

options! {
    /// The parts of Lifeguard (Dadgar et al. 2017), each of which can be had alone.
    #[derive(Copy)]
    pub struct Lifeguard {
        /// Local health aware probe: a member that has reason to doubt itself probes less often and
        /// waits longer for answers.
        pub probe: bool = false,
        /// Local health aware suspicion: a suspicion that few share lasts longer by up to this
        /// factor (beta; the paper has 6).
        #[range("1..100", usual = "1..10")]
        pub suspicion: Option<NonZeroU32> = None,
        /// Buddy system: a probe of a suspect carries the suspicion first.
        pub buddy: bool = false,
    }
}
