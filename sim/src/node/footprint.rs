//! The facts outside the scenario on which the run of an external program depends.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The parts of the real machine that external programs have used in a run. A runtime fills this
/// in through [`footprint`](crate::runtime::Runtime::footprint). No event depends on it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Footprint {
    /// The real path of each file and folder that the programs have read, by a name that is the
    /// same in every clone. The names of the project's files are relative.
    pub files: BTreeMap<String, String>,
    /// The names of the files that belong to the programs under test, and not to the system.
    pub program_files: BTreeSet<String>,
    /// Other inputs by name, such as `kernel` and `CPU`.
    pub settings: BTreeMap<String, String>,
    /// The system calls that failed because the runtime does not simulate them.
    pub refused_calls: BTreeSet<String>,
    /// Those among them whose error the user has chosen, and that a host first made after a fault.
    /// No run without faults shows that its program can do without them.
    pub refused_after_fault: BTreeSet<String>,
    /// The ways in which the run tests less than its user would expect. Each is a warning.
    pub gaps: BTreeSet<String>,
}

impl Footprint {
    /// Adds all facts of `other`.
    pub fn merge(&mut self, other: Footprint) {
        self.files.extend(other.files);
        self.program_files.extend(other.program_files);
        self.settings.extend(other.settings);
        self.refused_calls.extend(other.refused_calls);
        self.refused_after_fault.extend(other.refused_after_fault);
        self.gaps.extend(other.gaps);
    }
}
