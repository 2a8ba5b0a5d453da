//! Files on the simulated disk that a program maps or executes. [`Mappings`] has the rules.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::Path;

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::{FileStat, fstat, stat};
use seedbed_linux::files::{DiskReply, DiskRequest, MappedRange, Mappings, MappingsHost};
use seedbed_linux::files::{PathArgument, file_time};
use seedbed_sim::disk::FileTime;
use syscalls::Sysno;

use super::container::dynamic_linker;
use super::locate::Located;
use super::{errno_of, kind_of, own_path};
use crate::linux::calls::{Call, CallResult, Outcome};
use crate::linux::layout::interpreter_line;
use crate::linux::queries::NodeChannel;
use crate::linux::supervisor::{Supervisor, TracedProcess};
use crate::linux::tracee::Tracee;

/// The interpreter of a script may be a script too, up to this depth.
const INTERPRETERS_MAX: u32 = 5;

/// The parts of the supervisor that [`Mappings`] needs.
pub(super) struct DiskAccess<'a> {
    node: &'a mut NodeChannel,
    processes: &'a BTreeMap<Tracee, TracedProcess>,
    now: FileTime,
}

impl MappingsHost for DiskAccess<'_> {
    fn ask(&mut self, request: DiskRequest) -> DiskReply {
        self.node.ask_disk(request, self.now)
    }

    fn mapped_ranges(&self) -> Vec<MappedRange> {
        self.processes.keys().flat_map(|process| ranges_of(*process)).collect()
    }
}

fn ranges_of(thread: Tracee) -> Vec<MappedRange> {
    MappedRange::parse_all(&fs::read(thread.proc_file("maps")).expect("the tracee has memory"))
}

/// Returns `None` if a process executes the file. Its content is then loaded, and cannot change.
fn open_mirror(path: &Path) -> nix::Result<Option<File>> {
    match File::options().read(true).write(true).open(path).map_err(errno_of) {
        Err(Errno::ETXTBSY) => Ok(None),
        result => result.map(Some),
    }
}

impl Supervisor {
    pub(super) fn with_mappings<T>(
        &mut self,
        action: impl FnOnce(&mut Mappings, &mut DiskAccess<'_>) -> T,
    ) -> T {
        let now = file_time(self.clock.read(libc::CLOCK_REALTIME));
        let mut access = DiskAccess { node: &mut self.node, processes: &self.processes, now };
        action(&mut self.data.mappings, &mut access)
    }

    pub(super) fn is_mapped(&self, file: &FileStat) -> bool {
        let mut ranges = self.processes.keys().flat_map(|process| ranges_of(*process));
        ranges.any(|range| range.shows([file.st_dev, file.st_ino], &(0..u64::MAX)))
    }

    pub(super) fn ask_disk(&mut self, request: DiskRequest) -> DiskReply {
        self.with_mappings(|mappings, host| mappings.ask(request, host))
    }

    /// Passes the program's stores on to the simulated disk.
    pub(in crate::linux) fn flush_mappings(&mut self) {
        let result = self.with_mappings(|mappings, host| mappings.flush(host));
        // An error has ended the run.
        let _ = self.file_result(result);
    }

    pub(super) fn map(&mut self, call: &Call) -> CallResult {
        let [_, _, protection, flags, number, _] = call.arguments;
        let Ok(descriptor) = self.borrow(call, number) else { return Ok(Outcome::Pass) };
        let file = fstat(&descriptor)?;
        if !self.data.has(&file) || kind_of(&file) != libc::S_IFREG {
            return Ok(Outcome::Pass);
        }
        let description = self.data_file(&descriptor, &file)?.description;
        let (inode, path) = (description.inode, own_path(&descriptor));
        if self.data.mappings.mirror(inode).is_none()
            && let Some(mirror) = open_mirror(&path)?
        {
            let path = fs::read_link(path).unwrap_or_default();
            let name = path.file_name().unwrap_or_default().display().to_string();
            let added = self.with_mappings(|all, host| all.add(inode, mirror, name, host));
            self.file_result(added)?;
        }
        if flags as i32 & libc::MAP_SHARED != 0 {
            if description.can_write() {
                // A futex in the mapping would not wake the other service.
                let path = || own_path(&descriptor).read_link().unwrap_or_default();
                self.claim(&file, || {
                    format!("a writable shared `mmap` of `{}`", path().display())
                })?;
            }
            self.data.mappings.share(description, protection as i32 & libc::PROT_WRITE != 0);
        }
        Ok(Outcome::Pass)
    }

    /// Handles `mprotect`. The filter stops it only if it has `PROT_WRITE`.
    pub(super) fn make_writable(&mut self, call: &Call) -> CallResult {
        let [address, length, ..] = call.arguments;
        let addresses = address..address.saturating_add(length);
        self.data.mappings.allow_stores(addresses, || ranges_of(call.thread));
        Ok(Outcome::Pass)
    }

    /// Handles `msync`.
    pub(super) fn sync_mappings(&mut self, call: &Call) -> CallResult {
        let ranges = ranges_of(call.thread);
        let syncs = self.with_mappings(|all, host| all.sync(call.arguments, &ranges, host));
        let syncs = self.file_result(syncs)?;
        self.return_after_syncs(call, 0, &syncs)
    }

    /// Prepares for `execve`, in which the real kernel reads the program from the mirror.
    pub(super) fn load_program(&mut self, call: &Call) -> nix::Result<()> {
        let [first, second, _, _, flags, _] = call.arguments;
        let path = match call.name {
            Sysno::execve => PathArgument::read(&call.thread, libc::AT_FDCWD as u64, first, 0),
            _ => PathArgument::read(&call.thread, first, second, flags as i32),
        };
        let mut next = Located::find(call, &self.file_result(path)?).ok();
        for _ in 0..=INTERPRETERS_MAX {
            let Some(found) = next else { break };
            if found.file.is_none_or(|file| kind_of(&file) != libc::S_IFREG) {
                break;
            }
            self.load_content(&found.path())?;
            let line = interpreter_line(&found.path()).unwrap_or_default();
            let mut interpreter = line.split_whitespace().next().map(str::to_owned);
            if interpreter.is_none() && self.launch.container.is_some() {
                interpreter = dynamic_linker(&found.path());
            }
            let Some(path) = interpreter else { break };
            self.provide_path(call, libc::AT_FDCWD, path.as_bytes());
            next = Located::follow(call, path.as_bytes()).ok();
        }
        Ok(())
    }

    /// Copies the content of a file to the mirror, if it is on the simulated disk.
    pub(in crate::linux::calls) fn load_content(&mut self, path: &Path) -> nix::Result<()> {
        if let Ok(file) = stat(path)
            && self.data.has(&file)
            && let Some(mirror) = open_mirror(path)?
        {
            let inode = self.inode_on_disk(&file)?;
            let loaded = self.with_mappings(|mappings, host| {
                mappings.close_unmapped(host)?;
                Mappings::load(inode, &mirror, host)
            });
            self.file_result(loaded)?;
            // The supervisor's own descriptor would make the call fail with `ETXTBSY`.
            if self.data.mappings.mirror(inode).is_some() {
                return Err(self.lack("`execve` for a file that is also mapped"));
            }
        }
        Ok(())
    }
}
