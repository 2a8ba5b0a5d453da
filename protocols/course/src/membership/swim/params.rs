//! The options of the protocol.

use std::num::NonZeroU32;
use std::time::Duration;

use seedbed_common::options;
use seedbed_common::parts::logarithm::{self, ONE};
use seedbed_common::units::Nanos;
use serde::{Deserialize, Serialize};

use super::bugs::Bug;

const THREE: NonZeroU32 = NonZeroU32::new(3).expect("3 is not 0");

options! {
    /// How members probe each other and spread updates.
    pub struct SwimParams {
        /// How often a member probes a peer: the paper's protocol period. The suspicion timeout
        /// scales with it.
        #[range("1ns..1h", usual = "50ms..10s")]
        pub period: Nanos = Nanos::from_secs(1),
        /// How long a member waits for an ack before it requests indirect probes. Should be well
        /// above the round-trip time and well below `period`.
        #[range("0s..1h", usual = "10ms..5s")]
        pub ping_timeout: Nanos = Nanos::from_millis(200),
        /// The number of members asked for an indirect probe (k in the paper). With 0, every lost
        /// ping or ack causes a suspicion.
        #[range("0..1000", usual = "0..10")]
        pub helpers: u32 = 3,
        /// Whether to probe members in round-robin order instead of at random (section 4.3). This
        /// limits the detection time to 2n - 1 periods.
        pub round_robin: bool = true,
        /// Whether periods start at boot, as the paper's analysis assumes. Otherwise they start at
        /// a random offset.
        pub synchronous: bool = false,
        /// How many periods a suspect has to refute the suspicion (section 4.2). The value is
        /// multiplied by the logarithm (`ln` or `log10`) of the group size. With `null`, one failed
        /// probe declares a member dead.
        #[range("1..100", usual = "1..10", in = "ln")]
        #[range("1..100", usual = "1..10", in = "log10")]
        pub suspicion: Option<SuspicionTimeout> = Some(SuspicionTimeout::Ln(THREE)),
        /// The maximum number of updates per message (section 4.1).
        #[range("0..1000000", usual = "1..100")]
        pub piggyback: u32 = 6,
        /// A member sends each update `retransmit * log n` times (lambda in the paper). With 1,
        /// some updates do not reach every member.
        #[range("1..1000", usual = "1..10")]
        pub retransmit: NonZeroU32 = THREE,
        /// If set, members also send updates in separate gossip messages. This is faster than
        /// piggybacking alone, but adds traffic.
        #[nested(Gossip::schema)]
        pub gossip: Option<Gossip> = None,
        /// How often a member compares its full list with a peer to recover lost updates.
        #[range("1ns..1000h", usual = "1s..10min")]
        pub compare: Option<Nanos> = Some(Nanos::from_secs(30)),
        /// How often a member contacts a configured host that is not a live member. `null` is
        /// unsafe: after a long partition each side considers the other dead, and the sides never
        /// merge (uber/ringpop-go#135). The scenario `swim/no-reconnect` shows this.
        #[range("1ns..1000h", usual = "1s..10min")]
        pub reconnect: Option<Nanos> = Some(Nanos::from_secs(5)),
        /// How long a member remembers peers that died or left. Should be much longer than any
        /// outage, because a peer may return with stale state.
        #[range("1ns..1000h", usual = "5s..24h")]
        pub forget_after: Nanos = Nanos::from_secs(300),
        /// Whether the initial hosts start with the full member list instead of joining. Hosts that
        /// restart or are added later always join.
        pub know_all: bool = true,
        /// The Lifeguard extensions, which reduce false positives caused by slow members.
        #[nested(Lifeguard::schema)]
        pub lifeguard: Lifeguard = Lifeguard::default(),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl SwimParams {
    /// The suspicion timeout in a group of this size. With Lifeguard, it is the minimum.
    pub(super) fn shortest_suspicion(&self, members: usize) -> Duration {
        match self.suspicion {
            Some(timeout) => timeout.for_group(self.period.duration(), members),
            None => Duration::ZERO,
        }
    }

    /// The longest suspicion timeout, as a multiple of the shortest (beta in Lifeguard).
    pub(super) fn suspicion_factor(&self) -> u32 {
        self.lifeguard.suspicion.map_or(1, NonZeroU32::get)
    }
}

/// The suspicion timeout in periods, as a function of the group size n.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SuspicionTimeout {
    /// A multiple of ln(n + 1), rounded up: the paper's experiments use 3.
    Ln(NonZeroU32),
    /// A multiple of max(1, log10 n). Lifeguard calls the factor alpha and uses 5.
    Log10(NonZeroU32),
}

impl SuspicionTimeout {
    fn for_group(self, period: Duration, members: usize) -> Duration {
        // The number of periods is in fixed point, with 32 bits after the point.
        let periods = match self {
            SuspicionTimeout::Ln(factor) => {
                u64::from(factor.get()).saturating_mul(logarithm::rounds(members)) << 32
            }
            SuspicionTimeout::Log10(factor) => {
                u64::from(factor.get()).saturating_mul(logarithm::log10(members as u64).max(ONE))
            }
        };
        let timeout = Duration::from_nanos(logarithm::scaled(period.as_nanos() as u64, periods));
        assert!(members == 0 || timeout >= period, "a suspect gets at least one period");
        timeout
    }
}

options! {
    /// Gossip messages that are separate from probes.
    #[derive(Copy)]
    pub struct Gossip {
        /// How often a member sends its pending updates.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub every: Nanos = Nanos::from_millis(200),
        /// The number of peers that receive the updates in each round.
        #[range("1..1000", usual = "1..10")]
        pub fanout: NonZeroU32 = THREE,
    }
}

options! {
    /// The parts of Lifeguard (Dadgar et al. 2017). Each can be enabled separately.
    #[derive(Copy)]
    pub struct Lifeguard {
        /// Local health aware probe: after failed probes, a member probes less often and waits
        /// longer for acks.
        pub probe: bool = false,
        /// Local health aware suspicion: a suspicion with few confirmations lasts longer by up to
        /// this factor (beta, 6 in the paper).
        #[range("1..100", usual = "1..10")]
        pub suspicion: Option<NonZeroU32> = None,
        /// The number of confirmations that reduces a suspicion to its shortest time (K in the
        /// paper). As in memberlist, a group that is too small for them expects none.
        #[range("1..100", usual = "1..5")]
        pub confirmations: NonZeroU32 = THREE,
        /// Buddy system: a ping to a suspect always carries the suspicion.
        pub buddy: bool = false,
    }
}
