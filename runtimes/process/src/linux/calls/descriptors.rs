//! The descriptors that a program has recently read, written or polled.
//!
//! Borrowing a descriptor and finding its kind takes three real calls, so the supervisor keeps its
//! copy. A copy keeps the file open. It must therefore go whenever the program's descriptor does.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use nix::sys::stat::{FileStat, fstat};

use super::Call;
use crate::linux::native::kernel;
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::Tracee;

/// The copies count towards the supervisor's own limit of descriptors.
const KEPT_MAX: usize = 128;

/// The supervisor's copy of a program's descriptor.
#[derive(Debug)]
pub(in crate::linux) struct OpenFile {
    pub(super) descriptor: OwnedFd,
    /// The kind, the device and the inode are valid. The other fields may be out of date.
    pub(super) status: FileStat,
}

/// The copies by process and number.
#[derive(Debug, Default)]
pub(in crate::linux) struct KeptDescriptors(RefCell<BTreeMap<(Tracee, i32), Rc<OpenFile>>>);

impl KeptDescriptors {
    /// Forgets a number in all processes, because they may share their descriptors.
    pub(super) fn forget(&mut self, number: i32) {
        self.0.get_mut().retain(|(_, own), _| *own != number);
    }

    pub(in crate::linux) fn forget_all(&mut self) {
        self.0.get_mut().clear();
    }
}

impl Supervisor {
    /// The file that a number means for a call. A call that has waited keeps its file.
    pub(super) fn open_file(&self, call: &Call, number: u64) -> nix::Result<Rc<OpenFile>> {
        match &self.threads[&call.thread].awaited_file {
            Some(file) if number == call.arguments[0] => Ok(Rc::clone(file)),
            _ => self.current_file(call.process, number as i32),
        }
    }

    /// The file that has this number in a process now.
    pub(super) fn current_file(&self, process: Tracee, number: i32) -> nix::Result<Rc<OpenFile>> {
        let mut kept = self.descriptors.0.borrow_mut();
        if let Some(file) = kept.get(&(process, number)) {
            return Ok(Rc::clone(file));
        }
        if kept.len() == KEPT_MAX {
            kept.clear();
        }
        let descriptor = kernel::borrow_descriptor(&self.processes[&process].handle, number)?;
        let file = Rc::new(OpenFile { status: fstat(&descriptor)?, descriptor });
        kept.insert((process, number), Rc::clone(&file));
        Ok(file)
    }

    /// Whether another thread has closed or replaced the descriptor on which the call waits. The
    /// real call would then miss the file.
    pub(super) fn has_lost_descriptor(&self, call: &Call) -> bool {
        let Some(awaited) = &self.threads[&call.thread].awaited_file else { return false };
        let identity = |file: &OpenFile| [file.status.st_dev, file.status.st_ino];
        let named = self.current_file(call.process, call.arguments[0] as i32);
        !named.is_ok_and(|file| identity(&file) == identity(awaited))
    }
}
