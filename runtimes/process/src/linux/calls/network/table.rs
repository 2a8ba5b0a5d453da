//! The real descriptors that stand for simulated sockets.
//!
//! The program holds the *near end* of a local socket pair, and the supervisor holds the *far end*.
//! No data of the program passes through the pair. The supervisor only makes the near end readable
//! and writable when the simulated socket is. The real `poll`, `epoll`, `dup` and `fork` then work
//! on simulated sockets.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixListener};

use nix::poll::PollTimeout;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::socket::{self, MsgFlags, UnixAddr, sockopt};
use nix::sys::stat::{FileStat, fstat};
use seedbed_sim::sockets::Readiness;

use crate::linux::queries::{Handle, SocketState};

/// The abstract address at which the supervisor accepts far ends.
const ADDRESS: &[u8] = b"seedbed";
/// With the smallest send buffer, a socket is not writable while this many bytes are unread.
const FILLER_BYTES: usize = 2048;
const WITHOUT_WAIT: MsgFlags = MsgFlags::MSG_DONTWAIT.union(MsgFlags::MSG_NOSIGNAL);

/// A simulated socket on which a call works.
pub(in crate::linux::calls) struct SocketRef {
    pub(super) near_end: OwnedFd,
    pub(super) inode: u64,
}

impl SocketRef {
    pub(in crate::linux::calls) fn new(near_end: OwnedFd, status: &FileStat) -> SocketRef {
        SocketRef { near_end, inode: status.st_ino }
    }
}

#[derive(Debug)]
pub(super) struct SocketPair {
    pub(super) handle: Handle,
    pub(super) is_udp: bool,
    /// The values that the program has set, by level and name.
    pub(super) options: BTreeMap<[i32; 2], Vec<u8>>,
    far_end: OwnedFd,
    /// The readiness that the near end has.
    pub(super) shown: Readiness,
}

impl SocketPair {
    /// Whether both ends report `POLLHUP`, although the program may still have the socket.
    fn is_hung_up(&self) -> bool {
        self.shown.contains(Readiness::READ_CLOSED | Readiness::HUNG_UP)
    }

    /// Adds readiness. After an event, an edge-triggered `epoll` must report the socket again.
    fn raise(&mut self, readiness: Readiness, is_event: bool) {
        let (far_end, new) = (self.far_end.as_raw_fd(), readiness - self.shown);
        // These calls fail only if the near end is closed, or has many unread bytes already.
        if new.contains(Readiness::READABLE)
            || (is_event && readiness.contains(Readiness::READABLE))
        {
            let _ = socket::send(far_end, &[0], WITHOUT_WAIT);
        }
        if new.contains(Readiness::WRITABLE) {
            let _ = socket::recv(far_end, &mut [0; FILLER_BYTES], WITHOUT_WAIT);
        }
        if new.contains(Readiness::READ_CLOSED) {
            let _ = socket::shutdown(far_end, socket::Shutdown::Write);
        }
        let was_hung_up = self.is_hung_up();
        self.shown |= readiness;
        if self.is_hung_up() && !was_hung_up {
            let _ = socket::shutdown(far_end, socket::Shutdown::Both);
        }
    }

    /// Makes the near end show exactly this readiness. Returns whether it has gained any.
    pub(super) fn show(&mut self, near_end: &OwnedFd, readiness: Readiness) -> bool {
        let (near_end, lost) = (near_end.as_raw_fd(), self.shown - readiness);
        if lost.contains(Readiness::READABLE) {
            // The buffer is larger than the number of single bytes that a socket can hold.
            let _ = socket::recv(near_end, &mut [0; 4096], WITHOUT_WAIT);
        }
        if lost.contains(Readiness::WRITABLE) {
            let _ = socket::send(near_end, &[0; FILLER_BYTES], WITHOUT_WAIT);
        }
        let has_gained = !self.shown.contains(readiness);
        self.shown -= lost;
        self.raise(readiness, false);
        has_gained
    }
}

#[derive(Debug)]
pub(in crate::linux) struct SocketTable {
    listener: UnixListener,
    /// Reports the far ends that are hung up, as they are once the near end has been closed.
    hang_ups: Epoll,
    /// The device of all sockets.
    device: u64,
    /// By the inode of the near end.
    pairs: BTreeMap<u64, SocketPair>,
    inodes: BTreeMap<Handle, u64>,
}

impl SocketTable {
    pub(in crate::linux) fn new() -> io::Result<SocketTable> {
        // The supervisor needs a descriptor for each socket of all its processes.
        let (_, most) = getrlimit(Resource::RLIMIT_NOFILE)?;
        setrlimit(Resource::RLIMIT_NOFILE, most, most)?;
        let listener = UnixListener::bind_addr(&SocketAddr::from_abstract_name(ADDRESS)?)?;
        Ok(SocketTable {
            device: fstat(&listener)?.st_dev,
            listener,
            hang_ups: Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?,
            pairs: BTreeMap::new(),
            inodes: BTreeMap::new(),
        })
    }

    pub(in crate::linux::calls) fn has(&self, file: &FileStat) -> bool {
        file.st_dev == self.device && self.pairs.contains_key(&file.st_ino)
    }

    pub(super) fn pair(&mut self, socket: &SocketRef) -> &mut SocketPair {
        self.pairs.get_mut(&socket.inode).expect("a simulated socket")
    }

    /// Turns a new local socket into the near end of a pair.
    pub(super) fn add(
        &mut self,
        near_end: &OwnedFd,
        state: SocketState,
        is_udp: bool,
    ) -> io::Result<()> {
        socket::setsockopt(near_end, sockopt::SndBuf, &0)?;
        socket::connect(near_end.as_raw_fd(), &UnixAddr::new_abstract(ADDRESS)?)?;
        let far_end = OwnedFd::from(self.listener.accept()?.0);
        let handle = state.socket;
        self.hang_ups.add(&far_end, EpollEvent::new(EpollFlags::empty(), handle))?;

        let (options, shown) = (BTreeMap::new(), Readiness::WRITABLE);
        let mut pair = SocketPair { handle, is_udp, options, far_end, shown };
        pair.show(near_end, Readiness::from_bits_retain(state.readiness));
        let inode = fstat(near_end)?.st_ino;
        self.pairs.insert(inode, pair);
        self.inodes.insert(handle, inode);
        Ok(())
    }

    /// Shows an event. No event takes readiness away, so the far end is enough.
    pub(super) fn on_event(&mut self, state: SocketState) {
        if let Some(pair) =
            self.inodes.get(&state.socket).and_then(|inode| self.pairs.get_mut(inode))
        {
            pair.raise(Readiness::from_bits_retain(state.readiness), true);
        }
    }

    /// Removes the sockets that no process has any longer, oldest first. `is_open` looks for a
    /// device and an inode among the descriptors of all processes, which is slow.
    pub(super) fn take_closed(&mut self, is_open: impl Fn(u64, u64) -> bool) -> Vec<SocketPair> {
        if self.pairs.is_empty() {
            return Vec::new();
        }
        let mut events = vec![EpollEvent::empty(); self.pairs.len()];
        let count = self.hang_ups.wait(&mut events, PollTimeout::ZERO).expect("it does not wait");
        let mut handles = Vec::from_iter(events[..count].iter().map(EpollEvent::data));
        handles.sort_unstable();
        handles.retain(|handle| {
            let inode = self.inodes[handle];
            !self.pairs[&inode].is_hung_up() || !is_open(self.device, inode)
        });
        let inodes = handles.iter().filter_map(|handle| self.inodes.remove(handle));
        inodes.filter_map(|inode| self.pairs.remove(&inode)).collect()
    }
}
