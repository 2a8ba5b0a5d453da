//! The calls on sockets. [`seedbed_linux::sockets`] has the rules of the simulated ones.

mod ancillary;
mod local;
mod mirrors;
mod send_file;
mod splice;

use std::os::fd::OwnedFd;
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::FileStat;
use seedbed_linux::errno::{self, CallError};
use seedbed_linux::sockets::{
    Attempt, DESCRIPTOR_FLAGS, DESCRIPTOR_REQUESTS, Domain, Endpoint, Reply, Request, SOCKET_CALLS,
    SocketCall, SocketStatus, SocketType, control_interface,
};
use seedbed_linux::time::Timeout;
use syscalls::Sysno;

pub(in crate::linux) use self::mirrors::SocketMirrors;
use super::transfer::is_nonblocking;
use super::{Call, CallResult, OpenFile, Outcome, SUCCESS};
use crate::linux::native::kernel;
use crate::linux::queries::{SocketQuery, SocketResponse};
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::Registers;

/// The calls that work on sockets, and on other descriptors too.
const GENERAL_CALLS: [Sysno; 6] =
    [Sysno::read, Sysno::readv, Sysno::write, Sysno::writev, Sysno::ioctl, Sysno::sendfile];

pub(in crate::linux) fn is_socket(file: &FileStat) -> bool {
    file.st_mode & libc::S_IFMT == libc::S_IFSOCK
}

impl Call {
    pub(super) fn number(&self) -> i64 {
        self.name.id().into()
    }

    fn works_on_sockets(&self) -> bool {
        GENERAL_CALLS.contains(&self.name) || SOCKET_CALLS.contains(&self.number())
    }
}

/// A simulated socket during one attempt of a call.
struct MirroredSocket<'a> {
    supervisor: &'a mut Supervisor,
    call: &'a Call,
    near_end: &'a OwnedFd,
    status: SocketStatus,
    /// The result of the real call that has taken the place of `accept`.
    executed: Option<i64>,
}

impl Endpoint for MirroredSocket<'_> {
    fn status(&self) -> SocketStatus {
        self.status
    }

    fn ask(&mut self, request: Request) -> errno::CallResult<Reply> {
        let supervisor = &mut *self.supervisor;
        let has_blocked = supervisor.thread(self.call.thread).call.has_blocked;
        if self.status.must_wait(&request, has_blocked) {
            return Err(CallError::Errno(libc::EAGAIN));
        }
        let receives = matches!(request, Request::Receive(_));
        let sent =
            if let Request::Send(message) = &request { Some(message.bytes.clone()) } else { None };
        if let Request::Connect(address) = &request
            && let Ok(address) = address.inet()
        {
            supervisor.record_argument(address.to_string().as_bytes());
        }
        let response = supervisor.ask_network(SocketQuery::Use(self.status.handle, request));
        self.status = response.status.unwrap_or(self.status);
        if supervisor.sockets.show(self.near_end, self.status) {
            supervisor.epoch += 1;
        }
        let reply = response.result?;
        if let Some(bytes) = &sent {
            supervisor.record_argument(&bytes[..reply.count]);
            supervisor.has_sent = true;
        }
        if receives || sent.is_some() {
            supervisor.thread(self.call.thread).count_transfer();
        }
        Ok(reply)
    }

    fn install(&mut self, accepted: SocketStatus, flags: i32) -> errno::CallResult<usize> {
        let result = self.supervisor.create_near_end(self.call, accepted, flags);
        self.executed = Some(result);
        usize::try_from(result).map_err(|_| CallError::Errno(-result as i32))
    }

    fn signal_broken_pipe(&mut self) {
        signal_broken_pipe(self.call);
    }
}

pub(super) fn signal_broken_pipe(call: &Call) {
    kernel::send_signal(call.process.0, Some(call.thread.0), libc::SIGPIPE)
        .expect("the caller exists");
}

impl Supervisor {
    /// Handles all calls on sockets, except that `transfer.rs` finds the plain reads and writes.
    pub(super) fn network_call(&mut self, call: &Call) -> Option<CallResult> {
        let on_other = match call.name {
            Sysno::socket | Sysno::socketpair => return Some(self.open_socket(call)),
            Sysno::ioctl | Sysno::sendfile => None,
            _ if SOCKET_CALLS.contains(&call.number()) => Some(Err(Errno::ENOTSOCK)),
            _ => return None,
        };
        let Ok(file) = self.open_file(call, call.arguments[0]) else {
            return Some(Err(Errno::EBADF));
        };
        if is_socket(&file.status) {
            return Some(self.call_on_socket(call, file));
        }
        on_other
    }

    fn open_socket(&mut self, call: &Call) -> CallResult {
        let [family, kind, protocol, ..] = call.arguments.map(|argument| argument as i32);
        match SocketType::parse(family, kind, protocol) {
            Err(error) => self.fail_call(error),
            Ok(SocketType { domain: Domain::Unix, .. }) => Ok(Outcome::Pass),
            Ok(_) if self.launch.address.is_none() => {
                self.output.refused_calls.push("socket".to_owned());
                Err(Errno::EAFNOSUPPORT)
            }
            Ok(_) if call.name == Sysno::socketpair => Err(Errno::EOPNOTSUPP),
            Ok(socket_type) => {
                let status =
                    self.ask_network(SocketQuery::Open(socket_type)).status.ok_or(Errno::EIO)?;
                Ok(Outcome::Executed(self.create_near_end(call, status, kind)))
            }
        }
    }

