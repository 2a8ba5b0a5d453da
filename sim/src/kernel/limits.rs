//! Checks the limits of a run, and estimates its memory.
//!
//! The estimate uses counts and encoded sizes only. So a run stops at the same event on every
//! machine, traced or not.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::kernel::clients::ClientPool;
use crate::kernel::core::Core;
use crate::kernel::counters::MessageCounts;
use crate::kernel::erased_nodes::Nodes;
use crate::kernel::history::History;
use crate::kernel::inspector::moment_reached;
use crate::kernel::{Kernel, Stop};
use crate::network::Connections;
use crate::node::client::HistoryEvent;
use crate::node::config::Limits;
use crate::node::shared::Interrupt;
use crate::util::limit::Limit;
use crate::util::time::SimTime;

/// The most events between two checks of the limits. It is small, so that an interrupt also ends a
/// run whose events are slow.
const CHECK_INTERVAL: u64 = 256;

// Bytes for each item, rounded from the peak memory of runs on x86-64.
const HOST_BYTES: u64 = 1_500;
const CLIENT_BYTES: u64 = 1_200;
const PENDING_BYTES: u64 = 250;
const CONNECTION_BYTES: u64 = 1_000;
const RECORD_BYTES: u64 = 450;
/// Bytes of memory for each encoded byte. The encoding writes most integers in a byte or two.
const EXPANSION: u64 = 4;
/// The history keeps each operation and result, and the checkers make copies of their own.
const HISTORY_COPIES: u64 = 4;
/// The most bytes of memory that an encoded byte of a request or reply usually ends up taking.
const CLIENT_EXPANSION: u64 = 16;
/// A client's message of this size makes the kernel check its limits at once. A few hundred of them
/// could otherwise use up the memory between two checks.
pub(super) const LARGE_MESSAGE_BYTES: u64 = 4 << 10;

impl Limits {
    /// The estimated memory of a node's state, from the size of its encoding.
    pub fn node_memory(encoded_bytes: u64) -> u64 {
        encoded_bytes * EXPANSION
    }

    /// The estimated memory of a run before its first event, in bytes.
    pub fn initial_memory(hosts: u64, clients: u64) -> u64 {
        hosts * HOST_BYTES + clients * CLIENT_BYTES + (hosts + clients) * PENDING_BYTES
    }
}

/// The part of the estimate that is kept from one check to the next.
#[derive(Debug, Default)]
struct MemoryCount {
    /// The event count at which the next estimate is due.
    next_estimate: u64,
    /// The estimate is also due once the clients' traffic has reached this number of bytes.
    client_bytes_max: u64,
    /// The event count at the last estimate, and the estimated bytes.
    last: Option<(u64, u64)>,
    /// The number of history records that `operation_bytes` already counts.
    records: usize,
    /// The memory of history records and of the operator's submissions.
    operation_bytes: u64,
    /// True once encoding a node has failed, for example because of `#[serde(flatten)]`. The
    /// estimate then ignores nodes.
    skips_nodes: bool,
}

/// The message counters at one point of a run.
#[derive(Clone, Debug, Default)]
pub struct TrafficSample {
    /// The number of events so far.
    pub events: u64,
    /// The simulated time.
    pub time: SimTime,
    /// The counters.
    pub counts: MessageCounts,
}

/// The last two samples. The kernel takes one whenever the number of events has doubled.
#[derive(Debug, Default)]
struct TrafficSamples {
    older: TrafficSample,
    newer: TrafficSample,
}

/// Ends a run that exceeds its limits, or that the caller interrupts.
#[derive(Default)]
pub(crate) struct Watchdog {
    memory: MemoryCount,
    traffic: TrafficSamples,
    /// The event after which a debugger may stop.
    pub(super) breakpoint: Option<u64>,
}

/// The parts outside [`Core`] whose memory grows during a run.
struct MemoryUsers<'a> {
    nodes: &'a dyn Nodes,
    clients: &'a ClientPool,
    history: &'a History,
    connections: &'a Connections,
}

impl Watchdog {
    /// Checks the event limit, the interrupt and the memory limit, and schedules the next check.
    fn check(&mut self, core: &mut Core, users: &MemoryUsers<'_>) {
        let (events, limits) = (core.events, core.limits);
        if self.breakpoint.take_if(|event| events >= *event).is_some() {
            moment_reached();
        }
        if events >= limits.events {
            return core.pending_stops.push(Stop::Limit(Limit::Events));
        }
        if core.shared.is_interrupted() {
            return core.pending_stops.push(Stop::Limit(Limit::Interrupt));
        }
        if events >= 2 * self.traffic.newer.events {
            let sample = TrafficSample { events, time: core.now, counts: core.counts.clone() };
            self.traffic.older = std::mem::replace(&mut self.traffic.newer, sample);
        }
        let has_burst = core.counts.client_bytes > self.memory.client_bytes_max;
        if events >= self.memory.next_estimate || has_burst {
            self.check_memory(core, users);
        }
        let next = self.memory.next_estimate.min(events + CHECK_INTERVAL);
        core.next_check = next.min(limits.events).min(self.breakpoint.unwrap_or(u64::MAX));
    }

