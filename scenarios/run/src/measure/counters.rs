//! The counts of messages and operations that every record has.

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

/// The message counters of a run. `sent + duplicated` equals the sum of all outcomes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Messages {
    /// Messages sent, including client traffic.
    pub sent: u64,
    /// Copies that the network made.
    pub duplicated: u64,
    /// Handed to a handler.
    pub delivered: u64,
    /// Lost in the network.
    pub lost: u64,
    /// Sent into a partition.
    pub cut: u64,
    /// Dropped from a full inbox.
    pub queue_dropped: u64,
    /// Rejected because of an invalid encoding, a wrong checksum or a wrong addressee.
    pub undecodable: u64,
    /// Had bits flipped. These messages are also counted under their outcome.
    pub corrupted: u64,
    /// Routed to the wrong host. These messages are also counted under their outcome.
    pub misdirected: u64,
    /// Arrived at a host that was down.
    pub host_down: u64,
    /// Not handled when the run ended.
    pub in_flight_at_end: u64,
    /// The total size of the sent messages.
    pub bytes: u64,
    /// Messages sent, by kind. Client traffic is `client-request` and `client-reply`.
    pub by_kind: VecMap<String, u64>,
    /// The part of `by_kind` that was sent in the idle end of the run.
    #[serde(default, skip_serializing_if = "VecMap::is_empty")]
    pub idle_by_kind: VecMap<String, u64>,
}

/// The number of operations with each outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operations {
    /// Succeeded.
    pub ok: u64,
    /// Failed without taking effect.
    pub fail: u64,
    /// May or may not have taken effect.
    pub info: u64,
}
