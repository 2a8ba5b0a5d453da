//! Banks, unique ids and message logs: the models that are checked in one pass.

use std::collections::BTreeMap;
use std::fmt;

use seedbed_checkers::scans::{BankOp, BankRet};
use seedbed_checkers::value::Value;
use seedbed_checkers_extra::{MessageOp, MessageRet};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{Translate, TranslateError, TypedCall, outcome, pair, unknown, value, without_key};
use crate::formats::jepsen::bare;
use crate::formats::untyped::UntypedCall;

/// The operation of a unique id generator. Its result is the id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IdOp {
    /// Generate a new id.
    Generate,
}

impl fmt::Display for IdOp {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("generate")
    }
}

impl Translate for IdOp {
    type Ret = Value;

    const NAMES: &'static [(&'static str, &'static str)] =
        &[("generate", "returns the identifier")];

    fn is_observation(_: &Self::Ret) -> bool {
        true
    }

    fn is_write(&self) -> bool {
        true
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Value>, TranslateError> {
        match call.f.as_str() {
            "generate" => Ok(TypedCall { op: IdOp::Generate, outcome: outcome(call, value)? }),
            _ => unknown(call, Self::NAMES),
        }
    }
}

fn integer(json: &Json) -> Result<i64, String> {
    json.as_i64().ok_or_else(|| format!("expected a 64-bit integer, found {json}"))
}

impl Translate for BankOp<Value> {
    type Ret = BankRet<Value>;

    const NAMES: &'static [(&'static str, &'static str)] = &[
        ("read", "returns a map from each account to its balance"),
        ("transfer", "`{:from account, :to account, :amount 5}`"),
    ];

    const ECHOED: &'static [&'static str] = &["transfer"];

    fn is_observation(ret: &Self::Ret) -> bool {
        matches!(ret, BankRet::Balances(_))
    }

    fn is_write(&self) -> bool {
        matches!(self, BankOp::Transfer { .. })
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let (op, outcome) = match call.f.as_str() {
            "read" => (BankOp::Read, outcome(call, |json| balances(json).map(BankRet::Balances))?),
            "transfer" => (transfer(&call.argument)?, outcome(call, |_| Ok(BankRet::Done))?),
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome })
    }
}

/// Reads `[account balance]` pairs, or a list of balances.
fn balances(json: &Json) -> Result<BTreeMap<Value, Option<i64>>, String> {
    let wrong = || format!("expected a map from accounts to balances, found {json}");
    let mut balances = BTreeMap::new();
    for (index, entry) in (0..).zip(json.as_array().ok_or_else(wrong)?) {
        let (account, balance) = match entry.as_array().map(Vec::as_slice) {
            Some([account, balance]) => (value(account)?, balance),
            Some(_) => return Err(wrong()),
            None => (Value::Int(index), entry),
        };
        balances.insert(account, if balance.is_null() { None } else { Some(integer(balance)?) });
    }
    Ok(balances)
}

fn transfer(json: &Json) -> Result<BankOp<Value>, String> {
    let field = |name: &str| {
        let pairs = json.as_array().map(Vec::as_slice).unwrap_or_default().iter();
        let mut named = pairs.filter(|entry| entry[0].as_str().map(bare) == Some(name));
        let found = named.next().and_then(|entry| entry.get(1));
        found.ok_or_else(|| format!("expected `:from`, `:to` and `:amount`, found {json}"))
    };
    let (from, to) = (value(field("from")?)?, value(field("to")?)?);
    Ok(BankOp::Transfer { from, to, amount: integer(field("amount")?)? })
}

impl Translate for MessageOp<Value, Value> {
    type Ret = MessageRet<Value>;

    const NAMES: &'static [(&'static str, &'static str)] = &[
        ("send", "`[key value]`; returns `[key offset]`"),
        ("poll", "`[key offset]`, with the start offset; returns `[key [[offset value] ...]]`"),
        (
            "txn, assign, subscribe, crash, debug-topic-partitions",
            "as in Jepsen's `kafka` workload, where `:send` and `:poll` have micro-operations too",
        ),
    ];

    fn is_observation(ret: &Self::Ret) -> bool {
        matches!(ret, MessageRet::Messages(_))
    }

    fn is_write(&self) -> bool {
        matches!(self, MessageOp::Send(..))
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let (key, call) = &without_key(call)?;
        let key = key.clone();
        let offset = |json: &Json| {
            json.as_u64().ok_or_else(|| format!("expected an integer offset, found {json}"))
        };
        let messages = |json: &Json| {
            let list = json.as_array().ok_or_else(|| format!("expected messages, found {json}"))?;
            let message = |json| {
                let [at, content] = pair(json, "`[offset value]`")?;
                Ok((offset(at)?, value(content)?))
            };
            list.iter().map(message).collect::<Result<Vec<_>, String>>().map(MessageRet::Messages)
        };
        let (op, outcome) = match call.f.as_str() {
            "send" => {
                let op = MessageOp::Send(key, value(&call.argument)?);
                (op, outcome(call, |json| offset(json).map(MessageRet::Offset))?)
            }
            "poll" => (MessageOp::Poll(key, offset(&call.argument)?), outcome(call, messages)?),
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome })
    }
}
