//! `flock`, `fcntl` and `ioctl`. The real kernel keeps the locks, but the supervisor waits.

use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::libc;
use nix::sys::stat::{FileStat, fstat};
use seedbed_linux::files::{FileControl, LockKind, RangeLock};
use syscalls::Sysno;

use super::data::real_description;
use super::kind_of;
use crate::linux::calls::transfer::flags_of;
use crate::linux::calls::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::native::{file_tag, kernel};
use crate::linux::sharing::FileLock;
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::{ThreadState, Wait};
use crate::linux::tracee::{Registers, Tracee};

/// The flag of `F_NOTIFY` that selects no event.
const DN_MULTISHOT: u32 = 1 << 31;

/// The arguments of `F_SETLKW` or `F_OFD_SETLKW`.
struct LockRequest {
    descriptor: OwnedFd,
    file: FileStat,
    lock: RangeLock,
}

pub(super) struct HeldLock {
    /// `None` if the lock belongs to an open file.
    owner: Option<Tracee>,
    pub(super) lock: FileLock,
}

impl HeldLock {
    /// Parses a line of `fdinfo` such as `lock: 1: POSIX ADVISORY WRITE 2 00:2f:3 0 EOF`.
    fn parse(line: &str, process: Tracee) -> Option<HeldLock> {
        let fields = Vec::from_iter(line.split_whitespace());
        let ["lock:", _, family, _, kind, _, _, first, last] = fields[..] else {
            return None;
        };
        let kind = if kind == "WRITE" { LockKind::Exclusive } else { LockKind::Shared };
        let bytes = first.parse().ok()?..last.parse().map_or(u64::MAX, |last: u64| last + 1);
        let owner = (family == "POSIX").then_some(process);
        let lock = FileLock { is_flock: family == "FLOCK", range: RangeLock { kind, bytes } };
        Some(HeldLock { owner, lock })
    }

    /// The locks that a process has on a file. `F_GETLK` would show only the first one.
    fn all_of(process: Tracee, file: &FileStat) -> Vec<HeldLock> {
        let mut locks = Vec::new();
        for entry in fs::read_dir(process.proc_file("fd")).into_iter().flatten().flatten() {
            let other = fs::metadata(entry.path()).map(|other| [other.dev(), other.ino()]);
            if other.is_ok_and(|other| other == [file.st_dev, file.st_ino]) {
                let path = process.proc_file("fdinfo").join(entry.file_name());
                let text = fs::read_to_string(path).unwrap_or_default();
                locks.extend(text.lines().filter_map(|line| HeldLock::parse(line, process)));
            }
        }
        locks
    }
}

impl Supervisor {
    /// Handles `flock`. A lock belongs to the open file, so the supervisor can take it.
    pub(super) fn lock_whole_file(&mut self, call: &Call) -> CallResult {
        let file = File::from(self.borrow(call, call.arguments[0])?);
        self.note_lock(fstat(&file)?);
        let attempt = match call.arguments[1] as i32 {
            libc::LOCK_EX => file.try_lock(),
            libc::LOCK_SH => file.try_lock_shared(),
            // The other operations do not wait.
            _ => return self.pass_with_change(),
        };
        match attempt {
            Err(TryLockError::WouldBlock) => Ok(self.wait_for_release(call, &fstat(&file)?)),
            // The real call now succeeds at once, or reports the same error.
            Ok(()) | Err(TryLockError::Error(_)) => self.pass_with_change(),
        }
    }

    /// A mapping keeps its open file, and so the locks of that file. `munmap` does not stop.
    fn wait_for_release(&self, call: &Call, file: &FileStat) -> Outcome {
        let was_mapped =
            matches!(self.threads[&call.thread].state, ThreadState::Blocked(Wait::Turn { .. }));
        if was_mapped || self.is_mapped(file) {
            return Outcome::Block(Wait::Turn { turn: self.turn });
        }
        Outcome::Block(self.any_change())
    }

    /// Handles `ioctl`, unless the descriptor is a socket.
    pub(super) fn control_device(&mut self, call: &Call) -> CallResult {
        let descriptor = self.borrow(call, call.arguments[0])?;
        if flags_of(&descriptor)?.contains(OFlag::O_PATH) {
            return Err(Errno::EBADF);
        }
        let file = fstat(descriptor)?;
        if self.is_terminal(&file) {
            return self.pass_with_change();
        }
        let kind = kind_of(&file);
        match self.file_result(FileControl::answer(call.arguments, kind, &call.thread))? {
            FileControl::Done => SUCCESS,
            FileControl::ChangeDescriptor | FileControl::CountUnread => Ok(Outcome::Pass),
        }
    }

