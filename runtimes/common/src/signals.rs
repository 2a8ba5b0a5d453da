//! Sets of signals, and their default actions (signal(7)).

/// The signals that do nothing unless they have a handler.
pub const IGNORED_BY_DEFAULT: u64 =
    bit(libc::SIGCHLD) | bit(libc::SIGCONT) | bit(libc::SIGURG) | bit(libc::SIGWINCH);
/// The signals that stop a process unless they have a handler.
pub const STOPPING: u64 =
    bit(libc::SIGSTOP) | bit(libc::SIGTSTP) | bit(libc::SIGTTIN) | bit(libc::SIGTTOU);

/// The set that has only this signal.
pub const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}
