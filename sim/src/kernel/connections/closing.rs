//! The ways in which a connection ends: close, reset, timeout, and the end of a process or machine.

use crate::kernel::events::{InternalEvent, Slot};
use crate::kernel::router::Router;
use crate::kernel::trace::MessageFate;
use crate::network::{ConnectionError, Content, EndId, FinState, Inbound, Phase};
use crate::util::id::NodeId;

impl Router<'_> {
    /// Ends the connections of a host whose process is down.
    ///
    /// A machine with power closes them, as Linux does after `kill -9`. A machine without power
    /// forgets them and sends nothing. Call this function again if the power fails later, because
    /// the machine may still be delivering the messages of its dead process.
    pub(in crate::kernel) fn end_connections_of(&mut self, host: NodeId) {
        let has_power = self.core.hosts[host.index()].has_power;
        for id in self.connections.ends.on_host(host).collect::<Vec<_>>() {
            // Both ends of a loopback connection are in the list.
            if !self.connections.contains(id) {
                continue;
            }
            let end = &self.connections[id];
            // No segment has reached this end, so the next process can still accept it.
            if end.phase == Phase::Idle && !end.is_attached {
                continue;
            }
            self.note_broken_stream(id);
            if !has_power {
                self.detach(id);
                self.fail(id, ConnectionError::Reset);
                self.drop_unsent(id);
            } else if self.connections[id].phase != Phase::Open {
                self.detach(id);
                self.abort(id, ConnectionError::Reset);
            } else if self.connections[id].is_attached {
                self.close(id);
            }
            self.free_if_unused(id);
        }
        self.core.hosts[host.index()].machine.clear_connections(has_power, self.core.now);
    }

    /// Ends the outgoing direction, after all queued messages.
    pub(super) fn shut_down(&mut self, id: EndId) {
        let end = &mut self.connections[id];
        if end.phase != Phase::Closed && end.sender.fin == FinState::NotSent {
            end.sender.fin = FinState::Sent;
            self.queue_control(id, Content::Fin);
        }
    }

    /// Takes the end from its process. The machine still delivers the queued messages, unless the
    /// process leaves data unread (RFC 2525, section 2.17).
    pub(super) fn close(&mut self, id: EndId) {
        let must_reset = self.has_unread(id) && !self.connections[id].lingers;
        self.detach(id);
        if must_reset {
            return self.abort(id, ConnectionError::Reset);
        }
        self.shut_down(id);
        let end = &mut self.connections[id];
        if end.sender.fin == FinState::Arrived {
            end.phase = Phase::Closed;
            self.update_timeouts(id);
        }
    }

    fn has_unread(&self, id: EndId) -> bool {
        let end = &self.connections[id];
        let table = self.core.hosts[end.host.index()].machine.connections();
        let is_in_socket = table.zip(end.handle).is_some_and(|(table, id)| table.has_unread(id));
        let is_unread = |entry: &Inbound| matches!(entry, Inbound::Accepted | Inbound::Message(_));
        is_in_socket || end.receiver.queue.iter().any(is_unread)
    }

    /// Like [`Self::fail`], and resets the peer if the end has answered it.
    pub(super) fn abort(&mut self, id: EndId, error: ConnectionError) {
        let phase = self.connections[id].phase;
        self.fail(id, error);
        if matches!(phase, Phase::Accepting | Phase::Open) {
            self.send_reset(id);
        }
    }

    /// Closes the end without a word to its peer, and reports `error` after the unread messages.
    pub(super) fn fail(&mut self, id: EndId, error: ConnectionError) {
        if std::mem::replace(&mut self.connections[id].phase, Phase::Closed) == Phase::Closed {
            return;
        }
        self.drop_unsent(id);
        self.connections.push_inbound(id, Inbound::Failed(error));
        self.wake_reader(id);
        self.update_timeouts(id);
    }

    pub(super) fn send_reset(&mut self, id: EndId) {
        let last = self.connections[id].sender.segments.back();
        if last.is_none_or(|segment| segment.content != Content::Reset) {
            self.queue_control(id, Content::Reset);
        }
    }

    /// Drops the segments that are not in flight. Messages count as `cut` if a cut blocked them.
    pub(super) fn drop_unsent(&mut self, id: EndId) {
        let why = if self.is_cut(id) { MessageFate::Cut } else { MessageFate::Lost };
        let sender = &mut self.connections[id].sender;
        sender.is_backing_off = false;
        sender.losses = None;
        for segment in sender.segments.split_off(sender.in_flight) {
            if let Content::Message(slot) = segment.content {
                self.drop_arrival(Slot::Message(slot), why);
            }
        }
    }

    /// Separates the end from its process, and drops its unread messages.
    pub(super) fn detach(&mut self, id: EndId) {
        let end = &mut self.connections[id];
        end.is_attached = false;
        let unread = std::mem::take(&mut end.receiver.queue);
        if let Some(handle) = end.handle {
            let host = end.host;
            self.connections.handles.remove(&(host, handle));
        }
        for inbound in unread {
            if let Inbound::Message(slot) = inbound {
                self.drop_unread(id, slot);
            }
        }
        self.retire_stream(id);
    }

    pub(super) fn free_if_unused(&mut self, id: EndId) {
        if self.connections.contains(id) && self.connections.is_unused(id) {
            self.retire_stream(id);
            self.retire_stream(id.peer());
            self.connections.remove(id);
        }
    }

    pub(in crate::kernel) fn on_dead_link(&mut self, id: EndId, turn: u32) {
        if !self.connections.contains(id) {
            return;
        }
        let end = &self.connections[id];
        if !end.is_timing_out || end.timeout_turn != turn {
            return;
        }
        // The probes of keepalive are not segments, so they meet a fault only here.
        self.meet_blocks(id);
        self.meet_blocks(id.peer());
        if end.is_socket() {
            self.on_socket_timer(id);
        } else if self.is_probe_reset(id) {
            self.fail(id, ConnectionError::Reset);
        } else {
            self.time_out(id);
        }
        self.free_if_unused(id);
    }

    /// Fails an end that got no answer. The probes of a peer with keepalive got no answer either,
    /// so that peer fails too.
    pub(super) fn time_out(&mut self, id: EndId) {
        self.note_broken_stream(id);
        let mut ends = [id, id.peer()];
        ends.sort_by_key(|end| self.connections[*end].host);
        for other in ends {
            let end = &self.connections[other];
            let probes = end.has_keepalive && end.phase == Phase::Open && !end.is_finished();
            if other == id || probes {
                self.fail(other, ConnectionError::TimedOut);
            }
        }
    }

    /// A probe gets a reset if it reaches a machine that has forgotten the connection.
    pub(super) fn is_probe_reset(&self, id: EndId) -> bool {
        let end = &self.connections[id];
        let is_forgotten = self.connections[id.peer()].phase == Phase::Closed;
        let is_reachable = self.core.hosts[end.peer.index()].has_power
            && !self.has_unused_address(id.peer())
            && !self.is_blocked(id)
            && !self.is_blocked(id.peer());
        end.phase == Phase::Open && is_forgotten && is_reachable
    }

    /// Starts or stops the `dead_link` timeouts of both ends, after a change of their state.
    pub(super) fn update_timeouts(&mut self, id: EndId) {
        let is_cut = self.is_cut(id) || self.is_cut(id.peer());
        for id in [id, id.peer()] {
            let is_peer_closed = self.connections[id.peer()].phase == Phase::Closed;
            let is_ack_lost = self.review_missed_ack(id);
            let end = &mut self.connections[id];
            let is_unanswered = is_cut || is_ack_lost || is_peer_closed || end.sender.ignored > 0;
            end.sender.lacks_ack &= is_unanswered;
            if end.is_socket() {
                self.update_socket_timer(id, is_unanswered);
                continue;
            }
            let is_timing_out = match end.phase {
                Phase::Idle | Phase::Closed => false,
                Phase::Connecting | Phase::Accepting => true,
                Phase::Open => is_unanswered && end.expects_answer(),
            };
            let was_timing_out = std::mem::replace(&mut end.is_timing_out, is_timing_out);
            if is_timing_out && !was_timing_out {
                end.timeout_turn = end.timeout_turn.wrapping_add(1);
                let event = InternalEvent::DeadLink { end: id, turn: end.timeout_turn };
                self.core.push_internal(
                    self.core.now.saturating_add(self.core.network.timeouts.dead_link),
                    event,
                );
            }
        }
    }
}
