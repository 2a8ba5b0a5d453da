//! The facts outside the scenario on which the run of an external program depends.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::node::Node;
use crate::node::context::Context;
use crate::node::effects::RawEffect;
use crate::util::id::NodeId;

/// The parts of the real machine that external programs have used in a run. A runtime fills this
/// in through [`Context::footprint`]. No event depends on it.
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
}

impl Footprint {
    /// Adds all facts of `other`.
    pub fn merge(&mut self, other: Footprint) {
        self.files.extend(other.files);
        self.program_files.extend(other.program_files);
        self.settings.extend(other.settings);
        self.refused_calls.extend(other.refused_calls);
    }
}

/// Methods for runtimes of external programs.
impl<N: Node> Context<'_, N> {
    /// The footprint of this host. It survives restarts.
    pub fn footprint(&mut self) -> &mut Footprint {
        self.machine.footprint_mut()
    }

    /// Adds `word` to the digest of the run. The digest then covers activity that the kernel does
    /// not see, such as system calls.
    pub fn add_to_digest(&mut self, word: u64) {
        self.effects().list.push(RawEffect::Digest(word));
    }

    /// Declares whether the program still recovers from its last crash. A program needs many steps
    /// for that, and some only read. Only [`PassedPoint`](crate::PassedPoint) depends on this.
    pub fn set_recovering(&mut self, is_recovering: bool) {
        self.machine.is_recovering = is_recovering;
    }

    /// Whether the run has this client or operator. A program may name one that does not exist.
    pub fn has_client(&self, client: NodeId) -> bool {
        client.is_operator() || (client.is_client() && client.index() < self.shared.clients)
    }

    /// Whether the trace should have a [log line](Context::log) for each system call.
    pub fn traces_calls(&self) -> bool {
        self.shared.traces_calls
    }
}
