//! Streams: the connections that `ctx.send` opens on demand.
//!
//! A stream has keepalive, and no handshake, port or window. A host uses one stream to each peer
//! until it has handled that stream's disconnect. The messages of a newer stream wait until then.

use crate::disk::SyncId;
use crate::kernel::Kernel;
use crate::kernel::connections::HeldOutput;
use crate::kernel::messages::InFlight;
use crate::kernel::router::Router;
use crate::kernel::simulation::STREAM_BROKEN;
use crate::kernel::trace::TraceEvent;
use crate::network::{ConnectionError, Content, EndId, Inbound, Phase};
use crate::util::id::NodeId;

/// The digest tag for disconnect events.
const TAG: u64 = 9 << 56;

impl Kernel {
    pub(super) fn read_from_stream(&mut self, id: EndId, inbound: Inbound) {
        if let Inbound::Message(slot) = inbound {
            let message = *self.core.messages.get(slot);
            return self.deliver_message(slot, &message);
        }
        let (host, peer) = self.connections.link(id);
        self.router().detach(id);
        self.core.event(TAG | u64::from(host.number()), u64::from(peer.number()));
        self.core.trace(Some(host), TraceEvent::Disconnected { peer }, &"");
        self.step(host, |nodes, core| nodes.disconnect(host, peer, core));
    }
}

impl Router<'_> {
    /// Sends a message on the stream to its receiver.
    pub(in crate::kernel) fn send_on_stream(&mut self, slot: u32) {
        let id = self.stream_for(slot);
        self.queue_message(id, slot);
    }

    /// Breaks the stream of a message that a failed sync drops. Later messages would follow a gap.
    pub(super) fn break_stream_of(&mut self, slot: u32) {
        let InFlight { from, to, .. } = *self.core.messages.get(slot);
        if self.uses_stream(from, to) && self.core.hosts[from.index()].is_up {
            let id = self.stream_for(slot);
            self.note_broken_stream(id);
            self.abort(id, ConnectionError::Aborted);
        }
    }

    /// The sync for which the last message of a stream waits, if any.
    pub(in crate::kernel) fn stream_gate(&self, from: NodeId, to: NodeId) -> Option<SyncId> {
        let cold = self.core.hosts[from.index()].cold.as_ref();
        let outbox = &cold.filter(|_| self.uses_stream(from, to))?.outbox;
        outbox.iter().rev().find_map(|&(gate, output)| match output {
            HeldOutput::Message(slot) if self.core.messages.get(slot).to == to => Some(gate),
            _ => None,
        })
    }

    fn uses_stream(&self, from: NodeId, to: NodeId) -> bool {
        let is_to_other_host = to != from && (to.number() as usize) < self.core.hosts.len();
        is_to_other_host && self.core.network.has_streams()
    }

    /// Returns the sender's end of the stream for a message, and opens that stream if needed.
    fn stream_for(&mut self, slot: u32) -> EndId {
        let InFlight { from, to, word, .. } = *self.core.messages.get(slot);
        let id = self.connections.current_stream(from, to).unwrap_or_else(|| {
            self.core.network.contacts.add(from, to);
            let id = self.connections.insert((from, to), word, true);
            self.attach_stream(id.peer());
            id
        });
        self.attach_stream(id);
        id
    }

    /// Opens an idle end if its process is running.
    fn attach_stream(&mut self, id: EndId) {
        let end = &mut self.connections[id];
        if end.phase == Phase::Idle && self.core.hosts[end.host.index()].is_up {
            end.phase = Phase::Open;
            end.is_attached = true;
        }
    }

    /// Replaces the handshake before a segment arrives at a stream's end.
    pub(super) fn prepare_stream(&mut self, id: EndId, content: Content) {
        if content != Content::Reset {
            self.attach_stream(id);
        }
        if self.connections[id].phase == Phase::Idle {
            self.close_stream(id);
        }
        if self.connections[id].phase == Phase::Closed {
            return;
        }
        // The peer has opened a new stream, so the ends that it has forgotten need not time out.
        let streams = self.connections.streams.on_link(self.connections.link(id));
        for older in streams.take_while(|other| *other != id).collect::<Vec<_>>() {
            if self.connections[older.peer()].phase == Phase::Closed {
                self.close_stream(older);
                self.free_if_unused(older);
            }
        }
    }

    fn close_stream(&mut self, id: EndId) {
        self.fail(id, ConnectionError::Reset);
        if !self.connections[id].is_attached {
            self.retire_stream(id);
        }
    }

    /// Ends the connections of a host that stopped gracefully. Its streams deliver all outgoing
    /// messages, even if the peers keep sending.
    pub(in crate::kernel) fn close_connections_of(&mut self, host: NodeId) {
        for id in self.connections.streams.on_host(host).collect::<Vec<_>>() {
            let end = &mut self.connections[id];
            end.lingers = end.is_attached;
        }
        self.end_connections_of(host);
    }

    /// Reaches [`STREAM_BROKEN`] if the end belongs to a stream that is open on both hosts.
    pub(super) fn note_broken_stream(&mut self, id: EndId) {
        let connections = &self.connections;
        let is_open = [id, id.peer()].iter().all(|end| connections[*end].phase == Phase::Open);
        if is_open && connections[id].is_stream {
            self.core.reach_by_name(STREAM_BROKEN);
        }
    }

    /// Lets the next stream to the same peer take the place of this end.
    pub(super) fn retire_stream(&mut self, id: EndId) {
        let (host, peer) = self.connections.link(id);
        if self.connections.streams.remove((host, peer), id)
            && let Some(next) = self.connections.current_stream(host, peer)
        {
            self.wake_reader(next);
        }
    }
}
