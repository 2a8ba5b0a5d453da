//! Knossos' multi-register: each transaction is one operation on a map of registers.
//!
//! The map is linearizable if and only if the transactions are strictly serializable. Unlike the
//! dependency graph, this search does not need unique values.

use std::collections::{BTreeMap, BTreeSet};

use seedbed_checkers::models::{Model, Transition};
use seedbed_checkers::value::Value;
use seedbed_checkers::verdict::Verdict;
use seedbed_checkers_extra::transactions::{
    Completed, IsolationLevel as Isolation, MicroOp, Seen, TransactionOp,
};

use super::{CheckConfig, CheckResult, Level, objects};
use crate::formats::typed::Typed;

/// Returns `None` if the search cannot decide `config.level`.
pub(super) fn search(
    typed: &Typed<TransactionOp<Value, Value>, Completed<Value, Value>>,
    config: &CheckConfig,
) -> Option<CheckResult> {
    let (mut keys, mut ended_ns) = (BTreeSet::new(), BTreeMap::new());
    for operation in typed.history.operations() {
        let micro_ops = operation.op.micro_ops();
        // The search orders operations only by time. It would treat two operations of a session as
        // concurrent if their intervals touch.
        let previous_ns = ended_ns.insert(operation.process, operation.ended_ns).flatten();
        if previous_ns == Some(operation.invoked_ns)
            || micro_ops.iter().any(|micro_op| matches!(micro_op, MicroOp::Append(..)))
        {
            return None;
        }
        keys.extend(micro_ops.iter().map(MicroOp::key));
    }
    let model = MultiRegister { initial: config.initial.clone().unwrap_or_default() };
    // Reduce the budget, because each step copies the whole map.
    let mut config = config.clone();
    config.budget.steps /= keys.len() as u64 + 1;
    config.budget.states /= keys.len() as u64 + 1;
    let result = objects::object(typed, &config, &model);
    let is_decided = match result.verdict {
        Verdict::Pass => true,
        Verdict::Fail(_) => config.level == Level::Isolation(Isolation::StrictSerializable),
        Verdict::Unknown(_) => false,
    };
    is_decided.then_some(result)
}

struct MultiRegister {
    initial: Value,
}

impl Model for MultiRegister {
    type Op = TransactionOp<Value, Value>;
    type Ret = Completed<Value, Value>;
    type State = BTreeMap<Value, Value>;
    type Key = ();

    fn init(&self) -> Self::State {
        BTreeMap::new()
    }

    fn step(
        &self,
        state: &Self::State,
        op: &Self::Op,
        ret: Option<&Self::Ret>,
    ) -> Transition<Self::State> {
        let mut next = state.clone();
        for micro_op in ret.map_or(op.micro_ops(), |ret| &ret.0) {
            let stored = next.get(micro_op.key());
            let fits = match micro_op {
                MicroOp::Write(key, value) => {
                    next.insert(key.clone(), value.clone());
                    true
                }
                MicroOp::Read(_, Seen::Nothing) => stored.is_none_or(|value| *value == Value::Nil),
                MicroOp::Read(_, Seen::Value(value)) => stored.unwrap_or(&self.initial) == value,
                MicroOp::Read(_, Seen::List(list)) => {
                    *stored.unwrap_or(&self.initial) == Value::List(list.clone())
                }
                MicroOp::Append(..) => false,
            };
            if !fits && ret.is_some() {
                return Transition::Refused;
            }
        }
        Transition::to(next, state)
    }

    fn key(&self, _: &Self::Op) -> Option<()> {
        None
    }

    fn is_read_only(&self, op: &Self::Op, _: Option<&Self::Ret>) -> bool {
        op.micro_ops().iter().all(|micro_op| matches!(micro_op, MicroOp::Read(..)))
    }
}
