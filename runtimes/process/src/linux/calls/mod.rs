//! The system calls of a traced program.
//!
//! A handler runs while its thread is stopped at the entry of the call. It lets the real kernel
//! execute the call, answers the call itself, or blocks the thread. A blocked call has not started,
//! so nothing needs to be undone: its handler simply runs again later.
//!
//! Descriptors stay real. The supervisor borrows one to ask whether a call on it would block.

mod descriptors;
mod disk;
mod files;
mod futex;
mod identity;
mod ipc;
pub(super) mod limits;
mod network;
mod polling;
mod proc_files;
mod processes;
mod real_files;
mod refusals;
mod scheduling;
mod sdk_output;
mod signals;
mod stand_ins;
mod streams;
mod system;
mod time;
mod timers;
mod transfer;
mod users;

use std::fmt::Write as _;
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::unistd::dup;
use seedbed_linux::catalog;
use seedbed_linux::stalls::StallPoint;
use seedbed_linux::time::Timeout;
use syscalls::Sysno;

pub(super) use descriptors::{KeptDescriptors, OpenFile};
pub(super) use disk::{DataFiles, OpenSources};
pub(super) use files::FileTable;
pub(super) use futex::FutexKey;
pub(super) use ipc::IpcObjects;
pub(super) use network::{SocketMirrors, is_socket};
pub(super) use sdk_output::SdkFile;
pub(super) use stand_ins::StandIns;
pub(super) use streams::{OutputPipe, StandardStreams};
pub(super) use timers::Timers;
pub(super) use users::{ID_QUERIES, Users};

use super::native::kernel;
use super::supervisor::Supervisor;
use super::thread::{Thread, ThreadState, Wait};
use super::tracee::{Registers, Tracee};

/// A trace cuts long lines. With this much of a call's data, the result and the file still fit.
const DETAIL_CHARS_MAX: usize = 1_000;

/// The calls that never stop. They do not block, and their results depend only on the program.
/// The filter also passes an anonymous `mmap`, and an `mprotect` without `PROT_WRITE`.
pub(super) const UNTRACED: &[Sysno] = &[
    Sysno::arch_prctl,
    Sysno::brk,
    Sysno::getpid,
    Sysno::getppid,
    Sysno::gettid,
    Sysno::madvise,
    Sysno::mremap,
    Sysno::munmap,
    Sysno::rt_sigprocmask,
    Sysno::rt_sigreturn,
    Sysno::set_robust_list,
    Sysno::set_tid_address,
    Sysno::sigaltstack,
];

/// The calls with which a loop polls. A poll is empty if it returns 0.
const POLLS: [Sysno; 12] = [
    Sysno::clock_gettime,
    Sysno::epoll_pwait,
    Sysno::epoll_pwait2,
    Sysno::epoll_wait,
    Sysno::futex,
    Sysno::getrusage,
    Sysno::gettimeofday,
    Sysno::poll,
    Sysno::ppoll,
    Sysno::pselect6,
    Sysno::sched_yield,
    Sysno::select,
];

/// A system call at whose entry a thread has stopped.
#[derive(Clone, Copy, Debug)]
struct Call {
    name: Sysno,
    arguments: [u64; 6],
    thread: Tracee,
    process: Tracee,
    registers: Registers,
}

/// The decision of a handler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    /// The real kernel executes the call when the thread continues. The call must not block.
    Pass,
    /// The call is skipped, and returns this value.
    Return(i64),
    /// The real kernel has executed the call, with this result.
    Executed(i64),
    /// The thread stays at the entry of the call.
    Block(Wait),
}

/// An error is the result of the call.
type CallResult = nix::Result<Outcome>;

const SUCCESS: CallResult = Ok(Outcome::Return(0));

impl Supervisor {
    /// Runs the handler of a thread's call. Returns whether the thread can continue.
    pub(super) fn handle_call(&mut self, id: Tracee) -> bool {
        self.call_details.clear();
        let Some(call) = self.call_of(id) else {
            // The simulated kernel is older than any call that has no name here.
            skip_call(id, self.thread(id).registers, -(Errno::ENOSYS as i64));
            return true;
        };

        let progress = self.thread(id).call;
        let mut result = match progress.sync_result {
            Some(synced) => synced.and(Ok(Outcome::Return(progress.transferred as i64))),
            None => self.dispatch_or_substitute(&call),
        };
        if let Ok(Outcome::Block(wait)) = result {
            let interrupted =
                if wait == Wait::Sync { None } else { self.interrupt_by_signal(&call) };
            let Some(interrupted) = interrupted else {
                let thread = self.thread(id);
                thread.state = ThreadState::Blocked(wait);
                thread.call.has_blocked = true;
                thread.count_wait();
                return false;
            };
            result = interrupted;
        }
        if self.output.ending.is_some() {
            return false;
        }
        let outcome = result.unwrap_or_else(|error| Outcome::Return(-(error as i64)));
        self.finish_call(&call, outcome);
        // An interrupted call must deliver its signal before another thread can take it.
        let has_succeeded = matches!(outcome, Outcome::Return(0..) | Outcome::Executed(0..));
        if has_succeeded && self.maybe_stall(id, StallPoint::After) {
            self.thread(id).state = ThreadState::Ready { signal: 0 };
            return false;
        }
        true
    }

    /// The call at which a thread has stopped. `None` if its number is unknown.
    fn call_of(&self, thread: Tracee) -> Option<Call> {
        let Thread { process, registers, .. } = self.threads[&thread];
        let Registers { rdi, rsi, rdx, r10, r8, r9, orig_rax, .. } = registers;
        let (name, arguments) = (Sysno::new(orig_rax as usize)?, [rdi, rsi, rdx, r10, r8, r9]);
        Some(Call { name, arguments, thread, process, registers })
    }

