//! Timers that send a signal or make a descriptor readable. Each runs on its own clock.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use super::stand_ins::{StandInId, StandInKind};
use super::time::{Fraction, join_time, split_time};
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::clock::{Clock, Deadline, SECOND_NS, Timeout, process_clock};
use crate::linux::native::signals::{self, SignalInfo};
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::Tracee;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TimerName {
    /// A timer of `alarm` or `setitimer`.
    Interval { process: Tracee, signal: i32 },
    /// A timer of `timer_create`.
    Posix { process: Tracee, id: i32 },
    /// A timer of `timerfd_create`. It lives as long as any of its descriptors.
    Descriptor(StandInId),
}

/// The signal of a timer of `timer_create`.
#[derive(Clone, Copy, Debug)]
struct TimerSignal {
    signal: i32,
    value: u64,
    /// `None` for the whole process.
    thread: Option<Tracee>,
}

#[derive(Debug, Default)]
struct Timer {
    clock: i32,
    /// `None` while the timer is disarmed.
    deadline: Option<Deadline>,
    /// 0 for a timer that fires once.
    interval_ns: u64,
    signal: Option<TimerSignal>,
    /// The expirations since its latest signal that have sent none.
    overruns: i32,
}

impl Timer {
    /// The interval and the remaining time, as an `itimerspec` or an `itimerval`.
    fn setting(&self, clock: &Clock, unit: Fraction) -> [u64; 4] {
        // A remaining time of 0 would mean that the timer is disarmed.
        let left_ns = self.deadline.map_or(0, |deadline| clock.until(deadline).max(unit as u64));
        let [first, second] = split_time(self.interval_ns, unit);
        let [third, fourth] = split_time(left_ns, unit);
        [first, second, third, fourth]
    }

    /// Returns the number of expirations that are due, and sets the next deadline.
    fn expire(&mut self, clock: &Clock) -> Option<u64> {
        let deadline = self.deadline?;
        let count = 1 + clock.since(deadline)?.checked_div(self.interval_ns).unwrap_or(0);
        let next = deadline.later_by(count.saturating_mul(self.interval_ns));
        self.deadline = (self.interval_ns > 0).then_some(next);
        Some(count)
    }
}

/// All timers of a host.
#[derive(Debug, Default)]
pub(in crate::linux) struct Timers {
    all: BTreeMap<TimerName, Timer>,
    posix_ids_used: i32,
}

impl Timers {
    /// The time until the next timer fires.
    pub(in crate::linux) fn delay_ns(&self, clock: &Clock) -> Option<u64> {
        self.all.values().filter_map(|timer| clock.delay_until(timer.deadline?)).min()
    }

    pub(in crate::linux) fn forget_process(&mut self, owner: Tracee) {
        self.forget_posix_timers(owner);
        self.all.retain(
            |name, _| !matches!(name, TimerName::Interval { process, .. } if *process == owner),
        );
    }

    /// `execve` deletes only these.
    pub(in crate::linux) fn forget_posix_timers(&mut self, owner: Tracee) {
        self.all.retain(
            |name, _| !matches!(name, TimerName::Posix { process, .. } if *process == owner),
        );
    }

    pub(super) fn retain_descriptors(&mut self, is_open: impl Fn(StandInId) -> bool) {
        self.all.retain(|name, _| !matches!(name, TimerName::Descriptor(id) if !is_open(*id)));
    }

    fn find(&mut self, name: TimerName) -> nix::Result<&mut Timer> {
        let clock = match name {
            TimerName::Interval { signal: libc::SIGALRM, .. } => libc::CLOCK_MONOTONIC,
            TimerName::Interval { process, .. } => process_clock(process),
            _ => return self.all.get_mut(&name).ok_or(Errno::EINVAL),
        };
        Ok(self.all.entry(name).or_insert(Timer { clock, ..Timer::default() }))
    }
}

/// The arguments of a call that sets or reads a timer.
#[derive(Clone, Copy)]
struct TimerChange {
    is_absolute: bool,
    /// The addresses of the new setting and for the old one. Either may be null.
    new: u64,
    old: u64,
}

