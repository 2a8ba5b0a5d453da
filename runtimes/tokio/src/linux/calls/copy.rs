//! `copy_file_range`, `sendfile` and `splice`. [`seedbed_linux::files`] has their rules.

use seedbed_linux::errno::{CallError, CallResult as RuleResult};
use seedbed_linux::files::{CopiedFile, CopyCaller, FileDescription, Operation};
use seedbed_linux::files::{Splice, SpliceCaller, Transfer, copy};
use syscalls::Sysno;

use super::disk::wait_for_syncs;
use super::files::{description_of, operate, read_at};
use super::sockets::{repeat_attempt, with_socket};
use super::status::status_of;
use super::{CallResult, descriptors};
use crate::linux::native::memory::HostedMemory;
use crate::linux::thread::Thread;

pub(super) fn execute(thread: &'static Thread, name: Sysno, arguments: [u64; 6]) -> CallResult {
    let mut copier = Copier::new(thread);
    let count = match Splice::decode(name, arguments, &mut copier, &HostedMemory)? {
        Some(splice) => repeat_attempt(thread, |_| splice.attempt(&mut copier, &HostedMemory))?,
        None => copy(name, arguments, &mut copier, &HostedMemory)? as usize,
    };
    wait_for_syncs(thread, copier.sync.as_slice()).and(Ok(count))
}

pub(super) struct Copier {
    thread: &'static Thread,
    /// The sync of a target with `O_DSYNC`. No other thread may run before the copy is complete.
    sync: Option<u64>,
}

impl Copier {
    pub(super) fn new(thread: &'static Thread) -> Copier {
        Copier { thread, sync: None }
    }
}

impl CopyCaller for Copier {
    fn describe(&mut self, fd: i32) -> RuleResult<CopiedFile> {
        let process = self.thread.process;
        let (id, status) = (process.find(fd)?, status_of(process, fd)?);
        let flags = process.io.borrow_mut().get(id)?.status_flags();
        let stream = FileDescription { flags, inode: status.inode, ..FileDescription::default() };
        let description = description_of(process, fd)?.unwrap_or(stream);
        let kind = status.mode & libc::S_IFMT;
        Ok(CopiedFile { description, device: 0, kind, length: status.length })
    }

    fn read_at(&mut self, fd: i32, offset: u64, length: u64) -> RuleResult<Vec<u8>> {
        Ok(read_at(self.thread.process, fd, offset, length)?)
    }

    fn write_at(&mut self, fd: i32, offset: u64, bytes: Vec<u8>) -> RuleResult<u64> {
        let reply =
            operate(self.thread.process, fd, Operation::Write(Transfer::at(offset), bytes))?;
        self.sync = reply.sync;
        Ok(reply.value)
    }

    fn set_position(&mut self, fd: i32, position: u64) -> RuleResult {
        let seek = Operation::Seek { offset: position as i64, whence: libc::SEEK_SET };
        Ok(operate(self.thread.process, fd, seek).map(drop)?)
    }
}

impl SpliceCaller for Copier {
    fn receive(&mut self, fd: i32, length: usize, peeks: bool) -> RuleResult<Vec<u8>> {
        let (process, id) = (self.thread.process, self.thread.process.find(fd)?);
        with_socket(self.thread, id, |call| call.receive_bytes(length, peeks)).unwrap_or_else(
            || {
                let mut bytes = vec![0; length];
                let count = process.io.borrow_mut().read_pipe(id, &mut bytes, peeks)?;
                bytes.truncate(count);
                Ok(bytes)
            },
        )
    }

    fn send(&mut self, fd: i32, bytes: &[u8]) -> RuleResult<usize> {
        let (thread, id) = (self.thread, self.thread.process.find(fd)?);
        let sent = with_socket(thread, id, |call| call.send_bytes(bytes).map(|_| call.done));
        sent.unwrap_or_else(|| {
            Ok(descriptors::try_write(thread, &mut thread.process.io.borrow_mut(), id, bytes)?)
        })
    }

    fn timeout_ns(&mut self, fd: i32, sends: bool) -> RuleResult<Option<u64>> {
        let id = self.thread.process.find(fd)?;
        let status = with_socket(self.thread, id, |call| call.socket.status());
        let status = status.ok_or(CallError::Errno(libc::ENOTSOCK))?;
        Ok(if sends { status.send_timeout_ns } else { status.receive_timeout_ns })
    }
}
