//! The timeouts of the ends that belong to sockets. They follow Linux instead of `dead_link`.

use crate::kernel::connections::acknowledgements::WayBack;
use crate::kernel::events::InternalEvent;
use crate::kernel::router::Router;
use crate::network::{Awaited, ConnectionError, EndId, Phase, TcpTimers};

impl Router<'_> {
    /// Probes the peer, or fails the end at its deadline.
    pub(super) fn on_socket_timer(&mut self, id: EndId) {
        let (end, peer) = (&self.connections[id], &self.connections[id.peer()]);
        let Some(timer) = &end.socket_timer else { return };
        let Some(awaited) = timer.awaited else { return };
        // A probe cannot overtake the segments that are on their way.
        let is_quiet = end.sender.in_flight == 0 && peer.sender.segments.is_empty();
        if is_quiet && self.is_probe_reset(id) {
            self.fail(id, ConnectionError::Reset);
        } else if self.core.now >= timer.deadline(awaited, self.core.network.timeouts) {
            // An open connection survives the report of an absent peer, but ends with that error.
            let error = if self.is_unreachable(id) {
                ConnectionError::Unreachable
            } else {
                ConnectionError::TimedOut
            };
            self.fail(id, error);
        } else {
            self.schedule_socket_timer(id);
        }
    }

    /// Retransmits at the final heal. A backoff of 2 minutes would outlast the bounds of liveness.
    pub(in crate::kernel) fn end_socket_backoffs(&mut self) {
        let connections = &self.connections;
        let of_sockets = connections.ends.all().filter(|id| connections[*id].is_socket());
        for id in of_sockets.collect::<Vec<_>>() {
            if !self.connections.contains(id) || self.is_cut(id) {
                continue;
            }
            let end = &mut self.connections[id];
            end.sender.is_backing_off = false;
            end.sender.losses = None;
            // The peer may still be booting, so its silence goes on with a short pause.
            end.sender.ignored = end.sender.ignored.min(1);
            if let Some(timer) = &mut end.socket_timer {
                timer.awaited.take_if(|awaited| *awaited == Awaited::DataAck);
            }
            self.flush(id);
            self.update_timeouts(id);
            self.free_if_unused(id);
        }
    }

    /// Whether the end stands for an address that its host never had, or no longer has.
    pub(super) fn has_unused_address(&self, id: EndId) -> bool {
        let end = &self.connections[id];
        end.is_socket() && self.core.shared.host_at(*end.address.ip(), end.host) != Some(end.host)
    }

    /// Whether the end is a socket that learns that no machine has the address of its peer.
    pub(super) fn is_unreachable(&self, id: EndId) -> bool {
        let end = &self.connections[id];
        let lacks_power = !self.core.hosts[end.peer.index()].has_power;
        let is_reported = end.is_socket() && self.connections.reports_absent_peer(id);
        (lacks_power && is_reported) || self.has_unused_address(id.peer())
    }

    pub(super) fn set_socket_timers(&mut self, id: EndId, options: TcpTimers) {
        if let Some(timer) = &mut self.connections[id].socket_timer {
            timer.options = options;
            self.schedule_socket_timer(id);
            self.update_timeouts(id);
        }
    }

    /// Starts, changes or stops the timer, after a change of the end's state.
    pub(super) fn update_socket_timer(&mut self, id: EndId, is_unanswered: bool) {
        let is_blocked = self.is_blocked(id);
        let end = &mut self.connections[id];
        let (has_data, is_finished) = (end.has_unacknowledged(), end.is_finished());
        let is_stalled = is_blocked || end.is_window_full() || end.sender.awaits_ack;
        let Some(timer) = &mut end.socket_timer else { return };
        // `TCP_USER_TIMEOUT` also limits the time for which data waits on its host.
        let is_late = is_stalled && timer.options.user_timeout_ms.is_some();
        let lacks_progress = is_unanswered || is_late || end.sender.losses.is_some();
        let awaited = match end.phase {
            Phase::Connecting => Some(Awaited::SynAck),
            Phase::Accepting => Some(Awaited::HandshakeAck),
            Phase::Open if is_finished => None,
            Phase::Open if has_data && lacks_progress => Some(Awaited::DataAck),
            Phase::Open if end.has_keepalive && is_unanswered => Some(Awaited::KeepaliveAck),
            Phase::Idle | Phase::Open | Phase::Closed => None,
        };
        end.is_timing_out = awaited.is_some();
        if timer.awaited != awaited {
            timer.awaited = awaited;
            timer.since = self.core.now;
            self.schedule_socket_timer(id);
        }
    }

    fn schedule_socket_timer(&mut self, id: EndId) {
        let end = &mut self.connections[id];
        let Some(timer) = &end.socket_timer else { return };
        let Some(at) = timer.next_event(self.core.now, self.core.network.timeouts) else { return };
        end.timeout_turn = end.timeout_turn.wrapping_add(1);
        let event = InternalEvent::DeadLink { end: id, turn: end.timeout_turn };
        self.core.push_internal(at, event);
    }

    /// Ends the waits that a segment of `from` answers, and those that its acknowledgement answers.
    pub(super) fn note_socket_arrival(&mut self, from: EndId) {
        let to = from.peer();
        let Some(timer) = &mut self.connections[to].socket_timer else { return };
        timer.last_heard = self.core.now;
        timer.awaited.take_if(|awaited| *awaited == Awaited::KeepaliveAck);

        let is_acknowledged =
            self.connections[to].phase == Phase::Open && self.way_back(from) != WayBack::Dead;
        if is_acknowledged && let Some(timer) = &mut self.connections[from].socket_timer {
            timer.last_heard = self.core.now;
            timer.awaited = None;
        }
    }
}
