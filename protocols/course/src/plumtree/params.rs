//! The options of the protocol.

use std::num::NonZeroU32;

use seedbed_common::options;
use seedbed_common::units::Nanos;
use serde::{Deserialize, Serialize};

use super::bugs::Bug;

options! {
    /// The overlay, and how values spread over it.
    pub struct PlumtreeParams {
        /// The topology that determines each host's neighbours: `total` (a full mesh), `line`,
        /// `grid`, `{"tree": CHILDREN}` or `{"hyparview": OPTIONS}`.
        #[range("1..1000000", usual = "2..100", in = "tree")]
        #[nested(HyParView::schema, in = "hyparview")]
        pub overlay: Overlay = Overlay::Hyparview(HyParView::default()),
        /// How a host forwards a new value: `plumtree` (along the tree) or `flood`.
        pub spread: Spread = Spread::Plumtree,
        /// How long a host batches values before forwarding them. Batching saves messages but adds
        /// latency. Off by default.
        #[range("1ns..1000h", usual = "1ms..1s")]
        pub gather: Option<Nanos> = None,
        /// How long a host waits for an announced value before requesting it. Should exceed the
        /// latency of the tree, to avoid needless grafts.
        #[range("1ns..1000h", usual = "10ms..10s")]
        pub graft_after: Nanos = Nanos::from_millis(500),
        /// How often a host compares its values with a neighbour to recover from lost messages.
        /// `null` disables this.
        #[range("1ns..1000h", usual = "100ms..1min")]
        pub repair: Option<Nanos> = Some(Nanos::from_secs(1)),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

/// The topology that determines each host's neighbours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Overlay {
    /// A full mesh.
    Total,
    /// A line, ordered by host number.
    Line,
    /// A grid that is as close to square as possible.
    Grid,
    /// A tree with this number of children per host. A large enough number gives a star.
    Tree(NonZeroU32),
    /// A random overlay that the hosts maintain with HyParView.
    Hyparview(HyParView),
}

/// How a host forwards a new value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Spread {
    /// Sends the value along the tree and announces it on the other links.
    Plumtree,
    /// Sends the value to all neighbours except the sender.
    Flood,
}

options! {
    /// View sizes and maintenance (HyParView, section 4). The defaults follow the paper.
    #[derive(Copy)]
    pub struct HyParView {
        /// The size of the active view: the maximum number of neighbours.
        #[range("1..1000", usual = "3..20")]
        pub active: NonZeroU32 = NonZeroU32::new(5).expect("5 is not 0"),
        /// The size of the passive view, which holds replacements for failed neighbours.
        #[range("0..10000", usual = "2..200")]
        pub passive: u32 = 30,
        /// The number of hops that a join travels before a host adds the newcomer as a neighbour
        /// (ARWL).
        #[range("0..1000", usual = "2..10")]
        pub active_walk: u32 = 6,
        /// A host adds a newcomer to its passive view if the join message has this number of hops
        /// left (PRWL in the paper).
        #[range("0..1000", usual = "1..10")]
        pub passive_walk: u32 = 3,
        /// How often a host exchanges a sample of its views with another host.
        #[range("1ns..1000h", usual = "100ms..1min")]
        pub shuffle: Nanos = Nanos::from_secs(1),
        /// The number of hosts from the active view in each sample.
        #[range("0..1000", usual = "1..10")]
        pub shuffle_active: u32 = 3,
        /// The number of hosts from the passive view in each sample.
        #[range("0..1000", usual = "1..10")]
        pub shuffle_passive: u32 = 4,
        /// The interval between keep-alives. A neighbour is replaced after three silent intervals.
        /// Not needed with `"transport": "stream"`, where a broken connection signals the failure.
        #[range("1ns..1000h", usual = "100ms..1min")]
        pub keepalive: Option<Nanos> = Some(Nanos::from_secs(1)),
        /// If set, hosts initially join in order at this interval, as in the paper's experiments.
        /// By default, all join within the first `shuffle` interval.
        #[range("0s..1h", usual = "0s..10s")]
        pub join_every: Option<Nanos> = None,
        /// How often a host adds a random host as a neighbour, even if its active view is full.
        /// This merges the overlay after a partition, but also keeps changing the tree.
        #[range("1ns..1000h", usual = "1s..10min")]
        pub reconnect: Option<Nanos> = Some(Nanos::from_secs(10)),
    }
}
