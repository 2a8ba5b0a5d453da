//! The wall clock.
#![expect(clippy::disallowed_types, reason = "tasks run outside the simulation")]

use std::time::{Instant, UNIX_EPOCH};

pub struct Stopwatch(Instant);

impl Stopwatch {
    pub fn start() -> Stopwatch {
        Stopwatch(Instant::now())
    }

    pub fn seconds(&self) -> u64 {
        self.0.elapsed().as_secs()
    }

    pub fn minutes(&self) -> f64 {
        round_minutes(self.0.elapsed().as_secs_f64() / 60.0)
    }
}

pub fn round_minutes(minutes: f64) -> f64 {
    (minutes * 100.0).round() / 100.0
}

pub fn seconds_since_1970() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}
