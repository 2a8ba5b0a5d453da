//! The calls that apply to every kind of descriptor.

use seedbed_linux::files::FileControl;
use seedbed_sim::LogLevel;
use seedbed_sim::control::LogLine;

use super::files::description_of;
use super::io::{Description, DescriptionId, Io, Object};
use super::status::status_of;
use super::{CallResult, Errno, not_simulated, pipes, signals};
use crate::linux::native::memory::{HostedMemory, IoVector, Word};
use crate::linux::process::Process;
use crate::linux::thread::{Thread, Wait};

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [fd, mut second, third, ..] = *all;
    let (process, fd) = (thread.process, fd.int());
    Some(match number {
        libc::SYS_read => {
            second.bytes_mut(third.size()).and_then(|buffer| read(thread, fd, buffer))
        }
        libc::SYS_write => second.bytes(third.size()).and_then(|bytes| write(thread, fd, bytes)),
        libc::SYS_readv => scatter(second, third.size(), |buffer| read(thread, fd, buffer)),
        libc::SYS_writev => gather(second, third.size()).and_then(|all| write(thread, fd, &all)),
        libc::SYS_close => process.find(fd).and_then(|_| process.io.borrow_mut().close(fd)),
        libc::SYS_dup => duplicate(process, fd),
        libc::SYS_fcntl => control(process, fd, second.int(), third),
        libc::SYS_ioctl => control_device(process, all),
        libc::SYS_pipe2 => pipes::open_pipe(process, all[0], second.int()),
        _ => return None,
    })
}

/// Repeats `attempt` while it fails with `EAGAIN`, unless the descriptor does not block.
pub(super) fn blocking<T>(
    thread: &Thread,
    id: DescriptionId,
    mut attempt: impl FnMut(&mut Io) -> CallResult<T>,
) -> CallResult<T> {
    let process = thread.process;
    loop {
        let mut io = process.io.borrow_mut();
        match attempt(&mut io) {
            Err(Errno(libc::EAGAIN)) => {}
            result => return result,
        }
        let may_wait = !io.get(id)?.is_nonblocking;
        drop(io);

        if may_wait {
            signals::check_restartable(thread)?;
            thread.wait_for(Wait::Io, None);
        } else if !thread.count_poll() {
            return Err(Errno(libc::EAGAIN));
        } else {
            // An event during the sleep must not be lost on an edge-triggered reader.
            return attempt(&mut process.io.borrow_mut());
        }
    }
}

/// Like [`blocking`], but a descriptor that blocks takes all bytes, as on Linux.
pub(super) fn write_fully(
    thread: &Thread,
    id: DescriptionId,
    bytes: &[u8],
    mut attempt: impl FnMut(&mut Io, &[u8]) -> CallResult,
) -> CallResult {
    let may_wait = !thread.process.io.borrow_mut().get(id)?.is_nonblocking;
    let mut written = blocking(thread, id, |io| attempt(io, bytes))?;
    while may_wait && written < bytes.len() {
        match blocking(thread, id, |io| attempt(io, &bytes[written..])) {
            Ok(count) => written += count,
            Err(_) => break,
        }
    }
    Ok(written)
}

pub(super) fn read(thread: &Thread, fd: i32, buffer: &mut [u8]) -> CallResult {
    let id = thread.process.find(fd)?;
    let attempt = |io: &mut Io| match io.object(id)? {
        Object::Socket(_) => not_simulated("this way to read a socket"),
        Object::Pipe(_) => io.read_pipe(id, buffer, false),
        Object::Counter(_) | Object::Timer => io.read_count(id, buffer),
        Object::Null => Ok(0),
        Object::Zero => {
            buffer.fill(0);
            Ok(buffer.len())
        }
        Object::Random => {
            thread.process.fill_random(buffer);
            Ok(buffer.len())
        }
        Object::File(_) | Object::Epoll | Object::Console(_) => Err(Errno(libc::EINVAL)),
    };
    thread.process.keeping_open(id, || blocking(thread, id, attempt))
}

pub(super) fn write(thread: &Thread, fd: i32, bytes: &[u8]) -> CallResult {
    let id = thread.process.find(fd)?;
    let attempt = |io: &mut Io, bytes: &[u8]| try_write(thread, io, id, bytes);
    thread.process.keeping_open(id, || write_fully(thread, id, bytes, attempt))
}

/// Writes the bytes that fit without a wait.
pub(super) fn try_write(
    thread: &Thread,
    io: &mut Io,
    id: DescriptionId,
    bytes: &[u8],
) -> CallResult {
    let result = match io.object(id)? {
        Object::Socket(_) => not_simulated("this way to write to a socket"),
        Object::Pipe(_) => io.write_pipe(id, bytes),
        Object::Counter(_) => io.add_to_counter(id, bytes),
        Object::Console(pending) => {
            print(thread.process, pending, bytes);
            Ok(bytes.len())
        }
        Object::Null | Object::Zero | Object::Random => Ok(bytes.len()),
        Object::File(_) | Object::Epoll | Object::Timer => Err(Errno(libc::EINVAL)),
    };
    if result == Err(Errno(libc::EPIPE)) {
        signals::send(thread.process, Some(thread), libc::SIGPIPE)?;
    }
    result
}

