//! The sockets of one program.

use std::collections::BTreeSet;

use seedbed_linux::netstack::{SocketId, Sockets};
use seedbed_linux::sockets::{Reply, SocketHandle, SocketStatus, SocketTable};

use crate::linux::queries::{SocketQuery, SocketResponse};

#[derive(Debug, Default)]
pub(in crate::linux) struct NetworkDevice {
    pub(in crate::linux) table: SocketTable,
    /// The sockets with an event that the supervisor has not heard of.
    changed: BTreeSet<SocketHandle>,
}

impl NetworkDevice {
    /// Remembers an event for the next step. Returns `false` for a socket of another owner.
    pub(in crate::linux) fn note_change(&mut self, id: SocketId) -> bool {
        let Some(handle) = self.table.handle_of(id) else { return false };
        self.changed.insert(handle);
        true
    }

    pub(in crate::linux) fn take_changes(&mut self, sockets: &Sockets) -> Vec<SocketStatus> {
        let changed = std::mem::take(&mut self.changed);
        changed.into_iter().map(|handle| self.table.status(sockets, handle)).collect()
    }

    pub(in crate::linux) fn answer(
        &mut self,
        sockets: &mut Sockets,
        query: SocketQuery,
    ) -> SocketResponse {
        let mut result = Ok(Reply::default());
        let handle = match query {
            SocketQuery::Open(socket_type) => Some(self.table.open(sockets, socket_type)),
            SocketQuery::Use(handle, request) => {
                result = self.table.answer(sockets, handle, request);
                Some(handle)
            }
            SocketQuery::Close(handle) => {
                self.table.close(sockets, handle);
                None
            }
        };
        let status = handle.map(|handle| self.table.status(sockets, handle));
        SocketResponse { result, status, has_local_output: self.table.take_local_output() }
    }
}
