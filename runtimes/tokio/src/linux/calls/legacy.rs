//! The older calls that x86-64 still has. Each is a special case of a newer one.

use libc::AT_FDCWD;

use super::{CallResult, paths, pipes, polling, signals, status};
use crate::linux::native::memory::Word;
use crate::linux::thread::Thread;

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [first, second, third, ..] = *all;
    let process = thread.process;
    Some(match number {
        libc::SYS_epoll_wait => {
            polling::wait(thread, first, second, third, polling::milliseconds(all[3]))
        }
        libc::SYS_poll => polling::poll(thread, first, second.size(), polling::milliseconds(third)),
        libc::SYS_pipe => pipes::open_pipe(process, first, 0),
        libc::SYS_pause => signals::pause(thread),
        libc::SYS_stat => status::stat(process, AT_FDCWD, first, 0, second),
        libc::SYS_lstat => {
            status::stat(process, AT_FDCWD, first, libc::AT_SYMLINK_NOFOLLOW, second)
        }
        libc::SYS_readlink => paths::read_link(process, AT_FDCWD, first, second, third.int()),
        libc::SYS_access => paths::check_access(process, AT_FDCWD, first, second.int(), 0),
        _ => return None,
    })
}
