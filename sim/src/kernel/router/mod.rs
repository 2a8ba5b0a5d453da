//! Carries a message from its departure to its arrival.
//!
//! `network/` decides the fate of each packet, and the router turns that decision into events. The
//! files here handle datagrams and links. `connections/` adds order, retransmission and resets.

mod faults;
mod links;
mod tampering;
pub(crate) mod view;

use std::fmt;

use crate::kernel::core::{Clogged, Core};
use crate::kernel::erased_nodes::Nodes;
use crate::kernel::events::Slot;
use crate::kernel::messages::InFlight;
use crate::kernel::trace::{MessageFate, TraceEvent};
use crate::network::{Connections, Delivery, EndId, Route};
use crate::util::id::NodeId;
use crate::util::time::SimTime;

/// Queues, copies, retransmits and drops messages. It never runs a handler or crashes a host.
pub(crate) struct Router<'a> {
    pub(super) connections: &'a mut Connections,
    pub(super) core: &'a mut Core,
    /// Holds the payloads of the messages.
    pub(super) nodes: &'a mut dyn Nodes,
}

impl Router<'_> {
    /// Applies `route` to the message and to its duplicate, if any.
    #[inline(always)]
    pub(super) fn take_route(&mut self, slot: u32, link: (NodeId, NodeId), route: Route) {
        if route.copy.is_some() || route.is_tampered() {
            self.take_unusual_route(slot, link, route);
        } else if let Delivery::Arrives(at) = route.fate {
            self.core.push(at, Slot::Message(slot));
        } else {
            self.depart(slot, link, route.fate);
        }
    }

    #[inline(never)]
    fn take_unusual_route(&mut self, slot: u32, link: (NodeId, NodeId), route: Route) {
        if !self.core.messages.get(slot).is_of_client() {
            if route.is_tampered() {
                return self.send_tampered(slot, route);
            }
            if let Some(at) = route.copy {
                let copy = self.make_copy(slot);
                self.depart(copy, link, copy_delivery(route.fate, at, self.core.now));
            }
        }
        self.depart(slot, link, route.fate);
    }

    /// Schedules, queues or drops a message according to `fate`.
    #[inline(never)]
    pub(super) fn depart(&mut self, slot: u32, (from, to): (NodeId, NodeId), fate: Delivery) {
        match fate {
            Delivery::Arrives(at) => self.core.push(at, Slot::Message(slot)),
            Delivery::Clogged(delay_ns) => {
                self.core.clog(from, to, Clogged { slot, delay_ns });
            }
            Delivery::Lost => {
                self.core.counts.lost += 1;
                self.drop_message(slot);
            }
            Delivery::Cut => {
                self.core.counts.cut += 1;
                self.drop_message(slot);
            }
            Delivery::Queued(delay_ns) => self.enter_link(slot, (from, to), delay_ns),
            Delivery::SlowPath => self.send_slow_path(slot),
        }
    }

    /// Duplicates a message and returns the slot of the copy.
    #[inline(never)]
    pub(super) fn make_copy(&mut self, slot: u32) -> u32 {
        let message = self.core.messages.get_mut(slot);
        message.payload = self.nodes.share(message.payload, 1);
        let message = *message;
        let copy = self.core.messages.insert(message);
        self.core.counts.duplicated += 1;
        if let Some(manual) = &mut self.core.manual {
            manual.number_message(copy);
        }
        self.core.trace(Some(message.from), TraceEvent::Copied { message_id: slot, copy }, &"");
        copy
    }

    pub(super) fn trace_sent(&mut self, slot: u32, fate: MessageFate, end: Option<EndId>) {
        if let Some(manual) = &mut self.core.manual {
            manual.number_message(slot);
        }
        if self.core.tracer.is_some() {
            let message @ InFlight { from, to, kind, payload, .. } = *self.core.messages.get(slot);
            let accepts = if message.is_of_client() {
                self.core.client_messages.get(payload).accepts()
            } else {
                self.nodes.accepts(payload)
            };
            let what = TraceEvent::Sent {
                accepts,
                to,
                kind: &self.core.kind_name(kind),
                message_id: self.core.message_id(slot),
                fate,
                ports: end.and_then(|end| self.connections.socket_ports(end)),
                operation: self.core.operation_of(slot),
            };
            self.trace_message(from, what, slot);
        }
    }

    #[cold]
    #[inline(never)]
    pub(super) fn trace_handled(&mut self, slot: u32) {
        let InFlight { from, to, kind, .. } = *self.core.messages.get(slot);
        let kind = self.core.kind_name(kind);
        // The kernel has not counted this event yet, but the trace entry needs its number.
        self.core.events += 1;
        let (message_id, operation) = (self.core.message_id(slot), self.core.operation_of(slot));
        let what = TraceEvent::Handled { from, kind: &kind, message_id, operation };
        self.trace_message(to, what, slot);
        self.core.events -= 1;
    }

    /// Traces an entry whose text is the content of a message.
    #[cold]
    pub(super) fn trace_message(&mut self, host: NodeId, what: TraceEvent<'_>, slot: u32) {
        let message = *self.core.messages.get(slot);
        let (nodes, payload) = (&*self.nodes, message.payload);
        if !self.core.shared.tracing {
            self.core.trace(Some(host), what, &"");
        } else if message.is_of_client() {
            let text = self.core.client_messages.get(payload).text(nodes);
            self.core.trace(Some(host), what, &text);
        } else {
            self.core.trace(Some(host), what, &PayloadText { nodes, payload });
        }
    }

    /// Drops an event that cannot be delivered. Network messages are counted under `why`.
    #[cold]
    pub(super) fn drop_arrival(&mut self, slot: Slot, why: MessageFate) {
        let slot = match slot {
            Slot::Message(slot) => slot,
            Slot::InternalEvent(slot) => {
                self.core.internals.remove(slot);
                return;
            }
        };
        let counts = &mut self.core.counts;
        let count = match why {
            MessageFate::HostDown => &mut counts.host_down,
            MessageFate::Lost => &mut counts.lost,
            MessageFate::Cut => &mut counts.cut,
            MessageFate::Undecodable => &mut counts.undecodable,
            MessageFate::QueueDropped => &mut counts.queue_dropped,
            MessageFate::Arrives
            | MessageFate::Clogged
            | MessageFate::Queued
            | MessageFate::Streams => unreachable!("{why:?} is not a reason to drop a message"),
        };
        let InFlight { from, to, kind, on_network, .. } = *self.core.messages.get(slot);
        *count += u64::from(on_network);
        let message_id = self.core.message_id(slot);
        self.drop_message(slot);
        if on_network {
            let kind = self.core.kind_name(kind);
            let what = TraceEvent::Dropped { from, kind: &kind, message_id, why };
            self.core.trace(Some(to), what, &"");
        }
    }

    pub(super) fn drop_message(&mut self, slot: u32) {
        let message = self.core.messages.remove(slot);
        if message.is_of_client() {
            self.core.client_messages.remove(message.payload);
        } else {
            self.nodes.discard(message.payload);
        }
    }
}

