//! The options of sockets. Keepalive, port sharing, a zero linger and the timeouts of calls take
//! effect. The others are only stored and read back. The scenario decides when a connection counts
//! as dead.

use std::collections::BTreeMap;

use libc::{IPPROTO_IP, SOL_SOCKET};
use seedbed_sim::sockets::SocketKind;

use super::descriptors::Direction;
use super::sockets::errno_of;
use super::{CallResult, not_simulated};
use crate::linux::native::memory::Word;
use crate::linux::process::Process;

/// The defaults of Linux that are not zero.
const BUFFER_BYTES: i32 = 212_992;
const TIME_TO_LIVE: i32 = 64;

#[derive(Clone)]
pub(super) struct SocketOptions {
    pub(super) protocol: SocketKind,
    /// The bytes of each option that has been set, by level and name.
    values: BTreeMap<(i32, i32), Vec<u8>>,
}

impl SocketOptions {
    pub(super) fn new(protocol: SocketKind) -> SocketOptions {
        SocketOptions { protocol, values: BTreeMap::new() }
    }

    /// `SO_LINGER` is on, with a time of zero.
    pub(super) fn resets_on_close(&self) -> bool {
        let linger = self.values.get(&(SOL_SOCKET, libc::SO_LINGER));
        let fields = linger.and_then(|bytes| bytes.split_at_checked(size_of::<i32>()));
        fields.is_some_and(|(is_on, seconds)| !is_zero(is_on) && is_zero(seconds))
    }

    /// `SO_REUSEPORT` is on.
    pub(super) fn shares_port(&self) -> bool {
        self.values.get(&(SOL_SOCKET, libc::SO_REUSEPORT)).is_some_and(|value| !is_zero(value))
    }

    pub(super) fn timeout_ns(&self, direction: Direction) -> Option<u64> {
        let name = match direction {
            Direction::Receive => libc::SO_RCVTIMEO,
            Direction::Send => libc::SO_SNDTIMEO,
        };
        let (fields, _) = self.values.get(&(SOL_SOCKET, name))?.as_chunks();
        let [seconds, microseconds] = fields.first_chunk()?.map(u64::from_ne_bytes);
        let timeout = seconds.saturating_mul(1_000_000).saturating_add(microseconds);
        (timeout > 0).then_some(timeout.saturating_mul(1_000))
    }
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

pub(super) fn set(process: &Process, [fd, level, name, value, len, _]: [Word; 6]) -> CallResult {
    let (id, key) = (process.find(fd.int())?, (level.int(), name.int()));
    let value = value.bytes(len.int() as usize)?;
    let mut io = process.io.borrow_mut();
    let (socket, options) = io.socket(id)?;
    options.values.insert(key, value.to_vec());
    match key {
        (SOL_SOCKET, libc::SO_KEEPALIVE) => io.sockets.set_keepalive(socket, !is_zero(value)),
        (SOL_SOCKET, libc::SO_REUSEPORT) => io.sockets.set_port_sharing(socket, !is_zero(value)),
        (IPPROTO_IP, libc::IP_ADD_MEMBERSHIP) => not_simulated("multicast"),
        _ => {}
    }
    Ok(0)
}

pub(super) fn get(process: &Process, [fd, level, name, mut out, len, _]: [Word; 6]) -> CallResult {
    let (id, key) = (process.find(fd.int())?, (level.int(), name.int()));
    let room = len.read::<u32>()? as usize;
    let mut io = process.io.borrow_mut();
    let (socket, options) = io.socket(id)?;
    let number = |value: i32| value.to_ne_bytes().to_vec();
    let value = match (options.values.get(&key), key) {
        (Some(value), _) => value.clone(),
        (None, (SOL_SOCKET, libc::SO_TYPE)) => number(match options.protocol {
            SocketKind::Tcp => libc::SOCK_STREAM,
            SocketKind::Udp => libc::SOCK_DGRAM,
        }),
        (None, (SOL_SOCKET, libc::SO_ERROR)) => {
            number(io.sockets.take_error(socket).map_or(0, errno_of))
        }
        (None, (SOL_SOCKET, libc::SO_RCVBUF | libc::SO_SNDBUF)) => number(BUFFER_BYTES),
        (None, (IPPROTO_IP, libc::IP_TTL)) => number(TIME_TO_LIVE),
        (None, _) => vec![0; room],
    };
    let count = value.len().min(room);
    out.bytes_mut(count)?.copy_from_slice(&value[..count]);
    len.write(count as u32)?;
    Ok(0)
}
