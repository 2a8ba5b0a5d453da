//! The options of the protocol.

use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use seedbed_services::options::options;
use seedbed_services::units::Nanos;

options! {
    /// Who is whose neighbour, and what neighbours tell each other.
    pub struct Params {
        /// Who is whose neighbour.
        #[range("1..1000000", usual = "2..100", in = "tree")]
        #[nested(HyParView::schema, in = "hyparview")]
        pub overlay: Overlay = Overlay::Hyparview(HyParView::default()),
        /// What a host does with a value that it has just learned.
        pub spread: Spread = Spread::Plumtree,
        /// How long a host gathers values before it passes them on: fewer messages, and later ones.
        /// Not at all if absent.
        #[range("1ns..1000h", usual = "1ms..1s")]
        pub gather: Option<Nanos> = None,
        /// How long a host that has heard of a value waits for it until it asks. Longer than a
        /// message takes through the tree, or the tree is mended where it is whole.
        #[range("1ns..1000h", usual = "10ms..10s")]
        pub graft_after: Nanos = Nanos::from_millis(500),
        /// How often a host compares what it knows with a neighbour, for what got lost on the way.
        /// Without it whatever the network loses may be lost.
        #[range("1ns..1000h", usual = "100ms..1min")]
        pub repair: Option<Nanos> = Some(Nanos::from_secs(1)),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// Who is whose neighbour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Overlay {
    /// Everybody is everybody's.
    Total,
    /// Hosts stand in a row, in the order of their numbers.
    Line,
    /// Hosts stand in rows of equal length, as near to a square as can be.
    Grid,
    /// A tree in which each host has so many below it; one level deep if it is as many as there are
    /// hosts.
    Tree(NonZeroU32),
    /// A few random ones, kept up by the hosts themselves.
    Hyparview(HyParView),
}

/// What a host does with a value that it has just learned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Spread {
    /// Sends it along the branches of a tree, and only a word of it elsewhere.
    Plumtree,
    /// Sends it to all neighbours but the one that it is from.
    Flood,
}

options! {
    /// The sizes of a host's views, and how it keeps them up (HyParView, section 4). The defaults
    /// are those of the paper.
    #[derive(Copy)]
    pub struct HyParView {
        /// How many neighbours a host has at most.
        #[range("1..1000", usual = "3..20")]
        pub active: NonZeroU32 = NonZeroU32::new(5).expect("5 is not 0"),
        /// How many others it knows, to replace them.
        #[range("0..10000", usual = "5..200")]
        pub passive: u32 = 30,
        /// How far a newcomer's name walks until somebody takes it for a neighbour (ARWL).
        #[range("0..1000", usual = "2..10")]
        pub active_walk: u32 = 6,
        /// After how many of these steps it is put among the passive ones (PRWL).
        #[range("0..1000", usual = "1..10")]
        pub passive_walk: u32 = 3,
        /// How often a host exchanges names with another one.
        #[range("1ns..1000h", usual = "100ms..1min")]
        pub shuffle: Nanos = Nanos::from_secs(1),
        /// How many of its neighbours it names then.
        #[range("0..1000", usual = "1..10")]
        pub shuffle_active: u32 = 3,
        /// How many of the others it names then.
        #[range("0..1000", usual = "1..10")]
        pub shuffle_passive: u32 = 4,
        /// How often a host tells its neighbours that it is there; one that is silent for three
        /// times as long is replaced. Needed where hosts talk by datagrams. On ordered streams
        /// (`"transport": "stream"`) a broken one tells as much.
        #[range("1ns..1000h", usual = "100ms..1min")]
        pub keepalive: Option<Nanos> = Some(Nanos::from_secs(1)),
        /// How long after another hosts join in the beginning, in the order of their numbers, as in
        /// the paper's experiments. All within a period of `shuffle` if absent.
        #[range("0s..1h", usual = "0s..10s")]
        pub join_every: Option<Nanos> = None,
        /// How often a host makes a configured host its neighbour, even if it must drop another.
        /// Without it, the sides of a partition never merge. With it, the tree keeps changing.
        #[range("1ns..1000h", usual = "1s..10min")]
        pub reconnect: Option<Nanos> = Some(Nanos::from_secs(10)),
    }
}
