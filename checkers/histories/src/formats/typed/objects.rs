//! Registers, maps, counters, sets, queues, stacks, locks.

use seedbed_checkers::models::{
    CounterOp, CounterRet, KvOp, KvRet, LockOp, LockRet, QueueOp, RegisterOp, RegisterRet, SetOp,
    SetRet, StackOp, TakeRet, VersionedKvOp, VersionedKvRet,
};
use seedbed_checkers::value::Value;
use serde_json::Value as Json;

use super::{
    Translate, TranslateError, TypedCall, outcome, outcome_or, pair, unknown, value, without_key,
};
use crate::formats::untyped::UntypedCall;

/// The errors that mean a failed comparison. Most histories give no error at all.
const COMPARISON_FAILED: &[Option<&str>] = &[
    None,
    Some("cas-failed"),
    Some("compare-failed"),
    Some("did-not-succeed"),
    Some("precondition-failed"),
];

/// The errors that mean a missing key.
const NOT_FOUND: &[Option<&str>] = &[Some("not-found"), Some("no-such-key")];

/// The errors that mean an empty queue or stack.
const EMPTY: &[Option<&str>] = &[Some("empty")];

impl Translate for RegisterOp<Value> {
    type Ret = RegisterRet<Value>;

    const NAMES: &'static [(&'static str, &'static str)] = &[
        ("read", "returns the value"),
        ("write", "the value"),
        ("cas, compare-and-set", "`[old new]`"),
    ];

    const ECHOED: &'static [&'static str] = &["write", "cas", "compare-and-set"];

    fn is_observation(ret: &Self::Ret) -> bool {
        *ret != RegisterRet::Done
    }

    fn is_write(&self) -> bool {
        !matches!(self, RegisterOp::Read)
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let read = |json: &Json| value(json).map(RegisterRet::Value);
        let (op, outcome) = match call.f.as_str() {
            "read" => {
                let nothing = RegisterRet::Value(Value::Nil);
                (RegisterOp::Read, outcome_or(call, NOT_FOUND, nothing, read)?)
            }
            "write" => {
                let op = RegisterOp::Write(value(&call.argument)?);
                (op, outcome(call, |_| Ok(RegisterRet::Done))?)
            }
            "cas" | "compare-and-set" => {
                let [old, new] = pair(&call.argument, "`[old new]`")?;
                let op = RegisterOp::CompareAndSet(value(old)?, value(new)?);
                let refused = RegisterRet::Swapped(false);
                let swapped = |_: &Json| Ok(RegisterRet::Swapped(true));
                (op, outcome_or(call, COMPARISON_FAILED, refused, swapped)?)
            }
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome })
    }
}

impl Translate for KvOp<Value, Value> {
    type Ret = KvRet<Value>;

    const NAMES: &'static [(&'static str, &'static str)] = &[
        ("get, read", "`[key nil]`; returns the value"),
        ("put, write", "`[key value]`"),
        ("append", "`[key value]`"),
        ("delete", "`[key nil]`"),
        ("cas, compare-and-set", "`[key [old new]]`"),
    ];

    const ECHOED: &'static [&'static str] = &["put", "write", "delete", "cas", "compare-and-set"];

    fn is_observation(ret: &Self::Ret) -> bool {
        *ret != KvRet::Done
    }

    fn is_write(&self) -> bool {
        !matches!(self, KvOp::Get(_))
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let (key, call) = &without_key(call)?;
        let key = key.clone();
        let read = |json: &Json| value(json).map(KvRet::Value);
        let done = |_: &Json| Ok(KvRet::Done);
        let (op, outcome) = match call.f.as_str() {
            "get" | "read" => {
                let nothing = KvRet::Value(Value::Nil);
                (KvOp::Get(key), outcome_or(call, NOT_FOUND, nothing, read)?)
            }
            "put" | "write" => (KvOp::Put(key, value(&call.argument)?), outcome(call, done)?),
            "append" => (KvOp::Append(key, value(&call.argument)?), outcome(call, done)?),
            "delete" => (KvOp::Delete(key), outcome(call, done)?),
            "cas" | "compare-and-set" => {
                let [old, new] = pair(&call.argument, "`[old new]`")?;
                let op = KvOp::CompareAndSet(key, value(old)?, value(new)?);
                let swapped = |_: &Json| Ok(KvRet::Swapped(true));
                (op, outcome_or(call, COMPARISON_FAILED, KvRet::Swapped(false), swapped)?)
            }
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome })
    }
}

