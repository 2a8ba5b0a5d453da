//! The state of a traced thread between its turns.

use std::cell::Cell;
use std::rc::Rc;

use seedbed_linux::scheduling::ThreadSettings;
use seedbed_linux::time::Deadline;

use super::calls::{FutexKey, OpenFile};
use super::clock::Clock;
use super::tracee::{Registers, Tracee};
use super::usage::CpuSample;

/// A thread may make this many empty polls at full speed.
const FREE_POLLS: u64 = 200;
/// After it has transferred data, it has at least this many such polls left.
const FREE_POLLS_AFTER_TRANSFER: u64 = 8;
/// A thread may make this many calls without waiting at full speed.
const FREE_CALLS: u64 = 200_000;
/// Each further call pauses the thread this much longer than the previous one.
const THROTTLE_STEP_NS: u64 = 50_000;
const THROTTLE_MAX_NS: u64 = 1_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ThreadState {
    /// Its next turn continues its code, and delivers `signal` unless that is 0.
    Ready { signal: i32 },
    /// It has stopped at the entry of a system call.
    AtCall,
    /// Its call has not started, because it would block. The handler runs again later.
    Blocked(Wait),
    /// It waits until its child calls `execve` or ends.
    InVfork { child: Tracee },
    /// It loops until another thread changes the memory. `turn` is the host's turn that found this.
    Spinning { turn: u64 },
}

/// The event for which a blocked call waits, apart from a deadline or a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    Futex {
        key: FutexKey,
        bits: u32,
    },
    /// Any change that may make a descriptor ready or a child waitable. `epoch` counts these.
    Change {
        epoch: u64,
    },
    /// The next turn of any thread, because the awaited call is not traced. `turn` counts them.
    Turn {
        turn: u64,
    },
    /// An `open` of the named pipe with this real device and inode, with another mode of access.
    OtherEnd {
        pipe: [u64; 2],
        flags: i32,
    },
    /// The end of a sync. No signal interrupts it.
    Sync,
    Nothing,
}

/// The progress of the current system call, over all runs of its handler.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CallProgress {
    pub(super) has_blocked: bool,
    /// Whether the call has its result, so that the real kernel has nothing left to execute.
    pub(super) has_result: bool,
    pub(super) deadline: Option<Deadline>,
    /// Whether a futex wake-up has chosen this thread.
    pub(super) is_woken: bool,
    /// The bytes that the call has transferred so far.
    pub(super) transferred: usize,
    /// The result of the sync for which the call has waited.
    pub(super) sync_result: Option<nix::Result<()>>,
}

#[derive(Debug)]
pub(super) struct Thread {
    pub(super) process: Tracee,
    pub(super) settings: Cell<ThreadSettings>,
    pub(super) state: ThreadState,
    /// The registers at the entry of its latest system call.
    pub(super) registers: Registers,
    pub(super) call: CallProgress,
    /// The socket on which its call waits. As on Linux, another thread's `close` ends neither.
    pub(super) awaited_socket: Option<Rc<OpenFile>>,
    /// The same for a pipe, an eventfd or an epoll instance.
    pub(super) awaited_file: Option<Rc<OpenFile>>,
    /// The futex that the kernel clears when the thread ends, or 0.
    pub(super) exit_futex: u64,
    /// Whether a signal has been sent to it or its process since it last ran.
    pub(super) may_have_signal: bool,
    /// Whether a signal may be pending for it, even a blocked one.
    pub(super) may_have_pending: bool,
    /// The signals for its process that the supervisor has sent to this thread, one bit each.
    pub(super) redirected_signals: u64,
    /// The pause that slows down its busy loop. It counts as CPU time when the turn ends.
    pub(super) throttle_ns: u64,
    /// It does not run before this time.
    pub(super) stalled_until_ns: u64,
    /// The number of times in a row that it was found spinning.
    pub(super) spins: u32,
    /// The first sample of its CPU time since it last waited.
    pub(super) awake_since: Option<CpuSample>,
    /// The calls since it last waited.
    calls_awake: u64,
    /// The polls without a result since it last waited.
    empty_polls: u64,
    /// The instruction and the stack pointer of its latest different reads of the cycle counter.
    cycle_readers: [[u64; 2]; 4],
}

impl Thread {
    pub(super) fn new(id: Tracee, process: Tracee) -> Thread {
        Thread {
            process,
            settings: Cell::default(),
            state: ThreadState::Ready { signal: 0 },
            registers: id.registers(),
            call: CallProgress::default(),
            awaited_socket: None,
            awaited_file: None,
            exit_futex: 0,
            may_have_signal: false,
            may_have_pending: true,
            redirected_signals: 0,
            throttle_ns: 0,
            stalled_until_ns: 0,
            spins: 0,
            awake_since: None,
            calls_awake: 0,
            empty_polls: 0,
            cycle_readers: Default::default(),
        }
    }

    /// The time until the thread can take a turn. `None` if only another event can wake it.
    pub(super) fn delay_ns(&self, clock: &Clock, epoch: u64, turn: u64) -> Option<u64> {
        let stall_ns = self.stalled_until_ns.saturating_sub(clock.now());
        match self.state {
            ThreadState::Ready { .. } | ThreadState::AtCall => Some(stall_ns),
            ThreadState::InVfork { .. } | ThreadState::Blocked(Wait::Sync) => None,
            ThreadState::Spinning { turn: own } => {
                (own != turn || self.may_have_signal).then_some(stall_ns)
            }
            ThreadState::Blocked(_) if self.may_have_signal => Some(0),
            ThreadState::Blocked(Wait::Change { epoch: seen }) if seen != epoch => Some(0),
            ThreadState::Blocked(Wait::Turn { turn: seen }) if seen != turn => Some(0),
            ThreadState::Blocked(_) => {
                self.call.deadline.and_then(|deadline| deadline.delay_ns(clock))
            }
        }
    }

    pub(super) fn count_wait(&mut self) {
        self.awake_since = None;
        self.calls_awake = 0;
        self.empty_polls = 0;
    }

    pub(super) fn count_transfer(&mut self) {
        self.empty_polls = self.empty_polls.min(FREE_POLLS - FREE_POLLS_AFTER_TRANSFER);
    }

    /// Some loops wait by reading the cycle counter. A read in a new place shows progress instead:
    /// MySQL times each part of a query.
    pub(super) fn count_cycle_read(&mut self, place: [u64; 2], now_ns: u64) {
        if !self.cycle_readers.contains(&place) {
            self.cycle_readers.rotate_right(1);
            self.cycle_readers[0] = place;
            self.empty_polls = 0;
        }
        self.count_call(true, now_ns);
    }

    /// Counts a finished call, and slows down a thread that never waits. Its loop would otherwise
    /// need a million calls for each virtual second.
    pub(super) fn count_call(&mut self, is_empty_poll: bool, now_ns: u64) {
        self.calls_awake += 1;
        let mut excess = self.calls_awake.saturating_sub(FREE_CALLS);
        if is_empty_poll {
            self.empty_polls += 1;
            excess = excess.max(self.empty_polls.saturating_sub(FREE_POLLS));
        }
        self.throttle_ns = (excess * THROTTLE_STEP_NS).min(THROTTLE_MAX_NS);
        self.stalled_until_ns = now_ns + self.throttle_ns;
    }
}
