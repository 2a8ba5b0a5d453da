//! Clocks and sleeps.

use nix::errno::Errno;
use nix::libc;
use seedbed_linux::machine::ClockKind;
use syscalls::Sysno;

use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::clock::{SECOND_NS, Timeout, process_clock, thread_clock};
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::Wait;
use crate::linux::tracee::Tracee;

/// On average, a program reads a clock this often between two stops.
const READS_PER_STOP: u64 = 32;

/// The unit of the second field in a `timespec` or a `timeval`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Fraction {
    Nanoseconds = 1,
    Microseconds = 1_000,
}

/// Converts a `timespec` or a `timeval` to nanoseconds.
pub(super) fn join_time([seconds, fraction]: [u64; 2], unit: Fraction) -> nix::Result<u64> {
    let fraction_ns = fraction.saturating_mul(unit as u64);
    if (seconds as i64) < 0 || fraction_ns >= SECOND_NS {
        return Err(Errno::EINVAL);
    }
    Ok(seconds.saturating_mul(SECOND_NS).saturating_add(fraction_ns))
}

/// Converts nanoseconds to a `timespec` or a `timeval`.
pub(super) fn split_time(time_ns: u64, unit: Fraction) -> [u64; 2] {
    [time_ns / SECOND_NS, time_ns % SECOND_NS / unit as u64]
}

/// Reads a relative timeout. A null pointer means no limit.
pub(super) fn read_timeout(thread: Tracee, address: u64, unit: Fraction) -> nix::Result<Timeout> {
    if address == 0 {
        return Ok(Timeout::Never);
    }
    Ok(Timeout::After(join_time(thread.read_words(address)?, unit)?))
}

/// Turns a relative timeout into a reading of `clock`.
pub(super) fn as_absolute(timeout: Timeout, clock: i32) -> Timeout {
    match timeout {
        Timeout::After(time_ns) => Timeout::At { clock, time_ns },
        other => other,
    }
}

impl Supervisor {
    pub(super) fn time_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, ..] = call.arguments;
        let wall_ns = self.clock.read(libc::CLOCK_REALTIME);
        Some(match call.name {
            Sysno::clock_gettime => {
                self.clock.allow_reads(self.rng.below(2 * READS_PER_STOP));
                self.resolve_clock(call, first).and_then(|clock| {
                    let time = split_time(self.clock.read(clock), Fraction::Nanoseconds);
                    call.thread.write_words(second, time).and(SUCCESS)
                })
            }
            Sysno::gettimeofday => {
                let time = split_time(wall_ns, Fraction::Microseconds);
                call.thread.write_words(first, time).and(SUCCESS)
            }
            Sysno::time => {
                let seconds = wall_ns / SECOND_NS;
                call.thread.write_words(first, [seconds]).and(Ok(Outcome::Return(seconds as i64)))
            }
            Sysno::clock_getres => self
                .resolve_clock(call, first)
                .and_then(|_| call.thread.write_words(second, [0, 1]).and(SUCCESS)),
            Sysno::nanosleep => self.sleep(call, first, libc::CLOCK_MONOTONIC, false),
            Sysno::clock_nanosleep => {
                let is_absolute = second as i32 & libc::TIMER_ABSTIME != 0;
                self.resolve_clock(call, first)
                    .and_then(|clock| self.sleep(call, third, clock, is_absolute))
            }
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
    fn sleep(&mut self, call: &Call, address: u64, clock: i32, is_absolute: bool) -> CallResult {
        let time_ns = join_time(call.thread.read_words(address)?, Fraction::Nanoseconds)?;
        // Linux applies the timer slack even to a sleep of 0, so a loop around it lets time pass.
        let timeout = self.clock.timeout_on(clock, time_ns.max(1), is_absolute);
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
