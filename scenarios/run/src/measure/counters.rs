//! The counts of messages and operations that every record has.

use std::borrow::Cow;

use seedbed_interface::ClientHistory;
use seedbed_sim::control::{CLIENT_REPLY, CLIENT_REQUEST, MessageCounts};
use seedbed_sim::{HistoryEvent, VecMap};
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
    /// The part of `by_kind` that was sent in the idle tail of the run.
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

impl Operations {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Operations::default()
    }
}

/// Counts the final operations. The outcome of one that is still in flight is unknown.
pub(super) fn final_operations(history: &ClientHistory) -> Operations {
    let (mut invoked, mut ok, mut fail) = (0, 0, 0);
    for record in history.iter().filter(|record| record.last) {
        match record.event {
            HistoryEvent::Invoke { .. } => invoked += 1,
            HistoryEvent::Ok(_) => ok += 1,
            HistoryEvent::Fail => fail += 1,
            HistoryEvent::Info => {}
        }
    }
    Operations { ok, fail, info: invoked - ok - fail }
}

/// Names the message counts, and omits those that are zero.
pub(super) fn count_by_kind(
    kinds: &[Cow<'static, str>],
    counts: impl Iterator<Item = u64>,
    client_requests: u64,
    client_replies: u64,
) -> VecMap<String, u64> {
    let kinds = kinds.iter().map(|kind| kind.to_string());
    let mut by_kind: VecMap<String, u64> = kinds.zip(counts).collect();
    by_kind.insert(CLIENT_REQUEST.to_owned(), client_requests);
    by_kind.insert(CLIENT_REPLY.to_owned(), client_replies);
    by_kind.retain(|_, count| *count > 0);
    by_kind
}

pub(super) fn messages_of(kinds: &[Cow<'static, str>], counts: MessageCounts) -> Messages {
    let own = counts.by_kind.into_iter();
    let by_kind = count_by_kind(kinds, own, counts.client_requests, counts.client_replies);
    Messages {
        sent: counts.sent,
        duplicated: counts.duplicated,
        delivered: counts.delivered,
        lost: counts.lost,
        cut: counts.cut,
        queue_dropped: counts.queue_dropped,
        undecodable: counts.undecodable,
        corrupted: counts.corrupted,
        misdirected: counts.misdirected,
        host_down: counts.host_down,
        in_flight_at_end: counts.in_flight_at_end,
        bytes: counts.bytes,
        by_kind,
        idle_by_kind: VecMap::new(),
    }
}
