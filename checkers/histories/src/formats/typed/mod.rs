//! Converts untyped calls to the operations of a model.
//!
//! A [`seedbed_checkers::json_lines`] record already holds a model's operation. Other formats have
//! a name, such as `:cas`, and a value, such as `[1 2]`. [`Translate`] defines the names and values
//! that each model accepts. All models treat completions alike:
//!
//! - `ok` carries a result. The arguments come from the invocation. A completion that repeats them
//!   differently is an error.
//! - `fail` means that the operation had no effect. Three failures count as results instead:
//!   - a compare-and-set that fails with a comparison error or without an error;
//!   - a read that fails with `:not-found`;
//!   - a dequeue or pop that fails with `:empty`.
//! - `info` or a missing completion means that the outcome is unknown.
//!
//! In a history of several objects, each operation names its object. It uses either `[key value]`,
//! like Jepsen's independent tests, or a separate `:key`. See [`KeyedOp`].

use seedbed_checkers::history::{History, HistoryError, Kind, Outcome};
use seedbed_checkers::models::KeyedOp;
use seedbed_checkers::value::Value;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use super::jepsen::bare;
use super::untyped::UntypedCall;
use super::{Content, Source};

mod etcd;
mod kafka;
mod logs;
mod objects;
mod operations;
mod scanned;
mod transactions;

pub(crate) use kafka::is_kafka;
pub(crate) use operations::Operations;
pub use scanned::IdOp;
pub(super) use transactions::is_transaction;

/// A call converted to a model's types.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TypedCall<O, R> {
    /// The operation.
    pub op: O,
    /// The outcome.
    pub outcome: Outcome<R>,
}

/// The reason why a call could not be converted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TranslateError {
    /// The invocation is invalid.
    Invocation(String),
    /// The result is invalid.
    Completion(String),
}

impl From<String> for TranslateError {
    fn from(problem: String) -> TranslateError {
        TranslateError::Invocation(problem)
    }
}

/// An operation that can be built from an untyped call.
pub trait Translate: Sized {
    /// The result type.
    type Ret;

    /// The operation names in other tools' formats, each with a description of its value.
    const NAMES: &'static [(&'static str, &'static str)];

    /// The operations without a result of their own. Their `ok` record repeats the argument.
    const ECHOED: &'static [&'static str] = &[];

    /// Converts a call.
    ///
    /// # Errors
    /// If the name or a value does not match [`Translate::NAMES`].
    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, Self::Ret>, TranslateError>;

    /// Whether a result says something about the state of the object. A mere acknowledgement does
    /// not, so a history of acknowledgements cannot reveal a loss.
    fn is_observation(ret: &Self::Ret) -> bool;

    /// Whether the operation may change the object. A history of reads cannot reveal a stale one.
    fn is_write(&self) -> bool;

    /// Whether a result belongs to another operation than this one.
    fn is_contradicted_by(&self, ret: &Self::Ret) -> bool {
        let _ = ret;
        false
    }
}

/// A typed history with the line numbers of its operations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Typed<O, R> {
    /// The operations.
    pub history: History<O, R>,
    /// Whether the times are real timestamps rather than record numbers.
    pub is_timed: bool,
    /// The line of each operation's invocation and, if present, its completion.
    pub lines: Vec<(usize, Option<usize>)>,
    /// The number of results for which [`Translate::is_observation`] holds.
    pub observations: usize,
    /// The number of operations for which [`Translate::is_write`] holds, whatever their outcome.
    pub writes: usize,
}

/// Converts a history to a model's types.
/// # Errors
/// If an operation or a result does not fit the model.
pub fn typed<O>(source: &Source) -> Result<Typed<O, O::Ret>, HistoryError>
where
    O: Translate + DeserializeOwned,
    O::Ret: DeserializeOwned,
{
    Operations::of(source, false)?.typed()
}

/// Whether the history covers several objects, identified by keys.
///
/// For `json-lines`, the first record decides. In other formats, all calls must have a separate
/// key, or all must have the form `[key value]`. A pair could also be a plain value, so at least
/// one call must be unambiguous. These calls are:
/// - a read;
/// - a call with `[key nil]`;
/// - a compare-and-set with `[key [old new]]` or `[key old new]`.
pub fn is_keyed(source: &Source) -> bool {
    match &source.content {
        Content::JsonLines(text) => {
            #[derive(Deserialize)]
            struct Head {
                op: Json,
            }
            let first = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
            let head: Result<Head, _> = serde_json::from_str(first);
            head.is_ok_and(|head| head.op.get("key").is_some())
        }
        Content::Calls(untyped) => {
            let calls = &untyped.calls;
            let is_beside = calls.iter().all(|call| call.key.is_some());
            let names_key = |call: &UntypedCall| match call.argument.as_array().map(Vec::as_slice) {
                Some([_, of_key]) => Some(
                    of_key.is_null()
                        || call.f == "read"
                        || is_swap(call) && of_key.as_array().is_some(),
                ),
                Some([_, _, _]) if is_swap(call) => Some(true),
                Some(_) | None => None,
            };
            let named: Option<Vec<bool>> = calls.iter().map(names_key).collect();
            let is_named = named.is_some_and(|named| named.contains(&true));
            !calls.is_empty() && (is_beside || is_named)
        }
    }
}

