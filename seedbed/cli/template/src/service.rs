//! The client operations, their workload and their checker.

use seedbed::models::{Register, RegisterOp, RegisterRet};
use seedbed::prelude::*;

// Clients use the operations of the model `Register`. A service can also have types of its own.
pub type Op = RegisterOp<u64>;
pub type Ret = RegisterRet<u64>;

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
