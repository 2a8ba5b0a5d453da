//! The client operations, their workload and their checker.

use std::fmt;

use seedbed::prelude::*;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Op {
    Read,
    Write(u64),
}

impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Op::Read => write!(f, "read"),
            Op::Write(value) => write!(f, "write {value}"),
        }
    }
}

// Both operations return the value that the register had before. With `display`, the explanation of
// a failure shows operations and results with `Display`.
service!(pub Register = "register": Op => u64, display);

impl TestableService for Register {
    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind::from_fn("mixed", "reads and writes", Target::Any, |client| {
            if client.rng.below(2) == 0 { Op::Read } else { Op::Write(client.rng.below(10_000)) }
        })]
    }

    /// After the heal, every client must complete these operations in time.
    fn final_operations(_: &[NodeId]) -> Vec<(Op, Target)> {
        vec![(Op::Read, Target::Any)]
    }

    /// The cluster must behave like this single variable.
    fn checks() -> Vec<CheckKind<Self>> {
        vec![CheckKind::linearizable(0, |value, op| match *op {
            Op::Read => *value,
            Op::Write(new) => std::mem::replace(value, new),
        })]
    }
}
