//! The system calls that `nix` lacks, marks as unsafe, or restricts to the classic signals.

use std::mem::offset_of;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::path::Path;
use std::ptr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use nix::errno::Errno;
use nix::pty::Winsize;
use nix::sys::epoll::EpollEvent;
use nix::sys::resource::Resource;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::unistd::{ForkResult, Pid};
use nix::{NixPath, libc};

/// Forks a helper process. Returns the child in the parent, and `None` in the child.
pub(in crate::linux) fn fork() -> nix::Result<Option<Pid>> {
    // SAFETY: Only helpers call this, and they have one thread. No lock can be held in the child.
    match unsafe { nix::unistd::fork() }? {
        ForkResult::Parent { child } => Ok(Some(child)),
        ForkResult::Child => Ok(None),
    }
}

/// Like [`fork`], but the child sends no signal at its end, so a plain `wait` does not see it.
pub(in crate::linux) fn fork_hidden() -> nix::Result<Option<Pid>> {
    // SAFETY: As for `fork`. The C library keeps the parent's id for the child's only thread, and
    // uses it only to recognise the owner of a lock.
    let child = Errno::result(unsafe { libc::syscall(libc::SYS_clone, 0_u64, 0_u64) })?;
    Ok((child != 0).then(|| Pid::from_raw(child as i32)))
}

/// Ends the process without the exit handlers of an executable whose `main` has not run.
pub(in crate::linux) fn exit(code: i32) -> ! {
    // SAFETY: `_exit` has no precondition.
    unsafe { libc::_exit(code) }
}

/// Waits for the next change of any child or tracee. Returns the thread and its raw status.
pub(in crate::linux) fn wait_for_any() -> nix::Result<(Pid, i32)> {
    wait_with(-1, 0)
}

/// The same for one thread.
pub(in crate::linux) fn wait_for(thread: Pid) -> nix::Result<(Pid, i32)> {
    wait_with(thread.as_raw(), 0)
}

/// Like [`wait_for_any`], but without a wait.
pub(in crate::linux) fn take_any_change() -> Option<(Pid, i32)> {
    wait_with(-1, libc::WNOHANG).ok().filter(|(thread, _)| thread.as_raw() != 0)
}

fn wait_with(wanted: i32, options: i32) -> nix::Result<(Pid, i32)> {
    let mut status = 0;
    // SAFETY: `status` is a valid place for the result.
    let thread =
        Errno::result(unsafe { libc::waitpid(wanted, &mut status, libc::__WALL | options) })?;
    Ok((Pid::from_raw(thread), status))
}

/// Continues a tracee, and delivers `signal` unless it is 0.
pub(in crate::linux) fn resume(thread: Pid, signal: i32) -> nix::Result<()> {
    let (thread, signal) = (thread.as_raw(), signal as usize);
    // SAFETY: This request reads no memory of the caller.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_CONT, thread, 0_usize, signal) }).map(drop)
}

/// Sets the registers of a stopped tracee that precede `rip`. The others take longer to set.
pub(in crate::linux) fn set_call_registers(
    thread: Pid,
    mut registers: libc::user_regs_struct,
) -> nix::Result<()> {
    let iov_len = offset_of!(libc::user_regs_struct, rip);
    let mut part = libc::iovec { iov_base: (&raw mut registers).cast(), iov_len };
    let (thread, set) = (thread.as_raw(), libc::NT_PRSTATUS as usize);
    // SAFETY: `part` describes the start of `registers`.
    let result = unsafe { libc::ptrace(libc::PTRACE_SETREGSET, thread, set, &raw mut part) };
    Errno::result(result).map(drop)
}

/// Sends a signal to one thread of a process, or to the whole process.
pub(in crate::linux) fn send_signal(
    process: Pid,
    thread: Option<Pid>,
    signal: i32,
) -> nix::Result<()> {
    // SAFETY: Both calls take only numbers.
    let result = unsafe {
        match thread {
            Some(thread) => libc::tgkill(process.as_raw(), thread.as_raw(), signal),
            None => libc::kill(process.as_raw(), signal),
        }
    };
    Errno::result(result).map(drop)
}

