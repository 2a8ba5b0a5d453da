//! The options of the protocol.

use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use seedbed_services::options::options;
use seedbed_services::units::Nanos;

options! {
    /// How values spread.
    pub struct Params {
        /// How often a host contacts another one.
        #[range("1ns..1000h", usual = "10ms..10s")]
        pub cycle: Nanos = Nanos::from_millis(100),
        /// Whether all hosts begin their cycles at the same moments of their clocks, as in the
        /// paper.
        pub synchronous: bool = false,
        /// Whether a host sends what a client tells it to all others at once.
        pub direct_mail: bool = false,
        /// Rumor mongering; without it nothing is passed on while it is hot.
        #[nested(Rumors::schema)]
        pub rumors: Option<Rumors> = Some(Rumors::default()),
        /// Anti-entropy; without it hosts never compare their states.
        #[nested(AntiEntropy::schema)]
        pub anti_entropy: Option<AntiEntropy> = Some(AntiEntropy::default()),
        /// By which power of the distance hosts contact each other less often (section 3). Each any
        /// other one if absent. Hosts stand in a ring, in the order of their numbers.
        #[range("1..8", usual = "1..3")]
        pub nearness: Option<NonZeroU32> = None,
        /// How long hosts remember what was withdrawn.
        #[nested(Withdrawals::schema)]
        pub withdrawals: Withdrawals = Withdrawals::default(),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

options! {
    /// How long hosts remember what was withdrawn (section 2).
    #[derive(Copy)]
    pub struct Withdrawals {
        /// How long all do. Longer than it takes until all have heard.
        #[range("0s..1000h", usual = "1s..24h")]
        pub keep_for: Nanos = Nanos::from_secs(30),
        /// How much longer a few do. Longer than anybody is away.
        #[range("0s..1000h", usual = "0s..720h")]
        pub dormant_for: Nanos = Nanos::from_secs(600),
        /// How many that are.
        #[range("0..1000", usual = "0..16")]
        pub keepers: u32 = 4,
    }
}

options! {
    /// How rumors are passed on (section 1.4).
    #[derive(Copy)]
    pub struct Rumors {
        /// Who tells whom.
        pub exchange: Exchange = Exchange::Push,
        /// Whether only contacts that were in vain cost interest; else all do.
        pub feedback: bool = true,
        /// How interest is lost.
        pub lost_by: Loss = Loss::Counter,
        /// After how many contacts, or with which chance: 1/k.
        #[range("1..1000", usual = "1..10")]
        pub k: NonZeroU32 = NonZeroU32::new(2).expect("2 is not 0"),
        /// How many contacts a host accepts in a cycle; any number if absent.
        #[range("1..1000000", usual = "1..10")]
        pub connections: Option<NonZeroU32> = None,
        /// How many others a host tries in a cycle when one does not accept.
        #[range("0..1000", usual = "0..100")]
        pub hunt: u32 = 0,
    }
}

/// Who tells whom when two hosts are in contact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Exchange {
    /// Who begins.
    Push,
    /// Who is asked.
    Pull,
    /// Both.
    PushPull,
}

impl Exchange {
    /// Whether who begins tells something.
    pub fn pushes(self) -> bool {
        self != Exchange::Pull
    }

    /// Whether who begins asks for something.
    pub fn pulls(self) -> bool {
        self != Exchange::Push
    }
}

/// How a host loses interest in a rumor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Loss {
    /// After k contacts in a row.
    Counter,
    /// With chance 1/k after each.
    Coin,
}

options! {
    /// How hosts compare all that they know (section 1.3).
    #[derive(Copy)]
    pub struct AntiEntropy {
        /// How often a host compares.
        #[range("1ns..1000h", usual = "10ms..1min")]
        pub every: Nanos = Nanos::from_secs(1),
        /// Who tells whom everything.
        pub exchange: Exchange = Exchange::PushPull,
        /// Whether hosts first compare a checksum. They say nothing more if it is the same, and
        /// else tell each other everything, whatever `exchange` says.
        pub checksum: bool = true,
        /// Whether they first tell each other what they have learned lately, for so long, and
        /// compare the checksum after that: mostly nothing more is needed. Longer than it takes
        /// until all have heard of something.
        #[range("1ns..1000h", usual = "100ms..10min")]
        pub recent: Option<Nanos> = None,
    }
}
