//! Sockets. [`seedbed_linux::sockets`] has the rules of the calls.

use seedbed_linux::errno::{self, CallError};
use seedbed_linux::files::SentPart;
use seedbed_linux::machine::USER_ID;
use seedbed_linux::sockets::{
    Attempt, ControlMessage, DESCRIPTOR_REQUESTS, Domain, Endpoint, Outgoing, Reply, Request,
    SOCKET_CALLS, SocketCall, SocketHandle, SocketStatus, SocketType, control_interface,
    is_plain_transfer,
};
use seedbed_sim::LogLevel;
use seedbed_sim::control::LogLine;

use super::copy::Copier;
use super::io::{DescriptionId, Io, Object};
use super::{CallResult, Errno, fail_call, paths, signals};
use crate::linux::native::memory::{HostedMemory, Word};
use crate::linux::process::Process;
use crate::linux::thread::{Thread, Wait};

/// The crate `libc` may lack this number on aarch64.
const SENDFILE: i64 = syscalls::Sysno::sendfile as i64;

/// Handles the calls of [`PlainSocket`](seedbed_linux::sockets::PlainSocket), unless they may wait.
#[inline(always)]
pub(super) fn dispatch_plain(thread: &Thread, number: i64, all: &[Word; 6]) -> Option<CallResult> {
    if !is_plain_transfer(number, all.map(Word::bits)) || thread.is_next_poll_a_wait() {
        return None;
    }
    let [fd, mut buffer, length, _, address, size] = *all;
    let mut io = thread.process.io.borrow_mut();
    let socket = io.nonblocking_socket(fd.int())?;
    if !socket.accepts(number, all.map(Word::bits)) {
        return None;
    }
    let result = if number == libc::SYS_sendto {
        let to = address.bytes(size.int() as usize).ok().filter(|to| !to.is_empty());
        socket.send(buffer.bytes(length.size()).ok()?, to)
    } else {
        let buffer = buffer.bytes_mut(length.size()).ok()?;
        socket.receive(&HostedMemory, buffer, [address.bits(), size.bits()])
    };
    drop(io);
    let result = result.or_else(fail_call);
    if result == Err(Errno(libc::EAGAIN)) {
        thread.count_poll();
    }
    Some(result)
}

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let (process, [first, second, third, fourth, ..]) = (thread.process, *all);
    let needs_socket = match number {
        libc::SYS_socket | libc::SYS_socketpair => {
            let pair = (number == libc::SYS_socketpair).then_some(fourth);
            return Some(
                open(process, [first, second, third].map(Word::int), pair).or_else(fail_call),
            );
        }
        libc::SYS_read | libc::SYS_readv | libc::SYS_write | libc::SYS_writev | SENDFILE => false,
        libc::SYS_ioctl if !DESCRIPTOR_REQUESTS.contains(&u64::from(second.int() as u32)) => false,
        _ if SOCKET_CALLS.contains(&number) => true,
        _ => return None,
    };
    let Ok(id) = process.find(first.int()) else { return Some(Err(Errno(libc::EBADF))) };
    let Ok(&mut Object::Socket(handle)) = process.io.borrow_mut().object(id) else {
        return needs_socket.then_some(Err(Errno(libc::ENOTSOCK)));
    };
    let arguments = all.map(|word| word.size() as u64);
    if number == libc::SYS_ioctl {
        let own = process.io.borrow().sockets.own_address();
        if let Some(result) = control_interface(&HostedMemory, own, arguments) {
            return Some(result.and(Ok(0)).or_else(fail_call));
        }
    }
    Some(process.keeping_open(id, || HostedSocket { thread, id, handle }.run(number, arguments)))
}

