//! One system call, and what a handler can do with it.
//!
//! The calling thread is stopped at the entry of the call. Its handler decides between the
//! [`Outcome`]s, and the supervisor then passes the result to the thread with [`Call::finish`].

use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::rc::Rc;

use nix::errno::Errno;
use nix::unistd::dup;
use seedbed_linux::errno::CallError;
use seedbed_linux::time::{Deadline, Timeout};
use seedbed_linux::users::Credentials;
use syscalls::Sysno;

use super::{Host, OpenFile, Thread, ThreadState, Wait, is_nonblocking};
use crate::linux::native::kernel;
use crate::linux::tracee::{Registers, Tracee};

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

/// The decision of a handler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The real kernel executes the call when the thread continues. The call must not block.
    Pass,
    /// The call is skipped, and returns this value.
    Return(i64),
    /// The real kernel has executed the call, with this result.
    Executed(i64),
    /// The thread stays at the entry of the call, and the handler runs again after this event.
    Block(Wait),
}

impl Outcome {
    /// The call is skipped, and fails with this `errno`.
    pub fn failure(errno: i32) -> Outcome {
        Outcome::Return(-i64::from(errno))
    }
}

/// A handler fails with the `errno` of its call, or with a feature that the simulation lacks.
pub type CallResult<T = Outcome> = Result<T, CallError>;

/// The call returns 0.
pub const SUCCESS: CallResult = Ok(Outcome::Return(0));

/// A system call at whose entry a thread has stopped.
#[derive(Debug)]
pub struct Call<'a> {
    pub name: Sysno,
    pub arguments: [u64; 6],
    /// The calling thread. A handler reads and writes the program's memory through it.
    pub thread: Tracee,
    pub process: Tracee,
    /// The registers at the entry of the call.
    pub registers: Registers,
    pub host: &'a mut Host,
}

