//! The answer of a machine to each arriving segment. It does not depend on whether the process is
//! busy or paused.

use crate::kernel::Kernel;
use crate::kernel::events::Slot;
use crate::kernel::router::Router;
use crate::kernel::trace::MessageFate;
use crate::network::{ConnectionError, Content, EndId, FinState, Inbound, Phase};
use crate::node::connections::Listener;
use crate::util::time::SimTime;

/// ARP gives up after 3 s. A handshake has been retransmitted this often by then.
const RETRIES_DURING_ARP: u32 = 2;

impl Kernel {
    /// Handles the arrival of the oldest segment that the end `from` has in flight.
    pub(in crate::kernel) fn on_segment_arrival(&mut self, from: EndId, turn: u32) {
        if !self.connections.is_current_turn(from, turn) {
            return;
        }
        let to = from.peer();
        self.router().take_segment(from);
        if self.connections.is_readable(to) {
            // Run the handler now, because a later message may arrive at the same instant.
            let slot = self.router().prepare_wake_up(to);
            self.on_readable(slot, to);
        }
        self.router().free_if_unused(from);
    }
}

impl Router<'_> {
    /// Passes the oldest segment of `from` to its peer, unless the peer ignores it.
    fn take_segment(&mut self, from: EndId) {
        let to = from.peer();
        let content = self.connections[from].sender.segments[0].content;
        if self.ignores(to, content) {
            self.on_segment_ignored(from);
        } else {
            let sender = &mut self.connections[from].sender;
            sender.segments.pop_front();
            sender.in_flight -= 1;
            sender.ignored = 0;
            self.note_socket_arrival(from);
            self.receive(to, content);
            self.resume_if_ignored(to);
            self.resume_if_acknowledged(to);
        }
        self.update_timeouts(from);
    }

    /// Whether the sender gets no answer, and must retransmit the segment.
    fn ignores(&self, to: EndId, content: Content) -> bool {
        let has_power = self.core.hosts[self.connections[to].host.index()].has_power
            && !self.has_unused_address(to);
        match content {
            // These segments need no answer. Without power the end is closed, and discards them.
            Content::Ack | Content::Reset => false,
            // Linux drops a request while the backlog is full.
            Content::Syn => {
                !has_power || self.listener_of(to).is_some_and(|listener| !listener.is_accepting)
            }
            Content::SynAck | Content::Message(_) | Content::Fin => !has_power,
        }
    }

    fn listener_of(&self, id: EndId) -> Option<&Listener> {
        let end = &self.connections[id];
        self.core.hosts[end.host.index()].machine.connections()?.listener(end.address)
    }

    fn on_segment_ignored(&mut self, from: EndId) {
        self.take_back_segments(from);
        let end = &mut self.connections[from];
        if end.phase == Phase::Closed {
            return self.drop_unsent(from);
        }
        let failures = end.sender.ignored;
        end.sender.ignored += 1;
        if end.phase == Phase::Connecting
            && failures >= RETRIES_DURING_ARP
            && self.is_unreachable(from)
        {
            return self.fail(from, ConnectionError::Unreachable);
        }
        // `update_timeouts` sets the deadline.
        self.back_off(from, failures, SimTime::MAX);
    }

    /// Retransmits at once if the peer's machine has ignored this end, and has now sent a segment.
    fn resume_if_ignored(&mut self, id: EndId) {
        let sender = &mut self.connections[id].sender;
        if sender.ignored > 0 {
            sender.ignored = 0;
            sender.is_backing_off = false;
            self.flush(id);
        }
    }

    fn receive(&mut self, id: EndId, content: Content) {
        if self.connections[id].is_stream {
            self.prepare_stream(id, content);
        }
        match (self.connections[id].phase, content) {
            (_, Content::Reset) => self.receive_reset(id),
            (Phase::Closed, _) => self.receive_when_closed(id, content),
            (_, Content::Syn) if self.listener_of(id).is_some() => {
                self.connections[id].phase = Phase::Accepting;
                self.queue_control(id, Content::SynAck);
            }
            (_, Content::Syn) => {
                self.connections[id].phase = Phase::Closed;
                self.send_reset(id);
            }
            (_, Content::SynAck) => {
                let ack = self.connections.control_segment(id, Content::Ack);
                let end = &mut self.connections[id];
                end.phase = Phase::Open;
                end.sender.segments.push_front(ack);
                self.connections.push_inbound(id, Inbound::Connected);
                self.flush(id);
            }
            (_, Content::Ack) => {
                let end = &mut self.connections[id];
                end.phase = Phase::Open;
                end.is_attached = true;
                self.connections.push_inbound(id, Inbound::Accepted);
            }
            (_, Content::Message(slot)) => self.receive_message(id, slot),
            (_, Content::Fin) => self.receive_fin(id),
        }
    }

    fn receive_message(&mut self, id: EndId, slot: u32) {
        self.acknowledge(id.peer());
        let end = &self.connections[id];
        if end.is_attached {
            return self.connections.push_inbound(id, Inbound::Message(slot));
        }
        // No process will read the message. TCP tells the sender so (RFC 1122, section 4.2.2.13).
        let lingers = end.lingers;
        self.drop_unread(id, slot);
        if !lingers {
            self.abort(id, ConnectionError::Reset);
            self.connections[id.peer()].sender.lacks_ack = true;
        }
    }

    fn receive_fin(&mut self, id: EndId) {
        self.connections[id].receiver.has_fin = true;
        self.acknowledge_fin(id.peer());
        if self.connections[id].is_stream {
            // A stream has no half-close: its peer's process is gone.
            self.fail(id, ConnectionError::Reset);
        } else {
            self.connections.push_inbound(id, Inbound::EndOfStream);
        }
    }

    fn acknowledge_fin(&mut self, id: EndId) {
        self.acknowledge(id);
        let end = &mut self.connections[id];
        end.sender.fin = FinState::Arrived;
        if !end.is_attached {
            end.phase = Phase::Closed;
        }
    }

    fn receive_reset(&mut self, id: EndId) {
        let end = &self.connections[id];
        if end.phase == Phase::Connecting {
            self.fail(id, ConnectionError::Refused);
        } else if !end.is_finished() {
            self.fail(id, ConnectionError::Reset);
        }
    }

    fn receive_when_closed(&mut self, id: EndId, content: Content) {
        let has_closed_in_order = self.connections[id].sender.fin == FinState::Arrived;
        match content {
            Content::Ack => return,
            Content::Fin if has_closed_in_order => return self.acknowledge_fin(id.peer()),
            Content::Message(slot) => self.drop_unread(id, slot),
            Content::Syn | Content::SynAck | Content::Fin | Content::Reset => {}
        }
        // The sender must time out if the reset is lost.
        self.connections[id.peer()].sender.lacks_ack = true;
        self.send_reset(id);
    }

    /// Drops a message that has reached the machine of `id`.
    pub(super) fn drop_unread(&mut self, id: EndId, slot: u32) {
        let is_up = self.core.hosts[self.connections[id].host.index()].is_up;
        self.drop_arrival(
            Slot::Message(slot),
            if is_up { MessageFate::Lost } else { MessageFate::HostDown },
        );
    }
}