/// Handles `socket`, or `socketpair` with the place for the `pair`.
fn open(
    process: &'static Process,
    [family, kind, protocol]: [i32; 3],
    pair: Option<Word>,
) -> errno::CallResult<usize> {
    let socket_type = SocketType::parse(family, kind, protocol)?;
    process.io.borrow_mut().socket_table.set_credentials([process.id() as u32, USER_ID, USER_ID]);
    let Some(out) = pair else {
        let handle = process.io.borrow_mut().open_socket(socket_type);
        return Ok(install(process, handle, kind));
    };
    let handles = process.io.borrow_mut().socket_table.open_pair(socket_type)?;
    out.write(handles.map(|handle| install(process, handle, kind) as i32))?;
    Ok(0)
}

fn install(process: &'static Process, handle: SocketHandle, flags: i32) -> usize {
    process.open(Object::Socket(handle), flags & libc::SOCK_NONBLOCK != 0).descriptor()
}

/// Lets the simulator deliver the packets that a call has sent to its own host.
#[inline]
pub(super) fn await_local_delivery(thread: &Thread) {
    let has_output = thread.process.io.borrow_mut().socket_table.take_local_output();
    if has_output {
        thread.wait_for(Wait::Time, Some(thread.process.now() + 1));
    }
}

impl Io {
    fn open_socket(&mut self, socket_type: SocketType) -> SocketHandle {
        self.socket_table.open(&mut self.sockets, socket_type)
    }

    fn socket_status(&self, handle: SocketHandle) -> SocketStatus {
        self.socket_table.status(&self.sockets, handle)
    }

    pub(super) fn close_lost_descriptors(&mut self) {
        while let Some(fd) = self.socket_table.take_lost_descriptor() {
            // This fails only if the program has guessed the number, and closed it.
            let _ = self.close(fd);
        }
    }
}

fn send_file(
    thread: &'static Thread,
    call: &mut SocketCall<'_>,
    arguments: [u64; 6],
) -> errno::CallResult<Attempt> {
    let files = &mut Copier::new(thread);
    while let Some(part) = SentPart::read(arguments, call.done, files, &HostedMemory)? {
        let start = call.done;
        let attempt = call.send_bytes(&part.bytes)?;
        part.finish(call.done - start, files, &HostedMemory)?;
        if call.done - start < part.bytes.len() {
            return Ok(attempt);
        }
    }
    Ok(Attempt::Done(call.done))
}

/// Repeats an attempt while it waits. The attempt records its progress, which a signal returns.
pub(super) fn repeat_attempt(
    thread: &Thread,
    mut attempt: impl FnMut(&mut usize) -> errno::CallResult<Attempt>,
) -> CallResult {
    let (process, start) = (thread.process, thread.process.now());
    let (mut done, mut has_slept) = (0, false);
    loop {
        match attempt(&mut done) {
            Ok(Attempt::Done(result)) => return Ok(result),
            Ok(Attempt::Waits { timeout_ns, expired }) => {
                let deadline = timeout_ns.map(|timeout| start.saturating_add(timeout));
                if deadline.is_some_and(|deadline| process.now() >= deadline) {
                    return expired.or_else(fail_call);
                }
                match (done, deadline) {
                    (0, None) => signals::check_restartable(thread)?,
                    (0, Some(_)) => signals::check(thread)?,
                    (done, _) if signals::check(thread).is_err() => return Ok(done),
                    _ => {}
                }
                thread.wait_for(Wait::Io, deadline);
            }
            // An event during the sleep must not be lost on an edge-triggered reader.
            Err(CallError::Errno(libc::EAGAIN)) if !has_slept && thread.count_poll() => {
                has_slept = true
            }
            Err(error) => return fail_call(error),
        }
    }
}

