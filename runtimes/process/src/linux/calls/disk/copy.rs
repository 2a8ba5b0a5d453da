//! Copies between two descriptors, of which each may be a file on the simulated disk.

use std::os::fd::OwnedFd;

use nix::sys::stat::{FileStat, fstat};
use nix::sys::uio::{pread, pwrite};
use nix::unistd::{Whence, lseek};
use seedbed_linux::errno::CallResult as RuleResult;
use seedbed_linux::files::{
    CopiedFile, CopyCaller, Operation, Splice, SpliceCaller, TimeChange, Transfer, copy,
};
use seedbed_linux::sockets::Attempt;

use super::data::real_description;
use super::{as_rule, kind_of};
use crate::linux::calls::{Call, CallResult};
use crate::linux::supervisor::Supervisor;

struct Copier<'a> {
    supervisor: &'a mut Supervisor,
    call: &'a Call,
    /// The sync of a target with `O_DSYNC`.
    sync: Option<u64>,
}

impl Copier<'_> {
    fn with_file<T>(
        &mut self,
        number: i32,
        action: impl FnOnce(&mut Self, &OwnedFd, &FileStat) -> nix::Result<T>,
    ) -> RuleResult<T> {
        let descriptor = self.supervisor.borrow(self.call, number as u64).map_err(as_rule)?;
        fstat(&descriptor).and_then(|file| action(self, &descriptor, &file)).map_err(as_rule)
    }
}

impl CopyCaller for Copier<'_> {
    fn describe(&mut self, number: i32) -> RuleResult<CopiedFile> {
        self.with_file(number, |_, descriptor, file| {
            let (description, length) = (real_description(descriptor, file)?, file.st_size as u64);
            Ok(CopiedFile { description, device: file.st_dev, kind: kind_of(file), length })
        })
    }

    fn read_at(&mut self, number: i32, offset: u64, length: u64) -> RuleResult<Vec<u8>> {
        self.with_file(number, |copier, descriptor, file| {
            copier.supervisor.read_file_at(descriptor, file, offset, length)
        })
    }

    fn write_at(&mut self, number: i32, offset: u64, bytes: Vec<u8>) -> RuleResult<u64> {
        self.with_file(number, |Copier { supervisor, sync, call }, descriptor, file| {
            if !supervisor.data.has(file) {
                supervisor.capture_sdk_output(call, file, &bytes);
                supervisor.touch_inode([file.st_dev, file.st_ino], TimeChange::Content);
                return Ok(pwrite(descriptor, &bytes, offset as i64)? as u64);
            }
            let file = supervisor.data_file(descriptor, file)?;
            let reply = supervisor.operate(&file, Operation::Write(Transfer::at(offset), bytes))?;
            *sync = reply.sync;
            Ok(reply.value)
        })
    }

    fn set_position(&mut self, number: i32, position: u64) -> RuleResult {
        self.with_file(number, |_, descriptor, _| {
            lseek(descriptor, position as i64, Whence::SeekSet).map(drop)
        })
    }
}

impl SpliceCaller for Copier<'_> {
    fn receive(&mut self, number: i32, length: usize, peeks: bool) -> RuleResult<Vec<u8>> {
        self.with_file(number, |copier, stream, file| {
            copier.supervisor.receive_spliced(copier.call, stream, file, length, peeks)
        })
    }

    fn send(&mut self, number: i32, bytes: &[u8]) -> RuleResult<usize> {
        self.with_file(number, |copier, stream, file| {
            copier.supervisor.send_spliced(copier.call, stream, file, bytes)
        })
    }

    fn timeout_ns(&mut self, number: i32, sends: bool) -> RuleResult<Option<u64>> {
        self.with_file(number, |copier, socket, file| {
            copier.supervisor.timeout_of_socket(socket, file, sends)
        })
    }
}

impl Supervisor {
    pub(in crate::linux::calls) fn copier<'a>(&'a mut self, call: &'a Call) -> impl CopyCaller {
        Copier { supervisor: self, call, sync: None }
    }

    pub(super) fn copy_between_files(&mut self, call: &Call) -> CallResult {
        let Call { name, arguments, thread, .. } = *call;
        let mut copier = Copier { supervisor: self, call, sync: None };
        let result =
            Splice::decode(name, arguments, &mut copier, &thread).and_then(|splice| match splice {
                Some(splice) => splice.attempt(&mut copier, &thread),
                None => Ok(Attempt::Done(copy(name, arguments, &mut copier, &thread)? as usize)),
            });
        let sync = copier.sync;
        match result {
            Ok(Attempt::Done(count)) => {
                self.return_after_syncs(call, count as u64, sync.as_slice())
            }
            other => self.conclude_attempt(call, other),
        }
    }

    /// Acts like `pread`, for a regular file on any mount.
    pub(in crate::linux::calls) fn read_file_at(
        &mut self,
        descriptor: &OwnedFd,
        file: &FileStat,
        offset: u64,
        length: u64,
    ) -> nix::Result<Vec<u8>> {
        if self.data.has(file) {
            let file = self.data_file(descriptor, file)?;
            return Ok(self.operate(&file, Operation::Read(Transfer::at(offset), length))?.bytes);
        }
        let mut bytes = vec![0; length.min(file.st_size as u64) as usize];
        let count = pread(descriptor, &mut bytes, offset as i64)?;
        bytes.truncate(count);
        Ok(bytes)
    }
}
