//! Ordered streams: transmission, retransmission, in-order delivery and resets.

use std::time::Duration;

use crate::kernel::Kernel;
use crate::kernel::core::{Core, InternalEvent, Slot};
use crate::kernel::messages::InFlight;
use crate::kernel::sim::STREAM_BROKEN;
use crate::kernel::trace::TraceEvent;
use crate::network::{Delivery, Dropped, Frame, Outgoing, Packet, Segment, StreamConfig};
use crate::util::id::NodeId;
use crate::util::time::SimTime;

/// The digest tag for disconnect events.
const TAG: u64 = 9 << 56;

/// The result of one transmission attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    Left,
    /// The message must be retransmitted.
    Lost,
    /// The link's queue is full.
    Full,
}

impl Kernel {
    /// Sends a message on a stream, opening the stream if needed.
    pub(super) fn send_on_stream(&mut self, slot: u32) {
        let InFlight { from, to, kind, word, size, .. } = *self.core.messages.get(slot);
        let side = self.core.network.stream_side(from, to);
        if side.end.is_stale() {
            self.core.counts.lost += 1;
            self.trace_sent(slot, "lost");
            return self.drop_message(slot);
        }
        if !std::mem::replace(side.open, true) {
            self.watch_cut(from, to);
            self.watch_cut(to, from);
        }
        self.trace_sent(slot, "streams");
        let segment = Segment { slot, kind, word, size, attempts: 0 };
        let blocked = self.core.network.is_blocked(from, to);
        let lane = self.core.network.stream_side(from, to).out;
        let waits = blocked || !lane.held.is_empty();
        lane.held.push_back(Outgoing::Message(segment));
        if !waits {
            self.flush(from, to);
        }
    }

    /// Transmits queued messages until one is lost or the link is full.
    fn flush(&mut self, from: NodeId, to: NodeId) {
        while let Some(first) = self.core.network.stream_side(from, to).out.held.front().copied() {
            let Outgoing::Message(segment) = first else {
                if !self.close_lane(from, to) {
                    return;
                }
                continue;
            };
            match self.core.transmit(from, to, segment) {
                Attempt::Left => {
                    let lane = self.core.network.stream_side(from, to).out;
                    lane.held.pop_front();
                    lane.losses = 0;
                }
                Attempt::Lost if self.core.has_lost_for_too_long(from, to) => {
                    return self.break_stream(from, to);
                }
                Attempt::Lost => return self.core.retransmit_later(from, to),
                Attempt::Full => {
                    self.core.network.stream_side(from, to).out.wants_room = true;
                    return;
                }
            }
        }
    }

    /// Closes one direction of a stream, behind all earlier messages. Returns false if the link is
    /// still transmitting.
    fn close_lane(&mut self, from: NodeId, to: NodeId) -> bool {
        let idle = self.core.network.transmitter(from, to).is_idle();
        let lane = self.core.network.stream_side(from, to).out;
        if idle {
            lane.held.pop_front();
            self.core.send_reset(from, to);
        } else {
            lane.wants_room = true;
        }
        idle
    }

    /// Retransmits the first queued message. This also runs at the `dead_link` deadline, so a
    /// stream survives if its link has recovered by then.
    pub(super) fn on_stream_retry(&mut self, from: NodeId, to: NodeId, turn: u32) {
        let blocked = self.core.network.is_blocked(from, to);
        let lane = self.core.network.stream_side(from, to).out;
        // Do not retransmit on a cut or clogged link. Transmission resumes when that fault ends.
        if lane.retry_turn != turn || lane.losses == 0 || blocked {
            return;
        }
        self.flush(from, to);
    }

    /// Delivers the next frame, unless the stream broke in the meantime.
    pub(super) fn on_stream_arrival(&mut self, from: NodeId, to: NodeId, turn: u32) {
        match self.core.network.stream_side(from, to).out.receive_frame(turn) {
            None => {}
            Some(Frame::Reset) => {
                // Notify immediately, because a later message may arrive at the same instant.
                let side = self.core.network.stream_side(to, from);
                side.end.reset_coming = side.back.brings_reset();
                let slot = self.prepare_disconnect(to, from);
                self.on_disconnect(slot, to);
            }
            // The process is down, so its machine responds with a reset.
            Some(Frame::Message(slot)) if !self.is_up(to) => {
                self.drop_arrival(Slot::Message(slot), "host_down");
                self.reset(to, from);
            }
            Some(Frame::Message(slot)) => self.on_message(slot),
        }
    }

    /// Resumes a stream that waited for room on its link.
    pub(super) fn on_link_ready(&mut self, from: NodeId, to: NodeId) {
        if !self.core.network.has_stream(from, to) || self.core.network.is_blocked(from, to) {
            return;
        }
        if std::mem::take(&mut self.core.network.stream_side(from, to).out.wants_room) {
            self.flush(from, to);
        }
    }

