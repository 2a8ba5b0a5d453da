//! The messages, in the order in which a round sends them.

use std::fmt;

use seedbed_sim::Message;
use serde::{Deserialize, Serialize};

/// The messages of both protocols. Each belongs to one `instance`, and instances are independent.
#[expect(missing_docs, reason = "the variants describe their fields")]
#[derive(Clone, Copy, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum RoundsMessage {
    /// Phase 1: the sender enters `round` with this `estimate` of the decision.
    Report { instance: u64, round: u64, estimate: u64 },
    /// Phase 2: the sender's conclusion from the reports of `round`.
    Proposal { instance: u64, round: u64, proposed: Proposed },
    /// The sender has decided `value`.
    Decided { instance: u64, value: u64 },
}

/// The content of a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Proposed {
    /// The reports did not single out a value. Ben-Or writes this as `?`.
    Nothing,
    /// Invariant: all values that hosts propose in one round are equal.
    Value(u64),
}

impl Proposed {
    /// The proposed value, if there is one.
    pub fn value(self) -> Option<u64> {
        match self {
            Proposed::Nothing => None,
            Proposed::Value(value) => Some(value),
        }
    }
}

impl fmt::Display for RoundsMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Report { instance, round, estimate } => {
                write!(f, "instance {instance}, round {round}, estimate {estimate}")
            }
            Self::Proposal { instance, round, proposed: Proposed::Value(value) } => {
                write!(f, "instance {instance}, round {round}, value {value}")
            }
            Self::Proposal { instance, round, proposed: Proposed::Nothing } => {
                write!(f, "instance {instance}, round {round}, no value")
            }
            Self::Decided { instance, value } => write!(f, "instance {instance}, value {value}"),
        }
    }
}
