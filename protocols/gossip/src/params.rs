//! The options of the protocol.

use std::num::NonZeroU32;

use seedbed_common::options;
use seedbed_common::units::Nanos;
use serde::{Deserialize, Serialize};

use super::bugs::Bug;

options! {
    /// How values spread.
    pub struct GossipParams {
        /// The interval at which a host contacts another one, also called a round or period.
        #[range("1ns..1000h", usual = "10ms..10s")]
        pub cycle: Nanos = Nanos::from_millis(100),
        /// The number of different peers that a host contacts about rumors in each cycle.
        #[range("1..1000", usual = "1..10")]
        pub fanout: NonZeroU32 = NonZeroU32::MIN,
        /// Whether all hosts start their cycles at the same wall-clock times, as in the paper.
        pub synchronous: bool = false,
        /// Whether a host immediately broadcasts each update from a client.
        pub direct_mail: bool = false,
        /// Rumor mongering: hosts forward new values to random peers. `null` disables it.
        #[nested(Rumors::schema)]
        pub rumors: Option<Rumors> = Some(Rumors::default()),
        /// Anti-entropy: hosts periodically compare their full states. `null` disables it.
        #[nested(AntiEntropy::schema)]
        pub anti_entropy: Option<AntiEntropy> = Some(AntiEntropy::default()),
        /// Makes hosts prefer nearby peers (section 3). A peer at distance d on the ring of hosts
        /// is chosen with weight `1/d^nearness`. By default, all peers are equally likely.
        #[range("1..8", usual = "1..3")]
        pub nearness: Option<NonZeroU32> = None,
        /// How long hosts keep the death certificates of withdrawn values.
        #[nested(Withdrawals::schema)]
        pub withdrawals: Withdrawals = Withdrawals::default(),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

options! {
    /// How long hosts keep the death certificates of withdrawn values (section 2).
    #[derive(Copy)]
    pub struct Withdrawals {
        /// How long every host keeps a certificate. Should exceed the time to reach all hosts.
        #[range("0s..1000h", usual = "1s..24h")]
        pub keep_for: Nanos = Nanos::from_secs(30),
        /// How much longer a few hosts (the keepers) retain a certificate. Should exceed the
        /// longest outage of a host.
        #[range("0s..1000h", usual = "0s..720h")]
        pub dormant_for: Nanos = Nanos::from_secs(600),
        /// The number of hosts that keep a dormant certificate.
        #[range("0..1000", usual = "0..16")]
        pub keepers: u32 = 4,
    }
}

options! {
    /// How rumors are passed on (section 1.4).
    #[derive(Copy)]
    pub struct Rumors {
        /// The direction in which rumors are sent: `push`, `pull` or `push-pull`.
        pub exchange: Exchange = Exchange::Push,
        /// Whether a contact counts toward `k` only if the peer already knew the rumor.
        pub feedback: bool = true,
        /// The rule that decides when a host stops spreading a rumor: `counter`, `coin` or
        /// `copies`.
        pub lost_by: StopRule = StopRule::Counter,
        /// With `counter`, a host stops spreading a rumor after `k` contacts. With `coin`, it stops
        /// with probability 1/k after each contact. With `copies`, it stops when it has sent
        /// `k * ceil(log10(n + 1))` copies among n hosts, whatever the feedback.
        #[range("1..1000", usual = "1..10")]
        pub k: NonZeroU32 = NonZeroU32::new(2).expect("2 is not 0"),
        /// The maximum number of contacts that a host accepts per cycle. Unlimited by default.
        #[range("1..1000000", usual = "1..10")]
        pub connections: Option<NonZeroU32> = None,
        /// How many other peers a host tries per cycle after a refused contact.
        #[range("0..1000", usual = "0..100")]
        pub hunt: u32 = 0,
    }
}

/// The direction in which data flows during a contact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Exchange {
    /// The initiator sends.
    Push,
    /// The initiator receives.
    Pull,
    /// Both hosts send.
    PushPull,
}

impl Exchange {
    /// Whether the initiator sends data.
    pub fn pushes(self) -> bool {
        self != Exchange::Pull
    }

    /// Whether the initiator requests data.
    pub fn pulls(self) -> bool {
        self != Exchange::Push
    }
}

/// When a host stops spreading a rumor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StopRule {
    /// After k contacts in a row.
    Counter,
    /// With probability 1/k after each contact.
    Coin,
    /// After a number of copies that grows with the cluster, like `retransmitLimit` in memberlist.
    Copies,
}

options! {
    /// How hosts compare their full states (section 1.3).
    #[derive(Copy)]
    pub struct AntiEntropy {
        /// How often a host starts a comparison.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub every: Nanos = Nanos::from_secs(1),
        /// The direction in which the state is sent: `push`, `pull` or `push-pull`.
        pub exchange: Exchange = Exchange::PushPull,
        /// Whether hosts compare checksums first. If the checksums differ, both hosts send their
        /// full state, regardless of `exchange`.
        pub checksum: bool = true,
        /// If set, hosts exchange updates up to this age before they compare checksums. This
        /// usually avoids a full transfer. Should exceed the time for an update to reach all hosts.
        #[range("1ns..1000h", usual = "100ms..10min")]
        pub recent: Option<Nanos> = None,
    }
}
