//! The client operations, their workload and their checker.

use std::fmt;

use seedbed::models::{Register, RegisterOp, RegisterRet};
use seedbed::prelude::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Op {
    Read,
    Write(u64),
}

pub type Ret = RegisterRet<u64>;

/// The checker compares the history with the model `Register`, so it needs that model's operations.
impl From<Op> for RegisterOp<u64> {
    fn from(op: Op) -> Self {
        match op {
            Op::Read => RegisterOp::Read,
            Op::Write(value) => RegisterOp::Write(value),
        }
    }
}

impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Op::Read => write!(f, "read"),
            Op::Write(value) => write!(f, "write {value}"),
        }
    }
}

// With `display`, the explanation of a failure shows operations and results with `Display`.
service!(pub SharedRegister = "register": Op => Ret, display);

impl TestableService for SharedRegister {
    fn workloads() -> Vec<WorkloadKind<Self>> {
        // No value is written twice, so a read shows which write it has seen.
        vec![WorkloadKind::from_fn("mixed", "reads and writes", Target::Any, |client| {
            if client.rng.below(2) == 0 { Op::Read } else { Op::Write(client.unique()) }
        })]
    }

    /// After the heal, every client must complete these operations in time.
    fn final_operations(_: &[NodeId]) -> Vec<(Op, Target)> {
        vec![(Op::Read, Target::Any)]
    }

    /// The cluster must behave like a single register.
    fn checks() -> Vec<CheckKind<Self>> {
        vec![CheckKind::linearizable(Register::new(0))]
    }
}