impl Translate for VersionedKvOp<Value, Value> {
    type Ret = VersionedKvRet<Value>;

    const NAMES: &'static [(&'static str, &'static str)] = &[
        ("get, read", "`[key nil]`; returns `[value version]`, or nil if the key is missing"),
        ("put, write", "`[key [value version]]`, with the expected current version"),
    ];

    fn is_observation(ret: &Self::Ret) -> bool {
        // Even `Done` shows that the key had the expected version.
        *ret != VersionedKvRet::Maybe
    }

    fn is_write(&self) -> bool {
        matches!(self, VersionedKvOp::Put(..))
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let (key, call) = &without_key(call)?;
        let key = key.clone();
        let version = |json: &Json| {
            json.as_u64().ok_or_else(|| format!("expected an integer version, found {json}"))
        };
        let read = |json: &Json| {
            if json.is_null() {
                return Ok(VersionedKvRet::NoKey);
            }
            let [read, at] = pair(json, "`[value version]`")?;
            Ok(VersionedKvRet::Value(value(read)?, version(at)?))
        };
        let (op, outcome) = match call.f.as_str() {
            "get" | "read" => {
                let op = VersionedKvOp::Get(key);
                (op, outcome_or(call, NOT_FOUND, VersionedKvRet::NoKey, read)?)
            }
            "put" | "write" => {
                let [written, at] = pair(&call.argument, "`[value version]`")?;
                let op = VersionedKvOp::Put(key, value(written)?, version(at)?);
                let end = call.end.as_ref().and_then(|end| end.error.as_deref());
                let refused = match super::error_name(end) {
                    Some("no-key" | "no-such-key" | "not-found") => VersionedKvRet::NoKey,
                    Some(_) | None => VersionedKvRet::VersionMismatch,
                };
                let negative =
                    [NOT_FOUND, &[Some("no-key"), Some("version-mismatch"), None]].concat();
                (op, outcome_or(call, &negative, refused, |_| Ok(VersionedKvRet::Done))?)
            }
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome })
    }
}

impl Translate for CounterOp {
    type Ret = CounterRet;

    const NAMES: &'static [(&'static str, &'static str)] = &[
        ("read", "returns the number; nil means 0"),
        ("add, increment", "the amount; defaults to 1"),
        ("decrement", "the amount to subtract; defaults to 1"),
    ];

    fn is_observation(ret: &Self::Ret) -> bool {
        *ret != CounterRet::Done
    }

    fn is_write(&self) -> bool {
        matches!(self, CounterOp::Add(_))
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let number = |json: &Json| {
            json.as_i64().ok_or_else(|| format!("expected a 64-bit integer, found {json}"))
        };
        let amount = |json: &Json| if json.is_null() { Ok(1) } else { number(json) };
        // A counter that does not exist yet reads as nil.
        let count = |json: &Json| if json.is_null() { Ok(0) } else { number(json) };
        let done = |_: &Json| Ok(CounterRet::Done);
        let (op, outcome) = match call.f.as_str() {
            "read" => (CounterOp::Read, outcome(call, |json| count(json).map(CounterRet::Value))?),
            "add" | "increment" => (CounterOp::Add(amount(&call.argument)?), outcome(call, done)?),
            "decrement" => {
                let less = amount(&call.argument)?.checked_neg();
                let less =
                    less.ok_or_else(|| "the decrement overflows a 64-bit integer".to_owned())?;
                (CounterOp::Add(less), outcome(call, done)?)
            }
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome })
    }
}

impl Translate for SetOp<Value> {
    type Ret = SetRet<Value>;