    fn check_memory(&mut self, core: &mut Core, users: &MemoryUsers<'_>) {
        let (events, limits) = (core.events, core.limits);
        let used = self.estimate_memory(core, users);
        let Some(free) = limits.memory.checked_sub(used) else {
            return core.pending_stops.push(Stop::Limit(Limit::Memory));
        };
        // An estimate visits all nodes, so it must be rare. Assume that memory keeps growing at its
        // recent rate, and check again after a quarter of the free memory is gone.
        let (events_before, used_before) = self
            .memory
            .last
            .replace((events, used))
            .unwrap_or((0, Limits::initial_memory(core.hosts.len() as u64, 0)));
        let per_event = used.saturating_sub(used_before) / (events - events_before).max(1) + 1;
        let step = (free / 4 / per_event).max(events / 16).min(events * 4);
        let step = step.clamp(1, (used / 2048).max(1 << 16));
        self.memory.next_estimate = events + step;
        // Near the limit, a share of the free memory alone would make estimates frequent.
        let room = (free / 4).max(limits.memory / 16);
        self.memory.client_bytes_max = core.counts.client_bytes + room / CLIENT_EXPANSION;
    }

    /// Counts an operation that stays in memory until the run ends.
    pub(super) fn count_operation(&mut self, value_bytes: u64, limits: Limits) {
        self.memory.operation_bytes += RECORD_BYTES + value_bytes * HISTORY_COPIES;
        if self.memory.operation_bytes > limits.memory {
            Limit::Memory.raise();
        }
    }

    /// The memory of hosts, nodes, disks, clients, connections, events and the history, in bytes.
    fn estimate_memory(&mut self, core: &Core, users: &MemoryUsers<'_>) -> u64 {
        while let Some(record) = users.history.records.get(self.memory.records) {
            self.memory.records += 1;
            let value_bytes = match &record.event {
                HistoryEvent::Invoke { op: value, .. } | HistoryEvent::Ok(value) => value.memory(),
                HistoryEvent::Fail | HistoryEvent::Info => 0,
            };
            self.count_operation(value_bytes, core.limits);
        }
        let of_clients = core.messages.iter().filter(|message| message.is_of_client());
        let in_flight: u64 = of_clients.map(|message| message.size).sum();
        let mut encoded = 0;
        if !self.memory.skips_nodes {
            match catch_unwind(AssertUnwindSafe(|| users.nodes.encoded_bytes())) {
                Ok(bytes) => encoded = bytes,
                Err(_) => self.memory.skips_nodes = true,
            }
        }
        let disks: u64 = core.hosts.iter().map(|host| host.machine.disk.stored_bytes()).sum();
        core.hosts.len() as u64 * HOST_BYTES
            + users.clients.backlogs().map(|backlog| CLIENT_BYTES + backlog * 16).sum::<u64>()
            + (core.messages.peak() + core.internals.peak()) * PENDING_BYTES
            + users.connections.peak as u64 * CONNECTION_BYTES
            + (encoded + in_flight) * EXPANSION
            + disks
            + self.memory.operation_bytes
    }
}

/// The number of events before the first check of the limits. Large clusters need an early check,
/// because each booting node may allocate a table of all hosts.
pub(super) fn first_check(hosts: usize, limits: Limits) -> u64 {
    ((1 << 22) / hosts.max(1) as u64).clamp(1, 1 << 10).min(limits.events)
}

impl Kernel {
    /// Ends the run with [`Limit::Interrupt`] soon after `is_interrupted` returns true. The
    /// function has no other effect on the run.
    pub fn set_interrupt(&mut self, is_interrupted: Box<dyn Fn() -> bool>) {
        self.core.shared.interrupt = Some(Interrupt(is_interrupted));
    }

    /// The counters after a quarter to a half of the events so far. A comparison with the present
    /// counters shows which traffic grows.
    pub fn earlier_traffic(&self) -> &TrafficSample {
        &self.watchdog.traffic.older
    }

    #[cold]
    #[inline(never)]
    pub(super) fn check_limits(&mut self) {
        let Kernel { watchdog, core, nodes, clients, history, connections, .. } = self;
        watchdog.check(core, &MemoryUsers { nodes: &**nodes, clients, history, connections });
    }
}