impl Supervisor {
    pub(super) fn timer_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, fourth, ..] = call.arguments;
        let posix = TimerName::Posix { process: call.process, id: first as i32 };
        let is_absolute = second as i32 & libc::TIMER_ABSTIME != 0;
        let set = TimerChange { is_absolute, new: third, old: fourth };
        let get = TimerChange { is_absolute: false, new: 0, old: second };
        Some(match call.name {
            Sysno::timerfd_create => self.create_descriptor_timer(call),
            Sysno::timerfd_settime => match second as i32 & !libc::TFD_TIMER_ABSTIME {
                0 => self.change_descriptor_timer(call, set),
                libc::TFD_TIMER_CANCEL_ON_SET => self.refuse("TFD_TIMER_CANCEL_ON_SET"),
                _ => Err(Errno::EINVAL),
            },
            Sysno::timerfd_gettime => self.change_descriptor_timer(call, get),
            Sysno::timer_create => self.create_posix_timer(call),
            Sysno::timer_settime => self.change_timer(call, posix, set),
            Sysno::timer_gettime => self.change_timer(call, posix, get),
            Sysno::timer_getoverrun => {
                self.timers.find(posix).map(|timer| Outcome::Return(timer.overruns.into()))
            }
            Sysno::timer_delete => self.timers.all.remove(&posix).ok_or(Errno::EINVAL).and(SUCCESS),
            Sysno::setitimer => {
                self.change_interval_timer(call, TimerChange { new: second, old: third, ..get })
            }
            Sysno::getitimer => self.change_interval_timer(call, get),
            Sysno::alarm => self.set_alarm(call),
            _ => return None,
        })
    }

    fn create_descriptor_timer(&mut self, call: &Call) -> CallResult {
        let [clock, flags, ..] = call.arguments.map(|argument| argument as i32);
        if ![libc::CLOCK_REALTIME, libc::CLOCK_MONOTONIC, libc::CLOCK_BOOTTIME].contains(&clock) {
            return Err(Errno::EINVAL);
        }
        let (id, outcome) =
            self.create_stand_in(call, flags, StandInKind::Timer { expirations: 0 })?;
        self.timers.all.insert(TimerName::Descriptor(id), Timer { clock, ..Timer::default() });
        Ok(outcome)
    }

    fn create_posix_timer(&mut self, call: &Call) -> CallResult {
        let [clock, event, id_address, ..] = call.arguments;
        let (clock, id) = (self.resolve_clock(call, clock)?, self.timers.posix_ids_used);
        let signal = match event {
            0 => Some(TimerSignal { signal: libc::SIGALRM, value: id as u64, thread: None }),
            _ => self.read_timer_signal(call, event)?,
        };
        self.timers.posix_ids_used += 1;
        let name = TimerName::Posix { process: call.process, id };
        self.timers.all.insert(name, Timer { clock, signal, ..Timer::default() });
        call.thread.write(id_address, &id.to_le_bytes()).and(SUCCESS)
    }

    fn read_timer_signal(&self, call: &Call, address: u64) -> nix::Result<Option<TimerSignal>> {
        // A `sigevent` has a value, the signal and the kind in 32 bits each, and a thread.
        let [value, signal_and_kind, thread] = call.thread.read_words(address)?;
        let (signal, thread) = (signal_and_kind as i32, Tracee::from_argument(thread));
        let is_own = self.threads.get(&thread).is_some_and(|named| named.process == call.process);
        let thread = match (signal_and_kind >> 32) as i32 {
            libc::SIGEV_NONE => return Ok(None),
            _ if !(1..=libc::SIGRTMAX()).contains(&signal) => return Err(Errno::EINVAL),
            libc::SIGEV_SIGNAL | libc::SIGEV_THREAD => None,
            libc::SIGEV_THREAD_ID if is_own => Some(thread),
            _ => return Err(Errno::EINVAL),
        };
        Ok(Some(TimerSignal { signal, value, thread }))
    }

    fn change_descriptor_timer(&mut self, call: &Call, change: TimerChange) -> CallResult {
        let id = self.find_stand_in(call)?;
        self.change_timer(call, TimerName::Descriptor(id), change)?;
        // A new setting discards the expirations that the program has not read.
        if change.new != 0 {
            self.stand_ins.get(id).take_expirations();
        }
        SUCCESS
    }

    fn change_interval_timer(&mut self, call: &Call, change: TimerChange) -> CallResult {
        let signal = match call.arguments[0] as i32 {
            libc::ITIMER_REAL => libc::SIGALRM,
            libc::ITIMER_VIRTUAL => libc::SIGVTALRM,
            libc::ITIMER_PROF => libc::SIGPROF,
            _ => return Err(Errno::EINVAL),
        };
        self.change_timer(call, TimerName::Interval { process: call.process, signal }, change)
    }

    fn change_timer(&mut self, call: &Call, name: TimerName, change: TimerChange) -> CallResult {
        let unit = match name {
            TimerName::Interval { .. } => Fraction::Microseconds,
            _ => Fraction::Nanoseconds,
        };
        let timer = self.timers.find(name)?;
        let old = timer.setting(&self.clock, unit);
        if change.new != 0 {
            let [first, second, third, fourth] = call.thread.read_words(change.new)?;
            let timeout = match join_time([third, fourth], unit)? {
                0 => Timeout::Never,
                time_ns => self.clock.timeout_on(timer.clock, time_ns, change.is_absolute),
            };
            timer.interval_ns = join_time([first, second], unit)?;
            timer.deadline = self.clock.deadline(timeout);
            timer.overruns = 0;
        }
        call.thread.write_words(change.old, old).and(SUCCESS)
    }

    fn set_alarm(&mut self, call: &Call) -> CallResult {
        let name = TimerName::Interval { process: call.process, signal: libc::SIGALRM };
        let timer = self.timers.find(name)?;
        // Linux rounds to the nearest second, but never to 0.
        let round = |deadline| {
            (self.clock.until(deadline).saturating_add(SECOND_NS / 2) / SECOND_NS).max(1)
        };
        let seconds_left = timer.deadline.map_or(0, round);
        timer.interval_ns = 0;
        timer.deadline = self.clock.deadline(match u64::from(call.arguments[0] as u32) {
            0 => Timeout::Never,
            seconds => Timeout::After(seconds * SECOND_NS),
        });
        Ok(Outcome::Return(seconds_left as i64))
    }

    /// Fires the timers that are due.
    pub(in crate::linux) fn fire_timers(&mut self) {
        let timers = self.timers.all.iter_mut();
        let due = timers.filter_map(|(name, timer)| Some((*name, timer.expire(&self.clock)?)));
        let mut has_descriptor_fired = false;
        for (name, count) in Vec::from_iter(due) {
            match name {
                TimerName::Interval { process, signal } => self.send_signal(process, None, signal),
                TimerName::Posix { process, id } => self.fire_posix_timer(process, id, count),
                TimerName::Descriptor(id) => {
                    self.stand_ins.get(id).add_expirations(count);
                    has_descriptor_fired = true;
                }
            }
        }
        if has_descriptor_fired {
            self.epoch += 1;
            self.forget_closed_stand_ins();
        }
    }

    fn fire_posix_timer(&mut self, process: Tracee, id: i32, count: u64) {
        let Ok(timer) = self.timers.find(TimerName::Posix { process, id }) else { return };
        let Some(TimerSignal { signal, value, thread }) = timer.signal else { return };
        if signal == libc::SIGKILL {
            return self.send_signal(process, None, signal);
        }
        // A timer has at most one pending signal.
        let count = i32::try_from(count).unwrap_or(i32::MAX);
        let mut pending = signals::pending(thread.unwrap_or(process).0);
        if pending.any(|info| info.code == libc::SI_TIMER && info.source == id) {
            timer.overruns = timer.overruns.saturating_add(count);
            return;
        }
        timer.overruns = count - 1;
        let receiver = thread.or_else(|| self.preferred_thread(process, signal));
        let info = SignalInfo::of_timer(signal, id, count - 1, value);
        // The named thread may have ended.
        let _ = info.send(process.0, receiver.map(|thread| thread.0));
        self.note_signal_to(process);
    }
}
