//! Network settings that apply without any fault.

use seedbed_interface::FaultClass;
use seedbed_sim::{VecMap, VecSet};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

use super::latency::Latency;
use super::notation::is_default;
use super::selector::Targets;
use super::units::{Bandwidth, Nanos, Probability, Size};
use super::wan::Wan;

use crate::schema::derive::*;

/// The settings of some links. Unset fields are inherited.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct LinkFields<'a> {
    /// The one-way latency.
    pub latency: Option<&'a Latency>,
    /// The maximum random extra delay.
    pub jitter: Option<Nanos>,
    /// The share of messages that the links drop.
    pub loss: Option<Probability>,
    /// How bursty the losses are.
    pub correlation: Option<Probability>,
    /// The chance that a message arrives twice.
    pub duplicate: Option<Probability>,
    /// The probability that a message is reordered.
    pub reorder: Option<Probability>,
    /// The extra delay of a reordered message.
    pub reorder_by: Option<&'a Latency>,
    /// The chance that bits of a message flip.
    pub corrupt: Option<Probability>,
    /// The probability that a message reaches the wrong host.
    pub misdirect: Option<Probability>,
    /// The bandwidth.
    pub bandwidth: Option<Bandwidth>,
    /// The queue size.
    pub queue: Option<Size>,
    /// The fixed transmission time per message.
    pub cost: Option<Nanos>,
}

/// Declares a struct, and prepends the fields for link settings.
macro_rules! link_struct {
    (
        $(#[$about:meta])+
        pub struct $name:ident { $($own_fields:tt)* }
    ) => {
        #[skip_serializing_none]
        $(#[$about])+
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
        #[serde(deny_unknown_fields)]
        pub struct $name {
            /// The one-way latency, or delay, of a message.
            pub latency: Option<Latency>,
            /// An extra delay per message, uniform between 0 and this value.
            pub jitter: Option<Nanos>,
            /// The probability that a message is lost.
            #[schemars(with = "Option<ProbabilitySchema>")]
            pub loss: Option<Probability>,
            /// How bursty the losses are: the correlation between losses of consecutive
            /// messages on a link. The overall rate stays `loss`. The mean burst length is `1 /
            /// ((1 - loss) * (1 - correlation))` messages.
            #[schemars(with = "Option<ProbabilitySchema>")]
            pub correlation: Option<Probability>,
            /// The probability that a message arrives twice.
            #[schemars(with = "Option<ProbabilitySchema>")]
            pub duplicate: Option<Probability>,
            /// The probability that a message is delayed, so that later ones overtake it.
            #[schemars(with = "Option<ProbabilitySchema>")]
            pub reorder: Option<Probability>,
            /// The extra delay of a reordered message. Defaults to a random time of up to eight
            /// times the mean latency.
            pub reorder_by: Option<Latency>,
            /// The probability that one to eight bits flip in a message between hosts. The
            /// receiver drops the message if it cannot be decoded or if `checksum` is on.
            /// Otherwise the corrupted message is delivered. Client messages are never
            /// corrupted.
            #[schemars(with = "Option<ProbabilitySchema>")]
            pub corrupt: Option<Probability>,
            /// The probability that a message between hosts reaches the wrong host. `addressee`
            /// protects against this. Client messages are never misdirected.
            #[schemars(with = "Option<ProbabilitySchema>")]
            pub misdirect: Option<Probability>,
            /// The bandwidth of each directed link. Messages wait in a queue of `queue` bytes.
            /// If the queue is full, datagrams are dropped and streams wait.
            pub bandwidth: Option<Bandwidth>,
            /// The queue size of a link that has a `bandwidth` or a `cost`. Defaults to 64KiB.
            pub queue: Option<Size>,
            /// A fixed time for which each message occupies its link. It models work such as
            /// system calls.
            pub cost: Option<Nanos>,
            $($own_fields)*
        }

        impl $name {
            /// The link settings.
            #[must_use]
            pub fn link(&self) -> LinkFields<'_> {
                LinkFields {
                    latency: self.latency.as_ref(),
                    jitter: self.jitter,
                    loss: self.loss,
                    correlation: self.correlation,
                    duplicate: self.duplicate,
                    reorder: self.reorder,
                    reorder_by: self.reorder_by.as_ref(),
                    corrupt: self.corrupt,
                    misdirect: self.misdirect,
                    bandwidth: self.bandwidth,
                    queue: self.queue,
                    cost: self.cost,
                }
            }
        }
    };
}

link_struct! {
    /// The network settings, with overrides for specific links.
    #[derive(Default)]
    pub struct NetworkSettings {
        /// Gives each directed link between hosts a random priority until the heal, to find bugs
        /// that need a rare message order. Links with lower priority are slower; the maximum delay
        /// is between 10 ms and 1.28 s. The value is the number of times that the priorities are
        /// reshuffled.
        #[schemars(range(max = 100))]
        pub priorities: Option<u32>,
        /// Whether messages between hosts carry a checksum, so that receivers drop every corrupted
        /// message.
        #[serde(default, skip_serializing_if = "is_default")]
        pub checksum: bool,
        /// Whether messages between hosts name their recipient, so that hosts drop misdirected
        /// messages.
        #[serde(default, skip_serializing_if = "is_default")]
        pub addressee: bool,
        /// The bytes that each message adds to its content, such as 28 for the headers of UDP and
        /// IP. They count as sent, and use bandwidth. Defaults to 0.
        #[schemars(extend("range" = Ranges { valid: "0B..1MiB", usual: "0B..1KiB" }))]
        pub overhead: Option<Size>,
        /// The total bandwidth of each host over all its links, per direction. Concurrent messages
        /// share it. `hosts` can override it.
        pub port: Option<Bandwidth>,
        /// The total bandwidth between each zone and all other zones, per direction.
        pub uplink: Option<Bandwidth>,
        /// The transport between hosts. Defaults to `datagram`, unless the protocol needs streams.
        /// Clients always use one connection per attempt.
        pub transport: Option<Transport>,
        /// The time after which a stream or connection fails if its peer does not answer. Defaults
        /// to 10s, and for the sockets of programs to the timeouts of Linux.
        pub dead_link: Option<Nanos>,
        /// The retransmission timeout of streams and connections, which doubles with each retry.
        /// Defaults to 200ms.
        pub retransmit: Option<Nanos>,
        /// Uses measured wide-area latencies. The scenario's zones must be regions of that data
        /// set.
        pub wan: Option<Wan>,
        /// Latencies from one zone (outer key) to others (inner keys). Each applies in both
        /// directions unless the reverse is also given. Other pairs use the general latency.
        #[serde(default, skip_serializing_if = "is_default")]
        #[schemars(with = "BTreeMap<String, BTreeMap<String, Latency>>")]
        pub zones: VecMap<String, VecMap<String, Latency>>,
        /// Overrides for specific links. They take precedence over zone and general settings. Later
        /// entries win.
        #[serde(default, skip_serializing_if = "is_default")]
        pub links: Vec<LinkSettings>,
    }
}

link_struct! {
    /// Settings for the links from some hosts to others, in one direction.
    pub struct LinkSettings {
        /// The senders: names, host roles, zones, or `clients`.
        pub from: Targets,
        /// The receivers.
        pub to: Targets,
    }
}

/// The transport between hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Transport {
    /// Messages are independent. Each can be silently lost, reordered or duplicated.
    Datagram,
    /// One ordered stream per pair of hosts, with retransmission. A crash or long partition
    /// breaks the stream: messages in flight may be lost, and both ends are notified.
    Stream,
}