    /// Handles `fcntl`.
    pub(super) fn control_file(&mut self, call: &Call) -> CallResult {
        let [number, command, argument, ..] = call.arguments;
        if let libc::F_SETLK | libc::F_SETLKW | libc::F_OFD_SETLK | libc::F_OFD_SETLKW =
            command as i32
        {
            self.note_lock(self.open_file(call, number)?.status);
        }
        match command as i32 {
            libc::F_SETLKW | libc::F_OFD_SETLKW => self.wait_for_lock(call),
            libc::F_SETLK | libc::F_OFD_SETLK | libc::F_SETPIPE_SZ => self.pass_with_change(),
            // The signal would end no simulated wait.
            libc::F_SETFL
                if argument as i32 & libc::O_ASYNC != 0
                    && !flags_of(&self.borrow(call, number)?)?.contains(OFlag::O_ASYNC) =>
            {
                Err(self.lack("`O_ASYNC`"))
            }
            // These would act outside any turn, and could reach the supervisor.
            file_tag::F_SETSIG if matches!(argument as i32, libc::SIGKILL | libc::SIGSTOP) => {
                Err(self.lack("`F_SETSIG` with SIGKILL or SIGSTOP"))
            }
            libc::F_SETLEASE => Err(self.lack("`F_SETLEASE`")),
            libc::F_NOTIFY if argument as u32 & !DN_MULTISHOT != 0 => Err(self.lack("`F_NOTIFY`")),
            file_tag::F_SETSIG | file_tag::F_GETSIG
                if self.data.has(&fstat(self.borrow(call, number)?)?) =>
            {
                Err(self.lack("`F_SETSIG` or `F_GETSIG` for a file on its disk"))
            }
            _ => Ok(Outcome::Pass),
        }
    }

    fn wait_for_lock(&mut self, call: &Call) -> CallResult {
        // Otherwise the real call reports an error, or releases a lock.
        if let Some(request) = self.lock_request(call.thread)
            && request.lock.kind != LockKind::Unlocked
        {
            let mut conflict = request.lock.encode(0);
            fcntl(&request.descriptor, FcntlArg::F_OFD_GETLK(&mut conflict))?;
            let has_conflict = i32::from(conflict.l_type) != libc::F_UNLCK;
            let must_wait = if call.arguments[1] as i32 == libc::F_OFD_SETLKW {
                has_conflict
            } else {
                let obstacles = self.obstacles(call.process, &request);
                if self.closes_cycle(call.process, &obstacles) {
                    return Err(Errno::EDEADLK);
                }
                // No descriptor shows the lock of an open file that is only mapped.
                !obstacles.is_empty() || (has_conflict && conflict.l_pid == -1)
            };
            if must_wait {
                return Ok(self.wait_for_release(call, &request.file));
            }
        }
        self.pass_with_change()
    }

    /// The request of a thread that is at such a call. `None` if an argument is invalid.
    fn lock_request(&self, id: Tracee) -> Option<LockRequest> {
        let thread = &self.threads[&id];
        let Registers { rdi: number, rsi: command, rdx: address, .. } = thread.registers;
        let process = &self.processes[&thread.process].handle;
        let descriptor = kernel::borrow_descriptor(process, number as i32).ok()?;
        let file = fstat(&descriptor).ok()?;
        let [kind_and_base, start, length, owner] = id.read_words(address).ok()?;
        let argument = libc::flock {
            l_type: kind_and_base as i16,
            l_whence: (kind_and_base >> 16) as i16,
            l_start: start as i64,
            l_len: length as i64,
            l_pid: owner as i32,
        };
        let description = real_description(&descriptor, &file).ok()?;
        let lock = RangeLock::decode(command as i32, &argument, &description, file.st_size as u64);
        Some(LockRequest { descriptor, file, lock: lock.ok()? })
    }

    pub(super) fn locks_on(&self, file: &FileStat) -> impl Iterator<Item = HeldLock> {
        self.processes.keys().flat_map(move |process| HeldLock::all_of(*process, file))
    }

    /// The locks that keep a process from getting its own.
    fn obstacles(&self, process: Tracee, request: &LockRequest) -> Vec<HeldLock> {
        let all = self.locks_on(&request.file).filter(|held| !held.lock.is_flock);
        all.filter(|held| held.owner != Some(process) && held.lock.range.excludes(&request.lock))
            .collect()
    }

    /// Whether an owner of these locks waits for `process`, directly or through others.
    fn closes_cycle(&self, process: Tracee, obstacles: &[HeldLock]) -> bool {
        let mut owners = Vec::from_iter(obstacles.iter().filter_map(|held| held.owner));
        let mut seen = BTreeSet::new();
        while let Some(owner) = owners.pop() {
            if !seen.insert(owner) {
                continue;
            }
            for (id, thread) in self.threads.iter().filter(|(_, thread)| thread.process == owner) {
                let waits_for_lock = matches!(thread.state, ThreadState::Blocked(_))
                    && thread.registers.orig_rax == Sysno::fcntl.id() as u64
                    && thread.registers.rsi as i32 == libc::F_SETLKW;
                if waits_for_lock && let Some(request) = self.lock_request(*id) {
                    let next = self.obstacles(owner, &request);
                    owners.extend(next.iter().filter_map(|held| held.owner));
                }
            }
        }
        seen.contains(&process)
    }
}