    fn dispatch(&mut self, call: &Call) -> CallResult {
        if seedbed_linux::files::has_negative_offset(call.number(), call.arguments) {
            return Err(Errno::EINVAL);
        }
        self.check_open_files(call)?;
        self.provide_paths(call)?;
        self.check_permissions(call)?;
        let subjects = [
            Supervisor::time_call,
            Supervisor::futex_call,
            Supervisor::resume_socket_call,
            Supervisor::user_call,
            Supervisor::stand_in_call,
            Supervisor::watch_call,
            Supervisor::sdk_call,
            Supervisor::real_file_call,
            Supervisor::proc_link_call,
            Supervisor::network_call,
            Supervisor::transfer_call,
            Supervisor::polling_call,
            Supervisor::disk_call,
            Supervisor::file_call,
            Supervisor::timer_call,
            Supervisor::limit_call,
            Supervisor::process_call,
            Supervisor::identity_call,
            Supervisor::ipc_call,
            Supervisor::signal_call,
            Supervisor::scheduling_call,
            Supervisor::system_call,
        ];
        let handled = subjects.into_iter().find_map(|subject| subject(self, call));
        handled.unwrap_or_else(|| self.fail_call(catalog::answer_unhandled(Some(call.name.name()))))
    }

    /// Passes the result to the thread, and records the call.
    fn finish_call(&mut self, call: &Call, outcome: Outcome) {
        let thread = self.thread(call.thread);
        thread.awaited_file = None;
        thread.call.has_result = outcome != Outcome::Pass;
        self.may_close |= thread.awaited_socket.take().is_some();
        let result = match outcome {
            Outcome::Return(value) => {
                skip_call(call.thread, call.registers, value);
                Some(value)
            }
            Outcome::Executed(value) => Some(value),
            Outcome::Pass | Outcome::Block(_) => None,
        };
        // Addresses are left out. They can change with unrelated files, and rarely matter.
        let now_ns = self.clock.now();
        self.digest.fold2(call.thread.0.as_raw() as u64, call.name.id() as u64);
        self.digest.fold2(now_ns, result.unwrap_or(0) as u64);
        if self.launch.traces_calls {
            let (thread, name) = (call.thread.0, call.name);
            let mut details: String = self.call_details.chars().take(DETAIL_CHARS_MAX).collect();
            if details.len() < self.call_details.len() {
                details += "...";
            }
            let mut line = format!("thread {thread} calls {name}({details})");
            if let Some(result) = result {
                let _ = write!(line, " = {result}");
            }
            if let Some(file) = self.data.file_of(call) {
                let _ = write!(line, " on {}", file.display());
            }
            self.output.calls.push(format!("{line} at {now_ns}ns"));
        }

        let is_empty_poll = match result {
            Some(0) => POLLS.contains(&call.name),
            Some(error) if error == -(Errno::EAGAIN as i64) => true,
            _ => call.name == Sysno::time,
        };
        self.thread(call.thread).count_call(is_empty_poll, now_ns);
    }

    /// Adds a path or written data to the digest, and to the trace of the current call.
    fn record_argument(&mut self, bytes: &[u8]) {
        self.digest.fold_bytes(bytes);
        if self.launch.traces_calls {
            let _ = write!(self.call_details, "{:?}", String::from_utf8_lossy(bytes));
        }
    }

    /// Lets the real kernel execute the call now, for a handler that needs its result.
    fn execute(&mut self, call: &Call, changed: Option<Registers>) -> i64 {
        self.waiter.execute(call.thread, call.registers, changed)
    }

    /// A copy of one of the caller's descriptors. Keeping it would keep the file open.
    fn borrow(&self, call: &Call, number: u64) -> nix::Result<OwnedFd> {
        match &self.threads[&call.thread].awaited_file {
            Some(file) if number == call.arguments[0] => dup(&file.descriptor),
            _ => kernel::borrow_descriptor(&self.processes[&call.process].handle, number as i32),
        }
    }

    /// The wait of a call that depends on descriptors or on children.
    fn any_change(&self) -> Wait {
        Wait::Change { epoch: self.epoch }
    }

    /// Continues a call that has blocked before, without another look at its arguments.
    fn keep_waiting(&mut self, call: &Call, expired: CallResult) -> Option<CallResult> {
        let ThreadState::Blocked(wait) = self.thread(call.thread).state else { return None };
        Some(self.block(call, wait, Timeout::Never, expired))
    }

    /// Blocks the call, or returns `expired` if its time is up. The timeout counts from the first
    /// run of the handler.
    fn block(
        &mut self,
        call: &Call,
        wait: Wait,
        timeout: Timeout,
        expired: CallResult,
    ) -> CallResult {
        let mut progress = self.thread(call.thread).call;
        if !progress.has_blocked {
            progress.deadline = timeout.deadline(&self.clock);
            if let Some(deadline) = &mut progress.deadline
                && deadline.left_ns(&self.clock) > 0
            {
                *deadline = deadline.later_by(self.rng.below(self.launch.timer_slack_ns));
            }
            self.thread(call.thread).call = progress;
        }
        match progress.deadline {
            Some(deadline) if deadline.is_due(&self.clock) => expired,
            _ => Ok(Outcome::Block(wait)),
        }
    }
}

/// Makes the real kernel skip the call at whose entry a thread has stopped.
fn skip_call(thread: Tracee, registers: Registers, result: i64) {
    let skipped = Registers { orig_rax: u64::MAX, rax: result as u64, ..registers };
    kernel::set_call_registers(thread.0, skipped).expect("the tracee is stopped");
}
