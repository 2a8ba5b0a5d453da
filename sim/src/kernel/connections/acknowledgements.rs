//! Stops a sender whose acknowledgements cannot come back.
//!
//! Acknowledgements are not segments here, so the state of the reverse path stands for them. Once a
//! segment has been unacknowledged for one retransmission timeout, TCP repeats only that segment
//! (RFC 5681, section 3.1). The receiver discards the copies, so they need no events.

use crate::kernel::router::Router;
use crate::network::{Content, EndId};

/// The state of the link on which an end gets its acknowledgements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WayBack {
    Open,
    /// The acknowledgements arrive when the clog ends.
    Clogged,
    /// The link is cut, or loses every packet.
    Dead,
}

impl Router<'_> {
    /// Resumes an end after a fault on its reverse path has ended. A socket keeps its backoff.
    pub(super) fn on_way_back_released(&mut self, id: EndId) {
        let sender = &self.connections[id].sender;
        if sender.missed_ack_at.is_none() {
            return;
        }
        if sender.awaits_ack {
            self.flush(id);
        }
        self.update_timeouts(id);
    }

    /// Ends the backoff of a stopped end, because each segment of its peer carries the missing
    /// acknowledgements.
    pub(super) fn resume_if_acknowledged(&mut self, id: EndId) {
        if self.connections[id].sender.awaits_ack && self.way_back(id) == WayBack::Open {
            let sender = &mut self.connections[id].sender;
            sender.awaits_ack = false;
            sender.is_backing_off = false;
            self.flush(id);
        }
    }

    #[inline]
    pub(super) fn way_back(&self, id: EndId) -> WayBack {
        let (from, to) = self.connections.link(id.peer());
        if from == to || self.core.network.is_quiet() {
            WayBack::Open
        } else if self.is_cut(id.peer())
            || self.core.network.loses_everything((from, to), self.connections.ports_of(id))
        {
            WayBack::Dead
        } else if self.core.network.is_clogged(from, to) {
            WayBack::Clogged
        } else {
            WayBack::Open
        }
    }

    /// Acknowledges a segment of `id` that has just arrived, unless the reverse path prevents it.
    pub(super) fn acknowledge(&mut self, id: EndId) {
        let way_back = self.way_back(id);
        if way_back == WayBack::Open {
            return;
        }
        self.meet_blocks(id.peer());
        let sender = &mut self.connections[id].sender;
        sender.missed_ack_at.get_or_insert(self.core.now);
        sender.lacks_ack |= way_back == WayBack::Dead;
    }

    /// Decides whether the next segment of an end must wait for an acknowledgement.
    pub(super) fn must_await_ack(&mut self, id: EndId, content: Content) -> bool {
        let timeout = self.core.network.timeouts.retransmit;
        let missed_at = self.connections[id].sender.missed_ack_at;
        let is_overdue = missed_at.is_some_and(|at| self.core.now >= at.saturating_add(timeout));
        let must_wait = is_overdue
            && matches!(content, Content::Message(_) | Content::Fin)
            && self.way_back(id) != WayBack::Open;
        self.connections[id].sender.awaits_ack = must_wait;
        must_wait
    }

    /// Forgets a missed acknowledgement once the reverse path is open. Returns whether the end
    /// waits for one that cannot come.
    pub(super) fn review_missed_ack(&mut self, id: EndId) -> bool {
        if self.connections[id].sender.missed_ack_at.is_none() {
            return false;
        }
        let way_back = self.way_back(id);
        if way_back == WayBack::Open {
            self.connections[id].sender.missed_ack_at = None;
        }
        way_back == WayBack::Dead
    }
}
