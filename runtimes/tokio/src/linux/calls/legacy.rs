//! The older calls that x86-64 still has. Each is a special case of a newer one.

use libc::AT_FDCWD;

use super::paths::{self, locate};
use super::{CallResult, pipes, polling, system};
use crate::linux::native::memory::Word;
use crate::linux::thread::Thread;

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [first, second, third, ..] = *all;
    let process = thread.process;
    let path = || locate(process, AT_FDCWD, first);
    Some(match number {
        libc::SYS_epoll_wait => return polling::dispatch(thread, libc::SYS_epoll_pwait, all),
        libc::SYS_poll => polling::poll(thread, first, second.size(), polling::milliseconds(third)),
        libc::SYS_pipe => pipes::open_pipe(process, first, 0),
        libc::SYS_pause => system::pause(thread),
        libc::SYS_open => path().and_then(|path| paths::open(process, path, second.int())),
        libc::SYS_stat | libc::SYS_lstat => {
            paths::status_at(process, AT_FDCWD, first, 0).and_then(|found| found.write_stat(second))
        }
        libc::SYS_mkdir => path().and_then(|path| paths::create_directory(process, &path)),
        libc::SYS_unlink => path().and_then(|path| paths::remove(process, &path, 0)),
        libc::SYS_rmdir => {
            path().and_then(|path| paths::remove(process, &path, libc::AT_REMOVEDIR))
        }
        libc::SYS_rename => path()
            .and_then(|from| paths::rename(process, &from, &locate(process, AT_FDCWD, second)?, 0)),
        libc::SYS_readlink => path().and_then(|path| paths::read_link(process, &path)),
        libc::SYS_access | libc::SYS_chmod | libc::SYS_chown => {
            path().and_then(|path| paths::require_existing(process, &path))
        }
        _ => return None,
    })
}
