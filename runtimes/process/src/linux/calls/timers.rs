//! Timers that send a signal or make a descriptor readable.

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;
use nix::unistd::{read, write};
use syscalls::Sysno;

use super::polling::readiness;
use super::time::{Fraction, join_time, split_time};
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::clock::{Clock, Deadline, SECOND_NS, Timeout};
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::{Registers, Tracee};

/// The name by which a process refers to a timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TimerName {
    /// The one timer of `alarm` and `setitimer`.
    Alarm,
    /// The id from `timer_create`.
    Posix(u32),
    /// The descriptor from `timerfd_create`.
    Descriptor(u32),
}

#[derive(Debug)]
enum Expiry {
    /// Sends a signal to the process, or to one of its threads.
    Signal {
        signal: i32,
        thread: Option<Tracee>,
    },
    /// Adds to the eventfd that stands in for a timerfd.
    Count(OwnedFd),
    Nothing,
}

#[derive(Debug)]
struct Timer {
    clock: i32,
    expiry: Expiry,
    /// `None` while the timer is disarmed.
    deadline: Option<Deadline>,
    /// 0 for a timer that fires once.
    interval_ns: u64,
}

impl Timer {
    fn disarmed(clock: i32, expiry: Expiry) -> Timer {
        Timer { clock, expiry, deadline: None, interval_ns: 0 }
    }

    fn alarm() -> Timer {
        let expiry = Expiry::Signal { signal: libc::SIGALRM, thread: None };
        Timer::disarmed(libc::CLOCK_MONOTONIC, expiry)
    }

    /// The interval and the remaining time, as an `itimerspec` or an `itimerval`.
    fn setting(&self, clock: &Clock, unit: Fraction) -> [u64; 4] {
        let left_ns = self.deadline.map_or(0, |deadline| clock.until(deadline));
        let [first, second] = split_time(self.interval_ns, unit);
        let [third, fourth] = split_time(left_ns, unit);
        [first, second, third, fourth]
    }
}

/// All timers of a host, by their process and name.
#[derive(Debug, Default)]
pub(in crate::linux) struct Timers {
    all: BTreeMap<(Tracee, TimerName), Timer>,
    posix_ids_used: u32,
}

impl Timers {
    /// The time until the next timer fires.
    pub(in crate::linux) fn delay_ns(&self, clock: &Clock) -> Option<u64> {
        self.all.values().filter_map(|timer| Some(clock.until(timer.deadline?))).min()
    }

    pub(in crate::linux) fn forget_process(&mut self, process: Tracee) {
        self.all.retain(|(owner, _), _| *owner != process);
    }

    pub(super) fn forget_descriptor(&mut self, process: Tracee, number: u64) {
        self.all.remove(&(process, TimerName::Descriptor(number as u32)));
    }

    fn find(&mut self, process: Tracee, name: TimerName) -> nix::Result<&mut Timer> {
        if name == TimerName::Alarm {
            return Ok(self.all.entry((process, name)).or_insert_with(Timer::alarm));
        }
        self.all.get_mut(&(process, name)).ok_or(Errno::EINVAL)
    }
}

/// The arguments of a call that sets a timer.
struct TimerChange {
    name: TimerName,
    is_absolute: bool,
    /// The addresses of the new setting and for the old one. Either may be null.
    new: u64,
    old: u64,
    unit: Fraction,
}

