//! The client operations, their workload and their checker.

use seedbed::prelude::*;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Op {
    Commit(u64),
    /// Lists the transactions that one host has committed.
    List,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Ret {
    Committed(bool),
    List(VecSet<u64>),
}

pub struct Transactions;

impl Service for Transactions {
    const NAME: &'static str = "transactions";
    type Op = Op;
    type Ret = Ret;
    type Item = Never;
}

impl Tested for Transactions {
    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind::from_fn("transactions", "new transactions", Target::Leader, |client| {
            Op::Commit(client.unique())
        })]
    }

    fn finals(members: &[NodeId]) -> Vec<(Op, Target)> {
        members.iter().map(|host| (Op::List, Target::Host(*host))).collect()
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![CheckKind::from_calls("outcomes-kept", "hosts keep what clients were told", |calls| {
            for list in calls {
                let Some(Ret::List(listed)) = list.ret() else { continue };
                for call in calls.iter().filter(|call| call.precedes(list)) {
                    if let (Op::Commit(txn), Some(Ret::Committed(told))) = (&call.op, call.ret()) {
                        let wrong = || Broken::new(format!("a host has another outcome of {txn}"));
                        ensure(listed.contains(txn) == *told, || {
                            wrong().item(call.id).item(list.id)
                        })?;
                    }
                }
            }
            Ok(())
        })]
    }
}
