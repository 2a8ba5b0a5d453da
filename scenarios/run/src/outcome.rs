//! The ways in which a run can end, and the names of the reasons.

use std::fmt;

use seedbed_sim::SimTime;
use seedbed_sim::control::Limit;
use serde::{Deserialize, Serialize};

/// The property that a run violates if it panics outside the handlers of nodes.
pub const RUN_PANICKED: &str = "run-panicked";

/// The property of a run whose seed has generated an invalid scenario. Its verdict is unknown.
pub const INVALID_SCENARIO: &str = "invalid-scenario";

/// The property of a run whose script has not reached its end.
pub const SCRIPT: &str = "script";

/// The property of a run that has reached a limit.
pub const LIMITS: &str = "limits";

/// The property of a run that an [`Interrupt`](crate::Interrupt) has ended.
pub const INTERRUPTED: &str = "interrupted";

/// The verdict of a run, from the best to the worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// Every property held, and every required fault that was due took effect.
    #[default]
    Pass,
    /// No property was violated, but the run cannot vouch for them. It has reached a limit, was too
    /// slow for its world, or has tested nothing, for example because a crash never took effect.
    Unknown,
    /// A property was violated.
    Fail,
}

/// A finding that does not change the verdict of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Warning {
    /// The clients finished later than the protocol's bounds expect.
    SlowRecovery,
    /// The hosts converged later than the protocol's bound expects.
    SlowConvergence,
    /// Fewer than a tenth of the operations succeeded.
    FewSuccesses,
    /// A fault took effect, but met no message, no work and no stored data.
    IdleFault,
    /// The checks of convergence have not read a joined host, or have read only one host.
    UnreadHost,
    /// A runtime could not simulate or vary a part of its program, and went on without it.
    SimulationGap,
    /// The clients cannot keep up with their rate, so latencies show their queues.
    OverloadedClients,
    /// The first success came so late that the start-up lowers the availability.
    SlowStart,
    /// So many operations got no answer that a latency which the scenario names is a lower bound.
    Timeouts,
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Warning::SlowRecovery => "slow recovery",
            Warning::SlowConvergence => "slow convergence",
            Warning::FewSuccesses => "few successes",
            Warning::IdleFault => "idle fault",
            Warning::UnreadHost => "unread host",
            Warning::SimulationGap => "simulation gap",
            Warning::OverloadedClients => "overloaded clients",
            Warning::SlowStart => "slow start",
            Warning::Timeouts => "timeouts",
        })
    }
}

/// The reason why a run did not pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reason {
    /// The violated property, or the limit or fault in question.
    pub(super) property: String,
    pub(super) message: String,
}

impl Reason {
    /// A reason with the name of a property, and its explanation.
    pub fn new(property: &str, message: String) -> Reason {
        Reason { property: property.to_owned(), message }
    }

    /// A missed deadline or expectation that the scenario's `actions` may have caused.
    pub(super) fn excused(property: &str, message: &str) -> Reason {
        Reason::new(property, format!("{message}\nthe actions by hand may have caused this"))
    }
}

/// The reason why a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RunEnd {
    /// It ended normally.
    End,
    /// A property was violated.
    Violation,
    /// It has reached a limit of the kernel.
    Limit(Limit),
    /// It stopped in the middle of its work, so its history cannot be judged.
    CutOff(Reason),
    /// Its time was over before its script or search. Its history can still be judged.
    Unfinished(Reason),
}

impl RunEnd {
    /// The run has reached `--until`.
    pub(crate) fn stopped_at(time: SimTime) -> RunEnd {
        RunEnd::CutOff(Reason::new("until", format!("the run was stopped at {time}")))
    }

    /// The run has not reached a milestone without which it tests nothing.
    pub(crate) fn before_milestone(name: &str, time: SimTime) -> RunEnd {
        let why = format!("the run ended at {time}, before the milestone `{name}`");
        RunEnd::CutOff(Reason::new(name, why))
    }
}