    const NAMES: &'static [(&'static str, &'static str)] = &[
        ("add, broadcast, write", "the element"),
        ("remove", "the element"),
        ("contains", "the element; returns true or false"),
        ("read", "returns the elements as a set or a list; nil means empty"),
    ];

    const ECHOED: &'static [&'static str] = &["add", "broadcast", "write", "remove"];

    fn is_observation(ret: &Self::Ret) -> bool {
        *ret != SetRet::Done
    }

    fn is_write(&self) -> bool {
        matches!(self, SetOp::Add(_))
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let element = || value(&call.argument);
        let done = |_: &Json| Ok(SetRet::Done);
        let truth = |json: &Json| match json {
            Json::Bool(truth) => Ok(SetRet::Answer(*truth)),
            other => Err(format!("expected true or false, found {other}")),
        };
        let members = |json: &Json| match value(json)? {
            Value::List(members) => Ok(SetRet::Members(members)),
            Value::Nil => Ok(SetRet::Members(Vec::new())),
            other => Err(format!("expected the elements of the set, found {other}")),
        };
        let (op, outcome) = match call.f.as_str() {
            "add" | "broadcast" | "write" => (SetOp::Add(element()?), outcome(call, done)?),
            "remove" => (SetOp::Remove(element()?), outcome(call, done)?),
            "contains" => (SetOp::Contains(element()?), outcome(call, truth)?),
            "read" => (SetOp::Read, outcome(call, members)?),
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome })
    }
}

/// The result of a dequeue or pop. Nil means empty.
fn taken(json: &Json) -> Result<TakeRet<Value>, String> {
    match value(json)? {
        Value::Nil => Ok(TakeRet::Empty),
        value => Ok(TakeRet::Value(value)),
    }
}

impl Translate for QueueOp<Value> {
    type Ret = TakeRet<Value>;

    const NAMES: &'static [(&'static str, &'static str)] = &[
        ("enqueue", "the element"),
        ("dequeue", "returns the element, or nil if the queue is empty"),
    ];

    const ECHOED: &'static [&'static str] = &["enqueue"];

    fn is_observation(ret: &Self::Ret) -> bool {
        *ret != TakeRet::Done
    }

    fn is_write(&self) -> bool {
        matches!(self, QueueOp::Enqueue(_))
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let (op, outcome) = match call.f.as_str() {
            "enqueue" => {
                let op = QueueOp::Enqueue(value(&call.argument)?);
                (op, outcome(call, |_| Ok(TakeRet::Done))?)
            }
            "dequeue" => (QueueOp::Dequeue, outcome_or(call, EMPTY, TakeRet::Empty, taken)?),
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome })
    }
}

impl Translate for StackOp<Value> {
    type Ret = TakeRet<Value>;

    const NAMES: &'static [(&'static str, &'static str)] =
        &[("push", "the element"), ("pop", "returns the element, or nil if the stack is empty")];

    const ECHOED: &'static [&'static str] = &["push"];

    fn is_observation(ret: &Self::Ret) -> bool {
        *ret != TakeRet::Done
    }

    fn is_write(&self) -> bool {
        matches!(self, StackOp::Push(_))
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let (op, outcome) = match call.f.as_str() {
            "push" => {
                let op = StackOp::Push(value(&call.argument)?);
                (op, outcome(call, |_| Ok(TakeRet::Done))?)
            }
            "pop" => (StackOp::Pop, outcome_or(call, EMPTY, TakeRet::Empty, taken)?),
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome })
    }
}

/// The owner defaults to 0. Without owners, the lock is a plain mutex that any process may release.
impl Translate for LockOp {
    type Ret = LockRet;

    const NAMES: &'static [(&'static str, &'static str)] = &[
        ("acquire", "the owner, an integer; if omitted, any process may release the lock"),
        ("release", "the owner"),
    ];

    /// Every result shows whether the lock was free.
    fn is_observation(_: &Self::Ret) -> bool {
        true
    }

    fn is_write(&self) -> bool {
        matches!(self, LockOp::Acquire(_))
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError> {
        let owner = match &call.argument {
            Json::Null => 0,
            other => {
                let number = other.as_u64().and_then(|number| u32::try_from(number).ok());
                number.ok_or_else(|| format!("expected an integer owner, found {other}"))?
            }
        };
        let op = match call.f.as_str() {
            "acquire" => LockOp::Acquire(owner),
            "release" => LockOp::Release(owner),
            _ => return unknown(call, Self::NAMES),
        };
        Ok(TypedCall { op, outcome: outcome(call, |_| Ok(LockRet::Done))? })
    }
}
