//! The settings of the network at the start of a run.

use std::time::Duration;

use crate::network::{Capacity, ConnectionTimeouts, Links, SwitchPortsConfig, Transport};
use crate::util::distribution::Distribution;
use crate::util::rng::Probability;

/// The network: default link settings and their overrides.
#[derive(Clone, Debug, Default)]
pub struct NetworkConfig {
    /// The default settings of a link.
    pub everywhere: LinkConfig,
    /// Links between zones.
    pub zones: ZonesConfig,
    /// Settings for individual directed links. They override zones, and the last matching entry
    /// wins.
    pub links: Vec<(Links, LinkConfig)>,
    /// Whether messages between hosts carry a checksum. If so, every corrupted message is dropped
    /// and counted as undecodable.
    pub checksum: bool,
    /// Whether messages between hosts name their receiver. If so, every misdirected message is
    /// dropped and counted as undecodable.
    pub addressee: bool,
    /// The bytes that each message adds to its content, in counters and on links.
    pub overhead: u64,
    /// The transport of `ctx.send`, unless [`Node::TRANSPORT`](crate::Node::TRANSPORT) requires
    /// streams.
    pub transport: Transport,
    /// The timeouts of connections and streams.
    pub timeouts: ConnectionTimeouts,
    /// The total bandwidth of each host and zone.
    pub ports: SwitchPortsConfig,
}

/// The zones of hosts and clients, and the links between zones.
///
/// A link uses the default settings if an endpoint has no zone or `pairs` has no entry for it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ZonesConfig {
    /// The zone of each host by index. Hosts without an entry have no zone.
    pub hosts: Vec<Option<u16>>,
    /// The zone of each client by index. Clients without an entry have no zone.
    pub clients: Vec<Option<u16>>,
    /// Link settings by source and destination zone. The last entry for a pair wins.
    pub pairs: Vec<(u16, u16, LinkConfig)>,
}

/// The settings of a directed link.
#[derive(Clone, Debug, PartialEq)]
pub struct LinkConfig {
    /// One-way delay.
    pub latency: Distribution,
    /// The upper bound of an additional, uniformly distributed delay.
    pub jitter: Duration,
    /// The share of messages that are lost.
    pub loss: Probability,
    /// The correlation between losses of consecutive messages on the link. The overall loss rate
    /// stays `loss`. The mean burst length is `1 / ((1 - loss) (1 - loss_correlation))` messages.
    pub loss_correlation: Probability,
    /// The chance that a message arrives twice. The copy has its own latency.
    pub duplicate: Probability,
    /// The chance that a message is held back, so that later ones overtake it.
    pub reorder: Probability,
    /// The delay of a reordered message. The default is up to eight times the mean latency.
    pub reorder_delay: Option<Distribution>,
    /// The chance that one to eight bits of a message between hosts are flipped. The message is
    /// delivered if it still decodes. Otherwise it is dropped and counted.
    ///
    /// Client messages are never corrupted. Real connections have checksums, and a history with
    /// altered requests could not be checked.
    pub corrupt: Probability,
    /// The chance that a message between hosts reaches the wrong host. The receiver sees the true
    /// sender.
    pub misdirect: Probability,
    /// The bandwidth and queue size of the link.
    pub capacity: Capacity,
}

impl LinkConfig {
    /// Whether the link has no jitter, loss, duplication or reordering.
    pub(crate) fn is_quiet(&self) -> bool {
        self.jitter.is_zero()
            && [self.loss, self.duplicate, self.reorder] == [Probability::NEVER; 3]
    }

    /// Whether the link has no correlated loss, corruption or misdirection.
    pub(crate) fn is_simple(&self) -> bool {
        self.loss_correlation == Probability::NEVER && !self.tampers()
    }

    /// Whether the link corrupts or misdirects messages.
    pub(crate) fn tampers(&self) -> bool {
        [self.corrupt, self.misdirect] != [Probability::NEVER; 2]
    }
}

impl Default for LinkConfig {
    /// A quiet local network: uniform 1 to 10 ms, nothing lost.
    fn default() -> Self {
        LinkConfig {
            latency: Distribution::Uniform { min: 1_000_000, max: 10_000_000 },
            jitter: Duration::ZERO,
            loss: Probability::NEVER,
            loss_correlation: Probability::NEVER,
            duplicate: Probability::NEVER,
            reorder: Probability::NEVER,
            reorder_delay: None,
            corrupt: Probability::NEVER,
            misdirect: Probability::NEVER,
            capacity: Capacity::default(),
        }
    }
}
