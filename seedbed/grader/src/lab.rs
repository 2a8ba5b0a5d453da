//! The tests of each lab. The folder `labs` of this package has one file per lab.

use clap::ValueEnum;
use serde::Deserialize;
use serde_json::{Map, Value};

/// A lab of the course.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[expect(missing_docs, reason = "clap would print a comment on a variant in the help")]
pub enum LabName {
    Mapreduce,
    Raft,
    Kv,
}

impl LabName {
    /// The name of the lab on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            LabName::Mapreduce => "mapreduce",
            LabName::Raft => "raft",
            LabName::Kv => "kv",
        }
    }

    /// The protocol that runs a solution in Rust.
    pub fn protocol(self) -> String {
        format!("{}-lab", self.as_str())
    }

    /// The protocol that runs a solution in any language, if the lab has one.
    pub fn program_protocol(self) -> Result<String, &'static str> {
        match self {
            LabName::Mapreduce => Err("the MapReduce lab takes only solutions in Rust"),
            LabName::Raft | LabName::Kv => Ok(format!("{}-program", self.protocol())),
        }
    }

    pub(crate) fn load(self) -> Lab {
        let text = match self {
            LabName::Mapreduce => include_str!("../labs/mapreduce.json"),
            LabName::Raft => include_str!("../labs/raft.json"),
            LabName::Kv => include_str!("../labs/kv.json"),
        };
        serde_json::from_str(text).expect("a test loads each lab")
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lab {
    /// The fields of each scenario, unless it sets them or is generated.
    pub common: Map<String, Value>,
    pub parts: Vec<LabPart>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LabPart {
    /// A capital letter.
    pub name: String,
    pub title: String,
    pub tests: Vec<LabTest>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LabTest {
    pub name: String,
    pub points: u64,
    /// The number of seeds for a solution in Rust.
    pub seeds: u64,
    /// The rule that a missed expectation breaks. An invariant or a history check has its own.
    pub rule: String,
    pub scenario: Map<String, Value>,
}
