//! Transactions.

use seedbed_checkers::value::Value;
use seedbed_checkers_extra::transactions::{Completed, MicroOp, Seen, TransactionOp};
use serde_json::Value as Json;

use super::{Translate, TranslateError, TypedCall, outcome, value};
use crate::formats::jepsen::bare;
use crate::formats::untyped::UntypedCall;

/// A transaction is recognized by its value. The operation name is ignored.
impl Translate for TransactionOp<Value, Value> {
    type Ret = Completed<Value, Value>;

    const NAMES: &'static [(&'static str, &'static str)] = &[(
        "txn",
        "micro-operations: `[:append key value]`, `[:w key value]`, `[:r key nil]`; the \
         completion fills in each read with nil, a value or a list",
    )];

    fn is_observation(ret: &Self::Ret) -> bool {
        ret.0.iter().any(|micro_op| matches!(micro_op, MicroOp::Read(..)))
    }

    fn is_write(&self) -> bool {
        self.micro_ops().iter().any(|micro_op| !matches!(micro_op, MicroOp::Read(..)))
    }

    /// A completion may only fill in the reads.
    fn is_contradicted_by(&self, Completed(completed): &Self::Ret) -> bool {
        let fits = |pair: (&MicroOp<Value, Value>, &MicroOp<Value, Value>)| match pair {
            (MicroOp::Read(invoked, _), MicroOp::Read(completed, _)) => invoked == completed,
            (invoked, completed) => invoked == completed,
        };
        let invoked = self.micro_ops();
        invoked.len() != completed.len() || !invoked.iter().zip(completed).all(fits)
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let op = TransactionOp::Transaction(micro_ops(&call.argument)?);
        let completed = |json: &Json| micro_ops(json).map(Completed);
        Ok(TypedCall { op, outcome: outcome(call, completed)? })
    }
}

/// Whether the argument of a call is a list of micro-operations.
pub(in super::super) fn is_transaction(call: &UntypedCall) -> bool {
    call.argument.as_array().is_some_and(|parts| !parts.is_empty())
        && micro_ops(&call.argument).is_ok()
}

fn micro_ops(json: &Json) -> Result<Vec<MicroOp<Value, Value>>, String> {
    let Json::Array(micro_ops) = json else {
        return Err(format!("expected a list of micro-operations, found {json}"));
    };
    micro_ops.iter().map(micro_op).collect()
}

fn micro_op(json: &Json) -> Result<MicroOp<Value, Value>, String> {
    let wrong = || {
        format!("expected `[:append key value]`, `[:w key value]` or `[:r key nil]`, found {json}")
    };
    let parts = json.as_array().map(Vec::as_slice).unwrap_or_default();
    let (name, key, operand) = match parts {
        [Json::String(name), key] => (bare(name), key, None),
        [Json::String(name), key, operand] => (bare(name), key, Some(operand)),
        _ => return Err(wrong()),
    };
    let key = value(key)?;
    match (name, operand) {
        ("append", Some(operand)) => Ok(MicroOp::Append(key, value(operand)?)),
        ("w" | "write", Some(operand)) => Ok(MicroOp::Write(key, value(operand)?)),
        ("r" | "read", None) => Ok(MicroOp::Read(key, Seen::Nothing)),
        ("r" | "read", Some(operand)) => Ok(MicroOp::Read(key, seen(value(operand)?))),
        (_, Some(_) | None) => Err(wrong()),
    }
}

fn seen(value: Value) -> Seen<Value> {
    match value {
        Value::Nil => Seen::Nothing,
        Value::List(elements) => Seen::List(elements),
        value @ (Value::Bool(_) | Value::Int(_) | Value::Text(_)) => Seen::Value(value),
    }
}
