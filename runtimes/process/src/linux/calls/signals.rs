//! Signals.
//!
//! They are real. The kernel delivers one when its thread continues, which is a repeatable point.
//! The supervisor only has to end the virtual wait of that thread.

use std::fs;
use std::mem::offset_of;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::getpgid;
use seedbed_linux::exits::ExitReason;
use seedbed_linux::signals::{IGNORED_BY_DEFAULT, STOPPING, bit};
use seedbed_linux::time::Fraction;
use syscalls::Sysno;

use super::futex::is_futex_lock;
use super::processes::process_of_descriptor;
use super::time::read_timeout;
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::native::kernel;
use crate::linux::native::signals::SignalInfo;
use crate::linux::process_one;
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::Wait;
use crate::linux::tracee::{Registers, Tracee};

/// The kernel's `ERESTARTSYS`. It becomes a restart or `EINTR`, as the signal's handler has asked.
const RESTART_IF_WANTED: i64 = 512;
/// `ERESTARTNOINTR`.
const RESTART_ALWAYS: i64 = 513;

/// The sets of signals of one thread, each with one [`bit`] per signal.
pub(super) struct SignalSets {
    pub(super) pending: u64,
    pub(super) blocked: u64,
    /// The signals that run a handler or end the process.
    effective: u64,
    /// The signals that have their default action.
    by_default: u64,
}

