//! Signals.
//!
//! They are real. The kernel delivers one when its thread continues, which is a repeatable point.
//! The supervisor only has to end the virtual wait of that thread.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::getpgid;
use procfs_core::FromRead;
use procfs_core::process::Status;
use syscalls::Sysno;

use super::time::{Fraction, read_timeout};
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::native::kernel;
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::Wait;
use crate::linux::tracee::{Registers, Tracee};

/// The signals that do nothing unless they have a handler.
const IGNORED_BY_DEFAULT: u64 =
    bit(libc::SIGCHLD) | bit(libc::SIGCONT) | bit(libc::SIGURG) | bit(libc::SIGWINCH);

/// The kernel's `ERESTARTSYS`. It becomes a restart or `EINTR`, as the signal's handler has asked.
const RESTART_IF_WANTED: i64 = 512;

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// The sets of signals of one thread, each with one [`bit`] per signal.
struct SignalSets {
    pending: u64,
    blocked: u64,
    /// The signals that run a handler or end the process.
    effective: u64,
}

impl SignalSets {
    fn of(thread: Tracee) -> SignalSets {
        let status = Status::from_file(thread.proc_file("status")).expect("the tracee exists");
        SignalSets {
            pending: status.sigpnd | status.shdpnd,
            blocked: status.sigblk,
            effective: status.sigcgt | !(status.sigign | IGNORED_BY_DEFAULT),
        }
    }
}

/// The address of the mask that replaces the thread's own during the call, if there is one.
fn temporary_mask(call: &Call) -> Option<u64> {
    let [first, _, _, fourth, fifth, sixth] = call.arguments;
    let address = match call.name {
        Sysno::rt_sigsuspend => first,
        Sysno::ppoll => fourth,
        Sysno::epoll_pwait | Sysno::epoll_pwait2 => fifth,
        Sysno::pselect6 if sixth != 0 => call.thread.read_words::<1>(sixth).ok()?[0],
        _ => 0,
    };
    (address != 0).then_some(address)
}

impl Supervisor {
    pub(super) fn signal_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, ..] = call.arguments;
        let process_of = |id| self.threads.get(&Tracee::from_argument(id)).map(|id| id.process);
        Some(match call.name {
            Sysno::kill => self.send_from(call, self.targets_of_kill(call), second as i32),
            Sysno::tkill => self.send_from(call, Vec::from_iter(process_of(first)), second as i32),
            Sysno::tgkill => self.send_from(call, Vec::from_iter(process_of(second)), third as i32),
            Sysno::pause | Sysno::rt_sigsuspend => Ok(Outcome::Block(Wait::Nothing)),
            Sysno::rt_sigtimedwait => self.wait_for_signal(call),
            Sysno::rt_sigpending => Ok(Outcome::Pass),
            _ => return None,
        })
    }

    /// The processes that the first argument of `kill` means.
    fn targets_of_kill(&self, call: &Call) -> Vec<Tracee> {
        let group_of = |process: Tracee| getpgid(Some(process.0)).map(|group| group.as_raw());
        let is_target = |process: &Tracee| match call.arguments[0] as i32 {
            0 => group_of(*process) == group_of(call.process),
            -1 => *process != call.process,
            id if id < 0 => group_of(*process) == Ok(id.wrapping_neg()),
            id => process.0.as_raw() == id,
        };
        self.processes.keys().copied().filter(is_target).collect()
    }

    /// Handles a call that sends `signal` to the processes `targets`, or to one of their threads.
    fn send_from(&mut self, call: &Call, targets: Vec<Tracee>, signal: i32) -> CallResult {
        if signal == libc::SIGSTOP {
            return self.refuse("kill with SIGSTOP");
        }
        if call.arguments[0] as i32 == 1 {
            // Process 1 is the supervisor.
            return Err(Errno::EPERM);
        }
        if signal != libc::SIGKILL || targets.is_empty() {
            for target in targets {
                self.note_signal_to(target);
            }
            return Ok(Outcome::Pass);
        }
        // SIGKILL acts at once, even on a stopped thread. Its victims must not die in parallel.
        for target in targets.iter().filter(|target| **target != call.process) {
            kernel::send_signal(target.0, None, libc::SIGKILL)?;
            self.end_process(*target, ExitStatus::from_raw(libc::SIGKILL));
        }
        if targets.contains(&call.process) { Ok(Outcome::Pass) } else { SUCCESS }
    }

    /// Sends the signal of a timer. Like Linux, the supervisor prefers the process's first thread.
    pub(in crate::linux) fn send_signal(
        &mut self,
        process: Tracee,
        thread: Option<Tracee>,
        signal: i32,
    ) {
        let first = (SignalSets::of(process).blocked & bit(signal) == 0).then_some(process);
        // The named thread may have ended.
        let _ = kernel::send_signal(process.0, thread.or(first).map(|thread| thread.0), signal);
        self.note_signal_to(process);
    }

    /// Makes the blocked threads of a process look for a signal.
    pub(in crate::linux) fn note_signal_to(&mut self, process: Tracee) {
        for thread in self.threads.values_mut().filter(|thread| thread.process == process) {
            thread.may_have_signal = true;
        }
    }

    fn wait_for_signal(&mut self, call: &Call) -> CallResult {
        let [set, _, timeout, ..] = call.arguments;
        let [wanted] = call.thread.read_words(set)?;
        if SignalSets::of(call.thread).pending & wanted != 0 {
            return Ok(Outcome::Pass);
        }
        let timeout = read_timeout(call.thread, timeout, Fraction::Nanoseconds)?;
        self.block(call, Wait::Nothing, timeout, Err(Errno::EAGAIN))
    }

    /// The result of a call that would block, if a signal interrupts it.
    pub(super) fn interrupt_by_signal(&mut self, call: &Call) -> Option<CallResult> {
        let mask = temporary_mask(call);
        let thread = self.thread(call.thread);
        let progress = thread.call;
        // A temporary mask can unblock a signal that has been pending for long.
        if !std::mem::take(&mut thread.may_have_signal) && mask.is_none() {
            return None;
        }
        let sets = SignalSets::of(call.thread);
        let temporary = mask.and_then(|address| call.thread.read_words::<1>(address).ok());
        let blocked = temporary.map_or(sets.blocked, |[blocked]| blocked);
        if sets.pending & sets.effective & !blocked == 0 {
            return None;
        }

        if let Some(address) = mask {
            // `rt_sigsuspend` returns at once, and the handler runs with the temporary mask.
            let number = Sysno::rt_sigsuspend.id() as u64;
            let suspend = Registers { orig_rax: number, rdi: address, rsi: 8, ..call.registers };
            return Some(Ok(Outcome::Executed(self.execute(call, Some(suspend)))));
        }
        Some(match progress.deadline {
            Some(deadline) => {
                self.report_remaining_sleep(call, self.clock.until(deadline)).and(Err(Errno::EINTR))
            }
            None if progress.transferred > 0 => Ok(Outcome::Return(progress.transferred as i64)),
            // The real call would use the near end, so it must not run.
            None if self.is_on_socket(call) => {
                let harmless = Registers { orig_rax: Sysno::getpid.id() as u64, ..call.registers };
                self.execute(call, Some(harmless));
                let rax = -RESTART_IF_WANTED as u64;
                call.thread.set_registers(Registers { rax, ..call.registers });
                Ok(Outcome::Executed(-(Errno::EINTR as i64)))
            }
            // The real call sees the signal at once, and the kernel knows whether to restart it.
            None => Ok(Outcome::Pass),
        })
    }
}
