//! The methods of [`NodeHarness`] for connections.

use std::net::SocketAddrV4;

use crate::network::{ConnectionId, address_of, ephemeral_port};
use crate::node::Node;
use crate::node::connections::ConnectionEvent;
use crate::node::testing::{EffectOf, NodeHarness};
use crate::util::id::NodeId;

impl<N: Node> NodeHarness<N> {
    /// Delivers a new connection from `from`. Returns its id and the node's effects, or `None` if
    /// the node does not listen on `port`.
    pub fn accept(&mut self, from: NodeId, port: u16) -> Option<(ConnectionId, Vec<EffectOf<N>>)> {
        let mut accepted = None;
        let effects = self.step(|node, ctx| {
            let local = SocketAddrV4::new(address_of(ctx.me), port);
            let table = ctx.machine.connections_mut();
            let remote = SocketAddrV4::new(address_of(from), ephemeral_port(table.issued));
            accepted = table.accept(from, local, remote);
            if let Some(connection) = accepted {
                node.on_connection(ctx, connection, ConnectionEvent::Accepted { from, port });
            }
        });
        Some((accepted?, effects))
    }

    /// Delivers an event on a connection. With `Writable`, the peer has read all sent messages.
    pub fn connection(
        &mut self,
        connection: ConnectionId,
        event: ConnectionEvent<N::Message>,
    ) -> Vec<EffectOf<N>> {
        self.step(|node, ctx| {
            if let ConnectionEvent::Writable = event {
                ctx.machine.connections_mut().refund(connection, u64::MAX);
            }
            let has_failed = matches!(event, ConnectionEvent::Failed(_));
            node.on_connection(ctx, connection, event);
            if has_failed {
                ctx.machine.connections_mut().remove(connection);
            }
        })
    }
}
