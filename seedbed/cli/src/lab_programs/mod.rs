//! The protocols `raft-lab-program` and `kv-lab-program`: the labs for programs that exchange JSON
//! lines. `docs/course/labs/programs.md` describes the lines.
//!
//! They offer the services of `seedbed-labs`, so a program gets the same tests and rules as a
//! solution in Rust.

mod adapters;
mod calls;
mod host;
mod lines;

use seedbed_common::{AnyProtocol, entry};

use crate::lab_programs::adapters::{KvAdapter, RaftAdapter};
use crate::lab_programs::host::LabProgram;

/// The protocols of this module, for the registry.
pub fn protocols() -> Vec<&'static dyn AnyProtocol> {
    vec![entry::<LabProgram<RaftAdapter>>(), entry::<LabProgram<KvAdapter>>()]
}
