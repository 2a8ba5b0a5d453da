//! Simulated time and the local time of a host.
//!
//! Separate types prevent mixing them up, which is a common protocol bug. A host never sees
//! [`SimTime`], and the kernel never orders events by [`LocalTime`].

use std::fmt;
use std::ops::{Add, AddAssign, Sub};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::util::limit::Limit;

const NANOSECONDS_PER_SECOND: u64 = 1_000_000_000;

/// The kernel's time: nanoseconds since the start of the run.
///
/// It is exact, never goes back and is the same for every host. Written `3.412s`; serialized as
/// its number of nanoseconds.
///
/// ```
/// # use {seedbed_sim::*, std::time::Duration};
/// fn is_overdue<N: Node>(world: &View<'_, N>, since: SimTime) -> bool {
///     world.now().saturating_since(since) > Duration::from_secs(1)
/// }
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SimTime(u64);

impl SimTime {
    /// The start of the run.
    pub const ZERO: SimTime = SimTime(0);
    /// A time that no event reaches; used for "never".
    pub const MAX: SimTime = SimTime(u64::MAX);

    /// The time this many nanoseconds after the start.
    #[inline]
    pub const fn from_nanos(nanoseconds: u64) -> SimTime {
        SimTime(nanoseconds)
    }

    /// Nanoseconds since the start.
    #[inline]
    pub const fn nanos(self) -> u64 {
        self.0
    }

    /// The time since `earlier`, or zero if `earlier > self`.
    #[inline]
    pub const fn saturating_since(self, earlier: SimTime) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }

    /// The time `span` later, or [`SimTime::MAX`] if that is out of range.
    #[inline]
    pub fn saturating_add(self, span: Duration) -> SimTime {
        SimTime(self.0.saturating_add(duration_nanos(span)))
    }

    /// The time `nanoseconds` later, or [`SimTime::MAX`] if that is out of range.
    #[inline]
    pub const fn saturating_add_nanos(self, nanoseconds: u64) -> SimTime {
        SimTime(self.0.saturating_add(nanoseconds))
    }
}

/// A duration in nanoseconds, or `u64::MAX` (584 years) if it is longer than that.
#[inline]
pub fn duration_nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}

impl Add<Duration> for SimTime {
    type Output = SimTime;

    /// Ends the run with [`Limit::Time`] when the sum is out of range.
    #[inline]
    fn add(self, span: Duration) -> SimTime {
        match self.0.checked_add(duration_nanos(span)) {
            Some(nanoseconds) => SimTime(nanoseconds),
            None => Limit::Time.raise(),
        }
    }
}

impl AddAssign<Duration> for SimTime {
    #[inline]
    fn add_assign(&mut self, span: Duration) {
        *self = *self + span;
    }
}

impl Sub<Duration> for SimTime {
    type Output = SimTime;

    /// Panics when the result is before the start.
    #[inline]
    fn sub(self, span: Duration) -> SimTime {
        match self.0.checked_sub(duration_nanos(span)) {
            Some(nanoseconds) => SimTime(nanoseconds),
            None => panic!("simulated time before the start: {self} - {span:?}"),
        }
    }
}

impl Sub<SimTime> for SimTime {
    type Output = Duration;

    /// Panics if `earlier > self`.
    #[inline]
    fn sub(self, earlier: SimTime) -> Duration {
        match self.0.checked_sub(earlier.0) {
            Some(nanoseconds) => Duration::from_nanos(nanoseconds),
            None => panic!("negative span of simulated time: {self:?} - {earlier:?}"),
        }
    }
}

/// Rounds down to whole milliseconds, unless the time is below 1 ms. `Debug` is exact.
impl fmt::Display for SimTime {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hidden = if self.0 < 1_000_000 { 0 } else { self.0 % 1_000_000 };
        formatter.pad(&seconds_text("", self.0 - hidden))
    }
}

impl fmt::Debug for SimTime {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&seconds_text("", self.0))
    }
}

/// A reading of a host's wall clock, in nanoseconds.
///
/// A perfect clock shows the time since the start of the run. A faulty clock may be off, jump
/// backwards or be negative. So readings do not reliably order events, especially across hosts.
///
/// ```
/// # use seedbed_sim::*;
/// fn has_expired<N: Node>(ctx: &Context<'_, N>, deadline: LocalTime) -> bool {
///     ctx.wall_clock() >= deadline
/// }
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LocalTime(i64);