impl Supervisor {
    pub(super) fn timer_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, fourth, ..] = call.arguments;
        let (posix, descriptor) =
            (TimerName::Posix(first as u32), TimerName::Descriptor(first as u32));
        let is_absolute = second as i32 & libc::TIMER_ABSTIME != 0;
        let unit = Fraction::Nanoseconds;
        let set = |name| TimerChange { name, is_absolute, new: third, old: fourth, unit };
        let get = |name| TimerChange { name, is_absolute: false, new: 0, old: second, unit };
        let of_alarm = |new, old| TimerChange {
            new,
            old,
            unit: Fraction::Microseconds,
            ..get(TimerName::Alarm)
        };
        let is_real_time = first as i32 == libc::ITIMER_REAL;
        Some(match call.name {
            Sysno::timerfd_create => self.create_descriptor_timer(call),
            Sysno::timerfd_settime => self.change_timer(call, set(descriptor)),
            Sysno::timerfd_gettime => self.change_timer(call, get(descriptor)),
            Sysno::timer_create => self.create_posix_timer(call),
            Sysno::timer_settime => self.change_timer(call, set(posix)),
            Sysno::timer_gettime => self.change_timer(call, get(posix)),
            Sysno::timer_getoverrun => SUCCESS,
            Sysno::timer_delete => {
                self.timers.all.remove(&(call.process, posix)).ok_or(Errno::EINVAL).and(SUCCESS)
            }
            Sysno::setitimer if is_real_time => self.change_timer(call, of_alarm(second, third)),
            Sysno::getitimer if is_real_time => self.change_timer(call, of_alarm(0, second)),
            Sysno::alarm => self.set_alarm(call),
            _ => return None,
        })
    }

    /// Creates an eventfd in place of a timerfd. Both have the same flags, and reading either
    /// returns a count.
    fn create_descriptor_timer(&mut self, call: &Call) -> CallResult {
        let number = Sysno::eventfd2.id() as u64;
        let result =
            self.execute(call, Some(Registers { orig_rax: number, rdi: 0, ..call.registers }));
        if result >= 0 {
            let expiry = Expiry::Count(self.borrow(call, result as u64)?);
            let timer = Timer::disarmed(call.arguments[0] as i32, expiry);
            self.timers.all.insert((call.process, TimerName::Descriptor(result as u32)), timer);
        }
        Ok(Outcome::Executed(result))
    }

    fn create_posix_timer(&mut self, call: &Call) -> CallResult {
        let [clock, event, id_address, ..] = call.arguments;
        let mut expiry = Expiry::Signal { signal: libc::SIGALRM, thread: None };
        if event != 0 {
            // A `sigevent` has a value, the signal and the kind in 32 bits each, and a thread.
            let [value, signal_and_kind, thread] = call.thread.read_words(event)?;
            let signal = signal_and_kind as i32;
            expiry = match (signal_and_kind >> 32) as i32 {
                libc::SIGEV_NONE => Expiry::Nothing,
                _ if !(1..=libc::SIGRTMAX()).contains(&signal) => return Err(Errno::EINVAL),
                libc::SIGEV_SIGNAL => Expiry::Signal { signal, thread: None },
                // A handler that needs the value would not get it.
                _ if value != 0 => return self.refuse("timer_create for a thread"),
                _ => Expiry::Signal { signal, thread: Some(Tracee::from_argument(thread)) },
            };
        }
        let id = self.timers.posix_ids_used;
        self.timers.posix_ids_used += 1;
        let timer = Timer::disarmed(clock as i32, expiry);
        self.timers.all.insert((call.process, TimerName::Posix(id)), timer);
        call.thread.write(id_address, &id.to_le_bytes()).and(SUCCESS)
    }

    fn change_timer(&mut self, call: &Call, change: TimerChange) -> CallResult {
        let timer = self.timers.find(call.process, change.name)?;
        let old = timer.setting(&self.clock, change.unit);
        if change.new != 0 {
            let [first, second, third, fourth] = call.thread.read_words(change.new)?;
            timer.interval_ns = join_time([first, second], change.unit)?;
            timer.deadline = self.clock.deadline(match join_time([third, fourth], change.unit)? {
                0 => Timeout::Never,
                time_ns if change.is_absolute => Timeout::At { clock: timer.clock, time_ns },
                time_ns => Timeout::After(time_ns),
            });
            // A new setting discards the expirations that the program has not read.
            if let Expiry::Count(counter) = &timer.expiry
                && !readiness(counter, PollFlags::POLLIN).is_empty()
            {
                read(counter, &mut [0; 8])?;
            }
        }
        call.thread.write_words(change.old, old).and(SUCCESS)
    }

    fn set_alarm(&mut self, call: &Call) -> CallResult {
        let timer = self.timers.find(call.process, TimerName::Alarm)?;
        let left_ns = timer.deadline.map_or(0, |deadline| self.clock.until(deadline));
        timer.interval_ns = 0;
        timer.deadline = self.clock.deadline(match u64::from(call.arguments[0] as u32) {
            0 => Timeout::Never,
            seconds => Timeout::After(seconds * SECOND_NS),
        });
        Ok(Outcome::Return(left_ns.div_ceil(SECOND_NS) as i64))
    }

    /// Fires the timers that are due.
    pub(in crate::linux) fn fire_timers(&mut self) {
        let mut signals = Vec::new();
        for ((process, _), timer) in &mut self.timers.all {
            let Some(deadline) = timer.deadline else { continue };
            let Some(late_ns) = self.clock.since(deadline) else { continue };
            let count = 1 + late_ns.checked_div(timer.interval_ns).unwrap_or(0);
            let next = deadline.later_by(count.saturating_mul(timer.interval_ns));
            timer.deadline = (timer.interval_ns > 0).then_some(next);
            match &timer.expiry {
                Expiry::Signal { signal, thread } => signals.push((*process, *thread, *signal)),
                Expiry::Count(counter) => {
                    write(counter, &count.to_le_bytes()).expect("the count is far below 2^64");
                    self.epoch += 1;
                }
                Expiry::Nothing => {}
            }
        }
        for (process, thread, signal) in signals {
            self.send_signal(process, thread, signal);
        }
    }
}
