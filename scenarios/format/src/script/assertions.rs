//! Script steps that assert host state or limit the cost of other steps.

use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

use super::Step;
use crate::schema::derive::*;
use crate::selector::Targets;
use crate::units::{Amount, Nanos, Size};

/// Runs steps and checks how much traffic they cause.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MeasureSteps {
    /// The quantity to count while the steps run.
    pub count: Counted,
    /// Counts only these kinds of messages between hosts. Without `kinds`, `from` and `to`, all
    /// traffic counts.
    pub kinds: Option<Vec<String>>,
    /// Counts only messages from these hosts to other hosts. The selector is resolved when the
    /// steps begin.
    pub from: Option<Targets>,
    /// Counts only messages from other hosts to these hosts.
    pub to: Option<Targets>,
    /// Applies the bounds per operation or per second. By default they apply to the total.
    pub per: Option<Per>,
    /// The inclusive upper bound.
    pub at_most: Option<Amount>,
    /// The inclusive lower bound.
    pub at_least: Option<Amount>,
    /// The steps.
    pub steps: Vec<Step>,
}

impl MeasureSteps {
    /// Whether it filters the traffic.
    #[must_use]
    pub fn is_narrow(&self) -> bool {
        self.kinds.is_some() || self.from.is_some() || self.to.is_some()
    }
}

/// The unit to which the bounds of a `measure` step apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Per {
    /// Per operation that the hosts agreed on during the steps.
    Operation,
    /// Per elapsed second.
    Second,
}

/// The quantity that a `measure` step counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Counted {
    /// Messages sent.
    Messages,
    /// Bytes sent.
    Bytes,
}

/// Expects exactly one leader within a time limit. If the protocol has terms, only the latest
/// term counts.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExpectLeader {
    /// The time limit.
    #[serde(default = "default_within")]
    pub within: Nanos,
    /// The hosts to check. Defaults to all hosts that are up and not isolated.
    pub among: Option<Targets>,
    /// Binds the leader to a variable, which later steps use as `$name`.
    pub bind: Option<String>,
}

fn default_within() -> Nanos {
    Nanos::from_secs(5)
}

/// Expects no leader for a period.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExpectNoLeader {
    /// The duration. `"0"` checks once.
    #[serde(rename = "for")]
    pub duration: Nanos,
    /// The hosts to check. Defaults to all hosts that are up and not isolated.
    pub among: Option<Targets>,
}

/// Expects all hosts to stay in the same term (or view, ballot, epoch) for a period.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExpectOneTerm {
    /// The duration. `"0"` checks once.
    #[serde(rename = "for")]
    pub duration: Nanos,
    /// The minimum term.
    pub at_least: Option<u64>,
    /// The hosts to check. Defaults to all hosts that are up and not isolated.
    pub among: Option<Targets>,
}

/// Checks the current memory use of each host, measured as the encoded size of its state.
/// Allocator overhead is not included.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExpectMemory {
    /// The hosts to check.
    pub select: Targets,
    /// The maximum size per host.
    pub at_most: Size,
}

/// Checks the current disk use of each host. Unsynced data is not counted.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExpectDisk {
    /// The hosts to check.
    pub select: Targets,
    /// Counts only files whose names have one of these prefixes, with or without their folder.
    /// Defaults to all files. Each host must have a matching file.
    pub files: Option<Vec<String>>,
    /// The maximum size per host.
    pub at_most: Size,
}
