//! Timeouts, deadlines, sleeps and timers.

use crate::errno::{CallError, CallResult};
use crate::machine::{ClockKind, SECOND_NS};
use crate::memory::{CallerMemory, word_at};

/// The size of a `timespec` and of a `timeval`.
const TIME_BYTES: usize = 16;

/// The clocks of a host.
pub trait Clocks {
    /// The reading of the clock with this id, in nanoseconds.
    fn time_on(&self, clock: i32) -> u64;

    /// The nanoseconds by which the program's own readings of that clock are ahead.
    fn lead_on(&self, _clock: i32) -> u64 {
        0
    }
}

/// Whether the clock with this id stops while its threads wait.
pub fn is_cpu_clock(clock: i32) -> bool {
    matches!(ClockKind::of(clock), Some(ClockKind::Process(_) | ClockKind::Thread(_)))
}

/// The unit of the second field of a time.
#[derive(Clone, Copy, Debug)]
pub enum Fraction {
    /// The time is a `timespec`.
    Nanoseconds = 1,
    /// The time is a `timeval`.
    Microseconds = 1_000,
}

/// Converts nanoseconds to a `timespec` or a `timeval`.
#[inline]
pub fn split_time(time_ns: u64, unit: Fraction) -> [u64; 2] {
    [time_ns / SECOND_NS, time_ns % SECOND_NS / unit as u64]
}

/// Reads a `timespec` or a `timeval` as nanoseconds.
fn read_time(memory: &dyn CallerMemory, address: u64, unit: Fraction) -> CallResult<u64> {
    let bytes = memory.read_bytes(address, TIME_BYTES)?;
    let (seconds, fraction) = (word_at(&bytes, 0)?, word_at(&bytes, 8)?);
    let fraction_ns = fraction.saturating_mul(unit as u64);
    if (seconds as i64) < 0 || fraction_ns >= SECOND_NS {
        return Err(CallError::Errno(libc::EINVAL));
    }
    Ok(seconds.saturating_mul(SECOND_NS).saturating_add(fraction_ns))
}

/// The limit that a program sets for a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timeout {
    /// The wait has no limit.
    Never,
    /// A number of nanoseconds.
    After(u64),
    /// A reading of a clock.
    At(Deadline),
}

impl Timeout {
    /// The timeout of `poll` and `epoll_wait`. A negative count means no limit.
    #[inline]
    pub fn from_milliseconds(count: i32) -> Timeout {
        u64::try_from(count).map_or(Timeout::Never, |count| Timeout::After(count * 1_000_000))
    }

    /// Reads a relative timeout. A null pointer means no limit.
    pub fn read(memory: &dyn CallerMemory, address: u64, unit: Fraction) -> CallResult<Timeout> {
        match address {
            0 => Ok(Timeout::Never),
            _ => read_time(memory, address, unit).map(Timeout::After),
        }
    }

    /// Reads the limit of a `clock_nanosleep` that begins now.
    pub fn of_sleep(
        memory: &dyn CallerMemory,
        clocks: &impl Clocks,
        clock: i32,
        flags: i32,
        address: u64,
    ) -> CallResult<Timeout> {
        let time_ns = read_time(memory, address, Fraction::Nanoseconds)?;
        Ok(Timeout::on_clock(clocks, clock, flags, time_ns))
    }

    /// A step of the wall clock moves only an absolute limit.
    fn on_clock(clocks: &impl Clocks, clock: i32, flags: i32, time_ns: u64) -> Timeout {
        if flags & libc::TIMER_ABSTIME != 0 {
            Timeout::At(Deadline { clock, time_ns })
        } else if is_cpu_clock(clock) {
            Timeout::At(Deadline { clock, time_ns }.later_by(clocks.time_on(clock)))
        } else {
            Timeout::After(time_ns)
        }
    }

    /// The deadline of a wait that begins now. `None` if it has no limit.
    pub fn deadline(self, clocks: &impl Clocks) -> Option<Deadline> {
        match self {
            Timeout::Never => None,
            Timeout::After(time_ns) => {
                Some(Deadline::monotonic(clocks.time_on(libc::CLOCK_MONOTONIC)).later_by(time_ns))
            }
            Timeout::At(Deadline { clock, time_ns }) => {
                Some(Deadline { clock, time_ns: time_ns.saturating_sub(clocks.lead_on(clock)) })
            }
        }
    }
}

/// The time at which a wait ends. A step of the wall clock moves a deadline on that clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deadline {
    pub(crate) clock: i32,
    pub(crate) time_ns: u64,
}

impl Deadline {
    /// A reading of `CLOCK_MONOTONIC`.
    pub fn monotonic(time_ns: u64) -> Deadline {
        Deadline { clock: libc::CLOCK_MONOTONIC, time_ns }
    }

    /// A later deadline on the same clock.
    #[must_use]
    pub fn later_by(self, time_ns: u64) -> Deadline {
        Deadline { time_ns: self.time_ns.saturating_add(time_ns), ..self }
    }

    /// The time that is left.
    pub fn left_ns(self, clocks: &impl Clocks) -> u64 {
        self.time_ns.saturating_sub(clocks.time_on(self.clock))
    }

    /// Whether no time is left.
    pub fn is_due(self, clocks: &impl Clocks) -> bool {
        self.left_ns(clocks) == 0
    }

