//! The descriptors of one process, and the objects that they refer to.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_linux::netstack::Sockets;
use seedbed_linux::sockets::{PlainSocket, SocketHandle, SocketTable};
use seedbed_sim::{Context, DiskResult, Node, VecMap};

use super::disk::DiskState;
use super::files::OpenFile;
use super::pipes::PipeEnd;
use super::polling::{Epoll, EventCounter, Timer};
use super::{CallResult, Errno};
use crate::linux::ending::Ending;
use crate::linux::process::Process;
use crate::linux::thread::Thread;

/// Simulated descriptors start here, above the few real ones of the simulator.
pub(crate) const FIRST_DESCRIPTOR: i32 = 256;

/// Identifies an open file description. It is the number of its first descriptor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DescriptionId(i32);

/// The state that a descriptor shares with its duplicates.
pub(super) struct Description {
    pub(super) object: Object,
    pub(super) is_nonblocking: bool,
    references: u32,
}

pub(super) enum Object {
    Socket(SocketHandle),
    File(OpenFile),
    Pipe(PipeEnd),
    /// Its state is in [`Io::epolls`].
    Epoll,
    Counter(EventCounter),
    /// Its state is in [`Io::timers`].
    Timer,
    /// Standard output or error, with the start of an incomplete line.
    Console(Vec<u8>),
    Null,
    Zero,
    Random,
}

/// Everything that a process has opened.
pub(crate) struct Io {
    pub(crate) sockets: Sockets,
    pub(super) socket_table: SocketTable,
    /// The results that no thread has taken yet.
    pub(crate) finished_syncs: BTreeMap<u64, DiskResult>,
    pub(super) disk: DiskState,
    pub(super) epolls: VecMap<DescriptionId, Epoll>,
    pub(super) timers: VecMap<DescriptionId, Timer>,
    pub(super) descriptions: VecMap<DescriptionId, Description>,
    descriptors: VecMap<i32, DescriptionId>,
    /// The descriptors without `FD_CLOEXEC`.
    pub(super) inheritable: BTreeSet<i32>,
    by_socket: VecMap<SocketHandle, DescriptionId>,
    /// Whether a descriptor has changed since the waiting threads were last woken.
    has_changed: bool,
}

impl Io {
    pub(crate) fn new<N: Node>(ctx: &mut Context<'_, N>) -> Io {
        let mut io = Io {
            sockets: Sockets::new(ctx),
            socket_table: SocketTable::default(),
            finished_syncs: BTreeMap::new(),
            disk: DiskState::new(ctx.file_system()),
            epolls: VecMap::new(),
            timers: VecMap::new(),
            descriptions: VecMap::new(),
            descriptors: VecMap::new(),
            inheritable: [libc::STDIN_FILENO, libc::STDOUT_FILENO, libc::STDERR_FILENO].into(),
            by_socket: VecMap::new(),
            has_changed: false,
        };
        io.insert(libc::STDIN_FILENO, Object::Null, false);
        io.insert(libc::STDOUT_FILENO, Object::Console(Vec::new()), false);
        io.insert(libc::STDERR_FILENO, Object::Console(Vec::new()), false);
        io
    }

    fn insert(&mut self, fd: i32, object: Object, is_nonblocking: bool) {
        let id = DescriptionId(fd);
        if let Object::Socket(socket) = object {
            self.by_socket.insert(socket, id);
        }
        self.descriptions.insert(id, Description { object, is_nonblocking, references: 1 });
        self.descriptors.insert(fd, id);
    }

    /// Fails with `EBADF` if another thread has closed the description meanwhile.
    #[inline]
    pub(super) fn get(&mut self, id: DescriptionId) -> CallResult<&mut Description> {
        self.descriptions.get_mut(&id).ok_or(Errno(libc::EBADF))
    }

    pub(super) fn object(&mut self, id: DescriptionId) -> CallResult<&mut Object> {
        Ok(&mut self.get(id)?.object)
    }