impl SignalSets {
    pub(super) fn of(thread: Tracee) -> SignalSets {
        // The name of a thread need not be UTF-8.
        let status = fs::read(thread.proc_file("status")).expect("the tracee exists");
        let status = String::from_utf8_lossy(&status);
        let (_, sets) = status.split_once("\nSigPnd:").expect("a status lists the signals");
        let mut sets =
            sets.split_ascii_whitespace().step_by(2).flat_map(|set| u64::from_str_radix(set, 16));
        let [own, shared, blocked, ignored, caught] =
            std::array::from_fn(|_| sets.next().expect("five sets"));
        SignalSets {
            pending: own | shared,
            blocked,
            effective: caught | !(ignored | IGNORED_BY_DEFAULT),
            by_default: !(caught | ignored),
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
            Sysno::tkill | Sysno::rt_sigqueueinfo => {
                self.send_from(call, Vec::from_iter(process_of(first)), second as i32)
            }
            Sysno::tgkill | Sysno::rt_tgsigqueueinfo => {
                self.send_from(call, Vec::from_iter(process_of(second)), third as i32)
            }
            Sysno::pidfd_send_signal if call.arguments[3] as u32 != 0 => Err(Errno::EINVAL),
            Sysno::pidfd_send_signal => {
                let target =
                    process_of_descriptor(call, first).filter(|id| self.processes.contains_key(id));
                self.send_from(call, Vec::from_iter(target), second as i32)
            }
            Sysno::pause | Sysno::rt_sigsuspend => Ok(Outcome::Block(Wait::Nothing)),
            Sysno::rt_sigtimedwait => self.wait_for_signal(call),
            Sysno::rt_sigaction | Sysno::rt_sigpending => Ok(Outcome::Pass),
            _ => return None,
        })
    }

    /// The processes that the first argument of `kill` means.
    fn targets_of_kill(&self, call: &Call) -> Vec<Tracee> {
        let group_of = |process: Tracee| getpgid(Some(process.0)).map(|group| group.as_raw());
        let named = self.threads.get(&Tracee::from_argument(call.arguments[0]));
        let is_target = |process: &Tracee| match call.arguments[0] as i32 {
            0 => group_of(*process) == group_of(call.process),
            -1 => ![call.process, Tracee::PROCESS_ONE].contains(process),
            id if id < 0 => group_of(*process) == Ok(id.wrapping_neg()),
            // The id of any thread stands for its process.
            _ => named.is_some_and(|thread| thread.process == *process),
        };
        self.processes.keys().copied().filter(is_target).collect()
    }

    /// Handles a call that sends `signal` to the processes `targets`, or to one of their threads.
    fn send_from(&mut self, call: &Call, targets: Vec<Tracee>, signal: i32) -> CallResult {
        if signal == libc::SIGSTOP {
            return self.refuse("kill with SIGSTOP");
        }
        if Tracee::from_argument(call.arguments[0]) == Tracee::supervisor()
            && call.name != Sysno::pidfd_send_signal
        {
            return self.signal_supervisor(signal);
        }
        // The real call would reach the supervisor too.
        let is_for_all = call.name == Sysno::kill
            && call.arguments[0] as i32 == -1
            && self.launch.is_process_one();
        if is_for_all && targets.is_empty() {
            return Err(Errno::ESRCH);
        }
        if signal != libc::SIGCONT {
            self.check_signal(call, &targets)?;
        }
        if targets.is_empty() || !(1..=libc::SIGRTMAX()).contains(&signal) {
            return Ok(Outcome::Pass);
        }
        if signal == libc::SIGKILL {
            for target in targets.iter().filter(|target| **target != call.process) {
                self.send_signal(*target, None, signal);
            }
            return if targets.contains(&call.process) { Ok(Outcome::Pass) } else { SUCCESS };
        }
        for target in &targets {
            self.note_signal_to(*target);
            if let Some(process) =
                self.processes.get_mut(target).filter(|_| *target != call.process)
            {
                process.foreign_signals |= bit(signal);
            }
        }
        if is_for_all {
            for target in targets {
                self.send_signal(target, None, signal);
            }
            return SUCCESS;
        }
        if let (Sysno::kill, &[target]) = (call.name, &targets[..])
            && let Some(first) = self.preferred_thread(target, signal)
        {
            self.thread(first).redirected_signals |= bit(signal);
            let (orig_rax, rdi) = (Sysno::tkill.id() as u64, first.0.as_raw() as u64);
            let redirected = Registers { orig_rax, rdi, ..call.registers };
            return Ok(Outcome::Executed(self.execute(call, Some(redirected))));
        }
        Ok(Outcome::Pass)
    }

    /// As the init, the supervisor forwards each signal that it can catch, as tini does.
    fn signal_supervisor(&mut self, signal: i32) -> CallResult {
        match signal {
            _ if self.launch.is_process_one() => return Err(Errno::ESRCH),
            _ if !(0..=libc::SIGRTMAX()).contains(&signal) => return Err(Errno::EINVAL),
            0 | libc::SIGKILL | libc::SIGCHLD => {}
            _ => self.signal_main_process(signal),
        }
        SUCCESS
    }

    /// Linux gives a signal for a process to its first thread, unless that blocks it. Here all
    /// threads are stopped, so the next one to run would take it. `None` if any thread may.
    pub(super) fn preferred_thread(&self, process: Tracee, signal: i32) -> Option<Tracee> {
        let has_others =
            self.threads.iter().any(|(id, thread)| thread.process == process && *id != process);
        (has_others && SignalSets::of(process).blocked & bit(signal) == 0).then_some(process)
    }

    /// Sends a signal to a process or one of its threads, unless the process has ended.
    pub(in crate::linux) fn send_signal(
        &mut self,
        process: Tracee,
        thread: Option<Tracee>,
        signal: i32,
    ) {
        let is_dropped = process == Tracee::PROCESS_ONE && signal == libc::SIGKILL;
        if is_dropped || !self.processes.contains_key(&process) {
            return;
        }
        let thread =
            thread.or_else(|| self.preferred_thread(process, signal)).map(|thread| thread.0);
        kernel::send_signal(process.0, thread, signal).expect("the process exists");
        if signal == libc::SIGKILL {
            // It acts at once, even on a stopped thread. Its victims must not die in parallel.
            self.end_process(process, ExitStatus::from_raw(signal));
        } else {
            self.note_signal_to(process);
        }
    }

    /// Examines the signal that a thread is about to receive, and corrects its details.
    pub(in crate::linux) fn prepare_delivery(&mut self, id: Tracee, signal: i32) {
        let is_process_one = self.thread(id).process == Tracee::PROCESS_ONE;
        let has_default_action = || SignalSets::of(id).by_default & bit(signal) != 0;
        if STOPPING & bit(signal) != 0 && !is_process_one && has_default_action() {
            if self.session.is_some() {
                self.tell_user("a shell cannot stop a job here, or let it read in the background");
            }
            return self
                .give_up("stops a process with a signal, which is not simulated".to_owned());
        }
        let mut info = SignalInfo::arriving_at(id.0).expect("the thread has a signal");
        let is_fatal = !is_process_one || process_one::is_fatal(&info);
        if self.launch.dumps_crashes
            && is_fatal
            && ExitReason::of_signal(signal).is_crash()
            && has_default_action()
        {
            self.dump_crash(id, signal);
        }
        // The real kernel spares a traced process 1, which would repeat its fault for ever.
        if is_process_one && is_fatal && has_default_action() {
            return self.end_program(ExitReason::of_signal(signal));
        }
        if let Some(user) = self.user_of_sender(signal, info.code, info.source) {
            info.overruns_or_user = user as i32;
        }
        let thread = self.thread(id);
        if thread.redirected_signals & bit(signal) != 0 {
            thread.redirected_signals &= !bit(signal);
            info.code = libc::SI_USER;
        }
        if signal == libc::SIGCHLD {
            info.child_times = [0; 2];
        }
        info.replace_at(id.0).expect("the thread has a signal");

        let process = thread.process;
        if ExitReason::of_signal(signal).is_crash() {
            let name = fs::read_to_string(process.proc_file("comm")).unwrap_or_default();
            self.processes.get_mut(&process).expect("a known process").name =
                name.trim().to_owned();
        }
    }

    /// Makes the blocked threads of a process look for a signal.
    pub(in crate::linux) fn note_signal_to(&mut self, process: Tracee) {
        for thread in self.threads.values_mut().filter(|thread| thread.process == process) {
            thread.may_have_signal = true;
            thread.may_have_pending = true;
        }
        self.stand_ins.rearm(process);
    }

    fn wait_for_signal(&mut self, call: &Call) -> CallResult {
        let [set, info, timeout, ..] = call.arguments;
        let [wanted] = call.thread.read_words(set)?;
        if SignalSets::of(call.thread).pending & wanted != 0 {
            let signal = self.execute(call, None);
            self.show_sender(call, info)?;
            if signal == i64::from(libc::SIGCHLD) && info != 0 {
                call.thread
                    .write_words(info + offset_of!(SignalInfo, child_times) as u64, [0; 2])?;
            }
            return Ok(Outcome::Executed(signal));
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
        let dropped = if call.process == Tracee::PROCESS_ONE { sets.by_default } else { 0 };
        if sets.pending & sets.effective & !blocked & !dropped == 0 {
            return None;
        }

        if let Some(address) = mask {
            // `rt_sigsuspend` returns at once, and the handler runs with the temporary mask.
            let number = Sysno::rt_sigsuspend.id() as u64;
            let suspend = Registers { orig_rax: number, rdi: address, rsi: 8, ..call.registers };
            return Some(Ok(Outcome::Executed(self.execute(call, Some(suspend)))));
        }
        Some(match progress.deadline {
            _ if progress.transferred > 0 => Ok(Outcome::Return(progress.transferred as i64)),
            _ if is_futex_lock(&call.registers) => self.interrupt_with(call, RESTART_ALWAYS),
            Some(deadline) => self
                .report_remaining_sleep(call, deadline.left_ns(&self.clock))
                .and(Err(Errno::EINTR)),
            // The real call would use the near end or another file, so it must not run.
            None if self.waits_for_simulated_stream(call) || self.has_lost_descriptor(call) => {
                self.interrupt_with(call, RESTART_IF_WANTED)
            }
            // The real call sees the signal at once, and the kernel knows whether to restart it.
            None => Ok(Outcome::Pass),
        })
    }

    /// The real kernel runs the handler, and then treats the call as `restart` says.
    fn interrupt_with(&mut self, call: &Call, restart: i64) -> CallResult {
        let harmless = Registers { orig_rax: Sysno::getpid.id() as u64, ..call.registers };
        self.execute(call, Some(harmless));
        call.thread.set_registers(Registers { rax: -restart as u64, ..call.registers });
        Ok(Outcome::Executed(-(Errno::EINTR as i64)))
    }
}
