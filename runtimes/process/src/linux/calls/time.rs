//! Clocks and sleeps.

use nix::errno::Errno;
use nix::libc;
use seedbed_linux::errno::CallError;
use seedbed_linux::machine::ClockKind;
use seedbed_linux::time::{Fraction, Timeout, split_time};
use syscalls::Sysno;

use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::clock::{SECOND_NS, process_clock, thread_clock};
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::Wait;
use crate::linux::tracee::Tracee;

/// On average, a program reads a clock this often between two stops.
const READS_PER_STOP: u64 = 32;

/// Reads a relative timeout. A null pointer means no limit.
pub(super) fn read_timeout(thread: Tracee, address: u64, unit: Fraction) -> nix::Result<Timeout> {
    Timeout::read(&thread, address, unit).map_err(errno_of)
}

/// Converts the error of a rule that only checks arguments.
pub(super) fn errno_of(error: CallError) -> Errno {
    match error {
        CallError::Errno(code) => Errno::from_raw(code),
        CallError::NotSimulated(feature) => unreachable!("the rule does not need {feature}"),
    }
}

impl Supervisor {
    pub(super) fn time_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, ..] = call.arguments;
        Some(match call.name {
            Sysno::clock_gettime => {
                self.clock.allow_reads(self.rng.below(2 * READS_PER_STOP));
                self.resolve_clock(call, first).and_then(|clock| {
                    let time = split_time(self.clock.read(clock), Fraction::Nanoseconds);
                    call.thread.write_words(second, time).and(SUCCESS)
                })
            }
            Sysno::gettimeofday => {
                let time =
                    split_time(self.clock.read(libc::CLOCK_REALTIME), Fraction::Microseconds);
                call.thread.write_words(first, time).and(SUCCESS)
            }
            Sysno::time => {
                let seconds = self.clock.read(libc::CLOCK_REALTIME) / SECOND_NS;
                call.thread.write_words(first, [seconds]).and(Ok(Outcome::Return(seconds as i64)))
            }
            Sysno::clock_getres => self
                .resolve_clock(call, first)
                .and_then(|_| call.thread.write_words(second, [0, 1]).and(SUCCESS)),
            Sysno::nanosleep => self.sleep(call, first, libc::CLOCK_MONOTONIC, 0),
            Sysno::clock_nanosleep => self
                .resolve_clock(call, first)
                .and_then(|clock| self.sleep(call, third, clock, second as i32)),
            Sysno::sched_yield => SUCCESS,
            _ => return None,
        })
    }

    /// The id under which the supervisor keeps the clock that a program names.
    pub(super) fn resolve_clock(&self, call: &Call, id: u64) -> nix::Result<i32> {
        let existing = |id: i32| {
            let owner = Tracee::from_argument(id as u64);
            if self.threads.contains_key(&owner) { Ok(owner) } else { Err(Errno::EINVAL) }
        };
        Ok(match ClockKind::of(id as i32).ok_or(Errno::EINVAL)? {
            ClockKind::Wall => libc::CLOCK_REALTIME,
            ClockKind::Monotonic => libc::CLOCK_MONOTONIC,
            ClockKind::Process(0) => process_clock(call.process),
            ClockKind::Thread(0) => thread_clock(call.thread),
            ClockKind::Process(id) => process_clock(existing(id)?),
            ClockKind::Thread(id) => thread_clock(existing(id)?),
        })
    }

    /// Sleeps for the time at `address`, or until the clock shows that time.
    fn sleep(&mut self, call: &Call, address: u64, clock: i32, flags: i32) -> CallResult {
        if let Some(result) = self.keep_waiting(call, SUCCESS) {
            return result;
        }
        let timeout = Timeout::of_sleep(&call.thread, &self.clock, clock, flags, address)
            .map_err(errno_of)?;
        // Linux applies the timer slack even to a sleep of 0, so a loop around it lets time pass.
        let timeout = if timeout == Timeout::After(0) { Timeout::After(1) } else { timeout };
        self.block(call, Wait::Nothing, timeout, SUCCESS)
    }

    /// Tells a thread whose sleep a signal has interrupted how much time is left.
    pub(super) fn report_remaining_sleep(&self, call: &Call, left_ns: u64) -> nix::Result<()> {
        let [_, second, _, fourth, ..] = call.arguments;
        let address = match call.name {
            Sysno::nanosleep => second,
            Sysno::clock_nanosleep if second as i32 & libc::TIMER_ABSTIME == 0 => fourth,
            _ => return Ok(()),
        };
        call.thread.write_words(address, split_time(left_ns, Fraction::Nanoseconds))
    }
}
