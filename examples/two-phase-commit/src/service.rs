//! The client operations, their workload and their checker.

use seedbed::prelude::*;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Op {
    Commit(u64),
    /// Lists the transactions that one host has committed.
    List,
}

// Both operations return committed transactions. `Commit` returns none if it aborts.
service!(pub Transactions = "transactions": Op => BTreeSet<u64>);

impl TestableService for Transactions {
    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind::from_fn("transactions", "new transactions", Target::Leader, |client| {
            Op::Commit(client.unique())
        })]
    }

    fn final_operations(members: &[NodeId]) -> Vec<(Op, Target)> {
        members.iter().map(|host| (Op::List, Target::Host(*host))).collect()
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![CheckKind::from_calls("outcomes-kept", "hosts keep what clients were told", |calls| {
            for list in calls.iter().filter(|call| call.is_final) {
                let Some(listed) = list.ret() else { continue };
                for call in calls.iter().filter(|call| call.precedes(list)) {
                    let (Op::Commit(txn), Some(told)) = (&call.op, call.ret()) else { continue };
                    let wrong =
                        || InvariantError::new(format!("a host has a different outcome for {txn}"));
                    let is_kept = listed.contains(txn) == told.contains(txn);
                    ensure(is_kept, || wrong().item(call.id).item(list.id))?;
                }
            }
            Ok(())
        })]
    }
}
