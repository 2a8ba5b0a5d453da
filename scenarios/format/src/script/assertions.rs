//! Script steps that assert host state or limit the cost of other steps.

use super::Step;
use crate::json::{record, words};
use crate::selector::Targets;
use crate::units::{Amount, Nanos, Size};

record! {
    /// Runs steps and checks how much traffic they cause.
    pub struct MeasureSteps {
        /// The quantity to count while the steps run.
        count: Counted,
        /// Counts only these kinds of messages between hosts. Without `kinds`, `from` and `to`, all
        /// traffic counts.
        kinds: Option<Vec<String>>,
        /// Counts only messages from these hosts to other hosts. The selector is resolved when the
        /// steps begin.
        from: Option<Targets>,
        /// Counts only messages from other hosts to these hosts.
        to: Option<Targets>,
        /// Applies the bounds per operation or per second. By default they apply to the total.
        per: Option<Per>,
        /// The inclusive upper bound.
        at_most: Option<Amount>,
        /// The inclusive lower bound.
        at_least: Option<Amount>,
        /// The steps.
        steps: Vec<Step>,
    }
}

impl MeasureSteps {
    /// Whether it filters the traffic.
    #[must_use]
    pub fn is_narrow(&self) -> bool {
        self.kinds.is_some() || self.from.is_some() || self.to.is_some()
    }
}

words! {
    /// The unit to which the bounds of a `measure` step apply.
    pub enum Per {
        /// Per operation that the hosts agreed on during the steps.
        Operation = "operation",
        /// Per elapsed second.
        Second = "second",
    }
}

words! {
    /// The quantity that a `measure` step counts.
    pub enum Counted {
        /// Messages sent.
        Messages = "messages",
        /// Bytes sent.
        Bytes = "bytes",
    }
}

record! {
    /// Expects exactly one leader within a time limit. If the protocol has terms, only the latest
    /// term counts.
    pub struct ExpectLeader {
        /// The time limit.
        within: Nanos = Nanos::from_secs(5),
        /// The hosts to check. Defaults to all hosts that are up and not isolated.
        among: Option<Targets>,
        /// Binds the leader to a variable, which later steps use as `$name`.
        bind: Option<String>,
    }
}

record! {
    /// Expects no leader for a period.
    pub struct ExpectNoLeader {
        /// The duration. `"0"` checks once.
        duration as "for": Nanos,
        /// The hosts to check. Defaults to all hosts that are up and not isolated.
        among: Option<Targets>,
    }
}

record! {
    /// Expects all hosts to stay in the same term (or view, ballot, epoch) for a period.
    pub struct ExpectOneTerm {
        /// The duration. `"0"` checks once.
        duration as "for": Nanos,
        /// The minimum term.
        at_least: Option<u64>,
        /// The hosts to check. Defaults to all hosts that are up and not isolated.
        among: Option<Targets>,
    }
}

record! {
    /// Checks the current memory use of each host, measured as the encoded size of its state.
    /// Allocator overhead is not included.
    pub struct ExpectMemory {
        /// The hosts to check.
        select: Targets,
        /// The maximum size per host.
        at_most: Size,
    }
}

record! {
    /// Checks the current disk use of each host. Unsynced data is not counted.
    pub struct ExpectDisk {
        /// The hosts to check.
        select: Targets,
        /// Counts only files whose names have one of these prefixes, with or without their folder.
        /// Defaults to all files. Each host must have a matching file.
        files: Option<Vec<String>>,
        /// The maximum size per host.
        at_most: Size,
    }
}
