//! The two clocks of a host.
//!
//! The *monotonic* clock shows the machine's uptime. It may run fast or slow but never jumps, and
//! all timers use it. The *wall* clock shows the time of day. It runs at the same rate, but may
//! have an offset and may jump. The difference exposes protocols that measure a lease with the
//! wrong clock.
//!
//! Drift and freezes affect both clocks. Offsets, steps, strobes and wall freezes affect only the
//! wall clock. A time server may [discipline](Uncertainty) the wall clock, which gives the host an
//! error bound. Clocks need no events: each reading is computed on demand from simulated time.

mod polls;
mod skew;

use std::time::Duration;

use self::polls::Polls;
pub use self::polls::Uncertainty;
use self::skew::Skew;
pub use self::skew::Strobe;
use crate::util::time::{LocalTime, SimTime, duration_nanos};

const PARTS_PER_BILLION: i64 = 1_000_000_000;

/// The number of fractional bits in a fixed-point rate.
///
/// With 48 bits, the rounding error is less than a nanosecond in three days.
const RATE_BITS: u32 = 48;

/// The rate of a perfect clock.
const RATE_ONE: u64 = 1 << RATE_BITS;

/// How much faster (or, if negative, slower) than simulated time a clock runs, in parts per
/// billion.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct Drift(i64);

impl Drift {
    /// A clock that runs at the right rate.
    pub const NONE: Drift = Drift(0);

    /// A drift in parts per million: 100 makes a clock gain 8.64 seconds a day.
    ///
    /// Panics if the clock would stop, run backwards or run over a thousand times too fast.
    pub const fn from_ppm(parts_per_million: i64) -> Drift {
        Drift::from_ppb(parts_per_million.saturating_mul(1_000))
    }

    /// A drift in parts per billion, within the same limits as [`Drift::from_ppm`].
    pub const fn from_ppb(parts_per_billion: i64) -> Drift {
        assert!(
            parts_per_billion > -PARTS_PER_BILLION
                && parts_per_billion <= 1_000 * PARTS_PER_BILLION,
            "clock drift must be above -1,000,000 ppm and at most 1,000,000,000 ppm"
        );
        Drift(parts_per_billion)
    }

    /// The rate as a fixed-point number, rounded to nearest. Never 0.
    fn rate(self) -> u64 {
        let billion = PARTS_PER_BILLION.unsigned_abs();
        let parts = u128::from((PARTS_PER_BILLION + self.0).unsigned_abs());
        let nearest = ((parts << RATE_BITS) + u128::from(billion / 2)) / u128::from(billion);
        (nearest as u64).max(1)
    }
}

/// The clocks of one host. By default they are perfect and take only one pointer of memory.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Clocks(Option<Box<Skew>>);

impl Clocks {
    /// Reads the wall clock.
    #[inline]
    pub fn wall(&self, now: SimTime) -> LocalTime {
        match &self.0 {
            None => LocalTime::from_nanos(i64::try_from(now.nanos()).unwrap_or(i64::MAX)),
            Some(skew) => LocalTime::from_nanos(skew.wall(now.nanos())),
        }
    }

    /// Reads the monotonic clock. It starts with the run, and a crash does not reset it.
    #[inline]
    pub fn monotonic(&self, now: SimTime) -> Duration {
        match &self.0 {
            None => now - SimTime::ZERO,
            Some(skew) => Duration::from_nanos(skew.monotonic(now.nanos())),
        }
    }

    /// Converts `local` time on the monotonic clock to simulated time, at the current drift. Rounds
    /// up, so that a timer never fires early on its own clock.
    #[inline]
    pub fn real_span(&self, local: Duration) -> Duration {
        match &self.0 {
            None => local,
            Some(skew) => Duration::from_nanos(skew.real_span(duration_nanos(local))),
        }
    }

    /// Returns when the monotonic clock will reach `reading` at the current drift. The result is
    /// never before `now`. The kernel uses it to reschedule timers after the drift changes.
    #[inline]
    pub fn when_monotonic(&self, now: SimTime, reading: Duration) -> SimTime {
        match &self.0 {
            None => now.max(SimTime::ZERO.saturating_add(reading)),
            Some(skew) => {
                now.max(SimTime::from_nanos(skew.when_monotonic(duration_nanos(reading))))
            }
        }
    }