/// Replaces the signal mask of a stopped tracee, and returns the former one.
pub(in crate::linux) fn swap_signal_mask(thread: Pid, mask: u64) -> nix::Result<u64> {
    const GET_MASK: u32 = 0x420a;
    const SET_MASK: u32 = 0x420b;
    let (thread, mut former) = (thread.as_raw(), 0_u64);
    // SAFETY: Each request gets the size and the address of a valid mask.
    unsafe {
        Errno::result(libc::ptrace(GET_MASK, thread, size_of::<u64>(), &raw mut former))?;
        Errno::result(libc::ptrace(SET_MASK, thread, size_of::<u64>(), &raw const mask))?;
    }
    Ok(former)
}

/// All events of `poll` that a descriptor has now. `nix` lacks `POLLRDHUP`.
pub(in crate::linux) fn events_of(descriptor: &OwnedFd) -> i16 {
    let mut entry = libc::pollfd { fd: descriptor.as_raw_fd(), events: i16::MAX, revents: 0 };
    // SAFETY: The call gets one valid entry.
    while Errno::result(unsafe { libc::poll(&mut entry, 1, 0) }) == Err(Errno::EINTR) {}
    entry.revents
}

/// Takes up to `limit` events from an epoll instance, without a wait. `nix` would have to own it.
pub(in crate::linux) fn take_events(epoll: &OwnedFd, limit: usize) -> nix::Result<Vec<EpollEvent>> {
    let mut events = Vec::<EpollEvent>::with_capacity(limit);
    // SAFETY: An `EpollEvent` is an `epoll_event`. The call initialises as many as it returns.
    unsafe {
        let count =
            libc::epoll_wait(epoll.as_raw_fd(), events.as_mut_ptr().cast(), limit as i32, 0);
        events.set_len(Errno::result(count)? as usize);
    }
    Ok(events)
}

/// Opens a descriptor that stands for a process.
pub(in crate::linux) fn open_process(process: Pid) -> nix::Result<OwnedFd> {
    // SAFETY: The call takes only numbers. On success it returns a new descriptor.
    unsafe {
        let number = Errno::result(libc::syscall(libc::SYS_pidfd_open, process.as_raw(), 0))?;
        Ok(OwnedFd::from_raw_fd(number as i32))
    }
}

/// Copies a descriptor of another process, as `dup` would.
pub(in crate::linux) fn borrow_descriptor(process: &OwnedFd, number: i32) -> nix::Result<OwnedFd> {
    // SAFETY: The call takes only numbers. On success it returns a new descriptor.
    unsafe {
        let copy = libc::syscall(libc::SYS_pidfd_getfd, process.as_raw_fd(), number, 0);
        Ok(OwnedFd::from_raw_fd(Errno::result(copy)? as i32))
    }
}

/// Marks all descriptors above standard error to be closed by `execve`.
pub(in crate::linux) fn close_others_on_exec() -> nix::Result<()> {
    let flags = libc::CLOSE_RANGE_CLOEXEC;
    // SAFETY: With this flag the call closes nothing, so every `OwnedFd` stays valid.
    Errno::result(unsafe { libc::syscall(libc::SYS_close_range, 3, u32::MAX, flags) }).map(drop)
}

/// Makes a mount and all mounts below it read-only.
pub(in crate::linux) fn make_read_only(path: &Path) -> nix::Result<()> {
    let attributes = libc::mount_attr {
        // A program with file capabilities would otherwise get random addresses again.
        attr_set: libc::MOUNT_ATTR_RDONLY | libc::MOUNT_ATTR_NOSUID,
        attr_clr: 0,
        propagation: 0,
        userns_fd: 0,
    };
    let (folder, flags, size) = (libc::AT_FDCWD, libc::AT_RECURSIVE, size_of_val(&attributes));
    // SAFETY: The path is a C string, and `size` is the size of the attributes.
    let result = path.with_nix_path(|path| unsafe {
        libc::syscall(libc::SYS_mount_setattr, folder, path.as_ptr(), flags, &attributes, size)
    })?;
    Errno::result(result).map(drop)
}