    /// Makes the call return a descriptor for a new simulated socket.
    fn create_near_end(&mut self, call: &Call, status: SocketStatus, flags: i32) -> i64 {
        let local_socket = Registers {
            orig_rax: Sysno::socket.id() as u64,
            rdi: libc::AF_UNIX as u64,
            rsi: (libc::SOCK_STREAM | (flags & DESCRIPTOR_FLAGS)) as u64,
            rdx: 0,
            ..call.registers
        };
        let result = self.execute(call, Some(local_socket));
        if result < 0 {
            self.ask_network(SocketQuery::Close(status.handle));
            return result;
        }
        let near_end = self.borrow(call, result as u64).map_err(Into::into);
        if let Err(error) = near_end.and_then(|near_end| self.sockets.add(&near_end, status)) {
            self.give_up(format!("cannot get another socket: {error}"));
        }
        result
    }

    /// Continues a blocked call, whose descriptor another thread may have closed or replaced.
    pub(super) fn resume_socket_call(&mut self, call: &Call) -> Option<CallResult> {
        let socket = self.thread(call.thread).awaited_socket.take()?;
        let result = self.use_socket(call, &socket.descriptor, &socket.status);
        self.thread(call.thread).awaited_socket = Some(socket);
        Some(result)
    }

    pub(super) fn call_on_socket(&mut self, call: &Call, socket: Rc<OpenFile>) -> CallResult {
        let result = self.use_socket(call, &socket.descriptor, &socket.status);
        if let Ok(Outcome::Block(_)) = result {
            self.thread(call.thread).awaited_socket = Some(socket);
        }
        result
    }

    fn use_socket(&mut self, call: &Call, socket: &OwnedFd, file: &FileStat) -> CallResult {
        match call.name {
            Sysno::sendfile => return self.send_file(call, socket, file),
            Sysno::preadv2 | Sysno::pwritev2 => {
                return self.refuse("`preadv2` or `pwritev2` on a socket");
            }
            _ if !call.works_on_sockets() => return super::transfer::reject_offset(socket),
            _ => {}
        }
        if let Some(result) = self.control_any_socket(call) {
            return result;
        }
        let Some(status) = self.sockets.status_of(file) else {
            return self.call_on_local_socket(call, socket);
        };
        self.attempt(call, socket, status, |attempt| attempt.attempt(call.number(), call.arguments))
    }

    /// Handles the requests of `ioctl` that do not depend on the kind of socket.
    fn control_any_socket(&mut self, call: &Call) -> Option<CallResult> {
        if call.name != Sysno::ioctl {
            return None;
        }
        if DESCRIPTOR_REQUESTS.contains(&u64::from(call.arguments[1] as u32)) {
            return Some(Ok(Outcome::Pass));
        }
        let result = control_interface(&call.thread, self.launch.address?, call.arguments)?;
        Some(result.map_or_else(|error| self.fail_call(error), |()| SUCCESS))
    }

    /// Runs one attempt of a call on a simulated socket, and blocks the call if that must wait.
    fn attempt(
        &mut self,
        call: &Call,
        near_end: &OwnedFd,
        status: SocketStatus,
        run: impl FnOnce(&mut SocketCall<'_>) -> errno::CallResult<Attempt>,
    ) -> CallResult {
        let is_nonblocking = is_nonblocking(call, near_end)?;
        let done = self.thread(call.thread).call.transferred;
        let mut socket =
            MirroredSocket { supervisor: self, call, near_end, status, executed: None };
        let mut attempt =
            SocketCall { memory: &call.thread, socket: &mut socket, is_nonblocking, done };
        let result = run(&mut attempt);
        let done = attempt.done;
        if let Some(result) = socket.executed {
            return Ok(Outcome::Executed(result));
        }
        self.thread(call.thread).call.transferred = done;
        self.conclude_attempt(call, result)
    }

    /// Returns the result of an attempt, or blocks its call.
    pub(super) fn conclude_attempt(
        &mut self,
        call: &Call,
        result: errno::CallResult<Attempt>,
    ) -> CallResult {
        match result {
            Ok(Attempt::Done(value)) => Ok(Outcome::Return(value as i64)),
            Ok(Attempt::Waits { timeout_ns, expired }) => {
                let expired = expired.map(|value| Outcome::Return(value as i64));
                let expired = expired.or_else(|error| self.fail_call(error));
                let timeout = timeout_ns.map_or(Timeout::Never, Timeout::After);
                self.block(call, self.any_change(), timeout, expired)
            }
            Err(error) => self.fail_call(error),
        }
    }

    /// Sends a query to the node. Earlier writes to mapped files must precede its effects.
    fn ask_network(&mut self, query: SocketQuery) -> SocketResponse {
        if !matches!(query, SocketQuery::Use(_, Request::Receive(_) | Request::Accept)) {
            self.flush_mappings();
        }
        let response = self.node.ask_network(query);
        self.sockets.has_local_output |= response.has_local_output;
        response
    }

    /// Whether the call waits, and the real kernel cannot execute it.
    pub(super) fn waits_for_simulated_stream(&self, call: &Call) -> bool {
        self.threads[&call.thread].awaited_socket.is_some()
            || matches!(call.name, Sysno::splice | Sysno::sendfile)
    }

    pub(in crate::linux) fn on_socket_events(&mut self, changed: &[SocketStatus]) {
        for status in changed {
            self.sockets.on_event(*status);
            self.epoch += 1;
        }
    }

    pub(in crate::linux) fn close_unused_sockets(&mut self) {
        let processes = &self.processes;
        let awaited = self.threads.values().filter_map(|thread| thread.awaited_socket.as_ref());
        let is_open = |device, inode| {
            awaited.clone().any(|socket| socket.status.st_ino == inode)
                || processes.keys().any(|process| process.has_open(device, inode))
        };
        for handle in self.sockets.take_closed(is_open) {
            self.ask_network(SocketQuery::Close(handle));
        }
    }
}