/// Returns the outcome for a duplicate due at `at`. If the original waits on the link, so does the
/// duplicate.
pub(super) fn copy_delivery(fate: Delivery, at: SimTime, now: SimTime) -> Delivery {
    match fate {
        Delivery::Clogged(_) => Delivery::Clogged((at - now).as_nanos() as u64),
        Delivery::Queued(_) => Delivery::Queued((at - now).as_nanos() as u64),
        Delivery::Arrives(_) | Delivery::Lost | Delivery::Cut | Delivery::SlowPath => {
            Delivery::Arrives(at)
        }
    }
}

pub(super) fn fate_of(fate: Delivery) -> MessageFate {
    match fate {
        Delivery::Arrives(_) => MessageFate::Arrives,
        Delivery::Clogged(_) => MessageFate::Clogged,
        Delivery::Lost => MessageFate::Lost,
        Delivery::Cut => MessageFate::Cut,
        Delivery::Queued(_) => MessageFate::Queued,
        Delivery::SlowPath => unreachable!("the slow path decides the fate before it is traced"),
    }
}

/// Formats a node's message on demand. A tracer may omit the entry, or already have its text.
struct PayloadText<'a> {
    nodes: &'a dyn Nodes,
    payload: u32,
}

impl fmt::Display for PayloadText<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.nodes.text(self.payload))
    }
}
