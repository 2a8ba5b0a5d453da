//! Reads, writes and syncs of an open file.

use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::{FileStat, fstat};
use nix::sys::uio::pread;
use nix::unistd::{Whence, ftruncate, lseek};
use seedbed_linux::files::{DiskReply, DiskRequest, FileDescription, Operation};
use seedbed_linux::files::{TimeChange, Transfer};
use syscalls::Sysno;

use super::kind_of;
use crate::linux::calls::transfer::{buffers_of, flags_of, reject_offset};
use crate::linux::calls::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::native::file_tag;
use crate::linux::queries::FinishedSync;
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::{ThreadState, Wait};

/// The state of any open file, with its real inode. Fails for `O_PATH`.
pub(super) fn real_description(
    descriptor: &OwnedFd,
    file: &FileStat,
) -> nix::Result<FileDescription> {
    Ok(FileDescription {
        inode: file.st_ino,
        flags: flags_of(descriptor)?.bits(),
        // A pipe has no position.
        position: lseek(descriptor, 0, Whence::SeekCur).unwrap_or(0) as u64,
        reported_failures: file_tag::get(descriptor)?,
    })
}

/// A borrowed descriptor of a file on the simulated disk.
pub(super) struct DataFile<'a> {
    descriptor: &'a OwnedFd,
    status: FileStat,
    pub(super) description: FileDescription,
}

