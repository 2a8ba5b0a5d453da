//! The calls on open files and directories.

use std::io::{Cursor, Read, Seek, SeekFrom};

use libc::{EBADF, EINVAL, ESPIPE};
use seedbed_linux::files::{DiskReply, DiskRequest, FileDescription};
use seedbed_linux::files::{Operation, Transfer};
use syscalls::Sysno;

use super::descriptors::{self, gather, scatter};
use super::disk::wait_for_syncs;
use super::io::{DescriptionId, Io, Object};
use super::locate::Target;
use super::proc_files::ProcFile;
use super::status::{self, status_of};
use super::{CallResult, Errno, copy, locks, mappings, not_simulated};
use crate::linux::native::memory::{HostedMemory, Word};
use crate::linux::process::Process;
use crate::linux::thread::Thread;

const READS: [Sysno; 5] =
    [Sysno::read, Sysno::pread64, Sysno::readv, Sysno::preadv, Sysno::preadv2];
const WRITES: [Sysno; 5] =
    [Sysno::write, Sysno::pwrite64, Sysno::writev, Sysno::pwritev, Sysno::pwritev2];

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [first, second, third, ..] = *all;
    let (process, fd) = (thread.process, first.int());
    let (name, arguments) = (Sysno::new(number as usize)?, all.map(Word::bits));
    if let Some(operation) = Operation::decode(name, arguments) {
        return Some(operate_and_wait(thread, fd, operation));
    }
    Some(match name {
        _ if READS.contains(&name) || WRITES.contains(&name) => match description_of(process, fd) {
            Ok(Some(_)) => transfer(thread, name, *all),
            Ok(None) => transfer_on_other(thread, name, all)?,
            Err(error) => Err(error),
        },
        Sysno::close if matches!(description_of(process, fd), Ok(Some(_))) => {
            let result = process.io.borrow_mut().close(fd);
            process.free_orphans();
            result
        }
        Sysno::fstat => {
            status_of(process, fd).and_then(|found| status::write_stat(process, found, second))
        }
        Sysno::fstatfs => process.find(fd).and_then(|_| status::describe_disk(process, second)),
        Sysno::getdents64 => status::list(process, fd, second, third.int() as u32 as usize),
        Sysno::flock => locks::flock(thread, fd, second.int()),
        Sysno::fcntl if locks::COMMANDS.contains(&second.int()) => {
            locks::lock_range(thread, fd, second.int(), third)
        }
        Sysno::mmap => mappings::map(process, *all),
        Sysno::msync => mappings::sync(thread, arguments),
        Sysno::sync => {
            let operation = Operation::SyncAll { reports_errors: false };
            let request = DiskRequest::File(FileDescription::default(), operation);
            let reply = process.ask_disk(request).checked().map_err(Errno::from);
            // This call has no way to report an error.
            let _ = reply.and_then(|reply| wait_for_syncs(thread, reply.sync.as_slice()));
            Ok(0)
        }
        Sysno::copy_file_range | Sysno::sendfile | Sysno::splice => {
            copy::execute(thread, name, arguments)
        }
        _ => return None,
    })
}

#[derive(Clone)]
pub(super) struct OpenFile {
    pub(super) target: Target,
    pub(super) description: FileDescription,
}

impl OpenFile {
    /// The answer to `F_GETFL`.
    pub(super) fn status_flags(&self) -> i32 {
        /// The C library defines this flag as 0, but the kernel reports it.
        const O_LARGEFILE: i32 = if cfg!(target_arch = "x86_64") { 0o100_000 } else { 0o400_000 };
        const ONLY_FOR_OPEN: i32 =
            libc::O_CREAT | libc::O_EXCL | libc::O_NOCTTY | libc::O_TRUNC | libc::O_CLOEXEC;
        let implied = if self.description.has(libc::O_PATH) { 0 } else { O_LARGEFILE };
        self.description.flags & !ONLY_FOR_OPEN | implied
    }

    /// Executes `F_SETFL`. As on Linux, it cannot change `O_SYNC`.
    pub(super) fn set_status_flags(&mut self, flags: i32) -> CallResult<()> {
        const CHANGEABLE: i32 = libc::O_APPEND | libc::O_DIRECT | libc::O_NOATIME;
        self.description.require_open()?;
        self.description.flags = self.description.flags & !CHANGEABLE | flags & CHANGEABLE;
        Ok(())
    }
}

impl Io {
    pub(super) fn file(&mut self, id: DescriptionId) -> CallResult<&mut OpenFile> {
        match self.object(id)? {
            Object::File(file) => Ok(file),
            _ => Err(Errno(ESPIPE)),
        }
    }
}

/// `None` if the descriptor is open, but is not a file.
pub(super) fn description_of(process: &Process, fd: i32) -> CallResult<Option<FileDescription>> {
    let id = process.find(fd)?;
    Ok(process.io.borrow_mut().file(id).ok().map(|file| file.description))
}