    /// The idle time after which it is due. `None` for a CPU clock, which then stops.
    pub fn delay_ns(self, clocks: &impl Clocks) -> Option<u64> {
        Some(self.left_ns(clocks)).filter(|left_ns| *left_ns == 0 || !is_cpu_clock(self.clock))
    }
}

/// The arguments of a call that sets or reads a timer.
#[derive(Clone, Copy, Debug)]
pub struct TimerChange {
    /// `TIMER_ABSTIME`, or 0.
    pub flags: i32,
    /// The address of the new setting. If it is null, the timer stays as it is.
    pub new: u64,
    /// The address for the old setting, or null.
    pub old: u64,
    /// Whether a setting is an `itimerspec` or an `itimerval`.
    pub unit: Fraction,
}

impl TimerChange {
    /// A call that only writes the setting to `address`.
    pub fn reading(address: u64) -> TimerChange {
        TimerChange { flags: 0, new: 0, old: address, unit: Fraction::Nanoseconds }
    }

    /// Checks the arguments of `timerfd_settime`.
    pub fn of_descriptor([_, flags, new, old, ..]: [u64; 6]) -> CallResult<TimerChange> {
        match flags as i32 & !libc::TFD_TIMER_ABSTIME {
            _ if new == 0 => Err(CallError::Errno(libc::EFAULT)),
            0 => Ok(TimerChange { flags: flags as i32, new, ..TimerChange::reading(old) }),
            libc::TFD_TIMER_CANCEL_ON_SET => {
                Err(CallError::NotSimulated("TFD_TIMER_CANCEL_ON_SET".to_owned()))
            }
            _ => Err(CallError::Errno(libc::EINVAL)),
        }
    }
}

/// The times at which a timer fires.
#[derive(Clone, Copy, Debug)]
pub struct TimerSchedule {
    clock: i32,
    /// `None` while the timer is disarmed.
    deadline: Option<Deadline>,
    /// 0 for a timer that fires once.
    interval_ns: u64,
}

impl TimerSchedule {
    /// A disarmed timer on the clock with this id.
    pub fn new(clock: i32) -> TimerSchedule {
        TimerSchedule { clock, deadline: None, interval_ns: 0 }
    }

    /// Checks the arguments of `timerfd_create`.
    pub fn of_descriptor(clock: i32, flags: i32) -> CallResult<TimerSchedule> {
        let has_known_flags = flags & !(libc::TFD_CLOEXEC | libc::TFD_NONBLOCK) == 0;
        match clock {
            libc::CLOCK_REALTIME | libc::CLOCK_MONOTONIC | libc::CLOCK_BOOTTIME
                if has_known_flags =>
            {
                Ok(TimerSchedule::new(clock))
            }
            libc::CLOCK_REALTIME_ALARM | libc::CLOCK_BOOTTIME_ALARM if has_known_flags => {
                Err(CallError::Errno(libc::EPERM))
            }
            _ => Err(CallError::Errno(libc::EINVAL)),
        }
    }

    /// The next expiration. `None` while the timer is disarmed.
    pub fn deadline(&self) -> Option<Deadline> {
        self.deadline
    }

    /// Applies a new setting, and reports the old one.
    pub fn change(
        &mut self,
        memory: &dyn CallerMemory,
        clocks: &impl Clocks,
        TimerChange { flags, new, old, unit }: TimerChange,
    ) -> CallResult {
        // A remaining time of 0 would mean that the timer is disarmed.
        let left_ns = self.deadline.map_or(0, |deadline| deadline.left_ns(clocks).max(unit as u64));
        let encode = |time_ns| split_time(time_ns, unit).map(u64::to_ne_bytes);
        let setting = [self.interval_ns, left_ns].map(encode);
        if new != 0 {
            let interval_ns = read_time(memory, new, unit)?;
            self.deadline = match read_time(memory, new + TIME_BYTES as u64, unit)? {
                0 => None,
                time_ns => Timeout::on_clock(clocks, self.clock, flags, time_ns).deadline(clocks),
            };
            self.interval_ns = interval_ns;
        }
        match old {
            0 => Ok(()),
            _ => memory.write_bytes(old, setting.as_flattened().as_flattened()),
        }
    }

    /// Applies `alarm`, and returns the seconds that were left.
    pub fn set_alarm(&mut self, clocks: &impl Clocks, seconds: u32) -> u64 {
        let left_ns = self.deadline.map(|deadline| deadline.left_ns(clocks));
        let timeout = Timeout::After(u64::from(seconds) * SECOND_NS);
        self.deadline = timeout.deadline(clocks).filter(|_| seconds > 0);
        self.interval_ns = 0;
        // Linux rounds to the nearest second, but never to 0.
        left_ns.map_or(0, |left_ns| (left_ns.saturating_add(SECOND_NS / 2) / SECOND_NS).max(1))
    }

    /// Returns the number of expirations that are due, and sets the next deadline.
    pub fn expire(&mut self, clocks: &impl Clocks) -> Option<u64> {
        let deadline = self.deadline?;
        let late_ns = clocks.time_on(deadline.clock).checked_sub(deadline.time_ns)?;
        let count = 1 + late_ns.checked_div(self.interval_ns).unwrap_or(0);
        let next = deadline.later_by(count.saturating_mul(self.interval_ns));
        self.deadline = (self.interval_ns > 0).then_some(next);
        Some(count)
    }
}
