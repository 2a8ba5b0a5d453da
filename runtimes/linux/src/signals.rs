//! Sets of signals, and their default actions (signal(7)).

/// The settings of signals and processes that are accepted without an effect, each with its reason.
pub const HARMLESS: &[(&str, &str)] = &[
    ("`SA_ONSTACK` (tokio)", "A stack overflow fails the run before any handler could run."),
    ("`SA_NOCLDSTOP`, `SA_NOCLDWAIT` (tokio)", "The program has no children."),
    ("`RLIMIT_NOFILE` from 1,024 on (tokio)", "Programs set it to raise the limit."),
];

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
