//! `sendto` and `recvfrom` without flags, for a runtime that can borrow the buffer.
//!
//! These calls have the results of [`SocketCall`](super::SocketCall) with `O_NONBLOCK`, but they
//! need no request and no copy of their arguments.

use crate::netstack::Sockets;

use super::addresses::store_address;
use super::inet::InetSocket;
use crate::errno::CallResult;
use crate::memory::CallerMemory;

/// Whether the arguments of `sendto` or `recvfrom` need none of the general rules.
#[inline]
pub fn is_plain_transfer(number: i64, arguments: [u64; 6]) -> bool {
    const ADDRESS_BYTES_MAX: u32 = size_of::<libc::sockaddr_storage>() as u32;
    // Neither flag changes such a call.
    const IGNORED_FLAGS: i32 = libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL;
    let [_, buffer, length, flags, _, address_length] = arguments;
    let is_valid = match number {
        libc::SYS_sendto => address_length as u32 <= ADDRESS_BYTES_MAX && length <= u16::MAX.into(),
        libc::SYS_recvfrom => length <= i32::MAX as u64,
        _ => false,
    };
    is_valid && buffer != 0 && flags as i32 & !IGNORED_FLAGS == 0
}

/// A TCP or UDP socket, for one call that passes [`is_plain_transfer`].
#[derive(Debug)]
pub struct PlainSocket<'a> {
    pub(super) socket: &'a mut InetSocket,
    pub(super) sockets: &'a mut Sockets,
    /// The flag of [`SocketTable::take_local_output`](super::SocketTable::take_local_output).
    pub(super) has_local_output: &'a mut bool,
}

impl PlainSocket<'_> {
    /// Whether this kind of socket needs none of the general rules either. A stream has them for
    /// addresses, and for SIGPIPE.
    #[inline(always)]
    pub fn accepts(&self, number: i64, [.., flags, address, _]: [u64; 6]) -> bool {
        let may_signal = number == libc::SYS_sendto && flags as i32 & libc::MSG_NOSIGNAL == 0;
        !self.socket.is_tcp() || (address == 0 && !may_signal)
    }

    /// Sends bytes to a `sockaddr`, or else to the socket's peer.
    #[inline(always)]
    pub fn send(self, bytes: &[u8], to: Option<&[u8]>) -> CallResult<usize> {
        let route = to.and_then(|to| self.socket.plain_route(self.sockets, bytes.len(), to));
        if let Some((to, header)) = route {
            self.sockets.send_datagram(self.socket.id, bytes, to, None, header)?;
            return Ok(bytes.len());
        }
        let result = if self.socket.is_tcp() {
            self.socket.write_bytes(self.sockets, bytes)
        } else {
            self.socket.send_datagram(self.sockets, bytes, to, &[])
        };
        *self.has_local_output |= std::mem::take(&mut self.socket.has_local_output);
        result
    }

    /// Receives bytes or one datagram, and returns the number of stored bytes. `address` and `size`
    /// are the last arguments of `recvfrom`.
    #[inline(always)]
    pub fn receive(
        self,
        memory: &impl CallerMemory,
        buffer: &mut [u8],
        [address, size]: [u64; 2],
    ) -> CallResult<usize> {
        if self.socket.is_tcp() {
            return self.socket.read_into(self.sockets, buffer, false);
        }
        let (count, sender) = self.sockets.read_datagram(self.socket.id, buffer)?;
        if address != 0 {
            store_address(memory, address, size, &self.socket.encode(sender))?;
        }
        Ok(count)
    }
}
