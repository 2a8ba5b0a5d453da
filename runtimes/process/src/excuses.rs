//! The reasons for which the end of a program is not its own fault.

use std::time::Duration;

use crate::wire::ExitReason;

/// A program that runs on for this long has survived an error of its disk.
const DISK_REACTION: Duration = Duration::from_secs(5);
/// The same for a refused call. A program that lacks a call fails at once.
const REFUSAL_REACTION: Duration = Duration::from_secs(1);
/// No program chooses these signals as its reaction to an error of the disk.
const CRASHES: [&str; 4] = ["SIGSEGV", "SIGBUS", "SIGILL", "SIGFPE"];

/// A fault of the disk that has reached a program. The later variant is worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(not(has_runtime), allow(dead_code, reason = "only a supervisor's link finds these"))]
pub(crate) enum DiskTrouble {
    FailedCall,
    FailedSync,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Excuse<'a> {
    Disk(DiskTrouble),
    RefusedCall(&'a str),
}

#[derive(Debug, Default)]
pub(crate) struct Excuses {
    /// The worst trouble so far, and the time of the latest.
    disk: Option<(DiskTrouble, Duration)>,
    /// The latest refused call, and its time.
    refusal: Option<(String, Duration)>,
}

impl Excuses {
    pub(crate) fn note_disk_trouble(&mut self, trouble: DiskTrouble, now: Duration) {
        let worst = self.disk.map_or(trouble, |(earlier, _)| earlier.max(trouble));
        self.disk = Some((worst, now));
    }

    pub(crate) fn note_refused_call(&mut self, call: &str, now: Duration) {
        self.refusal = Some((call.to_owned(), now));
    }

    pub(crate) fn explain(&self, exit: &ExitReason, now: Duration) -> Option<Excuse<'_>> {
        let has_crashed =
            matches!(exit, ExitReason::Signal(name) if CRASHES.contains(&name.as_str()));
        match (&self.disk, &self.refusal) {
            (Some((trouble, time)), _) if now < *time + DISK_REACTION && !has_crashed => {
                Some(Excuse::Disk(*trouble))
            }
            (_, Some((call, time)))
                if now < *time + REFUSAL_REACTION && *exit != ExitReason::Code(0) =>
            {
                Some(Excuse::RefusedCall(call))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_error_excuses_only_a_prompt_and_deliberate_exit() {
        let mut excuses = Excuses::default();
        excuses.note_disk_trouble(DiskTrouble::FailedSync, Duration::ZERO);
        excuses.note_disk_trouble(DiskTrouble::FailedCall, Duration::from_secs(10));
        let explain = |exit, seconds| excuses.explain(&exit, Duration::from_secs(seconds));
        assert_eq!(explain(ExitReason::Code(1), 11), Some(Excuse::Disk(DiskTrouble::FailedSync)));
        assert_eq!(explain(ExitReason::Code(1), 20), None);
        assert_eq!(explain(ExitReason::Signal("SIGSEGV".to_owned()), 11), None);
    }
}