impl<'a> Call<'a> {
    /// The call at which a thread has stopped. `None` if its number is unknown.
    pub fn of(host: &'a mut Host, thread: Tracee) -> Option<Call<'a>> {
        let caller = &host.threads[thread];
        let (name, arguments) = caller.current_call()?;
        let Thread { process, registers, .. } = *caller;
        Some(Call { name, arguments, thread, process, registers, host })
    }

    /// The number of the call, as in `libc::SYS_read`.
    pub fn number(&self) -> i64 {
        self.name.id().into()
    }

    /// The state of the calling thread.
    pub fn caller(&self) -> &Thread {
        &self.host.threads[self.thread]
    }

    pub fn caller_mut(&mut self) -> &mut Thread {
        &mut self.host.threads[self.thread]
    }

    /// The caller's ids and capabilities. `None` on a host without simulated users.
    pub fn credentials(&self) -> Option<Rc<Credentials>> {
        self.host.users.credentials(self.thread)
    }

    /// A new copy of one of the caller's descriptors. Keeping it would keep the file open.
    pub fn borrow(&self, number: u64) -> CallResult<OwnedFd> {
        match self.awaited_file(number) {
            Some(file) => Ok(dup(&file.descriptor)?),
            None => Ok(self.host.processes[self.process].borrow(number as i32)?),
        }
    }

    /// The file behind one of the caller's descriptors. Unlike [`Call::borrow`], this is cached.
    pub fn open_file(&self, number: u64) -> CallResult<Rc<OpenFile>> {
        match self.awaited_file(number) {
            Some(file) => Ok(Rc::clone(file)),
            None => self.current_file(number),
        }
    }

    /// Whether another thread has closed or replaced the descriptor on which the call waits. The
    /// real call would then miss the file.
    pub fn has_lost_descriptor(&self) -> bool {
        let Some(awaited) = &self.caller().awaited_file else { return false };
        let current = self.current_file(self.arguments[0]);
        !current.is_ok_and(|file| file.identity() == awaited.identity())
    }

    /// As on Linux, a call that has waited for a file keeps it, even if its descriptor is closed.
    fn awaited_file(&self, number: u64) -> Option<&Rc<OpenFile>> {
        self.caller().awaited_file.as_ref().filter(|_| number == self.arguments[0])
    }

    fn current_file(&self, number: u64) -> CallResult<Rc<OpenFile>> {
        Ok(self.host.descriptors.file(&self.host.processes, self.process, number as i32)?)
    }

    /// Lets the real kernel execute the call now, for a handler that needs its result.
    pub fn execute(&mut self) -> i64 {
        self.execute_with(None)
    }

    /// The same with other registers, which may even select another call. Afterwards, the thread
    /// sees its own arguments again.
    pub fn execute_with(&mut self, changed: Option<Registers>) -> i64 {
        self.host.waiter.execute(self.thread, self.registers, changed)
    }

    /// Passes a call that may make a descriptor ready, so that blocked calls look again.
    pub fn pass_with_change(&mut self) -> CallResult {
        self.host.threads.note_change();
        Ok(Outcome::Pass)
    }

    /// Blocks the call, or returns `expired` if its time is up. The timeout counts from the first
    /// run of the handler.
    pub fn block(&mut self, wait: Wait, timeout: Timeout, expired: CallResult) -> CallResult {
        if !self.caller().progress.has_blocked {
            self.caller_mut().progress.deadline = self.deadline_after(timeout);
        }
        match self.caller().progress.deadline {
            Some(deadline) if deadline.is_due(&self.host.clock) => expired,
            _ => Ok(Outcome::Block(wait)),
        }
    }

    /// Linux may wake a sleeper a little late, which it calls timer slack. The seed says how late.
    fn deadline_after(&mut self, timeout: Timeout) -> Option<Deadline> {
        let deadline = timeout.deadline(&self.host.clock)?;
        if deadline.left_ns(&self.host.clock) == 0 {
            return Some(deadline);
        }
        Some(deadline.later_by(self.host.threads.rng.below(self.host.launch.timer_slack_ns)))
    }

    /// Blocks the call until any descriptor may have become ready.
    pub fn wait_for_change(&mut self, timeout: Timeout, expired: CallResult) -> CallResult {
        self.block(self.host.threads.any_change(), timeout, expired)
    }

    /// Waits for the descriptor in the first argument, unless that is non-blocking.
    pub fn wait_for_descriptor(&mut self) -> CallResult {
        let file = self.open_file(self.arguments[0])?;
        if is_nonblocking(self, &file.descriptor)? {
            return Err(Errno::EAGAIN.into());
        }
        self.caller_mut().awaited_file = Some(file);
        Ok(Outcome::Block(self.host.threads.any_change()))
    }

    /// Continues the wait of a call that is already blocked. `None` if the call is new.
    pub fn keep_waiting(&mut self, expired: CallResult) -> Option<CallResult> {
        let ThreadState::Blocked(wait) = self.caller().state else { return None };
        Some(self.block(wait, Timeout::Never, expired))
    }

    /// Passes the result to the thread, and records the call. A trace names `file` as its subject.
    pub fn finish(self, outcome: Outcome, file: Option<PathBuf>) {
        let Call { name, thread, arguments, registers, host, .. } = self;
        let result = match outcome {
            Outcome::Return(value) => {
                skip_call(thread, registers, value);
                Some(value)
            }
            Outcome::Executed(value) => Some(value),
            Outcome::Pass | Outcome::Block(_) => None,
        };
        let now_ns = host.clock.now();
        host.log.record_call(thread, name, arguments[0], result, file, now_ns);

        let caller = &mut host.threads[thread];
        caller.progress.has_result = outcome != Outcome::Pass;
        caller.count_call(is_empty_poll(name, result), now_ns);
        caller.awaited_file = None;
        // If another thread has closed the socket meanwhile, this call was its last user.
        if caller.awaited_socket.take().is_some() {
            host.descriptors.note_close();
        }
    }
}

/// Whether a call has only looked for something to do, and found nothing.
fn is_empty_poll(name: Sysno, result: Option<i64>) -> bool {
    match result {
        Some(0) => POLLS.contains(&name),
        Some(error) if error == -(Errno::EAGAIN as i64) => true,
        _ => name == Sysno::time,
    }
}

/// Makes the real kernel skip the call at whose entry a thread has stopped.
pub fn skip_call(thread: Tracee, registers: Registers, result: i64) {
    let skipped = Registers { orig_rax: u64::MAX, rax: result as u64, ..registers };
    kernel::set_call_registers(thread.0, skipped).expect("the tracee is stopped");
}