/// The default queue size of a bandwidth-limited link.
pub const QUEUE_DEFAULT: Size = Size(64 * 1024);

impl NetworkSettings {
    /// Whether the scenario asks for streams. A protocol that needs streams gets them anyway.
    #[must_use]
    pub fn is_stream(&self) -> bool {
        self.transport == Some(Transport::Stream)
    }

    /// The classes of fault that these network settings cause by themselves.
    pub(super) fn fault_classes(&self) -> VecSet<FaultClass> {
        let is_on =
            |chance: Option<Probability>| chance.is_some_and(|chance| chance != Probability::NEVER);
        let mut fault_classes = VecSet::new();
        for link in std::iter::once(self.link()).chain(self.links.iter().map(LinkSettings::link)) {
            fault_classes.extend(is_on(link.corrupt).then_some(FaultClass::Corruption));
            fault_classes.extend(is_on(link.misdirect).then_some(FaultClass::Misdirection));
        }
        fault_classes
    }

    /// Whether the network layer hides this class of fault from the protocol.
    pub(super) fn shields_from(&self, fault_class: FaultClass) -> bool {
        match fault_class {
            FaultClass::Corruption => self.checksum,
            FaultClass::Misdirection => self.addressee,
            FaultClass::Crashes
            | FaultClass::Amnesia
            | FaultClass::Disks
            | FaultClass::Rot
            | FaultClass::WallClock
            | FaultClass::Drift { .. } => false,
        }
    }
}
