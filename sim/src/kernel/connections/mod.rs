//! Connections: one mechanism for `ConnectionCalls` and for the streams that `ctx.send` opens.
//!
//! | file | subject |
//! |---|---|
//! | `calls.rs` | the node's calls, and their wait for a sync |
//! | `transmission.rs` | the send queue, retransmission and the window |
//! | `arrival.rs` | the handshake, and the answer to each segment |
//! | `acknowledgements.rs` | the stop of a sender whose reverse path has a fault |
//! | `reading.rs` | the receive queue, and the node's handlers |
//! | `closing.rs` | close, reset, timeouts and crashes |
//! | `socket_faults.rs` | injected resets and new addresses |
//! | `socket_timers.rs` | Linux's timeouts, for the connections of sockets |
//! | `streams.rs` | the choice of a connection for `ctx.send` |
//!
//! An [`EndId`] from an event or an outbox may be stale, so each entry point checks it first. An
//! entry point that can end a connection calls `free_if_unused` last. No other function frees a
//! connection that it uses.

mod acknowledgements;
mod arrival;
mod calls;
mod closing;
mod reading;
mod socket_faults;
mod socket_timers;
mod streams;
mod transmission;

pub(crate) use self::calls::HeldOutput;
use crate::kernel::router::Router;
use crate::network::EndId;
use crate::util::id::NodeId;

impl Router<'_> {
    /// Starts the timeouts of the connections that a new cut affects.
    pub(super) fn on_cut(&mut self, from: NodeId, to: NodeId) {
        for id in self.connections.ends_on_link(from, to) {
            self.update_timeouts(id);
        }
    }

    /// Resumes the connections of a link after its last cut or its last clog is released.
    pub(super) fn on_link_released(&mut self, from: NodeId, to: NodeId) {
        for id in self.connections.ends_on_link(from, to) {
            let end = &mut self.connections[id];
            // Real TCP does not learn that the link is back, so a socket keeps its backoff.
            if !end.is_socket() {
                end.sender.losses = None;
                end.sender.is_backing_off = false;
            }
            self.report_reads(id);
            self.flush(id);
            self.on_way_back_released(id.peer());
            self.update_timeouts(id);
            self.free_if_unused(id);
        }
    }

    /// Retransmits immediately after a lossy fault ends. Otherwise the exponential backoff could
    /// outlast the heal. The `dead_link` deadline stays, because another fault may still drop the
    /// segment. A socket keeps its backoff.
    pub(super) fn retransmit_now(&mut self, links: &[(NodeId, NodeId)]) {
        for &(from, to) in links {
            for id in self.connections.ends_on_link(from, to) {
                let end = &mut self.connections[id];
                if end.sender.losses.is_some() && !end.is_socket() {
                    end.sender.is_backing_off = false;
                    self.flush(id);
                }
                self.on_way_back_released(id.peer());
                self.free_if_unused(id);
            }
        }
    }

    /// Whether the link on which the end sends is cut.
    #[inline]
    fn is_cut(&self, id: EndId) -> bool {
        if self.core.network.is_quiet() {
            return false;
        }
        let (from, to) = self.connections.link(id);
        from != to && (self.core.network.is_cut(from, to) || self.is_port_cut(id))
    }

    /// Whether the link on which the end sends is cut or clogged.
    #[inline]
    fn is_blocked(&self, id: EndId) -> bool {
        if self.core.network.is_quiet() {
            return false;
        }
        let (from, to) = self.connections.link(id);
        from != to && (self.core.network.is_blocked(from, to) || self.is_port_cut(id))
    }

    /// Records that the cuts and clogs on the link of an end have affected its connection.
    fn meet_blocks(&self, id: EndId) {
        let link = self.connections.link(id);
        self.core.network.meet_cuts(link);
        self.core.network.meet_clogs(link);
    }

    fn is_port_cut(&self, id: EndId) -> bool {
        self.core.network.filters_ports
            && self
                .core
                .network
                .is_port_cut(self.connections.link(id), self.connections.ports_of(id))
    }
}
