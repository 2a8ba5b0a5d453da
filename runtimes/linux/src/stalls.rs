//! Decides when a thread loses its CPU.
//!
//! A *preemption* lets another ready thread run. During a *stall*, time passes too, so another
//! thread's sleep or sync fits between two calls of the stalled one.
//!
//! Stalls have a budget, so that they do not make a correct program miss its timeouts. Those that
//! begin in any period last at most 5 % of that period, plus three stalls of the greatest length.

use std::fmt;

use seedbed_common::units::Nanos;
use seedbed_sim::Rng;
use seedbed_sim::rng::mix;
use serde::{Deserialize, Serialize};

/// The default length of the longest stall. It is a few time slices of Linux's scheduler.
pub const STALL_MAX: Nanos = Nanos(10_000_000);
/// A thread that could continue is preempted at one of this many calls.
pub const CALLS_PER_PREEMPTION: u64 = 8;

/// Each boot chooses one of these rates. Frequent stalls find the races of a short burst of calls.
/// Rare ones leave some budget for the end of a long burst.
const POINTS_PER_STALL: [u64; 3] = [32, 128, 512];
/// The lengths cover this many powers of two, and each is equally likely.
const MAGNITUDES: u64 = 8;
/// The budget grows by one nanosecond in this many.
const TIME_PER_BUDGET: u64 = 20;
/// The unused budget is at most this many stalls of the greatest length.
const SAVED_STALLS: u64 = 2;

/// The side of a system call on which a thread stalls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StallPoint {
    /// The call has had no effect yet.
    Before,
    /// The call has had its effect, but the thread has not seen the result.
    After,
}

/// One stall, for the trace.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ThreadStall {
    /// The id of the thread, as its program sees it.
    pub thread: u32,
    /// The name of the system call.
    pub call: String,
    /// The side of that call.
    pub point: StallPoint,
    /// The time for which the thread does not run.
    pub length_ns: u64,
}

impl fmt::Display for ThreadStall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let side = if self.point == StallPoint::Before { "before" } else { "after" };
        let length = Nanos(self.length_ns).approximate();
        write!(f, "stalls thread {} for {length} {side} `{}`", self.thread, self.call)
    }
}

/// Generates the stalls of one boot of a program.
#[derive(Debug)]
pub struct Stalls {
    /// The length of the longest stall. With 0, no thread stalls.
    pub max_ns: u64,
    rng: Rng,
    points_per_stall: u64,
    /// The time at which the budget is full again.
    refilled_ns: u64,
}

impl Stalls {
    /// `rng` must be a stream of its own.
    pub fn new(mut rng: Rng, max_ns: u64) -> Stalls {
        let points_per_stall = *rng.pick(&POINTS_PER_STALL).expect("there are rates");
        Stalls { max_ns, rng, points_per_stall, refilled_ns: 0 }
    }

    /// The length of the stall at one [`StallPoint`], if there is one. `threads` counts those of
    /// the whole program. A single thread has no races, so it never stalls.
    pub fn generate(&mut self, threads: usize, now_ns: u64) -> Option<u64> {
        if threads < 2 || !self.has_budget(now_ns) || self.rng.below(self.points_per_stall) != 0 {
            return None;
        }
        let length_ns = choose_length(self.max_ns, |bound| self.rng.below(bound));
        Some(self.spend(length_ns, now_ns))
    }

    /// The length of a stall that the caller has decided on, if the budget allows one. It depends
    /// only on the random `word`.
    pub fn grant(&mut self, word: u64, now_ns: u64) -> Option<u64> {
        let length_ns = choose_length(self.max_ns, |bound| mix(word, bound) % bound);
        self.has_budget(now_ns).then(|| self.spend(length_ns, now_ns))
    }

    fn has_budget(&self, now_ns: u64) -> bool {
        let spent_ns = self.refilled_ns.saturating_sub(now_ns) / TIME_PER_BUDGET;
        spent_ns < SAVED_STALLS * self.max_ns
    }

    fn spend(&mut self, length_ns: u64, now_ns: u64) -> u64 {
        self.refilled_ns = self.refilled_ns.max(now_ns) + length_ns * TIME_PER_BUDGET;
        length_ns
    }
}

fn choose_length(max_ns: u64, mut random_below: impl FnMut(u64) -> u64) -> u64 {
    let bound_ns = (max_ns >> random_below(MAGNITUDES)).max(1);
    bound_ns - random_below(bound_ns.div_ceil(2))
}

#[cfg(test)]
mod tests {
    use seedbed_sim::rng::{Purpose, Streams};

    use super::*;

    /// The sum of the stalls in one second with 100,000 calls.
    fn total_ns(seed: u64, threads: usize, max_ns: u64) -> u64 {
        let mut stalls = Stalls::new(Streams::new(seed).open(Purpose::Host, 0), max_ns);
        (0..100_000).filter_map(|call| stalls.generate(threads, call * 10_000)).sum()
    }

    #[test]
    fn a_busy_program_uses_its_budget_and_no_more() {
        for seed in 0..10 {
            assert!((50_000_000..=80_000_000).contains(&total_ns(seed, 2, STALL_MAX.0)));
        }
    }

    #[test]
    fn one_thread_or_a_limit_of_zero_has_no_stalls() {
        assert_eq!([total_ns(0, 1, STALL_MAX.0), total_ns(0, 2, 0)], [0, 0]);
    }
}
