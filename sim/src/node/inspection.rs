//! The contract between the runtimes and a user who looks inside a run.

use std::collections::BTreeMap;
use std::fmt::Debug;

use serde::{Deserialize, Serialize};

use crate::disk::{DiskSnapshot, SavedFile};
use crate::util::id::NodeId;

/// The state of a look inside a run. Until the chosen *moment*, no event may depend on it.
#[derive(Debug, Default)]
pub struct Inspection {
    /// Whether hosted code prints each log line at once.
    pub prints_log: bool,
    /// Whether a process that crashes adds to `cores`.
    pub dumps_crashes: bool,
    /// Whether the run has passed the moment. It then has no verdict, and need not be repeatable.
    pub is_past_moment: bool,
    /// A request that its host has not yet taken.
    pub request: Option<(NodeId, HostRequest)>,
    /// Set once that request is done. An error is a message for the user.
    pub outcome: Option<Result<(), String>>,
    /// Core files, and the programs and libraries that a debugger needs for them.
    pub cores: Vec<SavedFile>,
    /// The hosts whose program sees other paths than those on its disk.
    pub layouts: BTreeMap<NodeId, Box<dyn DiskLayout>>,
}

/// Work for the program of a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostRequest {
    /// Write a core file of each process.
    Cores,
    /// Run this command, with the user's own input and output.
    Command(Vec<String>),
}

/// The paths under which a program sees the files of its disks.
pub trait DiskLayout: Debug {
    /// `disks` has the host's own disk, and then all shared ones.
    fn arrange(&self, disks: &[DiskSnapshot]) -> Vec<SavedFile>;
}