pub(super) fn operate(process: &Process, fd: i32, operation: Operation) -> CallResult<DiskReply> {
    let id = process.find(fd)?;
    let file = match (process.io.borrow_mut().object(id)?, &operation) {
        (Object::File(file), _) => file.clone(),
        (_, Operation::SyncAll { .. })
        | (Object::Null | Object::Zero | Object::Random, Operation::Seek { .. }) => {
            return Ok(DiskReply::default());
        }
        (_, Operation::Sync(_) | Operation::SetLength(_)) => return Err(Errno(EINVAL)),
        _ => return Err(Errno(ESPIPE)),
    };
    let reply = match file.target {
        Target::Disk(_) => process.ask_disk(DiskRequest::File(file.description, operation)),
        // Each call opens the real file again, because a crash would leave a real descriptor open.
        Target::System(path) => {
            let real = std::fs::File::open(path)?;
            use_read_only(&real, real.metadata()?.len(), file.description, operation)?
        }
        Target::Proc(ProcFile { text, .. }) => {
            use_read_only(Cursor::new(&*text), text.len() as u64, file.description, operation)?
        }
    };
    process.io.borrow_mut().file(id)?.description = reply.file;
    Ok(reply.checked()?)
}

fn operate_and_wait(thread: &Thread, fd: i32, operation: Operation) -> CallResult {
    let reply = operate(thread.process, fd, operation)?;
    wait_for_syncs(thread, reply.sync.as_slice())?;
    Ok(reply.value as usize)
}

fn use_read_only(
    mut content: impl Read + Seek,
    length: u64,
    file: FileDescription,
    operation: Operation,
) -> CallResult<DiskReply> {
    file.require_open()?;
    let mut reply = DiskReply { file, ..DiskReply::default() };
    match operation {
        Operation::Read(Transfer { offset, .. }, wanted) => {
            reply.bytes = vec![0; wanted.min(length) as usize];
            content.seek(SeekFrom::Start(offset.unwrap_or(file.position)))?;
            let count = content.read(&mut reply.bytes)?;
            reply.bytes.truncate(count);
            if offset.is_none() {
                reply.file.position += count as u64;
            }
        }
        Operation::Seek { offset, whence } => {
            let all = 0..length;
            reply.value = reply.file.seek(offset, whence, length, &[all])?;
        }
        Operation::Write(..) | Operation::Allocate { .. } => return Err(Errno(EBADF)),
        Operation::SetLength(_) | Operation::Hint { is_valid: false } => return Err(Errno(EINVAL)),
        Operation::Sync(_) | Operation::SyncAll { .. } | Operation::Hint { is_valid: true } => {}
    }
    Ok(reply)
}

fn transfer(thread: &Thread, name: Sysno, all: [Word; 6]) -> CallResult {
    let [fd, mut buffers, count, ..] = all;
    let (fd, count) = (fd.int(), count.size());
    let transfer = Transfer::decode(name, all.map(Word::bits), &HostedMemory)?;
    let read = |buffer: &mut [u8]| {
        let operation = Operation::Read(transfer, buffer.len() as u64);
        let bytes = operate(thread.process, fd, operation)?.bytes;
        buffer[..bytes.len()].copy_from_slice(&bytes);
        Ok(bytes.len())
    };
    let write = |bytes| operate_and_wait(thread, fd, Operation::Write(transfer, bytes));
    match name {
        Sysno::read | Sysno::pread64 => {
            // A read touches only as much of its buffer as it fills.
            let bytes = operate(thread.process, fd, Operation::Read(transfer, count as u64))?.bytes;
            buffers.bytes_mut(bytes.len())?.copy_from_slice(&bytes);
            Ok(bytes.len())
        }
        Sysno::write | Sysno::pwrite64 => write(buffers.bytes(count)?.to_vec()),
        _ if READS.contains(&name) => scatter(buffers, count, read),
        _ => write(gather(buffers, count)?),
    }
}

/// Handles the calls with an offset for a descriptor that is not a file.
fn transfer_on_other(thread: &'static Thread, name: Sysno, all: &[Word; 6]) -> Option<CallResult> {
    let plain = match name {
        Sysno::pread64 => libc::SYS_read,
        Sysno::pwrite64 => libc::SYS_write,
        Sysno::preadv | Sysno::preadv2 => libc::SYS_readv,
        Sysno::pwritev | Sysno::pwritev2 => libc::SYS_writev,
        _ => return None,
    };
    let is_device =
        status_of(thread.process, all[0].int()).ok()?.mode & libc::S_IFMT == libc::S_IFCHR;
    match Transfer::decode(name, all.map(Word::bits), &HostedMemory) {
        Err(error) => Some(Err(error.into())),
        Ok(_) if is_device => descriptors::dispatch(thread, plain, all),
        Ok(Transfer { offset: Some(_), .. }) => Some(Err(Errno(ESPIPE))),
        Ok(Transfer { flags: 0, .. }) => Some(super::dispatch(thread, plain, all)),
        Ok(_) => not_simulated(&format!("the flags of `{name}` on a stream")),
    }
}

/// Acts like `pread`.
pub(super) fn read_at(process: &Process, fd: i32, offset: u64, length: u64) -> CallResult<Vec<u8>> {
    Ok(operate(process, fd, Operation::Read(Transfer::at(offset), length))?.bytes)
}
