//! Replicated logs.

use seedbed_checkers::log::{LogOp, LogRet};
use seedbed_checkers::value::Value;
use serde_json::Value as Json;

use super::{Translate, TranslateError, TypedCall, outcome, unknown, value};
use crate::formats::untyped::UntypedCall;

impl Translate for LogOp<Value> {
    type Ret = LogRet<Value>;

    const NAMES: &'static [(&'static str, &'static str)] = &[
        ("append", "the value; returns its index, from 1"),
        ("read", "returns the log from index 1, with nil for internal entries"),
        ("final-read", "like `read`, but must include all previously acknowledged appends"),
    ];

    fn is_observation(ret: &Self::Ret) -> bool {
        matches!(ret, LogRet::Log(_))
    }

    fn is_write(&self) -> bool {
        matches!(self, LogOp::Append(_))
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let index = |json: &Json| {
            let index = json.as_u64().map(LogRet::Index);
            index.ok_or_else(|| format!("expected an index, from 1, found {json}"))
        };
        let log = |json: &Json| match value(json)? {
            Value::List(entries) => {
                let entry = |entry: Value| (!entry.is_nil()).then_some(entry);
                Ok(LogRet::Log(entries.into_iter().map(entry).collect()))
            }
            other => Err(format!("expected the entries of a log, found {other}")),
        };
        let (op, outcome) = match call.f.as_str() {
            "append" => (LogOp::Append(value(&call.argument)?), outcome(call, index)?),
            "read" => (LogOp::Read { final_read: false }, outcome(call, log)?),
            "final-read" => (LogOp::Read { final_read: true }, outcome(call, log)?),
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome })
    }
}
