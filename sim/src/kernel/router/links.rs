//! Queueing and transmission on links with limited bandwidth.

use crate::kernel::events::{InternalEvent, Slot};
use crate::kernel::messages::InFlight;
use crate::kernel::router::{Router, fate_of};
use crate::kernel::trace::MessageFate;
use crate::network::{Capacity, Cargo, Delivery, Packet, PacketPorts};
use crate::util::id::NodeId;

impl Router<'_> {
    /// Sends a message on a stream, on a link with limited bandwidth, or through a port filter.
    #[inline(never)]
    pub(in crate::kernel) fn send_slow_path(&mut self, slot: u32) {
        let (from, to) = self.core.messages.get(slot).link();
        if self.core.network.is_stream(from, to) {
            self.send_on_stream(slot);
        } else {
            self.route_datagram(slot);
        }
    }

    /// Sends a message as a datagram, on a link that may have limited bandwidth.
    pub(in crate::kernel) fn route_datagram(&mut self, slot: u32) {
        let message = *self.core.messages.get(slot);
        let InFlight { from, to, kind, word, size, payload, .. } = message;
        let needs_ports = self.core.network.filters_ports && !message.is_of_client();
        let ports = if needs_ports { self.nodes.ports(payload) } else { PacketPorts::None };
        let now = self.core.now;
        let mut route = self.core.network.route_bare((from, to), kind, ports, word, now);
        if let Delivery::Arrives(at) = route.fate
            && self.core.network.is_limited(from, to)
        {
            route.fate = Delivery::Queued(at.nanos() - now.nanos());
        }
        self.trace_sent(slot, fate_of(route.fate), None);
        if let Delivery::Lost | Delivery::Cut = route.fate {
            self.occupy_link(from, to, size);
        }
        self.take_route(slot, (from, to), route);
    }

    /// Queues a message on its link, or drops it if the queue is full.
    #[inline(never)]
    pub(in crate::kernel) fn enter_link(
        &mut self,
        slot: u32,
        (from, to): (NodeId, NodeId),
        delay_ns: u64,
    ) {
        let size = self.core.messages.get(slot).size;
        if self.core.network.admits(from, to, size) {
            let packet = Packet { cargo: Cargo::Datagram(slot), size, delay_ns };
            self.transmit_packet(from, to, packet);
        } else {
            self.drop_arrival(Slot::Message(slot), MessageFate::QueueDropped);
        }
    }

    pub(in crate::kernel) fn on_transmitted(&mut self, from: NodeId, to: NodeId, turn: u32) {
        if self.core.network.transmitter(from, to).turn == turn {
            self.finish_transmission(from, to);
            self.on_link_ready(from, to);
        }
    }

    /// Reschedules transmissions after a capacity change. Each link is paired with its old
    /// capacity.
    pub(in crate::kernel) fn reschedule(&mut self, links: Vec<((NodeId, NodeId), Capacity)>) {
        for ((from, to), before) in links {
            let capacity = self.core.network.capacity(from, to);
            if capacity == before {
                continue;
            }
            let now = self.core.now;
            let transmitter = self.core.network.transmitter(from, to);
            let Some(ends) = transmitter.reschedule(&before, &capacity, now) else {
                continue;
            };
            let turn = transmitter.turn;
            if capacity.is_limited() {
                self.core.push_internal(ends, InternalEvent::Transmitted { from, to, turn });
            } else {
                // Drain the queue now, so that new messages do not overtake queued ones.
                while self.finish_transmission(from, to) {}
            }
            self.on_link_ready(from, to);
        }
    }

    /// Uses up bandwidth for a message that will be lost later. Does nothing if the queue is full.
    pub(in crate::kernel) fn occupy_link(&mut self, from: NodeId, to: NodeId, size: u64) {
        if self.core.network.is_limited(from, to) && self.core.network.admits(from, to, size) {
            self.transmit_packet(from, to, Packet { cargo: Cargo::Lost, size, delay_ns: 0 });
        }
    }

    /// Transmits or queues a packet. The caller has checked that the link has room.
    pub(in crate::kernel) fn transmit_packet(&mut self, from: NodeId, to: NodeId, packet: Packet) {
        let packet = Packet { size: packet.size + self.core.network.overhead, ..packet };
        let capacity = self.core.network.meet_throttles((from, to));
        if !capacity.is_limited() {
            return self.schedule_arrival(from, to, packet);
        }
        let now = self.core.now;
        let transmitter = self.core.network.transmitter(from, to);
        if let Some(ends) = transmitter.take(packet, &capacity, now) {
            let turn = transmitter.turn;
            self.core.push_internal(ends, InternalEvent::Transmitted { from, to, turn });
        }
    }

    /// Completes the link's current transmission. Returns false if the link was idle.
    fn finish_transmission(&mut self, from: NodeId, to: NodeId) -> bool {
        let (capacity, now) = (self.core.network.meet_throttles((from, to)), self.core.now);
        let transmitter = self.core.network.transmitter(from, to);
        let Some((done, ends)) = transmitter.finish(&capacity, now) else {
            return false;
        };
        let turn = transmitter.turn;
        if let Some(ends) = ends
            && capacity.is_limited()
        {
            self.core.push_internal(ends, InternalEvent::Transmitted { from, to, turn });
        }
        self.schedule_arrival(from, to, done);
        true
    }

    /// Schedules the arrival of a transmitted packet.
    fn schedule_arrival(&mut self, from: NodeId, to: NodeId, packet: Packet) {
        let waits_ns = self.core.network.pass_ports(from, to, packet.size, self.core.now);
        let at = self.core.now.saturating_add_nanos(waits_ns.saturating_add(packet.delay_ns));
        match packet.cargo {
            Cargo::Datagram(slot) => self.core.push(at, Slot::Message(slot)),
            Cargo::Segment { end, turn } => self.schedule_segment(end, turn, at),
            Cargo::Lost => {}
        }
    }
}
