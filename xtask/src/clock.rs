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
}

pub fn days_since_1970() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() / 86_400
}

pub fn format_seconds(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds.div_ceil(60)),
        _ => format!("{:.1} h", seconds as f64 / 3600.0),
    }
}
