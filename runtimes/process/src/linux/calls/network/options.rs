//! The options of simulated sockets. Most have no effect, and are only remembered.

use nix::libc::{self, SOL_SOCKET};
use seedbed_sim::sockets::Readiness;

use super::addresses::write_sized;
use super::table::{SocketPair, SocketRef};
use crate::linux::calls::time::{Fraction, join_time};
use crate::linux::calls::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::clock::Timeout;
use crate::linux::queries::SocketQuery;
use crate::linux::supervisor::Supervisor;

/// No option has a longer value.
const VALUE_BYTES_MAX: u64 = 256;
/// The size of both buffers that a socket reports at first, as on Linux.
const BUFFER_BYTES: i32 = 208 << 10;

impl SocketPair {
    /// The time in the option `SO_RCVTIMEO` or `SO_SNDTIMEO`.
    pub(super) fn timeout(&self, name: i32) -> Timeout {
        let value = self.options.get(&[SOL_SOCKET, name]).map_or(&[][..], Vec::as_slice);
        let (&[seconds, fraction], _) = value.as_chunks() else { return Timeout::Never };
        match join_time([seconds, fraction].map(u64::from_le_bytes), Fraction::Microseconds) {
            Ok(time_ns @ 1..) => Timeout::After(time_ns),
            _ => Timeout::Never,
        }
    }

    /// Whether a read would return at once, and would not take a pending error.
    fn has_only_input(&self) -> bool {
        self.shown.contains(Readiness::READABLE) && !self.shown.contains(Readiness::ERROR)
    }

    /// Whether `SO_LINGER` is on, with a time of 0.
    pub(super) fn resets_on_close(&self) -> bool {
        let linger = self.options.get(&[SOL_SOCKET, libc::SO_LINGER]).map(Vec::as_slice);
        matches!(linger, Some([1..=u8::MAX, _, _, _, 0, 0, 0, 0]))
    }
}

impl Supervisor {
    pub(super) fn set_option(&mut self, call: &Call, socket: &SocketRef) -> CallResult {
        let [_, level, name, pointer, size, _] = call.arguments;
        let option = [level as i32, name as i32];
        let value =
            call.thread.read(pointer, u64::from(size as u32).min(VALUE_BYTES_MAX) as usize)?;
        let is_on = value.iter().any(|byte| *byte != 0);
        match option {
            [SOL_SOCKET, libc::SO_KEEPALIVE] => {
                self.ask_socket(socket, SocketQuery::SetKeepalive(is_on))?;
            }
            [SOL_SOCKET, libc::SO_REUSEPORT] => {
                self.ask_socket(socket, SocketQuery::SetPortSharing(is_on))?;
            }
            [libc::IPPROTO_IP, libc::IP_ADD_MEMBERSHIP] => {
                self.give_up("joins a multicast group, which is not simulated".to_owned());
            }
            _ => {}
        }
        self.sockets.pair(socket).options.insert(option, value);
        SUCCESS
    }

    pub(super) fn get_option(&mut self, call: &Call, socket: &SocketRef) -> CallResult {
        let [_, level, name, pointer, size, _] = call.arguments;
        let option = [level as i32, name as i32];
        let pair = self.sockets.pair(socket);
        if let Some(value) = pair.options.get(&option) {
            return write_sized(call.thread, pointer, size, value).and(SUCCESS);
        }
        let number = match option {
            [SOL_SOCKET, libc::SO_ERROR] => self
                .ask_socket(socket, SocketQuery::TakeError)
                .map_or_else(|error| error as i32, |_| 0),
            [SOL_SOCKET, libc::SO_DOMAIN] => libc::AF_INET,
            [SOL_SOCKET, libc::SO_TYPE] if pair.is_udp => libc::SOCK_DGRAM,
            [SOL_SOCKET, libc::SO_TYPE] => libc::SOCK_STREAM,
            [SOL_SOCKET, libc::SO_SNDBUF | libc::SO_RCVBUF] => BUFFER_BYTES,
            // These structures are all zeros by default, as on the near end.
            [SOL_SOCKET, libc::SO_LINGER | libc::SO_RCVTIMEO | libc::SO_SNDTIMEO] => {
                return Ok(Outcome::Pass);
            }
            _ => 0,
        };
        write_sized(call.thread, pointer, size, &number.to_le_bytes()).and(SUCCESS)
    }

    /// Handles `ioctl`.
    pub(super) fn control_socket(&mut self, call: &Call, socket: &SocketRef) -> CallResult {
        let [_, request, pointer, ..] = call.arguments;
        let count = match u64::from(request as u32) {
            libc::FIONREAD if self.sockets.pair(socket).has_only_input() => {
                let query = SocketQuery::Receive { length: u64::MAX, peeks: true };
                self.ask_socket(socket, query).map_or(0, |response| response.bytes.len() as u32)
            }
            libc::FIONREAD | libc::TIOCOUTQ => 0,
            _ => return Ok(Outcome::Pass),
        };
        call.thread.write(pointer, &count.to_le_bytes()).and(SUCCESS)
    }
}