/// Runs a part of a call without a wait. Returns `None` if the description is not a socket.
pub(super) fn with_socket<T>(
    thread: &'static Thread,
    id: DescriptionId,
    action: impl FnOnce(&mut SocketCall<'_>) -> T,
) -> Option<T> {
    let Ok(&mut Object::Socket(handle)) = thread.process.io.borrow_mut().object(id) else {
        return None;
    };
    let socket = &mut HostedSocket { thread, id, handle };
    Some(action(&mut SocketCall { memory: &HostedMemory, socket, is_nonblocking: true, done: 0 }))
}

/// The socket of one call.
struct HostedSocket {
    thread: &'static Thread,
    id: DescriptionId,
    handle: SocketHandle,
}

impl HostedSocket {
    fn run(&mut self, number: i64, arguments: [u64; 6]) -> CallResult {
        let thread = self.thread;
        let is_nonblocking = thread.process.io.borrow_mut().get(self.id)?.is_nonblocking;
        let mut call = SocketCall { memory: &HostedMemory, socket: self, is_nonblocking, done: 0 };
        repeat_attempt(thread, |done| {
            let attempt = match number {
                SENDFILE => send_file(thread, &mut call, arguments),
                _ => call.attempt(number, arguments),
            };
            *done = call.done;
            attempt
        })
    }

    fn answer(&self, request: Request) -> errno::CallResult<Reply> {
        let io = &mut *self.thread.process.io.borrow_mut();
        let reply = io.socket_table.answer(&mut io.sockets, self.handle, request);
        io.close_lost_descriptors();
        reply
    }

    /// Ordinary tests bind servers to `localhost`. Here their clients would see only a refusal.
    fn log_local_bind(&self, request: &Request) {
        let process = self.thread.process;
        if let Request::Bind(address) = request
            && process.is_traced()
            && process.run.test.try_borrow().is_ok_and(|test| test.body.is_some())
            && let Ok(address) = address.inet()
            && address.ip().to_canonical().is_loopback()
        {
            let text =
                format!("seedbed: only this host can reach {address}; for others, bind 0.0.0.0");
            process.log(LogLine { level: LogLevel::Warn, text });
        }
    }

    /// Finds the file that the address of a Unix socket names. `bind` creates it.
    fn look_up(&self, request: &mut Request) -> CallResult<()> {
        let creates = matches!(request, Request::Bind(_));
        if let Request::Bind(address)
        | Request::Connect(address)
        | Request::Send(Outgoing { to: Some(address), .. }) = request
            && let Some(path) = address.path()
        {
            let find = if creates { paths::create_socket } else { paths::find_socket };
            address.inode = Some(find(self.thread.process, path)?);
        }
        Ok(())
    }

    /// Replaces the descriptors in a message by new `copies`, which the receiver gets.
    fn copy_rights(&self, request: &mut Request, copies: &mut Vec<i32>) -> errno::CallResult {
        let (process, Request::Send(message)) = (self.thread.process, request) else {
            return Ok(());
        };
        for control in &mut message.controls {
            let Some(descriptors) = control.rights() else { continue };
            let start = copies.len();
            for fd in descriptors {
                copies.push(process.duplicate(process.find(fd)?)? as i32);
            }
            *control = ControlMessage::with_rights(&copies[start..]);
        }
        Ok(())
    }
}

impl Endpoint for HostedSocket {
    fn status(&self) -> SocketStatus {
        self.thread.process.io.borrow().socket_status(self.handle)
    }

    fn ask(&mut self, mut request: Request) -> errno::CallResult<Reply> {
        if self.status().socket_type.domain != Domain::Unix {
            self.log_local_bind(&request);
            return self.answer(request);
        }
        self.look_up(&mut request)?;
        let mut copies = Vec::new();
        let reply = self.copy_rights(&mut request, &mut copies).and_then(|()| self.answer(request));
        if reply.is_err() {
            for fd in copies {
                self.thread.process.io.borrow_mut().close(fd)?;
            }
        }
        reply
    }

    fn install(&mut self, accepted: SocketStatus, flags: i32) -> errno::CallResult<usize> {
        Ok(install(self.thread.process, accepted.handle, flags))
    }

    fn signal_broken_pipe(&mut self) {
        signals::send(self.thread.process, Some(self.thread), libc::SIGPIPE)
            .expect("a valid signal");
    }
}
