//! The verdict on the end of a program.
//!
//! | end | verdict |
//! |---|---|
//! | an exit or SIGTERM, after a graceful stop has begun | The host stops. |
//! | an exit or an abort, soon after an error of the disk | The host restarts the program. |
//! | a failure, soon after the simulation has hidden a file | unknown |
//! | any other | a violation |
//!
//! A restart keeps the page cache, as on Linux. It may still show data that a failed sync has lost.

use std::fmt;
use std::time::Duration;

use seedbed_sim::runtime::{Obstacle, Runtime};
use seedbed_sim::{Context, Node};
use serde::{Deserialize, Serialize};

/// The invariant that a program does not end by itself.
pub const KEEPS_RUNNING: &str = "keeps-running";
/// Its entry for `RuntimeSpec::invariants`.
pub const EXIT_INVARIANT: (&str, &str) =
    (KEEPS_RUNNING, "a program exits only when asked, or after a disk error");
/// The invariant that the child processes of a program do not crash.
pub const NO_CHILD_CRASHES: &str = "no-child-crashes";
/// Its entry for `RuntimeSpec::invariants`.
pub const CHILD_INVARIANT: (&str, &str) = (NO_CHILD_CRASHES, "no child process crashes or aborts");
/// The property of an unknown run whose program needs something that the simulation lacks.
pub const NOT_SIMULATED: &str = "not-simulated";

/// A program that ignores SIGTERM for this long is killed, as by `docker stop`.
pub const STOP_GRACE: Duration = Duration::from_secs(10);
/// A program that runs on for this long has survived an error of its disk.
const DISK_REACTION: Duration = Duration::from_secs(5);
/// The same for a refusal. A program that lacks a feature fails at once.
const REFUSAL_REACTION: Duration = Duration::from_secs(1);
/// No program chooses these signals as its reaction to an error of the disk.
const CPU_FAULTS: [&str; 4] = ["SIGSEGV", "SIGBUS", "SIGILL", "SIGFPE"];

/// How a process has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExitReason {
    /// It exited with this code.
    Code(i32),
    /// The signal with this name killed it.
    Signal(String),
}

impl ExitReason {
    /// The end of a process by the signal with this number on Linux.
    pub fn of_signal(number: i32) -> ExitReason {
        const NAMES: &str = "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM \
            STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS";
        ExitReason::Signal(match (1..).zip(NAMES.split(' ')).find(|(own, _)| *own == number) {
            Some((_, name)) => format!("SIG{name}"),
            None => format!("signal {number}"),
        })
    }

    /// Whether a program may end in this way after SIGTERM. Exit codes differ between programs.
    pub fn is_orderly(&self) -> bool {
        matches!(self, ExitReason::Code(_)) || self.is_one_of(&["SIGTERM"])
    }

    /// Whether this end shows a bug even in a child process, unless another process has caused it.
    pub fn is_crash(&self) -> bool {
        self.is_one_of(&CPU_FAULTS) || self.is_one_of(&["SIGABRT"])
    }

    fn is_one_of(&self, signals: &[&str]) -> bool {
        matches!(self, ExitReason::Signal(name) if signals.contains(&name.as_str()))
    }
}

impl fmt::Display for ExitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ExitReason::Code(code) => write!(f, "exited with code {code}"),
            ExitReason::Signal(name) => write!(f, "was killed by {name}"),
        }
    }
}

/// A fault of the disk that has reached a program. The later variant is worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskTrouble {
    /// A read, a write or a change of a name has failed.
    FailedCall,
    /// A sync has failed.
    FailedSync,
}

/// The reasons for which the end of a program would not be its own fault.
#[derive(Debug, Default)]
pub struct Excuses {
    /// The worst trouble so far, and the time of the latest.
    disk: Option<(DiskTrouble, Duration)>,
    /// The latest refusal, and its time.
    refusal: Option<(String, Duration)>,
}

impl Excuses {
    /// Records an error of the disk, at a time of the host's monotonic clock.
    pub fn note_disk_trouble(&mut self, trouble: DiskTrouble, now: Duration) {
        let worst = self.disk.map_or(trouble, |(earlier, _)| earlier.max(trouble));
        self.disk = Some((worst, now));
    }

    /// Lists a call that has failed only because of the simulation.
    pub fn note_refusal<N: Node>(&mut self, ctx: &mut Context<'_, N>, call: String) {
        // Only the first refusal of a call can explain an exit. The host survived earlier ones.
        if Runtime::of(ctx).footprint().refused_calls.insert(call.clone()) {
            self.refusal = Some((call, ctx.monotonic_clock()));
        }
    }

    /// Returns the error of the disk that excuses the end of a process. If a refusal explains that
    /// end instead, the run ends as unknown, and `details` follow its message.
    pub fn excuse<N: Node>(
        &self,
        ctx: &mut Context<'_, N>,
        exit: &ExitReason,
        details: &str,
    ) -> Option<DiskTrouble> {
        let (host, now) = (ctx.me(), ctx.monotonic_clock());
        if let Some(trouble) = self.recent_trouble(exit, now) {
            ctx.note(|| format!("finds that a process {exit} after an error of the disk"));
            return Some(trouble);
        }
        if let Some((call, time)) = &self.refusal
            && now < *time + REFUSAL_REACTION
            && *exit != ExitReason::Code(0)
        {
            let message = format!(
                "{host} has a program that {exit} soon after seedbed refused `{call}`{details}"
            );
            Runtime::of(ctx).give_up(Obstacle { property: NOT_SIMULATED, message });
        }
        None
    }

    fn recent_trouble(&self, exit: &ExitReason, now: Duration) -> Option<DiskTrouble> {
        let (trouble, time) = self.disk?;
        (now < time + DISK_REACTION && !exit.is_one_of(&CPU_FAULTS)).then_some(trouble)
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
        let explain = |exit, seconds| excuses.recent_trouble(&exit, Duration::from_secs(seconds));
        assert_eq!(explain(ExitReason::Code(1), 11), Some(DiskTrouble::FailedSync));
        assert_eq!(explain(ExitReason::Code(1), 20), None);
        assert_eq!(explain(ExitReason::Signal("SIGSEGV".to_owned()), 11), None);
    }
}