/// Restores the default action of all signals, because `execve` keeps ignored signals ignored.
pub(in crate::linux) fn reset_signals() {
    // The handler of SIGSEGV must emulate RDTSC until `execve`, which then resets it.
    for signal in (1..=libc::SIGRTMAX()).filter(|signal| *signal != libc::SIGSEGV) {
        // SAFETY: The default action runs no code. The call fails for SIGKILL, which is harmless.
        unsafe { libc::signal(signal, libc::SIG_DFL) };
    }
}

/// Returns the soft and the hard limit of a process, and replaces them with `new`.
pub(in crate::linux) fn exchange_limit(
    process: Pid,
    resource: Resource,
    new: Option<[u64; 2]>,
) -> nix::Result<[u64; 2]> {
    let new = new.map(|[rlim_cur, rlim_max]| libc::rlimit { rlim_cur, rlim_max });
    let new = new.as_ref().map_or(ptr::null(), ptr::from_ref);
    let mut old = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: `new` is null or points to a limit, and `old` is a valid place for one.
    Errno::result(unsafe { libc::prlimit(process.as_raw(), resource as u32, new, &mut old) })?;
    Ok([old.rlim_cur, old.rlim_max])
}

static HAS_TICKED: AtomicBool = AtomicBool::new(false);

/// Whether a period of [`start_ticking`] has ended since the last call.
pub(in crate::linux) fn take_tick() -> bool {
    HAS_TICKED.swap(false, Ordering::Relaxed)
}

/// Interrupts the blocking calls of this process with `EINTR`, once in each period.
pub(in crate::linux) fn start_ticking(period: Duration) -> nix::Result<()> {
    extern "C" fn note_tick(_: i32) {
        HAS_TICKED.store(true, Ordering::Relaxed);
    }
    let action = SigAction::new(SigHandler::Handler(note_tick), SaFlags::empty(), SigSet::empty());
    // SAFETY: The handler only sets an atomic flag.
    unsafe { sigaction(Signal::SIGALRM, &action) }?;

    let period = libc::timeval { tv_sec: 0, tv_usec: period.as_micros() as i64 };
    let timer = libc::itimerval { it_interval: period, it_value: period };
    // SAFETY: `timer` is valid, and the old value may be null.
    let result = unsafe {
        libc::syscall(libc::SYS_setitimer, libc::ITIMER_REAL, &timer, ptr::null_mut::<u8>())
    };
    Errno::result(result).map(drop)
}

/// The value of one semaphore in a System V set.
pub(in crate::linux) fn semaphore_value(set: i32, index: u16) -> nix::Result<i32> {
    // SAFETY: With this command, the call takes only numbers.
    Errno::result(unsafe { libc::semctl(set, index.into(), libc::GETVAL) })
}

/// Copies up to `length` bytes from one pipe to another, without taking them and without a wait.
pub(in crate::linux) fn tee(from: &OwnedFd, to: &OwnedFd, length: usize) -> nix::Result<usize> {
    let (from, to) = (from.as_raw_fd(), to.as_raw_fd());
    // SAFETY: The call takes only numbers.
    let count = unsafe { libc::tee(from, to, length, libc::SPLICE_F_NONBLOCK) };
    Ok(Errno::result(count)? as usize)
}

/// Allows the other end of a new pseudo-terminal to be opened.
pub(in crate::linux) fn unlock_terminal(master: &OwnedFd) -> nix::Result<()> {
    // SAFETY: The call takes only a number.
    Errno::result(unsafe { libc::unlockpt(master.as_raw_fd()) }).map(drop)
}

/// The size of the terminal on the standard input.
pub(in crate::linux) fn input_terminal_size() -> nix::Result<Winsize> {
    let mut size = Winsize { ws_row: 0, ws_col: 0, ws_xpixel: 0, ws_ypixel: 0 };
    // SAFETY: The request writes one `Winsize`.
    Errno::result(unsafe { libc::ioctl(libc::STDIN_FILENO, libc::TIOCGWINSZ, &mut size) })?;
    Ok(size)
}

pub(in crate::linux) fn set_terminal_size(terminal: &OwnedFd, size: Winsize) -> nix::Result<()> {
    // SAFETY: The request reads one `Winsize`.
    Errno::result(unsafe { libc::ioctl(terminal.as_raw_fd(), libc::TIOCSWINSZ, &size) }).map(drop)
}
