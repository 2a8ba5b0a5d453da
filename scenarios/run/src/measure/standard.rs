//! The counters and measures that all protocols share.

use std::borrow::Cow;

use seedbed_format::Scenario;
use seedbed_sim::VecMap;
use seedbed_sim::control::{CLIENT_REPLY, CLIENT_REQUEST, MessageCounts};

use super::convergence::{
    CONVERGENCE_AFTER_HEAL, CONVERGENCE_FROM_START, IDLE_MESSAGE_RATE, MESSAGES_PER_OPERATION,
    MESSAGES_UNTIL_IDLE, TIME_UNTIL_IDLE,
};
use super::counters::{Messages, Operations};
use super::latency::{
    AVAILABILITY, Demand, LATENCY_P50, LATENCY_P99, LATENCY_P999, LONGEST_SILENCE,
    SERVICE_TIME_P50, SERVICE_TIME_P99, SUCCESS_SHARE,
};
use crate::world::World;

/// The measure that counts committed operations. Only runs with a script have it.
pub const OPERATIONS_COMMITTED: &str = "operations_committed";

/// The measure that counts the visited states.
pub(crate) const SEARCH_STATES: &str = "search_states";

/// The measure that counts the adversary's deliveries.
pub(crate) const SEARCH_DELIVERIES: &str = "search_deliveries";

const OPERATIONS_INFO: &str = "operations_info";
/// The measure of the time from the heal until the clients have finished.
pub(crate) const CLIENTS_FINISHED_TIME: &str = "clients_finished_ns";

/// The name and summary of each measure that all protocols share. A scenario can set bounds on them
/// in `checks`. A run takes some of them only if its scenario names them.
pub fn measure_names() -> &'static [(&'static str, &'static str)] {
    &[
        (
            MESSAGES_PER_OPERATION,
            "messages between hosts per successful operation, with any heartbeats, but without \
             clients and the idle end",
        ),
        (MESSAGES_UNTIL_IDLE, "messages between hosts, without client traffic and the idle end"),
        (TIME_UNTIL_IDLE, "the time until the work is done and the hosts have converged"),
        (
            IDLE_MESSAGE_RATE,
            "messages between hosts per second after the work, with the final reads",
        ),
        (CONVERGENCE_AFTER_HEAL, "the time from the heal until the hosts converge"),
        (CONVERGENCE_FROM_START, "the time from the start until they do, if no heal applies"),
        (LATENCY_P50, "the median time from when an operation is due until it ends"),
        (
            LATENCY_P99,
            "the 99th percentile of the latency, with the start of the cluster; in a run of under \
             100 operations, the longest",
        ),
        (SERVICE_TIME_P50, "the median time from sending until an operation ends"),
        (SERVICE_TIME_P99, "the 99th percentile of the time from sending until an operation ends"),
        ("messages_sent", "all messages sent in a run, including client traffic and the idle end"),
        (
            "bytes_sent",
            "all bytes sent, including `network.overhead`, client traffic and the idle end",
        ),
        ("operations_ok", "successful operations"),
        (OPERATIONS_COMMITTED, "committed operations; only with a script"),
        (SEARCH_STATES, "the states that a search has visited"),
        (SEARCH_DELIVERIES, "the messages that the adversary of a search has delivered"),
        (OPERATIONS_INFO, "operations with an unknown outcome"),
        (AVAILABILITY, "the share of due operations that succeed, from 0 to 1"),
        (SUCCESS_SHARE, "the share of sent operations that succeed, from 0 to 1"),
        (LONGEST_SILENCE, "the longest time in which clients tried, and none succeeded"),
        (CLIENTS_FINISHED_TIME, "the time from the heal until clients finish"),
    ]
}

/// Computes the standard measures and those of the service.
pub(crate) fn measures(
    world: &World,
    scenario: &Scenario,
    messages: &Messages,
    operations: &Operations,
    demand: &Demand,
) -> VecMap<String, f64> {
    let (service, history) = (world.service, world.records());
    let mut measures = VecMap::new();
    let mut set = |name: &str, number: f64| measures.insert(name.to_owned(), number);
    set("messages_sent", messages.sent as f64);
    set("bytes_sent", messages.bytes as f64);
    set("operations_ok", operations.ok as f64);
    let on_request =
        [SERVICE_TIME_P50, SERVICE_TIME_P99, AVAILABILITY, SUCCESS_SHARE, LONGEST_SILENCE];
    let requested = on_request.into_iter().filter(|name| world.takes_measure(scenario, name));
    for name in [LATENCY_P50, LATENCY_P99].into_iter().chain(requested) {
        if let Some(value) = demand.measure(name) {
            set(name, value);
        }
    }
    for measure in &scenario.measures {
        if let Some(part) = &measure.part
            && let Some(value) = Demand::of_part(world, part).measure(&part.of)
        {
            set(&measure.name, value);
        }
    }
    if world.takes_measure(scenario, OPERATIONS_INFO) {
        set(OPERATIONS_INFO, operations.info as f64);
    }
    for (name, number) in service.read(history, &|name| world.takes_measure(scenario, name)) {
        // The history lacks unsent operations, so such a percentile is unfinished.
        let is_too_low = name.ends_with(LATENCY_P999) && demand.has_unsent_tail();
        set(name, if is_too_low { f64::INFINITY } else { number });
    }
    measures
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