    /// Resumes a stream after the last cut or clog of its link is released.
    pub(super) fn resume_stream(&mut self, from: NodeId, to: NodeId) {
        if !self.core.network.has_stream(from, to) || self.core.network.is_blocked(from, to) {
            return;
        }
        let lane = self.core.network.stream_side(from, to).out;
        lane.losses = 0;
        if std::mem::take(&mut lane.reset_held) {
            self.core.send_reset(from, to);
        }
        self.flush(from, to);
    }

    /// Retransmits immediately after a lossy fault ends. Otherwise the exponential backoff could
    /// outlast the heal. The `dead_link` deadline stays, because another fault may still drop the
    /// message.
    pub(super) fn retransmit_now(&mut self, links: &[(NodeId, NodeId)]) {
        for &(from, to) in links {
            if self.core.network.has_stream(from, to)
                && !self.core.network.is_blocked(from, to)
                && self.core.network.stream_side(from, to).out.losses > 0
            {
                self.flush(from, to);
            }
        }
    }

    /// Starts the `dead_link` timeout if the link is cut.
    pub(super) fn watch_cut(&mut self, from: NodeId, to: NodeId) {
        if !self.core.network.is_cut(from, to) {
            return;
        }
        let dead_link = self.core.network.stream_config().dead_link;
        let lane = self.core.network.stream_side(from, to).out;
        lane.cut_turn = lane.cut_turn.wrapping_add(1);
        let turn = lane.cut_turn;
        let at = self.core.now.saturating_add(dead_link);
        self.core.push_internal(at, InternalEvent::DeadLink { from, to, turn });
    }

    pub(super) fn on_cut_released(&mut self, from: NodeId, to: NodeId) {
        if self.core.network.has_stream(from, to) {
            let lane = self.core.network.stream_side(from, to).out;
            lane.cut_turn = lane.cut_turn.wrapping_add(1);
        }
        self.resume_stream(from, to);
    }

    pub(super) fn on_dead_link(&mut self, from: NodeId, to: NodeId, turn: u32) {
        if self.core.network.stream_side(from, to).out.cut_turn == turn {
            self.break_stream(from, to);
        }
    }

    /// Breaks a stream after a timeout: drops its messages and notifies both ends.
    fn break_stream(&mut self, one: NodeId, other: NodeId) {
        let now = self.core.now;
        let (out, back, was_open) = self.core.network.stream_side(one, other).clear(now);
        self.count_broken(one, other, out);
        self.count_broken(other, one, back);
        for (host, peer) in [(one.min(other), one.max(other)), (one.max(other), one.min(other))] {
            let end = self.core.network.stream_side(host, peer).end;
            let was_coming = std::mem::take(&mut end.reset_coming);
            if self.is_up(host) && (was_open || was_coming) {
                let slot = self.prepare_disconnect(host, peer);
                self.core.push(now, Slot::InternalEvent(slot));
            }
        }
        if was_open {
            self.core.reach_by_name(STREAM_BROKEN);
        }
    }

    /// Resets the streams of a crashed host.
    pub(super) fn reset_streams_of(&mut self, host: NodeId) {
        for peer in self.core.network.stream_peers(host) {
            *self.core.network.stream_side(host, peer).end = Default::default();
            if self.reset(host, peer) {
                self.core.reach_by_name(STREAM_BROKEN);
            }
        }
    }

    /// Closes the streams of a host that stopped gracefully. Its outgoing messages are delivered
    /// first, with retransmissions. Incoming messages are lost.
    pub(super) fn close_streams_of(&mut self, host: NodeId) {
        let now = self.core.now;
        for peer in self.core.network.stream_peers(host) {
            let peer_is_up = self.is_up(peer);
            let mut side = self.core.network.stream_side(host, peer);
            let waits = !side.out.held.is_empty();
            let (back, was_open) = side.close(now, peer_is_up);
            self.count_broken(peer, host, back);
            if !waits && !self.core.network.is_blocked(host, peer) {
                self.flush(host, peer);
            }
            if was_open {
                self.core.reach_by_name(STREAM_BROKEN);
            }
        }
    }

    /// Sends a reset from the host `gone` to its peer. The reset arrives after the link's mean
    /// latency. Returns true if the stream was open.
    fn reset(&mut self, gone: NodeId, peer: NodeId) -> bool {
        let now = self.core.now;
        let peer_is_up = self.is_up(peer);
        let mut side = self.core.network.stream_side(gone, peer);
        let (out, back, was_open) = side.clear(now);
        let (held, flying_until) = (out.reset_held, out.reset_at);
        let coming = peer_is_up && (was_open || side.other_end.reset_coming);
        side.other_end.reset_coming = coming;
        self.count_broken(gone, peer, out);
        self.count_broken(peer, gone, back);
        if !coming {
            return was_open;
        }
        if let Some(at) = flying_until {
            // Keep the arrival time of the reset that was already in flight.
            self.core.send_frame(gone, peer, Frame::Reset, at);
        } else if held || self.core.network.is_blocked(gone, peer) {
            self.core.network.stream_side(gone, peer).out.reset_held = true;
        } else {
            self.core.send_reset(gone, peer);
        }
        was_open
    }

