//! The levels weaker than linearizability, by name.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A consistency level weaker than linearizability. The module documentation has the definitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConsistencyLevel {
    /// All operations have one total order that respects process order.
    Sequential,
    /// Each process sees all writes and its own reads in an order that respects causality.
    CausalMemory,
    /// All writes have one total order that respects causality. Each read returns the last write in
    /// its causal past.
    CausalConvergence,
    /// No read returns a value that was overwritten in its causal past.
    Causal,
    /// Each process sees all writes and its own reads in an order that respects process order.
    Pram,
    /// A process's reads reflect its own earlier writes.
    ReadYourWrites,
    /// A process never reads an older value after a newer one.
    MonotonicReads,
    /// Every process sees the writes of each process in the order in which they were issued.
    MonotonicWrites,
    /// A write becomes visible only after the writes that its process had read.
    WritesFollowReads,
}

impl ConsistencyLevel {
    /// All levels; a level comes before those that it implies.
    pub const ALL: [ConsistencyLevel; 9] = [
        ConsistencyLevel::Sequential,
        ConsistencyLevel::CausalMemory,
        ConsistencyLevel::CausalConvergence,
        ConsistencyLevel::Causal,
        ConsistencyLevel::Pram,
        ConsistencyLevel::ReadYourWrites,
        ConsistencyLevel::MonotonicReads,
        ConsistencyLevel::MonotonicWrites,
        ConsistencyLevel::WritesFollowReads,
    ];

    /// The name of the level in scenarios and reports.
    pub fn name(self) -> &'static str {
        match self {
            ConsistencyLevel::Sequential => "sequential",
            ConsistencyLevel::CausalMemory => "causal-memory",
            ConsistencyLevel::CausalConvergence => "causal-convergence",
            ConsistencyLevel::Causal => "causal",
            ConsistencyLevel::Pram => "pram",
            ConsistencyLevel::ReadYourWrites => "read-your-writes",
            ConsistencyLevel::MonotonicReads => "monotonic-reads",
            ConsistencyLevel::MonotonicWrites => "monotonic-writes",
            ConsistencyLevel::WritesFollowReads => "writes-follow-reads",
        }
    }

    /// A one-line description.
    pub fn about(self) -> &'static str {
        match self {
            ConsistencyLevel::Sequential => {
                "one total order of all operations respects the order of each process"
            }
            ConsistencyLevel::CausalMemory => {
                "each process sees an order of the writes that respects causality"
            }
            ConsistencyLevel::CausalConvergence => {
                "all processes see the same causal order of writes"
            }
            ConsistencyLevel::Causal => {
                "no read returns a value that was overwritten in its causal past"
            }
            ConsistencyLevel::Pram => {
                "each process sees the writes of any other process in program order"
            }
            ConsistencyLevel::ReadYourWrites => "a process sees its own writes",
            ConsistencyLevel::MonotonicReads => {
                "a process never reads an older value after a newer one"
            }
            ConsistencyLevel::MonotonicWrites => {
                "the writes of each process become visible in program order"
            }
            ConsistencyLevel::WritesFollowReads => {
                "a write is ordered after the writes that its process had read"
            }
        }
    }

    /// Whether every history that satisfies this level also satisfies `other`.
    pub fn implies(self, other: ConsistencyLevel) -> bool {
        self == other || self.directly_implies().iter().any(|&weaker| weaker.implies(other))
    }

    fn directly_implies(self) -> &'static [ConsistencyLevel] {
        match self {
            ConsistencyLevel::Sequential => {
                &[ConsistencyLevel::CausalMemory, ConsistencyLevel::CausalConvergence]
            }
            ConsistencyLevel::CausalMemory => &[
                ConsistencyLevel::Causal,
                ConsistencyLevel::Pram,
                ConsistencyLevel::WritesFollowReads,
            ],
            ConsistencyLevel::CausalConvergence => {
                &[ConsistencyLevel::Causal, ConsistencyLevel::MonotonicReads]
            }
            ConsistencyLevel::Causal => &[ConsistencyLevel::ReadYourWrites],
            ConsistencyLevel::Pram => {
                &[ConsistencyLevel::ReadYourWrites, ConsistencyLevel::MonotonicWrites]
            }
            ConsistencyLevel::MonotonicWrites | ConsistencyLevel::WritesFollowReads => {
                &[ConsistencyLevel::MonotonicReads]
            }
            ConsistencyLevel::ReadYourWrites | ConsistencyLevel::MonotonicReads => &[],
        }
    }
}

impl fmt::Display for ConsistencyLevel {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

/// An unknown name of a consistency level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseConsistencyLevelError {
    text: String,
}

impl fmt::Display for ParseConsistencyLevelError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = ConsistencyLevel::ALL.iter().map(|level| level.name()).collect();
        write!(
            formatter,
            "unknown consistency level `{}`: use one of {}",
            self.text,
            names.join(", ")
        )
    }
}

impl std::error::Error for ParseConsistencyLevelError {}

/// Ignores case, because the literature writes PRAM.
impl FromStr for ConsistencyLevel {
    type Err = ParseConsistencyLevelError;

    fn from_str(text: &str) -> Result<ConsistencyLevel, ParseConsistencyLevelError> {
        let name = text.to_ascii_lowercase();
        let found = ConsistencyLevel::ALL.into_iter().find(|level| level.name() == name);
        found.ok_or_else(|| ParseConsistencyLevelError { text: text.to_owned() })
    }
}
