//! The part of a host that a handler may touch: its disk, its clocks, its random streams.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use crate::clock::Clocks;
use crate::disk::{CrashLoss, CrashModel, Disk};
use crate::node::connections::ConnectionTable;
use crate::node::shared::{Buggify, Shared};
use crate::util::id::NodeId;
use crate::util::rng::{Purpose, Rng, Streams};

/// A host's disk, clocks and random streams. They live outside the node, so that a handler can
/// borrow the machine and the node mutably at once.
#[derive(Debug, Default)]
pub(crate) struct Machine {
    pub(crate) disk: Disk,
    /// The disk's fingerprint when it was last folded into the run's digest.
    pub(crate) disk_folded: u64,
    pub(crate) clocks: Clocks,
    /// The number of boots so far.
    pub(crate) incarnation: u32,
    /// Whether this step used the disk or took time. Most steps do neither.
    pub(crate) is_slow: bool,
    /// How long this step takes, without its reads.
    pub(crate) busy: Duration,
    /// The disk reads of this step. The host is busy while they run.
    pub(crate) reads: Reads,
    /// Whether a handler has read a clock. A schedule resets it before each input.
    pub(crate) has_read_clock: Cell<bool>,
    /// Replaces the random streams of all nodes during one input of a schedule.
    pub(crate) scheduled: Option<Box<Rng>>,
    /// The top-level node's random stream. It is allocated on first use, because it takes 300 bytes
    /// and most hosts of a large run never need it.
    own: Option<Box<Rng>>,
    network: Option<Box<Rng>>,
    device: Option<Box<Rng>>,
    buggify: Option<Box<BuggifySites>>,
    rare: Option<Box<RareState>>,
}

/// State that most protocols never need.
#[derive(Debug, Default)]
struct RareState {
    /// The random streams of embedded protocols.
    nested: BTreeMap<u64, Rng>,
    connections: ConnectionTable,
}

/// The disk reads of one step.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Reads {
    pub(crate) count: u32,
    pub(crate) bytes: u64,
}

impl Machine {
    /// The random stream of the embedded protocol `nest`, or of the top-level node if `nest` is 0.
    pub(crate) fn rng(&mut self, streams: &Streams, me: NodeId, nest: u64) -> &mut Rng {
        if let Some(scheduled) = &mut self.scheduled {
            return scheduled;
        }
        if nest == 0 {
            return lazily(&mut self.own, streams, Purpose::Host, me);
        }
        self.rare.get_or_insert_default().nested.entry(nest).or_insert_with(|| {
            let index = crate::util::rng::mix(nest, u64::from(me.number())) >> 8;
            streams.open(Purpose::Nested, index)
        })
    }

    #[inline]
    pub(crate) fn network_word(&mut self, streams: &Streams, me: NodeId) -> u64 {
        lazily(&mut self.network, streams, Purpose::Network, me).next()
    }

    /// The process's listeners and connections. `None` means that it has none.
    pub(crate) fn connections(&self) -> Option<&ConnectionTable> {
        Some(&self.rare.as_ref()?.connections)
    }

    pub(crate) fn connections_mut(&mut self) -> &mut ConnectionTable {
        &mut self.rare.get_or_insert_default().connections
    }

    pub(crate) fn clear_connections(&mut self) {
        if let Some(rare) = &mut self.rare {
            rare.connections.clear();
        }
    }

    /// Switches all random streams to `streams`.
    pub(crate) fn reseed(&mut self, streams: &Streams, me: NodeId) {
        (self.own, self.network, self.device) = (None, None, None);
        if let Some(rare) = &mut self.rare {
            rare.nested.clear();
        }
        if let Some(sites) = &mut self.buggify {
            sites.rng = streams.open(Purpose::Buggify, u64::from(me.number()));
        }
    }

    pub(crate) fn device_word(&mut self, streams: &Streams, me: NodeId) -> u64 {
        lazily(&mut self.device, streams, Purpose::Disk, me).next()
    }

    /// Applies the crash model to unsynced writes. For `operation`, see [`Disk::crash`].
    pub(crate) fn crash_disk(
        &mut self,
        streams: &Streams,
        me: NodeId,
        model: CrashModel,
        operation: Option<u64>,
    ) -> CrashLoss {
        let rng = lazily(&mut self.device, streams, Purpose::Disk, me);
        self.disk.crash(operation, model, &mut |bound| rng.below(bound))
    }

    /// Decides whether the buggify site `name` fires.
    #[cold]
    pub(crate) fn buggify(
        &mut self,
        shared: &Shared,
        me: NodeId,
        name: &'static str,
        Buggify { on, fires }: Buggify,
    ) -> bool {
        let sites = self.buggify.get_or_insert_with(|| {
            let rng = shared.streams.open(Purpose::Buggify, u64::from(me.number()));
            Box::new(BuggifySites { rng, known: BTreeMap::new() })
        });
        let site = sites.known.entry(name).or_insert_with(|| {
            // All hosts use the same stream here, so a site is enabled on all of them or on none.
            let on = shared.first_streams.open_named(Purpose::Buggify, 0, name).chance(on);
            BuggifySite { on, fired: 0 }
        });
        let fires = site.on && sites.rng.chance(fires);
        site.fired += u64::from(fires);
        fires
    }

    /// Each visited buggify site with the number of times it fired.
    pub(crate) fn buggified(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let sites = self.buggify.iter().flat_map(|sites| &sites.known);
        sites.map(|(name, site)| (*name, site.fired))
    }
}

#[derive(Debug)]
struct BuggifySites {
    rng: Rng,
    known: BTreeMap<&'static str, BuggifySite>,
}

#[derive(Debug)]
struct BuggifySite {
    on: bool,
    fired: u64,
}

#[inline]
fn lazily<'a>(
    stream: &'a mut Option<Box<Rng>>,
    streams: &Streams,
    purpose: Purpose,
    me: NodeId,
) -> &'a mut Rng {
    stream.get_or_insert_with(|| Box::new(streams.open(purpose, u64::from(me.number()))))
}
