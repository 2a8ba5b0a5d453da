//! The real time that a command has left. Runs cannot observe it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::stopwatch::Stopwatch;

/// Says when a phase of a sweep must end: when its time is up, or after a signal. Each phase gets a
/// part of the command's limit, so that together they keep it.
#[derive(Clone, Copy, Debug)]
pub struct TimeLimit<'a> {
    begun: Stopwatch,
    length: Option<Duration>,
    stop: &'a AtomicBool,
}

impl<'a> TimeLimit<'a> {
    /// A limit that begins now. Setting `stop` ends it at once.
    #[must_use]
    pub fn new(length: Option<Duration>, stop: &'a AtomicBool) -> TimeLimit<'a> {
        TimeLimit { begun: Stopwatch::start(), length, stop }
    }

    /// A limit that never ends.
    #[must_use]
    pub fn none() -> TimeLimit<'static> {
        static NEVER: AtomicBool = AtomicBool::new(false);
        TimeLimit::new(None, &NEVER)
    }

    /// The time that is left, or `None` if only a signal can end it.
    #[must_use]
    pub fn remaining(&self) -> Option<Duration> {
        Some(self.length?.saturating_sub(Duration::from_secs_f64(self.begun.seconds())))
    }

    /// A limit that begins now, and has this share of the remaining time.
    #[must_use]
    pub fn share(&self, share: f64) -> TimeLimit<'a> {
        TimeLimit::new(self.remaining().map(|left| left.mul_f64(share)), self.stop)
    }

    /// A limit of the same length that begins now.
    #[must_use]
    pub fn restarted(&self) -> TimeLimit<'a> {
        TimeLimit::new(self.length, self.stop)
    }

    /// Whether more than a signal can end it.
    #[must_use]
    pub fn has_length(&self) -> bool {
        self.length.is_some()
    }

    /// The flag that a signal sets.
    #[must_use]
    pub fn stop_flag(&self) -> &'a AtomicBool {
        self.stop
    }

    /// Whether a signal has asked the command to end.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Whether no further work may begin.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.is_stopped() || self.remaining() == Some(Duration::ZERO)
    }
}