/// Turns each complete line into a log line.
fn print(process: &Process, pending: &mut Vec<u8>, bytes: &[u8]) {
    if !process.is_traced() {
        return;
    }
    pending.extend(bytes);
    while let Some(end) = pending.iter().position(|byte| *byte == b'\n') {
        let text = String::from_utf8_lossy(&pending[..end]).into_owned();
        process.log(LogLine { level: LogLevel::Info, text });
        pending.drain(..=end);
    }
}

/// Joins the parts of a vectored write.
pub(super) fn gather(parts: Word, count: usize) -> CallResult<Vec<u8>> {
    let mut bytes = Vec::new();
    for index in 0..count {
        let part: IoVector = parts.item::<IoVector>(index).read()?;
        bytes.extend(part.base.bytes(part.len)?);
    }
    Ok(bytes)
}

/// Spreads the bytes of one read over the parts of a vectored read.
pub(super) fn scatter(
    parts: Word,
    count: usize,
    read: impl FnOnce(&mut [u8]) -> CallResult,
) -> CallResult {
    let parts = (0..count).map(|index| parts.item::<IoVector>(index).read());
    let parts: Vec<IoVector> = parts.collect::<CallResult<_>>()?;
    let mut buffer = vec![0; parts.iter().map(|part| part.len).sum()];
    let total = read(&mut buffer)?;
    let mut rest = &buffer[..total];
    for mut part in parts {
        let (own, later) = rest.split_at(part.len.min(rest.len()));
        part.base.bytes_mut(own.len())?.copy_from_slice(own);
        rest = later;
    }
    Ok(total)
}

fn duplicate(process: &'static Process, fd: i32) -> CallResult {
    process.duplicate(process.find(fd)?)
}

impl Description {
    /// The answer to `F_GETFL`.
    pub(super) fn status_flags(&self) -> i32 {
        let mode = match &self.object {
            Object::File(file) => file.status_flags(),
            Object::Pipe(end) if end.can_read => libc::O_RDONLY,
            Object::Pipe(_) | Object::Console(_) => libc::O_WRONLY,
            _ => libc::O_RDWR,
        };
        mode & !libc::O_NONBLOCK | if self.is_nonblocking { libc::O_NONBLOCK } else { 0 }
    }
}

fn control(process: &'static Process, fd: i32, command: i32, argument: Word) -> CallResult {
    if matches!(command, libc::F_DUPFD | libc::F_DUPFD_CLOEXEC) {
        return duplicate(process, fd);
    }
    let id = process.find(fd)?;
    let mut io = process.io.borrow_mut();
    let description = io.get(id)?;
    match command {
        libc::F_GETFD => {
            return Ok(if io.inheritable.contains(&fd) { 0 } else { libc::FD_CLOEXEC as usize });
        }
        libc::F_GETFL => return Ok(description.status_flags() as usize),
        libc::F_SETFL if argument.int() & libc::O_ASYNC != 0 => not_simulated("`O_ASYNC`"),
        libc::F_SETFL => {
            if let Object::File(file) = &mut description.object {
                file.set_status_flags(argument.int())?;
            }
            description.is_nonblocking = argument.int() & libc::O_NONBLOCK != 0;
        }
        // `exec_flags` records the change.
        libc::F_SETFD => {}
        _ => not_simulated(&format!("the command {command} of `fcntl`")),
    }
    Ok(0)
}

fn control_device(process: &Process, all: &[Word; 6]) -> CallResult {
    let (fd, request, argument) = (all[0].int(), all[1].int(), all[2]);
    let (id, file) = (process.find(fd)?, description_of(process, fd)?);
    if let Some(file) = file {
        file.require_open()?;
    }
    let status = status_of(process, fd)?;
    match FileControl::answer(all.map(Word::bits), status.mode & libc::S_IFMT, &HostedMemory)? {
        FileControl::ChangeDescriptor if request == libc::FIONBIO as i32 => {
            process.io.borrow_mut().get(id)?.is_nonblocking = argument.read::<i32>()? != 0;
        }
        // `exec_flags` records the other changes.
        FileControl::ChangeDescriptor | FileControl::Done => {}
        FileControl::CountUnread => argument.write(match file {
            Some(file) => status.length.wrapping_sub(file.position) as i32,
            None => process.io.borrow_mut().unread_in_pipe(id)? as i32,
        })?,
    }
    Ok(0)
}