impl LocalTime {
    /// The reading of a perfect clock at the start of the run.
    pub const ZERO: LocalTime = LocalTime(0);
    /// The earliest reading.
    pub const MIN: LocalTime = LocalTime(i64::MIN);
    /// The latest reading.
    pub const MAX: LocalTime = LocalTime(i64::MAX);

    /// Creates a reading from nanoseconds.
    #[inline]
    pub const fn from_nanos(nanoseconds: i64) -> LocalTime {
        LocalTime(nanoseconds)
    }

    /// The reading in nanoseconds.
    #[inline]
    pub const fn nanos(self) -> i64 {
        self.0
    }
}

/// Saturates: a host's arithmetic on a broken clock must not end the run.
impl Add<Duration> for LocalTime {
    type Output = LocalTime;

    #[inline]
    fn add(self, span: Duration) -> LocalTime {
        LocalTime(self.0.saturating_add_unsigned(duration_nanos(span)))
    }
}

/// Saturates: a host's arithmetic on a broken clock must not end the run.
impl Sub<Duration> for LocalTime {
    type Output = LocalTime;

    #[inline]
    fn sub(self, span: Duration) -> LocalTime {
        LocalTime(self.0.saturating_sub_unsigned(duration_nanos(span)))
    }
}

impl fmt::Display for LocalTime {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        formatter.pad(&seconds_text(sign, self.0.unsigned_abs()))
    }
}

impl fmt::Debug for LocalTime {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// Formats a time as exact seconds, with at least three decimals.
fn seconds_text(sign: &str, nanoseconds: u64) -> String {
    let seconds = nanoseconds / NANOSECONDS_PER_SECOND;
    let fraction = format!("{:09}", nanoseconds % NANOSECONDS_PER_SECOND);
    let shown = fraction.trim_end_matches('0').len().max(3);
    format!("{sign}{seconds}.{}s", &fraction[..shown])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_read_as_seconds() {
        let texts = [0, 1, 1_000, 3_412_000_000, 3_412_500_000, 60_000_000_000]
            .map(|nanoseconds| format!("{:?}", SimTime::from_nanos(nanoseconds)));
        let expected = ["0.000s", "0.000000001s", "0.000001s", "3.412s", "3.4125s", "60.000s"];
        assert_eq!(texts, expected);
        assert_eq!(SimTime::from_nanos(2_852_980_745).to_string(), "2.852s");
        assert_eq!(format!("{:>8}", SimTime::from_nanos(1_500_000_000)), "  1.500s");
        assert_eq!(LocalTime::from_nanos(-3_000_000).to_string(), "-0.003s");
        assert_eq!(LocalTime::MIN.to_string(), "-9223372036.854775808s");
    }

    #[test]
    fn arithmetic_is_exact_and_saturates_where_it_says() {
        let one = SimTime::ZERO + Duration::from_millis(1);
        assert_eq!(one.nanos(), 1_000_000);
        assert_eq!(one - Duration::from_micros(1), SimTime::from_nanos(999_000));
        assert_eq!(one - SimTime::from_nanos(1), Duration::from_nanos(999_999));
        assert_eq!(SimTime::MAX.saturating_add(Duration::MAX), SimTime::MAX);
        assert_eq!(one.saturating_add(Duration::MAX), SimTime::MAX);
        assert_eq!(SimTime::ZERO.saturating_since(one), Duration::ZERO);
        let back = LocalTime::ZERO - Duration::from_nanos(5);
        assert_eq!(back.nanos(), -5);
        assert_eq!(LocalTime::MAX + Duration::MAX, LocalTime::MAX);
    }

    #[test]
    #[should_panic(expected = "negative span")]
    fn a_negative_span_is_refused() {
        let _ = SimTime::ZERO - SimTime::from_nanos(1);
    }

    #[test]
    #[should_panic]
    fn the_end_of_time_is_refused() {
        let _ = SimTime::MAX + Duration::from_nanos(1);
    }
}
