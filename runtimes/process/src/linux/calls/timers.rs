//! Timers that send a signal or make a descriptor readable. Each runs on its own clock.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc;
use seedbed_linux::time::{Fraction, TimerChange, TimerSchedule};
use syscalls::Sysno;

use super::stand_ins::{StandInId, StandInKind};
use super::time::errno_of;
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::clock::{Clock, process_clock};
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

#[derive(Debug)]
struct Timer {
    schedule: TimerSchedule,
    signal: Option<TimerSignal>,
    /// The expirations since its latest signal that have sent none.
    overruns: i32,
}

impl Timer {
    fn new(schedule: TimerSchedule) -> Timer {
        Timer { schedule, signal: None, overruns: 0 }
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
        self.all.values().filter_map(|timer| timer.schedule.deadline()?.delay_ns(clock)).min()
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
        Ok(self.all.entry(name).or_insert(Timer::new(TimerSchedule::new(clock))))
    }
}

impl Supervisor {
    pub(super) fn timer_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, fourth, ..] = call.arguments;
        let posix = TimerName::Posix { process: call.process, id: first as i32 };
        let set = TimerChange { flags: second as i32, new: third, ..TimerChange::reading(fourth) };
        let get = TimerChange::reading(second);
        Some(match call.name {
            Sysno::timerfd_create => self.create_descriptor_timer(call),
            Sysno::timerfd_settime => match TimerChange::of_descriptor(call.arguments) {
                Ok(change) => self.change_descriptor_timer(call, change),
                Err(error) => self.fail_call(error),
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
        let schedule = TimerSchedule::of_descriptor(clock, flags).map_err(errno_of)?;
        let (id, outcome) =
            self.create_stand_in(call, flags, StandInKind::Timer { expirations: 0 })?;
        self.timers.all.insert(TimerName::Descriptor(id), Timer::new(schedule));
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
        self.timers.all.insert(name, Timer { signal, ..Timer::new(TimerSchedule::new(clock)) });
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
        let change = TimerChange { unit: Fraction::Microseconds, ..change };
        self.change_timer(call, TimerName::Interval { process: call.process, signal }, change)
    }

    fn change_timer(&mut self, call: &Call, name: TimerName, change: TimerChange) -> CallResult {
        let timer = self.timers.find(name)?;
        timer.schedule.change(&call.thread, &self.clock, change).map_err(errno_of)?;
        if change.new != 0 {
            timer.overruns = 0;
        }
        SUCCESS
    }

    fn set_alarm(&mut self, call: &Call) -> CallResult {
        let name = TimerName::Interval { process: call.process, signal: libc::SIGALRM };
        let timer = self.timers.find(name)?;
        let seconds_left = timer.schedule.set_alarm(&self.clock, call.arguments[0] as u32);
        Ok(Outcome::Return(seconds_left as i64))
    }

    /// Fires the timers that are due.
    pub(in crate::linux) fn fire_timers(&mut self) {
        let timers = self.timers.all.iter_mut();
        let due =
            timers.filter_map(|(name, timer)| Some((*name, timer.schedule.expire(&self.clock)?)));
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