impl Supervisor {
    pub(super) fn data_file<'a>(
        &mut self,
        descriptor: &'a OwnedFd,
        file: &FileStat,
    ) -> nix::Result<DataFile<'a>> {
        let inode = self.inode_on_disk(file)?;
        let description = FileDescription { inode, ..real_description(descriptor, file)? };
        Ok(DataFile { descriptor, status: *file, description })
    }

    /// Executes an operation on the simulated disk, and copies its effects to the mirror.
    pub(super) fn operate(
        &mut self,
        file: &DataFile<'_>,
        operation: Operation,
    ) -> nix::Result<DiskReply> {
        let DataFile { descriptor, status, description } = *file;
        let is_watched = self.stand_ins.watchers().next().is_some();
        let is_change = operation.changes_content();

        let reply = self.ask_disk(DiskRequest::File(description, operation));
        if is_change {
            self.has_sent |= self.data.shared.devices.contains(&status.st_dev);
            self.check_file_size(&status, reply.length)?;
        }
        // For a watcher, these two calls cause `IN_ACCESS` and `IN_MODIFY`.
        if is_watched && !reply.bytes.is_empty() {
            let _ = pread(descriptor, &mut [0], 0);
        }
        let must_notify = is_watched && is_change && reply.error.is_none();
        if description.can_write() && (reply.length != status.st_size as u64 || must_notify) {
            ftruncate(descriptor, reply.length as i64)?;
        }
        if reply.file.position != description.position {
            lseek(descriptor, reply.file.position as i64, Whence::SeekSet)?;
        }
        if reply.file.reported_failures != description.reported_failures {
            file_tag::set(descriptor, reply.file.reported_failures)?;
        }
        self.file_result(reply.checked())
    }

    pub(super) fn use_descriptor(&mut self, call: &Call, operation: Operation) -> CallResult {
        // The mirror has the right length, but holes where the file has data.
        if matches!(operation, Operation::Seek { whence: ..=libc::SEEK_END, .. }) {
            return Ok(Outcome::Pass);
        }
        let descriptor = self.borrow(call, call.arguments[0])?;
        let file = fstat(&descriptor)?;
        if self.data.has(&file) {
            let file = self.data_file(&descriptor, &file)?;
            let reply = self.operate(&file, operation)?;
            return self.return_after_syncs(call, reply.value, reply.sync.as_slice());
        }
        match operation {
            // The real call would wait for a disk of the real machine.
            Operation::SyncAll { .. } => real_description(&descriptor, &file).and(SUCCESS),
            Operation::SetLength(_) | Operation::Allocate { .. } => {
                self.execute_and_touch(call, &file, TimeChange::Content)
            }
            _ => Ok(Outcome::Pass),
        }
    }

    /// Handles `preadv2` and `pwritev2`.
    pub(super) fn transfer_with_flags(&mut self, call: &Call) -> CallResult {
        let [number, _, _, offset, _, flags] = call.arguments;
        let reads = call.name == Sysno::preadv2;
        if offset as i64 == -1 && flags as i32 == 0 {
            let name = if reads { Sysno::readv } else { Sysno::writev };
            return self.dispatch(&Call { name, ..*call });
        }
        match kind_of(&fstat(self.borrow(call, number)?)?) {
            libc::S_IFREG | libc::S_IFDIR | libc::S_IFCHR if reads => self.read(call),
            libc::S_IFREG | libc::S_IFDIR | libc::S_IFCHR => self.write(call),
            _ if offset as i64 >= 0 => reject_offset(&self.borrow(call, number)?),
            _ => Err(self.lack(&format!("the flags of `{}` on a stream", call.name))),
        }
    }

    fn transfer_of(&mut self, call: &Call) -> nix::Result<Transfer> {
        let Call { name, arguments, thread, .. } = *call;
        self.file_result(Transfer::decode(name, arguments, &thread))
    }

    pub(in crate::linux::calls) fn read_data(
        &mut self,
        call: &Call,
        descriptor: &OwnedFd,
        file: &FileStat,
    ) -> CallResult {
        let file = self.data_file(descriptor, file)?;
        let (transfer, buffers) = (self.transfer_of(call)?, buffers_of(call)?);
        let length = buffers.iter().map(|buffer| buffer.length).sum();
        let bytes = self.operate(&file, Operation::Read(transfer, length))?.bytes;
        self.scatter(call, &buffers, &bytes)?;
        Ok(Outcome::Return(bytes.len() as i64))
    }

    pub(in crate::linux::calls) fn write_data(
        &mut self,
        call: &Call,
        descriptor: &OwnedFd,
        file: &FileStat,
        bytes: Vec<u8>,
    ) -> CallResult {
        let file = self.data_file(descriptor, file)?;
        let transfer = self.transfer_of(call)?;
        let reply = self.operate(&file, Operation::Write(transfer, bytes))?;
        self.return_after_syncs(call, reply.value, reply.sync.as_slice())
    }

    /// Handles `sync`.
    pub(super) fn sync_all(&mut self, call: &Call) -> CallResult {
        if self.data.mirror_devices.is_empty() {
            return SUCCESS;
        }
        let operation = Operation::SyncAll { reports_errors: false };
        let request = DiskRequest::File(FileDescription::default(), operation);
        let sync = self.ask_disk(request).sync;
        self.return_after_syncs(call, 0, sync.as_slice())
    }

    /// Only the calling thread waits for the disk.
    pub(super) fn return_after_syncs(
        &mut self,
        call: &Call,
        value: u64,
        syncs: &[u64],
    ) -> CallResult {
        if syncs.is_empty() {
            return Ok(Outcome::Return(value as i64));
        }
        self.data.syncs.extend(syncs.iter().map(|sync| (*sync, call.thread)));
        self.thread(call.thread).call.transferred = value as usize;
        Ok(Outcome::Block(Wait::Sync))
    }

    pub(in crate::linux) fn on_finished_syncs(&mut self, syncs: &[FinishedSync]) {
        for sync in syncs {
            // Another process may have killed the thread meanwhile.
            if let Some(id) = self.data.syncs.remove(&sync.number)
                && let Some(thread) = self.threads.get_mut(&id)
                && thread.state == ThreadState::Blocked(Wait::Sync)
            {
                let result = thread.call.sync_result.get_or_insert(Ok(()));
                // `sync` has no way to report an error.
                if sync.has_failed && thread.registers.orig_rax != Sysno::sync.id() as u64 {
                    *result = Err(Errno::EIO);
                }
                if !self.data.syncs.values().any(|other| *other == id) {
                    thread.state = ThreadState::AtCall;
                }
            }
        }
    }
}
