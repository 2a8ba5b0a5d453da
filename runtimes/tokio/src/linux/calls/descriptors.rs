//! The calls that apply to every kind of descriptor.

use seedbed_sim::{LogLevel, LogLine};

use super::io::{DescriptionId, Io, Object};
use super::{CallResult, Errno, not_simulated, pipes};
use crate::linux::native::memory::{IoVector, Word};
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
        libc::SYS_ioctl => control_device(process, fd, second.size() as u32, third),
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
            super::signals::check_restartable(thread)?;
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
        Object::Pipe(_) => io.read_pipe(id, buffer),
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
    let attempt = |io: &mut Io, bytes: &[u8]| match io.object(id)? {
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
    thread.process.keeping_open(id, || write_fully(thread, id, bytes, attempt))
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
        libc::F_GETFL => {
            let mode = match &description.object {
                Object::File(file) => file.status_flags(),
                _ => libc::O_RDWR,
            };
            let nonblocking = if description.is_nonblocking { libc::O_NONBLOCK } else { 0 };
            return Ok((mode & !libc::O_NONBLOCK | nonblocking) as usize);
        }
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

fn control_device(process: &Process, fd: i32, request: u32, argument: Word) -> CallResult {
    let id = process.find(fd)?;
    match request.into() {
        libc::FIONBIO => {
            process.io.borrow_mut().get(id)?.is_nonblocking = argument.read::<i32>()? != 0
        }
        libc::FIOCLEX | libc::FIONCLEX => {}
        libc::TCGETS | libc::TIOCGWINSZ => return Err(Errno(libc::ENOTTY)),
        _ => not_simulated(&format!("the request {request:#x} of `ioctl`")),
    }
    Ok(0)
}
