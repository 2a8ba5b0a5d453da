//! Process 1 of a host; see pid_namespaces(7).
//!
//! | host | process 1 | process 2 |
//! |---|---|---|
//! | a container without an init | the program | the supervisor, which the program cannot see |
//! | any other | the supervisor, which acts as the init | the program |
//!
//! The real kernel gives process 1 all orphans, and drops each signal for which it has no handler.
//! Its end would kill the supervisor too, so the supervisor reports that end before it happens.

use std::io;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;

use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use seedbed_linux::exits::ExitReason;

use super::native::kernel;
use super::native::signals::SignalInfo;
use super::sandbox;
use super::supervisor::Supervisor;
use super::tracee::{Stop, Tracee};
use crate::wire::Ending;

/// Whether process 1 dies of a signal for which it has no handler.
pub(super) fn is_fatal(info: &SignalInfo) -> bool {
    use libc::{SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};
    let is_cpu_fault =
        info.code > 0 && matches!(info.signal, SIGBUS | SIGFPE | SIGILL | SIGSEGV | SIGTRAP);
    // `abort` would go on to an invalid instruction, and SIGSEGV would hide the cause.
    let is_abort = info.signal == libc::SIGABRT && info.code == libc::SI_TKILL && info.source == 1;
    is_cpu_fault || is_abort
}

impl Supervisor {
    /// Scripts write their log to `/proc/1/fd/1`. The supervisor's real descriptors must stay
    /// closed to them.
    pub(super) fn create_streams_of_init(&mut self) -> io::Result<()> {
        let folder = Path::new("/proc/1/fd");
        sandbox::mount_tmpfs(folder)?;
        self.files.add_private(folder.metadata()?.dev());
        symlink("/dev/null", folder.join("0"))?;
        self.streams.add_log_at(&folder.join("1"))?;
        symlink("1", folder.join("2"))?;
        Ok(kernel::make_read_only(folder)?)
    }

    pub(super) fn end_program(&mut self, reason: ExitReason) {
        self.output.ending = Some(Ending::Exit(reason));
    }

    /// Sends a signal as the container engine or the init does.
    pub(super) fn signal_main_process(&mut self, signal: i32) {
        let main = self.processes.iter().find(|(_, process)| process.parent.is_none());
        match *main.expect("the program runs").0 {
            Tracee::PROCESS_ONE if signal == libc::SIGKILL => {
                self.end_program(ExitReason::of_signal(signal));
            }
            main => self.send_signal(main, None, signal),
        }
    }

    /// Kills all processes but process 1, which reaps them at its own end. Only then does their
    /// CPU time count as that of seedbed.
    pub(super) fn end_other_processes(&mut self) {
        let _ = kill(Pid::from_raw(-1), Signal::SIGKILL);
        for &process in self.processes.keys().filter(|id| **id != Tracee::PROCESS_ONE) {
            while !matches!(self.waiter.wait(process), Stop::Ended(_)) {}
        }
    }
}