    /// The host's lower and upper bound on the true time. The margin around the wall clock is
    /// `error` plus the current [`Uncertainty`].
    #[inline]
    pub fn wall_clock_interval(&self, now: SimTime, error: Duration) -> (LocalTime, LocalTime) {
        let uncertainty = self.0.as_ref().map_or(0, |skew| skew.uncertainty(now.nanos()));
        let error = error.saturating_add(Duration::from_nanos(uncertainty));
        let wall = self.wall(now);
        (wall - error, wall + error)
    }

    /// The drift of both clocks.
    pub fn drift(&self) -> Drift {
        self.0.as_ref().map_or(Drift::NONE, |skew| skew.drift)
    }

    /// Whether both clocks are frozen.
    pub fn are_frozen(&self) -> bool {
        self.0.as_ref().is_some_and(|skew| skew.is_frozen())
    }

    /// Changes the rate of both clocks, or freezes them. Neither clock jumps.
    ///
    /// The caller must reschedule timers that were computed with [`Clocks::real_span`].
    pub fn set_rate(&mut self, now: SimTime, drift: Drift, frozen: bool) {
        if (drift, frozen) == (self.drift(), self.are_frozen()) {
            return;
        }
        self.change(|skew| {
            let now = now.nanos();
            skew.anchor(now);
            skew.monotonic_then = skew.monotonic(now);
            skew.changed_at = now;
            skew.rate = if frozen { 0 } else { drift.rate() };
            skew.drift = drift;
        });
    }

    /// Sets the wall clock to `now` plus `offset` nanoseconds. The monotonic clock is unaffected.
    pub fn set_offset_ns(&mut self, now: SimTime, offset: i64) {
        self.change(|skew| {
            let now = now.nanos();
            skew.anchor(now);
            skew.set_wall(now, i128::from(now) + i128::from(offset));
        });
    }

    /// Moves the wall clock by `step` nanoseconds. The monotonic clock is unaffected.
    pub fn step_wall_ns(&mut self, now: SimTime, step: i64) {
        self.change(|skew| {
            skew.anchor(now.nanos());
            skew.wall_ahead = skew.wall_ahead.saturating_add(step);
            skew.wall_stopped = skew.wall_stopped.map(|shown| shown.saturating_add(step));
        });
    }

    /// Stops the wall clock, or resumes it from where it stopped. The monotonic clock is
    /// unaffected.
    pub fn stop_wall(&mut self, now: SimTime, stopped: bool) {
        let now = now.nanos();
        self.change(|skew| match skew.wall_stopped {
            None if stopped => skew.wall_stopped = Some(skew.wall(now)),
            Some(shown) if !stopped => {
                skew.wall_stopped = None;
                skew.anchor(now);
                skew.set_wall(now, i128::from(shown) - i128::from(skew.strobed(now)));
            }
            None | Some(_) => {}
        });
    }

    /// Starts a strobe, identified by `key`. The wall clock makes its first jump immediately.
    pub fn begin_strobe(&mut self, now: SimTime, key: u32, strobe: Strobe) {
        self.change(|skew| skew.strobes.push((key, now.nanos(), strobe)));
    }

    /// Ends the strobe `key` and removes its offset from the wall clock.
    pub fn end_strobe(&mut self, key: u32) {
        self.change(|skew| skew.strobes.retain(|(known, _, _)| *known != key));
    }

    /// Lets a time server correct the wall clock, starting at time zero. The random `word`
    /// determines when the polls happen and which error each poll leaves.
    pub fn discipline(&mut self, uncertainty: Uncertainty, word: u64) {
        let polls = Polls::new(uncertainty, word);
        self.change(|skew| {
            // A configured offset remains until the first poll.
            if skew.wall_ahead == 0 {
                skew.wall_ahead = polls.first_error();
            }
            skew.polls = Some(polls);
        });
    }

    /// Applies `change` to the skew. Deallocates the skew if the clocks are then perfect.
    fn change(&mut self, change: impl FnOnce(&mut Skew)) {
        let mut skew = self.0.take().unwrap_or_else(|| Box::new(Skew::PERFECT));
        change(&mut skew);
        self.0 = if skew.is_perfect() { None } else { Some(skew) };
    }
}

#[cfg(test)]
mod tests;