    /// Returns `None` unless the descriptor is a TCP or UDP socket with `O_NONBLOCK`.
    #[inline(always)]
    pub(super) fn nonblocking_socket(&mut self, fd: i32) -> Option<PlainSocket<'_>> {
        match self.descriptions.get(self.descriptors.get(&fd)?)? {
            Description { object: Object::Socket(handle), is_nonblocking: true, .. } => {
                self.socket_table.plain_socket(&mut self.sockets, *handle)
            }
            _ => None,
        }
    }

    /// Reports that the readiness of a description may have changed.
    #[inline]
    pub(super) fn signal(&mut self, id: DescriptionId) {
        self.has_changed = true;
        for epoll in self.epolls.values_mut() {
            epoll.enqueue(id);
        }
    }

    #[inline(always)]
    pub(super) fn collect_socket_changes(&mut self) {
        while let Some(socket) = self.sockets.take_changed() {
            if let Some(handle) = self.socket_table.handle_of(socket) {
                self.signal_socket(handle);
            }
        }
        while let Some(handle) = self.socket_table.take_changed() {
            self.signal_socket(handle);
        }
    }

    #[inline(never)]
    fn signal_socket(&mut self, handle: SocketHandle) {
        if let Some(&id) = self.by_socket.get(&handle) {
            self.signal(id);
        }
    }

    /// Whether the threads that wait for descriptors must look again.
    #[inline]
    pub(crate) fn take_change(&mut self) -> bool {
        self.collect_socket_changes();
        std::mem::take(&mut self.has_changed)
    }

    pub(super) fn close(&mut self, fd: i32) -> CallResult {
        let id = self.descriptors.remove(&fd).ok_or(Errno(libc::EBADF))?;
        self.inheritable.remove(&fd);
        self.release(id);
        Ok(0)
    }

    /// Keeps a description open until [`Io::release`].
    #[inline]
    pub(super) fn retain(&mut self, id: DescriptionId) {
        self.get(id).expect("an open description").references += 1;
    }

    #[inline]
    pub(super) fn release(&mut self, id: DescriptionId) {
        let description = self.get(id).expect("an open description");
        description.references -= 1;
        let is_last = description.references == 0;
        if let Object::File(_) = description.object {
            self.release_locks(id, is_last);
        }
        if is_last {
            self.remove(id);
        }
    }

    /// Frees a description that has no descriptor left.
    #[inline(never)]
    pub(super) fn remove(&mut self, id: DescriptionId) {
        if let Some(epoll) = self.epolls.get_mut(&id).filter(|epoll| epoll.waiters > 0) {
            epoll.is_closed = true;
            return;
        }
        self.epolls.remove(&id);
        self.timers.remove(&id);
        for epoll in self.epolls.values_mut() {
            epoll.forget(id);
        }
        match self.descriptions.remove(&id).map(|description| description.object) {
            Some(Object::Socket(socket)) => {
                self.by_socket.remove(&socket);
                self.socket_table.close(&mut self.sockets, socket);
                self.close_lost_descriptors();
            }
            Some(Object::Pipe(end)) => self.close_pipe(&end),
            _ => {}
        }
    }
}

/// Descriptors are unique in the whole run, so that a shared value cannot pass one on unnoticed.
impl Process {
    /// As on Linux, a call keeps its file open, even if another thread closes the descriptor.
    #[inline]
    pub(super) fn keeping_open<T>(&self, id: DescriptionId, call: impl FnOnce() -> T) -> T {
        self.io.borrow_mut().retain(id);
        let result = call();
        self.io.borrow_mut().release(id);
        result
    }

    fn next_descriptor(&'static self) -> i32 {
        let mut owners = self.run.descriptor_owners.borrow_mut();
        owners.push(self);
        FIRST_DESCRIPTOR + (owners.len() - 1) as i32
    }

    /// The process that has opened a descriptor, if that is not this one.
    pub(super) fn foreign_owner(&self, fd: i32) -> Option<&'static Process> {
        let index = usize::try_from(fd.checked_sub(FIRST_DESCRIPTOR)?).ok()?;
        let owner = *self.run.descriptor_owners.borrow().get(index)?;
        (!std::ptr::eq(owner, self)).then_some(owner)
    }

    pub(super) fn open(&'static self, object: Object, is_nonblocking: bool) -> DescriptionId {
        let fd = self.next_descriptor();
        self.io.borrow_mut().insert(fd, object, is_nonblocking);
        DescriptionId(fd)
    }

    pub(super) fn duplicate(&'static self, id: DescriptionId) -> CallResult {
        let (fd, mut io) = (self.next_descriptor(), self.io.borrow_mut());
        io.get(id)?.references += 1;
        io.descriptors.insert(fd, id);
        Ok(fd as usize)
    }

    #[inline(always)]
    pub(super) fn find(&self, fd: i32) -> CallResult<DescriptionId> {
        match self.io.borrow().descriptors.get(&fd) {
            Some(id) => Ok(*id),
            None => Err(self.reject_descriptor(fd)),
        }
    }

    #[cold]
    fn reject_descriptor(&self, fd: i32) -> Errno {
        if self.foreign_owner(fd).is_some() {
            let ending = Ending::shared_value(
                "uses a socket or file of another process. Open it in the host that uses it",
            );
            Thread::current().expect("a hosted thread").end_process(ending)
        }
        Errno(libc::EBADF)
    }
}

impl DescriptionId {
    /// The descriptor of a description that has just been opened.
    pub(super) fn descriptor(self) -> usize {
        self.0 as usize
    }
}