/// Accepts the same names as `O`, with each value wrapped as `[key value]`.
impl<O: Translate> Translate for KeyedOp<Value, O> {
    type Ret = O::Ret;

    const NAMES: &'static [(&'static str, &'static str)] = O::NAMES;
    const ECHOED: &'static [&'static str] = O::ECHOED;

    fn is_observation(ret: &O::Ret) -> bool {
        O::is_observation(ret)
    }

    fn is_write(&self) -> bool {
        self.op.is_write()
    }

    fn translate(call: &UntypedCall) -> Result<TypedCall<Self, O::Ret>, TranslateError> {
        let (key, call) = without_key(call)?;
        let TypedCall { op, outcome } = O::translate(&call)?;
        Ok(TypedCall { op: KeyedOp { key, op }, outcome })
    }
}

fn is_swap(call: &UntypedCall) -> bool {
    ["cas", "compare-and-set"].contains(&call.f.as_str())
}

/// Strips the key from a call's argument and result.
fn without_key(call: &UntypedCall) -> Result<(Value, UntypedCall), TranslateError> {
    let mut call = call.clone();
    if let Some(key) = call.key.take() {
        return Ok((value(&key)?, call));
    }
    let (key, argument) = match call.argument.as_array().map(Vec::as_slice) {
        Some([key, old, new]) if is_swap(&call) => {
            (key.clone(), Json::Array(vec![old.clone(), new.clone()]))
        }
        Some(_) | None => {
            let [key, argument] = pair(&call.argument, "`[key value]` (the model has keys)")?;
            (key.clone(), argument.clone())
        }
    };
    call.argument = argument;
    // Some clients omit the key from the result.
    if let Some(end) = &mut call.end
        && let Json::Array(pair) = &end.value
        && pair.len() == 2
        && pair[0] == key
    {
        let value = pair[1].clone();
        end.whole_value = Some(std::mem::replace(&mut end.value, value));
    }
    Ok((value(&key)?, call))
}

/// The outcome of a call. `answer` parses the value of an `ok` completion.
fn outcome<R>(
    call: &UntypedCall,
    answer: impl FnOnce(&Json) -> Result<R, String>,
) -> Result<Outcome<R>, TranslateError> {
    match &call.end {
        None => Ok(Outcome::Info),
        Some(end) => match end.kind {
            Kind::Ok => answer(&end.value).map(Outcome::Ok).map_err(TranslateError::Completion),
            Kind::Fail => Ok(Outcome::Fail),
            Kind::Info | Kind::Invoke => Ok(Outcome::Info),
        },
    }
}

/// Like [`outcome`], but treats some failures as results. If the error of a `fail` is listed in
/// `errors`, the call's result is `negative`. List `None` to match a `fail` without an error.
fn outcome_or<R>(
    call: &UntypedCall,
    errors: &[Option<&str>],
    negative: R,
    answer: impl FnOnce(&Json) -> Result<R, String>,
) -> Result<Outcome<R>, TranslateError> {
    match &call.end {
        Some(end)
            if end.kind == Kind::Fail && errors.contains(&error_name(end.error.as_deref())) =>
        {
            Ok(Outcome::Ok(negative))
        }
        Some(_) | None => outcome(call, answer),
    }
}

/// The name of an error, given as `:timeout` or as `[:timeout "after 5 s"]`.
fn error_name(error: Option<&Json>) -> Option<&str> {
    match error? {
        Json::String(name) => Some(bare(name)),
        Json::Array(parts) => parts.first().and_then(Json::as_str).map(bare).or(Some("")),
        Json::Null | Json::Bool(_) | Json::Number(_) | Json::Object(_) => Some(""),
    }
}

fn value(json: &Json) -> Result<Value, String> {
    match json {
        Json::Null => Ok(Value::Nil),
        Json::Bool(truth) => Ok(Value::Bool(*truth)),
        Json::Number(number) => match number.as_i64() {
            Some(number) => Ok(Value::Int(number)),
            None => Err(format!("expected a 64-bit integer, found {number}")),
        },
        Json::String(text) => Ok(Value::Text(text.clone())),
        Json::Array(values) => values.iter().map(value).collect::<Result<_, _>>().map(Value::List),
        Json::Object(_) => Err(format!("expected a value or a list of values, found {json}")),
    }
}

fn pair<'a>(json: &'a Json, what: &str) -> Result<[&'a Json; 2], String> {
    match json.as_array().map(Vec::as_slice) {
        Some([first, second]) => Ok([first, second]),
        Some(_) | None => Err(format!("expected {what}, found {json}")),
    }
}

fn unknown<T>(call: &UntypedCall, names: &[(&str, &str)]) -> Result<T, TranslateError> {
    Err(unknown_name(&call.f, names))
}

fn unknown_name(name: &str, names: &[(&str, &str)]) -> TranslateError {
    let names: Vec<&str> = names.iter().map(|(names, _)| *names).collect();
    let hint = if name == "txn" { "; a record without the key `f` counts as `txn`" } else { "" };
    format!("unknown operation `{name}`: this model has {}{hint}", names.join(", ")).into()
}
