//! `FD_CLOEXEC`. Hosted code cannot execute a program, but it can read the flag back.

use super::CallResult;
use crate::linux::native::memory::Word;
use crate::linux::process::Process;

/// Records the flag of the descriptors that a successful call has created or changed.
#[inline(always)]
pub(super) fn record(process: &Process, number: i64, all: &[Word; 6], result: usize) -> CallResult {
    let set = |fd: i32, closes: bool| {
        let inheritable = &mut process.io.borrow_mut().inheritable;
        if closes {
            inheritable.remove(&fd);
        } else {
            inheritable.insert(fd);
        }
    };
    let set_pair = |pair: Word, closes: bool| -> CallResult<()> {
        for fd in pair.read::<[i32; 2]>()? {
            set(fd, closes);
        }
        Ok(())
    };
    // `SOCK_CLOEXEC`, `EFD_CLOEXEC` and the others have the same value.
    let has_flag = |argument: usize| all[argument].int() & libc::O_CLOEXEC != 0;
    let (old, new, command) = (all[0].int(), result as i32, all[1].int());
    match number {
        libc::SYS_dup | libc::SYS_accept => set(new, false),
        libc::SYS_epoll_create1 => set(new, has_flag(0)),
        libc::SYS_socket | libc::SYS_eventfd2 | libc::SYS_timerfd_create => set(new, has_flag(1)),
        libc::SYS_openat => set(new, has_flag(2)),
        libc::SYS_accept4 => set(new, has_flag(3)),
        libc::SYS_pipe2 => set_pair(all[0], has_flag(1))?,
        libc::SYS_socketpair => set_pair(all[3], has_flag(1))?,
        libc::SYS_fcntl if command == libc::F_DUPFD => set(new, false),
        libc::SYS_fcntl if command == libc::F_SETFD => {
            set(old, all[2].int() & libc::FD_CLOEXEC != 0)
        }
        libc::SYS_ioctl if command == libc::FIOCLEX as i32 => set(old, true),
        libc::SYS_ioctl if command == libc::FIONCLEX as i32 => set(old, false),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_creat | libc::SYS_epoll_create | libc::SYS_eventfd => set(new, false),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_open => set(new, has_flag(1)),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_pipe => set_pair(all[0], false)?,
        _ => {}
    }
    Ok(result)
}
