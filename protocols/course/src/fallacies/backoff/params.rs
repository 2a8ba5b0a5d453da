//! The rules for the sleep after a conflict.

use seedbed_sim::Rng;

use crate::fallacies::prelude::*;

/// A rule for the sleep after the nth conflict. The limit is `min(cap, base * 2^n)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Backoff {
    /// No sleep.
    None,
    /// Exactly the limit.
    Exponential,
    /// A random time between half the limit and the limit.
    EqualJitter,
    /// A random time up to the limit.
    FullJitter,
    /// A random time between `base` and three times the previous sleep, and at most `cap`.
    Decorrelated,
}

options! {
    /// The options of `backoff`.
    pub struct BackoffParams {
        /// The rule: `none`, `exponential`, `equal-jitter`, `full-jitter` or `decorrelated`.
        pub backoff: Backoff = Backoff::FullJitter,
        /// The time from which the sleep grows.
        #[range("1ns..1000h", usual = "1ms..10s")]
        pub base: Nanos = Nanos::from_millis(5),
        /// The longest sleep.
        #[range("1ns..1000h", usual = "10ms..10min")]
        pub cap: Nanos = Nanos::from_millis(2000),
    }
}

impl BackoffParams {
    /// The sleep after this number of conflicts. `previous` is the sleep before it.
    pub(super) fn next_sleep(&self, conflicts: u32, previous: Duration, rng: &mut Rng) -> Duration {
        let base = self.base.duration();
        let cap = self.cap.duration();
        let limit = base.saturating_mul(2u32.saturating_pow(conflicts)).min(cap);
        match self.backoff {
            Backoff::None => Duration::ZERO,
            // Writers that collided sleep equally long, so they collide again.
            Backoff::Exponential => limit,
            // Jitter spreads them out, so that more than one can succeed in each round.
            Backoff::EqualJitter => rng.duration(limit / 2, limit),
            Backoff::FullJitter => rng.duration(Duration::ZERO, limit),
            // This rule grows with the writer's own last sleep, not with its number of conflicts.
            Backoff::Decorrelated => rng.duration(base, base.max(previous * 3)).min(cap),
        }
    }
}
