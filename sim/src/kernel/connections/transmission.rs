//! The send queue of an end: transmission, retransmission and flow control.

use std::time::Duration;

use crate::kernel::connections::acknowledgements::WayBack;
use crate::kernel::events::InternalEvent;
use crate::kernel::messages::InFlight;
use crate::kernel::router::Router;
use crate::kernel::trace::MessageFate;
use crate::network::{
    Cargo, Content, Delivery, EndId, LossStreak, Packet, Phase, Segment, SocketTimer,
};
use crate::util::id::NodeId;
use crate::util::time::SimTime;

/// The result of one transmission attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    Left,
    /// The segment must be retransmitted.
    Lost,
    /// The link's queue is full.
    Full,
}

impl Router<'_> {
    /// Appends a message that has left its node to the send queue.
    pub(super) fn queue_message(&mut self, id: EndId, slot: u32) {
        let InFlight { kind, word, size, on_network, .. } = *self.core.messages.get(slot);
        let is_closed = self.connections[id].phase == Phase::Closed;
        if on_network {
            let fate = if is_closed { MessageFate::Lost } else { MessageFate::Streams };
            self.trace_sent(slot, fate, Some(id));
        }
        if is_closed {
            self.core.counts.lost += u64::from(on_network);
            return self.drop_message(slot);
        }
        let content = Content::Message(slot);
        self.queue_segment(id, Segment { content, kind, word, size, attempts: 0 });
    }

    pub(super) fn queue_control(&mut self, id: EndId, content: Content) {
        let segment = self.connections.control_segment(id, content);
        self.queue_segment(id, segment);
    }

    fn queue_segment(&mut self, id: EndId, segment: Segment) {
        self.connections[id].sender.segments.push_back(segment);
        self.flush(id);
        self.update_timeouts(id);
    }

    /// Transmits queued segments, after the ends that already wait for the same link.
    pub(super) fn flush(&mut self, id: EndId) {
        let link = self.connections.link(id);
        if !self.connections.waiting_for_link.contains_key(&link) {
            self.transmit_queued(id);
        } else if self.connections.next_segment(id).is_some() {
            self.connections.wait_for_link(id);
        }
    }

    /// Transmits queued segments until one is lost or must wait.
    fn transmit_queued(&mut self, id: EndId) {
        while let Some(segment) = self.connections.next_segment(id) {
            // TCP never retransmits a reset. It repeats the last segment of the handshake only
            // while the peer asks for it.
            let is_reset = segment.content == Content::Reset;
            let is_peer_closed = self.connections[id.peer()].phase == Phase::Closed;
            let is_needless_ack = segment.content == Content::Ack && is_peer_closed;
            if is_needless_ack {
                self.connections.skip_segment(id);
                continue;
            }
            if self.is_blocked(id) {
                self.meet_blocks(id);
                if is_reset && self.is_cut(id) {
                    self.connections.skip_segment(id);
                    continue;
                }
                if self.connections[id].is_socket() && self.is_cut(id) {
                    self.on_segment_lost(id);
                }
                return;
            }
            if self.must_await_ack(id, segment.content) {
                // A socket learns of the repair only from the answer to a retransmission.
                if self.connections[id].is_socket() && self.way_back(id) == WayBack::Dead {
                    self.on_segment_lost(id);
                }
                return;
            }
            match self.transmit(id, segment) {
                Attempt::Left => {}
                Attempt::Lost if is_reset => self.connections.skip_segment(id),
                Attempt::Lost => return self.on_segment_lost(id),
                Attempt::Full => return self.connections.wait_for_link(id),
            }
        }
    }

    /// Schedules a retransmission. The last one happens at the `dead_link` deadline, so a
    /// connection survives if its link has recovered by then.
    fn on_segment_lost(&mut self, id: EndId) {
        let now = self.core.now;
        let sender = &mut self.connections[id].sender;
        sender.segments[sender.in_flight].attempts += 1;
        let LossStreak { since, count } =
            sender.losses.unwrap_or(LossStreak { since: now, count: 0 });
        sender.losses = Some(LossStreak { since, count: count + 1 });
        if self.connections[id].is_socket() {
            // The socket's own timer has the deadline.
            self.back_off(id, count, SimTime::MAX);
            return self.update_timeouts(id);
        }
        let deadline = since.saturating_add(self.core.network.timeouts.dead_link);
        if count > 0 && now >= deadline {
            return self.time_out(id);
        }
        self.back_off(id, count, deadline);
    }

    pub(in crate::kernel) fn on_retransmit(&mut self, id: EndId, turn: u32) {
        let connections = &mut self.connections;
        if connections.contains(id) && connections[id].sender.retransmit_turn == turn {
            connections[id].sender.is_backing_off = false;
            self.flush(id);
            self.free_if_unused(id);
        }
    }

    /// Lets the waiting ends of a link transmit in turn, until its queue is full again.
    pub(in crate::kernel) fn on_link_ready(&mut self, from: NodeId, to: NodeId) {
        let Some(mut waiting) = self.connections.waiting_for_link.remove(&(from, to)) else {
            return;
        };
        while let Some(id) = waiting.pop_front() {
            if !self.connections.contains(id) {
                continue;
            }
            let sender = &mut self.connections[id].sender;
            sender.waits_for_link = false;
            let in_flight_before = sender.in_flight;
            self.transmit_queued(id);
            let sender = &self.connections[id].sender;
            if !sender.waits_for_link {
                self.free_if_unused(id);
                continue;
            }
            // An end keeps its place until it has transmitted, or large messages could starve.
            if sender.in_flight == in_flight_before {
                waiting.push_front(id);
            } else {
                waiting.push_back(id);
            }
            self.connections.waiting_for_link.insert((from, to), waiting);
            return;
        }
    }

    pub(super) fn set_window(&mut self, id: EndId, bytes: u64) {
        self.connections[id].window = bytes;
        // The peer may have read half of a smaller window already.
        self.report_reads(id.peer());
        self.flush(id);
        self.update_timeouts(id);
    }

    /// Handles the peer's report that it has read `bytes`.
    pub(in crate::kernel) fn on_window_update(&mut self, id: EndId, bytes: u64) {
        let connections = &mut self.connections;
        if !connections.contains(id) || connections[id].phase == Phase::Closed {
            return;
        }
        connections[id].sender.window_used -= bytes;
        connections[id].receiver.credit += bytes;
        self.flush(id);
        self.update_timeouts(id);
        self.wake_reader(id);
        self.free_if_unused(id);
    }

    fn transmit(&mut self, id: EndId, segment: Segment) -> Attempt {
        let (from, to) = self.connections.link(id);
        let (size, turn) = (segment.size, self.connections[id].sender.arrival_turn);
        if from == to {
            self.schedule_segment(id, turn, self.core.now);
        } else if !self.core.network.admits(from, to, size) {
            return Attempt::Full;
        } else if let Delivery::Arrives(at) = self.core.network.route_segment(
            (from, to),
            segment,
            self.connections.ports_of(id),
            self.core.now,
        ) {
            let cargo = Cargo::Segment { end: id, turn };
            let delay_ns = at.nanos() - self.core.now.nanos();
            self.transmit_packet(from, to, Packet { cargo, size, delay_ns });
        } else {
            self.transmit_packet(from, to, Packet { cargo: Cargo::Lost, size, delay_ns: 0 });
            return Attempt::Lost;
        }
        let end = &mut self.connections[id];
        end.sender.in_flight += 1;
        end.sender.losses = None;
        if !end.is_stream {
            end.sender.window_used += size;
        }
        Attempt::Left
    }

    /// Schedules a segment to arrive at `at`, but not before the earlier segments of its end.
    pub(in crate::kernel) fn schedule_segment(&mut self, id: EndId, turn: u32, at: SimTime) {
        if self.connections.is_current_turn(id, turn) {
            let sender = &mut self.connections[id].sender;
            sender.last_arrival = sender.last_arrival.max(at);
            let at = sender.last_arrival;
            self.core.push_internal(at, InternalEvent::SegmentArrival { end: id, turn });
        }
    }

    /// Returns the segments in flight to the send queue, because the peer ignored the first one.
    pub(super) fn take_back_segments(&mut self, id: EndId) {
        let end = &mut self.connections[id];
        let sender = &mut end.sender;
        for segment in sender.segments.iter_mut().take(sender.in_flight) {
            segment.attempts += 1;
            if !end.is_stream {
                sender.window_used -= segment.size;
            }
        }
        sender.in_flight = 0;
        sender.arrival_turn = sender.arrival_turn.wrapping_add(1);
        sender.last_arrival = self.core.now;
    }

    /// Pauses transmission. The pause doubles with each earlier failure, and ends by `deadline`.
    pub(super) fn back_off(&mut self, id: EndId, failures: u32, deadline: SimTime) {
        let factor = 1_u32.checked_shl(failures).unwrap_or(u32::MAX);
        let mut pause = self.core.network.timeouts.retransmit.saturating_mul(factor);
        let end = &self.connections[id];
        if end.is_socket() {
            pause = SocketTimer::pause(pause, end.phase != Phase::Open);
        }
        let at = self.core.now.saturating_add(pause.max(Duration::from_nanos(1))).min(deadline);
        let sender = &mut self.connections[id].sender;
        sender.is_backing_off = true;
        sender.retransmit_turn = sender.retransmit_turn.wrapping_add(1);
        let turn = sender.retransmit_turn;
        self.core.push_internal(at, InternalEvent::Retransmit { end: id, turn });
    }

    /// Sends a window update once the node has read half a window. The update does not join the
    /// send queue, because that queue may itself wait for the peer's window.
    pub(super) fn report_reads(&mut self, id: EndId) {
        let end = &self.connections[id];
        let window = self.connections[id.peer()].window;
        let is_due = end.phase == Phase::Open && end.receiver.unreported >= window.div_ceil(2);
        if !is_due || self.is_blocked(id) {
            return;
        }
        let (from, to) = self.connections.link(id);
        let delay_ns = if from == to { 0 } else { self.core.network.mean_latency_ns(from, to) };
        let bytes = std::mem::take(&mut self.connections[id].receiver.unreported);
        let update = InternalEvent::WindowUpdate { end: id.peer(), bytes };
        self.core.push_internal(self.core.now.saturating_add_nanos(delay_ns), update);
    }
}