    /// Drops the messages of a broken stream. Those blocked by a cut count as `cut`, the rest as
    /// `lost`.
    fn count_broken(&mut self, from: NodeId, to: NodeId, dropped: Dropped) {
        let cut = self.core.network.is_cut(from, to);
        for slot in dropped.held {
            let why = if cut { "cut" } else { "lost" };
            self.drop_arrival(Slot::Message(slot), why);
        }
        let queued = self.core.network.transmitter(from, to).abandon();
        for slot in dropped.in_flight.into_iter().chain(queued) {
            self.drop_arrival(Slot::Message(slot), "lost");
        }
    }

    /// Creates a disconnect event for `host` and returns its slot.
    fn prepare_disconnect(&mut self, host: NodeId, peer: NodeId) -> u32 {
        self.core.network.stream_side(host, peer).end.pending_disconnects += 1;
        let incarnation = self.core.hosts[host.index()].machine.incarnation;
        self.core.internals.insert(InternalEvent::Disconnect { host, peer, incarnation })
    }

    /// Notifies `host` of a broken stream, as soon as the host is ready.
    pub(super) fn on_disconnect(&mut self, slot: u32, host: NodeId) {
        let it = &self.core.hosts[host.index()];
        if it.ready_at > self.core.now || it.has_inbox() {
            self.postpone(host, Slot::InternalEvent(slot));
        } else {
            self.deliver_disconnect(slot);
        }
    }

    pub(super) fn deliver_disconnect(&mut self, slot: u32) {
        let InternalEvent::Disconnect { host, peer, .. } = self.core.internals.remove(slot) else {
            unreachable!("the caller checked that the event is a disconnect");
        };
        self.core.event(TAG | u64::from(host.number()), u64::from(peer.number()));
        self.core.network.stream_side(host, peer).end.pending_disconnects -= 1;
        self.core.trace(Some(host), TraceEvent::Disconnected { peer }, &"");
        self.handle(host, |nodes, core| nodes.disconnect(host, peer, core));
    }
}

impl Core {
    fn transmit(&mut self, from: NodeId, to: NodeId, segment: Segment) -> Attempt {
        let Segment { slot, size, .. } = segment;
        if !self.network.admits(from, to, size) {
            return Attempt::Full;
        }
        let fate = self.network.route_segment((from, to), segment, self.now);
        let mut packet = Packet { slot: None, size, delay_ns: 0 };
        match fate {
            Delivery::Arrives(at) => {
                packet.delay_ns = at.nanos() - self.now.nanos();
                packet.slot = Some(slot);
                self.transmit_packet(from, to, packet);
                Attempt::Left
            }
            Delivery::Lost
            | Delivery::Cut
            | Delivery::Clogged(_)
            | Delivery::Queued(_)
            | Delivery::SlowPath => {
                self.transmit_packet(from, to, packet);
                let lane = self.network.stream_side(from, to).out;
                if let Some(Outgoing::Message(first)) = lane.held.front_mut() {
                    first.attempts += 1;
                }
                Attempt::Lost
            }
        }
    }

    /// Whether the first queued message has been lost repeatedly for the whole `dead_link` timeout.
    fn has_lost_for_too_long(&mut self, from: NodeId, to: NodeId) -> bool {
        let dead_link = self.network.stream_config().dead_link;
        let lane = self.network.stream_side(from, to).out;
        lane.losses > 0 && self.now >= lane.losing_since.saturating_add(dead_link)
    }

    /// Schedules a retransmission with exponential backoff.
    fn retransmit_later(&mut self, from: NodeId, to: NodeId) {
        let now = self.now;
        let StreamConfig { dead_link, retransmit } = self.network.stream_config();
        let lane = self.network.stream_side(from, to).out;
        if lane.losses == 0 {
            lane.losing_since = now;
        }
        let pause = retransmit.saturating_mul(1_u32.checked_shl(lane.losses).unwrap_or(u32::MAX));
        let at = now.saturating_add(pause.max(Duration::from_nanos(1)));
        let at = at.min(lane.losing_since.saturating_add(dead_link));
        lane.losses += 1;
        lane.retry_turn = lane.retry_turn.wrapping_add(1);
        let turn = lane.retry_turn;
        self.push_internal(at, InternalEvent::StreamRetry { from, to, turn });
    }

    /// Schedules a frame to arrive at `at`, but not before earlier frames.
    pub(super) fn send_frame(&mut self, from: NodeId, to: NodeId, item: Frame, at: SimTime) {
        let (at, turn) = self.network.stream_side(from, to).out.send_frame(item, at);
        self.push_internal(at, InternalEvent::StreamArrival { from, to, turn });
    }

    fn send_reset(&mut self, from: NodeId, to: NodeId) {
        let at = self.now.saturating_add_nanos(self.network.mean_latency_ns(from, to));
        self.send_frame(from, to, Frame::Reset, at);
    }
}
